//! The Ready rounds that this member holds. Only the reconciler adds and removes them.
//!
//! A held round is *unstored* (only in memory, and served, but neither evicted nor reported as held), *cached*, or *cold* (only on
//! disk). Eviction changes nothing here.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::RwLock;
use tokio::sync::watch;

use super::{LoadedRound, held::HeldRound};
use crate::ids::{LogIndex, RoundUid};

struct Entry {
    /// Its address changes whenever its files are replaced, which makes earlier checks of them obsolete.
    held: Arc<HeldRound>,
    unstored: Option<Arc<LoadedRound>>,
    /// Whether it has ever been on disk. If it is unstored nevertheless, it is being repaired, and its pairs may be gone.
    was_stored: bool,
    /// Whether it has been in memory since this process started, or will fit there at its first query.
    was_loaded: bool,
}

/// What the reconciler has found at its last pass.
#[derive(Default)]
pub(super) struct Findings {
    /// It has seen all changes of rounds up to this revision.
    pub(super) revision: LogIndex,
    /// The rounds that were encoded here, and that will be held as soon as it finds them Ready.
    pub(super) encoded: BTreeSet<RoundUid>,
    /// The Ready rounds that are not held.
    pub(super) missing: Vec<RoundUid>,
    /// The rounds that this member has too little memory to encode.
    pub(super) oversized: Vec<RoundUid>,
    /// The rounds of the lists in service, followed by those that await their manifest.
    pub(super) lists: Vec<RoundUid>,
}

#[derive(Default)]
pub(super) struct EncodingRegistry {
    rounds: RwLock<BTreeMap<RoundUid, Entry>>,
    changed: watch::Sender<()>,
    pub(super) findings: RwLock<Findings>,
    /// The held rounds that this member has too little memory to load.
    pub(super) unloadable: RwLock<BTreeSet<RoundUid>>,
}

impl EncodingRegistry {
    /// Returns a round, if it is held.
    pub(super) fn get(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        self.rounds.read().get(&uid).map(|entry| Arc::clone(&entry.held))
    }

    /// Whether the round is held, and its files have not been replaced since `held` was returned.
    pub(super) fn is_current(&self, held: &Arc<HeldRound>) -> bool {
        self.get(held.uid).is_some_and(|current| Arc::ptr_eq(&current, held))
    }

    /// The table of a held round that is not on disk yet.
    pub(super) fn unstored(&self, uid: RoundUid) -> Option<Arc<LoadedRound>> {
        self.rounds.read().get(&uid)?.unstored.clone()
    }

    /// The held rounds that are on disk.
    pub(super) fn stored(&self) -> Vec<Arc<HeldRound>> {
        let rounds = self.rounds.read();
        rounds.values().filter(|entry| entry.unstored.is_none()).map(|entry| Arc::clone(&entry.held)).collect()
    }

    /// The held rounds that a restart has to find on disk: those that are stored, and those that are being repaired.
    pub(super) fn expected_on_disk(&self) -> Vec<Arc<HeldRound>> {
        self.rounds.read().values().filter(|entry| entry.was_stored).map(|entry| Arc::clone(&entry.held)).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.rounds.read().len()
    }

    /// Waits until a round is held, or until it is not.
    pub(super) async fn until(&self, uid: RoundUid, is_held: bool) {
        // The sender cannot be dropped before this ends.
        self.changed.subscribe().wait_for(|()| self.rounds.read().contains_key(&uid) == is_held).await.ok();
    }

    pub(super) fn was_loaded(&self, uid: RoundUid) -> bool {
        self.rounds.read().get(&uid).is_some_and(|entry| entry.was_loaded)
    }

    pub(super) fn mark_loaded(&self, uid: RoundUid) {
        if let Some(entry) = self.rounds.write().get_mut(&uid) {
            entry.was_loaded = true;
        }
    }

    pub(super) fn put(&self, held: HeldRound, unstored: Option<Arc<LoadedRound>>) {
        let was_loaded = unstored.is_some() || self.was_loaded(held.uid);
        let was_stored = unstored.is_none() || self.rounds.read().get(&held.uid).is_some_and(|entry| entry.was_stored);
        let entry = Entry { held: Arc::new(held), unstored, was_stored, was_loaded };
        let replaced = self.rounds.write().insert(entry.held.uid, entry);
        drop(replaced);
        self.changed.send_replace(());
    }

    pub(super) fn mark_stored(&self, uid: RoundUid) {
        if let Some(entry) = self.rounds.write().get_mut(&uid) {
            (entry.unstored, entry.was_stored) = (None, true);
        }
    }

    /// Drops a round, and returns it if it was held.
    pub(super) fn remove(&self, uid: RoundUid) -> Option<Arc<HeldRound>> {
        // Its memory is freed after the lock.
        let removed = self.rounds.write().remove(&uid)?;
        self.unloadable.write().remove(&uid);
        self.changed.send_replace(());
        Some(removed.held)
    }
}
