//! Deleted and expired rounds, whose names stay blocked for `tombstone_ms`, and the limit on their number.
//!
//! Once such a round is shredded, it moves to the [`Tombstones`](super::Tombstones). Only a record that an early release wrote
//! in another form stays among the whole rounds.

use std::borrow::Cow;

use super::{Phase, Round, RoundRecord, State, tombstone::Tombstone};
use crate::ids::{ClusterTime, LogIndex, RoundId, RoundUid, RunUid};

/// A cluster admits one ended round for this many bytes of its memory budget, which makes 501,079 in a default pod.
///
/// Ended rounds use the memory outside the budget, which is 3/7 of it by default, or 1,285 bytes for each of them. A round needs
/// about that much in the worst case: while a member that has missed all of them writes their records in one batch.
const BUDGET_BYTES_PER_ENDED_ROUND: u64 = 3_000;

/// A start waits for a round to end, or for a name to be freed, if that is expected within this time.
pub const SOON_MS: u64 = 10_000;

/// A round that has just ended is looked for among this many, those that have changed last.
const RECENT_CHANGES: usize = 2_048;

impl State {
    /// A round in any phase, including [`Phase::Ended`]. Calls from users need [`State::live_round`].
    pub fn round(&self, uid: RoundUid) -> Option<Cow<'_, Round>> {
        self.rounds.get(&uid).map(Cow::Borrowed).or_else(|| Some(Cow::Owned(self.tombstones.get(uid)?.to_round())))
    }

    /// Whether [`State::round`] would find the round.
    pub fn has_round(&self, uid: RoundUid) -> bool {
        self.rounds.contains_key(&uid) || self.tombstones.get(uid).is_some()
    }

    /// The uids of all stored rounds, including ended ones, in an order that differs between members.
    pub fn round_uids(&self) -> impl Iterator<Item = RoundUid> {
        self.rounds.keys().copied().chain(self.tombstones.iter().map(|tombstone| tombstone.uid))
    }

    /// The deleted or expired round whose name has not been freed yet.
    pub fn tombstone(&self, id: &RoundId) -> Option<Cow<'_, Round>> {
        let uid = self.lookup.by_id(id).or_else(|| Some(self.tombstones.by_id(id)?.uid))?;
        self.round(uid).filter(|round| round.is_ended())
    }

    /// Whether an entry with the time `now` would find this name blocked by an ended round.
    pub(super) fn is_retired(&self, id: &RoundId, now: ClusterTime) -> bool {
        let is_blocking = |round: &Round| round.retired_until(&self.cluster.limits).is_none_or(|until| now < until);
        self.tombstone(id).is_some_and(|round| !round.is_shredded() || is_blocking(&round))
    }

    /// The number of ended rounds and runs whose names have not been freed yet.
    pub fn ended_round_count(&self) -> usize {
        self.rounds.len() + self.tombstones.len() - self.live_round_count() + self.runs.ended_count()
    }

    /// The number of ended rounds at which a leader refuses new ones; `None` until every voter has registered. Applying an entry
    /// must not depend on it, since it is not part of any cluster version.
    pub fn ended_round_limit(&self) -> Option<u64> {
        Some((self.memory_budget_bytes()? / BUDGET_BYTES_PER_ENDED_ROUND).max(1))
    }

    /// Whether one of the selected rounds expires soon, or has just ended, which suggests that workers delete rounds as they go.
    pub fn are_rounds_ending(&self, now: ClusterTime, is_selected: impl Fn(&RoundId) -> bool) -> bool {
        let expiring = self.lookup.retained().take_while(|(until, _)| *until <= now.after(SOON_MS));
        let has_just_ended =
            |round: &Cow<'_, Round>| matches!(round.phase(), Phase::Ended { at, .. } if now < at.after(SOON_MS));
        let ended = self.rounds_changed_after(LogIndex(0)).rev().take(RECENT_CHANGES).filter(has_just_ended);
        expiring.filter_map(|(_, uid)| self.round(uid)).chain(ended).any(|round| is_selected(round.id()))
    }

    /// When the next name of an ended round or run may be reused.
    pub fn next_reuse(&self) -> Option<ClusterTime> {
        let of_tombstone = self.tombstones.next_removal(&self.cluster.limits).map(|(until, _)| until);
        let of_round = self.lookup.next_retired().map(|(until, _)| until);
        [of_tombstone, of_round, self.next_reuse_of_run()].into_iter().flatten().min()
    }

    fn next_reuse_of_run(&self) -> Option<ClusterTime> {
        Some(self.runs.first_end()?.after(self.cluster.limits.tombstone_ms))
    }

    /// Removes an ended run whose name may be reused by now, and returns its uid.
    pub(super) fn remove_reusable_run(&mut self) -> Option<RunUid> {
        self.next_reuse_of_run().filter(|until| *until <= self.clock())?;
        self.runs.remove_first_ended()
    }

    /// Removes an ended round whose name may be reused by now, and returns its uid.
    pub(super) fn remove_reusable(&mut self) -> Option<RoundUid> {
        if let Some((until, cause)) = self.tombstones.next_removal(&self.cluster.limits)
            && until <= self.clock()
        {
            return self.tombstones.remove_first(cause);
        }
        let (_, uid) = self.lookup.next_retired().filter(|(until, _)| *until <= self.clock())?;
        self.lookup.forget(&self.rounds.remove(&uid)?);
        Some(uid)
    }

    /// Keeps only the tombstone of a round that has just changed, if that is all that is left of it.
    pub(super) fn shrink(&mut self, uid: RoundUid) {
        if self.rounds.get(&uid).is_some_and(|round| self.tombstones.put(&round.record))
            && let Some(round) = self.rounds.remove(&uid)
        {
            self.lookup.keep_only_revision(&round);
        }
    }

    /// The rounds that are not kept as tombstones.
    pub fn whole_rounds(&self) -> impl Iterator<Item = &Round> {
        self.rounds.values()
    }

    /// The records of the tombstones that an `earlier` state lacks, or has in another version.
    pub fn tombstones_since(&self, earlier: &Self) -> impl Iterator<Item = RoundRecord> {
        let is_new = |tombstone: &&Tombstone| earlier.tombstones.get(tombstone.uid) != Some(tombstone);
        self.tombstones.iter().filter(is_new).map(Tombstone::to_record)
    }
}
