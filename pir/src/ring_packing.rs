//! Ring packing: turns the full hint of 512 columns into one polynomial, and extra rows of the matrix.
//!
//! This is the partial ring packing of `InsPIRe` (Akhavan Mahdavi, Patel, Seo, Yeo, ePrint 2025/1352), in our ring.
//! What a node has to do for each query is
//! linear in the query, so it takes the form of more rows, and answers need no code of their own.
//!
//! # The mathematics
//! Let `f* = f(1/x)` and `t(f) = f(x^5)`. The mask of column `c` is `<h_c, s>`, the constant coefficient of `h_c* s`. The
//! sum of all 512 powers of `t` multiplies the coefficients of 1 and `x^512` by 512, and cancels all others. So with
//! `H_c = h_c* / 512`, rounded, the masks of a group are the first 512 coefficients of
//!
//! ```text
//! sum_c x^c sum_k t^k(H_c s) = u_0 s + t(u_1 s + t(u_2 s + ..)),    u_k = sum_c x^(c 5^-k) H_c
//! ```
//!
//! A query ends with a switching key: six blocks `y_j = a_j s + e_j + g_j t(s)`, where `a_j` are the next polynomials of
//! the public matrix and `g_j = 2^(2 + 5 j)`. If `t(v) = sum_j d_j g_j` with small digits `d_j`, then
//!
//! ```text
//! u_k s + t(v s) = (u_k - sum_j d_j a_j) s + sum_j d_j (y_j - e_j)
//! ```
//!
//! The factor of `s` is the next `v`. Beginning with `v = u_511`, 511 such steps remove every `t` from `s`. Neither `v`
//! nor the digits `d_kj` of step `k` depend on the query. The mask of column `c` is then, except for noise,
//!
//! ```text
//! (v s)_c + sum_j <w_cj*, y_j>,    w_cj = sum_k x^(-c 5^-k) d_kj
//! ```
//!
//! The last `v` is the group's hint. The node appends `-w_cj*` to column `c`, which takes the second term out of the
//! answer, and the client subtracts the first. [`noise`](crate::noise) derives the bound.
//!
//! # The computation
//! The code works with the adjoints of all these polynomials, since it reads `h_c` and writes `w_cj*`. The sums over `c`
//! and over `k` are [transforms](crate::monomial) without multiplications. A coefficient of `w_cj` is at most `511 x 16`
//! in magnitude, and takes two rows of signed bytes, which meet the words `y` and `256 y`. A thread packs one group at a
//! time, so the full hint never exists as a whole.

use std::num::NonZeroUsize;

use silhouette_okvs::{HashSeed, in_parallel};

use crate::{
    arithmetic::{Arithmetic, LANES, Lanes, Point, Task, product},
    band::round,
    fourier::{POINTS, SECTION, Spectra, halves, whole},
    hint_columns::{Factors, HintColumns, begin},
    hint_size::{AUTOMORPHISM, DIVIDED_BITS, GADGET_DIGITS, GROUP_COLUMNS, gadget_shift},
    instructions::Instructions,
    kernel::{QUAD_ROWS, Quad, TILE_COLUMNS},
    lwe::DIMENSION,
    matrix::PublicMatrix,
    monomial::{ADJOINT, ORDER, Polynomial, evaluate, interpolate, place_of, substitute},
    plan::Plan,
};

/// Number of quads that a polynomial `w_cj` takes in its column.
const QUADS_OF_A_DIGIT: usize = 2 * DIMENSION / QUAD_ROWS;

/// What packing yields besides the extra rows.
pub(crate) struct Packing {
    /// The polynomial of each group, before rounding.
    pub(crate) hint: Vec<u32>,
    /// For each column, the sum of the squares of the coefficients of its `w_cj`.
    pub(crate) squares: Vec<u64>,
}

impl Packing {
    /// Fills in the extra rows of a matrix that has the encoding's rows, on up to `threads` threads.
    pub(crate) fn compute(
        instructions: Instructions,
        plan: &Plan,
        seed: &HashSeed,
        matrix: &mut [Quad],
        threads: NonZeroUsize,
    ) -> Self {
        let packer = Packer::new(instructions, plan, seed);
        let mut packing = Self::zero(plan);
        let mut groups = packing.groups(plan, matrix);
        let run = groups.len().div_ceil(threads.get());
        in_parallel(groups.chunks_mut(run), |groups| packer.pack(groups));
        packing
    }

    fn zero(plan: &Plan) -> Self {
        Self { hint: vec![0; plan.hint_words() as usize], squares: vec![0; plan.columns()] }
    }

    /// Divides the matrix and the results into groups.
    fn groups<'a>(&'a mut self, plan: &Plan, matrix: &'a mut [Quad]) -> Vec<Group<'a>> {
        let tiles = matrix.chunks_mut(GROUP_COLUMNS / TILE_COLUMNS * plan.quads());
        let groups = tiles.zip(self.hint.as_chunks_mut().0).zip(self.squares.chunks_mut(GROUP_COLUMNS));
        groups.map(|((tiles, hint), squares)| Group { tiles, hint, squares }).collect()
    }

    /// Returns the most memory in bytes that [`Packing::compute`] allocates.
    pub(crate) fn working_bytes(plan: &Plan, threads: NonZeroUsize) -> u64 {
        /// Covers the spectra and the lesser buffers of one thread, and those that all threads share.
        const SMALL_BUFFERS_BYTES: usize = 1 << 20;
        let column = size_of::<Polynomial<u32>>() + GADGET_DIGITS * size_of::<Polynomial<i16>>();
        let workspace = (GROUP_COLUMNS * column + SMALL_BUFFERS_BYTES) as u64;
        // While the factors are made, the public matrix also exists as spectra of the same size.
        let factors = 2 * plan.rows().div_ceil(DIMENSION) * size_of::<Factors>();
        let groups = plan.columns().div_ceil(GROUP_COLUMNS) as u64;
        let results = groups * (size_of::<Polynomial<u32>>() + GROUP_COLUMNS * size_of::<u64>()) as u64;
        groups.min(threads.get() as u64) * workspace + factors as u64 + results
    }
}

/// Up to 512 columns of the matrix, and where their results go.
struct Group<'a> {
    tiles: &'a mut [Quad],
    hint: &'a mut Polynomial<u32>,
    /// One for each column, without padding.
    squares: &'a mut [u64],
}

/// What all groups of a matrix are packed with.
struct Packer<'a> {
    instructions: Instructions,
    plan: &'a Plan,
    full_hint: HintColumns,
    /// The values of the lower and of the upper halves of all `a_j*`, with `j` as the lane.
    masks: [Spectra; 2],
}

impl<'a> Packer<'a> {
    fn new(instructions: Instructions, plan: &'a Plan, seed: &HashSeed) -> Self {
        let polynomials = PublicMatrix::expand(seed, plan.masked_words()).polynomials();
        let mut masks = [Spectra::zero(), Spectra::zero()];
        let mut adjoint = [0; DIMENSION];
        for (lane, polynomial) in polynomials.skip(plan.rows().div_ceil(DIMENSION)).enumerate() {
            substitute(polynomial.into_iter().map(i32::cast_unsigned), ADJOINT, &mut adjoint);
            for (index, word) in adjoint.into_iter().enumerate() {
                for (masks, half) in masks.iter_mut().zip(halves(word)) {
                    masks.set(lane, index, half);
                }
            }
        }
        Spectra::transform_all(instructions, &mut masks);
        Self { instructions, plan, full_hint: HintColumns::new(instructions, seed, plan.rows()), masks }
    }

    /// Packs groups one after another, in the same memory.
    fn pack(&self, groups: &mut [Group<'_>]) {
        let Self { instructions, plan, full_hint, masks } = self;
        let digits = std::array::from_fn(|_| vec![[0; DIMENSION]; GROUP_COLUMNS]);
        let mut workspace = Workspace { sums: vec![[0; DIMENSION]; GROUP_COLUMNS], digits };
        for group in groups {
            let tiles: Vec<_> = group.tiles.chunks(plan.quads()).map(|tile| &tile[..plan.encoding_quads()]).collect();
            // The columns that the last group lacks count as zeros.
            workspace.sums.as_flattened_mut().fill(0);
            full_hint.compute(&tiles, 0, workspace.sums[..group.squares.len()].as_flattened_mut());
            instructions.run(PackGroup { plan, masks, workspace: &mut workspace, group });
        }
    }
}

/// The memory of one thread: 8 MiB.
struct Workspace {
    /// First `h_c` for each column, then `u_k` for each step.
    sums: Vec<Polynomial<u32>>,
    /// For each `j`: first `d_kj` for each step, then `w_cj` for each column.
    digits: [Vec<Polynomial<i16>>; GADGET_DIGITS],
}

/// Packs a group whose full hint is in the workspace.
struct PackGroup<'a, 'g> {
    plan: &'a Plan,
    masks: &'a [Spectra; 2],
    workspace: &'a mut Workspace,
    group: &'a mut Group<'g>,
}

impl Task for PackGroup<'_, '_> {
    #[inline(always)]
    fn run(self, arithmetic: impl Arithmetic) {
        let Self { plan, masks, workspace, group } = self;
        for word in workspace.sums.as_flattened_mut() {
            *word = round(*word, DIVIDED_BITS);
        }
        evaluate(&mut workspace.sums);
        substitute(switch_keys(arithmetic, masks, workspace).into_iter(), ADJOINT, group.hint);
        for (digit, factors) in workspace.digits.iter_mut().enumerate() {
            interpolate(factors);
            factors[group.squares.len()..].as_flattened_mut().fill(0);
            for (squares, factors) in group.squares.iter_mut().zip(&mut *factors) {
                *squares += sum_of_squares(factors);
                negate_and_split(factors);
            }
            let first = plan.encoding_quads() + digit * QUADS_OF_A_DIGIT;
            for (tile, factors) in group.tiles.chunks_mut(plan.quads()).zip(factors.chunks(TILE_COLUMNS)) {
                write_rows(factors, &mut tile[first..first + QUADS_OF_A_DIGIT]);
            }
        }
    }
}

/// Takes the 511 steps: reads all `u_k`, leaves all `d_kj` at the same places, and returns the last `v`.
#[inline(always)]
fn switch_keys(arithmetic: impl Arithmetic, masks: &[Spectra; 2], workspace: &mut Workspace) -> Polynomial<u32> {
    let Workspace { sums, digits } = workspace;
    let (mut values, mut products) = (Spectra::zero(), Spectra::zero());
    let mut bytes = vec![[[0; QUAD_ROWS]; LANES]; DIMENSION / QUAD_ROWS];
    let mut subtrahend = vec![[0; LANES]; DIMENSION];
    let (mut rest, mut lane_bytes) = ([0; DIMENSION], [0; DIMENSION]);
    // The adjoint of `u_k` is the value at `x^(-5^-k)`, and `5^-511` is 5.
    let mut exponent = ORDER - AUTOMORPHISM;
    let mut packed = sums[place_of(exponent)];
    for digits in digits.iter_mut() {
        digits[place_of(exponent)].fill(0);
    }
    for _ in 1..GROUP_COLUMNS {
        exponent = exponent * AUTOMORPHISM % ORDER;
        let place = place_of(exponent);
        substitute(packed.iter().copied(), AUTOMORPHISM, &mut rest);
        for (lane, digits) in digits.iter_mut().enumerate().rev() {
            for ((digit, byte), rest) in digits[place].iter_mut().zip(&mut lane_bytes).zip(&mut rest) {
                *digit = take_digit(rest, gadget_shift(lane));
                *byte = *digit as u8;
            }
            for (bytes, four) in bytes.iter_mut().zip(lane_bytes.as_chunks().0) {
                bytes[lane] = *four;
            }
        }
        begin(arithmetic, &bytes, 0, &mut values);
        for section in 0..POINTS / SECTION {
            let masks = [masks[0].section(section), masks[1].section(section)];
            multiply_digits(arithmetic, values.finish(arithmetic, section), masks, products.section_mut(section));
        }
        products.transform_back(arithmetic);
        products.to_words(arithmetic, &mut subtrahend);
        for ((packed, sum), terms) in packed.iter_mut().zip(&sums[place]).zip(&subtrahend) {
            let (lower, upper) = terms.split_at(LANES / 2);
            *packed = lower.iter().zip(upper).fold(*sum, |sum, (lower, upper)| sum.wrapping_sub(whole(*lower, *upper)));
        }
    }
    packed
}

/// Takes the nearest multiple of `2^shift` out of a word, read as `i32`, and returns its factor. From the top down, this
/// gives digits from -16 to 16.
///
/// Ties go to the even factor, so that digits and the last remainder have mean zero. In some columns the digits of all
/// 511 steps add up with the same sign: digits from -16 to 15 would more than double the variance there.
#[inline(always)]
fn take_digit(rest: &mut u32, shift: u32) -> i16 {
    let below = rest.cast_signed() >> shift;
    let fraction = (*rest & ((1 << shift) - 1)).cast_signed();
    let digit = below.wrapping_add(fraction.wrapping_add(below & 1).wrapping_add((1 << (shift - 1)) - 1) >> shift);
    *rest = rest.wrapping_sub(digit.cast_unsigned() << shift);
    digit as i16
}

/// Writes the values of the products `d_j a_j` for a section, added up in pairs so that one inverse transform serves
/// all: four lanes for the lower halves of the `a_j`, then four for the upper halves.
#[inline(always)]
fn multiply_digits(
    arithmetic: impl Arithmetic,
    digits: &[Point<Lanes>; SECTION],
    [lower, upper]: [&[Point<Lanes>; SECTION]; 2],
    products: &mut [Point<Lanes>; SECTION],
) {
    for (((digits, lower), upper), products) in digits.iter().zip(lower).zip(upper).zip(products) {
        let digits = digits.load(arithmetic);
        let lower = product(arithmetic, digits, lower.load(arithmetic));
        let upper = product(arithmetic, digits, upper.load(arithmetic));
        let folded = Point { re: arithmetic.fold(lower.re, upper.re), im: arithmetic.fold(lower.im, upper.im) };
        products.store(arithmetic, folded);
    }
}

#[inline(always)]
fn sum_of_squares(factors: &Polynomial<i16>) -> u64 {
    let square = |factor: &i16| u64::from(i32::from(*factor).wrapping_mul(i32::from(*factor)).cast_unsigned());
    factors.iter().map(square).fold(0, u64::wrapping_add)
}

/// Replaces each coefficient with its negative as two signed bytes: the upper byte makes up for the sign of the lower.
#[inline(always)]
fn negate_and_split(factors: &mut Polynomial<i16>) {
    for factor in factors {
        let negative = factor.wrapping_neg();
        *factor = negative.wrapping_add((negative & 0x80) << 1);
    }
}

/// Writes a polynomial for each column of a tile, the lower byte of each coefficient first.
#[inline(always)]
fn write_rows(factors: &[Polynomial<i16>], quads: &mut [Quad]) {
    // Eight columns at a time: more would compete for the same sets of the first-level cache.
    for (eight, factors) in factors.as_chunks::<LANES>().0.iter().enumerate() {
        for (pair, quad) in (0..QUADS_OF_A_DIGIT).zip(&mut *quads) {
            for (bytes, factors) in quad.as_chunks_mut::<LANES>().0[eight].iter_mut().zip(factors) {
                let [first, second] = factors.as_chunks().0[pair].map(|factor| u32::from(factor.cast_unsigned()));
                *bytes = (first | second << u16::BITS).to_le_bytes();
            }
        }
    }
}

#[cfg(test)]
mod tests;
