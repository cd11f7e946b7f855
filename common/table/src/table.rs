//! A table whose separator, quoting, comments and header row have been decided.

use std::ops::Deref;

use crate::{
    columns::{Column, Columns},
    content::Content,
    error::{Problem, TableError},
    header::{self, Header, Likelihood},
    layout::{Keys, Layout},
    quoting,
    row::Row,
    sample::Sample,
    separator,
    splitter::Separator,
};

/// A text as a table. Before a reader takes keys from its rows, it must call [`check`](Self::check), [`select`](Self::select) or
/// [`check_lines`](Self::check_lines).
#[derive(Debug, Clone)]
pub struct Table<'a> {
    sample: Sample<'a>,
    /// Why this may be the wrong reading.
    doubt: Option<TableError>,
    /// The line of a row that may have column names.
    suspected_header: Option<(usize, Likelihood)>,
    /// Whether spaces are a part of the keys, although the user has not said so.
    doubts_padding: bool,
    is_csv: bool,
}

impl<'a> Deref for Table<'a> {
    type Target = Sample<'a>;

    fn deref(&self) -> &Sample<'a> {
        &self.sample
    }
}

impl<'a> Table<'a> {
    /// Finds the most likely reading of a text. For a stream, that is the text's beginning.
    pub fn new(text: &'a str, layout: Layout<'_>, content: &dyn Content) -> Self {
        let (sample, about_separator) = separator::choose(text, layout, content);
        let (mut sample, about_quotes) = quoting::decide(sample, layout, content);
        let (mut doubt, mut suspected_header) = (about_separator.or(about_quotes), None);
        match header::find(&sample, layout, content) {
            Header::Row(mut row) => {
                doubt = doubt.or(header::align(&sample, &mut row, layout).err());
                // Comments may follow a header row that is a comment itself.
                sample.body_line = sample.first_rows.first().map_or(0, |first| first.line).max(row.line + 1);
                sample.header = Some(row);
            }
            Header::Unclear(above, line) => doubt = doubt.or(Some(Problem::TwoHeaders(above).in_line(line))),
            Header::Suspected(line, likelihood) => suspected_header = Some((line, likelihood)),
            // A file of only comments has no column to select.
            Header::None if sample.first_rows.is_empty() && layout.columns.is_some() => sample.body_line = usize::MAX,
            Header::None => {}
        }
        let doubts_padding = content.keys() == Keys::Text && layout.format.is_none();
        Self { sample, doubt, suspected_header, doubts_padding, is_csv: layout.is_csv() }
    }

    /// The row with the column names. If it is a comment, it has lost its mark.
    pub const fn header(&self) -> Option<&Row<'a>> {
        self.sample.header.as_ref()
    }

    /// The line of a row that is read as data but may have column names, and how likely that is.
    pub const fn suspected_header(&self) -> Option<(usize, Likelihood)> {
        self.suspected_header
    }

    /// Fails if the text can be read in another way, or if most keys in this column, counting from 0, have spaces around them.
    pub fn check(&self, key: usize) -> Result<(), TableError> {
        self.doubt.clone().map_or(Ok(()), Err)?;
        let padded: Vec<_> = self.body().filter(|row| row.field(key).trim().len() < row.field(key).len()).collect();
        if self.doubts_padding && padded.len() * 2 > self.body().count() {
            let format = match self.separator {
                Separator::Lines => "lines",
                Separator::PlainTabs => "tsv",
                _ => "csv",
            };
            return Err(Problem::Padding(format).in_line(padded[0].line));
        }
        Ok(())
    }

    /// The positions, from 0, of the selected keys and values. It fails as [`check`](Self::check) does, or if a column is missing.
    pub fn select(&self, columns: &Columns) -> Result<(usize, Option<usize>), TableError> {
        self.doubt.clone().map_or(Ok(()), Err)?;
        let line = self.header().or(self.first_row()).map_or(1, |row| row.line);
        let position = |column: &Column| {
            let position = match column {
                // Without any row, there is nothing to misread.
                _ if self.first_rows.is_empty() => Some(0),
                Column::Number(number) if number.get() <= self.width => Some(number.get() - 1),
                // A column may be named by its year.
                Column::Number(number) => self.header().and_then(|header| header.position(&number.to_string())),
                Column::Name(name) => self.header().and_then(|header| header.position(name)),
            };
            position.ok_or_else(|| Problem::NoColumn(column.clone()).in_line(line))
        };
        let (key, value) = (position(&columns.key)?, columns.value.as_ref().map(position).transpose()?);
        self.check(key).map(|()| (key, value))
    }

    /// Fails unless each line is surely one key as it stands, or a field of a CSV file that has one column.
    pub fn check_lines(&self) -> Result<(), TableError> {
        let line = self.first_row().map_or(1, |row| row.line);
        match self.separator {
            _ if self.width > 1 => Err(Problem::Columns.in_line(line)),
            Separator::NONE if !self.is_csv => Err(Problem::Quotes("lines").in_line(line)),
            _ => self.check(0),
        }
    }

    /// The first rows below the header row.
    pub fn body(&self) -> impl Iterator<Item = &Row<'a>> + Clone {
        self.first_rows.iter().filter(|row| row.line >= self.sample.body_line)
    }
}
