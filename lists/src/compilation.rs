//! Builds one list from several allowlists and sources, in the same way for the command line and for Python.

use std::io::{self, Read};

use crate::{
    AddError, Allowlist, FileError, FileSummary, KeyKind, Layout, List, ListBuilder, ReadProgress, SpillError, Tally,
};

/// Puts inputs into the order in which they are read, with allowlists first, and gives each a title such as `source 2`.
pub fn arrange<T>(inputs: impl IntoIterator<Item = T>, is_allowlist: impl Fn(&T) -> bool) -> Vec<(String, T)> {
    let (allowlists, sources): (Vec<_>, Vec<_>) = inputs.into_iter().partition(is_allowlist);
    let numbered = |role: &'static str, inputs: Vec<T>| (1..).map(move |number| format!("{role} {number}")).zip(inputs);
    numbered("allowlist", allowlists).chain(numbered("source", sources)).collect()
}

/// The last segment of a path or URL.
pub(crate) fn file_name(path: &str) -> &str {
    path.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or(path).trim()
}

/// A source or an allowlist.
#[derive(Debug, Clone)]
pub struct Input {
    /// What messages call it.
    pub name: String,
    /// See [`ListBuilder::begin_source`].
    pub identity: String,
    /// Whether its keys must not be listed.
    pub is_allowlist: bool,
    /// See [`Allowlist::downloaded`].
    pub is_downloaded: bool,
}

/// What the inputs of a list have.
#[derive(Debug, Default)]
pub struct Report {
    /// Each input that has been read, with its summary.
    pub inputs: Vec<(Input, FileSummary)>,
    /// The entries of all sources together.
    pub read: Tally,
    /// Their skipped lines.
    pub skipped: Tally,
    /// The summary for people.
    pub lines: Vec<String>,
    /// What may not be intended.
    pub warnings: Vec<String>,
}

/// A list that takes in its inputs one by one.
#[derive(Debug)]
pub struct Compilation {
    builder: ListBuilder,
    inputs: Vec<Input>,
    report: Report,
}

impl Compilation {
    /// Begins a list of inputs that are [arranged](arrange).
    pub fn new(kind: KeyKind, inputs: Vec<Input>) -> Result<Self, getrandom::Error> {
        let mut compilation = Self { builder: ListBuilder::new(kind)?, inputs, report: Report::default() };
        let paths = compilation.inputs.iter().flat_map(|input| [&input.name, &input.identity]);
        compilation.builder.input_file_names = paths.map(|path| file_name(path).to_owned()).collect();
        compilation.begin_input();
        Ok(compilation)
    }

    /// The list so far.
    pub const fn builder(&self) -> &ListBuilder {
        &self.builder
    }

    /// The summaries so far.
    pub const fn report(&self) -> &Report {
        &self.report
    }

    fn current(&self) -> Option<&Input> {
        self.inputs.get(self.report.inputs.len())
    }

    /// Whether the current input is an allowlist.
    pub fn is_at_allowlist(&self) -> bool {
        self.current().is_some_and(|input| input.is_allowlist)
    }

    /// What begins a sentence about the current input: its name, if there are several.
    pub fn prefix(&self) -> String {
        self.current().filter(|_| self.inputs.len() > 1).map(|input| format!("{}: ", input.name)).unwrap_or_default()
    }

    fn begin_input(&mut self) {
        let has_several_sources = self.inputs.iter().filter(|input| !input.is_allowlist).count() > 1;
        if let Some(source) = self.current().filter(|input| has_several_sources && !input.is_allowlist).cloned() {
            self.builder.begin_source(&source.name, &source.identity);
        }
    }

    /// Reads the current input as a file, and moves on to the next. See [`ListBuilder::read_file`].
    pub fn read_file(
        mut self,
        content: impl Read,
        layout: Layout<'_>,
        parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
    ) -> Result<Self, FileError> {
        let summary;
        if let Some(&Input { is_allowlist: true, is_downloaded, .. }) = self.current() {
            let allowlist = Allowlist { builder: self.builder, is_downloaded };
            (Allowlist { builder: self.builder, .. }, summary) =
                allowlist.read_file_as(content, layout, on_progress)?;
        } else {
            (self.builder, summary) = self.builder.read_file_as(content, layout, parse_value, on_progress)?;
        }
        self.end_input(summary);
        Ok(self)
    }

    /// Adds a key of the current input, if that is not a file.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), AddError> {
        if self.is_at_allowlist() { Ok(self.builder.allow(key)?) } else { self.builder.add(key, value) }
    }

    /// Moves on to the next input, after the keys of the current one have been [added](Self::add).
    pub fn end_keys(&mut self, mut summary: FileSummary) {
        if let Some(&Input { is_allowlist: true, is_downloaded, .. }) = self.current() {
            self.builder.end_allowlist(&mut summary, is_downloaded);
        }
        self.end_input(summary);
    }

    fn end_input(&mut self, summary: FileSummary) {
        let Some(input) = self.current().cloned() else { return };
        let (prefix, report) = (self.prefix(), &mut self.report);
        if !input.is_allowlist {
            report.read.add(&summary.read);
            report.skipped.add(&summary.skipped);
        }
        report.lines.extend(summary.lines().iter().map(|line| format!("{prefix}{line}")));
        report.warnings.extend(summary.warnings.iter().map(|warning| format!("{prefix}{warning}")));
        report.inputs.push((input, summary));
        self.begin_input();
    }

    /// See [`ListBuilder::finish`].
    pub fn finish(self) -> Result<(List, Report), SpillError> {
        let (list, mut report) = (self.builder.finish()?, self.report);
        report.lines.extend(list.summary_lines());
        report.warnings.extend(list.warnings());
        Ok((list, report))
    }
}
