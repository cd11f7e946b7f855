//! A member that cannot write stops and says why. It returns by itself once the cause has passed, unless it is damaged.

use std::{fs, os::unix::fs::symlink, path::PathBuf, process::Command};

use anyhow::{Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    binaries::binary, cluster::Cluster, command::output, configuration::Configuration, needs, needs::Need, node::Node,
    wire,
};
use silhouette_tests::system::{damage::flip_byte_of_pairs, search::files};

use super::{Content, checked, copy, frequent_checks, is_table, original, reported, while_paused};

const STOPPED: &str = "this member stops serving";
const RESTARTING: &str = "restarting this node";

/// Moves the data directory of a running node, waits until its member has stopped, and returns the new path.
async fn move_away(node: &Node) -> Result<PathBuf> {
    let moved = node.folder().join("moved");
    fs::rename(node.data(), &moved)?;
    node.logs(STOPPED).await?;
    node.unready_because("was moved").await?;
    Ok(moved)
}

/// Changes a soft limit of a running node, as in `--nofile=8:`.
async fn set_limit(node: &mut Node, limit: &str) -> Result<()> {
    let mut command = Command::new("prlimit");
    command.args([&format!("--pid={}", node.process()?.id()), limit]);
    let changed = output(command, "").await?;
    ensure!(changed.status.success(), "{changed:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn members_whose_directories_were_moved_say_so_and_return_with_them() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let content = Content::publish(&cluster).await?;
    let moved = futures::future::try_join_all(cluster.nodes().iter().map(move_away)).await?;
    let status = cluster.control().run(&["cluster", "status"]).await?;
    let count = |text| status.stdout.matches(text).count();
    ensure!([" voter ", "put the original back", "error "].map(count) == [3; 3], "{status:?}");

    cluster.node_mut(0).stop().await?;
    for (node, moved) in cluster.nodes().iter().zip(moved) {
        ensure!(!node.data().exists(), "{} has created its directory again", node.name());
        fs::rename(moved, node.data())?;
    }
    cluster.node_mut(0).start().await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_to_another_file_system_stops_a_member_before_it_acknowledges_more() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let content = Content::publish(&cluster).await?;
    let larger = cluster.folder().join("larger");
    while_paused(cluster.node_mut(0), |node| {
        copy(node.data(), &larger)?;
        Ok(fs::remove_dir_all(node.data())?)
    })?;
    let node = cluster.node(0);
    node.logs(STOPPED).await?;
    node.unready_because("was deleted").await?;
    ensure!(!node.data().exists(), "the directory was created again");
    symlink(&larger, node.data())?;
    ensure!(node.wire()?.start("refused", wire::spec(1)).await.is_err(), "it acknowledges a write that the copy lacks");
    cluster.restart_all().await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_restarts_itself_after_its_binary_was_replaced() -> Result<()> {
    let mut cluster = Cluster::unstarted(1, Configuration::short_times())?;
    let [program, newer] = ["silhouette-server", "newer"].map(|name| cluster.folder().join(name));
    // In another process, since a child of this one could inherit the open copy, which could then not be run.
    let mut copying = Command::new("cp");
    copying.arg(binary("silhouette-server")?).arg(&program);
    ensure!(output(copying, "").await?.status.success(), "cannot copy the server");
    cluster.node_mut(0).run_program(&program);
    cluster.start_all().await?;
    cluster.control().run(&["cluster", "create"]).await?.succeeded()?;
    let content = Content::publish(&cluster).await?;
    fs::hard_link(&program, &newer)?;
    fs::remove_file(&program)?;
    fs::rename(&newer, &program)?;

    let moved = move_away(cluster.node(0)).await?;
    fs::rename(moved, cluster.node(0).data())?;
    cluster.node(0).logs(RESTARTING).await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_without_file_descriptors_is_skipped_with_a_warning() -> Result<()> {
    needs!(Need::Linux, Need::Program("prlimit"));
    let mut cluster = Cluster::of(1, frequent_checks()).await?;
    let content = Content::publish(&cluster).await?;
    set_limit(cluster.node_mut(0), "--nofile=8:").await?;
    cluster.node(0).logs("skipped the check of the database").await?;
    cluster.node(0).logs("skipped the check of a round's file").await?;
    ensure!(!cluster.node(0).log()?.contains("degraded"), "a sound file counts as damaged");
    set_limit(cluster.node_mut(0), "--nofile=1024:").await?;
    cluster.client()?.start_round("after", &RoundSpec::for_workers(1).max_pairs(1)).await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_returns_after_a_failed_write_whose_cause_has_passed() -> Result<()> {
    needs!(Need::Linux, Need::Program("prlimit"));
    // Without the signal, a write beyond the limit on a file's size fails with an error.
    let mut cluster = Cluster::of(1, Configuration::short_times().launched_after("trap '' XFSZ")).await?;
    let content = Content::publish(&cluster).await?;
    set_limit(cluster.node_mut(0), "--fsize=1:").await?;
    ensure!(cluster.node(0).wire()?.start("refused", wire::spec(1)).await.is_err(), "the limit has no effect");
    cluster.node(0).unready_because("File too large").await?;
    set_limit(cluster.node_mut(0), "--fsize=unlimited:").await?;
    cluster.node(0).logs(RESTARTING).await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_table_is_reported_soon_after_a_start() -> Result<()> {
    let (mut cluster, _) = original().await?;
    flip_byte_of_pairs(cluster.node(0))?;
    cluster.start_all().await?;
    reported(&cluster, cluster.node(0)).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_member_does_not_restart_with_a_damaged_table() -> Result<()> {
    let (mut cluster, _) = original().await?;
    cluster.node(0).configure(&frequent_checks())?;
    cluster.start_all().await?;
    let node = cluster.node(0);
    node.ready().await?;
    let moved = move_away(node).await?;
    files(&moved)?.iter().filter(|file| is_table(file)).try_for_each(fs::remove_file)?;
    fs::rename(moved, node.data())?;
    node.logs("this member may not start again").await?;
    checked(node).await?;
    ensure!(!node.log()?.contains(RESTARTING), "it has given up what it had in memory");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_member_writes_its_removed_encodings_again_before_it_restarts() -> Result<()> {
    let cluster = Cluster::of(1, frequent_checks()).await?;
    let content = Content::publish(&cluster).await?;
    let moved = move_away(cluster.node(0)).await?;
    fs::remove_dir_all(moved.join("encodings"))?;
    // From now until the next attempt, the only copy is in memory.
    cluster.node(0).logs("could not store the round's encoding").await?;
    fs::rename(moved, cluster.node(0).data())?;
    cluster.node(0).logs(RESTARTING).await?;
    content.check(&cluster).await?;
    cluster.passed();
    Ok(())
}
