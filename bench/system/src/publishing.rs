//! Publishing to three nodes, beside etcd on the same machine. Neither runs while the other is measured.

use std::{num::NonZeroUsize, path::Path, time::Instant};

use anyhow::Result;
use silhouette_pir::{Database, Plan, okvs::ValueLayout};
use silhouette_report::{
    machine,
    report::{Bound, Report, Row},
    rounds::{EXPECTED_LOOKUPS, encode_by},
};

use crate::{
    etcd::Etcd,
    rounds::{PART, QUESTIONS, VALUE_BYTES, Workers, cluster, median, medians_in_turns, parts, secured_cluster},
};

const NODES: usize = 3;
const WORKERS: usize = 16;
const MILLION: u64 = 1_000_000;

/// A number of workers and of pairs, and how many such rounds are measured.
#[derive(Clone, Copy)]
struct Work {
    workers: usize,
    pairs: u64,
    rounds: usize,
}

pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    for (name, work, most) in [
        ("a round of 4 workers with 250 pairs each", Work { workers: 4, pairs: 1_000, rounds: 101 }, 3.0),
        ("a round of 1,024 workers with one pair each", Work { workers: 1_024, pairs: 1_024, rounds: 5 }, 2.0),
    ] {
        let ([_, ours], [_, theirs]) = (work.ours().await?, work.theirs(etcd).await?);
        report.add(
            Row::new(QUESTIONS, name, "ms", ours * 1e3).beside("etcd", theirs * 1e3).ratio_goal(Bound::AtMost(most)),
        )?;
    }
    let work = Work { workers: WORKERS, pairs: MILLION, rounds: 3 };
    let ([acknowledged, ready], [theirs, _]) = (work.ours().await?, work.theirs(etcd).await?);
    let row = Row::new(QUESTIONS, "a million pairs, until they are durable", "s", acknowledged);
    report.add(row.beside("etcd", theirs).ratio_goal(Bound::AtMost(1.2)))?;
    let row = Row::new(QUESTIONS, "a million pairs, until they can be looked up", "s", ready);
    report.add(row.beside("three encodings alone", encodings_seconds(MILLION)?).ratio_goal(Bound::AtMost(1.5)))
}

impl Work {
    /// Median seconds on new nodes until all pairs are acknowledged, and until the round is Ready.
    async fn ours(self) -> Result<[f64; 2]> {
        let cluster = cluster(NODES).await?;
        let workers = Workers::of(&cluster, self.workers)?;
        let seconds = self.medians(async |id| {
            workers.publish_and_delete(id, self.pairs).await.map(|round| [round.acknowledged, round.seconds])
        });
        let seconds = seconds.await?;
        cluster.passed();
        Ok(seconds)
    }

    /// The same for etcd, with each worker's keys and values packed, each key after its length.
    async fn theirs(self, program: &Path) -> Result<[f64; 2]> {
        let pack = |(key, value): (Vec<u8>, Vec<u8>)| [vec![key.len() as u8], key, value].concat();
        let parts = parts(self.workers, self.pairs, VALUE_BYTES).into_iter();
        let parts: Vec<Vec<u8>> = parts.map(|part| part.into_iter().flat_map(pack).collect()).collect();
        let etcd = Etcd::start(program).await?;
        self.medians(async |id| etcd.publish(id, &parts).await).await
    }

    async fn medians(self, round: impl AsyncFn(&str) -> Result<[f64; 2]>) -> Result<[f64; 2]> {
        let mut measured = Vec::new();
        for number in 0..self.rounds {
            measured.push(round(&format!("round-{number}")).await?);
        }
        Ok([0, 1].map(|which| median(measured.iter().map(|seconds| seconds[which]).collect())))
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
    let row = Row::new(PART, name, "pairs/s", secured).beside("without", plaintext);
    report.add(row.ratio_goal(Bound::AtLeast(0.85)))
}
