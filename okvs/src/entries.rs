//! The equations of one shard before their coefficients are computed: its pairs, and dummies up to its capacity.

use blake3::{Hasher, OutputReader};
use zeroize::Zeroize;

use crate::{digest::Digest, seed::CellSeed};

/// The source of an equation's right-hand side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    /// The pair at this place of the split.
    Pair(u32),
    /// The dummy of this index, within the shard.
    Dummy(u32),
}

/// One equation of a shard before its coefficients are computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) digest: Digest,
    pub(crate) source: Source,
}

impl Entry {
    const NONE: Self = Self { digest: Digest::from_bytes([0; Digest::BYTES]), source: Source::Dummy(0) };
}

impl zeroize::DefaultIsZeroes for Entry {}

impl Default for Entry {
    fn default() -> Self {
        Self::NONE
    }
}

/// Two equations with the same digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Collision {
    /// Both are pairs, so the same key was given twice.
    Pairs(u32, u32),
    /// At least one is a dummy, which the next attempt will place elsewhere.
    Dummy,
}

/// The equations of a shard, ordered by digest and therefore by band start.
///
/// The order in which the pairs were given does not matter.
pub(crate) struct Entries {
    sorted: Vec<Entry>,
    dummies: Vec<Digest>,
    /// For each band start, the end of its entries.
    ends: Vec<u32>,
}

impl Entries {
    /// Returns the memory in bytes for the entries of one shard.
    pub(crate) const fn working_bytes(equations: usize, rows: usize) -> u64 {
        (equations * (size_of::<Entry>() + size_of::<Digest>()) + rows * size_of::<u32>()) as u64
    }

    /// Allocates memory for the entries of one shard at a time.
    pub(crate) fn with_capacity(equations: usize) -> Self {
        Self { sorted: Vec::with_capacity(equations), dummies: Vec::new(), ends: Vec::new() }
    }

    pub(crate) fn as_slice(&self) -> &[Entry] {
        &self.sorted
    }

    /// Collects the shard's pairs, adds `dummies` dummies, sorts, and refuses equal digests. Bands start at one of
    /// `starts` rows.
    pub(crate) fn collect(
        &mut self,
        pairs: impl Iterator<Item = (Digest, u32)> + Clone,
        dummies: impl Iterator<Item = Digest>,
        starts: u32,
    ) -> Result<(), Collision> {
        self.dummies.clear();
        self.dummies.extend(dummies);
        let dummies = self.dummies.iter().copied().zip(0..);
        let pairs = pairs.map(|(digest, place)| Entry { digest, source: Source::Pair(place) });
        let entries = pairs.chain(dummies.map(|(digest, dummy)| Entry { digest, source: Source::Dummy(dummy) }));

        // The number of bands that start at each row determines where the entries of each start are stored.
        self.ends.clear();
        self.ends.resize(starts as usize, 0);
        entries.clone().for_each(|entry| self.ends[entry.digest.start(starts) as usize] += 1);
        let mut total = 0;
        for end in &mut self.ends {
            total += std::mem::replace(end, total);
        }
        self.sorted.resize(total as usize, Entry::NONE);
        entries.for_each(|entry| {
            let place = &mut self.ends[entry.digest.start(starts) as usize];
            self.sorted[*place as usize] = entry;
            *place += 1;
        });
        self.sort_within_starts().map_or(Ok(()), Err)
    }

    /// Sorts the few entries of each start, and returns the first collision in the order of [`Collision`]: one between
    /// two pairs, if there is any.
    fn sort_within_starts(&mut self) -> Option<Collision> {
        let mut least = None;
        let mut begin = 0;
        for end in &self.ends {
            let entries = &mut self.sorted[begin..*end as usize];
            begin = *end as usize;
            if entries.len() < 2 {
                continue;
            }
            entries.sort_unstable();
            let neighbours = entries.windows(2).filter(|pair| pair[0].digest == pair[1].digest);
            let collisions = neighbours.map(|pair| match (pair[0].source, pair[1].source) {
                (Source::Pair(first), Source::Pair(second)) => Collision::Pairs(first, second),
                _ => Collision::Dummy,
            });
            least = collisions.chain(least).min();
        }
        least
    }
}

impl Drop for Entries {
    fn drop(&mut self) {
        self.sorted.zeroize();
        self.dummies.zeroize();
        self.ends.zeroize();
    }
}

// Secret pseudorandom records, derived from the cell seed, that fill free cells and dummies.
//
// Each attempt, shard and purpose has a separate stream, made with BLAKE3's key derivation and extended output. Records
// begin at block boundaries and are addressed by index, so the order in which they are generated does not matter.

const BLOCK_BYTES: u64 = 64;

/// The purpose of a stream's records; it selects the context of the key derivation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Record `r` is the row of free cell `r`.
    FreeCells,
    /// Record `d` is the digest of dummy `d`.
    DummyDigests,
    /// Record `d` is the masked row of dummy `d`.
    DummyRows,
}

impl Purpose {
    const fn context(self) -> &'static str {
        match self {
            Self::FreeCells => "silhouette-okvs v1 free cells",
            Self::DummyDigests => "silhouette-okvs v1 dummy digests",
            Self::DummyRows => "silhouette-okvs v1 dummy rows",
        }
    }
}

/// A seekable stream of secret records of equal length. Wiped when dropped.
pub(crate) struct SecretStream {
    reader: OutputReader,
    stride: u64,
}

impl SecretStream {
    pub(crate) fn new(seed: &CellSeed, attempt: u8, shard: u32, purpose: Purpose, record_bytes: usize) -> Self {
        let mut hasher = Hasher::new_derive_key(purpose.context());
        hasher.update(seed.expose());
        hasher.update(&[attempt]);
        hasher.update(&shard.to_le_bytes());
        let reader = hasher.finalize_xof();
        hasher.zeroize();
        Self { reader, stride: (record_bytes as u64).next_multiple_of(BLOCK_BYTES) }
    }

    /// Fills `record` with record `index`. Its length must be the stream's record length.
    pub(crate) fn fill(&mut self, index: u32, record: &mut [u8]) {
        self.fill_from(index, 0, record);
    }

    /// Fills `part` with the bytes of record `index` from byte `first` on.
    pub(crate) fn fill_from(&mut self, index: u32, first: usize, part: &mut [u8]) {
        self.reader.set_position(u64::from(index) * self.stride + first as u64);
        self.reader.fill(part);
    }
}

impl Drop for SecretStream {
    fn drop(&mut self) {
        self.reader.zeroize();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STARTS: u32 = 7;

    fn digest(number: u8) -> Digest {
        Digest::from_bytes([number; Digest::BYTES])
    }

    #[test]
    fn entries_are_sorted_and_filled_up() {
        let mut entries = Entries::with_capacity(100);
        let pairs = [(digest(9), 0), (digest(3), 1), (digest(210), 2)];
        assert_eq!(entries.collect(pairs.into_iter(), (100..197).map(digest), STARTS), Ok(()));
        assert_eq!(entries.as_slice().len(), 100);
        assert!(entries.as_slice().is_sorted());
    }

    #[test]
    fn two_pairs_with_one_digest_are_named_before_anything_else() {
        let mut entries = Entries::with_capacity(9);
        let pairs = [7, 5, 3, 5, 3, 3].map(digest).into_iter().zip(0..);
        let collision = entries.collect(pairs, [digest(7)].into_iter(), STARTS);
        assert_eq!(collision, Err(Collision::Pairs(1, 3)));
    }

    #[test]
    fn a_dummy_with_the_digest_of_a_pair_is_rejected() {
        let mut entries = Entries::with_capacity(2);
        let collision = entries.collect([(digest(7), 0)].into_iter(), [digest(7)].into_iter(), STARTS);
        assert_eq!(collision, Err(Collision::Dummy));
    }

    fn record(attempt: u8, shard: u32, purpose: Purpose, index: u32) -> [u8; 100] {
        let mut record = [0; 100];
        SecretStream::new(&CellSeed::from_bytes([3; 32]), attempt, shard, purpose, 100).fill(index, &mut record);
        record
    }

    #[test]
    fn streams_differ_by_attempt_shard_purpose_and_index() {
        let records = [
            record(0, 0, Purpose::FreeCells, 0),
            record(1, 0, Purpose::FreeCells, 0),
            record(0, 1, Purpose::FreeCells, 0),
            record(0, 0, Purpose::DummyDigests, 0),
            record(0, 0, Purpose::DummyRows, 0),
            record(0, 0, Purpose::FreeCells, 1),
        ];
        assert!((1..records.len()).all(|i| !records[..i].contains(&records[i])));
    }

    #[test]
    fn a_partial_read_matches_the_whole_record() {
        let mut part = [0; 30];
        let mut stream = SecretStream::new(&CellSeed::from_bytes([3; 32]), 0, 0, Purpose::FreeCells, 100);
        stream.fill_from(5, 70, &mut part);
        assert_eq!(part, record(0, 0, Purpose::FreeCells, 5)[70..]);
    }

    #[test]
    fn records_do_not_overlap() {
        let mut both = [0; 228];
        let mut stream = SecretStream::new(&CellSeed::from_bytes([3; 32]), 0, 0, Purpose::FreeCells, 100);
        stream.fill(0, &mut both);
        assert_eq!(both[..100], record(0, 0, Purpose::FreeCells, 0));
        assert_eq!(both[128..], record(0, 0, Purpose::FreeCells, 1));
    }
}
