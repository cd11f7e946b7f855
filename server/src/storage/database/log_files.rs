//! Notices that the write-ahead log was removed, replaced or truncated, as cleaners of `*.log` files do.
//!
//! `RocksDB` does not open its log for appending. After a truncation, its next write restores the file's length, and leaves zeros
//! where the earlier writes were. So the length alone does not show the loss.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use rocksdb::properties;

use super::{Database, Family};

/// How many bytes are read at each end of a file.
const SAMPLE_BYTES: u64 = 32;

/// The files of the write-ahead log, by their numbers.
pub(super) type LogFiles = BTreeMap<u64, LogFile>;

/// A file of the write-ahead log at one moment.
pub(super) struct LogFile {
    path: PathBuf,
    inode: u64,
    length: u64,
    last_bytes: Vec<u8>,
    /// No record does, so this shows the truncation of a file that was still empty when it was last read.
    begins_with_zeros: bool,
}

impl LogFile {
    fn read(path: PathBuf) -> io::Result<Self> {
        let file = File::open(&path)?;
        let metadata = file.metadata()?;
        let (inode, length) = (metadata.ino(), metadata.len());
        let begins_with_zeros = bytes_before(&file, length.min(SAMPLE_BYTES))? == [0; SAMPLE_BYTES as usize];
        Ok(Self { path, inode, length, last_bytes: bytes_before(&file, length)?, begins_with_zeros })
    }

    /// Whether the file has at most grown since.
    fn is_kept(&self) -> io::Result<bool> {
        let file = File::open(&self.path)?;
        Ok(file.metadata()?.ino() == self.inode && bytes_before(&file, self.length)? == self.last_bytes)
    }
}

fn bytes_before(file: &File, end: u64) -> io::Result<Vec<u8>> {
    let count = end.min(SAMPLE_BYTES);
    let mut bytes = vec![0; count as usize];
    file.read_exact_at(&mut bytes, end - count)?;
    Ok(bytes)
}

/// Reads the files whose number is at least `first`. `RocksDB` may delete the earlier ones at any time.
pub(super) fn list(directory: &Path, first: u64) -> io::Result<LogFiles> {
    let read = |file: fs::DirEntry| {
        let number = file.file_name().to_str()?.strip_suffix(".log")?.parse().ok()?;
        (number >= first).then(|| Ok((number, LogFile::read(file.path())?)))
    };
    fs::read_dir(directory)?.flatten().filter_map(read).collect()
}

impl Database {
    /// Whether a file of the write-ahead log that a start needs was removed, replaced or truncated. That lasts until a flush.
    pub(in crate::storage) fn has_lost_log(&self) -> bool {
        let first_needed = || self.property(Family::Log, properties::MIN_LOG_NUMBER_TO_KEEP);
        let (mut known, first) = (self.log_files.lock(), first_needed());
        let mut compare = || -> io::Result<bool> {
            // Read before the comparison, so that a truncation in between is not remembered as the intact state.
            let found = list(self.rocks.path(), first)?;
            let mut is_intact = !found.is_empty() && !found.values().any(|file| file.begins_with_zeros);
            for (_, file) in known.range(first..) {
                is_intact &= file.is_kept()?;
            }
            if is_intact {
                *known = found;
            }
            Ok(is_intact)
        };
        let is_lost = match compare() {
            Ok(is_intact) => !is_intact,
            Err(error) => matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof),
        };
        // If the number has changed, a flush has removed files meanwhile.
        is_lost && first_needed() == first
    }
}
