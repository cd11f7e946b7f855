//! Rounds to measure with: pairs, their plan, their encoding.

use std::num::NonZeroUsize;

use anyhow::Result;
use silhouette_pir::{
    Plan,
    okvs::{CellSeed, Encoding, HashSeed, ValueLayout, encode},
};

/// The multiple to which readers pad their lookups by default. A round that states it gets a full hint, planned for that many.
pub const EXPECTED_LOOKUPS: u32 = 6;

/// Public and secret seed of every encoding here.
pub const SEEDS: ([u8; 32], [u8; 32]) = ([1; 32], [2; 32]);

/// A number of pairs with values of one length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    /// Binary logarithm of the number of pairs.
    pub log_pairs: u32,
    /// Bytes of a value.
    pub value_bytes: u32,
}

impl Size {
    /// The number of pairs.
    pub const fn pairs(self) -> u64 {
        1 << self.log_pairs
    }

    /// Dimensions of such a round, if it states the length of its values and [`EXPECTED_LOOKUPS`].
    pub fn plan(self) -> Result<Plan> {
        Ok(Plan::new(self.pairs(), ValueLayout::Fixed { bytes: self.value_bytes }, EXPECTED_LOOKUPS)?)
    }

    /// Its pairs: names of vertices, and values in which a wrong byte shows.
    pub fn content(self) -> Vec<(Vec<u8>, Vec<u8>)> {
        (0..self.pairs()).map(|number| (key(number), value(number, self.value_bytes))).collect()
    }

    /// Encodes it as a node does, on all cores.
    pub fn encoding(self) -> Result<(Plan, Encoding)> {
        let plan = self.plan()?;
        let threads = NonZeroUsize::new(crate::machine::cores()).unwrap_or(NonZeroUsize::MIN);
        let encoding = encode_by(&plan, &self.content(), threads)?;
        Ok((plan, encoding))
    }
}

impl std::fmt::Display for Size {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.value_bytes {
            bytes if bytes % 1024 == 0 => write!(f, "2^{} x {} KB", self.log_pairs, bytes / 1024),
            bytes => write!(f, "2^{} x {bytes} B", self.log_pairs),
        }
    }
}

/// Encodes pairs as a node does, hashing and the check of the noise included.
pub fn encode_by(plan: &Plan, pairs: &[(Vec<u8>, Vec<u8>)], threads: NonZeroUsize) -> Result<Encoding> {
    let (hash_seed, cell_seed) = (HashSeed::from_bytes(SEEDS.0), CellSeed::from_bytes(SEEDS.1));
    Ok(encode(pairs, plan.shape(), &hash_seed, &cell_seed, threads, |encoding| plan.accepts(encoding, threads))?)
}

/// The key of a number.
pub fn key(number: u64) -> Vec<u8> {
    format!("vertex-{number}").into_bytes()
}

/// The value of a number.
pub fn value(number: u64, bytes: u32) -> Vec<u8> {
    let word = number.wrapping_mul(0x9E37_79B9_7F4A_7C15).to_be_bytes();
    word.into_iter().cycle().take(bytes as usize).collect()
}
