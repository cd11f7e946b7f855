//! Why a table is refused.

use crate::columns::Column;

/// A problem of a table, and the line that shows it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct TableError {
    /// From 1.
    pub line: usize,
    /// What is wrong.
    pub problem: Problem,
}

/// What is wrong with a table. Each message says how to correct it, or how to choose a reading.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// Two separators divide the rows equally well.
    #[error("the separator may be {0:?} or {1:?}; insert a first line `sep={0}` or `sep={1}`")]
    Separator(char, char),
    /// Every row suggests another separator than the one that divides it.
    #[error("the separator is unclear, since {reason}; separate the fields with tabs, or split the lines {remedy}")]
    OtherSeparator {
        /// What suggests the other separator.
        reason: &'static str,
        /// How to insist on this one.
        remedy: &'static str,
    },
    /// The first column is selected, and spaces may separate columns or the words of a key.
    #[error(
        "the spaces may separate columns, or the words of one key; give --format csv to keep each line whole, or insert a first \
         line `sep= ` to split it"
    )]
    Spaces,
    /// Quotes may be those of CSV, or a part of the text. The format that keeps them is given.
    #[error("the text is in quotes as in CSV; give --format csv to remove them, or --format {0} to keep them")]
    Quotes(&'static str),
    /// Most keys begin or end with a space. The format that keeps those is given.
    #[error(
        "most keys begin or end with a space, as in aligned columns, and would be found only with it; remove the spaces, or give \
         --format {0} to keep them"
    )]
    Padding(&'static str),
    /// Each line should be one key, but has several fields.
    #[error(
        "this looks like a table; select the keys with --column and a column's name or number, or give --format lines if each \
         whole line is a key"
    )]
    Columns,
    /// The first row may be data, or a header row.
    #[error("this looks like column names; add --header to skip the line, or --no-header to publish it")]
    Header,
    /// There is a header row, but it may also be the comment or caption in this line.
    #[error(
        "the column names may be here or in line {0}; delete that line, and leave out --header unless this one has the names"
    )]
    TwoHeaders(usize),
    /// The first line has no value, and a blank line sets it off from the rows.
    #[error("this looks like a caption with a blank line below; remove it, or add a header row")]
    Caption,
    /// A row of data is above the header row, which is in this line.
    #[error("this may be a row of data, but is above the header row in line {0}; move or remove one of the two lines")]
    AboveHeader(usize),
    /// Most rows have more fields than there are column names.
    #[error(
        "the rows have more fields than the header row; put fields that contain the separator in quotes, or select the columns \
         by number"
    )]
    NarrowHeader,
    /// A selected column is missing.
    #[error("{}", match .0 {
        Column::Number(number) => format!("there is no column {number}"),
        Column::Name(name) => format!("no column is named {name:?}, or several are"),
    })]
    NoColumn(Column),
}

impl Problem {
    /// This problem in a line.
    pub const fn in_line(self, line: usize) -> TableError {
        TableError { line, problem: self }
    }
}
