//! Checks the files of the open database, which itself keeps working from its caches and from files that have lost their names.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::atomic::Ordering,
    thread,
    time::Duration,
};

use rocksdb::{BlockBasedOptions, DB, Options, ReadOptions, properties};
use tokio_util::sync::CancellationToken;

use super::{Database, Family};
use crate::storage::{
    StorageError, check_room,
    files::{ensure_directory, forget_cached},
};

/// Bytes of tables that are read at a time ...
const PIECE_BYTES: usize = 1 << 20;
/// ... and the pause after them: 125 MiB per second. Until the check ends, compacted tables keep their space on the disk.
const PIECE_PAUSE: Duration = Duration::from_millis(8);

/// The files of the write-ahead log, by their numbers.
pub(super) type LogFiles = BTreeMap<u64, fs::Metadata>;

impl Database {
    /// Whether a file of the write-ahead log that a start needs was removed, replaced or cut short. That lasts until a flush.
    pub(in crate::storage) fn has_lost_log(&self) -> bool {
        let first_needed = || self.property(Family::Log, properties::MIN_LOG_NUMBER_TO_KEEP);
        let (mut known, first) = (self.log_files.lock(), first_needed());
        let found = match list_log_files(self.rocks.path()) {
            Ok(mut found) => found.split_off(&first),
            Err(error) => return error.kind() == io::ErrorKind::NotFound,
        };
        // Then a flush has removed files meanwhile.
        if first_needed() != first {
            return false;
        }
        let is_kept = |(number, before): (&u64, &fs::Metadata)| {
            found.get(number).is_some_and(|now| now.ino() == before.ino() && now.len() >= before.len())
        };
        let is_intact = !found.is_empty() && known.range(first..).all(is_kept);
        if is_intact {
            *known = found;
        }
        !is_intact
    }

    /// Replaces all files but the tables, by a flush. Refuses if that could fill the disk, which would stop the member.
    pub(in crate::storage) fn renew_files(&self) -> Result<(), StorageError> {
        let path = self.rocks.path();
        ensure_directory(path).map_err(StorageError::file("create", path))?;
        let in_memory = Family::ALL.map(|family| self.property(family, properties::CUR_SIZE_ALL_MEM_TABLES));
        check_room(path, in_memory.iter().sum())?;
        self.flush()
    }

    /// Reads the manifest and all tables from the disk, with their checksums. Returns the first error of each column family, or
    /// `None` if the check was stopped or ran out of file descriptors, and so says nothing about earlier damage.
    ///
    /// While there is one, nothing is compacted: `RocksDB` accepts no more writes once a compaction has met a damaged table.
    pub(in crate::storage) fn check_tables(&self, stop: &CancellationToken) -> Option<Vec<StorageError>> {
        let errors = match self.open_again() {
            Ok(reader) => Family::ALL.into_iter().filter_map(|family| read_all(&reader, family, stop).err()).collect(),
            Err(error) => vec![error],
        };
        let errors: Vec<_> = errors.into_iter().map(|error| StorageError::database("read")(error)).collect();
        if stop.is_cancelled() || errors.iter().any(StorageError::is_too_many_open_files) {
            return None;
        }
        self.set_damaged(!errors.is_empty());
        Some(errors)
    }

    fn set_damaged(&self, is_damaged: bool) {
        if self.is_damaged.swap(is_damaged, Ordering::Relaxed) == is_damaged {
            return;
        }
        let value = is_damaged.to_string();
        for family in Family::ALL {
            if let Err(error) = self.rocks.set_options_cf(&self.family(family), &[("disable_auto_compactions", &value)])
            {
                tracing::warn!(%error, "cannot suspend or resume the database's compactions");
            }
        }
    }

    /// Opens the files by their names, as a start does, but only for reading.
    fn open_again(&self) -> Result<DB, rocksdb::Error> {
        let path = self.rocks.path();
        let files = fs::read_dir(path).into_iter().flatten().flatten();
        // Closing any descriptor of this file would release the process's lock on it.
        for file in files.filter(|file| file.file_name() != "LOCK").flat_map(|file| File::open(file.path())) {
            forget_cached(&file);
        }
        let (mut options, mut blocks) = (Options::default(), BlockBasedOptions::default());
        blocks.disable_cache();
        options.set_block_based_table_factory(&blocks);
        // All tables are opened at once, so that compactions may delete them afterwards.
        options.set_max_open_files(-1);
        options.set_max_file_opening_threads(1);
        // There is no write-ahead log in this directory. Replaying it would take memory, and each check replaces it anyway.
        options.set_wal_dir(path.parent().unwrap_or(path));
        let families = Family::ALL.map(|family| (family.name(), options.clone()));
        self.rocks.disable_file_deletions()?;
        let reader = DB::open_cf_with_opts_for_read_only(&options, path, families, false);
        self.rocks.enable_file_deletions()?;
        reader
    }
}

pub(super) fn list_log_files(directory: &Path) -> io::Result<LogFiles> {
    let describe = |file: fs::DirEntry| {
        Some((file.file_name().to_str()?.strip_suffix(".log")?.parse().ok()?, file.metadata().ok()?))
    };
    Ok(fs::read_dir(directory)?.flatten().filter_map(describe).collect())
}

fn read_all(reader: &DB, family: Family, stop: &CancellationToken) -> Result<(), rocksdb::Error> {
    let mut options = ReadOptions::default();
    #[expect(deprecated, reason = "otherwise the cursor skips deleted blocks, which a compaction still reads")]
    options.set_ignore_range_deletions(true);
    let family = reader.cf_handle(family.name()).expect("every column family is opened with the database");
    let (mut cursor, mut bytes) = (reader.raw_iterator_cf_opt(&family, options), 0);
    cursor.seek_to_first();
    while let Some((key, value)) = cursor.item().filter(|_| !stop.is_cancelled()) {
        bytes += key.len() + value.len();
        while bytes >= PIECE_BYTES {
            bytes -= PIECE_BYTES;
            thread::sleep(PIECE_PAUSE);
        }
        cursor.next();
    }
    cursor.status()
}
