//! A burst of more small rounds than may be open at once, beside the steady throughput of the same nodes.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Bound, Report, Row, grouped},
};

use super::list_in_service::ListInService;
use crate::{
    busy_cluster::{Burst, our_turn, workers::Workload},
    rounds::median_of,
};

const ROUNDS: u32 = 2_000;
const STEADY_TURNS: usize = 3;

pub(super) async fn measure(report: &mut Report, cluster: &mut Cluster) -> Result<()> {
    let list = ListInService::start(cluster).await?;
    let steady_rate = median_of(STEADY_TURNS, async |turn| {
        Ok(our_turn(cluster, &format!("steady-{turn}"), Workload::WithoutFlags).await?.rounds_per_second)
    });
    let steady_seconds = f64::from(ROUNDS) / steady_rate.await?;
    report.add(list.measure("beside 32 small rounds at once"))?;

    let before = count_refusals(cluster).await?;
    let burst = Burst::run(cluster, Workload::WithoutFlags, ROUNDS).await?;
    let mut refusals = count_refusals(cluster).await?;
    for (reason, count) in &mut refusals {
        *count -= before.get(reason).unwrap_or(&0.0);
    }
    refusals.retain(|_, count| *count > 0.0);

    let name = format!("a burst of {} rounds", grouped(ROUNDS.into()));
    report.add(burst.failures(POD_CAPACITY, &format!("{name}: those that fail")))?;
    let row = Row::new(POD_CAPACITY, format!("{name}: time until all are done"), "s", burst.seconds);
    report.add(row.beside("the steady throughput", steady_seconds).ratio_target(Bound::AtMost(1.5)))?;
    let per_round = refusals.values().sum::<f64>() / f64::from(ROUNDS);
    let row = Row::new(POD_CAPACITY, format!("{name}: refusals per round"), "", per_round);
    report.add(row.noting(&format!("in all, by reason: {refusals:?}")).guard(Bound::AtMost(10.0)))?;
    report.add(list.measure(&format!("beside {name}")))
}

/// The calls that have ended with an error at all nodes, by their reason.
async fn count_refusals(cluster: &Cluster) -> Result<BTreeMap<String, f64>> {
    let mut refusals = BTreeMap::new();
    for node in cluster.nodes() {
        let metrics = node.probe("/metrics").await?.body;
        let series = metrics.lines().filter_map(|line| line.strip_prefix("silhouette_grpc_refused_total{reason=\""));
        for (reason, count) in series.filter_map(|series| series.split_once("\"} ")) {
            *refusals.entry(reason.to_owned()).or_default() += count.parse::<f64>()?;
        }
    }
    ensure!(!refusals.is_empty(), "the nodes do not export their refusals");
    Ok(refusals)
}
