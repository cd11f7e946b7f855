//! The directory of encodings and hints: one file each, named by its digest.
//!
//! A file is written under a temporary name, synced, and then renamed, so that a crash never leaves an incomplete file
//! under a digest. Readers check the digest anyway, because disks can fail.
//!
//! Files are [encrypted](super::stored_file) with a key per round.

use std::{
    borrow::Borrow,
    collections::BTreeSet,
    fs::{self, File, OpenOptions},
    io::{self, Write},
    iter,
    num::NonZeroUsize,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use bytes::Bytes;
use parking_lot::RwLock;
use silhouette_files::{PRIVATE, StagedFile, UNFINISHED};

use super::{
    LoadedRound,
    stored_file::{Encryptor, StoredFile, erase_plaintext},
};
use crate::{
    ids::{Digest, RoundUid},
    storage::{HeldDirectory, Keyring, StorageError, check_room, ensure_subdirectory, make_private, sync_directory},
};

/// How much of an encoding is rebuilt from its matrix at a time.
const PART_BYTES: usize = 256 << 10;

/// Suffix of damaged files, which are kept for investigation.
const DAMAGED: &str = ".damaged";
/// Maximum number of damaged files to keep, enough to see a pattern ...
const MAX_DAMAGED_FILES: usize = 8;
/// ... and their maximum total size in bytes: a few of the largest encodings.
const MAX_DAMAGED_BYTES: u64 = 1 << 30;

pub(super) struct EncodingFiles {
    directory: PathBuf,
    data_directory: HeldDirectory,
    keys: Arc<Keyring>,
    /// Held exclusively while a file in plaintext is replaced, so that no other thread reads or writes it.
    pub(super) converting: RwLock<()>,
}

impl EncodingFiles {
    /// Opens the directory, creates it if it is missing, and removes incomplete files that a crash left.
    pub(super) fn open(directory: PathBuf, keys: Arc<Keyring>) -> Result<Self, StorageError> {
        let make = || {
            make_private(&directory)?;
            // The previous process may have ended before it synced a new name.
            sync_directory(&directory)?;
            // The directory's own name must be as durable as its files.
            directory.parent().map_or(Ok(()), sync_directory)
        };
        make().map_err(StorageError::file("make", &directory))?;
        let data_directory = HeldDirectory::open(directory.parent().unwrap_or(&directory))?;
        let files = Self { directory, data_directory, keys, converting: RwLock::default() };
        for path in files.list()? {
            if path.to_string_lossy().ends_with(UNFINISHED) {
                fs::remove_file(&path).map_err(StorageError::file("remove", path))?;
            }
        }
        Ok(files)
    }

    /// Writes and syncs a file made of these parts, unless it already exists or is empty, as the hint of a plain round is.
    pub(super) fn write(&self, uid: RoundUid, digest: Digest, parts: &[&[u8]]) -> Result<(), StorageError> {
        let length = parts.iter().map(|part| part.len() as u64).sum();
        self.write_parts(uid, digest, length, parts.iter())?;
        if length == 0 { Ok(()) } else { self.sync_names() }
    }

    /// Like [`EncodingFiles::write`], for both files of each of these rounds. They share the syncs of their keys and of the
    /// directory. No encoding is ever copied whole.
    pub(super) fn write_rounds(&self, rounds: &[impl Borrow<LoadedRound>]) -> Result<(), StorageError> {
        let rounds = rounds.iter().map(Borrow::borrow);
        self.keys.ensure_all(rounds.clone().map(LoadedRound::uid))?;
        for round in rounds {
            let (length, hint) = (round.encoding_bytes(), round.hint());
            let parts =
                (0..length).step_by(PART_BYTES).map(|start| round.encoding_part(start..length.min(start + PART_BYTES)));
            self.write_parts(round.uid(), round.hint_digest(), hint.len() as u64, iter::once(hint))?;
            self.write_parts(round.uid(), round.encoding_digest(), length as u64, parts)?;
        }
        self.sync_names()
    }

    /// Writes and syncs a file, but not its name.
    fn write_parts(
        &self,
        uid: RoundUid,
        digest: Digest,
        length: u64,
        mut parts: impl Iterator<Item: AsRef<[u8]>>,
    ) -> Result<(), StorageError> {
        let _shared = self.converting.read();
        if length == 0 || self.is_stored(uid, digest, length) {
            return Ok(());
        }
        check_room(&self.directory, length)?;
        self.replace_encrypted(uid, digest, |file| parts.try_for_each(|part| file.write_all(part.as_ref())))
    }

    /// Whether a file of this length exists and can be decrypted: its key may have been created again since.
    fn is_stored(&self, uid: RoundUid, digest: Digest, length: u64) -> bool {
        self.open_file(uid, digest).is_ok_and(|file| {
            let mut first = [0; 1];
            file.length() == length && file.is_encrypted() && file.read_exact_at(&mut first, 0).is_ok()
        })
    }

    /// Same as [`EncodingFiles::replace`], but encrypted. An existing plaintext file is overwritten.
    pub(super) fn replace_encrypted(
        &self,
        uid: RoundUid,
        digest: Digest,
        fill: impl FnOnce(&mut Encryptor<&mut File>) -> io::Result<()>,
    ) -> Result<(), StorageError> {
        let key = self.keys.ensure(uid)?.file_key(digest);
        let before = OpenOptions::new().read(true).write(true).open(self.path(digest)).ok();
        self.replace(digest, |file| {
            let mut encryptor = Encryptor::begin(file, key)?;
            fill(&mut encryptor)?;
            encryptor.finish()
        })?;
        let Some(before) = before else { return Ok(()) };
        // Otherwise a power cut could leave the name to the overwritten file.
        self.sync_names()?;
        erase_plaintext(&before).map_err(StorageError::file("overwrite", self.path(digest)))
    }

    /// Writes a file with `fill` under a temporary name, syncs and renames it.
    fn replace(&self, digest: Digest, fill: impl FnOnce(&mut File) -> io::Result<()>) -> Result<(), StorageError> {
        let path = self.path(digest);
        // The encoder and the fetcher may both write a round that no member held.
        let write = || {
            ensure_subdirectory(&self.directory)?;
            StagedFile::write(&path, PRIVATE, fill)?.rename()
        };
        self.data_directory.check_not_moved()?;
        write().map_err(StorageError::file("write", &path))
    }

    /// Makes the names of the written files durable. Only then do they count as stored.
    pub(super) fn sync_names(&self) -> Result<(), StorageError> {
        sync_directory(&self.directory).map_err(StorageError::file("sync", &self.directory))?;
        // A file in another directory must not count as stored, or the round's pairs would be erased.
        self.data_directory.check_not_moved()
    }

    /// Reads the file with this digest, without checking the digest. Decrypts on up to `threads` threads.
    pub(super) fn read(
        &self,
        uid: RoundUid,
        digest: Digest,
        threads: NonZeroUsize,
    ) -> Result<Option<Bytes>, StorageError> {
        self.read_with(uid, digest, |file| file.read_all(threads).map(Bytes::from))
    }

    /// Reads a range of the file with this digest, which must exist.
    pub(super) fn read_part(&self, uid: RoundUid, digest: Digest, range: Range<usize>) -> Result<Bytes, StorageError> {
        let part = self.read_with(uid, digest, |file| file.read_range(range))?;
        part.ok_or_else(|| StorageError::file("read", self.path(digest))(io::ErrorKind::NotFound.into()))
    }

    /// Reads up to `bytes` from the start of the file with this digest, and returns them with the length of its content.
    pub(super) fn read_start(
        &self,
        uid: RoundUid,
        digest: Digest,
        bytes: usize,
    ) -> Result<Option<(Bytes, u64)>, StorageError> {
        self.read_with(uid, digest, |file| Ok((file.read_range(0..bytes.min(file.length() as usize))?, file.length())))
    }

    /// Returns `None` if there is no such file.
    fn read_with<T>(
        &self,
        uid: RoundUid,
        digest: Digest,
        read: impl FnOnce(StoredFile) -> io::Result<T>,
    ) -> Result<Option<T>, StorageError> {
        let _shared = self.converting.read();
        match self.open_file(uid, digest).and_then(read) {
            Ok(content) => Ok(Some(content)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StorageError::file("read", self.path(digest))(error)),
        }
    }

    /// Fails unless the disk has room for files of this size.
    pub(super) fn check_room(&self, bytes: u64) -> Result<(), StorageError> {
        check_room(&self.directory, bytes)
    }

    /// Opens the file with this digest, for reading in pieces.
    pub(super) fn open_file(&self, uid: RoundUid, digest: Digest) -> io::Result<StoredFile> {
        let key = || self.keys.get(uid).map(|key| key.file_key(digest));
        StoredFile::new(File::open(self.path(digest))?, key)
    }

    /// Renames a damaged file, if it exists, to make way for a good one. If too many have been set aside, the oldest
    /// are removed.
    pub(super) fn set_aside(&self, digest: Digest) -> Result<(), StorageError> {
        let path = self.path(digest);
        match fs::rename(&path, self.damaged_path(digest)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            moved => moved.map_err(StorageError::file("set aside", path))?,
        }
        let mut damaged = Vec::new();
        for path in self.list()?.into_iter().filter(|path| path.to_string_lossy().ends_with(DAMAGED)) {
            let metadata = fs::metadata(&path).map_err(StorageError::file("look at", &path))?;
            // Files without a modification time count as old.
            damaged.push((metadata.modified().unwrap_or(SystemTime::UNIX_EPOCH), metadata.len(), path));
        }
        // The file that was just set aside may have the oldest date, but is the most interesting one.
        damaged.sort_by_key(|(modified, _, path)| (*path == self.damaged_path(digest), *modified));
        let (mut count, mut bytes) = (damaged.len(), damaged.iter().map(|(_, bytes, _)| bytes).sum::<u64>());
        for (_, length, path) in damaged {
            if count <= MAX_DAMAGED_FILES && bytes <= MAX_DAMAGED_BYTES {
                break;
            }
            remove(&path)?;
            count -= 1;
            bytes -= length;
        }
        Ok(())
    }

    /// Removes all files except those with the digests in `needed` and the damaged ones with digests in `damaged`.
    pub(super) fn retain(&self, needed: &BTreeSet<Digest>, damaged: &BTreeSet<Digest>) -> Result<(), StorageError> {
        for path in self.list()? {
            // Files that are not named by a digest do not belong to Silhouette.
            let Some((digest, is_damaged)) = digest_of(&path) else { continue };
            let kept = if is_damaged { damaged } else { needed };
            if !kept.contains(&digest) {
                remove(&path)?;
            }
        }
        Ok(())
    }

    /// Removes the files with the digests in `sound` and the damaged ones with digests in `damaged`, where they exist.
    pub(super) fn remove_known(&self, sound: &[Digest], damaged: &[Digest]) -> Result<(), StorageError> {
        let sound = sound.iter().map(|digest| self.path(*digest));
        let paths = sound.chain(damaged.iter().map(|digest| self.damaged_path(*digest)));
        paths.filter(|path| path.exists()).try_for_each(|path| remove(&path))
    }

    fn damaged_path(&self, digest: Digest) -> PathBuf {
        self.directory.join(format!("{digest}{DAMAGED}"))
    }

    pub(super) fn path(&self, digest: Digest) -> PathBuf {
        self.directory.join(digest.to_string())
    }

    pub(super) fn list(&self) -> Result<Vec<PathBuf>, StorageError> {
        let entries = fs::read_dir(&self.directory).and_then(|listing| {
            listing.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<Vec<PathBuf>>>()
        });
        entries.map_err(StorageError::file("read", &self.directory))
    }
}

/// Removes a file. A plaintext file is overwritten first, because there is no key to destroy.
pub(super) fn remove(path: &Path) -> Result<(), StorageError> {
    let erase = || erase_plaintext(&OpenOptions::new().read(true).write(true).open(path)?);
    if let Err(error) = erase() {
        tracing::warn!(path = %path.display(), %error, "could not overwrite a plaintext file before removing it");
    }
    fs::remove_file(path).map_err(StorageError::file("remove", path))
}

/// Returns the digest that names a file, and whether the file was set aside.
pub(super) fn digest_of(path: &Path) -> Option<(Digest, bool)> {
    let name = path.file_name()?.to_str()?;
    let damaged = name.strip_suffix(DAMAGED);
    Some((damaged.unwrap_or(name).parse().ok()?, damaged.is_some()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::encoding::fixture::UID;

    const ONE: Digest = Digest([1; 32]);
    const TWO: Digest = Digest([2; 32]);

    fn open(directory: &tempfile::TempDir) -> EncodingFiles {
        let (_, keys) = Keyring::open(&directory.path().join("keys")).expect("the keys open");
        EncodingFiles::open(directory.path().join("encodings"), Arc::new(keys)).expect("the directory opens")
    }

    fn read(files: &EncodingFiles, digest: Digest) -> Option<Bytes> {
        files.read(UID, digest, NonZeroUsize::MIN).expect("read")
    }

    #[test]
    fn what_was_written_is_read_after_reopening() {
        let directory = tempfile::tempdir().expect("a directory");
        open(&directory).write(UID, ONE, &[b"encoding"]).expect("written");
        assert_eq!(read(&open(&directory), ONE).as_deref(), Some(b"encoding".as_slice()));
        assert_eq!(read(&open(&directory), TWO), None);
    }

    #[test]
    fn what_a_crash_left_unfinished_is_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        let unfinished = files.directory.join(format!("{ONE}{UNFINISHED}"));
        fs::write(&unfinished, b"enco").expect("written");
        assert_eq!(read(&open(&directory), ONE), None);
        assert!(!unfinished.exists());
    }

    #[test]
    fn a_file_of_another_length_is_written_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        fs::write(files.path(ONE), b"enco").expect("written");
        files.write(UID, ONE, &[b"encoding"]).expect("written");
        assert_eq!(read(&files, ONE).as_deref(), Some(b"encoding".as_slice()));
    }

    #[test]
    fn files_that_no_round_needs_are_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        files.write(UID, ONE, &[b"one"]).expect("written");
        files.write(UID, TWO, &[b"two"]).expect("written");
        files.retain(&BTreeSet::from([TWO]), &BTreeSet::new()).expect("removed");
        assert_eq!(read(&files, ONE), None);
        assert!(read(&files, TWO).is_some());
    }

    #[test]
    fn a_damaged_file_is_kept_aside_until_its_round_ends() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        files.write(UID, ONE, &[b"one"]).expect("written");
        let stored = fs::read(files.path(ONE)).expect("it is there");
        files.set_aside(ONE).expect("set aside");
        files.set_aside(ONE).expect("what is not there needs no setting aside");
        assert_eq!(read(&files, ONE), None);
        files.retain(&BTreeSet::new(), &BTreeSet::from([ONE])).expect("nothing to remove");
        assert_eq!(fs::read(files.damaged_path(ONE)).expect("it is kept"), stored);
        files.retain(&BTreeSet::from([ONE]), &BTreeSet::new()).expect("removed");
        assert!(!files.damaged_path(ONE).exists());
    }

    #[test]
    fn the_number_of_damaged_files_is_limited_and_the_last_one_is_kept() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        for number in 0..=MAX_DAMAGED_FILES {
            let digest = Digest([u8::try_from(number).expect("few"); 32]);
            files.write(UID, digest, &[b"damaged"]).expect("written");
            files.set_aside(digest).expect("set aside");
            assert!(files.damaged_path(digest).exists());
        }
        assert_eq!(files.list().expect("listed").len(), MAX_DAMAGED_FILES);
    }

    #[test]
    fn an_encrypted_file_is_read_with_its_rounds_key_alone() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        files.write(UID, ONE, &[b"enco", b"ding"]).expect("written");
        let stored = fs::read(files.path(ONE)).expect("it is there");
        assert!(!stored.windows(4).any(|window| window == b"enco" || window == b"ding"));
        assert_eq!(read(&open(&directory), ONE).as_deref(), Some(b"encoding".as_slice()), "after a restart, too");
        let mode = fs::metadata(files.path(ONE)).expect("it is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        files.keys.discard(&[UID]).expect("destroyed");
        assert!(files.read(UID, ONE, NonZeroUsize::MIN).is_err());
    }

    #[test]
    fn a_file_whose_key_was_recreated_is_written_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let files = open(&directory);
        files.write(UID, ONE, &[b"encoding"]).expect("written");
        files.keys.discard(&[UID]).expect("removed");
        files.write(UID, ONE, &[b"encoding"]).expect("written");
        assert_eq!(read(&files, ONE).as_deref(), Some(b"encoding".as_slice()));
    }
}
