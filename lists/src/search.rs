//! Turns keys into the buckets to fetch, and those buckets into verdicts.
//!
//! A key is in one part, but a reader fetches a bucket of every part for it. Otherwise servers would learn bits of its hash.

use std::{borrow::Cow, fmt, iter};

use silhouette_lookup::Inconsistency;

use crate::{
    Hit, InvalidKey, KeyKind, ListError, Manifest, Verdict,
    bucket::{Bucket, Part, bucket_key},
    domain::{CrowdedSuffixes, suffixes},
    hash::{KeyHash, KeySalt, part_of},
};

/// The entries that would match a key in normal form.
pub(crate) fn candidates(kind: KeyKind, key: &[u8]) -> Vec<&[u8]> {
    if kind == KeyKind::Domain { suffixes(key).collect() } else { vec![key] }
}

/// The hash that decides the part and the bucket of a key in normal form.
pub(crate) fn group_of(kind: KeyKind, salt: &KeySalt, crowded: &CrowdedSuffixes, key: &[u8]) -> KeyHash {
    if kind == KeyKind::Domain { crowded.group_of(salt, key) } else { salt.hash(key) }
}

/// A lookup of keys in a hashed list.
pub struct Search {
    kind: KeyKind,
    hash_digits: Option<usize>,
    key_salt: KeySalt,
    keys: Vec<Result<Vec<u8>, InvalidKey>>,
    /// The group of each key, and then of each dummy.
    groups: Vec<KeyHash>,
    parts: Vec<PartSearch>,
}

/// What a lookup fetches of one part.
struct PartSearch {
    part: Part,
    buckets: Vec<u32>,
    /// For each key, the position of its bucket among those.
    positions: Vec<usize>,
}

impl Search {
    /// Prepares a lookup of the [normal forms](KeyKind::normal_form_with) of keys, padded with dummies to `lookups`. An
    /// invalid key gets a dummy too, or a server that lies about the kind of key would learn the key's form. With more
    /// lookups than buckets, each bucket is fetched once.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub fn new(
        manifest: &Manifest,
        keys: Vec<Result<Cow<'_, [u8]>, InvalidKey>>,
        lookups: u64,
    ) -> Result<Self, getrandom::Error> {
        let (kind, key_salt) = (manifest.key_kind(), manifest.key_salt);
        let keys: Vec<_> = keys.into_iter().map(|key| key.map(Cow::into_owned)).collect();
        let group_or_dummy = |key: Option<&[u8]>| {
            let mut random = KeyHash([0; 16]);
            getrandom::fill(&mut random.0)?;
            // A dummy does the same work, so that the time until the request does not show the number of keys.
            let group = group_of(kind, &key_salt, &manifest.crowded, key.unwrap_or(b"dummy.example"));
            Ok(if key.is_some() { group } else { random })
        };
        let most_buckets = manifest.parts.iter().map(|part| part.layout.buckets).max().unwrap_or(0);
        let lookups = lookups.min(most_buckets.into()).max(keys.len() as u64) as usize;
        let padded = keys.iter().map(|key| key.as_deref().ok()).chain(iter::repeat(None)).take(lookups);
        let groups = padded.map(group_or_dummy).collect::<Result<Vec<_>, getrandom::Error>>()?;
        let parts = manifest.parts.iter().map(|part| PartSearch::new(*part, &groups)).collect();
        Ok(Self { kind, hash_digits: manifest.hash_digits(), key_salt, keys, groups, parts })
    }

    /// For each part, the keys to look up in its round, all in the same way.
    pub fn bucket_keys(&self) -> Vec<Vec<Vec<u8>>> {
        self.parts.iter().map(|part| part.buckets.iter().copied().map(bucket_key).collect()).collect()
    }

    /// Takes each part's value for each of its [bucket keys](Self::bucket_keys), and returns each key's verdict.
    ///
    /// # Errors
    /// [`ListError::Inconsistent`] if any bucket is missing or damaged.
    pub fn verdicts(self, buckets: &[&[Option<Vec<u8>>]]) -> Result<Vec<Verdict>, ListError> {
        let found = buckets.iter().copied().chain(iter::repeat(&[][..]));
        // All are checked before any error is reported, so that its time does not show which bucket was damaged.
        let checked: Vec<_> = self.parts.iter().zip(found).map(|(part, found)| part.check(found)).collect();
        let checked = checked.into_iter().collect::<Result<Vec<_>, _>>()?;
        let verdict = |(index, key): (usize, &Result<Vec<u8>, InvalidKey>)| match key {
            // A hash of another length is searched like any other, so that it takes as long.
            Ok(key) => match (self.find(index, key, &checked), self.hash_digits) {
                (_, Some(digits)) if key.len() != digits => Verdict::Invalid(InvalidKey::wrong_length(digits)),
                (hit, _) => hit.map_or(Verdict::Unlisted, Verdict::Listed),
            },
            Err(problem) => Verdict::Invalid(*problem),
        };
        Ok(self.keys.iter().enumerate().map(verdict).collect())
    }

    /// Like [`Search::verdicts`], followed by [`Verdict::into_hits`].
    pub fn finish(self, buckets: &[&[Option<Vec<u8>>]]) -> Result<Vec<Option<Hit>>, ListError> {
        Verdict::into_hits(self.verdicts(buckets)?)
    }

    /// Searches the checked buckets of all parts for the key with this index.
    fn find(&self, index: usize, key: &[u8], checked: &[Vec<Bucket<'_>>]) -> Option<Hit> {
        let mut hit = None;
        for entry in candidates(self.kind, key) {
            // Every part is searched, since their buckets differ in length.
            let hash = self.key_salt.hash(entry);
            let parts = self.parts.iter().zip(checked);
            let mut values: Vec<_> = parts.map(|(part, found)| found[part.positions[index]].find(hash)).collect();
            let value = values.swap_remove(part_of(self.groups[index].partition(), self.parts.len()));
            hit = hit.or(value.map(|value| Hit { entry: entry.to_vec(), value }));
        }
        hit
    }
}

impl PartSearch {
    fn new(part: Part, groups: &[KeyHash]) -> Self {
        let own = groups.iter().map(|group| part.layout.bucket_of(part.salt.place(*group).spot));
        let (buckets, positions) = if groups.len() < part.layout.buckets as usize {
            (own.collect(), (0..groups.len()).collect())
        } else {
            ((0..part.layout.buckets).collect(), own.map(|number| number as usize).collect())
        };
        Self { part, buckets, positions }
    }

    /// Checks every bucket, also after a damaged one.
    fn check<'a>(&'a self, found: &'a [Option<Vec<u8>>]) -> Result<Vec<Bucket<'a>>, Inconsistency> {
        let check =
            |(index, number): (usize, &u32)| self.part.check(*number, found.get(index).and_then(Option::as_deref));
        let checked: Vec<_> = self.buckets.iter().enumerate().map(check).collect();
        checked.into_iter().collect()
    }
}

impl fmt::Debug for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Search").field("lookups", &self.groups.len()).finish_non_exhaustive()
    }
}
