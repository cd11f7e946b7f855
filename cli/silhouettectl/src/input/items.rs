//! What the parser of each format returns.

use std::hash::BuildHasher as _;

use silhouette_table::{Likelihood, SLIGHT_HEADER};

use super::problem::{LocatedProblem, Place, Problem, Warning};
use crate::value_type::ValueType;

/// Keys and their values, each with the line in which it begins. They share one buffer, since a million allocations take longer than
/// the parsing does. A key without a value has an empty one.
#[derive(Debug, Default)]
pub(crate) struct Pairs {
    bytes: Vec<u8>,
    entries: Vec<Entry>,
}

/// Where a pair ends in the buffer. It begins where the previous one ends.
#[derive(Debug, Clone, Copy)]
struct Entry {
    line: usize,
    key_end: usize,
    value_end: usize,
}

impl Pairs {
    pub(super) fn push(&mut self, line: usize, key: &[u8], value: &[u8]) {
        self.bytes.extend_from_slice(key);
        let key_end = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.entries.push(Entry { line, key_end, value_end: self.bytes.len() });
    }

    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The bytes of all keys and values together.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(crate) fn line(&self, index: usize) -> usize {
        self.entries[index].line
    }

    pub(crate) fn get(&self, index: usize) -> (&[u8], &[u8]) {
        let start = index.checked_sub(1).map_or(0, |previous| self.entries[previous].value_end);
        let Entry { key_end, value_end, .. } = self.entries[index];
        (&self.bytes[start..key_end], &self.bytes[key_end..value_end])
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&[u8], &[u8])> + Clone {
        (0..self.len()).map(|index| self.get(index))
    }

    pub(crate) fn keys(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// The same keys and lines with other values. An error comes with the index of its pair.
    pub(crate) fn convert_values<E>(&self, convert: impl Fn(&[u8]) -> Result<Vec<u8>, E>) -> Result<Self, (usize, E)> {
        let mut converted = Self::default();
        for (index, (key, value)) in self.iter().enumerate() {
            converted.push(self.line(index), key, &convert(value).map_err(|error| (index, error))?);
        }
        Ok(converted)
    }

    /// Each key with its line.
    pub(crate) fn numbered_keys(&self) -> impl Iterator<Item = (usize, &[u8])> + Clone {
        self.entries.iter().map(|entry| entry.line).zip(self.keys())
    }

    /// Drops the pairs that repeat an earlier one, and returns their number. A key with two different values is an error.
    pub(super) fn drop_repeats(&mut self) -> Result<usize, LocatedProblem> {
        // Sorting the keys' hashes is several times faster than a hash table, which misses the cache for each key.
        let hasher = foldhash::quality::RandomState::default();
        let mut hashes: Vec<_> = self.keys().map(|key| hasher.hash_one(key)).collect();
        hashes.sort_unstable();
        let repeated = hashes.chunk_by(|one, next| one == next).filter(|equal| equal.len() > 1);
        let mut first_of: Vec<_> = repeated.map(|equal| (equal[0], None)).collect();
        if first_of.is_empty() {
            return Ok(0);
        }

        let mut kept = Self::default();
        for (index, (key, value)) in self.iter().enumerate() {
            let found = first_of.binary_search_by_key(&hasher.hash_one(key), |(hash, _)| *hash);
            let first = found.map_or(index, |found| *first_of[found].1.get_or_insert(index));
            if first == index || self.get(first).0 != key {
                kept.push(self.line(index), key, value);
            } else if self.get(first).1 != value {
                return Err(Place::line(self.line(index)).with(Problem::Repeated(self.line(first))));
            }
        }
        Ok(std::mem::replace(self, kept).len() - self.len())
    }
}

/// What a command needs of the values in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Values {
    Required,
    /// Either all keys have a value, or none has.
    Optional,
    Ignored,
}

/// The content of a file.
#[derive(Debug, Default)]
pub(super) struct Read {
    pub(super) pairs: Pairs,
    pub(super) warnings: Vec<Warning>,
    /// The format that was detected, if neither the file's name nor a flag gives it.
    pub(super) form: Option<&'static str>,
    /// Whether there are only keys, each of which was given an empty value.
    pub(super) has_bare_keys: bool,
    /// The line of a pair that probably has column names.
    pub(super) header_line: Option<usize>,
    /// Whether a final quote or bracket belongs to the format, and so shows that the last value is complete.
    pub(super) has_closing_marks: bool,
}

impl Read {
    /// Has room for the pairs of this content, so that the buffer need not double beyond it.
    pub(super) fn sized_for(content: impl AsRef<[u8]>) -> Self {
        let mut read = Self::default();
        // Without that much memory, the selected columns may still fit.
        let _ = read.pairs.bytes.try_reserve_exact(content.as_ref().len());
        read
    }

    /// Takes note of a pair that may have column names. Those are not valid JSON, and a document may well differ from the others.
    pub(super) fn suspect_header(&mut self, suspected: Option<(usize, Likelihood)>, kind: ValueType) {
        match suspected.filter(|_| kind != ValueType::Json) {
            Some((line, Likelihood::Slight)) => self.warnings.insert(0, Warning::new(line, SLIGHT_HEADER)),
            Some((line, _)) => self.header_line = Some(line),
            None => {}
        }
    }

    /// Each line with its key and value, for tests.
    #[cfg(test)]
    pub(super) fn listed(&self) -> Vec<(usize, String, String)> {
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let pair = |(index, (key, value))| (self.pairs.line(index), text(key), text(value));
        self.pairs.iter().enumerate().map(pair).collect()
    }
}
