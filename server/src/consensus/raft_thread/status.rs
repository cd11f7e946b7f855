//! The status that a member's consensus publishes, and the end of its raft thread after a failure.

use std::{
    sync::mpsc::{Receiver, RecvTimeoutError},
    time::{Duration, Instant},
};

use raft::{ProgressState, StateRole};

use super::RaftThread;
use crate::{
    consensus::{ProposeError, messages::Input},
    ids::{LogIndex, MemberId, Term},
    storage::Fault,
};

/// Role of a member in the current term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Replicates what the leader sends.
    Follower,
    /// Asks whether it would win an election.
    PreCandidate,
    /// Campaigns for election.
    Candidate,
    Leader,
}

/// Replication progress of a member, as seen by the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberProgress {
    pub member: MemberId,
    /// Highest log index known to be on the member's disk.
    pub matched: LogIndex,
    /// Whether the member has responded within the last election timeout.
    pub active: bool,
    /// Whether its log is close enough to the leader's for promotion.
    pub keeps_up: bool,
    /// Time since the leader last heard from it; counted at most from when it became a member and the leader took
    /// office.
    pub silence: Duration,
    /// Whether the member is being sent a snapshot.
    pub snapshot: bool,
}

/// Monotonic counts since start, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// Proposals by callers on this member that were applied.
    pub proposals_applied: u64,
    /// Proposals by callers on this member that failed: dropped, refused or with an unknown outcome.
    pub proposals_failed: u64,
    /// Number of times that the leader changed.
    pub leader_changes: u64,
    /// Messages passed to the transport.
    pub messages_sent: u64,
    pub messages_received: u64,
    /// Entries appended to the log.
    pub entries_appended: u64,
    pub snapshots_installed: u64,
    /// Snapshots announced to other members.
    pub snapshots_sent: u64,
    /// Ticks skipped after the thread was stalled.
    pub ticks_dropped: u64,
}

/// Status of a member's consensus, published at every change and at every tick.
#[derive(Debug, Clone)]
pub struct RaftStatus {
    /// Role in the current term.
    pub role: Role,
    pub term: Term,
    /// The leader, if known: its last message is at most two election timeouts old.
    pub leader: Option<MemberId>,
    /// Highest index known to be committed.
    pub commit: LogIndex,
    pub applied: LogIndex,
    /// Index of the last log entry.
    pub last_index: LogIndex,
    /// Index of the first entry still in the log.
    pub first_index: LogIndex,
    /// Whether an entry of the current term has been applied here.
    pub own_term_applied: bool,
    pub joint: bool,
    /// When a message last arrived from the leader of the current term (on the leader: its last tick); `None` before
    /// the first.
    pub leader_heard: Option<Instant>,
    /// When the member was started.
    pub started: Instant,
    /// When the raft thread last ticked.
    pub ticked: Instant,
    /// Why this member has stopped serving, if its storage has failed.
    pub storage_fault: Option<Fault>,
    /// Whether this member was removed from the cluster.
    pub removed: bool,
    /// On the leader: the progress of every other member.
    pub progress: Vec<MemberProgress>,
    /// Number of proposals that wait for their outcome.
    pub proposals_pending: usize,
    /// Bytes of committed entries that wait to be applied.
    pub unapplied_bytes: usize,
    pub counters: Counters,
}

impl RaftStatus {
    /// Returns the status before the raft thread first runs.
    pub(crate) fn initial(applied: LogIndex) -> Self {
        Self {
            role: Role::Follower,
            term: Term(0),
            leader: None,
            commit: applied,
            applied,
            last_index: applied,
            first_index: LogIndex(applied.0 + 1),
            own_term_applied: false,
            joint: false,
            leader_heard: None,
            started: Instant::now(),
            ticked: Instant::now(),
            storage_fault: None,
            removed: false,
            progress: Vec::new(),
            proposals_pending: 0,
            unapplied_bytes: 0,
            counters: Counters::default(),
        }
    }

    pub fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    /// The time since this member last heard from a leader, or else since it started.
    pub fn leader_silence(&self) -> Duration {
        self.leader_heard.unwrap_or(self.started).elapsed()
    }
}

impl RaftThread {
    /// Publishes the status of this member.
    pub(super) fn publish(&self) {
        let raft = &self.node.raft;
        let role = match raft.state {
            StateRole::Follower => Role::Follower,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Candidate => Role::Candidate,
            StateRole::Leader => Role::Leader,
        };
        let progress = if role == Role::Leader { self.progress() } else { Vec::new() };
        self.shared.status.send_modify(|status| {
            status.role = role;
            status.term = Term(raft.term);
            status.leader = self.known_leader();
            status.commit = LogIndex(raft.raft_log.committed);
            status.applied = LogIndex(raft.raft_log.applied);
            status.last_index = self.log.last_index();
            status.first_index = self.log.first_index();
            status.own_term_applied = raft.apply_to_current_term();
            status.joint = !self.conf_state.voters_outgoing.is_empty();
            status.leader_heard = self.replica.leader_heard;
            status.ticked = Instant::now();
            status.progress = progress;
            status.proposals_pending = self.shared.pending.len();
            status.unapplied_bytes = self.shared.backlog.bytes();
            status.counters = self.counters;
        });
    }

    /// After a failure: neither leads nor follows, and refuses all inputs until it is told to stop.
    pub(super) fn refuse_everything(&mut self, fault: Fault, inputs: &Receiver<Input>) {
        self.shared.clock.stop();
        self.shared.snapshots.clear();
        // A leader sends appends before they are on its own disk, so other members may apply an entry that failed here.
        let unknown = ProposeError::OutcomeUnknown { leader: None };
        self.counters.proposals_failed += self.shared.pending.fail_all(&unknown);
        self.reads.fail_all(&ProposeError::StorageFailed);
        self.shared.status.send_modify(|status| {
            status.role = Role::Follower;
            status.leader = None;
            status.storage_fault = Some(fault);
            status.progress = Vec::new();
            status.proposals_pending = 0;
        });
        if let Some(transfer) = self.leader_state.transfer.take() {
            (transfer.call)(Err(ProposeError::StorageFailed));
        }
        loop {
            match inputs.recv_timeout(self.settings.tick) {
                Ok(Input::Stop) | Err(RecvTimeoutError::Disconnected) => return,
                Ok(Input::Propose(proposal)) => proposal.call.end(Err(ProposeError::StorageFailed)),
                Ok(Input::Change { call, .. }) => call.end(Err(ProposeError::StorageFailed)),
                Ok(Input::Read(call)) => drop(call.send(Err(ProposeError::StorageFailed))),
                Ok(Input::Transfer(_, call)) => call(Err(ProposeError::StorageFailed)),
                Ok(_) | Err(RecvTimeoutError::Timeout) => {}
            }
            self.shared.status.send_modify(|status| status.ticked = Instant::now());
        }
    }

    /// Returns the leader, as far as this member knows. In raft, a voter forgets a silent leader only by campaigning.
    /// Learners never campaign and fenced members only late, so they would keep naming that leader.
    fn known_leader(&self) -> Option<MemberId> {
        let raft = &self.node.raft;
        // A voter campaigns after one to two election timeouts.
        let time_limit = 2 * self.settings.election_timeout();
        let is_heard = || self.replica.leader_heard.is_some_and(|heard| heard.elapsed() < time_limit);
        let is_known = raft.leader_id != 0 && (raft.state == StateRole::Leader || is_heard());
        is_known.then_some(MemberId(raft.leader_id))
    }

    /// Returns the replication progress of each other member.
    fn progress(&self) -> Vec<MemberProgress> {
        let now = Instant::now();
        let commit = LogIndex(self.node.raft.raft_log.committed);
        let others = self.node.raft.prs().iter().filter(|(member, _)| **member != self.shared.member.0);
        let progress = others.map(|(member, progress)| {
            let health = self.member_health(*member, progress, now);
            MemberProgress {
                member: MemberId(*member),
                matched: health.matched,
                active: health.active,
                keeps_up: health.keeps_up(commit, self.settings.promote_lag),
                silence: self.silence(*member),
                snapshot: progress.state == ProgressState::Snapshot,
            }
        });
        let mut progress: Vec<_> = progress.collect();
        progress.sort_by_key(|progress| progress.member);
        progress
    }
}
