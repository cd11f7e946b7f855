//! Algorithms that ship with the library.
//!
//! Each is a function of a run, a worker's partition and its ledger, and all workers call it with the same other
//! arguments. `epsilon` is what the whole call costs. Several algorithms can share a run, each of them once.
//!
//! Why each call is private: every value that a worker publishes is a function of its own lists and of what was
//! published before, and the ledger adds noise for the most by which one edge changes that function. The functions and
//! their sensitivities are proven where they are defined. The order in which values are read, and the number of rounds,
//! depend on nothing private.

mod ceiling;
mod cores;
mod degrees;
mod denoise;
mod densest;
mod group_edges;
mod histogram;
mod katz;
pub(crate) mod order;
#[cfg(test)]
pub(crate) mod sensitivity_tests;
pub(crate) mod triangles;

pub use cores::{
    CORE_RELEASES, capped_vertices, core_numbers, core_numbers_with, low_out_degree_order, published_core_numbers,
};
pub use degrees::{Bin, Degrees, degrees};
pub use densest::{DenseSubgraph, densest_subgraph};
pub(crate) use group_edges::count_ends;
pub use group_edges::{GroupEdges, edges_between_groups};
pub(crate) use histogram::count_degrees;
pub use histogram::{Histogram, degree_histogram};
pub use katz::{KATZ_RELEASES, Katz, katz_centrality};
pub use triangles::{Clustering, clustering_coefficient, count_triangles, triangles};

pub use crate::computation::AlgorithmError;

/// A number that was estimated from values with noise.
#[derive(Debug, Clone, Copy, PartialEq)]
#[non_exhaustive]
pub struct Estimate {
    /// The estimate.
    pub value: f64,
    /// The standard deviation of its noise, as far as that follows from public numbers. It does not cover any bias.
    pub standard_error: f64,
}
