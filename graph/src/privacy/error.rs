//! Why a ledger cannot be used, or refuses a release.

use std::{io, path::PathBuf};

use super::Epsilon;

/// Why a ledger cannot be used, or refuses a release.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LedgerError {
    /// A run or a release costs more than is left.
    #[error("{name} would cost epsilon {epsilon}, but only {left} of the ledger's budget of {budget} is left")]
    Overspent {
        /// The name of the run or of its round.
        name: String,
        /// What the release would cost.
        epsilon: Epsilon,
        /// What is left.
        left: Epsilon,
        /// The budget.
        budget: Epsilon,
    },
    /// The ledger has a release of this name that was declared differently.
    #[error(
        "the ledger has the release {run}/{round} with other arguments; repeat those, or choose another name for the run"
    )]
    Differs {
        /// The name of the run.
        run: String,
        /// The name of the round.
        round: String,
    },
    /// The partition is not the one that the run's earlier releases came from.
    #[error(
        "the part has changed since the run {0} published from it; restore the partition file, or choose another name \
         for the run"
    )]
    PartChanged(String),
    /// A release is not in the plan of its computation.
    #[error("the release {0} is not in the plan")]
    NotPlanned(String),
    /// A release that costs nothing is not private.
    #[error("epsilon is too small for this number of releases")]
    NoEpsilon,
    /// A sensitivity is missing, 0 or too large for the noise.
    #[error("each value needs a sensitivity between 1 and 2^40")]
    Sensitivity,
    /// The ledger is there already.
    #[error("{} already exists; a ledger is never overwritten", .0.display())]
    Exists(PathBuf),
    /// The ledger that was opened is no longer at its path.
    #[error("{} was deleted or replaced after it was opened; open the partition again", .0.display())]
    Replaced(PathBuf),
    /// Another process has opened it.
    #[error("{} is in use by another process", .0.display())]
    InUse(PathBuf),
    /// The ledger cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    Unusable {
        /// The ledger, or a file in it.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The ledger has a line that it did not write.
    #[error("{} is damaged at line {line}", .path.display())]
    Damaged {
        /// The ledger, or a file in it.
        path: PathBuf,
        /// The line.
        line: usize,
    },
    /// The operating system provided no random bytes.
    #[error("the operating system provided no random bytes: {0}")]
    Randomness(#[from] getrandom::Error),
}
