//! Algorithms that ship with the library.
//!
//! Each is a function of a run, a worker's partition and its ledger, and all workers call it with the same other
//! arguments. `epsilon` is what the whole call costs.
//!
//! Why each call is private: every value that a vertex publishes is a function of its own list and of what was published
//! before, and the ledger adds noise for the most by which one edge changes that function. The functions and their
//! sensitivities are proven where they are defined. The order in which values are read, and the number of rounds, depend on
//! nothing private.

mod cores;
mod degrees;
mod denoise;
mod densest;
mod order;
#[cfg(test)]
mod sensitivity_tests;
mod triangles;

pub use cores::{core_numbers, low_out_degree_order, published_core_numbers};
pub use degrees::{Bin, Degrees, degrees};
pub use densest::{DenseSubgraph, densest_subgraph};
pub use triangles::triangles;

use crate::{ExchangeError, LedgerError};

/// Why an algorithm did not finish.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AlgorithmError {
    /// The ledger refused a release, usually because too little is left of its budget.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// Values could not be exchanged.
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
    /// The graph is too large for this algorithm.
    #[error("the graph has {vertices} vertices, but counting triangles is limited to {most}")]
    TooLarge {
        /// The number of vertices.
        vertices: usize,
        /// The greatest number that the algorithm takes.
        most: usize,
    },
}
