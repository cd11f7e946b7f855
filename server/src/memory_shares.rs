//! How a node divides its memory budget. That is each node's own affair, and changes nothing that is replicated.

use crate::state::RECORD_BYTES;

/// Key indexes get an eighth of the budget, up to this. It holds six rounds of a million keys.
const MAX_INDEX_BYTES: u64 = 256 << 20;

/// Small jobs get another eighth, up to this. A round of 16,384 pairs needs less than half of it.
const MAX_SMALL_JOBS_BYTES: u64 = 32 << 20;

/// The parts of a node's memory budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryShares {
    pub budget_bytes: u64,
}

impl MemoryShares {
    /// For the key indexes of open rounds.
    pub(crate) fn index_bytes(self) -> u64 {
        (self.budget_bytes / 8).min(MAX_INDEX_BYTES)
    }

    /// For encoding, loading and fetching small rounds, which therefore never wait for a large one.
    pub(crate) fn small_jobs_bytes(self) -> u64 {
        (self.budget_bytes / 8).min(MAX_SMALL_JOBS_BYTES)
    }

    /// Whether a job that needs this much memory counts as small.
    pub(crate) fn is_small(self, bytes: u64) -> bool {
        bytes <= self.small_jobs_bytes() / 2
    }

    /// For the lists in service and a job that runs alone, beside the records of this many rounds.
    pub(crate) fn alone_bytes(self, rounds: usize) -> u64 {
        self.budget_bytes.saturating_sub(rounds as u64 * RECORD_BYTES)
    }

    /// Likewise, for jobs that run side by side and for cached tables.
    pub(crate) fn pool_bytes(self, rounds: usize) -> u64 {
        self.alone_bytes(rounds).saturating_sub(self.index_bytes() + self.small_jobs_bytes())
    }
}
