//! Records the size of each source of a list, so that the next publisher notices one that has shrunk.

use blake3::Hasher;
use silhouette_proto::v1;

use crate::{
    List, Manifest, SigningKey,
    hash::{KeySalt, bytes_at},
};

/// The manifest has the sizes of this many sources. Every new reader downloads them, at about 14 bytes each.
const MAX_RECORDED: usize = 256;

/// One of the sources of a list.
pub(crate) struct ListSource {
    name: String,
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
    /// The number of its entries, including repeated, covered and freed ones.
    pub entries: u64,
    /// That number in the earlier list, rounded down to two significant digits.
    pub previous: Option<u64>,
}

impl ListSource {
    pub(crate) fn new(name: &str, identity: &str, earlier: &[Self]) -> Self {
        let occurrence = earlier.iter().filter(|source| source.identity == identity).count() as u64;
        Self { name: name.to_owned(), identity: identity.to_owned(), occurrence, entries: 0 }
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
        let previous = |source: &ListSource| {
            let earlier = earlier?;
            let hash = source.hash(&earlier.index.salt, key);
            earlier.sources.iter().find(|recorded| recorded.hash == hash).map(|recorded| recorded.entries)
        };
        let sizes = self.sources.iter();
        sizes
            .map(|source| SourceSize { name: &source.name, entries: source.entries, previous: previous(source) })
            .collect()
    }

    /// The field of its manifest.
    pub(crate) fn recorded_sources(&self, key: Option<&SigningKey>) -> Vec<v1::SourceSize> {
        let record = |source: &ListSource| {
            let unit = 10_u64.pow(source.entries.max(10).ilog10() - 1);
            v1::SourceSize { hash: source.hash(&self.index.salt, key), entries: source.entries / unit * unit }
        };
        self.sources.iter().take(MAX_RECORDED).map(record).collect()
    }
}
