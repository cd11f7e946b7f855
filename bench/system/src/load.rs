//! Rounds and lookups at fixed rates, whether or not the cluster keeps up.
//!
//! An open loop: each call is due at its time and begins then, however many others are under way, and its latency
//! counts from when it was due. So a stall is charged to every call that was due during it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use hdrhistogram::Histogram;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::LOAD,
    report::{Report, Row},
    rounds::{key, value},
};
use tokio::{task::JoinSet, time::sleep_until};

use crate::{
    rounds::{VALUE_BYTES, configuration},
    usage::{Consumption, Usage},
};

/// The load on a cluster of three nodes.
#[derive(Debug, Clone, Args)]
pub(crate) struct Rates {
    /// Lookups per second, each a private query for one key.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    lookups: u32,
    /// Rounds started per second.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Workers of a round.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=64))]
    workers: u32,
    /// Pairs that each worker publishes.
    #[arg(long, default_value_t = 250, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pairs: u32,
    /// Duration of the test, in seconds.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// Folder for profiles of the leader; see bench/profile.sh.
    #[arg(long, value_name = "FOLDER")]
    profile: Option<PathBuf>,
}

/// Latencies of one kind of call.
struct Latencies {
    microseconds: Histogram<u64>,
    failed: u64,
}

/// Starts to sample the stacks of a process.
fn record(process: u32, seconds: u32, folder: &Path) -> Result<Child> {
    fs::write(folder.join("leader.pid"), process.to_string())?;
    let arguments = format!("record --quiet --freq 499 --call-graph dwarf,16384 --pid {process} -- sleep {seconds}");
    Command::new("perf").args(arguments.split(' ')).current_dir(folder).spawn().context("cannot run perf")
}

/// Puts a cluster of three nodes on loopback under load.
pub(crate) async fn measure(report: &mut Report, rates: &Rates) -> Result<()> {
    let mut configuration = configuration();
    if let Some(folder) = &rates.profile {
        // Samples every 16 KiB, and writes a profile whenever 64 MiB have been allocated.
        let options = format!("prof:true,lg_prof_sample:14,lg_prof_interval:26,prof_prefix:{}/node", folder.display());
        configuration = configuration.variable("MALLOC_CONF", options);
    }
    let mut cluster = Cluster::of(3, configuration).await?;
    let clients: Arc<[Client]> = (0..8).map(|_| cluster.client()).collect::<Result<_>>()?;
    let read = publish(&clients[0], "looked-up", rates).await.context("the first round")?;
    let leader = cluster.leader().await?;
    let leader = cluster.node_mut(leader).process()?.id();
    let recording = rates.profile.as_ref().map(|folder| record(leader, rates.seconds, folder)).transpose()?;
    let before = Usage::of(&mut cluster)?;
    let lookups = at_rate(rates.lookups, rates.seconds, |number| {
        let (clients, pairs) = (Arc::clone(&clients), u64::from(rates.workers * rates.pairs));
        async move {
            let client = &clients[number as usize % clients.len()];
            let wanted = number * 7_919 % pairs;
            let answers = client.get_many(read, [key(wanted)]).mode(Mode::Pir).await?;
            ensure!(answers.values()[0] == Some(value(wanted, VALUE_BYTES)), "a lookup is wrong");
            Ok(())
        }
    });
    let rounds = at_rate(rates.rounds, rates.seconds, |number| {
        let (clients, rates) = (Arc::clone(&clients), rates.clone());
        async move {
            let client = &clients[number as usize % clients.len()];
            let uid = publish(client, &format!("round-{number}"), &rates).await?;
            Ok(client.delete_round(uid).await?)
        }
    });
    let (lookups, rounds) = tokio::try_join!(lookups, rounds)?;
    let after = Usage::of(&mut cluster)?;

    let Rates { workers, pairs, .. } = rates;
    lookups.add_to(report, &format!("lookup at {} per second", rates.lookups))?;
    rounds.add_to(report, &format!("round of {workers} x {pairs} pairs at {} per second", rates.rounds))?;
    for (node, (before, after)) in cluster.nodes().iter().zip(before.into_iter().zip(after)) {
        let Consumption { processors, bytes_per_second } = before.until(after);
        let name = node.name();
        report.add(Row::new(LOAD, format!("{name}: CPU"), "cores", processors))?;
        report.add(Row::new(LOAD, format!("{name}: peak memory"), "MB", node.memory()?.peak as f64 / 1e6))?;
        report.add(Row::new(LOAD, format!("{name}: network, both directions"), "MB/s", bytes_per_second / 1e6))?;
    }
    if let Some(mut perf) = recording {
        ensure!(
            perf.wait()?.success(),
            "perf has failed; it needs root, because nodes forbid others to read their memory"
        );
    }
    cluster.passed();
    Ok(())
}

/// A round from its start to Ready.
async fn publish(client: &Client, id: &str, rates: &Rates) -> Result<RoundUid> {
    let workers = u64::from(rates.workers);
    let spec = RoundSpec::for_workers(rates.workers)
        .values_of(VALUE_BYTES)
        .max_pairs(workers * u64::from(rates.pairs))
        .expected_lookups(1);
    let uid = client.start_round(id, &spec).await?.uid;
    let publications = (0..workers).map(|worker| {
        let numbers = (worker..workers * u64::from(rates.pairs)).step_by(workers as usize);
        client.publish(uid, format!("w{worker}"), numbers.map(|number| (key(number), value(number, VALUE_BYTES))))
    });
    futures::future::try_join_all(publications.map(IntoFuture::into_future)).await?;
    client.wait(uid).await?;
    Ok(uid)
}

/// Begins a call at each of its times, and waits for all.
async fn at_rate<C>(rate: u32, seconds: u32, call: impl Fn(u64) -> C) -> Result<Latencies>
where
    C: Future<Output = Result<()>> + Send + 'static,
{
    let begun = Instant::now();
    let mut calls = JoinSet::new();
    for number in 0..u64::from(rate) * u64::from(seconds) {
        let due = begun + Duration::from_secs(1) * number as u32 / rate;
        sleep_until(due.into()).await;
        let call = call(number);
        calls.spawn(async move {
            let outcome = call.await;
            (due.elapsed(), outcome)
        });
    }
    let mut latencies = Latencies { microseconds: Histogram::new(3)?, failed: 0 };
    while let Some(ended) = calls.join_next().await {
        let (latency, outcome) = ended?;
        if let Err(error) = outcome {
            eprintln!("a call failed: {error:#}");
            latencies.failed += 1;
        }
        latencies.microseconds.record(latency.as_micros() as u64)?;
    }
    Ok(latencies)
}

impl Latencies {
    fn add_to(&self, report: &mut Report, what: &str) -> Result<()> {
        for (name, quantile) in [("median", 0.5), ("90 %", 0.9), ("99 %", 0.99), ("99.9 %", 0.999), ("longest", 1.0)] {
            let milliseconds = self.microseconds.value_at_quantile(quantile) as f64 / 1e3;
            report.add(Row::new(LOAD, format!("{what}: {name}"), "ms", milliseconds))?;
        }
        report.add(Row::new(LOAD, format!("{what}: failed"), "calls", self.failed as f64))
    }
}
