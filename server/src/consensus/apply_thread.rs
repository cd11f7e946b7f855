//! The apply thread: applies committed entries to the state and writes the changes to disk, answers the calls that wait
//! for them, prepares snapshots, and destroys keys. It never waits for the raft thread.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use bytes::Bytes;
use parking_lot::Mutex;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use raft::prelude::{Entry, HardState, SnapshotMetadata};

use super::{
    Network, backpressure,
    handle::{fence_unless_alone, is_only_voter},
    index_cache::IndexCache,
    log::{command_id, decode_change, decode_command},
    membership::raft_configuration,
    messages::{CommittedEntry, Input, Inputs, Progress, Shared, Task, TaskQueue},
    snapshots::OutgoingSnapshot,
};
use crate::{
    ids::{LogIndex, ProposalId, RoundUid, RunUid, WorkerName},
    state::{self, ApplyResult, ChunkKey, Command, Effect, MemberState, Rejection, Reply, State},
    storage::{Fault, StateBatch, StorageError, TolerantReader, changes_configuration},
    transport::Roster,
};

pub(super) struct ApplyThread {
    shared: Arc<Shared>,
    network: Arc<dyn Network>,
    inputs: Inputs,
    /// Index, term and configuration up to which entries have been applied.
    applied: SnapshotMetadata,
    /// What was last given to the network.
    roster: Roster,
    indexes: IndexCache,
}

/// The result for a call, to be sent once the batch of its entry has been written.
type Answer = (LogIndex, Option<ProposalId>, Result<Reply, Rejection>);

impl ApplyThread {
    pub(super) fn new(
        shared: Arc<Shared>,
        network: Arc<dyn Network>,
        inputs: Inputs,
        applied: SnapshotMetadata,
        index_bytes: u64,
    ) -> Self {
        let mut thread =
            Self { shared, network, inputs, applied, roster: Roster::default(), indexes: IndexCache::new(index_bytes) };
        // Before any peer's request is checked.
        thread.update_peers();
        thread
    }

    /// Runs until it is told to stop, or fails; the raft thread then stops serving.
    pub(super) fn run(mut self, tasks: &TaskQueue) {
        let result = catch_unwind(AssertUnwindSafe(|| self.work(tasks)));
        let fault = match result {
            Ok(Ok(())) => return,
            Ok(Err(error)) => Fault::from(&error),
            Err(_) => Fault::other("internal error: an invariant of the state was violated"),
        };
        self.inputs.send(Input::Fault(fault)).ok();
    }

    fn work(&mut self, tasks: &TaskQueue) -> Result<(), StorageError> {
        while let Ok(task) = tasks.recv() {
            // After a failure, queued entries must not be applied: one would be missing before them.
            match task {
                Task::Apply(entries) => self.apply(entries)?,
                Task::Install { state, metadata, hard_state, done } => {
                    // The previous state is freed after the answer.
                    let installed = self.install(*state, metadata, hard_state.as_ref());
                    let (previous, result) =
                        installed.map_or_else(|error| (None, Err(error)), |state| (Some(state), Ok(())));
                    done.send(result).ok();
                    drop(previous);
                }
                Task::Prepare => self.prepare()?,
                Task::Destroy(rounds) => self.destroy(&rounds)?,
                Task::Stop => break,
            }
        }
        Ok(())
    }

    /// Applies entries, writes their changes together with the applied index, and only then answers the calls.
    pub(super) fn apply(&mut self, entries: Vec<CommittedEntry>) -> Result<(), StorageError> {
        let shared = Arc::clone(&self.shared);
        let begun = Instant::now();
        let mut batch = shared.store.state_batch();
        let mut answers: Vec<Answer> = Vec::with_capacity(entries.len());
        let mut changed = BatchChanges::default();
        let mut refused_starts = Vec::new();
        let mut members_changed = false;
        let bytes = backpressure::bytes(entries.iter().map(|committed| &committed.entry));
        for CommittedEntry { entry, configuration } in entries {
            let index = LogIndex(entry.index);
            (self.applied.index, self.applied.term) = (entry.index, entry.term);
            let (id, applied) = if changes_configuration(&entry) {
                members_changed = true;
                let change = decode_change(&entry.context);
                let id = change.as_ref().map(|(id, _)| *id);
                let applied = match configuration {
                    Some(conf_state) => {
                        let raft = raft_configuration(&conf_state);
                        self.applied.conf_state = Some(conf_state);
                        shared.state.write().apply_membership(index, change.as_ref().map(|(_, change)| change), raft)
                    }
                    None => refused_change(),
                };
                (id, applied)
            } else if entry.data.is_empty() {
                (None, ApplyResult { reply: Ok(Reply::Done), effects: Vec::new() })
            } else {
                let command = decode_command(&entry.data).map_err(StorageError::damaged("log entry"))?;
                members_changed |=
                    matches!(command.command, Command::AllocateMember { .. } | Command::RegisterMember { .. });
                let started_round =
                    if let Command::StartRound { uid, .. } = &command.command { Some(*uid) } else { None };
                let kind = command.command.kind();
                let applied = self.apply_command(index, command, &changed.chunks)?;
                shared.counts.count(kind, applied.reply.is_ok());
                // Logged on every member: index and term identify an entry across members.
                tracing::debug!(index = index.0, term = entry.term, command = kind, "applied");
                refused_starts.extend(started_round.filter(|uid| !shared.state.read().has_round(*uid)));
                (command_id(&entry.context), applied)
            };
            for effect in applied.effects {
                changed.record(effect, &entry, &mut batch)?;
            }
            answers.push((index, id, applied.reply));
        }
        let state = shared.state.read();
        changed.save(&state, &mut batch)?;
        batch.write(&state, &self.applied)?;
        shared.ready_rounds.update(&state, changed.whole.iter().copied());
        changed.whole.iter().filter(|uid| state.index_bytes(**uid).is_none()).for_each(|uid| self.indexes.forget(*uid));
        if changed.has_revoked {
            shared.revoked.send_replace(Arc::clone(state.revoked()));
        }
        drop(state);
        shared.counts.observe_batch(begun.elapsed());
        shared.backlog.remove(bytes);
        // Every start draws a new uid, and its key is created with the log entry. Without this, keys of refused starts
        // would accumulate.
        shared.store.discard_keys(&refused_starts)?;
        if members_changed {
            self.members_changed()?;
        }
        self.wake_watches(&changed);
        self.report(answers, changed.shredded);
        Ok(())
    }

    /// A fenced member wakes all watches, so that they end and their clients ask another member.
    fn wake_watches(&self, changed: &BatchChanges) {
        let signals = &self.shared.round_signals;
        if self.shared.store.fence().is_some() {
            return signals.all();
        }
        changed.whole.iter().for_each(|uid| signals.milestone(*uid));
        changed.publications.keys().for_each(|uid| signals.publication(*uid));
        changed.runs.iter().for_each(|uid| signals.run(*uid));
    }

    /// Applies one command. `unwritten` are the chunks that earlier entries of the batch have stored. The batch cannot be written
    /// first, since the applied index is already this entry's.
    fn apply_command(
        &mut self,
        index: LogIndex,
        entry: state::Entry,
        unwritten: &BTreeMap<ChunkKey, Bytes>,
    ) -> Result<ApplyResult, StorageError> {
        let Shared { store, state, member, indexing, index_misses, .. } = &*self.shared;
        let (round, begun, mut reader) = (entry.command.indexed_round(), Instant::now(), TolerantReader::of(store));
        let is_evicted = |uid| state.read().index_bytes(uid).is_none();
        let (was_evicted, mut has_read) = (round.is_some_and(is_evicted), false);
        indexing.store(true, Ordering::Relaxed);
        // This is the only thread that writes the state, so its read lock delays no reader.
        let prepared = state.read().prepare(entry, |key| {
            has_read = true;
            unwritten.get(key).cloned().or_else(|| reader.read(key))
        });
        indexing.store(false, Ordering::Relaxed);
        if was_evicted && has_read {
            index_misses.add(begun.elapsed());
        }
        // Without its chunks, this member may decide otherwise than the others. So it stops or is fenced before anyone learns how.
        if let Some(damage) = reader.finish(prepared.damage())? {
            fence_unless_alone(store, is_only_voter(&state.read(), *member), damage);
        }
        let applied = state.write().apply_prepared(index, prepared);
        if let Some(uid) = round {
            let state = state.read();
            match state.index_bytes(uid) {
                Some(bytes) => {
                    self.indexes.record_use(uid, bytes).into_iter().for_each(|uid| state.evict_index(uid));
                }
                None => self.indexes.forget(uid),
            }
        }
        Ok(applied.finish())
    }

    /// Publishes the applied index, notifies the raft thread, and only then answers calls. This way a caller's next
    /// proposal is checked against a state at least as new as the answer it got.
    fn report(&self, answers: Vec<Answer>, shredded: Vec<RoundUid>) {
        let index = LogIndex(self.applied.index);
        self.shared.applied.send_replace(index);
        let leader = self.shared.status.borrow().leader.filter(|leader| *leader != self.shared.member);
        let mut calls = Vec::new();
        let mut failed_calls = 0;
        for (index, id, reply) in answers {
            let (call, failed) = self.shared.pending.take(index, id, leader);
            failed_calls += failed;
            calls.extend(call.map(|call| (index, call, reply)));
        }
        let answered_calls = calls.len() as u64;
        self.inputs.send(Input::Applied(Progress { index, shredded, answered_calls, failed_calls })).ok();
        for (index, call, reply) in calls {
            call.span.in_scope(|| tracing::debug!(index = index.0, rejected = reply.is_err(), "applied a proposal"));
            call.end(reply.map_err(Into::into));
        }
    }

    /// Replaces the present state with a snapshot's, and destroys the keys of rounds that the snapshot does not have.
    /// Returns the previous state.
    fn install(
        &mut self,
        state: State,
        metadata: SnapshotMetadata,
        hard_state: Option<&HardState>,
    ) -> Result<State, StorageError> {
        self.shared.installing.store(true, Ordering::SeqCst);
        self.shared.store.install_state(&self.shared.state.read(), &state, &metadata, hard_state)?;
        let destroyed = self.shared.store.destroy_ended_keys(&state)?;
        self.applied = metadata;
        let previous = {
            // A restored state does not know its applied index, so both change under the same lock.
            let mut current = self.shared.state.write();
            self.shared.ready_rounds.update_all(&state);
            self.shared.revoked.send_replace(Arc::clone(state.revoked()));
            let previous = std::mem::replace(&mut *current, state);
            self.shared.applied.send_replace(LogIndex(self.applied.index));
            previous
        };
        self.shared.installing.store(false, Ordering::SeqCst);
        self.indexes.clear();
        if destroyed {
            self.shared.keys_destroyed.send_modify(|count| *count += 1);
        }
        self.members_changed()?;
        Ok(previous)
    }

    fn prepare(&self) -> Result<(), StorageError> {
        let mut id = [0; 16];
        getrandom::fill(&mut id).map_err(StorageError::Randomness)?;
        let state = self.shared.state.read();
        let (contents, chunks) = (state.snapshot(), state.chunk_keys());
        drop(state);
        self.shared.snapshots.offer(OutgoingSnapshot { id, metadata: self.applied.clone(), state: contents, chunks });
        Ok(())
    }

    fn destroy(&self, rounds: &[RoundUid]) -> Result<(), StorageError> {
        self.shared.store.shred(rounds)?;
        for uid in rounds {
            tracing::info!(round = %uid, "destroyed the key of a shredded round");
        }
        self.shared.keys_destroyed.send_modify(|count| *count += rounds.len() as u64);
        Ok(())
    }

    fn members_changed(&mut self) -> Result<(), StorageError> {
        let removed = {
            let state = self.shared.state.read();
            state.member_state(self.shared.member) == Some(MemberState::Removed)
        };
        if removed && !self.shared.status.borrow().removed {
            tracing::warn!(member = %self.shared.member, "this member was removed from the cluster");
            self.shared.store.mark_removed()?;
            self.shared.status.send_modify(|status| status.removed = true);
        }
        self.update_peers();
        // The watches of a removed member have to end, and a snapshot may have changed any round.
        self.shared.round_signals.all();
        Ok(())
    }

    /// Gives the network the addresses of the peers, if they have changed. An empty list is ignored: a joining member
    /// already has its leader's address from another source.
    fn update_peers(&mut self) {
        let state = self.shared.state.read();
        let others = state.members().filter(|member| {
            member.id != self.shared.member && member.state != MemberState::Removed && !member.peer_address.is_empty()
        });
        let roster: Roster = others.map(|member| (member.id, (member.peer_address.clone(), member.instance))).collect();
        let known = state.members().next().is_some();
        drop(state);
        if known && roster != self.roster {
            self.roster.clone_from(&roster);
            self.network.set_peers(roster);
        }
    }
}

/// The result of a change that raft refused, which happens on every member alike.
fn refused_change() -> ApplyResult {
    let why = "raft rejected the change".to_owned();
    ApplyResult { reply: Err(Rejection::ChangeUnsafe { why }), effects: Vec::new() }
}

/// What a batch of entries has changed. Each part is stored once, at the end of the batch.
#[derive(Default)]
struct BatchChanges {
    whole: BTreeSet<RoundUid>,
    /// The workers whose publications have changed.
    publications: BTreeMap<RoundUid, BTreeSet<WorkerName>>,
    /// The new chunks, which cannot be read from the disk yet.
    chunks: BTreeMap<ChunkKey, Bytes>,
    shredded: Vec<RoundUid>,
    runs: BTreeSet<RunUid>,
    has_revoked: bool,
}

impl BatchChanges {
    /// Adds the writes of an entry's effect to the batch, or records them for [`BatchChanges::save`].
    fn record(&mut self, effect: Effect, entry: &Entry, batch: &mut StateBatch<'_>) -> Result<(), StorageError> {
        match effect {
            Effect::PutChunk { key, pairs } => {
                batch.put_chunk_of(entry, &key, &pairs)?;
                self.chunks.insert(key, pairs);
            }
            Effect::DropChunks { keys } => keys.iter().for_each(|key| batch.delete_chunk(key)),
            Effect::SaveRound { uid } => self.whole.extend([uid]),
            Effect::SavePublication { uid, worker } => self.publications.entry(uid).or_default().extend([worker]),
            Effect::RemoveRound { uid } => batch.remove_round(uid),
            Effect::Shred { uid } => self.shredded.push(uid),
            Effect::SaveRevoked => self.has_revoked = true,
            Effect::SaveRun { uid } => self.runs.extend([uid]),
        }
        Ok(())
    }

    fn save(&mut self, state: &State, batch: &mut StateBatch<'_>) -> Result<(), StorageError> {
        if self.has_revoked {
            batch.save_revoked(state)?;
        }
        self.runs.iter().try_for_each(|uid| batch.save_run(state, *uid))?;
        for (&uid, workers) in &self.publications {
            match state.live_round(uid) {
                Some(round) if !self.whole.contains(&uid) => {
                    batch.save_publications(round, workers)?;
                }
                _ => self.whole.extend([uid]),
            }
        }
        let mut rounds = self.whole.iter().filter_map(|uid| state.round(*uid));
        rounds.try_for_each(|round| batch.save_round(round.uid(), &round))
    }
}

/// Counts of what a member has committed and applied since it started, for metrics. Clones share the counts.
///
/// There is no count of published bytes: if all pairs have the same size, it would reveal their number, which the shape
/// of a round hides.
#[derive(Debug, Clone)]
pub struct AppliedCounts {
    entries: Arc<Mutex<BTreeMap<&'static str, (u64, u64)>>>,
    batches: Histogram,
    commits: Histogram,
}

impl Default for AppliedCounts {
    fn default() -> Self {
        // 0.5 ms to 8 s, doubling.
        let durations = || Histogram::new(exponential_buckets(0.000_5, 2.0, 15));
        Self { entries: Arc::default(), batches: durations(), commits: durations() }
    }
}

impl AppliedCounts {
    /// Returns, for each kind of command, how many were accepted and how many rejected.
    pub fn entries(&self) -> BTreeMap<&'static str, (u64, u64)> {
        self.entries.lock().clone()
    }

    /// Returns how long batches of entries took, including the write to disk.
    pub fn batches(&self) -> &Histogram {
        &self.batches
    }

    /// Returns how long this member's proposals took to be committed while it was the leader.
    pub fn commits(&self) -> &Histogram {
        &self.commits
    }

    /// Counts a command as accepted or rejected.
    pub(super) fn count(&self, kind: &'static str, accepted: bool) {
        let mut entries = self.entries.lock();
        let (done, rejected) = entries.entry(kind).or_default();
        *if accepted { done } else { rejected } += 1;
    }

    /// Records the duration of a batch of entries.
    pub(super) fn observe_batch(&self, duration: Duration) {
        self.batches.observe(duration.as_secs_f64());
    }
}
