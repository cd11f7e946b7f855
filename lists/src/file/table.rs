//! Tables: their separator, their titles, and the columns of keys and values.

mod keys;

use std::{fmt, num::NonZeroUsize, str::FromStr};

pub use keys::{KeyColumn, read_key_column, wrong_column_warning};
use silhouette_text::{TextReader, first_line};

use super::{
    FileError,
    entries::{Entries, is_key},
    finding::{Finding, Source, excerpt},
    line,
    row::{BLANKS, Row, rows},
};
use crate::{KeyKind, ranges::Range};

/// How many rows show the separator and the number of columns.
const SAMPLE_ROWS: usize = 100;
/// How many bytes those rows may take. Each field costs memory, even if it is empty.
const SAMPLE_BYTES: usize = 1 << 16;
/// The most columns that a message lists.
const SHOWN_COLUMNS: usize = 20;
/// Stands for no separator: ASCII's unit separator, which lists do not contain.
const ONE_COLUMN: u8 = 0x1f;
/// Usual titles of columns.
const TITLES: [&str; 22] = [
    "address",
    "category",
    "count",
    "date",
    "domain",
    "domains",
    "email",
    "hash",
    "host",
    "hostname",
    "id",
    "indicator",
    "ip",
    "key",
    "keys",
    "label",
    "name",
    "phone",
    "rank",
    "url",
    "value",
    "word",
];

/// The column of a table's keys, and optionally that of its values.
///
/// It is parsed from `KEY` or `KEY,VALUE`, each a title or a number from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns {
    key: Column,
    value: Option<Column>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Column {
    Number(NonZeroUsize),
    Title(String),
}

impl Columns {
    /// Whether a column of values is selected.
    pub fn has_value(&self) -> bool {
        self.value.is_some()
    }
}

impl FromStr for Columns {
    type Err = FileError;

    fn from_str(text: &str) -> Result<Self, FileError> {
        let column = |text: &str| match text.trim() {
            text if text.is_empty() || text.contains(',') => Err(FileError::InvalidColumns),
            text if line::is_number(text) => text.parse().map(Column::Number).map_err(|_| FileError::InvalidColumns),
            text => Ok(Column::Title(text.to_owned())),
        };
        let (key, value) = text.split_once(',').map_or((text, None), |(key, value)| (key, Some(value)));
        Ok(Self { key: column(key)?, value: value.map(column).transpose()? })
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Title(title) => f.write_str(&excerpt(title)),
        }
    }
}

/// Where the entries of a table are. Columns are numbered from 0.
struct Layout {
    key: usize,
    value: Option<usize>,
    /// Whether the keys are the first addresses of ranges, whose last ones are in the next column.
    has_ranges: bool,
    /// The rows up to this line have titles.
    titles_line: Option<usize>,
    /// Whether those titles were recognised by their looks, and not by the name of a selected column.
    is_guessed_title: bool,
    /// Whether the first row looks like titles, but is read since it has a valid key.
    may_be_title: bool,
}

/// The beginning of a text, seen as a table.
#[derive(Debug)]
pub(super) struct Table<'a> {
    kind: KeyKind,
    /// The lines above the first row.
    comments: &'a str,
    /// The text from the first row on.
    body: &'a str,
    separator: u8,
    /// The first rows, without blank ones and comments.
    sample: Vec<Row>,
    /// The usual number of fields.
    width: usize,
}

impl<'a> Table<'a> {
    /// Finds the separator that divides the first rows most evenly. Without one, the table has a single column.
    pub(super) fn detect(text: &'a str, kind: KeyKind) -> Self {
        let named = silhouette_text::named_separator(text);
        let is_above = |line: &str| {
            line.trim().is_empty()
                || is_comment(kind, line)
                || named.is_some() && line.starts_with(silhouette_text::NAMED_SEPARATOR)
        };
        let (mut body, mut line) = (text, 1);
        while let (first, length @ 1..) = first_line(body)
            && is_above(first)
        {
            (body, line) = (&body[length..], line + 1);
        }
        let comments = &text[..text.len() - body.len()];
        let with = |separator| {
            let rows = rows(&body[..body.floor_char_boundary(SAMPLE_BYTES)], line, separator);
            let rows = rows.filter(|row| !row.is_blank() && !is_comment(kind, &row.fields[0]));
            let mut table =
                Self { kind, comments, body, separator, sample: rows.take(SAMPLE_ROWS).collect(), width: 1 };
            let widths = table.sample.iter().map(|row| row.fields.len());
            table.width = widths.max_by_key(|&width| (table.rows_of_width(width), width)).unwrap_or(1);
            table
        };
        let is_divided = |table: &Self| table.width > 1 && table.most(|row| row.fields.len() > 1);
        // The last wins a tie: between tabs and semicolons, commas are often part of a field.
        let separators: &[u8] = if kind == KeyKind::Hex { b":|,;\t" } else { b"|,;\t" };
        let divided = separators.iter().copied().map(with).filter(is_divided);
        named
            .map(with)
            .or_else(|| divided.max_by_key(|table| table.rows_of_width(table.width)))
            .or_else(|| Some(with(BLANKS)).filter(|table| is_divided(table) && table.has_blanks_between_columns()))
            .unwrap_or_else(|| with(ONE_COLUMN))
    }

    /// Whether blanks separate columns rather than the words of one key, which may be quoted or have a title.
    fn has_blanks_between_columns(&self) -> bool {
        let first = self.sample.first().map_or(&[][..], |row| &row.fields);
        self.kind != KeyKind::Text || first.len() > 1 && !first[0].starts_with('"')
    }

    fn rows_of_width(&self, width: usize) -> usize {
        self.sample.iter().filter(|row| row.fields.len() == width).count()
    }

    fn most(&self, holds: impl Fn(&Row) -> bool) -> bool {
        self.sample.iter().filter(|row| holds(row)).count() * 2 > self.sample.len()
    }

    /// Whether the text seems to have several columns. Words count as such only before or after a number.
    pub(super) fn has_columns(&self) -> bool {
        let may_be_words = self.separator == BLANKS && self.kind == KeyKind::Text;
        self.sample.len() > 1
            && self.most(|row| row.filled() > 1 && (!may_be_words || row.fields.iter().any(|field| is_number(field))))
    }

    /// Whether the separator cannot be part of a hosts file, of `HASH:COUNT`, or of the comments after entries.
    pub(super) fn is_certain(&self) -> bool {
        let mut lines = silhouette_text::lines(self.body).take(SAMPLE_ROWS).filter(|line| !line.trim().is_empty());
        // URLs may contain every separator, but then not all of them do.
        let is_whole_url =
            |row: &Row| self.kind == KeyKind::Url && matches!(&row.fields[..], [url] if self.is_typical(url));
        b",;|".contains(&self.separator)
            && !self.sample.iter().any(is_whole_url)
            && lines.all(|text| line::without_comment(text).contains(char::from(self.separator)) || !text.contains(' '))
    }

    /// The first column, from 0, in which most rows have a host or a hash.
    pub(super) fn key_column(&self) -> Option<usize> {
        let rows = self.sample.get(1..).unwrap_or_default();
        let count = |index: usize| {
            rows.iter().filter(|row| row.fields.get(index).is_some_and(|field| self.is_typical(field))).count()
        };
        (0..self.width).find(|&index| count(index) * 2 > rows.len())
    }

    /// Whether a field is a host or a hash, whichever the table should have.
    fn is_typical(&self, field: &str) -> bool {
        let field = field.trim();
        match self.kind {
            KeyKind::Text => false,
            KeyKind::Hex => !line::is_number(field) && is_key(self.kind, field),
            KeyKind::Ip => is_key(self.kind, field) && !keys::is_sink(field),
            KeyKind::Host | KeyKind::Domain | KeyKind::Url => is_key(self.kind, field),
        }
    }

    /// Whether some two columns have the ends of ranges.
    pub(super) fn has_ranges(&self) -> bool {
        (0..self.width).any(|index| self.has_ranges_at(index))
    }

    /// Whether a column and the next have the first and the last address of a range, or an address and its netmask.
    fn has_ranges_at(&self, index: usize) -> bool {
        let has_address = |row: &&Row| row.fields.get(index).is_some_and(|field| Range::parse(field.trim()).is_some());
        let rows = self.sample.iter().filter(has_address);
        let ranges: Vec<_> = rows.clone().filter_map(|row| Range::parse(&range_at(row, index)?)).collect();
        // In a log, the sources may all be lower than the destinations. But such ranges overlap.
        let overlaps = ranges.windows(2).filter(|pair| pair[0].overlaps(pair[1])).count();
        ranges.len() * 3 >= rows.count() * 2 && overlaps * 2 <= ranges.len() && ranges.iter().any(|it| it.is_several())
    }

    /// Whether most rows begin with a number, such as a rank.
    pub(super) fn is_numbered(&self) -> bool {
        self.most(|row| line::is_number(&row.fields[0]))
    }

    /// The first row of the table itself, below any caption.
    fn first_row(&self) -> Option<&Row> {
        self.sample.iter().find(|row| row.filled() > 1 || self.width == 1).or(self.sample.first())
    }

    /// The last comment above the table that has a field for each column.
    fn commented_titles(&self) -> Option<Row> {
        let row = |comment: &str| {
            let row = rows(comment.trim_start_matches(['#', '!', ';', '/', ' ']), 0, self.separator).next();
            row.filter(|row| row.fields.len() == self.width && row.filled() > 0)
        };
        self.comments.rsplit(['\r', '\n']).find_map(row)
    }

    /// Whether the first row has a usual title, or words above a column of numbers, or no key above keys.
    fn has_titles(&self) -> bool {
        let Some(first) = self.first_row() else { return false };
        let key_column = self.key_column();
        let has_key = key_column.and_then(|index| first.fields.get(index)).is_some_and(|key| self.is_typical(key));
        // A column may name the type of each row's key, such as `domain` or `ip`.
        let is_type = |index: usize| {
            has_key
                && self
                    .sample
                    .iter()
                    .any(|row| row.line > first.line && row.fields.get(index).is_some_and(|it| is_title(it)))
        };
        let stands_out = |(index, field): (usize, &String)| {
            is_title(field) && !is_type(index)
                || key_column == Some(index) && !is_key(self.kind, field.trim())
                || field.contains(char::is_alphabetic)
                    && self.most(|row| row.fields.get(index).is_some_and(|field| is_number(field)))
        };
        !first.fields.iter().any(|field| is_number(field)) && first.fields.iter().enumerate().any(stands_out)
    }

    /// Names the columns, and says how to select one. It continues "this is".
    pub(super) fn describe(&self) -> String {
        let titles = if self.has_titles() { self.first_row().cloned() } else { self.commented_titles() };
        let fields = titles.as_ref().or(self.first_row()).map_or(&[][..], |row| &row.fields);
        let shown: Vec<_> = fields.iter().take(SHOWN_COLUMNS).map(|field| excerpt(field.trim())).collect();
        let columns = if titles.is_some() { "with the columns" } else { "that begins with the fields" };
        let is_word = |title: &&str| title.chars().all(|character| character.is_alphanumeric() || character == '_');
        let ranges = (0..self.width).find(|index| self.has_ranges_at(*index));
        let choice =
            ranges.or_else(|| self.key_column()).map_or("--column and a title or number".to_owned(), |index| {
                let kind = if ranges.is_some() && self.kind != KeyKind::Ip { "--keys ip " } else { "" };
                let title =
                    fields.get(index).map(|title| title.trim()).filter(|title| titles.is_some() && !title.is_empty());
                format!("{kind}--column {}", title.filter(is_word).map_or((index + 1).to_string(), str::to_owned))
            });
        format!("a table {columns} {}; select the keys with {choice}", shown.join(", "))
    }

    /// Adds the entries of all rows of the text that begins with this table.
    pub(super) fn read(
        &self,
        text: &mut TextReader<'_>,
        columns: &Columns,
        entries: &mut Entries<'_>,
    ) -> Result<(), FileError> {
        let layout = self.first_row().map(|first| self.select(first, columns, || self.describe())).transpose()?;
        if let Some((first, layout)) = self.first_row().zip(layout.as_ref()) {
            if layout.may_be_title {
                entries.note(Finding::Titles, Source { line: first.line, text: &first.fields[layout.key] });
            }
            let range_start =
                [layout.key, layout.key.saturating_sub(1)].into_iter().find(|index| self.has_ranges_at(*index));
            entries.warn(range_start.filter(|_| !layout.has_ranges).map(|index| {
                format!(
                    "columns {} and {} look like the ends of ranges, but only one address of each is read; for whole ranges, use \
                     --keys ip --column {0}",
                    index + 1,
                    index + 2
                )
            }));
            if self.separator == BLANKS && self.kind == KeyKind::Text {
                entries
                    .warn(Some("the lines are split at blanks; if each whole line is a key, omit --column".to_owned()));
            }
        }
        let (first_row, mut row) = (silhouette_text::lines(self.comments).count() + 1, Row::default());
        loop {
            let (line, rest) = (text.line(), text.peek()?);
            if rest.is_empty() {
                return Ok(());
            } else if line < first_row {
                let (_, length) = first_line(rest);
                text.consume(length)?;
                continue;
            }
            row.line = line;
            let Some(length) = row.read(rest, self.separator) else { return Err(FileError::OpenQuote { line }) };
            text.consume(length)?;
            if !self.has_no_entry(&row) {
                let Some(layout) = &layout else { return Err(FileError::NoRows) };
                self.add_row(&row, layout, entries)?;
            }
        }
    }

    /// Finds the selected columns and the row of titles. `describe` completes the error about a missing column.
    fn select(&self, first: &Row, columns: &Columns, describe: impl Fn() -> String) -> Result<Layout, FileError> {
        let selected = || [Some(&columns.key), columns.value.as_ref()].into_iter().flatten();
        let names =
            |row: &Row| selected().any(|column| matches!(column, Column::Title(it) if row.position(it).is_some()));
        let titles = Some(first.clone()).filter(names).or_else(|| self.commented_titles().filter(names));
        let index = |column: &Column| {
            let index = match column {
                Column::Number(number) => Some(number.get() - 1).filter(|&index| index < self.width),
                Column::Title(title) => titles.as_ref().and_then(|titles| titles.position(title)),
            };
            index.ok_or_else(|| FileError::NoColumn { column: column.to_string(), table: describe() })
        };
        let (key, value) = (index(&columns.key)?, columns.value.as_ref().map(index).transpose()?);
        // Titles that were not named are skipped only if they cannot be an entry.
        let title = first.fields.get(key).filter(|_| titles.is_none() && self.has_titles());
        let may_be_title = title.is_some_and(|title| is_key(self.kind, title.trim()));
        let is_guessed_title = title.is_some() && !may_be_title;
        let titles_line = titles.map(|titles| titles.line).or(is_guessed_title.then_some(first.line));
        let has_ranges = self.kind == KeyKind::Ip && self.has_ranges_at(key);
        let value = value.filter(|value| !has_ranges || *value != key + 1);
        Ok(Layout { key, value, has_ranges, titles_line, is_guessed_title, may_be_title })
    }

    /// Whether a row is blank or a comment. A full row of `text` is an entry, whatever it begins with.
    fn has_no_entry(&self, row: &Row) -> bool {
        row.is_blank()
            || is_comment(self.kind, &row.fields[0]) && (self.kind != KeyKind::Text || row.fields.len() != self.width)
    }

    fn add_row(&self, row: &Row, layout: &Layout, entries: &mut Entries<'_>) -> Result<(), FileError> {
        let (line, &Layout { key, value, titles_line, .. }) = (row.line, layout);
        if titles_line.is_some_and(|titles_line| line <= titles_line) {
            entries.skip(Source { line, text: &self.join(row) });
            return Ok(());
        }
        if row.fields.len() <= key.max(value.unwrap_or(0)) || row.fields[key].trim_start().is_empty() {
            entries.reject(Finding::Invalid, Source { line, text: &self.join(row) });
            return Ok(());
        }
        let range = layout.has_ranges.then(|| range_at(row, key)).flatten();
        let source = Source { line, text: range.as_ref().unwrap_or(&row.fields[key]) };
        if row.fields.len() != self.width && (self.separator != BLANKS || self.kind == KeyKind::Text || value.is_some())
        {
            entries.note(Finding::UnevenRow, source);
        }
        if row.line_breaks > 0 {
            entries.note(Finding::LongRow, source);
        }
        entries.add_field(source, value.map(|index| row.fields[index].as_str()))
    }

    fn join(&self, row: &Row) -> String {
        row.fields.join(&char::from(self.separator).to_string())
    }
}

/// A field and the next, written as a range.
fn range_at(row: &Row, index: usize) -> Option<String> {
    Some(format!("{} {}", row.fields.get(index)?.trim(), row.fields.get(index + 1)?.trim()))
}

/// Whether a line of a table is a comment. `#hashtag` may be a key of `text`, and `;a` a row with an empty field.
fn is_comment(kind: KeyKind, text: &str) -> bool {
    let is_certain = matches!(text.as_bytes(), [b'#' | b';'] | [b'#' | b';', b' ', ..] | [b'#', b'#', ..]);
    is_certain || kind != KeyKind::Text && line::is_comment(line::trim(text)) && !text.starts_with(';')
}

/// Whether a text is a usual title of a column.
pub(super) fn is_title(text: &str) -> bool {
    let text = text.trim().to_lowercase();
    TITLES.contains(&text.as_str()) || text.ends_with("_id")
}

fn is_number(field: &str) -> bool {
    field.contains(|character: char| character.is_ascii_digit()) && field.trim().parse::<f64>().is_ok()
}
