//! Chooses the parser for a source, and turns its items into pairs to publish or keys to look up.

use std::collections::HashMap;

use silhouette_client::ValueType;

use super::{
    bare, csv,
    error::InputError,
    format::{Format, Layout},
    items::{Pair, Read},
    jsonl, lines,
    problem::{self, LocatedProblem, Place, Problem},
    source::Source,
    titles, tsv,
};

/// One worker's pairs, read from a file.
#[derive(Debug)]
pub(crate) struct Publication {
    /// The pairs, in the file's order.
    pub(crate) pairs: Vec<Pair>,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
    /// Whether the input came through a pipe and nothing shows that the last value is complete.
    pub(crate) may_be_cut_off: bool,
    /// Whether the input has keys without values, each of which was given an empty one.
    pub(crate) has_bare_keys: bool,
    /// The number of pairs that were dropped because they repeat an earlier one.
    pub(crate) repeats: usize,
    pub(super) source_name: String,
    pub(super) lines: Vec<usize>,
    pub(super) form: Option<&'static str>,
}

/// Keys to look up, read from a file.
#[derive(Debug, Default)]
pub(crate) struct KeysToFind {
    /// The keys, in the file's order.
    pub(crate) keys: Vec<Vec<u8>>,
    /// The line of each key.
    pub(crate) lines: Vec<usize>,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
    /// Each line that should have had a key, with what is wrong with it.
    pub(crate) bad_lines: Vec<(usize, InputError)>,
    /// Advice to select another column, if the keys are probably not those that are meant.
    pub(crate) wrong_column: Option<String>,
}

impl Source {
    /// Like [`Source::publication`], but also accepts input in which no key has a value.
    pub(crate) fn publication_or_keys(
        &self,
        content: &[u8],
        layout: Layout,
        kind: ValueType,
    ) -> Result<Publication, InputError> {
        let error = match self.publication(content, layout, kind) {
            Err(error @ InputError::Malformed { .. }) if !error.is_about_a_value() => error,
            other => return other,
        };
        let text = if layout.takes_any_bytes() { None } else { Some(self.text(content)?) };
        let keys = match &text {
            Some(text) => bare::keys(text, layout.format.or_else(|| self.format()), layout.header),
            None => (!content.contains(&b'\t')).then(|| tsv::keys(content, layout.header).map(Read::from)),
        };
        let Read { items, warnings, form, .. } = keys.ok_or(error)?.map_err(|problem| self.malformed(problem))?;
        let items: Vec<_> = items.into_iter().map(|(line, key)| (line, (key, Vec::new()))).collect();
        let publication = self.finish(Read { warnings, form, ..items.into() }, content, text.as_deref())?;
        Ok(Publication { has_bare_keys: true, ..publication })
    }

    /// Finds the pairs in what was read from this source.
    pub(crate) fn publication(
        &self,
        content: &[u8],
        layout: Layout,
        kind: ValueType,
    ) -> Result<Publication, InputError> {
        let text = if layout.takes_any_bytes() { None } else { Some(self.text(content)?) };
        let read = self.read_pairs_with(layout, kind, |layout| match &text {
            Some(text) => layout.pairs(self, text, kind),
            None => tsv::pairs(content, layout.header, kind).map(Read::of_untitled_table),
        })?;
        self.finish(read, content, text.as_deref())
    }

    /// Runs a parser, and points to `--header` if the first line seems to have column names.
    pub(super) fn read_pairs_with(
        &self,
        layout: Layout,
        kind: ValueType,
        read_with: impl Fn(Layout) -> Result<Read<Pair>, LocatedProblem>,
    ) -> Result<Read<Pair>, InputError> {
        let mut read = read_with(layout).map_err(|problem| {
            let header_helps =
                !layout.header && read_with(Layout { header: true, ..layout }).is_ok_and(|read| !read.items.is_empty());
            let advice = if header_helps { "; if the first line has column names, add --header" } else { "" };
            InputError::Malformed { source_name: self.to_string(), problem, advice }
        })?;
        if read.is_untitled_table && !layout.header {
            read.warnings.extend(titles::warning(&read.items, kind));
        }
        Ok(read)
    }

    /// Drops repeated pairs, and adds the warnings that apply to every format.
    pub(super) fn finish(
        &self,
        mut read: Read<Pair>,
        content: &[u8],
        text: Option<&str>,
    ) -> Result<Publication, InputError> {
        let ends_cleanly = problem::ends_cleanly(text.map_or(content, str::as_bytes));
        let open_end = read.items.last().filter(|_| !ends_cleanly).map(|(line, _)| problem::cut_off_warning(*line));
        let repeats = drop_repeats(&mut read.items).map_err(|problem| self.malformed(problem))?;
        if text.is_some() {
            read.warnings.extend(problem::key_warnings(read.items.iter().map(|(line, (key, _))| (*line, &key[..]))));
        }
        read.warnings.extend(open_end);
        let (lines, pairs) = read.items.into_iter().unzip();
        Ok(Publication {
            pairs,
            warnings: self.sentences(read.warnings),
            may_be_cut_off: open_end.is_some() && *self == Self::StandardInput,
            has_bare_keys: false,
            repeats,
            source_name: self.to_string(),
            lines,
            form: read.form,
        })
    }

    /// Finds the keys and ignores values.
    pub(crate) fn list(&self, content: &[u8], layout: Layout, kind: ValueType) -> Result<KeysToFind, InputError> {
        if layout.takes_any_bytes() {
            let items = tsv::keys(content, layout.header).map_err(|problem| self.malformed(problem))?;
            let (lines, keys) = items.into_iter().unzip();
            return Ok(KeysToFind { keys, lines, ..KeysToFind::default() });
        }
        self.finish_keys(layout.keys(self, &self.text(content)?, kind))
    }

    /// Adds the warnings that apply to keys in every format of text.
    pub(super) fn finish_keys(&self, read: Result<Read<Vec<u8>>, LocatedProblem>) -> Result<KeysToFind, InputError> {
        let mut read = read.map_err(|problem| self.malformed(problem))?;
        read.warnings.extend(problem::key_warnings(read.items.iter().map(|(line, key)| (*line, &key[..]))));
        let (lines, keys) = read.items.into_iter().unzip();
        Ok(KeysToFind { keys, lines, warnings: self.sentences(read.warnings), ..KeysToFind::default() })
    }
}

impl Publication {
    /// The number of pairs and the detected format, for the user.
    pub(crate) fn summary(&self) -> String {
        let form = self.form.map(|form| format!(", {form}")).unwrap_or_default();
        let repeats = match self.repeats {
            0 => String::new(),
            1 => ", and 1 repeat that was dropped".to_owned(),
            many => format!(", and {many} repeats that were dropped"),
        };
        format!("{}: {}{form}{repeats}", self.source_name, self.count())
    }

    /// How many pairs there are, in words.
    pub(crate) fn count(&self) -> String {
        let noun = if self.has_bare_keys { "key" } else { "pair" };
        match self.pairs.len() {
            1 => format!("1 {noun}"),
            many => format!("{many} {noun}s"),
        }
    }

    /// The place of a pair in the input.
    pub(crate) fn place(&self, index: usize) -> String {
        let line = self.lines.get(index).copied().unwrap_or_default();
        format!("{}, line {line}", self.source_name)
    }
}

impl Layout {
    /// Why the flags contradict each other or the file name, if they do.
    pub(crate) fn contradiction(self, source: Option<&Source>) -> Option<&'static str> {
        let format = self.format.or_else(|| source?.format());
        (self.header && format == Some(Format::Jsonl)).then_some("JSON has no header row; omit --header")
    }

    /// Reads the pairs of a text.
    fn pairs(self, source: &Source, text: &str, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
        match self.format.or_else(|| source.format()) {
            Some(Format::Csv) => csv::pairs(text, self.header, kind),
            Some(Format::Jsonl) => jsonl::pairs(text, kind),
            _ if self.header && lines::has_titled_columns(text) => csv::pairs(text, true, kind),
            _ if self.header => lines::pairs(&lines::without_titles(text), kind),
            Some(Format::Tsv) | None => lines::pairs(text, kind),
        }
    }

    /// Reads the keys of a text, with or without values.
    fn keys(self, source: &Source, text: &str, kind: ValueType) -> Result<Read<Vec<u8>>, LocatedProblem> {
        match self.format.or_else(|| source.format()) {
            Some(Format::Csv) => csv::keys(text, self.header),
            Some(Format::Jsonl) => jsonl::keys(text),
            _ if self.header && lines::has_titled_columns(text) => csv::keys(text, true),
            _ if self.header => lines::keys_to_find(&lines::without_titles(text), kind),
            Some(Format::Tsv) | None => lines::keys_to_find(text, kind),
        }
    }
}

/// Drops the pairs that repeat an earlier one, and returns their number. A key with two different values is an error.
fn drop_repeats(items: &mut Vec<(usize, Pair)>) -> Result<usize, LocatedProblem> {
    let count = items.len();
    let (mut first_of, mut is_first) = (HashMap::with_capacity(count), Vec::with_capacity(count));
    for (index, (line, (key, value))) in items.iter().enumerate() {
        let first = *first_of.entry(key).or_insert(index);
        let (earlier, (_, earlier_value)) = &items[first];
        if earlier_value != value {
            return Err(Place::line(*line).with(Problem::Repeated(*earlier)));
        }
        is_first.push(first == index);
    }
    drop(first_of);
    let mut is_first = is_first.into_iter();
    items.retain(|_| is_first.next() == Some(true));
    Ok(count - items.len())
}
