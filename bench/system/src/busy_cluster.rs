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
use silhouette_harness::{certificates::Certificates, cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::{BUSY_CLUSTER, DETAILS},
    report::{Bound, Report, Row},
    rounds::EXPECTED_LOOKUPS,
};
use workers::{Workers, Workload, look_up};

use crate::{
    etcd::Etcd,
    rounds::{cluster, configuration, median},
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

/// The one measure that the manual shows for every kind of round.
const NODES_TIME: &str = "the nodes' processor time per round";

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
    let [mut exchanged, mut secured, mut separate, mut numbers, mut plain, mut theirs] = [const { Vec::new() }; 6];
    for turn in 0..TURNS {
        exchanged.push(our_turn(&mut cluster, &format!("exchanged-{turn}"), Workload::Exchange).await?);
        separate.push(our_turn(&mut cluster, &format!("separate-{turn}"), Workload::WithoutFlags).await?);
        numbers.push(our_turn(&mut cluster, &format!("numbers-{turn}"), Workload::Numbers).await?);
        theirs.push(etcd_workers::turn(&etcd, &format!("turn-{turn}")).await?);
        plain.push(our_turn(&mut cluster, &format!("plain-{turn}"), Workload::Plain).await?);
        secured.push(secured_turn().await?);
    }
    let medians = |turns: &[Turn], figure: Figure| median(turns.iter().map(figure).collect());
    let measures: [(&str, &str, Figure); 4] = [
        ("throughput", "rounds/s", |turn| turn.rounds_per_second),
        ("a whole round", "ms", |turn| turn.whole_round_milliseconds),
        (NODES_TIME, "ms", |turn| turn.milliseconds_per_round),
        ("the clients' processor time per round", "ms", |turn| turn.client_milliseconds_per_round),
    ];
    // Each kind has a target for its ratio to etcd in some of the measures.
    let at_most = |ratio| Some(Bound::AtMost(ratio));
    let kinds = [
        ("rounds without flags", &exchanged, [Some(Bound::AtLeast(0.45)), None, at_most(2.5), at_most(2.0)]),
        ("the same with TLS and tokens", &secured, [None; _]),
        ("the same with separate calls", &separate, [None, None, at_most(3.5), None]),
        ("rounds of numbers", &numbers, [None, None, at_most(2.0), None]),
        ("plain rounds", &plain, [None; _]),
    ];
    for (place, (kind, turns, targets)) in kinds.into_iter().enumerate() {
        for ((measure, unit, figure), target) in measures.into_iter().zip(targets) {
            let part = if place == 0 || measure == NODES_TIME { BUSY_CLUSTER } else { DETAILS };
            let row = Row::median_of(part, format!("{kind}: {measure}"), unit, turns.iter().map(figure).collect());
            report.add(target.into_iter().fold(row.beside("etcd", medians(&theirs, figure)), Row::ratio_target))?;
        }
    }
    report.add(first_query(&cluster).await?)?;
    counts::measure(report, &etcd).await?;
    measure_separate_reader(report, &mut cluster).await?;
    measure_burst(report, &cluster, 2.0 * medians(&exchanged, |turn| turn.rounds_per_second)).await?;
    cluster.passed();
    Ok(())
}

/// Each worker has a token of its own. Nodes also use TLS among themselves.
async fn secured_turn() -> Result<Turn> {
    let (mut cluster, certificates) = Certificates::cluster(3, configuration()).await?;
    let mut clients = Vec::new();
    for name in (0..WORKERS).map(|worker| format!("w{worker}")) {
        let token = certificates.token(&cluster.control(), &name, &[&format!("--worker={name}")]).await?;
        clients.push(certificates.client(cluster.endpoints()).token_file(token).build()?);
    }
    let turn = turn_of(&mut cluster, "secured", Workers::new(clients, Workload::Exchange)).await?;
    cluster.passed();
    Ok(turn)
}

/// How much longer a reader's first private lookup takes if the node has to solve the round for it.
async fn first_query(cluster: &Cluster) -> Result<Row> {
    const ROUNDS: usize = 21;
    let (workers, readers) =
        (Workers::of(cluster, Workload::Exchange)?, [cluster.client_of(0)?, cluster.client_of(0)?]);
    let mut differences = Vec::new();
    for number in 0..ROUNDS {
        let (round, mut milliseconds) = (workers.run(format!("queried/{number}")).await?, Vec::new());
        for reader in &readers {
            let begun = Instant::now();
            look_up(reader, round, 0, Mode::Pir).await?;
            milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        }
        differences.push(milliseconds[0] - milliseconds[1]);
    }
    let row =
        Row::median_of(BUSY_CLUSTER, "the first query in a small round: time beyond a further one", "ms", differences);
    Ok(row.target(Bound::AtMost(10.0)))
}

/// Runs rounds whose ids begin with `name`.
pub(crate) async fn our_turn(cluster: &mut Cluster, name: &str, workload: Workload) -> Result<Turn> {
    turn_of(cluster, name, Workers::of(cluster, workload)?).await
}

async fn turn_of(cluster: &mut Cluster, name: &str, workers: Workers) -> Result<Turn> {
    let (processes, wire, members) = (process_ids(cluster)?, cluster.node(0).wire()?, live_members(cluster).await?);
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
        our_turn(cluster, &format!("beside-a-reader-{turn}"), Workload::Exchange).await?;
    }
    let latencies = reader.take_latencies()?;
    for (name, percent) in [("median", 50), ("99th percentile", 99)] {
        let name = format!("a separate reader's private lookup, {name}");
        report.add(Row::new(BUSY_CLUSTER, name, "ms", latencies.percentile(percent)))?;
    }
    Ok(())
}

async fn measure_burst(report: &mut Report, cluster: &Cluster, rounds_per_second: f64) -> Result<()> {
    let burst = Burst::run(cluster, Workload::Exchange, (rounds_per_second * BURST_SECONDS) as u32).await?;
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
