//! The two sizes of a hint, and the dimensions that the small one adds to queries and to the matrix.

use crate::lwe::{DIMENSION, MODULUS_BITS};

/// The size of a round's hint; public.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum HintSize {
    /// One polynomial per column of the matrix. Suits clients that look up many keys each, since a node answers in
    /// the least time.
    #[default]
    Full,
    /// One polynomial per 512 columns. Suits clients that look up a few keys and leave. Every column of the node's
    /// matrix has 12,288 extra rows, and privacy also rests on circular security: each query encrypts a function of its
    /// own secret.
    Small,
}

impl HintSize {
    /// Number of columns that share a polynomial of the hint.
    pub(crate) const fn columns_per_polynomial(self) -> usize {
        match self {
            Self::Full => 1,
            Self::Small => GROUP_COLUMNS,
        }
    }

    /// Number of zero bytes after the words of a hint. The length of a full hint is always even, and this makes that of
    /// a small hint odd. Otherwise both would have the same length if the matrix has a single column. The digests of stored
    /// hints cover the padding.
    pub(crate) const fn padding_bytes(self) -> usize {
        match self {
            Self::Full => 0,
            Self::Small => 1,
        }
    }

    /// Number of words of a query after those for the rows: its switching key.
    pub(crate) const fn switching_words(self) -> usize {
        match self {
            Self::Full => 0,
            Self::Small => GADGET_DIGITS * DIMENSION,
        }
    }

    /// Number of rows of the matrix below those of the encoding. The factor for a word of the switching key takes two.
    pub(crate) const fn extra_rows(self) -> usize {
        2 * self.switching_words()
    }
}

/// The automorphism that a query's switching key undoes: `t(f) = f(x^5)`.
pub(crate) const AUTOMORPHISM: usize = 5;

/// Columns of a group, which share a polynomial of a small hint. This is the order of the automorphism.
pub(crate) const GROUP_COLUMNS: usize = DIMENSION / 2;

/// Bits that remain of a word of the full hint after the division by [`GROUP_COLUMNS`].
pub(crate) const DIVIDED_BITS: u32 = MODULUS_BITS - GROUP_COLUMNS.ilog2();

/// Number of digits into which key switching splits a word, and of polynomials of a switching key.
pub(crate) const GADGET_DIGITS: usize = 6;

/// Returns the position of a gadget digit within a word: `g_j = 2^(2 + 5 j)`. The two lowest bits are rounded away.
pub(crate) const fn gadget_shift(digit: usize) -> u32 {
    2 + 5 * digit as u32
}

const _: () = assert!(gadget_shift(GADGET_DIGITS) == MODULUS_BITS, "the digits reach the top of a word");
