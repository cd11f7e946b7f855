//! Applies log entries, one at a time; each group of commands has a file of its own.

mod members;
mod publish;
mod report;

use silhouette_okvs::public_capacity;

use super::{
    ApplyResult, ChunkKey, Command, Effect, EncodingPlan, EndCause, Entry, ExpectedPhase, ExpectedWorkers,
    FieldViolation, Limits, Phase, Publication, Rejection, Reply, Round, RoundSecret, RoundSpec, Sealing, State,
    admission::reservation, encoding_plan::EncodingPlanError, index::KeyIndex, round::Totals,
};
use crate::ids::{ClusterTime, LogIndex, MemberId, RoundId, RoundUid, WorkerName};

/// What an entry changes besides the state itself.
struct Changes {
    index: LogIndex,
    effects: Vec<Effect>,
}

impl Changes {
    fn new(index: LogIndex) -> Self {
        Self { index, effects: Vec::new() }
    }

    fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    fn into_applied(self, reply: Result<Reply, Rejection>) -> ApplyResult {
        ApplyResult { reply, effects: self.effects }
    }
}

impl State {
    /// Applies a committed entry.
    pub fn apply(&mut self, index: LogIndex, entry: Entry) -> ApplyResult {
        let mut changes = Changes::new(index);
        self.last_applied = index;
        self.advance_clock(entry.time, &mut changes);
        let reply = self.apply_command(entry.command, &mut changes);
        changes.into_applied(reply)
    }

    fn apply_command(&mut self, command: Command, changes: &mut Changes) -> Result<Reply, Rejection> {
        match command {
            Command::Tick => Ok(Reply::Done),
            Command::AllocateMember { instance, record, replaces } => self.allocate_member(instance, record, replaces),
            Command::RegisterMember { record } => self.register_member(record),
            Command::StartRound { uid, id, spec } => self.start_round(uid, id, spec, changes),
            Command::AppendChunk { uid, worker, upload, sequence, pairs } => {
                self.append_chunk(uid, publish::Chunk { worker, upload, sequence, encoded: pairs }, changes)
            }
            Command::CommitPublication { uid, worker, upload, chunks, pairs, digest, chunks_digest } => {
                let commit = publish::Commit { worker, upload, chunks, pairs, digest, chunks_digest };
                self.commit_publication(uid, commit, changes)
            }
            Command::AbortPublication { uid, worker, upload, idle_since } => {
                Ok(self.abort_publication(uid, &worker, upload, idle_since, changes))
            }
            Command::Seal { uid, reseal, plan } => self.seal(uid, reseal, plan, changes),
            Command::ReportEncoding { uid, reseal, member, outcome } => {
                Ok(self.report_encoding(uid, reseal, member, outcome, changes))
            }
            Command::ReportHeld { uid, member } => Ok(self.report_held(uid, member, changes)),
            Command::ReportLost { uid, member } => Ok(self.report_lost(uid, member, changes)),
            Command::Shred { uid } => Ok(self.shred(uid, changes)),
            Command::ReportDestroyed { uid, member } => Ok(self.report_destroyed(uid, member, changes)),
            Command::Fail { uid, expected, reason } => Ok(self.fail(uid, expected, reason, changes)),
            Command::Expire { uid } => Ok(self.expire(uid, changes)),
            Command::DeleteRound { uid } => self.delete_round(uid, changes),
            Command::RaiseVersion { version } => Ok(self.raise_version(version)),
            Command::SetLimits { changes } => self.set_limits(&changes),
            Command::Revoke { entries } => {
                self.revoke(entries)?;
                changes.push(Effect::SaveRevoked);
                Ok(Reply::Done)
            }
        }
    }

    /// Advances the clock, never back, and frees the names of rounds whose retirement is over.
    fn advance_clock(&mut self, time: ClusterTime, changes: &mut Changes) {
        self.cluster.clock = self.cluster.clock.max(time);
        while let Some(uid) = self.lookup.next_reusable(self.cluster.clock) {
            if let Some(round) = self.rounds.remove(&uid) {
                self.lookup.forget(&round);
            }
            changes.push(Effect::RemoveRound { uid });
        }
    }

    /// A live round, as a mutable reference.
    fn live_round_mut(&mut self, uid: RoundUid) -> Result<&mut Round, Rejection> {
        self.rounds.get_mut(&uid).filter(|round| !round.is_ended()).ok_or(Rejection::RoundNotFound { uid })
    }

    /// A live round, as a mutable reference, and the limits that apply to it.
    fn live_round_and_limits(&mut self, uid: RoundUid) -> Result<(&mut Round, Limits), Rejection> {
        let limits = self.limits_of(self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?).clone();
        Ok((self.live_round_mut(uid)?, limits))
    }

    /// Records that a round has changed: gives it a new revision and has it stored.
    fn save(&mut self, uid: RoundUid, changes: &mut Changes) {
        debug_assert!(
            self.round(uid).is_none_or(|round| round.totals == Totals::of(round.secret.publications.values())),
            "the totals are out of date"
        );
        self.revise(uid, Effect::SaveRound { uid }, changes);
    }

    /// Like [`State::save`], if only the publication of `worker` has changed.
    fn save_publication(&mut self, uid: RoundUid, worker: WorkerName, changes: &mut Changes) {
        self.revise(uid, Effect::SavePublication { uid, worker }, changes);
    }

    fn revise(&mut self, uid: RoundUid, effect: Effect, changes: &mut Changes) {
        let Some(round) = self.rounds.get_mut(&uid) else { return };
        round.record.revision = changes.index;
        self.lookup.update(round, &self.cluster.limits);
        if !changes.effects.contains(&effect) {
            changes.push(effect);
        }
    }

    /// Like [`State::save`], for a round that has entered another phase.
    fn save_phase_change(&mut self, uid: RoundUid, changes: &mut Changes) {
        if let Some(round) = self.rounds.get_mut(&uid) {
            round.reserve(&self.cluster.limits);
        }
        self.last_phase_change = changes.index;
        self.save(uid, changes);
    }
}

impl Round {
    /// Updates the memory that the round reserves in its current phase, in a cluster founded with these limits.
    pub(super) fn reserve(&mut self, founding: &Limits) {
        self.reserved = self.reservation(self.record.limits.as_deref().unwrap_or(founding));
    }
}

impl State {
    fn start_round(
        &mut self,
        uid: RoundUid,
        id: RoundId,
        spec: RoundSpec,
        changes: &mut Changes,
    ) -> Result<Reply, Rejection> {
        if let Some(round) = self.round_by_id(&id) {
            let fields = round.spec().differences(&spec);
            return if fields.is_empty() {
                Ok(Reply::Round { uid: round.uid() })
            } else {
                Err(Rejection::RoundSpecDiffers { id, fields })
            };
        }
        if self.tombstone(&id).is_some() || self.round(uid).is_some() {
            return Err(Rejection::RoundIdRetired { id });
        }
        if !self.formed() {
            return Err(Rejection::ClusterForming);
        }
        let violations = spec.violations(self.limits());
        if !violations.is_empty() {
            return Err(Rejection::InvalidRequest { violations });
        }
        self.check_room()?;
        let limits = self.limits_for(&spec);
        let reserved = reservation(&spec, limits.as_deref().unwrap_or(&self.cluster.limits));
        self.admit(&id, reserved.map_err(|error| unencodable_spec(&error))?)?;

        let order = self.cluster.rounds_started;
        self.cluster.rounds_started += 1;
        let mut round = Round::open(uid, id, spec, order, changes.index, self.clock());
        round.record.limits = limits;
        self.rounds.insert(uid, round);
        self.save_phase_change(uid, changes);
        Ok(Reply::Round { uid })
    }

    fn check_room(&self) -> Result<(), Rejection> {
        let &Limits { max_rounds, max_open_rounds, .. } = self.limits();
        if self.live_round_count() >= max_rounds as usize {
            return Err(Rejection::TooManyRounds { limit: max_rounds });
        }
        let open =
            self.unshredded_rounds().filter(|round| matches!(round.phase(), Phase::Open | Phase::Sealed(_))).count();
        if open >= max_open_rounds as usize {
            return Err(Rejection::TooManyOpenRounds { limit: max_open_rounds });
        }
        Ok(())
    }
}

/// Rejects a spec that is within the limits but cannot be encoded: too many pairs for values of that length.
fn unencodable_spec(error: &EncodingPlanError) -> Rejection {
    let sentence = format!("too many pairs for values of this length: {error}");
    Rejection::InvalidRequest { violations: vec![FieldViolation { field: "max_pairs", sentence }] }
}

impl State {
    fn seal(
        &mut self,
        uid: RoundUid,
        reseal: u32,
        plan: EncodingPlan,
        changes: &mut Changes,
    ) -> Result<Reply, Rejection> {
        let (version, now, max_reseals) = (self.encoding_version(), self.clock(), self.limits().max_reseals);
        let round = self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        let sealed_at = match round.phase() {
            Phase::Open if reseal == 0 => now,
            Phase::Sealed(sealing)
                if reseal == sealing.reseal + 1
                    && reseal <= max_reseals
                    && self.is_without_agreement(round, sealing, now) =>
            {
                sealing.sealed_at
            }
            _ => return Ok(Reply::Done),
        };
        let round = self.live_round_mut(uid)?;
        let EncodingPlan { parameters, cell_seed } = plan;
        let fits = Some(parameters.encoding_version) == version
            && public_capacity(round.pairs(), round.spec().max_pairs) == Ok(parameters.capacity)
            && parameters.plan(round.spec().rows()).is_ok();
        if !fits {
            return Err(Rejection::PlanOutdated { id: round.id().clone() });
        }
        round.drop_staged(changes);
        round.index = KeyIndex::default();
        round.record.reports.clear();
        round.secret.cell_seed = Some(cell_seed);
        round.record.phase = Phase::Sealed(Sealing { reseal, parameters, sealed_at, disagreed_at: None });
        self.save_phase_change(uid, changes);
        Ok(Reply::Done)
    }

    fn fail(&mut self, uid: RoundUid, expected: ExpectedPhase, reason: String, changes: &mut Changes) -> Reply {
        let at = self.clock();
        let Some(round) = self.live_round(uid) else { return Reply::Done };
        // The last worker may have published, or members agreed, since the leader proposed this.
        let still_due = match (round.phase(), expected) {
            (Phase::Open, ExpectedPhase::Open) => round.has_missed_deadline(at),
            (Phase::Sealed(sealing), ExpectedPhase::Sealed { reseal }) => {
                sealing.reseal == reseal && self.is_without_agreement(round, sealing, at)
            }
            _ => false,
        };
        if still_due && let Ok(round) = self.live_round_mut(uid) {
            round.drop_content(changes);
            round.record.phase = Phase::Failed { reason, at };
            self.save_phase_change(uid, changes);
        }
        Reply::Done
    }
}

impl Round {
    /// Drops publications that are staged but not committed.
    fn drop_staged(&mut self, changes: &mut Changes) {
        let uid = self.uid();
        let staged =
            self.secret.publications.extract_if(.., |_, publication| matches!(publication, Publication::Staged(_)));
        let keys: Vec<ChunkKey> = staged
            .flat_map(|(worker, publication)| {
                let (upload, chunks) = publication.chunks();
                ChunkKey::all(uid, &worker, upload, chunks)
            })
            .collect();
        self.recount();
        if !keys.is_empty() {
            changes.push(Effect::DropChunks { keys });
        }
    }

    /// Drops all pairs and everything derived from them, because they will not be encoded.
    fn drop_content(&mut self, changes: &mut Changes) {
        self.drop_secret(changes);
        self.index = KeyIndex::default();
        self.record.reports.clear();
    }

    fn drop_secret(&mut self, changes: &mut Changes) {
        let keys = self.chunk_keys();
        if !keys.is_empty() {
            changes.push(Effect::DropChunks { keys });
        }
        self.secret = RoundSecret::default();
        self.recount();
    }
}

impl State {
    /// Lets members destroy the pairs of a round that no longer needs them.
    fn shred(&mut self, uid: RoundUid, changes: &mut Changes) -> Reply {
        let Some(round) = self.rounds.get_mut(&uid) else { return Reply::Done };
        let needed = matches!(round.phase(), Phase::Open | Phase::Sealed(_));
        if needed || round.is_shredded() {
            return Reply::Done;
        }
        round.drop_secret(changes);
        round.record.shredded = true;
        changes.push(Effect::Shred { uid });
        self.save(uid, changes);
        Reply::Done
    }

    fn report_destroyed(&mut self, uid: RoundUid, member: MemberId, changes: &mut Changes) -> Reply {
        let present = self.configuration().raft.contains(member);
        if let Some(round) = self.rounds.get_mut(&uid)
            && present
            && round.is_shredded()
            && round.record.destroyed_by.insert(member)
        {
            self.save(uid, changes);
        }
        Reply::Done
    }

    fn expire(&mut self, uid: RoundUid, changes: &mut Changes) -> Reply {
        let now = self.clock();
        let until = self.live_round(uid).and_then(Round::retained_until);
        if until.is_some_and(|until| until <= now) {
            self.end(uid, EndCause::Expired, changes);
        }
        Reply::Done
    }

    fn delete_round(&mut self, uid: RoundUid, changes: &mut Changes) -> Result<Reply, Rejection> {
        let round = self.round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        if !round.is_ended() {
            self.end(uid, EndCause::Deleted, changes);
        }
        Ok(Reply::Done)
    }

    /// Ends a live round. Its record becomes the tombstone that keeps its name from being reused, and keeps nothing
    /// else.
    fn end(&mut self, uid: RoundUid, cause: EndCause, changes: &mut Changes) {
        let (at, limits) = (self.clock(), self.cluster.limits.clone());
        let Ok(round) = self.live_round_mut(uid) else { return };
        round.drop_content(changes);
        let workers = round.spec().expected.workers();
        round.record.spec = RoundSpec::new(ExpectedWorkers::Count(workers), &limits);
        round.record.published.clear();
        round.record.limits = None;
        round.record.phase = Phase::Ended { cause, at };
        self.save_phase_change(uid, changes);
    }
}
