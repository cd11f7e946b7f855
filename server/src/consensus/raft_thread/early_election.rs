//! Elects a new leader at once if the old one's process is gone: its machine then refuses connections.
//!
//! This only shortens a timer. The election begins with a pre-vote, which members that still hear the leader ignore,
//! and no read relies on a leader's lease. A machine that falls silent is still noticed by the election timeout.
//!
//! All voters notice at about the same time, and must not split the vote. So they campaign in turns, and a voter that grants a
//! pre-vote gives up its own campaign. On a link that is slower than a turn, their requests cross; then the voter with
//! the longer log, or else with the lower id, goes on.

use std::{
    cmp::Ordering,
    time::{Duration, Instant},
};

use raft::{INVALID_ID, StateRole, prelude::Message};

use super::RaftThread;
use crate::ids::MemberId;

/// Voters campaign in the order of their ids, this many in a tick.
const TURNS_PER_TICK: u32 = 4;

/// A leader that seems to be gone, until it answers a request again.
#[derive(Clone, Copy)]
pub(super) struct Suspicion {
    term: u64,
    /// From then on, the election timeout takes over. The leader may be alive, and merely unreachable from here.
    end: Instant,
}

/// The campaigns that this member has planned.
#[derive(Clone, Copy)]
pub(super) struct EarlyElection {
    suspicion: Suspicion,
    pub(super) next_turn: Instant,
    /// The time in which all voters have a turn. A pre-vote may come before the others have noticed, so it is repeated.
    period: Duration,
}

impl RaftThread {
    /// Handles a member that accepts no connections.
    pub(super) fn member_is_gone(&mut self, member: MemberId) {
        let (raft, now) = (&self.node.raft, Instant::now());
        if raft.state != StateRole::Follower || raft.leader_id != member.0 {
            return;
        }
        let suspicion = self.replica.suspicion.filter(|earlier| earlier.term == raft.term).unwrap_or_else(|| {
            tracing::info!(leader = %member, "the leader accepts no connections; electing another one");
            Suspicion { term: raft.term, end: now + self.settings.election_timeout() }
        });
        self.replica.suspicion = Some(suspicion);
        if now >= suspicion.end {
            return;
        }
        // A member without a leader may vote.
        self.step_down();
        let mut voters: Vec<_> = self.conf_state.voters.iter().copied().filter(|voter| *voter != member.0).collect();
        voters.sort_unstable();
        let Some(position) = voters.iter().position(|voter| *voter == self.shared.member.0) else { return };
        let turn = self.settings.tick / TURNS_PER_TICK;
        let (next_turn, period) = (now + turn * position as u32, turn * voters.len() as u32);
        self.replica.early_election = Some(EarlyElection { suspicion, next_turn, period });
    }

    /// Begins a pre-vote if it is this member's turn and there is still no leader. A later term means that a candidate
    /// is asking for votes, which may take long on slow disks and must not be interrupted.
    pub(super) fn campaign_early(&mut self) -> Result<(), raft::Error> {
        let now = Instant::now();
        let Some(election) = self.replica.early_election.take_if(|election| election.next_turn <= now) else {
            return Ok(());
        };
        let (raft, Suspicion { term, end }) = (&self.node.raft, election.suspicion);
        if raft.leader_id != INVALID_ID || raft.term != term || now >= end || !raft.promotable() || self.is_fenced() {
            return Ok(());
        }
        self.replica.early_election = Some(EarlyElection { next_turn: now + election.period, ..election });
        self.node.campaign()
    }

    /// Decides between this member's early campaign and that of another voter, which has asked for a pre-vote. Returns
    /// whether raft is to answer the request.
    pub(super) fn break_tie(&mut self, request: &Message) -> bool {
        let raft = &self.node.raft;
        if self.replica.early_election.is_none() || raft.leader_id != INVALID_ID || request.term <= raft.term {
            return true;
        }
        let is_campaigning = raft.state == StateRole::PreCandidate;
        match (request.log_term, request.index).cmp(&(raft.raft_log.last_term(), raft.raft_log.last_index())) {
            // Raft rejects it.
            Ordering::Less => true,
            Ordering::Equal if is_campaigning && raft.id < request.from => false,
            Ordering::Equal | Ordering::Greater => {
                self.replica.early_election = None;
                if is_campaigning {
                    self.step_down();
                }
                true
            }
        }
    }
}
