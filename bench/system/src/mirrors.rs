//! How lookups scale with mirrors, whether the nodes notice them, and what one costs.
//!
//! Queries are made beforehand, one per call, or the clients would take the mirrors' processors.

use std::{
    fs,
    path::{Path, PathBuf},
    process,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Client, Mode};
use silhouette_harness::{cluster::Cluster, node::Node};
use silhouette_lookup::Description;
use silhouette_proto::v1::{self, get_shape_request::Round};
use silhouette_report::report::{Bound, Report, Row, grouped};
use tokio::{task::block_in_place, time::sleep};

use crate::{
    lookups::calls_per_second,
    rounds::{cluster, configuration, medians_in_turns},
    series::{NAME, allow_large_lists, key},
    usage::cpu_seconds,
};

/// The part of the report.
const PART: &str = "mirrors";
const CLIENTS_PER_MIRROR: usize = 16;
const MEASURED: Duration = Duration::from_secs(5);
const TURNS: usize = 5;

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    let mut cluster = cluster(3).await?;
    publish(&cluster, 1_000_000).await?;
    measure_scaling(report, &mut cluster).await?;
    measure_cost(report, &cluster, 1_000_000).await?;
    cluster.passed();

    let single = self::cluster(1).await?;
    allow_large_lists(&single.client()?).await?;
    publish(&single, 20_000_000).await?;
    measure_cost(report, &single, 20_000_000).await?;
    single.passed();
    Ok(())
}

async fn publish(cluster: &Cluster, keys: u64) -> Result<()> {
    let series = cluster.client()?.series(NAME);
    block_in_place(|| series.publish((0..keys).map(|number| (key(number), "")))).await?;
    cluster.settled().await
}

async fn measure_scaling(report: &mut Report, cluster: &mut Cluster) -> Result<()> {
    const NAME: &str = "lookups in a million keys at four mirrors, each with a quarter of a core";
    // Before the mirrors, so that these are dropped after them.
    let Ok(quarters) = (0..4).map(QuarterCore::create).collect::<Result<Vec<_>>>() else {
        return report.add(Row::not_run(PART, NAME, "1/s", Some("limiting a process needs root")));
    };
    let mut mirrors = Vec::new();
    for (index, quarter) in quarters.iter().enumerate() {
        let mut mirror = start_mirror(cluster, &format!("quarter{index}")).await?;
        quarter.add(mirror.process()?.id())?;
        mirrors.push(mirror);
    }
    let [one, four] = medians_in_turns(TURNS, async |which, _| rate(&mirrors[..[1, 4][which]]).await).await?;
    report.add(Row::new(PART, NAME, "1/s", four).beside("one mirror", one).ratio_goal(Bound::AtLeast(3.5)))?;

    let nodes = (0..3).map(|index| Ok(cluster.node_mut(index).process()?.id())).collect::<Result<Vec<_>>>()?;
    let used = || nodes.iter().map(|id| cpu_seconds(*id)).sum::<Result<f64>>();
    let [idle, busy] = medians_in_turns(TURNS, async |which, _| {
        let (before, begun) = (used()?, Instant::now());
        if which == 0 {
            sleep(MEASURED).await;
        } else {
            rate(&mirrors).await?;
        }
        Ok((used()? - before) / begun.elapsed().as_secs_f64() * 1e3)
    })
    .await?;
    report
        .add(Row::new(PART, "the three nodes' processor time meanwhile", "ms/s", busy).beside("without lookups", idle))
}

async fn measure_cost(report: &mut Report, cluster: &Cluster, keys: u64) -> Result<()> {
    let mut mirror = [start_mirror(cluster, "whole").await?];
    let id = mirror[0].process()?.id();
    let (before, begun) = (cpu_seconds(id)?, Instant::now());
    let lookups = rate(&mirror).await? * begun.elapsed().as_secs_f64();
    let seconds = (cpu_seconds(id)? - before) / lookups;
    let name = format!("a mirror's processor time for a lookup in {} keys", grouped(keys as f64));
    report.add(Row::new(PART, name, "ms", seconds * 1e3))?;
    report.add(Row::new(
        PART,
        format!("computed: mirrors of four cores for 10,000 lookups per second in {} keys", grouped(keys as f64)),
        "",
        (seconds * 10_000.0 / 4.0).ceil(),
    ))
}

/// A ready mirror that has given a right answer.
async fn start_mirror(cluster: &Cluster, name: &str) -> Result<Node> {
    let mut mirror = cluster.mirror(name, configuration().set("mirror.series", json!([NAME])))?;
    mirror.start().await?;
    mirror.ready().await?;
    let series = Client::builder().endpoint(mirror.addresses().client.to_string()).build()?.series(NAME);
    let found = series.get_many([key(7), "absent".to_owned()]).mode(Mode::Pir).await?;
    ensure!(found.answers.values() == [Some(Vec::new()), None], "a value is wrong");
    Ok(mirror)
}

/// The queries that these mirrors answer per second.
async fn rate(mirrors: &[Node]) -> Result<f64> {
    let request = v1::GetShapeRequest { round: Some(Round::Series(NAME.to_owned())), ..Default::default() };
    let shape = mirrors[0].wire()?.retrieval.get_shape(request).await?.into_inner().shape.unwrap_or_default();
    // The time that an answer takes does not depend on the query.
    let query = vec![0; Description::from_wire(&shape)?.plan.query_bytes() as usize].into();
    let v1::Shape { round_uid, encoding_digest, .. } = shape;
    let request = v1::QueryRequest { round_uid, encoding_digest, query, further_queries: Vec::new() };
    let clients = mirrors.iter().flat_map(|mirror| (0..CLIENTS_PER_MIRROR).map(|_| mirror.wire()));
    let clients = clients.map(|wire| Ok((wire?.retrieval, request.clone()))).collect::<Result<Vec<_>>>()?;
    calls_per_second(clients.into_iter(), MEASURED, |(mut retrieval, request), _| async move {
        retrieval.query(request).await?;
        Ok(())
    })
    .await
}

/// A cgroup whose processes get 25 ms in every 100, as a container with a CPU limit of `250m` does.
struct QuarterCore(PathBuf);

impl QuarterCore {
    fn create(number: usize) -> Result<Self> {
        let is_v2 = Path::new("/sys/fs/cgroup/cgroup.controllers").exists();
        let (root, file) =
            if is_v2 { ("/sys/fs/cgroup", "cpu.max") } else { ("/sys/fs/cgroup/cpu", "cpu.cfs_quota_us") };
        let folder = Path::new(root).join(format!("silhouette-bench-{}-{number}", process::id()));
        fs::create_dir(&folder)?;
        let group = Self(folder);
        fs::write(group.0.join(file), "25000")?;
        Ok(group)
    }

    fn add(&self, process: u32) -> Result<()> {
        fs::write(self.0.join("cgroup.procs"), process.to_string()).context("cannot limit a mirror")
    }
}

impl Drop for QuarterCore {
    fn drop(&mut self) {
        fs::remove_dir(&self.0).ok();
    }
}
