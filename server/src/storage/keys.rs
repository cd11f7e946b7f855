//! The keys of rounds. Each is in its own file outside the database, so that it can be overwritten and removed.

use std::{
    collections::HashMap,
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::RwLock;
use silhouette_cipher::KEY_BYTES;
use zeroize::Zeroizing;

use super::{
    StorageError,
    error::retry_on_file_limit,
    files::{make_private, sync_directory},
    round_key::RoundKey,
};
use crate::ids::RoundUid;

/// The state of a round's key in this process.
enum Slot {
    /// It is on disk.
    Present(Arc<RoundKey>),
    /// It was destroyed and must not be created again; otherwise pairs that arrive late would outlive their round.
    Destroyed,
}

/// What a key is for. A round has one key of each kind; their files are in the same directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Its pairs, until they are shredded.
    Pairs,
    /// The files of its encoding, until it ends.
    Encoding,
}

impl Purpose {
    /// Suffix of the file names of encoding keys.
    const ENCODING: &str = ".encoding";

    fn file_name(self, uid: RoundUid) -> String {
        match self {
            Self::Pairs => uid.to_string(),
            Self::Encoding => format!("{uid}{}", Self::ENCODING),
        }
    }

    /// The round and the purpose of the key in a file with this name.
    fn read(name: &str) -> Option<(RoundUid, Self)> {
        let (uid, purpose) = name.strip_suffix(Self::ENCODING).map_or((name, Self::Pairs), |uid| (uid, Self::Encoding));
        Some((uid.parse().ok()?, purpose))
    }
}

/// The keys of all rounds for one purpose.
pub(crate) struct Keyring {
    directory: PathBuf,
    purpose: Purpose,
    slots: RwLock<HashMap<RoundUid, Slot>>,
    /// Whether no more keys may be created.
    closed: AtomicBool,
}

impl Keyring {
    /// Reads all keys. Files that a crash cut short are removed: a key is synced before its first use.
    pub(crate) fn open(directory: PathBuf, purpose: Purpose) -> Result<Self, StorageError> {
        make_private(&directory).map_err(StorageError::file("create", &directory))?;
        let mut slots = HashMap::new();
        let listing = fs::read_dir(&directory).map_err(StorageError::file("list", &directory))?;
        for file in listing {
            let path = file.map_err(StorageError::file("list", &directory))?.path();
            let named = path.file_name().and_then(|name| name.to_str()).and_then(Purpose::read);
            if named.is_some_and(|(_, found)| found != purpose) {
                continue;
            }
            let bytes = Zeroizing::new(fs::read(&path).map_err(StorageError::file("read", &path))?);
            match (named.map(|(uid, _)| uid), RoundKey::read(&bytes)) {
                (Some(uid), Some(key)) => {
                    slots.insert(uid, Slot::Present(Arc::new(key)));
                }
                _ => fs::remove_file(&path).map_err(StorageError::file("remove", &path))?,
            }
        }
        Ok(Self { directory, purpose, slots: RwLock::new(slots), closed: AtomicBool::new(false) })
    }

    /// The key of a round, if it exists.
    pub(crate) fn get(&self, uid: RoundUid) -> Option<Arc<RoundKey>> {
        match self.slots.read().get(&uid) {
            Some(Slot::Present(key)) => Some(Arc::clone(key)),
            _ => None,
        }
    }

    /// The key of a round; created and synced if it does not exist yet.
    ///
    /// # Errors
    /// [`StorageError::KeyDestroyed`] if it was destroyed.
    pub(crate) fn ensure(&self, uid: RoundUid) -> Result<Arc<RoundKey>, StorageError> {
        if let Some(key) = self.get(uid) {
            return Ok(key);
        }
        retry_on_file_limit(|| self.make(uid))
    }

    fn make(&self, uid: RoundUid) -> Result<Arc<RoundKey>, StorageError> {
        let mut slots = self.slots.write();
        match slots.get(&uid) {
            Some(Slot::Present(key)) => return Ok(Arc::clone(key)),
            Some(Slot::Destroyed) => return Err(StorageError::KeyDestroyed { uid }),
            None if self.closed.load(Ordering::SeqCst) => return Err(StorageError::KeyDestroyed { uid }),
            None => {}
        }
        let key = Arc::new(RoundKey::draw()?);
        let path = self.path(uid);
        let write = || {
            let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&path)?;
            file.write_all(key.bytes())?;
            file.sync_all()?;
            sync_directory(&self.directory)
        };
        write().map_err(StorageError::file("write", path.clone()))?;
        slots.insert(uid, Slot::Present(Arc::clone(&key)));
        Ok(key)
    }

    /// Overwrites the key's file, syncs, removes it and syncs the directory. Does nothing if there is no file; in any
    /// case this process cannot create the key again. If this fails, the key is kept, so that the caller can retry.
    pub(crate) fn destroy(&self, uid: RoundUid) -> Result<(), StorageError> {
        let before = self.slots.write().insert(uid, Slot::Destroyed);
        self.erase(uid, before)
    }

    /// Like [`Keyring::destroy`], but the key may be created again: the round's start may not be applied or even logged
    /// yet, or an encoder may be late.
    pub(crate) fn discard(&self, uid: RoundUid) -> Result<(), StorageError> {
        let before = self.slots.write().remove(&uid);
        self.erase(uid, before)
    }

    /// Stops remembering that a key was destroyed. Its round must have ended so long ago that no pairs can still arrive.
    pub(super) fn forget_destroyed(&self, uid: RoundUid) {
        let mut slots = self.slots.write();
        if matches!(slots.get(&uid), Some(Slot::Destroyed)) {
            slots.remove(&uid);
        }
    }

    /// Destroys all keys, and creates no more.
    pub(super) fn destroy_all(&self) -> Result<(), StorageError> {
        self.closed.store(true, Ordering::SeqCst);
        self.held().into_iter().try_for_each(|uid| self.destroy(uid))
    }

    fn erase(&self, uid: RoundUid, before: Option<Slot>) -> Result<(), StorageError> {
        let path = self.path(uid);
        let erase = || {
            let mut file = match OpenOptions::new().write(true).open(&path) {
                Ok(file) => file,
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
                Err(error) => return Err(error),
            };
            file.write_all(&[0; KEY_BYTES])?;
            file.sync_all()?;
            fs::remove_file(&path)?;
            sync_directory(&self.directory)
        };
        retry_on_file_limit(|| erase().map_err(StorageError::file("destroy", path.clone()))).inspect_err(|_| {
            if let Some(held @ Slot::Present(_)) = before {
                self.slots.write().insert(uid, held);
            }
        })
    }

    /// All rounds whose key exists.
    pub(crate) fn held(&self) -> Vec<RoundUid> {
        let slots = self.slots.read();
        slots.iter().filter(|(_, slot)| matches!(slot, Slot::Present(_))).map(|(uid, _)| *uid).collect()
    }

    /// All rounds whose key is remembered as destroyed.
    pub(crate) fn destroyed(&self) -> Vec<RoundUid> {
        let slots = self.slots.read();
        slots.iter().filter(|(_, slot)| matches!(slot, Slot::Destroyed)).map(|(uid, _)| *uid).collect()
    }

    fn path(&self, uid: RoundUid) -> PathBuf {
        self.directory.join(self.purpose.file_name(uid))
    }
}

#[cfg(test)]
mod tests {
    use std::{os::unix::fs::PermissionsExt as _, path::Path};

    use super::*;

    const UID: RoundUid = RoundUid([9; 16]);

    fn keyring(directory: &tempfile::TempDir) -> Keyring {
        Keyring::open(directory.path().join("keys"), Purpose::Pairs).unwrap()
    }

    #[test]
    fn a_key_is_the_same_after_reopening_and_readable_by_its_owner_alone() {
        let directory = tempfile::tempdir().unwrap();
        let key = *keyring(&directory).ensure(UID).unwrap().bytes();
        let again = keyring(&directory);
        assert_eq!(again.get(UID).unwrap().bytes(), &key);
        assert_eq!(again.ensure(UID).unwrap().bytes(), &key);
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&again.path(UID)), mode(&again.directory)), (0o600, 0o700));
    }

    #[test]
    fn a_destroyed_key_is_gone_and_not_recreated() {
        let directory = tempfile::tempdir().unwrap();
        let keyring = keyring(&directory);
        keyring.ensure(UID).unwrap();
        keyring.destroy(UID).unwrap();
        keyring.destroy(UID).unwrap();
        assert!(keyring.get(UID).is_none());
        assert!(!keyring.path(UID).exists());
        assert!(matches!(keyring.ensure(UID), Err(StorageError::KeyDestroyed { uid: UID })));
        assert!(keyring.held().is_empty());
    }

    #[test]
    fn a_key_file_cut_short_by_a_crash_is_removed() {
        let directory = tempfile::tempdir().unwrap();
        let first = keyring(&directory);
        fs::write(first.path(UID), [1; 5]).unwrap();
        assert!(keyring(&directory).get(UID).is_none());
        assert!(!first.path(UID).exists());
    }

    #[test]
    fn a_round_has_a_key_for_each_purpose_and_each_is_destroyed_separately() {
        let directory = tempfile::tempdir().unwrap();
        let open = |purpose| Keyring::open(directory.path().join("keys"), purpose).unwrap();
        let (pairs, encoding) = (open(Purpose::Pairs), open(Purpose::Encoding));
        assert_ne!(pairs.ensure(UID).unwrap().bytes(), encoding.ensure(UID).unwrap().bytes());
        pairs.destroy(UID).unwrap();
        assert!(open(Purpose::Pairs).held().is_empty());
        assert_eq!(open(Purpose::Encoding).get(UID).unwrap().bytes(), encoding.get(UID).unwrap().bytes());
        encoding.destroy(UID).unwrap();
        assert_eq!(fs::read_dir(directory.path().join("keys")).unwrap().count(), 0);
    }

    #[test]
    fn no_key_is_made_once_all_are_destroyed() {
        let directory = tempfile::tempdir().unwrap();
        let keyring = keyring(&directory);
        keyring.ensure(UID).unwrap();
        keyring.destroy_all().unwrap();
        for uid in [UID, RoundUid([8; 16])] {
            assert!(matches!(keyring.ensure(uid), Err(StorageError::KeyDestroyed { .. })));
        }
        assert_eq!(fs::read_dir(&keyring.directory).unwrap().count(), 0);
    }
}
