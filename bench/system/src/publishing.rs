//! Publishing to three nodes, beside etcd on the same machine.

use std::{cell::RefCell, num::NonZeroUsize, path::Path, time::Instant};

use anyhow::Result;
use silhouette_harness::rounds::live_members;
use silhouette_pir::{Database, Plan, okvs::ValueLayout};
use silhouette_report::{
    machine,
    parts::DETAILS,
    report::{Bound, Report, Row},
    rounds::{EXPECTED_LOOKUPS, encode_by},
};

use crate::{
    etcd::{Etcd, packed},
    rounds::{Options, VALUE_BYTES, Workers, cluster, median, medians_in_turns, parts, secured_cluster},
    turns::beside_etcd,
};

const NODES: usize = 3;
const WORKERS: usize = 16;
const MILLION: u64 = 1_000_000;

/// When the clock stops.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Until {
    /// All publications are acknowledged.
    Durable,
    /// One worker has received all values.
    Ready,
}

/// A kind of round, and how many such rounds are measured.
#[derive(Clone, Copy)]
struct Work {
    workers: usize,
    pairs: u64,
    rounds: usize,
    until: Until,
    options: Options,
}

pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    let small = Work { workers: 4, pairs: 1_000, rounds: 101, until: Until::Ready, options: Options::FullHint };
    for (name, work, most) in [
        ("a round of 4 workers with 250 pairs each, without flags", Work { options: Options::None, ..small }, 2.0),
        ("a round of 4 workers with 250 pairs each", small, 2.0),
        ("the same round, plain", Work { options: Options::Plain, ..small }, 2.0),
        (
            "a round of 1,024 workers with one pair each",
            Work { workers: 1_024, pairs: 1_024, rounds: 51, ..small },
            1.3,
        ),
    ] {
        report.add(work.compare(etcd, name, most).await?.0)?;
    }
    let million =
        Work { workers: WORKERS, pairs: MILLION, rounds: 9, until: Until::Durable, options: Options::FullHint };
    let (durable, to_ready) = million.compare(etcd, "a million pairs, until they are durable", 3.0).await?;
    report.add(durable)?;
    let row = Row::new(DETAILS, "a million pairs, from durable to Ready", "ms", to_ready * 1e3);
    report.add(row.beside("three encodings alone", encodings_seconds(MILLION)? * 1e3).ratio_target(Bound::AtMost(2.0)))
}

impl Work {
    /// Returns the row for new nodes, and our median seconds from durable to Ready. On both sides, the clock starts with
    /// a list of pairs for each worker.
    async fn compare(self, program: &Path, name: &str, most: f64) -> Result<(Row, f64)> {
        let (cluster, etcd) = (cluster(NODES).await?, Etcd::start(program).await?);
        let workers = Workers::of(&cluster, self.workers)?.with(self.options).exchanging();
        let wire = cluster.node(0).wire()?;
        let (members, to_ready) = (live_members(&cluster).await?, RefCell::new(Vec::new()));
        let ours = async |turn| {
            let round = workers.publish(&format!("round-{turn}"), self.pairs, VALUE_BYTES).await?;
            to_ready.borrow_mut().push(round.seconds - round.acknowledged);
            wire.destroyed_by(&round.uid.to_string(), &members).await?;
            Ok(if self.until == Until::Durable { round.acknowledged } else { round.seconds })
        };
        let theirs = async |turn| {
            let (round, parts) = (format!("round-{turn}"), parts(self.workers, self.pairs, VALUE_BYTES));
            let begun = Instant::now();
            let watch = if self.until == Until::Ready { Some(etcd.watch(&round, 0).await?) } else { None };
            let values = etcd.publish(&round, parts.into_iter().map(|part| move || packed(&part))).await?;
            if let Some(mut watch) = watch {
                watch.collect(values).await?;
            }
            Ok(begun.elapsed().as_secs_f64())
        };
        let row = beside_etcd(name, most, self.rounds, ours, theirs).await?;
        cluster.passed();
        Ok((row, median(to_ready.into_inner())))
    }
}

/// The least time in which this machine's cores could make the encoding, the matrix and the hint on every node.
fn encodings_seconds(pairs: u64) -> Result<f64> {
    let plan = Plan::new(pairs, ValueLayout::Fixed { bytes: VALUE_BYTES }, EXPECTED_LOOKUPS)?;
    let (content, one) = (parts(1, pairs, VALUE_BYTES).concat(), NonZeroUsize::MIN);
    let mut fastest = f64::INFINITY;
    for _ in 0..NODES {
        let begun = Instant::now();
        std::hint::black_box(Database::new(&plan, &encode_by(&plan, &content, one)?, one)?.hint(one));
        fastest = fastest.min(begun.elapsed().as_secs_f64());
    }
    Ok(fastest * NODES as f64 / machine::cores() as f64)
}

/// Measures the throughput cost of TLS, alternating between two clusters.
pub(crate) async fn measure_tls(report: &mut Report) -> Result<()> {
    const PAIRS: u64 = 100_000;
    const TURNS: usize = 11;
    let clusters = [cluster(NODES).await?, secured_cluster(NODES).await?];
    let workers = [Workers::of(&clusters[0], WORKERS)?, Workers::of(&clusters[1], WORKERS)?];
    let rate = async |which: usize, turn| {
        Ok(PAIRS as f64 / workers[which].publish_and_delete(&format!("turn-{turn}"), PAIRS).await?.seconds)
    };
    let [plaintext, secured] = medians_in_turns(TURNS, rate).await?;
    for cluster in clusters {
        cluster.passed();
    }
    let name = format!("publish {PAIRS} x {VALUE_BYTES} B by {WORKERS} workers, to Ready, with TLS");
    let row = Row::new(DETAILS, name, "pairs/s", secured).beside("without", plaintext);
    report.add(row.ratio_target(Bound::AtLeast(0.85)))
}
