//! AVX-512 with VNNI. Words are split into their four bytes, because there is an instruction that multiplies four bytes
//! with four others and adds up the products.
//!
//! One cache line of the matrix takes four of these instructions and hardly anything else. A single query is therefore
//! limited by memory bandwidth, and several together by the processor's multipliers.

use std::arch::x86_64::{
    __m128i, __m512i, _MM_HINT_T0, _mm_loadu_si128, _mm_prefetch, _mm_setr_epi8, _mm_shuffle_epi8, _mm_storeu_si128,
    _mm512_add_epi32, _mm512_dpbusd_epi32, _mm512_loadu_si512, _mm512_set1_epi32, _mm512_setzero_si512,
    _mm512_slli_epi32, _mm512_storeu_si512,
};

use super::{Quad, Sums, TILE_COLUMNS, Words, lines};
use crate::instructions::Avx512;

/// Columns of a vector.
const LANES: usize = 16;

impl Avx512 {
    pub(super) fn arrange(self, query: &mut [Words]) {
        // SAFETY: the machine has AVX-512, or there would be no value of this type.
        unsafe { arrange(query) }
    }

    pub(super) fn multiply(self, query: &[Words], rows: &[Quad], next: &[Quad], sums: &mut Sums) {
        // SAFETY: the machine has AVX-512 with VNNI, or there would be no value of this type.
        unsafe { multiply(query, rows, next, sums) }
    }

    pub(super) fn multiply_alone(self, query: &[Words], rows: &[Quad], sums: &mut Sums) {
        // SAFETY: as above.
        unsafe { multiply_alone(query, rows, sums) }
    }
}

/// Reorders four words: their lowest bytes first, then their second bytes, and so on.
#[target_feature(enable = "avx512f,avx512bw")]
fn arrange(query: &mut [Words]) {
    let order = _mm_setr_epi8(0, 4, 8, 12, 1, 5, 9, 13, 2, 6, 10, 14, 3, 7, 11, 15);
    for words in query {
        let place: *mut __m128i = words.as_mut_ptr().cast();
        // SAFETY: four words have 16 bytes.
        unsafe { _mm_storeu_si128(place, _mm_shuffle_epi8(_mm_loadu_si128(place), order)) };
    }
}

/// For each vector of columns, its products with each of the words' four bytes.
type Products = [[__m512i; 4]; TILE_COLUMNS / LANES];

#[target_feature(enable = "avx512f,avx512bw,avx512vnni")]
fn multiply(query: &[Words], rows: &[Quad], next: &[Quad], sums: &mut Sums) {
    for line in lines(next) {
        _mm_prefetch::<_MM_HINT_T0>(line);
    }
    let mut products = [[_mm512_setzero_si512(); 4]; TILE_COLUMNS / LANES];
    for (words, quad) in query.iter().zip(rows) {
        take_in::<false>(&mut products, words, quad);
    }
    add_up(&products, sums);
}

/// Same as `multiply`, for rows that come from memory. The processor's own prefetching does not look far enough ahead
/// to hide the memory's latency, and looks further ahead in two places than in one.
#[target_feature(enable = "avx512f,avx512bw,avx512vnni")]
fn multiply_alone(query: &[Words], rows: &[Quad], sums: &mut Sums) {
    let mut products = [[_mm512_setzero_si512(); 4]; TILE_COLUMNS / LANES];
    let (front, back) = rows.split_at(rows.len() / 2);
    let (front_words, back_words) = query.split_at(front.len());
    for (((words, quad), more_words), more) in front_words.iter().zip(front).zip(back_words).zip(back) {
        take_in::<true>(&mut products, words, quad);
        take_in::<true>(&mut products, more_words, more);
    }
    for (words, quad) in back_words.iter().zip(back).skip(front.len()) {
        take_in::<false>(&mut products, words, quad);
    }
    add_up(&products, sums);
}

#[target_feature(enable = "avx512f,avx512bw,avx512vnni")]
#[inline]
fn take_in<const ASKS_AHEAD: bool>(products: &mut Products, words: &Words, quad: &Quad) {
    let [first, second, third, fourth] = *words;
    let words = [broadcast(first), broadcast(second), broadcast(third), broadcast(fourth)];
    for (columns, products) in quad.as_chunks().0.iter().zip(products) {
        if ASKS_AHEAD {
            ask_ahead(columns);
        }
        let bytes = load(columns);
        for (product, word) in products.iter_mut().zip(words) {
            *product = _mm512_dpbusd_epi32(*product, word, bytes);
        }
    }
}

#[target_feature(enable = "avx512f")]
#[inline]
fn add_up(products: &Products, sums: &mut Sums) {
    for (sums, &[first, second, third, fourth]) in sums.as_chunks_mut().0.iter_mut().zip(products) {
        let lower = _mm512_add_epi32(first, _mm512_slli_epi32::<8>(second));
        let upper = _mm512_add_epi32(_mm512_slli_epi32::<16>(third), _mm512_slli_epi32::<24>(fourth));
        add(sums, _mm512_add_epi32(lower, upper));
    }
}

/// Prefetches the data 2 KiB ahead.
fn ask_ahead(columns: &[[u8; 4]; LANES]) {
    let later = columns.as_ptr().cast::<i8>().wrapping_add(2 << 10);
    // SAFETY: a hint; it reads nothing, whatever the address.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(later) }
}

#[target_feature(enable = "avx512f")]
fn broadcast(word: u32) -> __m512i {
    _mm512_set1_epi32(word.cast_signed())
}

#[target_feature(enable = "avx512f")]
fn load(columns: &[[u8; 4]; LANES]) -> __m512i {
    // SAFETY: sixteen columns of four bytes are 64 bytes.
    unsafe { _mm512_loadu_si512(columns.as_ptr().cast()) }
}

#[target_feature(enable = "avx512f")]
fn add(sums: &mut [u32; LANES], more: __m512i) {
    let place: *mut __m512i = sums.as_mut_ptr().cast();
    // SAFETY: sixteen words have 64 bytes.
    unsafe { _mm512_storeu_si512(place, _mm512_add_epi32(_mm512_loadu_si512(place), more)) };
}
