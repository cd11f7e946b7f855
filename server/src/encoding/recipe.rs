//! What a sealing determines, and how pairs are encoded accordingly.
//!
//! Apart from reading chunks this is a pure function: the same pairs, seeds and parameters give every member the same
//! bytes.

use std::{iter, num::NonZeroUsize, sync::OnceLock};

use bytes::{Bytes, BytesMut};
use silhouette_pir::{
    Plan,
    okvs::{self, EncodeError, in_parallel},
};
use silhouette_proto::{
    PairDigest, PairSlices, SMALL_TABLE_BYTES, chunk_pairs, chunks_digest, encode_plain, pair_digest, sort_digests,
};
use zeroize::{Zeroize, Zeroizing};

use super::{held::MismatchError, loaded::LoadedRound};
use crate::{
    ids::{Digest, RoundUid},
    state::{ChunkKey, EncodingParameters, EncodingPlan, EncodingPlanError, OnConflict, Round, SecretSeed},
    storage::StorageError,
};

/// The parameters for encoding one sealing of a round.
pub struct Recipe {
    uid: RoundUid,
    parameters: EncodingParameters,
    cell_seed: SecretSeed,
    /// The dimensions that follow from the parameters.
    plan: Plan,
    is_sorted: bool,
    on_conflict: OnConflict,
    chunks: Vec<ChunkKey>,
}

/// Why pairs cannot be encoded. The reason lies in the pairs and seeds, and is the same on every member. Messages refer
/// to pairs by number only.
#[derive(Debug, thiserror::Error)]
pub enum RecipeError {
    /// The pairs do not fit, or every attempt failed.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    /// The finished encoding cannot be held in memory.
    #[error(transparent)]
    Mismatch(#[from] MismatchError),
    /// Two pairs of a plain round have the same key.
    #[error("two pairs have the same key")]
    RepeatedKey,
}

impl Recipe {
    /// Returns the recipe of a round that is sealed and whose pairs are not destroyed.
    pub fn of(round: &Round) -> Option<Self> {
        let EncodingPlan { parameters, cell_seed } = round.encoding_plan()?;
        let uid = round.uid();
        // The state never applies a sealing with an impossible plan.
        let plan = parameters.plan(round.spec());
        let plan =
            plan.inspect_err(|error: &EncodingPlanError| tracing::error!(%uid, %error, "impossible plan")).ok()?;
        Some(Self {
            uid,
            parameters,
            cell_seed,
            plan,
            is_sorted: round.is_sorted(),
            on_conflict: round.spec().on_conflict,
            chunks: round.published_chunks(),
        })
    }

    /// Whether the round is so small that starting threads would take longer than they save.
    pub(super) fn is_small(&self) -> bool {
        // A plain round is little more than copied.
        self.parameters.plain_bytes.map_or(self.plan.encoding_bytes(), |bytes| bytes / 16) <= SMALL_TABLE_BYTES
    }

    /// The chunks that hold the pairs.
    pub fn chunks(&self) -> &[ChunkKey] {
        &self.chunks
    }

    /// Creates buffers for the decrypted chunks.
    pub fn buffers(&self) -> DecryptedChunks {
        DecryptedChunks::new(self.chunks.len())
    }

    /// Reads the pairs of all chunks, one pair per key. Each of `threads` threads reads and decrypts a run of chunks.
    pub fn gather<'a, C>(
        &self,
        buffers: &'a DecryptedChunks,
        read: impl Fn(&[ChunkKey]) -> C + Sync,
        threads: NonZeroUsize,
    ) -> Result<Pairs<'a>, StorageError>
    where
        C: Iterator<Item = Result<(ChunkKey, Bytes), StorageError>>,
    {
        let run = self.chunks.len().div_ceil(threads.get()).max(1);
        let runs = self.chunks.chunks(run).zip(buffers.runs(run));
        let runs = in_parallel(runs, |(keys, buffers)| Pairs::read(read(keys), buffers));
        Ok(Pairs::join(runs.into_iter().collect::<Result<_, _>>()?, self.on_conflict))
    }

    /// Computes a digest that lets members find out whether they have the same pairs.
    pub fn input_digest(&self, chunks: &DecryptedChunks, pairs: &Pairs<'_>, threads: NonZeroUsize) -> Digest {
        if !self.parameters.digests_chunks {
            return pairs.digest(&self.cell_seed, threads);
        }
        let digest = Zeroizing::new(chunks_digest(chunks.0.iter().filter_map(OnceLock::get)));
        Digest(*blake3::keyed_hash(self.cell_seed.expose(), &*digest).as_bytes())
    }

    /// Encodes the pairs on up to `threads` threads. Takes seconds.
    pub fn encode(&self, pairs: &Pairs<'_>, threads: NonZeroUsize) -> Result<okvs::Encoding, RecipeError> {
        let hash_seed = self.parameters.hash_seed();
        let cell_seed = self.cell_seed.to_cell_seed();
        let accept = |encoding: &okvs::Encoding| self.plan.accepts(encoding, threads);
        Ok(okvs::encode(pairs.as_slice(), self.plan.shape(), &hash_seed, &cell_seed, threads, accept)?)
    }

    /// Whether the round is plain or sorted, so that [`Recipe::sort`] replaces encoding.
    pub(super) const fn needs_only_sorting(&self) -> bool {
        self.is_sorted || self.parameters.plain_bytes.is_some()
    }

    /// Sorts the pairs of a plain round into its encoding, or else their equations.
    pub(super) fn sort(&self, pairs: &Pairs<'_>) -> Result<LoadedRound, RecipeError> {
        if self.is_sorted {
            let (hash_seed, cell_seed) = (self.parameters.hash_seed(), self.cell_seed.to_cell_seed());
            let file = okvs::sorted::encode(pairs.as_slice(), self.plan.shape(), &hash_seed, &cell_seed)?;
            return Ok(LoadedRound::sorted(self.uid, &self.plan, file.into())?);
        }
        let secret = blake3::derive_key("silhouette 0.4 salt of a plain round", self.cell_seed.expose());
        let file = encode_plain(&secret.as_chunks().0[0], pairs.0.clone()).map_err(|_| RecipeError::RepeatedKey)?;
        Ok(LoadedRound::plain(self.uid, file.into()))
    }

    /// Builds what answers queries: the encoding as a matrix, and its hint.
    pub fn hold(&self, encoding: &okvs::Encoding, threads: NonZeroUsize) -> Result<LoadedRound, RecipeError> {
        Ok(LoadedRound::make(self.uid, &self.plan, encoding, threads)?)
    }
}

/// The decrypted chunks of a round. Wiped when dropped.
pub struct DecryptedChunks(Vec<OnceLock<Bytes>>);

impl DecryptedChunks {
    /// Creates buffers for `chunks` chunks.
    pub(super) fn new(chunks: usize) -> Self {
        Self(iter::repeat_with(OnceLock::new).take(chunks).collect())
    }

    /// Returns the buffers in runs of at most `chunks`.
    pub(super) fn runs(&self, chunks: usize) -> impl Iterator<Item = &[OnceLock<Bytes>]> {
        self.0.chunks(chunks)
    }
}

impl Drop for DecryptedChunks {
    fn drop(&mut self) {
        // No other references to the chunks are left, so their memory can be recovered and wiped.
        for mut chunk in self.0.drain(..).filter_map(|chunk| chunk.into_inner()?.try_into_mut().ok()) {
            BytesMut::as_mut(&mut chunk).zeroize();
        }
    }
}

/// Number of digests hashed at once: enough to use all lanes of vector instructions.
const DIGESTS_AT_ONCE: usize = 1024;

/// The pairs of a round, one per key, as slices into its chunks.
#[derive(Default)]
pub struct Pairs<'a>(Vec<PairSlices<'a>>);

impl<'a> Pairs<'a> {
    /// Reads chunks into their buffers, and parses the pairs of each while it is in the processor's cache.
    pub(super) fn read(
        chunks: impl Iterator<Item = Result<(ChunkKey, Bytes), StorageError>>,
        buffers: &'a [OnceLock<Bytes>],
    ) -> Result<Self, StorageError> {
        let mut pairs = Vec::new();
        for (chunk, buffer) in chunks.zip(buffers) {
            let (_, chunk) = chunk?;
            for pair in chunk_pairs(buffer.get_or_init(|| chunk)) {
                pairs.push(pair.map_err(StorageError::damaged("chunk"))?);
            }
        }
        Ok(Self(pairs))
    }

    /// Joins the runs. If the round allows overlapping publications, the first pair of each key is kept.
    ///
    /// Otherwise a duplicate key is kept: it means that data is damaged, and encoding will refuse it.
    pub(super) fn join(runs: Vec<Self>, on_conflict: OnConflict) -> Self {
        let mut runs = runs.into_iter();
        let Self(mut pairs) = runs.next().unwrap_or_default();
        runs.for_each(|mut run| pairs.append(&mut run.0));
        if on_conflict.allows_overlap() {
            // A stable sort keeps the first of equal keys first. Neither the encoding nor the digest depends on the
            // order.
            pairs.sort_by_key(|(key, _)| *key);
            pairs.dedup_by_key(|(key, _)| *key);
        }
        Self(pairs)
    }

    pub fn as_slice(&self) -> &[PairSlices<'a>] {
        &self.0
    }

    /// BLAKE3, keyed with the cell seed, of the sorted digests of the pairs. Equal pairs give equal digests, and
    /// without the seed a guess cannot be tested. Each thread digests and sorts a run of the pairs.
    pub(super) fn digest(&self, seed: &SecretSeed, threads: NonZeroUsize) -> Digest {
        let mut digests: Zeroizing<Vec<PairDigest>> = vec![[0; 32]; self.0.len()].into();
        let run = self.0.len().div_ceil(threads.get()).max(1);
        in_parallel(digests.chunks_mut(run).zip(self.0.chunks(run)), |(digests, pairs)| {
            for (digest, (key, value)) in digests.iter_mut().zip(pairs) {
                *digest = pair_digest(key, value);
            }
            sort_digests(digests);
        });
        let mut hasher = blake3::Hasher::new_keyed(seed.expose());
        let mut runs: Vec<&[PairDigest]> = digests.chunks(run).collect();
        let mut merged = Zeroizing::new(Vec::with_capacity(DIGESTS_AT_ONCE));
        while let Some(run) = runs.iter_mut().filter(|run| !run.is_empty()).min_by(|one, other| one[0].cmp(&other[0])) {
            merged.extend(run.split_off_first());
            if merged.len() == DIGESTS_AT_ONCE {
                hasher.update(merged.as_flattened());
                merged.clear();
            }
        }
        Digest(*hasher.update(merged.as_flattened()).finalize().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use silhouette_proto::v1::{Pair, PublishChunk};

    use super::*;
    use crate::ids::{RoundUid, UploadId};

    fn chunk(sequence: u64, pairs: &[(&'static str, &'static str)]) -> (ChunkKey, Bytes) {
        let worker = "worker".parse().expect("a worker name");
        let key = ChunkKey::new(RoundUid([1; 16]), &worker, UploadId([2; 16]), sequence);
        let pairs = pairs.iter().map(|(key, value)| Pair { key: (*key).into(), value: (*value).into() }).collect();
        (key, PublishChunk { sequence, pairs }.encode_to_vec().into())
    }

    /// Reads each chunk as a separate run.
    fn read(chunks: Vec<(ChunkKey, Bytes)>, buffers: &DecryptedChunks, on_conflict: OnConflict) -> Pairs<'_> {
        let read = |(chunk, buffers)| Pairs::read([Ok(chunk)].into_iter(), buffers).expect("pairs");
        Pairs::join(chunks.into_iter().zip(buffers.runs(1)).map(read).collect(), on_conflict)
    }

    fn digest(chunks: Vec<(ChunkKey, Bytes)>, seed: u8) -> Digest {
        let buffers = DecryptedChunks::new(chunks.len());
        digest_of(&read(chunks, &buffers, OnConflict::Reject), seed)
    }

    /// Returns the digest, computed with various numbers of threads.
    fn digest_of(pairs: &Pairs<'_>, seed: u8) -> Digest {
        let digest = |threads| {
            let threads = NonZeroUsize::new(threads).expect("at least one");
            pairs.digest(&SecretSeed::from_bytes([seed; 32]), threads)
        };
        assert!((2..5).all(|threads| digest(threads) == digest(1)));
        digest(1)
    }

    #[test]
    fn neither_order_nor_chunking_changes_the_digest() {
        let one = digest(vec![chunk(0, &[("a", "1"), ("b", "2")])], 7);
        let two = digest(vec![chunk(0, &[("b", "2")]), chunk(1, &[("a", "1")])], 7);
        assert_eq!(one, two);
    }

    #[test]
    fn pairs_and_seed_change_the_digest() {
        let one = digest(vec![chunk(0, &[("a", "1")])], 7);
        assert_ne!(one, digest(vec![chunk(0, &[("a", "2")])], 7));
        assert_ne!(one, digest(vec![chunk(0, &[("a", "1")])], 8));
    }

    #[test]
    fn a_chunk_that_cannot_be_read_stops_the_reading() {
        let missing = StorageError::ChunkMissing { uid: RoundUid([1; 16]), sequence: 0 };
        let buffers = DecryptedChunks::new(1);
        assert!(Pairs::read([Err(missing)].into_iter(), &buffers.0).is_err());
    }

    #[test]
    fn only_the_first_pair_of_a_repeated_key_is_kept_and_digested() {
        let chunks = || vec![chunk(0, &[("b", "1"), ("a", "1")]), chunk(1, &[("c", "2"), ("b", "2")])];
        for rule in [OnConflict::First, OnConflict::Last] {
            let buffers = DecryptedChunks::new(2);
            let pairs = read(chunks(), &buffers, rule);
            assert_eq!(pairs.as_slice(), [(&b"a"[..], &b"1"[..]), (b"b", b"1"), (b"c", b"2")]);
            assert_eq!(digest_of(&pairs, 7), digest(vec![chunk(0, &[("a", "1"), ("b", "1"), ("c", "2")])], 7));
        }
        let buffers = DecryptedChunks::new(2);
        let pairs = read(chunks(), &buffers, OnConflict::Reject);
        assert_eq!(pairs.as_slice().len(), 4, "elsewhere nothing is hidden");
    }
}
