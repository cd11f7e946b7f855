//! Groups the pairs by shard.
//!
//! Pairs arrive in arbitrary order, and random access to memory is slow. So they are read once, in order, and grouped
//! by shard in pieces that fit into a core's cache. The pairs of a shard are then in a few contiguous runs.

use std::sync::{Mutex, PoisonError};

use zeroize::{Zeroize, Zeroizing};

use crate::digest::Digest;
use crate::layout::RowLayout;
use crate::probe::Parameters;
use crate::simd::ExecutionOptions;
use crate::threads::in_parallel;

/// Number of pairs per piece: a megabyte of digests.
const PIECE_PAIRS: usize = 1 << 16;

/// Rows up to this length are copied while they are grouped; for longer rows the value is read from the input later.
const MAX_COPIED_ROW_BYTES: u32 = 64;

/// The caller's pairs, by index.
///
/// Generic code is compiled in the crate that calls it, with that crate's optimisation. Behind this trait the encoder is
/// compiled once, here, and is as fast in a caller's debug build.
pub(crate) trait Pairs: Sync {
    fn len(&self) -> usize;
    fn key(&self, index: usize) -> &[u8];
    fn value(&self, index: usize) -> &[u8];
}

impl<K: AsRef<[u8]> + Sync, V: AsRef<[u8]> + Sync> Pairs for &[(K, V)] {
    fn len(&self) -> usize {
        <[_]>::len(self)
    }

    fn key(&self, index: usize) -> &[u8] {
        self[index].0.as_ref()
    }

    fn value(&self, index: usize) -> &[u8] {
        self[index].1.as_ref()
    }
}

/// All pairs, grouped by shard within each piece. Each pair has a *place* there; for the pairs of one shard, places are
/// in the order of indices.
pub(crate) struct Split {
    digests: Vec<Digest>,
    /// Indices of pairs.
    pairs: Vec<u32>,
    /// Rows without tag and mask, if they were copied.
    bodies: Vec<u8>,
    body_bytes: usize,
    /// For each piece and shard, the place where its pairs begin; and for each piece, the end of the last shard's
    /// pairs.
    bounds: Vec<u32>,
    shards: u32,
}

/// Where the pairs of a piece go.
struct Piece<'a> {
    first: usize,
    digests: &'a mut [Digest],
    pairs: &'a mut [u32],
    bodies: &'a mut [u8],
    bounds: &'a mut [u32],
}

impl Split {
    /// Returns the memory in bytes that is needed to group `pairs` pairs on `threads` threads.
    pub(crate) fn working_bytes(pairs: u64, rows: RowLayout, shards: u32, threads: usize) -> u64 {
        let (piece_pairs, pieces) = (PIECE_PAIRS as u64, pairs.div_ceil(PIECE_PAIRS as u64));
        let pair = size_of::<Digest>() + size_of::<u32>() + body_bytes(rows);
        let bounds = pieces * (u64::from(shards) + 1) * size_of::<u32>() as u64;
        let digests = pieces.min(threads as u64) * pairs.min(piece_pairs) * size_of::<Digest>() as u64;
        pairs * pair as u64 + bounds + digests
    }

    /// Hashes all keys and groups the pairs.
    pub(crate) fn new(pairs: &dyn Pairs, parameters: &Parameters, execution: ExecutionOptions) -> Self {
        let (shards, rows) = (parameters.shape().shards(), parameters.shape().rows());
        let (body_bytes, bounds) = (body_bytes(rows), shards as usize + 1);
        let pieces = pairs.len().div_ceil(PIECE_PAIRS);
        let mut split = Self {
            digests: vec![Digest::default(); pairs.len()],
            pairs: vec![0; pairs.len()],
            bodies: vec![0; pairs.len() * body_bytes],
            body_bytes,
            bounds: vec![0; pieces * bounds],
            shards,
        };
        let digests = split.digests.chunks_mut(PIECE_PAIRS).zip(split.pairs.chunks_mut(PIECE_PAIRS));
        let mut bodies = split.bodies.as_mut_slice();
        let queue = digests.zip(split.bounds.chunks_exact_mut(bounds)).zip((0..).step_by(PIECE_PAIRS));
        let queue = Mutex::new(queue.map(|(((digests, pairs), bounds), first)| {
            let bodies = bodies.split_off_mut(..digests.len() * body_bytes).unwrap_or_default();
            Piece { first, digests, pairs, bodies, bounds }
        }));
        let work = || {
            let mut digests = Zeroizing::new(Vec::with_capacity(pairs.len().min(PIECE_PAIRS)));
            loop {
                // A separate statement, so that the lock is released before the work begins.
                let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
                let Some(piece) = next else { break };
                digests.resize(piece.digests.len(), Digest::default());
                let keys = (piece.first..piece.first + digests.len()).map(|index| pairs.key(index));
                parameters.keys().digest_all(keys, &mut digests, execution.instructions);
                piece.group(pairs, &digests, rows);
            }
        };
        in_parallel(0..execution.threads.get().min(pieces), |_| work());
        split
    }

    /// Returns the digests and places of the pairs of `shard`.
    pub(crate) fn shard(&self, shard: u32) -> impl Iterator<Item = (Digest, u32)> + Clone {
        let pieces = self.bounds.chunks_exact(self.shards as usize + 1).zip((0..).step_by(PIECE_PAIRS));
        pieces.flat_map(move |(bounds, first)| {
            let places = first + bounds[shard as usize]..first + bounds[shard as usize + 1];
            let digests = &self.digests[places.start as usize..places.end as usize];
            digests.iter().copied().zip(places)
        })
    }

    /// Returns the index of the pair at `place`.
    pub(crate) fn pair(&self, place: u32) -> u32 {
        self.pairs[place as usize]
    }

    /// Returns the row of the pair at `place`, without tag and mask, if rows are short.
    #[inline]
    pub(crate) fn body(&self, place: u32) -> Option<&[u8]> {
        self.bodies.get(place as usize * self.body_bytes..)?.get(..self.body_bytes).filter(|body| !body.is_empty())
    }
}

impl Piece<'_> {
    fn group(self, pairs: &dyn Pairs, digests: &[Digest], rows: RowLayout) {
        let shards = self.bounds.len() as u32 - 1;
        for digest in digests {
            self.bounds[digest.shard(shards) as usize + 1] += 1;
        }
        for shard in 0..shards as usize {
            self.bounds[shard + 1] += self.bounds[shard];
        }
        let mut places = self.bounds.to_vec();
        let body_bytes = self.bodies.len() / digests.len();
        for (pair, digest) in (self.first as u32..).zip(digests) {
            let next = &mut places[digest.shard(shards) as usize];
            let place = *next as usize;
            *next += 1;
            self.digests[place] = *digest;
            self.pairs[place] = pair;
            if body_bytes > 0 {
                let body = &mut self.bodies[place * body_bytes..][..body_bytes];
                rows.mask(pairs.value(pair as usize), rows.tag_bytes() as usize, body);
            }
        }
    }
}

impl Drop for Split {
    fn drop(&mut self) {
        self.digests.zeroize();
        // The grouping reveals part of each digest: the shard.
        self.pairs.zeroize();
        self.bodies.zeroize();
        self.bounds.zeroize();
    }
}

/// Returns the number of bytes that are copied per pair.
const fn body_bytes(rows: RowLayout) -> usize {
    if rows.row_bytes() <= MAX_COPIED_ROW_BYTES { (rows.row_bytes() - rows.tag_bytes()) as usize } else { 0 }
}
