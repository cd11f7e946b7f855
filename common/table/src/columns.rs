//! The argument of `--column`.

use std::{fmt, num::NonZeroUsize, str::FromStr};

use crate::row::Row;

/// The column of a table's keys, and optionally that of its values.
///
/// It is parsed from `KEY` or `KEY,VALUE`, each a column name or a number from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns {
    /// The column of the keys.
    pub key: Column,
    /// The column of the values.
    pub value: Option<Column>,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Column {
    /// By its number, counting from 1.
    Number(NonZeroUsize),
    /// By its name.
    Name(String),
}

/// A text does not name columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("columns are given as KEY or KEY,VALUE, each a column name or a number from 1")]
pub struct ColumnsError;

impl Columns {
    /// Whether a column of values is selected.
    pub const fn has_value(&self) -> bool {
        self.value.is_some()
    }

    /// The one or two columns.
    pub fn iter(&self) -> impl Iterator<Item = &Column> {
        [&self.key].into_iter().chain(&self.value)
    }

    /// Whether a column is selected by its name, which implies a header row.
    pub fn have_names(&self) -> bool {
        self.iter().any(|column| matches!(column, Column::Name(_)))
    }
}

impl Column {
    /// The index of this column in the header row, or in any row if it is selected by its number.
    pub fn position(&self, row: &Row<'_>) -> Option<usize> {
        match self {
            Self::Number(number) => (number.get() <= row.fields.len()).then(|| number.get() - 1),
            Self::Name(name) => row.position(name),
        }
    }
}

impl FromStr for Columns {
    type Err = ColumnsError;

    fn from_str(text: &str) -> Result<Self, ColumnsError> {
        let column = |text: &str| match text.trim() {
            text if text.contains(',') => Err(ColumnsError),
            text if text.bytes().all(|byte| byte.is_ascii_digit()) => {
                text.parse().map(Column::Number).map_err(|_| ColumnsError)
            }
            text => Ok(Column::Name(text.to_owned())),
        };
        let (key, value) = text.split_once(',').map_or((text, None), |(key, value)| (key, Some(value)));
        Ok(Self { key: column(key)?, value: value.map(column).transpose()? })
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => write!(f, "{name:?}"),
        }
    }
}
