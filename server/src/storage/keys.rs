//! The keys of rounds. They are outside the database, in [one file](super::key_slots), so that they can be overwritten.

use std::{
    collections::{BTreeSet, HashMap},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::{Mutex, RwLock};

use super::{
    StorageError,
    error::retry_on_file_limit,
    files::{ensure_subdirectory, make_private},
    key_slots::{self, KeyName, KeySlots, Purpose},
    migration::move_key_files,
    round_key::RoundKey,
};
use crate::ids::RoundUid;

/// The state of a round's key in this process.
enum KeyState {
    /// It is on disk.
    Present(Arc<RoundKey>),
    /// It was destroyed and must not be created again; otherwise pairs that arrive late would outlive their round.
    Destroyed,
}

/// The keys of all rounds for one purpose.
pub(crate) struct Keyring {
    directory: PathBuf,
    purpose: Purpose,
    file: Arc<KeySlots>,
    states: RwLock<HashMap<RoundUid, KeyState>>,
    /// Held while a key is made or erased. Otherwise a key that is made again could get the block that is being freed.
    changing: Mutex<()>,
    /// For encodings: the rounds whose keys were read or created since [`Keyring::take_new`] was last called.
    new: Mutex<Vec<RoundUid>>,
    /// Whether no more keys may be created.
    closed: AtomicBool,
}

impl Keyring {
    /// Reads all keys: those of pairs, and those of encodings.
    pub(crate) fn open(directory: &Path) -> Result<(Self, Self), StorageError> {
        make_private(directory).map_err(StorageError::file("create", directory))?;
        let (file, mut keys) =
            KeySlots::open(directory).map_err(StorageError::file("read", directory.join(key_slots::FILE)))?;
        keys.extend(move_key_files(directory, &file).map_err(StorageError::file("convert the keys in", directory))?);
        let file = Arc::new(file);
        let mut keyring = |purpose| {
            let own = keys.extract_if(.., |((found, _), _)| *found == purpose);
            let states: HashMap<_, _> = own.map(|((_, uid), key)| (uid, KeyState::Present(Arc::new(key)))).collect();
            let new = Mutex::new(states.keys().copied().filter(|_| purpose == Purpose::Encoding).collect());
            let (directory, file) = (directory.to_owned(), Arc::clone(&file));
            Self {
                directory,
                purpose,
                file,
                states: RwLock::new(states),
                changing: Mutex::new(()),
                new,
                closed: AtomicBool::new(false),
            }
        };
        Ok((keyring(Purpose::Pairs), keyring(Purpose::Encoding)))
    }

    /// The key of a round, if it exists.
    pub(crate) fn get(&self, uid: RoundUid) -> Option<Arc<RoundKey>> {
        match self.states.read().get(&uid) {
            Some(KeyState::Present(key)) => Some(Arc::clone(key)),
            _ => None,
        }
    }

    /// The key of a round; created and synced if it does not exist yet.
    ///
    /// # Errors
    /// [`StorageError::KeyDestroyed`] if it was destroyed.
    pub(crate) fn ensure(&self, uid: RoundUid) -> Result<Arc<RoundKey>, StorageError> {
        // A new key may be discarded before it is read here.
        loop {
            if let Some(key) = self.get(uid) {
                return Ok(key);
            }
            self.ensure_all([uid])?;
        }
    }

    /// Creates the keys that these rounds lack, so that they share a sync. Fails like [`Keyring::ensure`].
    pub(crate) fn ensure_all(&self, rounds: impl IntoIterator<Item = RoundUid>) -> Result<(), StorageError> {
        let missing: BTreeSet<_> = rounds.into_iter().filter(|uid| self.get(*uid).is_none()).collect();
        // Most calls have nothing to create, and must not wait for the sync of another key.
        if missing.is_empty() { Ok(()) } else { retry_on_file_limit(|| self.make(&missing)) }
    }

    fn make(&self, rounds: &BTreeSet<RoundUid>) -> Result<(), StorageError> {
        let _changing = self.changing.lock();
        let mut keys = Vec::with_capacity(rounds.len());
        for &uid in rounds {
            match self.states.read().get(&uid) {
                Some(KeyState::Present(_)) => {}
                None if !self.closed.load(Ordering::SeqCst) => keys.push(((self.purpose, uid), RoundKey::draw()?)),
                Some(KeyState::Destroyed) | None => return Err(StorageError::KeyDestroyed { uid }),
            }
        }
        self.file.store(&keys).map_err(StorageError::file("write", self.file.path()))?;
        self.states.write().extend(keys.into_iter().map(|((_, uid), key)| (uid, KeyState::Present(Arc::new(key)))));
        if self.purpose == Purpose::Encoding {
            self.new.lock().extend(rounds);
        }
        Ok(())
    }

    /// The rounds that have got the key of their encoding since the last call; at first, all that have one.
    pub(crate) fn take_new(&self) -> Vec<RoundUid> {
        std::mem::take(&mut self.new.lock())
    }

    /// Whether the file of keys has been removed, replaced or truncated while it was open.
    pub(super) fn has_lost_file(&self) -> bool {
        self.file.is_lost()
    }

    /// Compares the keys on disk with those in memory, and rewrites what differs. This takes both keyrings, since they share
    /// a file. Calls `on_damage` for each key that was not intact.
    pub(super) fn repair(&self, other: &Self, on_damage: impl Fn(RoundUid)) -> Result<(), StorageError> {
        let _changing = (self.changing.lock(), other.changing.lock());
        let keys: HashMap<_, _> = self.keys().chain(other.keys()).collect();
        let repaired = ensure_subdirectory(&self.directory).and_then(|()| self.file.repair(&keys, on_damage));
        repaired.map_err(StorageError::file("check the keys in", &self.directory))
    }

    fn keys(&self) -> impl Iterator<Item = (KeyName, Arc<RoundKey>)> {
        self.held().into_iter().filter_map(|uid| Some(((self.purpose, uid), self.get(uid)?)))
    }

    /// Overwrites the keys of these rounds, where they exist, and waits for the disk. In any case this process cannot create
    /// the keys again. If this fails, the keys are kept, so that the caller can retry.
    pub(crate) fn destroy(&self, rounds: &[RoundUid]) -> Result<(), StorageError> {
        self.erase(rounds, |states, uid| states.insert(uid, KeyState::Destroyed))
    }

    /// Like [`Keyring::destroy`], but a key may be created again: the round's start may not be applied or even logged
    /// yet, or an encoder may be late.
    pub(crate) fn discard(&self, rounds: &[RoundUid]) -> Result<(), StorageError> {
        self.erase(rounds, |states, uid| states.remove(&uid))
    }

    /// Keeps this process from creating the keys of these rounds. Returns those whose keys exist, and have yet to be destroyed.
    pub(super) fn remember_destroyed(&self, mut rounds: Vec<RoundUid>) -> Vec<RoundUid> {
        let mut states = self.states.write();
        states.reserve(rounds.len());
        rounds.retain(|uid| matches!(states.entry(*uid).or_insert(KeyState::Destroyed), KeyState::Present(_)));
        rounds
    }

    /// Stops remembering that a key was destroyed. Its round must have ended so long ago that no pairs can still arrive.
    pub(super) fn forget_destroyed(&self, uid: RoundUid) {
        let mut states = self.states.write();
        if matches!(states.get(&uid), Some(KeyState::Destroyed)) {
            states.remove(&uid);
        }
    }

    /// Destroys all keys, and creates no more.
    pub(super) fn destroy_all(&self) -> Result<(), StorageError> {
        let changing = self.changing.lock();
        self.closed.store(true, Ordering::SeqCst);
        drop(changing);
        self.destroy(&self.held())
    }

    /// `take` removes a key from memory, and returns its previous state.
    fn erase(
        &self,
        rounds: &[RoundUid],
        take: fn(&mut HashMap<RoundUid, KeyState>, RoundUid) -> Option<KeyState>,
    ) -> Result<(), StorageError> {
        if rounds.is_empty() {
            return Ok(());
        }
        let _changing = self.changing.lock();
        let before: Vec<_> =
            rounds.iter().filter_map(|&uid| Some((uid, take(&mut self.states.write(), uid)?))).collect();
        let names: Vec<_> = rounds.iter().map(|uid| (self.purpose, *uid)).collect();
        let erased = retry_on_file_limit(|| {
            self.file.erase(&names).map_err(StorageError::file("destroy a key in", self.file.path()))
        });
        erased.inspect_err(|_| {
            self.states.write().extend(before.into_iter().filter(|(_, state)| matches!(state, KeyState::Present(_))));
        })
    }

    /// All rounds whose key exists.
    pub(crate) fn held(&self) -> Vec<RoundUid> {
        let states = self.states.read();
        states.iter().filter(|(_, state)| matches!(state, KeyState::Present(_))).map(|(uid, _)| *uid).collect()
    }

    /// All rounds whose key is remembered as destroyed.
    pub(crate) fn destroyed(&self) -> Vec<RoundUid> {
        let states = self.states.read();
        states.iter().filter(|(_, state)| matches!(state, KeyState::Destroyed)).map(|(uid, _)| *uid).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt as _};

    use super::*;

    const UID: RoundUid = RoundUid([9; 16]);

    fn keyring(directory: &tempfile::TempDir) -> Keyring {
        Keyring::open(&directory.path().join("keys")).unwrap().0
    }

    #[test]
    fn a_key_is_the_same_after_reopening_and_readable_by_its_owner_alone() {
        let directory = tempfile::tempdir().unwrap();
        let key = *keyring(&directory).ensure(UID).unwrap().bytes();
        let again = keyring(&directory);
        assert_eq!(again.get(UID).unwrap().bytes(), &key);
        assert_eq!(again.ensure(UID).unwrap().bytes(), &key);
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(again.file.path()), mode(&again.directory)), (0o600, 0o700));
    }

    #[test]
    fn a_destroyed_key_is_gone_and_not_recreated() {
        let directory = tempfile::tempdir().unwrap();
        let keyring = keyring(&directory);
        keyring.ensure(UID).unwrap();
        keyring.destroy(&[UID]).unwrap();
        keyring.destroy(&[UID]).unwrap();
        assert!(keyring.get(UID).is_none());
        assert!(self::keyring(&directory).get(UID).is_none());
        assert!(matches!(keyring.ensure(UID), Err(StorageError::KeyDestroyed { uid: UID })));
        assert!(keyring.held().is_empty());
    }

    #[test]
    fn keys_that_are_made_and_destroyed_together_leave_the_others_as_they_are() {
        let rounds = [1, 2, 3, 4].map(|number| RoundUid([number; 16]));
        let directory = tempfile::tempdir().unwrap();
        let first = keyring(&directory);
        let earlier = first.ensure(rounds[0]).unwrap();
        first.ensure_all(rounds.into_iter().chain(rounds)).unwrap();
        let reopened = keyring(&directory);
        let keys: BTreeSet<_> = rounds.iter().map(|uid| *reopened.get(*uid).unwrap().bytes()).collect();
        assert_eq!(keys, rounds.iter().map(|uid| *first.get(*uid).unwrap().bytes()).collect());
        assert!(keys.len() == rounds.len() && keys.contains(earlier.bytes()));

        first.destroy(&rounds[1..]).unwrap();
        assert_eq!(keyring(&directory).held(), [rounds[0]]);
        assert!(matches!(first.ensure_all(rounds), Err(StorageError::KeyDestroyed { .. })));
    }

    #[test]
    fn a_round_has_a_key_for_each_purpose_and_each_is_destroyed_separately() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Keyring::open(&directory.path().join("keys")).unwrap();
        let (pairs, encoding) = open();
        assert_ne!(pairs.ensure(UID).unwrap().bytes(), encoding.ensure(UID).unwrap().bytes());
        pairs.destroy(&[UID]).unwrap();
        assert!(open().0.held().is_empty());
        assert_eq!(open().1.get(UID).unwrap().bytes(), encoding.get(UID).unwrap().bytes());
        encoding.destroy(&[UID]).unwrap();
        assert!(open().1.held().is_empty());
        assert_eq!(fs::read_dir(directory.path().join("keys")).unwrap().count(), 1);
    }

    #[test]
    fn a_key_that_is_made_again_while_it_is_discarded_can_still_be_discarded() {
        let directory = tempfile::tempdir().unwrap();
        let shared = keyring(&directory);
        for _ in 0..100 {
            shared.ensure(UID).unwrap();
            std::thread::scope(|scope| {
                scope.spawn(|| shared.discard(&[UID]).unwrap());
                while shared.get(UID).is_some() {
                    std::thread::yield_now();
                }
                shared.ensure(UID).unwrap();
            });
            shared.discard(&[UID]).unwrap();
            assert!(fs::read(shared.file.path()).unwrap()[..4_096].iter().all(|byte| *byte == 0));
        }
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
        assert!(fs::read(keyring.file.path()).unwrap().iter().all(|byte| *byte == 0));
    }

    #[test]
    fn keys_that_were_changed_cut_short_or_removed_are_written_again() {
        let damages: [fn(&Path); 4] = [
            |file| fs::write(file, fs::read(file).unwrap().iter().map(|byte| byte ^ 1).collect::<Vec<_>>()).unwrap(),
            |file| fs::write(file, [1; 5]).unwrap(),
            |file| fs::remove_file(file).unwrap(),
            |file| fs::remove_dir_all(file.parent().unwrap()).unwrap(),
        ];
        for damage in damages {
            let directory = tempfile::tempdir().unwrap();
            let open = || Keyring::open(&directory.path().join("keys")).unwrap();
            let (pairs, encodings) = open();
            let key = encodings.ensure(UID).unwrap();
            pairs.ensure(UID).unwrap();
            pairs.destroy(&[UID]).unwrap();
            let repair = || {
                let damaged = Mutex::new(Vec::new());
                pairs.repair(&encodings, |uid| damaged.lock().push(uid)).unwrap();
                damaged.into_inner()
            };
            assert_eq!(repair(), []);
            damage(pairs.file.path());
            assert_eq!((repair(), repair()), (vec![UID], vec![]));

            let later = RoundUid([8; 16]);
            pairs.ensure(later).unwrap();
            assert_eq!(open().1.get(UID).unwrap().bytes(), key.bytes());
            assert_eq!(open().0.held(), [later], "a destroyed key stays destroyed, and a later one is found");
        }
    }
}
