//! Which rounds the reconciler has to look at. A cluster may keep very many, but few of them change at a time.

use std::collections::{BTreeMap, BTreeSet};

use super::held::FileDigests;
use crate::{
    ids::{LogIndex, MemberId, RoundUid},
    state::{Phase, Round, State},
};

/// Follows the rounds of the state from change to change. Each live round is watched, settled or dormant.
#[derive(Debug, Default)]
pub(super) struct Attention {
    /// The latest revision of any round that has been seen.
    pub(super) revision: LogIndex,
    pub(super) watched: BTreeSet<RoundUid>,
    /// Held rounds for which there is nothing to do until they change, with their files.
    pub(super) settled: BTreeMap<RoundUid, FileDigests>,
    /// Open and Failed rounds, which have no encoding.
    dormant: BTreeSet<RoundUid>,
    /// Shredded rounds for which the state lacks this member's report that their key is destroyed. Ended rounds do
    /// not count: no call shows their reports, and a new member would send one for each round of the last day.
    pub(super) undestroyed: BTreeSet<RoundUid>,
    /// The files of rounds that are no longer settled, until the reconciler takes them.
    pub(super) unsettled_files: Vec<FileDigests>,
    /// Rounds that have ended or failed, until the reconciler takes them.
    pub(super) ended: Vec<RoundUid>,
    /// Whether the lists in service may have changed, until the reconciler resets it.
    pub(super) have_lists_changed: bool,
}

impl Attention {
    /// Watches the rounds that have changed, and forgets those that have ended.
    pub(super) fn follow(&mut self, state: &State, member: MemberId) {
        for round in state.rounds_changed_after(self.revision) {
            let uid = round.uid();
            self.revision = round.record.revision;
            self.have_lists_changed |= round.is_for_list();
            self.wake(uid);
            self.dormant.remove(&uid);
            match round.phase() {
                Phase::Sealed(_) | Phase::Ready(_) => self.watched.extend([uid]),
                Phase::Open | Phase::Failed { .. } => {
                    self.ended.extend(self.watched.take(&uid));
                    self.dormant.insert(uid);
                }
                Phase::Ended { .. } => continue,
            }
            self.undestroyed.insert(uid);
        }
        self.forget_ended(state);
        // A round can leave the state without a last change that is seen here, for example with a snapshot.
        if self.watched.len() + self.settled.len() + self.dormant.len() != state.live_round_count() {
            self.wake_all();
            self.forget_ended(state);
            self.dormant.retain(|uid| state.live_round(*uid).is_some());
        }
        self.have_lists_changed |= !self.ended.is_empty();
        let is_undestroyed = |round: &Round| round.is_shredded() && !round.is_destroyed_by(member);
        self.undestroyed.retain(|uid| state.live_round(*uid).is_some_and(is_undestroyed));
    }

    fn forget_ended(&mut self, state: &State) {
        self.ended.extend(self.watched.extract_if(.., |uid| state.live_round(*uid).is_none()));
    }

    /// Stops watching a round until it changes.
    pub(super) fn settle(&mut self, uid: RoundUid, files: FileDigests) {
        self.watched.remove(&uid);
        self.settled.insert(uid, files);
    }

    /// Watches a round again, if it is settled.
    pub(super) fn wake(&mut self, uid: RoundUid) {
        if let Some(files) = self.settled.remove(&uid) {
            self.watched.insert(uid);
            self.unsettled_files.push(files);
        }
    }

    pub(super) fn wake_all(&mut self) {
        while let Some(&uid) = self.settled.keys().next() {
            self.wake(uid);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{client_api::scenario::Scenario, ids::Digest, state::Command};

    const MEMBER: MemberId = MemberId(1);
    const FILES: FileDigests = FileDigests { encoding: Digest([1; 32]), hint: Digest([2; 32]) };

    fn with_a_settled_round() -> (Scenario, Attention, RoundUid) {
        let (mut scenario, mut attention) = (Scenario::new(), Attention::default());
        let uid = scenario.open(1);
        scenario.ready(uid);
        attention.follow(&scenario.state, MEMBER);
        attention.settle(uid, FILES);
        (scenario, attention, uid)
    }

    #[test]
    fn open_and_settled_rounds_are_not_watched_until_they_change() {
        let (mut scenario, mut attention, uid) = with_a_settled_round();
        let other = scenario.open(2);
        attention.follow(&scenario.state, MEMBER);
        assert_eq!(attention.watched, [].into());
        scenario.seal(other);
        scenario.apply(Command::Shred { uid });
        attention.follow(&scenario.state, MEMBER);
        assert_eq!((attention.watched, attention.undestroyed), ([uid, other].into(), [uid].into()));
    }

    #[test]
    fn a_round_has_ended_if_it_was_deleted_or_if_a_snapshot_lacks_it() {
        for is_deleted in [true, false] {
            let (mut scenario, mut attention, uid) = with_a_settled_round();
            scenario.apply(Command::DeleteRound { uid });
            attention.follow(&if is_deleted { scenario } else { Scenario::new() }.state, MEMBER);
            assert_eq!((attention.ended, attention.unsettled_files), (vec![uid], vec![FILES]));
        }
    }

    #[test]
    fn a_new_member_has_nothing_to_report_about_ended_rounds() {
        let (mut scenario, _, uid) = with_a_settled_round();
        scenario.apply(Command::DeleteRound { uid });
        scenario.apply(Command::Shred { uid });
        let mut attention = Attention::default();
        attention.follow(&scenario.state, MemberId(2));
        assert_eq!(attention.undestroyed, [].into());
    }
}
