//! The argument of `--column`.

use std::{fmt, num::NonZeroUsize, str::FromStr};

use super::{error::FileError, finding::excerpt, line};

/// The column of a table's keys, and optionally that of its values.
///
/// It is parsed from `KEY` or `KEY,VALUE`, each a column name or a number from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns {
    pub(super) key: Column,
    pub(super) value: Option<Column>,
}

/// A column of a table.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Column {
    /// By its number, counting from 1.
    Number(NonZeroUsize),
    /// By its name.
    Title(String),
}

impl Columns {
    /// Whether a column of values is selected.
    pub fn has_value(&self) -> bool {
        self.value.is_some()
    }

    /// The columns of keys and of values.
    #[doc(hidden)]
    pub const fn key_and_value(&self) -> (&Column, Option<&Column>) {
        (&self.key, self.value.as_ref())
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
