//! Applies log entries, one at a time; each group of commands has a file of its own.

mod deletion;
mod hashed_lists;
mod members;
mod migration;
mod publish;
mod report;
mod runs;
mod steps;

use std::{borrow::Cow, collections::BTreeMap, mem};

use bytes::Bytes;
use publish::Decision;
pub use runs::Admission;

use super::{
    ApplyResult, ChunkKey, Command, CommittedUpload, Effect, EncodingPlan, EndCause, Entry, ExpectedPhase,
    ExpectedWorkers, Limits, Note, Phase, PhaseName, Publication, Rejection, Reply, RestoreError, Round, RoundRecord,
    RoundSecret, RoundSpec, RunEnd, Sealing, Seeds, State, chunk_reader::ChunkReader, index::KeyIndex,
    memory::plain_bytes, round::Totals,
};
use crate::ids::{ClusterTime, LogIndex, MemberId, RoundId, RoundUid, WorkerName};

/// An entry for which [`State::prepare`] has done the slow work.
#[must_use = "the key index is ahead of the state until this is applied"]
pub struct PreparedEntry {
    time: ClusterTime,
    work: Work,
    damage: Option<RestoreError>,
}

impl PreparedEntry {
    /// The first chunk that the entry needed and could not read. Its outcome may then differ from that on other members.
    pub fn damage(&self) -> Option<&RestoreError> {
        self.damage.as_ref()
    }
}

enum Work {
    /// With the seeds that seal the round if this entry completes it.
    Decided(Decision, Option<Seeds>),
    Command(Command),
}

/// An entry that has changed the state.
#[must_use = "its effects have to be carried out"]
pub struct AppliedEntry {
    changes: Changes,
    reply: Result<Reply, Rejection>,
}

impl AppliedEntry {
    /// Lists the entry's effects, and frees the memory of what it has dropped. Both are slow for a large round.
    pub fn finish(self) -> ApplyResult {
        self.changes.into_applied(self.reply)
    }
}

/// What an entry changes besides the state itself.
struct Changes {
    index: LogIndex,
    effects: Vec<PendingEffect>,
    /// Key indexes that are no longer needed.
    dropped_indexes: Vec<KeyIndex>,
}

enum PendingEffect {
    Listed(Effect),
    /// The chunks of these publications are dropped.
    DropChunks(RoundUid, BTreeMap<WorkerName, Publication>),
}

impl Changes {
    fn new(index: LogIndex) -> Self {
        Self { index, effects: Vec::new(), dropped_indexes: Vec::new() }
    }

    fn push(&mut self, effect: Effect) {
        self.effects.push(PendingEffect::Listed(effect));
    }

    fn contains(&self, effect: &Effect) -> bool {
        self.effects.iter().any(|pending| matches!(pending, PendingEffect::Listed(listed) if listed == effect))
    }

    fn drop_chunks(&mut self, uid: RoundUid, publications: BTreeMap<WorkerName, Publication>) {
        self.effects.push(PendingEffect::DropChunks(uid, publications));
    }

    fn into_applied(self, reply: Result<Reply, Rejection>) -> ApplyResult {
        let list = |pending| match pending {
            PendingEffect::Listed(effect) => Some(effect),
            PendingEffect::DropChunks(uid, publications) => {
                let keys: Vec<_> = RoundSecret { publications, ..RoundSecret::default() }.chunk_keys(uid).collect();
                (!keys.is_empty()).then_some(Effect::DropChunks { keys })
            }
        };
        ApplyResult { reply, effects: self.effects.into_iter().filter_map(list).collect() }
    }
}

impl State {
    /// Applies a committed entry. `read` returns a chunk that an earlier entry has stored.
    pub fn apply(
        &mut self,
        index: LogIndex,
        entry: Entry,
        read: impl FnMut(&ChunkKey) -> Option<Bytes>,
    ) -> ApplyResult {
        let prepared = self.prepare(entry, read);
        self.apply_prepared(index, prepared).finish()
    }

    /// The first step of [`State::apply`], which does all the work that grows with the number of pairs. Others may read
    /// the state meanwhile. The result must be applied before anything else changes the state.
    pub fn prepare(
        &self,
        Entry { time, command }: Entry,
        mut read: impl FnMut(&ChunkKey) -> Option<Bytes>,
    ) -> PreparedEntry {
        let mut reader = ChunkReader::new(&mut read);
        let now = self.clock().max(time);
        let (decision, seeds) = match command {
            Command::AppendChunk { uid, worker, upload, sequence, pairs } => {
                let chunk = publish::Chunk { worker, upload, sequence, encoded: pairs };
                (self.append_chunk(uid, chunk, now, &mut reader), None)
            }
            Command::CommitPublication { uid, worker, upload, chunks, pairs, digest, chunks_digest, seeds, note } => {
                let commit = publish::Commit { worker, upload, chunks, pairs, digest, chunks_digest };
                (self.commit_publication(uid, commit, Note { content: note, at: now }, &mut reader), seeds)
            }
            Command::Publish { uid, worker, upload, pairs, seeds, digest, note } => {
                let chunk = publish::Chunk { worker, upload, sequence: 0, encoded: pairs };
                (self.publish(uid, chunk, digest, Note { content: note, at: now }, &mut reader), Some(seeds))
            }
            Command::AbortPublication { uid, worker, upload, idle_since } => {
                (Ok(self.abort_publication(uid, worker, upload, idle_since)), None)
            }
            command => return PreparedEntry { time, work: Work::Command(command), damage: None },
        };
        let decision = decision.unwrap_or_else(|rejection| Decision::only(Err(rejection)));
        PreparedEntry { time, work: Work::Decided(decision, seeds), damage: reader.into_damage() }
    }

    /// The second step of [`State::apply`], and the only one that needs the state to itself.
    pub fn apply_prepared(&mut self, index: LogIndex, entry: PreparedEntry) -> AppliedEntry {
        let mut changes = Changes::new(index);
        self.last_applied = index;
        self.advance_clock(entry.time, &mut changes);
        let reply = match entry.work {
            Work::Decided(decision, seeds) => self.carry_out(decision, seeds, &mut changes),
            Work::Command(command) => self.apply_command(command, &mut changes),
        };
        AppliedEntry { changes, reply }
    }

    fn apply_command(&mut self, command: Command, changes: &mut Changes) -> Result<Reply, Rejection> {
        match command {
            Command::Tick => Ok(Reply::Done),
            Command::AllocateMember { instance, record, replaces } => self.allocate_member(instance, record, replaces),
            Command::RegisterMember { record } => self.register_member(record),
            Command::StartRound { uid, id, spec } => self.start_round(uid, id, spec, changes),
            Command::AppendChunk { .. }
            | Command::CommitPublication { .. }
            | Command::Publish { .. }
            | Command::AbortPublication { .. } => {
                unreachable!("publications are decided when they are prepared")
            }
            Command::Grow { uid } => self.grow(uid, changes),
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
            Command::DeleteConditionally { uid, unless_in_service, if_kept } => {
                self.check_deletion(uid, unless_in_service, if_kept)?;
                self.delete_round(uid, changes)
            }
            Command::Run(command) => self.apply_to_run(command, changes),
            Command::RollBack { from, to } => self.roll_back(from, to, changes),
            Command::AttachManifest { uid, manifest, replaces, parts, expires_ms, pruning } => {
                if self.check_manifest(uid, &manifest, replaces, &parts)? {
                    self.attach_manifest(uid, manifest, parts, expires_ms, changes);
                    if let Some(pruning) = pruning {
                        self.prune(uid, pruning, changes);
                    }
                }
                Ok(Reply::Done)
            }
            Command::RaiseVersion { version } => Ok(self.raise_version(version)),
            Command::SetLimits { changes } => self.set_limits(&changes),
            Command::Revoke { entries } => {
                self.revoke(entries)?;
                changes.push(Effect::SaveRevoked);
                Ok(Reply::Done)
            }
        }
    }

    /// Advances the clock, never back, and frees the names of rounds and runs whose retirement is over.
    fn advance_clock(&mut self, time: ClusterTime, changes: &mut Changes) {
        self.cluster.clock = self.cluster.clock.max(time);
        while let Some(uid) = self.remove_reusable() {
            changes.push(Effect::RemoveRound { uid });
        }
        while let Some(uid) = self.remove_reusable_run() {
            changes.push(Effect::SaveRun { uid });
        }
    }

    /// A live round, as a mutable reference.
    fn live_round_mut(&mut self, uid: RoundUid) -> Result<&mut Round, Rejection> {
        self.rounds.get_mut(&uid).filter(|round| !round.is_ended()).ok_or(Rejection::RoundNotFound { uid })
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
        if matches!(round.phase(), Phase::Open) {
            round.update_charge(&self.cluster.limits);
        }
        self.lookup.update(round, &self.cluster.limits);
        self.shrink(uid);
        if !changes.contains(&effect) {
            changes.push(effect);
        }
    }

    /// Like [`State::save`], for a round that has entered another phase.
    fn save_phase_change(&mut self, uid: RoundUid, changes: &mut Changes) {
        if let Some(round) = self.rounds.get_mut(&uid) {
            round.update_sizes(&self.cluster.limits);
            round.is_phase_restored = false;
        }
        self.save(uid, changes);
        self.follow_phase(uid, changes);
    }
}

impl Round {
    /// Whether a further start is the first to state the type of an open round's rows. Workers of 0.10 state only their length, and
    /// if the round recorded no type, two later workers could publish different ones.
    pub fn adopts_row_type_of(&self, requested: &RoundSpec) -> bool {
        self.phase().name() == PhaseName::Open && self.spec().row_type.is_none() && requested.row_type.is_some()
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
        self.check_not_of_run(&id, &spec)?;
        if let Some(round) = self.round_by_id(&id) {
            round.spec().check_repeated_start(&id, &spec)?;
            let uid = round.uid();
            if round.adopts_row_type_of(&spec) {
                self.live_round_mut(uid)?.record.spec.row_type = spec.row_type;
                self.save(uid, changes);
            }
            return Ok(Reply::Round { uid });
        }
        if self.has_round(uid) {
            return Err(Rejection::RoundIdRetired { id });
        }
        self.check_new_round(&id, &spec, self.clock())?;

        let (limits, is_small) = (self.limits_for(&spec), self.starts_small(&spec));
        let order = self.cluster.rounds_started;
        self.cluster.rounds_started += 1;
        let record =
            RoundRecord { limits, is_small, ..RoundRecord::open(uid, id, spec, order, changes.index, self.clock()) };
        self.rounds.insert(uid, Round::of(record, RoundSecret::default()));
        self.save_phase_change(uid, changes);
        Ok(Reply::Round { uid })
    }

    fn grow(&mut self, uid: RoundUid, changes: &mut Changes) -> Result<Reply, Rejection> {
        let Some(round) = self.live_round(uid).filter(|round| self.may_grow(round)) else { return Ok(Reply::Done) };
        self.admit(round.id(), self.growth_bytes(round))?;
        let now = self.clock();
        let round = self.live_round_mut(uid)?;
        // Its worker is about to go on.
        (round.record.is_small, round.published_at) = (false, Some(now));
        self.save_phase_change(uid, changes);
        Ok(Reply::Done)
    }

    /// Rejects a round that does not exist yet, unless it can be started at `now`. A leader asks this before it proposes the start,
    /// so that a refusal takes neither a log entry nor a key.
    pub fn check_new_round(&self, id: &RoundId, spec: &RoundSpec, now: ClusterTime) -> Result<(), Rejection> {
        spec.step.map_or(Ok(()), |step| self.check_next_step(step))?;
        if self.is_retired(id, now) {
            return Err(Rejection::RoundIdRetired { id: id.clone() });
        }
        if !self.formed() {
            return Err(Rejection::ClusterForming);
        }
        let violations = spec.violations(self.limits());
        if !violations.is_empty() {
            return Err(Rejection::InvalidRequest { violations });
        }
        self.check_series(id, spec)?;
        self.check_seed(id, spec)?;
        // A step takes its run's place. Otherwise a full cluster would stall the runs that are about to make room.
        self.check_room(usize::from(spec.step.is_none()))?;
        self.check_memory(id, spec, 0)
    }

    /// Rejects this many new rounds, of which one is open at a time, if the cluster would have too many.
    fn check_room(&self, rounds: usize) -> Result<(), Rejection> {
        self.check_stored_room(rounds)?;
        let &Limits { max_open_rounds, .. } = self.limits();
        if self.unfinished_round_count() >= max_open_rounds as usize {
            return Err(Rejection::TooManyOpenRounds { limit: max_open_rounds });
        }
        Ok(())
    }

    /// Rejects this many new rounds or runs, if the cluster would have too many.
    fn check_stored_room(&self, new: usize) -> Result<(), Rejection> {
        let limit = self.limits().max_rounds;
        if new > 0 && self.stored_count() + new > limit as usize {
            Err(Rejection::TooManyRounds { limit })
        } else {
            Ok(())
        }
    }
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
            Phase::Open if reseal == 0 => self.check_minimum(round).map(|()| now)?,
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
        let EncodingPlan { mut parameters, cell_seed } = plan;
        if Some(parameters.encoding_version) != version || !parameters.fit(round) {
            return Err(Rejection::PlanOutdated { id: round.id().clone() });
        }
        round.drop_staged(changes);
        round.drop_index(changes);
        parameters.plain_bytes = round.spec().plain.then(|| plain_bytes(round.totals.charged_bytes));
        round.record.reports.clear();
        round.secret.cell_seed = Some(cell_seed);
        round.record.phase = Phase::Sealed(Sealing { reseal, parameters, sealed_at, disagreed_at: None });
        self.save_phase_change(uid, changes);
        Ok(Reply::Done)
    }

    /// Seals a round that an entry with these seeds has just completed. If that fails, the leader's timer tries again.
    fn seal_completed(&mut self, uid: RoundUid, seeds: &Seeds, changes: &mut Changes) {
        if let Ok(plan) = self.seal_plan(uid, *seeds.hash.expose(), *seeds.cell.expose()) {
            self.seal(uid, 0, plan, changes).ok();
        }
    }

    fn fail(&mut self, uid: RoundUid, expected: ExpectedPhase, reason: String, changes: &mut Changes) -> Reply {
        let at = self.clock();
        let Some(round) = self.live_round(uid) else { return Reply::Done };
        // The last worker may have published, or members agreed, since the leader proposed this.
        let still_due = match (round.phase(), expected) {
            (Phase::Open, ExpectedPhase::Open) => round.has_missed_deadline(at),
            (Phase::Open, ExpectedPhase::Small) => self.may_grow(round),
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
        changes.drop_chunks(uid, staged.collect());
        self.recount();
    }

    fn drop_index(&mut self, changes: &mut Changes) {
        changes.dropped_indexes.extend(self.index.lock().take().map(|index| *index));
    }

    /// Drops all pairs and everything derived from them, because they will not be encoded.
    fn drop_content(&mut self, changes: &mut Changes) {
        self.drop_secret(changes);
        self.drop_index(changes);
        self.record.reports.clear();
    }

    fn drop_secret(&mut self, changes: &mut Changes) {
        changes.drop_chunks(self.uid(), mem::take(&mut self.secret).publications);
        self.recount();
    }
}

impl State {
    /// Lets members destroy the pairs of a round that no longer needs them.
    fn shred(&mut self, uid: RoundUid, changes: &mut Changes) -> Reply {
        let Some(round) = self.rounds.get_mut(&uid) else { return Reply::Done };
        let needed = match round.phase() {
            Phase::Open | Phase::Sealed(_) => true,
            Phase::Ready(agreed) => agreed.stored_at().is_none(),
            Phase::Failed { .. } | Phase::Ended { .. } => false,
        };
        if needed || round.is_shredded() {
            return Reply::Done;
        }
        let kept = round.published().filter(|_| round.spec().keeps_receipts());
        let receipts = kept.map(|(worker, published)| (worker.clone(), published.digest)).collect();
        let note =
            |(worker, published): (&WorkerName, &CommittedUpload)| Some((worker.clone(), published.note.clone()?));
        let notes = round.published().filter_map(note).collect();
        round.drop_secret(changes);
        (round.secret.receipts, round.secret.notes) = (receipts, notes);
        round.record.shredded = true;
        changes.push(Effect::Shred { uid });
        self.save(uid, changes);
        Reply::Done
    }

    fn report_destroyed(&mut self, uid: RoundUid, member: MemberId, changes: &mut Changes) -> Reply {
        let is_news = self.round(uid).is_some_and(|round| round.is_shredded() && !round.is_destroyed_by(member));
        if is_news
            && self.configuration().raft.contains(member)
            && let Some(mut round) = self.rounds.remove(&uid).or_else(|| self.round(uid).map(Cow::into_owned))
        {
            round.record.destroyed_by.insert(member);
            self.rounds.insert(uid, round);
            self.save(uid, changes);
        }
        Reply::Done
    }

    fn expire(&mut self, uid: RoundUid, changes: &mut Changes) -> Reply {
        let now = self.clock();
        let Some(round) = self.live_round(uid) else { return Reply::Done };
        // It may have joined a list since the leader proposed this. The leader then deletes the earlier lists first.
        let is_too_early = round.spec().hashed && self.earlier_list(round).is_some();
        if round.retained_until().is_some_and(|until| until <= now) && !is_too_early {
            self.end_list(uid, EndCause::Expired, changes);
        }
        Reply::Done
    }

    fn delete_round(&mut self, uid: RoundUid, changes: &mut Changes) -> Result<Reply, Rejection> {
        let step = self.round(uid).ok_or(Rejection::RoundNotFound { uid })?.spec().step;
        self.end_list(uid, EndCause::Deleted, changes);
        // A run cannot go on without its newest step.
        if let Some(step) = step.filter(|step| self.live_run(step.run).is_ok_and(|run| step.number >= run.step)) {
            self.end_run(step.run, RunEnd::Deleted, changes);
        }
        Ok(Reply::Done)
    }

    /// Ends a round if it is live, and with it the other rounds of its list.
    fn end_list(&mut self, uid: RoundUid, cause: EndCause, changes: &mut Changes) {
        let Some(round) = self.live_round(uid) else { return };
        for uid in self.rounds_of_list(round).map(Round::uid).collect::<Vec<_>>() {
            self.end(uid, cause, changes);
        }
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
        round.record.manifest = None;
        round.record.parts.clear();
        round.record.signature_expires_ms = None;
        round.record.part_of = None;
        round.record.is_small = false;
        round.record.phase = Phase::Ended { cause, at };
        self.save_phase_change(uid, changes);
    }
}
