//! Many small rounds at once, beside etcd: each has ten workers with 100 numbers, and each worker then looks up six keys.

mod counts;
mod etcd_workers;
pub(crate) mod workers;

use std::{
    path::Path,
    process,
    time::{Duration, Instant},
};

use anyhow::Result;
use futures::future::{join_all, try_join_all};
use silhouette_client::{Client, Mode, RoundUid};
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::BUSY_CLUSTER,
    report::{Bound, Report, Row},
    rounds::EXPECTED_LOOKUPS,
};
use workers::{Workers, Workload, look_up};

use crate::{
    etcd::Etcd,
    rounds::{cluster, median},
    separate_reader::SeparateReader,
    usage::cpu_seconds,
};

/// Rounds that are under way at any time. Each is followed by another as soon as its workers are done.
const AT_ONCE: usize = 32;
/// Rounds that follow each other in a turn.
const IN_SERIES: usize = 8;
const ROUNDS_PER_TURN: usize = AT_ONCE * IN_SERIES;
const WORKERS: usize = 10;
const PAIRS: u64 = 1_000;
const TURNS: usize = 5;
const TARGET_ROUNDS_PER_SECOND: f64 = 50.0;

/// The time within which all rounds of a burst begin.
const BURST_SECONDS: f64 = 4.0;

/// The figures of one turn.
pub(crate) struct Turn {
    pub(crate) rounds_per_second: f64,
    /// The processor time of all nodes, until they have erased the pairs.
    pub(crate) milliseconds_per_round: f64,
    /// The processor time of all workers, including the making of their pairs.
    client_milliseconds_per_round: f64,
    /// The median time from a round's first call until all of its workers are done.
    pub(crate) whole_round_milliseconds: f64,
}

/// Reads one figure of a turn.
type Figure = fn(&Turn) -> f64;

impl Turn {
    fn new(whole_turn: Duration, [before, after]: [ProcessorSeconds; 2], whole_rounds: &[Duration]) -> Self {
        let rounds = whole_rounds.len() as f64;
        Self {
            rounds_per_second: rounds / whole_turn.as_secs_f64(),
            milliseconds_per_round: (after.nodes - before.nodes) * 1e3 / rounds,
            client_milliseconds_per_round: (after.clients - before.clients) * 1e3 / rounds,
            whole_round_milliseconds: median(whole_rounds.iter().map(|time| time.as_secs_f64() * 1e3).collect()),
        }
    }
}

pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    let (mut cluster, etcd) = (cluster(3).await?, Etcd::start(etcd).await?);
    let [mut default, mut numbers, mut bounded, mut plain, mut theirs] = [const { Vec::new() }; 5];
    for turn in 0..TURNS {
        default.push(turn_without_flags().await?);
        numbers.push(our_turn(&mut cluster, &format!("numbers-{turn}"), Workload::Numbers).await?);
        bounded.push(our_turn(&mut cluster, &format!("bounded-{turn}"), Workload::Bounded).await?);
        theirs.push(etcd_workers::turn(&etcd, &format!("turn-{turn}")).await?);
        plain.push(our_turn(&mut cluster, &format!("plain-{turn}"), Workload::Plain).await?);
    }
    let medians = |turns: &[Turn], figure: Figure| median(turns.iter().map(figure).collect());
    let measures: [(&str, &str, Figure); 4] = [
        ("throughput", "rounds/s", |turn| turn.rounds_per_second),
        ("a whole round", "ms", |turn| turn.whole_round_milliseconds),
        ("the nodes' processor time per round", "ms", |turn| turn.milliseconds_per_round),
        ("the clients' processor time per round", "ms", |turn| turn.client_milliseconds_per_round),
    ];
    let kinds = [
        ("rounds without flags", &default),
        ("rounds of numbers", &numbers),
        ("bounded rounds", &bounded),
        ("plain rounds", &plain),
    ];
    for (kind, turns) in kinds {
        for (measure, unit, figure) in measures {
            let row =
                Row::median_of(BUSY_CLUSTER, format!("{kind}: {measure}"), unit, turns.iter().map(figure).collect());
            let row = row.beside("etcd", medians(&theirs, figure));
            report.add(if row.is_rate() { row.target(Bound::AtLeast(TARGET_ROUNDS_PER_SECOND)) } else { row })?;
        }
    }
    counts::measure(report, &etcd).await?;
    measure_separate_reader(report, &mut cluster).await?;
    measure_burst(report, &cluster, 2.0 * medians(&bounded, |turn| turn.rounds_per_second)).await?;
    cluster.passed();
    Ok(())
}

/// These rounds have larger tables, so each turn gets new nodes instead of filling the machine's memory.
async fn turn_without_flags() -> Result<Turn> {
    let mut cluster = cluster(3).await?;
    let turn = our_turn(&mut cluster, "default", Workload::WithoutFlags).await?;
    cluster.passed();
    Ok(turn)
}

/// Runs rounds whose ids begin with `name`.
pub(crate) async fn our_turn(cluster: &mut Cluster, name: &str, workload: Workload) -> Result<Turn> {
    let processes = process_ids(cluster)?;
    let (workers, wire, members) =
        (Workers::of(cluster, workload)?, cluster.node(0).wire()?, live_members(cluster).await?);
    let series = async |series| {
        let mut rounds = Vec::new();
        for number in 0..IN_SERIES {
            let begun = Instant::now();
            rounds.push((workers.run(format!("{name}/{series}-{number}")).await?, begun.elapsed()));
        }
        anyhow::Ok(rounds)
    };
    let (before, begun) = (ProcessorSeconds::of(&processes)?, Instant::now());
    let rounds = try_join_all((0..AT_ONCE).map(series)).await?;
    let whole_turn = begun.elapsed();
    // Nodes erase the pairs of older rounds first.
    for (uid, _) in rounds.iter().filter_map(|of_series| of_series.last()) {
        wire.destroyed_by(&uid.to_string(), &members).await?;
    }
    let whole_rounds: Vec<_> = rounds.into_iter().flatten().map(|(_, time)| time).collect();
    Ok(Turn::new(whole_turn, [before, ProcessorSeconds::of(&processes)?], &whole_rounds))
}

async fn measure_separate_reader(report: &mut Report, cluster: &mut Cluster) -> Result<()> {
    let round = Workers::of(cluster, Workload::Unread)?.run("earlier".to_owned()).await?;
    let builder = cluster.client_builder();
    let query = async move |client: &Client| look_up(client, round, 0, Mode::Pir).await;
    let reader = SeparateReader::start(|| Ok(builder.build()?), query)?;
    for turn in 0..TURNS {
        our_turn(cluster, &format!("beside-a-reader-{turn}"), Workload::Bounded).await?;
    }
    let latencies = reader.take_latencies()?;
    for (name, percent) in [("median", 50), ("99th percentile", 99)] {
        let name = format!("a separate reader's private lookup, {name}");
        report.add(Row::new(BUSY_CLUSTER, name, "ms", latencies.percentile(percent)))?;
    }
    Ok(())
}

async fn measure_burst(report: &mut Report, cluster: &Cluster, rounds_per_second: f64) -> Result<()> {
    let burst = Burst::run(cluster, Workload::Bounded, (rounds_per_second * BURST_SECONDS) as u32).await?;
    report.add(burst.failures(BUSY_CLUSTER, "a burst: rounds that fail or stay half filled"))?;
    report.add(Row::new(BUSY_CLUSTER, "a burst: time until all rounds are done", "s", burst.seconds))
}

/// Rounds that were begun at a fixed rate, whether or not earlier ones were done.
pub(crate) struct Burst {
    /// The time until all were done.
    pub(crate) seconds: f64,
    outcomes: Vec<Result<RoundUid>>,
}

impl Burst {
    pub(crate) async fn run(cluster: &Cluster, workload: Workload, rounds: u32) -> Result<Self> {
        let (workers, begun) = (Workers::of(cluster, workload)?, tokio::time::Instant::now());
        let round = async |number: u32| {
            tokio::time::sleep_until(begun + Duration::from_secs_f64(BURST_SECONDS) * number / rounds).await;
            workers.run(format!("burst/{number}")).await
        };
        let outcomes = join_all((0..rounds).map(round)).await;
        Ok(Self { seconds: begun.elapsed().as_secs_f64(), outcomes })
    }

    /// The guard that no round fails. A round fails if any of its workers does.
    pub(crate) fn failures(&self, part: &str, name: &str) -> Row {
        let failures: Vec<_> = self.outcomes.iter().filter_map(|outcome| outcome.as_ref().err()).collect();
        let first = failures.first().map_or_default(|error| format!("; the first failure: {error:#}"));
        let row = Row::new(part, name, "", failures.len() as f64);
        row.noting(&format!("of {} rounds{first}", self.outcomes.len())).guard(Bound::AtMost(0.0))
    }
}

/// The numbers of the keys that a worker looks up, each of which another worker has published.
fn wanted_by(worker: usize) -> impl Iterator<Item = u64> {
    (1..=u64::from(EXPECTED_LOOKUPS)).map(move |step| (worker as u64 + step * 151) % PAIRS)
}

fn process_ids(cluster: &mut Cluster) -> Result<Vec<u32>> {
    (0..cluster.nodes().len()).map(|node| Ok(cluster.node_mut(node).process()?.id())).collect()
}

/// The processor time that has been used so far. The clients run in this process.
#[derive(Clone, Copy)]
struct ProcessorSeconds {
    nodes: f64,
    clients: f64,
}

impl ProcessorSeconds {
    fn of(nodes: &[u32]) -> Result<Self> {
        Ok(Self {
            nodes: nodes.iter().copied().map(cpu_seconds).sum::<Result<_>>()?,
            clients: cpu_seconds(process::id())?,
        })
    }
}
