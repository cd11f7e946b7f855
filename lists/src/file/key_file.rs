//! Reads the keys that a reader wants to look up from a file.
//!
//! A key that is cut, or comes from the wrong place, would pass as unlisted. So nothing is guessed, dropped or joined:
//!
//! 1. Without a selected column, each line is one key, and a table is refused.
//! 2. A key must be whole. Otherwise its row is invalid.
//! 3. No message recommends a column or a field. The keys are private, so none quotes the file either.
//! 4. For a list of URLs, a column of hosts is refused if the rows have paths elsewhere.

use std::fmt;

use silhouette_table::{Columns, MISQUOTED, Row, Separator, declared_separator, unquoted};
use silhouette_text::{DecodeError, MAX_LINE_BYTES, TextReader, first_line};

use super::{
    document::refuse_documents,
    error::FileError,
    finding::Finding,
    json,
    key::{is_key, page_of},
    line,
    selection::{RowKind, Selection},
    table::{Table, is_comment, is_title},
};
use crate::KeyKind;

const TABLE: &str = "this looks like a table; select the keys with --column and a column's name or number, or give --format lines if \
                     each whole line is a key";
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

/// What a reader has said about the form of a file.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum KeyLayout<'a> {
    /// The keys are in this column of a table.
    Column(&'a Columns),
    /// Each line should be a key.
    Lines {
        /// Whether the first line is a title.
        has_title: bool,
        /// Whether this is a CSV file, in which quotes around a text are not a part of it.
        is_csv: bool,
    },
    /// Each line is a key, whatever it contains.
    WholeLines {
        /// Whether the first line is a title.
        has_title: bool,
    },
}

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
pub fn read_keys(content: &[u8], kind: KeyKind, layout: KeyLayout<'_>) -> Result<KeyFile, FileError> {
    let mut text = TextReader::new(content, |_| Ok(()))?;
    let beginning = text.peek()?.to_owned();
    let is_column = matches!(layout, KeyLayout::Column(_));
    match refuse_documents(&beginning) {
        _ if matches!(layout, KeyLayout::WholeLines { .. }) => {}
        // A single row may well contain a word such as "error".
        Ok(()) | Err(FileError::ErrorMessage(_)) if json::is_array(&beginning, text.has_read_all()) => {
            return Err(FileError::JsonColumn);
        }
        Err(error @ FileError::JsonObjects) => return Err(error),
        Err(error @ (FileError::Html | FileError::Xml)) if is_column => return Err(error),
        _ => {}
    }
    let mut keys = Keys { table: &Table::detect(&beginning, kind), file: KeyFile::default() };
    match layout {
        KeyLayout::Column(columns) => keys.read_column(columns, &mut text)?,
        KeyLayout::Lines { has_title, .. } | KeyLayout::WholeLines { has_title } => {
            if let KeyLayout::Lines { is_csv, .. } = layout {
                keys.refuse_ambiguous_lines(&beginning, has_title, is_csv)?;
            }
            keys.read_lines(&mut text, has_title, layout)?;
        }
    }
    Ok(keys.file)
}

/// The keys of a file so far.
struct Keys<'a> {
    table: &'a Table<'a>,
    file: KeyFile,
}

impl Keys<'_> {
    fn refuse_ambiguous_lines(&self, beginning: &str, has_title: bool, is_csv: bool) -> Result<(), FileError> {
        let kind = self.table.kind;
        let is_table = |table: &silhouette_table::Table<'_>| {
            let rows = &table.sample[..];
            let captions = rows.iter().take_while(|row| row.fields.len() == 1).count();
            // A line without the separator shows that it belongs to the keys, unless that line is a caption or a footer.
            let is_plain_key = |(index, row): (usize, &Row<'_>)| {
                let is_key =
                    if kind == KeyKind::Text { index >= captions } else { self.table.is_typical(row.field(0)) };
                row.fields.len() == 1 && (is_key || has_title && index == 0)
            };
            // A single key may have a comma, but empty fields after it are a spreadsheet's.
            let has_empty_columns = |row: &Row<'_>| row.fields.last().is_some_and(|field| field.is_empty());
            (rows.len() > 1 || table.separator.character() == '\t' || rows.iter().any(has_empty_columns))
                && !rows.iter().enumerate().any(is_plain_key)
        };
        let readings = silhouette_table::Table::readings(beginning, b"|,;\t", |line| is_comment(kind, line));
        if readings.iter().any(is_table) || is_log_of_text(self.table) {
            return Err(FileError::Ambiguous(TABLE));
        }
        let mut lines = line::significant_lines(beginning).peekable();
        if kind == KeyKind::Text && !is_csv && lines.peek().is_some() && lines.all(|line| unquoted(line).is_some()) {
            return Err(FileError::Ambiguous(QUOTES));
        }
        Ok(())
    }

    /// Reads a key from each line that is not blank. Comments count as keys, since `//a.example/` is a URL.
    fn read_lines(
        &mut self,
        text: &mut TextReader<'_>,
        mut has_title: bool,
        layout: KeyLayout<'_>,
    ) -> Result<(), FileError> {
        let is_whole = matches!(layout, KeyLayout::WholeLines { .. });
        let may_be_quoted = self.table.kind != KeyKind::Text || matches!(layout, KeyLayout::Lines { is_csv: true, .. });
        while !text.peek()?.is_empty() {
            let (line, has_replaced, (content, length)) = (text.line(), text.has_replaced(), first_line(text.peek()?));
            if length > MAX_LINE_BYTES {
                self.file.bad_rows.push((line, DecodeError::LongLine { line }.into()));
            } else if !content.trim().is_empty() && !std::mem::take(&mut has_title) {
                let quoted = unquoted(content.trim()).filter(|_| may_be_quoted);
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
        Ok(())
    }

    /// Whether a URL may be followed by a title. A later slash or the extension of a file shows that the path goes on.
    fn may_end_at_space(&self, url: &str) -> bool {
        let is_extension =
            |end: &str| (2..=4).contains(&end.len()) && end.bytes().all(|byte| byte.is_ascii_alphanumeric());
        let goes_on =
            |word: &str| word.contains('/') || word.rsplit_once('.').is_some_and(|(_, end)| is_extension(end));
        self.table.kind == KeyKind::Url && url.rsplit_once(' ').is_some_and(|(_, last)| !goes_on(last))
    }

    fn read_column(&mut self, columns: &Columns, text: &mut TextReader<'_>) -> Result<(), FileError> {
        let table = self.table;
        let describe = || format!("a table of {}", silhouette_text::counted(table.width, "column", "columns"));
        let Some(selection) = Selection::of(table, &Columns { value: None, ..columns.clone() }, describe)? else {
            return if text.peek()?.trim().is_empty() { Ok(()) } else { Err(FileError::NoRows) };
        };
        if declared_separator(table.comments).is_some() {
            text.skip_line()?;
        }
        let (mut has_pages, mut has_paths_elsewhere) = (false, false);
        let is_even = table.evenness() * 5 >= table.sample.len() * 4;
        selection.for_each_row(text, |row, kind, has_replaced| {
            let (line, key) = (row.line, row.field(selection.key));
            let bad_rows = &mut self.file.bad_rows;
            match kind {
                _ if is_skipped(&selection, columns, row, kind) => {}
                RowKind::AboveTitles => self.reject(line, UNUSUAL_ROW),
                RowKind::CutOff | RowKind::Bad(Finding::OpenQuote) => {
                    bad_rows.push((line, FileError::OpenQuote { line }));
                }
                RowKind::Bad(Finding::LongLine) => bad_rows.push((line, DecodeError::LongLine { line }.into())),
                RowKind::Bad(_) => self.reject(line, NO_KEY),
                _ if is_shifted(&selection, row, is_even) => self.reject(line, UNEVEN),
                _ => {
                    if self.add(line, key, has_replaced) {
                        if table.kind == KeyKind::Url && !has_pages {
                            has_pages = !page_of(key.trim()).is_empty();
                            has_paths_elsewhere |= other_fields(row, selection.key).any(may_have_path);
                        }
                        self.check_row(row, selection.key);
                    }
                }
            }
            Ok(())
        })?;
        if !has_pages && has_paths_elsewhere {
            return Err(FileError::Ambiguous(ONLY_HOSTS));
        }
        Ok(())
    }

    /// Notes if there may be more to check in a row than its key.
    fn check_row(&mut self, row: &Row<'_>, column: usize) {
        let key = row.field(column).trim();
        let lacks_path = || page_of(key).is_empty() && other_fields(row, column).any(|field| field.starts_with('/'));
        let lacks_query = || !key.contains('?') && is_query(row.field(column + 1).trim());
        if row.line_breaks > 0 {
            self.doubt(row.line, LONG_ROW);
        } else if row.misquoted.contains(&column) {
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

/// Whether all lines of text have the same number of words, and most have both a name and a number or time. Neither people's names
/// nor phone numbers look like that.
fn is_log_of_text(table: &Table<'_>) -> bool {
    let has_word = |row: &Row<'_>, begins: fn(char) -> bool| row.fields.iter().any(|word| word.starts_with(begins));
    let is_even =
        table.separator == Separator::Blanks && table.sample.len() > 1 && table.evenness() == table.sample.len();
    is_even && table.most(|row| has_word(row, char::is_alphabetic) && has_word(row, char::is_numeric))
}

/// Whether a row is surely not meant to have a key.
fn is_skipped(selection: &Selection<'_>, columns: &Columns, row: &Row<'_>, kind: RowKind) -> bool {
    let (table, key) = (selection.table, row.field(selection.key));
    match kind {
        RowKind::Blank => true,
        // A row may begin like a comment, as the ticket `#8` does.
        RowKind::Comment => !table.is_typical(key) || row.fields.len() < table.width,
        RowKind::AboveTitles => !row.fields.iter().any(|field| table.is_typical(field)),
        // Titles that were only guessed may be a row with a malformed key.
        RowKind::Titles => {
            columns.have_titles()
                || is_title(key)
                || !key.contains(|character| matches!(character, '.' | ':' | '/' | '0'..='9'))
        }
        // Joined tables repeat their titles.
        RowKind::Entry => {
            table.width > 1 && selection.titles.as_ref().is_some_and(|titles| titles.fields == row.fields)
        }
        RowKind::Bad(_) | RowKind::CutOff => false,
    }
}

/// Whether a separator within a field has cut the key, or moved it to another column. In an even table, most rows have
/// the same width.
fn is_shifted(selection: &Selection<'_>, row: &Row<'_>, is_even: bool) -> bool {
    let (table, width) = (selection.table, row.fields.len());
    if table.separator != Separator::LogBlanks {
        let exceeds_titles =
            selection.titles.as_ref().is_some_and(|it| width > it.fields.len() && !row.has_width(it.fields.len()));
        return width != table.width || exceeds_titles;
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

fn other_fields<'r>(row: &'r Row<'_>, column: usize) -> impl Iterator<Item = &'r str> {
    (0..row.fields.len()).filter(move |other| *other != column).map(|other| row.field(other).trim_matches([' ', '"']))
}

/// Whether a field has a slash, and is neither a date nor the URL of a whole site.
fn may_have_path(field: &str) -> bool {
    let is_date = field.starts_with(|first: char| first.is_ascii_digit()) && field.matches('/').count() == 2;
    if field.contains("://") { !page_of(field).is_empty() } else { field.contains('/') && !is_date }
}

fn is_query(field: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && !name.contains([' ', '/', '?']);
    field.starts_with('?') || field.split_once('=').is_some_and(|(name, _)| is_name(name))
}
