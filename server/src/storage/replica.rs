//! The replicated state on disk: a cluster record, a record per run, a record and an encrypted secret per round, encrypted
//! chunks, and the index up to which all of it was applied.

use std::{collections::BTreeSet, mem};

use bytes::Bytes;
use prost011::Message as _;
use raft::prelude::{Entry, HardState, SnapshotMetadata};
use serde::{Serialize, de::DeserializeOwned};
use zeroize::Zeroizing;

use super::{
    Keyring, StorageError, Store,
    chunks::{TolerantReader, chunk_location},
    database::{Batch, Database, Family, Record},
    fence::Fence,
    journal::{Page, page_key},
    payloads::PayloadKey,
};
use crate::{
    ids::{ClusterId, LogIndex, RoundUid, RunUid, Term, WorkerName},
    state::{ChunkKey, ClusterRecord, Round, RoundRecord, RoundSecret, RunRecord, State, StoredRounds},
};

/// Key of the cluster record.
const CLUSTER: &[u8] = b"cluster";

/// Key of the applied index, with its term and the configuration at that point.
const APPLIED: &[u8] = b"applied";

/// Key of the revoked entries, if there are any.
const REVOKED: &[u8] = b"revoked";

/// Prefix of the keys of round records.
const ROUND: &[u8] = b"round/";
/// The first key after all of those.
const AFTER_ROUNDS: &[u8] = b"round0";

/// Prefix of the keys of run records.
const RUN: &[u8] = b"run/";

/// Prefix of the keys of round secrets.
const SECRET: &[u8] = b"secret/";

/// First byte of a round's record. It lets recovery work without decoding the rest.
const LIVE: u8 = 0;
const SHREDDED: u8 = 1;

/// Bytes of tombstones per write, while a new member installs its first snapshot.
const TOMBSTONE_BATCH_BYTES: usize = 1 << 20;

/// Changes of the replicated state that are written atomically.
pub(crate) struct StateBatch<'a> {
    store: &'a Store,
    batch: Batch<'a>,
    /// Whether it has chunks that refer to payloads.
    has_payloads: bool,
    /// The payloads of the chunks that it deletes.
    released: Vec<PayloadKey>,
}

impl StateBatch<'_> {
    pub(crate) fn put_chunk(&mut self, key: &ChunkKey, pairs: &[u8]) -> Result<(), StorageError> {
        let encrypted = self.store.keyring().ensure(key.uid())?.encrypt(&chunk_location(key), pairs)?;
        self.batch.put(Family::Chunks, &key.to_bytes(), &encrypted);
        Ok(())
    }

    /// Stores the chunk of a log entry: as a reference, if the entry has a payload.
    pub(crate) fn put_chunk_of(&mut self, entry: &Entry, key: &ChunkKey, pairs: &[u8]) -> Result<(), StorageError> {
        let payload = PayloadKey { index: LogIndex(entry.index), term: Term(entry.term), uid: key.uid() };
        if !self.store.log().payloads().claim(payload, *key) {
            return self.put_chunk(key, pairs);
        }
        self.batch.put(Family::Chunks, &key.to_bytes(), &payload.to_bytes());
        self.has_payloads = true;
        Ok(())
    }

    pub(crate) fn delete_chunk(&mut self, key: &ChunkKey) {
        self.batch.delete(Family::Chunks, &key.to_bytes());
        self.released.extend(self.store.log().payloads().release(key));
    }

    /// Stores a round's record and its encrypted secret. Once the round is shredded, that has only its receipts and notes, which are encrypted
    /// with the key of its encoding, and so are destroyed when it ends.
    pub(crate) fn save_round(&mut self, uid: RoundUid, round: &Round) -> Result<(), StorageError> {
        self.put_record(&round.record)?;
        self.delete_journal(uid);
        let location = [SECRET, &uid.0].concat();
        if round.is_shredded() && round.secret.receipts.is_empty() {
            self.batch.delete(Family::Rounds, &location);
            return Ok(());
        }
        let keys = if round.is_shredded() { self.store.encoding_keys() } else { self.store.keyring() };
        self.put_secret(keys, uid, &location, &round.secret)
    }

    /// Like [`StateBatch::save_round`], for a round in which only the publications of these workers have changed.
    pub(crate) fn save_publications(
        &mut self,
        round: &Round,
        workers: &BTreeSet<WorkerName>,
    ) -> Result<(), StorageError> {
        let uid = round.uid();
        if !self.store.journals.has_room(round) {
            return self.save_round(uid, round);
        }
        self.put_secret(self.store.keyring(), uid, &self.store.journals.add(uid), &Page::of(round, workers))
    }

    fn put_record(&mut self, record: &RoundRecord) -> Result<(), StorageError> {
        let mut stored = vec![if record.shredded { SHREDDED } else { LIVE }];
        stored.extend_from_slice(&encode("round", record)?);
        self.batch.put(Family::Rounds, &[ROUND, &record.uid.0].concat(), &stored);
        Ok(())
    }

    fn put_secret(
        &mut self,
        keys: &Keyring,
        uid: RoundUid,
        location: &[u8],
        secret: &impl Serialize,
    ) -> Result<(), StorageError> {
        let secret = Zeroizing::new(encode("round secret", secret)?);
        let encrypted = keys.ensure(uid)?.encrypt(location, &secret)?;
        self.batch.put(Family::Rounds, location, &encrypted);
        Ok(())
    }

    fn delete_journal(&mut self, uid: RoundUid) {
        self.store.journals.take(uid).for_each(|page| self.batch.delete(Family::Rounds, &page));
    }

    pub(crate) fn save_revoked(&mut self, state: &State) -> Result<(), StorageError> {
        if !state.revoked().is_empty() {
            self.batch.put(Family::Rounds, REVOKED, &encode("revocations", &**state.revoked())?);
        }
        Ok(())
    }

    /// Stores a run's record as it is in the state, or removes it.
    pub(crate) fn save_run(&mut self, state: &State, uid: RunUid) -> Result<(), StorageError> {
        let key = [RUN, &uid.0].concat();
        match state.run_record(uid) {
            Some(record) => self.batch.put(Family::Rounds, &key, &encode("run", record)?),
            None => self.batch.delete(Family::Rounds, &key),
        }
        Ok(())
    }

    /// Removes a round's record and secret, once its name may be reused.
    pub(crate) fn remove_round(&mut self, uid: RoundUid) {
        self.store.keyring().forget_destroyed(uid);
        self.delete_journal(uid);
        self.batch.delete(Family::Rounds, &[ROUND, &uid.0].concat());
        self.batch.delete(Family::Rounds, &[SECRET, &uid.0].concat());
    }

    /// Writes all changes together with the cluster record and the applied index. They become durable with the next
    /// synced write. The log is compacted only by a synced write, so nothing is lost in between.
    pub(crate) fn write(mut self, state: &State, applied: &SnapshotMetadata) -> Result<(), StorageError> {
        put_cluster(&mut self.batch, state, applied)?;
        // The log never waits for the disk to catch up, so applying has to: that slows down the workers.
        if self.has_payloads {
            self.store.database().wait_for_disk();
        }
        self.batch.write()?;
        self.store.log().payloads().add_unclaimed(self.released);
        Ok(())
    }
}

/// The replicated state as it was stored.
pub(crate) struct StoredState {
    pub(crate) state: State,
    /// Index, term and configuration up to which the state was applied.
    pub(crate) applied: SnapshotMetadata,
    /// Why the member lacks some of the state's pairs, if it does.
    pub(crate) damage: Option<Fence>,
}

impl Store {
    /// Starts a batch of changes of the replicated state.
    pub(crate) fn state_batch(&self) -> StateBatch<'_> {
        StateBatch { store: self, batch: self.database().batch(), has_payloads: false, released: Vec::new() }
    }

    /// Reads the state without its rounds; `None` until the member has received its first snapshot.
    pub(crate) fn cluster_record(&self) -> Result<Option<ClusterRecord>, StorageError> {
        self.database().get(Family::Rounds, CLUSTER)?.map(|stored| decode("cluster record", &stored)).transpose()
    }

    /// Reads the replicated state and its applied index, and removes chunks that belong to no round. Damaged chunks are
    /// not an error: a member without them still counts in its cluster, but is fenced.
    pub(crate) fn load_state(&self, cluster: &ClusterId) -> Result<StoredState, StorageError> {
        let database = self.database();
        let Some(applied) = database.get(Family::Rounds, APPLIED)? else {
            let state = State::empty(cluster.clone());
            return Ok(StoredState { state, applied: SnapshotMetadata::default(), damage: None });
        };
        let applied = SnapshotMetadata::decode(&applied[..]).map_err(StorageError::damaged("applied index"))?;
        let missing = || StorageError::Damaged { record: "cluster record", why: "it is missing".to_owned() };
        let record = self.cluster_record()?.ok_or_else(missing)?;
        let mut rounds = StoredRounds::default();
        self.journals.clear();
        for stored in round_records(database) {
            let (uid, shredded, record) = stored?;
            let mut record: RoundRecord = decode("round", &record)?;
            let location = [SECRET, &uid.0].concat();
            if shredded {
                let receipts = self.read_receipts(&record, &location)?;
                rounds.add(record, receipts);
                continue;
            }
            let mut secret = self.read_secret(self.keyring(), uid, &location)?;
            if let Some(secret) = &mut secret {
                self.replay_journal(&mut record, secret)?;
            }
            rounds.add(record, secret);
        }
        let (state, damage) = self.restore_state(record, rounds)?;
        let revoked = database.get(Family::Rounds, REVOKED)?.map(|stored| decode("revocations", &stored));
        let runs: Result<Vec<RunRecord>, _> =
            with_prefix(database, RUN).map(|stored| decode("run", &stored?.1)).collect();
        let state = state.with_revoked(revoked.transpose()?.unwrap_or_default()).with_runs(runs?);
        if state.cluster_id() != cluster {
            let [found, wanted] = [state.cluster_id(), cluster].map(|cluster| format!("cluster {cluster}"));
            return Err(StorageError::OtherIdentity { found, wanted });
        }
        self.remove_stray_chunks(&state)?;
        Ok(StoredState { state, applied, damage })
    }

    /// Restores the state from its records and from those of its chunks that can be read.
    fn restore_state(
        &self,
        record: ClusterRecord,
        rounds: StoredRounds,
    ) -> Result<(State, Option<Fence>), StorageError> {
        let mut reader = TolerantReader::of(self);
        let readable = rounds.chunk_keys().into_iter().filter_map(|key| Some((key, reader.read(&key)?)));
        let restored = State::restore_readable(record, rounds, readable);
        let (state, damage) = restored.map_err(|error| StorageError::State(error.to_string()))?;
        Ok((state, reader.finish(&damage)?))
    }

    /// Replaces the `stored` state with another one, and empties the log. Both take effect with one synced write.
    ///
    /// The records of all tombstones would make that write very large, so it leaves out those that are stored already.
    pub(crate) fn install_state(
        &self,
        stored: &State,
        state: &State,
        applied: &SnapshotMetadata,
        hard_state: Option<&HardState>,
    ) -> Result<(), StorageError> {
        let mut contents = self.state_batch();
        // Without an applied index, no release loads the records of rounds. So a new member may write tombstones in advance.
        let is_new = applied_index(self.database())? == LogIndex(0);
        contents.batch.delete_range(Family::Rounds, b"", if is_new { AFTER_ROUNDS } else { ROUND });
        contents.batch.delete_range(Family::Rounds, AFTER_ROUNDS, &[0xff]);
        for uid in stored.round_uids().filter(|uid| !state.has_round(*uid)) {
            contents.batch.delete(Family::Rounds, &[ROUND, &uid.0].concat());
        }
        for record in state.tombstones_since(stored) {
            contents.put_record(&record)?;
            if is_new && contents.batch.bytes() >= TOMBSTONE_BATCH_BYTES {
                mem::replace(&mut contents, self.state_batch()).batch.write()?;
            }
        }
        self.journals.clear();
        for round in state.whole_rounds() {
            contents.save_round(round.uid(), round)?;
        }
        contents.save_revoked(state)?;
        state.run_records().try_for_each(|record| contents.save_run(state, record.uid()))?;
        let (index, term) = (LogIndex(applied.index), Term(applied.term));
        let mut batch = contents.batch;
        put_cluster(&mut batch, state, applied)?;
        self.log().reset(batch, index, term, hard_state)?;
        self.remove_stray_chunks(state)
    }

    /// Removes the state, the log and the hard state that an interrupted bootstrap left behind: there were no rounds
    /// yet, and the cluster never existed.
    pub(crate) fn forget_bootstrap(&self) -> Result<(), StorageError> {
        let mut batch = self.database().batch();
        batch.delete_range(Family::Rounds, b"", &[0xff]);
        self.log().reset(batch, LogIndex(0), Term(0), Some(&HardState::default()))
    }

    /// Writes chunks of a snapshot that is not installed yet. They are ignored until it is installed; if it never is,
    /// the next start removes them.
    pub fn stage_chunks(&self, chunks: &[(ChunkKey, Bytes)]) -> Result<(), StorageError> {
        let mut contents = self.state_batch();
        for (key, pairs) in chunks {
            contents.put_chunk(key, pairs)?;
        }
        contents.batch.write()
    }

    fn replay_journal(&self, record: &mut RoundRecord, secret: &mut RoundSecret) -> Result<(), StorageError> {
        for number in 0.. {
            let Some(page) = self.read_secret::<Page>(self.keyring(), record.uid, &page_key(record.uid, number))?
            else {
                break;
            };
            page.replay(record, secret);
            self.journals.add(record.uid);
        }
        Ok(())
    }

    /// The secret of a shredded round. A member that has lost the key still serves the round, but cannot compare publications.
    fn read_receipts(&self, record: &RoundRecord, location: &[u8]) -> Result<Option<RoundSecret>, StorageError> {
        if !record.spec.keeps_receipts() {
            return Ok(None);
        }
        match self.read_secret(self.encoding_keys(), record.uid, location) {
            Err(error) if error.is_damage() => {
                tracing::warn!(%error, "this member has lost the receipts of a round");
                Ok(None)
            }
            read => read,
        }
    }

    fn read_secret<T: DeserializeOwned>(
        &self,
        keys: &Keyring,
        uid: RoundUid,
        location: &[u8],
    ) -> Result<Option<T>, StorageError> {
        let Some(encrypted) = self.database().get(Family::Rounds, location)? else { return Ok(None) };
        let decrypted = keys.get(uid).and_then(|key| key.decrypt(location, &encrypted));
        let secret = Zeroizing::new(decrypted.ok_or(StorageError::Undecryptable { record: "secret", uid })?);
        decode("round secret", &secret).map(Some)
    }
}

/// The uid, whether it is shredded, and the encoded record of every stored round.
pub(super) fn round_records(
    database: &Database,
) -> impl Iterator<Item = Result<(RoundUid, bool, Vec<u8>), StorageError>> {
    with_prefix(database, ROUND).map(|record| {
        let (key, value) = record?;
        let uid = RoundUid::try_from(&key[ROUND.len()..]).map_err(StorageError::damaged("round"))?;
        let damaged = || StorageError::Damaged { record: "round", why: "it is empty".to_owned() };
        let (&mark, record) = value.split_first().ok_or_else(damaged)?;
        Ok((uid, mark == SHREDDED, record.to_vec()))
    })
}

/// The keys of the state that begin like this, with their values.
fn with_prefix<'a>(
    database: &'a Database,
    prefix: &'a [u8],
) -> impl Iterator<Item = Result<Record, StorageError>> + 'a {
    database
        .scan(Family::Rounds, prefix)
        .take_while(|record| !matches!(record, Ok((key, _)) if !key.starts_with(prefix)))
}

/// Index up to which the state was applied; 0 before the first entry.
pub(super) fn applied_index(database: &Database) -> Result<LogIndex, StorageError> {
    match database.get(Family::Rounds, APPLIED)? {
        Some(bytes) => {
            let applied = SnapshotMetadata::decode(&bytes[..]).map_err(StorageError::damaged("applied index"))?;
            Ok(LogIndex(applied.index))
        }
        None => Ok(LogIndex(0)),
    }
}

fn put_cluster(batch: &mut Batch<'_>, state: &State, applied: &SnapshotMetadata) -> Result<(), StorageError> {
    batch.put(Family::Rounds, CLUSTER, &encode("cluster record", &state.cluster_record())?);
    batch.put(Family::Rounds, APPLIED, &applied.encode_to_vec());
    Ok(())
}

fn encode<T: Serialize>(record: &'static str, value: &T) -> Result<Vec<u8>, StorageError> {
    rmp_serde::to_vec_named(value).map_err(StorageError::damaged(record))
}

fn decode<T: DeserializeOwned>(record: &'static str, bytes: &[u8]) -> Result<T, StorageError> {
    rmp_serde::from_slice(bytes).map_err(StorageError::damaged(record))
}
