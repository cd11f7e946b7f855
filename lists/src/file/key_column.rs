//! Reads the keys that a reader wants to look up from a file, whose table is recognised like a publisher's.
//!
//! Unlike entries, such keys keep their order and their repeats, and an invalid one is kept for the lookup to report. They are
//! private, so messages give lines and columns, and quote nothing but usual titles.

use std::{fmt, mem};

use silhouette_text::{DecodeError, InvalidBytes, MAX_LINE_BYTES, TextReader, first_line, named_separator};

use super::{
    columns::Columns,
    document::refuse_documents,
    error::FileError,
    finding::{Finding, Findings},
    json,
    key::is_key,
    line,
    log_row::LogLayout,
    row::Row,
    selection::{RowKind, Selection},
    table::{ONE_COLUMN, Table, is_title},
};
use crate::KeyKind;

/// The keys in one column of a table.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KeyColumn {
    /// Each key as it is written, with the line in which its row begins.
    pub keys: Vec<(usize, String)>,
    /// What may not be intended.
    pub warnings: Vec<String>,
}

impl fmt::Debug for KeyColumn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyColumn").field("warnings", &self.warnings).finish_non_exhaustive()
    }
}

/// What a reader has said about the form of a file.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum KeyLayout<'a> {
    /// The keys are in this column of a table.
    Column(&'a Columns),
    /// Each line begins with a key, and ends there or at a tab.
    Lines {
        /// Whether the first line has titles.
        has_titles: bool,
    },
    /// The keys are in the first column of a CSV file, or in the one that is named `key`.
    Csv {
        /// Whether the first line has titles.
        has_titles: bool,
    },
}

/// The keys of a file, and the rows that should have had one.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct KeyFile {
    /// The keys, and the warnings.
    pub column: KeyColumn,
    /// Each row without a readable key, with its line.
    pub bad_rows: Vec<(usize, FileError)>,
    /// Advice to select another column, if the keys that were read are probably not those that are meant.
    pub wrong_column: Option<String>,
}

/// Reads the keys to look up in a list of this kind. A column of values is ignored. For a list of URLs, a host is joined
/// with the path and the query in its row.
///
/// ```
/// use silhouette_lists::{KeyKind, read_key_column};
///
/// let column = read_key_column("id,url\n1,https://a.example/\n", KeyKind::Domain, &"url".parse()?)?;
/// assert_eq!(column.keys, [(2, "https://a.example/".to_owned())]);
/// # Ok::<(), silhouette_lists::FileError>(())
/// ```
///
/// # Errors
/// If the text is not a table, lacks the column, or has a row without a key.
pub fn read_key_column(text: &str, kind: KeyKind, columns: &Columns) -> Result<KeyColumn, FileError> {
    let KeyFile { mut column, bad_rows, wrong_column } = read_keys(text.as_bytes(), kind, KeyLayout::Column(columns))?;
    column.warnings.extend(wrong_column);
    bad_rows.into_iter().next().map_or(Ok(column), |(_, error)| Err(error))
}

/// Like [`read_key_column`], but for a file in any encoding, whose bad rows are returned. A JSON array is refused with
/// [`FileError::JsonColumn`].
#[doc(hidden)]
pub fn read_keys(content: &[u8], kind: KeyKind, layout: KeyLayout<'_>) -> Result<KeyFile, FileError> {
    let mut text = TextReader::new(content, InvalidBytes::Replace, |_| Ok(()))?;
    let beginning = text.peek()?.to_owned();
    let is_column = matches!(layout, KeyLayout::Column(_));
    match refuse_documents(&beginning) {
        // A single row may well contain a word such as "error".
        Ok(()) | Err(FileError::ErrorMessage(_)) if json::is_array(&beginning, text.has_read_all()) => {
            return Err(FileError::JsonColumn);
        }
        Err(error @ FileError::JsonObjects) if is_column || kind != KeyKind::Text => {
            return Err(json::key_fields(&beginning, kind).unwrap_or(error));
        }
        Err(error @ (FileError::Html | FileError::Xml)) if is_column => return Err(error),
        _ => {}
    }
    let table = Table::detect(&beginning, kind);
    let mut keys = Keys { has_empty_columns: line::has_empty_columns(&beginning), ..Keys::default() };
    let first = silhouette_text::lines(&beginning).find(|text| !text.trim().is_empty()).unwrap_or_default();
    match layout {
        KeyLayout::Column(columns) => keys.read_column(&table, columns, &mut text)?,
        KeyLayout::Csv { has_titles } => keys.read_csv(&table, &beginning, has_titles, &mut text)?,
        KeyLayout::Lines { has_titles: true } if first.contains([',', ';', '\t']) => {
            keys.read_csv(&table, &beginning, true, &mut text)?;
        }
        KeyLayout::Lines { has_titles } => keys.read_lines(&table, has_titles, &mut text)?,
    }
    let Keys { mut file, findings, rests_of_urls, .. } = keys;
    if !is_column {
        file.wrong_column = table.overlooked_column(file.column.keys.iter().map(|(_, key)| key.as_bytes()));
    }
    for (index, rest) in rests_of_urls {
        let (_, key) = &mut file.column.keys[index];
        *key = format!("{}{rest}", key.trim());
    }
    file.column.warnings.extend(findings.warnings(kind));
    Ok(file)
}

/// For a text from which another reader has taken `keys`: a warning if they may come from the wrong column. `kind` is `None` for a
/// list that is not hashed.
#[doc(hidden)]
pub fn wrong_column_warning(text: &str, kind: Option<KeyKind>, keys: &[Vec<u8>]) -> Option<String> {
    let table = Table::detect(text, kind.unwrap_or(KeyKind::Host));
    // The file of a list that is not hashed has its keys first, and then values of any kind.
    table.overlooked_column(keys.iter().map(Vec::as_slice)).filter(|_| kind.is_some() || !table.is_full_of_keys(0))
}

/// The keys of a file so far.
#[derive(Default)]
struct Keys {
    file: KeyFile,
    findings: Findings,
    has_empty_columns: bool,
    /// The paths and queries from other columns, each with the position of its key. The advice on columns needs the keys
    /// without them.
    rests_of_urls: Vec<(usize, String)>,
}

impl Keys {
    fn read_column(
        &mut self,
        table: &Table<'_>,
        columns: &Columns,
        text: &mut TextReader<'_>,
    ) -> Result<(), FileError> {
        let columns = Columns { value: None, ..columns.clone() };
        let Some(selection) = Selection::of(table, &columns, || table.describe_without_keys())? else {
            let warning = (!text.peek()?.trim().is_empty()).then(|| "no row with a key was found".to_owned());
            self.file.column.warnings.extend(warning);
            return Ok(());
        };
        let log = LogLayout::of(table, selection.key);
        let mut row = Row::default();
        while let Some(kind) = self.next_row(&selection, text, &mut row)? {
            let (line, key) = (row.line, row.fields.get(selection.key).map_or("", String::as_str));
            match kind {
                RowKind::Entry if log.is_shifted(&row) => {
                    self.file.bad_rows.push((line, FileError::ShiftedRow { line }));
                }
                RowKind::Entry => {
                    self.add_from_row(key, &row, &log, text);
                    selection.doubts(&row).for_each(|finding| self.note(finding, line));
                }
                RowKind::BlankOrComment if row.fields.len() == table.width && table.is_typical(key) => {
                    self.note(Finding::TakenForComment, line);
                }
                RowKind::Titles if selection.guessed_titles_line.is_some() && !is_title(key) => {
                    self.note(Finding::TakenForTitles, line);
                }
                RowKind::AboveTitles => self.note(Finding::AboveTitles, line),
                RowKind::BlankOrComment | RowKind::Titles | RowKind::Bad(_) => {}
            }
        }
        // A word such as "malware" is a valid host, so a column of labels would pass as unlisted. So would the hosts of listed pages.
        let has_no_keys = !self.file.column.keys.iter().any(|(_, key)| table.is_typical(key));
        let may_lack_pages = table.kind == KeyKind::Url && self.rests_of_urls.is_empty();
        if (has_no_keys || may_lack_pages)
            && let Some(best) = table.best_column().filter(|best| *best != selection.key)
            && (has_no_keys || table.has_only_hosts_of(selection.key, best))
        {
            self.file.wrong_column = Some(table.suggest_column(best));
        }
        Ok(())
    }

    /// Reads a CSV file in which no column was selected. Comments count as keys.
    fn read_csv(
        &mut self,
        table: &Table<'_>,
        beginning: &str,
        mut expects_titles: bool,
        text: &mut TextReader<'_>,
    ) -> Result<(), FileError> {
        let is_named = named_separator(beginning).is_some();
        let mut table = table.clone();
        table.comments = &beginning[..if is_named { first_line(beginning).1 } else { 0 }];
        if !is_named && !b",;\t".contains(&table.separator) {
            table.separator = ONE_COLUMN;
        }
        let titles = table.first_row().and_then(|first| {
            // Gephi's tables of vertices have other titles.
            let key = first.position("key").or_else(|| first.position("label").and(first.position("id")));
            let is_after_value = expects_titles && table.width == 2 && first.position("value") == Some(0);
            let key = key.or(is_after_value.then_some(1))?;
            Some((first.clone(), key))
        });
        let (mut titles, key) = titles.map_or((None, 0), |(titles, key)| (Some(titles), key));
        expects_titles &= titles.is_none();
        // A publisher takes these lines whole.
        let is_doubtful = titles.is_none() && !expects_titles && !(table.has_columns() && table.is_certain());
        if is_doubtful
            && (table.kind, table.separator) == (KeyKind::Text, ONE_COLUMN)
            && let Some(index) = silhouette_text::lines(beginning).position(|text| text.starts_with('"'))
        {
            self.note(Finding::Unquoted, index + 1);
        }
        let selection = Selection::at(&table, key, titles.as_ref().map_or(0, |titles| titles.line));
        let log = LogLayout::of(&table, key);
        let mut row = Row::default();
        while let Some(kind) = self.next_row(&selection, text, &mut row)? {
            let (line, field) = (row.line, row.fields.get(key).map_or("", String::as_str));
            if row.is_blank() || matches!(kind, RowKind::Bad(_)) {
                continue;
            }
            match &titles {
                None if expects_titles => titles = Some(row.clone()),
                // Joined tables repeat their titles.
                Some(titles) if titles.fields == row.fields => {}
                Some(titles) if line < titles.line => self.note(Finding::AboveTitles, line),
                Some(titles) if titles.fields[key].starts_with(' ') => {
                    self.add_from_row(field.trim_start(), &row, &log, text);
                }
                _ if row.fields.len() == 1 => {
                    // A few rows may have a note after their key.
                    let whole = self.key_of_line(table.kind, field);
                    let first = field.split([',', ';', '\t']).next().filter(|key| table.is_typical(key));
                    self.add(line, first.filter(|_| !is_key(table.kind, whole.trim())).unwrap_or(whole), text);
                }
                _ => {
                    self.add_from_row(field, &row, &log, text);
                    let may_cut_url = table.kind == KeyKind::Url && table.separator != b'\t' && field.contains('/');
                    if is_doubtful && may_cut_url && row.filled() > 1 {
                        self.note(Finding::SplitUrl, line);
                    } else if may_cut_url && row.filled() > table.width {
                        self.note(Finding::UnevenRow, line);
                    }
                }
            }
            if table.kind != KeyKind::Text && field.contains(['\r', '\n']) {
                self.note(Finding::LongRow, line);
            }
        }
        Ok(())
    }

    /// Reads a key from each line that is not blank. Comments count as keys, since `//a.example/` is a URL.
    fn read_lines(
        &mut self,
        table: &Table<'_>,
        mut has_titles: bool,
        text: &mut TextReader<'_>,
    ) -> Result<(), FileError> {
        let (kind, log) = (table.kind, LogLayout::of(table, 0));
        let takes_whole_lines = kind == KeyKind::Text && !has_titles;
        while let (content, length @ 1..) = first_line(text.peek()?) {
            let (content, line) = (content.to_owned(), text.line());
            if length > MAX_LINE_BYTES {
                self.reject(Finding::LongLine, line);
                text.skip_line()?;
                continue;
            }
            text.consume(length)?;
            if content.trim().is_empty() || mem::take(&mut has_titles) {
                continue;
            }
            let field = self.key_of_line(kind, content.split('\t').next().unwrap_or_default());
            match field.strip_prefix('"').and_then(|field| field.strip_suffix('"')) {
                _ if takes_whole_lines => self.add(line, &content, text),
                Some(quoted) => self.add(line, &quoted.replace("\"\"", "\""), text),
                None if kind == KeyKind::Url && content.contains('\t') => {
                    self.add_from_row(field, &Row::new(line, content.split('\t')), &log, text);
                }
                None => self.add(line, field, text),
            }
        }
        Ok(())
    }

    /// Drops a comment, a count or a spreadsheet's empty columns after a key, as a publisher does. In a URL, they would pass for a
    /// part of the path.
    fn key_of_line<'t>(&self, kind: KeyKind, text: &'t str) -> &'t str {
        let key = line::without_count(line::without_separate_comment(text));
        let key = if self.has_empty_columns { key.trim_end_matches([',', ';']) } else { key };
        if kind != KeyKind::Text && key.len() < text.trim_end().len() && is_key(kind, key.trim()) { key } else { text }
    }

    /// Like [`Selection::next_row`], but records bad rows. Even a quote that is open at the end of the file costs only its line.
    fn next_row(
        &mut self,
        selection: &Selection<'_>,
        text: &mut TextReader<'_>,
        row: &mut Row,
    ) -> Result<Option<RowKind>, FileError> {
        let kind = match selection.next_row(text, row) {
            Err(FileError::OpenQuote { .. }) => {
                let (_, length) = first_line(text.peek()?);
                text.consume(length)?;
                Some(RowKind::Bad(Finding::OpenQuote))
            }
            kind => kind?,
        };
        if let Some(RowKind::Bad(finding)) = kind {
            self.reject(finding, row.line);
        }
        Ok(kind)
    }

    fn add_from_row(&mut self, key: &str, row: &Row, log: &LogLayout<'_>, text: &TextReader<'_>) {
        let index = self.file.column.keys.len();
        match log.rest_of_url(row) {
            Ok(rest) if text.has_replaced() && rest.contains(char::REPLACEMENT_CHARACTER) => {
                self.reject(Finding::NotUtf8, row.line);
            }
            Ok(rest) => {
                self.add(row.line, key, text);
                if !rest.is_empty() && self.file.column.keys.len() > index {
                    self.rests_of_urls.push((index, rest));
                }
            }
            Err(error) => self.file.bad_rows.push((row.line, error)),
        }
    }

    fn add(&mut self, line: usize, key: &str, text: &TextReader<'_>) {
        if key.is_empty() {
            self.reject(Finding::Invalid, line);
        } else if text.has_replaced() && key.contains(char::REPLACEMENT_CHARACTER) {
            self.reject(Finding::NotUtf8, line);
        } else {
            self.file.column.keys.push((line, key.to_owned()));
        }
    }

    fn reject(&mut self, finding: Finding, line: usize) {
        let error = match finding {
            Finding::OpenQuote => FileError::OpenQuote { line },
            Finding::NotUtf8 => DecodeError::NotUtf8 { line }.into(),
            Finding::LongLine => DecodeError::LongLine { line }.into(),
            _ => FileError::NoKey { line },
        };
        self.file.bad_rows.push((line, error));
    }

    fn note(&mut self, finding: Finding, line: usize) {
        self.findings.note(finding, format_args!("line {line}"));
    }
}
