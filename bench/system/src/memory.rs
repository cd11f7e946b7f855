//! One node: the memory that a round takes, beside what admission expects.

use std::time::Duration;

use anyhow::{Context as _, Result};
use silhouette_client::Error;
use silhouette_harness::{cluster::Cluster, node::Node, waiting::within};
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row},
    rounds::Size,
};
use tokio::time::sleep;

use crate::rounds::{Workers, cluster, configuration};

const WORKERS: usize = 16;
/// Each with the target for a Ready round, in MB.
const SIZES: [(Size, f64); 2] =
    [(Size { log_pairs: 16, value_bytes: 1024 }, 100.0), (Size { log_pairs: 20, value_bytes: 8 }, 30.0)];
/// Rounds that are held in addition to the first; their mean is reported.
const MORE_ROUNDS: u32 = 4;
/// A Ready round's pairs are destroyed after a minute at the latest.
const TIME_LIMIT: Duration = Duration::from_mins(3);
/// Freed memory is given back within a second or two.
const GIVEN_BACK: Duration = Duration::from_secs(3);
/// A budget that neither size fits.
const TOO_FEW_BYTES: u64 = 16 << 20;

/// Measures each size on a node of its own.
pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    for (size, target) in SIZES {
        memory(report, size, target).await?;
    }
    Ok(())
}

async fn memory(report: &mut Report, size: Size, target: f64) -> Result<()> {
    let cluster = cluster(1).await?;
    let (node, workers) = (cluster.node(0), Workers::of(&cluster, WORKERS)?);
    let matrix = size.plan()?.matrix_bytes() as f64;
    let before = node.memory()?.resident as f64;
    workers.publish("measured", size.pairs(), size.value_bytes).await?;
    let peak = node.memory()?.peak as f64 - before;
    let name = format!("peak memory of a node while {size} are published and encoded");
    let row =
        Row::new(DETAILS, name, "MB", peak / 1e6).beside("what admission counted", worst_case_bytes(size).await? / 1e6);
    report.add(row.ratio_guard(Bound::AtMost(1.0)))?;

    // The first round also fills the database's caches, which do not grow with further rounds.
    let with_one = at_rest(node).await?;
    for number in 0..MORE_ROUNDS {
        workers.publish(&format!("another-{number}"), size.pairs(), size.value_bytes).await?;
    }
    let each = (at_rest(node).await? - with_one) / f64::from(MORE_ROUNDS);
    let row = Row::new(DETAILS, format!("memory of another Ready round of {size}"), "MB", each / 1e6);
    report.add(row.beside("its matrix", matrix / 1e6).ratio_guard(Bound::AtMost(1.3)).target(Bound::AtMost(target)))?;
    cluster.passed();
    Ok(())
}

/// Bytes that a node takes once the pairs of its rounds are destroyed.
async fn at_rest(node: &Node) -> Result<f64> {
    within(TIME_LIMIT, "the plaintext is destroyed", async || {
        let status = node.wire()?.list().await?;
        let destroyed = status.iter().all(|round| {
            round.members.iter().all(|member| member.plaintext() == silhouette_proto::v1::Plaintext::Destroyed)
        });
        destroyed.then_some(()).context("it is held")
    })
    .await?;
    sleep(GIVEN_BACK).await;
    Ok(node.memory()?.resident as f64)
}

/// The memory that admission counts for a bounded round. A node names it only when it refuses the round.
async fn worst_case_bytes(size: Size) -> Result<f64> {
    let cluster = Cluster::of(1, configuration().number("memory.budget_bytes", TOO_FEW_BYTES)).await?;
    let outcome = Workers::of(&cluster, WORKERS)?.open("refused", size.pairs(), size.value_bytes).await;
    cluster.passed();
    match outcome.err().context("a round was admitted that cannot fit")?.downcast()? {
        Error::Refused(refusal) => Ok(refusal.metadata("bytes").with_context(|| refusal.to_string())?.parse()?),
        error => Err(error.into()),
    }
}
