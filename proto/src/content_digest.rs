//! The content digest of a publication. It depends only on the set of pairs, not on their order or chunking.
//!
//! ```text
//! pair digest    = BLAKE3-derive-key("silhouette.dev v1 pair", le64(len(key)) || key || value)
//! content digest = BLAKE3-derive-key("silhouette.dev v1 publication", pair digests, sorted as byte strings)
//! ```
//!
//! The keys of a publication are distinct, so the sorted list is a canonical form. Sorting the digests instead of
//! adding them keeps BLAKE3's full collision resistance: sums of digests are open to the generalised birthday attack.

use std::sync::LazyLock;

use blake3::{
    Hasher,
    hazmat::{ContextKey, HasherExt, hash_derive_key_context},
};

/// Digest of one pair.
pub type PairDigest = [u8; 32];
/// Digest of all pairs of a publication.
pub type ContentDigest = [u8; 32];

/// Computed once, because the key derived from a context is the same for every pair.
static PAIR_CONTEXT: LazyLock<ContextKey> = LazyLock::new(|| hash_derive_key_context("silhouette.dev v1 pair"));
const PUBLICATION_CONTEXT: &str = "silhouette.dev v1 publication";

/// Computes the digest of one pair.
#[must_use]
pub fn pair_digest(key: &[u8], value: &[u8]) -> PairDigest {
    let mut hasher = Hasher::new_from_context_key(&PAIR_CONTEXT);
    hasher.update(&(key.len() as u64).to_le_bytes());
    hasher.update(key);
    hasher.update(value);
    *hasher.finalize().as_bytes()
}

/// Computes the digest of a publication from the digests of its pairs, which it sorts in place.
#[must_use]
pub fn content_digest(pairs: &mut [PairDigest]) -> ContentDigest {
    sort_digests(pairs);
    *Hasher::new_derive_key(PUBLICATION_CONTEXT).update(pairs.as_flattened()).finalize().as_bytes()
}

/// Computes the content digest of a publication from its encoded chunks, which must be well formed.
#[must_use]
pub fn content_digest_of_chunks(chunks: impl IntoIterator<Item = impl AsRef<[u8]>>) -> ContentDigest {
    let mut digests = Vec::new();
    for chunk in chunks {
        let pairs = crate::chunk_pairs(chunk.as_ref()).map_while(Result::ok);
        digests.extend(pairs.map(|(key, value)| pair_digest(key, value)));
    }
    content_digest(&mut digests)
}

/// Computes the digest of a publication's encoded chunks, in order. It is much quicker than the content digest, but
/// depends on the order and the chunking of the pairs.
#[must_use]
pub fn chunks_digest(chunks: impl IntoIterator<Item = impl AsRef<[u8]>>) -> [u8; 32] {
    chunks_digest_of_hashes(chunks.into_iter().map(|chunk| blake3::hash(chunk.as_ref())))
}

/// Like [`chunks_digest`], from the BLAKE3 hash of each chunk.
#[must_use]
pub fn chunks_digest_of_hashes(hashes: impl IntoIterator<Item = blake3::Hash>) -> [u8; 32] {
    let mut hasher = Hasher::new_derive_key("silhouette.dev v1 chunks");
    for hash in hashes {
        hasher.update(hash.as_bytes());
    }
    *hasher.finalize().as_bytes()
}

/// Sorts digests as byte strings. Nearly all differ in their first eight bytes, which compare as one number.
pub fn sort_digests(digests: &mut [PairDigest]) {
    let number = |digest: &PairDigest| digest.first_chunk().map(|bytes| u64::from_be_bytes(*bytes));
    digests.sort_unstable_by(|one, other| number(one).cmp(&number(other)).then_with(|| one.cmp(other)));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Clients in other languages implement the rule as docs/reference/api.md gives it.
    #[test]
    fn digests_follow_the_documented_rule() {
        let input = [&3_u64.to_le_bytes()[..], b"key", b"value"].concat();
        assert_eq!(pair_digest(b"key", b"value"), blake3::derive_key("silhouette.dev v1 pair", &input));
        let mut digests: Vec<_> = (0..100_u8).map(|value| pair_digest(b"key", &[value])).collect();
        // Two digests that share a long prefix.
        digests.push([7; 32]);
        digests.push([&[7; 31][..], &[6]].concat().try_into().expect("32 bytes"));
        let mut sorted = digests.clone();
        sorted.sort_unstable();
        assert_eq!(content_digest(&mut digests), blake3::derive_key("silhouette.dev v1 publication", &sorted.concat()));
        let chunks = [&b"first"[..], b"second"];
        let input = chunks.map(|chunk| *blake3::hash(chunk).as_bytes()).concat();
        assert_eq!(chunks_digest(chunks), blake3::derive_key("silhouette.dev v1 chunks", &input));
    }

    #[test]
    fn the_order_of_pairs_does_not_matter() {
        let (a, b) = (pair_digest(b"a", b"1"), pair_digest(b"b", b"2"));
        assert_eq!(content_digest(&mut [a, b]), content_digest(&mut [b, a]));
    }

    #[test]
    fn the_border_between_key_and_value_matters() {
        assert_ne!(pair_digest(b"ab", b"c"), pair_digest(b"a", b"bc"));
    }
}
