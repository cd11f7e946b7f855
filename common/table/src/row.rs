//! A row of a table.

use std::borrow::Cow;

/// The error message for a field in [`Row::misquoted`].
pub const MISQUOTED: &str =
    "the field goes on after its closing quote; put all of it in quotes, and double those within it";

/// The fields of a row, with the line in which it begins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row<'a> {
    /// From 1.
    pub line: usize,
    /// The fields, without their quotes.
    pub fields: Vec<Cow<'a, str>>,
    /// How many line breaks its quoted fields have.
    pub line_breaks: usize,
    /// The columns of the fields that go on after their closing quote, such as `"Best" one`. Those have lost their quotes.
    pub misquoted: Vec<usize>,
}

impl Row<'_> {
    /// The field in a column, counting from 0. It is empty if the row is shorter.
    pub fn field(&self, column: usize) -> &str {
        self.fields.get(column).map_or("", |field| field)
    }

    /// Whether all fields are blank.
    pub fn is_blank(&self) -> bool {
        self.fields.iter().all(|field| field.trim_start().is_empty())
    }

    /// The number of fields that are not blank.
    pub fn filled(&self) -> usize {
        self.fields.iter().filter(|field| !field.trim_start().is_empty()).count()
    }

    /// Whether the row has this many fields, apart from the empty columns that a spreadsheet saves after them.
    pub fn has_width(&self, width: usize) -> bool {
        self.fields.get(width..).is_some_and(|rest| rest.iter().all(|field| field.trim_start().is_empty()))
    }

    /// The only field with this title. Case matters only between two such fields, and so does the `#` that numpy writes first.
    pub fn position(&self, title: &str) -> Option<usize> {
        let only = |matches: &dyn Fn(&str) -> bool| {
            let mut found = (0..self.fields.len()).filter(|index| matches(self.fields[*index].trim()));
            found.next().filter(|_| found.next().is_none())
        };
        let plain = |title: &str| title.trim_start_matches(['#', ' ']).to_lowercase();
        only(&|field| field == title).or_else(|| only(&|field| plain(field) == plain(title)))
    }
}
