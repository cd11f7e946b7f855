//! Why there is no partition.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::{EdgeListError, Epsilon, LedgerError, Partition};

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
    /// Edges have ends that are missing from the declared vertices. Show the message only to the owner of the edges.
    #[error(
        "{count} of the contacts {} not among the declared vertices, such as \"{}\"; declare them, or leave their edges \
         out with --skip-undeclared (skip_undeclared=True in Python)",
        if *.count == 1 { "is" } else { "are" },
        .vertex.escape_debug()
    )]
    UndeclaredContacts {
        /// The name of the first.
        vertex: String,
        /// How many there are.
        count: usize,
    },
    /// The vertices were taken from the edges.
    #[error(
        "the vertices were taken from the edges, so every result would show who has an edge, at any epsilon; list them \
         from a public source with --vertices (vertices= in Python)"
    )]
    NotDeclared,
    /// The edges may be misread or incomplete, for these reasons. Show the message only to the owner of the edges.
    #[error(
        "{}. Nothing was written, since a spent budget does not come back; if the edges are right as they were read, pass \
         --accept-doubts (accept_doubts=True in Python)",
        .0.join(". Also, ")
    )]
    Doubted(Vec<String>),
    /// A new ledger would be a second budget for edges that have one in the same directory.
    #[error(
        "{} is the ledger of {subject}, and a new ledger would allow the same edges to be spent again; update the earlier \
         partition with --replace (replace=True in Python), or put another graph into another directory",
        .ledger.display()
    )]
    SecondLedger {
        /// The ledger that is there.
        ledger: PathBuf,
        /// What it belongs to.
        subject: &'static str,
    },
    /// A worker's name cannot be the name of its file.
    #[error("\"{}\" cannot be the name of a worker's file", .0.escape_debug())]
    WorkerName(String),
    /// A partition, a ledger or another file is there already.
    #[error("{} already exists{}", .0.display(), advice_about(.0))]
    Exists(PathBuf),
    /// A partition was to be replaced, but there is no ledger at this path, or none in this directory.
    #[error("there is no ledger to keep at {}; check the name, or move the ledger there", .0.display())]
    NoLedger(PathBuf),
    /// A partition was to be replaced, with another budget than its ledger has.
    #[error("{} has a budget of {budget}, which cannot be changed; leave out the budget", .path.display())]
    OtherBudget {
        /// The ledger.
        path: PathBuf,
        /// Its budget.
        budget: Epsilon,
    },
    /// A partition was to be replaced by that of another party.
    #[error(
        "{} has none of these vertices, so it is another party's partition; check its name and the worker",
        .0.display()
    )]
    OtherParty(PathBuf),
    /// A partition's ledger cannot be made.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

/// A partition in another place would have a new ledger, so that is advised only where some other file is in the way.
fn advice_about(path: &Path) -> &'static str {
    if Partition::is_part_file(path) || path.is_dir() && path.extension().is_some_and(|extension| extension == "ledger")
    {
        "; add --replace (replace=True in Python) to write the new edges and vertices, and keep the budget and what \
         was spent"
    } else {
        ", and is not a partition; remove the file, or choose another name"
    }
}

pub(super) fn unusable(path: &Path) -> impl Fn(io::Error) -> PartitionError {
    move |source| PartitionError::Unusable { path: path.to_owned(), source }
}
