//! The array of bits in which each worker publishes its edges, and what a published bit says about an edge.
//!
//! An edge sets one bit in the array of its earlier end's owner. The bit is chosen by a hash, so an array needs about
//! two bytes for each edge. Where a bit for each possible edge takes no more room, nothing is hashed and no edges
//! collide.

use crate::{Partition, algorithms::order::later, exchange::Owners, privacy::Flips};

const WORD_BITS: u64 = 64;
/// With this many bits for each edge, collisions raise the error by about 3 %.
const BITS_PER_EDGE: u64 = 16;
/// In a shorter array, the share of ones varies so much that its weights would raise the noise of all totals.
const MIN_BITS: u64 = 1 << 12;
/// If flips are rare, collisions should be rarer still. All arrays together may grow to 8 MiB for that.
const SPARE_BITS: u64 = 1 << 26;
/// All arrays together have at most 64 MiB, which is enough for 33 million edges. More edges collide more often.
const MAX_BITS: u128 = 1 << 29;
/// The weights of 0 and 1 differ by at most about this much.
const WEIGHT_RANGE: f64 = 65_536.0;

/// Where the bit of each possible edge is. All of it follows from public numbers.
#[derive(Debug)]
pub(super) struct Arrays<'a> {
    owners: &'a Owners,
    positions: &'a [usize],
    of_owner: Vec<Array>,
    /// For each vertex, how many possible edges the earlier vertices of its owner have.
    cells_before: Vec<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Array {
    /// Where it begins among the words of all arrays.
    first_word: usize,
    words: usize,
    is_hashed: bool,
}

/// What the published bits contribute: on average one [unit](Self::unit) for an edge, and 0 for any other pair.
#[derive(Debug)]
pub(super) struct Weights<'a> {
    arrays: &'a Arrays<'a>,
    words: Vec<i64>,
    /// For each owner, the weights of 0 and 1.
    of_owner: Vec<[i64; 2]>,
    unit: f64,
    range: u64,
}

impl<'a> Arrays<'a> {
    /// Sizes the arrays by the published degrees, and by how many later neighbours the vertices of each owner take.
    pub(super) fn new(
        owners: &'a Owners,
        positions: &'a [usize],
        degrees: &[i64],
        taken: &[usize],
        flips: Flips,
    ) -> Self {
        let mut degree_sums = vec![0_i64; taken.len()];
        for (vertex, &degree) in degrees.iter().enumerate() {
            let sum = &mut degree_sums[owners.of(vertex)];
            *sum = sum.saturating_add(degree);
        }
        let (generous, spare) = ((2.0 / flips.probability()) as u64, SPARE_BITS / taken.len().max(1) as u64);
        let wanted = |(sum, &taken): (i64, &usize)| {
            let edges = (sum / 2).max(taken as i64).unsigned_abs();
            MIN_BITS.max(edges.saturating_mul(BITS_PER_EDGE)).max(edges.saturating_mul(generous).min(spare))
        };
        Self::of_bits(owners, positions, degree_sums.into_iter().zip(taken).map(wanted))
    }

    fn of_bits(owners: &'a Owners, positions: &'a [usize], wanted: impl Iterator<Item = u64>) -> Self {
        let mut cells = vec![0; owners.counts().len()];
        let before = |(vertex, position): (usize, &usize)| {
            let before = cells[owners.of(vertex)];
            cells[owners.of(vertex)] += (positions.len() - 1 - position) as u64;
            before
        };
        let cells_before = positions.iter().enumerate().map(before).collect();
        let wanted: Vec<_> = wanted.zip(&cells).map(|(wanted, &cells)| u128::from(wanted.min(cells))).collect();
        let (all_wanted, mut first_word) = (wanted.iter().sum::<u128>().max(MAX_BITS), 0);
        let array = |(wanted, cells): (u128, u64)| {
            let words = ((wanted * MAX_BITS / all_wanted) as u64).div_ceil(WORD_BITS).max(1);
            let array = Array { first_word, words: words as usize, is_hashed: words * WORD_BITS < cells };
            first_word += array.words;
            array
        };
        Self { owners, positions, of_owner: wanted.into_iter().zip(cells).map(array).collect(), cells_before }
    }

    /// How many words each owner's array has.
    pub(super) fn lengths(&self) -> Vec<usize> {
        self.of_owner.iter().map(|array| array.words).collect()
    }

    /// The exact array of a worker.
    pub(super) fn own(&self, graph: &Partition) -> Vec<i64> {
        let Some(array) = self.owners.of_part(graph).map(|owner| self.of_owner[owner]) else { return Vec::new() };
        let mut words = vec![0; array.words];
        for (vertex, neighbours) in graph.indexed_lists() {
            for neighbour in later(neighbours, self.positions[vertex], self.positions) {
                let (word, bit) = self.locate(array, vertex, neighbour);
                words[word] |= 1 << bit;
            }
        }
        words
    }

    /// The word and the bit of a possible edge, in the array of its earlier end.
    fn locate(&self, array: Array, earlier: usize, later: usize) -> (usize, u64) {
        let (from, to) = (self.positions[earlier], self.positions[later]);
        // Positions have noise, so other edges collide in each run.
        let bit = if array.is_hashed {
            ((u128::from(pair_hash(from, to)) * u128::from(array.words as u64 * WORD_BITS)) >> u64::BITS) as u64
        } else {
            self.cells_before[earlier] + (to - from - 1) as u64
        };
        ((bit / WORD_BITS) as usize, bit % WORD_BITS)
    }

    /// The weights of all arrays, as they were published.
    ///
    /// The bit of an edge is 1 with probability 1 - *p*. That of any other pair is 1 with probability *z*: the share of
    /// ones in its array, or *p* if nothing collides. So (bit - *z*) / (1 - *p* - *z*) has a mean of 1 or 0.
    pub(super) fn weights(&self, words: Vec<i64>, flips: Flips) -> Weights<'_> {
        let p = flips.probability();
        let share_of_ones = |array: &Array| {
            let ones: u64 =
                words[array.first_word..][..array.words].iter().map(|word| u64::from(word.count_ones())).sum();
            if array.is_hashed { ones as f64 / (array.words as u64 * WORD_BITS) as f64 } else { p }
        };
        // An array that is nearly full says little, and its weights would have no bound.
        let least_gap = ((1.0 - 2.0 * p) / 2.0).max(f64::EPSILON);
        let gaps: Vec<_> = self.of_owner.iter().map(share_of_ones).map(|z| (z, (1.0 - p - z).max(least_gap))).collect();
        let unit = WEIGHT_RANGE * gaps.iter().map(|&(_, gap)| gap).fold(1.0, f64::min);
        let weights = |(z, gap): (f64, f64)| [0.0, 1.0].map(|bit| (unit * (bit - z) / gap).round() as i64);
        let of_owner: Vec<_> = gaps.into_iter().map(weights).collect();
        let (least, greatest) =
            of_owner.iter().fold((0, 0), |(least, most), &[zero, one]| (zero.min(least), one.max(most)));
        Weights { arrays: self, words, of_owner, unit, range: greatest.abs_diff(least) }
    }

    /// Arrays of one word each, which is enough for a bit for each possible edge among eleven vertices.
    #[cfg(test)]
    pub(super) fn of_one_word(owners: &'a Owners, positions: &'a [usize], is_hashed: bool) -> Self {
        let mut arrays = Self::of_bits(owners, positions, std::iter::repeat(WORD_BITS));
        arrays.of_owner.iter_mut().for_each(|array| array.is_hashed = is_hashed);
        arrays
    }
}

impl Weights<'_> {
    /// The weights of the pairs of a vertex with each of some later ones.
    pub(super) fn sum(&self, earlier: usize, later: &[usize]) -> i64 {
        let owner = self.arrays.owners.of(earlier);
        let (array, [zero, one]) = (self.arrays.of_owner[owner], self.of_owner[owner]);
        let bit = |&later: &usize| {
            let (word, bit) = self.arrays.locate(array, earlier, later);
            (self.words[array.first_word + word] >> bit) & 1
        };
        later.len() as i64 * zero + later.iter().map(bit).sum::<i64>() * (one - zero)
    }

    /// The mean weight of an edge.
    pub(super) const fn unit(&self) -> f64 {
        self.unit
    }

    /// The greatest difference between two weights of any arrays, or between one and 0.
    pub(super) const fn range(&self) -> u64 {
        self.range
    }
}

/// A public hash, which differs for any two pairs of numbers below 2^32. Privacy needs nothing else of it.
///
/// It is the output function of `SplitMix64` (Steele, Lea and Flood, OOPSLA 2014).
pub(super) const fn pair_hash(one: usize, other: usize) -> u64 {
    let mut hash = (one as u64) << 32 | other as u64;
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERTICES: usize = 100_000;

    /// The bytes of the arrays of four workers, if all vertices have this degree.
    fn bytes(degree: i64) -> usize {
        let owners = Owners::new(VERTICES, (0..4).map(|first| (first..VERTICES).step_by(4))).expect("owners");
        let (positions, flips) = ((0..VERTICES).collect::<Vec<_>>(), Flips::new("0.9".parse().expect("an epsilon")));
        let arrays = Arrays::new(&owners, &positions, &vec![degree; VERTICES], &[10; 4], flips);
        arrays.lengths().into_iter().sum::<usize>() * 8
    }

    #[test]
    fn arrays_have_two_bytes_for_each_edge_within_their_bounds() {
        assert_eq!([-5, 20].map(bytes), [4 * 512, 2 * 1_000_000]);
        assert!(bytes(i64::MAX).abs_diff(64 << 20) < 64, "{}", bytes(i64::MAX));
    }
}
