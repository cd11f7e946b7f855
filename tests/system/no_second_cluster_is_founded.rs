//! A lost disk, or an administrator who repeats a command, must never found a second cluster.

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    waiting::eventually,
    wire::{self, refused},
};
use silhouette_proto::v1;
use tonic::Code;

/// Each node's identity, without volatile fields.
async fn identities(cluster: &Cluster) -> Result<Vec<(String, String, u64, i32)>> {
    let mut identities = Vec::new();
    for node in cluster.nodes() {
        let identity = node.wire()?.identity().await?;
        identities.push((identity.instance_id, identity.cluster_id, identity.member_id, identity.state));
    }
    Ok(identities)
}

/// The node that founded the cluster: it has the first number.
async fn founder(cluster: &Cluster) -> Result<usize> {
    let identities = identities(cluster).await?;
    identities.iter().position(|(_, _, member, _)| *member == 1).context("no node is member 1")
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_cluster_create_commands_found_one_cluster() -> Result<()> {
    let cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    // Each names its own address first.
    let controls = (0..3).map(|first| {
        let mut endpoints = cluster.endpoints();
        endpoints.rotate_left(first);
        Control::new(endpoints)
    });
    let create = |control: Control| async move { control.run(&["cluster", "create", "--cluster-id", "blue"]).await };
    for outcome in join_all(controls.map(create)).await {
        outcome?.succeeded()?;
    }
    cluster.all_ready().await?;
    let mut numbers = Vec::new();
    for (_, id, member, state) in identities(&cluster).await? {
        assert_eq!((id.as_str(), state), ("blue", v1::MemberState::Voter.into()));
        numbers.push(member);
    }
    numbers.sort_unstable();
    assert_eq!(numbers, [1, 2, 3]);
    cluster.control().healthy_status().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn following_the_advice_repairs_several_clusters_of_the_same_name() -> Result<()> {
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    let founding =
        v1::BootstrapRequest { cluster_id: "blue".to_owned(), initial_members: 3, ..v1::BootstrapRequest::default() };
    for index in 0..3 {
        cluster.node(index).wire()?.cluster.bootstrap(founding.clone()).await?;
    }
    let control = cluster.control();
    let status = control.run(&["cluster", "status"]).await?;
    ensure!(status.code == 5 && status.stdout.contains("several clusters of this name"), "{status:?}");
    let advice =
        format!("$ silhouettectl cluster create --cluster-id blue --endpoints {}", cluster.endpoints().join(","));
    ensure!(status.stdout.contains(&advice), "{advice:?} is not reported: {status:?}");

    let create = ["cluster", "create", "--cluster-id", "blue"];
    let refused = control.run(&create).await?;
    ensure!(refused.code == 1, "{refused:?}");
    let (_, nodes) = refused.stderr.split_once("stop ").context("it does not say what to stop")?;
    let (nodes, _) = nodes.split_once(", which hold no round, empty").context("it does not say what to empty")?;
    let nodes: Vec<_> = nodes.split(", ").map(str::to_owned).collect();
    assert_eq!(nodes.len(), 2, "one of the three is kept");
    for index in (0..3).filter(|index| nodes.contains(&cluster.endpoints()[*index])).collect::<Vec<_>>() {
        cluster.node_mut(index).wipe()?;
        cluster.node_mut(index).start().await?;
    }
    control.run(&create).await?.succeeded()?;
    cluster.all_ready().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_first_node_does_not_bootstrap() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let founder = founder(&cluster).await?;
    let other = (founder + 1) % 3;
    let before = cluster.node(founder).wire()?.identity().await?;
    cluster.node_mut(founder).wipe()?;
    cluster.leader().await?;
    for _ in 0..2 {
        cluster.node_mut(founder).start().await?;
        let wire = cluster.node(founder).wire()?;
        let identity = wire.identity().await?;
        assert_eq!(identity.state(), v1::MemberState::Uninitialised);
        assert_ne!(identity.instance_id, before.instance_id, "an empty disk is a new instance");
        assert!(!cluster.node(founder).probe("/readyz").await?.is_ok());
        assert!(cluster.node(founder).probe("/livez").await?.is_ok());
        let refusal = refused(wire.start("r1", wire::spec(1)).await)?;
        assert_eq!((refusal.reason.as_str(), refusal.code), ("UNINITIALISED", Code::FailedPrecondition));

        // Repeating the command that founded the cluster changes neither the members nor the empty node.
        let others = identities(&cluster).await?;
        let outcome = cluster.control().run(&["cluster", "create"]).await?;
        assert_eq!(outcome.code, 1, "{}", outcome.stderr);
        assert_eq!(identities(&cluster).await?, others);
        cluster.node_mut(founder).kill()?;
    }
    // The other nodes still form the original cluster.
    let configuration = cluster.node(other).wire()?.configuration().await?;
    assert_eq!((configuration.cluster_id, configuration.members.len()), (before.cluster_id, 3));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_cluster_create_changes_nothing() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let before = identities(&cluster).await?;
    let (_, id, ..) = before.first().context("there are three")?;
    cluster.settled().await?;
    let configuration = cluster.node(0).wire()?.configuration().await?;

    let again = cluster.control().run(&["cluster", "create"]).await?;
    let other = cluster.control().run(&["cluster", "create", "--cluster-id", "another"]).await?;
    let same = cluster.control().run(&["cluster", "create", "--cluster-id", id]).await?;
    assert_eq!((again.code, other.code, same.code), (1, 1, 0), "{again:?} {other:?} {same:?}");

    assert_eq!(identities(&cluster).await?, before);
    let after = cluster.node(0).wire()?.configuration().await?;
    assert_eq!((after.conf_index, after.members), (configuration.conf_index, configuration.members));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_is_not_bootstrapped_or_joined_to_another_cluster() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let wire = cluster.node(1).wire()?;
    let identity = wire.identity().await?;
    let bootstrap = |cluster_id: &str| v1::BootstrapRequest {
        cluster_id: cluster_id.to_owned(),
        initial_members: 3,
        ..v1::BootstrapRequest::default()
    };
    let mut admin = wire.cluster.clone();

    let refusal = refused(admin.bootstrap(bootstrap("another")).await)?;
    assert_eq!((refusal.reason.as_str(), refusal.code), ("ALREADY_INITIALISED", Code::FailedPrecondition));
    assert_eq!(refusal.metadata["clusterId"], identity.cluster_id);
    let join = v1::JoinRequest {
        cluster_id: "another".to_owned(),
        instance_id: identity.instance_id.clone(),
        member_id: identity.member_id,
    };
    assert_eq!(refused(admin.join(join).await)?.reason, "ALREADY_INITIALISED");
    // Repeating it changes nothing.
    let join = v1::JoinRequest {
        cluster_id: identity.cluster_id.clone(),
        instance_id: identity.instance_id.clone(),
        member_id: identity.member_id,
    };
    admin.join(join).await?;
    assert_eq!(wire.identity().await?, identity);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_create_is_finished_by_the_same_command() -> Result<()> {
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    let wire = cluster.node(0).wire()?;
    let request =
        v1::BootstrapRequest { cluster_id: "half".to_owned(), initial_members: 3, ..v1::BootstrapRequest::default() };
    wire.cluster.clone().bootstrap(request).await?;
    // One voter of three: there is a leader, but rounds wait.
    let forming = eventually("the one voter leads", async || {
        let refusal = refused(wire.start("early", wire::spec(1)).await)?;
        ensure!(refusal.reason != "NO_LEADER", "no leader yet");
        Ok(refusal)
    })
    .await?;
    assert_eq!((forming.reason.as_str(), forming.code), ("CLUSTER_FORMING", Code::Unavailable));

    let again = cluster.control().run(&["cluster", "create"]).await?;
    assert_eq!(again.code, 1, "one of the nodes is already a member: {again:?}");
    let resumed = cluster.control().run(&["cluster", "create", "--cluster-id", "half"]).await?;
    assert_eq!(resumed.code, 0, "{resumed:?}");
    cluster.all_ready().await?;
    for node in cluster.nodes() {
        let identity = node.wire()?.identity().await?;
        assert_eq!((identity.cluster_id.as_str(), identity.state()), ("half", v1::MemberState::Voter));
    }
    cluster.node(2).wire()?.start("late", wire::spec(1)).await?;
    cluster.node_mut(2).kill()?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_leaves_two_voters_or_is_out_of_date_is_refused() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let wire = cluster.node(cluster.leader().await?).wire()?;
    let mut admin = wire.cluster.clone();
    let configuration = wire.configuration().await?;
    let follower = configuration.members.iter().find(|member| member.member_id != configuration.leader_id);
    let follower = follower.context("there are followers")?.member_id;
    let remove = |cluster_id: &str, expected_conf_index: u64| v1::ChangeMembersRequest {
        cluster_id: cluster_id.to_owned(),
        expected_conf_index,
        changes: vec![v1::MemberChange { member_id: follower, action: v1::MemberAction::Remove.into() }],
        replaced_silent_ms: 0,
    };

    let two_voters = refused(admin.change_members(remove(&configuration.cluster_id, configuration.conf_index)).await)?;
    assert_eq!((two_voters.reason.as_str(), two_voters.code), ("CHANGE_UNSAFE", Code::FailedPrecondition));
    let outdated = refused(admin.change_members(remove(&configuration.cluster_id, 1)).await)?;
    assert_eq!((outdated.reason.as_str(), outdated.code), ("CONFIGURATION_CHANGED", Code::Aborted));
    let elsewhere = refused(admin.change_members(remove("another", configuration.conf_index)).await)?;
    assert_eq!((elsewhere.reason.as_str(), elsewhere.code), ("WRONG_CLUSTER", Code::FailedPrecondition));

    let after = wire.configuration().await?;
    assert_eq!((after.conf_index, after.members), (configuration.conf_index, configuration.members));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_another_cluster_is_not_admitted() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let other = Cluster::of(1, Configuration::short_times()).await?;
    let theirs = other.node(0).wire()?.identity().await?;
    cluster.settled().await?;
    let ours = cluster.node(0).wire()?.configuration().await?;

    let endpoint = other.endpoints().remove(0);
    let outcome = Control::new(cluster.endpoints()).run(&["cluster", "add", &endpoint]).await?;
    assert_eq!(outcome.code, 1, "{outcome:?}");
    assert_eq!(other.node(0).wire()?.identity().await?, theirs);
    let after = cluster.node(0).wire()?.configuration().await?;
    assert_eq!((after.conf_index, after.members), (ours.conf_index, ours.members));
    other.passed();
    cluster.passed();
    Ok(())
}
