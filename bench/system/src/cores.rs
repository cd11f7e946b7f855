//! Published core numbers, beside the algorithm that silhouette-db ships. Both run through the same three nodes.

use std::{collections::BTreeMap, path::Path, time::Instant};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use silhouette_graph::{
    EdgeList, Ledger, Partition, Run,
    algorithms::published_core_numbers,
    simulation::{Algorithm, Simulation},
};
use silhouette_report::{
    parts::CORES,
    report::{Report, Row},
};

use crate::{levels, rounds::cluster};

const PEER: &str = "levels";
const WORKERS: u32 = 4;

/// Measures on the graph in a file, if there is one, and on a generated power law.
pub(crate) async fn measure(report: &mut Report, file: Option<&Path>) -> Result<()> {
    if let Some(file) = file {
        let name = file.file_stem().context("the graph's file has no name")?.to_string_lossy();
        compare(report, &name, Partition::whole(&EdgeList::read(file)?)).await?;
    }
    compare(report, "power law", power_law()?).await
}

async fn compare(report: &mut Report, name: &str, graph: Partition) -> Result<()> {
    let parts = graph.split(WORKERS as usize);
    let exact = Simulation::new(Algorithm::PublishedCoreNumbers, graph);
    for epsilon in ["0.5", "1"] {
        let cluster = cluster(3).await?;
        let join =
            |worker| Ok(Run::join(&cluster.client()?, "cores", format!("w{worker}"), WORKERS).simulation().packed());
        let runs = (0..WORKERS).map(join).collect::<Result<Vec<_>>>()?;

        let (budget, begun) = (epsilon.parse()?, Instant::now());
        let workers = runs.iter().zip(&parts);
        let workers = workers
            .map(async |(run, part)| published_core_numbers(run, part, &mut Ledger::in_memory(budget), budget).await);
        let ours = try_join_all(workers).await?.swap_remove(0);
        let seconds = begun.elapsed().as_secs_f64();
        let theirs = levels::core_numbers(&runs, &parts, epsilon.parse()?).await?;
        cluster.passed();

        let row =
            |what: &str, unit, figure| Row::new(CORES, format!("{name}, epsilon {epsilon}: {what}"), unit, figure);
        for (ours, theirs) in exact.of_vertices(&ours).into_iter().zip(exact.of_vertices(&theirs.cores)) {
            report.add(row(ours.name, "", ours.value).beside(PEER, theirs.value))?;
        }
        report.add(row("time", "s", seconds).beside(&format!("{PEER}, {} rounds", theirs.rounds), theirs.seconds))?;
    }
    Ok(())
}

/// 2^17 vertices and about 10^6 edges. Each end of an edge is vertex *i* with a probability proportional to *i*^(-2/3),
/// which gives degrees with the exponent 2.5. Preferential attachment would give all vertices the same core number.
fn power_law() -> Result<Partition> {
    const VERTICES: u64 = 1 << 17;
    let mut random = fastrand::Rng::with_seed(17);
    let mut lists: BTreeMap<u64, Vec<u64>> = (0..VERTICES).map(|vertex| (vertex, Vec::new())).collect();
    for _ in 0..1_000_000 {
        let [one, other] = [(); 2].map(|()| (random.f64().powi(3) * VERTICES as f64) as u64);
        lists.entry(one).or_default().push(other);
        lists.entry(other).or_default().push(one);
    }
    Ok(Partition::new((0..VERTICES).collect::<Vec<_>>(), lists)?)
}
