//! Rounds without a bound start small, and grow once.
//!
//! Such a round is admitted only if its whole reservation would fit, but takes just the memory of a small one. A chunk that exceeds
//! this is rejected, and the leader then proposes [`Command::Grow`](super::Command::Grow), which is admitted like a start.
//!
//! # Invariants
//! - Whatever a round has staged or published fits its present reservation, so an accepted publication never lacks memory.
//! - A round never grows for a chunk that its whole reservation could not hold.

use super::{
    Limits, OnDeadline, Phase, Rejection, Round, RoundSpec, State,
    admission::{Content, memory_for, reservation},
    layout::SMALL_CAPACITY,
};

/// The bytes of pairs that a small round holds, including bookkeeping. With the default options, it then reserves 14 MiB.
const SMALL_BYTES: u64 = 4 << 20;

impl RoundSpec {
    /// A round that is sealed at its deadline does not start small, or a worker who waits for memory could be left out.
    pub fn starts_small(&self) -> bool {
        self.choices.is_some() && self.max_pairs.is_none() && self.on_deadline == OnDeadline::Fail && !self.hashed
    }
}

impl Round {
    /// Whether it is open, and has yet to take its whole reservation.
    pub fn may_grow(&self) -> bool {
        self.record.is_small && matches!(self.phase(), Phase::Open)
    }

    /// The content for which it reserves memory until it is Ready.
    pub(super) fn reserved_content(&self, limits: &Limits) -> Content {
        let whole = Content::whole(self.spec(), limits);
        if self.record.is_small {
            Content { pairs: whole.pairs.min(SMALL_CAPACITY), bytes: whole.bytes.min(SMALL_BYTES), ..whole }
        } else {
            whole
        }
    }

    /// Rejects content whose values are so long that its table exceeds the whole reservation. Its other limits are checked already.
    pub(super) fn check_table(&self, content: Content, limits: &Limits) -> Result<(), Rejection> {
        if self.has_room_for_table(content, || reservation(self.spec(), limits).unwrap_or(0), limits) {
            return Ok(());
        }
        Err(Rejection::TableTooLarge { id: self.id().clone() })
    }

    /// Rejects content that a small round cannot hold.
    pub(super) fn check_growth(&self, content: Content, limits: &Limits) -> Result<(), Rejection> {
        let small = self.reserved_content(limits);
        let fits = || {
            content.pairs <= small.pairs
                && content.bytes <= small.bytes
                && self.has_room_for_table(content, || self.reserved, limits)
        };
        if !self.record.is_small || fits() { Ok(()) } else { Err(Rejection::MustGrow { id: self.id().clone() }) }
    }

    /// Reservations are for values of the spec's length, so only longer ones need a plan.
    fn has_room_for_table(&self, content: Content, room: impl FnOnce() -> u64, limits: &Limits) -> bool {
        content.longest_value <= self.spec().values.max_bytes()
            || memory_for(content, self.spec(), limits).is_ok_and(|bytes| bytes <= room())
    }
}

impl State {
    /// The memory that an unfinished round has yet to take of its whole reservation.
    pub fn growth_bytes(&self, round: &Round) -> u64 {
        if !round.record.is_small {
            return 0;
        }
        reservation(round.spec(), self.limits_of(round)).unwrap_or(u64::MAX).saturating_sub(round.reserved)
    }
}
