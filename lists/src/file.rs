//! Reads list files as they are published: hosts files, Adblock rules, tables and others.
//!
//! A file that is misread gives wrong verdicts, and nobody notices. So every line is read, or counted as skipped, and
//! whatever may mean something else leads to a warning or a refusal. docs/guides/list-files.md describes the forms.
//!
//! A file is read once, as a stream. Its first two megabytes decide its form.

mod entries;
mod error;
mod exceptions;
mod form;
mod json;
mod line;
mod row;
mod table;

use std::io::{self, Read};

use entries::{Entries, Source};
pub use error::FileError;
pub use form::{is_html, suggest_flags};
pub use silhouette_text::ReadProgress;
use silhouette_text::{InvalidBytes, TextReader, first_line};
use table::Table;
pub use table::{Columns, KeyColumn, read_key_column, wrong_column_warning};

use crate::{KeyKind, List, Tally};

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

/// Reads a list file to its end. It may be gzipped or in UTF-16, and of any length. The reader needs no buffer.
///
/// `columns` selects the keys, and optionally the values, of a table. `parse_value` converts the text of a value to
/// bytes; an entry without a value gets an empty one. A file without entries gives an empty list.
///
/// ```
/// use silhouette_lists::{KeyKind, read_file};
///
/// let hosts = b"127.0.0.1 localhost\n0.0.0.0 Ads.example tracker.example # since May\n";
/// let file = read_file(&hosts[..], KeyKind::Host, None, |value| Ok(value.into()))?;
/// assert_eq!((file.read.count, file.skipped.count), (2, 1));
/// # Ok::<(), silhouette_lists::FileError>(())
/// ```
///
/// # Errors
/// If the content is not a list, has a form that is not supported, is mostly invalid or cannot be read; or if the list's
/// temporary files cannot be written.
pub fn read_file(
    content: impl Read,
    kind: KeyKind,
    columns: Option<&Columns>,
    parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
) -> Result<ListFile, FileError> {
    read_file_with_progress(content, kind, columns, parse_value, |_| Ok(()))
}

/// Like [`read_file`], but calls `on_progress` for every 64 KiB.
///
/// # Errors
/// As for [`read_file`]. An error of `on_progress` ends the reading, and is returned as [`FileError::Unreadable`].
pub fn read_file_with_progress(
    content: impl Read,
    kind: KeyKind,
    columns: Option<&Columns>,
    parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
    on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
) -> Result<ListFile, FileError> {
    // Old lists have comments in Latin-1. A host or hash with a replaced character is invalid, and is counted.
    let needs_every_byte = kind == KeyKind::Text || columns.is_some_and(Columns::has_value);
    let invalid_bytes = if needs_every_byte { InvalidBytes::Refuse } else { InvalidBytes::Replace };
    let mut text = TextReader::new(content, invalid_bytes, on_progress)?;
    let beginning = text.peek()?.to_owned();
    form::refuse_documents(&beginning)?;
    let mut entries = Entries::new(kind, &parse_value)?;
    match (json::is_array(&beginning, text.has_read_all()), columns) {
        (true, Some(_)) => return Err(FileError::JsonColumn),
        (true, None) => json::read(&mut text, &mut entries)?,
        (false, Some(columns)) => Table::detect(&beginning, kind).read(&mut text, columns, &mut entries)?,
        (false, None) => return read_lines(&beginning, &mut text, kind, entries),
    }
    entries.finish()
}

/// Reads a file that should have an entry or a rule in each line.
fn read_lines(
    beginning: &str,
    text: &mut TextReader<'_>,
    kind: KeyKind,
    mut entries: Entries<'_>,
) -> Result<ListFile, FileError> {
    entries.is_adblock = kind.has_hosts() && line::is_adblock(silhouette_text::lines(beginning));
    let table = Some(Table::detect(beginning, kind)).filter(|table| !entries.is_adblock && table.has_columns());
    if kind == KeyKind::Text {
        entries.warn(form::text_warning(beginning, table.as_ref()));
    } else if let Some(table) = table.as_ref().filter(|table| table.is_certain()) {
        return Err(FileError::NeedsColumn(table.describe()));
    }
    while let (line, (content, length @ 1..)) = (text.line(), first_line(text.peek()?)) {
        entries.add_line(Source { line, text: content })?;
        text.consume(length)?;
    }
    entries.finish().map_err(|error| match (error, table) {
        (FileError::MostlyInvalid { .. }, Some(table)) if table.key_column().is_some() => {
            FileError::NeedsColumn(table.describe())
        }
        (error, _) => error,
    })
}
