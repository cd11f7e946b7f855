//! The innermost loop of an answer: multiplies a query with the columns of one tile, modulo `2^32`.
//!
//! The bytes of four rows are stored together, column by column, because processors have instructions that multiply
//! four bytes with four others and add up the products. Each instruction set has its own kernel. All give the same
//! sums; tests compare them with the portable one. Their time depends only on the number of rows.

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "vectors are loaded and stored by address")]
mod avx2;
#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "vectors are loaded and stored by address")]
mod avx512;
#[cfg(target_arch = "aarch64")]
#[expect(unsafe_code, reason = "vectors are loaded and stored by address, and multiplied in assembly")]
mod dot_product;

use crate::instructions::Instructions;

/// Number of columns of a tile.
pub(crate) const TILE_COLUMNS: usize = 64;

/// Number of rows that are stored together.
pub(crate) const QUAD_ROWS: usize = 4;

/// Four rows of a tile: for each column its four bytes, read as `i8`.
pub(crate) type Quad = [[u8; QUAD_ROWS]; TILE_COLUMNS];

/// The running sums of a tile's columns.
pub(crate) type Sums = [u32; TILE_COLUMNS];

/// A query's words for four rows, in the order that suits the kernel.
pub(crate) type Words = [u32; QUAD_ROWS];

/// The two kinds of rows in a tile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowKind {
    /// The rows of the encoding.
    Encoding,
    /// The rows of key switching, which are three quarters of the matrix for a million hashes. Each pair of them holds one factor
    /// of 16 bits, so the query's second word for a pair is 256 times its first.
    Extra,
}

impl Instructions {
    /// The value with which every sum must begin, given the words for the extra rows before they are arranged.
    #[cfg_attr(not(target_arch = "x86_64"), expect(unused_variables, reason = "only AVX2 needs a correction"))]
    pub(crate) fn first_sum(self, extra_words: &[Words]) -> u32 {
        match self {
            #[cfg(target_arch = "x86_64")]
            Self::Avx2(_) => avx2::first_sum(extra_words),
            _ => 0,
        }
    }

    /// Arranges a query's words in the order that [`Instructions::multiply`] expects, four rows at a time.
    #[cfg_attr(
        not(any(target_arch = "x86_64", target_arch = "aarch64")),
        expect(unused_variables, reason = "the portable kernel does nothing here")
    )]
    pub(crate) fn arrange(self, query: &mut [Words]) {
        match self {
            Self::Portable => (),
            #[cfg(target_arch = "x86_64")]
            Self::Avx2(avx2) => avx2.arrange(query),
            #[cfg(target_arch = "x86_64")]
            Self::Avx512(avx512) => avx512.arrange(query),
            #[cfg(target_arch = "aarch64")]
            Self::DotProduct(dot_product) => dot_product.arrange(query),
        }
    }

    /// Adds the product of an arranged query and rows of a tile to the sums. Meanwhile it prefetches the rows that are
    /// needed `next`, which should be at most half as many.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(unused_variables, reason = "only AVX2 tells the kinds of rows apart")
    )]
    pub(crate) fn multiply(self, kind: RowKind, query: &[Words], rows: &[Quad], next: &[Quad], sums: &mut Sums) {
        match self {
            Self::Portable => multiply(query, rows, sums),
            #[cfg(target_arch = "x86_64")]
            Self::Avx2(avx2) => avx2.multiply(kind, query, rows, next, sums),
            #[cfg(target_arch = "x86_64")]
            Self::Avx512(avx512) => avx512.multiply(query, rows, next, sums),
            #[cfg(target_arch = "aarch64")]
            Self::DotProduct(dot_product) => dot_product.multiply(query, rows, next, sums),
        }
    }

    /// Same as `multiply`, for a query that is alone in its pass and therefore limited by memory bandwidth.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(unused_variables, reason = "only AVX2 tells the kinds of rows apart")
    )]
    pub(crate) fn multiply_alone(self, kind: RowKind, query: &[Words], rows: &[Quad], sums: &mut Sums) {
        match self {
            Self::Portable => multiply(query, rows, sums),
            #[cfg(target_arch = "x86_64")]
            Self::Avx2(avx2) => avx2.multiply_alone(kind, query, rows, sums),
            #[cfg(target_arch = "x86_64")]
            Self::Avx512(avx512) => avx512.multiply_alone(query, rows, sums),
            #[cfg(target_arch = "aarch64")]
            Self::DotProduct(dot_product) => dot_product.multiply_alone(query, rows, sums),
        }
    }
}

/// The length of a cache line.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
const LINE_BYTES: usize = 64;

/// Returns the address of each cache line of these rows.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
fn lines(rows: &[Quad]) -> impl Iterator<Item = *const i8> {
    rows.as_flattened().as_flattened().as_chunks::<LINE_BYTES>().0.iter().map(|line| line.as_ptr().cast())
}

/// Adds the product of a query and rows of a tile to the sums.
fn multiply(query: &[Words], rows: &[Quad], sums: &mut Sums) {
    for (words, quad) in query.iter().zip(rows) {
        for (sum, bytes) in sums.iter_mut().zip(quad) {
            for (word, byte) in words.iter().zip(bytes) {
                *sum = sum.wrapping_add(word.wrapping_mul(i32::from(byte.cast_signed()).cast_unsigned()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    /// Pseudorandom words.
    fn words(seed: u64) -> impl FnMut() -> u32 {
        let mut state = seed;
        move || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 32) as u32
        }
    }

    /// What is multiplied: a query's words, rows, and the sums before.
    struct Input {
        query: Vec<Words>,
        rows: Vec<Quad>,
        before: Sums,
    }

    impl Input {
        /// Creates a case whose words and bytes are computed by these functions.
        fn of(quads: usize, mut word: impl FnMut() -> u32, mut byte: impl FnMut() -> u8) -> Self {
            Self {
                query: (0..quads).map(|_| std::array::from_fn(|_| word())).collect(),
                rows: (0..quads).map(|_| std::array::from_fn(|_| std::array::from_fn(|_| byte()))).collect(),
                before: std::array::from_fn(|_| word()),
            }
        }

        fn random(quads: usize, seed: u64) -> Self {
            let mut bytes = words(!seed);
            Self::of(quads, words(seed), move || bytes() as u8)
        }

        fn multiply(&self, instructions: Instructions, kind: RowKind) -> Sums {
            let (mut query, mut sums) = (self.query.clone(), self.before);
            if kind == RowKind::Extra {
                query = query.iter().map(|&[first, _, second, _]| [first, first << 8, second, second << 8]).collect();
                sums = sums.map(|sum| sum.wrapping_add(instructions.first_sum(&query)));
            }
            instructions.arrange(&mut query);
            let mut alone = sums;
            instructions.multiply(kind, &query, &self.rows, &self.rows[self.rows.len() / 2..], &mut sums);
            instructions.multiply_alone(kind, &query, &self.rows, &mut alone);
            assert!(alone == sums, "{instructions:?} alone");
            sums
        }
    }

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn portable_sums_are_those_of_the_definition(quads in 0_usize..5, seed in any::<u64>()) {
            let input = Input::random(quads, seed);
            let sums = input.multiply(Instructions::Portable, RowKind::Encoding);
            for (column, sum) in sums.iter().enumerate() {
                let words = input.query.as_flattened().iter();
                let bytes = input.rows.iter().flat_map(|quad| quad[column]);
                let products = words.zip(bytes).map(|(word, byte)| i128::from(*word) * i128::from(byte.cast_signed()));
                let exact = products.sum::<i128>() + i128::from(input.before[column]);
                prop_assert_eq!(i128::from(*sum), exact.rem_euclid(1 << 32));
            }
        }
    }

    /// Compares a kernel with the portable one, on random inputs and on those where a split word carries.
    fn compare(name: &str, instructions: Instructions) {
        let halves = [0, 1, 0x7fff, 0x8000, 0xffff, 0x7fff_ffff, 0x8000_0000, 0x8000_8000, 0xffff_8000, u32::MAX];
        let digits = [0x7f, 0x80, 0x7f7f_7f7f, 0x7f7f_7f80, 0x8080_8080];
        let mut inputs: Vec<Input> = [0, 1, 2, 3, 31, 32, 33, 63, 64, 65, 500, 3_000]
            .iter()
            .map(|quads| Input::random(*quads, *quads as u64))
            .collect();
        for word in halves.into_iter().chain(digits) {
            for byte in [0x80, 0x7f, 0xff, 0] {
                inputs.push(Input::of(70, || word, || byte));
            }
        }
        for (number, input) in inputs.iter().enumerate() {
            for kind in [RowKind::Encoding, RowKind::Extra] {
                let expected = input.multiply(Instructions::Portable, kind);
                assert!(input.multiply(instructions, kind) == expected, "{name}, {kind:?}, input {number}");
            }
        }
        eprintln!("{name}: {} inputs", inputs.len());
    }

    /// A kernel that this machine lacks is reported, not skipped silently.
    #[test]
    fn all_kernels_give_the_same_sums() {
        for (name, instructions) in Instructions::every_set() {
            compare(name, instructions);
        }
    }

    #[test]
    #[cfg(target_arch = "aarch64")]
    #[ignore = "fails on a processor without dot products: make ci-extras PARTS=arm"]
    fn the_kernel_for_arm_is_chosen_and_gives_the_portable_sums() {
        let chosen = Instructions::detect();
        assert!(
            matches!(chosen, Instructions::DotProduct(_)),
            "{chosen:?} was chosen, not the kernel with dot products"
        );
        compare("ARM's dot products", chosen);
    }
}
