//! What a node costs at rest, and how long it takes to restart, with as many stored rounds as a cluster admits by default.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_harness::rounds::live_members;
use silhouette_report::{
    parts::POD_CAPACITY,
    report::{Bound, Report, Row, grouped},
};
use tokio::time::sleep;

use super::{
    pods::Pods,
    round::{Content, Round, check_all},
};
use crate::{
    rounds::VALUE_BYTES,
    usage::{cpu_seconds, wait_until_idle},
};

const ROUNDS: usize = 16_384;
const TINY: Content = Content { pairs: 16, value_bytes: VALUE_BYTES };
const AT_ONCE: usize = 32;
/// The target of 2 % is 40 clock ticks in this time.
const IDLE_TIME: Duration = Duration::from_secs(20);
/// After the restart, one in this many rounds is queried.
const SAMPLING_STEP: usize = 128;

pub(super) async fn measure(report: &mut Report, pods: &mut Pods) -> Result<()> {
    let cluster = &mut pods.cluster;
    let (client, name) = (cluster.client()?, format!("{} stored rounds", grouped(ROUNDS as f64)));
    let publications = stream::iter(0..ROUNDS).map(|_| Round::publish_alone(&client, TINY));
    let rounds: Vec<_> = publications.buffer_unordered(AT_ONCE).try_collect().await?;
    let last = rounds.last().context("there are no rounds")?.uid.to_string();
    cluster.node(0).wire()?.destroyed_by(&last, &live_members(cluster).await?).await?;
    wait_until_idle(cluster).await?;

    let process = cluster.node_mut(0).process()?.id();
    let before = cpu_seconds(process)?;
    sleep(IDLE_TIME).await;
    let percent = (cpu_seconds(process)? - before) / IDLE_TIME.as_secs_f64() * 100.0;
    let row = Row::new(POD_CAPACITY, format!("{name}: idle processor time"), "% of a core", percent);
    let note = format!("{} MiB are resident", cluster.node(0).memory()?.resident >> 20);
    report.add(row.noting(&note).target(Bound::AtMost(2.0)))?;

    let begun = Instant::now();
    pods.restart().await?;
    let row = Row::new(POD_CAPACITY, format!("{name}: a restart, until ready"), "s", begun.elapsed().as_secs_f64());
    let holds_all = pods.cluster.node(0).wire()?.status().await?.rounds_held as usize == ROUNDS;
    report.add(row.guard_that("it holds all rounds", holds_all).target(Bound::AtMost(15.0)))?;
    check_all(&pods.cluster, &rounds.into_iter().step_by(SAMPLING_STEP).collect::<Vec<_>>()).await
}
