//! ARM's dot products. `sdot` multiplies four signed bytes with four others and adds up the products, so words are split
//! into four signed digits.
//!
//! The intrinsics for `sdot` and for prefetching are not stable in Rust, so each is one line of assembly.

use std::arch::aarch64::{int8x16_t, int32x4_t, vaddq_s32, vdupq_n_s32, vld1q_s8, vld1q_s32, vshlq_n_s32, vst1q_s32};
use std::{arch::asm, array};

use super::{LINE_BYTES, QUAD_ROWS, Quad, Sums, Words, lines};
use crate::instructions::DotProduct;

/// Columns of a vector.
const LANES: usize = 4;

/// Vectors of columns whose sums are held in registers at a time: a quarter of a tile, or one cache line of each quad.
/// With a sum for each digit, they take 16 of the 32 registers.
const VECTORS: usize = 4;

/// Quads processed for one quarter of a tile before the next quarter: 8 KiB, so that these and the next ones fit into
/// the smallest first-level cache.
const QUADS_AT_ONCE: usize = 32;

/// 128 in each byte of a word.
const DIGIT_OFFSETS: u32 = 0x8080_8080;

impl DotProduct {
    /// Rewrites four words as digits from -128 to 127: their lowest digits first, then their second digits, and so on.
    pub(super) fn arrange(self, query: &mut [Words]) {
        for words in query {
            // The sum has the carries. Flipping a byte's highest bit then subtracts the 128 again, without a borrow.
            let digits = words.map(|word| (word.wrapping_add(DIGIT_OFFSETS) ^ DIGIT_OFFSETS).to_le_bytes());
            *words = array::from_fn(|place| u32::from_ne_bytes(digits.map(|digits| digits[place])));
        }
    }

    /// Prefetches one line of `next` for each line of `rows`.
    pub(super) fn multiply(self, query: &[Words], rows: &[Quad], next: &[Quad], sums: &mut Sums) {
        let mut lines = lines(next);
        let prefetch_next = || {
            if let Some(line) = lines.next() {
                prefetch(line);
            }
        };
        // SAFETY: the machine has dot products, or there would be no value of this type.
        unsafe { multiply_blocks(query, rows, sums, prefetch_next) }
    }

    /// Same as `multiply`, for rows that come from memory. A block is not read from front to back, which the processor's
    /// own prefetching may not follow. So each block prefetches the next one, at an even pace.
    pub(super) fn multiply_alone(self, query: &[Words], rows: &[Quad], sums: &mut Sums) {
        let mut ahead = rows.as_ptr().wrapping_add(QUADS_AT_ONCE).cast::<i8>();
        let prefetch_next = || {
            prefetch(ahead);
            ahead = ahead.wrapping_add(LINE_BYTES);
        };
        // SAFETY: as above.
        unsafe { multiply_blocks(query, rows, sums, prefetch_next) }
    }
}

/// Calls `prefetch_next` once for each quarter of a quad.
#[target_feature(enable = "dotprod")]
fn multiply_blocks(query: &[Words], rows: &[Quad], sums: &mut Sums, mut prefetch_next: impl FnMut()) {
    for (query, rows) in query.chunks(QUADS_AT_ONCE).zip(rows.chunks(QUADS_AT_ONCE)) {
        for (quarter, sums) in sums.as_chunks_mut().0.iter_mut().enumerate() {
            multiply_quarter(query, rows, quarter, sums, &mut prefetch_next);
        }
    }
}

#[target_feature(enable = "dotprod")]
#[inline]
fn multiply_quarter(
    query: &[Words],
    rows: &[Quad],
    quarter: usize,
    sums: &mut [u32; VECTORS * LANES],
    mut prefetch_next: impl FnMut(),
) {
    let mut products = [[vdupq_n_s32(0); size_of::<u32>()]; VECTORS];
    for (words, quad) in query.iter().zip(rows) {
        prefetch_next();
        // SAFETY: four words have 16 bytes.
        let digits = unsafe { vld1q_s8(words.as_ptr().cast()) };
        let columns: &[[[u8; QUAD_ROWS]; VECTORS * LANES]] = quad.as_chunks().0;
        for (columns, [first, second, third, fourth]) in columns[quarter].as_chunks().0.iter().zip(&mut products) {
            let bytes = load(columns);
            *first = add_products::<0>(*first, bytes, digits);
            *second = add_products::<1>(*second, bytes, digits);
            *third = add_products::<2>(*third, bytes, digits);
            *fourth = add_products::<3>(*fourth, bytes, digits);
        }
    }
    for (sums, [first, second, third, fourth]) in sums.as_chunks_mut().0.iter_mut().zip(products) {
        let lower = vaddq_s32(first, vshlq_n_s32::<8>(second));
        let upper = vaddq_s32(vshlq_n_s32::<16>(third), vshlq_n_s32::<24>(fourth));
        add(sums, vaddq_s32(lower, upper));
    }
}

/// Adds to each of four sums the products of its column's four bytes with the four words' digits at this place.
#[target_feature(enable = "dotprod")]
#[inline]
fn add_products<const PLACE: usize>(mut sums: int32x4_t, bytes: int8x16_t, digits: int8x16_t) -> int32x4_t {
    // SAFETY: the instruction touches only these registers.
    unsafe {
        asm!(
            "sdot {sums:v}.4s, {bytes:v}.16b, {digits:v}.4b[{place}]",
            sums = inout(vreg) sums,
            bytes = in(vreg) bytes,
            digits = in(vreg) digits,
            place = const PLACE,
            options(pure, nomem, nostack, preserves_flags),
        );
    }
    sums
}

fn prefetch(line: *const i8) {
    // SAFETY: a hint; it reads nothing, whatever the address.
    unsafe { asm!("prfm pldl1keep, [{}]", in(reg) line, options(readonly, nostack, preserves_flags)) }
}

fn load(columns: &[[u8; QUAD_ROWS]; LANES]) -> int8x16_t {
    // SAFETY: four columns of four bytes are 16 bytes.
    unsafe { vld1q_s8(columns.as_ptr().cast()) }
}

fn add(sums: &mut [u32; LANES], more: int32x4_t) {
    let place: *mut i32 = sums.as_mut_ptr().cast();
    // SAFETY: four words have 16 bytes.
    unsafe { vst1q_s32(place, vaddq_s32(vld1q_s32(place), more)) };
}
