//! The hint: data that a client fetches once to decrypt any number of answers.
//!
//! The full hint is the product of the public matrix and the database, with 1,024 words per column; `<hint column,
//! secret>` is the mask of an answer. The small hint has 1,024 words per group of 512 columns
//! ([`ring_packing`](crate::ring_packing)). Both depend only on the encoding, so a node that has lost a hint can compute
//! it again.

use std::{fmt, num::NonZeroUsize};

use blake3::Hasher;
use silhouette_okvs::in_parallel;
use thiserror::Error;

use crate::{
    arithmetic::LANES,
    band::{PackError, pack, packed_bytes, round, unpack, widen},
    database::Database,
    hint_columns::HintColumns,
    hint_size::HintSize,
    instructions::Instructions,
    lwe::{DIMENSION, MODULUS_BITS},
    plan::Plan,
    ring_packing::Packing,
};

const DIGEST_CONTEXT: &str = "silhouette-pir v1 hint file";

/// Why bytes are not a valid hint.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum HintError {
    /// The length differs from that of the plan's hint.
    #[error("hint has {found} bytes instead of {expected}")]
    Length {
        /// Expected length in bytes.
        expected: u64,
        /// Actual length in bytes.
        found: u64,
    },
}

/// The hint of a round.
#[derive(Clone, PartialEq, Eq)]
pub struct Hint {
    /// The rounded words, widened to 32 bits, polynomial by polynomial.
    words: Vec<u32>,
    bits: u32,
    size: HintSize,
}

impl Database {
    /// Computes the hint on up to `threads` threads; their number does not affect the result. Takes a few hundredths of
    /// a second for a million pairs. A small hint takes no time, since [`Database::new`] has computed it.
    pub fn hint(&self, threads: NonZeroUsize) -> Hint {
        let (bits, size) = (self.plan().lwe().hint_bits(), self.plan().hint_size());
        let mut words = self.small_hint().map_or_else(|| self.full_hint(threads), <[u32]>::to_vec);
        for word in &mut words {
            *word = widen(round(*word, bits), bits);
        }
        Hint { words, bits, size }
    }

    /// Returns the words of the full hint before rounding.
    fn full_hint(&self, threads: NonZeroUsize) -> Vec<u32> {
        let plan = self.plan();
        let columns = HintColumns::new(Instructions::detect(), self.hash_seed(), plan.rows());
        let tiles: Vec<_> = self.tiles().collect();
        let mut words = vec![0; plan.columns() * DIMENSION];
        let run = plan.columns().div_ceil(threads.get()).next_multiple_of(LANES);
        let runs = words.chunks_mut(run * DIMENSION).zip((0..).step_by(run));
        in_parallel(runs, |(words, first)| columns.compute(&tiles, first, words));
        words
    }
}

impl Plan {
    /// Returns the memory in bytes that [`Database::new`] and [`Database::hint`] need for a while on up to `threads`
    /// threads, beyond the encoding, the [matrix](Plan::matrix_bytes) and the [hint's bytes](Plan::hint_bytes). It holds
    /// the hint's words and, for a small hint, 9 MiB per thread for packing.
    pub fn hint_working_bytes(&self, threads: NonZeroUsize) -> u64 {
        let words = packed_bytes(self.hint_words(), MODULUS_BITS);
        match self.hint_size() {
            HintSize::Full => words,
            HintSize::Small => words + Packing::working_bytes(self, threads),
        }
    }
}

impl Hint {
    /// Reads a hint for this plan.
    ///
    /// # Errors
    /// [`HintError::Length`] if the length is wrong. The content is not checked: compare its [digest](hint_digest) with
    /// the announced one.
    pub fn from_bytes(plan: &Plan, bytes: &[u8]) -> Result<Self, HintError> {
        let (bits, size) = (plan.lwe().hint_bits(), plan.hint_size());
        let wrong_length = HintError::Length { expected: plan.hint_bytes(), found: bytes.len() as u64 };
        // The plan may come from a dishonest node, so only bytes that have arrived justify an allocation.
        if bytes.len() as u64 != plan.hint_bytes() {
            return Err(wrong_length);
        }
        let mut words = vec![0; plan.hint_words() as usize];
        unpack(&bytes[..bytes.len() - size.padding_bytes()], bits, &mut words).map_err(|error| match error {
            // Each polynomial takes a whole number of bytes, so there are no unused bits.
            PackError::Length | PackError::StrayBits => wrong_length,
        })?;
        Ok(Self { words, bits, size })
    }

    /// Returns the hint as bytes that [`Hint::from_bytes`] can read.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = pack(&self.words, self.bits);
        bytes.reserve_exact(self.size.padding_bytes());
        bytes.resize(bytes.len() + self.size.padding_bytes(), 0);
        bytes
    }

    /// Returns the words of each column of a full hint, or of each group of a small one.
    pub(crate) fn polynomials(&self) -> impl ExactSizeIterator<Item = &[u32; DIMENSION]> {
        self.words.as_chunks().0.iter()
    }

    /// Whether the hint has the dimensions of this plan.
    pub(crate) fn fits(&self, plan: &Plan) -> bool {
        (self.bits, self.size, self.words.len() as u64) == (plan.lwe().hint_bits(), plan.hint_size(), plan.hint_words())
    }
}

/// Returns the BLAKE3 digest of a hint's bytes, with domain separation. Nodes compare it, and clients check it.
pub fn hint_digest(bytes: &[u8]) -> [u8; 32] {
    *hint_hasher().update(bytes).finalize().as_bytes()
}

/// Returns the hasher for the [digest](hint_digest) of a hint, for callers that read the bytes in pieces.
pub fn hint_hasher() -> Hasher {
    Hasher::new_derive_key(DIGEST_CONTEXT)
}

impl fmt::Debug for Hint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Hint").field("polynomials", &self.polynomials().len()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
