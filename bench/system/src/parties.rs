//! Core numbers where every vertex is a party of its own, with its own ledger and connections.

use std::{
    path::Path,
    process,
    time::{Duration, Instant},
};

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_graph::{
    EdgeList, Ledger, Partition, Run,
    algorithms::core_numbers_with,
    simulation::{Algorithm, Measure, Simulation},
};
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::PARTIES,
    report::{Report, Row, grouped},
};

use crate::{rounds::configuration, usage::socket_bytes};

const QUERIES: u32 = 32;
/// All parties share this machine, and each reads the offers of all others.
const MAX_PARTIES: usize = 5_000;
/// A party's call may wait for the computations of all others.
const TIME_LIMIT: Duration = Duration::from_hours(1);

/// Measures parties that make queries, beside the same that download.
pub(crate) async fn measure(report: &mut Report, file: &Path) -> Result<()> {
    let edges = EdgeList::read(file)?;
    let graph = Partition::of_party(&edges, edges.vertex_set(), edges.vertices())?;
    let name = format!("{} parties", grouped(graph.vertices().len() as f64));
    if graph.vertices().len() > MAX_PARTIES {
        return report.add(Row::not_run(
            PARTIES,
            format!("{name}: time"),
            "s",
            Some("the graph has too many vertices"),
        ));
    }
    let (querying, downloading) = (run(&graph, Some(QUERIES)).await?, run(&graph, None).await?);
    for ((ours, unit), (theirs, _)) in querying.into_iter().zip(downloading) {
        report.add(
            Row::new(PARTIES, format!("{name}: {}", ours.name), unit, ours.value).beside("downloads", theirs.value),
        )?;
    }
    for free in Simulation::new(Algorithm::CoreNumbers, graph).of_degrees_as_core_numbers() {
        report.add(Row::new(PARTIES, format!("{name}: {}, from own degrees alone", free.name), "", free.value))?;
    }
    Ok(())
}

/// The figures of one run at epsilon 1, with their units.
async fn run(graph: &Partition, queries: Option<u32>) -> Result<Vec<(Measure, &'static str)>> {
    let (parties, epsilon) = (graph.vertices().len(), "1".parse()?);
    let limits = ["rounds.max_workers", "limits.connections", "limits.calls", "limits.watches", "limits.downloads"];
    let raised = limits.into_iter().fold(configuration(), |raised, limit| raised.number(limit, 4 * parties as u64));
    // Traffic is counted on open connections.
    let cluster = Cluster::of(3, raised.time("limits.connection_age", 2 * TIME_LIMIT)).await?;
    let (folder, mut prepared, mut clients) = (tempfile::tempdir()?, Vec::new(), Vec::new());
    for (number, part) in graph.split(parties).into_iter().enumerate() {
        let builder =
            cluster.client_builder().timeout(TIME_LIMIT).attempt_timeout(TIME_LIMIT).connect_timeout(TIME_LIMIT);
        let client = builder.queries_in_flight(1).build()?;
        let run = Run::join(&client, "parties", format!("p{number}"), parties as u32).packed().on_warning(|_| ());
        let ledger = Ledger::create(folder.path().join(number.to_string()), epsilon)?;
        prepared.push((queries.into_iter().fold(run, Run::with_queries), part, ledger));
        clients.push(client);
    }

    let begun = Instant::now();
    let tasks = prepared.into_iter().map(|(run, part, mut ledger)| {
        tokio::spawn(async move { core_numbers_with(&run, &part, &mut ledger, epsilon, None).await })
    });
    let cores = try_join_all(tasks.map(async |task| anyhow::Ok(task.await??))).await?.concat();
    let (seconds, bytes) = (begun.elapsed().as_secs_f64(), socket_bytes(process::id())?);
    drop(clients);
    cluster.passed();

    let costs = [("time", seconds, "s"), ("traffic of a party", bytes / parties as f64 / 1e6, "MB")];
    let errors = Simulation::new(Algorithm::CoreNumbers, graph.clone()).of_vertices(&cores);
    let costs = costs.into_iter().map(|(name, value, unit)| (Measure { name, value }, unit));
    Ok(costs.chain(errors.into_iter().map(|error| (error, ""))).collect())
}
