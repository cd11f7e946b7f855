//! A row of a table, and the kinds of its fields.

use std::borrow::Cow;

/// The error message for a field in [`Row::misquoted`].
pub const MISQUOTED: &str =
    "the field goes on after its closing quote; put all of it in quotes, and double those within it";

/// The fields of a row, with the line in which it begins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row<'a> {
    /// From 1.
    pub line: usize,
    /// The row as it is written, without its line end.
    pub written: &'a str,
    /// The fields, without their quotes.
    pub fields: Vec<Cow<'a, str>>,
    /// How many line breaks its quoted fields have.
    pub line_breaks: usize,
    /// The columns of the fields that begin with a quote.
    pub(crate) quoted: Vec<usize>,
    /// The columns of those that go on after their closing quote, such as `"Best" one`.
    pub misquoted: Vec<usize>,
}

impl Row<'_> {
    /// An empty row, into which that of a line can be read.
    pub fn in_line(line: usize) -> Self {
        Self { line, fields: Vec::with_capacity(4), ..Self::default() }
    }

    /// The field in a column, counting from 0. It is empty if the row is shorter.
    pub fn field(&self, column: usize) -> &str {
        self.fields.get(column).map_or("", |field| field)
    }

    /// Whether the field in a column begins with a quote.
    pub(crate) fn is_quoted(&self, column: usize) -> bool {
        self.quoted.binary_search(&column).is_ok()
    }

    /// Whether the field in a column goes on after its closing quote.
    pub fn is_misquoted(&self, column: usize) -> bool {
        self.misquoted.binary_search(&column).is_ok()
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

    /// The only field with this column name. Case matters only between two such fields, and so does the `#` that numpy writes first.
    pub fn position(&self, name: &str) -> Option<usize> {
        let only = |matches: &dyn Fn(&str) -> bool| {
            let mut found = (0..self.fields.len()).filter(|index| matches(self.fields[*index].trim()));
            found.next().filter(|_| found.next().is_none())
        };
        let plain = |name: &str| name.trim_start_matches(['#', ' ']).to_lowercase();
        only(&|field| field == name).or_else(|| only(&|field| plain(field) == plain(name)))
    }
}

/// What programs write for a missing value.
pub const MISSING: [&str; 9] = ["NA", "N/A", "NaN", "nan", "NULL", "null", "None", "<NA>", "\\N"];

/// Whether a field is a number of any kind, also one with a decimal comma.
pub fn is_number(field: &str) -> bool {
    field.contains(|character: char| character.is_ascii_digit())
        && field.trim().replacen(',', ".", 1).parse::<f64>().is_ok()
}

/// Whether a field has letters, and is neither a number nor a missing value.
pub fn is_word(field: &str) -> bool {
    field.contains(char::is_alphabetic) && !MISSING.contains(&field.trim()) && field.trim().parse::<f64>().is_err()
}
