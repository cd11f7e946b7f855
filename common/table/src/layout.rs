//! What is known about a file before it is read.

use std::path::Path;

use crate::columns::{Column, Columns};

/// What the user has stated about a file.
#[derive(Debug, Clone, Copy, Default)]
pub struct Layout<'a> {
    /// The format. Stating it also accepts what would otherwise be doubted, such as spaces around most keys.
    pub format: Option<Format>,
    /// Whether the file's name [says that it is CSV](Self::is_csv_name).
    pub is_named_csv: bool,
    /// Whether the file begins with column names.
    pub has_header: Option<bool>,
    /// The selected columns.
    pub columns: Option<&'a Columns>,
}

/// A format of tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Tabs separate the fields, and quotes are ordinary characters.
    Tsv,
    /// Quotes are those of RFC 4180, whatever the separator is.
    Csv,
    /// Each line is one key.
    Lines,
}

/// What the keys of a table are. That decides which characters they may contain, and so what else those characters can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    /// Any text, which may contain spaces and quotes, or begin like a comment.
    Text,
    /// Names or numbers, such as those of vertices. Quotes are never a part of them.
    Names,
    /// Hosts, URLs or IP addresses, which often come in logs.
    Addresses,
    /// Hashes, which a colon may separate from their counts.
    Hashes,
}

impl Layout<'_> {
    /// Whether a file's name ends in `.csv` or `.csv.gz`, in any case.
    pub fn is_csv_name(path: impl AsRef<Path>) -> bool {
        let name = path.as_ref().to_string_lossy().to_ascii_lowercase();
        name.strip_suffix(".gz").unwrap_or(&name).rsplit_once('.').is_some_and(|(_, extension)| extension == "csv")
    }

    /// Whether the file is CSV, by the stated format or else by its name.
    pub fn is_csv(self) -> bool {
        self.format.map_or(self.is_named_csv, |format| format == Format::Csv)
    }

    /// The positions, from 0, of the columns that are selected by their numbers.
    pub(crate) fn numbered_columns(self) -> impl Iterator<Item = usize> {
        self.columns.into_iter().flat_map(Columns::iter).filter_map(|column| match column {
            Column::Number(number) => Some(number.get() - 1),
            Column::Name(_) => None,
        })
    }

    /// The selected columns, if any of them is selected by its name.
    pub(crate) fn named_columns(&self) -> Option<&Columns> {
        self.columns.filter(|columns| columns.have_names())
    }
}
