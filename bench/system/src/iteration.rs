//! The step that graph algorithms repeat: each worker publishes a value for each of its vertices, waits for all others, and
//! reads those of the neighbours.

use std::{collections::HashMap, path::Path, time::Instant};

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_graph::{Exchange as _, Ledger, Partition, Run, Sensitivity};
use silhouette_report::report::{Bound, Report, Row};

use crate::{
    etcd::Etcd,
    rounds::{QUESTIONS, cluster, median_of},
};

const WORKERS: usize = 16;
const VERTICES: u64 = 1 << 16;
/// Steps of which the median counts.
const STEPS: usize = 5;

/// Measures ourselves, then etcd. Workers read whole rounds, so neither sees who needs whose values.
pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    let neighbours = |vertex: u64| (1..=8).map(|step| (vertex + step * step * step * 97) % VERTICES).collect();
    let lists = (0..VERTICES).map(|vertex| (vertex, neighbours(vertex)));
    let parts = Partition::new((0..VERTICES).collect::<Vec<_>>(), lists)?.split(WORKERS);
    let row =
        Row::new(QUESTIONS, "a step of 16 workers on a graph of 65,536 vertices", "ms", ours(&parts).await? * 1e3);
    report.add(row.beside("etcd", theirs(&parts, etcd).await? * 1e3).ratio_goal(Bound::AtMost(1.5)))
}

/// Seconds of a step on three nodes.
async fn ours(parts: &[Partition]) -> Result<f64> {
    let cluster = cluster(3).await?;
    let join = |worker| Ok(Run::join(&cluster.client()?, "steps", format!("w{worker}"), WORKERS as u32).simulation());
    let runs = (0..WORKERS).map(join).collect::<Result<Vec<_>>>()?;
    let seconds = median_of(STEPS, async |step| {
        let (round, epsilon) = (format!("step-{step}"), "1".parse()?);
        // Noise is drawn beforehand, because it is not part of the coordination.
        let release = |part: &Partition| {
            Ledger::in_memory(epsilon).release("steps", &round, part.degrees(), &Sensitivity::ONE, epsilon)
        };
        let releases = parts.iter().map(release).collect::<Result<Vec<_>, _>>()?;
        let begun = Instant::now();
        let workers = runs.iter().zip(parts).zip(releases).map(async |((run, part), release)| {
            run.publish(part, release).await?;
            run.neighbours(part, &round).await
        });
        try_join_all(workers).await?;
        Ok(begun.elapsed().as_secs_f64())
    });
    let seconds = seconds.await?;
    cluster.passed();
    Ok(seconds)
}

/// Seconds of a step in which each worker stores one array in etcd, and reads those of all.
async fn theirs(parts: &[Partition], program: &Path) -> Result<f64> {
    let etcd = Etcd::start(program).await?;
    let array = |part: &Partition| part.degrees().into_iter().flat_map(i64::to_le_bytes).collect();
    let arrays: Vec<Vec<u8>> = parts.iter().map(array).collect();
    median_of(STEPS, async |step| {
        let round = format!("step-{step}");
        let [_, published] = etcd.publish(&round, &arrays).await?;
        let begun = Instant::now();
        let workers = parts.iter().enumerate().map(async |(worker, part)| {
            let found: HashMap<_, _> = etcd.read(&round, worker).await?.into_iter().collect();
            let arrays: Vec<_> = (0..WORKERS).map(|owner| found[&format!("{round}/{owner}/0")].as_chunks().0).collect();
            let value =
                |&vertex: &u64| i64::from_le_bytes(arrays[vertex as usize % WORKERS][vertex as usize / WORKERS]);
            anyhow::Ok(part.lists().flatten().map(value).collect::<Vec<_>>())
        });
        std::hint::black_box(try_join_all(workers).await?);
        Ok(published + begun.elapsed().as_secs_f64())
    })
    .await
}
