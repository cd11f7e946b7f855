//! Many rounds that are open at once, and whose publications interleave.

use std::time::Instant;

use anyhow::Result;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Bound, Report, Row, grouped},
};

use super::{
    list_in_service::ListInService,
    round::{Content, Round, check_all},
};
use crate::rounds::median_of;

const MEDIUM_ROUNDS: usize = 500;
const LARGE_ROUNDS: usize = 64;
/// The sequential time of the large rounds is extrapolated from the median of this many, which saves minutes.
const SEQUENTIAL_ROUNDS: usize = 7;
const IN_A_SMALL_POD: [(usize, Content); 2] = [(100, Content::MEDIUM), (4, Content::MILLION)];

pub(super) async fn measure_many(report: &mut Report, cluster: &Cluster) -> Result<()> {
    let list = ListInService::start(cluster).await?;
    report.add(interleave(cluster, "1 GiB", MEDIUM_ROUNDS, Content::MEDIUM).await?)?;
    report.add(list.measure("beside many open rounds"))
}

pub(super) async fn measure_large(report: &mut Report, cluster: &Cluster) -> Result<()> {
    let (list, client) = (ListInService::start(cluster).await?, cluster.client()?);
    let seconds_alone = median_of(SEQUENTIAL_ROUNDS, async |_| {
        let begun = Instant::now();
        Round::publish(&client, Content::MILLION).await?;
        Ok(begun.elapsed().as_secs_f64())
    });
    let sequential = seconds_alone.await? * LARGE_ROUNDS as f64;
    report.add(list.measure("beside one large round after another"))?;
    let row = interleave(cluster, "1 GiB", LARGE_ROUNDS, Content::MILLION).await?;
    report.add(row.beside("one after another", sequential).ratio_target(Bound::AtMost(5.0)))?;
    report.add(list.measure("beside large interleaved rounds"))
}

pub(super) async fn measure_small_pod(report: &mut Report, cluster: &Cluster) -> Result<()> {
    for (count, content) in IN_A_SMALL_POD {
        report.add(interleave(cluster, "512 MiB", count, content).await?)?;
    }
    Ok(())
}

/// Returns the time until all rounds are Ready. Fails unless each then answers correctly.
async fn interleave(cluster: &Cluster, memory: &str, count: usize, content: Content) -> Result<Row> {
    let index_misses =
        async || cluster.node(0).metric_with("silhouette_cache_misses_total", &["cache=\"index\""]).await;
    let (before, begun) = (index_misses().await?, Instant::now());
    let rounds = Round::interleave(cluster, count, content).await?;
    let seconds = begun.elapsed().as_secs_f64();
    check_all(cluster, &rounds).await?;
    let name = format!("{count} interleaved rounds of {} pairs in {memory}", grouped(content.pairs as f64));
    let row = Row::new(POD_CAPACITY, name, "s", seconds).guard_that("all finish and answer correctly", true);
    Ok(row.noting(&format!("{} key indexes were rebuilt", index_misses().await? - before)))
}
