//! The encoding of a plain round: a salt, and an encoded `PublishChunk` with all pairs, sorted by key.
//!
//! The digest of an encoding is public, and names its file. With the salt, the digest differs between rounds of the same
//! pairs, and confirms no guess of the pairs.

use std::{fmt, ops::Range};

use thiserror::Error;

use crate::{ChunkWriter, PairSlices, chunk_pairs};

/// Length of the salt in bytes.
pub const PLAIN_SALT_BYTES: usize = 16;

/// Bytes that are not the encoding of a plain round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("it is not a list of pairs with ascending keys")]
pub struct MalformedPlainEncoding;

/// Encodes pairs, which may be in any order.
///
/// # Errors
/// If two pairs have the same key.
pub fn encode_plain(
    salt: &[u8; PLAIN_SALT_BYTES],
    mut pairs: Vec<PairSlices<'_>>,
) -> Result<Vec<u8>, MalformedPlainEncoding> {
    /// The tags and lengths of a pair take at most this many bytes.
    const FRAME_BYTES: usize = 12;
    pairs.sort_unstable_by_key(|(key, _)| *key);
    if !pairs.is_sorted_by(|(one, _), (next, _)| one < next) {
        return Err(MalformedPlainEncoding);
    }
    let room: usize = pairs.iter().map(|(key, value)| FRAME_BYTES + key.len() + value.len()).sum();
    let mut bytes = Vec::with_capacity(salt.len() + room);
    bytes.extend_from_slice(salt);
    let mut writer = ChunkWriter::after(bytes);
    for (key, value) in pairs {
        writer.push(key, value);
    }
    Ok(writer.finish())
}

/// The pairs of a plain round, in which keys can be looked up.
pub struct PlainPairs {
    bytes: Vec<u8>,
    /// Where each key and its value are in `bytes`.
    places: Vec<[Range<usize>; 2]>,
}

impl PlainPairs {
    /// Reads an encoding.
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Self, MalformedPlainEncoding> {
        let chunk = bytes.get(PLAIN_SALT_BYTES..).ok_or(MalformedPlainEncoding)?;
        let pairs: Vec<_> = chunk_pairs(chunk).collect::<Result<_, _>>().map_err(|_| MalformedPlainEncoding)?;
        if !pairs.is_sorted_by(|(one, _), (next, _)| one < next) {
            return Err(MalformedPlainEncoding);
        }
        let place = |part: &[u8]| {
            let start = part.as_ptr().addr() - bytes.as_ptr().addr();
            start..start + part.len()
        };
        let places = pairs.into_iter().map(|(key, value)| [place(key), place(value)]).collect();
        Ok(Self { bytes, places })
    }

    /// The value of a key. The time that this takes depends on the key.
    pub fn vartime_get(&self, key: &[u8]) -> Option<&[u8]> {
        let index = self.places.binary_search_by(|[other, _]| self.bytes[other.clone()].cmp(key)).ok()?;
        Some(&self.bytes[self.places[index][1].clone()])
    }

    /// Each key with its value, in ascending order of the keys.
    pub fn iter(&self) -> impl Iterator<Item = PairSlices<'_>> + Clone {
        self.places.iter().map(|[key, value]| (&self.bytes[key.clone()], &self.bytes[value.clone()]))
    }
}

impl fmt::Debug for PlainPairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlainPairs").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection, prelude::*};
    use silhouette_fuzz::{config, disturbed};

    use super::*;

    const SALT: [u8; PLAIN_SALT_BYTES] = [7; PLAIN_SALT_BYTES];

    fn example() -> Vec<u8> {
        encode_plain(&SALT, vec![(b"b", b""), (b"a", b"12")]).expect("the keys differ")
    }

    #[test]
    fn the_format_is_the_salt_and_a_sorted_chunk() {
        assert_eq!(example(), [&SALT[..], b"\x12\x07\x0a\x01a\x12\x0212", b"\x12\x03\x0a\x01b"].concat());
    }

    #[test]
    fn repeated_and_unsorted_keys_are_refused() {
        assert!(encode_plain(&SALT, vec![(b"a", b"1"), (b"a", b"2")]).is_err());
        let twice = [&example()[..], &example()[PLAIN_SALT_BYTES..]].concat();
        assert!(PlainPairs::from_bytes(twice).is_err());
    }

    proptest! {
        #![proptest_config(config(500))]

        #[test]
        fn every_pair_is_found_and_no_other(
            pairs in collection::hash_map(collection::vec(0..3_u8, 1..5), collection::vec(any::<u8>(), 0..200), 0..40),
            other in collection::vec(0..3_u8, 0..5),
        ) {
            let slices = pairs.iter().map(|(key, value)| (&key[..], &value[..])).collect();
            let read = PlainPairs::from_bytes(encode_plain(&SALT, slices)?)?;
            for key in pairs.keys().chain([&other]) {
                prop_assert_eq!(read.vartime_get(key), pairs.get(key).map(Vec::as_slice));
            }
            let mut sorted: Vec<_> = pairs.iter().map(|(key, value)| (&key[..], &value[..])).collect();
            sorted.sort_unstable();
            prop_assert_eq!(read.iter().collect::<Vec<_>>(), sorted);
        }

        #[test]
        fn a_corrupted_encoding_is_refused_or_gives_a_part_of_itself(bytes in disturbed(Just(example()))) {
            if let Ok(read) = PlainPairs::from_bytes(bytes.clone()) {
                prop_assert!(read.vartime_get(b"a").is_none_or(|value| value.len() < bytes.len()));
            }
        }
    }
}
