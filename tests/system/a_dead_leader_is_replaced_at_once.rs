//! Members do not wait for the election timeout if the leader's process is gone, or if they have never had a leader.

use std::time::Duration;

use anyhow::{Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published_by},
    wire,
};
use silhouette_proto::v1;

/// The election timeout is far longer than any test waits, so only an early election can succeed.
fn without_election_timeout() -> Configuration {
    Configuration::short_times().time("raft.tick", Duration::from_millis(100)).number("raft.election_ticks", 10_000)
}

async fn survives_two_kills(mut cluster: Cluster) -> Result<()> {
    let client = cluster.client()?;
    for kill in 0..2 {
        let leader = cluster.leader().await?;
        cluster.node_mut(leader).kill()?;
        let (uid, pairs) = published_by(&client, &format!("after-{kill}"), &RoundSpec::for_workers(1), kill).await?;
        check_answers(&client, uid, &pairs, Mode::Download).await?;
        cluster.node_mut(leader).start().await?;
        cluster.settled().await?;
        ensure!(cluster.leader().await? != leader, "a member that returns causes no election");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn in_plaintext() -> Result<()> {
    survives_two_kills(Cluster::of(3, without_election_timeout()).await?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn with_tls() -> Result<()> {
    let (cluster, _certificates) = Certificates::cluster(3, without_election_timeout()).await?;
    survives_two_kills(cluster).await
}

#[tokio::test(flavor = "multi_thread")]
async fn in_one_term_however_slow_the_links_are() -> Result<()> {
    let mut cluster = Cluster::with_links(3, without_election_timeout()).await?;
    for delay in [15, 40, 100].map(Duration::from_millis) {
        cluster.links()?.delay_all(delay);
        let leader = cluster.leader().await?;
        let term = cluster.node(leader).wire()?.status().await?.term;
        cluster.node_mut(leader).kill()?;
        let successor = cluster.leader().await?;
        let terms = cluster.node(successor).wire()?.status().await?.term - term;
        ensure!(terms == 1, "with {delay:?} each way, the election took {terms} terms");
        cluster.node_mut(leader).start().await?;
        cluster.settled().await?;
    }
    cluster.passed();
    Ok(())
}

/// `cluster create` asks such nodes too, before it has added them.
#[tokio::test(flavor = "multi_thread")]
async fn a_joining_node_refuses_writes_without_waiting_for_an_election() -> Result<()> {
    let cluster = Cluster::unformed(1, without_election_timeout()).await?;
    let mut node = cluster.node(0).wire()?;
    let instance_id = node.identity().await?.instance_id;
    node.cluster.join(v1::JoinRequest { cluster_id: "blue".to_owned(), instance_id, member_id: 2 }).await?;
    let refusal = wire::refused(node.start("early", wire::spec(1)).await)?;
    assert_eq!(refusal.reason, "NO_LEADER");
    cluster.passed();
    Ok(())
}
