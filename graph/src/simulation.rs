//! How accurate the algorithms are on a graph that is in one place.
//!
//! A simulation runs an algorithm in memory, with the noise that it has over a cluster, and compares with the [exact]
//! result. So **its figures are confidential**. Where workers publish totals, they depend on the number of workers.

mod algorithm;
mod measures;
#[cfg(feature = "plot")]
mod plot;
mod spread;

pub use algorithm::{Algorithm, UnknownAlgorithm};
use futures_util::future::try_join_all;
use measures::{misplaced_share, rank_correlation, relative_error, share_of_top};
#[cfg(feature = "plot")]
pub use plot::{is_plot, plot};
pub use spread::Spread;

pub use crate::algorithms::CORE_RELEASES;
use crate::{
    AlgorithmError, Epsilon, Groups, Ledger, Local, Partition,
    algorithms::{
        Bin, Clustering, Degrees, DenseSubgraph, GroupEdges, Histogram, KATZ_RELEASES, clustering_coefficient,
        core_numbers, count_degrees, count_ends, degree_histogram, degrees, densest_subgraph, edges_between_groups,
        katz_centrality, published_core_numbers, triangles,
    },
    exact,
};

/// Default number of workers that publish totals in a simulation.
pub const WORKERS: usize = 16;

/// One figure of how far a private result is off.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Measure {
    /// What it measures, such as `mean factor`.
    pub name: &'static str,
    /// The figure.
    pub value: f64,
}

/// The figures of one run.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Accuracy {
    /// How far the result is off.
    pub measures: Vec<Measure>,
    /// For each measure of a confidential result, the figure that parties get from their own degrees, which cost no
    /// budget. A run is worth its epsilon only if it does better.
    pub own_degrees: Vec<Measure>,
}

/// How many of the most central vertices are compared.
const TOP: usize = 100;
const PEELED_DENSITY: &str = "share of peeled density";

/// What people call the measure with this name.
pub fn label(measure: &str) -> &str {
    if measure == PEELED_DENSITY { "density relative to exact peeling" } else { measure }
}

/// The value that the measure with this name has for an exact result.
pub fn exact_value(measure: &str) -> f64 {
    if measure.contains("error") { 0.0 } else { 1.0 }
}

/// A graph and its exact results, which are computed once for all simulations of an algorithm.
#[derive(Debug, Clone)]
pub struct Simulation {
    algorithm: Algorithm,
    graph: Partition,
    exact: Exact,
    workers: usize,
    groups: Option<Groups>,
}

#[derive(Debug, Clone)]
enum Exact {
    Vertices(Vec<u64>),
    Number(f64),
    /// It is computed for each comparison.
    OnDemand,
}

/// What the first of several workers finds, given an expression with these names for its run, partition and ledger. A
/// closure would keep the future from being `Send`.
macro_rules! with_workers {
    ($this:ident, $epsilon:ident, |$run:ident, $graph:ident, $ledger:ident| $call:expr) => {{
        let (runs, parts) = (Local::of_workers("simulation", $this.workers), $this.graph.split($this.workers));
        let mut workers = Vec::new();
        for ($run, $graph) in runs.iter().zip(&parts) {
            workers.push(async move {
                let $ledger = &mut Ledger::in_memory($epsilon);
                $call.await
            });
        }
        try_join_all(workers).await?.swap_remove(0)
    }};
}

impl Simulation {
    /// Prepares simulations of an algorithm. `graph` must have the whole graph.
    pub fn new(algorithm: Algorithm, graph: Partition) -> Self {
        let exact = match algorithm {
            Algorithm::Degrees => Exact::Vertices(graph.lists().map(|list| list.len() as u64).collect()),
            Algorithm::CoreNumbers | Algorithm::PublishedCoreNumbers => Exact::Vertices(exact::core_numbers(&graph)),
            Algorithm::DensestSubgraph => Exact::Number(exact::peeled_density(&graph)),
            Algorithm::Triangles => Exact::Number(exact::triangles(&graph) as f64),
            Algorithm::ClusteringCoefficient => Exact::Number(exact::clustering_coefficient(&graph)),
            Algorithm::DegreeHistogram | Algorithm::EdgesBetweenGroups | Algorithm::KatzCentrality => Exact::OnDemand,
        };
        Self { algorithm, graph, exact, workers: WORKERS, groups: None }
    }

    /// Deals out the vertices among this many workers instead of [`WORKERS`]. Each adds noise to its totals, so fewer
    /// give better triangles, clustering coefficients, histograms and edges between groups. Nothing else depends on it.
    #[must_use]
    pub fn with_workers(self, workers: usize) -> Self {
        Self { workers: workers.clamp(1, self.graph.vertices().len().max(1)), ..self }
    }

    /// Counts the edges between these groups, instead of those between the four quarters of the vertices.
    #[must_use]
    pub fn with_groups(self, groups: Groups) -> Self {
        Self { groups: Some(groups), ..self }
    }

    /// Runs the algorithm once, and measures the result.
    pub async fn run(&self, epsilon: Epsilon) -> Result<Vec<Measure>, AlgorithmError> {
        Ok(self.accuracy(epsilon).await?.measures)
    }

    /// Like [`run`](Self::run), and also measures what parties know without a run.
    pub async fn accuracy(&self, epsilon: Epsilon) -> Result<Accuracy, AlgorithmError> {
        let (run, graph, ledger) = (&Local::alone("simulation"), &self.graph, &mut Ledger::in_memory(epsilon));
        let mut own_degrees = Vec::new();
        let measures = match self.algorithm {
            Algorithm::Degrees => self.of_degrees(&degrees(run, graph, ledger, epsilon).await?),
            Algorithm::CoreNumbers => {
                own_degrees = self.of_degrees_as_core_numbers();
                self.of_vertices(&core_numbers(run, graph, ledger, epsilon, CORE_RELEASES).await?)
            }
            Algorithm::PublishedCoreNumbers => {
                self.of_vertices(&published_core_numbers(run, graph, ledger, epsilon).await?)
            }
            Algorithm::DensestSubgraph => self.of_dense_subgraph(&densest_subgraph(run, graph, ledger, epsilon).await?),
            Algorithm::Triangles => self
                .of_triangles(with_workers!(self, epsilon, |run, part, ledger| triangles(run, part, ledger, epsilon))),
            Algorithm::ClusteringCoefficient => {
                self.of_clustering(&with_workers!(self, epsilon, |run, part, ledger| {
                    clustering_coefficient(run, part, ledger, epsilon)
                }))
            }
            Algorithm::DegreeHistogram => self.of_histogram(&with_workers!(self, epsilon, |run, part, ledger| {
                degree_histogram(run, part, ledger, epsilon)
            })),
            Algorithm::EdgesBetweenGroups => {
                let groups = &self.groups.clone().unwrap_or_else(|| Groups::quarters(graph.vertex_set()));
                let found = with_workers!(self, epsilon, |run, part, ledger| {
                    edges_between_groups(run, part, ledger, epsilon, groups)
                });
                self.of_group_edges(&found, groups)
            }
            Algorithm::KatzCentrality => {
                let katz = katz_centrality(run, graph, ledger, epsilon, KATZ_RELEASES).await?;
                let damping = katz.default_damping();
                own_degrees = self.of_degrees_as_centralities(damping);
                self.of_centralities(&katz.published(damping), &katz.refined(graph, damping), damping)
            }
        };
        Ok(Accuracy { measures, own_degrees })
    }

    /// Compares degrees, the number of edges and the histogram with the exact ones.
    pub fn of_degrees(&self, found: &Degrees) -> Vec<Measure> {
        let edges = self.graph.edges() as f64;
        let values: Vec<_> = found.values().iter().map(|&degree| degree.max(0) as u64).collect();
        let mut measures = self.of_vertices(&values);
        measures.push(Measure { name: "relative error of edges", value: relative_error(found.edges(), edges) });
        let degrees = self.graph.degrees();
        let excess = |bin: &Bin| {
            let exact = degrees.iter().filter(|&&degree| (bin.from..=bin.to).contains(&(degree as u64))).count();
            (bin.vertices - exact as f64).max(0.0)
        };
        // The share of vertices that would have to move to another bin.
        let misplaced = found.histogram().iter().map(excess).sum::<f64>() / degrees.len().max(1) as f64;
        measures.push(Measure { name: "error of the histogram", value: misplaced });
        measures
    }

    /// Compares a value for each vertex with the exact ones.
    pub fn of_vertices(&self, found: &[u64]) -> Vec<Measure> {
        let Exact::Vertices(exact) = &self.exact else { return Vec::new() };
        // A factor needs positive numbers; vertices without neighbours have a core number of 0.
        let factor = |(&one, &other): (&u64, &u64)| one.max(other).max(1) as f64 / one.min(other).max(1) as f64;
        let error = |(&one, &other): (&u64, &u64)| one.abs_diff(other) as f64;
        let mean = |sum: f64| sum / exact.len().max(1) as f64;
        let [found_values, exact_values] =
            [found, exact].map(|values| values.iter().map(|&value| value as f64).collect::<Vec<_>>());
        vec![
            Measure { name: "mean factor", value: mean(found.iter().zip(exact).map(factor).sum()) },
            Measure { name: "mean absolute error", value: mean(found.iter().zip(exact).map(error).sum()) },
            Measure { name: "rank correlation", value: rank_correlation(&found_values, &exact_values) },
        ]
    }

    /// Measures each vertex's degree as an estimate of its core number; see [`Accuracy::own_degrees`].
    pub fn of_degrees_as_core_numbers(&self) -> Vec<Measure> {
        self.of_vertices(&self.graph.lists().map(|list| list.len() as u64).collect::<Vec<_>>())
    }

    /// Compares a subgraph with what exact peeling finds.
    pub fn of_dense_subgraph(&self, found: &DenseSubgraph) -> Vec<Measure> {
        let Exact::Number(peeled) = self.exact else { return Vec::new() };
        let density = exact::density(&self.graph, &found.vertices);
        vec![
            Measure { name: PEELED_DENSITY, value: density / peeled.max(f64::MIN_POSITIVE) },
            Measure { name: "relative error of density", value: relative_error(found.density, density) },
        ]
    }

    /// Compares a number of triangles with the exact one.
    pub fn of_triangles(&self, found: f64) -> Vec<Measure> {
        let Exact::Number(exact) = self.exact else { return Vec::new() };
        vec![Measure { name: "relative error", value: relative_error(found, exact) }]
    }

    /// Compares a clustering coefficient with the exact one.
    pub fn of_clustering(&self, found: &Clustering) -> Vec<Measure> {
        let Exact::Number(exact) = self.exact else { return Vec::new() };
        let error = (found.coefficient.value - exact).abs();
        // Without triangles, any error would be infinite in relation.
        let relative = if exact > 0.0 { error / exact } else { error };
        vec![Measure { name: "absolute error", value: error }, Measure { name: "relative error", value: relative }]
    }

    /// Compares a histogram of degrees with the exact one.
    pub fn of_histogram(&self, found: &Histogram) -> Vec<Measure> {
        let exact: Vec<_> = count_degrees(&self.graph).into_iter().map(|count| count as f64).collect();
        let misplaced = misplaced_share(found.bins.iter().map(|bin| bin.vertices), &exact);
        vec![Measure { name: "error of the histogram", value: misplaced }]
    }

    /// Compares the edges between groups with the exact ones.
    pub fn of_group_edges(&self, found: &[GroupEdges], groups: &Groups) -> Vec<Measure> {
        let exact: Vec<_> = count_ends(&self.graph, groups).into_iter().map(|ends| ends as f64 / 2.0).collect();
        let found = || found.iter().map(|cell| cell.edges.value);
        let greatest = found().zip(&exact).map(|(found, exact)| (found - exact).abs()).fold(0.0, f64::max);
        vec![
            Measure { name: "error of the table", value: misplaced_share(found(), &exact) },
            Measure { name: "greatest absolute error", value: greatest },
        ]
    }

    /// Compares published and refined Katz centralities with the exact ones for the same damping.
    pub fn of_centralities(&self, published: &[f64], refined: &[f64], damping: f64) -> Vec<Measure> {
        let exact = exact::katz_centrality(&self.graph, damping);
        let of_published = [
            Measure { name: "share of the top 100", value: share_of_top(published, &exact, TOP) },
            Measure { name: "rank correlation", value: rank_correlation(published, &exact) },
        ];
        [of_published, of_refined(refined, &exact)].concat()
    }

    /// Measures a ranking by degree in place of refined Katz centralities; see [`Accuracy::own_degrees`].
    pub fn of_degrees_as_centralities(&self, damping: f64) -> Vec<Measure> {
        let degrees: Vec<_> = self.graph.lists().map(|list| list.len() as f64).collect();
        of_refined(&degrees, &exact::katz_centrality(&self.graph, damping)).into()
    }
}

fn of_refined(refined: &[f64], exact: &[f64]) -> [Measure; 2] {
    [
        Measure { name: "refined share of the top 100", value: share_of_top(refined, exact, TOP) },
        Measure { name: "refined rank correlation", value: rank_correlation(refined, exact) },
    ]
}
