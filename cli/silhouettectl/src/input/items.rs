//! What the parser of each format returns.

use super::problem::Warning;

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

/// The content of a file: each item with the line that it begins in.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Read<T> {
    pub(super) items: Vec<(usize, T)>,
    pub(super) warnings: Vec<Warning>,
    /// The format that was detected, if neither the file's name nor a flag gives it.
    pub(super) form: Option<&'static str>,
    /// Whether the first item is the first line of a table, where titles would be.
    pub(super) is_untitled_table: bool,
}

impl<T> From<Vec<(usize, T)>> for Read<T> {
    fn from(items: Vec<(usize, T)>) -> Self {
        Self { items, warnings: Vec::new(), form: None, is_untitled_table: false }
    }
}

impl<T> Read<T> {
    /// The items of a table in which no titles were found.
    pub(super) fn of_untitled_table(items: Vec<(usize, T)>) -> Self {
        Self { is_untitled_table: true, ..items.into() }
    }
}

impl Read<Pair> {
    pub(super) fn without_values(self) -> Read<Vec<u8>> {
        let Self { items, warnings, form, is_untitled_table } = self;
        Read {
            items: items.into_iter().map(|(line, (key, _))| (line, key)).collect(),
            warnings,
            form,
            is_untitled_table,
        }
    }
}
