//! The salted hashes of a list. A key is hashed once, and all else follows from that hash and a part's salt.

use blake3::Hasher;

/// The longest fingerprint, in bytes.
pub(crate) const MAX_FINGERPRINT_BYTES: usize = 16;

/// The first byte of each input under a part's salt.
const PLACEMENT: u8 = 0;
const LEAF: u8 = 1;
const NODE: u8 = 2;

/// A hash in a Merkle tree.
pub(crate) type Digest = [u8; 32];

/// The hash of a key in normal form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyHash(pub(crate) [u8; 16]);

impl KeyHash {
    /// Which of 256 partitions a group is in. A part has consecutive partitions.
    pub(crate) const fn partition(self) -> u8 {
        self.0[0]
    }
}

/// The part that has a partition, in a list of this many parts.
pub(crate) const fn part_of(partition: u8, parts: usize) -> usize {
    (partition as usize * parts) >> u8::BITS
}

/// The salt of all keys of a list. It is drawn after the keys were chosen, so 128 bits suffice against collisions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeySalt(pub(crate) [u8; 32]);

impl KeySalt {
    pub(crate) fn hash(&self, key: &[u8]) -> KeyHash {
        KeyHash(bytes_at(blake3::keyed_hash(&self.0, key).as_bytes(), 0))
    }
}

/// The salt of a part's buckets, fingerprints, masks and Merkle tree.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PartSalt(pub(crate) [u8; 32]);

/// Where a key belongs, and how its slot looks.
pub(crate) struct Placement {
    /// Its remainder is the number of the bucket.
    pub(crate) spot: u64,
    pub(crate) fingerprint: [u8; MAX_FINGERPRINT_BYTES],
    /// Hides where the value is, and how long.
    pub(crate) span_mask: [u8; 4],
}

impl PartSalt {
    pub(crate) fn place(&self, key: KeyHash) -> Placement {
        let hash = *blake3::keyed_hash(&self.0, &placement_input(key)).as_bytes();
        Placement {
            spot: u64::from_le_bytes(bytes_at(&hash, 0)),
            fingerprint: bytes_at(&hash, 8),
            span_mask: bytes_at(&hash, 24),
        }
    }

    /// Masks or unmasks a key's value, with the output that follows its placement.
    pub(crate) fn mask(&self, key: KeyHash, value: &[u8]) -> Vec<u8> {
        let mut output = Hasher::new_keyed(&self.0).update(&placement_input(key)).finalize_xof();
        output.set_position(blake3::OUT_LEN as u64);
        let mut masked = vec![0; value.len()];
        output.fill(&mut masked);
        xor(&mut masked, value);
        masked
    }

    pub(crate) fn leaf(&self, number: u32, bucket: &[u8]) -> Digest {
        Hasher::new_keyed(&self.0).update(&[LEAF]).update(&number.to_le_bytes()).update(bucket).finalize().into()
    }

    pub(crate) fn node(&self, left: &Digest, right: &Digest) -> Digest {
        Hasher::new_keyed(&self.0).update(&[NODE]).update(left).update(right).finalize().into()
    }
}

fn placement_input(key: KeyHash) -> [u8; 17] {
    let mut input = [PLACEMENT; 17];
    input[1..].copy_from_slice(&key.0);
    input
}

/// The `N` bytes from `start` on, which must exist.
pub(crate) fn bytes_at<const N: usize>(bytes: &[u8], start: usize) -> [u8; N] {
    *bytes[start..].first_chunk().expect("the caller knows the length")
}

pub(crate) fn xor(bytes: &mut [u8], mask: &[u8]) {
    for (byte, mask) in bytes.iter_mut().zip(mask) {
        *byte ^= mask;
    }
}
