//! Converts the state to and from snapshots, and computes its digest.
//!
//! A snapshot has the whole record of every ended round, which is several times larger than its tombstone. So snapshots are written
//! and read as streams, one round at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
};

use bytes::Bytes;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{SeqAccess, Visitor},
    ser::SerializeSeq as _,
};

use super::{
    ChunkKey, ClusterRecord, FIRST_VERSION, LATEST_VERSION, RestoreError, Round, RoundRecord, RoundSecret, RunRecord,
    State, StoredRounds, tombstone::Tombstone,
};
use crate::ids::Digest;

/// A state without its chunks.
#[derive(Serialize, Deserialize)]
struct Contents<Rounds> {
    format: u32,
    cluster: ClusterRecord,
    rounds: Rounds,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    revoked: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    runs: Vec<RunRecord>,
}

/// A copy of a state's records, including secrets. It is quick to make, and can be written while the state moves on.
pub struct Snapshot(Contents<CopiedRounds>);

struct CopiedRounds {
    /// In the order of their uids.
    whole: Vec<(RoundRecord, Option<RoundSecret>)>,
    tombstones: Vec<Tombstone>,
}

impl State {
    /// Copies all records, but not the chunks.
    pub fn snapshot(&self) -> Snapshot {
        let has_secret = |round: &Round| !round.is_shredded() || !round.secret.receipts.is_empty();
        let copy = |round: &Round| (round.record.clone(), has_secret(round).then(|| round.secret.clone()));
        let whole = self.whole_rounds().map(copy).collect();
        Snapshot(Contents {
            format: self.version(),
            cluster: self.cluster.clone(),
            rounds: CopiedRounds { whole, tombstones: self.tombstones.iter().cloned().collect() },
            revoked: BTreeSet::clone(&self.revoked),
            runs: self.run_records().cloned().collect(),
        })
    }

    /// Keys of the live chunks: all that a member needs besides [`State::snapshot`].
    pub fn chunk_keys(&self) -> Vec<ChunkKey> {
        self.rounds.values().flat_map(Round::chunk_keys).collect()
    }

    /// Keys of the chunks of committed publications. Unlike a staged upload, these cannot be dropped and sent again with
    /// other pairs, so all members that have one of them have the same.
    pub fn published_chunk_keys(&self) -> Vec<ChunkKey> {
        self.open_rounds().chain(self.closing_rounds()).flat_map(Round::published_chunks).collect()
    }

    /// Restores the state from what [`Snapshot::write`] has written. It still needs [`State::check_chunks`].
    pub fn from_snapshot(input: impl io::Read) -> Result<Self, RestoreError> {
        let Contents::<StoredRounds> { format, cluster, rounds, revoked, runs } =
            rmp_serde::from_read(input).map_err(|error| RestoreError::Malformed(error.to_string()))?;
        if !(FIRST_VERSION..=LATEST_VERSION).contains(&format) {
            return Err(RestoreError::Format { found: format });
        }
        Ok(Self::from_records(cluster, rounds)?.with_revoked(revoked).with_runs(runs))
    }

    /// Checks that the chunks that came with a snapshot include all live ones.
    pub fn check_chunks(&self, chunks: &BTreeSet<ChunkKey>) -> Result<(), RestoreError> {
        match self.chunk_keys().into_iter().find(|key| !chunks.contains(key)) {
            Some(key) => Err(RestoreError::ChunkMissing { uid: key.uid(), sequence: key.sequence() }),
            None => Ok(()),
        }
    }
}

impl Snapshot {
    /// Writes the records as one message, in many small writes. The bytes are canonical: maps are sorted, and nothing in them
    /// depends on how the state came about.
    pub fn write(&self, mut output: impl io::Write) -> Result<(), rmp_serde::encode::Error> {
        rmp_serde::encode::write_named(&mut output, &self.0)
    }

    /// BLAKE3, keyed by `key`, of the whole replicated state. `chunks` are those of [`State::chunk_keys`], in any
    /// order.
    ///
    /// Members at the same applied index have the same digest. Use a fresh key each time, so that the digest cannot be
    /// used later to test guesses.
    #[expect(clippy::missing_panics_doc, reason = "records hold nothing that does not serialise")]
    pub fn digest(&self, key: &[u8; 32], chunks: impl Iterator<Item = (ChunkKey, Bytes)>) -> Digest {
        let chunks: BTreeMap<ChunkKey, blake3::Hash> =
            chunks.map(|(at, body)| (at, blake3::keyed_hash(key, &body))).collect();
        // Buffered, since BLAKE3 is slow on short inputs.
        let absorb = |hasher: &mut blake3::Hasher| {
            self.write(io::BufWriter::new(hasher)).expect("records hold nothing that does not serialise");
        };
        // The length comes first, so it takes a pass of its own.
        let (mut counter, mut hasher) = (blake3::Hasher::new(), blake3::Hasher::new_keyed(key));
        absorb(&mut counter);
        hasher.update(&counter.count().to_le_bytes());
        absorb(&mut hasher);
        for (at, body) in chunks {
            hasher.update(&at.to_bytes());
            hasher.update(body.as_bytes());
        }
        Digest(*hasher.finalize().as_bytes())
    }
}

/// A list of all records with their secrets, in the order of their uids.
impl Serialize for CopiedRounds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.whole.len() + self.tombstones.len()))?;
        let mut tombstones: Vec<_> = self.tombstones.iter().collect();
        tombstones.sort_unstable_by_key(|tombstone| tombstone.uid);
        let mut whole = self.whole.iter().peekable();
        for tombstone in tombstones {
            while let Some(round) = whole.next_if(|(record, _)| record.uid < tombstone.uid) {
                list.serialize_element(round)?;
            }
            list.serialize_element(&(tombstone.to_record(), None::<RoundSecret>))?;
        }
        whole.try_for_each(|round| list.serialize_element(round))?;
        list.end()
    }
}

impl<'de> Deserialize<'de> for StoredRounds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self::default())
    }
}

impl<'de> Visitor<'de> for StoredRounds {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list of rounds")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some((record, secret)) = list.next_element()? {
            self.add(record, secret);
        }
        Ok(self)
    }
}
