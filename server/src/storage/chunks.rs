//! Reads stored chunks, and removes those that no round needs.
//!
//! The record under a chunk's key is either the encrypted chunk, or the key of a [payload](super::payloads).

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{
    StorageError, Store,
    database::{Batch, Family},
    fence::Fence,
    payloads::{PayloadKey, References},
    record::{chunk_in, entry_location},
};
use crate::{
    ids::RoundUid,
    state::{ChunkKey, RestoreError, State},
};

impl Store {
    /// Reads and decrypts chunks.
    pub(crate) fn chunks(
        &self,
        keys: Vec<ChunkKey>,
    ) -> impl Iterator<Item = Result<(ChunkKey, Bytes), StorageError>> + '_ {
        keys.into_iter().map(|key| self.read_chunk(key, |at| self.database().get(Family::Chunks, at)))
    }

    /// Like [`Store::chunks`], but as of now: a chunk that is deleted later can still be read until its key is
    /// destroyed.
    pub(crate) fn chunks_as_of_now(
        &self,
        keys: Vec<ChunkKey>,
    ) -> impl Iterator<Item = Result<(ChunkKey, Bytes), StorageError>> + '_ {
        let read = self.database().as_of_now();
        keys.into_iter().map(move |key| self.read_chunk(key, |at| read(Family::Chunks, at)))
    }

    fn read_chunk<R: AsRef<[u8]>>(
        &self,
        key: ChunkKey,
        read: impl Fn(&[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<(ChunkKey, Bytes), StorageError> {
        let uid = key.uid();
        let read = |at: &[u8]| read(at)?.ok_or(StorageError::ChunkMissing { uid, sequence: key.sequence() });
        let decrypt = |location: &[u8], record: R| self.keyring().get(uid)?.decrypt(location, record.as_ref());
        let record = read(&key.to_bytes())?;
        let pairs = match PayloadKey::read(record.as_ref()) {
            Some(payload) => decrypt(&entry_location(payload.index, payload.term), read(record.as_ref())?)
                .and_then(|data| chunk_in(&data.into(), &key)),
            None => decrypt(&chunk_location(&key), record).map(Bytes::from),
        };
        Ok((key, pairs.ok_or(StorageError::Undecryptable { record: "chunk", uid })?))
    }

    /// Removes chunks that the state does not refer to (staged for a snapshot that was never installed, or of deleted
    /// rounds), and finds out what refers to each payload. If a damaged file hides their names, they stay: they are
    /// encrypted, and their keys are destroyed or will be.
    pub(super) fn remove_stray_chunks(&self, state: &State) -> Result<(), StorageError> {
        self.log().payloads().reset(References { is_incomplete: true, ..References::default() });
        let stored =
            match self.database().map_records(Family::Chunks, |key, value| (key.to_vec(), PayloadKey::read(value))) {
                Err(error) if error.is_damage() => {
                    tracing::warn!(%error, "cannot remove chunks that no round needs");
                    return Ok(());
                }
                stored => stored?,
            };
        let live: BTreeSet<ChunkKey> = state.chunk_keys().into_iter().collect();
        let (mut batch, mut references) = (self.database().batch(), References::default());
        for (key, referenced) in stored {
            let chunk = key[..].try_into().ok().map(ChunkKey::from_bytes).filter(|chunk| live.contains(chunk));
            match (chunk, PayloadKey::read(&key)) {
                (Some(chunk), _) => references.of_chunks.extend(referenced.map(|payload| (chunk, payload))),
                (None, Some(payload)) => references.unclaimed.extend([payload]),
                (None, None) => batch.delete(Family::Chunks, &key),
            }
        }
        for payload in references.of_chunks.values() {
            references.unclaimed.remove(payload);
        }
        self.log().payloads().reset(references);
        self.log().delete_payloads(&mut batch, self.log().truncated().0);
        batch.write()
    }
}

/// Adds the deletion of all chunks and payloads of a round to a batch.
pub(super) fn delete_chunks(batch: &mut Batch<'_>, uid: RoundUid) {
    let (from, to) = chunk_range(uid);
    batch.delete_range(Family::Chunks, &from, &to);
}

/// The range of keys that contains exactly the chunks and payloads of a round. Its end is one byte longer than any of
/// their keys.
pub(super) fn chunk_range(uid: RoundUid) -> (Vec<u8>, Vec<u8>) {
    let mut to = uid.0.to_vec();
    to.resize(ChunkKey::BYTES + 1, 0xff);
    (uid.0.to_vec(), to)
}

/// Reads chunks for the state machine. Damaged chunks are left out, since a member without them still counts
/// in its cluster.
pub(crate) struct TolerantReader<'a> {
    store: &'a Store,
    /// The first damage.
    damage: Option<StorageError>,
    /// An error that is not damage. Nothing is read after it.
    failure: Option<StorageError>,
}

impl<'a> TolerantReader<'a> {
    pub(crate) fn of(store: &'a Store) -> Self {
        Self { store, damage: None, failure: None }
    }

    pub(crate) fn read(&mut self, key: &ChunkKey) -> Option<Bytes> {
        if self.failure.is_some() {
            return None;
        }
        match self.store.chunks(vec![*key]).next()? {
            Ok((_, pairs)) => return Some(pairs),
            Err(error) if error.is_damage() => self.damage = self.damage.take().or(Some(error)),
            Err(error) => self.failure = Some(error),
        }
        None
    }

    /// Returns the reason to fence the member, if the state has found `errors`.
    pub(crate) fn finish<'e>(
        self,
        errors: impl IntoIterator<Item = &'e RestoreError>,
    ) -> Result<Option<Fence>, StorageError> {
        if let Some(failure) = self.failure {
            return Err(failure);
        }
        Ok(errors.into_iter().find_map(|error| {
            let why = self.damage.as_ref().map_or_else(|| error.to_string(), ToString::to_string);
            Some(Fence::PairsUnreadable { round: error.round()?, why })
        }))
    }
}

/// The location to which the encryption of a chunk is bound.
pub(super) fn chunk_location(key: &ChunkKey) -> Vec<u8> {
    [&b"chunk"[..], &key.to_bytes()].concat()
}
