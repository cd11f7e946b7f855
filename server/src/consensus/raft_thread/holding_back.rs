//! Collects proposals, so that they share a sync. Urgent ones are proposed once the queued inputs have been handled. The others
//! wait for the next urgent proposal, or for a tick at which no entry is on its way. So their own sync does not delay a command
//! that a client is waiting for.
//!
//! While several rounds are publishing at once, proposals are also committed in groups: each waits until the previous group is committed.
//! A lone round never waits like that, since it would gain nothing from fewer syncs and messages.

use std::{collections::BTreeMap, mem};

use raft::StateRole;

use super::RaftThread;
use crate::{
    consensus::messages::{Proposal, Urgency},
    ids::RoundUid,
};

/// A group of this size does not wait, so that large uploads keep the network and the disks busy.
const GROUP_BYTES: usize = 128 << 10;

#[derive(Default)]
pub(super) struct HeldBack {
    proposals: Vec<Proposal>,
    bytes: usize,
    /// The last log index of the latest group that had publications of several rounds.
    group_end: u64,
    /// Whether one of them is urgent, or a tick has released them.
    are_due: bool,
    /// How many reports have come in for each sealing that is not agreed on yet.
    reports: BTreeMap<(RoundUid, u32), usize>,
}

impl RaftThread {
    /// Queues a proposal behind all that were held back.
    pub(super) fn hold_back(&mut self, proposal: Proposal) {
        let is_urgent = match proposal.urgency {
            Urgency::Now => true,
            Urgency::Later => false,
            Urgency::Report { uid, reseal } => self.count_report(uid, reseal),
        };
        self.replica.held_back.bytes += proposal.data.len();
        self.replica.held_back.proposals.push(proposal);
        self.replica.held_back.are_due |= is_urgent;
    }

    /// Releases the proposals, unless this member leads and has entries that are not applied yet. This thread could neither
    /// commit those nor pass them to the apply thread during another sync.
    pub(super) fn tick_held_back(&mut self) {
        let raft = &self.node.raft;
        let is_busy = raft.state == StateRole::Leader && raft.raft_log.applied < raft.raft_log.last_index();
        self.replica.held_back.are_due |= !is_busy;
    }

    pub(super) fn propose_if_due(&mut self) {
        if self.awaits_group() || !mem::take(&mut self.replica.held_back.are_due) {
            return;
        }
        let proposals = mem::take(&mut self.replica.held_back.proposals);
        let mut rounds = proposals.iter().filter_map(|proposal| proposal.secret_round);
        let is_crowded = rounds.next().is_some_and(|first| rounds.any(|other| other != first));
        self.replica.held_back.bytes = 0;
        self.propose(proposals);
        if is_crowded {
            self.replica.held_back.group_end = self.node.raft.raft_log.last_index();
        }
    }

    fn awaits_group(&self) -> bool {
        let (raft, held) = (&self.node.raft, &self.replica.held_back);
        // The group may be from an earlier term, and gone from the log.
        let is_in_flight = raft.raft_log.committed < held.group_end.min(raft.raft_log.last_index());
        raft.state == StateRole::Leader && is_in_flight && held.bytes < GROUP_BYTES
    }

    /// Counts a report of an encoding, and returns whether it may complete a majority. A wrong guess, as after an election,
    /// only makes the report wait like any other that is not urgent.
    fn count_report(&mut self, uid: RoundUid, reseal: u32) -> bool {
        let (state, reports) = (self.shared.state.read(), &mut self.replica.held_back.reports);
        *reports.entry((uid, reseal)).or_default() += 1;
        reports.retain(|(uid, _), _| {
            state.live_round(*uid).is_some_and(|round| round.ready().is_none() && !round.is_shredded())
        });
        reports.get(&(uid, reseal)) == Some(&(self.conf_state.voters.len() / 2 + 1))
    }
}
