//! Watches the applied state and carries out what it requires: see [`work`](super::work).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, future::select_all};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::{JoinSet, spawn_blocking},
    time::{Instant, sleep_until},
};

use super::{
    DamagedPart, EncodingSettings, HeldRound,
    attention::{Attention, FileDigests},
    damage::DamageTracker,
    encoder,
    encoder::{EncodeResult, EncoderError, EncoderThreads},
    fetcher,
    fetcher::{Arrival, Fetcher},
    files::EncodingFiles,
    held::EncodingRegistry,
    migration::encrypt_stored,
    rehash::{IntegrityCheck, rehash},
    unstored::UnstoredEncodings,
    work::{Lane, LocalEncodings, PhaseView, SealingId, View, Work, decide, settled, view},
};
use crate::{
    consensus::Consensus,
    ids::{Digest, LogIndex, RoundUid},
    state::Round,
    storage::{StorageError, fence::Fence},
};

/// Pause after pairs could not be read.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// On an idle machine, a pass takes longer than this only if very many rounds are not settled, as on a new or fenced
/// member ...
const SLOW_PASS: Duration = Duration::from_millis(5);
/// ... and the reconciler then pauses for this many times as long as the pass took, unless that could keep it from
/// holding a round as soon as it is Ready.
const PAUSE_FACTOR: u32 = 9;

/// The key of an encoding is destroyed when its round ends. All keys are compared with the state at most this often: a
/// late encoder or fetcher may create one again.
const KEY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// An encode in progress.
struct Job {
    sealing: SealingId,
    result: oneshot::Receiver<Result<EncodeResult, EncoderError>>,
}

/// Decides and changes which rounds this member holds. There is one per member.
pub(super) struct EncodingReconciler {
    consensus: Consensus,
    files: Arc<EncodingFiles>,
    settings: EncodingSettings,
    registry: Arc<EncodingRegistry>,
    damages: Arc<DamageTracker>,
    /// Rounds that were encoded here but are not held, with the number of the sealing.
    results: BTreeMap<RoundUid, (u32, EncodeResult)>,
    jobs: BTreeMap<Lane, Job>,
    threads: EncoderThreads,
    unstored: UnstoredEncodings,
    /// Ready rounds that were not found on disk.
    not_on_disk: BTreeSet<RoundUid>,
    attention: Attention,
    /// When the keys of encodings were last compared with the state; `None` if that is due.
    keys_checked: Option<Instant>,
    /// Earliest time for the next encode.
    pause: Option<Instant>,
    /// The files that were needed at the last pass, and those written since, except for those of settled rounds.
    known_files: BTreeSet<Digest>,
    /// The damaged files that were to be kept at the last pass.
    known_damaged: BTreeSet<Digest>,
    /// Whether the directory may have other files as well: after a start, or after a failure.
    may_have_unknown_files: bool,
}

impl EncodingReconciler {
    pub(super) fn new(
        consensus: Consensus,
        files: Arc<EncodingFiles>,
        registry: Arc<EncodingRegistry>,
        damages: Arc<DamageTracker>,
        settings: EncodingSettings,
    ) -> Self {
        Self {
            consensus,
            files,
            settings,
            registry,
            damages,
            results: BTreeMap::new(),
            jobs: BTreeMap::new(),
            threads: EncoderThreads::default(),
            unstored: UnstoredEncodings::default(),
            not_on_disk: BTreeSet::new(),
            attention: Attention::default(),
            keys_checked: None,
            pause: None,
            known_files: BTreeSet::new(),
            known_damaged: BTreeSet::new(),
            may_have_unknown_files: true,
        }
    }

    /// Loads the stored encodings of Ready rounds, newest first. Blocks.
    pub(super) fn load(&mut self) {
        for missing in self.decide().1.obtain {
            let Some((format, limit)) = fetcher::agreed_format(&self.consensus.state(), missing.uid, missing.agreed)
            else {
                continue;
            };
            let threads = encoder::threads(&self.settings, limit);
            match fetcher::load(&self.files, &self.damages, missing.uid, &format, missing.agreed, threads) {
                Ok(Some(round)) => self.hold(Arc::new(round)),
                Ok(None) => drop(self.not_on_disk.insert(missing.uid)),
                // The error has been logged, and the fetcher tries again.
                Err(_) => {}
            }
        }
    }

    /// Runs until the member stops.
    pub(super) async fn run(mut self) {
        let (due, reports) = watch::channel(Vec::new());
        let (missing, to_obtain) = watch::channel(Vec::new());
        let (arrived, mut arrivals) = mpsc::channel(1);
        // Dropping the set ends the helpers, also if this task is aborted.
        let mut helpers = JoinSet::new();
        let consensus = self.consensus.clone();
        let send = move |report| {
            let consensus = consensus.clone();
            async move { consensus.report(&report).await }
        };
        helpers.spawn(super::reporter::report(send, reports));
        let (files, damages) = (Arc::clone(&self.files), Arc::clone(&self.damages));
        let fetcher = Fetcher::new(self.consensus.clone(), files, damages, self.settings.clone());
        helpers.spawn(fetcher.run(to_obtain, arrived));
        let (found, mut checks) = mpsc::channel(1);
        let (registry, files) = (Arc::clone(&self.registry), Arc::clone(&self.files));
        let (interval, observe) = (self.settings.rehash_interval, Arc::clone(&self.settings.observe_rehash));
        helpers.spawn(rehash(registry, files, interval, observe, found));
        helpers.spawn(encrypt_stored(self.consensus.clone(), Arc::clone(&self.files)));
        let (mut applied, mut destroyed) = (self.consensus.applied(), self.consensus.keys_destroyed());
        loop {
            applied.borrow_and_update();
            destroyed.borrow_and_update();
            let begun = Instant::now();
            let (view, work) = self.hold_agreed_rounds();
            let encoded = self.encoded_but_not_ready(&view);
            let may_pause = begun.elapsed() > SLOW_PASS && encoded.is_empty();
            self.registry.set_encoded(encoded);
            let not_before = may_pause.then(|| Instant::now() + PAUSE_FACTOR * begun.elapsed());
            let next_key_check = self.check_keys().await;
            self.set_aside(&work.divergent).await;
            let next_retry =
                self.unstored.retain(|sealing| view.rounds.iter().any(|round| (round.uid, round.reseal) == sealing));
            self.unstored.start_writing(&work.store, &self.files, self.consensus.store().log());
            self.drop_unneeded(&work).await;
            self.settle(&view, &work);
            replace(&due, work.reports);
            replace(&missing, work.obtain);
            if self.pause.is_none() {
                work.encode.into_iter().for_each(|(lane, sealing)| self.start_encode(lane, sealing));
            }
            tokio::select! {
                Ok(()) = changed(&mut applied, not_before) => {}
                Ok(()) = destroyed.changed() => {}
                Some(arrival) = arrivals.recv() => match arrival {
                    Arrival::Held(round) => {
                        self.known_files.extend([round.encoding_digest(), round.hint_digest()]);
                        self.hold_fetched(round);
                    }
                    // It may have been encoded here since.
                    Arrival::NotOnDisk(uid) => self.not_on_disk.extend(self.registry.get(uid).is_none().then_some(uid)),
                },
                Some(check) = checks.recv() => self.repair(check).await,
                (sealing, result) = encode_finished(&mut self.jobs) => self.finish_encode(sealing, result),
                written = self.unstored.written() => {
                    for (round, result) in written {
                        self.finish_storing(&round, result);
                    }
                }
                () = reached(self.pause) => self.pause = None,
                () = reached(next_retry) => {}
                () = reached(next_key_check) => {}
                // All channels are closed, so the member has stopped.
                else => return,
            }
        }
    }

    fn decide(&mut self) -> (View, Work) {
        let (member, fenced) = (self.consensus.member_id(), self.consensus.fence().is_some());
        let has_key = |uid| self.consensus.has_round_key(uid);
        let view = {
            let state = self.consensus.state();
            self.attention.follow(&state, member);
            if fenced {
                self.attention.wake_all();
            }
            view(&state, self.consensus.applied_index(), &self.attention, member, fenced, has_key)
        };
        let files =
            |round: Arc<HeldRound>| FileDigests { encoding: round.encoding_digest(), hint: round.hint_digest() };
        let held = view.rounds.iter().filter_map(|round| Some((round.uid, files(self.registry.get(round.uid)?))));
        let local = LocalEncodings {
            results: self.results.iter().map(|(uid, (reseal, result))| (*uid, (*reseal, result.outcome))).collect(),
            held: held.collect(),
            not_on_disk: self.not_on_disk.clone(),
            encoding: self.jobs.iter().map(|(lane, job)| (*lane, job.sealing)).collect(),
            unstored: self.unstored.sealings().collect(),
        };
        let work = decide(&view, &local);
        (view, work)
    }

    fn encoded_but_not_ready(&self, view: &View) -> BTreeSet<RoundUid> {
        let sealed = view.rounds.iter().filter(|round| matches!(round.phase, PhaseView::Sealed { .. }));
        let is_encoded = |uid: &RoundUid| self.results.get(uid).is_some_and(|(_, result)| result.round.is_some());
        sealed.map(|round| round.uid).filter(is_encoded).collect()
    }

    /// Stops looking at the rounds for which nothing is left to do.
    fn settle(&mut self, view: &View, work: &Work) {
        let unstored: BTreeSet<_> = self.unstored.sealings().map(|(uid, _)| uid).collect();
        for (uid, files) in settled(view, work).filter(|(uid, _)| !unstored.contains(uid)) {
            self.attention.settle(uid, files);
            for digest in files.digests() {
                self.known_files.remove(&digest);
                self.known_damaged.remove(&digest);
            }
        }
    }

    /// Destroys the keys of encodings whose rounds have ended. If it is too early to look at all keys, returns when
    /// that is due.
    async fn check_keys(&mut self) -> Option<Instant> {
        let due = self.keys_checked.map(|checked| checked + KEY_CHECK_INTERVAL);
        if due.is_some_and(|due| Instant::now() < due) {
            destroy_ended_keys(&self.consensus, self.attention.ended.clone()).await;
            return due;
        }
        let mut unsettled = self.consensus.store().encoding_keys().held();
        // A snapshot creates the keys of its receipts before the state has their rounds. So ask only after the keys are listed.
        if self.consensus.is_installing() {
            return Some(Instant::now() + KEY_CHECK_INTERVAL);
        }
        self.keys_checked = Some(Instant::now());
        unsettled.retain(|uid| !self.attention.settled.contains_key(uid));
        destroy_ended_keys(&self.consensus, unsettled).await;
        None
    }

    /// Holds rounds that were encoded here and have become Ready with the same result. If this member turns out to have
    /// different pairs from the majority, it is fenced instead. Returns the remaining work.
    fn hold_agreed_rounds(&mut self) -> (View, Work) {
        loop {
            let (view, work) = self.decide();
            if let Some(round) = work.diverged_round {
                self.consensus.raise_fence(Fence::InputDiffers { round });
                if self.consensus.fence().is_none() {
                    // The only voter is the majority, so its pairs are right by definition.
                    return (view, work);
                }
                continue;
            }
            let agreed: Vec<_> = work.hold.iter().filter_map(|uid| self.results.remove(uid)?.1.round).collect();
            if agreed.is_empty() {
                return (view, work);
            }
            for round in agreed {
                self.hold(round);
            }
        }
    }

    /// Adds a round that matches the agreed digests.
    fn hold(&mut self, round: Arc<HeldRound>) {
        let uid = round.uid();
        self.registry.put(round);
        self.not_on_disk.remove(&uid);
        self.damages.record_repair(uid);
    }

    /// Adds a round that was read or fetched. It may have ended in the meantime, or have been encoded here as well.
    fn hold_fetched(&mut self, round: Arc<HeldRound>) {
        self.attention.wake(round.uid());
        self.attention.watched.insert(round.uid());
        self.hold(round);
    }

    /// Keeps the files of encodings that differ from the majority's.
    async fn set_aside(&mut self, divergent: &[(RoundUid, FileDigests)]) {
        for (uid, own) in divergent.iter().filter(|(uid, _)| !self.damages.contains(*uid)) {
            self.damages.record(*uid, DamagedPart::OwnEncoding);
            let (files, digests) = (Arc::clone(&self.files), own.digests());
            let setting = spawn_blocking(move || digests.into_iter().try_for_each(|digest| files.set_aside(digest)));
            if let Ok(Err(error)) = setting.await {
                tracing::warn!(%uid, %error, "could not keep the files of a deviating encoding");
            }
        }
    }

    /// Repairs a held round. If it has changed in memory, it is dropped and read or fetched again. A damaged file is
    /// written again from memory that is intact, which works without the network, and if the files of all members are
    /// damaged.
    async fn repair(&mut self, check: IntegrityCheck) {
        let IntegrityCheck { round, memory_is_intact, encoding_file_is_intact, hint_file_is_intact } = check;
        let uid = round.uid();
        if !self.registry.get(uid).is_some_and(|held| Arc::ptr_eq(&held, &round)) {
            return;
        }
        self.attention.wake(uid);
        if !memory_is_intact {
            self.damages.record(uid, DamagedPart::Memory);
            self.registry.remove(uid);
            return;
        }
        if !hint_file_is_intact {
            self.damages.record(uid, DamagedPart::HintFile);
        }
        if !encoding_file_is_intact {
            self.damages.record(uid, DamagedPart::EncodingFile);
        }
        let files = Arc::clone(&self.files);
        let rewriting = spawn_blocking(move || {
            if !hint_file_is_intact {
                files.set_aside(round.hint_digest())?;
            }
            if !encoding_file_is_intact {
                files.set_aside(round.encoding_digest())?;
            }
            if hint_file_is_intact && encoding_file_is_intact { Ok(()) } else { files.write_rounds(&[round]) }
        });
        match rewriting.await {
            Ok(Ok(())) => self.damages.record_repair(uid),
            Ok(Err(error)) => tracing::warn!(%uid, %error, "could not replace a damaged file; trying again later"),
            // The runtime is shutting down.
            Err(_) => {}
        }
    }

    /// Drops rounds and removes files that are no longer needed.
    async fn drop_unneeded(&mut self, work: &Work) {
        self.results.retain(|uid, _| work.keep_results.contains(uid));
        let Attention { watched, ended, unsettled_files, .. } = &mut self.attention;
        for uid in watched.difference(&work.keep_held).copied().chain(ended.drain(..)) {
            self.registry.remove(uid);
        }
        for digest in unsettled_files.drain(..).flat_map(FileDigests::digests) {
            self.known_files.insert(digest);
            self.known_damaged.insert(digest);
        }
        self.forget_damage(work);
        let sound: Vec<_> = self.known_files.difference(&work.keep_files).copied().collect();
        let damaged: Vec<_> = self.known_damaged.difference(&work.keep_damaged).copied().collect();
        self.known_files.clone_from(&work.keep_files);
        self.known_damaged.clone_from(&work.keep_damaged);
        // An unknown file may be one that is being written. Or, after a crash, a report may have been counted although this
        // member no longer remembers the encoding: until it has encoded the round again, its files must stay. Only if encoding
        // or storing fails for now, perhaps because the disk is full, are files removed first to make room.
        let is_encoding = !self.jobs.is_empty() || (!work.encode.is_empty() && self.pause.is_none());
        let is_busy = is_encoding || self.unstored.is_writing();
        let files = Arc::clone(&self.files);
        let removing = if self.may_have_unknown_files && !is_busy {
            self.may_have_unknown_files = false;
            let of_settled = || self.attention.settled.values().flat_map(|files| files.digests());
            let [needed, damaged] =
                [&work.keep_files, &work.keep_damaged].map(|kept| of_settled().chain(kept.iter().copied()).collect());
            spawn_blocking(move || files.retain(&needed, &damaged))
        } else if sound.is_empty() && damaged.is_empty() {
            return;
        } else {
            spawn_blocking(move || files.remove_known(&sound, &damaged))
        };
        if let Ok(Err(error)) = removing.await {
            tracing::warn!(%error, "could not remove the files of ended rounds");
            self.may_have_unknown_files = true;
        }
    }

    /// Forgets damage to rounds that no longer exist, or all damage if this member no longer holds rounds.
    fn forget_damage(&mut self, work: &Work) {
        let is_missing = |uid| work.obtain.iter().any(|missing| missing.uid == uid);
        self.not_on_disk.retain(|uid| is_missing(*uid));
        let is_held = |uid| work.keep_held.contains(&uid) || self.attention.settled.contains_key(&uid);
        self.damages.retain(|uid| is_held(uid) || is_missing(uid));
    }

    /// Encodes on the lane's thread.
    fn start_encode(&mut self, lane: Lane, sealing: SealingId) {
        let (consensus, settings) = (self.consensus.clone(), self.settings.clone());
        let (done, result) = oneshot::channel();
        let encode = move || {
            // The receiver is gone if the member has stopped.
            done.send(encoder::encode(sealing, &consensus, &settings)).ok();
        };
        match self.threads.run(lane, encode) {
            Ok(()) => drop(self.jobs.insert(lane, Job { sealing, result })),
            Err(error) => {
                tracing::error!(%error, "could not start a thread for encoding");
                self.pause = Some(Instant::now() + RETRY_PAUSE);
            }
        }
    }

    /// Handles the result of an encode.
    fn finish_encode(&mut self, (uid, reseal): SealingId, result: Result<EncodeResult, EncoderError>) {
        self.jobs.retain(|_, job| job.sealing != (uid, reseal));
        // The round may have been fetched, or have ended, in the meantime.
        self.attention.wake(uid);
        match result {
            Ok(result) => {
                tracing::info!(%uid, reseal, encoded = result.round.is_some(), "finished encoding");
                if let Some(round) = &result.round {
                    self.unstored.add((uid, reseal), Arc::clone(round));
                }
                self.results.insert(uid, (reseal, result));
            }
            Err(EncoderError::Obsolete) => {}
            Err(EncoderError::Storage(error)) if self.consensus.has_lost_pairs(uid, reseal, &error) => {
                self.consensus.raise_fence(Fence::PairsUnreadable { round: uid, why: error.to_string() });
                // Without a report the other members would wait.
                self.results.insert(uid, (reseal, EncodeResult::failed()));
            }
            Err(error) => {
                tracing::warn!(%uid, reseal, %error, "could not encode the round; trying again later");
                self.pause = Some(Instant::now() + RETRY_PAUSE);
            }
        }
    }

    /// Handles the result of an attempt to store an encoding.
    fn finish_storing(&mut self, round: &HeldRound, result: Result<(), StorageError>) {
        // If the round has ended in the meantime, its key was created again.
        if !self.attention.watched.contains(&round.uid()) {
            self.keys_checked = None;
        }
        match result {
            Ok(()) => self.known_files.extend([round.encoding_digest(), round.hint_digest()]),
            Err(error) => {
                tracing::warn!(uid = %round.uid(), %error, "could not store the round's encoding; trying again later");
                self.may_have_unknown_files = true;
            }
        }
    }
}

/// Destroys the encoding keys of those of these rounds that have ended, so that leftovers of their files become
/// unreadable.
async fn destroy_ended_keys(consensus: &Consensus, rounds: Vec<RoundUid>) {
    let (keys, mut ended) = (Arc::clone(consensus.store().encoding_keys()), rounds);
    {
        let state = consensus.state();
        ended.retain(|uid| keys.get(*uid).is_some() && state.live_round(*uid).and_then(Round::parameters).is_none());
    }
    if ended.is_empty() {
        return;
    }
    // Otherwise a power cut could bring a round back without its key, and its files would look damaged.
    if let Err(error) = consensus.sync_state().await {
        tracing::warn!(%error, "could not sync the end of a round; the key of its encoding is kept for now");
        return;
    }
    // A late encoder may create such a key again. It is then destroyed here once the encoder has finished.
    let destroying = spawn_blocking(move || keys.discard(&ended));
    if let Ok(Err(error)) = destroying.await {
        tracing::warn!(%error, "could not destroy the encoding key of an ended round");
    }
}

/// Waits for the end of an encode; forever if there is none.
async fn encode_finished(jobs: &mut BTreeMap<Lane, Job>) -> (SealingId, Result<EncodeResult, EncoderError>) {
    if jobs.is_empty() {
        return std::future::pending().await;
    }
    let results = jobs.values_mut().map(|Job { sealing, result }| result.map(move |result| (*sealing, result)));
    let ((sealing, result), ..) = select_all(results).await;
    // If the thread panicked, it would panic again: report that this member cannot encode the round.
    (sealing, result.unwrap_or_else(|_| Ok(EncodeResult::failed())))
}

/// Waits for a change, and at least until `not_before`.
async fn changed(
    applied: &mut watch::Receiver<LogIndex>,
    not_before: Option<Instant>,
) -> Result<(), watch::error::RecvError> {
    if let Some(not_before) = not_before {
        sleep_until(not_before).await;
    }
    applied.changed().await
}

/// Sleeps until this time, or forever without one.
async fn reached(moment: Option<Instant>) {
    match moment {
        Some(until) => sleep_until(until).await,
        None => std::future::pending().await,
    }
}

/// Sends a helper its list, if it has changed.
fn replace<T: PartialEq>(channel: &watch::Sender<T>, list: T) {
    channel.send_if_modified(|present| {
        let changed = *present != list;
        if changed {
            *present = list;
        }
        changed
    });
}

#[cfg(test)]
mod tests;
