//! The selected columns of a table, and the one loop over its rows that publishers and readers share.

use silhouette_table::{Columns, Problem, Row, RowError, RowKind, Table, TableError, is_comment};
use silhouette_text::{MAX_LINE_BYTES, TextReader, first_line, lines};

use super::{
    error::FileError,
    finding::Finding,
    key::{is_key, page_of},
    line,
    table::KeyTable,
};
use crate::KeyKind;

/// After an open quote, this many lines show whether the table goes on, or was cut off within that field.
const LINES_AFTER_OPEN_QUOTE: usize = 10;

/// Where the keys and values of a table are. Columns are numbered from 0.
pub(super) struct Selection<'a> {
    pub(super) table: KeyTable<'a>,
    pub(super) key: usize,
    pub(super) value: Option<usize>,
}

/// What a row means for a list.
#[derive(Clone, Copy)]
pub(super) enum RowRole {
    /// It has all selected columns, and its key is not blank.
    Entry,
    /// It is blank, a comment, a caption or the header row.
    Other(RowKind),
    Bad(Finding),
    /// It has an open quote, and no whole rows follow.
    CutOff,
}

impl<'a> Selection<'a> {
    /// The selected columns, or else the only one. `describe` completes the error about a missing column.
    pub(super) fn of(
        table: &'a Table<'a>,
        kind: KeyKind,
        columns: Option<&Columns>,
        describe: impl Fn() -> String,
    ) -> Result<Self, FileError> {
        let (key, value) = match columns.map_or(Ok((0, None)), |columns| table.select(columns)) {
            Err(TableError { problem: Problem::NoColumn(column), .. }) => {
                return Err(FileError::NoColumn { column: column.to_string(), table: describe() });
            }
            selected => selected?,
        };
        Ok(Self { table: KeyTable { kind, sample: table }, key, value })
    }

    /// Reads the whole text. `visit` also learns whether U+FFFD may stand for invalid bytes.
    pub(super) fn for_each_row(
        &self,
        text: &mut TextReader<'_>,
        mut visit: impl FnMut(&Row<'_>, RowRole, bool) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        if self.table.first_rows.is_empty() && !text.has_read_all() {
            return Err(FileError::NoRows);
        }
        let mut splitter = self.table.splitter();
        while !text.peek()?.is_empty() {
            let (line, has_replaced, rest) = (text.line(), text.has_replaced(), text.peek()?);
            let mut row = Row::in_line(line);
            let role = match self.table.read(&mut splitter, rest, &mut row) {
                (RowKind::Bad(RowError::TooWide(_)), _) => RowRole::Bad(Finding::LongLine),
                (RowKind::Bad(RowError::EscapedQuote), _) => RowRole::Bad(Finding::Misquoted),
                (kind, length @ ..=MAX_LINE_BYTES) if !matches!(kind, RowKind::Bad(_)) => {
                    visit(&row, self.role_of(&row, kind), has_replaced)?;
                    text.consume(length)?;
                    continue;
                }
                _ if first_line(rest).1 > MAX_LINE_BYTES => RowRole::Bad(Finding::LongLine),
                _ if self.has_further_rows(rest) => RowRole::Bad(Finding::OpenQuote),
                _ => RowRole::CutOff,
            };
            visit(&row, role, has_replaced)?;
            text.skip_line()?;
        }
        Ok(())
    }

    /// Whether most lines after the first are whole rows with valid keys, and not the prose of a quoted field.
    fn has_further_rows(&self, text: &str) -> bool {
        let (table, mut splitter) = (self.table, self.table.splitter());
        let is_whole = |row: Row<'_>| row.fields.len() == table.width && is_key(table.kind, row.field(self.key).trim());
        let further =
            lines(text).skip(1).take(LINES_AFTER_OPEN_QUOTE).filter(|text| !text.is_empty() && !table.is_comment(text));
        let (whole, others): (Vec<_>, Vec<_>) = further.partition(|text| splitter.row(text, 0).is_some_and(is_whole));
        whole.len() > others.len()
    }

    fn role_of(&self, row: &Row<'_>, kind: RowKind) -> RowRole {
        let is_data =
            kind == RowKind::Data || kind == RowKind::Comment && self.has_key(row) && !is_comment(row.written);
        if !is_data {
            RowRole::Other(kind)
        } else if row.fields.len() <= self.key.max(self.value.unwrap_or(0))
            || line::trim(row.field(self.key)).is_empty()
        {
            RowRole::Bad(Finding::Invalid)
        } else {
            RowRole::Entry
        }
    }

    /// Whether a line that begins like a comment has all columns and a key, as the row of the ticket `#8` has.
    pub(super) fn has_key(&self, row: &Row<'_>) -> bool {
        self.key > 0 && row.fields.len() == self.table.width && self.table.is_typical(row.field(self.key))
    }
}

/// Notices if a list of URLs gets only hosts from a table whose rows have paths in other columns.
#[derive(Default)]
pub(super) struct MissedPaths {
    has_pages: bool,
    has_paths_elsewhere: bool,
}

impl MissedPaths {
    /// Takes note of a row, and of the column of its key.
    pub(super) fn add(&mut self, kind: KeyKind, row: &Row<'_>, column: usize) {
        if kind == KeyKind::Url && !self.has_pages {
            let key = row.field(column).trim();
            self.has_pages = !page_of(key).is_empty();
            self.has_paths_elsewhere |= other_fields(row, column).any(|field| may_have_path(field, key));
        }
    }

    pub(super) const fn are_missed(&self) -> bool {
        self.has_paths_elsewhere && !self.has_pages
    }
}

pub(super) fn other_fields<'r>(row: &'r Row<'_>, column: usize) -> impl Iterator<Item = &'r str> {
    (0..row.fields.len()).filter(move |other| *other != column).map(|other| row.field(other).trim_matches([' ', '"']))
}

/// Whether a field may have the path of a host: it has a slash, and is neither a date nor the URL of a whole site. An address beside
/// the URL of another host is that of its server.
fn may_have_path(field: &str, host: &str) -> bool {
    if field.contains("://") {
        return !page_of(field).is_empty() && (field.contains(host) || host.parse::<std::net::IpAddr>().is_err());
    }
    let is_date = field.starts_with(|first: char| first.is_ascii_digit()) && field.matches('/').count() == 2;
    field.contains('/') && !is_date && !silhouette_table::MISSING.contains(&field)
}
