//! The content of log entries (a command or a membership change, with the id of its proposal), and compaction of the
//! log.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use raft::{
    GetEntriesContext, RaftState, Storage, StorageError as RaftStorageError,
    prelude::{ConfState, Entry, HardState, Snapshot},
};
use serde::{Deserialize, Serialize};

use super::{Consensus, RaftSettings, snapshots::Snapshots};
use crate::{
    ids::{LogIndex, ProposalId, Term},
    state,
    state::MembershipChange,
    storage::Fault,
    storage::{RaftLog, StorageError},
};

/// The context of an entry that changes the configuration.
#[derive(Serialize, Deserialize)]
struct ChangeContext {
    id: ProposalId,
    change: MembershipChange,
}

/// Generates unique ids for the proposals of this process: eight random bytes drawn at start, and a counter.
pub(super) struct ProposalIds {
    process: [u8; 8],
    count: AtomicU64,
}

impl ProposalIds {
    /// Draws the random part.
    pub(super) fn draw() -> Result<Self, StorageError> {
        let mut process = [0; 8];
        getrandom::fill(&mut process).map_err(StorageError::Randomness)?;
        Ok(Self { process, count: AtomicU64::new(0) })
    }

    pub(super) fn process(&self) -> [u8; 8] {
        self.process
    }

    pub(super) fn next(&self) -> ProposalId {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&self.process);
        id[8..].copy_from_slice(&self.count.fetch_add(1, Ordering::Relaxed).to_be_bytes());
        ProposalId(id)
    }
}

/// Encodes a command as the data of a log entry.
pub(super) fn encode_command(entry: &state::Entry) -> Vec<u8> {
    rmp_serde::to_vec_named(entry).expect("every command can be serialised")
}

/// Decodes the command from the data of a log entry.
pub(super) fn decode_command(data: &[u8]) -> Result<state::Entry, rmp_serde::decode::Error> {
    rmp_serde::from_slice(data)
}

/// Returns the id of the proposal of a command; `None` for the empty entry that begins a leader's term.
pub(super) fn command_id(context: &[u8]) -> Option<ProposalId> {
    ProposalId::try_from(context).ok()
}

/// Encodes the context of an entry that changes the configuration.
pub(super) fn encode_change(id: ProposalId, change: &MembershipChange) -> Vec<u8> {
    rmp_serde::to_vec_named(&ChangeContext { id, change: change.clone() })
        .expect("every membership change can be serialised")
}

/// Decodes the context of an entry that changes the configuration; `None` for the entry that ends a joint
/// configuration.
pub(super) fn decode_change(context: &[u8]) -> Option<(ProposalId, MembershipChange)> {
    rmp_serde::from_slice(context).ok().map(|ChangeContext { id, change }| (id, change))
}

/// The log and the available snapshots, behind the interface that raft expects.
pub(super) struct RaftStorage {
    pub(super) log: Arc<RaftLog>,
    pub(super) snapshots: Arc<Snapshots>,
    /// The state loaded at start.
    pub(super) initial: (HardState, ConfState),
    /// The first read error. Raft panics on it; the code that catches the panic reports it.
    pub(super) fault: Arc<Mutex<Option<Fault>>>,
    /// The last entries of the log, until they are committed: they need not be read back and decrypted to be applied.
    pub(super) uncommitted: VecDeque<Entry>,
}

impl RaftStorage {
    /// Keeps entries that were just appended. They replace those from their first index on.
    pub(super) fn keep(&mut self, entries: Vec<Entry>) {
        let Some(first) = entries.first() else { return };
        self.uncommitted.truncate(self.uncommitted.partition_point(|kept| kept.index < first.index));
        self.uncommitted.extend(entries);
    }

    /// Drops the kept entries up to and including `index`.
    pub(super) fn release(&mut self, index: u64) {
        self.uncommitted.drain(..self.uncommitted.partition_point(|kept| kept.index <= index));
    }

    fn failed(&self, error: StorageError) -> raft::Error {
        self.fault.lock().get_or_insert_with(|| Fault::from(&error));
        RaftStorageError::Other(Box::new(error)).into()
    }
}

impl Storage for RaftStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let (hard_state, conf_state) = self.initial.clone();
        Ok(RaftState { hard_state, conf_state })
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.log.first_index().0 {
            return Err(RaftStorageError::Compacted.into());
        }
        if high > self.log.last_index().0 + 1 {
            return Err(RaftStorageError::Unavailable.into());
        }
        let max_bytes = max_size.into().unwrap_or(u64::MAX);
        let Some(skipped) = self.uncommitted.front().and_then(|first| low.checked_sub(first.index)) else {
            return self.log.entries(LogIndex(low), LogIndex(high), max_bytes).map_err(|error| self.failed(error));
        };
        let mut bytes = 0;
        let fitting = self.uncommitted.iter().skip(skipped as usize).take_while(|entry| {
            bytes += entry.data.len() as u64;
            entry.index < high && (entry.index == low || bytes <= max_bytes)
        });
        Ok(fitting.cloned().collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match self.log.term(LogIndex(index)) {
            Some(term) => Ok(term.0),
            None if index < self.log.first_index().0 => Err(RaftStorageError::Compacted.into()),
            None => Err(RaftStorageError::Unavailable.into()),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.log.first_index().0)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.log.last_index().0)
    }

    /// The only error returned is "temporarily unavailable": raft panics on any other.
    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let needed = LogIndex(request_index.max(self.log.truncated().0.0));
        self.snapshots.newest(needed, to).ok_or_else(|| RaftStorageError::SnapshotTemporarilyUnavailable.into())
    }
}

/// The log may grow to this many times its compaction size while a member installs a snapshot. After that the transfer
/// has taken too long, and the member starts again with a newer snapshot.
const GROWTH_FOR_SNAPSHOT: u64 = 4;

/// Compacts the log if its applied part has become too long or too large. Only the raft thread may call it.
pub(super) fn compact_if_grown(
    log: &RaftLog,
    applied: LogIndex,
    snapshot: Option<LogIndex>,
    settings: &RaftSettings,
) -> Result<(), StorageError> {
    if has_grown(log, applied, settings, 1) {
        compact(log, applied, snapshot, settings)?;
    }
    Ok(())
}

/// Compacts the applied log, except for the entries that slightly lagging members will ask for: the configured number,
/// or fewer if they take half the bytes at which the log is compacted. Also keeps the entries after the oldest
/// available `snapshot`, unless there are far too many: a member that installs it would immediately need another one.
pub(super) fn compact(
    log: &RaftLog,
    applied: LogIndex,
    snapshot: Option<LogIndex>,
    settings: &RaftSettings,
) -> Result<(), StorageError> {
    let all = log.bytes_through(applied);
    let mut kept = settings.keep_entries;
    let mut through = LogIndex(applied.0.saturating_sub(kept));
    while kept > 0 && all - log.bytes_through(through) > settings.compact_bytes / 2 {
        kept /= 2;
        through = LogIndex(applied.0.saturating_sub(kept));
    }
    let is_useful =
        |snapshot: &LogIndex| *snapshot >= log.truncated().0 && !has_grown(log, applied, settings, GROWTH_FOR_SNAPSHOT);
    let snapshot = snapshot.filter(is_useful);
    log.compact(snapshot.map_or(through, |snapshot| through.min(snapshot)))
}

/// Whether the applied part of the log has reached `times` the length or size at which it is compacted.
fn has_grown(log: &RaftLog, applied: LogIndex, settings: &RaftSettings, times: u64) -> bool {
    let entries = (applied.0 + 1).saturating_sub(log.first_index().0);
    entries >= settings.compact_entries.saturating_mul(times)
        || log.bytes_through(applied) >= settings.compact_bytes.saturating_mul(times)
}

/// A membership change in the log, applied or not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedChange {
    /// Log index of the change.
    pub index: LogIndex,
    /// The term in which it was proposed.
    pub term: Term,
    /// The change; `None` for the entry that ends a joint configuration.
    pub change: Option<MembershipChange>,
}

impl Consensus {
    /// Returns the membership changes that are still in the log, oldest first. Blocks.
    pub fn configuration_log(&self) -> Result<Vec<LoggedChange>, StorageError> {
        let entries = self.store().log().configuration_entries()?;
        let logged = entries.iter().map(|entry| LoggedChange {
            index: LogIndex(entry.index),
            term: Term(entry.term),
            change: decode_change(&entry.context).map(|(_, change)| change),
        });
        Ok(logged.collect())
    }
}

#[cfg(test)]
mod tests {
    use raft::prelude::Entry;

    use super::*;
    use crate::storage::Store;

    /// Compacts a log of this many empty entries while a snapshot is available; returns the first index left.
    fn first_index_after(entries: u64, snapshot: Option<u64>) -> u64 {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        let entries: Vec<_> = (1..=entries).map(|index| Entry { index, term: 1, ..Entry::default() }).collect();
        store.log().append(&entries, None).unwrap();
        let settings = RaftSettings { compact_entries: 50, keep_entries: 10, ..RaftSettings::default() };
        compact_if_grown(store.log(), store.log().last_index(), snapshot.map(LogIndex), &settings).unwrap();
        store.log().first_index().0
    }

    #[test]
    fn a_log_that_has_grown_keeps_its_last_entries() {
        assert_eq!(first_index_after(49, None), 1);
        assert_eq!(first_index_after(60, None), 51);
    }

    #[test]
    fn entries_after_an_offered_snapshot_are_kept_up_to_a_limit() {
        assert_eq!(first_index_after(60, Some(20)), 21);
        assert_eq!(first_index_after(60, Some(55)), 51, "the last entries are kept all the same");
        assert_eq!(first_index_after(200, Some(20)), 191);
    }
}
