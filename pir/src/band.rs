//! Places a band's coefficients without branches or addresses that depend on the key, and packs words into bytes.

use silhouette_okvs::Probe;
use subtle::{Choice, ConditionallySelectable};
use zeroize::Zeroizing;

use crate::lwe::MODULUS_BITS;

/// One bit per row of the shard: whether the row is selected.
pub(crate) struct Selection(Zeroizing<Vec<u64>>);

impl Selection {
    /// Selects the rows of a probe, in a shard of `rows` rows.
    ///
    /// The coefficients are placed at row 0 and then moved up by the band's start, one binary digit at a time. A digit
    /// of 0 moves them by nothing, but takes the same time.
    pub(crate) fn place(probe: &Probe, rows: usize) -> Self {
        let mut words = Zeroizing::new(vec![0_u64; rows.div_ceil(u64::BITS as usize)]);
        for (word, coefficients) in words.iter_mut().zip(probe.coefficients()) {
            *word = *coefficients;
        }
        let start = probe.start();
        for digit in 0..usize::BITS - rows.leading_zeros() {
            // The `Choice` hides from the compiler that there are only two values. Without it, the compiler generated
            // two loops and branched to one of them.
            let moves = u64::conditional_select(&0, &u64::MAX, Choice::from((start >> digit & 1) as u8));
            move_up(&mut words, 1 << digit, moves);
        }
        Self(words)
    }

    /// Adds `amount` to the words of the selected rows.
    pub(crate) fn add_to(&self, words: &mut [u32], amount: u32) {
        for (words, selected) in words.chunks_mut(u64::BITS as usize).zip(&*self.0) {
            for (bit, word) in words.iter_mut().enumerate() {
                *word = word.wrapping_add(amount.wrapping_mul((selected >> bit) as u32 & 1));
            }
        }
    }

    /// Returns 1 for each selected row, and 0 for the others.
    #[cfg(test)]
    pub(crate) fn bits(&self) -> impl Iterator<Item = u32> {
        self.0.iter().flat_map(|word| (0..u64::BITS).map(move |bit| (word >> bit) as u32 & 1))
    }
}

/// Moves all bits up by `distance` places if `moves` is all ones, and by none if it is zero.
fn move_up(words: &mut [u64], distance: usize, moves: u64) {
    let (whole, part) = (distance / u64::BITS as usize, distance as u32 % u64::BITS);
    // From the top down, so that words are read before they are moved.
    for index in (0..words.len()).rev() {
        let source = |back: usize| index.checked_sub(back).map_or(0, |from| words[from]);
        // Shifts by 64 - part in two steps: if part is 0, nothing comes from the word below.
        let moved = source(whole) << part | source(whole + 1) >> 1 >> (u64::BITS - 1 - part);
        words[index] = moved & moves | words[index] & !moves;
    }
}

// Packs words of fewer than 32 bits end to end: word `i` takes the bits from `i * bits` on, least significant first.
//
// A packed word consists of the most significant bits of a word modulo `2^32`, rounded to nearest; [`round`] and
// [`widen`] convert between the two. Both are linear except for rounding, including wrap-around. Neither time nor
// addresses depend on the values.

/// Why bytes are not packed words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PackError {
    /// The length does not match the number of words.
    Length,
    /// Unused bits after the last word are not zero.
    StrayBits,
}

/// Returns the number of bytes for `words` words of `bits` bits.
pub(crate) const fn packed_bytes(words: u64, bits: u32) -> u64 {
    (words * bits as u64).div_ceil(8)
}

/// Returns the `bits` most significant bits of `word`, rounded to nearest. If rounding up exceeds the modulus, it
/// wraps.
pub(crate) const fn round(word: u32, bits: u32) -> u32 {
    let cut = MODULUS_BITS - bits;
    if cut == 0 { word } else { word.wrapping_add(1 << (cut - 1)) >> cut }
}

/// Returns the word that has these most significant bits, followed by zeros.
pub(crate) const fn widen(rounded: u32, bits: u32) -> u32 {
    rounded << (MODULUS_BITS - bits)
}

/// Rounds words to `bits` bits and packs them end to end.
pub(crate) fn pack(words: &[u32], bits: u32) -> Vec<u8> {
    const FLUSHED_BYTES: usize = size_of::<u32>();
    let length = packed_bytes(words.len() as u64, bits) as usize;
    let mut bytes = vec![0; length.next_multiple_of(FLUSHED_BYTES)];
    let mut places = bytes.as_chunks_mut::<FLUSHED_BYTES>().0.iter_mut();
    let mut pending = 0_u64;
    let mut pending_bits = 0;
    for word in words {
        pending |= u64::from(round(*word, bits)) << pending_bits;
        pending_bits += bits;
        if pending_bits >= u32::BITS
            && let Some(place) = places.next()
        {
            *place = (pending as u32).to_le_bytes();
            pending >>= u32::BITS;
            pending_bits -= u32::BITS;
        }
    }
    if let Some(place) = places.next() {
        *place = (pending as u32).to_le_bytes();
    }
    bytes.truncate(length);
    bytes
}

/// Unpacks words of `bits` bits until `words` is full, and widens them.
pub(crate) fn unpack(bytes: &[u8], bits: u32, words: &mut [u32]) -> Result<(), PackError> {
    if bytes.len() as u64 != packed_bytes(words.len() as u64, bits) {
        return Err(PackError::Length);
    }
    let used = (words.len() as u64 * u64::from(bits) % 8) as u32;
    if used > 0 && bytes.last().is_some_and(|last| last >> used != 0) {
        return Err(PackError::StrayBits);
    }
    // Eight words take as many bytes as one has bits. For the lengths that queries' words are
    // planned with, places and shifts are constants.
    let mut groups = words.chunks_mut(GROUP);
    let mut from = 0;
    while let Some(piece) = bytes.get(from..).and_then(<[u8]>::first_chunk)
        && let Some(group) = groups.next()
    {
        match bits {
            22 => unpack_group(piece, 22, group),
            23 => unpack_group(piece, 23, group),
            24 => unpack_group(piece, 24, group),
            25 => unpack_group(piece, 25, group),
            26 => unpack_group(piece, 26, group),
            _ => unpack_group(piece, bits, group),
        }
        from += bits as usize;
    }
    // The rest is read from a copy with padding behind it.
    for group in groups {
        let mut piece = [0; PIECE_BYTES];
        let rest = bytes.get(from..).unwrap_or_default();
        for (byte, read) in piece.iter_mut().zip(rest) {
            *byte = *read;
        }
        unpack_group(&piece, bits, group);
        from += bits as usize;
    }
    Ok(())
}

/// Number of words after which a word again begins at a byte boundary.
const GROUP: usize = 8;

/// Length in bytes of a group of the longest words, plus padding so that eight bytes can be read at any word's start.
const PIECE_BYTES: usize = MODULUS_BITS as usize + size_of::<u64>();

#[inline(always)]
fn unpack_group(piece: &[u8; PIECE_BYTES], bits: u32, group: &mut [u32]) {
    for (number, word) in group.iter_mut().enumerate() {
        let bit = number * bits as usize;
        // A word ends at most four bytes after the byte in which it begins.
        let read = piece[bit / 8..].first_chunk().map_or(0, |read| u64::from_le_bytes(*read));
        // The most significant bits are those of the word; the bits that follow it are shifted out.
        *word = widen((read >> (bit % 8)) as u32, bits);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;
    use silhouette_okvs::{HashSeed, Parameters, Shape, ValueLayout};

    use super::*;

    #[test]
    fn bits_move_by_any_distance() {
        for distance in [1, 2, 32, 63, 64, 65, 128, 130] {
            let mut words = vec![0x8000_0000_0000_0001, 1, 0, 0, 0];
            move_up(&mut words, distance, 0);
            assert_eq!(words, [0x8000_0000_0000_0001, 1, 0, 0, 0]);
            move_up(&mut words, distance, u64::MAX);
            let set: Vec<usize> = (0..320).filter(|bit| words[bit / 64] >> (bit % 64) & 1 == 1).collect();
            assert_eq!(set, [distance, 63 + distance, 64 + distance]);
        }
    }

    #[test]
    fn the_selected_rows_are_the_bands() {
        for capacity in [1_024, 1_500, 3_000, 70_000] {
            let shape = Shape::plan(capacity, 1, ValueLayout::Fixed { bytes: 8 }).expect("plans");
            let parameters = Parameters::new(shape, HashSeed::from_bytes([3; 32]), 0).expect("an attempt");
            let rows = shape.rows_per_shard() as usize;
            for key in 0..200_u32 {
                let probe = parameters.probe(&key.to_le_bytes());
                let selection = Selection::place(&probe, rows);
                let selected: Vec<u32> = selection.bits().take(rows).collect();
                let mut expected = vec![0; rows];
                for column in 0..shape.band_width() as usize {
                    expected[probe.start() as usize + column] =
                        (probe.coefficients()[column / 64] >> (column % 64)) as u32 & 1;
                }
                assert!(selected == expected, "key {key} of {capacity} pairs");
            }
        }
    }

    fn unpack(bytes: &[u8], words: usize, bits: u32) -> Result<Vec<u32>, PackError> {
        let mut unpacked = vec![0; words];
        super::unpack(bytes, bits, &mut unpacked).map(|()| unpacked)
    }

    #[test]
    fn words_lie_end_to_end_with_their_least_significant_bits_first() {
        let words = [1, 2, 0x3ff_ffff].map(|rounded| widen(rounded, 26));
        assert_eq!(pack(&words, 26), [0x01, 0, 0, 0x08, 0, 0, 0xf0, 0xff, 0xff, 0x3f]);
    }

    #[test]
    fn words_are_rounded_to_nearest_and_wrap() {
        assert_eq!(round(0x0000_7fff, 16), 0);
        assert_eq!(round(0x0000_8000, 16), 1);
        assert_eq!(round(0xffff_8000, 16) & 0xffff, 0);
        assert_eq!(round(u32::MAX, 32), u32::MAX);
    }

    #[test]
    fn wrong_lengths_and_stray_bits_are_refused() {
        let packed = pack(&[u32::MAX << 6; 3], 26);
        assert_eq!(packed.len(), 10);
        assert_eq!(unpack(&packed[..9], 3, 26), Err(PackError::Length));
        assert_eq!(unpack(&[&packed[..], &[0]].concat(), 3, 26), Err(PackError::Length));
        for stray in [0x40, 0x80] {
            let mut packed = packed.clone();
            packed[9] |= stray;
            assert_eq!(unpack(&packed, 3, 26), Err(PackError::StrayBits));
        }
    }

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn unpacking_returns_the_rounded_words(words in prop::collection::vec(any::<u32>(), 0..70), bits in 8_u32..=32) {
            let packed = pack(&words, bits);
            prop_assert_eq!(packed.len() as u64, packed_bytes(words.len() as u64, bits));
            let unpacked = unpack(&packed, words.len(), bits);
            let expected: Vec<u32> = words.iter().map(|word| widen(round(*word, bits), bits)).collect();
            prop_assert_eq!(unpacked.as_ref(), Ok(&expected));
            let half = (1_u64 << (32 - bits)) / 2;
            for (word, rounded) in words.iter().zip(&expected) {
                let error = i64::from(word.wrapping_sub(*rounded) as i32);
                prop_assert!(error.unsigned_abs() <= half, "{} became {}", word, rounded);
            }
            prop_assert_eq!(pack(&expected, bits), packed);
        }

        #[test]
        fn any_bytes_without_stray_bits_are_words(bytes in prop::collection::vec(any::<u8>(), 21)) {
            // 8 words of 21 bits.
            let words = unpack(&bytes, 8, 21);
            prop_assert_eq!(words.map(|words| pack(&words, 21)), Ok(bytes));
        }
    }
}
