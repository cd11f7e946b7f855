//! Lets a publisher recognise that a list has the same entries as the one before it, although their salts differ.

use blake3::Hasher;

use crate::{
    List, Manifest, SigningKey,
    hash::{Digest, KeySalt, bytes_at},
};

/// Among this many entries, a repeated one counts once. Remembering them takes 16 MiB.
const MAX_REMEMBERED: usize = 1 << 20;

/// The sum of the unsalted hashes of entries, which does not depend on their order.
///
/// A contributor who chooses thousands of entries could make two lists look alike. That would change which list is kept for a
/// rollback, but no verdict.
#[derive(Default)]
pub(crate) struct EntrySum {
    sum: u128,
    first_hashes: Vec<u128>,
}

impl EntrySum {
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        let mut hash = blake3::hash(key);
        if !value.is_empty() {
            hash = blake3::keyed_hash(hash.as_bytes(), value);
        }
        let hash = u128::from_le_bytes(bytes_at(hash.as_bytes(), 0));
        self.sum = self.sum.wrapping_add(hash);
        if self.first_hashes.len() < MAX_REMEMBERED {
            self.first_hashes.push(hash);
        }
    }

    /// The sum, without repeats if the list is short enough to know them.
    pub(crate) fn finish(mut self, has_repeats: bool) -> u128 {
        if !has_repeats || self.first_hashes.len() == MAX_REMEMBERED {
            return self.sum;
        }
        self.first_hashes.sort_unstable();
        self.first_hashes.dedup();
        self.first_hashes.into_iter().fold(0, u128::wrapping_add)
    }
}

impl List {
    /// The digest for a manifest with this salt. If the list is signed, only its publisher can test a guess of its entries.
    pub(crate) fn entries_digest(&self, salt: &KeySalt, key: Option<&SigningKey>) -> Digest {
        let secret = key.map(SigningKey::digest_key).unwrap_or_default();
        let mut hasher = Hasher::new_keyed(&secret);
        hasher.update(&salt.0).update(&self.entry_sum.to_le_bytes()).update(self.kind().as_str().as_bytes());
        hasher.finalize().into()
    }

    /// If an earlier list has the same entries, and was signed with the same key or likewise with none: when those entries were
    /// first published, in milliseconds since 1970.
    pub fn unchanged_since(&self, earlier: &Manifest, key: Option<&SigningKey>) -> Option<u64> {
        // The publisher signs this time, so it must not come from a manifest that a node has made up.
        let has_same_signer = earlier.signature().map(|signature| signature.signer) == key.map(SigningKey::public_key);
        let has_same_entries = earlier.entries_digest == self.entries_digest(&earlier.index.salt, key)[..];
        earlier.changed_ms().filter(|_| has_same_signer && has_same_entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyKind, ListBuilder};

    /// The digest of entries that are written as `KEY` or `KEY=VALUE`.
    fn digest(kind: KeyKind, entries: &str, salt: u8, key: Option<&SigningKey>) -> Digest {
        let mut builder = ListBuilder::new(kind).unwrap();
        for (key, value) in entries.split(' ').map(|entry| entry.split_once('=').unwrap_or((entry, ""))) {
            builder.add(key.as_bytes(), value.as_bytes()).unwrap();
        }
        builder.finish().unwrap().entries_digest(&KeySalt([salt; 32]), key)
    }

    #[test]
    fn only_keys_and_values_count_and_not_their_order_spelling_or_repeats() {
        for kind in [KeyKind::Host, KeyKind::Domain] {
            let of = |entries| digest(kind, entries, 0, None);
            assert_eq!(of("a.test b.test=1"), of("B.test=1 https://a.test/ a.test"));
            for other in ["a.test", "a.test b.test", "a.test b.test=2", "a.test=1 b.test", "a.test b.test=1 c.test"] {
                assert_ne!(of("a.test b.test=1"), of(other), "{other}");
            }
        }
    }

    #[test]
    fn the_digest_depends_on_the_kind_the_salt_and_the_signing_key() {
        let (key, other_key) = (SigningKey::generate().unwrap(), SigningKey::generate().unwrap());
        let signed = digest(KeyKind::Host, "a.test", 0, Some(&key));
        assert_ne!(signed, digest(KeyKind::Domain, "a.test", 0, Some(&key)));
        assert_ne!(signed, digest(KeyKind::Host, "a.test", 1, Some(&key)));
        assert_ne!(signed, digest(KeyKind::Host, "a.test", 0, Some(&other_key)));
    }
}
