//! A node whose log is no longer read keeps working, and can be stopped.

use std::{
    fs::{self, File},
    io::{ErrorKind, Read as _, Write as _},
    net::TcpListener,
    os::unix::fs::OpenOptionsExt as _,
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use nix::{fcntl::OFlag, sys::stat::Mode, unistd::mkfifo};
use serde_json::json;
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::published,
    waiting::{TIME_LIMIT, eventually},
    wire::refused,
};
use silhouette_proto::v1;

/// Starts the only node with a full pipe as its log, like a paused terminal. The pipe blocks while the result is open.
fn start_with_blocked_log(cluster: &mut Cluster) -> Result<File> {
    let log = cluster.node(0).folder().join("log");
    mkfifo(&log, Mode::S_IRWXU)?;
    let mut paused = File::options().read(true).write(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(&log)?;
    let full = loop {
        if let Err(error) = paused.write_all(&[b'\n'; 4_096]) {
            break error;
        }
    };
    ensure!(full.kind() == ErrorKind::WouldBlock, "{full}");
    cluster.node_mut(0).spawn()?;
    // The node has the pipe open. Remove its name, or a failing test would block when it prints the log.
    fs::remove_file(&log)?;
    Ok(paused)
}

async fn form(cluster: &mut Cluster) -> Result<()> {
    eventually("it starts", async || {
        ensure!(cluster.node(0).probe("/startupz").await?.is_ok(), "not yet");
        Ok(())
    })
    .await?;
    cluster.form().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_refuses_changes_rather_than_drop_their_audit_lines() -> Result<()> {
    /// Several times as many of these long lines as may wait.
    const MAX_CHANGES: usize = 10_000;
    let mut cluster = Cluster::unstarted(1, Configuration::short_times())?;
    let mut paused = start_with_blocked_log(&mut cluster)?;
    form(&mut cluster).await?;
    let mut node = cluster.node(0).wire()?;
    let entry = format!("{}@2026-01-01T00:00:00Z", "a".repeat(500));
    let request = v1::RevokeRequest { cluster_id: node.identity().await?.cluster_id, entries: vec![entry; 30] };
    let mut changes = 0;
    let refusal = loop {
        match node.cluster.revoke(request.clone()).await {
            Ok(_) if changes < MAX_CHANGES => changes += 1,
            outcome => break refused(outcome)?,
        }
    };
    ensure!(refusal.reason == "BUSY" && refusal.message.contains("audit log"), "{refusal:?}");
    node.list().await.context("reads are refused, too")?;

    // The pipe holds little, so it is emptied without pauses.
    let (mut log, mut lines, deadline) = (Vec::new(), 0, Instant::now() + TIME_LIMIT);
    while lines < changes {
        ensure!(Instant::now() < deadline, "only {lines} of {changes} changes have a line");
        paused.read_to_end(&mut log).ok();
        let whole = log.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        lines += String::from_utf8(log.drain(..whole).collect())?.matches(r#""action":"Revoke""#).count();
        tokio::task::yield_now().await;
    }
    node.cluster.revoke(request).await.context("changes stay refused")?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_blocked_log_drops_lines_and_keeps_serving() -> Result<()> {
    let configuration = Configuration::short_times().set("log.level", json!("trace"));
    let mut cluster = Cluster::unstarted(1, configuration)?;
    let paused = start_with_blocked_log(&mut cluster)?;
    form(&mut cluster).await?;
    let node = cluster.node(0);
    eventually("lines are dropped", async || {
        node.wire()?.list().await?;
        let dropped = node.metric("silhouette_log_lines_dropped_total").await?;
        ensure!(dropped > 0.0, "all of them wait");
        Ok(())
    })
    .await?;
    published(&cluster, "unheard", &RoundSpec::for_workers(1), 1).await?;
    ensure!(node.probe("/livez").await?.is_ok(), "it is alive");
    let ended = cluster.node_mut(0).stop().await.context("it can be stopped")?;
    ensure!(ended.success(), "it ended with {ended}");
    drop(paused);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_start_exits_even_if_its_log_is_blocked() -> Result<()> {
    let mut cluster = Cluster::unstarted(1, Configuration::short_times())?;
    let taken = TcpListener::bind(cluster.node(0).addresses().client)?;
    let paused = start_with_blocked_log(&mut cluster)?;
    let ended = cluster.node_mut(0).ended().await?;
    ensure!(ended.code() == Some(1), "it ended with {ended}");
    drop((paused, taken));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_flushes_its_log_before_it_exits() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    ensure!(cluster.node_mut(0).stop().await?.success());
    let last = cluster.node(0).log_tail(1);
    ensure!(last.contains(r#""message":"stopped""#), "the last line is {last}");
    cluster.passed();
    Ok(())
}
