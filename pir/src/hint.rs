//! The hint: data that a client fetches once to decrypt any number of answers.
//!
//! It is the product of the public matrix and the database, with 1,024 words per column; `<hint column, secret>` is the
//! mask of an answer. It depends only on the encoding, so a node that has lost it can compute it again.

use std::{fmt, num::NonZeroUsize, thread};

use blake3::Hasher;
use thiserror::Error;

use crate::{
    arithmetic::{Arithmetic, LANES, Lanes, Point, Task},
    band::{PackError, pack, round, unpack, widen},
    database::Database,
    fourier::{BLOCKS_AT_ONCE, POINTS, SECTION, Spectra},
    instructions::Instructions,
    kernel::{QUAD_ROWS, Quad, TILE_COLUMNS},
    lwe::DIMENSION,
    matrix::PublicMatrix,
    plan::Plan,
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
    /// The rounded words, widened to 32 bits, column by column.
    words: Vec<u32>,
    bits: u32,
}

impl Database {
    /// Computes the hint on up to `threads` threads; their number does not affect the result. Takes a few hundredths of
    /// a second for a million pairs.
    pub fn hint(&self, threads: NonZeroUsize) -> Hint {
        Hint::compute(self, threads)
    }
}

impl Hint {
    fn compute(database: &Database, threads: NonZeroUsize) -> Self {
        Self::compute_with(Instructions::detect(), database, threads)
    }

    fn compute_with(instructions: Instructions, database: &Database, threads: NonZeroUsize) -> Self {
        let plan = database.plan();
        let bits = plan.lwe().hint_bits();
        let blocks = factors(&PublicMatrix::expand(database.hash_seed(), plan.rows()).spectra(instructions));
        let tiles: Vec<&[Quad]> = database.tiles().collect();
        let mut words = vec![0; plan.columns() * DIMENSION];
        let columns_each = plan.columns().div_ceil(threads.get()).next_multiple_of(LANES);
        thread::scope(|scope| {
            for (run, words) in words.chunks_mut(columns_each * DIMENSION).enumerate() {
                let (blocks, tiles) = (&blocks, &tiles);
                let first = run * columns_each;
                scope.spawn(move || {
                    for (column, words) in (first..).step_by(LANES).zip(words.chunks_mut(LANES * DIMENSION)) {
                        let rows = tiles[column / TILE_COLUMNS];
                        instructions.run(Columns { blocks, rows, group: column % TILE_COLUMNS / LANES, words });
                        for word in words {
                            *word = widen(round(*word, bits), bits);
                        }
                    }
                });
            }
        });
        Self { words, bits }
    }

    /// Reads a hint for this plan.
    ///
    /// # Errors
    /// [`HintError::Length`] if the length is wrong. The content is not checked: compare its [digest](hint_digest) with
    /// the announced one.
    pub fn from_bytes(plan: &Plan, bytes: &[u8]) -> Result<Self, HintError> {
        let bits = plan.lwe().hint_bits();
        let wrong_length = HintError::Length { expected: plan.hint_bytes(), found: bytes.len() as u64 };
        let mut words = vec![0; plan.columns() * DIMENSION];
        unpack(bytes, bits, &mut words).map_err(|error| match error {
            // Each column takes a whole number of bytes, so there are no unused bits.
            PackError::Length | PackError::StrayBits => wrong_length,
        })?;
        Ok(Self { words, bits })
    }

    /// Returns the hint as bytes that [`Hint::from_bytes`] can read.
    pub fn to_bytes(&self) -> Vec<u8> {
        pack(&self.words, self.bits)
    }

    /// Returns the words of each column.
    pub(crate) fn columns(&self) -> impl ExactSizeIterator<Item = &[u32]> {
        self.words.chunks_exact(DIMENSION)
    }

    /// Whether the hint has the dimensions of this plan.
    pub(crate) fn fits(&self, plan: &Plan) -> bool {
        self.bits == plan.lwe().hint_bits() && self.columns().len() == plan.columns()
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
        formatter.debug_struct("Hint").field("columns", &self.columns().len()).finish_non_exhaustive()
    }
}

// Computes eight columns of the hint: the public matrix times eight columns of bytes, in blocks of 1,024 rows.
//
// The transforms of all blocks are added up first, so that a single inverse transform is enough, not one per block.

const QUADS_OF_A_BLOCK: usize = DIMENSION / QUAD_ROWS;

/// What a block's columns are multiplied by: the values of `a(1/x)` for the lower and the upper halves of `a`.
type Factors = [[Point<f64>; 2]; POINTS];

/// The factors of all blocks, of which [`PublicMatrix::spectra`](crate::matrix::PublicMatrix::spectra) gives four at a
/// time. Where `|x| = 1`, the value of `a(1/x)` is the conjugate of that of `a(x)`.
fn factors(spectra: &[Spectra]) -> Vec<Box<Factors>> {
    let block = |four: &Spectra, block: usize| {
        let mut factors = Box::new([[Point { re: 0.0, im: 0.0 }; 2]; POINTS]);
        for (factors, point) in factors.iter_mut().zip(four.points()) {
            for (half, factor) in factors.iter_mut().enumerate() {
                let lane = 2 * block + half;
                *factor = Point { re: point.re.0[lane], im: -point.im.0[lane] };
            }
        }
        factors
    };
    spectra.iter().flat_map(|four| (0..LANES / 2).map(move |number| block(four, number))).collect()
}

/// Computes up to eight columns.
struct Columns<'a> {
    /// At least one for each block of rows.
    blocks: &'a [Box<Factors>],
    /// The rows of the tile that holds the columns.
    rows: &'a [Quad],
    /// Which eight columns of the tile.
    group: usize,
    /// Zeros, to be overwritten with 1,024 words for each column.
    words: &'a mut [u32],
}

impl Task for Columns<'_> {
    #[inline(always)]
    fn run(self, arithmetic: impl Arithmetic) {
        let mut digits = Spectra::zero();
        let mut rounded = vec![[0; LANES]; DIMENSION];
        let rows = self.rows.chunks(BLOCKS_AT_ONCE * QUADS_OF_A_BLOCK);
        for (blocks, rows) in self.blocks.chunks(BLOCKS_AT_ONCE).zip(rows) {
            let mut sums = [Spectra::zero(), Spectra::zero()];
            for (factors, rows) in blocks.iter().zip(rows.chunks(QUADS_OF_A_BLOCK)) {
                begin(arithmetic, rows, self.group, &mut digits);
                for (section, factors) in factors.as_chunks::<SECTION>().0.iter().enumerate() {
                    let digits = digits.finish(arithmetic, section);
                    let [lower, upper] = &mut sums;
                    let sums = [lower.section_mut(section), upper.section_mut(section)];
                    accumulate(arithmetic, digits, factors, sums);
                }
            }
            let [lower, upper] = &mut sums;
            for (sum, shift) in [(lower, 0), (upper, 16)] {
                sum.transform_back(arithmetic);
                sum.to_words(arithmetic, &mut rounded);
                for (lane, column) in self.words.as_chunks_mut::<DIMENSION>().0.iter_mut().enumerate() {
                    for (word, rounded) in column.iter_mut().zip(&rounded) {
                        *word = word.wrapping_add(rounded[lane] << shift);
                    }
                }
            }
        }
    }
}

/// Reads a block of eight columns, and does the first round of their transform. Rows that are missing are zeros.
#[inline(always)]
fn begin<A: Arithmetic>(arithmetic: A, rows: &[Quad], group: usize, digits: &mut Spectra) {
    // A point takes rows `j` and `j + 512`, a round every 64th of them.
    const APART: usize = SECTION / QUAD_ROWS;
    const PARTS: usize = QUADS_OF_A_BLOCK / APART;
    for quad in 0..APART {
        let mut bytes = [arithmetic.load_bytes(&[[0; QUAD_ROWS]; LANES]); PARTS];
        for (bytes, quad) in bytes.iter_mut().zip(rows[rows.len().min(quad)..].iter().step_by(APART)) {
            *bytes = arithmetic.load_bytes(&quad.as_chunks().0[group]);
        }
        let (real, imaginary) = bytes.split_at(PARTS / 2);
        for row in 0..QUAD_ROWS {
            let zero = arithmetic.splat(0.0);
            let mut points = [Point { re: zero, im: zero }; PARTS / 2];
            for ((point, re), im) in points.iter_mut().zip(real).zip(imaginary) {
                *point = Point { re: arithmetic.digits(*re, row), im: arithmetic.digits(*im, row) };
            }
            digits.begin(arithmetic, quad * QUAD_ROWS + row, points);
        }
    }
}

/// Adds the products of a section's values with the lower and the upper factors.
#[inline(always)]
fn accumulate<A: Arithmetic>(
    arithmetic: A,
    digits: &[Point<Lanes>; SECTION],
    factors: &[[Point<f64>; 2]; SECTION],
    [lower, upper]: [&mut [Point<Lanes>; SECTION]; 2],
) {
    for (((digit, factors), lower), upper) in digits.iter().zip(factors).zip(lower).zip(upper) {
        let digit = digit.load(arithmetic);
        for (sum, factor) in [lower, upper].into_iter().zip(factors) {
            let (re, im) = (arithmetic.splat(factor.re), arithmetic.splat(factor.im));
            let before = sum.load(arithmetic);
            let real = arithmetic.multiply_add(digit.re, re, before.re);
            let imaginary = arithmetic.multiply_add(digit.re, im, before.im);
            let after = Point {
                re: arithmetic.multiply_subtract(digit.im, im, real),
                im: arithmetic.multiply_add(digit.im, re, imaginary),
            };
            sum.store(arithmetic, after);
        }
    }
}

#[cfg(test)]
mod tests;
