//! The encodings that this member has made, until they are on disk.

use std::{collections::BTreeMap, future::pending, io, sync::Arc, time::Duration};

use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::Instant,
};

use super::{LoadedRound, files::EncodingFiles, permit::Permit, work::SealingId};
use crate::{
    ids::RoundUid,
    storage::{RaftLog, StorageError},
};

/// Pause before an encoding is written again. A shorter one is of no use while the disk is full.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Rounds that wait to be stored share their syncs, but none is reported before the last is written. So a batch has at most
/// this many rounds ...
const BATCH_ROUNDS: usize = 32;
/// ... and this many bytes, unless it is a single round.
const BATCH_BYTES: usize = 4 << 20;

/// Unless it is full, a batch begins at least this long after the previous one. Its rounds are served from memory meanwhile.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);

/// Whether each round of a batch was stored.
type Results = Vec<Result<(), StorageError>>;

#[derive(Default)]
pub(super) struct UnstoredEncodings {
    rounds: BTreeMap<SealingId, (Arc<LoadedRound>, Permit)>,
    /// When those that could not be stored may be tried again. Others go ahead meanwhile, since they may be smaller.
    retries: BTreeMap<SealingId, Instant>,
    /// The rounds whose encodings were dropped, each with its size, and the time at which to look for room for it.
    postponed: BTreeMap<RoundUid, (u64, Instant)>,
    /// Those that are being written.
    writing: Option<(Vec<SealingId>, JoinHandle<Results>)>,
    /// When the latest batch began.
    batch_begun: Option<Instant>,
}

impl UnstoredEncodings {
    pub(super) fn add(&mut self, sealing: SealingId, round: Arc<LoadedRound>, permit: Permit) {
        self.rounds.insert(sealing, (round, permit));
    }

    pub(super) fn get(&self, sealing: SealingId) -> Option<Arc<LoadedRound>> {
        self.rounds.get(&sealing).map(|(round, _)| Arc::clone(round))
    }

    /// Drops the encodings that could not be stored, so that other jobs get their memory. Returns their rounds. A table that is to
    /// replace its damaged file stays, since its pairs are gone.
    pub(super) fn drop_failed(&mut self) -> Vec<RoundUid> {
        let mut dropped = Vec::new();
        let is_repair = |sealing: &SealingId| matches!(self.rounds.get(sealing), Some((_, Permit::OfCache)));
        let failed: Vec<_> = self.retries.extract_if(.., |sealing, _| !is_repair(sealing)).collect();
        for (sealing @ (uid, _), retry) in failed {
            if let Some((round, _)) = self.rounds.remove(&sealing) {
                self.postponed.insert(uid, (file_bytes(&round) as u64, retry));
                dropped.push(uid);
            }
        }
        dropped
    }

    /// Returns the rounds that must not be encoded again yet, since the disk still has no room for them.
    pub(super) fn postponed(&mut self, files: &EncodingFiles) -> impl Iterator<Item = RoundUid> {
        let now = Instant::now();
        self.postponed.retain(|_, (bytes, retry)| {
            let is_due = *retry <= now;
            if is_due {
                *retry = now + RETRY_PAUSE;
            }
            !is_due || files.check_room(*bytes).is_err()
        });
        self.postponed.keys().copied()
    }

    pub(super) fn sealings(&self) -> impl Iterator<Item = SealingId> {
        self.rounds.keys().copied()
    }

    pub(super) const fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    /// Drops the encodings that are no longer needed, except those that are being written. Returns when the next retry is due.
    pub(super) fn retain(&mut self, is_needed: impl Fn(SealingId) -> bool) -> Option<Instant> {
        let (writing, now) = (self.writing.as_ref().map_or(&[][..], |(sealings, _)| sealings), Instant::now());
        self.rounds.retain(|sealing, _| writing.contains(sealing) || is_needed(*sealing));
        self.retries.retain(|_, retry| *retry > now);
        self.retries.values().chain(self.postponed.values().map(|(_, retry)| retry)).min().copied()
    }

    /// When to write these encodings, if they had better wait for more.
    pub(super) fn next_write(&self, due: &[SealingId]) -> Option<Instant> {
        let bytes = || due.iter().filter_map(|sealing| self.rounds.get(sealing)).map(|(round, _)| file_bytes(round));
        let has_room = (1..BATCH_ROUNDS).contains(&due.len()) && bytes().sum::<usize>() < BATCH_BYTES;
        Some(self.batch_begun? + BATCH_INTERVAL).filter(|next| has_room && *next > Instant::now())
    }

    /// Unless encodings are being written, begins with the first of these that does not wait for a retry, and with the small ones
    /// that follow it.
    pub(super) fn start_writing(&mut self, due: &[SealingId], files: &Arc<EncodingFiles>, log: &Arc<RaftLog>) {
        if self.is_writing() {
            return;
        }
        let (mut sealings, mut rounds, mut bytes) = (Vec::new(), Vec::new(), 0);
        let due = due.iter().filter(|sealing| !self.retries.contains_key(sealing));
        for (&sealing, (round, _)) in due.filter_map(|sealing| self.rounds.get_key_value(sealing)) {
            bytes += file_bytes(round);
            if !rounds.is_empty() && (bytes > BATCH_BYTES || rounds.len() == BATCH_ROUNDS) {
                break;
            }
            sealings.push(sealing);
            rounds.push(Arc::clone(round));
        }
        if !rounds.is_empty() {
            let (files, log) = (Arc::clone(files), Arc::clone(log));
            self.batch_begun = Some(Instant::now());
            self.writing = Some((sealings, spawn_blocking(move || store_each(&rounds, &files, &log))));
        }
    }

    /// Waits for the end of an attempt to store encodings; forever if there is none. Those that have failed stay here, and the
    /// others are returned with their permits.
    pub(super) async fn written(&mut self) -> Vec<(Arc<LoadedRound>, Result<Permit, StorageError>)> {
        let Some((sealings, task)) = &mut self.writing else { return pending().await };
        let mut results = task.await.unwrap_or_default().into_iter();
        let panicked = || Err(StorageError::file("write", "encodings")(io::Error::other("the thread has panicked")));
        let mut written = Vec::new();
        for sealing in sealings {
            match results.next().unwrap_or_else(panicked) {
                Ok(()) => written.extend(self.rounds.remove(sealing).map(|(round, permit)| (round, Ok(permit)))),
                Err(error) => {
                    self.retries.insert(*sealing, Instant::now() + RETRY_PAUSE);
                    written.push((Arc::clone(&self.rounds[sealing].0), Err(error)));
                }
            }
        }
        self.writing = None;
        written
    }
}

fn file_bytes(round: &LoadedRound) -> usize {
    round.encoding_bytes() + round.hint().len()
}

/// Stores rounds together. If that fails, stores each by itself, so that a round that cannot be written holds up no other.
fn store_each(rounds: &[Arc<LoadedRound>], files: &EncodingFiles, log: &RaftLog) -> Results {
    match store(rounds, files, log) {
        Ok(()) => rounds.iter().map(|_| Ok(())).collect(),
        Err(error) if rounds.len() == 1 => vec![Err(error)],
        Err(_) => rounds.chunks(1).map(|round| store(round, files, log)).collect(),
    }
}

/// Writes and syncs the files of rounds, their keys and the state.
fn store(rounds: &[Arc<LoadedRound>], files: &EncodingFiles, log: &RaftLog) -> Result<(), StorageError> {
    files.write_rounds(rounds)?;
    // Without the sealings on disk, this member would find the rounds open after a power cut, and remove the files.
    log.sync()?;
    for round in rounds {
        round.content_digest();
    }
    Ok(())
}
