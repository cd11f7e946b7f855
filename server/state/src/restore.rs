//! Restores the state from stored records.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use silhouette_proto::chunk_pairs;
use thiserror::Error;

use super::{ChunkKey, ClusterRecord, LATEST_VERSION, Phase, Round, RoundRecord, RoundSecret, State, Tombstones};
use crate::ids::RoundUid;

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
        let state = Self::from_records(cluster, rounds)?;
        let damage = state.find_damage(chunks);
        Ok((state, damage))
    }

    pub(super) fn from_records(cluster: ClusterRecord, rounds: StoredRounds) -> Result<Self, RestoreError> {
        let mut state = Self { tombstones: rounds.tombstones, ..Self::of(cluster) };
        for (record, secret) in rounds.whole {
            let uid = record.uid;
            let secret = match secret {
                Some(secret) => secret,
                None if record.shredded => RoundSecret::default(),
                None => return Err(RestoreError::SecretMissing { uid }),
            };
            let mut round = Round::of(record, secret);
            round.update_sizes(&state.cluster.limits);
            // Otherwise a restart would make every open round look abandoned.
            let has_publications = matches!(round.phase(), Phase::Open) && !round.secret.publications.is_empty();
            round.published_at = has_publications.then_some(state.clock());
            state.lookup.update(&round, &state.cluster.limits);
            state.rounds.insert(uid, round);
        }
        Ok(state)
    }

    /// Checks that every live chunk is there and can be parsed, without keeping any. Returns the first error of each round.
    fn find_damage(&self, chunks: impl Iterator<Item = (ChunkKey, Bytes)>) -> Vec<RestoreError> {
        let mut missing: BTreeSet<ChunkKey> = self.chunk_keys().into_iter().collect();
        let mut damage = BTreeMap::new();
        for (key, chunk) in chunks {
            let (uid, sequence) = (key.uid(), key.sequence());
            let is_open = self.live_round(uid).is_some_and(|round| matches!(round.phase(), Phase::Open));
            if missing.remove(&key) && is_open && chunk_pairs(&chunk).any(|pair| pair.is_err()) {
                damage.entry(uid).or_insert(RestoreError::ChunkDamaged { uid, sequence });
            }
        }
        for key in missing {
            damage.entry(key.uid()).or_insert(RestoreError::ChunkMissing { uid: key.uid(), sequence: key.sequence() });
        }
        damage.into_values().collect()
    }
}
