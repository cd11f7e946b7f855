//! The raft thread's tasks as the leader: proposals, membership changes, leadership transfer, and snapshots for other
//! members.

use std::{
    collections::BTreeMap,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use raft::{
    Progress, ProgressState, SnapshotStatus, StateRole,
    prelude::{ConfChangeV2, Entry, EntryType, Message, MessageType},
};

use super::{LeaderState, RaftThread, Transfer};
use crate::{
    consensus::{
        ProposeError,
        log::encode_change,
        membership::{MemberHealth, check_result, raft_change, replaced},
        messages::{Proposal, TransferCall},
        waiting::Call,
    },
    ids::{LogIndex, MemberId, ProposalId, RoundUid},
    state::{EncodingOutcome, MemberAction, MembershipChange, Rejection, State},
};

impl RaftThread {
    /// Proposes commands, or refuses each with its reason. They enter the log together: raft would send each follower a message
    /// for each single proposal, and only a few messages may be in flight.
    pub(super) fn propose(&mut self, proposals: Vec<Proposal>) {
        let (mut entries, mut calls, mut shredded) = (Vec::new(), Vec::new(), Vec::new());
        for Proposal { id, data, secret_round, shredded_round, call, .. } in proposals {
            match self.check_leads().and_then(|()| secret_round.map_or(Ok(()), |uid| self.check_unshredded(uid))) {
                Ok(()) => {
                    shredded.extend(shredded_round.filter(|uid| self.leader_state.shredding.insert(*uid)));
                    entries.push(Entry { context: id.0.to_vec(), data, ..Entry::default() });
                    calls.push((id, call));
                }
                Err(error) => self.refuse(call, error),
            }
        }
        if entries.is_empty() {
            return;
        }
        let first = self.node.raft.raft_log.last_index() + 1;
        let message = Message {
            msg_type: MessageType::MsgPropose.into(),
            from: self.node.raft.id,
            entries,
            ..Message::default()
        };
        if self.node.step(message).is_ok() {
            for (index, (id, call)) in (first..).zip(calls) {
                self.register_call(id, index, call);
            }
        } else {
            // Too many entries are uncommitted.
            self.leader_state.shredding.retain(|uid| !shredded.contains(uid));
            for (_, call) in calls {
                self.refuse(call, ProposeError::Busy);
            }
        }
    }

    /// Registers a call that waits for the entry at `index`.
    fn register_call(&mut self, id: ProposalId, index: u64, call: Call) {
        call.span.in_scope(|| tracing::debug!(index, term = self.node.raft.term, "proposed"));
        self.shared.pending.insert(id, LogIndex(index), call);
        self.leader_state.uncommitted.push_back((index, Instant::now()));
    }

    /// Records how long the newly committed proposals took. Once this member has been replaced, their indices may belong
    /// to the entries of its successor.
    pub(super) fn observe_commits(&mut self) {
        let raft = &self.node.raft;
        let is_committed = |index| raft.state == StateRole::Leader && index <= raft.raft_log.committed;
        while let Some((_, proposed)) = self.leader_state.uncommitted.pop_front_if(|(index, _)| is_committed(*index)) {
            self.shared.counts.commits().observe(proposed.elapsed().as_secs_f64());
        }
    }

    fn refuse(&mut self, call: Call, error: ProposeError) {
        self.counters.proposals_failed += 1;
        call.span.in_scope(|| tracing::debug!(%error, "refused a proposal"));
        call.end(Err(error));
    }

    /// Checks that an entry encrypted with a round's key does not follow the round's `Shred` or precede its start: the
    /// key would be created again, or missing.
    fn check_unshredded(&self, uid: RoundUid) -> Result<(), ProposeError> {
        let state = self.shared.state.read();
        let round = state.round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        if round.is_ended() {
            return Err(Rejection::RoundNotFound { uid }.into());
        }
        if round.is_shredded() || self.leader_state.shredding.contains(&uid) {
            return Err(Rejection::RoundClosed { id: round.id().clone(), phase: round.phase().name() }.into());
        }
        Ok(())
    }

    /// Proposes a membership change, or refuses it with the reason.
    pub(super) fn propose_change(
        &mut self,
        id: ProposalId,
        mut change: MembershipChange,
        replaced_silence: Duration,
        call: Call,
    ) {
        if let Err(error) = self.check_change(&mut change, replaced_silence) {
            self.refuse(call, error);
            return;
        }
        let removes_leader = change.parts.contains(&(self.shared.member, MemberAction::Remove));
        if removes_leader {
            // A removed leader would keep leading, and drop all proposals.
            let handed_over = |outcome: Result<MemberId, ProposeError>| {
                let error =
                    outcome.map_or_else(|error| error, |leader| ProposeError::NotLeader { leader: Some(leader) });
                call.end(Err(error));
            };
            self.transfer(None, Box::new(handed_over));
            return;
        }
        let proposed = self.node.propose_conf_change(encode_change(id, &change), raft_change(&change));
        if proposed.is_err() {
            self.refuse(call, ProposeError::Busy);
        } else if self.proposed_change() {
            self.register_call(id, self.node.raft.raft_log.last_index(), call);
        } else {
            let index = self.shared.state.read().configuration().index;
            self.refuse(call, ProposeError::ChangeInFlight { index });
        }
    }

    /// Whether the last entry is a membership change. Raft appends an empty entry instead of a change that it refuses.
    fn proposed_change(&self) -> bool {
        let last = self.node.raft.raft_log.unstable_entries().last();
        last.is_some_and(|entry| entry.entry_type() == EntryType::EntryConfChangeV2)
    }

    fn check_change(&self, change: &mut MembershipChange, replaced_silence: Duration) -> Result<(), ProposeError> {
        self.check_leads()?;
        change.time = self.shared.clock.now().ok_or(ProposeError::NoLeader)?;
        let state = self.shared.state.read();
        let configuration = state.configuration();
        if self.node.raft.has_pending_conf() || !self.conf_state.voters_outgoing.is_empty() {
            return Err(ProposeError::ChangeInFlight { index: configuration.index });
        }
        if change.expected_conf_index != configuration.index {
            return Err(ProposeError::ConfigurationChanged { index: configuration.index });
        }
        state.check_membership(change)?;
        let mut replaced = replaced(change, |member| state.member(member)?.replaces);
        if let Some(member) = replaced.find(|member| self.silence(member.0) < replaced_silence) {
            return Err(ProposeError::MemberActive { member, silence: self.silence(member.0) });
        }
        let commit = LogIndex(self.node.raft.raft_log.committed);
        let now = Instant::now();
        let health = |member: MemberId| Some(self.member_health(member.0, self.node.raft.prs().get(member.0)?, now));
        check_result(&configuration.raft, change, health, commit, self.settings.promote_lag)
    }

    /// Returns what this leader knows about a member whose progress raft tracks.
    pub(super) fn member_health(&self, member: u64, progress: &Progress, now: Instant) -> MemberHealth {
        MemberHealth { matched: LogIndex(progress.matched), active: self.is_active(member, now) }
    }

    /// Returns the time since this leader last heard from a member.
    pub(super) fn silence(&self, member: u64) -> Duration {
        let ticks = self.leader_state.liveness.silent_ticks(member);
        self.settings.tick.saturating_mul(u32::try_from(ticks).unwrap_or(u32::MAX))
    }

    /// Counts a tick towards the silence of the other members, if this member leads.
    pub(super) fn tick_liveness(&mut self) {
        if self.node.raft.state == StateRole::Leader {
            let me = self.shared.member.0;
            self.leader_state.liveness.tick(self.node.raft.prs().iter().map(|(id, _)| *id).filter(|id| *id != me));
        }
    }

    /// Proposes to end a joint configuration, even one that another leader began. Raft's own entry for that is lost if
    /// the leader dies before it is committed.
    pub(super) fn leave_joint(&mut self) {
        let joint = !self.conf_state.voters_outgoing.is_empty();
        if joint && self.check_leads().is_ok() && !self.node.raft.has_pending_conf() {
            // If the proposal is dropped, the next tick tries again.
            self.node.propose_conf_change(Vec::new(), ConfChangeV2::default()).ok();
        }
    }

    /// Transfers leadership to `to`, or to the most up-to-date voter that responds.
    pub(super) fn transfer(&mut self, to: Option<MemberId>, call: TransferCall) {
        if self.node.raft.state != StateRole::Leader {
            call(Err(ProposeError::NotLeader { leader: self.other_leader() }));
            return;
        }
        if to == Some(self.shared.member) {
            call(Ok(self.shared.member));
            return;
        }
        let Some(target) = to.or_else(|| self.most_advanced()) else {
            call(Err(ProposeError::NotAnotherVoter { member: self.shared.member }));
            return;
        };
        if !self.conf_state.voters.contains(&target.0) {
            call(Err(ProposeError::NotAnotherVoter { member: target }));
            return;
        }
        if let Some(before) = self.leader_state.transfer.take() {
            (before.call)(Err(ProposeError::NoLeader));
        }
        self.node.transfer_leader(target.0);
        // Raft gives up after one election timeout; after that, a newly elected leader needs a moment to announce
        // itself.
        let deadline = Instant::now() + 2 * self.settings.election_timeout();
        self.leader_state.transfer = Some(Transfer { to: target, deadline, call });
    }

    /// Asks the successor again to campaign. Raft asks only once, and a member ignores the request until it has applied
    /// every membership change; this leader would then refuse proposals for a whole election timeout.
    fn remind_successor(&mut self) {
        let raft = &mut self.node.raft;
        let has_log = |member: &u64| raft.prs().get(*member).is_some_and(|it| it.matched == raft.raft_log.last_index());
        if let Some(successor) = raft.lead_transferee.filter(has_log) {
            raft.send_timeout_now(successor);
        }
    }

    fn most_advanced(&self) -> Option<MemberId> {
        let now = Instant::now();
        let others = self.conf_state.voters.iter().copied().filter(|voter| *voter != self.shared.member.0);
        let active = others.filter(|voter| self.is_active(*voter, now));
        let state = self.shared.state.read();
        let rank = |voter: &u64| {
            let matched = self.node.raft.prs().get(*voter).map(|progress| progress.matched);
            (!seems_fenced(&state, MemberId(*voter)), matched)
        };
        active.max_by_key(rank).map(MemberId)
    }

    /// Answers the caller of a transfer once another member leads, or the transfer has taken too long.
    pub(super) fn finish_transfer(&mut self) {
        let other = self.other_leader();
        let now = Instant::now();
        let ended = self.leader_state.transfer.take_if(|transfer| other.is_some() || transfer.deadline <= now);
        if let Some(Transfer { to, call, .. }) = ended {
            call(match other {
                Some(leader) if leader == to => Ok(to),
                Some(leader) => Err(ProposeError::NotLeader { leader: Some(leader) }),
                None => Err(ProposeError::NotCaughtUp { member: to }),
            });
        }
    }

    /// Starts the clock of a new leader once it has applied an entry of its own term. From then on the state is up to
    /// date, so cluster time can continue and proposals can be checked against the state.
    pub(super) fn start_clock(&mut self) {
        let leads = self.node.raft.state == StateRole::Leader && self.node.raft.apply_to_current_term();
        let serves = leads && !self.is_fenced();
        if serves && !self.shared.clock.is_running() {
            let state = self.shared.state.read();
            if state.awaits_upgrade() {
                // Workers cannot publish yet, so their deadlines must not come closer.
                self.shared.clock.pause(state.clock());
            } else {
                self.shared.clock.start(state.clock(), Instant::now());
            }
        }
    }

    /// Handles a won election. Calls may still wait from an earlier term of this leader. Those whose entries are in the
    /// log will be decided; the outcome of the others remains unknown.
    pub(super) fn start_leading(&mut self) {
        self.replica.leadership_lost = None;
        let log = &self.node.raft.raft_log;
        let undecided = LogIndex(log.applied + 1)..=LogIndex(log.last_index());
        self.counters.proposals_failed +=
            self.shared.pending.fail_outside(undecided, &ProposeError::OutcomeUnknown { leader: None });
    }

    /// Steps down if the new configuration does not give this leader a vote, which can happen through a change that its
    /// predecessor proposed. Otherwise raft would keep leading without its own progress, and panic at the next commit.
    pub(super) fn step_down_if_removed(&mut self) {
        let votes = |ids: &[u64]| ids.contains(&self.shared.member.0);
        let is_voter = votes(&self.conf_state.voters) || votes(&self.conf_state.voters_outgoing);
        if is_voter || self.node.raft.state != StateRole::Leader {
            return;
        }
        if let Some(successor) = self.most_advanced() {
            self.node.raft.send_timeout_now(successor.0);
        }
        self.step_down();
    }

    /// Handles the loss of leadership. Calls wait a little longer, since another leader may still decide their index.
    pub(super) fn stop_leading(&mut self) {
        self.shared.clock.stop();
        self.shared.snapshots.clear();
        let transfer = self.leader_state.transfer.take();
        self.leader_state = LeaderState { transfer, ..LeaderState::default() };
        self.replica.leadership_lost = Some(Instant::now());
    }

    pub(super) fn tick_leading(&mut self, now: Instant) {
        self.finish_transfer();
        if self.node.raft.state != StateRole::Leader {
            return;
        }
        self.leader_state.probed.clear();
        self.remind_successor();
        self.leave_joint();
        self.check_sending(now);
        self.check_applying();
    }

    /// Hands over leadership if the apply thread hangs, as it does while the sync of a key hangs. Heartbeats would go on,
    /// but no call would be answered. Slow work on a key index does not count, because every member has to do it.
    fn check_applying(&mut self) {
        let log = &self.node.raft.raft_log;
        let is_stalled = log.applied < log.committed && !self.shared.indexing.load(Ordering::Relaxed);
        let stall = &mut self.leader_state.apply_stall;
        *stall = if is_stalled { *stall + self.settings.tick } else { Duration::ZERO };
        if *stall <= self.settings.apply_lag || self.leader_state.transfer.is_some() {
            return;
        }
        if let Some(successor) = self.most_advanced() {
            tracing::warn!(%successor, "this leader cannot apply entries, probably because its disk hangs; handing over");
            self.transfer(Some(successor), Box::new(drop));
        }
    }

    /// Whether this member leads and other responsive members still need its log: they do not have it up to `index`
    /// yet, or one is being sent a snapshot. A member that installs a snapshot is silent meanwhile.
    pub(super) fn is_log_needed(&self, index: LogIndex) -> bool {
        let now = Instant::now();
        let lags = |(member, progress): (&u64, &Progress)| {
            progress.matched < index.0 && (self.is_active(*member, now) || progress.state == ProgressState::Snapshot)
        };
        self.node.raft.state == StateRole::Leader
            && (self.shared.snapshots.is_being_sent() || self.node.raft.prs().iter().any(lags))
    }

    /// Whether an answer to a heartbeat should be dropped. While raft probes where a member's log ends, each answer makes it read and
    /// send the same entries again. A member that has just installed a snapshot answers all the heartbeats of that time at once.
    ///
    /// A member that has caught up may stay in that state. Nothing is sent to it, and reads wait for its answers.
    pub(super) fn would_repeat_probe(&mut self, member: u64) -> bool {
        let raft = &self.node.raft;
        let is_probed = raft.prs().get(member).is_some_and(|progress| {
            progress.state == ProgressState::Probe && progress.matched < raft.raft_log.last_index()
        });
        raft.state == StateRole::Leader && is_probed && !self.leader_state.probed.insert(member)
    }

    /// Records that a snapshot was announced to a member.
    pub(super) fn record_announcement(&mut self, member: u64) {
        self.leader_state.sending.insert(member, Instant::now());
    }

    /// Reports members that did not fetch an announced snapshot in time. Time does not count while any snapshot is
    /// being sent: a transfer may take as long as it needs, and ends if either side stops responding.
    fn check_sending(&mut self, now: Instant) {
        let idle = self.settings.snapshot_idle;
        let raft = &self.node.raft;
        let is_sending =
            |member: u64| raft.prs().get(member).is_some_and(|progress| progress.state == ProgressState::Snapshot);
        let before = self.leader_state.sending.len();
        self.leader_state.sending.retain(|member, _| is_sending(*member));
        if self.shared.snapshots.is_being_sent() {
            self.leader_state.sending.values_mut().for_each(|since| *since = now);
        }
        let late: Vec<u64> = self
            .leader_state
            .sending
            .iter()
            .filter(|(_, since)| now >= **since + idle)
            .map(|(member, _)| *member)
            .collect();
        for member in &late {
            self.give_up_sending(*member);
        }
        // Raft may just have chosen a snapshot for another member, whose announcement is not recorded until it is sent.
        let is_needed = self.node.raft.prs().iter().any(|(_, progress)| progress.state == ProgressState::Snapshot);
        if before > 0 && !is_needed {
            // No member needs the snapshots any more, and those that failed may be incomplete.
            self.shared.snapshots.clear();
        }
    }

    fn give_up_sending(&mut self, member: u64) {
        tracing::warn!(member, "a member did not receive a snapshot; sending it again");
        self.leader_state.sending.remove(&member);
        self.node.report_snapshot(member, SnapshotStatus::Failure);
    }

    /// Handles lost messages to a member. One of them may have announced a snapshot.
    pub(super) fn unreachable(&mut self, member: MemberId) {
        self.node.report_unreachable(member.0);
        if self.leader_state.sending.contains_key(&member.0) {
            self.give_up_sending(member.0);
        }
    }
}

/// When a leader last heard from each of the other members, measured in its own ticks since it was elected.
///
/// With wall-clock time, all others would appear silent after the leader itself was stalled. Ticks that were skipped
/// during a stall do not count, because a leader that is not listening cannot hear anyone.
#[derive(Debug, Default)]
pub(super) struct PeerLiveness {
    /// Number of ticks since the leader was elected.
    ticks: u64,
    /// The tick at which each member was last heard from; initially the tick at which it was first seen as a member.
    heard: BTreeMap<u64, u64>,
}

impl PeerLiveness {
    /// Counts a tick and updates the list of members.
    pub(super) fn tick(&mut self, members: impl Iterator<Item = u64>) {
        self.ticks += 1;
        let heard = |member| self.heard.get(&member).copied().unwrap_or(self.ticks);
        self.heard = members.map(|member| (member, heard(member))).collect();
    }

    /// Records that a message from a member has arrived.
    pub(super) fn hear(&mut self, member: u64) {
        if let Some(heard) = self.heard.get_mut(&member) {
            *heard = self.ticks;
        }
    }

    /// Returns the number of ticks since the leader last heard from a member; 0 for new members and non-members.
    pub(super) fn silent_ticks(&self, member: u64) -> u64 {
        self.heard.get(&member).map_or(0, |heard| self.ticks - heard)
    }
}

/// Whether its reports suggest that `member` is fenced: for a Ready round it reported different pairs, or a failure. A
/// fenced member would not take over leadership.
fn seems_fenced(state: &State, member: MemberId) -> bool {
    state.live_rounds().any(|round| {
        let (Some(agreed), Some(reported)) = (round.ready(), round.record.reports.get(&member)) else { return false };
        match reported {
            EncodingOutcome::Encoded { input, .. } => *input != agreed.input,
            EncodingOutcome::Failed => true,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pass(liveness: &mut PeerLiveness, ticks: u64, members: &[u64]) {
        (0..ticks).for_each(|_| liveness.tick(members.iter().copied()));
    }

    #[test]
    fn a_new_leader_counts_from_when_it_began_to_lead() {
        let mut liveness = PeerLiveness::default();
        assert_eq!(liveness.silent_ticks(2), 0);
        pass(&mut liveness, 8, &[2, 3]);
        assert_eq!((liveness.silent_ticks(2), liveness.silent_ticks(3)), (7, 7));
    }

    #[test]
    fn a_member_that_is_heard_is_not_silent() {
        let mut liveness = PeerLiveness::default();
        pass(&mut liveness, 5, &[2, 3]);
        liveness.hear(3);
        pass(&mut liveness, 4, &[2, 3]);
        assert_eq!((liveness.silent_ticks(2), liveness.silent_ticks(3)), (8, 4));
    }

    #[test]
    fn a_member_that_was_just_added_has_not_been_silent_for_long() {
        let mut liveness = PeerLiveness::default();
        pass(&mut liveness, 900, &[2]);
        pass(&mut liveness, 3, &[2, 4]);
        assert_eq!((liveness.silent_ticks(2), liveness.silent_ticks(4)), (902, 2));
        pass(&mut liveness, 1, &[2]);
        pass(&mut liveness, 1, &[2, 4]);
        assert_eq!(liveness.silent_ticks(4), 0, "nor one that was away in between");
    }
}
