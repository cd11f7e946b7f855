//! Loads tables from their files: for queries, in advance for the lists in service, and whenever memory is free.
//!
//! It changes no file. If one cannot be read, it asks for a [check](super::rehash), on which the reconciler acts.

use std::{
    collections::HashMap,
    fmt::Display,
    num::NonZeroUsize,
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use parking_lot::Mutex;
use tokio::{sync::mpsc, task::spawn_blocking, time::timeout};

use super::{
    LoadedRound,
    files::EncodingFiles,
    held::{HeldRound, MismatchError, RoundFile},
    permit::Permit,
    pool::Pool,
    registry::EncodingRegistry,
};
use crate::{cache_misses::MissCounter, ids::RoundUid, storage::StorageError};

/// A load is skipped if no call has asked for it for this long when its turn comes. A client tries all other nodes meanwhile.
const ABANDONED_AFTER: Duration = Duration::from_secs(20);

/// A list that did not fit, or could not be read, is tried again after this time.
const PRELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// The tables of some rounds, in their order; `None` if one could not be loaded.
type Tables = Option<Vec<Arc<LoadedRound>>>;

/// Why a held round's files could not be read.
#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error("a file is missing")]
    Missing,
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Mismatch(#[from] MismatchError),
}

pub(super) struct Loader {
    pub(super) pool: Arc<Pool>,
    pub(super) registry: Arc<EncodingRegistry>,
    pub(super) files: Arc<EncodingFiles>,
    pub(super) threads: NonZeroUsize,
    pub(super) misses: MissCounter,
    /// One small and one large load run at a time, each in the order of their calls.
    small_turn: tokio::sync::Mutex<()>,
    large_turn: tokio::sync::Mutex<()>,
    /// Likewise for [solving](super::solver).
    pub(super) solving_turn: tokio::sync::Mutex<()>,
    /// The loads that are under way or wait for their turn. All calls for the same rounds share one.
    loads: Mutex<HashMap<Vec<RoundUid>, SharedLoad>>,
    suspects: mpsc::Sender<Arc<HeldRound>>,
}

struct SharedLoad {
    tables: Shared<BoxFuture<'static, Tables>>,
    asked_at: Instant,
}

/// Why tables are loaded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    Query,
    InAdvance,
}

impl Loader {
    pub(super) fn new(
        pool: Arc<Pool>,
        files: Arc<EncodingFiles>,
        threads: NonZeroUsize,
        suspects: mpsc::Sender<Arc<HeldRound>>,
    ) -> Self {
        let (registry, misses, small_turn, large_turn, solving_turn, loads) = Default::default();
        Self { pool, registry, files, threads, misses, small_turn, large_turn, solving_turn, loads, suspects }
    }

    /// A round's table, if it is in memory. That counts as a use.
    fn in_memory(&self, held: &HeldRound) -> Option<Arc<LoadedRound>> {
        // In this order, since a table is cached before it stops being unstored.
        self.registry.unstored(held.uid).or_else(|| self.pool.get(held))
    }

    /// The tables that one query needs. If the caller goes away, the load goes on.
    pub(super) async fn tables(self: &Arc<Self>, rounds: &[Arc<HeldRound>]) -> Tables {
        if let Some(tables) = rounds.iter().map(|held| self.in_memory(held)).collect() {
            return Some(tables);
        }
        let uids: Vec<_> = rounds.iter().map(|held| held.uid).collect();
        let start = || {
            let (loader, rounds, uids) = (Arc::clone(self), rounds.to_vec(), uids.clone());
            let task = tokio::spawn(async move {
                let tables = loader.load(&rounds, Occasion::Query).await;
                loader.loads.lock().remove(&uids);
                tables
            });
            SharedLoad { tables: task.map(|tables| tables.ok().flatten()).boxed().shared(), asked_at: Instant::now() }
        };
        let renew = |load: &mut SharedLoad| load.asked_at = Instant::now();
        let tables = self.loads.lock().entry(uids.clone()).and_modify(renew).or_insert_with(start).tables.clone();
        tables.await
    }

    async fn load(&self, rounds: &[Arc<HeldRound>], occasion: Occasion) -> Tables {
        let (shares, bytes) = (self.pool.shares(), self.peak_bytes(rounds));
        if bytes > shares.budget_bytes {
            return None;
        }
        let _turn = if shares.is_small(bytes) { &self.small_turn } else { &self.large_turn }.lock().await;
        let uids: Vec<_> = rounds.iter().map(|held| held.uid).collect();
        let is_abandoned = |load: &SharedLoad| load.asked_at.elapsed() > ABANDONED_AFTER;
        if occasion == Occasion::Query && self.loads.lock().get(&uids).is_some_and(is_abandoned) {
            return None;
        }
        let _wanted = self.pool.want(&uids);
        // Another job may evict a table at once, so the last one is handed over directly.
        let mut last = None;
        for held in rounds {
            if self.in_memory(held).is_none() {
                drop(last.take());
                self.registry.get(held.uid)?;
                let permit = self.pool.acquire(held.loading_bytes(self.threads)).await.ok()?;
                let begun = Instant::now();
                last = Some(self.read(held, permit).await?);
                if occasion == Occasion::Query {
                    self.misses.add(begun.elapsed());
                }
            }
        }
        let table_of =
            |held: &HeldRound| last.clone().filter(|last| last.uid() == held.uid).or_else(|| self.in_memory(held));
        rounds.iter().map(|held| table_of(held)).collect()
    }

    /// The most memory that loading these rounds takes, one after another.
    fn peak_bytes(&self, rounds: &[Arc<HeldRound>]) -> u64 {
        let working = rounds.iter().map(|held| held.loading_bytes(self.threads) - held.loaded_bytes()).max();
        rounds.iter().map(|held| held.loaded_bytes()).sum::<u64>() + working.unwrap_or(0)
    }

    /// Reads a table from its files, checks it, and caches it.
    async fn read(&self, held: &Arc<HeldRound>, permit: Permit) -> Option<Arc<LoadedRound>> {
        let (files, round, threads) = (Arc::clone(&self.files), Arc::clone(held), self.threads);
        let table = spawn_blocking(move || read_table(&files, &round, threads)).await.ok()?;
        let table = Arc::new(table.inspect_err(|error| self.suspect(held, error)).ok()?);
        self.cache(Arc::clone(&table), permit);
        Some(table)
    }

    pub(super) fn cache(&self, table: Arc<LoadedRound>, permit: Permit) {
        let uid = table.uid();
        self.pool.insert(table, permit);
        // The round may have ended meanwhile, and then nobody else would remove its table.
        if self.registry.get(uid).is_none() {
            self.pool.remove(uid);
        }
    }

    /// Loads a table if that takes only memory that is free. Returns whether it did.
    pub(super) async fn refill(&self, held: &Arc<HeldRound>) -> bool {
        let is_cold = self.pool.peek(held).is_none();
        match is_cold.then(|| self.pool.acquire_if_free(held.loading_bytes(self.threads))).flatten() {
            Some(permit) => self.read(held, permit).await.is_some(),
            None => false,
        }
    }

    /// Keeps the lists in memory, as far as they fit together. Never returns.
    pub(super) async fn preload_lists(self: Arc<Self>) {
        let budget_bytes = self.pool.shares().budget_bytes;
        loop {
            let lists = self.registry.findings.read().lists.clone();
            for held in lists.into_iter().filter_map(|uid| self.registry.get(uid)) {
                let (is_cold, loading_bytes) = (self.pool.peek(&held).is_none(), held.loading_bytes(self.threads));
                if is_cold && self.pool.fits_beside_lists(loading_bytes) {
                    self.load(std::slice::from_ref(&held), Occasion::InAdvance).await;
                } else if is_cold && (loading_bytes > budget_bytes || !self.pool.fits_beside_lists(held.loaded_bytes()))
                {
                    // The node stays unready, so that a rolling restart with too little memory stops here.
                    continue;
                }
                self.registry.mark_loaded(held.uid);
            }
            timeout(PRELOAD_INTERVAL, self.pool.lists_due.notified()).await.ok();
        }
    }

    /// Copies a part of a file from memory, or else from the disk. Returns `None` once the round is no longer held.
    pub(super) async fn part(&self, uid: RoundUid, file: RoundFile, range: Range<usize>) -> Option<Bytes> {
        let held = self.registry.get(uid)?;
        if let Some(table) = self.in_memory(&held) {
            return Some(table.part(file, range));
        }
        let (files, digest) = (Arc::clone(&self.files), held.files.of_file(file));
        let part = spawn_blocking(move || files.read_part(uid, digest, range)).await.ok()?;
        part.map_err(|error| self.suspect(&held, &error)).ok()
    }

    pub(super) fn suspect(&self, held: &Arc<HeldRound>, error: &impl Display) {
        // If the queue is full, a later read or the periodic check finds the damage.
        if self.registry.is_current(held) && self.suspects.try_send(Arc::clone(held)).is_ok() {
            tracing::warn!(uid = %held.uid, %error, "cannot read a held round; checking its files");
        }
    }
}

fn read_table(files: &EncodingFiles, held: &HeldRound, threads: NonZeroUsize) -> Result<LoadedRound, LoadError> {
    let read = |digest| files.read(held.uid, digest, threads)?.ok_or(LoadError::Missing);
    let encoding = (read(held.files.encoding)?, held.files.encoding);
    let hint = (held.table.map(|_| read(held.files.hint)).transpose()?, held.files.hint);
    Ok(LoadedRound::read(held.uid, &held.format(), encoding, hint, threads)?)
}
