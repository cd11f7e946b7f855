//! The latency of a signed list while the nodes are busy with rounds, beside its latency while they are idle.

use std::{iter, time::Duration};

use anyhow::Result;
use silhouette_client::{
    Series,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Bound, Row, two_digits},
};
use tokio::time::sleep;

use crate::{
    public_list::look_up,
    separate_reader::SeparateReader,
    signed_list::{SERIES, list_of},
};

const KEYS: u64 = 1_000_000;
/// How long the usual latency is measured.
const IDLE_TIME: Duration = Duration::from_secs(4);

/// A list, and a reader that keeps querying it.
pub(super) struct ListInService {
    usual_milliseconds: f64,
    reader: SeparateReader,
}

impl ListInService {
    /// Publishes the list on idle nodes, and measures its usual latency.
    pub(super) async fn start(cluster: &Cluster) -> Result<Self> {
        let (list, key) = (list_of(ListBuilder::new(KeyKind::Hex)?, 0..KEYS)?, SigningKey::generate()?);
        cluster.client()?.series(SERIES).publish_hashed(list).sign_with(key.clone()).await?;
        cluster.settled().await?;
        let (builder, key) = (cluster.client_builder(), key.public_key());
        let reader = SeparateReader::start(
            move || Ok(builder.build()?.series(SERIES).verified_by([key])?),
            async |series: &Series| look_up(series.clone(), iter::once(fastrand::u64(..KEYS))).await,
        )?;
        sleep(IDLE_TIME).await;
        Ok(Self { usual_milliseconds: reader.take_latencies()?.percentile(50), reader })
    }

    /// Returns the median latency since the start or the last call. A wrong or failed lookup misses the guard.
    pub(super) fn measure(&self, load: &str) -> Row {
        let name = format!("{load}: the latency of a list in service");
        let latencies = match self.reader.take_latencies() {
            Ok(latencies) => latencies,
            Err(error) => return Row::failed(POD_CAPACITY, name, "ms", &format!("{error:#}")),
        };
        let [high, highest] = [99, 100].map(|percent| two_digits(latencies.percentile(percent)));
        Row::new(POD_CAPACITY, name, "ms", latencies.percentile(50))
            .beside("its usual latency", self.usual_milliseconds)
            .noting(&format!("the 99th percentile is {high} ms, and the slowest took {highest} ms"))
            .guard_that("all lookups are right", true)
            .ratio_target(Bound::AtMost(2.0))
    }
}
