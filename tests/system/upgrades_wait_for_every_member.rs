//! Raising a cluster's version: every member is asked before, and none can go back afterwards.

use std::fs;

use anyhow::{Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    rounds::{check_answers, published},
    waiting::eventually,
    wire::refused,
};
use silhouette_proto::{LATEST_VERSION, v1};
use silhouette_tests::system::states::States;

/// Whether programs of the first release refuse the node's data directory.
fn is_marked(node: &Node) -> Result<bool> {
    let identity = fs::read_to_string(node.data().join("identity.json"))?;
    ensure!(identity.contains("silhouette 0.2 or later") != identity.contains("\"member\""), "{identity}");
    Ok(identity.contains("silhouette 0.2 or later"))
}

/// Waits until every running node has applied this version, and checks whether their directories are marked for it.
async fn is_everywhere(cluster: &Cluster, version: u32) -> Result<()> {
    for node in cluster.nodes().iter().filter(|node| node.is_up()) {
        eventually(&format!("{} has version {version}", node.name()), async || {
            let configuration = node.wire()?.configuration().await?;
            ensure!(configuration.version == version, "it has version {}", configuration.version);
            Ok(())
        })
        .await?;
        ensure!(is_marked(node)? == (version > 1), "{} is marked wrongly for version {version}", node.name());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_needs_every_member_and_marks_their_directories() -> Result<()> {
    let mut cluster = Cluster::of_version(1, 3, Configuration::short_times()).await?;
    is_everywhere(&cluster, 1).await?;
    let (uid, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 1).await?;
    let control = cluster.control();
    let status = control.healthy_status().await?;
    ensure!(status.stdout.contains("$ silhouettectl cluster upgrade"), "{status:?}");
    let tried = control.run(&["cluster", "upgrade", "--dry-run"]).await?;
    ensure!(
        tried.code == 0 && tried.stdout.ends_with(&format!("has version {LATEST_VERSION} (dry run)\n")),
        "{tried:?}"
    );
    is_everywhere(&cluster, 1).await?;

    let start = ["round", "start", "short", "--workers", "1", "--fixed-value-bytes", "1", "--absent-keys", "undefined"];
    let refused = control.run(&start).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("silhouettectl cluster upgrade"), "{refused:?}");

    let refused = control.run(&["round", "start", "typed", "--workers", "1", "--value-type", "i64"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("silhouettectl cluster upgrade"), "{refused:?}");

    let away = cluster.follower().await?;
    let member = cluster.node(away).wire()?.identity().await?.member_id;
    cluster.node_mut(away).kill()?;
    let stopped = control.run(&["cluster", "upgrade", "--yes"]).await?;
    let named = stopped.stderr.contains(&format!("member {member} ")) && stopped.stderr.contains("MEMBER_UNREACHABLE");
    ensure!(stopped.code == 1 && named, "{stopped:?}");
    is_everywhere(&cluster, 1).await?;

    cluster.node_mut(away).start().await?;
    cluster.all_ready().await?;
    let raised = control.run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(raised.code == 0 && raised.stdout.ends_with(&format!("has version {LATEST_VERSION}\n")), "{raised:?}");
    is_everywhere(&cluster, LATEST_VERSION).await?;
    let again = control.run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(again.code == 0 && again.stdout.ends_with("unchanged\n"), "{again:?}");

    // A member that joins later gets the version from a snapshot or from the log.
    cluster.replace(away).await?;
    let other = cluster.follower().await?;
    cluster.node_mut(other).stop().await?;
    cluster.node_mut(other).start().await?;
    cluster.settled().await?;
    is_everywhere(&cluster, LATEST_VERSION).await?;
    States::new([7; 32]).are_equal(&cluster).await?;
    for index in 0..3 {
        check_answers(&cluster.client_of(index)?, uid, &pairs, Mode::Pir).await?;
    }
    looked_up_without_tags(&cluster).await?;
    cluster.passed();
    Ok(())
}

/// Publishes values of one byte, and compares the size of their encoding with that of a round that reports absent keys.
async fn looked_up_without_tags(cluster: &Cluster) -> Result<()> {
    let client = cluster.client()?;
    let pairs = (0..20_000_u32).map(|vertex| (format!("vertex-{vertex}").into_bytes(), vec![vertex as u8]));
    let pairs: Vec<_> = pairs.collect();
    let spec = RoundSpec::for_workers(1).values_of(1);
    let mut bytes = Vec::new();
    for (id, spec) in [("short", spec.clone().leave_absent_keys_undefined()), ("reported", spec)] {
        let started =
            eventually("a leader starts the round", async || Ok(client.start_round(id, &spec).await?)).await?;
        let uid = started.uid;
        client.publish(uid, "w0", pairs.clone()).await?;
        client.wait(uid).await?;
        for (count, mode) in [(9, Mode::Pir), (pairs.len(), Mode::Download)] {
            let (keys, values): (Vec<_>, Vec<_>) = pairs[..count].iter().cloned().unzip();
            let answers = client.get_many(uid, keys).mode(mode).await?;
            ensure!(answers.into_values() == values.into_iter().map(Some).collect::<Vec<_>>(), "{id} by {mode:?}");
        }
        bytes.push(client.shape(uid).await?.encoding_bytes());
    }
    ensure!(bytes[0] * 8 < bytes[1], "{bytes:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_has_the_latest_version_and_refuses_a_member_of_unknown_version() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    is_everywhere(&cluster, LATEST_VERSION).await?;
    let founder = cluster.node(0).wire()?;
    let joiner = cluster.add_node().await?;
    let identity = cluster.node(joiner).wire()?.identity().await?;
    let cluster_id = founder.configuration().await?.cluster_id;
    let allocation = v1::AllocateMemberRequest {
        cluster_id: cluster_id.clone(),
        instance_id: identity.instance_id,
        name: identity.name,
        addresses: identity.addresses,
        replaces: 0,
    };
    let member_id = founder.cluster.clone().allocate_member(allocation).await?.into_inner().member_id;
    // The node was not asked to join yet, so it does not know that it is this member.
    let change = v1::ChangeMembersRequest {
        cluster_id,
        expected_conf_index: founder.configuration().await?.conf_index,
        changes: vec![v1::MemberChange { member_id, action: v1::MemberAction::AddLearner.into() }],
        replaced_silent_ms: 0,
    };
    let refusal = refused(founder.cluster.clone().change_members(change).await)?;
    ensure!(refusal.reason == "MEMBER_UNREACHABLE" && refusal.metadata["memberId"] == member_id.to_string());
    cluster.passed();
    Ok(())
}
