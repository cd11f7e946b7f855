//! The module `silhouette_client._native`: the Rust client and graph libraries for Python.
//!
//! Every call returns a `concurrent.futures.Future` at once and runs on threads of this module, so Python's other
//! threads keep running. What users see, with documentation and types, is Python code in `python/src`; it waits for
//! these futures, or awaits them.

// A test program would have to be linked with Python, which a machine that only compiles Rust may not have.
#![cfg(not(test))]

mod calls;
mod client;
mod errors;
mod graph;
mod lists;
mod rounds;
mod series;
mod steps;
mod values;

/// The module's contents.
#[pyo3::pymodule]
mod _native {
    #[pymodule_export]
    use crate::{
        calls::Progress,
        client::{Client, encode_publication},
        graph::{
            AgreedPlan, EdgeList, Groups, Ledger, Partition, Private, Run, VertexList, cost_warning, find_shape,
            is_plot, plot, simulate, spreads,
        },
        lists::{Draft, Entries, SigningKey},
        series::{Baseline, Series, check_signer},
        steps::{Session, finish_run},
    };

    #[pymodule_export]
    const CHECKED_ROWS: usize = silhouette_graph::Shape::CHECKED_ROWS;

    #[pymodule_export]
    const LINE_END_WARNING: &str = crate::lists::LINE_END_WARNING;

    #[pymodule_export]
    const VERSION: &str = env!("CARGO_PKG_VERSION");
}
