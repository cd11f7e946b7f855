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
pub(super) use silhouette_cipher::KEY_BYTES;
pub(crate) use silhouette_cipher::TAG_BYTES;
use silhouette_cipher::{Cipher, Error, NONCE_BYTES};
use zeroize::Zeroizing;

use super::{
    StorageError,
    error::once_files_can_be_opened,
    files::{make_private, sync_directory},
};
use crate::ids::{Digest, RoundUid};

/// The state of a round's key in this process.
enum Slot {
    /// It is on disk.
    Held(Arc<RoundKey>),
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
            let bytes = zeroize::Zeroizing::new(fs::read(&path).map_err(StorageError::file("read", &path))?);
            match (named.map(|(uid, _)| uid), RoundKey::read(&bytes)) {
                (Some(uid), Some(key)) => {
                    slots.insert(uid, Slot::Held(Arc::new(key)));
                }
                _ => fs::remove_file(&path).map_err(StorageError::file("remove", &path))?,
            }
        }
        Ok(Self { directory, purpose, slots: RwLock::new(slots), closed: AtomicBool::new(false) })
    }

    /// The key of a round, if it exists.
    pub(crate) fn get(&self, uid: RoundUid) -> Option<Arc<RoundKey>> {
        match self.slots.read().get(&uid) {
            Some(Slot::Held(key)) => Some(Arc::clone(key)),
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
        once_files_can_be_opened(|| self.make(uid))
    }

    fn make(&self, uid: RoundUid) -> Result<Arc<RoundKey>, StorageError> {
        let mut slots = self.slots.write();
        match slots.get(&uid) {
            Some(Slot::Held(key)) => return Ok(Arc::clone(key)),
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
        slots.insert(uid, Slot::Held(Arc::clone(&key)));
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
        once_files_can_be_opened(|| erase().map_err(StorageError::file("destroy", path.clone()))).inspect_err(|_| {
            if let Some(held @ Slot::Held(_)) = before {
                self.slots.write().insert(uid, held);
            }
        })
    }

    /// All rounds whose key exists.
    pub(crate) fn held(&self) -> Vec<RoundUid> {
        let slots = self.slots.read();
        slots.iter().filter(|(_, slot)| matches!(slot, Slot::Held(_))).map(|(uid, _)| *uid).collect()
    }

    fn path(&self, uid: RoundUid) -> PathBuf {
        self.directory.join(self.purpose.file_name(uid))
    }
}

// Encryption with a round's key: XChaCha20-Poly1305, for records and for files.
//
// A record begins with a random 24-byte nonce, and is bound to its place in the database, so that records cannot be
// swapped. A file has its own key, and is encrypted segment by segment.

/// The key of one round; erased from memory when dropped.
pub(crate) struct RoundKey(Zeroizing<[u8; KEY_BYTES]>);

impl RoundKey {
    pub(super) fn draw() -> Result<Self, StorageError> {
        let mut bytes = Zeroizing::new([0; KEY_BYTES]);
        getrandom::fill(bytes.as_mut()).map_err(StorageError::Randomness)?;
        Ok(Self(bytes))
    }

    /// Reads the key from a key file, unless a crash cut the file short (a key is synced before its first use).
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(|bytes| Self(Zeroizing::new(bytes)))
    }

    /// The content of its file.
    pub(super) fn bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }

    /// Encrypts `secret` for `place`.
    pub(crate) fn encrypt(&self, place: &[u8], secret: &[u8]) -> Result<Vec<u8>, StorageError> {
        let mut nonce = [0; NONCE_BYTES];
        getrandom::fill(&mut nonce).map_err(StorageError::Randomness)?;
        // Encrypted in place: chunks are long, and every further copy would need new memory.
        let mut encrypted = Vec::with_capacity(NONCE_BYTES + secret.len() + TAG_BYTES);
        encrypted.extend_from_slice(&nonce);
        encrypted.extend_from_slice(secret);
        let body = &mut encrypted[NONCE_BYTES..];
        let tag = self
            .cipher()
            .encrypt(&nonce, place, body)
            .map_err(|_| StorageError::Damaged { record: "secret", why: "too long to encrypt".to_owned() })?;
        encrypted.extend_from_slice(&tag);
        Ok(encrypted)
    }

    /// Decrypts what [`RoundKey::encrypt`] made; `None` if it was made with another key, for another place, or altered.
    pub(crate) fn decrypt(&self, place: &[u8], encrypted: &[u8]) -> Option<Vec<u8>> {
        let (nonce, body) = encrypted.split_first_chunk::<NONCE_BYTES>()?;
        let mut secret = vec![0; body.len().checked_sub(TAG_BYTES)?];
        self.cipher().decrypt(nonce, place, body, &mut secret).ok()?;
        Some(secret)
    }

    /// The key of the file whose content has this digest.
    pub(crate) fn file_key(&self, digest: Digest) -> FileKey {
        FileKey(Self(Zeroizing::new(*blake3::keyed_hash(&self.0, &digest.0).as_bytes())).cipher())
    }

    fn cipher(&self) -> Cipher {
        Cipher::new(&self.0)
    }
}

/// The key of one encoding file.
///
/// The segment numbers are the nonces. Reusing them is safe because the key depends on the content's digest: encrypting
/// the same content again gives the same bytes. That also makes it possible to compare a damaged file with a sound one.
/// Never encrypt anything that does not have the digest.
pub(crate) struct FileKey(Cipher);

impl FileKey {
    /// Encrypts a segment in place and appends its authentication tag.
    pub(crate) fn encrypt(&self, number: u64, segment: &mut Vec<u8>) -> Result<(), Error> {
        let tag = self.0.encrypt(&nonce(number), b"", segment)?;
        segment.extend_from_slice(&tag);
        Ok(())
    }

    /// Decrypts what [`FileKey::encrypt`] made into `segment`, which must be as long as the segment was.
    pub(crate) fn decrypt(&self, number: u64, encrypted: &[u8], segment: &mut [u8]) -> Result<(), Error> {
        self.0.decrypt(&nonce(number), b"", encrypted, segment)
    }
}

fn nonce(number: u64) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    nonce[..size_of::<u64>()].copy_from_slice(&number.to_le_bytes());
    nonce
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
    fn a_round_has_a_key_for_each_purpose_and_they_end_apart() {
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

    #[test]
    fn a_record_opens_only_unaltered_with_its_key_at_its_place() {
        let key = RoundKey::draw().unwrap();
        let encrypted = key.encrypt(b"here", b"secret").unwrap();
        assert_eq!(key.decrypt(b"here", &encrypted).as_deref(), Some(&b"secret"[..]));
        assert_eq!(key.decrypt(b"there", &encrypted), None);
        assert_eq!(RoundKey::draw().unwrap().decrypt(b"here", &encrypted), None);
        for position in 0..encrypted.len() {
            let mut altered = encrypted.clone();
            altered[position] ^= 1;
            assert_eq!(key.decrypt(b"here", &altered), None, "byte {position}");
        }
        assert_eq!(key.decrypt(b"here", b"short"), None);
    }

    #[test]
    fn a_segment_opens_only_unaltered_with_its_number_its_digest_and_its_key() {
        let (key, digest) = (RoundKey::draw().unwrap(), Digest([1; 32]));
        let mut encrypted = b"segment".to_vec();
        key.file_key(digest).encrypt(3, &mut encrypted).unwrap();
        let opens = |key: &RoundKey, digest, number, encrypted: &[u8]| {
            let mut segment = [0; 7];
            key.file_key(digest).decrypt(number, encrypted, &mut segment).is_ok() && segment == *b"segment"
        };
        assert!(opens(&key, digest, 3, &encrypted));
        assert!(!opens(&key, digest, 2, &encrypted));
        assert!(!opens(&key, Digest([2; 32]), 3, &encrypted));
        assert!(!opens(&RoundKey::draw().unwrap(), digest, 3, &encrypted));
        for position in 0..encrypted.len() {
            let mut altered = encrypted.clone();
            altered[position] ^= 1;
            assert!(!opens(&key, digest, 3, &altered), "byte {position}");
        }
    }
}
