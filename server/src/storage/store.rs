//! The open data directory.

use std::{
    fs::{self, File},
    path::Path,
    sync::{Arc, OnceLock, atomic::AtomicU64},
    time::Duration,
};

use parking_lot::Mutex;

use super::{
    Fault, FaultCause, HeldDirectory, Identity, StorageError,
    chunks::{chunk_range, delete_chunks},
    database::{Compactor, Database},
    disk_space::{DiskSpace, Reserve},
    fence,
    fence::Fence,
    files::{LOCK_FILE, bytes_below, ensure_directory, is_detached, lock, make_private, sync_directory, write_error},
    integrity::StorageDamage,
    journal::Journals,
    keys::Keyring,
    log::RaftLog,
    migration, replica,
};
use crate::{
    ids::{ClusterId, MemberId, RoundUid},
    state::State,
};

/// Name of the folder with the keys of rounds.
pub(super) const KEYS_FOLDER: &str = "keys";

/// An open data directory. Each directory can be open only once.
pub struct Store {
    pub(super) directory: HeldDirectory,
    identity: Mutex<Identity>,
    keyring: Arc<Keyring>,
    reserve: Arc<Reserve>,
    encoding_keys: Arc<Keyring>,
    database: Arc<Database>,
    log: Arc<RaftLog>,
    compactor: Compactor,
    pub(super) journals: Journals,
    pub(super) fence: OnceLock<Fence>,
    /// Held while the fence is written.
    pub(super) fence_file: Mutex<()>,
    pub(super) damage: Mutex<StorageDamage>,
    /// Held for as long as the directory is open.
    lock: Mutex<Arc<File>>,
}

impl Store {
    /// Opens `directory`, creating it if it is missing, and finishes what a crash interrupted: destroys the keys of
    /// shredded rounds, and of rounds that neither the state nor the log knows. If the disk is full, releases the
    /// reserved space.
    pub fn open(directory: &Path) -> Result<Self, StorageError> {
        ensure_directory(directory).map_err(write_error(directory, "create"))?;
        let lock = Arc::new(lock(directory)?);
        let reserve = Arc::new(Reserve::of(directory));
        match Self::open_locked(directory, &lock, &reserve, false) {
            Err(error) if error.is_disk_full() => {
                // An earlier process may have released it already.
                reserve.release();
                Self::open_locked(directory, &lock, &reserve, true)
            }
            opened => opened,
        }
    }

    fn open_locked(
        directory: &Path,
        lock: &Arc<File>,
        reserve: &Arc<Reserve>,
        low_on_space: bool,
    ) -> Result<Self, StorageError> {
        let mut identity = match Identity::read(directory)? {
            Some(identity) => identity,
            None if directory.join("db").exists() => {
                let why = "the file is missing, although there is a database".to_owned();
                return Err(StorageError::Damaged { record: "identity", why });
            }
            None => {
                let identity = Identity::draw()?;
                identity.write(directory)?;
                identity
            }
        };
        migration::mark_identity(&mut identity, directory)?;
        let (keyring, encoding_keys) = Keyring::open(&directory.join(KEYS_FOLDER))?;
        let (keyring, encoding_keys) = (Arc::new(keyring), Arc::new(encoding_keys));
        let path = directory.join("db");
        // Otherwise RocksDB would create an empty database, and later delete the tables that it does not know.
        if matches!(identity, Identity::Member { removed: false, .. })
            && matches!(path.join("CURRENT").try_exists(), Ok(false))
        {
            let why = "db/CURRENT is missing; if that file or its folder was moved, put it back".to_owned();
            return Err(StorageError::Damaged { record: "database", why });
        }
        make_private(&path).map_err(StorageError::file("create", &path))?;
        let database = Arc::new(Database::open(&path, Arc::clone(reserve), low_on_space)?);
        // Synced files in these directories must not be lost because the directories' names were not synced.
        sync_directory(directory).map_err(StorageError::file("sync", directory))?;
        let log = Arc::new(RaftLog::open(directory, Arc::clone(&database), Arc::clone(&keyring))?);
        let store = Self {
            directory: HeldDirectory::open(directory)?,
            identity: Mutex::new(identity),
            keyring,
            encoding_keys,
            reserve: Arc::clone(reserve),
            compactor: Compactor::start(Arc::clone(&database))?,
            journals: Journals::default(),
            database,
            log,
            fence: fence::read(directory)?,
            fence_file: Mutex::default(),
            damage: Mutex::default(),
            lock: Mutex::new(Arc::clone(lock)),
        };
        store.recover()?;
        Ok(store)
    }

    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// The owner of the directory.
    pub fn identity(&self) -> Identity {
        self.identity.lock().clone()
    }

    /// Total size in bytes of all files in the directory.
    pub fn disk_bytes(&self) -> u64 {
        bytes_below(self.directory())
    }

    /// Free and total space of the directory's file system; `None` if it does not report them.
    pub fn disk_space(&self) -> Option<DiskSpace> {
        DiskSpace::at(self.directory())
    }

    /// Writes, syncs and removes a small file to check whether the disk still accepts writes. Blocks.
    pub fn check_writable(&self) -> Result<(), StorageError> {
        probe(self.directory())
    }

    /// The same in the database's folder, which may have other permissions.
    pub(crate) fn check_database_writable(&self) -> Result<(), StorageError> {
        probe(self.database.directory.path())
    }

    /// Checks the free space of the disk, and reserves some of it if there is enough. Blocks.
    pub fn maintain_reserve(&self) {
        self.reserve.maintain();
    }

    /// Whether a member that has stopped with this `fault` would have enough space after a restart. If its disk was full, this
    /// releases the reserved space. Blocks.
    pub fn make_room_to_restart(&self, fault: &Fault) -> bool {
        fault.cause != FaultCause::DiskFull || self.reserve.make_room()
    }

    /// The bytes that the disk can take until little more than the reserved space is left.
    pub(crate) fn spare_bytes(&self) -> &Arc<AtomicU64> {
        self.reserve.spare_bytes()
    }

    /// Whether the key of a round exists, so that its secrets can still be read here.
    pub fn has_round_key(&self, uid: RoundUid) -> bool {
        self.keyring.get(uid).is_some()
    }

    /// Calls `observer` with the duration of each synced write from now on. Only the first observer is kept.
    pub fn observe_syncs(&self, observer: Arc<dyn Fn(Duration) + Send + Sync>) {
        self.database.observer.get_or_init(|| observer);
    }

    /// Writes everything in memory to files.
    pub(crate) fn flush(&self) -> Result<(), StorageError> {
        self.database.flush()
    }

    pub(crate) fn log(&self) -> &Arc<RaftLog> {
        &self.log
    }

    pub(crate) fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Keys of encoding files.
    pub(crate) fn encoding_keys(&self) -> &Arc<Keyring> {
        &self.encoding_keys
    }

    pub(super) fn database(&self) -> &Database {
        &self.database
    }

    /// Assigns the directory to a member of a cluster with this version. Does nothing if it already belongs to that
    /// member; fails if it belongs to another one.
    pub(crate) fn become_member(&self, cluster: ClusterId, id: MemberId, version: u32) -> Result<(), StorageError> {
        let mut identity = self.identity.lock();
        let instance = identity.instance();
        identity.check(&cluster, id)?;
        if matches!(*identity, Identity::Uninitialised { .. }) {
            let member = Identity::Member { instance, cluster, id, removed: false, version, given_up: Vec::new() };
            member.write(self.directory())?;
            *identity = member;
        }
        Ok(())
    }

    /// Records that a recovery has given up the member's present cluster.
    pub(crate) fn give_up_cluster(&self) -> Result<(), StorageError> {
        let mut identity = self.identity.lock();
        if let Identity::Member { cluster, given_up, .. } = &mut *identity
            && !given_up.contains(cluster)
        {
            given_up.push(cluster.clone());
        }
        identity.write(self.directory())
    }

    /// Assigns a member's directory to another cluster, in which it keeps its member id.
    pub(super) fn change_cluster(&self, new: ClusterId) -> Result<(), StorageError> {
        let mut identity = self.identity.lock();
        if let Identity::Member { cluster, .. } = &mut *identity {
            *cluster = new;
        }
        identity.write(self.directory())
    }

    /// Checks that the directory belongs to this member, or can be assigned to it.
    pub(crate) fn check_identity(&self, cluster: &ClusterId, id: MemberId) -> Result<(), StorageError> {
        self.identity.lock().check(cluster, id)
    }

    /// Whether the directory belongs to a member.
    pub(crate) fn is_member(&self) -> bool {
        matches!(*self.identity.lock(), Identity::Member { .. })
    }

    /// Prevents programs that do not know this cluster version from opening the directory.
    pub(crate) fn prepare_version(&self, version: u32) -> Result<(), StorageError> {
        self.identity.lock().prepare_version(version, self.directory())
    }

    /// Records that the member was removed from its cluster.
    pub(crate) fn mark_removed(&self) -> Result<(), StorageError> {
        let mut identity = self.identity.lock();
        if let Identity::Member { removed, .. } = &mut *identity
            && !*removed
        {
            *removed = true;
            identity.write(self.directory())?;
        }
        Ok(())
    }

    /// Writes the identity again if its file differs. Returns whether it did.
    pub(super) fn repair_identity(&self) -> Result<bool, StorageError> {
        self.identity.lock().repair(self.directory())
    }

    /// Locks the directory again if the locked file is no longer in it. Returns whether it did.
    pub(super) fn repair_lock(&self) -> Result<bool, StorageError> {
        let mut held = self.lock.lock();
        let is_lost = is_detached(&held, &self.directory().join(LOCK_FILE));
        if is_lost {
            *held = Arc::new(lock(self.directory())?);
        }
        Ok(is_lost)
    }

    /// Destroys all keys, for pairs and for encodings. The member must have stopped.
    pub(crate) fn destroy_keys(&self) -> Result<(), StorageError> {
        self.keyring.destroy_all()?;
        self.encoding_keys.destroy_all()
    }

    /// Destroys the keys of shredded rounds and reclaims the space of their chunks. The log must be compacted up to and
    /// including their last entry.
    pub(crate) fn shred(&self, rounds: &[RoundUid]) -> Result<(), StorageError> {
        self.keyring.destroy(rounds)?;
        rounds.iter().try_for_each(|uid| self.reclaim_chunks(*uid))
    }

    /// Reclaims the space of the chunks of a round whose key is gone.
    fn reclaim_chunks(&self, uid: RoundUid) -> Result<(), StorageError> {
        // Payloads are deleted one by one, which misses those that a damaged file has hidden.
        if !self.log.payloads().are_all_known() {
            let mut batch = self.database.batch();
            delete_chunks(&mut batch, uid);
            batch.write()?;
        }
        // `RocksDB` stops accepting writes when it finds a damaged file during compaction, and a fenced member would
        // then lose its vote too.
        if self.fence().is_none() {
            self.compactor.reclaim(chunk_range(uid));
        }
        Ok(())
    }

    /// Removes the keys of rounds whose starts were rejected: nothing was encrypted with them.
    pub(crate) fn discard_keys(&self, rounds: &[RoundUid]) -> Result<(), StorageError> {
        self.keyring.discard(rounds)
    }

    /// After a snapshot: destroys the keys of rounds that `state` has shredded or does not contain. Returns whether
    /// there were any.
    pub(crate) fn destroy_ended_keys(&self, state: &State) -> Result<bool, StorageError> {
        let held = self.keyring.held();
        let ended: Vec<RoundUid> =
            held.into_iter().filter(|uid| state.round(*uid).is_none_or(|round| round.is_shredded())).collect();
        let (shredded, unknown): (Vec<_>, Vec<_>) = ended.iter().partition(|uid| state.has_round(**uid));
        self.keyring.destroy(&shredded)?;
        self.keyring.discard(&unknown)?;
        ended.iter().try_for_each(|uid| self.reclaim_chunks(*uid))?;
        let forgotten = self.keyring.destroyed().into_iter().filter(|uid| !state.has_round(*uid));
        forgotten.for_each(|uid| self.keyring.forget_destroyed(uid));
        Ok(!ended.is_empty())
    }

    /// Finishes interrupted shreds, and removes the keys of rounds that were never started.
    fn recover(&self) -> Result<(), StorageError> {
        let applied = replica::applied_index(&self.database)?;
        let (mut shredded, mut unshredded) = (Vec::new(), Vec::new());
        for stored in replica::round_records(&self.database) {
            let (uid, is_shredded, _) = stored?;
            if is_shredded { shredded.push(uid) } else { unshredded.push(uid) }
        }
        let in_log = self.log.rounds();
        let ended = self.keyring.held().into_iter().filter(|uid| {
            let is_unapplied = in_log.get(uid).is_some_and(|last| *last > applied);
            !unshredded.contains(uid) && !is_unapplied
        });
        let ended: Vec<RoundUid> = ended.collect();
        if let Some(last) = ended.iter().filter_map(|uid| in_log.get(uid)).max() {
            self.log.compact(*last)?;
        }
        if !ended.is_empty() {
            let mut batch = self.database.batch();
            for uid in &ended {
                delete_chunks(&mut batch, *uid);
            }
            batch.write_synced()?;
        }
        self.keyring.discard(&ended)?;
        // Nearly all of these keys are long gone, and need no visit to the disk.
        self.keyring.destroy(&self.keyring.remember_destroyed(shredded))
    }

    /// Makes every write fail from now on, as a full disk does.
    #[cfg(test)]
    pub(crate) fn fail_writes(&self) {
        self.database.fail_writes.store(true, std::sync::atomic::Ordering::SeqCst);
    }
}

fn probe(directory: &Path) -> Result<(), StorageError> {
    let path = directory.join("writable.probe");
    let write = || {
        fs::write(&path, [0; 4096])?;
        File::open(&path)?.sync_all()?;
        fs::remove_file(&path)
    };
    write().map_err(write_error(directory, "write"))
}
