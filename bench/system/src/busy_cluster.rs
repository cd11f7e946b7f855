//! Many small rounds at once: each has ten workers with 100 pairs, and each worker then looks up six keys privately.

use std::{path::Path, time::Instant};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::BUSY_CLUSTER,
    report::{Report, Row},
    rounds::{EXPECTED_LOOKUPS, key, value},
};

use crate::{
    etcd::{Etcd, Watch, packed, unpacked},
    rounds::{VALUE_BYTES, configuration, median, parts},
    usage::cpu_seconds,
};

/// Rounds that are under way at any time. Each is followed by another as soon as its workers are done.
const AT_ONCE: usize = 32;
/// Rounds that follow each other in a turn.
const IN_SERIES: usize = 8;
const WORKERS: usize = 10;
const PAIRS: u64 = 1_000;
const TURNS: usize = 5;

/// What the workers do once their round is Ready.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Afterwards {
    Nothing,
    LookUp,
}

/// The figures of one turn.
pub(crate) struct Turn {
    pub(crate) rounds_per_second: f64,
    /// The processor time of all nodes, until they have erased the pairs.
    pub(crate) milliseconds_per_round: f64,
    /// How long each worker waited for its six values, including the hint. Sorted.
    lookup_milliseconds: Vec<f64>,
}

impl Turn {
    fn new(seconds: f64, processor_seconds: f64, mut lookup_milliseconds: Vec<f64>) -> Self {
        let rounds = (AT_ONCE * IN_SERIES) as f64;
        lookup_milliseconds.sort_by(f64::total_cmp);
        let milliseconds_per_round = processor_seconds * 1e3 / rounds;
        Self { rounds_per_second: rounds / seconds, milliseconds_per_round, lookup_milliseconds }
    }

    pub(crate) fn lookup_percentile(&self, percent: usize) -> f64 {
        self.lookup_milliseconds[self.lookup_milliseconds.len() * percent / 100]
    }
}

pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    // Nothing is deleted on either side, and the default limit has room for only four turns.
    let configuration = configuration().number("rounds.max_rounds", (2 * TURNS * AT_ONCE * IN_SERIES) as u64);
    let (mut cluster, etcd) = (Cluster::of(3, configuration).await?, Etcd::start(etcd).await?);
    let (mut with_lookups, mut without, mut theirs) = (Vec::new(), Vec::new(), Vec::new());
    for turn in 0..TURNS {
        with_lookups.push(our_turn(&mut cluster, &format!("read-{turn}"), Afterwards::LookUp).await?);
        theirs.push(their_turn(&etcd, &format!("turn-{turn}")).await?);
        without.push(our_turn(&mut cluster, &format!("unread-{turn}"), Afterwards::Nothing).await?);
    }
    cluster.passed();
    let row = |name: &str, unit, turns: &[Turn], figure: fn(&Turn) -> f64| {
        Row::median_of(BUSY_CLUSTER, name, unit, turns.iter().map(figure).collect())
    };
    let beside_etcd = |name, unit, turns, figure: fn(&Turn) -> f64| {
        row(name, unit, turns, figure).beside("etcd", median(theirs.iter().map(figure).collect()))
    };
    let (rate, cost) = (|turn: &Turn| turn.rounds_per_second, |turn: &Turn| turn.milliseconds_per_round);
    for row in [
        beside_etcd("throughput, with lookups", "rounds/s", &with_lookups, rate),
        beside_etcd("throughput, without lookups", "rounds/s", &without, rate),
        beside_etcd("the nodes' processor time per round, with lookups", "ms", &with_lookups, cost),
        beside_etcd("the nodes' processor time per round, without lookups", "ms", &without, cost),
        row("a worker's lookup of six keys, median", "ms", &with_lookups, |turn| turn.lookup_percentile(50)),
        row("a worker's lookup of six keys, 99th percentile", "ms", &with_lookups, |turn| turn.lookup_percentile(99)),
    ] {
        report.add(row)?;
    }
    Ok(())
}

/// Runs rounds whose ids begin with `name`. Each worker has one client for all of its rounds.
pub(crate) async fn our_turn(cluster: &mut Cluster, name: &str, afterwards: Afterwards) -> Result<Turn> {
    let nodes = 0..cluster.nodes().len();
    let processes: Vec<_> = nodes.map(|node| Ok(cluster.node_mut(node).process()?.id())).collect::<Result<_>>()?;
    let clients: Vec<_> = (0..WORKERS).map(|_| cluster.client()).collect::<Result<_>>()?;
    let (wire, members) = (cluster.node(0).wire()?, live_members(cluster).await?);
    let series = async |series| {
        let mut outcomes = Vec::new();
        for number in 0..IN_SERIES {
            let id = format!("{name}/{series}-{number}");
            let workers = clients.iter().cloned().zip(parts(WORKERS, PAIRS, VALUE_BYTES)).enumerate();
            let tasks = workers
                .map(|(worker, (client, part))| tokio::spawn(our_worker(client, id.clone(), worker, part, afterwards)));
            outcomes.extend(try_join_all(tasks).await?);
        }
        outcomes.into_iter().collect::<Result<Vec<_>>>()
    };
    let (before, begun) = (processor_seconds(&processes)?, Instant::now());
    let outcomes = try_join_all((0..AT_ONCE).map(series)).await?;
    let seconds = begun.elapsed().as_secs_f64();
    // Nodes erase the pairs of older rounds first.
    for (uid, _) in outcomes.iter().filter_map(|of_series| of_series.last()) {
        wire.destroyed_by(&uid.to_string(), &members).await?;
    }
    let lookups = outcomes.into_iter().flatten().filter_map(|(_, lookup)| lookup).collect();
    Ok(Turn::new(seconds, processor_seconds(&processes)? - before, lookups))
}

/// Returns the round, and the milliseconds of the worker's lookup.
async fn our_worker(
    client: Client,
    id: String,
    worker: usize,
    part: Vec<(Vec<u8>, Vec<u8>)>,
    afterwards: Afterwards,
) -> Result<(RoundUid, Option<f64>)> {
    let spec = RoundSpec::for_workers(WORKERS as u32).max_pairs(PAIRS).values_of(VALUE_BYTES);
    let uid = client.start_and_publish(id, &spec, format!("w{worker}"), part).await?.round;
    client.wait(uid).await?;
    if afterwards == Afterwards::Nothing {
        return Ok((uid, None));
    }
    let begun = Instant::now();
    let answers = client.get_many(uid, wanted_by(worker).map(key)).mode(Mode::Pir).await?;
    let milliseconds = begun.elapsed().as_secs_f64() * 1e3;
    let expected: Vec<_> = wanted_by(worker).map(|number| Some(value(number, VALUE_BYTES))).collect();
    ensure!(answers.values() == expected, "a lookup is wrong");
    Ok((uid, Some(milliseconds)))
}

/// The numbers of the keys that a worker looks up, each of which another worker has published.
fn wanted_by(worker: usize) -> impl Iterator<Item = u64> {
    (1..=u64::from(EXPECTED_LOOKUPS)).map(move |step| (worker as u64 + step * 151) % PAIRS)
}

/// With etcd, a worker hides its keys by getting the whole round from a watch, which stays open for the following rounds.
async fn their_turn(etcd: &Etcd, name: &str) -> Result<Turn> {
    let series = async |series| {
        let prefix = format!("{name}/{series}");
        let mut watches = try_join_all((0..WORKERS).map(|worker| etcd.watch(&prefix, worker))).await?;
        for number in 0..IN_SERIES {
            let readers =
                watches.into_iter().enumerate().map(|(worker, watch)| tokio::spawn(their_reader(worker, watch)));
            let readers: Vec<_> = readers.collect();
            let workers = parts(WORKERS, PAIRS, VALUE_BYTES).into_iter().map(|part| move || packed(&part));
            etcd.publish(&format!("{prefix}/{number}"), workers).await?;
            watches = try_join_all(readers).await?.into_iter().collect::<Result<_>>()?;
        }
        anyhow::Ok(())
    };
    let (before, begun) = (processor_seconds(&etcd.process_ids())?, Instant::now());
    try_join_all((0..AT_ONCE).map(series)).await?;
    Ok(Turn::new(begun.elapsed().as_secs_f64(), processor_seconds(&etcd.process_ids())? - before, Vec::new()))
}

async fn their_reader(worker: usize, mut watch: Watch) -> Result<Watch> {
    let stored = watch.collect(WORKERS).await?;
    for number in wanted_by(worker) {
        let wanted = key(number);
        let found = stored.values().flat_map(|part| unpacked(part)).find(|(key, _)| *key == wanted);
        ensure!(found.is_some_and(|(_, found)| found == value(number, VALUE_BYTES)), "a lookup in etcd is wrong");
    }
    Ok(watch)
}

fn processor_seconds(processes: &[u32]) -> Result<f64> {
    processes.iter().copied().map(cpu_seconds).sum()
}
