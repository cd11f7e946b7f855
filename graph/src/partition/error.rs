//! Why there is no partition.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::{EdgeListError, LedgerError};

/// Why there is no partition.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PartitionError {
    /// The file cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The file is neither a partition nor an edge list.
    #[error("{}: {source}", .path.display())]
    NotAGraph {
        /// The file.
        path: PathBuf,
        /// Why.
        source: EdgeListError,
    },
    /// A line of a partition's file is invalid.
    #[error("{}, line {line}: {problem}", .path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line.
        line: usize,
        /// What is wrong.
        problem: &'static str,
    },
    /// A list has a vertex that is not among all vertices, or is there twice.
    #[error("{0}")]
    Inconsistent(&'static str),
    /// A vertex is missing from the declared ones. The message has its name, so show it only to the owner of the edges.
    #[error("the vertex \"{}\" is not among the declared vertices", .0.escape_debug())]
    Undeclared(String),
    /// A worker's name cannot be the name of its file.
    #[error("\"{}\" cannot be the name of a worker's file", .0.escape_debug())]
    WorkerName(String),
    /// A partition's file is there already.
    #[error("{} already exists; parts and ledgers are never overwritten, so choose another place", .0.display())]
    Exists(PathBuf),
    /// A partition's ledger cannot be made.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

pub(super) fn unusable(path: &Path) -> impl Fn(io::Error) -> PartitionError {
    move |source| PartitionError::Unusable { path: path.to_owned(), source }
}
