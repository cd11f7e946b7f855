//! Reads keys and values from a file or standard input, in one of several formats.
//!
//! Error messages give line and column, never the content. Line numbers are those of the original file, even if lines
//! were skipped or corrected to read it.

mod bare;
mod download;
mod error;
mod format;
mod items;
mod jsonl;
mod lines;
mod parsing;
mod problem;
mod records;
mod secret_url;
mod series_keys;
mod source;
mod table;
mod titles;
mod tsv;
mod unhashed;
mod url_file;
mod whole;

pub(crate) use download::{Body, Download};
pub(crate) use error::InputError;
pub(crate) use format::Layout;
pub(crate) use parsing::{InputFile, KeysToFind, Publication};
pub(crate) use secret_url::Secrets;
pub(crate) use source::Source;
#[cfg(test)]
pub(crate) use whole::Content;
pub(crate) use whole::{Capacity, EARLY_CHECK_BYTES, read_small_file};

#[cfg(test)]
mod tests;
