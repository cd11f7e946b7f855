//! Finds the exceptions of a file that concern its entries. A list has no exceptions, so those lead to a warning.

use std::collections::HashSet;

use super::entries::Source;
use crate::{KeyKind, Tally, domain::parents};

/// The most bytes of names that are kept for the comparison: those of about a million hosts.
const MAX_BYTES: usize = 24 << 20;

/// The hosts and exceptions of a file so far, in any order.
#[derive(Default)]
pub(super) struct Exceptions {
    all: Tally,
    /// The names that exceptions exempt, with their lines.
    exempt: Vec<(usize, String)>,
    /// The normal forms of the hosts, one per line.
    listed: Vec<u8>,
    bytes: usize,
}

impl Exceptions {
    pub(super) fn add_host(&mut self, host: &[u8]) {
        if self.reserve(host.len() + 1) {
            self.listed.extend(host.iter().chain(b"\n"));
        }
    }

    pub(super) fn add_exception(&mut self, line: usize, name: &str) {
        self.all.note(|| Source { line, text: name }.to_string());
        if self.reserve(name.len() + size_of::<(usize, String)>()) {
            self.exempt.push((line, name.to_ascii_lowercase()));
        }
    }

    fn reserve(&mut self, bytes: usize) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        self.bytes <= MAX_BYTES
    }

    /// The exceptions for a listed name, or for a name above or below one; all of them if there are too many names.
    pub(super) fn overruled(self, kind: KeyKind) -> Tally {
        if self.exempt.is_empty() || self.bytes > MAX_BYTES {
            return self.all;
        }
        let listed: HashSet<_> = self.listed.split(|byte| *byte == b'\n').filter(|name| !name.is_empty()).collect();
        let above: HashSet<_> = listed.iter().flat_map(|name| parents(name)).collect();
        let mut overruled = Tally::default();
        for (line, text) in &self.exempt {
            let name = text.as_bytes();
            let is_covered = kind == KeyKind::Domain && parents(name).any(|parent| listed.contains(parent));
            if listed.contains(name) || above.contains(name) || is_covered {
                overruled.note(|| Source { line: *line, text }.to_string());
            }
        }
        overruled
    }
}
