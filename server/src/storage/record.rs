//! The format of log entries on disk.
//!
//! ```text
//! kind (1)  term (8)  [round uid (16), unless plain]  [length of the payload (8), if it has one]  eraftpb.Entry
//! ```
//!
//! Numbers are big-endian. The kind says whether the entry's data is plain, encrypted, or a [payload](super::payloads).

use std::mem;

use bytes::Bytes;
use prost011::Message as _;
use raft::prelude::{Entry, EntryType};

use serde::Deserialize;

use super::{
    StorageError,
    database::{Database, Family},
    keys::Keyring,
    payloads::{MIN_PAYLOAD_BYTES, PayloadKey},
};
use crate::{
    ids::{LogIndex, RoundUid, Term, UploadId, WorkerName},
    state,
    state::{ChunkKey, Command},
};

/// How a log entry relates to a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EntryRound {
    uid: RoundUid,
    /// Whether the entry contains a secret of the round; otherwise it starts the round.
    secret: bool,
}

/// The round whose key must exist before an entry is written, and whether the entry is encrypted with that key.
fn round_of(entry: &Entry) -> Result<Option<EntryRound>, StorageError> {
    if changes_configuration(entry) || entry.data.is_empty() {
        return Ok(None);
    }
    if let Some((key, _)) = read_chunk(&entry.data) {
        return Ok(Some(EntryRound { uid: key.uid(), secret: true }));
    }
    let decoded: state::Entry = rmp_serde::from_slice(&entry.data).map_err(StorageError::damaged("log entry"))?;
    Ok(match decoded.command {
        Command::StartRound { uid, .. } => Some(EntryRound { uid, secret: false }),
        command => command.secret_round().map(|uid| EntryRound { uid, secret: true }),
    })
}

/// An entry with a [`Command::AppendChunk`] or a [`Command::Publish`], read without copying its pairs.
#[derive(Deserialize)]
struct ChunkEntry<'a> {
    #[serde(borrow)]
    command: ChunkCommand<'a>,
}

#[derive(Deserialize)]
enum ChunkCommand<'a> {
    AppendChunk { uid: RoundUid, worker: WorkerName, upload: UploadId, sequence: u64, pairs: &'a [u8] },
    Publish { uid: RoundUid, worker: WorkerName, upload: UploadId, pairs: &'a [u8] },
}

/// The key and the pairs of the chunk that an entry's data appends, if it does.
fn read_chunk(data: &[u8]) -> Option<(ChunkKey, &[u8])> {
    Some(match rmp_serde::from_slice::<ChunkEntry<'_>>(data).ok()?.command {
        ChunkCommand::AppendChunk { uid, worker, upload, sequence, pairs } => {
            (ChunkKey::new(uid, &worker, upload, sequence), pairs)
        }
        ChunkCommand::Publish { uid, worker, upload, pairs } => (ChunkKey::new(uid, &worker, upload, 0), pairs),
    })
}

/// The pairs in an entry's data, if it appends the chunk with this key.
pub(super) fn chunk_in(data: &Bytes, key: &ChunkKey) -> Option<Bytes> {
    read_chunk(data).filter(|(found, _)| found == key).map(|(_, pairs)| data.slice_ref(pairs))
}

pub(crate) fn changes_configuration(entry: &Entry) -> bool {
    entry.entry_type() != EntryType::EntryNormal
}

const PLAIN: u8 = 0;
const STARTS_ROUND: u8 = 1;
const ENCRYPTED: u8 = 2;
const WITH_PAYLOAD: u8 = 3;

/// What can be read from a record without its round's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Outline {
    pub(super) term: Term,
    /// The round whose key the entry needs, or which it starts.
    pub(super) round: Option<RoundUid>,
    /// Whether the entry changes the configuration.
    pub(super) reconfigures: bool,
    /// Size of the record and its payload.
    pub(super) bytes: u64,
}

/// A log entry as it is stored.
pub(super) struct LogRecord {
    pub(super) value: Vec<u8>,
    /// The encrypted data, if it is stored apart.
    pub(super) payload: Option<(PayloadKey, Vec<u8>)>,
}

impl LogRecord {
    /// Creates the keys of the entries' rounds that do not exist yet, and then encodes one entry at a time.
    pub(super) fn encode_all(
        entries: &[Entry],
        keyring: &Keyring,
    ) -> Result<impl Iterator<Item = Result<Self, StorageError>>, StorageError> {
        let rounds = entries.iter().map(round_of).collect::<Result<Vec<_>, _>>()?;
        keyring.ensure_all(rounds.iter().flatten().map(|round| round.uid))?;
        Ok(entries.iter().zip(rounds).map(|(entry, round)| Self::encode(entry, round, keyring)))
    }

    fn encode(entry: &Entry, round: Option<EntryRound>, keyring: &Keyring) -> Result<Self, StorageError> {
        let record = |kind, round: &[u8], stored: &Entry| {
            let mut value = [&[kind][..], &entry.term.to_be_bytes(), round].concat();
            value.reserve(stored.encoded_len());
            put(&mut value, stored);
            Self { value, payload: None }
        };
        let Some(EntryRound { uid, secret }) = round else { return Ok(record(PLAIN, &[], entry)) };
        let key = keyring.ensure(uid)?;
        if !secret {
            return Ok(record(STARTS_ROUND, &uid.0, entry));
        }
        let (index, term) = (LogIndex(entry.index), Term(entry.term));
        let data = key.encrypt(&entry_location(index, term), &entry.data)?;
        if data.len() < MIN_PAYLOAD_BYTES || read_chunk(&entry.data).is_none() {
            return Ok(record(ENCRYPTED, &uid.0, &Entry { data, ..without_data(entry) }));
        }
        let round = [&uid.0[..], &(data.len() as u64).to_be_bytes()].concat();
        let payload = Some((PayloadKey { index, term, uid }, data));
        Ok(Self { payload, ..record(WITH_PAYLOAD, &round, &without_data(entry)) })
    }

    /// What can be read from a record without its round's key.
    pub(super) fn outline(value: &[u8]) -> Result<Outline, StorageError> {
        let Parts { kind, term, round, payload_bytes, body } = split(value)?;
        let reconfigures =
            kind == PLAIN && changes_configuration(&Entry::decode(body).map_err(StorageError::damaged("log entry"))?);
        Ok(Outline { term, round, reconfigures, bytes: payload_bytes.saturating_add(value.len() as u64) })
    }

    /// Decodes the entry in a record.
    pub(super) fn decode(value: &[u8], keyring: &Keyring, database: &Database) -> Result<Entry, StorageError> {
        let Parts { kind, round, body, .. } = split(value)?;
        let mut entry = Entry::decode(body).map_err(StorageError::damaged("log entry"))?;
        let (ENCRYPTED | WITH_PAYLOAD, Some(uid)) = (kind, round) else { return Ok(entry) };
        let (index, term) = (LogIndex(entry.index), Term(entry.term));
        let decrypt = |encrypted: &[u8]| keyring.get(uid)?.decrypt(&entry_location(index, term), encrypted);
        let decrypted = if kind == ENCRYPTED {
            decrypt(&mem::take(&mut entry.data))
        } else {
            database.get(Family::Chunks, &PayloadKey { index, term, uid }.to_bytes())?.and_then(|data| decrypt(&data))
        };
        entry.data = decrypted.ok_or(StorageError::Undecryptable { record: "log entry", uid })?;
        Ok(entry)
    }
}

struct Parts<'a> {
    kind: u8,
    term: Term,
    round: Option<RoundUid>,
    payload_bytes: u64,
    body: &'a [u8],
}

/// Splits a record into its parts.
fn split(value: &[u8]) -> Result<Parts<'_>, StorageError> {
    let damaged = || StorageError::Damaged { record: "log entry", why: format!("{} bytes", value.len()) };
    let (&kind, rest) = value.split_first().ok_or_else(damaged)?;
    let (term, body) = rest.split_first_chunk().ok_or_else(damaged)?;
    let mut parts = Parts { kind, term: Term(u64::from_be_bytes(*term)), round: None, payload_bytes: 0, body };
    if kind > WITH_PAYLOAD {
        return Err(StorageError::Damaged { record: "log entry", why: format!("unknown kind {kind}") });
    }
    if kind != PLAIN {
        let (uid, body) = parts.body.split_first_chunk().ok_or_else(damaged)?;
        (parts.round, parts.body) = (Some(RoundUid(*uid)), body);
    }
    if kind == WITH_PAYLOAD {
        let (bytes, body) = parts.body.split_first_chunk().ok_or_else(damaged)?;
        (parts.payload_bytes, parts.body) = (u64::from_be_bytes(*bytes), body);
    }
    Ok(parts)
}

/// Appends an entry to a record.
fn put(record: &mut Vec<u8>, entry: &Entry) {
    entry.encode(record).expect("a vector grows as needed");
}

fn without_data(entry: &Entry) -> Entry {
    let Entry { entry_type, term, index, .. } = *entry;
    Entry { entry_type, term, index, context: entry.context.clone(), ..Entry::default() }
}

/// The location to which an entry's encryption is bound.
pub(super) fn entry_location(index: LogIndex, term: Term) -> Vec<u8> {
    [&b"log"[..], &index.0.to_be_bytes(), &term.0.to_be_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::TestRunner};
    use silhouette_fuzz::{config, disturbed, within};

    use super::*;
    use crate::{
        ids::ClusterTime,
        state::{ExpectedWorkers, Limits, RoundSpec},
        storage::Store,
    };

    const UID: RoundUid = RoundUid([1; 16]);

    /// Entries of each kind: one without a round, one that starts a round, and one with a secret of it.
    fn entries() -> [Entry; 3] {
        let spec = RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default());
        let (worker, upload, pairs) = ("worker".parse().unwrap(), UploadId([1; 16]), b"pairs".as_slice().into());
        let commands = [
            Command::Tick,
            Command::StartRound { uid: UID, id: "levels-1".parse().unwrap(), spec },
            Command::AppendChunk { uid: UID, worker, upload, sequence: 0, pairs },
        ];
        commands.map(|command| {
            let data = rmp_serde::to_vec_named(&state::Entry { time: ClusterTime(0), command }).unwrap();
            Entry { index: 7, term: 1, data, context: vec![1; 16], ..Entry::default() }
        })
    }

    #[test]
    fn a_corrupted_record_never_decrypts_to_another_secret() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        let (keyring, database) = (store.keyring(), store.database());
        let entries = entries();
        let record = |entry| LogRecord::encode(entry, round_of(entry).unwrap(), keyring).unwrap().value;
        let records: Vec<_> = entries.iter().map(record).collect();
        let refused_or_read = |record: Vec<u8>| {
            // An entry is copied out of its record, and its secret once more to be decrypted.
            let memory = 4 * record.len() + (1 << 10);
            let outline = within(memory, || LogRecord::outline(&record));
            if let Ok(entry) = within(memory, || LogRecord::decode(&record, keyring, database)) {
                prop_assert!(outline.is_ok());
                prop_assert!(record[0] != ENCRYPTED || entry.data == entries[2].data);
            }
            Ok(())
        };
        TestRunner::new(config(5_000)).run(&disturbed(prop::sample::select(records)), refused_or_read).unwrap();
    }
}
