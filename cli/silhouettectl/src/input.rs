//! Reads keys and values from a file or standard input, in one of several formats.
//!
//! Error messages give line and column, never the content. Line numbers are those of the original file, even if lines
//! were skipped or corrected to read it.

mod bare;
mod columns;
mod csv;
mod download;
mod error;
mod format;
mod items;
mod jsonl;
mod key_column;
mod lines;
mod parsing;
mod problem;
mod records;
mod round_file;
mod secret_url;
mod source;
mod titles;
mod tsv;
mod unhashed;
mod url_file;
mod whole;

pub(crate) use download::{Body, Download};
pub(crate) use error::InputError;
pub(crate) use format::Layout;
pub(crate) use parsing::{KeysToFind, Publication};
pub(crate) use round_file::RoundFile;
pub(crate) use secret_url::Secrets;
pub(crate) use source::Source;
pub(crate) use whole::{Capacity, Destination, read_small_file};

#[cfg(test)]
mod tests;
