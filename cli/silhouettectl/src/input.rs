//! Reads keys and values from a file or standard input, in one of several formats.
//!
//! Error messages give line and column, never the content. Line numbers are those of the original file, even if lines
//! were skipped or corrected to read it.

mod download;
mod error;
mod format;
mod items;
mod json_size;
mod jsonl;
mod odd_keys;
mod parsing;
mod problem;
mod records;
mod secret_url;
mod series_keys;
mod source;
mod table;
mod tsv;
mod unhashed;
mod url_file;
mod whole;

pub(crate) use download::{Body, Download};
pub(crate) use error::InputError;
pub(crate) use format::{Format, Layout};
pub(crate) use parsing::{InputFile, KeysToFind, Publication};
pub(crate) use secret_url::Secrets;
pub(crate) use source::{Content, Source};
pub(crate) use whole::{Capacity, EARLY_CHECK_BYTES, read_small_file};

#[cfg(test)]
mod tests;
