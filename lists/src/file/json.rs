//! Reads a JSON array one item at a time.

use serde_json::{Deserializer, value::RawValue};
use silhouette_text::TextReader;

use super::{
    FileError,
    entries::{Entries, Source},
};

/// Whether a text is a JSON array, and does not only begin with a bracket, as Adblock lists and some words do.
pub(super) fn is_array(beginning: &str, is_whole: bool) -> bool {
    let Some(inside) = beginning.trim_start().strip_prefix('[').map(str::trim_start) else { return false };
    let is_valid =
        || serde_json::from_str::<&RawValue>(beginning).err().is_none_or(|error| error.is_eof() && !is_whole);
    inside.is_empty() || inside.starts_with('"') || is_valid()
}

/// Adds the strings and numbers of an array, as if each were a line.
pub(super) fn read(text: &mut TextReader<'_>, entries: &mut Entries<'_>) -> Result<(), FileError> {
    if skip(text, '[')? {
        let mut has_more = !text.peek()?.starts_with(']');
        while has_more {
            read_item(text, entries)?;
            has_more = skip(text, ',')?;
        }
        if skip(text, ']')? && text.peek()?.is_empty() {
            return Ok(());
        }
    }
    Err(FileError::BrokenJson { line: text.line() })
}

fn read_item(text: &mut TextReader<'_>, entries: &mut Entries<'_>) -> Result<(), FileError> {
    let (line, rest) = (text.line(), text.peek()?);
    if rest.starts_with(['{', '[']) {
        return Err(FileError::JsonObjects);
    }
    let Some(Ok(item)) = Deserializer::from_str(rest).into_iter::<&RawValue>().next() else {
        return Err(FileError::BrokenJson { line });
    };
    let (json, length) = (item.get(), item.get().len());
    match json.as_bytes().first() {
        Some(b'"') => {
            let string: String = serde_json::from_str(json).map_err(|_| FileError::BrokenJson { line })?;
            entries.add_line(Source { line, text: &string })?;
        }
        Some(b'-' | b'0'..=b'9') => entries.add_line(Source { line, text: json })?,
        _ => return Err(FileError::JsonObjects),
    }
    Ok(text.consume(length)?)
}

/// Passes any blanks, and then a mark with the blanks after it. Returns whether the mark was there.
fn skip(text: &mut TextReader<'_>, mark: char) -> Result<bool, FileError> {
    let rest = text.peek()?;
    let after_mark = rest.trim_start().strip_prefix(mark);
    let (is_there, length) = (after_mark.is_some(), rest.len() - after_mark.unwrap_or(rest).trim_start().len());
    text.consume(length)?;
    Ok(is_there)
}
