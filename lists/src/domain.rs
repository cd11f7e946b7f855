//! Puts a name and its listed parent into the same bucket, so that one query decides a name of any depth.
//!
//! A suffix with many entries below it, such as `com`, is *crowded*. A name belongs to the *group* of its shortest suffix that is
//! not crowded, and a group shares a bucket. No entry lies below another, so no entry is crowded, and the names below an entry
//! are in its group.

use subtle::{Choice, ConstantTimeEq as _};

use crate::{
    hash::{KeyHash, KeySalt, bytes_at},
    host::is_address,
};

/// The length of a crowded suffix's fingerprint in the manifest, in bytes.
const FINGERPRINT_BYTES: usize = 6;

/// The most crowded suffixes in a list. Every new reader downloads them.
pub(crate) const MAX_CROWDED: usize = 2048;

/// The suffixes of a host in normal form, from the shortest to the host itself. An IP address has only itself.
pub(crate) fn suffixes(host: &[u8]) -> impl Iterator<Item = &[u8]> {
    let searched = if is_address(host) { 0 } else { host.len() };
    (0..searched).rev().filter(|dot| host[*dot] == b'.').map(|dot| &host[dot + 1..]).chain([host])
}

/// The fingerprints of a list's crowded suffixes, in ascending order.
#[derive(Debug, Clone, Default)]
pub(crate) struct CrowdedSuffixes(Vec<[u8; FINGERPRINT_BYTES]>);

impl CrowdedSuffixes {
    /// Reads the field of a manifest; `None` if it is malformed.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (fingerprints, rest) = bytes.as_chunks();
        (rest.is_empty() && fingerprints.len() <= MAX_CROWDED).then(|| Self(fingerprints.to_vec()))
    }

    /// The hash of a key's group. Every suffix is compared with every fingerprint.
    pub(crate) fn group_of(&self, salt: &KeySalt, key: &[u8]) -> KeyHash {
        let mut group = None;
        for suffix in suffixes(key).map(|suffix| salt.hash(suffix)) {
            let own = fingerprint(suffix);
            let is_crowded = self.0.iter().fold(Choice::from(0), |found, other| found | word(*other).ct_eq(&word(own)));
            group = group.or((!bool::from(is_crowded)).then_some(suffix));
        }
        group.unwrap_or_else(|| salt.hash(key))
    }
}

fn fingerprint(suffix: KeyHash) -> [u8; FINGERPRINT_BYTES] {
    bytes_at(&suffix.0, 0)
}

/// A fingerprint as one number, which takes one comparison.
const fn word([a, b, c, d, e, f]: [u8; FINGERPRINT_BYTES]) -> u64 {
    u64::from_le_bytes([a, b, c, d, e, f, 0, 0])
}

#[cfg(feature = "native")]
mod grouping {
    use std::collections::{HashMap, HashSet};

    use super::{CrowdedSuffixes, KeyHash, KeySalt, MAX_CROWDED, fingerprint, suffixes};

    /// A suffix with more entries below it is crowded. Larger groups would fill the buckets unevenly.
    const LARGEST_GROUP: usize = 32;

    /// The suffixes of a host, without the host itself.
    pub(crate) fn parents(host: &[u8]) -> impl Iterator<Item = &[u8]> {
        suffixes(host).filter(|suffix| suffix.len() < host.len())
    }

    impl CrowdedSuffixes {
        /// Finds the crowded suffixes of entries of which none lies below another, and returns the group of each entry. Returns
        /// `None` if a group has the fingerprint of a crowded suffix, so that readers would miss it: then try another salt.
        pub(crate) fn find(salt: &KeySalt, entries: &[&[u8]]) -> Option<(Self, Vec<KeyHash>)> {
            let mut below = HashMap::<&[u8], usize>::new();
            for parent in entries.iter().flat_map(|entry| parents(entry)) {
                *below.entry(parent).or_default() += 1;
            }
            let mut largest_group = LARGEST_GROUP;
            loop {
                below.retain(|_, entries| *entries > largest_group);
                if below.len() <= MAX_CROWDED {
                    break;
                }
                largest_group *= 2;
            }
            let crowded: HashSet<_> = below.keys().map(|suffix| fingerprint(salt.hash(suffix))).collect();
            let group_of = |entry: &&[u8]| {
                let group = salt.hash(parents(entry).find(|parent| !below.contains_key(parent)).unwrap_or(entry));
                (!crowded.contains(&fingerprint(group))).then_some(group)
            };
            let groups = entries.iter().map(group_of).collect::<Option<_>>()?;
            let mut crowded = Vec::from_iter(crowded);
            crowded.sort_unstable();
            Some((Self(crowded), groups))
        }

        pub(crate) fn as_bytes(&self) -> &[u8] {
            self.0.as_flattened()
        }
    }
}

#[cfg(feature = "native")]
pub(crate) use grouping::parents;
