//! A leader raises an old cluster's version once every member answers. Until then, clients can read but not write.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    needs,
    node::Node,
    waiting::eventually,
    wire::{refused, spec},
};
use silhouette_proto::{LATEST_VERSION, MINIMUM_VERSION, v1};
use tonic::Code;

use crate::released_data_opens_whole::{Opened, UNPACKER, text_pairs};

/// The node that stays down.
const AWAY: usize = 2;

fn stored_identity(node: &Node) -> Result<Value> {
    Ok(serde_json::from_slice(&fs::read(node.data().join("identity.json"))?)?)
}

/// Waits until every running node has applied this version, and checks that their directories are marked for it.
async fn is_everywhere(cluster: &Cluster, version: u32) -> Result<()> {
    cluster.reaches_version(version).await?;
    for node in cluster.nodes().iter().filter(|node| node.is_up()) {
        ensure!(stored_identity(node)?["version"] == version, "{} is not marked for version {version}", node.name());
    }
    Ok(())
}

/// Starts two nodes of the oldest archive. Returns the id of the third member, once the leader waits only for that one.
async fn held_up() -> Result<(Opened, u64)> {
    let mut opened = Opened::unpack("format-1.tar.xz", Configuration::short_times()).await?;
    let cluster = &mut opened.cluster;
    let member = stored_identity(cluster.node(AWAY))?["id"].as_u64().context("a member has an id")?;
    for index in 0..AWAY {
        cluster.node_mut(index).start().await?;
    }
    eventually("the leader names the member", async || {
        let blockers = cluster.node(cluster.leader().await?).wire()?.status().await?.upgrade_blocker_ids;
        ensure!(blockers == [member], "it names {blockers:?}");
        Ok(())
    })
    .await?;
    Ok((opened, member))
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_wait_for_a_member_that_is_down_and_reads_do_not() -> Result<()> {
    needs!(UNPACKER);
    let (mut opened, member) = held_up().await?;
    let (cluster, control, name) = (&opened.cluster, opened.cluster.control(), format!("member {member}"));
    let status = control.run(&["cluster", "status"]).await?;
    let is_named = status.stdout.lines().any(|line| line.contains("version") && line.contains(&name));
    ensure!(status.code == 5 && is_named, "{status:?}");
    for index in 0..AWAY {
        let refusal = refused(cluster.node(index).wire()?.start("early", spec(1)).await)?;
        ensure!(refusal.code == Code::Unavailable && refusal.reason == "UPGRADE_PENDING", "{refusal:?}");
        ensure!(
            refusal.metadata["memberIds"] == member.to_string() && refusal.message.contains(&member.to_string()),
            "{refusal:?}"
        );
    }
    let stopped = control.run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(stopped.code == 1 && stopped.stderr.contains(&name), "{stopped:?}");
    opened.has_values("ready/small", &text_pairs("vertex-", 0..1_000, |k| k * k % 97)).await?;
    cluster.reaches_version(1).await?;

    opened.cluster.node_mut(AWAY).start().await?;
    is_everywhere(&opened.cluster, MINIMUM_VERSION).await?;
    looked_up_without_tags(&opened.cluster).await?;
    control.healthy_status().await?;
    // The latest version comes only after `upgrade.delay`, unless an administrator skips that.
    is_everywhere(&opened.cluster, MINIMUM_VERSION).await?;
    control.run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    is_everywhere(&opened.cluster, LATEST_VERSION).await?;
    let again = control.run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(again.code == 0 && again.stdout.ends_with("unchanged\n"), "{again:?}");

    // A member that joins later gets the version from a snapshot or from the log.
    opened.cluster.replace(AWAY).await?;
    is_everywhere(&opened.cluster, LATEST_VERSION).await?;
    opened.has_values("ready/small", &text_pairs("vertex-", 0..1_000, |k| k * k % 97)).await?;
    opened.passed().await
}

/// A cluster of three cannot just remove a voter, since two voters tolerate no failure.
#[tokio::test(flavor = "multi_thread")]
async fn writes_succeed_once_the_member_that_is_down_is_replaced() -> Result<()> {
    needs!(UNPACKER);
    let (mut opened, member) = held_up().await?;
    let node = opened.cluster.node_mut(AWAY);
    node.wipe()?;
    node.start().await?;
    let endpoint = node.addresses().client.to_string();
    opened.cluster.admit(&endpoint, Some(member)).await?;
    is_everywhere(&opened.cluster, MINIMUM_VERSION).await?;
    opened.has_the_common_rounds().await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_cluster_is_created_below_the_minimum_version() -> Result<()> {
    let mut cluster = Cluster::unformed(1, Configuration::short_times()).await?;
    let (cluster_id, version) = ("old".to_owned(), MINIMUM_VERSION - 1);
    let request = v1::BootstrapRequest { cluster_id, initial_members: 1, version, ..Default::default() };
    let refusal = refused(cluster.node(0).wire()?.cluster.bootstrap(request).await)?;
    ensure!(refusal.message.contains("version"), "{refusal:?}");
    // The node is still empty.
    cluster.form().await?;
    is_everywhere(&cluster, LATEST_VERSION).await?;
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
