//! Turns keys into the buckets to fetch, and those buckets into verdicts.

use std::{borrow::Cow, fmt, iter};

use crate::{
    InvalidKey, KeyKind, ListError, Manifest,
    bucket::{Part, bucket_key},
    domain::suffixes,
    hash::KeySalt,
};

/// The entry that a key has matched.
#[derive(Clone, PartialEq, Eq)]
pub struct Hit {
    /// The entry in normal form: the key itself, or in a list of domains perhaps a parent.
    pub entry: Vec<u8>,
    /// Its value; empty if it has none.
    pub value: Vec<u8>,
}

impl fmt::Debug for Hit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hit(redacted)")
    }
}

/// The entries that would match a key in normal form.
pub(crate) fn candidates(kind: KeyKind, key: &[u8]) -> Vec<&[u8]> {
    if kind == KeyKind::Domain { suffixes(key).collect() } else { vec![key] }
}

/// A lookup of keys in a hashed list.
pub struct Search {
    kind: KeyKind,
    key_salt: KeySalt,
    part: Part,
    keys: Vec<Result<Vec<u8>, InvalidKey>>,
    /// The buckets to fetch.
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
        let (kind, key_salt, part) = (manifest.key_kind(), manifest.key_salt, manifest.part);
        let keys: Vec<_> = keys.into_iter().map(|key| key.map(Cow::into_owned)).collect();
        let bucket_of = |key: Option<&[u8]>| {
            let random = getrandom::u64()?;
            // A dummy does the same work, so that the time until the request does not show the number of keys.
            let hashed = key.unwrap_or(b"dummy.example");
            let group = match kind {
                KeyKind::Domain => manifest.crowded.group_of(&key_salt, hashed),
                _ => key_salt.hash(hashed),
            };
            let spot = part.salt.place(group).spot;
            Ok(part.layout.bucket_of(if key.is_some() { spot } else { random }))
        };
        let lookups = lookups.min(part.layout.buckets.into()).max(keys.len() as u64) as usize;
        let padded = keys.iter().map(|key| key.as_deref().ok()).chain(iter::repeat(None)).take(lookups);
        let own = padded.map(bucket_of).collect::<Result<Vec<_>, getrandom::Error>>()?;
        let (buckets, positions) = if lookups < part.layout.buckets as usize {
            (own, (0..lookups).collect())
        } else {
            ((0..part.layout.buckets).collect(), own.into_iter().map(|number| number as usize).collect())
        };
        Ok(Self { kind, key_salt, part, keys, buckets, positions })
    }

    /// The keys to look up in the list's round, all in the same way.
    pub fn bucket_keys(&self) -> Vec<Vec<u8>> {
        self.buckets.iter().copied().map(bucket_key).collect()
    }

    /// Takes the round's value for each of the [bucket keys](Self::bucket_keys), and returns each key's verdict.
    ///
    /// # Errors
    /// [`ListError::Inconsistent`] if any bucket is missing or damaged; otherwise [`ListError::InvalidKey`] for the first key
    /// that has no normal form.
    pub fn finish(self, buckets: &[Option<Vec<u8>>]) -> Result<Vec<Option<Hit>>, ListError> {
        let check =
            |(index, number): (usize, &u32)| self.part.check(*number, buckets.get(index).and_then(Option::as_deref));
        // All are checked before any error is reported, so that its time does not show which bucket was damaged.
        let checked: Vec<_> = self.buckets.iter().enumerate().map(check).collect();
        let checked = checked.into_iter().collect::<Result<Vec<_>, _>>()?;
        let mut verdicts = Vec::new();
        for (index, (key, position)) in self.keys.iter().zip(self.positions).enumerate() {
            let key = key.as_ref().map_err(|problem| ListError::InvalidKey { index, problem: *problem })?;
            let mut hit = None;
            for entry in candidates(self.kind, key) {
                let value = checked[position].find(self.key_salt.hash(entry))?;
                hit = hit.or(value.map(|value| Hit { entry: entry.to_vec(), value }));
            }
            verdicts.push(hit);
        }
        Ok(verdicts)
    }
}

impl fmt::Debug for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Search").field("lookups", &self.buckets.len()).finish_non_exhaustive()
    }
}
