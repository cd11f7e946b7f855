//! One worker of a run, over a cluster or in memory. Results are tuples of arrays and numbers.

use std::{mem, sync::Arc};

use parking_lot::Mutex;
use pyo3::prelude::*;
use silhouette_graph::{
    AlgorithmError, Computation, Exchange as _, ExchangeError, Local, Plan, Private as Release, Sensitivity,
    algorithms::{self, Bin, Estimate},
    exchange::AnyExchange,
};

use super::{ExactEpsilon, Groups, Ledger, Numbers, Partition};
use crate::{
    calls::{Progress, Started, log_warning, start},
    client::Client,
    errors::raise,
    rounds::{ExpectedWorkers, seconds},
};

/// A worker's access to a run.
#[pyclass(frozen, module = "silhouette_client._native")]
pub(crate) struct Run {
    exchange: AnyExchange,
    /// Warnings that Python has not shown yet.
    warnings: Arc<Mutex<Vec<String>>>,
}

/// Values that may be published.
#[pyclass(frozen, module = "silhouette_client._native")]
pub(crate) struct Private(Release);

/// A plan that all workers have agreed on.
#[pyclass(frozen, module = "silhouette_client._native")]
pub(crate) struct AgreedPlan(Arc<silhouette_graph::AgreedPlan<AnyExchange>>);

/// One sensitivity for all vertices, or one for each.
#[derive(FromPyObject)]
enum Sensitivities {
    Same(u64),
    Each(Vec<u64>),
}

/// A partition, the ledger that pays, and what the call may cost.
type Spending<'py> = (PyRef<'py, Partition>, PyRef<'py, Ledger>, ExactEpsilon);

/// Starts a call that spends from a ledger, with these names for the run, the partition, the ledger and epsilon.
macro_rules! spend {
    ($this:ident, $py:ident, $spending:ident, |$run:ident, $graph:ident, $ledger:ident, $epsilon:ident| $call:expr) => {{
        let (partition, ledger, ExactEpsilon($epsilon)) = $spending;
        let (exchange, graph, locked) = ($this.exchange.clone(), Arc::clone(&partition.0), ledger.lock()?);
        start($py, async move {
            let ($run, $graph, $ledger) = (&exchange, &*graph, &mut *locked.await);
            Ok::<_, AlgorithmError>($call)
        })
    }};
}

/// The warning for a release whose values were ignored.
fn outdated(release: &Release) -> Option<String> {
    release.is_outdated().then(|| {
        format!(
            "the release {} was drawn before, from other values, and is repeated as it was; choose another name to \
             release these",
            release.round()
        )
    })
}

fn signed(values: Vec<u64>) -> Numbers {
    Numbers::Signed(values.into_iter().map(u64::cast_signed).collect())
}

const fn pair(estimate: Estimate) -> (f64, f64) {
    (estimate.value, estimate.standard_error)
}

fn triples(bins: &[Bin]) -> Vec<(u64, u64, f64)> {
    bins.iter().map(|bin| (bin.from, bin.to, bin.vertices)).collect()
}

#[pymethods]
impl Run {
    /// Takes part in a run over a cluster.
    #[staticmethod]
    fn join(
        client: &Client,
        name: String,
        worker: String,
        workers: ExpectedWorkers,
        reading: (Option<u32>, bool),
        deadline: Option<f64>,
        progress: Py<Progress>,
    ) -> PyResult<Self> {
        let mut run = match workers {
            ExpectedWorkers::Count(count) => silhouette_graph::Run::join(&client.connection()?, name, worker, count),
            ExpectedWorkers::Named(all) => silhouette_graph::Run::join_named(&client.connection()?, name, worker, all),
        };
        let (queries, packed) = reading;
        if let Some(queries) = queries {
            run = run.with_queries(queries);
        }
        if packed {
            run = run.packed();
        }
        if let Some(deadline) = deadline {
            run = run.with_deadline(seconds("deadline", deadline)?);
        }
        let warnings = Arc::new(Mutex::new(Vec::new()));
        let collected = Arc::clone(&warnings);
        let run = run.on_warning(move |warning| collected.lock().push(warning.to_string()));
        let run = run.on_progress(move |now| progress.get().set(now.published.into(), now.workers.into()));
        Ok(Self {
            exchange: AnyExchange::Cluster(run.on_long_wait(|sentence| log_warning("silhouette_graph", sentence))),
            warnings,
        })
    }

    /// A run in memory, of one worker that has the whole graph.
    #[staticmethod]
    fn alone(name: Option<String>) -> PyResult<Self> {
        let name = name.map_or_else(Local::new_name, Ok).map_err(raise)?;
        Ok(Self { exchange: AnyExchange::Memory(Local::alone(name)), warnings: Arc::default() })
    }

    #[getter]
    fn name(&self) -> &str {
        self.exchange.name()
    }

    fn take_warnings(&self) -> Vec<String> {
        mem::take(&mut self.warnings.lock())
    }

    /// Tells the other workers that this one has left, after a call was cancelled.
    fn withdraw<'py>(&self, py: Python<'py>) -> Started<'py> {
        let exchange = self.exchange.clone();
        start(py, async move {
            if let AnyExchange::Cluster(run) = exchange {
                run.withdraw().await;
            }
            Ok::<_, ExchangeError>(())
        })
    }

    fn degrees<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let degrees = algorithms::degrees(run, graph, ledger, epsilon).await?;
            let edges = (degrees.edges(), degrees.standard_error_of_edges());
            (Numbers::Signed(degrees.values().to_vec()), degrees.standard_error(), edges, triples(&degrees.histogram()))
        })
    }

    fn core_numbers<'py>(&self, py: Python<'py>, spending: Spending<'py>, releases: Option<u32>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let cores = algorithms::core_numbers_with(run, graph, ledger, epsilon, releases).await?;
            (signed(cores), Numbers::Flags(algorithms::capped_vertices(graph, run.queries().unwrap_or(u32::MAX))))
        })
    }

    fn published_core_numbers<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            signed(algorithms::published_core_numbers(run, graph, ledger, epsilon).await?)
        })
    }

    fn low_out_degree_order<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            Numbers::Unsigned(algorithms::low_out_degree_order(run, graph, ledger, epsilon).await?)
        })
    }

    fn densest_subgraph<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let found = algorithms::densest_subgraph(run, graph, ledger, epsilon).await?;
            let density = (found.density, found.standard_error(epsilon));
            (Numbers::Unsigned(found.vertices), density)
        })
    }

    fn triangles<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            pair(algorithms::count_triangles(run, graph, ledger, epsilon).await?)
        })
    }

    fn clustering_coefficient<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            pair(algorithms::clustering_coefficient(run, graph, ledger, epsilon).await?.coefficient)
        })
    }

    fn degree_histogram<'py>(&self, py: Python<'py>, spending: Spending<'py>) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let found = algorithms::degree_histogram(run, graph, ledger, epsilon).await?;
            (triples(&found.bins), found.standard_error)
        })
    }

    fn edges_between_groups<'py>(&self, py: Python<'py>, spending: Spending<'py>, groups: &Groups) -> Started<'py> {
        let groups = groups.0.clone();
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let found = algorithms::edges_between_groups(run, graph, ledger, epsilon, &groups).await?;
            found.into_iter().map(|cell| (cell.groups, pair(cell.edges))).collect::<Vec<_>>()
        })
    }

    /// The future has the centralities, their damping, and the greatest that the graph allows.
    fn katz_centrality<'py>(
        &self,
        py: Python<'py>,
        spending: Spending<'py>,
        damping: Option<f64>,
        releases: u32,
        refine: bool,
    ) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let katz = algorithms::katz_centrality(run, graph, ledger, epsilon, releases).await?;
            let damping = damping.unwrap_or(katz.default_damping());
            let values = if refine { katz.refined(graph, damping) } else { katz.published(damping) };
            (Numbers::Floats(values), damping, katz.greatest_damping())
        })
    }

    /// Agrees on rounds: each has its name, its epsilon, and its number of totals unless it has a value for each vertex.
    fn plan<'py>(
        &self,
        py: Python<'py>,
        spending: Spending<'py>,
        name: String,
        rounds: Vec<(String, ExactEpsilon, Option<usize>)>,
    ) -> Started<'py> {
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            // With the prefix, no built-in algorithm takes these releases for its own.
            let mut plan = Plan::new(format!("plan {name}"), epsilon).with_fixed_names().packed();
            for (round, ExactEpsilon(epsilon), totals) in rounds {
                plan = match totals {
                    Some(count) => plan.totals(round, epsilon, count),
                    None => plan.release(round, epsilon),
                };
            }
            AgreedPlan(Arc::new(Computation::begin(run, graph, ledger, &plan).await?.pause()))
        })
    }

    /// Draws a release of one value for each vertex of the partition. Without a plan, workers first agree on it.
    fn release<'py>(
        &self,
        py: Python<'py>,
        spending: Spending<'py>,
        plan: Option<&AgreedPlan>,
        round: String,
        values: Vec<i64>,
        sensitivity: Sensitivities,
    ) -> Started<'py> {
        let (warnings, plan) = (Arc::clone(&self.warnings), plan.map(|plan| Arc::clone(&plan.0)));
        let sensitivity = match sensitivity {
            Sensitivities::Same(same) => Sensitivity::Same(same),
            Sensitivities::Each(each) => Sensitivity::Each(each),
        };
        spend!(self, py, spending, |run, graph, ledger, epsilon| {
            let mut computation = match &plan {
                Some(plan) => plan.resume(graph, ledger)?,
                None => Computation::begin(run, graph, ledger, &Plan::of_one_release(&round, epsilon)).await?,
            };
            let release = computation.release(&round, values, &sensitivity)?;
            warnings.lock().extend(outdated(&release));
            Private(release)
        })
    }

    /// Publishes this worker's totals. The future has their sums over all workers.
    fn add_up<'py>(
        &self,
        py: Python<'py>,
        spending: Spending<'py>,
        plan: &AgreedPlan,
        round: String,
        totals: Vec<i64>,
        sensitivity: u64,
    ) -> Started<'py> {
        let (warnings, plan) = (Arc::clone(&self.warnings), Arc::clone(&plan.0));
        spend!(self, py, spending, |_run, graph, ledger, _epsilon| {
            let mut computation = plan.resume(graph, ledger)?;
            let sums = computation.add_up(&round, totals.clone(), sensitivity).await?;
            // The ledger repeats what it has drawn, and says whether that was for these totals.
            let release = computation.release(&round, totals, &Sensitivity::Same(sensitivity))?;
            warnings.lock().extend(outdated(&release));
            Numbers::Signed(sums.into_iter().map(|sum| sum as i64).collect())
        })
    }

    fn publish<'py>(&self, py: Python<'py>, partition: &Partition, values: &Private) -> Started<'py> {
        let (run, graph, values) = (self.exchange.clone(), Arc::clone(&partition.0), values.0.clone());
        start(py, async move { run.publish(&graph, values).await })
    }

    /// The values of all vertices of the graph.
    fn all<'py>(&self, py: Python<'py>, partition: &Partition, round: String) -> Started<'py> {
        let (run, graph) = (self.exchange.clone(), Arc::clone(&partition.0));
        start(py, async move { run.all(&graph, &round).await.map(Numbers::Signed) })
    }

    /// Where the neighbours of each vertex begin, their values, and their numbers.
    fn neighbours<'py>(&self, py: Python<'py>, partition: &Partition, round: String) -> Started<'py> {
        let (run, graph) = (self.exchange.clone(), Arc::clone(&partition.0));
        start(py, async move {
            let neighbours = run.neighbours(&graph, &round).await?;
            let vertices = Numbers::Unsigned(neighbours.vertices().flatten().collect());
            let (offsets, values) = neighbours.into_parts();
            let offsets = offsets.into_iter().map(|offset| offset as i64).collect();
            Ok::<_, ExchangeError>((Numbers::Signed(offsets), Numbers::Signed(values), vertices))
        })
    }
}

#[pymethods]
impl Private {
    /// The round that the values are published in.
    #[getter]
    fn round(&self) -> &str {
        self.0.round()
    }

    #[getter]
    fn values(&self) -> Numbers {
        Numbers::Signed(self.0.values().to_vec())
    }
}
