//! Why a list file is refused.

use std::io;

use silhouette_table::TableError;
use silhouette_text::DecodeError;

use crate::{KeyKind, SpillError};

/// Why a file cannot be read as a list. Messages name the flags of `silhouettectl series publish`.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FileError {
    /// The reader failed.
    #[error(transparent)]
    Unreadable(io::Error),
    /// The list's temporary files cannot be used.
    #[error(transparent)]
    Spill(#[from] SpillError),
    /// The content is not text, or is incomplete.
    #[error(transparent)]
    NotText(DecodeError),
    /// The content is a web page.
    #[error("this is an HTML page, not a list; check that the download succeeded, and that it is of the raw file")]
    Html,
    /// The content is XML, as the errors of storage services are.
    #[error("this is an XML or HTML document, not a list; check that the download succeeded, or convert it to CSV")]
    Xml,
    /// The only line is a server's error message.
    #[error("this is an error message, not a list: {0}; check that the download succeeded")]
    ErrorMessage(String),
    /// The content is JSON, but not an array of strings, and no field seems to have the keys.
    #[error(
        "this JSON has objects or other items that are not strings; check that the download succeeded, and extract \
         the keys, for example with `jq -r '[.. | .url? // empty] | flatten[]'`"
    )]
    JsonObjects,
    /// The content is JSON with objects, whose field of this name seems to have the keys.
    #[error(
        "this JSON has objects, which cannot be read directly; if the field \"{0}\" has the keys, extract them with \
         `jq -r '[.. | .[\"{0}\"]? // empty] | flatten[]' FILE >keys.txt`"
    )]
    JsonField(String),
    /// The content is JSON with objects, several of whose fields have keys.
    #[error("{}; there are keys in {others} too, so repeat that with >> for each that belongs to the list", Self::JsonField(.first.clone()))]
    JsonFields {
        /// The most likely field.
        first: String,
        /// The other fields, in quotes and separated by commas.
        others: String,
    },
    /// The content is JSON with objects, which have the hosts and the paths of URLs in separate fields.
    #[error(
        "this JSON has objects, and the field \"{path}\" has only the paths of URLs; write whole URLs to a file first, such as \
         with `jq -r '.. | objects | select(.[\"{host}\"]) | .[\"{host}\"] + .[\"{path}\"]' FILE >keys.txt` if the field \
         \"{host}\" has the hosts, and append any query that has a field of its own"
    )]
    JsonUrlParts {
        /// The field that most likely has the hosts.
        host: String,
        /// The field that has the paths.
        path: String,
    },
    /// The content begins as a JSON array, but is not one.
    #[error("line {line}: the JSON array is invalid or incomplete; check that the download succeeded")]
    BrokenJson {
        /// The line of the fault, from 1.
        line: usize,
    },
    /// Columns were selected in a JSON array.
    #[error("a JSON array has no columns; omit --column")]
    JsonColumn,
    /// The file has ranges of addresses.
    #[error("the file has {count} ranges of addresses (CIDR), such as {example}; use --keys ip")]
    Ranges {
        /// How many lines have a range.
        count: u64,
        /// The first of them.
        example: String,
    },
    /// The file is a zone of a DNS server, but the keys are not names.
    #[error("this is a DNS zone (RPZ); use --keys domain")]
    Zone,
    /// The file configures Unbound, but the keys are not names.
    #[error("this is a configuration of Unbound; use --keys domain")]
    Unbound,
    /// The file is a table, and no column was selected. The text describes the table.
    #[error("this is {0}")]
    NeedsColumn(String),
    /// Each line would be a key of text, but seems to be more. The text describes the file.
    #[error("this looks like {0}, or give --format lines if each whole line is a key")]
    NotLines(String),
    /// The table's separator, quoting or header row is unclear.
    #[error(transparent)]
    Unclear(#[from] TableError),
    /// Only one address of each range would be listed.
    #[error(
        "{evidence}, but only one address of each would be listed; to list only those, give --format csv, and for whole ranges, {remedy}"
    )]
    PartialRanges {
        /// What shows that there are ranges.
        evidence: String,
        /// How to list them whole.
        remedy: String,
    },
    /// The table has no such column, or several.
    #[error("cannot select the column {column}: the file is {table}")]
    NoColumn {
        /// The column name or number that was given.
        column: String,
        /// A description of the table.
        table: String,
    },
    /// The part of the file that should show its columns has no row.
    #[error("the file's beginning has no whole row that shows its columns; remove long comments above the table")]
    NoRows,
    /// A quoted field has no end.
    #[error("line {line}: a quote is never closed; check that the download is complete")]
    OpenQuote {
        /// The line in which the row begins, from 1.
        line: usize,
    },
    /// A row of keys to look up cannot get a verdict.
    #[error("line {line}: {problem}")]
    NoKey {
        /// The line in which the row begins, from 1.
        line: usize,
        /// Why not.
        problem: &'static str,
    },
    /// A file can be read in several ways. The text says how to choose one.
    #[error("{0}")]
    Ambiguous(&'static str),
    /// A value is not of the declared type.
    #[error("line {line}: {problem}")]
    Value {
        /// The line, from 1.
        line: usize,
        /// What is wrong with the value.
        problem: String,
    },
    /// More lines are invalid than valid.
    #[error(
        "most lines are not valid for --keys {kind} ({invalid} invalid, {valid} valid), such as {example}; check that \
         the download succeeded, and that --keys and --column fit the file"
    )]
    MostlyInvalid {
        /// The declared kind of key.
        kind: KeyKind,
        /// How many lines are invalid.
        invalid: u64,
        /// How many lines have entries.
        valid: u64,
        /// The first invalid line.
        example: String,
    },
    /// Most rows cannot be read for another reason than their keys. The text names the first, and that reason.
    #[error("most rows cannot be read; {0}")]
    MostlyUnreadable(String),
    /// The file has a form that suits another kind of key. The text names the form and the kind.
    #[error("most lines are not valid for --keys {kind}, since this looks like {form}")]
    OtherKind {
        /// The declared kind of key.
        kind: KeyKind,
        /// The form, with the flags that read it.
        form: &'static str,
    },
    /// Hardly any Adblock rule blocks a whole domain.
    #[error(
        "hardly any of these Adblock rules block a whole domain ({domains} do, {others} do not); download the \
         edition of the list that is made for DNS blockers, or if the rules are for pages, use --keys url"
    )]
    FewDomainRules {
        /// How many rules block a whole domain.
        domains: u64,
        /// How many do not.
        others: u64,
    },
    /// The system gave no random numbers.
    #[error("cannot draw random numbers: {0}")]
    Random(getrandom::Error),
}

impl From<DecodeError> for FileError {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Unreadable(error) => Self::Unreadable(error),
            error => Self::NotText(error),
        }
    }
}
