//! A release that does not know the latest cluster version blocks the upgrade, and cannot return after it.

use anyhow::{Result, ensure};
use silhouette_client::{Mode, Reason, RoundSpec, ValueType};
use silhouette_harness::{
    binaries::Version,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published},
    waiting::eventually,
};
use silhouette_proto::LATEST_VERSION;

use super::mixed_versions::mixed_cluster;

pub(crate) async fn an_old_node_blocks_the_upgrade_and_cannot_return_after_it(released: Version) -> Result<()> {
    let (mut cluster, old) = mixed_cluster(released).await?;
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
    node.change_version(released);
    let (status, log) = node.run_until_exit().await?;
    let reason = format!("belongs to a cluster of version {LATEST_VERSION}");
    ensure!(!status.success() && log.contains(&reason), "{log}");
    node.change_version(Version::Current);
    node.start().await?;
    cluster.settled().await?;
    check_answers(&cluster.client_of(old)?, uid, &pairs, Mode::Pir).await?;

    // The old version cannot join with an empty disk either.
    let member = cluster.node(old).wire()?.identity().await?.member_id.to_string();
    cluster.node_mut(old).wipe()?;
    cluster.node_mut(old).change_version(released);
    cluster.node_mut(old).start().await?;
    let add = ["cluster", "add", &endpoint, "--replaces", &member];
    let refused = cluster.control().run(&add).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("VERSION_UNSUPPORTED"), "{refused:?}");
    cluster.passed();
    Ok(())
}

pub(crate) async fn a_cluster_of_old_nodes_keeps_its_version_and_cannot_drop_an_option_unnoticed(
    released: Version,
) -> Result<()> {
    let cluster = Cluster::running(released, 1, Configuration::short_times()).await?;
    let upgrade = cluster.control().run(&["cluster", "upgrade", "--yes"]).await?;
    ensure!(upgrade.code == 1 && upgrade.stderr.contains("VERSION_UNSUPPORTED"), "{upgrade:?}");
    ensure!(upgrade.stderr.contains(&cluster.endpoints()[0]), "it does not name the node: {upgrade:?}");

    let typed = RoundSpec::for_workers(1).value_type(ValueType::I64);
    let started = cluster.client()?.start_round("typed", &typed).await;
    let is_noticed = started.as_ref().is_err_and(|error| {
        error.known_reason() == Some(Reason::Unimplemented) && error.to_string().contains("without value_type")
    });
    ensure!(is_noticed, "{started:?}");
    cluster.passed();
    Ok(())
}
