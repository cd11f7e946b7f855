//! Problems of input and their places. Messages never show the content itself.

use std::fmt;

use silhouette_table::{Column, Problem as TableProblem, RowError, TableError};

use crate::value_type::ValueError;

/// A place in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    /// From 1.
    line: usize,
    part: Part,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Whole,
    /// A byte, from 1.
    Column(usize),
    /// A field by its name, where quoting hides its column.
    Field(&'static str),
}

/// What is wrong.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
    /// The line has only one field.
    #[error("there is no tab between key and value")]
    NoTab,
    /// Most lines have only one field.
    #[error("there is no tab, comma or semicolon between key and value")]
    NoSeparator,
    /// A key must not be empty.
    #[error("the key is empty")]
    EmptyKey,
    /// The file has CRLF line ends.
    #[error("the line ends with a carriage return; omit --format tsv, or convert the file to LF line ends")]
    CarriageReturn,
    /// The key occurred before, with another value.
    #[error("the key is the same as in line {0}, but the value differs")]
    Repeated(usize),
    /// The record has too few or too many fields.
    #[error("the number of fields is {found}, but must be {expected}")]
    Fields {
        /// How many it has.
        found: usize,
        /// How many it must have.
        expected: usize,
    },
    /// A column name is missing.
    #[error("no column is named {0:?}")]
    NoColumn(&'static str),
    /// A field of `--column` is missing. The sentence names it.
    #[error("{0}")]
    NotSelectable(String),
    /// A line of a file of keys has a value.
    #[error("this line has a value after a tab, but most others have none")]
    LoneValue,
    /// The table is unclear, or lacks a column.
    #[error(transparent)]
    Table(#[from] TableProblem),
    /// A field goes on after its closing quote.
    #[error("{}", silhouette_table::MISQUOTED)]
    Misquoted,
    /// A row cannot be divided into fields.
    #[error(transparent)]
    Row(#[from] RowError),
    /// The keys come from the index that pandas or R has saved in front of the columns.
    #[error(
        "the first column has no name, and may hold row numbers; choose the keys with --column, or give that column a name"
    )]
    RowNumbers,
    /// An object such as `{"keys": ["a", "b"]}` has the keys to look up.
    #[error(
        "the keys may be the names in this JSON object, or what is nested in it; extract them first, as with jq -c '.NAME[]', or \
         jq -c keys for the names"
    )]
    Nested,
    /// JSON objects have the keys to look up in a list, in some field of their own.
    #[error("this JSON is not a list of keys; write the keys to a file first, one per line and each URL whole")]
    JsonKeys,
    /// A key of a list of `text` is odd in this way, and is not listed.
    #[error("{0}; correct it, or give --format lines to take each line as it is")]
    OddKey(&'static str),
    /// The text is not JSON.
    #[error("invalid JSON: {0}")]
    Json(String),
    /// `--header` was given for input that has turned out to be JSON.
    #[error("JSON has no header row; omit --header")]
    JsonHeader,
    /// The text has a comment.
    #[error("JSON does not allow comments; remove it")]
    Comment,
    /// There is a trailing comma, as in lists that were edited by hand.
    #[error("there is a comma before the closing bracket; remove it")]
    TrailingComma,
    /// The text is JSON, but not a pair.
    #[error("this is not a JSON object with only \"key\" and \"value\"")]
    NotAPair,
    /// The key has a JSON type that is not allowed.
    #[error("the key must be a string, a whole number or {{\"base64\": \"..\"}}")]
    KeyType,
    /// The value is not of the given type.
    #[error(transparent)]
    Value(#[from] ValueError),
}

impl Problem {
    /// A JSON record lacks this field.
    pub(super) fn lacks_field(column: &Column) -> Self {
        Self::NotSelectable(match column {
            Column::Number(number) => format!("this is not an array with an element {number}; select fields by name"),
            Column::Name(name) => format!(
                "this record has no field {name:?}; for a dictionary of keys and values, omit --column, and for nested \
                 records, extract them first, as with jq -c '.NAME[]'"
            ),
        })
    }
}

/// A problem at its place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LocatedProblem {
    place: Place,
    problem: Problem,
}

/// Something that is accepted as it is, although it may not be intended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Warning {
    line: usize,
    /// The number of further lines with the same problem.
    more: usize,
    what: &'static str,
}

impl Warning {
    /// About a line.
    pub(crate) const fn new(line: usize, what: &'static str) -> Self {
        Self { line, more: 0, what }
    }

    /// About the first of these lines and the number of others; `None` if there are no lines.
    pub(crate) fn about(mut lines: impl Iterator<Item = usize>, what: &'static str) -> Option<Self> {
        Some(Self { line: lines.next()?, more: lines.count(), what })
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}", self.line)?;
        if self.more > 0 {
            write!(f, " and {} more", self.more)?;
        }
        write!(f, ": {}", self.what)
    }
}

impl Place {
    /// A whole line.
    pub(crate) const fn line(line: usize) -> Self {
        Self { line, part: Part::Whole }
    }

    /// A byte of a line; both from 1.
    pub(crate) const fn column(line: usize, column: usize) -> Self {
        Self { line, part: Part::Column(column) }
    }

    /// A field of the record that begins in a line.
    pub(crate) const fn field(line: usize, name: &'static str) -> Self {
        Self { line, part: Part::Field(name) }
    }

    /// Reports a problem at this place.
    pub(crate) fn with(self, problem: impl Into<Problem>) -> LocatedProblem {
        LocatedProblem { place: self, problem: problem.into() }
    }

    /// Reports an invalid value that begins at this place. The error may give a place within the value.
    pub(crate) fn with_value_error(self, error: ValueError) -> LocatedProblem {
        let part = match (self.part, error) {
            (Part::Column(column), ValueError::NotJson(offset)) => Part::Column(column + offset),
            (part, _) => part,
        };
        LocatedProblem { place: Self { part, ..self }, problem: error.into() }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}", self.line)?;
        match self.part {
            Part::Whole => Ok(()),
            Part::Column(column) => write!(f, ", column {column}"),
            Part::Field(name) => write!(f, ", {name}"),
        }
    }
}

impl LocatedProblem {
    pub(super) fn is_about_a_value(&self) -> bool {
        matches!(self.problem, Problem::Value(_) | Problem::Nested | Problem::Table(TableProblem::Quotes("tsv")))
    }

    /// Whether the input has more or other fields than a key and a value.
    pub(super) const fn is_about_columns(&self) -> bool {
        matches!(self.problem, Problem::Fields { found: 3.., expected: 2 } | Problem::NoColumn(_) | Problem::NotAPair)
    }

    /// Whether the first line has column names, apart from that of row numbers.
    pub(super) fn is_about_row_numbers(&self) -> bool {
        self.problem == Problem::RowNumbers
    }

    /// Whether the input may be valid once the rest of it has been read.
    pub(super) const fn may_be_incomplete(&self) -> bool {
        matches!(self.problem, Problem::Json(_) | Problem::Row(RowError::OpenQuote))
    }

    /// The same problem, in a file that should have only keys.
    pub(super) fn of_keys(self) -> Self {
        if self.problem == Problem::NotAPair { self.place.with(Problem::JsonKeys) } else { self }
    }
}

impl From<TableError> for LocatedProblem {
    fn from(error: TableError) -> Self {
        Place::line(error.line).with(error.problem)
    }
}

impl fmt::Display for LocatedProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.problem)
    }
}
