//! Watches the applied state and carries out what it requires: see [`work`](super::work).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, future::select_all};
use tokio::{
    sync::{mpsc, watch},
    task::{JoinSet, spawn_blocking},
    time::{Instant, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    DamagedPart, EncodingSettings, LoadedRound,
    attention::Attention,
    damage::DamageTracker,
    encoder::{EncodeResult, EncoderError, EncoderThreads, JobResults, encode_in_turn},
    eraser::Eraser,
    fetcher::{Arrival, Fetcher, agreed_format},
    held::{FileDigests, HeldRound},
    inspection::{Inspection, StoredFiles},
    loader::Loader,
    migration::encrypt_stored,
    permit::Permit,
    rehash::{IntegrityCheck, check_suspects, rehash},
    repair::{Repair, repair},
    unstored::UnstoredEncodings,
    work::{Lane, LocalEncodings, MissingRound, PhaseView, SealingId, View, Work, decide, settled, view},
};
use crate::{
    consensus::Consensus,
    ids::{Digest, RoundUid},
    state::{EncodingOutcome, Round},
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

/// How many rounds the fetchers may obtain between two passes.
const ARRIVALS_PER_PASS: usize = 256;

/// Encodes that are in progress, or wait for memory.
struct Job {
    sealings: Vec<SealingId>,
    results: AbortOnDropHandle<JobResults>,
}

/// The result of an encode here, for a round that is not held.
struct OwnResult {
    reseal: u32,
    outcome: EncodingOutcome,
    /// `None` if it has failed.
    files: Option<HeldRound>,
}

/// Decides and changes which rounds this member holds. There is one per member.
pub(super) struct EncodingReconciler {
    consensus: Consensus,
    settings: EncodingSettings,
    /// With the registry, the pool and the files.
    loader: Arc<Loader>,
    damages: Arc<DamageTracker>,
    results: BTreeMap<RoundUid, OwnResult>,
    jobs: BTreeMap<Lane, Job>,
    threads: EncoderThreads,
    unstored: UnstoredEncodings,
    eraser: Eraser,
    /// Ready rounds that were not found on disk.
    not_on_disk: BTreeSet<RoundUid>,
    attention: Attention,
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
        loader: Arc<Loader>,
        damages: Arc<DamageTracker>,
        settings: EncodingSettings,
    ) -> Self {
        Self {
            consensus,
            settings,
            loader,
            damages,
            results: BTreeMap::new(),
            jobs: BTreeMap::new(),
            threads: EncoderThreads::default(),
            unstored: UnstoredEncodings::default(),
            eraser: Eraser::default(),
            not_on_disk: BTreeSet::new(),
            attention: Attention::default(),
            pause: None,
            known_files: BTreeSet::new(),
            known_damaged: BTreeSet::new(),
            may_have_unknown_files: true,
        }
    }

    /// Holds the Ready rounds whose files are stored, without loading any. Blocks.
    pub(super) fn hold_stored_rounds(&mut self) {
        for MissingRound { uid, agreed, .. } in self.decide().1.obtain {
            let Some(format) = agreed_format(&self.consensus.state(), uid, agreed) else { continue };
            match (Inspection { files: &self.loader.files, damages: &self.damages, uid }).find(&format, agreed) {
                Ok(StoredFiles::Both(held)) => self.hold(held, None),
                Ok(StoredFiles::NoEncoding) => self.not_on_disk.extend([uid]),
                // The fetcher computes the hint, or tries again. An error has been logged.
                Ok(StoredFiles::OnlyEncoding(_)) | Err(_) => {}
            }
        }
    }

    /// Runs until the member stops. `suspects` are the rounds whose files the loader could not read.
    pub(super) async fn run(mut self, suspects: mpsc::Receiver<Arc<HeldRound>>) {
        let (due, reports) = watch::channel(Vec::new());
        let (arrived, mut arrivals) = mpsc::channel(ARRIVALS_PER_PASS);
        let (found, mut checks) = mpsc::channel(1);
        // Dropping the set ends the helpers, also if this task is aborted.
        let mut helpers = JoinSet::new();
        let consensus = self.consensus.clone();
        let send = move |reports: Vec<_>| {
            let consensus = consensus.clone();
            async move { consensus.report(&reports).await }
        };
        helpers.spawn(super::reporter::report(send, reports));
        // Small rounds have a fetcher of their own, so that they never wait for a large one.
        let [small_missing, large_missing] = [(); 2].map(|()| {
            let (missing, to_obtain) = watch::channel(Vec::new());
            let fetcher = Fetcher::new(self.consensus.clone(), Arc::clone(&self.loader), Arc::clone(&self.damages));
            helpers.spawn(fetcher.run(to_obtain, arrived.clone()));
            missing
        });
        let (interval, observe) = (self.settings.rehash_interval, Arc::clone(&self.settings.observe_rehash));
        helpers.spawn(rehash(Arc::clone(&self.loader), interval, observe, found.clone()));
        helpers.spawn(check_suspects(Arc::clone(&self.loader), suspects, found));
        helpers.spawn(Arc::clone(&self.loader).preload_lists());
        helpers.spawn(encrypt_stored(self.consensus.clone(), Arc::clone(&self.loader.files)));
        let (mut applied, mut destroyed) = (self.consensus.applied(), self.consensus.keys_destroyed());
        let (mut waiting, mut obtained) = (self.loader.pool.watch_waiting(), Vec::new());
        loop {
            applied.borrow_and_update();
            destroyed.borrow_and_update();
            if *waiting.borrow_and_update() > 0 {
                self.drop_unstorable();
            }
            self.eraser.add_new_keys(&self.consensus);
            let begun = Instant::now();
            let (view, work) = self.hold_agreed_rounds();
            let is_about_to_hold = self.publish_findings(&view, &work);
            let may_pause = begun.elapsed() > SLOW_PASS && !is_about_to_hold;
            let not_before = may_pause.then(|| Instant::now() + PAUSE_FACTOR * begun.elapsed());
            self.set_aside(&work.divergent).await;
            let needed: BTreeSet<_> = view.rounds.iter().map(|round| (round.uid, round.reseal)).collect();
            let next_retry = self.unstored.retain(|sealing| needed.contains(&sealing));
            let may_wait = view.reports_early && !self.loader.pool.is_awaited();
            let next_write = self.unstored.next_write(&work.store).filter(|_| may_wait);
            if next_write.is_none() {
                self.unstored.start_writing(&work.store, &self.loader.files, self.consensus.store().log());
            }
            self.drop_unneeded(&work).await;
            self.eraser.start(&self.consensus, &self.loader.files);
            self.settle(&view, &work);
            replace(&due, work.reports);
            let (small, large) = self.partition_by_size(work.obtain);
            replace(&small_missing, small);
            replace(&large_missing, large);
            if self.pause.is_none() {
                work.encode.into_iter().for_each(|(lane, sealings)| self.start_encode(lane, sealings));
            }
            tokio::select! {
                Ok(()) = after(not_before, applied.changed()) => {}
                Ok(()) = destroyed.changed() => {}
                Ok(()) = waiting.changed() => {}
                1.. = after(not_before, arrivals.recv_many(&mut obtained, ARRIVALS_PER_PASS)) => {
                    obtained.drain(..).for_each(|arrival| self.receive(arrival));
                }
                Some(check) = checks.recv() => self.repair(check).await,
                (lane, results) = job_finished(&mut self.jobs) => self.finish_job(lane, results),
                written = self.unstored.written() => {
                    for (round, result) in written {
                        self.finish_storing(round, result);
                    }
                }
                () = self.eraser.finished() => {}
                () = reached(self.pause) => self.pause = None,
                () = reached(next_retry.into_iter().chain(next_write).min()) => {}
            }
        }
    }

    fn decide(&mut self) -> (View, Work) {
        let (member, fenced) = (self.consensus.member_id(), self.consensus.fence().is_some());
        let has_key = |uid| self.consensus.has_round_key(uid);
        let view = {
            let state = self.consensus.state();
            self.attention.follow(&state, member);
            self.loader.pool.set_round_count(state.live_round_count());
            if fenced {
                self.attention.wake_all();
            }
            view(
                &state,
                self.consensus.applied_index(),
                &self.attention,
                (member, self.settings.memory),
                fenced,
                has_key,
            )
        };
        let held = view.rounds.iter().filter_map(|round| Some((round.uid, self.loader.registry.get(round.uid)?.files)));
        let local = LocalEncodings {
            results: self.results.iter().map(|(uid, result)| (*uid, (result.reseal, result.outcome))).collect(),
            held: held.collect(),
            not_on_disk: self.not_on_disk.clone(),
            encoding: self.jobs.iter().map(|(lane, job)| (*lane, job.sealings.clone())).collect(),
            unstored: self.unstored.sealings().collect(),
            postponed: self.unstored.postponed(&self.loader.files).collect(),
            is_memory_awaited: self.loader.pool.is_awaited(),
        };
        let work = decide(&view, &local);
        (view, work)
    }

    /// Tells calls, readiness and the loader what this pass has found. Returns whether a round is about to be held.
    fn publish_findings(&mut self, view: &View, work: &Work) -> bool {
        let lists = std::mem::take(&mut self.attention.have_lists_changed).then(|| {
            let state = self.consensus.state();
            state.rounds_in_service().chain(state.rounds_awaiting_manifest()).map(Round::uid).collect::<Vec<_>>()
        });
        let (sealed, ready): (Vec<_>, Vec<_>) =
            view.rounds.iter().partition(|round| matches!(round.phase, PhaseView::Sealed { .. }));
        let is_encoded = |uid: &RoundUid| self.results.get(uid).is_some_and(|result| result.files.is_some());
        let mut findings = self.loader.registry.findings.write();
        findings.revision = self.attention.revision;
        findings.encoded = sealed.iter().map(|round| round.uid).filter(is_encoded).collect();
        findings.missing = ready.iter().map(|round| round.uid).filter(|uid| !work.keep_held.contains(uid)).collect();
        let oversized = view.rounds.iter().filter(|round| round.is_oversized && !work.keep_held.contains(&round.uid));
        let oversized: Vec<_> = oversized.map(|round| round.uid).collect();
        if oversized.len() > findings.oversized.len() {
            let rounds = oversized.len();
            tracing::warn!(rounds, "this node has too little memory to encode some rounds; its status names them");
        }
        findings.oversized = oversized;
        if let Some(lists) = lists.filter(|lists| *lists != findings.lists) {
            findings.lists = lists;
            self.loader.pool.set_lists(&findings.lists);
        }
        !findings.encoded.is_empty()
    }

    /// Separates the rounds whose fetching is a small job from the others.
    fn partition_by_size(&self, missing: Vec<MissingRound>) -> (Vec<MissingRound>, Vec<MissingRound>) {
        let state = self.consensus.state();
        let is_small = |round: &Round| self.settings.memory.is_small(state.charge_of(round));
        missing.into_iter().partition(|missing| state.live_round(missing.uid).is_none_or(is_small))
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
            let results: Vec<_> = work.hold.iter().filter_map(|uid| self.results.remove(uid)).collect();
            if results.is_empty() {
                return (view, work);
            }
            for (reseal, held) in results.into_iter().filter_map(|result| Some((result.reseal, result.files?))) {
                let unstored = self.unstored.get((held.uid, reseal));
                self.hold(held, unstored);
            }
        }
    }

    /// Adds a round that matches the agreed digests, with its table if that is not on disk yet.
    fn hold(&mut self, held: HeldRound, unstored: Option<Arc<LoadedRound>>) {
        let Loader { registry, pool, threads, .. } = &*self.loader;
        let uid = held.uid;
        if held.table.is_some() && held.loading_bytes(*threads) > self.settings.memory.budget_bytes {
            tracing::warn!(%uid, "this node has too little memory to load the round's table");
            registry.unloadable.write().insert(uid);
        }
        registry.put(held, unstored);
        if registry.findings.read().lists.contains(&uid) {
            pool.lists_due.notify_one();
        }
        self.not_on_disk.remove(&uid);
        self.damages.record_repair(uid);
    }

    /// Stops holding a round, and returns it if it was held.
    fn release(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        self.loader.registry.remove(uid).inspect(|_| self.loader.pool.remove(uid))
    }

    /// Takes what a fetcher has found. The round may have ended in the meantime, or have been encoded here as well.
    fn receive(&mut self, arrival: Arrival) {
        match arrival {
            Arrival::Held(held) => {
                self.known_files.extend(held.files.digests());
                self.attention.wake(held.uid);
                self.attention.watched.insert(held.uid);
                self.hold(*held, None);
            }
            Arrival::NotOnDisk(uid) => self.not_on_disk.extend(self.loader.registry.get(uid).is_none().then_some(uid)),
        }
    }

    /// Gives up the encodings that could not be stored. Their pairs are kept until a majority has stored them.
    fn drop_unstorable(&mut self) {
        for uid in self.unstored.drop_failed() {
            tracing::warn!(%uid, "dropped an encoding that could not be stored, since its memory is needed");
            self.results.remove(&uid);
            if self.loader.registry.unstored(uid).is_some() {
                self.release(uid);
            }
        }
    }

    /// Keeps the files of encodings that differ from the majority's.
    async fn set_aside(&mut self, divergent: &[(RoundUid, FileDigests)]) {
        for (uid, own) in divergent.iter().filter(|(uid, _)| !self.damages.contains(*uid)) {
            self.damages.record(*uid, DamagedPart::OwnEncoding);
            let (files, digests) = (Arc::clone(&self.loader.files), own.digests());
            let setting = spawn_blocking(move || digests.into_iter().try_for_each(|digest| files.set_aside(digest)));
            if let Ok(Err(error)) = setting.await {
                tracing::warn!(%uid, %error, "could not keep the files of a deviating encoding");
            }
        }
    }

    /// Acts on damage to a held round.
    async fn repair(&mut self, check: IntegrityCheck) {
        let held = Arc::clone(&check.held);
        if !self.loader.registry.is_current(&held) {
            return;
        }
        self.attention.wake(held.uid);
        match repair(check, &self.loader, &self.damages).await {
            Repair::Done => self.hold(HeldRound::clone(&held), None),
            Repair::Obtain => drop(self.release(held.uid)),
            Repair::Store(table) => {
                let Some(reseal) = self.consensus.state().live_round(held.uid).map(Round::reseal) else { return };
                self.loader.registry.put(HeldRound::clone(&held), Some(Arc::clone(&table)));
                self.unstored.add((held.uid, reseal), table, Permit::OfCache);
            }
        }
    }

    /// Drops rounds and removes files that are no longer needed.
    async fn drop_unneeded(&mut self, work: &Work) {
        for (uid, _) in self.results.extract_if(.., |uid, _| !work.keep_results.contains(uid)) {
            if self.loader.registry.get(uid).is_none() {
                self.loader.pool.remove(uid);
            }
        }
        for uid in self.attention.watched.difference(&work.keep_held) {
            self.release(*uid);
        }
        for digest in self.attention.unsettled_files.drain(..).flat_map(FileDigests::digests) {
            self.known_files.insert(digest);
            self.known_damaged.insert(digest);
        }
        for uid in std::mem::take(&mut self.attention.ended) {
            let digests: Vec<_> = self.release(uid).into_iter().flat_map(|held| held.files.digests()).collect();
            for digest in &digests {
                self.known_files.remove(digest);
                self.known_damaged.remove(digest);
            }
            self.eraser.add(uid, digests);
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
        let files = Arc::clone(&self.loader.files);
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
        let missing: BTreeSet<_> = work.obtain.iter().map(|missing| missing.uid).collect();
        let is_missing = |uid| missing.contains(&uid);
        self.not_on_disk.retain(|uid| is_missing(*uid));
        let is_held = |uid| work.keep_held.contains(&uid) || self.attention.settled.contains_key(&uid);
        self.damages.retain(|uid| is_held(uid) || is_missing(uid));
    }

    /// Encodes on the lane's thread, once there is memory for that.
    fn start_encode(&mut self, lane: Lane, sealings: Vec<SealingId>) {
        match self.threads.of(lane) {
            Ok(thread) => {
                let pool = Arc::clone(&self.loader.pool);
                let encoding =
                    encode_in_turn(sealings.clone(), thread, pool, self.consensus.clone(), self.settings.clone());
                self.jobs.insert(lane, Job { sealings, results: AbortOnDropHandle::new(tokio::spawn(encoding)) });
            }
            Err(error) => {
                tracing::error!(%error, "could not start a thread for encoding");
                self.pause = Some(Instant::now() + RETRY_PAUSE);
            }
        }
    }

    fn finish_job(&mut self, lane: Lane, results: JobResults) {
        self.jobs.remove(&lane);
        for (sealing, result) in results {
            self.finish_encode(sealing, result);
        }
    }

    /// Handles the result of an encode.
    fn finish_encode(&mut self, (uid, reseal): SealingId, result: Result<EncodeResult, EncoderError>) {
        // The round may have been fetched, or have ended, in the meantime.
        self.attention.wake(uid);
        match result {
            Ok(EncodeResult { outcome, round }) => {
                tracing::info!(%uid, reseal, encoded = round.is_some(), "finished encoding");
                let files = round.as_ref().map(|(round, _)| round.held());
                self.results.insert(uid, OwnResult { reseal, outcome, files });
                if let Some((round, permit)) = round {
                    self.unstored.add((uid, reseal), round, permit);
                }
            }
            Err(EncoderError::Obsolete) => {}
            Err(EncoderError::Storage(error)) if self.consensus.has_lost_pairs(uid, reseal, &error) => {
                self.consensus.raise_fence(Fence::PairsUnreadable { round: uid, why: error.to_string() });
                // Without a report the other members would wait.
                self.results.insert(uid, OwnResult { reseal, outcome: EncodingOutcome::Failed, files: None });
            }
            Err(error) => {
                tracing::warn!(%uid, reseal, %error, "could not encode the round; trying again later");
                self.pause = Some(Instant::now() + RETRY_PAUSE);
            }
        }
    }

    /// Handles the result of an attempt to store an encoding.
    fn finish_storing(&mut self, round: Arc<LoadedRound>, result: Result<Permit, StorageError>) {
        let (uid, files, Loader { registry, pool, .. }) = (round.uid(), round.files(), &*self.loader);
        match result {
            Ok(permit) => {
                self.known_files.extend(files.digests());
                let is_held = registry.get(uid).is_some_and(|held| held.files == files);
                // Otherwise the round has ended, or was sealed again.
                let is_needed =
                    is_held || self.results.get(&uid).and_then(|result| FileDigests::of(result.outcome)) == Some(files);
                let is_solved = pool.peek(&round.held()).is_some_and(|cached| cached.solution().is_some());
                if is_needed && !is_solved {
                    pool.insert(round, permit);
                }
                if is_held {
                    registry.mark_stored(uid);
                    self.damages.record_repair(uid);
                }
            }
            Err(error) => {
                tracing::warn!(%uid, %error, "could not store the round's encoding; trying again later");
                self.may_have_unknown_files = true;
            }
        }
    }
}

/// Waits for the end of a job, or forever if no job is running.
async fn job_finished(jobs: &mut BTreeMap<Lane, Job>) -> (Lane, JobResults) {
    if jobs.is_empty() {
        return std::future::pending().await;
    }
    let results = jobs.iter_mut().map(|(lane, job)| (&mut job.results).map(move |results| (*lane, results)));
    let ((lane, results), ..) = select_all(results).await;
    // The task is cancelled only if the runtime is shutting down.
    (lane, results.unwrap_or_default())
}

/// Waits for an event, and at least until `not_before`.
async fn after<T>(not_before: Option<Instant>, event: impl Future<Output = T>) -> T {
    if let Some(not_before) = not_before {
        sleep_until(not_before).await;
    }
    event.await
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
