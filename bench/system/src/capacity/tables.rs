//! Ready tables that are much larger than the pod's memory.

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_client::Client;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Report, Row, two_digits},
};

use super::{
    list_in_service::ListInService,
    pods::GIBIBYTE,
    round::{Content, Round, check_all},
};
use crate::usage::folder_bytes;

const TABLE_BYTES: u64 = 10 * GIBIBYTE;
/// Long values fill tables fastest. Each of these has about 75 MB.
const LONG_VALUES: Content = Content { pairs: 1 << 16, value_bytes: 1_024 };
/// One round is published while another is encoded.
const AT_ONCE: usize = 2;

pub(super) async fn measure(report: &mut Report, cluster: &Cluster) -> Result<()> {
    let list = ListInService::start(cluster).await?;
    let (rounds, bytes) = fill(&cluster.client()?, TABLE_BYTES).await?;
    report.add(list.measure("while large tables are published"))?;

    check_all(cluster, &rounds).await?;
    let (loads, disk) = (count_loads(cluster).await?, folder_bytes(cluster.node(0).data()));
    let note = format!("{} rounds, {loads} loads, {} GB on disk", rounds.len(), two_digits(disk as f64 / 1e9));
    let row = Row::new(POD_CAPACITY, "Ready tables in 1 GiB", "GiB", bytes as f64 / GIBIBYTE as f64);
    report.add(row.noting(&note).guard_that("all answer private queries correctly", true))?;
    report.add(list.measure("beside queries of cold tables"))
}

/// Publishes rounds until their tables, without hints, have at least this size. Returns them and their size.
pub(super) async fn fill(client: &Client, bytes: u64) -> Result<(Vec<Round>, u64)> {
    let publish_share = async |_| {
        let (mut rounds, mut filled) = (Vec::new(), 0);
        while filled < bytes.div_ceil(AT_ONCE as u64) {
            let round = Round::publish(client, LONG_VALUES).await?;
            filled += client.shape(round.uid).await?.encoding_bytes();
            rounds.push(round);
        }
        anyhow::Ok((rounds, filled))
    };
    let (rounds, sizes): (Vec<_>, Vec<_>) = try_join_all((0..AT_ONCE).map(publish_share)).await?.into_iter().unzip();
    Ok((rounds.concat(), sizes.iter().sum()))
}

/// How often a query has found its table evicted.
pub(super) async fn count_loads(cluster: &Cluster) -> Result<f64> {
    cluster.node(0).metric_with("silhouette_cache_misses_total", &["cache=\"table\""]).await
}
