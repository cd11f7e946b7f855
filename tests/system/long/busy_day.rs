//! A busy day: nodes with a default pod's memory end rounds as fast as they can, while the members restart in turn.
//!
//! The test prints its figures. They are meaningful only with optimised nodes, so it runs only as `make soak PARTS=day`.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use regex::Regex;
use silhouette_client::{Client, Mode, Reason, RoundSpec};
use silhouette_harness::{
    cgroup::Cgroup,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published},
    waiting::within,
};
use silhouette_tests::system::{
    ended_rounds::{AT_ONCE, name, small_spec},
    states::States,
};

const DURATION: Duration = Duration::from_mins(30);
/// How long names stay blocked. It is shorter than the test, so that rounds also end while the names of others are freed.
const DAY: Duration = Duration::from_mins(20);
/// How long a member stays down, and how long all run until the next one stops.
const DOWNTIME: Duration = Duration::from_secs(5);
const UPTIME: Duration = Duration::from_secs(30);
const CATCH_UP_LIMIT: Duration = Duration::from_mins(2);

const POD_BYTES: u64 = 2 << 30;
/// What the manual promises for such a pod.
const MIN_ENDED_ROUNDS: u64 = 500_000;
const MAX_PEAK_BYTES: u64 = 350 << 20;
/// With fewer ended rounds, the node's other memory would hide theirs.
const MEASURABLE_ROUNDS: u64 = 200_000;

const CAPACITY_PAGE: &str = include_str!("../../../docs/operating/capacity.md");

/// Callers that start and delete rounds.
#[derive(Default)]
struct Load {
    next_round: AtomicU64,
    /// The longest successful call since this was last reset.
    longest_milliseconds: AtomicU64,
}

impl Load {
    /// Runs one caller. No call may fail, except at the limit on ended rounds.
    async fn run(&self, client: &Client, until: Instant) -> Result<()> {
        while Instant::now() < until {
            let (id, spec) = (name(self.next_round.fetch_add(1, Ordering::Relaxed)), small_spec());
            match client.start_round(&id, &spec).await {
                // Only deletions are timed, since a start also waits for names to be freed.
                Ok(round) => {
                    let begun = Instant::now();
                    client.delete_round(round.uid).await.with_context(|| format!("deleting {id}"))?;
                    self.longest_milliseconds.fetch_max(begun.elapsed().as_millis() as u64, Ordering::Relaxed);
                }
                Err(error) if error.known_reason() == Some(Reason::TooManyEndedRounds) => {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                Err(error) => return Err(error).with_context(|| format!("starting {id}")),
            }
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=day"]
async fn ended_rounds_stay_within_a_default_pod_while_members_restart() -> Result<()> {
    let pods: Vec<_> =
        (0..3).map(|pod| Cgroup::with_memory(&format!("pod-{pod}"), POD_BYTES)).collect::<Result<_>>()?;
    let configuration = Configuration::defaults()
        .number("rounds.tombstone_ms", DAY.as_millis() as u64)
        .time("shutdown.drain_delay", Duration::ZERO);
    let mut cluster = Cluster::unstarted(3, configuration.clone())?;
    for (index, pod) in pods.iter().enumerate() {
        cluster.node_mut(index).launch_with(pod.confine(configuration.clone()).launcher().to_vec());
    }
    cluster.start_all().await?;
    cluster.form().await?;
    let (kept, pairs) = published(&cluster, "kept", &RoundSpec::for_workers(1), 1).await?;
    let limit = cluster.node(0).metric("silhouette_rounds_retired_limit").await? as u64;
    ensure!((MIN_ENDED_ROUNDS..2 * MIN_ENDED_ROUNDS).contains(&limit), "a default pod admits {limit} ended rounds");
    let when_empty = memory_after_restart(&mut cluster).await?;

    let (client, load, until) = (cluster.client()?, Load::default(), Instant::now() + DURATION);
    let callers = try_join_all((0..AT_ONCE).map(|_| load.run(&client, until)));
    tokio::try_join!(callers, restart_in_turn(&mut cluster, &load, until))?;

    States::new([1; 32]).are_equal(&cluster).await?;
    check_answers(&client, kept, &pairs, Mode::Pir).await?;
    let at_rest = memory_after_restart(&mut cluster).await?;
    let ended = ended_rounds(&cluster).await?;
    ensure!(ended >= MEASURABLE_ROUNDS, "only {ended} rounds have ended within the last {DAY:?}");
    let (measured, stated) =
        (at_rest.outside_cache.saturating_sub(when_empty.outside_cache) / ended, stated_bytes_per_round()?);
    println!(
        "at rest: {} MiB without rounds, {} MiB with {ended}: {measured} bytes each",
        when_empty.resident >> 20,
        at_rest.resident >> 20
    );
    ensure!((stated / 2..=stated).contains(&measured), "the manual says {stated} bytes, but they take {measured}");
    cluster.passed();
    Ok(())
}

/// Restarts one member after another, and prints a line for each. Every fourth is killed, and the others are stopped.
async fn restart_in_turn(cluster: &mut Cluster, load: &Load, until: Instant) -> Result<()> {
    for turn in (0..).take_while(|_| Instant::now() + UPTIME < until) {
        tokio::time::sleep(UPTIME).await;
        let (index, is_killed) = (turn % 3, turn % 4 == 3);
        let peak = cluster.node(index).memory()?.peak;
        ensure!(peak <= MAX_PEAK_BYTES, "{} has needed {} MiB", cluster.node(index).name(), peak >> 20);
        if is_killed {
            cluster.node_mut(index).kill()?;
        } else {
            ensure!(cluster.node_mut(index).stop().await?.success(), "a node did not stop in good order");
        }
        tokio::time::sleep(DOWNTIME).await;

        let (leader, begun) = (cluster.leader().await?, Instant::now());
        load.longest_milliseconds.store(0, Ordering::Relaxed);
        cluster.node(leader).reset_peak_memory()?;
        cluster.node_mut(index).start().await?;
        catch_up(cluster, index, leader).await?;
        let peak = cluster.node(leader).memory()?.peak;
        println!(
            "{} ended rounds: caught up in {:.1?} with {} snapshots and {} MiB; the leader's peak {} MiB; longest write {} ms",
            ended_rounds(cluster).await?,
            begun.elapsed(),
            cluster.node(index).metric("silhouette_raft_snapshots_installed_total").await?,
            cluster.node(index).memory()?.peak >> 20,
            peak >> 20,
            load.longest_milliseconds.load(Ordering::Relaxed),
        );
        ensure!(peak <= MAX_PEAK_BYTES, "the leader has needed {} MiB", peak >> 20);
    }
    Ok(())
}

/// Waits until a member is ready, and at most half a second behind its leader.
async fn catch_up(cluster: &Cluster, index: usize, leader: usize) -> Result<()> {
    within(CATCH_UP_LIMIT, "the member has caught up", async || {
        let committed = cluster.node(leader).wire()?.status().await?.commit_index;
        tokio::time::sleep(Duration::from_millis(500)).await;
        ensure!(cluster.node(index).wire()?.status().await?.applied_index >= committed, "it is behind");
        Ok(())
    })
    .await?;
    cluster.node(index).ready().await
}

async fn ended_rounds(cluster: &Cluster) -> Result<u64> {
    Ok(cluster.node(cluster.leader().await?).metric("silhouette_rounds_retired").await? as u64)
}

/// A node's memory, in bytes.
struct Memory {
    resident: u64,
    /// Without the database's cache, whose limit does not depend on the rounds.
    outside_cache: u64,
}

/// The memory of a node that has just started. Without a restart, it would include the database's write buffers.
async fn memory_after_restart(cluster: &mut Cluster) -> Result<Memory> {
    let index = cluster.follower().await?;
    cluster.node_mut(index).stop().await?;
    cluster.node_mut(index).start().await?;
    cluster.settled().await?;
    // The allocator returns freed memory within a second.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let resident = cluster.node(index).memory()?.resident;
    let cache = cluster.node(index).metric(r#"silhouette_rocksdb_block_cache_bytes{column_family="rounds"}"#).await?;
    Ok(Memory { resident, outside_cache: resident.saturating_sub(cache as u64) })
}

fn stated_bytes_per_round() -> Result<u64> {
    let found = Regex::new(r"ended round takes up to (\d+) bytes")?.captures(CAPACITY_PAGE);
    Ok(found.context("the page on capacity does not say what an ended round takes")?[1].parse()?)
}
