//! The line in which rounds wait at the leader for room to start or to grow.
//!
//! If each refused worker came back on its own, a round would hold its place until its last worker had returned. So all calls for a
//! round share one ticket, wait here, and go on together. Each share has a line of its own, in which growth goes ahead of starts.
//!
//! A call waits for a few seconds at most, since clients abandon a slow attempt. Its ticket outlasts the pause before the next one.
//! Only the first round in line holds up others during that pause, or they would take the room that it has been waiting for.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::{
    select,
    sync::watch,
    time::{Instant, sleep_until},
};

use crate::{
    config::LimitsSection,
    consensus::Consensus,
    ids::RoundId,
    state::{Round, State},
};

/// How long a call waits. Clients abandon an attempt after five seconds.
const WAIT: Duration = Duration::from_secs(3);

/// How long a ticket is kept without a call. Clients return within a second.
const TICKET_LIFE: Duration = Duration::from_secs(2);

/// The most tickets. Each decision visits all of them, and further rounds still start whenever there is room.
const MAX_TICKETS: usize = 1_024;

/// What a round waits for. The lesser goes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    Growth,
    Start,
}

/// A round that needs room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Claim {
    pub(super) need: Need,
    pub(super) id: RoundId,
    /// The share that it counts towards.
    pub(super) share: String,
}

struct Ticket {
    claim: Claim,
    /// The calls that hold it.
    calls: usize,
    /// When the last of them has left.
    left_at: Instant,
    /// Whether a call's time ran out while it was first in line.
    keeps_turn: bool,
}

pub(super) struct Line {
    /// In the order of their turns.
    tickets: Mutex<Vec<Ticket>>,
    /// Signals that a call has left.
    moved: watch::Sender<()>,
    /// Waiting calls count towards the node's limits, and must leave most of those to the publications that make room.
    max_calls: usize,
}

impl Line {
    pub(super) fn new(limits: &LimitsSection) -> Self {
        let least = limits.calls.min(limits.calls_per_connection).min(limits.publications);
        Self { tickets: Mutex::default(), moved: watch::Sender::new(()), max_calls: least.get() as usize / 2 }
    }

    /// Whether no round of the same share waits ahead of this claim.
    pub(super) fn is_turn_of(&self, claim: &Claim) -> bool {
        let tickets = self.tickets.lock();
        let mut ahead = tickets.iter().take_while(|ticket| ticket.claim != *claim && ticket.claim.need <= claim.need);
        !ahead.any(|ticket| ticket.holds_up_others() && ticket.claim.share == claim.share)
    }

    /// Lets others go ahead at once, since a claim has been met or refused for good.
    pub(super) fn give_up_turn(&self, claim: impl FnOnce() -> Option<Claim>) {
        let is_kept = self.tickets.lock().iter().any(|ticket| ticket.keeps_turn);
        if is_kept && let Some(claim) = claim() {
            self.keep_turn(&claim, false);
            self.moved.send_replace(());
        }
    }

    fn keep_turn(&self, claim: &Claim, keeps_turn: bool) {
        if let Some(ticket) = self.tickets.lock().iter_mut().find(|ticket| ticket.claim == *claim) {
            ticket.keeps_turn = keeps_turn;
        }
    }

    pub(super) fn is_waiting_to_grow(&self, round: &Round) -> bool {
        let is_own = |ticket: &Ticket| ticket.claim.need == Need::Growth && ticket.claim.id == *round.id();
        round.may_grow() && self.tickets.lock().iter().any(|ticket| is_own(ticket) && ticket.is_valid())
    }

    /// Gives a claim its ticket, unless it has one. Returns `None` if the call may not wait, because too many others do.
    pub(super) fn enter(&self, claim: &Claim) -> Option<Place<'_>> {
        let mut tickets = self.tickets.lock();
        tickets.retain(Ticket::is_valid);
        let waiting: usize = tickets.iter().map(|ticket| ticket.calls).sum();
        let position = match tickets.iter().position(|ticket| ticket.claim == *claim) {
            Some(position) => position,
            None if tickets.len() >= MAX_TICKETS => return None,
            None => {
                let position = tickets.partition_point(|ticket| ticket.claim.need <= claim.need);
                tickets.insert(
                    position,
                    Ticket { claim: claim.clone(), calls: 0, left_at: Instant::now(), keeps_turn: false },
                );
                position
            }
        };
        // Half of the places are kept for the further workers of waiting rounds, and for rounds that return to an earlier turn.
        let is_known = tickets[position..].iter().any(|ticket| ticket.calls > 0);
        let ticket = &mut tickets[position];
        ticket.left_at = Instant::now();
        if waiting >= if is_known { self.max_calls } else { self.max_calls / 2 } {
            return None;
        }
        ticket.calls += 1;
        Some(Place { line: self, claim: claim.clone(), until: Instant::now() + WAIT })
    }
}

impl Ticket {
    fn is_valid(&self) -> bool {
        self.calls > 0 || self.left_at.elapsed() < TICKET_LIFE
    }

    fn holds_up_others(&self) -> bool {
        self.calls > 0 || (self.keeps_turn && self.is_valid())
    }
}

/// A call's hold on its round's ticket.
pub(super) struct Place<'a> {
    line: &'a Line,
    claim: Claim,
    until: Instant,
}

impl Place<'_> {
    /// Waits until it is worth deciding again, and returns false if the call's time is up first. That is when the claim `is_over`,
    /// or when it is the claim's turn, and its last refusal was for the line or for `reserved_bytes` that have changed since.
    pub(super) async fn wait(
        &self,
        consensus: &Consensus,
        reserved_bytes: Option<u64>,
        is_over: impl Fn(&State) -> bool,
    ) -> bool {
        let (mut applied, mut moved) = (consensus.applied(), self.line.moved.subscribe());
        while Instant::now() < self.until {
            let is_due = {
                let state = consensus.state();
                is_over(&state) || (reserved_bytes != Some(state.reserved_bytes()) && self.line.is_turn_of(&self.claim))
            };
            if is_due {
                return true;
            }
            select! {
                Ok(()) = applied.changed() => {}
                Ok(()) = moved.changed() => {}
                // Nothing signals that a ticket ahead has expired.
                () = sleep_until(self.until.min(Instant::now() + TICKET_LIFE / 4)) => {}
            }
        }
        self.line.keep_turn(&self.claim, self.line.is_turn_of(&self.claim));
        false
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        if let Some(ticket) = self.line.tickets.lock().iter_mut().find(|ticket| ticket.claim == self.claim) {
            (ticket.calls, ticket.left_at) = (ticket.calls - 1, Instant::now());
        }
        self.line.moved.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use tokio::time::advance;

    use super::*;

    fn line(calls: u32) -> Line {
        Line::new(&LimitsSection { calls: NonZeroU32::new(calls).unwrap(), ..LimitsSection::default() })
    }

    fn start(id: &str) -> Claim {
        Claim { need: Need::Start, id: id.parse().unwrap(), share: String::new() }
    }

    #[tokio::test]
    async fn rounds_take_turns_within_their_share_and_growth_goes_first() {
        let (line, growth) = (line(100), Claim { need: Need::Growth, ..start("c") });
        let of_team = Claim { share: "team/*".to_owned(), ..start("team/a") };
        let turns = || {
            [start("a"), start("b"), start("new"), growth.clone(), of_team.clone()].map(|claim| line.is_turn_of(&claim))
        };
        let (first, _second) = (line.enter(&start("a")), line.enter(&start("b")));
        assert_eq!(turns(), [true, false, false, true, true]);
        let growing = line.enter(&growth);
        assert_eq!(turns(), [false, false, false, true, true]);
        drop((growing, first));
        assert_eq!(turns(), [true, true, false, true, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_round_keeps_its_turn_only_if_it_returns_soon() {
        for (absence, keeps_turn) in [(TICKET_LIFE / 2, true), (TICKET_LIFE, false)] {
            let line = line(100);
            let (first, _second) = (line.enter(&start("a")), line.enter(&start("b")));
            drop(first);
            advance(absence).await;
            let _returned = line.enter(&start("a"));
            assert_eq!((line.is_turn_of(&start("a")), line.is_turn_of(&start("b"))), (keeps_turn, !keeps_turn));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_in_line_holds_up_others_between_its_calls_until_it_is_served_or_stays_away() {
        for is_served in [true, false] {
            let line = line(100);
            drop(line.enter(&start("large")));
            line.keep_turn(&start("large"), true);
            assert!(!line.is_turn_of(&start("small")));
            if is_served {
                line.give_up_turn(|| Some(start("large")));
            } else {
                advance(TICKET_LIFE).await;
            }
            assert!(line.is_turn_of(&start("small")));
        }
    }

    #[tokio::test]
    async fn waiting_calls_leave_half_of_the_limit_free_even_if_they_are_for_one_round() {
        let line = line(8);
        let places = ["a", "b", "c", "a", "a", "a"].map(|id| line.enter(&start(id)));
        assert_eq!(places.each_ref().map(Option::is_some), [true, true, false, true, true, false]);
    }
}
