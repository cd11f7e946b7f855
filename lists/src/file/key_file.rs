//! Reads the keys that a reader wants to look up from a file.
//!
//! A key that is cut, or comes from the wrong place, would pass as unlisted. So nothing is guessed, dropped or joined:
//!
//! 1. Without a selected column, each line is one key, and a table is refused.
//! 2. A key must be whole. Otherwise its row is invalid.
//! 3. No message recommends a column or a field. The keys are private, so none quotes the file either.
//! 4. For a list of URLs, a column of hosts is refused if the rows have paths elsewhere.

use std::fmt;

use silhouette_table::{
    Columns, Format, Layout, MISQUOTED, Problem, QuotedLines, Row, RowKind, Separator, Table, is_column_name, unquoted,
};
use silhouette_text::{DecodeError, MAX_LINE_BYTES, TextReader, first_line};

use super::{
    document::refuse_documents,
    error::FileError,
    finding::Finding,
    json,
    key::{is_key, page_of},
    line,
    reading::skip_stated_header,
    selection::{MissedPaths, RowRole, Selection, other_fields},
    table::{KeyTable, detect, keys_of},
};
use crate::KeyKind;

const QUOTES: &str =
    "the text is in quotes; give --format csv to remove them, or --format lines if they are part of the keys";
const ONLY_HOSTS: &str = "the selected column has only hosts, so the pages in these rows would not be checked; select a column of \
                          whole URLs, or write them to a file first, such as with awk '{print $5 $8}' if the hosts are in column 5 \
                          and the paths in column 8";

const NO_KEY: &str = "there is no key in the selected column; fill it in, or remove the row";
const NOT_A_KEY: &str =
    "this is not one whole key of the list's kind; if the file is a table or a log, select the keys with --column";
const UNEVEN: &str = "the row has more or fewer fields than the others, so its key may be cut or in another column; put fields \
                      that contain the separator in quotes";
const LONG_ROW: &str = "a quoted field continues in the next line, and may hide other rows; keep each row on one line";
const UNUSUAL_ROW: &str = "this row is above the column names; move or remove it";
const SPACE: &str =
    "the URL has a space, after which other text may begin; write spaces in URLs as %20, or give --format lines";
const URL_APART: &str = "a part of the URL may be in another column; write whole URLs to a file first";

/// The keys of a file, in their order and with their repeats, and the rows that should have had one.
#[doc(hidden)]
#[derive(Default)]
pub struct KeyFile {
    /// Each key, with the line in which its row begins.
    pub keys: Vec<(usize, String)>,
    /// Each row without a readable key, with its line.
    pub bad_rows: Vec<(usize, FileError)>,
    /// The rows whose key may not be whole. Such a key can be found, but its row must not be called unlisted.
    pub doubtful_rows: Vec<(usize, FileError)>,
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFile").field("bad_rows", &self.bad_rows).finish_non_exhaustive()
    }
}

/// Reads the keys to look up in a list of this kind. JSON is refused with [`FileError::JsonColumn`] or [`FileError::JsonObjects`].
#[doc(hidden)]
pub fn read_keys(content: &[u8], kind: KeyKind, layout: Layout<'_>) -> Result<KeyFile, FileError> {
    let mut text = TextReader::new(content, |_| Ok(()))?;
    let beginning = text.peek()?.to_owned();
    match refuse_documents(&beginning) {
        _ if layout.format == Some(Format::Lines) => {}
        // A single row may well contain a word such as "error".
        Ok(()) | Err(FileError::ErrorMessage(_)) if json::is_array(&beginning, text.has_read_all()) => {
            return Err(FileError::JsonColumn);
        }
        Err(error @ FileError::JsonObjects) => return Err(error),
        Err(error @ (FileError::Html | FileError::Xml)) if layout.columns.is_some() => return Err(error),
        _ => {}
    }
    // A publisher may take a separator for a part of each URL, but a reader would then miss the URL before it.
    let table = match layout.columns {
        None if kind != KeyKind::Text => Table::new(&beginning, layout, &keys_of(kind)),
        _ => detect(&beginning, kind, layout),
    };
    let mut keys = Keys { table: KeyTable { kind, sample: &table }, file: KeyFile::default() };
    if layout.columns.is_none() {
        keys.check_lines(&table)?;
    }
    if layout.columns.is_some() || kind == KeyKind::Text && table.separator == Separator::NONE {
        let describe = || format!("a table of {}", silhouette_text::counted(table.width, "column", "columns"));
        if table.first_rows.is_empty() && layout.columns.is_some() && !beginning.trim().is_empty() {
            return Err(FileError::NoRows);
        }
        let key_column = layout.columns.map(|columns| Columns { value: None, ..columns.clone() });
        keys.read_column(&Selection::of(&table, kind, key_column.as_ref(), describe)?, layout, &mut text)?;
    } else {
        skip_stated_header(&table, layout, &mut text)?;
        keys.read_lines(&mut text, layout)?;
    }
    Ok(keys.file)
}

/// The keys of a file so far.
struct Keys<'a> {
    table: KeyTable<'a>,
    file: KeyFile,
}

impl Keys<'_> {
    /// Fails if the lines may be more than keys.
    fn check_lines(&self, table: &Table<'_>) -> Result<(), FileError> {
        // A single key may have a comma or a space, but empty fields after it are a spreadsheet's.
        let is_plain = |line: &str| !line.contains(['\t', '"']) && !line.ends_with([',', ';', '|']);
        let is_single_key = matches!(&table.first_rows[..], [row] if is_plain(row.written));
        // A host without the separator shows that it belongs to the others. Blanks are judged line by line.
        let is_plain_key = |row: &Row<'_>| row.fields.len() == 1 && self.table.is_typical(row.field(0));
        let are_hosts_or_hashes = self.table.kind != KeyKind::Text
            && (table.width == 1 || table.separator.is_blank() || table.first_rows.iter().any(is_plain_key));
        match table.check_lines() {
            _ if are_hosts_or_hashes => Ok(()),
            Err(error) if is_single_key && error.problem == Problem::Columns => Ok(()),
            checked => Ok(checked?),
        }
    }

    /// Reads a key from each line that is not blank. Comments count as keys, since `//a.example/` is a URL.
    fn read_lines(&mut self, text: &mut TextReader<'_>, layout: Layout<'_>) -> Result<(), FileError> {
        let (is_whole, is_text) = (layout.format == Some(Format::Lines), self.table.kind == KeyKind::Text);
        let mut quotes = QuotedLines::default();
        while !text.peek()?.is_empty() {
            let (line, has_replaced, (content, length)) = (text.line(), text.has_replaced(), first_line(text.peek()?));
            if length > MAX_LINE_BYTES {
                self.file.bad_rows.push((line, DecodeError::LongLine { line }.into()));
            } else if !content.trim().is_empty() {
                quotes.add(line, content);
                let quoted = unquoted(content.trim()).filter(|_| !is_text);
                let is_added = self.add(line, quoted.as_deref().unwrap_or(content), has_replaced);
                if is_added && !is_whole && quoted.is_none() {
                    if self.may_end_at_space(content.trim()) {
                        self.doubt(line, SPACE);
                    } else if unquoted(content).is_some() {
                        self.doubt(line, QUOTES);
                    }
                }
            }
            text.skip_line()?;
        }
        if is_text && !is_whole { Ok(quotes.check()?) } else { Ok(()) }
    }

    /// Whether a URL may be followed by a title. A later slash or the extension of a file shows that the path goes on.
    fn may_end_at_space(&self, url: &str) -> bool {
        let is_extension =
            |end: &str| (2..=4).contains(&end.len()) && end.bytes().all(|byte| byte.is_ascii_alphanumeric());
        let goes_on =
            |word: &str| word.contains('/') || word.rsplit_once('.').is_some_and(|(_, end)| is_extension(end));
        self.table.kind == KeyKind::Url && url.rsplit_once(' ').is_some_and(|(_, last)| !goes_on(last))
    }

    fn read_column(
        &mut self,
        selection: &Selection<'_>,
        layout: Layout<'_>,
        text: &mut TextReader<'_>,
    ) -> Result<(), FileError> {
        let (table, mut paths) = (self.table, MissedPaths::default());
        let is_even = table.evenness() * 5 >= table.first_rows.len() * 4;
        selection.for_each_row(text, |row, role, has_replaced| {
            let (line, bad_rows) = (row.line, &mut self.file.bad_rows);
            match role {
                RowRole::Other(kind) if is_skipped(selection, layout, row, kind) => {}
                RowRole::Other(RowKind::Caption) => self.reject(line, UNUSUAL_ROW),
                RowRole::CutOff | RowRole::Bad(Finding::OpenQuote) => {
                    bad_rows.push((line, FileError::OpenQuote { line }));
                }
                RowRole::Bad(Finding::LongLine) => bad_rows.push((line, DecodeError::LongLine { line }.into())),
                RowRole::Bad(Finding::Misquoted) => self.reject(line, MISQUOTED),
                RowRole::Bad(_) => self.reject(line, NO_KEY),
                _ if is_shifted(selection, row, is_even) => self.reject(line, UNEVEN),
                _ => {
                    if self.add(line, row.field(selection.key), has_replaced) {
                        paths.add(table.kind, row, selection.key);
                        self.check_row(row, selection.key);
                    }
                }
            }
            Ok(())
        })?;
        if paths.are_missed() { Err(FileError::Ambiguous(ONLY_HOSTS)) } else { Ok(()) }
    }

    /// Notes if there may be more to check in a row than its key.
    fn check_row(&mut self, row: &Row<'_>, column: usize) {
        let key = row.field(column).trim();
        let lacks_path = || page_of(key).is_empty() && other_fields(row, column).any(|field| field.starts_with('/'));
        let lacks_query = || !key.contains('?') && is_query(row.field(column + 1).trim());
        if row.line_breaks > 0 {
            self.doubt(row.line, LONG_ROW);
        } else if row.is_misquoted(column) {
            self.doubt(row.line, MISQUOTED);
        } else if column + 1 == self.table.width && !row.has_width(self.table.width) {
            // Only the rows of a log get here with further fields.
            self.doubt(row.line, UNEVEN);
        } else if self.table.kind == KeyKind::Url && (lacks_path() || lacks_query()) {
            self.doubt(row.line, URL_APART);
        }
    }

    /// Adds a key if it is whole, and says whether it is. Only a text may begin or end with a blank, and a URL's path have spaces.
    fn add(&mut self, line: usize, key: &str, has_replaced: bool) -> bool {
        let kind = self.table.kind;
        let key = if kind == KeyKind::Text { key } else { line::trim(key) };
        let is_one = |key: &str| match key.split_once(char::is_whitespace) {
            Some((url, rest)) if kind != KeyKind::Text => {
                let has_second_key = rest.split(' ').any(|word| self.table.is_surely_a_host(word));
                !page_of(url).is_empty() && !key.contains(char::is_control) && !has_second_key
            }
            _ => true,
        };
        if has_replaced && key.contains(char::REPLACEMENT_CHARACTER) {
            self.file.bad_rows.push((line, DecodeError::NotUtf8 { line }.into()));
        } else if is_key(kind, key) && is_one(key) {
            self.file.keys.push((line, key.to_owned()));
            return true;
        } else if !key.contains(char::is_whitespace) && kind.normal_form(key.as_bytes()).is_err() {
            // The lookup says why it is invalid.
            self.file.keys.push((line, key.to_owned()));
        } else {
            self.reject(line, NOT_A_KEY);
        }
        false
    }

    fn reject(&mut self, line: usize, problem: &'static str) {
        self.file.bad_rows.push((line, FileError::NoKey { line, problem }));
    }

    fn doubt(&mut self, line: usize, problem: &'static str) {
        self.file.doubtful_rows.push((line, FileError::NoKey { line, problem }));
    }
}

/// Whether a row that is not data is surely not meant to have a key.
fn is_skipped(selection: &Selection<'_>, layout: Layout<'_>, row: &Row<'_>, kind: RowKind) -> bool {
    let key = row.field(selection.key);
    match kind {
        RowKind::Comment => !selection.has_key(row),
        RowKind::Caption => !row.fields.iter().any(|field| selection.table.is_typical(field)),
        // A header row that was only guessed may be a row with a malformed key.
        RowKind::Header => {
            layout.has_header == Some(true)
                || layout.columns.is_some_and(Columns::have_names)
                || is_column_name(key)
                || !key.contains(|character| matches!(character, '.' | ':' | '/' | '0'..='9'))
        }
        _ => true,
    }
}

/// Whether a separator within a field has cut the key, or moved it to another column. In an even table, most rows have
/// the same width.
fn is_shifted(selection: &Selection<'_>, row: &Row<'_>, is_even: bool) -> bool {
    let (table, width) = (selection.table, row.fields.len());
    if table.separator != Separator::LogBlanks {
        return width != table.width;
    }
    // The rows of a log vary after the key, such as in the names of browsers.
    let blanks = |row: &Row<'_>| quoted_blanks(row, selection.key);
    let moved = (selection.key + width).checked_sub(table.width).filter(|_| is_even && width != table.width);
    let own = blanks(row);
    moved.is_some_and(|column| table.is_typical(row.field(column)))
        || own > 0 && !table.most(|other| blanks(other) == own)
}

/// How many of the blanks before a column are within quotes. The rows of a log are split at those too.
fn quoted_blanks(row: &Row<'_>, column: usize) -> usize {
    let is_open = row.fields.iter().take(column).scan(false, |is_open, word| {
        *is_open ^= word.matches('"').count() % 2 == 1;
        Some(*is_open)
    });
    is_open.filter(|is_open| *is_open).count()
}

fn is_query(field: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && !name.contains([' ', '/', '?']);
    field.starts_with('?') || field.split_once('=').is_some_and(|(name, _)| is_name(name))
}
