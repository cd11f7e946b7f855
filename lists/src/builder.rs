//! Collects the entries of a hashed list, and drops those that add nothing or that an exception exempts.

use std::{collections::HashMap, fmt, mem};

use thiserror::Error;

use crate::{
    FileSummary, InvalidKey, KeyKind, List, ListSummary, SpillError,
    content::EntrySum,
    crowded::CrowdedBranches,
    hash::KeySalt,
    host::is_address,
    index::HOLE,
    randomness::Randomness,
    ranges::{Range, Ranges},
    reach::Reach,
    rules::{Effect, Exception, Forms, Rules, Slot, text},
    sources::ListSource,
    spill::Entry,
};

/// Up to this many hosts wait in memory for exceptions that may follow them. A longer list is hashed as it is read.
const MAX_WAITING_HOSTS: usize = if cfg!(test) { 100 } else { 1 << 20 };

/// More slots within one entry get a warning, since they share a bucket. Real lists have fewer than ten.
const NOTABLE_NESTED_SLOTS: usize = 200;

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

/// Collects the entries of a hashed list. Beyond a few million keys, their hashes go to a file in the temporary folder
/// (`TMPDIR`), which has no name and so leaves nothing behind. Domains, URLs and ranges are kept whole, in memory.
pub struct ListBuilder {
    list: List,
    added: u64,
    rules: Rules,
    ranges: Ranges,
    reach: Reach,
    waiting_hosts: Vec<WaitingHost>,
    sum: EntrySum,
    /// The names of the files that the list is made of, as far as they are known.
    pub(crate) input_file_names: Vec<String>,
}

struct WaitingHost {
    name: Box<[u8]>,
    forms: Forms,
    position: u64,
    value: Box<[u8]>,
}

/// The keys that a list must not have, whatever its sources say.
///
/// ```
/// use silhouette_lists::{Allowlist, KeyKind};
///
/// let mut allowlist = Allowlist::new(KeyKind::Domain)?;
/// allowlist.add(b"help.ads.example")?;
/// let mut builder = allowlist.into_builder();
/// builder.add(b"ads.example", b"")?;
/// let list = builder.finish()?;
/// assert!(list.vartime_find(b"www.ads.example")?.is_some());
/// assert!(list.vartime_find(b"help.ads.example")?.is_none());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Allowlist {
    pub(crate) builder: ListBuilder,
    pub(crate) is_downloaded: bool,
}

impl Allowlist {
    /// Begins an empty allowlist.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub fn new(kind: KeyKind) -> Result<Self, getrandom::Error> {
        Ok(Self { builder: ListBuilder::new(kind)?, is_downloaded: false })
    }

    /// Begins an allowlist for a list that is [seeded](ListBuilder::seeded), as only tests may do.
    #[doc(hidden)]
    pub fn seeded(kind: KeyKind, seed: u64) -> Result<Self, getrandom::Error> {
        Ok(Self { builder: ListBuilder::seeded(kind, seed)?, is_downloaded: false })
    }

    /// Says that the next [file](Self::read_file) is a download. Unlike an owner's own file, it then gets a warning if it is empty,
    /// and none for lines without effect.
    #[must_use]
    pub fn downloaded(self) -> Self {
        Self { is_downloaded: true, ..self }
    }

    /// Exempts a key in any spelling, or a range of addresses. A domain exempts only itself. A URL also exempts what lies below it,
    /// except for other entries. [Files](Self::read_file) have further rules.
    pub fn add(&mut self, key: &[u8]) -> Result<(), InvalidKey> {
        self.builder.allow(key)
    }

    /// Begins the list to which this applies.
    pub fn into_builder(self) -> ListBuilder {
        self.builder
    }
}

impl ListBuilder {
    /// Begins an empty list.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub fn new(kind: KeyKind) -> Result<Self, getrandom::Error> {
        Self::drawing_from(kind, Randomness::new())
    }

    /// Begins a list whose salts follow from a seed. This is only for tests, since anyone could predict such salts.
    #[doc(hidden)]
    pub fn seeded(kind: KeyKind, seed: u64) -> Result<Self, getrandom::Error> {
        Self::drawing_from(kind, Randomness::seeded(seed))
    }

    fn drawing_from(kind: KeyKind, randomness: Randomness) -> Result<Self, getrandom::Error> {
        Ok(Self {
            list: List::new(kind, KeySalt(randomness.salt()?), randomness),
            added: 0,
            rules: Rules::new(kind),
            ranges: Ranges::default(),
            reach: Reach::new(kind),
            waiting_hosts: Vec::new(),
            sum: EntrySum::default(),
            input_file_names: Vec::new(),
        })
    }

    /// The kind of its keys.
    pub const fn kind(&self) -> KeyKind {
        self.list.kind()
    }

    /// What has become of the keys so far. Most of it is known only once the list is [finished](Self::finish).
    pub const fn summary(&self) -> &ListSummary {
        self.list.summary()
    }

    /// Says that the following entries come from one of several sources. The list is then refused if that source is empty, or
    /// has halved since the list in service. Messages show its `name`. Its `identity`, such as a path, must be the same in every
    /// publication, and is published only as a salted hash.
    pub fn begin_source(&mut self, name: &str, identity: &str) {
        let source = ListSource::new(name, identity, &self.list.sources);
        self.list.sources.push(source);
    }

    /// Adds a key in any spelling, or a range of addresses. Its value may be empty. If a key is added again, it keeps its first
    /// value.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), AddError> {
        if self.kind() == KeyKind::Ip {
            self.add_range(range_of(key)?, value);
        } else {
            self.add_normal(&self.kind().normal_form(key)?, Forms::PLAIN, value)?;
        }
        Ok(())
    }

    /// Adds a key that is in normal form, other than an address.
    pub(crate) fn add_normal(&mut self, key: &[u8], forms: Forms, value: &[u8]) -> Result<(), SpillError> {
        let position = self.count_entry();
        self.list.weigh(value, 1, || (!self.rules.frees(key, forms)).then(|| text(key)));
        match self.kind() {
            KeyKind::Domain | KeyKind::Url if !key.iter().any(|byte| b"./".contains(byte)) && !is_address(key) => {
                self.list.summary.single_label.note(|| text(key));
            }
            KeyKind::Domain | KeyKind::Url => self.rules.add_entry(key, forms, position, value, &mut self.list.summary),
            KeyKind::Host if position < MAX_WAITING_HOSTS as u64 => {
                self.waiting_hosts.push(WaitingHost { name: key.into(), forms, position, value: value.into() });
            }
            KeyKind::Host => {
                // In their order, so that a repeated host keeps its first value.
                self.hash_waiting_hosts()?;
                self.hash_now(key, forms, position, value)?;
            }
            _ => self.hash_now(key, forms, position, value)?,
        }
        Ok(())
    }

    pub(crate) fn add_range(&mut self, range: Range, value: &[u8]) {
        let position = self.count_entry();
        if !value.is_empty() {
            self.list.weigh(value, range.slots(), || (!self.ranges.is_allowed(range)).then(|| range.to_string()));
        }
        self.ranges.add(range, position, value);
    }

    /// See [`Allowlist::add`].
    pub(crate) fn allow(&mut self, key: &[u8]) -> Result<(), InvalidKey> {
        if self.kind() == KeyKind::Ip {
            self.allow_range(range_of(key)?);
        } else {
            self.add_exception(&self.kind().normal_form(key)?, Exception::Name, Forms::ALLOWLIST);
        }
        Ok(())
    }

    pub(crate) fn allow_range(&mut self, range: Range) {
        self.ranges.allow(range);
        self.reach.allow_range(range);
    }

    /// Records the size of an allowlist, and warns if it is an empty download.
    pub(crate) fn end_allowlist(&mut self, summary: &mut FileSummary, is_downloaded: bool) {
        self.list.allowlist_sizes.push(summary.read.count);
        self.reach.end_allowlist(is_downloaded);
        if is_downloaded && summary.read.count == 0 {
            let warning = "it is empty, so its download may have failed; if it is meant to be empty, leave it out";
            summary.warnings.push(warning.to_owned());
        }
    }

    pub(crate) fn begin_file(&mut self) {
        self.reach.begin_file(self.list.sources.last().map(|source| source.name.clone()), self.added);
    }

    /// Notes that the current source has too many bad rows.
    pub(crate) fn note_bad_rows(&mut self, bad: u64, all: u64) {
        let name = self.list.sources.last().map_or("the file", |source| &source.name);
        self.list.bad_source.get_or_insert(format!("{bad} of the {all} rows of {name} are bad"));
    }

    /// A filter, unlike a feed, is expected to have exceptions for its own entries.
    pub(crate) fn end_file(&mut self, is_filter: bool) {
        self.reach.end_file(is_filter.then_some(self.added));
    }

    pub(crate) fn add_exception(&mut self, key: &[u8], exception: Exception, forms: Forms) {
        if self.kind() == KeyKind::Host && self.added > MAX_WAITING_HOSTS as u64 {
            self.list.late_exceptions.note(|| text(key));
        }
        self.rules.add_exception(key, exception, forms);
        self.reach.add_exception(key, exception, forms == Forms::ALLOWLIST);
    }

    /// Counts a URL that lists its whole site, since it has only a fragment after its host.
    pub(crate) fn note_fragment(&mut self, example: impl FnOnce() -> String) {
        self.reach.fragments.note(example);
    }

    /// Whether the exceptions so far free an entry for a host or URL in normal form.
    pub(crate) fn frees(&self, key: &[u8], forms: Forms) -> bool {
        self.rules.frees(key, forms)
    }

    /// Returns the entry's position.
    fn count_entry(&mut self) -> u64 {
        if let Some(source) = self.list.sources.last_mut() {
            source.entries += 1;
        }
        self.added += 1;
        self.added - 1
    }

    /// Adds an entry that covers only itself, unless it is freed.
    fn hash_now(&mut self, key: &[u8], forms: Forms, position: u64, value: &[u8]) -> Result<(), SpillError> {
        if self.rules.frees(key, forms) {
            self.list.summary.freed.note(|| text(key));
            self.reach.note(Effect::Freed { node: key, entry: key, positions: [position; 2] });
            return Ok(());
        }
        self.sum.add(key, value);
        self.list.push_key(key, position, value)
    }

    fn hash_waiting_hosts(&mut self) -> Result<(), SpillError> {
        for WaitingHost { name, forms, position, value } in mem::take(&mut self.waiting_hosts) {
            self.hash_now(&name, forms, position, &value)?;
        }
        Ok(())
    }

    /// Drops repeated and exempted keys, and those that lie below another entry. This reads all hashes once.
    pub fn finish(mut self) -> Result<List, SpillError> {
        self.hash_waiting_hosts()?;
        let Self { mut list, rules, mut ranges, mut reach, mut sum, .. } = self;
        match list.kind() {
            KeyKind::Text | KeyKind::Hex | KeyKind::Host => list.drop_repeats()?,
            KeyKind::Domain | KeyKind::Url => {
                let slots = rules.slots(&mut list.summary, &mut |effect| reach.note(effect));
                list.place(&slots, &mut sum)?;
                list.summary.entries = list.kept() + list.summary.covered.count;
            }
            KeyKind::Ip => {
                let prefixes = ranges.prefixes(&mut list.summary);
                let slots = prefixes.iter().map(|(node, position, value)| Slot {
                    node,
                    within: None,
                    entry: Some((*position, *value)),
                });
                list.place(&slots.collect::<Vec<_>>(), &mut sum)?;
            }
        }
        list.judgement = reach.judge((list.kind() == KeyKind::Ip).then(|| ranges.coverage()).as_ref());
        list.entry_sum = sum.finish(list.summary.repeated > 0);
        Ok(list)
    }
}

impl List {
    /// Finds the groups of the entries and holes of a tree, and hashes them.
    fn place(&mut self, slots: &[Slot<'_>], sum: &mut EntrySum) -> Result<(), SpillError> {
        let kind = self.kind();
        let (outermost, nested): (Vec<_>, Vec<_>) = slots.iter().partition(|slot| slot.within.is_none());
        let nodes: Vec<_> = outermost.iter().map(|slot| slot.node).collect();
        let groups;
        (self.index.crowded, groups) = loop {
            match CrowdedBranches::find(kind, &self.index.salt, &nodes) {
                Some(found) => break found,
                None => {
                    self.index.salt = KeySalt(blake3::derive_key("silhouette-lists v1 next salt", &self.index.salt.0));
                }
            }
        };
        let nested_groups: Vec<_> = nested.iter().map(|slot| (*slot, self.index.group_of(slot.node))).collect();
        for (slot, group) in groups.into_iter().map(|(index, group)| (outermost[index], group)).chain(nested_groups) {
            match slot.entry {
                Some((position, value)) => {
                    self.push_entry(Entry { group, key: self.index.entry_hash(group, slot.node), position, value })?;
                }
                None => self.push_hole(group, self.index.hole_hash(slot.node))?,
            }
        }
        for slot in slots {
            match slot.entry {
                Some((_, value)) => {
                    sum.add(slot.node, value);
                    self.kept += 1;
                    if kind != KeyKind::Ip && is_public_suffix(slot.node) {
                        self.summary.public_suffixes.note(|| text(slot.node));
                    }
                }
                None => sum.add(&[HOLE, slot.node].concat(), b""),
            }
            slot.note_hole(kind, &mut self.summary.holes);
        }
        self.most_nested = most_nested(&nested);
        Ok(())
    }
}

/// The entry that has the most slots within it, if they are many.
fn most_nested(nested: &[&Slot<'_>]) -> Option<(usize, String)> {
    let mut counts = HashMap::<_, usize>::new();
    for within in nested.iter().filter_map(|slot| slot.within) {
        *counts.entry(within).or_default() += 1;
    }
    let (count, entry) = counts.into_iter().map(|(entry, count)| (count, entry)).max()?;
    (count > NOTABLE_NESTED_SLOTS).then(|| (count, text(entry)))
}

/// A range, or a single address in any form that a reader may give.
pub(crate) fn range_of(typed: &[u8]) -> Result<Range, InvalidKey> {
    let typed = str::from_utf8(typed).map_or("", str::trim);
    // Of a range with a mistake, a parser of URLs would keep the first address.
    let as_key = || {
        let address = KeyKind::Ip.normal_form(typed.as_bytes()).ok()?;
        Range::parse(str::from_utf8(&address).ok()?).filter(|_| typed.contains("://") || !typed.contains('/'))
    };
    Range::parse(typed).or_else(as_key).ok_or(InvalidKey::not_a_range())
}

impl fmt::Debug for ListBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ListBuilder").field("kind", &self.kind()).finish_non_exhaustive()
    }
}

/// Whether a registry offers the names below an entry to the public, as with `co.uk`. Hosting services are left out, since lists
/// block those on purpose.
fn is_public_suffix(entry: &[u8]) -> bool {
    let host = str::from_utf8(entry).ok().filter(|entry| !entry.contains('/'));
    host.and_then(psl2::lookup).is_some_and(|host| host.is_icann() && host.is_public_suffix())
}
