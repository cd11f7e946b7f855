//! The step that graph algorithms repeat: each worker publishes a value for each of its vertices, waits for all others, and
//! reads those of the neighbours.

use std::{collections::HashMap, path::Path, time::Instant};

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_graph::{Computation, Epsilon, Exchange as _, Ledger, Partition, Plan, Run, Sensitivity};
use silhouette_report::report::{Bound, Report, Row, grouped};

use crate::{
    etcd::Etcd,
    rounds::{QUESTIONS, cluster, median_of},
};

const WORKERS: usize = 16;
/// Numbers of vertices, and how many times etcd's time a step should take at most.
const GOALS: [(u64, f64); 2] = [(1 << 16, 1.5), (1 << 20, 2.0)];
/// What a count takes in our blocks, for these numbers of vertices. etcd gets the same.
const VALUE_BYTES: usize = 3;
/// Steps of which the median counts.
const STEPS: usize = 9;

/// Measures ourselves, then etcd. Workers read whole rounds, so neither sees who needs whose values.
pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    for (vertices, goal) in GOALS {
        let neighbours = |vertex: u64| (1..=8).map(|step| (vertex + step * step * step * 97) % vertices).collect();
        let lists = (0..vertices).map(|vertex| (vertex, neighbours(vertex)));
        let parts = Partition::new((0..vertices).collect::<Vec<_>>(), lists)?.split(WORKERS);
        let name = format!("a step of {WORKERS} workers on a graph of {} vertices", grouped(vertices as f64));
        let row = Row::new(QUESTIONS, name, "ms", ours(&parts).await? * 1e3);
        report.add(row.beside("etcd", theirs(&parts, etcd).await? * 1e3).ratio_goal(Bound::AtMost(goal)))?;
    }
    Ok(())
}

/// Seconds of a step on three nodes. Workers agree and draw their noise beforehand, as neither is part of a step with
/// etcd.
async fn ours(parts: &[Partition]) -> Result<f64> {
    let (cluster, epsilon): (_, Epsilon) = (cluster(3).await?, "1".parse()?);
    let join = |worker| anyhow::Ok(Run::join(&cluster.client()?, "steps", format!("w{worker}"), WORKERS as u32));
    let runs = (0..WORKERS).map(|worker| Ok(join(worker)?.simulation().packed())).collect::<Result<Vec<_>>>()?;
    let rounds: Vec<_> = (0..STEPS).map(|step| format!("step-{step}")).collect();
    let add = |plan: Plan, round| plan.release_of_counts(round, epsilon.divided_by(STEPS as u32));
    let plan = rounds.iter().fold(Plan::new("steps", epsilon), add);
    let releases = runs.iter().zip(parts).map(async |(run, part)| {
        let mut ledger = Ledger::in_memory(epsilon);
        let mut computation = Computation::begin(run, part, &mut ledger, &plan).await?;
        let release = |round: &String| Ok(computation.release(round, part.degrees(), &Sensitivity::ONE)?);
        rounds.iter().map(release).collect::<Result<Vec<_>>>()
    });
    let releases = try_join_all(releases).await?;
    let seconds = median_of(STEPS, async |step| {
        let releases: Vec<_> = releases.iter().map(|of_worker| of_worker[step].clone()).collect();
        let begun = Instant::now();
        let workers = runs.iter().zip(parts).zip(releases).map(async |((run, part), release)| {
            run.publish(part, release).await?;
            run.neighbours(part, &rounds[step]).await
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
    let bytes = |value: i64| value.to_le_bytes().into_iter().take(VALUE_BYTES);
    let array = |part: &Partition| part.degrees().into_iter().flat_map(bytes).collect();
    let arrays: Vec<Vec<u8>> = parts.iter().map(array).collect();
    median_of(STEPS, async |step| {
        let round = format!("step-{step}");
        let [_, published] = etcd.publish(&round, &arrays).await?;
        let begun = Instant::now();
        let workers = parts.iter().enumerate().map(async |(worker, part)| {
            let found: HashMap<_, _> = etcd.read(&round, worker).await?.into_iter().collect();
            let arrays: Vec<_> = (0..WORKERS).map(|owner| found[&format!("{round}/{owner}/0")].as_chunks().0).collect();
            let value = |&vertex: &u64| {
                let [low, middle, high]: [u8; VALUE_BYTES] =
                    arrays[vertex as usize % WORKERS][vertex as usize / WORKERS];
                i64::from(i32::from_le_bytes([0, low, middle, high]) >> 8)
            };
            anyhow::Ok(part.lists().flatten().map(value).collect::<Vec<_>>())
        });
        std::hint::black_box(try_join_all(workers).await?);
        Ok(published + begun.elapsed().as_secs_f64())
    })
    .await
}
