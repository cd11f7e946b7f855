//! Publishing to three nodes, beside etcd on the same machine.

use std::path::Path;

use anyhow::Result;
use silhouette_report::report::{Bound, Report, Row};

use crate::{
    etcd::Etcd,
    rounds::{PART, Workers, cluster, medians_in_turns, secured_cluster},
};

const WORKERS: usize = 16;
const PAIRS: u64 = 100_000;
const MANY_PAIRS: u64 = 1_000_000;
const VALUE_BYTES: u32 = 8;
/// Rounds of which the fastest counts.
const ROUNDS: usize = 5;
const LARGE_ROUNDS: usize = 2;
/// Rounds with TLS, and as many without.
const TURNS: usize = 11;

/// Measures ourselves, then etcd: never both at a time.
pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    let seconds = fastest(PAIRS, ROUNDS).await?;
    let rate = PAIRS as f64 / seconds;
    let name = format!("publish {PAIRS} x {VALUE_BYTES} B by {WORKERS} workers, to Ready");
    let reason = "for a third of the time the processors wait for synced writes";
    match Etcd::start(etcd).await {
        Ok(etcd) => {
            let (puts, transactions) = (etcd.put_rate().await?, etcd.transaction_rate().await?);
            let row = Row::new(PART, &name, "pairs/s", rate).beside("etcd puts", puts);
            report.add(row.ratio_goal(Bound::AtLeast(20.0)).otherwise(reason))?;
            let row = Row::new(PART, format!("{name}, beside transactions"), "pairs/s", rate);
            report.add(
                row.beside("etcd transactions of 128 puts", transactions)
                    .ratio_goal(Bound::AtLeast(4.0))
                    .otherwise(reason),
            )?;
        }
        Err(error) => {
            let missing = format!("etcd is not measured: {error:#}");
            for (name, least) in [(name.clone(), 20.0), (format!("{name}, beside transactions"), 4.0)] {
                let row = Row::new(PART, name, "pairs/s", rate).ratio_goal(Bound::AtLeast(least));
                report.add(row.unknown(&missing))?;
            }
        }
    }
    let name = format!("publish {MANY_PAIRS} x {VALUE_BYTES} B by {WORKERS} workers, to Ready");
    let row = Row::new(PART, name, "s", fastest(MANY_PAIRS, LARGE_ROUNDS).await?);
    let linear = seconds * MANY_PAIRS as f64 / PAIRS as f64;
    report.add(row.beside("ten times the smaller round", linear).ratio_goal(Bound::AtMost(1.3)))
}

/// Seconds of the fastest of some rounds on three new nodes.
async fn fastest(pairs: u64, rounds: usize) -> Result<f64> {
    let cluster = cluster(3).await?;
    let workers = Workers::of(&cluster, WORKERS)?;
    let mut fastest = f64::INFINITY;
    for number in 0..rounds {
        fastest = fastest.min(seconds(&workers, pairs, number).await?);
    }
    cluster.passed();
    Ok(fastest)
}

/// Measures the throughput cost of TLS, alternating between two clusters.
pub(crate) async fn measure_tls(report: &mut Report) -> Result<()> {
    let clusters = [cluster(3).await?, secured_cluster(3).await?];
    let workers = [Workers::of(&clusters[0], WORKERS)?, Workers::of(&clusters[1], WORKERS)?];
    let rate = async |which: usize, turn| Ok(PAIRS as f64 / seconds(&workers[which], PAIRS, turn).await?);
    let [plaintext, secured] = medians_in_turns(TURNS, rate).await?;
    for cluster in clusters {
        cluster.passed();
    }
    let name = format!("publish {PAIRS} x {VALUE_BYTES} B by {WORKERS} workers, to Ready, with TLS");
    let row = Row::new(PART, name, "pairs/s", secured).beside("without", plaintext);
    report.add(row.ratio_goal(Bound::AtLeast(0.85)))
}

/// Seconds that one round takes.
async fn seconds(workers: &Workers, pairs: u64, number: usize) -> Result<f64> {
    let published = workers.publish(&format!("of-{pairs}-{number}"), pairs, VALUE_BYTES).await?;
    workers.delete(published.uid).await?;
    Ok(published.seconds)
}
