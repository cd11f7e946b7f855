//! The bytes of a bucket: sorted slots, then masked values, then the Merkle path.
//!
//! A slot is a fingerprint. If the list has values, the masked start and length of the entry's value follow, in two bytes each.

use silhouette_lookup::Inconsistency;
use subtle::{Choice, ConditionallySelectable as _, ConstantTimeEq as _};

use crate::{
    hash::{Digest, KeyHash, PartSalt, bytes_at},
    merkle,
};

/// The length of a value's start and length in a slot.
const SPAN_BYTES: usize = 4;

const OBJECT: &str = "the answer";

/// The dimensions of a part's buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) buckets: u32,
    pub(crate) slots: u32,
    pub(crate) fingerprint_bytes: usize,
    pub(crate) value_bytes: u32,
}

impl Layout {
    pub(crate) const fn slot_bytes(&self) -> usize {
        self.fingerprint_bytes + if self.value_bytes == 0 { 0 } else { SPAN_BYTES }
    }

    /// The length of slots and values, which the Merkle leaf covers.
    pub(crate) const fn content_bytes(&self) -> u64 {
        self.slots as u64 * self.slot_bytes() as u64 + self.value_bytes as u64
    }

    /// The length of a bucket with its path, and so of each value of the round.
    pub(crate) const fn bucket_bytes(&self) -> u64 {
        self.content_bytes() + merkle::path_bytes(self.buckets)
    }

    /// A bound on the probability that some slot of a bucket matches a fingerprint by chance.
    pub(crate) fn false_hit_rate(&self) -> f64 {
        f64::from(self.slots) / 256_f64.powi(self.fingerprint_bytes as i32)
    }

    pub(crate) const fn bucket_of(&self, spot: u64) -> u32 {
        (spot % self.buckets as u64) as u32
    }
}

/// The key under which a bucket is in the round.
pub(crate) fn bucket_key(number: u32) -> Vec<u8> {
    number.to_le_bytes().to_vec()
}

/// What a reader needs to check and search the buckets of a part.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Part {
    pub(crate) layout: Layout,
    pub(crate) salt: PartSalt,
    pub(crate) root: Digest,
}

/// A bucket that matches the root.
pub(crate) struct Bucket<'a> {
    part: &'a Part,
    slots: &'a [u8],
    values: &'a [u8],
}

impl Part {
    /// Checks every byte of what a round has under a bucket's key. The error is the same whatever is wrong.
    pub(crate) fn check<'a>(&'a self, number: u32, found: Option<&'a [u8]>) -> Result<Bucket<'a>, Inconsistency> {
        let damaged =
            || Inconsistency::new(OBJECT, "it does not match the list's manifest, so it is damaged or forged");
        let bytes = found.filter(|bytes| bytes.len() as u64 == self.layout.bucket_bytes()).ok_or_else(damaged)?;
        let (content, path) = bytes.split_at(self.layout.content_bytes() as usize);
        if !bool::from(merkle::root_of(&self.salt, number, content, path)[..].ct_eq(&self.root)) {
            return Err(damaged());
        }
        let (slots, values) = content.split_at(content.len() - self.layout.value_bytes as usize);
        Ok(Bucket { part: self, slots, values })
    }
}

impl Bucket<'_> {
    /// The value of a key, if it has a slot. All slots are compared alike; only the verdict decides what follows.
    pub(crate) fn find(&self, key: KeyHash) -> Option<Vec<u8>> {
        let Part { layout, salt, .. } = self.part;
        let placement = salt.place(key);
        let (mut is_found, mut masked_span) = (Choice::from(0), 0_u32);
        for slot in self.slots.chunks_exact(layout.slot_bytes()) {
            let (fingerprint, span) = slot.split_at(layout.fingerprint_bytes);
            // One comparison per slot instead of one per byte, since an address takes 129 searches.
            let differences =
                fingerprint.iter().zip(placement.fingerprint).fold(0, |all, (one, own)| all | (one ^ own));
            let is_own = differences.ct_eq(&0);
            is_found |= is_own;
            if !span.is_empty() {
                masked_span.conditional_assign(&u32::from_le_bytes(bytes_at(span, 0)), is_own);
            }
        }
        if !bool::from(is_found) {
            return None;
        }
        if self.values.is_empty() {
            return Some(Vec::new());
        }
        let span = masked_span ^ u32::from_le_bytes(placement.span_mask);
        let (start, length) = (usize::from(span as u16), (span >> 16) as usize);
        // A span outside the bucket shows that the fingerprint has matched by chance.
        Some(salt.mask(key, self.values.get(start..start + length)?))
    }
}
