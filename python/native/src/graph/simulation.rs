//! How accurate algorithms are on a graph that is in one place.

use std::collections::BTreeMap;

use pyo3::prelude::*;
use silhouette_graph::{
    AlgorithmError,
    simulation::{Algorithm, Simulation},
};

use super::partition::{ExactEpsilon, Partition};
use crate::{
    calls::{Progress, Started, start},
    errors::raise,
};

/// Runs an algorithm this often for each epsilon. The future has the measures of each run, by name.
#[pyfunction]
pub(crate) fn simulate<'py>(
    py: Python<'py>,
    partition: &Partition,
    algorithm: &str,
    epsilons: Vec<ExactEpsilon>,
    runs: u32,
    progress: Py<Progress>,
) -> Started<'py> {
    let algorithm: Algorithm = algorithm.parse().map_err(raise)?;
    let (graph, _) = partition.parts()?;
    start(py, async move {
        let total = epsilons.len() as u64 * u64::from(runs);
        progress.get().set(0, total);
        let simulation = Simulation::new(algorithm, (*graph).clone());
        let mut measured = Vec::new();
        for epsilon in epsilons {
            for _ in 0..runs {
                let measures = simulation.run(epsilon.0).await?;
                measured.push(measures.iter().map(|measure| (measure.name, measure.value)).collect::<BTreeMap<_, _>>());
                progress.get().set(measured.len() as u64, total);
                // A call can be cancelled only where it yields, and a run in memory never does.
                tokio::task::yield_now().await;
            }
        }
        Ok::<_, AlgorithmError>(measured)
    })
}
