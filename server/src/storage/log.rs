//! The Raft log on disk. Entries with a round's secrets are encrypted here, each with the round's key.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
    path::Path,
    sync::Arc,
};

use parking_lot::RwLock;
use prost011::Message as _;
use raft::prelude::{Entry, HardState};

use super::{
    StorageError,
    database::{Batch, Database, Family},
    keys::Keyring,
    payloads::Payloads,
    record::{LogRecord, Outline},
    watermark::{Confirmation, Watermark},
};
use crate::ids::{LogIndex, RoundUid, Term};

/// Maximum number of entries that are deleted one by one.
const MAX_SINGLE_DELETES: u64 = 10_000;

/// Key of Raft's hard state in the Raft column family.
const HARD_STATE: &[u8] = b"hard-state";

/// Key of the index and term before the first entry.
const TRUNCATED: &[u8] = b"truncated";

/// The in-memory outline of the log: where it begins, and one slot per entry.
#[derive(Debug, Clone, Default)]
struct Table {
    truncated: (LogIndex, Term),
    slots: VecDeque<Outline>,
    bytes: u64,
}

/// The Raft log on disk. Only the Raft thread changes it, or the apply thread while the Raft thread waits for it.
pub(crate) struct RaftLog {
    database: Arc<Database>,
    keyring: Arc<Keyring>,
    watermark: Watermark,
    payloads: Payloads,
    table: RwLock<Table>,
}

impl RaftLog {
    /// Reads the log's outline, and compares the end of the log with the watermark in `directory`.
    pub(super) fn open(directory: &Path, database: Arc<Database>, keyring: Arc<Keyring>) -> Result<Self, StorageError> {
        let mut table = Table::default();
        if let Some(bytes) = database.get(Family::Raft, TRUNCATED)? {
            table.truncated = decode_position(&bytes)?;
        }
        for record in database.scan(Family::Log, &key(table.truncated.0.0 + 1)) {
            let (key, value) = record?;
            let index = LogIndex(u64::from_be_bytes((*key).try_into().map_err(StorageError::damaged("log index"))?));
            if index.0 != table.last_index().0 + 1 {
                return Err(StorageError::Gap { found: index, last: table.last_index() });
            }
            table.push(LogRecord::outline(&value)?);
        }
        let hard_state = read_hard_state(&database)?;
        let watermark = Watermark::open(directory, Confirmation::new(&hard_state, table.last()))?;
        Ok(Self { database, keyring, watermark, payloads: Payloads::default(), table: RwLock::new(table) })
    }

    pub(super) fn watermark(&self) -> &Watermark {
        &self.watermark
    }

    pub(super) fn payloads(&self) -> &Payloads {
        &self.payloads
    }

    /// Index of the first entry that is still stored.
    pub(crate) fn first_index(&self) -> LogIndex {
        LogIndex(self.table.read().truncated.0.0 + 1)
    }

    /// Index of the last entry, or of the one before the first if the log is empty.
    pub(crate) fn last_index(&self) -> LogIndex {
        self.table.read().last_index()
    }

    /// Index and term of the last entry, or of the one before the first if the log is empty.
    pub(crate) fn last(&self) -> (LogIndex, Term) {
        self.table.read().last()
    }

    /// Index and term of the entry before the first.
    pub(crate) fn truncated(&self) -> (LogIndex, Term) {
        self.table.read().truncated
    }

    /// Total size in bytes of the entries up to and including `index`.
    pub(crate) fn bytes_through(&self, index: LogIndex) -> u64 {
        let table = self.table.read();
        let beyond = table.last_index().0.saturating_sub(index.0) as usize;
        table.bytes - table.slots.iter().rev().take(beyond).map(|slot| slot.bytes).sum::<u64>()
    }

    /// The term of an entry, or of the one before the first; `None` outside the log.
    pub(crate) fn term(&self, index: LogIndex) -> Option<Term> {
        self.table.read().term(index)
    }

    /// The entries from `low` up to, but not including, `high`: as many as fit in `max_bytes`, and at least one if
    /// there are any.
    pub(crate) fn entries(&self, low: LogIndex, high: LogIndex, max_bytes: u64) -> Result<Vec<Entry>, StorageError> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        for record in self.database.scan(Family::Log, &key(low.0)) {
            let (index, value) = record?;
            if *index >= key(high.0)[..] {
                break;
            }
            bytes = LogRecord::outline(&value)?.bytes.saturating_add(bytes);
            if !entries.is_empty() && bytes > max_bytes {
                break;
            }
            entries.push(LogRecord::decode(&value, &self.keyring, &self.database)?);
        }
        Ok(entries)
    }

    /// The entries that change the configuration, oldest first.
    pub(crate) fn configuration_entries(&self) -> Result<Vec<Entry>, StorageError> {
        let indices: Vec<u64> = {
            let table = self.table.read();
            let slots = (table.truncated.0.0 + 1..).zip(&table.slots);
            slots.filter_map(|(index, slot)| slot.reconfigures.then_some(index)).collect()
        };
        let mut found = Vec::with_capacity(indices.len());
        for index in indices {
            found.extend(self.entries(LogIndex(index), LogIndex(index + 1), u64::MAX)?);
        }
        Ok(found)
    }

    /// Raft's hard state as it was last written.
    pub(crate) fn hard_state(&self) -> Result<HardState, StorageError> {
        read_hard_state(&self.database)
    }

    /// Appends entries together with the hard state, replacing existing entries from the first index on, and waits for
    /// the disk. The keys of rounds that these entries start are created and synced first.
    pub(crate) fn append(&self, entries: &[Entry], hard_state: Option<&HardState>) -> Result<(), StorageError> {
        let mut batch = self.database.batch();
        if let Some(hard_state) = hard_state {
            put_hard_state(&mut batch, hard_state);
        }
        let mut slots = Vec::with_capacity(entries.len());
        let (truncated, last) = {
            let table = self.table.read();
            (table.truncated.0, table.last_index())
        };
        if let Some(first) = entries.first() {
            if first.index > last.0 + 1 || first.index <= truncated.0 {
                return Err(StorageError::Gap { found: LogIndex(first.index), last });
            }
            if first.index <= last.0 {
                delete_entries(&mut batch, first.index..=last.0);
                for payload in self.payloads.take_from(LogIndex(first.index)) {
                    batch.delete(Family::Chunks, &payload.to_bytes());
                }
            }
        }
        for (entry, record) in entries.iter().zip(LogRecord::encode_all(entries, &self.keyring)?) {
            let LogRecord { value, payload } = record?;
            batch.put(Family::Log, &key(entry.index), &value);
            slots.push(LogRecord::outline(&value)?);
            if let Some((key, data)) = payload {
                batch.put(Family::Chunks, &key.to_bytes(), &data);
                self.payloads.add_unclaimed([key]);
            }
        }
        let last = entries.last().map(|entry| (LogIndex(entry.index), Term(entry.term)));
        self.write_confirmed(batch, hard_state, last)?;
        if let Some(first) = entries.first() {
            let mut table = self.table.write();
            table.truncate(LogIndex(first.index));
            for slot in slots {
                table.push(slot);
            }
        }
        Ok(())
    }

    /// Writes a batch that changes the hard state or the end of the log, and waits for the disk.
    fn write_confirmed(
        &self,
        batch: Batch<'_>,
        hard_state: Option<&HardState>,
        last: Option<(LogIndex, Term)>,
    ) -> Result<(), StorageError> {
        let confirmed = self.watermark.confirmed().after(hard_state, last);
        self.watermark.prepare(&confirmed)?;
        batch.write_synced()?;
        self.watermark.confirm(confirmed)
    }

    /// Records that the leader of `term` knows of a confirmed entry beyond the end of this log, so that the log does not
    /// open again. The next leader would not know, and would take this member for one that is merely behind.
    pub(crate) fn record_loss(&self, confirmed: LogIndex, term: Term) -> StorageError {
        let hard_state = HardState { term: term.0, ..HardState::default() };
        if let Err(error) = self.watermark.confirm_synced(Confirmation::new(&hard_state, (confirmed, term))) {
            tracing::error!(%error, "cannot record that the disk has lost synced writes; a restart may hide it");
        }
        StorageError::LogCut { last: self.last_index(), confirmed, term }
    }

    /// Records that this log has committed entries which the leader does not have, so that its member never runs again.
    /// Later, the leader may have so many entries of its own that nothing shows the difference.
    pub(crate) fn record_split(&self) -> StorageError {
        if let Err(error) = self.watermark.confirm_synced(Confirmation::SPLIT) {
            tracing::error!(%error, "cannot record why this member has stopped; a restart may hide it");
        }
        StorageError::AheadOfLeader
    }

    /// Fails if [`RaftLog::record_split`] was ever called for this log.
    pub(crate) fn check_not_split(&self) -> Result<(), StorageError> {
        if self.watermark.confirmed() == Confirmation::SPLIT { Err(StorageError::AheadOfLeader) } else { Ok(()) }
    }

    /// Writes the hard state without waiting for the disk. Only for one with unchanged term and vote.
    pub(crate) fn write_hard_state(&self, hard_state: &HardState) -> Result<(), StorageError> {
        let mut batch = self.database.batch();
        put_hard_state(&mut batch, hard_state);
        batch.write()
    }

    /// Waits until everything written so far is on disk.
    pub(crate) fn sync(&self) -> Result<(), StorageError> {
        self.database.sync()
    }

    /// Removes all entries up to and including `index`, which must have been applied, and waits for the disk.
    pub(crate) fn compact(&self, index: LogIndex) -> Result<(), StorageError> {
        let Some(term) = self.term(index).filter(|_| index >= self.first_index()) else {
            return Ok(());
        };
        let mut batch = self.database.batch();
        delete_entries(&mut batch, self.first_index().0..=index.0);
        self.delete_payloads(&mut batch, index);
        put_truncated(&mut batch, index, term);
        batch.write_synced()?;
        self.table.write().compact(index, term);
        Ok(())
    }

    /// Deletes the payloads whose chunks were dropped after their entries had left the log, and waits until everything
    /// written so far is on disk.
    pub(crate) fn sweep(&self) -> Result<(), StorageError> {
        let mut batch = self.database.batch();
        let (index, term) = self.truncated();
        self.delete_payloads(&mut batch, index);
        // The batch must not be empty, or nothing might be synced.
        put_truncated(&mut batch, index, term);
        batch.write_synced()
    }

    /// Adds the deletion of the payloads that only entries up to and including `index` refer to.
    pub(super) fn delete_payloads(&self, batch: &mut Batch<'_>, index: LogIndex) {
        for payload in self.payloads.take_through(index) {
            batch.delete(Family::Chunks, &payload.to_bytes());
        }
    }

    /// Writes a batch together with an empty log that begins after `index`, and waits for the disk.
    pub(super) fn reset(
        &self,
        mut batch: Batch<'_>,
        index: LogIndex,
        term: Term,
        hard_state: Option<&HardState>,
    ) -> Result<(), StorageError> {
        batch.delete_range(Family::Log, &key(0), &key(u64::MAX));
        put_truncated(&mut batch, index, term);
        if let Some(hard_state) = hard_state {
            put_hard_state(&mut batch, hard_state);
        }
        self.write_confirmed(batch, hard_state, Some((index, term)))?;
        *self.table.write() = Table { truncated: (index, term), ..Table::default() };
        Ok(())
    }

    /// The last entry of each round that the log still refers to.
    pub(crate) fn rounds(&self) -> BTreeMap<RoundUid, LogIndex> {
        let table = self.table.read();
        let indices = table.truncated.0.0 + 1..;
        indices.zip(&table.slots).filter_map(|(index, slot)| Some((slot.round?, LogIndex(index)))).collect()
    }
}

impl Table {
    fn last_index(&self) -> LogIndex {
        LogIndex(self.truncated.0.0 + self.slots.len() as u64)
    }

    /// Index and term of the last entry, or of the one before the first if the log is empty.
    fn last(&self) -> (LogIndex, Term) {
        (self.last_index(), self.slots.back().map_or(self.truncated.1, |slot| slot.term))
    }

    fn term(&self, index: LogIndex) -> Option<Term> {
        match index.0.checked_sub(self.truncated.0.0)? {
            0 => Some(self.truncated.1),
            position => self.slots.get(position as usize - 1).map(|slot| slot.term),
        }
    }

    fn push(&mut self, slot: Outline) {
        self.bytes += slot.bytes;
        self.slots.push_back(slot);
    }

    /// Drops the entry at `from` and all after it.
    fn truncate(&mut self, from: LogIndex) {
        while self.last_index() >= from {
            let Some(slot) = self.slots.pop_back() else { break };
            self.bytes -= slot.bytes;
        }
    }

    /// Drops the entries up to and including `index`.
    fn compact(&mut self, index: LogIndex, term: Term) {
        while self.truncated.0 < index {
            let Some(slot) = self.slots.pop_front() else { break };
            self.bytes -= slot.bytes;
            self.truncated.0.0 += 1;
        }
        self.truncated.1 = term;
    }
}

/// Key of an entry: big-endian, so that the database sorts entries by index.
fn key(index: u64) -> [u8; 8] {
    index.to_be_bytes()
}

/// Deletes entries one by one, unless there are very many. Every read has to check all deleted ranges that `RocksDB`
/// has not written to a file yet, and the log is compacted whenever a round ends.
fn delete_entries(batch: &mut Batch<'_>, indices: RangeInclusive<u64>) {
    if indices.end() - indices.start() > MAX_SINGLE_DELETES {
        batch.delete_range(Family::Log, &key(*indices.start()), &key(indices.end() + 1));
    } else {
        indices.for_each(|index| batch.delete(Family::Log, &key(index)));
    }
}

fn read_hard_state(database: &Database) -> Result<HardState, StorageError> {
    match database.get(Family::Raft, HARD_STATE)? {
        Some(bytes) => HardState::decode(&bytes[..]).map_err(StorageError::damaged("hard state")),
        None => Ok(HardState::default()),
    }
}

fn put_hard_state(batch: &mut Batch<'_>, hard_state: &HardState) {
    batch.put(Family::Raft, HARD_STATE, &hard_state.encode_to_vec());
}

fn put_truncated(batch: &mut Batch<'_>, index: LogIndex, term: Term) {
    batch.put(Family::Raft, TRUNCATED, &[index.0.to_be_bytes(), term.0.to_be_bytes()].concat());
}

fn decode_position(bytes: &[u8]) -> Result<(LogIndex, Term), StorageError> {
    let damaged = || StorageError::Damaged { record: "log position", why: format!("{} bytes", bytes.len()) };
    let (index, rest) = bytes.split_first_chunk().ok_or_else(damaged)?;
    let term = rest.try_into().map_err(|_| damaged())?;
    Ok((LogIndex(u64::from_be_bytes(*index)), Term(u64::from_be_bytes(term))))
}
