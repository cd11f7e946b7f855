//! Packs the values of a release into blocks, each of which has many values of one owner under one key.
//!
//! Block 17 of owner 3 has the key `block-3-17`. Its values are signed and little-endian, and an owner's last block is
//! filled up with zeros. How long values and blocks are follows from public numbers.

use std::{array, iter, mem, sync::Arc};

use silhouette_pir::{
    Plan,
    okvs::{ValueLayout, public_capacity},
};

use crate::{
    exchange::Owners,
    privacy::{Layout, VALUE_BYTES},
};

/// The default limits of a cluster: pairs in a round, and their bytes.
const MAX_PAIRS: u64 = 1 << 20;
const MAX_ROUND_BYTES: u64 = 256 << 20;
/// Bytes that a pair counts towards that limit beside its value, at most.
const PAIR_BYTES: u64 = 128;
/// Longer blocks would save less than a percent.
const MAX_BLOCK_BYTES: usize = 4_096;
/// Decoding a key takes about as long as decoding this many bytes of values.
const KEY_COST: u64 = 128;

/// How workers read a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// All download a plain round.
    Plain,
    /// All download a table.
    Download,
    /// A worker makes this many lookups.
    Queries(u32),
}

/// How a release is cut into blocks.
#[derive(Debug)]
pub(super) struct Blocks {
    owners: Arc<Owners>,
    layout: Layout,
    /// How many values each owner has.
    lengths: Vec<usize>,
    /// Bytes of a value.
    bytes: usize,
    /// Values in a block.
    size: usize,
}

/// Where the values of some vertices are. That stays the same from step to step, and takes longer to find than the values.
#[derive(Debug)]
pub(super) struct Positions {
    vertices: Arc<Vec<u32>>,
    owners: Arc<Owners>,
    size_and_bytes: (usize, usize),
    /// For each vertex, the number of its block times [`MAX_BLOCK_BYTES`], plus its offset there.
    of_vertex: Vec<u32>,
}

impl Positions {
    fn are_of(&self, blocks: &Blocks, vertices: &Arc<Vec<u32>>) -> bool {
        Arc::ptr_eq(&self.vertices, vertices)
            && Arc::ptr_eq(&self.owners, &blocks.owners)
            && self.size_and_bytes == (blocks.size, blocks.bytes)
    }
}

impl Blocks {
    /// The blocks that cost least. `None` if a round has no room for the release.
    pub(super) fn new(owners: Arc<Owners>, layout: Layout, access: Access) -> Option<Self> {
        let (lengths, bytes) = match &layout {
            Layout::Vertices { width, bytes } => (owners.counts().iter().map(|count| count * width).collect(), *bytes),
            Layout::Workers(lengths) => (lengths.to_vec(), VALUE_BYTES),
        };
        let longest = lengths.iter().copied().max().unwrap_or_default().max(1);
        let sizes = iter::successors(Some(1), |&size| (size < longest).then(|| longest.min(2 * size)));
        let sizes = sizes.take_while(|size| size * bytes <= MAX_BLOCK_BYTES);
        let costs = sizes.filter_map(|size| Some((cost(pairs(&lengths, size), (size * bytes) as u32, access)?, size)));
        let (_, size) = costs.min()?;
        Some(Self { owners, layout, lengths, bytes, size })
    }

    pub(super) fn owners(&self) -> &Owners {
        &self.owners
    }

    pub(super) fn pairs(&self) -> u64 {
        pairs(&self.lengths, self.size)
    }

    pub(super) const fn block_bytes(&self) -> usize {
        self.size * self.bytes
    }

    /// How many values an owner has.
    pub(super) fn length(&self, owner: usize) -> usize {
        self.lengths[owner]
    }

    /// The pairs of an owner. A value that is too large for its bytes becomes the nearest one that fits.
    pub(super) fn pack(&self, owner: usize, values: &[i64]) -> Vec<(String, Vec<u8>)> {
        let greatest = i64::MAX >> (8 * (VALUE_BYTES - self.bytes));
        let pair = |(number, values): (usize, &[i64])| {
            // Copying a whole word is much quicker than a varying length. The next value overwrites what is too much.
            let mut block = vec![0; self.block_bytes() + VALUE_BYTES];
            for (at, &value) in values.iter().enumerate() {
                block[at * self.bytes..][..VALUE_BYTES]
                    .copy_from_slice(&value.clamp(!greatest, greatest).to_le_bytes());
            }
            block.truncate(values.len() * self.bytes);
            block.resize(self.block_bytes(), 0);
            (key(owner, number), block)
        };
        values.chunks(self.size).enumerate().map(pair).collect()
    }

    /// The keys of all blocks.
    pub(super) fn keys(&self) -> Vec<String> {
        let keys = |(owner, length): (usize, &usize)| (0..length.div_ceil(self.size)).map(move |at| key(owner, at));
        self.lengths.iter().enumerate().flat_map(keys).collect()
    }

    /// The bytes of each owner's values, given the block of each [key](Self::keys). `None` unless all are whole.
    fn arrays(&self, blocks: &[Option<&[u8]>]) -> Option<Vec<Vec<u8>>> {
        let mut blocks = blocks.iter().map(|block| self.whole(*block));
        let mut arrays = Vec::new();
        for length in &self.lengths {
            let mut array = Vec::with_capacity(length * self.bytes + self.block_bytes() + VALUE_BYTES);
            for block in blocks.by_ref().take(length.div_ceil(self.size)) {
                array.extend_from_slice(block?);
            }
            // So that a whole word can be read at every value.
            array.extend([0; VALUE_BYTES]);
            arrays.push(array);
        }
        Some(arrays)
    }

    /// Whether each vertex has one value.
    pub(super) const fn has_single_values(&self) -> bool {
        matches!(self.layout, Layout::Vertices { width: 1, .. })
    }

    /// The [single values](Self::has_single_values) of some vertices, given all blocks. `None` unless all blocks are
    /// whole, whichever vertices these are.
    pub(super) fn pick(
        &self,
        blocks: &[Option<&[u8]>],
        vertices: &Arc<Vec<u32>>,
        known: &mut Option<Positions>,
    ) -> Option<Vec<i64>> {
        let blocks: Vec<_> = blocks.iter().map(|block| self.whole(*block)).collect::<Option<_>>()?;
        known.take_if(|known| !known.are_of(self, vertices));
        let positions = &known.get_or_insert_with(|| self.positions(vertices)).of_vertex;
        let value = |&position: &u32| {
            let (block, offset) = (position as usize / MAX_BLOCK_BYTES, position as usize % MAX_BLOCK_BYTES);
            number(&blocks[block][offset..], self.bytes)
        };
        Some(positions.iter().map(value).collect())
    }

    fn positions(&self, vertices: &Arc<Vec<u32>>) -> Positions {
        let blocks = self.lengths.iter().map(|length| length.div_ceil(self.size));
        let firsts: Vec<_> = blocks.scan(0, |next, blocks| Some(mem::replace(next, *next + blocks))).collect();
        let position = |(owner, rank): (usize, usize)| {
            ((firsts[owner] + rank / self.size) * MAX_BLOCK_BYTES + rank % self.size * self.bytes) as u32
        };
        Positions {
            vertices: Arc::clone(vertices),
            owners: Arc::clone(&self.owners),
            size_and_bytes: (self.size, self.bytes),
            of_vertex: self.owners.places_of(vertices).map(position).collect(),
        }
    }

    fn whole<'b>(&self, block: Option<&'b [u8]>) -> Option<&'b [u8]> {
        block.filter(|block| block.len() == self.block_bytes())
    }

    /// All values, vertex by vertex or owner by owner, given all blocks. `None` unless all are whole.
    pub(super) fn unpack(&self, blocks: &[Option<&[u8]>]) -> Option<Vec<i64>> {
        let arrays = self.arrays(blocks)?;
        let value = |(owner, at): (usize, usize)| number(&arrays[owner][at * self.bytes..], self.bytes);
        Some(match self.layout {
            Layout::Vertices { width: 1, .. } => self.owners.places().map(value).collect(),
            Layout::Vertices { width, .. } => {
                let places = |(owner, rank)| (rank * width..(rank + 1) * width).map(move |at| (owner, at));
                self.owners.places().flat_map(places).map(value).collect()
            }
            Layout::Workers(_) => {
                let places = |(owner, &length): (usize, &usize)| (0..length).map(move |at| (owner, at));
                self.lengths.iter().enumerate().flat_map(places).map(value).collect()
            }
        })
    }

    /// The key of the block with a vertex's only value.
    pub(super) fn key_of(&self, vertex: usize) -> String {
        let (owner, rank) = self.owners.place(vertex);
        key(owner, rank / self.size)
    }

    /// A vertex's only value, given its block.
    pub(super) fn value_of(&self, vertex: usize, block: &[u8]) -> Option<i64> {
        let (_, rank) = self.owners.place(vertex);
        block.chunks_exact(self.bytes).nth(rank % self.size).map(|value| number(value, self.bytes))
    }
}

fn pairs(lengths: &[usize], size: usize) -> u64 {
    lengths.iter().map(|length| length.div_ceil(size) as u64).sum::<u64>().max(1)
}

/// What a round costs, in bytes: the traffic of lookups, or a download and the work behind it. Unless the round is
/// plain, each node computes a hint.
fn cost(pairs: u64, bytes: u32, access: Access) -> Option<u64> {
    if pairs > MAX_PAIRS || pairs * (u64::from(bytes) + PAIR_BYTES) > MAX_ROUND_BYTES {
        return None;
    }
    let lookups = match access {
        Access::Plain => return Some(pairs * (u64::from(bytes) + KEY_COST)),
        Access::Download => None,
        Access::Queries(lookups) => Some(lookups),
    };
    let capacity = public_capacity(pairs, Some(pairs)).ok()?;
    let plan = Plan::new(capacity, ValueLayout::Fixed { bytes }, lookups.unwrap_or(1)).ok()?;
    let reading = match lookups {
        Some(lookups) => u64::from(lookups) * (plan.query_bytes() + plan.answer_bytes()),
        None => plan.encoding_bytes() + pairs * KEY_COST,
    };
    Some(plan.hint_bytes() + reading)
}

fn key(owner: usize, number: usize) -> String {
    format!("block-{owner}-{number}")
}

/// Reads a signed number from the first of some bytes.
fn number(bytes: &[u8], length: usize) -> i64 {
    let word = bytes.first_chunk().copied().unwrap_or_else(|| array::from_fn(|at| bytes.get(at).copied().unwrap_or(0)));
    let unused = 8 * (VALUE_BYTES - length);
    i64::from_le_bytes(word) << unused >> unused
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    /// Blocks of counts, for vertices that are dealt out in turn.
    fn counts(vertices: usize, workers: usize, lookups: Option<u32>) -> Option<Blocks> {
        let owners = Owners::new(vertices, (0..workers).map(|first| (first..vertices).step_by(workers)));
        Blocks::new(
            Arc::new(owners.expect("owners")),
            Layout::Vertices { width: 1, bytes: 3 },
            lookups.map_or(Access::Download, Access::Queries),
        )
    }

    #[test]
    fn a_party_with_one_vertex_publishes_no_padding() {
        let blocks = counts(4_039, 4_039, Some(32)).expect("it fits");
        assert_eq!((blocks.pairs(), blocks.block_bytes()), (4_039, 3));
    }

    #[test]
    fn a_hundred_queries_among_a_million_vertices_take_less_than_four_and_a_half_megabytes() {
        let blocks = counts(1_000_000, 16, Some(100)).expect("it fits");
        let traffic = cost(blocks.pairs(), blocks.block_bytes() as u32, Access::Queries(100));
        assert!(traffic.is_some_and(|bytes| bytes < 4_500_000), "{traffic:?}");
    }

    #[test]
    fn a_release_fits_unless_it_is_nearly_as_large_as_a_round() {
        let owners = || Arc::new(Owners::new(1, [iter::once(0)]).expect("an owner"));
        let fits = |bytes: usize| {
            Blocks::new(owners(), Layout::Workers([bytes / VALUE_BYTES].into()), Access::Download).is_some()
        };
        assert_eq!([240 << 20, 256 << 20].map(fits), [true, false]);
    }

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn values_are_read_as_they_were_packed_or_clamped(
            vertices in prop::collection::vec((0_usize..4, any::<i64>(), 0_u32..64), 1..300),
            bytes in 1_usize..=8,
            size in 1_usize..40,
        ) {
            let all = || vertices.iter().map(|&(worker, value, shift)| (worker, value >> shift)).enumerate();
            let share = |worker| all().filter(move |(_, (owner, _))| *owner == worker).map(|(index, _)| index);
            let owners = Arc::new(Owners::new(vertices.len(), (0..4).map(share)).expect("owners"));
            let (lengths, layout) = (owners.counts().to_vec(), Layout::Vertices { width: 1, bytes });
            let blocks = Blocks { owners: Arc::clone(&owners), layout, lengths, bytes, size };
            let mut round = HashMap::new();
            for owner in 0..owners.counts().len() {
                let own = all().filter(|(index, _)| owners.of(*index) == owner).map(|(_, (_, value))| value);
                round.extend(blocks.pack(owner, &own.collect::<Vec<_>>()));
            }
            prop_assert_eq!(round.len() as u64, blocks.pairs());

            let end = 1_i128 << (8 * bytes - 1);
            let expected: Vec<_> = all().map(|(_, (_, value))| i128::from(value).clamp(-end, end - 1) as i64).collect();
            let mut found: Vec<_> = blocks.keys().iter().map(|key| round.get(key).map(Vec::as_slice)).collect();
            prop_assert_eq!(&blocks.unpack(&found).expect("all are whole"), &expected);
            // The positions of the first call must not be used for the second.
            let mut known = None;
            for step in [1, 3] {
                let picked = blocks.pick(&found, &Arc::new((0..expected.len() as u32).step_by(step).collect()), &mut known);
                prop_assert_eq!(picked, Some(expected.iter().copied().step_by(step).collect()));
            }
            for (vertex, expected) in expected.into_iter().enumerate() {
                prop_assert_eq!(blocks.value_of(vertex, &round[&blocks.key_of(vertex)]), Some(expected));
            }
            found[0] = found[0].map(|block| &block[1..]);
            prop_assert_eq!(blocks.unpack(&found), None);
        }
    }
}
