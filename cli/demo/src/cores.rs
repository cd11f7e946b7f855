//! Private graph computation: workers estimate core numbers, and publish only values with noise.

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use silhouette_graph::{
    Epsilon, Ledger, Partition, Run,
    algorithms::published_core_numbers,
    simulation::{Algorithm, CORE_RELEASES, Simulation},
};
use silhouette_harness::cluster::Cluster;

use super::{WORKERS, graph::Graph, narration::Narration};

/// The privacy budget: it bounds what others learn about any one edge.
const EPSILON: &str = "1";

/// The workers estimate core numbers that anyone may see, which are then compared with the exact ones.
pub(super) async fn run(cluster: &Cluster, narration: Narration, name: &str, graph: &Graph) -> Result<()> {
    Narration::title(&format!("k-core decomposition of {name}, with local differential privacy at epsilon {EPSILON}"));
    let vertices: Vec<_> = graph.vertices().collect();
    let lists: Vec<_> = vertices.iter().map(|&vertex| (vertex, graph.neighbours(vertex).collect())).collect();
    let (graph, epsilon) = (Partition::new(vertices, lists)?, EPSILON.parse::<Epsilon>()?);
    let parts = graph.split(WORKERS as usize);
    let mut workers = Vec::new();
    for (number, part) in parts.iter().enumerate() {
        let run = Run::join(&cluster.client()?, format!("cores-of-{name}"), format!("worker-{number}"), WORKERS);
        let run = run.simulation();
        workers.push(async move { published_core_numbers(&run, part, &mut Ledger::in_memory(epsilon), epsilon).await });
    }
    let found = try_join_all(workers).await.context("cannot compute core numbers")?;
    narration.say(&format!("{WORKERS} workers published {CORE_RELEASES} noisy values for each vertex"));

    narration.say("the estimates follow from these values alone, so they may be published too");
    let measures = Simulation::new(Algorithm::PublishedCoreNumbers, graph).of_vertices(&found[0]);
    // Most vertices of the generated graph have the same core number, so their ranks mean nothing.
    for measure in measures.iter().filter(|measure| measure.name.starts_with("mean")) {
        narration.say(&format!("{} against the exact core numbers: {:.2}", measure.name, measure.value));
    }
    Ok(())
}
