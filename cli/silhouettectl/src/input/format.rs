//! The formats of input, and the flags that choose one.

use std::path::Path;

use clap::{Args, ValueEnum};

/// A format of input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One key, tab and value per line, taken byte for byte; values may contain tabs
    Tsv,
    /// One key and value per record, separated by a comma, semicolon or tab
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

/// What the flags say about the first line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Header {
    Present,
    Absent,
    Unknown,
}

impl Format {
    /// The format that a file name implies, with or without `.gz`. Names such as `levels.tsv` and `levels.txt` imply
    /// none, because files in several formats have them.
    pub(super) fn of_name(path: &Path) -> Option<Self> {
        match extension(path)?.as_str() {
            "csv" => Some(Self::Csv),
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
    pub(super) const fn header(self) -> Header {
        match (self.header, self.no_header) {
            (true, _) => Header::Present,
            (_, true) => Header::Absent,
            _ => Header::Unknown,
        }
    }

    /// Why the flags contradict each other or the format that the file name implies, if they do.
    pub(crate) fn contradiction(self, implied: Option<Format>) -> Option<&'static str> {
        let format = self.format.or(implied);
        (self.header && format == Some(Format::Jsonl)).then_some("JSON has no header row; omit --header")
    }
}
