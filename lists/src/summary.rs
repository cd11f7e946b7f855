//! What became of the keys that were added to a list, in numbers and in sentences for its publisher.

use crate::{KeyKind, List};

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

    /// Adds the occurrences of a later tally.
    pub fn add(&mut self, later: &Self) {
        self.count += later.count;
        self.example = self.example.take().or_else(|| later.example.clone());
    }

    /// A line of a summary, such as `read: 2 entries, such as a.example`.
    pub(crate) fn line(&self, title: &str, one: &str, several: &str) -> String {
        match (self.count, &self.example) {
            (1, Some(example)) => format!("{title}: 1 {one}, {example}"),
            (count, Some(example)) => format!("{title}: {count} {several}, such as {example}"),
            (count, None) => format!("{title}: {count} {several}"),
        }
    }

    fn warning(&self, one: &str, several: &str) -> Option<String> {
        let (count, example) = (self.count, self.example.as_ref()?);
        Some(if count == 1 { format!("{one}: {example}") } else { format!("{count} {several}, such as {example}") })
    }
}

/// How one source or allowlist was read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileSummary {
    /// The form that was recognised, such as "hosts file".
    pub form: Option<&'static str>,
    /// The entries that the file has, including repeated and covered ones.
    pub read: Tally,
    /// The exceptions of a source.
    pub exceptions: Tally,
    /// The lines that gave neither, apart from blank lines and comments.
    pub skipped: Tally,
    /// What may not be intended.
    pub warnings: Vec<String>,
}

impl FileSummary {
    /// Lines for people: the form, and how many entries were read and how many lines skipped, with an example of each.
    pub fn lines(&self) -> Vec<String> {
        let exceptions = (self.exceptions.count > 0).then(|| self.exceptions.line("exceptions", "rule", "rules"));
        let lines = [
            self.form.map(|form| format!("form: {form}")),
            Some(self.read.line("read", "entry", "entries")),
            exceptions,
        ];
        lines.into_iter().flatten().chain([self.skipped.line("skipped", "line", "lines")]).collect()
    }
}

/// What became of the keys that were added to a list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListSummary {
    /// The number of different entries, including covered ones but not exempted ones.
    pub entries: u64,
    /// How many keys were added again.
    pub repeated: u64,
    /// Domains and URLs that were dropped, since they lie below another entry.
    pub covered: Tally,
    /// Entries that were dropped, since an exception or the allowlist exempts them.
    pub freed: Tally,
    /// Exceptions that lie within an entry.
    pub holes: Tally,
    /// Domains of one label, which were skipped since they would cover a whole top-level domain.
    pub single_label: Tally,
    /// Entries such as `co.uk`, which are listed although they cover the sites of many owners.
    pub public_suffixes: Tally,
    /// Repeated or covered entries whose value differs from the one that readers get.
    pub conflicting: Tally,
}

impl List {
    /// Lines for people: how many entries were covered by others, exempted and repeated, with examples.
    pub fn summary_lines(&self) -> Vec<String> {
        let (kind, ListSummary { covered, freed, holes, repeated, entries, .. }) = (self.kind(), &self.summary);
        let mut lines = Vec::new();
        if matches!(kind, KeyKind::Domain | KeyKind::Url) {
            lines.push(covered.line("covered by others", "entry", "entries"));
        }
        if freed.count > 0 {
            lines.push(freed.line("exempted", "entry", "entries"));
        }
        if holes.count > 0 {
            lines.push(holes.line("exceptions within entries", "exception", "exceptions"));
        }
        if *repeated > 0 {
            lines.push(format!("repeated: {repeated} of the entries that were read"));
        }
        if kind == KeyKind::Ip {
            let noun = if *entries == 1 { "entry" } else { "different entries" };
            lines.push(format!("prefixes: {}, from {entries} {noun}", self.kept()));
        }
        lines.extend_from_slice(&self.judgement.lines);
        lines
    }

    /// Sentences about entries that readers will not find as they were added, or that are probably mistakes.
    pub fn warnings(&self) -> Vec<String> {
        let ListSummary { single_label, public_suffixes, conflicting, .. } = &self.summary;
        let removal = |entry: &str| format!("to remove it, put the line ||{entry}^$badfilter into a file for --allow");
        let public_suffixes = public_suffixes
            .warning(
                "an entry is a public suffix, so every site below it is listed",
                "entries are public suffixes, so every site below them is listed",
            )
            .zip(public_suffixes.example.as_deref())
            .map(|(warning, example)| format!("{warning}; {}", removal(example)));
        let late_exceptions = self.late_exceptions.warning(
            "an exception might not exempt all earlier hosts, since more than a million come before it",
            "exceptions might not exempt all earlier hosts, since more than a million come before them",
        );
        let warnings = [
            single_label.warning(
                "an entry of one label was skipped, since it would cover a whole top-level domain",
                "entries of one label were skipped, since each would cover a whole top-level domain",
            ),
            conflicting.warning(
                "an entry's value is hidden, since an earlier or broader entry takes precedence",
                "entries have a value that is hidden, since an earlier or broader entry takes precedence",
            ),
            public_suffixes,
            late_exceptions.map(|warning| format!("{warning}; move exceptions into a file for --allow")),
            self.most_nested.as_ref().map(|(count, entry)| {
                format!(
                    "the entry {entry} has {count} exceptions within it, which enlarge every lookup; {}",
                    removal(entry)
                )
            }),
        ];
        warnings.into_iter().flatten().chain(self.judgement.warnings.iter().cloned()).collect()
    }
}
