//! The entries of a list of addresses and ranges.

use super::{Entries, Role};
use crate::{
    builder::range_of,
    file::{
        finding::{Finding, Source, excerpt},
        line,
    },
};

impl Entries<'_> {
    pub(super) fn add_line_of_addresses(&mut self, source: Source<'_>) {
        let text = line::trim(source.text);
        let entry = line::unquote(line::without_comment(text));
        if !line::is_comment(text) && !entry.is_empty() {
            self.add_range(source, line::without_count(entry), b"");
        }
    }

    pub(super) fn add_range(&mut self, source: Source<'_>, text: &str, value: &[u8]) {
        let Ok(range) = range_of(text.as_bytes()) else { return self.reject(Finding::Invalid, source) };
        match self.role {
            Role::Source => self.builder.add_range(range, value),
            Role::Allowlist => self.builder.allow_range(range),
        }
        self.read.note(|| excerpt(text));
        if range.is_everything() && self.role == Role::Allowlist {
            self.note(Finding::Everything, source);
        } else if range.has_host_bits(text) {
            self.note(Finding::HostBits, source);
        }
    }
}
