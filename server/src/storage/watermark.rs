//! The watermark: records in a small file next to the database how far the log is synced.
//!
//! If a write-ahead log is damaged, `RocksDB` opens with the part before the damage and reports nothing. Entries and a
//! vote that this member has confirmed to others may then be gone, and a member that forgets what it has confirmed can
//! help to elect a leader that lacks committed entries. The watermark reveals this.
//!
//! It is written after each synced write of the log, but not synced itself, so that no write waits for the disk twice.
//! After a power failure it may be behind the log, but never ahead of it, and nothing beyond it was ever confirmed.
//!
//! A disk that ignores flushes loses the watermark together with the log. Only the leader's next heartbeat shows that;
//! the watermark is then set to what the leader knows.
//!
//! The watermark also records that a member has stopped because it is ahead of its leader; see [`Confirmation::SPLIT`].

use std::{
    fs::{self, File},
    io::Read as _,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use raft::prelude::HardState;

use super::{
    StorageError,
    files::{forget_cached, is_detached, open_or_create, sync_directory},
};
use crate::ids::{LogIndex, Term};

/// Name of the file in the data directory.
pub(super) const FILE: &str = "log.watermark";

/// Length of the four numbers.
const BODY_BYTES: usize = 4 * 8;

/// Length of the digest after them. It detects a file that a power failure left without content.
const CHECK_BYTES: usize = 8;

/// What a member has confirmed: its vote, and the log up to its last entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Confirmation {
    term: Term,
    vote: u64,
    /// Term before index, as Raft compares logs.
    last: (Term, LogIndex),
}

impl Confirmation {
    /// Marks a log whose history has split from the leader's. Such a log opens, so that its node can say why it does not
    /// serve. No log reaches this term, so versions that do not know the mark refuse to open the log.
    pub(super) const SPLIT: Self = Self { term: Term(u64::MAX), vote: 0, last: (Term(0), LogIndex(0)) };

    /// For a log with this hard state and this last entry.
    pub(super) fn new(hard_state: &HardState, (last, term): (LogIndex, Term)) -> Self {
        Self { term: Term(hard_state.term), vote: hard_state.vote, last: (term, last) }
    }

    /// The same after these were written.
    pub(super) fn after(self, hard_state: Option<&HardState>, last: Option<(LogIndex, Term)>) -> Self {
        let (term, vote) = hard_state.map_or((self.term, self.vote), |state| (Term(state.term), state.vote));
        Self { term, vote, last: last.map_or(self.last, |(index, term)| (term, index)) }
    }

    /// Whether a log in the state `found` still has everything that is confirmed here. A log is intact up to some
    /// write, so a higher term means that everything confirmed here was written before.
    fn is_kept_by(&self, found: &Self) -> bool {
        let same_vote = self.vote == 0 || self.vote == found.vote;
        found.term > self.term || (found.term == self.term && same_vote && found.last >= self.last)
    }

    fn encode(&self) -> Vec<u8> {
        let numbers = [self.term.0, self.vote, self.last.0.0, self.last.1.0];
        let body = numbers.map(u64::to_be_bytes).concat();
        let check = check(&body);
        [body, check.to_vec()].concat()
    }

    /// `None` if the file was never written completely.
    fn decode(bytes: &[u8]) -> Option<Self> {
        let (body, written) = bytes.split_at_checked(BODY_BYTES)?;
        if written != check(body) {
            return None;
        }
        let mut numbers = body.as_chunks().0.iter().copied().map(u64::from_be_bytes);
        let mut next = || numbers.next();
        Some(Self { term: Term(next()?), vote: next()?, last: (Term(next()?), LogIndex(next()?)) })
    }
}

fn check(body: &[u8]) -> [u8; CHECK_BYTES] {
    let mut check = [0; CHECK_BYTES];
    check.copy_from_slice(&blake3::hash(body).as_bytes()[..CHECK_BYTES]);
    check
}

/// The open watermark file and its content.
pub(super) struct Watermark {
    /// With the bytes that were last written to it.
    file: Mutex<(File, Vec<u8>)>,
    path: PathBuf,
    confirmed: Mutex<Confirmation>,
}

impl Watermark {
    /// Opens the file, creating it if it is missing, and compares it with the state in which the log was found.
    ///
    /// # Errors
    /// [`StorageError::LogCut`] if the log lacks what was confirmed.
    pub(super) fn open(directory: &Path, found: Confirmation) -> Result<Self, StorageError> {
        let path = directory.join(FILE);
        let read = || {
            let mut file = open_or_create(&path)?;
            let mut bytes = Vec::new();
            file.read_to_end(&mut bytes)?;
            Ok((file, bytes))
        };
        let (file, bytes) = read().map_err(StorageError::file("read", &path))?;
        let confirmed = match Confirmation::decode(&bytes) {
            Some(Confirmation::SPLIT) => Confirmation::SPLIT,
            Some(recorded) if !recorded.is_kept_by(&found) => {
                return Err(StorageError::LogCut {
                    last: found.last.1,
                    confirmed: recorded.last.1,
                    term: recorded.term,
                });
            }
            _ => found,
        };
        let watermark = Self { file: Mutex::new((file, bytes)), path, confirmed: Mutex::new(confirmed) };
        watermark.write(&confirmed.encode())?;
        Ok(watermark)
    }

    /// What is currently confirmed.
    pub(super) fn confirmed(&self) -> Confirmation {
        *self.confirmed.lock()
    }

    /// Call this before a synced write that changes the log to `next`. If a leader's entries make the log shorter, an
    /// old watermark that reached the disk late would be a false alarm, so the watermark is cleared until the write is
    /// done.
    pub(super) fn prepare(&self, next: &Confirmation) -> Result<(), StorageError> {
        if self.confirmed().is_kept_by(next) {
            return Ok(());
        }
        self.write(&[0; BODY_BYTES + CHECK_BYTES])?;
        self.file.lock().0.sync_data().map_err(StorageError::file("sync", &self.path))
    }

    pub(super) fn confirm(&self, next: Confirmation) -> Result<(), StorageError> {
        *self.confirmed.lock() = next;
        self.write(&next.encode())
    }

    pub(super) fn confirm_synced(&self, next: Confirmation) -> Result<(), StorageError> {
        self.confirm(next)?;
        self.file.lock().0.sync_all().map_err(StorageError::file("sync", &self.path))
    }

    fn write(&self, bytes: &[u8]) -> Result<(), StorageError> {
        let (file, content) = &mut *self.file.lock();
        bytes.clone_into(content);
        file.write_all_at(bytes, 0).map_err(StorageError::file("write", &self.path))
    }

    /// Updates the watermark in a copy of the data directory that has taken its path. The open file stays the same.
    pub(super) fn write_to_copy(&self) -> Result<(), StorageError> {
        let write = || {
            let file = open_or_create(&self.path)?;
            file.write_all_at(&self.confirmed().encode(), 0)?;
            file.sync_all()
        };
        write().map_err(StorageError::file("write", &self.path))
    }

    /// Writes the file again if it was changed, removed or replaced. Returns whether it did.
    pub(super) fn repair(&self) -> Result<bool, StorageError> {
        let (file, content) = &mut *self.file.lock();
        forget_cached(file);
        if !is_detached(file, &self.path) && fs::read(&self.path).is_ok_and(|found| found == *content) {
            return Ok(false);
        }
        let mut write = || {
            *file = open_or_create(&self.path)?;
            file.write_all_at(content, 0)?;
            file.set_len(content.len() as u64)?;
            file.sync_all()?;
            self.path.parent().map_or(Ok(()), sync_directory)
        };
        write().map(|()| true).map_err(StorageError::file("write", &self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn confirmed(term: u64, vote: u64, last: (u64, u64)) -> Confirmation {
        Confirmation { term: Term(term), vote, last: (Term(last.0), LogIndex(last.1)) }
    }

    #[test]
    fn a_log_that_lacks_confirmed_writes_is_detected() {
        let mark = confirmed(3, 2, (3, 10));
        let kept = [confirmed(3, 2, (3, 10)), confirmed(3, 2, (3, 11)), confirmed(4, 0, (2, 5))];
        assert!(kept.iter().all(|found| mark.is_kept_by(found)));
        let lost =
            [confirmed(3, 2, (3, 9)), confirmed(3, 0, (3, 10)), confirmed(3, 2, (2, 20)), confirmed(2, 2, (2, 9))];
        assert!(!lost.iter().any(|found| mark.is_kept_by(found)));
    }

    #[test]
    fn a_watermark_that_was_not_written_whole_counts_as_none() {
        let mark = confirmed(3, 2, (3, 10));
        assert_eq!(Confirmation::decode(&mark.encode()), Some(mark));
        for bytes in [&[][..], &[0; BODY_BYTES + CHECK_BYTES], &mark.encode()[..20]] {
            assert_eq!(Confirmation::decode(bytes), None);
        }
    }

    #[test]
    fn a_log_that_a_leader_made_shorter_leaves_no_watermark_of_the_longer_one() {
        let directory = tempfile::tempdir().unwrap();
        let (long, short) = (confirmed(4, 0, (3, 10)), confirmed(4, 0, (2, 5)));
        let watermark = Watermark::open(directory.path(), long).unwrap();
        watermark.prepare(&short).unwrap();
        Watermark::open(directory.path(), short).expect("a crash between the two writes is not damage");
        let watermark = Watermark::open(directory.path(), long).unwrap();
        watermark.prepare(&short).unwrap();
        watermark.confirm(short).unwrap();
        Watermark::open(directory.path(), short).expect("it is as confirmed");
    }
}
