//! A member's data directory: identity, keys, and a `RocksDB` database with the Raft log and the replicated state.
//!
//! ```text
//! <data-dir>/
//!   lock            held while open
//!   reserve         reserved space, released when the disk is full
//!   identity.json   the member that the directory belongs to
//!   fence.json      why the member no longer serves requests, if it is fenced
//!   recovery.json   the id of the new cluster, while a recovery is under way
//!   keys/slots      for each round a key of its pairs, destroyed by Shred, and one of its encoding, destroyed at its end
//!   db/             RocksDB: column families log, raft, rounds, chunks
//!   log.watermark   how far the log is synced, to detect writes that the disk has lost
//! ```
//!
//! Invariants:
//! * a round's key is on disk before the first log entry of that round;
//! * a round's secrets (pairs, cell seeds, digests of publications) are stored in the database, in log and state alike,
//!   only encrypted with that key; the receipts that outlast it are encrypted with the key of the encoding;
//! * the replicated state and the index up to which it was applied are written together;
//! * whatever a start reads is checked while the member runs;
//! * a directory that was moved is never created again at its old path.

mod chunks;
mod database;
mod disk_space;
mod error;
mod fault;
pub mod fence;
mod files;
mod held_directory;
mod identity;
mod integrity;
mod journal;
mod key_slots;
mod keys;
mod log;
mod migration;
mod payloads;
mod record;
mod recovery;
mod replica;
mod round_key;
mod store;
mod watermark;

pub(crate) use chunks::TolerantReader;
use database::{Database, Family};
pub use disk_space::DiskSpace;
pub(crate) use disk_space::check_room;
pub use error::StorageError;
pub(crate) use error::is_obstacle;
pub use fault::{Fault, FaultCause};
pub(crate) use files::{ensure_subdirectory, forget_cached, make_private, sync_directory};
pub(crate) use held_directory::HeldDirectory;
pub use identity::Identity;
pub(crate) use integrity::Repair;
pub(crate) use keys::Keyring;
pub(crate) use log::RaftLog;
pub(crate) use record::changes_configuration;
pub(crate) use replica::{StateBatch, StoredState};
use rocksdb::properties;
pub(crate) use round_key::FileKey;
pub use store::Store;

/// `RocksDB`'s figures for one column family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseStatus {
    pub name: &'static str,
    /// Memory for writes that are not in a file yet, in bytes.
    pub memtable_bytes: u64,
    /// Memory for blocks that were read, in bytes.
    pub block_cache_bytes: u64,
    /// Memory for indexes and filters, in bytes.
    pub table_readers_bytes: u64,
    /// Size of the files in use, in bytes.
    pub sst_bytes: u64,
    /// Bytes that compaction still has to rewrite.
    pub pending_compaction_bytes: u64,
    pub running_compactions: u64,
}

impl Store {
    /// `RocksDB`'s figures for each column family.
    pub fn database_status(&self) -> Vec<DatabaseStatus> {
        Family::ALL.into_iter().map(|family| status(self.database(), family)).collect()
    }

    /// Flushes and compactions that have failed since the database was opened.
    pub fn background_errors(&self) -> u64 {
        self.database().background_errors()
    }

    /// Whether the database currently accepts no writes, and the rate in bytes per second to which it throttles them (0
    /// if it does not).
    pub fn database_stalls(&self) -> (bool, u64) {
        let read = |name| self.database().property(Family::Log, name);
        (read(properties::IS_WRITE_STOPPED) > 0, read(properties::ACTUAL_DELAYED_WRITE_RATE))
    }
}

fn status(database: &Database, family: Family) -> DatabaseStatus {
    let read = |name| database.property(family, name);
    DatabaseStatus {
        name: family.name(),
        memtable_bytes: read(properties::CUR_SIZE_ALL_MEM_TABLES),
        block_cache_bytes: read(properties::BLOCK_CACHE_USAGE),
        table_readers_bytes: read(properties::ESTIMATE_TABLE_READERS_MEM),
        sst_bytes: read(properties::LIVE_SST_FILES_SIZE),
        pending_compaction_bytes: read(properties::ESTIMATE_PENDING_COMPACTION_BYTES),
        running_compactions: read(properties::NUM_RUNNING_COMPACTIONS),
    }
}

#[cfg(test)]
pub(crate) mod tests;
