//! The kernel for AVX2: a line in two registers, and sums of two products of bytes at a time.
#![expect(unsafe_code, reason = "vector instructions need a processor that has them, and their loads take pointers")]

use std::arch::x86_64::{
    __m256i, _mm_loadu_si128, _mm_srli_si128, _mm_storeu_si128, _mm256_add_epi16, _mm256_and_si256, _mm256_blendv_epi8,
    _mm256_castsi256_si128, _mm256_cmpeq_epi8, _mm256_cvtepu8_epi32, _mm256_loadu_si256, _mm256_maddubs_epi16,
    _mm256_mullo_epi16, _mm256_or_si256, _mm256_packus_epi16, _mm256_packus_epi32, _mm256_permute4x64_epi64,
    _mm256_set1_epi8, _mm256_set1_epi16, _mm256_set1_epi32, _mm256_set1_epi64x, _mm256_setr_epi8, _mm256_shuffle_epi8,
    _mm256_slli_epi16, _mm256_slli_epi32, _mm256_srli_epi16, _mm256_srli_epi32, _mm256_storeu_si256, _mm256_sub_epi8,
    _mm256_sub_epi32,
};

use super::{Equations, Kernel, Lane, Pivot, Quad};
use crate::simd::Avx2;
use crate::simd::lines::{LINE_BYTES, Line};
use crate::solve::{Arena, FreeCells, Rows, Singular, System, solve_with};

/// The solver, compiled for these instructions.
pub(in crate::solve) fn solve(
    kernel: Avx2,
    system: &mut impl System,
    free_cells: &mut impl FreeCells,
    arena: &mut Arena,
    rows: &mut Rows<'_>,
) -> Result<(), Singular> {
    // SAFETY: the token proves that the processor has these instructions.
    unsafe { solve_here(kernel, system, free_cells, arena, rows) }
}

#[target_feature(enable = "avx2")]
fn solve_here(
    kernel: Avx2,
    system: &mut impl System,
    free_cells: &mut impl FreeCells,
    arena: &mut Arena,
    rows: &mut Rows<'_>,
) -> Result<(), Singular> {
    solve_with(kernel, system, free_cells, arena, rows)
}

#[expect(clippy::inline_always, reason = "whatever is not inlined is compiled without these instructions")]
impl Kernel for Avx2 {
    #[inline(always)]
    fn spread(self, bits: u64) -> Line {
        // SAFETY: the token proves that the processor has these instructions.
        unsafe { spread(bits) }
    }

    #[inline(always)]
    fn subtract_multiple(self, target: &mut [Line], source: &[Line], factor: u8) {
        // SAFETY: as above.
        unsafe { subtract_multiple(target, source, factor) }
    }

    #[inline(always)]
    fn clear<const BAND: usize>(self, slots: &mut [[Line; BAND]], rows: &mut [Line], pivot: &Pivot<'_, BAND>) {
        // SAFETY: as above.
        unsafe { clear(slots, rows, pivot) }
    }

    #[inline(always)]
    fn solve_four<const LANES: usize>(
        self,
        equations: Equations<'_>,
        later: &[[Line; LANES]],
        rows: &mut [[Lane; LANES]; 4],
    ) -> [Line; LANES] {
        // SAFETY: as above.
        unsafe { solve_four(equations, later, rows) }
    }
}

#[target_feature(enable = "avx2")]
#[inline]
fn spread(bits: u64) -> Line {
    // Repeat each byte eight times; each copy then keeps a different bit.
    let order = _mm256_setr_epi8(
        0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3,
    );
    let own_bit = _mm256_set1_epi64x(0x8040_2010_0804_0201_u64 as i64);
    let mut line = Line::ZERO;
    for (half, bits) in [bits as u32, (bits >> 32) as u32].into_iter().enumerate() {
        let bytes = _mm256_shuffle_epi8(_mm256_set1_epi32(bits as i32), order);
        let set = _mm256_cmpeq_epi8(_mm256_and_si256(bytes, own_bit), own_bit);
        store(&mut line, half, _mm256_and_si256(set, _mm256_set1_epi8(1)));
    }
    line
}

#[target_feature(enable = "avx2")]
#[inline]
fn subtract_multiple(target: &mut [Line], source: &[Line], factor: u8) {
    // No instruction multiplies bytes. In a 16-bit product the lower byte is always right, and the upper byte is right
    // if the byte below it was zero.
    let factor = _mm256_set1_epi16(i16::from(factor));
    let upper = _mm256_set1_epi16(0xff00_u16 as i16);
    for (target, source) in target.iter_mut().zip(source) {
        for half in 0..2 {
            let source = load(source, half);
            let lower_products = _mm256_mullo_epi16(source, factor);
            let upper_products = _mm256_mullo_epi16(_mm256_and_si256(source, upper), factor);
            let products = _mm256_blendv_epi8(lower_products, upper_products, upper);
            let difference = _mm256_sub_epi8(load(target, half), products);
            store(target, half, difference);
        }
    }
}

#[target_feature(enable = "avx2")]
#[inline]
fn clear<const BAND: usize>(slots: &mut [[Line; BAND]], mut rows: &mut [Line], pivot: &Pivot<'_, BAND>) {
    for slot in slots {
        let factor = slot[0].0[pivot.offset].wrapping_mul(pivot.inverse);
        subtract_multiple(slot, pivot.coefficients, factor);
        let (row, others) = rows.split_at_mut(pivot.row.len());
        subtract_multiple(row, pivot.row, factor);
        rows = others;
    }
}

#[target_feature(enable = "avx2")]
#[inline]
fn solve_four<const LANES: usize>(
    equations: Equations<'_>,
    later: &[[Line; LANES]],
    rows: &mut [[Lane; LANES]; 4],
) -> [Line; LANES] {
    let zero = _mm256_set1_epi32(0);
    let [first, second, third, fourth] = equations.coefficients;
    let mut groups = [Line::ZERO; LANES];
    for lane in 0..LANES {
        // Sums of both halves of the lane, for each equation.
        let mut known = [[zero; 2]; 4];
        let coefficients = later.iter().zip(first).zip(second).zip(third).zip(fourth);
        // From far to near: the nearest group was computed last, and is waited for last.
        for ((((later, first), second), third), fourth) in coefficients.rev() {
            let unknowns = [Factor::new(load(&later[lane], 0)), Factor::new(load(&later[lane], 1))];
            for (known, quad) in known.iter_mut().zip([first, second, third, fourth]) {
                let factors = Nibbles::new(*quad);
                known[0] = add_products(known[0], unknowns[0], factors);
                known[1] = add_products(known[1], unknowns[1], factors);
            }
        }
        let mut unknowns = [[zero; 4]; 2];
        for half in 0..2 {
            let mut numbers = [zero; 4];
            for equation in 0..4 {
                let row = load_half_lane(&rows[equation][lane], half);
                numbers[equation] = _mm256_sub_epi32(row, sum_pairs(known[equation][half]));
            }
            let right_hand_sides = Factor::new(interleave(numbers));
            for (unknown, factors) in unknowns[half].iter_mut().zip(equations.inverse) {
                *unknown = sum_pairs(add_products(zero, right_hand_sides, Nibbles::new(factors)));
            }
            store(&mut groups[lane], half, interleave(unknowns[half]));
        }
        let [first, second] = unknowns;
        for (row, (first, second)) in rows.iter_mut().zip(first.into_iter().zip(second)) {
            store_lane(&mut row[lane], first, second);
        }
    }
    groups
}

/// Bytes that are multiplied, and sixteen times themselves.
///
/// The instruction that adds two products of bytes takes one factor as signed and saturates at 16 bits. So the other
/// factor is split into nibbles, whose products are at most `2 * 255 * 15`.
#[derive(Clone, Copy)]
struct Factor {
    once: __m256i,
    sixteen_times: __m256i,
}

impl Factor {
    #[target_feature(enable = "avx2")]
    #[inline]
    fn new(once: __m256i) -> Self {
        let sixteen_times = _mm256_and_si256(_mm256_slli_epi16::<4>(once), _mm256_set1_epi8(0xf0_u8 as i8));
        Self { once, sixteen_times }
    }
}

/// The other factor: a quad, eight times.
#[derive(Clone, Copy)]
struct Nibbles {
    lower: __m256i,
    upper: __m256i,
}

impl Nibbles {
    #[target_feature(enable = "avx2")]
    #[inline]
    fn new(quad: Quad) -> Self {
        let quads = _mm256_set1_epi32(i32::from_le_bytes(quad));
        let nibble = _mm256_set1_epi8(0x0f);
        let upper = _mm256_and_si256(_mm256_srli_epi16::<4>(quads), nibble);
        Self { lower: _mm256_and_si256(quads, nibble), upper }
    }
}

/// Adds the products of each quad to a pair of 16-bit sums, of which the lower bytes count.
#[target_feature(enable = "avx2")]
#[inline]
fn add_products(sums: __m256i, factor: Factor, nibbles: Nibbles) -> __m256i {
    let lower = _mm256_maddubs_epi16(factor.once, nibbles.lower);
    let upper = _mm256_maddubs_epi16(factor.sixteen_times, nibbles.upper);
    _mm256_add_epi16(sums, _mm256_add_epi16(lower, upper))
}

/// Adds the two sums of each quad into its lowest byte.
#[target_feature(enable = "avx2")]
#[inline]
fn sum_pairs(sums: __m256i) -> __m256i {
    _mm256_add_epi16(sums, _mm256_srli_epi32::<16>(sums))
}

/// Quads of the lowest bytes of four times eight numbers.
#[target_feature(enable = "avx2")]
#[inline]
fn interleave(numbers: [__m256i; 4]) -> __m256i {
    let lowest = _mm256_set1_epi32(0xff);
    let mut quads = _mm256_slli_epi32::<24>(numbers[3]);
    quads = _mm256_or_si256(quads, _mm256_slli_epi32::<16>(_mm256_and_si256(numbers[2], lowest)));
    quads = _mm256_or_si256(quads, _mm256_slli_epi32::<8>(_mm256_and_si256(numbers[1], lowest)));
    _mm256_or_si256(quads, _mm256_and_si256(numbers[0], lowest))
}

#[target_feature(enable = "avx2")]
#[inline]
fn load(line: &Line, half: usize) -> __m256i {
    let bytes = &line.0.as_chunks::<{ LINE_BYTES / 2 }>().0[half];
    // SAFETY: reads the 32 bytes that are borrowed.
    unsafe { _mm256_loadu_si256(bytes.as_ptr().cast()) }
}

#[target_feature(enable = "avx2")]
#[inline]
fn store(line: &mut Line, half: usize, register: __m256i) {
    let bytes = &mut line.0.as_chunks_mut::<{ LINE_BYTES / 2 }>().0[half];
    // SAFETY: writes the 32 bytes that are borrowed.
    unsafe { _mm256_storeu_si256(bytes.as_mut_ptr().cast(), register) }
}

/// Eight bytes of a lane as numbers.
#[target_feature(enable = "avx2")]
#[inline]
fn load_half_lane(lane: &Lane, half: usize) -> __m256i {
    // SAFETY: reads the 16 bytes that are borrowed, at any alignment.
    let lane = unsafe { _mm_loadu_si128(lane.as_ptr().cast()) };
    _mm256_cvtepu8_epi32(if half == 0 { lane } else { _mm_srli_si128::<8>(lane) })
}

/// Writes the lowest bytes of sixteen numbers.
#[target_feature(enable = "avx2")]
#[inline]
fn store_lane(lane: &mut Lane, first: __m256i, second: __m256i) {
    let lowest = _mm256_set1_epi32(0xff);
    let (first, second) = (_mm256_and_si256(first, lowest), _mm256_and_si256(second, lowest));
    // Packing works within halves of registers, so what belongs together is brought together after each step.
    let words = _mm256_permute4x64_epi64::<0b11_01_10_00>(_mm256_packus_epi32(first, second));
    let bytes = _mm256_permute4x64_epi64::<0b11_01_10_00>(_mm256_packus_epi16(words, words));
    // SAFETY: writes the 16 bytes that are borrowed, at any alignment.
    unsafe { _mm_storeu_si128(lane.as_mut_ptr().cast(), _mm256_castsi256_si128(bytes)) }
}
