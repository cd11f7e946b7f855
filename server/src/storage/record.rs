//! The format of log entries on disk.
//!
//! ```text
//! kind (1)  term (8, big-endian)  [round uid (16), unless plain]  eraftpb.Entry, its data encrypted if the kind says
//! so
//! ```

use std::mem;

use prost011::Message as _;
use raft::prelude::{Entry, EntryType};

use super::{StorageError, keys::Keyring};
use crate::{
    ids::{RoundUid, Term},
    state,
    state::Command,
};

/// How a log entry relates to a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryRound {
    pub(super) uid: RoundUid,
    /// Whether the entry contains a secret of the round; otherwise it starts the round.
    pub(super) secret: bool,
}

/// The round whose key must exist before an entry is written, and whether the entry is encrypted with that key.
pub(super) fn round_of(entry: &Entry) -> Result<Option<EntryRound>, StorageError> {
    if changes_configuration(entry) || entry.data.is_empty() {
        return Ok(None);
    }
    let decoded: state::Entry = rmp_serde::from_slice(&entry.data).map_err(StorageError::damaged("log entry"))?;
    Ok(match decoded.command {
        Command::StartRound { uid, .. } => Some(EntryRound { uid, secret: false }),
        command => command.secret_round().map(|uid| EntryRound { uid, secret: true }),
    })
}

pub(crate) fn changes_configuration(entry: &Entry) -> bool {
    entry.entry_type() != EntryType::EntryNormal
}

const PLAIN: u8 = 0;
const STARTS_ROUND: u8 = 1;
const ENCRYPTED: u8 = 2;

/// What can be read from a record without its round's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Outline {
    pub(super) term: Term,
    /// The round whose key the entry needs, or which it starts.
    pub(super) round: Option<RoundUid>,
    /// Whether the entry changes the configuration.
    pub(super) reconfigures: bool,
}

/// The on-disk format of a log entry.
pub(super) struct LogRecord;

impl LogRecord {
    /// Encodes an entry. Creates the round's key if it does not exist yet.
    pub(super) fn encode(entry: &Entry, round: Option<EntryRound>, keyring: &Keyring) -> Result<Vec<u8>, StorageError> {
        let mut value = Vec::with_capacity(entry.data.len() + 128);
        value.push(match round {
            None => PLAIN,
            Some(EntryRound { secret: false, .. }) => STARTS_ROUND,
            Some(EntryRound { secret: true, .. }) => ENCRYPTED,
        });
        value.extend_from_slice(&entry.term.to_be_bytes());
        let Some(EntryRound { uid, secret }) = round else {
            put(&mut value, entry);
            return Ok(value);
        };
        value.extend_from_slice(&uid.0);
        let key = keyring.ensure(uid)?;
        if secret {
            let data = key.encrypt(&location(entry), &entry.data)?;
            let encrypted = Entry { data, context: entry.context.clone(), ..outline(entry) };
            put(&mut value, &encrypted);
        } else {
            put(&mut value, entry);
        }
        Ok(value)
    }

    /// What can be read from a record without its round's key.
    pub(super) fn outline(value: &[u8]) -> Result<Outline, StorageError> {
        let (kind, term, round, body) = split(value)?;
        let reconfigures =
            kind == PLAIN && changes_configuration(&Entry::decode(body).map_err(StorageError::damaged("log entry"))?);
        Ok(Outline { term, round, reconfigures })
    }

    /// Decodes the entry in a record.
    pub(super) fn decode(value: &[u8], keyring: &Keyring) -> Result<Entry, StorageError> {
        let (kind, _, round, body) = split(value)?;
        let mut entry = Entry::decode(body).map_err(StorageError::damaged("log entry"))?;
        if let (ENCRYPTED, Some(uid)) = (kind, round) {
            let (location, encrypted) = (location(&entry), mem::take(&mut entry.data));
            let decrypted = keyring.get(uid).and_then(|key| key.decrypt(&location, &encrypted));
            entry.data = decrypted.ok_or(StorageError::Undecryptable { record: "log entry", uid })?;
        }
        Ok(entry)
    }
}

/// Kind, term, round and body of a record.
type Parts<'a> = (u8, Term, Option<RoundUid>, &'a [u8]);

/// Splits a record into its parts.
fn split(value: &[u8]) -> Result<Parts<'_>, StorageError> {
    let damaged = || StorageError::Damaged { record: "log entry", why: format!("{} bytes", value.len()) };
    let (&kind, rest) = value.split_first().ok_or_else(damaged)?;
    let (term, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
    let term = Term(u64::from_be_bytes(*term));
    match kind {
        PLAIN => Ok((kind, term, None, rest)),
        STARTS_ROUND | ENCRYPTED => {
            let (uid, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
            Ok((kind, term, Some(RoundUid(*uid)), rest))
        }
        kind => Err(StorageError::Damaged { record: "log entry", why: format!("unknown kind {kind}") }),
    }
}

/// Appends an entry to a record.
fn put(record: &mut Vec<u8>, entry: &Entry) {
    entry.encode(record).expect("a vector grows as needed");
}

/// An entry without data and context.
fn outline(entry: &Entry) -> Entry {
    Entry { entry_type: entry.entry_type, term: entry.term, index: entry.index, ..Entry::default() }
}

/// The location to which an entry's encryption is bound.
fn location(entry: &Entry) -> Vec<u8> {
    [&b"log"[..], &entry.index.to_be_bytes(), &entry.term.to_be_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::TestRunner};
    use silhouette_fuzz::{config, disturbed, within};

    use super::*;
    use crate::{
        ids::{ClusterTime, UploadId},
        state::{ExpectedWorkers, Limits, RoundSpec},
        storage::Purpose,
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
        let keyring = Keyring::open(directory.path().join("keys"), Purpose::Pairs).unwrap();
        let entries = entries();
        let record = |entry| LogRecord::encode(entry, round_of(entry).unwrap(), &keyring).unwrap();
        let records: Vec<_> = entries.iter().map(record).collect();
        let refused_or_read = |record: Vec<u8>| {
            // An entry is copied out of its record, and its secret once more to be decrypted.
            let memory = 4 * record.len() + (1 << 10);
            let outline = within(memory, || LogRecord::outline(&record));
            if let Ok(entry) = within(memory, || LogRecord::decode(&record, &keyring)) {
                prop_assert!(outline.is_ok());
                prop_assert!(record[0] != ENCRYPTED || entry.data == entries[2].data);
            }
            Ok(())
        };
        TestRunner::new(config(5_000)).run(&disturbed(prop::sample::select(records)), refused_or_read).unwrap();
    }
}
