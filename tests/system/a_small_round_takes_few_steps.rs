//! Counts the calls, log entries and syncs of a small round, so that none creeps back.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, Phase, Reason, Round, RoundSpec, RunSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    needs,
    needs::Need,
    node::Node,
    power::SyncCountdown,
    rounds::{Pairs, check_answers, live_members, random_pairs},
    waiting::{TIME_LIMIT, eventually},
};

const WORKERS: u64 = 4;

async fn entries(node: &Node, command: &str) -> Result<u64> {
    let label = format!("command=\"{command}\"");
    Ok(node.metric_with("silhouette_raft_entries_applied_total", &[&label]).await? as u64)
}

async fn calls(cluster: &Cluster, method: &str) -> Result<u64> {
    let (label, mut sum) = (format!("grpc_method=\"{method}\""), 0.0);
    for node in cluster.nodes() {
        sum += node.metric_with("grpc_server_started_total", &[&label]).await?;
    }
    Ok(sum as u64)
}

/// Runs a round of four workers on a new node. Checks their calls, and that each has taken one entry.
async fn count_a_step(
    spec: RoundSpec,
    work: impl AsyncFn(&Client, &RoundSpec, String, Pairs) -> Result<Round>,
    methods: &[&str],
) -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(1), 40);
    let workers = pairs.chunks(10).enumerate().map(async |(number, part)| {
        let client = cluster.client_builder().attempt_timeout(TIME_LIMIT).timeout(TIME_LIMIT).build()?;
        let round = work(&client, &spec, format!("w{number}"), part.to_vec()).await?;
        ensure!(round.workers_published == WORKERS as u32);
        check_answers(&client, round.uid, &pairs, Mode::Auto).await?;
        Ok(round.uid)
    });
    let uid = try_join_all(workers).await?[0];
    for method in ["Exchange", "PublishBatch", "WatchRound", "StartRound", "GetShape", "DownloadEncoding", "GetHint"] {
        let found = calls(&cluster, method).await?;
        ensure!(found == if methods.contains(&method) { WORKERS } else { 0 }, "{found} calls of {method}");
    }

    let node = cluster.node(0);
    node.wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    let once =
        ["start_round", "report_encoding", "report_held", "shred", "report_destroyed"].map(|command| (command, 1));
    for (command, expected) in once.into_iter().chain([("publish", WORKERS), ("append_chunk", 0), ("seal", 0)]) {
        let found = entries(node, command).await?;
        ensure!(found == expected, "{found} entries of the kind {command}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_step_of_a_run_takes_no_more_calls_or_entries_than_a_round() -> Result<()> {
    let work = async |client: &Client, spec: &RoundSpec, worker, pairs| {
        let run = client.join_run("run", worker, &RunSpec::new(spec.clone())).await?;
        Ok(run.publish(1, pairs).note("[1]").await?.step.round)
    };
    count_a_step(RoundSpec::for_named_workers(["w0", "w1", "w2", "w3"]), work, &["Exchange"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_takes_one_call_for_each_worker() -> Result<()> {
    let work = async |client: &Client, spec: &RoundSpec, worker, pairs| {
        Ok(client.exchange("step", spec, worker, pairs).await?)
    };
    let spec = RoundSpec::for_workers(WORKERS as u32);
    count_a_step(spec.clone().plain(), work, &["Exchange"]).await?;
    count_a_step(spec, work, &["Exchange"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_takes_two_calls_for_a_worker_that_publishes_and_then_waits() -> Result<()> {
    let work = async |client: &Client, spec: &RoundSpec, worker, pairs| {
        Ok(client.wait(client.start_and_publish("step", spec, worker, pairs).await?.round).await?)
    };
    count_a_step(RoundSpec::for_workers(WORKERS as u32), work, &["PublishBatch", "WatchRound"]).await
}

/// An idle node that already has its file of keys. It has no round, whose timers would make it sync ticks.
async fn node_with_counted_syncs() -> Result<(Cluster, SyncCountdown)> {
    let countdown = SyncCountdown::new()?;
    let configuration = Configuration::short_times().time("readiness.disk_interval", Duration::from_mins(10));
    let cluster = Cluster::of(1, countdown.attach(configuration)).await?;
    let client = cluster.client()?;
    client.delete_round(client.start_round("first", &RoundSpec::for_workers(1)).await?.uid).await?;
    eventually("its key is destroyed", async || {
        ensure!(cluster.node(0).log()?.contains("destroyed the key of a shredded round"), "the log does not say so");
        Ok(())
    })
    .await?;
    countdown.cancel()?;
    Ok((cluster, countdown))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_round_takes_thirteen_syncs_until_its_pairs_are_destroyed() -> Result<()> {
    /// Six for entries, three for keys, two for the encoding's file, one for the state, and one to compact the log.
    const ALL_SYNCS: u64 = 13;
    needs!(Need::Linux, Need::Program("cc"));
    let (cluster, countdown) = node_with_counted_syncs().await?;
    let (client, node) = (cluster.client()?, cluster.node(0));
    client.start_and_publish("counted", &RoundSpec::for_workers(1).plain(), "w0", [("key", "value")]).await?;
    eventually("the pairs are destroyed", async || {
        ensure!(entries(node, "report_destroyed").await? == 1, "that is not reported yet");
        Ok(())
    })
    .await?;
    // A Ready round makes the node log a tick every second, whose sync is counted before the tick is applied. Ticks are
    // read first, so that a tick between the two readings cannot excuse another sync.
    eventually("ticks account for all further syncs", async || {
        let ticks = entries(node, "tick").await?;
        let syncs = countdown.count()?;
        ensure!(syncs <= ALL_SYNCS + ticks, "a round and {ticks} ticks take {syncs} syncs");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_syncs_start_a_round_and_two_more_make_it_ready() -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    let (cluster, countdown) = node_with_counted_syncs().await?;
    let client = cluster.client()?;
    // A third sync would hang.
    countdown.allow(2)?;
    let uid = client.start_round("counted", &RoundSpec::for_workers(1)).await?.uid;
    // Opening a watch needs the raft thread, which hangs in the sync of the first tick after the round is Ready.
    let mut watch = client.watch(uid);
    watch.next().await?;
    countdown.allow(2)?;
    client.publish(uid, "w0", [("key", "value")]).await?;
    eventually("the round is Ready", async || {
        let phase = watch.next().await?.context("the round is gone")?.round.phase;
        ensure!(phase == Phase::Ready, "it is {phase:?}");
        Ok(())
    })
    .await?;
    ensure!(client.get(uid, "key").await?.is_some_and(|value| value == b"value"));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_publication_in_other_chunks_is_compared_by_its_content() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let clients = [cluster.client()?, cluster.client_builder().chunk_bytes(2_048).build()?];
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(2), 200);
    let reversed: Vec<_> = pairs.iter().rev().cloned().collect();
    for (number, first) in clients.iter().enumerate() {
        let uid = first
            .start_and_publish(format!("round-{number}"), &RoundSpec::for_workers(2), "w0", pairs.clone())
            .await?
            .round;
        for again in &clients {
            for same in [&pairs, &reversed] {
                let published = again.publish(uid, "w0", same.clone()).await?;
                ensure!(published.already, "{published:?}");
            }
            let other = again.publish(uid, "w0", reversed[1..].to_vec()).await;
            ensure!(other.is_err_and(|error| error.known_reason() == Some(Reason::PublicationDiffers)));
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_can_ask_for_its_own_progress_alone() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(3));
    for worker in ["w0", "w1"] {
        client.start_and_publish("many", &spec, worker, [(worker, "1")]).await?;
    }
    for (only, expected) in [(None, &["w0", "w1"][..]), (Some("w1"), &["w1"]), (Some("w2"), &[])] {
        let client = client.listing_only(only);
        for round in [client.get_round("many").await?, client.start_round("many", &spec).await?] {
            let listed: Vec<_> = round.workers.iter().map(|worker| &*worker.worker).collect();
            ensure!(listed == expected && round.workers_published == 2, "{listed:?} for {only:?}");
        }
    }
    cluster.passed();
    Ok(())
}
