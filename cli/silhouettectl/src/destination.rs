//! Keeps commands from overwriting files that they did not write.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use crate::failure::Failure;

/// How much of a file is read to recognise it.
const START_BYTES: u64 = 4_096;

/// Refuses a path that has a file, unless that is empty or `is_ours` recognises its beginning. `what` names our file.
pub(crate) fn check_replaceable(path: &Path, what: &str, is_ours: impl FnOnce(&str) -> bool) -> Result<(), Failure> {
    let check = || {
        let mut start = Vec::new();
        // Writing to a terminal or a pipe destroys nothing.
        if path.is_file() {
            File::open(path)?.take(START_BYTES).read_to_end(&mut start)?;
        }
        if start.is_empty() || is_ours(&String::from_utf8_lossy(&start)) {
            return Ok(());
        }
        Err(io::Error::other(format!("it is not {what} of this program; remove the file, or choose another name")))
    };
    check().map_err(|source| Failure::Unwritable { path: path.to_owned(), source })
}
