//! Errors of the data directory.

use std::{io, path::PathBuf, thread, time::Duration};

use nix::errno::Errno;

use crate::{
    ids::{LogIndex, RoundUid, Term},
    state::LATEST_VERSION,
};

/// Pause before retrying to open a file after there were too many open files.
const FILES_PAUSE: Duration = Duration::from_millis(50);

/// The errors of the operating system that mean that data is gone or cannot be recovered. Any other, such as a missing permission
/// or a lack of memory, says nothing about the data.
const SIGNS_OF_DAMAGE: &[Errno] = &[
    Errno::EIO,
    Errno::ENOENT,
    Errno::EISDIR,
    Errno::ENOTDIR,
    // With these two, file systems report a wrong checksum and a damaged structure.
    Errno::EBADMSG,
    #[cfg(target_os = "linux")]
    Errno::EUCLEAN,
];

/// Why the data directory cannot be opened, read or written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StorageError {
    /// Another process, or another [`Store`](super::Store) in this process, has it open.
    #[error("data directory {directory} is in use by another process")]
    Locked { directory: PathBuf },
    /// The directory is not writable.
    #[error("data directory {directory} is not writable: {source}")]
    ReadOnly {
        directory: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The path of an open directory no longer leads to it.
    #[error(
        "{directory} was moved, unmounted or replaced, or was deleted, while this node was running; only the original \
         has all acknowledged writes"
    )]
    Moved { directory: PathBuf },
    /// A file operation failed.
    #[error("cannot {action} {path}: {source}")]
    File {
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The database refused an operation.
    #[error("cannot {action} the database: {source}")]
    Database {
        action: &'static str,
        /// The database's error.
        source: rocksdb::Error,
    },
    /// A stored record cannot be read back.
    #[error("stored {record} is damaged: {why}")]
    Damaged {
        /// Which kind of record.
        record: &'static str,
        /// What is wrong with it.
        why: String,
    },
    /// An encrypted record cannot be decrypted: its round's key is gone or a different one.
    #[error("cannot decrypt the stored {record} of round {uid}")]
    Undecryptable {
        /// Which kind of record.
        record: &'static str,
        uid: RoundUid,
    },
    /// The key of a round was destroyed and may not be created again.
    #[error("the key of round {uid} was destroyed")]
    KeyDestroyed { uid: RoundUid },
    /// A chunk that the state refers to is not stored.
    #[error("chunk {sequence} of round {uid} is missing from storage")]
    ChunkMissing { uid: RoundUid, sequence: u64 },
    /// Synced writes are gone, for example because the database's write-ahead log is damaged.
    #[error(
        "the log ends at entry {last}, but this member has confirmed entry {confirmed} and its vote of term {term} to \
             others: db/*.log was removed or truncated, the database was replaced by an older copy, or its disk has lost \
             synced writes"
    )]
    LogCut {
        /// Index of the last entry.
        last: LogIndex,
        /// Index of the last entry that was confirmed.
        confirmed: LogIndex,
        /// The term of its last vote.
        term: Term,
    },
    /// The member has committed entries that its leader does not have.
    #[error(
        "this member is ahead of its leader: it has writes that the leader does not have, as happens when disks are \
             restored from snapshots of different moments; keep its data directory, which may have the newest data, and \
             see \"Disks were restored from snapshots\" in the manual"
    )]
    AheadOfLeader,
    /// Another member was recovered, and has founded a new cluster.
    #[error(
        "this member's cluster was given up when another member was recovered, so it has stopped; its data directory is \
             unchanged, and may have writes that the recovered cluster lacks; if you do not need those, empty it, and add the node again"
    )]
    GivenUp,
    /// The same data directory is in use at another address.
    #[error(
        "this data directory is a copy of a running member, which answers at {original}, so this node takes no part in that \
             cluster; to move the member here, stop the original and restart this node with its latest data; to make a separate cluster \
             of the copy, run silhouettectl cluster recover"
    )]
    CopyOfRunningMember {
        /// The peer address of the original.
        original: String,
    },
    /// An append would leave a gap in the log.
    #[error("log entry {found} does not follow entry {last}")]
    Gap {
        found: LogIndex,
        /// Index of the last entry.
        last: LogIndex,
    },
    /// The directory belongs to a member of another cluster, or to another member.
    #[error("data directory belongs to {found}, not to {wanted}")]
    OtherIdentity {
        found: String,
        /// The expected owner.
        wanted: String,
    },
    /// The directory holds data of a later cluster version, which this program does not know.
    #[error(
        "data directory {directory} belongs to a cluster of version {version}; this binary supports versions up to \
             {LATEST_VERSION}"
    )]
    LaterVersion {
        directory: PathBuf,
        /// The latest cluster version whose log and state the directory may hold.
        version: u32,
    },
    /// The operating system provided no random bytes.
    #[error("cannot get random bytes from the operating system: {0}")]
    Randomness(getrandom::Error),
    /// The replicated state cannot be read back.
    #[error("stored state is damaged: {0}")]
    State(String),
}

impl StorageError {
    /// Whether stored data differs from what was written, so that reading it again does not help. (A disk that is full
    /// or cannot be read at all may recover.)
    pub(crate) fn is_damage(&self) -> bool {
        match self {
            Self::Damaged { .. }
            | Self::Undecryptable { .. }
            | Self::ChunkMissing { .. }
            | Self::LogCut { .. }
            | Self::State(_) => true,
            Self::Database { source, .. } => source.kind() == rocksdb::ErrorKind::Corruption && !self.is_obstacle(),
            _ => false,
        }
    }

    /// Whether the operating system has refused an operation for a reason that [says nothing about the data](is_obstacle).
    pub(crate) fn is_obstacle(&self) -> bool {
        match self {
            Self::ReadOnly { .. } | Self::Randomness(_) => true,
            Self::File { source, .. } => is_obstacle(source),
            Self::Database { source, .. } => means_obstacle(source.as_ref()),
            _ => false,
        }
    }

    /// Whether a write failed because the disk was full. It may succeed later.
    pub(crate) fn is_disk_full(&self) -> bool {
        match self {
            Self::File { source, .. } => {
                matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
            }
            Self::Database { source, .. } => means_full_disk(source.as_ref()),
            _ => false,
        }
    }

    /// Whether this process, or the whole system, had too many open files. That passes, and says nothing about the
    /// disk.
    pub(super) fn is_too_many_open_files(&self) -> bool {
        match self {
            Self::File { source, .. } => is_file_limit(source),
            Self::Database { source, .. } => source.as_ref().contains("Too many open files"),
            _ => false,
        }
    }

    /// Whether a call to the operating system has failed. `RocksDB` says so only in its message.
    pub(super) fn is_failed_system_call(&self) -> bool {
        match self {
            Self::File { source, .. } | Self::ReadOnly { source, .. } => source.raw_os_error().is_some(),
            Self::Database { source, .. } => source.as_ref().contains("IO error"),
            _ => false,
        }
    }

    /// For `map_err` on file operations.
    pub(crate) fn file(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { action, path, source }
    }

    /// For `map_err` on database operations.
    pub(crate) fn database(action: &'static str) -> impl FnOnce(rocksdb::Error) -> Self {
        move |source| Self::Database { action, source }
    }

    /// For `map_err` on decoding.
    pub(crate) fn damaged<E: std::fmt::Display>(record: &'static str) -> impl FnOnce(E) -> Self {
        move |error| Self::Damaged { record, why: error.to_string() }
    }
}

/// Whether this process, or the whole system, had too many open files.
fn is_file_limit(error: &io::Error) -> bool {
    matches!(error.raw_os_error().map(Errno::from_raw), Some(Errno::EMFILE | Errno::ENFILE))
}

/// Whether an error keeps this process from a file that may well be sound, as a missing permission does. Such a file must be
/// kept, and must not be reported as damaged.
pub(crate) fn is_obstacle(error: &io::Error) -> bool {
    let is_harmless = |code| !SIGNS_OF_DAMAGE.contains(&Errno::from_raw(code));
    error.raw_os_error().map_or(error.kind() == io::ErrorKind::OutOfMemory, is_harmless)
}

/// The same for an error text of `RocksDB`, which reports even a table that it may not open as corruption.
fn means_obstacle(error: &str) -> bool {
    let is_named = |sign: &Errno| {
        let message = io::Error::from(*sign).to_string();
        message.split(" (os error").next().is_some_and(|words| error.contains(words))
    };
    error.contains("IO error") && !SIGNS_OF_DAMAGE.iter().any(is_named)
}

/// Whether an error text is about a full disk. `RocksDB` passes on only the operating system's message.
fn means_full_disk(error: &str) -> bool {
    // The last is how macOS spells it.
    ["No space left on device", "Disk quota exceeded", "Disc quota exceeded"].iter().any(|words| error.contains(words))
}

/// Retries an operation that needs to open a file for as long as there are too many open files.
pub(super) fn retry_on_file_limit<T>(attempt: impl Fn() -> Result<T, StorageError>) -> Result<T, StorageError> {
    let mut has_warned = false;
    loop {
        match attempt() {
            Err(error) if error.is_too_many_open_files() => {
                if !has_warned {
                    tracing::warn!(%error, "too many open files; waiting until one is closed");
                }
                has_warned = true;
                thread::sleep(FILES_PAUSE);
            }
            outcome => return outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_full_disk_is_recognised_by_the_error_message() {
        let message =
            |errno| StorageError::file("write", "keys/a")(io::Error::from_raw_os_error(errno as i32)).to_string();
        assert!([Errno::ENOSPC, Errno::EDQUOT].map(message).iter().all(|error| means_full_disk(error)));
        assert!(!means_full_disk(&message(Errno::EIO)));
    }

    #[test]
    fn only_errors_about_the_data_itself_count_as_damage() {
        let obstacles = [Errno::EACCES, Errno::EPERM, Errno::EMFILE, Errno::ENOMEM, Errno::ESTALE, Errno::EROFS];
        for errno in obstacles.iter().chain(SIGNS_OF_DAMAGE) {
            let (error, expected) = (io::Error::from(*errno), obstacles.contains(errno));
            let of_database = format!("Corruption: IO error: While open a file for random read: 000012.sst: {error}");
            assert_eq!([is_obstacle(&error), means_obstacle(&of_database)], [expected; 2], "{error}");
        }
        assert!(
            !is_obstacle(&io::ErrorKind::InvalidData.into()) && !means_obstacle("Corruption: block checksum mismatch")
        );
    }

    #[test]
    fn only_too_many_open_files_cause_a_retry() {
        let left = Cell::new([Errno::EMFILE, Errno::ENFILE, Errno::EIO].to_vec());
        let failed = retry_on_file_limit::<()>(|| {
            let mut errors = left.take();
            let error = io::Error::from_raw_os_error(errors.remove(0) as i32);
            left.set(errors);
            Err(StorageError::file("write", "a")(error))
        });
        assert_eq!(failed.expect_err("the disk failed").to_string(), "cannot write a: Input/output error (os error 5)");
    }
}
