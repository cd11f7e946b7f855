//! Elects a new leader at once if the old one's process is gone: its machine then refuses connections.
//!
//! This only shortens a timer. The election begins with a pre-vote, which members that still hear the leader ignore,
//! and no read relies on a leader's lease. A machine that falls silent is still noticed by the election timeout.

use std::time::{Duration, Instant};

use raft::{INVALID_ID, StateRole};

use super::RaftThread;
use crate::ids::MemberId;

/// Voters campaign in the order of their ids, this many in a tick, so that they do not split the vote.
const TURNS_PER_TICK: u32 = 4;

/// The campaigns that this member has planned.
#[derive(Clone, Copy)]
pub(super) struct EarlyElection {
    /// The term of the leader that is gone, or of the latest election since.
    term: u64,
    pub(super) next_turn: Instant,
    /// The time in which all voters have a turn. A pre-vote may come before the others have noticed, so it is repeated.
    period: Duration,
    /// From then on, the election timeout takes over.
    end: Instant,
}

impl RaftThread {
    /// Handles a member that accepts no connections.
    pub(super) fn member_is_gone(&mut self, member: MemberId) {
        let raft = &self.node.raft;
        if raft.state != StateRole::Follower || raft.leader_id != member.0 {
            return;
        }
        tracing::info!(leader = %member, "the leader accepts no connections; electing another one");
        let term = raft.term;
        // A member without a leader may vote.
        self.step_down();
        let mut voters: Vec<_> = self.conf_state.voters.iter().copied().filter(|voter| *voter != member.0).collect();
        voters.sort_unstable();
        let Some(position) = voters.iter().position(|voter| *voter == self.shared.member.0) else { return };
        let (turn, now) = (self.settings.tick / TURNS_PER_TICK, Instant::now());
        self.replica.early_election = Some(EarlyElection {
            term,
            next_turn: now + turn * position as u32,
            period: turn * voters.len() as u32,
            end: now + self.settings.election_timeout(),
        });
    }

    /// Begins a pre-vote if it is this member's turn and there is still no leader.
    pub(super) fn campaign_early(&mut self) -> Result<(), raft::Error> {
        let now = Instant::now();
        let Some(election) = self.replica.early_election.take_if(|election| election.next_turn <= now) else {
            return Ok(());
        };
        let raft = &self.node.raft;
        if raft.leader_id != INVALID_ID || now >= election.end || !raft.promotable() || self.is_fenced() {
            return Ok(());
        }
        // An election that has begun gets time to finish, twice as much as the one before. It may split the vote.
        let has_begun = raft.term != election.term;
        let period = if has_begun { 2 * election.period } else { election.period };
        let next_turn = now + period;
        self.replica.early_election = Some(EarlyElection { term: raft.term, next_turn, period, ..election });
        if has_begun { Ok(()) } else { self.node.campaign() }
    }
}
