//! The latency of a private lookup in a million pairs, if the table is cached and if it is not.

use std::time::Instant;

use anyhow::{Result, ensure};
use silhouette_client::Client;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Bound, Report, Row},
};

use super::{
    pods::{GIBIBYTE, Pods},
    round::{Content, Round},
    tables::{count_loads, fill},
};
use crate::{
    last_release::{Builds, row_of_pairs},
    rounds::medians_in_turns,
    usage::wait_until_idle,
};

/// Each trial has a new table, so that no table's place in memory decides the result.
const TRIALS: usize = 5;
const WARM_LOOKUPS: usize = 51;

/// The clients are this checkout's, and have the hint after their first lookup.
pub(super) async fn measure_warm(report: &mut Report, builds: &Builds, cluster: &mut Cluster) -> Result<()> {
    let ([old, _], mut pairs) = (builds.folders(), Vec::new());
    for _ in 0..TRIALS {
        // The release may have no room for a second such round.
        let mut release = Pods::start(old, 1, GIBIBYTE).await?;
        let clients = [release.cluster.client()?, cluster.client()?];
        let rounds = [
            Round::publish(&clients[0], Content::MILLION).await?,
            Round::publish(&clients[1], Content::MILLION).await?,
        ];
        wait_until_idle(&mut release.cluster).await?;
        wait_until_idle(cluster).await?;
        pairs.push(medians_in_turns(WARM_LOOKUPS, async |which, _| time(rounds[which], &clients[which]).await).await?);
        release.passed();
    }
    let row = row_of_pairs(POD_CAPACITY, "a warm lookup in a million pairs", "ms", &builds.release()?, &pairs);
    report.add(row.ratio_target(Bound::AtMost(1.05)))
}

/// Newer tables of the pod's size push the measured ones out of the node's cache, and out of the kernel's, which the limit also
/// covers. The time includes the client's fetch of the hint.
pub(super) async fn measure_cold(report: &mut Report, cluster: &mut Cluster) -> Result<()> {
    let (client, mut rounds, mut milliseconds) = (cluster.client()?, Vec::new(), Vec::new());
    for _ in 0..TRIALS {
        rounds.push(Round::publish(&client, Content::MILLION).await?);
    }
    fill(&client, GIBIBYTE).await?;
    wait_until_idle(cluster).await?;
    for round in rounds {
        let before = count_loads(cluster).await?;
        milliseconds.push(time(round, &client).await?);
        ensure!(count_loads(cluster).await? > before, "a table that should be cold was still cached");
    }
    let row = Row::median_of(POD_CAPACITY, "a cold lookup in a million pairs", "ms", milliseconds);
    report.add(row.target(Bound::AtMost(500.0)))
}

/// The milliseconds of a lookup.
async fn time(round: Round, client: &Client) -> Result<f64> {
    let begun = Instant::now();
    round.check(client).await?;
    Ok(begun.elapsed().as_secs_f64() * 1e3)
}
