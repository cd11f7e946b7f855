//! A node whose log is no longer read keeps working, and can be stopped.

use std::{
    fs::{self, File},
    io::{ErrorKind, Write as _},
    net::TcpListener,
    os::unix::fs::OpenOptionsExt as _,
};

use anyhow::{Context as _, Result, ensure};
use nix::{fcntl::OFlag, sys::stat::Mode, unistd::mkfifo};
use serde_json::json;
use silhouette_client::RoundSpec;
use silhouette_harness::{cluster::Cluster, configuration::Configuration, rounds::published, waiting::eventually};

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

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_blocked_log_drops_lines_and_keeps_serving() -> Result<()> {
    let configuration = Configuration::short_times().set("log.level", json!("trace"));
    let mut cluster = Cluster::unstarted(1, configuration)?;
    let paused = start_with_blocked_log(&mut cluster)?;
    eventually("it starts", async || {
        ensure!(cluster.node(0).probe("/startupz").await?.is_ok(), "not yet");
        Ok(())
    })
    .await?;
    cluster.form().await?;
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
