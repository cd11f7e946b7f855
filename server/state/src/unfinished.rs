//! Open and Sealed rounds, whose number is limited: whether they are about to finish, or were abandoned.
//!
//! Members may differ in these answers, so they are for calls and metrics, and never for applying an entry.

use super::{PhaseName, Round, State};
use crate::ids::ClusterTime;

/// How long after its start a round without publications is still expected to get them.
const YOUNG_MS: u64 = 10_000;
/// How long after a publication further ones are expected. Workers that compute between their calls arrive less evenly.
const ACTIVE_MS: u64 = 60_000;
/// How long a Sealed round may wait for its turn and be encoded. After that, the members probably lack the memory for it.
const ENCODING_MS: u64 = 600_000;

impl Round {
    /// Whether this Open or Sealed round is likely to be Ready soon.
    pub fn is_moving(&self, now: ClusterTime) -> bool {
        self.sealing().is_some_and(|sealing| now < sealing.sealed_at.after(ENCODING_MS))
            || now < self.record.started_at.after(YOUNG_MS)
            || self.published_at.is_some_and(|at| now < at.after(ACTIVE_MS))
    }
}

impl State {
    /// The rounds that are Open or Sealed.
    pub fn unfinished_rounds(&self) -> impl Iterator<Item = &Round> {
        self.closing_rounds().filter(|round| round.sealing().is_some()).chain(self.open_rounds())
    }

    pub(super) fn unfinished_round_count(&self) -> usize {
        self.count_rounds(PhaseName::Open) + self.count_rounds(PhaseName::Sealed)
    }

    /// The number of open rounds, if they have reached their limit and all seem abandoned; otherwise 0. Only a leader knows the time.
    pub fn blocking_rounds(&self, now: ClusterTime) -> usize {
        let count = self.unfinished_round_count();
        let is_full = count >= self.limits().max_open_rounds as usize;
        if is_full && !self.unfinished_rounds().any(|round| round.is_moving(now)) { count } else { 0 }
    }
}
