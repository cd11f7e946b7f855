//! Chooses the parser for a file, and turns what it finds into pairs to publish or keys to look up.

use silhouette_client::ValueType;
use silhouette_table::{Columns, Problem as TableProblem};

use super::{
    error::InputError,
    format::{Format, Layout, extension},
    items::{Pairs, Read, Values},
    jsonl,
    odd_keys::key_warnings,
    problem::{LocatedProblem, Place, Problem, Warning},
    records,
    source::{Content, Source},
    table, tsv,
};

/// The warning about a pipe that may have been cut off.
const OPEN_END: &str = "the last line has no line end; if the input was cut off, its value is incomplete";

/// A file, with the flags that say how to read it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct InputFile<'a> {
    pub(crate) source: &'a Source,
    pub(crate) layout: Layout,
    pub(crate) columns: Option<&'a Columns>,
    /// A list is never a JSON dictionary, since that is how a feed reports an error.
    pub(crate) is_for_round: bool,
}

/// One worker's pairs, read from a file.
#[derive(Debug)]
pub(crate) struct Publication {
    /// The pairs, in the file's order.
    pub(crate) pairs: Pairs,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
    /// The refusal, if the first pair is probably a header row.
    pub(crate) suspected_header: Option<InputError>,
    /// Whether the input came through a pipe and nothing shows that the last value is complete.
    pub(crate) may_be_cut_off: bool,
    /// Whether the input has keys without values, each of which was given an empty one.
    pub(crate) has_bare_keys: bool,
    /// The number of pairs that were dropped because they repeat an earlier one.
    pub(crate) repeats: usize,
    source_name: String,
    pub(super) form: Option<&'static str>,
}

/// Keys to look up, read from a file.
#[derive(Debug, Default)]
pub(crate) struct KeysToFind {
    /// The keys, in the file's order.
    pub(crate) keys: Pairs,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
    /// Each line that should have had a key, with what is wrong with it.
    pub(crate) bad_lines: Vec<(usize, InputError)>,
    /// The same for lines whose key may not be whole. That does not matter if it is found.
    pub(crate) doubtful_lines: Vec<(usize, InputError)>,
}

impl InputFile<'_> {
    /// Finds the pairs in the file's content. With `allows_bare_keys`, it may also have keys that all lack a value.
    pub(crate) fn publication(
        self,
        content: &Content,
        kind: ValueType,
        allows_bare_keys: bool,
    ) -> Result<Publication, InputError> {
        let (source, values) = (self.source, if allows_bare_keys { Values::Optional } else { Values::Required });
        let text = if self.takes_bytes() { None } else { Some(source.text(&content.bytes)?) };
        let read_with = |layout| match &text {
            Some(text) => Self { layout, ..self }.read(text, kind, values),
            None => Self { layout, ..self }.read_bytes(&content.bytes, kind, values),
        };
        let mut read = read_with(self.layout).map_err(|problem| {
            let works_with_header = || match read_with(Layout { header: true, ..self.layout }) {
                Ok(read) => !read.pairs.is_empty() && !read.has_bare_keys,
                Err(problem) => problem.is_about_row_numbers(),
            };
            let advice = if self.layout.has_header().is_none() && works_with_header() {
                "; if the first line has column names, add --header"
            } else {
                self.advice_on_columns(&problem, "; choose the columns with --column KEY,VALUE")
            };
            InputError::Malformed { source_name: source.to_string(), problem, advice }
        })?;

        let all = text.as_deref().map_or(&content.bytes[..], str::as_bytes);
        let is_closed =
            matches!(all.last(), Some(b'"' | b'}' | b']')) && (read.has_closing_marks || kind == ValueType::Json);
        let is_complete = matches!(all.last(), Some(b'\n' | b'\r')) || is_closed || content.was_compressed;
        let last_pair = read.pairs.len().checked_sub(1).filter(|_| !is_complete && source.is_pipe());
        let open_end = last_pair.map(|last| Warning::new(read.pairs.line(last), OPEN_END));
        let repeats = read.pairs.drop_repeats().map_err(|problem| source.malformed(problem))?;
        if text.is_some() {
            read.warnings.extend(key_warnings(&read.pairs));
        }
        read.warnings.extend(open_end);
        Ok(Publication {
            pairs: read.pairs,
            warnings: self.sentences(read.warnings),
            suspected_header: read
                .header_line
                .map(|line| source.malformed(Place::line(line).with(TableProblem::Header))),
            may_be_cut_off: open_end.is_some(),
            has_bare_keys: read.has_bare_keys,
            repeats,
            source_name: source.to_string(),
            form: read.form,
        })
    }

    /// Finds the keys in the file's content, and ignores values. `kind` is the type of the values that are looked up.
    pub(crate) fn keys(self, content: &[u8], kind: ValueType) -> Result<KeysToFind, InputError> {
        let source = self.source;
        if self.takes_bytes() {
            let read = self.read_bytes(content, kind, Values::Ignored).map_err(|problem| source.malformed(problem))?;
            return Ok(KeysToFind { keys: read.pairs, ..KeysToFind::default() });
        }
        let mut read = self.read(&source.text(content)?, kind, Values::Ignored).map_err(|problem| {
            let advice = self.advice_on_columns(&problem, "; choose the column of the keys with --column");
            InputError::Malformed { source_name: source.to_string(), problem, advice }
        })?;
        read.warnings.extend(key_warnings(&read.pairs));
        Ok(KeysToFind { keys: read.pairs, warnings: self.sentences(read.warnings), ..KeysToFind::default() })
    }

    pub(super) fn read(self, text: &str, kind: ValueType, values: Values) -> Result<Read, LocatedProblem> {
        let is_detected = self.format().is_none();
        if self.format() != Some(Format::Jsonl) && !(is_detected && jsonl::is_json(text)) {
            return table::read(text, self.table_layout(), kind, values);
        }
        match self.columns {
            Some(_) if self.layout.header => Err(Place::line(1).with(Problem::JsonHeader)),
            Some(columns) => records::read(text, columns, kind, values),
            None => self.may_be_dictionary().then(|| records::dictionary(text, kind, values)).flatten().unwrap_or_else(
                || jsonl::read(text, kind, values).map(|read| Read { form: is_detected.then_some("as JSON"), ..read }),
            ),
        }
    }

    /// Reads `--format tsv`.
    fn read_bytes(self, content: &[u8], kind: ValueType, values: Values) -> Result<Read, LocatedProblem> {
        let has_values = values == Values::Required || values == Values::Optional && content.contains(&b'\t');
        let mut read = tsv::read(content, self.layout.header, has_values.then_some(kind))?;
        read.suspect_header(table::suspected_header(content, self.table_layout()), kind);
        Ok(read)
    }

    pub(super) fn table_layout(&self) -> silhouette_table::Layout<'_> {
        self.layout.of_table(self.source.format(), self.columns)
    }

    pub(super) fn format(self) -> Option<Format> {
        self.layout.format.or_else(|| self.source.format())
    }

    /// Whether the content is taken byte for byte, even if it is not text.
    pub(super) fn takes_bytes(self) -> bool {
        self.layout.format == Some(Format::Tsv) && self.columns.is_none()
    }

    /// Whether a single JSON object may be a dictionary, and not the only record of JSON Lines.
    fn may_be_dictionary(self) -> bool {
        let has_records =
            matches!(self.source, Source::File(path) if matches!(extension(path).as_deref(), Some("jsonl" | "ndjson")));
        self.is_for_round && !has_records
    }

    /// This advice, if selecting columns may help.
    const fn advice_on_columns(self, problem: &LocatedProblem, advice: &'static str) -> &'static str {
        if self.is_for_round && self.columns.is_none() && problem.is_about_columns() { advice } else { "" }
    }

    fn sentences(self, warnings: Vec<Warning>) -> Vec<String> {
        warnings.into_iter().map(|warning| format!("{}, {warning}", self.source)).collect()
    }
}

impl Publication {
    /// The number of pairs and the detected format, for the user.
    pub(crate) fn summary(&self) -> String {
        let form = self.form.map_or_default(|form| format!(", {form}"));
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
        format!("{}, line {}", self.source_name, self.pairs.line(index))
    }
}
