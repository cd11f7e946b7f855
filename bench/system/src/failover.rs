//! Measures how long publishing stops after a leader is killed, and checks that nothing acknowledged is lost.

use std::{path::Path, time::Instant};

use anyhow::{Context as _, Result};
use hdrhistogram::Histogram;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::rounds::check_answers;
use silhouette_report::{
    parts::{DETAILS, ETCD},
    report::{Bound, Report, Row},
    rounds::{key, value},
};

use crate::{
    etcd::Etcd,
    rounds::{VALUE_BYTES, cluster, median_of},
};

/// Kills the leader again and again. Each time a worker publishes at once; the dead node returns before the next trial.
pub(crate) async fn measure(report: &mut Report, etcd: &Path, trials: usize) -> Result<()> {
    let mut cluster = cluster(3).await?;
    let client = cluster.client()?;
    // One worker more than publishes, so that the round stays open.
    let spec = RoundSpec::for_workers(trials as u32 + 1);
    let uid = client.start_round("failover", &spec).await?.uid;
    let mut milliseconds = Histogram::<u64>::new(3)?;
    let mut acknowledged = Vec::new();
    for trial in 0..trials as u64 {
        let leader = cluster.leader().await?;
        cluster.node_mut(leader).kill()?;
        let begun = Instant::now();
        let pair = (key(trial), value(trial, VALUE_BYTES));
        client.publish(uid, format!("w{trial}"), [pair.clone()]).await.with_context(|| format!("trial {trial}"))?;
        milliseconds.record(begun.elapsed().as_millis() as u64)?;
        acknowledged.push(pair);
        cluster.node_mut(leader).start().await?;
        cluster.all_ready().await?;
    }
    client.seal_round(uid).await?;
    client.wait(uid).await?;
    check_answers(&client, uid, &acknowledged, Mode::Download).await.context("an acknowledged pair is lost")?;
    cluster.passed();

    let seconds = |quantile| milliseconds.value_at_quantile(quantile) as f64 / 1e3;
    let name = |what: &str| format!("leader killed to next acknowledged publication, {what} of {trials}");
    let mut etcd = Etcd::start(etcd).await?;
    let theirs = median_of(trials, async |_| etcd.fail_over().await).await?;
    let row = Row::new(ETCD, "the leader is killed, until the next publication is durable", "s", seconds(0.5));
    report.add(row.beside("etcd", theirs).ratio_guard(Bound::AtMost(0.1)))?;
    report.add(Row::new(DETAILS, name("99th percentile"), "s", seconds(0.99)).guard(Bound::AtMost(2.5)))?;
    report.add(
        Row::new(DETAILS, format!("acknowledged pairs lost by {trials} kills"), "pairs", 0.0).guard(Bound::AtMost(0.0)),
    )
}
