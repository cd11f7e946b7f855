//! How accurate algorithms are on a graph that is in one place.

use std::{collections::BTreeMap, sync::Arc};

use pyo3::prelude::*;
use silhouette_graph::{
    AlgorithmError,
    simulation::{self, Analysis, Simulation, Spread, label},
};

use super::{ExactEpsilon, Groups, Partition};
use crate::{
    calls::{Progress, Started, start},
    errors::raise,
};

/// The epsilon of each run, with its measures by name.
type Runs = Vec<(ExactEpsilon, BTreeMap<String, f64>)>;

/// Runs an algorithm this often for each epsilon. The future has the measures of each run, by name.
#[pyfunction]
pub(crate) fn simulate<'py>(
    py: Python<'py>,
    partition: &Partition,
    algorithm: &str,
    epsilons: Vec<ExactEpsilon>,
    runs: u32,
    totals: (usize, Option<PyRef<'py, Groups>>),
    progress: Py<Progress>,
) -> Started<'py> {
    let analysis: Analysis = algorithm.parse().map_err(raise)?;
    let (workers, groups) = totals;
    let (graph, groups) = (Arc::clone(&partition.0), groups.map(|groups| groups.0.clone()));
    start(py, async move {
        let total = epsilons.len() as u64 * u64::from(runs);
        progress.get().set(0, total);
        let mut simulation = Simulation::of(analysis, (*graph).clone()).with_workers(workers);
        if let Some(groups) = groups {
            simulation = simulation.with_groups(groups);
        }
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

/// For each epsilon and measure: both of these, then median, minimum and maximum.
#[pyfunction]
#[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the list")]
pub(crate) fn spreads(runs: Runs) -> Vec<(String, String, [f64; 3])> {
    let row = |spread: Spread| {
        (spread.epsilon.to_string(), label(&spread.measure).to_owned(), [spread.median, spread.least, spread.greatest])
    };
    summarise(&runs).into_iter().map(row).collect()
}

/// Draws the measures over epsilon, as an SVG.
#[pyfunction]
#[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the list")]
pub(crate) fn plot(title: &str, runs: Runs) -> String {
    simulation::plot(title, &summarise(&runs))
}

/// Whether a file with this content is a plot.
#[pyfunction]
pub(crate) fn is_plot(content: &str) -> bool {
    simulation::is_plot(content)
}

fn summarise(runs: &Runs) -> Vec<Spread> {
    Spread::of(runs.iter().flat_map(|(epsilon, run)| run.iter().map(|(name, &value)| (epsilon.0, &**name, value))))
}
