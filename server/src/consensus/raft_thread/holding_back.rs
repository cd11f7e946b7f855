//! Collects proposals, so that they share a sync. Urgent ones are proposed once the queued inputs have been handled. The others
//! wait for the next urgent proposal, or for a tick at which no entry is on its way. So their own sync does not delay a command
//! that a client is waiting for.

use std::{collections::BTreeMap, mem};

use raft::StateRole;

use super::RaftThread;
use crate::{
    consensus::messages::{Proposal, Urgency},
    ids::RoundUid,
};

#[derive(Default)]
pub(super) struct HeldBack {
    proposals: Vec<Proposal>,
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
        if mem::take(&mut self.replica.held_back.are_due) {
            let proposals = mem::take(&mut self.replica.held_back.proposals);
            self.propose(proposals);
        }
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
