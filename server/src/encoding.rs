//! The encodings of rounds: this member makes, fetches, stores and serves them.
//!
//! ```text
//!   state ──view──> work (pure) ──┬──> encoder   one small and one large round at a time, each in seal order
//!     ^                  ^        ├──> fetcher   Ready rounds that this member lacks, from other members
//!     │ applied          │ made,  └──> reporter  reports that the state does not have yet
//!     │                  │ fetched
//!  consensus           reconciler ──> held rounds, files
//! ```
//!
//! # Invariants
//! - Raft never waits for this module: the reconciler reads the applied state and proposes reports like any other
//!   caller.
//! - A round is held only if both of its files have the digests that the members agreed on. It is hashed again from
//!   time to time; if it has changed, it is dropped and obtained again.
//! - A fenced member holds no rounds.
//! - A file, its key and the state that names its round are on disk before the state lists this member as a holder. It is
//!   removed once no round needs it.
//! - A Ready round that no member holds, or that a majority has yet to store, is encoded again if it is lost here.
//! - Files are encrypted with a key per round, which is destroyed when the round ends.

mod attention;
mod damage;
mod encoder;
mod fetcher;
mod files;
mod held;
mod migration;
mod recipe;
mod reconciler;
mod rehash;
mod reporter;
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
use held::EncodingRegistry;
pub(crate) use held::{FilePart, Format, RoundFile, Table};
pub use held::{HeldRound, MismatchError};
use parking_lot::Mutex;
pub use recipe::{DecryptedChunks, Pairs, Recipe, RecipeError};
use reconciler::EncodingReconciler;
pub(crate) use rehash::is_intact_in_memory;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    consensus::Consensus,
    ids::RoundUid,
    storage::{StorageError, Store},
};

/// Settings for making and sending encodings.
#[derive(Clone)]
pub struct EncodingSettings {
    /// Maximum number of threads per encode; the cluster's limit applies as well.
    pub threads: NonZeroUsize,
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
    registry: Arc<EncodingRegistry>,
    files: Arc<EncodingFiles>,
    damages: Arc<DamageTracker>,
    part_bytes: usize,
    /// The reconciler's task, until it is stopped.
    reconciler: Arc<Mutex<Option<AbortOnDropHandle<()>>>>,
}

impl Encodings {
    /// Loads stored encodings, newest first, and starts encoding, fetching and reporting. Must be called within a tokio
    /// runtime.
    pub fn start(consensus: Consensus, settings: EncodingSettings) -> Result<Self, StorageError> {
        let files = open_files(consensus.store())?;
        let (registry, part_bytes) = (Arc::new(EncodingRegistry::default()), settings.part_bytes.max(1));
        let damages = Arc::new(DamageTracker::new(Arc::clone(&settings.observe_damage)));
        let (files, held, found) = (Arc::new(files), Arc::clone(&registry), Arc::clone(&damages));
        let mut reconciler = EncodingReconciler::new(consensus, Arc::clone(&files), held, found, settings);
        reconciler.load();
        let task = AbortOnDropHandle::new(tokio::spawn(reconciler.run()));
        Ok(Self { registry, files, damages, part_bytes, reconciler: Arc::new(Mutex::new(Some(task))) })
    }

    /// Removes the encoding files after this member was removed from the cluster and has stopped.
    pub(crate) fn remove_files(store: &Store) -> Result<(), StorageError> {
        open_files(store)?.retain(&BTreeSet::new(), &BTreeSet::new())
    }

    /// Returns a Ready round if this member holds its agreed encoding.
    pub fn get(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        self.registry.get(uid)
    }

    /// Whether this member has encoded a round, and only has to notice that it is Ready in order to hold it.
    pub(crate) fn is_about_to_hold(&self, uid: RoundUid) -> bool {
        self.registry.is_about_to_hold(uid)
    }

    /// Watches which Ready rounds this member holds.
    pub fn held(&self) -> watch::Receiver<Arc<BTreeSet<RoundUid>>> {
        self.registry.watch()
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
        let held = self.held().borrow().clone();
        held.iter().filter_map(|uid| self.get(*uid)).filter(|round| round.is_stored()).all(|round| {
            let file = self.files.open_file(round.uid(), round.encoding_digest());
            file.is_ok_and(|file| file.length() == round.encoding_bytes() as u64)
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
