//! Restores the state from stored records, and builds the key indexes of its open rounds.

use std::collections::BTreeMap;

use bytes::Bytes;
use silhouette_proto::chunk_pairs;
use thiserror::Error;

use super::{
    ChunkKey, ClusterRecord, LATEST_VERSION, Phase, Publication, Round, RoundRecord, RoundSecret, State, Tombstones,
};
use crate::ids::{RoundUid, WorkerName};

/// Why the state cannot be restored from stored records. Each means that the store is damaged or incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RestoreError {
    /// A snapshot cannot be read.
    #[error("the snapshot cannot be read: {0}")]
    Malformed(String),
    /// A later version wrote the snapshot.
    #[error("the snapshot has format {found}; this binary supports formats up to {LATEST_VERSION}")]
    Format { found: u32 },
    /// A round that is not shredded has no secret.
    #[error("the secret of round {uid} is missing")]
    SecretMissing { uid: RoundUid },
    /// A live chunk is missing.
    #[error("chunk {sequence} of a publication of round {uid} is missing")]
    ChunkMissing { uid: RoundUid, sequence: u64 },
    /// A live chunk cannot be read, or repeats a key.
    #[error("chunk {sequence} of a publication of round {uid} is damaged")]
    ChunkDamaged { uid: RoundUid, sequence: u64 },
}

impl RestoreError {
    /// The round that the error is about, if any.
    pub fn round(&self) -> Option<RoundUid> {
        match self {
            Self::Malformed(_) | Self::Format { .. } => None,
            Self::SecretMissing { uid } | Self::ChunkMissing { uid, .. } | Self::ChunkDamaged { uid, .. } => Some(*uid),
        }
    }
}

/// The rounds that have been read from a disk or from a snapshot. Ended ones become tombstones as they are added.
#[derive(Default)]
pub struct StoredRounds {
    whole: Vec<(RoundRecord, Option<RoundSecret>)>,
    tombstones: Tombstones,
}

impl StoredRounds {
    /// Adds a round, which must have a secret unless it is shredded.
    pub fn add(&mut self, record: RoundRecord, secret: Option<RoundSecret>) {
        if !self.tombstones.put(&record) {
            self.whole.push((record, secret));
        }
    }

    /// Keys of the chunks of all rounds.
    pub fn chunk_keys(&self) -> Vec<ChunkKey> {
        let secrets = self.whole.iter().filter_map(|(record, secret)| Some((record.uid, secret.as_ref()?)));
        secrets.flat_map(|(uid, secret)| secret.chunk_keys(uid)).collect()
    }
}

impl State {
    /// The state without its rounds, as it is stored.
    pub fn cluster_record(&self) -> &ClusterRecord {
        &self.cluster
    }

    /// Restores the state from its records. Every live chunk ([`State::chunk_keys`]) must be among `chunks`, in any
    /// order; others are ignored.
    pub fn restore(
        cluster: ClusterRecord,
        rounds: StoredRounds,
        chunks: impl Iterator<Item = (ChunkKey, Bytes)>,
    ) -> Result<Self, RestoreError> {
        let (state, damage) = Self::restore_readable(cluster, rounds, chunks)?;
        damage.into_iter().next().map_or(Ok(state), Err)
    }

    /// Like [`State::restore`], but tolerates missing and unreadable chunks, and returns an error for each round that
    /// lacks some. Key conflicts in these rounds are not found, so the state may only be used to take part in Raft.
    pub fn restore_readable(
        cluster: ClusterRecord,
        rounds: StoredRounds,
        chunks: impl Iterator<Item = (ChunkKey, Bytes)>,
    ) -> Result<(Self, Vec<RestoreError>), RestoreError> {
        let state = Self::without_indexes(cluster, rounds)?;
        let damage = state.take_chunks(chunks);
        Ok((state, damage))
    }

    pub(super) fn without_indexes(cluster: ClusterRecord, rounds: StoredRounds) -> Result<Self, RestoreError> {
        let mut state = Self { tombstones: rounds.tombstones, ..Self::of(cluster) };
        for (record, secret) in rounds.whole {
            let uid = record.uid;
            let secret = match secret {
                Some(secret) => secret,
                None if record.shredded => RoundSecret::default(),
                None => return Err(RestoreError::SecretMissing { uid }),
            };
            let mut round = Round::of(record, secret);
            round.reserve(&state.cluster.limits);
            state.lookup.update(&round, &state.cluster.limits);
            state.rounds.insert(uid, round);
        }
        Ok(state)
    }

    /// Checks that every live chunk is there, and indexes those of open rounds. Returns the first error of each round.
    fn take_chunks(&self, chunks: impl Iterator<Item = (ChunkKey, Bytes)>) -> Vec<RestoreError> {
        let mut missing: BTreeMap<ChunkKey, bool> = BTreeMap::new();
        for round in self.rounds.values() {
            let open = matches!(round.phase(), Phase::Open);
            missing.extend(round.chunk_keys().into_iter().map(|key| (key, open)));
        }
        let mut bodies = BTreeMap::new();
        for (key, body) in chunks {
            if missing.remove(&key) == Some(true) {
                bodies.insert(key, body);
            }
        }
        let mut damage = BTreeMap::new();
        for key in missing.keys() {
            let error = RestoreError::ChunkMissing { uid: key.uid(), sequence: key.sequence() };
            damage.entry(error.round()).or_insert(error);
        }
        for error in self.build_indexes(None, |key| bodies.remove(key)) {
            damage.entry(error.round()).or_insert(error);
        }
        damage.into_values().collect()
    }

    /// Builds the key indexes of the open rounds, which a state needs before it applies an entry. Returns an error for each
    /// round with a chunk that `read` does not return, or that is damaged.
    ///
    /// The indexes of a `previous` state of the same cluster are taken over, so that only the publications that have changed
    /// since are read, and no index is in memory twice.
    pub fn build_indexes(
        &self,
        previous: Option<Self>,
        mut read: impl FnMut(&ChunkKey) -> Option<Bytes>,
    ) -> Vec<RestoreError> {
        let mut earlier = previous.map_or_default(|previous| previous.rounds);
        earlier.retain(|uid, earlier| self.live_round(*uid).is_some_and(|round| round.continues(earlier)));
        let open = self.unshredded_rounds().filter(|round| matches!(round.phase(), Phase::Open));
        open.filter_map(|round| round.build_index(earlier.remove(&round.uid()), &mut read).err()).collect()
    }
}

impl Round {
    /// Whether this round is open, and can take over the index of its `earlier` self: no published key has to be removed.
    fn continues(&self, earlier: &Self) -> bool {
        let is_kept = |(worker, _)| self.secret.publications.get(worker) == earlier.secret.publications.get(worker);
        let are_open = [self, earlier].iter().all(|round| matches!(round.phase(), Phase::Open));
        are_open && !earlier.index.lock().is_incomplete && earlier.published().all(is_kept)
    }

    /// Builds the key index of an open round from its chunks, and from the index of an `earlier` self that it continues.
    fn build_index(
        &self,
        earlier: Option<Self>,
        read: &mut impl FnMut(&ChunkKey) -> Option<Bytes>,
    ) -> Result<(), RestoreError> {
        let (uid, publications, mut index) = (self.uid(), &self.secret.publications, self.index.lock());
        let mut indexed = BTreeMap::new();
        if let Some(earlier) = earlier {
            *index = std::mem::take(&mut *earlier.index.lock());
            indexed = earlier.secret.publications;
        }
        let has_changed = |worker: &WorkerName| indexed.get(worker) != publications.get(worker);
        indexed.keys().filter(|worker| has_changed(worker)).for_each(|worker| index.unstage(worker));
        index.is_incomplete = true;
        for (worker, publication) in publications.iter().filter(|(worker, _)| has_changed(worker)) {
            let (upload, chunks) = publication.chunks();
            for (sequence, key) in (0..).zip(ChunkKey::all(uid, worker, upload, chunks)) {
                let body = read(&key).ok_or(RestoreError::ChunkMissing { uid, sequence })?;
                let damaged = || RestoreError::ChunkDamaged { uid, sequence };
                let pairs = chunk_pairs(&body).collect::<Result<Vec<_>, _>>().map_err(|_| damaged())?;
                index.stage(worker, sequence == 0, body.clone(), &pairs).map_err(|_| damaged())?;
            }
            if matches!(publication, Publication::Published(_)) {
                index.publish(worker);
            }
        }
        index.is_incomplete = false;
        Ok(())
    }
}
