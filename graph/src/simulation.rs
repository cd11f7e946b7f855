//! How accurate the algorithms are on a graph that is in one place.
//!
//! A simulation runs an algorithm in memory, with the noise that it has over a cluster, and compares with the
//! [exact] result. So **its figures are confidential**. They do not depend on the number of workers.

#[cfg(feature = "plot")]
mod plot;
mod spread;

use std::{fmt, str::FromStr};

#[cfg(feature = "plot")]
pub use plot::plot;
pub use spread::Spread;

use crate::{
    AlgorithmError, Epsilon, Ledger, Local, Partition,
    algorithms::{
        Bin, Degrees, DenseSubgraph, core_numbers, degrees, densest_subgraph, published_core_numbers, triangles,
    },
    exact,
};

/// Default number of releases of [`core_numbers`]: more hardly improve the result.
pub const CORE_RELEASES: u32 = 2;

/// An algorithm that can be simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    /// [`degrees`]
    Degrees,
    /// [`core_numbers`], kept by the owners of the vertices
    CoreNumbers,
    /// [`published_core_numbers`]
    PublishedCoreNumbers,
    /// [`densest_subgraph`]
    DensestSubgraph,
    /// [`triangles`]
    Triangles,
}

/// One figure of how far a private result is off.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Measure {
    /// What it measures, such as `mean factor`.
    pub name: &'static str,
    /// The figure.
    pub value: f64,
}

const PEELED_DENSITY: &str = "share of peeled density";

/// What people call the measure with this name.
pub fn label(measure: &str) -> &str {
    if measure == PEELED_DENSITY { "density relative to exact peeling" } else { measure }
}

/// The value that the measure with this name has for an exact result.
pub fn exact_value(measure: &str) -> f64 {
    if measure.contains("error") { 0.0 } else { 1.0 }
}

impl Algorithm {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Degrees, Self::CoreNumbers, Self::PublishedCoreNumbers, Self::DensestSubgraph, Self::Triangles];

    /// Its name, such as `core-numbers`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Degrees => "degrees",
            Self::CoreNumbers => "core-numbers",
            Self::PublishedCoreNumbers => "published-core-numbers",
            Self::DensestSubgraph => "densest-subgraph",
            Self::Triangles => "triangles",
        }
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// There is no algorithm of this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no algorithm \"{}\"", .0.escape_debug())]
pub struct UnknownAlgorithm(String);

impl FromStr for Algorithm {
    type Err = UnknownAlgorithm;

    fn from_str(name: &str) -> Result<Self, UnknownAlgorithm> {
        Self::ALL
            .into_iter()
            .find(|algorithm| algorithm.name() == name)
            .ok_or_else(|| UnknownAlgorithm(name.to_owned()))
    }
}

/// A graph and its exact results, which are computed once for all simulations of an algorithm.
#[derive(Debug, Clone)]
pub struct Simulation {
    algorithm: Algorithm,
    graph: Partition,
    exact: Exact,
}

#[derive(Debug, Clone)]
enum Exact {
    Vertices(Vec<u64>),
    Number(f64),
}

impl Simulation {
    /// Prepares simulations of an algorithm. `graph` must have the whole graph.
    pub fn new(algorithm: Algorithm, graph: Partition) -> Self {
        let exact = match algorithm {
            Algorithm::Degrees => Exact::Vertices(graph.lists().map(|neighbours| neighbours.len() as u64).collect()),
            Algorithm::CoreNumbers | Algorithm::PublishedCoreNumbers => Exact::Vertices(exact::core_numbers(&graph)),
            Algorithm::DensestSubgraph => Exact::Number(exact::peeled_density(&graph)),
            Algorithm::Triangles => Exact::Number(exact::triangles(&graph) as f64),
        };
        Self { algorithm, graph, exact }
    }

    /// Runs the algorithm once, and measures the result.
    pub async fn run(&self, epsilon: Epsilon) -> Result<Vec<Measure>, AlgorithmError> {
        let (run, graph, ledger) = (&Local::alone("simulation"), &self.graph, &mut Ledger::in_memory(epsilon));
        Ok(match self.algorithm {
            Algorithm::Degrees => self.of_degrees(&degrees(run, graph, ledger, epsilon).await?),
            Algorithm::CoreNumbers => {
                self.of_vertices(&core_numbers(run, graph, ledger, epsilon, CORE_RELEASES).await?)
            }
            Algorithm::PublishedCoreNumbers => {
                self.of_vertices(&published_core_numbers(run, graph, ledger, epsilon).await?)
            }
            Algorithm::DensestSubgraph => self.of_dense_subgraph(&densest_subgraph(run, graph, ledger, epsilon).await?),
            Algorithm::Triangles => self.of_triangles(triangles(run, graph, ledger, epsilon).await?),
        })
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
        vec![
            Measure { name: "mean factor", value: mean(found.iter().zip(exact).map(factor).sum()) },
            Measure { name: "mean absolute error", value: mean(found.iter().zip(exact).map(error).sum()) },
            Measure { name: "rank correlation", value: correlation(&ranks(found), &ranks(exact)) },
        ]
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
}

fn relative_error(found: f64, exact: f64) -> f64 {
    (found - exact).abs() / exact.max(1.0)
}

/// The rank of each value; equal values share the mean of their ranks.
fn ranks(values: &[u64]) -> Vec<f64> {
    let mut order: Vec<_> = (0..values.len()).collect();
    order.sort_unstable_by_key(|&index| values[index]);
    let mut ranks = vec![0.0; values.len()];
    let mut before = 0;
    for equal in order.chunk_by(|&one, &next| values[one] == values[next]) {
        let rank = before as f64 + (equal.len() - 1) as f64 / 2.0;
        for &index in equal {
            ranks[index] = rank;
        }
        before += equal.len();
    }
    ranks
}

/// Pearson's correlation; of ranks, it is Spearman's. It is 0 if either list has one value only.
fn correlation(one: &[f64], other: &[f64]) -> f64 {
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len().max(1) as f64;
    let (one_mean, other_mean) = (mean(one), mean(other));
    let (mut product, mut one_square, mut other_square) = (0.0, 0.0, 0.0);
    for (one, other) in one.iter().zip(other) {
        let (one, other) = (one - one_mean, other - other_mean);
        product += one * other;
        one_square += one * one;
        other_square += other * other;
    }
    if one_square * other_square > 0.0 { product / (one_square * other_square).sqrt() } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_and_their_correlation_are_those_of_the_textbook() {
        assert_eq!(ranks(&[10, 20, 10, 5]), [1.5, 3.0, 1.5, 0.0]);
        let correlation = |one: &[u64], other: &[u64]| correlation(&ranks(one), &ranks(other));
        assert!((correlation(&[1, 2, 3, 9], &[2, 4, 6, 7]) - 1.0).abs() < 1e-12);
        assert!((correlation(&[1, 2, 3], &[3, 2, 1]) + 1.0).abs() < 1e-12);
        assert!(correlation(&[1, 1], &[1, 2]).abs() < 1e-12);
    }

    #[test]
    fn algorithms_are_found_by_their_names() {
        assert!(Algorithm::ALL.iter().all(|algorithm| algorithm.name().parse() == Ok(*algorithm)));
        assert!("k-core".parse::<Algorithm>().is_err());
    }
}
