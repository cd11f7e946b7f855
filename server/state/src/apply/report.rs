//! Encoding reports of members, and what follows once enough members have reported.

use std::collections::BTreeSet;

use super::Changes;
use crate::{
    AgreedEncoding, EncodingOutcome, Phase, RaftConfiguration, Reply, Round, State, Storage,
    ids::{ClusterTime, MemberId, RoundUid},
    member::Verdict,
};

impl State {
    pub(super) fn report_encoding(
        &mut self,
        uid: RoundUid,
        reseal: u32,
        member: MemberId,
        outcome: EncodingOutcome,
        changes: &mut Changes,
    ) -> Reply {
        if !self.configuration().raft.contains(member) {
            return Reply::Done;
        }
        let is_stored = self.report_means_stored();
        let Ok(round) = self.live_round_mut(uid) else { return Reply::Done };
        let current = match round.phase() {
            Phase::Sealed(sealing) => sealing.reseal == reseal,
            Phase::Ready(agreed) => agreed.reseal == reseal,
            Phase::Open | Phase::Failed { .. } | Phase::Ended { .. } => false,
        };
        if !current || round.record.reports.insert(member, outcome) == Some(outcome) {
            return Reply::Done;
        }
        if let Phase::Ready(agreed) = &mut round.record.phase
            && agreed.matches(outcome)
            && is_stored
        {
            agreed.held_by.insert(member);
        }
        self.save(uid, changes);
        self.evaluate_reports(uid, changes);
        Reply::Done
    }

    pub(super) fn report_held(&mut self, uid: RoundUid, member: MemberId, changes: &mut Changes) -> Reply {
        let present = self.configuration().raft.contains(member);
        if let Ok(round) = self.live_round_mut(uid)
            && let Phase::Ready(agreed) = &mut round.record.phase
            && present
            && agreed.held_by.insert(member)
        {
            self.save(uid, changes);
            self.evaluate_reports(uid, changes);
        }
        Reply::Done
    }

    pub(super) fn report_lost(&mut self, uid: RoundUid, member: MemberId, changes: &mut Changes) -> Reply {
        if let Ok(round) = self.live_round_mut(uid)
            && let Phase::Ready(agreed) = &mut round.record.phase
            && agreed.held_by.remove(&member)
        {
            self.save(uid, changes);
        }
        Reply::Done
    }

    /// Evaluates the reports of all rounds that wait for a majority, after a change of the configuration.
    pub(super) fn evaluate_all_reports(&mut self, changes: &mut Changes) {
        let waiting: Vec<_> = self.closing_rounds().map(Round::uid).collect();
        for uid in waiting {
            self.evaluate_reports(uid, changes);
        }
    }

    /// Makes a sealed round Ready if a majority of voters agrees, and records since when they disagree. For a Ready round,
    /// records when a majority has stored it.
    fn evaluate_reports(&mut self, uid: RoundUid, changes: &mut Changes) {
        let (raft, now) = (self.cluster.configuration.raft.clone(), self.clock());
        let storage = if self.report_means_stored() { Storage::BeforeReady } else { Storage::Pending };
        let Ok(round) = self.live_round_mut(uid) else { return };
        if round.evaluate_reports(&raft, now, storage) {
            self.save_phase_change(uid, changes);
        } else if let Phase::Ready(agreed) = &mut round.record.phase
            && agreed.storage == Storage::Pending
            && raft.has_majority(|voter| agreed.held_by.contains(&voter))
        {
            agreed.storage = Storage::At(now);
            self.save(uid, changes);
        }
    }
}

impl Round {
    /// Returns whether anything has changed.
    fn evaluate_reports(&mut self, raft: &RaftConfiguration, now: ClusterTime, storage: Storage) -> bool {
        let Phase::Sealed(sealing) = &mut self.record.phase else { return false };
        match raft.verdict(&self.record.reports) {
            Verdict::Agreed { input, encoding, hint } => {
                let mut agreed = AgreedEncoding {
                    reseal: sealing.reseal,
                    parameters: sealing.parameters.clone(),
                    sealed_at: sealing.sealed_at,
                    ready_at: now,
                    input,
                    encoding,
                    hint,
                    held_by: BTreeSet::new(),
                    storage,
                };
                if storage == Storage::BeforeReady {
                    let reports = self.record.reports.iter().filter(|(member, _)| raft.contains(**member));
                    agreed.held_by =
                        reports.filter(|(_, outcome)| agreed.matches(**outcome)).map(|(member, _)| *member).collect();
                }
                self.record.phase = Phase::Ready(agreed);
                true
            }
            Verdict::Disagreed | Verdict::Hopeless if sealing.disagreed_at.is_none() => {
                sealing.disagreed_at = Some(now);
                true
            }
            Verdict::Pending if sealing.disagreed_at.is_some() => {
                sealing.disagreed_at = None;
                true
            }
            Verdict::Disagreed | Verdict::Hopeless | Verdict::Pending => false,
        }
    }
}
