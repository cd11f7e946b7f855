//! The selected columns of a table, and the one loop over its rows that publishers and readers share.

use silhouette_table::{Column, Columns, Row, RowError};
use silhouette_text::{MAX_LINE_BYTES, TextReader, first_line, lines};

use super::{
    error::FileError,
    finding::Finding,
    key::is_key,
    line,
    table::{Table, is_comment},
};
use crate::KeyKind;

/// After an open quote, this many lines show whether the table goes on, or was cut off within that field.
const LINES_AFTER_OPEN_QUOTE: usize = 10;

/// Where the keys and values of a table are. Columns are numbered from 0.
pub(super) struct Selection<'a> {
    pub(super) table: &'a Table<'a>,
    pub(super) key: usize,
    pub(super) value: Option<usize>,
    /// The row of the titles. Its line is 0 if it is a comment.
    pub(super) titles: Option<Row<'a>>,
    /// The line of a first row that looks like titles, although no selected column is named in it.
    guessed_titles_line: Option<usize>,
}

/// What a row of a table is.
#[derive(Clone, Copy)]
pub(super) enum RowKind {
    /// It has all selected columns, and its key is not blank.
    Entry,
    Blank,
    Comment,
    AboveTitles,
    Titles,
    Bad(Finding),
    /// It has an open quote, and no whole rows follow.
    CutOff,
}

impl<'a> Selection<'a> {
    /// Finds the selected columns and the titles; `None` without any row. `describe` completes the error about a missing column.
    pub(super) fn of(
        table: &'a Table<'a>,
        columns: &Columns,
        describe: impl Fn() -> String,
    ) -> Result<Option<Self>, FileError> {
        let Some(first) = table.first_row() else { return Ok(None) };
        let names = |row: &Row<'_>| {
            columns.iter().any(|column| matches!(column, Column::Title(title) if row.position(title).is_some()))
        };
        let titles = Some(first.clone()).filter(names).or_else(|| table.commented_titles().filter(names));
        let index = |column: &Column| {
            let index = match column {
                Column::Number(number) => Some(number.get() - 1).filter(|&index| index < table.width),
                Column::Title(title) => titles.as_ref().and_then(|titles| titles.position(title)),
            };
            index.ok_or_else(|| FileError::NoColumn { column: column.to_string(), table: describe() })
        };
        let (key, value) = (index(&columns.key)?, columns.value.as_ref().map(index).transpose()?);
        let guessed_title = first.fields.get(key).filter(|_| titles.is_none() && table.has_titles());
        // Titles that were not named are skipped only if they cannot be an entry.
        let skipped = guessed_title.filter(|title| !is_key(table.kind, title.trim())).map(|_| first);
        let guessed_titles_line = guessed_title.map(|_| first.line);
        Ok(Some(Self { table, key, value, titles: titles.or(skipped.cloned()), guessed_titles_line }))
    }

    /// Reads the rest of the text. A line that cannot be split becomes its row's only field. `visit` also learns whether U+FFFD may
    /// stand for invalid bytes.
    pub(super) fn for_each_row(
        &self,
        text: &mut TextReader<'_>,
        mut visit: impl FnMut(&Row<'_>, RowKind, bool) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        let mut splitter = self.table.splitter();
        while !text.peek()?.is_empty() {
            let (line, has_replaced, rest) = (text.line(), text.has_replaced(), text.peek()?);
            let kind = match splitter.row(rest, line) {
                Ok((row, length @ ..=MAX_LINE_BYTES)) => {
                    visit(&row, self.kind_of(&row), has_replaced)?;
                    text.consume(length)?;
                    continue;
                }
                Err(RowError::TooWide(_)) => RowKind::Bad(Finding::LongLine),
                _ if first_line(rest).1 > MAX_LINE_BYTES => RowKind::Bad(Finding::LongLine),
                _ if self.has_further_rows(rest) => RowKind::Bad(Finding::OpenQuote),
                _ => RowKind::CutOff,
            };
            visit(&Row { line, fields: vec![first_line(rest).0.into()], ..Row::default() }, kind, has_replaced)?;
            text.skip_line()?;
        }
        Ok(())
    }

    /// Whether most lines after the first are whole rows with valid keys, and not the prose of a quoted field.
    fn has_further_rows(&self, text: &str) -> bool {
        let (kind, mut splitter) = (self.table.kind, self.table.splitter());
        let is_whole =
            |(row, _): (Row<'_>, _)| row.fields.len() == self.table.width && is_key(kind, row.field(self.key).trim());
        let further =
            lines(text).skip(1).take(LINES_AFTER_OPEN_QUOTE).filter(|text| !text.is_empty() && !is_comment(kind, text));
        let (whole, others): (Vec<_>, Vec<_>) = further.partition(|text| splitter.row(text, 0).is_ok_and(is_whole));
        whole.len() > others.len()
    }

    fn kind_of(&self, row: &Row<'_>) -> RowKind {
        let titles_line = self.titles.as_ref().map_or(0, |titles| titles.line);
        // A full row of `text` is an entry, whatever it begins with.
        let is_full = self.table.kind == KeyKind::Text && row.fields.len() == self.table.width;
        if row.is_blank() {
            RowKind::Blank
        } else if is_comment(self.table.kind, row.field(0)) && !is_full {
            RowKind::Comment
        } else if row.line < titles_line {
            RowKind::AboveTitles
        } else if row.line == titles_line {
            RowKind::Titles
        } else if row.fields.len() <= self.key.max(self.value.unwrap_or(0))
            || line::trim(&row.fields[self.key]).is_empty()
        {
            RowKind::Bad(Finding::Invalid)
        } else {
            RowKind::Entry
        }
    }

    /// Why the entry of a row may be misread.
    pub(super) fn doubts(&self, row: &Row<'_>) -> impl Iterator<Item = Finding> + use<> {
        let (is_split_at_blanks, is_text) = (self.table.separator.is_blank(), self.table.kind == KeyKind::Text);
        let is_uneven =
            row.fields.len() != self.table.width && (!is_split_at_blanks || is_text || self.value.is_some());
        [
            (self.guessed_titles_line == Some(row.line)).then_some(Finding::Titles),
            is_uneven.then_some(Finding::UnevenRow),
            (row.line_breaks > 0).then_some(Finding::LongRow),
            (is_split_at_blanks && is_text).then_some(Finding::SplitAtBlanks),
        ]
        .into_iter()
        .flatten()
    }
}
