//! The step that graph algorithms repeat: each worker publishes a value for each of its vertices, waits for all others, and
//! reads those of the neighbours.

use std::{path::Path, sync::Arc, time::Instant};

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_client::Client;
use silhouette_graph::{Computation, Epsilon, Exchange as _, Ledger, Partition, Plan, Private, Run, Sensitivity};
use silhouette_harness::{cluster::Cluster, rounds::live_members};
use silhouette_report::report::{Report, grouped};

use crate::{etcd::Etcd, rounds::cluster, turns::beside_etcd};

const WORKERS: usize = 16;
/// Numbers of vertices, and how many times etcd's time a step should take at most.
const GOALS: [(u64, f64); 2] = [(1 << 16, 2.0), (1 << 20, 1.7)];
/// What a count takes in our blocks, for these numbers of vertices. etcd gets the same.
const VALUE_BYTES: usize = 3;
/// Steps of which the median counts.
const STEPS: usize = 21;
const RUN: &str = "steps";

/// Workers read whole rounds on both sides, so neither sees who needs whose values. Each worker has a task of its own.
pub(crate) async fn measure(report: &mut Report, etcd: &Path) -> Result<()> {
    for (vertices, goal) in GOALS {
        let neighbours = |vertex: u64| (1..=8).map(|step| (vertex + step * step * step * 97) % vertices).collect();
        let lists = (0..vertices).map(|vertex| (vertex, neighbours(vertex)));
        let parts = Partition::new((0..vertices).collect::<Vec<_>>(), lists)?.split(WORKERS);
        let parts: Vec<_> = parts.into_iter().map(Arc::new).collect();
        let (cluster, etcd) = (cluster(3).await?, Etcd::start(etcd).await?);
        let workers = try_join_all(parts.iter().enumerate().map(|(at, part)| Worker::join(&cluster, at, part))).await?;
        let (client, wire, members) = (cluster.client()?, cluster.node(0).wire()?, live_members(&cluster).await?);
        let ours = async |step| {
            let seconds = our_step(&workers, step).await?;
            wire.destroyed_by(&uid(&client, step).await?, &members).await?;
            Ok(seconds)
        };
        let theirs = async |step| their_step(&etcd, &parts, step).await;
        let name = format!("a step of {WORKERS} workers on a graph of {} vertices", grouped(vertices as f64));
        report.add(beside_etcd(&name, goal, STEPS, ours, theirs).await?)?;
        cluster.passed();
    }
    Ok(())
}

fn round(step: usize) -> String {
    format!("step-{step}")
}

async fn uid(client: &Client, step: usize) -> Result<String> {
    Ok(client.get_round(format!("{RUN}/{}", round(step))).await?.uid.to_string())
}

/// One of our workers. It has agreed and drawn its noise, as neither is a part of a step with etcd.
struct Worker {
    run: Run,
    part: Arc<Partition>,
    releases: Vec<Private>,
}

impl Worker {
    async fn join(cluster: &Cluster, number: usize, part: &Arc<Partition>) -> Result<Self> {
        let epsilon: Epsilon = "1".parse()?;
        let run = Run::join(&cluster.client()?, RUN, format!("w{number}"), WORKERS as u32).simulation().packed();
        let add = |plan: Plan, step| plan.release_of_counts(round(step), epsilon.divided_by(STEPS as u32));
        let (plan, mut ledger) = ((0..STEPS).fold(Plan::new(RUN, epsilon), add), Ledger::in_memory(epsilon));
        let mut computation = Computation::begin(&run, part, &mut ledger, &plan).await?;
        let release = |step| computation.release(&round(step), part.degrees(), &Sensitivity::ONE);
        let releases = (0..STEPS).map(release).collect::<Result<_, _>>()?;
        Ok(Self { run: run.clone(), part: Arc::clone(part), releases })
    }
}

async fn our_step(workers: &[Worker], step: usize) -> Result<f64> {
    let work = |worker: &Worker| {
        let (run, part, release) = (worker.run.clone(), Arc::clone(&worker.part), worker.releases[step].clone());
        async move {
            run.publish(&part, release).await?;
            run.neighbours(&part, &round(step)).await
        }
    };
    let work: Vec<_> = workers.iter().map(work).collect();
    let begun = Instant::now();
    try_join_all(work.into_iter().map(tokio::spawn)).await?.into_iter().try_for_each(|read| read.map(drop))?;
    Ok(begun.elapsed().as_secs_f64())
}

/// Each worker stores one array in etcd, and gets those of all from a watch.
async fn their_step(etcd: &Etcd, parts: &[Arc<Partition>], step: usize) -> Result<f64> {
    let pack = |values: Vec<i64>| {
        move || values.iter().flat_map(|value| value.to_le_bytes().into_iter().take(VALUE_BYTES)).collect()
    };
    let values: Vec<_> = parts.iter().map(|part| part.degrees()).collect();
    let begun = Instant::now();
    let watches = try_join_all((0..WORKERS).map(async |worker| etcd.watch(&round(step), worker).await)).await?;
    let readers = watches.into_iter().zip(parts.iter().cloned()).map(|(mut watch, part)| {
        tokio::spawn(async move {
            let found = watch.collect(WORKERS).await?;
            let array = |owner| found[format!("{}/{owner}/0", round(step)).as_bytes()].as_chunks().0;
            let arrays: Vec<_> = (0..WORKERS).map(array).collect();
            let value = |&vertex: &u64| {
                let [low, middle, high]: [u8; VALUE_BYTES] =
                    arrays[vertex as usize % WORKERS][vertex as usize / WORKERS];
                i64::from(i32::from_le_bytes([0, low, middle, high]) >> 8)
            };
            anyhow::Ok(part.lists().flatten().map(value).collect::<Vec<_>>())
        })
    });
    let readers: Vec<_> = readers.collect();
    etcd.publish(&round(step), values.into_iter().map(pack)).await?;
    try_join_all(readers).await?.into_iter().try_for_each(|read| read.map(drop))?;
    Ok(begun.elapsed().as_secs_f64())
}
