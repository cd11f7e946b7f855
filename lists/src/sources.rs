//! Records the size of each source and allowlist of a list, so that the next publisher notices one that has shrunk.

use blake3::Hasher;
use silhouette_proto::v1;

use crate::{
    List, Manifest, SigningKey,
    hash::{KeySalt, bytes_at},
};

/// The manifest has the sizes of this many sources. Every new reader downloads them, at about 14 bytes each.
const MAX_RECORDED: usize = 256;

/// Allowlists are recognised by their position, so they share an identity that no path or URL has.
const ALLOWLIST_IDENTITY: &str = "\0allowlist";

/// Allowlists are recorded only if one has this many keys. Shorter ones may well halve.
const LONG_ALLOWLIST_KEYS: u64 = 100;

/// One of the sources of a list.
pub(crate) struct ListSource {
    pub(crate) name: String,
    identity: String,
    /// How many earlier sources have the same identity.
    occurrence: u64,
    pub(crate) entries: u64,
}

/// The size of a source; see [`List::source_sizes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct SourceSize<'a> {
    /// The source's name.
    pub name: &'a str,
    /// The number of its entries, including repeated, covered and exempted ones.
    pub entries: u64,
    /// That number in the earlier list, rounded down to two significant digits.
    pub previous: Option<u64>,
    /// If the earlier list has no source with its identity: the size of the one whose place it seems to take.
    pub presumed: Option<u64>,
    /// Whether it may replace an earlier source, but nothing shows which.
    pub is_unpaired: bool,
}

impl ListSource {
    pub(crate) fn new(name: &str, identity: &str, earlier: &[Self]) -> Self {
        let occurrence = earlier.iter().filter(|source| source.identity == identity).count() as u64;
        Self { name: name.to_owned(), identity: identity.to_owned(), occurrence, entries: 0 }
    }

    fn allowlist(position: u64, entries: u64) -> Self {
        Self { name: String::new(), identity: ALLOWLIST_IDENTITY.to_owned(), occurrence: position, entries }
    }

    /// Removes its record from those of an earlier list, and returns the size in it.
    fn claim(&self, records: &mut Vec<v1::SourceSize>, earlier: &Manifest, key: Option<&SigningKey>) -> Option<u64> {
        let hash = self.hash(&earlier.index.salt, key);
        let position = records.iter().position(|record| record.hash == hash)?;
        Some(records.remove(position).entries)
    }

    /// Its hash in a manifest with this salt. If the list is signed, only its publisher can test a guess of the identity.
    fn hash(&self, salt: &KeySalt, key: Option<&SigningKey>) -> u64 {
        let secret =
            blake3::derive_key("silhouette-lists v1 source", &*key.map(SigningKey::digest_key).unwrap_or_default());
        let mut hasher = Hasher::new_keyed(&secret);
        hasher.update(&salt.0).update(&self.occurrence.to_le_bytes()).update(self.identity.as_bytes());
        u64::from_le_bytes(bytes_at(hasher.finalize().as_bytes(), 0))
    }
}

impl List {
    /// The size of each source that was [named](crate::ListBuilder::begin_source), now and in an earlier list that was signed
    /// with the same key, or likewise with none.
    pub fn source_sizes(&self, earlier: Option<&Manifest>, key: Option<&SigningKey>) -> Vec<SourceSize<'_>> {
        let (_, mut unclaimed) = earlier.map(|earlier| split_records(earlier, key)).unwrap_or_default();
        let mut sizes = Vec::new();
        for source @ ListSource { name, entries, .. } in &self.sources {
            let previous = earlier.and_then(|earlier| source.claim(&mut unclaimed, earlier, key));
            sizes.push(SourceSize { name, entries: *entries, previous, presumed: None, is_unpaired: false });
        }
        // Jobs with temporary folders or dated files have new paths in every run, but keep their order.
        let unknown: Vec<_> = sizes.iter_mut().take(MAX_RECORDED).filter(|size| size.previous.is_none()).collect();
        let can_pair = unknown.len() == unclaimed.len();
        for (position, size) in unknown.into_iter().enumerate() {
            size.presumed = can_pair.then(|| unclaimed[position].entries);
            size.is_unpaired = !can_pair && !unclaimed.is_empty();
        }
        sizes
    }

    /// Says so if a source has lost so many rows that its download is probably damaged.
    pub fn too_many_bad_rows(&self) -> Option<&str> {
        self.bad_source.as_deref()
    }

    /// A warning for each allowlist that has halved since an earlier list, unless the owner has only removed or reordered some.
    pub fn allowlist_warnings(&self, earlier: &Manifest, key: Option<&SigningKey>) -> Vec<String> {
        let (previous, _) = split_records(earlier, key);
        let total = |sizes: &[u64]| sizes.iter().copied().fold(0, u64::saturating_add);
        if self.allowlist_sizes.len() < previous.len() || total(&self.allowlist_sizes) >= total(&previous) {
            return Vec::new();
        }
        let warning = |(number, (now, before)): (u32, (&u64, u64))| {
            (before >= LONG_ALLOWLIST_KEYS && 2 * now < before).then(|| {
                format!(
                    "allowlist {number} has shrunk from about {before} entries to {now}, so keys that it allowed may be listed \
                     again; check that the file is complete"
                )
            })
        };
        (1..).zip(self.allowlist_sizes.iter().zip(previous)).filter_map(warning).collect()
    }

    /// The field of its manifest.
    pub(crate) fn recorded_sources(&self, key: Option<&SigningKey>) -> Vec<v1::SourceSize> {
        let record = |source: &ListSource| {
            let unit = 10_u64.pow(source.entries.max(10).ilog10() - 1);
            v1::SourceSize { hash: source.hash(&self.index.salt, key), entries: source.entries / unit * unit }
        };
        let mut records: Vec<_> = self.sources.iter().map(record).collect();
        if self.allowlist_sizes.iter().any(|size| *size >= LONG_ALLOWLIST_KEYS) {
            let allowlists = (0..).zip(&self.allowlist_sizes);
            records.extend(allowlists.map(|(position, size)| record(&ListSource::allowlist(position, *size))));
        }
        records.truncate(MAX_RECORDED);
        records
    }
}

/// The sizes of an earlier list's allowlists, and the records of its sources.
fn split_records(earlier: &Manifest, key: Option<&SigningKey>) -> (Vec<u64>, Vec<v1::SourceSize>) {
    let mut records = earlier.sources.clone();
    let allowlists = (0..).map_while(|position| ListSource::allowlist(position, 0).claim(&mut records, earlier, key));
    (allowlists.collect(), records)
}
