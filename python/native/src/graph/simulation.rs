//! How accurate algorithms are on a graph that is in one place.

use std::{collections::BTreeMap, sync::Arc};

use pyo3::prelude::*;
use silhouette_graph::{
    AlgorithmError, Epsilon,
    simulation::{self, Algorithm, Measure, Simulation, Spread, label},
};

use super::{ExactEpsilon, Groups, Partition};
use crate::{
    calls::{Progress, Started, start},
    errors::raise,
};

/// Measures by name.
type Figures = BTreeMap<String, f64>;
/// The epsilon of each run, with its measures.
type Runs = Vec<(ExactEpsilon, Figures)>;

/// A warning if simulating this many workers takes much time and memory.
#[pyfunction]
pub(crate) fn cost_warning(partition: &Partition, algorithm: &str, workers: usize) -> PyResult<Option<String>> {
    let algorithm: Algorithm = algorithm.parse().map_err(raise)?;
    Ok(algorithm.cost_warning(workers, partition.0.vertices().len()))
}

/// Runs an algorithm this often for each epsilon. For each run, the future has the measures of the result, and those of
/// the parties' own degrees.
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
    let algorithm: Algorithm = algorithm.parse().map_err(raise)?;
    let (workers, groups) = totals;
    let (graph, groups) = (Arc::clone(&partition.0), groups.map(|groups| groups.0.clone()));
    start(py, async move {
        let total = epsilons.len() as u64 * u64::from(runs);
        progress.get().set(0, total);
        let mut simulation = Simulation::new(algorithm, (*graph).clone()).with_workers(workers);
        if let Some(groups) = groups {
            simulation = simulation.with_groups(groups);
        }
        let mut measured = Vec::new();
        for epsilon in epsilons {
            for _ in 0..runs {
                let accuracy = simulation.accuracy(epsilon.0).await?;
                measured.push((by_name(&accuracy.measures), by_name(&accuracy.own_degrees)));
                progress.get().set(measured.len() as u64, total);
                // A call can be cancelled only where it yields, and a run in memory never does.
                tokio::task::yield_now().await;
            }
        }
        Ok::<_, AlgorithmError>(measured)
    })
}

fn by_name(measures: &[Measure]) -> Figures {
    measures.iter().map(|measure| (measure.name.to_owned(), measure.value)).collect()
}

/// For each epsilon and measure: both of these, then median, minimum, maximum and any figure of own degrees.
#[pyfunction]
#[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the list")]
pub(crate) fn spreads(runs: Runs, own_degrees: Runs) -> Vec<(String, String, Vec<f64>)> {
    let row = |spread: Spread| {
        let figures = [spread.median, spread.least, spread.greatest].into_iter().chain(spread.own_degrees);
        (spread.epsilon.to_string(), label(&spread.measure).to_owned(), figures.collect())
    };
    Spread::with_own_degrees(figures(&runs), figures(&own_degrees)).into_iter().map(row).collect()
}

/// Draws the measures over epsilon, as an SVG.
#[pyfunction]
#[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the list")]
pub(crate) fn plot(title: &str, runs: Runs, own_degrees: Runs) -> String {
    simulation::plot(title, &Spread::with_own_degrees(figures(&runs), figures(&own_degrees)))
}

/// Whether a file with this content is a plot.
#[pyfunction]
pub(crate) fn is_plot(content: &str) -> bool {
    simulation::is_plot(content)
}

fn figures(runs: &Runs) -> impl Iterator<Item = (Epsilon, &str, f64)> {
    runs.iter().flat_map(|(epsilon, run)| run.iter().map(|(name, &value)| (epsilon.0, &**name, value)))
}
