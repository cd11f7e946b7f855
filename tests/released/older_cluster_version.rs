//! A release that does not know the latest cluster version blocks the upgrade, and cannot return after it.
//!
//! These tests need 0.1, because 0.2 knows every cluster version that there is.

use anyhow::{Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    binaries::Version,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published},
    waiting::eventually,
};

use super::mixed_versions::mixed_cluster;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 0.1: make soak"]
async fn an_old_node_blocks_the_upgrade_and_cannot_return_after_it() -> Result<()> {
    let (mut cluster, old) = mixed_cluster(Version::Oldest).await?;
    let (uid, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 1).await?;
    cluster.settled().await?;
    let endpoint = cluster.endpoints().remove(old);
    let upgrade = ["cluster", "upgrade", "--yes"];
    let refused = cluster.control().run(&upgrade).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    ensure!(refused.stderr.contains(&endpoint), "it names another member: {refused:?}");

    let node = cluster.node_mut(old);
    node.stop().await?;
    node.change_version(Version::Current);
    node.start().await?;
    // The node registers its new version once it has heard from the leader.
    eventually("the cluster is upgraded", async || cluster.control().run(&upgrade).await?.succeeded()).await?;

    let node = cluster.node_mut(old);
    node.stop().await?;
    node.change_version(Version::Oldest);
    let (status, log) = node.run_until_exit().await?;
    ensure!(!status.success() && log.contains("written by silhouette 0.2 or later: install that again"), "{log}");
    node.change_version(Version::Current);
    node.start().await?;
    cluster.settled().await?;
    check_answers(&cluster.client_of(old)?, uid, &pairs, Mode::Pir).await?;

    // The old version cannot join with an empty disk either.
    let member = cluster.node(old).wire()?.identity().await?.member_id.to_string();
    cluster.node_mut(old).wipe()?;
    cluster.node_mut(old).change_version(Version::Oldest);
    cluster.node_mut(old).start().await?;
    let add = ["cluster", "add", &endpoint, "--replaces", &member];
    let refused = cluster.control().run(&add).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 0.1: make soak"]
async fn a_cluster_of_old_nodes_refuses_the_upgrade() -> Result<()> {
    let cluster = Cluster::running(Version::Oldest, 1, Configuration::short_times()).await?;
    let refused = cluster.control().run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    cluster.passed();
    Ok(())
}
