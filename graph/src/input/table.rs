//! The rows of a graph's file, without blanks around their fields and without the dictionaries that `NetworkX` writes.

use std::{borrow::Cow, ops::Deref};

use silhouette_table::{Content, Layout, RowError, RowKind};
use silhouette_text::{SizeLimit, lines};

/// How many lines are looked at to recognise a format.
pub(crate) const FIRST_ROWS: usize = 20;
/// How many rows are kept to judge a table by.
pub(crate) const SAMPLE_ROWS: usize = 1_000;
/// Reading a row takes up to this much memory per field. An `edge_index` has millions of them.
const BYTES_PER_FIELD: u64 = 256;

/// A line of data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row<'a> {
    /// The line that it begins in, from 1.
    pub(crate) line: usize,
    /// At least one field; empty ones at the end are left out.
    pub(crate) fields: Vec<Cow<'a, str>>,
    /// The number of fields, with the empty ones.
    pub(crate) width: usize,
    /// The columns of the fields that go on after their closing quote.
    pub(crate) misquoted: Vec<usize>,
}

impl<'a> Row<'a> {
    /// `None` if all fields are empty.
    pub(crate) fn new(line: usize, mut fields: Vec<Cow<'a, str>>) -> Option<Self> {
        let width = fields.len();
        fields.truncate(fields.iter().rposition(|field| !field.is_empty())? + 1);
        Some(Self { line, fields, width, misquoted: Vec::new() })
    }

    pub(crate) fn trimmed(mut row: silhouette_table::Row<'a>) -> Option<Self> {
        if row.written.trim_end().ends_with('}')
            && let Some(start) = row.fields.iter().position(|field| begins_dictionary(field.trim_start()))
        {
            row.fields.truncate(start);
        }
        for field in &mut row.fields {
            match field {
                Cow::Borrowed(text) => *text = text.trim(),
                Cow::Owned(text) => *text = text.trim().to_owned(),
            }
        }
        Some(Self { misquoted: row.misquoted, ..Self::new(row.line, row.fields)? })
    }

    /// The field in a column, which is empty if the row is shorter.
    pub(crate) fn field(&self, column: usize) -> &str {
        self.fields.get(column).map_or("", |field| field)
    }
}

/// A text with rows of fields. It is split again for each pass, which takes far less memory than keeping the fields.
#[derive(Debug)]
pub(crate) struct Table<'a> {
    reading: silhouette_table::Table<'a>,
    max_fields: usize,
}

impl<'a> Deref for Table<'a> {
    type Target = silhouette_table::Table<'a>;

    fn deref(&self) -> &Self::Target {
        &self.reading
    }
}

impl<'a> Table<'a> {
    pub(crate) fn new(text: &'a str, layout: Layout<'_>, content: &dyn Content) -> Self {
        let max_fields = (SizeLimit::half_of_memory().bytes() / BYTES_PER_FIELD) as usize;
        Self { reading: silhouette_table::Table::new(text, layout, content), max_fields }
    }

    /// The lines that are neither blank nor comments, with their numbers.
    pub(crate) fn data_lines(&self) -> impl Iterator<Item = (usize, &'a str)> {
        (1..).zip(lines(self.text)).filter(|(_, line)| !line.trim().is_empty() && !self.is_comment(line))
    }

    /// The header row, however wide it is.
    pub(crate) fn header(&self) -> Option<Row<'a>> {
        let header = self.reading.header()?;
        let whole = self.splitter().max_fields(self.max_fields).row(header.written, header.line);
        Row::trimmed(whole.filter(|whole| whole.fields.len() > header.fields.len()).unwrap_or_else(|| header.clone()))
    }

    /// The rows of data. Those that are [bad](Self::bad_row) are left out.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Row<'a>> {
        let rows = self.reading.rows().max_fields(self.max_fields);
        rows.filter(|(kind, _)| *kind == RowKind::Data).filter_map(|(_, row)| Row::trimmed(row))
    }

    /// The first line that cannot be divided into fields, and why.
    pub(crate) fn bad_row(&self) -> Option<(usize, RowError)> {
        let may_have_one = self.text.contains('"') || lines(self.text).any(|line| line.len() > self.max_fields);
        let mut rows = may_have_one.then(|| self.reading.rows().max_fields(self.max_fields))?;
        rows.find_map(|(kind, row)| if let RowKind::Bad(error) = kind { Some((row.line, error)) } else { None })
    }
}

/// Whether a text begins the Python dictionary that `NetworkX` writes after an edge.
pub(crate) fn begins_dictionary(text: &str) -> bool {
    text.starts_with("{'") || text.starts_with("{}")
}

/// Whether a field has only digits, however many.
pub(crate) fn is_digits(field: &str) -> bool {
    !field.is_empty() && field.bytes().all(|byte| byte.is_ascii_digit())
}
