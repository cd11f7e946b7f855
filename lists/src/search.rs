//! Turns keys into the buckets to fetch, and those buckets into verdicts.
//!
//! A key is in one part, but a reader fetches a bucket of every part for it. Otherwise servers would learn bits of its hash.
//! If the parts share queries, that is the bucket with the same number in all of them.

use std::{borrow::Cow, fmt, hint::black_box, iter};

use silhouette_lookup::Inconsistency;
use subtle::{ConditionallySelectable as _, ConstantTimeEq as _};

use crate::{
    Hit, InvalidKey, ListError, Manifest, Verdict,
    bucket::{Bucket, Part, bucket_key},
    hash::{KeyHash, part_of},
    index::Index,
};

/// Once every bucket is fetched, further dummies only even out the time. Padding for that alone stops at this many lookups, so that
/// a huge number stays cheap in a short list.
const MOST_LOOKUPS_FOR_TIME: u32 = 1_024;

/// A lookup of keys in a hashed list.
pub struct Search {
    index: Index,
    hash_digits: Option<usize>,
    keys: Vec<Result<Vec<u8>, InvalidKey>>,
    /// The group of each key, and then of each dummy.
    groups: Vec<KeyHash>,
    parts: Vec<PartSearch>,
    /// Each key takes at least this many searches of its bucket, so that the time until the next call does not show its depth.
    least_searches: usize,
}

/// What a lookup fetches of one part.
struct PartSearch {
    part: Part,
    buckets: Vec<u32>,
    /// For each key, the position of its bucket among those.
    positions: Vec<usize>,
}

impl Search {
    /// Prepares a lookup of the [normal forms](crate::KeyKind::normal_form_with) of keys, padded with dummies to
    /// `lookups`. An invalid key gets a dummy too, or a server that lies about the kind of key would learn the key's
    /// form. With more lookups than buckets, each bucket is fetched once.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub fn new(
        manifest: &Manifest,
        keys: Vec<Result<Cow<'_, [u8]>, InvalidKey>>,
        lookups: u64,
    ) -> Result<Self, getrandom::Error> {
        let keys: Vec<_> = keys.into_iter().map(|key| key.map(Cow::into_owned)).collect();
        let group_or_dummy = |key: Option<&[u8]>| {
            let mut random = KeyHash([0; 16]);
            getrandom::fill(&mut random.0)?;
            // A dummy does the same work, so that the time until the request does not show the number of keys.
            let group = manifest.index.group_of(key.unwrap_or(manifest.index.stand_in()));
            Ok(if key.is_some() { group } else { random })
        };
        let most_buckets = manifest.parts.iter().map(|part| part.layout.buckets).max().unwrap_or(0);
        let lookups = lookups.min(most_buckets.max(MOST_LOOKUPS_FOR_TIME).into()).max(keys.len() as u64) as usize;
        let padded = keys.iter().map(|key| key.as_deref().ok()).chain(iter::repeat(None)).take(lookups);
        let groups = padded.map(group_or_dummy).collect::<Result<Vec<_>, getrandom::Error>>()?;
        let shared = manifest.shares_queries().then(|| own_buckets(&manifest.parts, &groups));
        let numbers =
            |part| shared.clone().unwrap_or_else(|| groups.iter().map(|group| bucket_in(part, *group)).collect());
        let parts = manifest.parts.iter().map(|part| PartSearch::new(*part, numbers(part))).collect();
        let (index, least_searches) = (manifest.index.clone(), manifest.index.usual_searches());
        Ok(Self { index, hash_digits: manifest.hash_digits(), keys, groups, parts, least_searches })
    }

    /// Lets shallow keys take less time than deep ones, for buckets that come from a download and not from a server's answer.
    #[must_use]
    pub fn in_download(self) -> Self {
        Self { least_searches: 0, ..self }
    }

    /// For each part, the keys to look up in its round, all in the same way. If the parts
    /// [share queries](Manifest::shares_queries), all have the same keys, and one query for each key serves them all.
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
        Ok(self.verdicts_by(|position, hash| {
            // Every part is searched, since their buckets differ in length.
            let parts = self.parts.iter().zip(&checked);
            let mut values: Vec<_> = parts.map(|(part, found)| found[part.positions[position]].find(hash)).collect();
            values.swap_remove(part_of(self.groups[position].partition(), self.parts.len()))
        }))
    }

    /// Like [`Search::verdicts`], followed by [`Verdict::into_hits`].
    pub fn finish(self, buckets: &[&[Option<Vec<u8>>]]) -> Result<Vec<Option<Hit>>, ListError> {
        Verdict::into_hits(self.verdicts(buckets)?)
    }

    /// `find` returns the value of a hash in the bucket of a position. Dummies and invalid keys are searched like valid ones, so
    /// that the time until the next call does not show how many there are.
    pub(crate) fn verdicts_by(&self, mut find: impl FnMut(usize, KeyHash) -> Option<Vec<u8>>) -> Vec<Verdict> {
        let search = |position| black_box(self.search(position, |hash| find(position, hash)));
        let hits: Vec<_> = (0..self.groups.len()).map(search).collect();
        let verdict = |(key, hit): (&Result<Vec<u8>, InvalidKey>, Option<Hit>)| match (key, self.hash_digits) {
            (Err(problem), _) => Verdict::Invalid(*problem),
            (Ok(key), Some(digits)) if key.len() != digits => Verdict::Invalid(InvalidKey::wrong_length(digits)),
            (Ok(key), _) if ends_in_line_break(key) && hit.is_none() => Verdict::Invalid(InvalidKey::line_break()),
            (Ok(_), _) => hit.map_or(Verdict::Unlisted, Verdict::Listed),
        };
        self.keys.iter().zip(hits).map(verdict).collect()
    }

    fn search(&self, position: usize, mut find: impl FnMut(KeyHash) -> Option<Vec<u8>>) -> Option<Hit> {
        let (group, stand_in, mut searches) = (self.groups[position], self.index.stand_in(), 0);
        let key = self.keys.get(position).and_then(|key| key.as_deref().ok()).unwrap_or(stand_in);
        let hit = self.index.search(key, group, |hash| {
            searches += 1;
            find(hash)
        });
        for _ in searches..self.least_searches {
            black_box(find(self.index.entry_hash(group, black_box(stand_in))));
        }
        hit
    }
}

/// Whether a key looks like a line of a file with its ending. Only a list of `text` keeps that ending, and may list the key
/// without it. A binary key, such as a digest, may end in any byte.
fn ends_in_line_break(key: &[u8]) -> bool {
    matches!(key.last(), Some(b'\n' | b'\r')) && str::from_utf8(key).is_ok()
}

fn bucket_in(part: &Part, group: KeyHash) -> u32 {
    part.layout.bucket_of(part.salt.place(group).spot)
}

/// The bucket of each group in its own part, which is selected in constant time.
fn own_buckets(parts: &[Part], groups: &[KeyHash]) -> Vec<u32> {
    let own_bucket = |group: &KeyHash| {
        let (own, mut number) = (part_of(group.partition(), parts.len()), 0_u32);
        for (index, part) in parts.iter().enumerate() {
            number.conditional_assign(&bucket_in(part, *group), index.ct_eq(&own));
        }
        number
    };
    groups.iter().map(own_bucket).collect()
}

impl PartSearch {
    /// Fetches these buckets, one for each key and dummy.
    fn new(part: Part, numbers: Vec<u32>) -> Self {
        let (buckets, positions) = if numbers.len() < part.layout.buckets as usize {
            let positions = (0..numbers.len()).collect();
            (numbers, positions)
        } else {
            ((0..part.layout.buckets).collect(), numbers.into_iter().map(|number| number as usize).collect())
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
