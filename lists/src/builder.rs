//! Collects the entries of a hashed list, and drops those that add nothing.

use std::{
    collections::{HashMap, hash_map},
    fmt,
    ops::RangeInclusive,
};

use silhouette_pir::okvs::MIN_CAPACITY;
use thiserror::Error;

use crate::{
    Hit, InvalidKey, KeyKind, SpillError,
    content::EntrySum,
    domain::{CrowdedSuffixes, parents},
    hash::KeySalt,
    host::is_address,
    search::{candidates, group_of},
    spill::{Entry, Spill},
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

/// Why a key cannot be added to a list, or looked for in it.
#[derive(Debug, Error)]
pub enum AddError {
    /// It has no normal form.
    #[error(transparent)]
    InvalidKey(#[from] InvalidKey),
    /// The list's temporary file has failed.
    #[error(transparent)]
    Spill(#[from] SpillError),
}

/// The number of some entries, and the sum of the lengths of their values.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Load {
    pub(crate) entries: u64,
    pub(crate) value_bytes: u64,
}

impl Load {
    pub(crate) const fn add(&mut self, value: &[u8]) {
        self.entries += 1;
        self.value_bytes += value.len() as u64;
    }
}

/// The position and value of each name in a list of domains.
type Names = HashMap<Box<[u8]>, (u64, Box<[u8]>)>;

/// Collects the entries of a hashed list. Beyond a few million keys, their hashes go to a file in the temporary folder
/// (`TMPDIR`), which has no name and so leaves nothing behind. Domains are kept whole, in memory.
pub struct ListBuilder {
    list: List,
    added: u64,
    names: Names,
    sum: EntrySum,
}

/// The entries of a hashed list, ready to be published.
pub struct List {
    pub(crate) kind: KeyKind,
    pub(crate) key_salt: KeySalt,
    pub(crate) crowded: CrowdedSuffixes,
    /// See [`EntrySum`].
    pub(crate) entry_sum: u128,
    /// It still has the repeats of keys other than domains.
    spill: Spill,
    /// Whether a partition has such repeats.
    has_repeats: [bool; 256],
    /// What each partition holds, without repeats.
    loads: Vec<Load>,
    /// The lengths of keys other than domains.
    shortest_key: usize,
    longest_key: usize,
    shortest_value: usize,
    longest_value: usize,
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
            crowded: CrowdedSuffixes::default(),
            entry_sum: 0,
            spill: Spill::new(),
            has_repeats: [false; 256],
            loads: vec![Load::default(); 256],
            shortest_key: usize::MAX,
            longest_key: 0,
            shortest_value: usize::MAX,
            longest_value: 0,
            summary: ListSummary::default(),
        };
        Ok(Self { list, added: 0, names: Names::new(), sum: EntrySum::default() })
    }

    /// Adds a key in any spelling. Its value may be empty. If a key is added again, it keeps its first value.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), AddError> {
        let key = self.list.kind.normal_form(key)?;
        Ok(self.add_normal(&key, value)?)
    }

    /// Adds a key that is in normal form.
    pub(crate) fn add_normal(&mut self, key: &[u8], value: &[u8]) -> Result<(), SpillError> {
        let Self { list, added, names, sum } = self;
        if list.kind != KeyKind::Domain {
            let hash = list.key_salt.hash(key);
            list.push(Entry { group: hash, key: hash, position: *added, value })?;
            list.shortest_key = list.shortest_key.min(key.len());
            list.longest_key = list.longest_key.max(key.len());
            sum.add(key, value);
        } else if !key.contains(&b'.') && !is_address(key) {
            list.summary.single_label.note(|| text(key));
        } else {
            match names.entry(key.into()) {
                hash_map::Entry::Vacant(new) => _ = new.insert((*added, value.into())),
                hash_map::Entry::Occupied(first) => {
                    list.summary.repeated += 1;
                    if *first.get().1 != *value {
                        list.summary.conflicting.note(|| text(first.key()));
                    }
                }
            }
        }
        *added += 1;
        Ok(())
    }

    /// Drops repeated keys, and domains that lie below another entry. This reads all hashes once.
    pub fn finish(mut self) -> Result<List, SpillError> {
        if self.list.kind == KeyKind::Domain {
            self.list.keep_broadest(&self.names, &mut self.sum)?;
        } else {
            self.list.count_repeats()?;
        }
        self.list.summary.entries = self.list.kept() + self.list.summary.covered.count;
        self.list.entry_sum = self.sum.finish(self.list.has_repeats.contains(&true));
        Ok(self.list)
    }
}

impl List {
    fn push(&mut self, entry: Entry<'_>) -> Result<(), SpillError> {
        self.spill.push(entry)?;
        self.loads[usize::from(entry.group.partition())].add(entry.value);
        self.shortest_value = self.shortest_value.min(entry.value.len());
        self.longest_value = self.longest_value.max(entry.value.len());
        Ok(())
    }

    fn count_repeats(&mut self) -> Result<(), SpillError> {
        for (number, load) in (0..=u8::MAX).zip(&mut self.loads) {
            let partition = self.spill.read(number)?;
            for (later, first) in partition.repeats() {
                let [later, first] = [later, first].map(|offset| partition.entry_at(offset).0);
                self.has_repeats[usize::from(number)] = true;
                self.summary.repeated += 1;
                load.entries -= 1;
                load.value_bytes -= later.value.len() as u64;
                if later.value != first.value {
                    self.summary.conflicting.note(|| match later.value {
                        [] => format!("a repeat of entry {}", first.position + 1),
                        _ => format!("entry {}", later.position + 1),
                    });
                }
            }
        }
        Ok(())
    }

    fn keep_broadest(&mut self, names: &Names, sum: &mut EntrySum) -> Result<(), SpillError> {
        let mut in_order: Vec<_> =
            names.iter().map(|(name, (position, value))| (*position, &**name, &**value)).collect();
        in_order.sort_unstable_by_key(|(position, ..)| *position);
        in_order.retain(|(_, name, value)| {
            let Some((parent, (_, kept))) = parents(name).find_map(|parent| names.get_key_value(parent)) else {
                return true;
            };
            let example = || format!("{} (by {})", text(name), text(parent));
            self.summary.covered.note(example);
            if **value != **kept {
                self.summary.conflicting.note(example);
            }
            false
        });
        let names: Vec<_> = in_order.iter().map(|(_, name, _)| *name).collect();
        let groups;
        (self.crowded, groups) = loop {
            match CrowdedSuffixes::find(&self.key_salt, &names) {
                Some(found) => break found,
                None => self.key_salt = KeySalt(blake3::derive_key("silhouette-lists v1 next salt", &self.key_salt.0)),
            }
        };
        for ((position, name, value), group) in in_order.into_iter().zip(groups) {
            self.push(Entry { group, key: self.key_salt.hash(name), position, value })?;
            sum.add(name, value);
        }
        Ok(())
    }

    /// What these partitions hold together.
    pub(crate) fn load_of(&self, partitions: RangeInclusive<u8>) -> Load {
        partitions.map(|number| self.loads[usize::from(number)]).fold(Load::default(), |sum, load| Load {
            entries: sum.entries + load.entries,
            value_bytes: sum.value_bytes + load.value_bytes,
        })
    }

    /// Goes through the entries of these partitions, without repeats.
    pub(crate) fn for_each(
        &self,
        partitions: RangeInclusive<u8>,
        mut visit: impl FnMut(Entry<'_>),
    ) -> Result<(), SpillError> {
        for number in partitions {
            let partition = self.spill.read(number)?;
            let repeats = if self.has_repeats[usize::from(number)] { partition.repeats() } else { Vec::new() };
            let mut repeats = repeats.into_iter().peekable();
            for (offset, entry) in partition.entries() {
                if repeats.next_if(|(repeat, _)| *repeat == offset).is_none() {
                    visit(entry);
                }
            }
        }
        Ok(())
    }

    /// The kind of its keys.
    pub const fn kind(&self) -> KeyKind {
        self.kind
    }

    /// The number of entries that are published: all but the covered ones.
    pub fn kept(&self) -> u64 {
        self.load_of(0..=u8::MAX).entries
    }

    /// What became of the keys that were added.
    pub const fn summary(&self) -> &ListSummary {
        &self.summary
    }

    /// Whether any entry that is published has a value.
    pub fn has_values(&self) -> bool {
        self.load_of(0..=u8::MAX).value_bytes > 0
    }

    /// The lengths of the shortest and the longest value. The range is empty if the list is.
    pub const fn value_lengths(&self) -> RangeInclusive<usize> {
        self.shortest_value..=self.longest_value
    }

    /// The number of digits that all its hexadecimal keys have. A short list may lack other lengths by chance, so it has none.
    pub(crate) fn hash_digits(&self) -> Option<usize> {
        let is_uniform = self.kind == KeyKind::Hex && self.shortest_key == self.longest_key;
        (is_uniform && self.summary.entries > MIN_CAPACITY).then_some(self.longest_key)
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

    /// What a reader will find for a key. This goes through many entries, so it suits a few checks before publishing.
    pub fn vartime_find(&self, key: &[u8]) -> Result<Option<Hit>, AddError> {
        let key = self.kind.normal_form(key)?;
        let partition = self.spill.read(group_of(self.kind, &self.key_salt, &self.crowded, &key).partition())?;
        let find = |candidate: &[u8]| {
            let key = self.key_salt.hash(candidate);
            let (_, entry) = partition.entries().find(|(_, entry)| entry.key == key)?;
            Some(Hit { entry: candidate.to_vec(), value: entry.value.to_vec() })
        };
        Ok(candidates(self.kind, &key).into_iter().find_map(find))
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
