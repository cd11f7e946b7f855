//! Collects the entries of a hashed list, and drops those that add nothing.

use std::{
    collections::{HashMap, hash_map},
    fmt,
};

use crate::{
    Hit, InvalidKey, KeyKind,
    domain::{CrowdedSuffixes, parents},
    hash::{KeyHash, KeySalt},
    key::is_address,
    search::candidates,
};

/// How often something occurred, with its first example.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of occurrences.
    pub count: u64,
    /// The first one.
    pub example: Option<String>,
}

impl Tally {
    /// Counts an occurrence. `example` is called only for the first.
    pub fn note(&mut self, example: impl FnOnce() -> String) {
        self.count += 1;
        self.example.get_or_insert_with(example);
    }
}

/// What became of the keys that were added to a list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListSummary {
    /// The number of different entries, including covered ones.
    pub entries: u64,
    /// How many keys were added again.
    pub repeated: u64,
    /// Domains that were dropped, since they lie below another entry.
    pub covered: Tally,
    /// Domains of one label, which were skipped since they would cover a whole top-level domain.
    pub single_label: Tally,
    /// Repeated or covered entries whose value differs from the one that readers get.
    pub conflicting: Tally,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) key: KeyHash,
    /// How many keys were added before this one.
    pub(crate) position: u32,
}

/// The values of all added keys, by position. A list of bare keys needs no memory for them.
#[derive(Default)]
pub(crate) struct Values {
    bytes: Vec<u8>,
    /// Where each value ends, up to the last that is not empty.
    ends: Vec<usize>,
}

impl Values {
    fn push(&mut self, position: u32, value: &[u8]) {
        if !value.is_empty() {
            self.ends.resize(position as usize, self.bytes.len());
            self.bytes.extend_from_slice(value);
            self.ends.push(self.bytes.len());
        }
    }

    pub(crate) fn get(&self, position: u32) -> &[u8] {
        let position = position as usize;
        let Some(&end) = self.ends.get(position) else { return &[] };
        &self.bytes[position.checked_sub(1).map_or(0, |previous| self.ends[previous])..end]
    }
}

/// Collects the entries of a hashed list. It keeps 20 bytes per key, and the values; only domains are kept whole.
pub struct ListBuilder {
    list: List,
    added: u32,
    /// The position of each name, in a list of domains.
    names: HashMap<Box<[u8]>, u32>,
}

/// The entries of a hashed list, ready to be published.
pub struct List {
    pub(crate) kind: KeyKind,
    pub(crate) key_salt: KeySalt,
    pub(crate) entries: Vec<Entry>,
    /// In a list of domains, the group of each entry. Otherwise it is empty, and each entry is its own group.
    pub(crate) groups: Vec<KeyHash>,
    pub(crate) crowded: CrowdedSuffixes,
    pub(crate) values: Values,
    summary: ListSummary,
}

impl ListBuilder {
    /// Begins an empty list.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub fn new(kind: KeyKind) -> Result<Self, getrandom::Error> {
        let mut key_salt = KeySalt([0; 32]);
        getrandom::fill(&mut key_salt.0)?;
        let list = List {
            kind,
            key_salt,
            entries: Vec::new(),
            groups: Vec::new(),
            crowded: CrowdedSuffixes::default(),
            values: Values::default(),
            summary: ListSummary::default(),
        };
        Ok(Self { list, added: 0, names: HashMap::new() })
    }

    /// Adds a key in any spelling. Its value may be empty. If a key is added again, it keeps its first value.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), InvalidKey> {
        let List { kind, key_salt, entries, values, summary, .. } = &mut self.list;
        let (key, position) = (kind.normal_form(key)?, self.added);
        if *kind != KeyKind::Domain {
            entries.push(Entry { key: key_salt.hash(&key), position });
        } else if !key.contains(&b'.') && !is_address(&key) {
            summary.single_label.note(|| text(&key));
            return Ok(());
        } else {
            match self.names.entry(key.into()) {
                hash_map::Entry::Vacant(new) => _ = new.insert(position),
                hash_map::Entry::Occupied(first) => {
                    summary.repeated += 1;
                    if values.get(*first.get()) != value {
                        summary.conflicting.note(|| text(first.key()));
                    }
                    return Ok(());
                }
            }
        }
        values.push(position, value);
        self.added += 1;
        Ok(())
    }

    /// Drops repeated keys, and domains that lie below another entry.
    pub fn finish(mut self) -> List {
        if self.list.kind == KeyKind::Domain {
            self.list.keep_broadest(&self.names);
        } else {
            self.list.drop_repeats();
        }
        self.list.summary.entries = self.list.kept() + self.list.summary.covered.count;
        self.list
    }
}

impl List {
    fn drop_repeats(&mut self) {
        let Self { entries, values, summary, .. } = self;
        entries.sort_unstable_by_key(|entry| (u128::from_le_bytes(entry.key.0), entry.position));
        entries.dedup_by(|later, first| {
            let is_repeat = later.key == first.key;
            summary.repeated += u64::from(is_repeat);
            if is_repeat && values.get(later.position) != values.get(first.position) {
                summary.conflicting.note(|| format!("entries {} and {}", first.position + 1, later.position + 1));
            }
            is_repeat
        });
    }

    fn keep_broadest(&mut self, names: &HashMap<Box<[u8]>, u32>) {
        let mut in_order: Vec<_> = names.iter().map(|(name, position)| (*position, &**name)).collect();
        in_order.sort_unstable_by_key(|(position, _)| *position);
        in_order.retain(|(position, name)| {
            let Some((parent, kept)) = parents(name).find_map(|parent| names.get_key_value(parent)) else {
                return true;
            };
            let example = || format!("{} (by {})", text(name), text(parent));
            self.summary.covered.note(example);
            if self.values.get(*position) != self.values.get(*kept) {
                self.summary.conflicting.note(example);
            }
            false
        });
        let (positions, names): (Vec<_>, Vec<_>) = in_order.into_iter().unzip();
        (self.crowded, self.groups) = loop {
            match CrowdedSuffixes::find(&self.key_salt, &names) {
                Some(found) => break found,
                None => self.key_salt = KeySalt(blake3::derive_key("silhouette-lists v1 next salt", &self.key_salt.0)),
            }
        };
        let entry = |(name, position)| Entry { key: self.key_salt.hash(name), position };
        self.entries = names.into_iter().zip(positions).map(entry).collect();
    }

    /// The kind of its keys.
    pub const fn kind(&self) -> KeyKind {
        self.kind
    }

    /// The number of entries that are published: all but the covered ones.
    pub const fn kept(&self) -> u64 {
        self.entries.len() as u64
    }

    /// What became of the keys that were added.
    pub const fn summary(&self) -> &ListSummary {
        &self.summary
    }

    /// The value of each entry that is published.
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.entries.iter().map(|entry| self.values.get(entry.position))
    }

    /// Sentences about entries that readers will not find as they were added.
    pub fn warnings(&self) -> Vec<String> {
        let warn = |Tally { count, example }: &Tally, one: &str, several: &str| {
            let example = example.as_ref()?;
            Some(if *count == 1 {
                format!("{one}: {example}")
            } else {
                format!("{count} {several}, such as {example}")
            })
        };
        let single_label = warn(
            &self.summary.single_label,
            "an entry of one label was skipped, since it would cover a whole top-level domain",
            "entries of one label were skipped, since each would cover a whole top-level domain",
        );
        let conflicting = warn(
            &self.summary.conflicting,
            "an entry's value is hidden by that of an earlier or broader entry",
            "entries have a value that is hidden by that of an earlier or broader entry",
        );
        single_label.into_iter().chain(conflicting).collect()
    }

    /// What a reader will find for a key. This goes through all entries, so it suits a few checks before publishing.
    pub fn vartime_find(&self, key: &[u8]) -> Result<Option<Hit>, InvalidKey> {
        let find = |candidate: &[u8]| {
            let key = self.key_salt.hash(candidate);
            let entry = self.entries.iter().find(|entry| entry.key == key)?;
            Some(Hit { entry: candidate.to_vec(), value: self.values.get(entry.position).to_vec() })
        };
        Ok(candidates(self.kind, &self.kind.normal_form(key)?).into_iter().find_map(find))
    }
}

fn text(name: &[u8]) -> String {
    String::from_utf8_lossy(name).into_owned()
}

impl fmt::Debug for ListBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ListBuilder").field("kind", &self.list.kind).finish_non_exhaustive()
    }
}

impl fmt::Debug for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("List").field("kind", &self.kind).finish_non_exhaustive()
    }
}
