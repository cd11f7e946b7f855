//! Keeps track of damaged Ready rounds until they are repaired, and of those whose files cannot be read at present.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::{ids::RoundUid, storage::StorageError};

/// The damaged part of a round, or of the data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DamagedPart {
    /// This member's own encoding differs from the majority's, although it was made of the same pairs.
    OwnEncoding,
    /// The stored encoding has changed since it was written.
    EncodingFile,
    /// The stored hint has changed since it was written.
    HintFile,
    /// The data in memory that answers queries and downloads has changed.
    Memory,
    /// A stored key differs from the one in memory.
    Key,
    /// Another file that a start reads was changed or removed.
    StorageFile,
}

impl DamagedPart {
    pub const ALL: [Self; 6] =
        [Self::OwnEncoding, Self::EncodingFile, Self::HintFile, Self::Memory, Self::Key, Self::StorageFile];

    /// Returns a stable name, for metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::OwnEncoding => "own_encoding",
            Self::EncodingFile => "encoding_file",
            Self::HintFile => "hint_file",
            Self::Memory => "memory",
            Self::Key => "key",
            Self::StorageFile => "storage_file",
        }
    }

    /// Returns a sentence that says what is damaged and what the node does about it.
    pub const fn sentence(self) -> &'static str {
        match self {
            Self::OwnEncoding => {
                "the encoding made here differs from the agreed one, although the pairs are the same; fetching that one"
            }
            Self::EncodingFile => "the stored encoding is damaged; writing or fetching it again",
            Self::HintFile => "the stored hint is damaged; writing or computing it again",
            Self::Memory => "the encoding in memory has changed; reading or fetching it again",
            Self::Key => "a stored key is damaged; writing it again",
            Self::StorageFile => "a file in the data directory is damaged; writing it again",
        }
    }
}

/// Called for each damage found.
pub type DamageObserver = Arc<dyn Fn(DamagedPart) + Send + Sync>;

/// The damaged rounds, each with the damage found last.
pub(super) type DamagedRounds = BTreeMap<RoundUid, DamagedPart>;

/// Damage that has not been repaired yet.
pub(super) struct DamageTracker {
    rounds: watch::Sender<Arc<DamagedRounds>>,
    /// Why the files of rounds cannot be loaded, although they may be sound.
    obstacles: Mutex<BTreeMap<RoundUid, String>>,
    observe: DamageObserver,
}

impl DamageTracker {
    pub(super) fn new(observe: DamageObserver) -> Self {
        Self { rounds: watch::Sender::default(), obstacles: Mutex::default(), observe }
    }

    pub(super) fn record(&self, uid: RoundUid, part: DamagedPart) {
        tracing::error!(%uid, part = part.name(), "degraded: {}", part.sentence());
        (self.observe)(part);
        self.rounds.send_modify(|rounds| {
            Arc::make_mut(rounds).insert(uid, part);
        });
    }

    /// Counts a fault that leaves nothing to repair.
    pub(super) fn count(&self, part: DamagedPart) {
        (self.observe)(part);
    }

    /// Records why the last attempt to load a round has failed, if it has.
    pub(super) fn set_obstacle(&self, uid: RoundUid, error: Option<&StorageError>) {
        let mut obstacles = self.obstacles.lock();
        let Some(error) = error else { return drop(obstacles.remove(&uid)) };
        let cause = error.to_string();
        if obstacles.insert(uid, cause.clone()) != Some(cause) {
            tracing::error!(%uid, %error, "cannot load a stored round; keeping its files and trying again");
        }
    }

    /// Why one of the rounds cannot be loaded.
    pub(super) fn obstacle(&self) -> Option<String> {
        self.obstacles.lock().values().next().cloned()
    }

    pub(super) fn record_repair(&self, uid: RoundUid) {
        self.set_obstacle(uid, None);
        let healed = self.rounds.send_if_modified(|rounds| Arc::make_mut(rounds).remove(&uid).is_some());
        if healed {
            tracing::info!(%uid, "repaired a damaged round");
        }
    }

    /// Removes the rounds for which `keep` is false.
    pub(super) fn retain(&self, keep: impl Fn(RoundUid) -> bool) {
        self.obstacles.lock().retain(|uid, _| keep(*uid));
        self.rounds.send_if_modified(|rounds| {
            let gone = rounds.keys().any(|uid| !keep(*uid));
            if gone {
                Arc::make_mut(rounds).retain(|uid, _| keep(*uid));
            }
            gone
        });
    }

    /// Whether a round is damaged.
    pub(super) fn contains(&self, uid: RoundUid) -> bool {
        self.rounds.borrow().contains_key(&uid)
    }

    pub(super) fn watch(&self) -> watch::Receiver<Arc<DamagedRounds>> {
        self.rounds.subscribe()
    }
}
