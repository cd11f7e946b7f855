//! Open and Sealed rounds, which hold places and memory: whether they are about to give them back, or were abandoned.
//!
//! Members may differ in these answers, so they are for calls and metrics, and never for applying an entry.

use super::{Phase, Round, State};
use crate::ids::ClusterTime;

/// How long after its start a round without publications is still expected to get them.
const YOUNG_MS: u64 = 10_000;
/// How long after a publication further ones are expected. Workers that compute between their calls arrive less evenly.
const ACTIVE_MS: u64 = 60_000;

/// Open rounds that have stopped moving, and leave no room for another like them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Blockage {
    pub rounds: u32,
    /// Whether they hold all places, so that even the smallest round is refused. Otherwise they hold most of the memory.
    pub holds_all_places: bool,
}

impl Round {
    /// Whether this Open or Sealed round is likely to be Ready soon.
    pub fn is_moving(&self, now: ClusterTime) -> bool {
        matches!(self.phase(), Phase::Sealed(_))
            || now < self.record.started_at.after(YOUNG_MS)
            || self.published_at.is_some_and(|at| now < at.after(ACTIVE_MS))
    }
}

impl State {
    /// The rounds that are Open or Sealed.
    pub fn unfinished_rounds(&self) -> impl Iterator<Item = &Round> {
        self.unshredded_rounds().filter(|round| matches!(round.phase(), Phase::Open | Phase::Sealed(_)))
    }

    /// The abandoned rounds that block new ones, if there are any. Only a leader knows the time.
    pub fn blockage(&self, now: ClusterTime) -> Option<Blockage> {
        let rounds: Vec<_> = self.unfinished_rounds().collect();
        if rounds.iter().any(|round| round.is_moving(now)) {
            return None;
        }
        // A round that starts small is admitted only if it could grow.
        let smallest =
            rounds.iter().map(|round| round.reserved_bytes().saturating_add(self.growth_bytes(round))).min()?;
        let holds_all_places = rounds.len() >= self.limits().max_open_rounds as usize;
        let is_full = holds_all_places || self.memory_budget_bytes()?.saturating_sub(self.reserved_bytes()) < smallest;
        is_full.then_some(Blockage { rounds: rounds.len() as u32, holds_all_places })
    }
}
