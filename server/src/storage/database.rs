//! The `RocksDB` database and its column families; every write goes through here.

mod check;
mod log_files;

use std::{
    fs::{self, File},
    io, iter,
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use log_files::LogFiles;
use parking_lot::Mutex;
use rocksdb::{
    BlockBasedOptions, BoundColumnFamily, Cache, ColumnFamilyDescriptor, DBCompressionType, DBPinnableSlice,
    DBWithThreadMode, Direction, IteratorMode, MultiThreaded, Options, Range, WriteBatch, WriteOptions,
    properties::{self, PropName},
};

use super::{HeldDirectory, StorageError, disk_space::Reserve};

/// Bytes that a column family gathers in memory before it writes a file.
const WRITE_BUFFER_BYTES: usize = 16 << 20;

/// Number of full buffers of a column family at which writes wait until one of them is in a file. Writes would then
/// wait in *all* column families, including the log's synced writes, and heartbeats behind them, so this must never
/// happen.
const WRITE_BUFFERS: i32 = 6;

/// Number of full buffers of a column family at which the disk counts as behind, so that large unsynced writes wait for
/// it. The remaining buffers have room for the log entries that are not applied yet.
const BUFFERS_BEHIND: u64 = 2;
/// Size from which an unsynced write waits for a disk that is behind.
const BULK_BYTES: usize = 64 << 10;
/// Pause between checks whether the disk has caught up.
const BEHIND_PAUSE: Duration = Duration::from_millis(5);

/// Number of uncompacted files at which all writes would wait in the same way. Little is read, so there may be any
/// number.
const UNCOMPACTED_FILES: i32 = i32::MAX;

/// Bytes that all column families together may gather in memory.
const TOTAL_WRITE_BUFFER_BYTES: usize = 48 << 20;

/// Bytes of files that are cached in memory, including indexes. Little is read again: chunks once, when they are
/// encoded.
const CACHE_BYTES: usize = 16 << 20;

/// Size of the write-ahead log, in bytes, beyond which `RocksDB` flushes the column family that holds it up.
const WAL_BYTES: u64 = 64 << 20;

/// Bytes of deleted chunks from which their space is reclaimed. A compaction costs a flush, several syncs and a new
/// write-ahead log, which is more than a small round costs otherwise.
const RECLAIM_BYTES: u64 = 32 << 20;
/// Uids are random, so a few deleted rounds span the chunks of all others, which a compaction rewrites. It waits until that
/// is at most this many times what it frees. Otherwise every 512 small rounds would rewrite all open rounds.
const REWRITTEN_PER_FREED: u64 = 4;
/// Free bytes on the disk below which every deletion is compacted at once. Besides the deleted chunks, waiting lets the
/// write-ahead log grow, in preallocated steps that could take the room for an accepted round's encoding.
const TIGHT_DISK_BYTES: u64 = 4 * WAL_BYTES;
/// A deleted range counts as at least this many bytes, because its tombstone slows down reads until it is compacted.
const MIN_RANGE_BYTES: u64 = 64 << 10;

/// Size in bytes of each of `RocksDB`'s own log files, and how many of them are kept.
const INFO_LOG_BYTES: usize = 16 << 20;
const INFO_LOG_FILES: usize = 3;

/// Makes each flush and compaction write a whole new manifest from memory, which repairs a damaged one. It lists few files.
const ALWAYS_NEW_MANIFEST: &str = "max_manifest_file_size=0;max_manifest_space_amp_pct=0;manifest_preallocation_size=0";

/// A key that never has a value.
const UNUSED_KEY: &[u8] = b"unused";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    /// Raft log entries by index.
    Log,
    /// Raft's hard state, and where the log begins.
    Raft,
    /// The replicated state: the cluster record, and a record, an encrypted secret and a journal per round.
    Rounds,
    /// Encrypted chunks of publications, and the payloads of log entries.
    Chunks,
}

impl Family {
    pub(super) const ALL: [Self; 4] = [Self::Log, Self::Raft, Self::Rounds, Self::Chunks];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Raft => "raft",
            Self::Rounds => "rounds",
            Self::Chunks => "chunks",
        }
    }
}

/// A key and its value.
pub(super) type Record = (Box<[u8]>, Box<[u8]>);

/// Called with the duration of each synced write.
pub(super) type SyncObserver = Arc<dyn Fn(Duration) + Send + Sync>;

pub(super) struct Database {
    rocks: DBWithThreadMode<MultiThreaded>,
    pub(super) directory: HeldDirectory,
    reserve: Arc<Reserve>,
    pub(super) observer: OnceLock<SyncObserver>,
    /// The write-ahead log, as it was when it was last found intact.
    log_files: Mutex<LogFiles>,
    /// Whether the latest check has found a damaged table.
    is_damaged: AtomicBool,
    /// Lets tests simulate a full disk.
    #[cfg(test)]
    pub(super) fail_writes: AtomicBool,
}

/// Writes that are applied atomically.
pub(super) struct Batch<'a> {
    database: &'a Database,
    writes: WriteBatch,
}

impl Database {
    /// Opens the database, creating it if it is missing. Normally the content of the write-ahead log is written to
    /// tables; with `low_on_space` it stays where it is.
    pub(super) fn open(path: &Path, reserve: Arc<Reserve>, low_on_space: bool) -> Result<Self, StorageError> {
        let options = Options::default().get_options_from_string(ALWAYS_NEW_MANIFEST);
        let mut options = options.map_err(StorageError::database("configure"))?;
        if low_on_space {
            let avoid = options.get_options_from_string("avoid_flush_during_recovery=true");
            options = avoid.map_err(StorageError::database("configure"))?;
            sync_logs(path).map_err(StorageError::file("sync", path))?;
        }
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_max_total_wal_size(WAL_BYTES);
        options.set_db_write_buffer_size(TOTAL_WRITE_BUFFER_BYTES);
        options.set_max_log_file_size(INFO_LOG_BYTES);
        options.set_keep_log_file_num(INFO_LOG_FILES);
        options.set_max_open_files(256);
        options.set_stats_dump_period_sec(0);
        // One cache for all column families, so that the database stays within the memory that is set aside for it next
        // to the rounds' budget.
        let cache = Cache::new_lru_cache(CACHE_BYTES);
        let families = Family::ALL.map(|family| {
            let mut options = Options::default();
            let mut blocks = BlockBasedOptions::default();
            blocks.set_block_cache(&cache);
            blocks.set_cache_index_and_filter_blocks(true);
            options.set_block_based_table_factory(&blocks);
            options.set_write_buffer_size(WRITE_BUFFER_BYTES);
            options.set_max_write_buffer_number(WRITE_BUFFERS);
            options.set_level_zero_slowdown_writes_trigger(UNCOMPACTED_FILES);
            options.set_level_zero_stop_writes_trigger(UNCOMPACTED_FILES);
            options.set_compression_type(DBCompressionType::None);
            ColumnFamilyDescriptor::new(family.name(), options)
        });
        let rocks =
            DBWithThreadMode::open_cf_descriptors(&options, path, families).map_err(StorageError::database("open"))?;
        Ok(Self {
            rocks,
            directory: HeldDirectory::open(path)?,
            reserve,
            observer: OnceLock::new(),
            log_files: Mutex::new(log_files::list(path, 0).map_err(StorageError::file("list", path))?),
            is_damaged: AtomicBool::new(false),
            #[cfg(test)]
            fail_writes: AtomicBool::new(false),
        })
    }

    fn family(&self, family: Family) -> Arc<BoundColumnFamily<'_>> {
        self.rocks.cf_handle(family.name()).expect("every column family is opened with the database")
    }

    pub(super) fn get(&self, family: Family, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError> {
        self.rocks.get_pinned_cf(&self.family(family), key).map_err(StorageError::database("read"))
    }

    /// Reads records as they are now, regardless of later writes.
    pub(super) fn as_of_now(&self) -> impl Fn(Family, &[u8]) -> Result<Option<Vec<u8>>, StorageError> + '_ {
        let snapshot = self.rocks.snapshot();
        move |family, key| snapshot.get_cf(&self.family(family), key).map_err(StorageError::database("read"))
    }

    /// A numeric property of a column family; 0 if the database does not know it.
    pub(super) fn property(&self, family: Family, name: &PropName) -> u64 {
        self.rocks.property_int_value_cf(&self.family(family), name).ok().flatten().unwrap_or_default()
    }

    /// Flushes and compactions that have failed. `RocksDB` counts those of all column families in the default one.
    pub(super) fn background_errors(&self) -> u64 {
        self.rocks.property_int_value(properties::BACKGROUND_ERRORS).ok().flatten().unwrap_or_default()
    }

    /// All records whose key is at least `from`, in order of their keys.
    pub(super) fn scan(&self, family: Family, from: &[u8]) -> impl Iterator<Item = Result<Record, StorageError>> + '_ {
        self.rocks
            .iterator_cf(&self.family(family), IteratorMode::From(from, Direction::Forward))
            .map(|record| record.map_err(StorageError::database("read")))
    }

    /// Applies `map` to the key and the value of each record, in order, without copying them.
    pub(super) fn map_records<T>(
        &self,
        family: Family,
        map: impl Fn(&[u8], &[u8]) -> T,
    ) -> Result<Vec<T>, StorageError> {
        let mut mapped = Vec::new();
        let mut cursor = self.rocks.raw_iterator_cf(&self.family(family));
        cursor.seek_to_first();
        while let Some((key, value)) = cursor.item() {
            mapped.push(map(key, value));
            cursor.next();
        }
        cursor.status().map_err(StorageError::database("read"))?;
        Ok(mapped)
    }

    pub(super) fn batch(&self) -> Batch<'_> {
        Batch { database: self, writes: WriteBatch::default() }
    }

    /// Waits while the disk is behind with earlier writes, unless the database has failed.
    pub(super) fn wait_for_disk(&self) {
        let is_behind = |family| self.property(family, properties::NUM_IMMUTABLE_MEM_TABLE) >= BUFFERS_BEHIND;
        while Family::ALL.into_iter().any(is_behind) && self.background_errors() == 0 {
            thread::sleep(BEHIND_PAUSE);
        }
    }

    /// Waits until everything written so far is on disk.
    pub(super) fn sync(&self) -> Result<(), StorageError> {
        self.rocks.flush_wal(true).map_err(StorageError::database("sync"))
    }

    /// Writes everything in memory to tables, and begins a new write-ahead log and a new manifest.
    pub(super) fn flush(&self) -> Result<(), StorageError> {
        self.directory.check_not_moved()?;
        // Only a column family with changes begins a new log. It goes first, so that no other writes to the old log after its flush.
        self.rocks.delete_cf(&self.family(Family::Raft), UNUSED_KEY).map_err(StorageError::database("flush"))?;
        let others = Family::ALL.into_iter().filter(|family| *family != Family::Raft);
        for family in iter::once(Family::Raft).chain(others) {
            self.rocks.flush_cf(&self.family(family)).map_err(StorageError::database("flush"))?;
        }
        self.sync()
    }
}

impl Batch<'_> {
    pub(super) fn put(&mut self, family: Family, key: &[u8], value: &[u8]) {
        self.writes.put_cf(&self.database.family(family), key, value);
    }

    pub(super) fn delete(&mut self, family: Family, key: &[u8]) {
        self.writes.delete_cf(&self.database.family(family), key);
    }

    /// Deletes the keys from `from` up to, but not including, `to`.
    pub(super) fn delete_range(&mut self, family: Family, from: &[u8], to: &[u8]) {
        self.writes.delete_range_cf(&self.database.family(family), from, to);
    }

    pub(super) fn bytes(&self) -> usize {
        self.writes.size_in_bytes()
    }

    /// Writes without waiting for the disk. A later synced write makes this one durable too, in order.
    pub(super) fn write(self) -> Result<(), StorageError> {
        if self.writes.size_in_bytes() >= BULK_BYTES {
            self.database.wait_for_disk();
        }
        self.commit(false)
    }

    /// Writes, and waits until the data is on disk.
    pub(super) fn write_synced(self) -> Result<(), StorageError> {
        let begun = Instant::now();
        let observer = self.database.observer.get();
        self.commit(true)?;
        if let Some(observer) = observer {
            observer(begun.elapsed());
        }
        Ok(())
    }

    fn commit(self, sync: bool) -> Result<(), StorageError> {
        self.database.reserve.count_written(self.writes.size_in_bytes());
        #[cfg(test)]
        if self.database.fail_writes.load(Ordering::SeqCst) {
            let source = std::io::Error::from(std::io::ErrorKind::StorageFull);
            return Err(StorageError::File { action: "write", path: "db".into(), source });
        }
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        self.database.rocks.write_opt(self.writes, &options).map_err(StorageError::database("write"))
    }
}

/// Syncs the write-ahead log that the last process left behind, because everything that is read from it counts as
/// synced.
fn sync_logs(path: &Path) -> io::Result<()> {
    for file in fs::read_dir(path)? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "log") {
            File::open(path)?.sync_all()?;
        }
    }
    Ok(())
}

/// Reclaims the space of deleted chunks on its own thread: that takes as long as the disk needs to rewrite files, and
/// nothing should wait for it.
pub(super) struct Compactor {
    database: Arc<Database>,
    /// A range that covers everything deleted since the last compaction, and the deleted bytes.
    deleted: Mutex<Option<(KeyRange, u64)>>,
    ranges: Option<mpsc::Sender<KeyRange>>,
    thread: Option<JoinHandle<()>>,
}

/// Two keys and everything between them.
type KeyRange = (Vec<u8>, Vec<u8>);

impl Compactor {
    pub(super) fn start(database: Arc<Database>) -> Result<Self, StorageError> {
        let (ranges, queue) = mpsc::channel::<KeyRange>();
        let compacted = Arc::clone(&database);
        let compact = move || {
            for (from, to) in queue.iter().filter(|_| !compacted.is_damaged.load(Ordering::Relaxed)) {
                compacted.rocks.compact_range_cf(&compacted.family(Family::Chunks), Some(from), Some(to));
            }
        };
        let thread = thread::Builder::new().name("compactor".to_owned()).spawn(compact);
        let thread = thread.map_err(StorageError::file("start a thread for", "db"))?;
        Ok(Self { database, deleted: Mutex::new(None), ranges: Some(ranges), thread: Some(thread) })
    }

    /// Records that these chunks were deleted. Their files are rewritten once enough has been deleted, or at once if
    /// the disk has little room.
    pub(super) fn reclaim(&self, (from, to): KeyRange) {
        let Database { rocks, reserve, .. } = &*self.database;
        let in_files = |from: &[u8], to: &[u8]| -> u64 {
            rocks.get_approximate_sizes_cf(&self.database.family(Family::Chunks), &[Range::new(from, to)]).iter().sum()
        };
        let bytes = in_files(&from, &to).max(MIN_RANGE_BYTES);
        let mut deleted = self.deleted.lock();
        let (range, bytes) = match deleted.take() {
            Some(((first, last), earlier)) => ((from.min(first), to.max(last)), earlier + bytes),
            None => ((from, to), bytes),
        };
        let is_too_little = bytes < RECLAIM_BYTES || bytes * REWRITTEN_PER_FREED < in_files(&range.0, &range.1);
        if is_too_little && reserve.has_room_for(TIGHT_DISK_BYTES) {
            *deleted = Some((range, bytes));
        } else if let Some(ranges) = &self.ranges {
            ranges.send(range).ok();
        }
    }
}

impl Drop for Compactor {
    /// Cancels the compaction in progress: the database must be closed when this returns.
    fn drop(&mut self) {
        self.ranges = None;
        self.database.rocks.cancel_all_background_work(false);
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_deletions_do_not_rewrite_a_large_round_between_them() {
        const LARGE_ROUND_MIB: u8 = 160;
        let directory = tempfile::tempdir().unwrap();
        let reserve = Arc::new(Reserve::of(directory.path()));
        let database = Arc::new(Database::open(&directory.path().join("db"), reserve, false).unwrap());
        for chunk in 0..LARGE_ROUND_MIB {
            let mut batch = database.batch();
            batch.put(Family::Chunks, &[1, chunk], &vec![chunk; 1 << 20]);
            batch.write().unwrap();
        }
        database.flush().unwrap();
        let compactor = Compactor::start(database).unwrap();
        let deletions_until_compaction = (1..1_000).find(|count| {
            let uid = if count % 2 == 0 { 0 } else { 2 };
            compactor.reclaim((vec![uid], vec![uid, 0xff]));
            compactor.deleted.lock().is_none()
        });
        // A quarter of the round is 640 times the least that a deletion counts; `RECLAIM_BYTES` is 512 times.
        assert!(matches!(deletions_until_compaction, Some(600..700)), "{deletions_until_compaction:?}");
    }
}
