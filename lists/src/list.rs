//! The hashed entries of a list that is ready to be published.

use std::{fmt, ops::RangeInclusive};

use silhouette_pir::okvs::MIN_CAPACITY;

use crate::{
    AddError, Hit, KeyKind, ListSummary, SpillError, Tally,
    crowded::CrowdedBranches,
    hash::{KeyHash, KeySalt, MAX_FINGERPRINT_BYTES},
    index::Index,
    randomness::Randomness,
    reach::Judgement,
    sources::ListSource,
    spill::{Entry, Spill},
};

/// An entry whose values take no more bytes than this is never blamed for the cost of a list.
const NOTABLE_ENTRY_BYTES: u64 = 100;

/// How much of such an entry a message shows.
const SHOWN_CHARACTERS: usize = 100;

/// The number of some slots, and the sum of the lengths of their values.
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

/// The entries of a hashed list, ready to be published.
pub struct List {
    pub(crate) index: Index,
    /// See [`EntrySum`](crate::content::EntrySum).
    pub(crate) entry_sum: u128,
    pub(crate) summary: ListSummary,
    pub(crate) sources: Vec<ListSource>,
    /// The number of keys in each allowlist.
    pub(crate) allowlist_sizes: Vec<u64>,
    /// The entry whose value takes the most bytes in the buckets, after that number.
    pub(crate) largest_entry: Option<(u64, String)>,
    pub(crate) kept: u64,
    /// Exceptions that came too late for some hosts.
    pub(crate) late_exceptions: Tally,
    /// An entry with very many holes and entries within it, after their number.
    pub(crate) most_nested: Option<(usize, String)>,
    /// Describes the first source that has too many bad rows.
    pub(crate) bad_source: Option<String>,
    pub(crate) judgement: Judgement,
    pub(crate) randomness: Randomness,
    /// It still has the repeats of keys that cover only themselves.
    spill: Spill,
    /// Whether a partition has such repeats.
    has_repeats: [bool; 256],
    /// What each partition holds, without repeats.
    loads: Vec<Load>,
    /// The lengths of keys that cover only themselves.
    shortest_key: usize,
    longest_key: usize,
    shortest_value: usize,
    longest_value: usize,
}

impl List {
    pub(crate) fn new(kind: KeyKind, salt: KeySalt, randomness: Randomness) -> Self {
        Self {
            index: Index { kind, salt, crowded: CrowdedBranches::default(), has_holes: false },
            entry_sum: 0,
            summary: ListSummary::default(),
            sources: Vec::new(),
            allowlist_sizes: Vec::new(),
            largest_entry: None,
            kept: 0,
            late_exceptions: Tally::default(),
            most_nested: None,
            bad_source: None,
            judgement: Judgement::default(),
            randomness,
            spill: Spill::new(),
            has_repeats: [false; 256],
            loads: vec![Load::default(); 256],
            shortest_key: usize::MAX,
            longest_key: 0,
            shortest_value: usize::MAX,
            longest_value: 0,
        }
    }

    /// Adds a key that is its own group.
    pub(crate) fn push_key(&mut self, key: &[u8], position: u64, value: &[u8]) -> Result<(), SpillError> {
        self.shortest_key = self.shortest_key.min(key.len());
        self.longest_key = self.longest_key.max(key.len());
        let hash = self.index.salt.hash(key);
        self.push_entry(Entry { group: hash, key: hash, position, value })
    }

    pub(crate) fn push_entry(&mut self, entry: Entry<'_>) -> Result<(), SpillError> {
        self.shortest_value = self.shortest_value.min(entry.value.len());
        self.longest_value = self.longest_value.max(entry.value.len());
        self.push(entry)
    }

    pub(crate) fn push_hole(&mut self, group: KeyHash, key: KeyHash) -> Result<(), SpillError> {
        self.index.has_holes = true;
        self.push(Entry { group, key, position: 0, value: &[] })
    }

    fn push(&mut self, entry: Entry<'_>) -> Result<(), SpillError> {
        self.spill.push(entry)?;
        self.loads[usize::from(entry.group.partition())].add(entry.value);
        Ok(())
    }

    /// Counts the keys that were pushed again, and leaves them out from now on.
    pub(crate) fn drop_repeats(&mut self) -> Result<(), SpillError> {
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
        self.kept = self.load_of(0..=u8::MAX).entries;
        self.summary.entries = self.kept;
        Ok(())
    }

    /// What these partitions hold together.
    pub(crate) fn load_of(&self, partitions: RangeInclusive<u8>) -> Load {
        partitions.map(|number| self.loads[usize::from(number)]).fold(Load::default(), |sum, load| Load {
            entries: sum.entries + load.entries,
            value_bytes: sum.value_bytes + load.value_bytes,
        })
    }

    /// Goes through the slots of these partitions, without repeats.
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
        self.index.kind
    }

    /// The number of entries that are published: all but the covered ones. Ranges of addresses count as their prefixes.
    pub const fn kept(&self) -> u64 {
        self.kept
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

    /// Takes note of an entry whose value is stored this many times. `name` gives nothing if the entry is allowed.
    pub(crate) fn weigh(&mut self, value: &[u8], copies: u64, name: impl FnOnce() -> Option<String>) {
        let bytes = copies * value.len() as u64;
        if bytes > self.largest_entry.as_ref().map_or(NOTABLE_ENTRY_BYTES, |(most, _)| *most)
            && let Some(name) = name()
        {
            let name: String = name.escape_debug().take(SHOWN_CHARACTERS).collect();
            self.largest_entry = Some((bytes, format!("{name}, with a value of {} bytes", value.len())));
        }
    }

    /// Describes the entry that takes the most space, unless all are small.
    pub fn costliest_entry(&self) -> Option<String> {
        let nested = self.most_nested.as_ref().map(|(count, entry)| {
            ((count * MAX_FINGERPRINT_BYTES) as u64, format!("{entry}, with {count} exceptions within it"))
        });
        nested.max(self.largest_entry.clone()).map(|(_, description)| description)
    }

    /// Rewrites the entries that later warnings and errors quote, since a feed may repeat its credentials in an entry.
    #[doc(hidden)]
    pub fn redact_quotations(&mut self, redact: impl Fn(&str) -> String) {
        if let Some((_, entry)) = &mut self.largest_entry {
            *entry = redact(entry);
        }
        if let Some((_, entry)) = &mut self.most_nested {
            *entry = redact(entry);
        }
    }

    /// The number of digits that all its hexadecimal keys have. A short list may lack other lengths by chance, so it has none.
    pub(crate) fn hash_digits(&self) -> Option<usize> {
        let is_uniform = self.kind() == KeyKind::Hex && self.shortest_key == self.longest_key;
        (is_uniform && self.summary.entries > MIN_CAPACITY).then_some(self.longest_key)
    }

    /// What a reader will find for a key. This goes through many entries, so it suits a few checks before publishing.
    pub fn vartime_find(&self, key: &[u8]) -> Result<Option<Hit>, AddError> {
        let key = self.kind().normal_form(key)?;
        let group = self.index.group_of(&key);
        let partition = self.spill.read(group.partition())?;
        let members: Vec<_> =
            partition.entries().map(|(_, entry)| entry).filter(|entry| entry.group == group).collect();
        let find = |hash| members.iter().find(|entry| entry.key == hash).map(|entry| entry.value.to_vec());
        Ok(self.index.search(&key, group, find))
    }
}

impl fmt::Debug for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("List").field("kind", &self.kind()).finish_non_exhaustive()
    }
}
