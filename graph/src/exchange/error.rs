//! Why workers did not agree, or did not exchange values. No message depends on edges.

use std::time::Duration;

use silhouette_text::printable;

use crate::LedgerError;

/// Why values were not exchanged. `Display` escapes the text that a node or another worker has chosen.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExchangeError {
    /// The cluster refused, or could not be reached.
    #[error(transparent)]
    Client(#[from] silhouette_client::Error),
    /// The ledger could not record an attempt to agree.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The vertices of the graph were taken from its edges.
    #[error(
        "the vertices of this graph were taken from its edges, so a run would publish who has an edge; declare them with \
         part or split and --vertices (Partition.create or split in Python), and add --replace to keep an existing ledger"
    )]
    VerticesNotDeclared,
    /// The ledger is in memory.
    #[error(
        "a run over a cluster needs a ledger on disk, or a restart would forget what was spent; see Partition::save \
         (Partition.create in Python)"
    )]
    NoLedger,
    /// The name of the run is not valid.
    #[error(
        "the name of a run has up to {0} letters, digits, '-', '_', '.' and '/', and begins with a letter or digit"
    )]
    RunName(usize),
    /// The name of a round in a plan is not valid.
    #[error(
        "{0:?} cannot be the name of a round; use letters, digits, '-', '_', '.' and '/', and leave agreement-1, \
         agreement-2 and so on to the run"
    )]
    RoundName(String),
    /// The name of the run has been used for another graph, or by other workers.
    #[error(
        "the name {0} has been used for another run, or that run has all its workers; choose a new name for the run"
    )]
    RunReused(String),
    /// A round that this worker needs in order to continue is gone, and its name cannot be used again yet.
    #[error(
        "the round {0} has expired or was deleted; once the run's rounds are gone and their names are free again, by \
         default a day later, all workers can start again with the same arguments, at no further cost"
    )]
    Expired(String),
    /// Another process has joined the run under this worker's name.
    #[error(
        "another worker has joined the run as {0}; each worker needs a name of its own. If that was this worker with another ledger, choose a new name for the run"
    )]
    WorkerNameTaken(String),
    /// This worker is not among those that were named.
    #[error("the worker {0} is not among the workers that were named for the run")]
    NotAWorker(String),
    /// The ledger has been charged for this run under another worker's name, or with another number of workers or plan.
    #[error(
        "this partition has joined the run {0} with another worker's name, number of workers or plan; repeat those"
    )]
    JoinedDifferently(String),
    /// Workers were started with different arguments, or with partitions of different graphs.
    #[error(
        "the workers do not agree on {subject}: this one has {own}, but {} has {}; nothing was charged",
        printable(.worker),
        printable(.other)
    )]
    Disagreement {
        /// What differs, such as `epsilon`.
        subject: &'static str,
        /// What this worker has.
        own: String,
        /// A worker that differs.
        worker: String,
        /// What it has.
        other: String,
    },
    /// Another worker has made its offer with a release that computes other results.
    #[error(
        "the worker {} has joined with a release of Silhouette that is too old; update it, and start all workers again \
         under a new name for the run; nothing was charged",
        printable(.0)
    )]
    WorkerTooOld(String),
    /// The workers do not know who has which vertex.
    #[error(
        "this needs an agreement of all workers, but the run was begun without one; update all workers, and \
         choose a new name for the run"
    )]
    NotAgreed,
    /// A round has no room for the values of all workers.
    #[error("the values of {0} do not fit into a round of 256 MiB; there are too many vertices, or groups and workers")]
    TooLarge(String),
    /// Another worker's ledger has too little left.
    #[error("the ledger of {} has too little of its budget left; nothing was charged", printable(.0))]
    CannotPay(String),
    /// Some vertices are in no worker's partition.
    #[error(
        "no worker has {count} of the vertices, such as {vertex}; every vertex needs a line in one partition, and \
         every partition needs a worker; nothing was charged"
    )]
    NoOwner {
        /// The name of the first.
        vertex: String,
        /// How many there are.
        count: usize,
    },
    /// A vertex is in the partitions of two workers.
    #[error(
        "the vertex {vertex} is in the partitions of both {}; nothing was charged",
        printable(&workers.join(" and "))
    )]
    TwoOwners {
        /// Its name.
        vertex: String,
        /// The workers.
        workers: [String; 2],
    },
    /// Some workers did not publish in time.
    #[error(
        "the deadline of {} has passed, and {round} is still waiting for {}; all workers can start again with \
         the same arguments, at no further cost",
        humantime::format_duration(*.after),
        printable(.missing)
    )]
    Deadline {
        /// The round, with the name of its run.
        round: String,
        /// The deadline.
        after: Duration,
        /// The workers that have not published, as far as their names are known.
        missing: String,
    },
    /// Workers have partitions of different graphs, or a vertex belongs to none or to two of them.
    #[error("round {0} does not have one value for each vertex; do all workers have partitions of the same graph?")]
    Incomplete(String),
    /// This worker has not published to the round that it wants to read.
    #[error("this worker has not published to round {0} yet")]
    NotPublished(String),
    /// The values are not those of this partition.
    #[error("the values of round {0} are not one for each vertex of this partition")]
    Misfit(String),
    /// The plan has another number of totals for this round, or none.
    #[error("the plan does not have this number of totals for round {0}")]
    NotTotals(String),
}
