//! What a reader knows about the tables that it expects.

use crate::{layout::Keys, row::Row, sample::Sample};

/// What a reader knows about its keys and columns. A reader that knows only their kind passes [`Keys`] itself.
pub trait Content {
    /// What the keys are.
    fn keys(&self) -> Keys;

    /// Whether quotes in the values say nothing about the table, since those are JSON documents or are not read.
    fn ignores_quotes_in_values(&self) -> bool {
        false
    }

    /// Whether a field is surely a key, and not a column name.
    fn is_key(&self, _field: &str) -> bool {
        false
    }

    /// How well the rows suit the reader's keys when they are split in this way.
    fn fit(&self, _sample: &Sample<'_>) -> Fit {
        Fit::Possible
    }

    /// Whether a row has the names of the columns that the reader uses if none are selected, such as `key` and `value`.
    fn has_default_columns(&self, _sample: &Sample<'_>, _row: &Row<'_>) -> bool {
        false
    }
}

/// How well one way to split the rows suits a reader's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// It cuts the keys, or joins them with other fields.
    RuledOut,
    /// Nothing speaks against it.
    Possible,
    /// It gives a column of keys.
    Likely,
}

impl Fit {
    /// [`Possible`](Self::Possible) if a condition holds, and otherwise [`RuledOut`](Self::RuledOut).
    pub const fn only_if(condition: bool) -> Self {
        if condition { Self::Possible } else { Self::RuledOut }
    }
}

impl Content for Keys {
    fn keys(&self) -> Keys {
        *self
    }
}
