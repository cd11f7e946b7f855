//! Membership: allocating ids, registering members, and changing the configuration.

use std::collections::BTreeSet;

use super::Changes;
use crate::{
    ApplyResult, Configuration, MemberAction, MemberRecord, MemberState, MembershipChange, Phase, RaftConfiguration,
    Rejection, Reply, Round, State,
    ids::{ClusterId, InstanceId, LogIndex, MemberId},
};

/// Maximum number of members that have an id but are not in the configuration yet. The cluster record is written with
/// every entry, so it must not grow with each attempt to join.
const MAX_JOINING: usize = 64;

/// Number of removed members whose records are kept, so that their disks are still recognised: those with the highest
/// ids.
const MAX_REMOVED: usize = 64;

impl State {
    pub(super) fn allocate_member(
        &mut self,
        instance: InstanceId,
        record: MemberRecord,
        replaces: Option<MemberId>,
    ) -> Result<Reply, Rejection> {
        if let Some(member) = self.members().find(|member| member.instance == instance) {
            return match member.state {
                MemberState::Removed => Err(Rejection::MemberRemoved { member: member.id }),
                MemberState::Joining | MemberState::Learner | MemberState::Voter => Ok(Reply::Member { id: member.id }),
            };
        }
        if let Some(replaced) = replaces {
            self.current_member(replaced)?;
        }
        self.evict_oldest_joining();
        let id = MemberId(self.cluster.last_member.0 + 1);
        self.cluster.last_member = id;
        let record = MemberRecord { id, instance, replaces, state: MemberState::Joining, ..record };
        self.cluster.members.insert(id, record);
        Ok(Reply::Member { id })
    }

    pub(super) fn register_member(&mut self, record: MemberRecord) -> Result<Reply, Rejection> {
        let known = self.current_member(record.id)?;
        if known.instance != record.instance {
            return Err(Rejection::MemberNotFound { member: record.id });
        }
        let record = MemberRecord { replaces: known.replaces, state: known.state, ..record };
        let id = record.id;
        self.cluster.members.insert(id, record);
        Ok(Reply::Member { id })
    }

    /// A member that was not removed.
    fn current_member(&self, member: MemberId) -> Result<&MemberRecord, Rejection> {
        match self.member_state(member) {
            None => Err(Rejection::MemberNotFound { member }),
            Some(MemberState::Removed) => Err(Rejection::MemberRemoved { member }),
            Some(_) => self.member(member).ok_or(Rejection::MemberNotFound { member }),
        }
    }

    /// Makes room for one more joining member: removes the ones that were allocated first and have not joined.
    fn evict_oldest_joining(&mut self) {
        let joining = |member: &&mut MemberRecord| member.state == MemberState::Joining;
        let waiting = self.cluster.members.values_mut().filter(joining).count();
        let surplus = (waiting + 1).saturating_sub(MAX_JOINING);
        for member in self.cluster.members.values_mut().filter(joining).take(surplus) {
            member.state = MemberState::Removed;
        }
        self.drop_old_records();
    }

    /// Drops the records of removed members except the most recent. Their ids still show that they were removed.
    fn drop_old_records(&mut self) {
        let removed = self.members().filter(|member| member.state == MemberState::Removed).count();
        let mut surplus = removed.saturating_sub(MAX_REMOVED);
        self.cluster.members.retain(|_, member| {
            let forgotten = surplus > 0 && member.state == MemberState::Removed;
            surplus -= usize::from(forgotten);
            !forgotten
        });
    }

    /// Applies a committed configuration entry. `raft` is the resulting configuration according to Raft; `change` is
    /// absent if Raft left a joint configuration by itself.
    pub fn apply_membership(
        &mut self,
        index: LogIndex,
        change: Option<&MembershipChange>,
        raft: RaftConfiguration,
    ) -> ApplyResult {
        let mut changes = Changes::new(index);
        self.last_applied = index;
        if let Some(change) = change {
            self.advance_clock(change.time, &mut changes);
        }
        let leaving: BTreeSet<MemberId> = change
            .iter()
            .flat_map(|change| &change.parts)
            .filter_map(|(member, action)| (*action == MemberAction::Remove).then_some(*member))
            .collect();
        for member in self.cluster.members.values_mut() {
            member.state = if raft.is_voter(member.id) {
                MemberState::Voter
            } else if raft.learners.contains(&member.id) {
                MemberState::Learner
            } else if member.state == MemberState::Joining && !leaving.contains(&member.id) {
                MemberState::Joining
            } else {
                MemberState::Removed
            };
        }
        self.cluster.formed |= !raft.is_joint() && raft.voters.len() as u64 >= u64::from(self.cluster.initial_members);
        self.cluster.configuration = Configuration { index, raft };
        self.drop_old_records();
        self.remove_former_holders(&mut changes);
        self.evaluate_all_reports(&mut changes);
        changes.into_applied(Ok(Reply::Done))
    }

    /// Turns this state into that of a new cluster, whose only member is the `survivor`. The caller has to store the whole state.
    pub fn recover(&mut self, cluster: ClusterId, survivor: MemberRecord, index: LogIndex) {
        let raft = RaftConfiguration { voters: [survivor.id].into(), ..RaftConfiguration::default() };
        self.cluster.id = cluster;
        self.cluster.members.values_mut().for_each(|member| member.state = MemberState::Removed);
        // With its present addresses. Those in a copy's record would lead clients to the original.
        self.cluster.members.insert(survivor.id, survivor);
        drop(self.apply_membership(index, None, raft));
    }

    /// Removes members that have left from the holders of live rounds.
    fn remove_former_holders(&mut self, changes: &mut Changes) {
        let removed = |member: MemberId, state: &Self| {
            state.member(member).is_none_or(|record| record.state == MemberState::Removed)
        };
        let holders: Vec<_> = self
            .live_rounds()
            .filter_map(|round| Some((round.uid(), round.ready()?.held_by.clone())))
            .map(|(uid, holders)| {
                (uid, holders.into_iter().filter(|holder| removed(*holder, self)).collect::<Vec<_>>())
            })
            .filter(|(_, gone)| !gone.is_empty())
            .collect();
        for (uid, gone) in holders {
            if let Some(round) = self.rounds.get_mut(&uid)
                && let Phase::Ready(agreed) = &mut round.record.phase
            {
                agreed.held_by.retain(|holder| !gone.contains(holder));
            }
            self.save(uid, changes);
        }
    }

    /// Checks whether a membership change may be proposed, as far as the state can tell: its members exist and are in
    /// the state that the change expects, promoted members hold every Ready encoding, and no holder of a Ready encoding
    /// is removed if only a minority would hold that encoding afterwards.
    pub fn check_membership(&self, change: &MembershipChange) -> Result<(), Rejection> {
        let before = &self.configuration().raft.voters;
        let mut voters = before.clone();
        for (id, action) in &change.parts {
            let member = self.current_member(*id)?;
            match (action, member.state) {
                (MemberAction::AddLearner, MemberState::Joining) => {}
                (MemberAction::AddLearner, _) => return Err(unsafe_change(format!("member {id} has already joined"))),
                (MemberAction::Promote, MemberState::Learner) => {
                    self.check_promotion(member)?;
                    voters.insert(*id);
                }
                (MemberAction::Promote, MemberState::Voter) => {
                    return Err(unsafe_change(format!("member {id} is already a voter")));
                }
                (MemberAction::Promote, _) => return Err(Rejection::NotCaughtUp { member: *id }),
                (MemberAction::Remove, _) => {
                    voters.remove(id);
                }
            }
        }
        // If only a minority holds a round already, a voter that has lost it may still be replaced: that repairs the
        // round.
        let is_endangered = |round: &&Round| {
            let holders = |voters: &BTreeSet<MemberId>| voters.iter().filter(|voter| round.is_kept_by(**voter)).count();
            holders(&voters) * 2 <= voters.len() && holders(&voters) < holders(before)
        };
        match self.live_rounds().find(is_endangered) {
            Some(round) => Err(unsafe_change(format!("only a minority of the voters would hold round {}", round.id()))),
            None => Ok(()),
        }
    }

    /// Ready rounds that `member` does not hold according to its reports, in the order in which they were started.
    /// Lost rounds do not count, since no member can get them.
    pub fn missing_rounds(&self, member: MemberId) -> impl Iterator<Item = &Round> {
        self.live_rounds().filter(move |round| round.ready().is_some() && !round.is_kept_by(member) && !round.is_lost())
    }

    /// Ready rounds that fewer than a majority of the voters hold.
    pub fn rounds_at_risk(&self) -> impl Iterator<Item = &Round> {
        let raft = &self.configuration().raft;
        self.live_rounds()
            .filter(|round| round.ready().is_some() && !raft.has_majority(|voter| round.is_kept_by(voter)))
    }

    /// Whether the state allows promoting a learner: see [`State::check_membership`]. For a voter: whether it would.
    pub fn may_be_promoted(&self, member: MemberId) -> bool {
        self.current_member(member).is_ok_and(|member| self.check_promotion(member).is_ok())
    }

    fn check_promotion(&self, member: &MemberRecord) -> Result<(), Rejection> {
        if !member.is_registered() || self.missing_rounds(member.id).next().is_some() {
            return Err(Rejection::NotCaughtUp { member: member.id });
        }
        let (budget, needed) = (member.memory_budget_bytes, self.needed_budget_bytes());
        if budget < needed {
            return Err(Rejection::MemberBudgetTooSmall { member: member.id, budget, needed });
        }
        Ok(())
    }
}

fn unsafe_change(why: String) -> Rejection {
    Rejection::ChangeUnsafe { why }
}
