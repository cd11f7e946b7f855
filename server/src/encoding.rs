//! The encodings of rounds: this member makes, fetches, stores and serves them.
//!
//! ```text
//!   state ──view──> work (pure) ──┬──> encoder   one job in each of three lanes, in seal order
//!     ^                  ^        ├──> fetcher   Ready rounds that this member lacks, from other members
//!     │ applied          │ made,  ├──> reporter  reports that the state does not have yet
//!     │                  │ fetched└──> eraser    keys and files of ended rounds
//!  consensus           reconciler ──> registry of held rounds, files <── loader <── calls
//! ```
//!
//! Tables in memory are only a cache of their files. Encoder, fetcher and loader take their memory from one pool. A small
//! round is only sorted, and the [solver] makes its table when a client first needs that.
//!
//! # Invariants
//! - Raft never waits for this module: the reconciler reads the applied state and proposes reports like any other
//!   caller.
//! - A file is written, and a table answers queries, only if it has the digest that the members agreed on, or that this member
//!   reports. Both are hashed again from time to time; what has changed is replaced.
//! - A fenced member holds no rounds.
//! - A file, its key and the state that names its round are on disk before the state lists this member as a holder. It is
//!   removed once no round needs it.
//! - A Ready round that no member holds, or that a majority has yet to store, is encoded again if it is lost here.
//! - Files are encrypted with a key per round, which is destroyed when the round ends.

mod attention;
mod cache;
mod damage;
mod encoder;
mod eraser;
mod fetcher;
mod files;
mod held;
mod inspection;
mod loaded;
mod loader;
mod migration;
mod permit;
mod pool;
mod recipe;
mod reconciler;
mod registry;
mod rehash;
mod repair;
mod reporter;
mod solver;
mod stored_file;
mod unstored;
mod work;

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
    sync::Arc,
    time::Duration,
};

use damage::DamageTracker;
pub use damage::{DamageObserver, DamagedPart};
use files::EncodingFiles;
use futures::{Stream, StreamExt as _, stream};
pub use held::MismatchError;
pub(crate) use held::{FilePart, Format, HeldRound, RoundFile, TableShape};
pub use loaded::LoadedRound;
use loader::Loader;
use parking_lot::Mutex;
pub(crate) use pool::CacheUse;
use pool::Pool;
pub use recipe::{DecryptedChunks, Pairs, Recipe, RecipeError};
use reconciler::EncodingReconciler;
pub(crate) use rehash::is_intact_in_memory;
use silhouette_pir::Plan;
pub(crate) use solver::SolverError;
use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    cache_misses::Misses,
    consensus::Consensus,
    error::ApiError,
    ids::RoundUid,
    memory_shares::MemoryShares,
    state::{Round, State},
    storage::{StorageError, Store},
};

/// How many rounds with unreadable files may wait for their check.
const MAX_SUSPECTS: usize = 16;

/// Settings for making and sending encodings.
#[derive(Clone)]
pub struct EncodingSettings {
    /// Maximum number of threads per encode; the cluster's limit applies as well.
    pub threads: NonZeroUsize,
    pub memory: MemoryShares,
    /// Size of the parts in which a file is sent to a peer, in bytes.
    pub part_bytes: usize,
    /// Interval at which held rounds are hashed again.
    pub rehash_interval: Duration,
    /// Called with the duration of each encode, from reading the pairs to the hint.
    pub observe_encode: Arc<dyn Fn(Duration) + Send + Sync>,
    /// Called for each round that was hashed again.
    pub observe_rehash: Arc<dyn Fn() + Send + Sync>,
    /// Called for each damage found.
    pub observe_damage: DamageObserver,
}

/// The encodings that this member holds, and the tasks that obtain them. Cheap to clone.
#[derive(Clone)]
pub struct Encodings {
    loader: Arc<Loader>,
    damages: Arc<DamageTracker>,
    part_bytes: usize,
    /// The reconciler's task, until it is stopped.
    reconciler: Arc<Mutex<Option<AbortOnDropHandle<()>>>>,
}

impl Encodings {
    /// Finds the stored encodings, and starts encoding, fetching and reporting. Must be called within a tokio runtime.
    pub fn start(consensus: Consensus, settings: EncodingSettings) -> Result<Self, StorageError> {
        let (files, pool) = (Arc::new(open_files(consensus.store())?), Arc::new(Pool::new(settings.memory)));
        let threads = encoder::threads(&settings, consensus.state().limits().encoding_threads);
        let (suspect, suspects) = mpsc::channel(MAX_SUSPECTS);
        let (loader, part_bytes) = (Arc::new(Loader::new(pool, files, threads, suspect)), settings.part_bytes.max(1));
        let damages = Arc::new(DamageTracker::new(Arc::clone(&settings.observe_damage)));
        let mut reconciler = EncodingReconciler::new(consensus, Arc::clone(&loader), Arc::clone(&damages), settings);
        reconciler.hold_stored_rounds();
        let task = AbortOnDropHandle::new(tokio::spawn(reconciler.run(suspects)));
        Ok(Self { loader, damages, part_bytes, reconciler: Arc::new(Mutex::new(Some(task))) })
    }

    /// Removes the encoding files after this member was removed from the cluster and has stopped.
    pub(crate) fn remove_files(store: &Store) -> Result<(), StorageError> {
        open_files(store)?.retain(&BTreeSet::new(), &BTreeSet::new())
    }

    /// Returns a Ready round if this member holds its agreed encoding.
    pub(crate) fn get(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        self.loader.registry.get(uid)
    }

    /// Waits until this member holds a round.
    pub(crate) async fn until_held(&self, uid: RoundUid) {
        self.loader.registry.until(uid, true).await;
    }

    /// Whether this member has encoded a round, and only has to notice that it is Ready in order to hold it.
    pub(crate) fn is_about_to_hold(&self, uid: RoundUid) -> bool {
        self.loader.registry.findings.read().encoded.contains(&uid)
    }

    /// The tables of held rounds, which are loaded if necessary; `None` if one cannot be. If the caller goes away, the load goes on.
    pub(crate) async fn tables(&self, rounds: &[Arc<HeldRound>]) -> Option<Vec<Arc<LoadedRound>>> {
        self.loader.tables(rounds).await
    }

    /// The table of a sorted round with this plan, which is solved if necessary.
    pub(crate) async fn solution(&self, held: &Arc<HeldRound>, plan: Plan) -> Result<Arc<LoadedRound>, SolverError> {
        self.loader.solution(held, plan).await.inspect_err(|error| {
            if matches!(error, SolverError::Unsolvable(_) | SolverError::Miscomputed) {
                tracing::error!(uid = %held.uid, %error, "cannot solve a sorted round; it can only be downloaded here");
                self.damages.count(DamagedPart::OwnEncoding);
            }
        })
    }

    /// Returns the rest of a file from `offset` on, in parts of `part_bytes`, without loading its round.
    ///
    /// Each part is read only when it is requested, and is `None` once the round is no longer held. So a slow reader keeps neither
    /// memory nor a file.
    pub(crate) fn parts(
        &self,
        held: &HeldRound,
        file: RoundFile,
        offset: u64,
        part_bytes: usize,
    ) -> Result<impl Stream<Item = Option<FilePart>> + Send + use<>, ApiError> {
        let (loader, uid, total_bytes) = (Arc::clone(&self.loader), held.uid, held.file_bytes(file));
        Ok(stream::iter(held.ranges(file, offset, part_bytes)?).then(move |range| {
            let loader = Arc::clone(&loader);
            async move { Some(FilePart { bytes: loader.part(uid, file, range).await?, total_bytes }) }
        }))
    }

    /// The number of Ready rounds that this member holds.
    pub(crate) fn held_count(&self) -> usize {
        self.loader.registry.len()
    }

    /// The rounds that this member has yet to get before it can serve everything: Ready ones that it does not hold, and lists in
    /// service that it has never loaded. Lost rounds do not count, since no member can get them.
    pub(crate) fn missing(&self, state: &State) -> BTreeSet<RoundUid> {
        let registry = &self.loader.registry;
        let (revision, mut candidates) = {
            let findings = registry.findings.read();
            (findings.revision, findings.missing.clone())
        };
        candidates.extend(state.rounds_changed_after(revision).map(|round| round.uid()));
        candidates.retain(|uid| registry.get(*uid).is_none());
        candidates.extend(state.rounds_in_service().map(Round::uid).filter(|uid| !registry.was_loaded(*uid)));
        let is_served = |round: &Round| round.ready().is_some() && !round.is_lost();
        candidates.into_iter().filter(|uid| state.live_round(*uid).is_some_and(is_served)).collect()
    }

    /// The rounds that this member has too little memory to encode or to load.
    pub(crate) fn oversized(&self) -> Vec<RoundUid> {
        let registry = &self.loader.registry;
        let mut rounds = registry.findings.read().oversized.clone();
        rounds.extend(registry.unloadable.read().iter());
        rounds
    }

    pub(crate) fn cache_use(&self) -> CacheUse {
        self.loader.pool.cache_use()
    }

    /// How often queries have had to load a table.
    pub(crate) fn misses(&self) -> Misses {
        self.loader.misses.get()
    }

    /// Watches which Ready rounds are damaged on this member and not yet repaired.
    pub fn degraded(&self) -> watch::Receiver<Arc<BTreeMap<RoundUid, DamagedPart>>> {
        self.damages.watch()
    }

    /// Why this member cannot load a round whose files it has, such as a missing permission.
    pub(crate) fn obstacle(&self) -> Option<String> {
        self.damages.obstacle()
    }

    /// Whether each round that this member has stored still has the file of its encoding, so that a restart would find it. Blocks.
    pub(crate) fn have_their_files(&self) -> bool {
        self.loader.registry.expected_on_disk().iter().all(|held| {
            let file = self.loader.files.open_file(held.uid, held.files.encoding);
            file.is_ok_and(|file| file.length() == held.encoding_bytes)
        })
    }

    /// Size of the parts in which a file is sent to a peer.
    pub(crate) fn part_bytes(&self) -> usize {
        self.part_bytes
    }

    /// Stops the tasks. Encodes in progress are abandoned: their threads run to the end, and the results are dropped.
    pub async fn stop(self) {
        let task = self.reconciler.lock().take();
        if let Some(task) = task {
            task.abort();
            // The task was cancelled on purpose.
            task.await.ok();
        }
    }
}

fn open_files(store: &Store) -> Result<EncodingFiles, StorageError> {
    EncodingFiles::open(store.directory().join("encodings"), Arc::clone(store.encoding_keys()))
}

#[cfg(test)]
pub(crate) mod fixture;
