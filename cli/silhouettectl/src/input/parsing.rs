//! Chooses the parser for a file, and turns what it finds into pairs to publish or keys to look up.

use silhouette_client::ValueType;
use silhouette_table::Columns;

use super::{
    bare,
    error::InputError,
    format::{Format, Header, Layout, extension},
    items::{Pairs, Read},
    jsonl, lines,
    problem::{self, LocatedProblem, Warning},
    records::{self, Fields},
    source::Source,
    table, titles, tsv,
    whole::Content,
};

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
    /// Says that the first pair is probably a header row.
    pub(crate) suspected_header: Option<String>,
    /// Whether the input came through a pipe and nothing shows that the last value is complete.
    pub(crate) may_be_cut_off: bool,
    /// Whether the input came through a pipe that had nothing but blanks.
    pub(crate) is_empty_pipe: bool,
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
        let (source, header) = (self.source, self.layout.header());
        let text = if self.takes_bytes() { None } else { Some(source.text(&content.bytes)?) };
        let read_with = |header| match &text {
            Some(text) => self.read(text, header, Some(kind)),
            None => tsv::read(&content.bytes, header, Some(kind)),
        };
        let read_bare_keys = || match &text {
            Some(text) => bare::keys(text, self.format(), header).filter(|_| self.columns.is_none()),
            None => (!content.bytes.contains(&b'\t')).then(|| tsv::read(&content.bytes, header, None)),
        };
        let has_only_keys = self.format() == Some(Format::Lines) || self.columns.is_some_and(|it| !it.has_value());
        let (mut read, has_bare_keys) = match read_with(header) {
            Ok(read) => (read, has_only_keys),
            Err(problem) => {
                let keys = (allows_bare_keys && !problem.is_about_a_value()).then(read_bare_keys).flatten();
                let has_titles = || {
                    header == Header::Unknown
                        && read_with(Header::Present)
                            .map_or_else(|problem| problem.is_about_row_numbers(), |read| !read.pairs.is_empty())
                };
                let Some(keys) = keys else {
                    let advice = if has_titles() {
                        "; if the first line has column names, add --header"
                    } else {
                        self.advice_on_columns(&problem, "; choose the columns with --column KEY,VALUE")
                    };
                    return Err(InputError::Malformed { source_name: source.to_string(), problem, advice });
                };
                (keys.map_err(|problem| source.malformed(problem))?, true)
            }
        };

        let may_have_titles = read.is_untitled && header == Header::Unknown;
        let suspicion = may_have_titles.then(|| titles::suspect(&read.pairs, kind, has_bare_keys)).flatten();
        let all = text.as_deref().map_or(&content.bytes[..], str::as_bytes);
        let is_closed =
            matches!(all.last(), Some(b'"' | b'}' | b']')) && (read.has_closing_marks || kind == ValueType::Json);
        let is_complete = matches!(all.last(), Some(b'\n' | b'\r')) || is_closed || content.was_compressed;
        let open_end = read.pairs.len().checked_sub(1).filter(|_| !is_complete).map(|last| read.pairs.line(last));
        let repeats = read.pairs.drop_repeats().map_err(|problem| source.malformed(problem))?;
        if text.is_some() {
            read.warnings.extend(problem::key_warnings(&read.pairs));
        }
        read.warnings.extend(open_end.map(problem::cut_off_warning));
        let suspected_header = match suspicion {
            Some(titles::Suspicion::Strong(warning)) => Some(format!("{source}, {warning}")),
            Some(titles::Suspicion::Weak(warning)) => {
                read.warnings.insert(0, warning);
                None
            }
            None => None,
        };
        Ok(Publication {
            pairs: read.pairs,
            warnings: self.sentences(read.warnings),
            suspected_header,
            may_be_cut_off: open_end.is_some() && source.is_pipe(),
            is_empty_pipe: all.trim_ascii().is_empty() && source.is_pipe(),
            has_bare_keys,
            repeats,
            source_name: source.to_string(),
            form: read.form,
        })
    }

    /// Finds the keys in the file's content, and ignores values. `kind` is the type of the values that are looked up.
    pub(crate) fn keys(self, content: &[u8], kind: ValueType) -> Result<KeysToFind, InputError> {
        let (source, header) = (self.source, self.layout.header());
        if self.takes_bytes() {
            let read = tsv::read(content, header, None).map_err(|problem| source.malformed(problem))?;
            return Ok(KeysToFind { keys: read.pairs, ..KeysToFind::default() });
        }
        let text = source.text(content)?;
        let read = match self.dictionary(&text) {
            Some(fields) => records::dictionary_keys(&text, fields, kind),
            None => self.read(&text, header, None),
        };
        let mut read = read.map_err(|problem| {
            let advice = self.advice_on_columns(&problem, "; choose the column of the keys with --column");
            InputError::Malformed { source_name: source.to_string(), problem, advice }
        })?;
        read.warnings.extend(problem::key_warnings(&read.pairs));
        Ok(KeysToFind { keys: read.pairs, warnings: self.sentences(read.warnings), ..KeysToFind::default() })
    }

    /// Reads a text. Without a type, its values are ignored.
    fn read(self, text: &str, header: Header, values: Option<ValueType>) -> Result<Read, LocatedProblem> {
        let format = self.format();
        if let Some(columns) = self.columns {
            let is_json = format == Some(Format::Jsonl) || format.is_none() && jsonl::begins(text);
            return if is_json {
                records::read(text, header, columns, values)
            } else {
                table::read_columns(text, format, header, columns, values)
            };
        }
        if let Some((kind, fields)) = values.and_then(|kind| Some((kind, self.dictionary(text)?))) {
            return records::dictionary(text, fields, kind);
        }
        // Once the titles are removed, the first row is a pair.
        let below = if header == Header::Present { Header::Absent } else { header };
        let read = match (format, values) {
            (Some(Format::Lines), _) => return Ok(lines::whole(text, header)),
            (Some(Format::Jsonl), _) => return jsonl::read(text, values),
            (Some(Format::Csv), _) => table::read(text, header, values),
            _ if header == Header::Present && lines::has_titled_columns(text) => table::read(text, header, values),
            (_, Some(kind)) => lines::pairs(&lines::below_titles(text, header), below, kind),
            (_, None) => lines::keys_to_find(&lines::below_titles(text, header)),
        }?;
        if header == Header::Present {
            titles::refuse_row_numbers(text, &read.pairs)?;
        }
        Ok(read)
    }

    pub(super) fn format(self) -> Option<Format> {
        self.layout.format.or_else(|| self.source.format())
    }

    /// Whether the content is taken byte for byte, even if it is not text.
    pub(super) fn takes_bytes(self) -> bool {
        self.layout.format == Some(Format::Tsv) && self.columns.is_none()
    }

    /// The entries, if the text is one JSON object, and that is neither a pair nor the only record of JSON Lines.
    fn dictionary(self, text: &str) -> Option<Fields<'_>> {
        let has_records = self.columns.is_some()
            || matches!(self.source, Source::File(path) if matches!(extension(path).as_deref(), Some("jsonl" | "ndjson")));
        let may_be_one = self.is_for_round && !has_records && matches!(self.format(), None | Some(Format::Jsonl));
        may_be_one.then(|| Fields::of(text))?.filter(|fields| !fields.is_meant_as_pair())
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
