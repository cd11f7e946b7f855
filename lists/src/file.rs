//! Reads list files as they are published: hosts files, Adblock rules, tables and others.
//!
//! A file that is misread gives wrong verdicts, and nobody notices. So every line is read, or counted as skipped, and
//! whatever may mean something else leads to a warning or a refusal. docs/guides/list-files.md describes the forms.

mod entries;
mod error;
mod form;
mod line;
mod table;

use std::borrow::Cow;

use entries::{Entries, Source};
pub use error::FileError;
pub use form::{is_html, suggest_flags};
use serde_json::value::RawValue;
use silhouette_text::{DecodeError, LineNumbers};
pub use table::Columns;
use table::Table;

use crate::{KeyKind, List, Tally};

/// Ends the files of some old programs, such as the sanctions lists of OFAC.
const CONTROL_Z: char = '\x1a';

/// A list, and how it was read from its file.
#[derive(Debug)]
pub struct ListFile {
    /// The entries.
    pub list: List,
    /// The entries that the file has, including repeated and covered ones.
    pub read: Tally,
    /// The lines that gave no entry, apart from blank lines and comments.
    pub skipped: Tally,
    /// What may not be intended, including [`List::warnings`].
    pub warnings: Vec<String>,
}

impl ListFile {
    /// Lines for people: how many entries were read, skipped and covered by others, with an example of each.
    pub fn summary(&self) -> Vec<String> {
        let line = |what: &str, tally: &Tally, one: &str, many: &str| match (tally.count, &tally.example) {
            (1, Some(example)) => format!("{what}: 1 {one}, {example}"),
            (count, Some(example)) => format!("{what}: {count} {many}, such as {example}"),
            (count, None) => format!("{what}: {count} {many}"),
        };
        let summary = self.list.summary();
        let mut lines =
            vec![line("read", &self.read, "entry", "entries"), line("skipped", &self.skipped, "line", "lines")];
        if self.list.kind() == KeyKind::Domain {
            lines.push(line("covered by others", &summary.covered, "entry", "entries"));
        }
        if summary.repeated > 0 {
            lines.push(format!("repeated: {} of the entries that were read", summary.repeated));
        }
        lines
    }
}

/// Reads the content of a list file, which may be gzipped or in UTF-16.
///
/// `columns` selects the keys, and optionally the values, of a table. `parse_value` converts the text of a value to
/// bytes; an entry without a value gets an empty one. A file without entries gives an empty list.
///
/// ```
/// use silhouette_lists::{KeyKind, read_file};
///
/// let hosts = b"127.0.0.1 localhost\n0.0.0.0 Ads.example tracker.example # since May\n";
/// let file = read_file(hosts, KeyKind::Host, None, |value| Ok(value.into()))?;
/// assert_eq!((file.read.count, file.skipped.count), (2, 1));
/// # Ok::<(), silhouette_lists::FileError>(())
/// ```
///
/// # Errors
/// If the content is not a list, has a form that is not supported, or is mostly invalid.
pub fn read_file(
    content: &[u8],
    kind: KeyKind,
    columns: Option<&Columns>,
    parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
) -> Result<ListFile, FileError> {
    let needs_every_byte = kind == KeyKind::Text || columns.is_some_and(Columns::has_value);
    let text = decode(content, needs_every_byte)?;
    let text = text.trim_end_matches(['\r', '\n']).strip_suffix(CONTROL_Z).unwrap_or(&text);
    form::refuse_documents(text)?;
    let mut entries = Entries::new(kind, &parse_value)?;
    match (json_array(text)?, columns) {
        (Some(_), Some(_)) => Err(FileError::JsonColumn),
        (Some(items), None) => {
            for (line, item) in &items {
                entries.add_line(Source { line: *line, text: item }, false)?;
            }
            entries.finish()
        }
        (None, Some(columns)) => {
            Table::detect(text, kind).read(columns, &mut entries)?;
            entries.finish()
        }
        (None, None) => read_lines(text, kind, entries),
    }
}

fn decode(content: &[u8], needs_every_byte: bool) -> Result<Cow<'_, str>, DecodeError> {
    match silhouette_text::decode(content) {
        // Old lists have comments in Latin-1. A host or hash with a replaced character is invalid, and is counted.
        Err(DecodeError::NotUtf8 { .. }) if !needs_every_byte && !content.contains(&0) => {
            Ok(String::from_utf8_lossy(content))
        }
        decoded => decoded,
    }
}

/// Reads a file that should have an entry or a rule in each line.
fn read_lines(text: &str, kind: KeyKind, mut entries: Entries<'_>) -> Result<ListFile, FileError> {
    let is_adblock = kind.has_hosts() && line::is_adblock(silhouette_text::lines(text));
    let table = Some(Table::detect(text, kind)).filter(|table| !is_adblock && table.has_columns());
    if kind == KeyKind::Text {
        entries.warn(form::text_warning(text, table.as_ref()));
    } else if let Some(table) = table.as_ref().filter(|table| table.is_certain()) {
        return Err(FileError::NeedsColumn(table.describe()));
    }
    for (line, text) in (1..).zip(silhouette_text::lines(text)) {
        entries.add_line(Source { line, text }, is_adblock)?;
    }
    entries.finish().map_err(|error| match (error, table) {
        (FileError::MostlyInvalid { .. }, Some(table)) if table.key_column().is_some() => {
            FileError::NeedsColumn(table.describe())
        }
        (error, _) => error,
    })
}

/// An item of a JSON array, with its line.
type Item<'a> = (usize, Cow<'a, str>);

/// The items of a JSON array; `None` if the text only begins with a bracket, as Adblock lists and some words do.
fn json_array(text: &str) -> Result<Option<Vec<Item<'_>>>, FileError> {
    let Some(inside) = text.trim_start().strip_prefix('[') else { return Ok(None) };
    let items: Vec<&RawValue> = match serde_json::from_str(text) {
        Ok(items) => items,
        Err(error) if inside.trim_start().starts_with(['"', '{']) || inside.trim().is_empty() => {
            return Err(FileError::BrokenJson { line: error.line() });
        }
        Err(_) => return Ok(None),
    };
    let mut lines = LineNumbers::new(text);
    let item = |json| {
        let json = RawValue::get(json);
        let line = lines.at(json.as_ptr().addr() - text.as_ptr().addr());
        match json.as_bytes().first() {
            Some(b'"') => match serde_json::from_str::<String>(json) {
                Ok(string) => Ok((line, Cow::Owned(string))),
                Err(_) => Err(FileError::BrokenJson { line }),
            },
            Some(b'-' | b'0'..=b'9') => Ok((line, Cow::Borrowed(json))),
            _ => Err(FileError::JsonObjects),
        }
    };
    items.into_iter().map(item).collect::<Result<_, _>>().map(Some)
}
