//! The rows of an edge list below its header row.

use std::borrow::Cow;

use super::Hints;
use crate::{
    input::table::{Row, Table},
    vertices::number,
};

/// The values of fewer rows show nothing about their columns.
pub(super) const MIN_ROWS: usize = 6;

/// The rows of a table below its header row.
#[derive(Debug)]
pub(super) struct Body<'t, 'a> {
    pub(super) table: &'t Table<'a>,
    /// A name for each column, or none at all. That of row numbers is empty.
    pub(super) column_names: Vec<Cow<'a, str>>,
    /// The last line that is not a part of the body.
    pub(super) above: usize,
    /// The first rows; a file has at least one.
    pub(super) sample: Vec<Row<'a>>,
    pub(super) hints: Hints<'t>,
}

impl<'a> Body<'_, 'a> {
    pub(super) fn rows(&self) -> impl Iterator<Item = Row<'a>> {
        let rows = self.table.rows().filter(|row| row.line > self.above);
        // A table in memory has no text, and only its sample.
        rows.chain(self.sample.iter().filter(|_| self.table.text.is_empty()).cloned())
    }

    /// Whether the first column numbers the rows.
    pub(super) fn has_row_numbers(&self) -> bool {
        [0, 1].iter().any(|&first| self.sample.iter().zip(first..).all(|(row, at)| number(&row.fields[0]) == Some(at)))
    }
}

/// Reads a weight, or an entry of a matrix.
pub(super) fn weight(field: &str) -> Option<f64> {
    match &*field.to_lowercase() {
        "" | "false" => Some(0.0),
        "true" => Some(1.0),
        field => field.replacen(',', ".", 1).parse().ok(),
    }
}
