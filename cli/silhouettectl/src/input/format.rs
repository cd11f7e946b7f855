//! The formats of input, and the flags that choose one.

use std::path::Path;

use clap::{Args, ValueEnum};
use silhouette_table::Columns;

/// A format of input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One key, tab and value per line, taken byte for byte; values may contain tabs
    Tsv,
    /// One key and value per record, separated by a comma, semicolon or tab; fields may be in quotes
    Csv,
    /// JSON objects {"key": .., "value": ..}, one per line or in an array; non-text bytes are {"base64": ".."}
    #[value(alias = "json", alias = "ndjson")]
    Jsonl,
    /// Each whole line is a key, whatever it contains
    Lines,
}

/// The flags for the format of input.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Layout {
    /// Format of the input [default: detected from the file name or the content]
    #[arg(long, value_name = "FORMAT", value_enum)]
    pub(crate) format: Option<Format>,
    /// The first line has the column names. If there are more than two columns, those named `key` and `value` are read
    #[arg(long)]
    pub(crate) header: bool,
    /// The first line is data, even if it looks like column names
    #[arg(long, conflicts_with = "header")]
    pub(crate) no_header: bool,
}

impl Format {
    /// The format that a file name implies, with or without `.gz`. Names such as `levels.tsv` and `levels.txt` imply
    /// none, because files in several formats have them.
    pub(super) fn of_name(path: &Path) -> Option<Self> {
        match extension(path)?.as_str() {
            _ if silhouette_table::Layout::is_csv_name(path) => Some(Self::Csv),
            "jsonl" | "ndjson" | "json" => Some(Self::Jsonl),
            _ => None,
        }
    }
}

/// The extension of a file's name in lower case, without `.gz`.
pub(super) fn extension(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_string_lossy().to_ascii_lowercase();
    Some(name.strip_suffix(".gz").unwrap_or(&name).rsplit_once('.')?.1.to_owned())
}

impl Layout {
    /// Whether the first line has column names, if a flag says so.
    pub(super) fn has_header(self) -> Option<bool> {
        (self.header || self.no_header).then_some(self.header)
    }

    /// What these flags, the format that a file's name implies and the selected columns say about a table.
    pub(crate) fn of_table(self, implied: Option<Format>, columns: Option<&Columns>) -> silhouette_table::Layout<'_> {
        let format = match self.format {
            Some(Format::Tsv) => Some(silhouette_table::Format::Tsv),
            Some(Format::Csv) => Some(silhouette_table::Format::Csv),
            Some(Format::Lines) if columns.is_none() => Some(silhouette_table::Format::Lines),
            _ => None,
        };
        silhouette_table::Layout {
            format,
            is_named_csv: implied == Some(Format::Csv),
            has_header: self.has_header(),
            columns,
        }
    }

    /// Why the flags contradict each other or the format that the file name implies, if they do.
    pub(crate) fn contradiction(self, implied: Option<Format>) -> Option<&'static str> {
        let format = self.format.or(implied);
        (self.header && format == Some(Format::Jsonl)).then_some("JSON has no header row; omit --header")
    }
}
