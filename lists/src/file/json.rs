//! Reads a JSON array one item at a time.

use serde_json::{Deserializer, value::RawValue};
use silhouette_text::TextReader;

use super::{
    entries::Entries,
    error::FileError,
    finding::{Finding, Source},
    key::{is_key, page_of},
    line::is_number,
};
use crate::KeyKind;

/// How many different fields are considered.
const MAX_FIELDS: usize = 100;

/// A field of a document's objects, with how many of its values are of each sort.
#[derive(Default)]
struct Field {
    name: String,
    keys: usize,
    /// The keys that name a page, and not only a host.
    pages: usize,
    paths: usize,
}

/// A refusal that names the fields that seem to have the keys, from the beginning of a document with objects.
pub(super) fn key_fields(text: &str, kind: KeyKind) -> Option<FileError> {
    let fields = count_values(text, kind);
    let most = fields.iter().map(|field| field.keys).max()?;
    let is_plain =
        |field: &&Field| field.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    let with_keys = || fields.iter().filter(is_plain).filter(|field| field.keys > 1);
    // Feeds put the key before the link to their own page about it, which is valid a little more often.
    let common = || with_keys().filter(|field| field.keys * 5 >= most * 4);
    // A browser's history has the URL of each page's icon first.
    let urls = common().find(|field| kind == KeyKind::Url && field.name == "url");

    let paths = fields.iter().filter(is_plain).find(|field| kind == KeyKind::Url && field.paths * 2 > most);
    let hosts = || with_keys().filter(|field| field.pages == 0);
    let is_named = |field: &&Field| ["domain", "host", "name"].iter().any(|it| field.name.to_lowercase().contains(it));
    if let (None, Some(paths), Some(hosts)) = (urls, paths, hosts().find(is_named).or_else(|| hosts().next())) {
        return Some(FileError::JsonUrlParts { host: hosts.name.clone(), path: paths.name.clone() });
    }

    let first = urls.or_else(|| common().next())?.name.clone();
    let others = with_keys().filter(|field| field.name != first).map(|field| format!("\"{}\"", field.name));
    let others = others.collect::<Vec<_>>().join(", ");
    Some(if others.is_empty() { FileError::JsonField(first) } else { FileError::JsonFields { first, others } })
}

/// The fields in the order of their first appearance, although the first value of one may be invalid.
fn count_values(mut text: &str, kind: KeyKind) -> Vec<Field> {
    let (mut current, mut fields) = (None, Vec::<Field>::new());
    loop {
        text = &text[text.find('"').unwrap_or(text.len())..];
        let mut strings = Deserializer::from_str(text).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else { return fields };
        text = text[strings.byte_offset()..].trim_start();
        if text.starts_with(':') {
            current = fields.iter().position(|field| field.name == string).or_else(|| {
                (fields.len() < MAX_FIELDS).then(|| {
                    fields.push(Field { name: string, ..Field::default() });
                    fields.len() - 1
                })
            });
        } else if let Some(field) = current.map(|index| &mut fields[index]) {
            if kind != KeyKind::Text && is_key(kind, &string) && !is_number(&string) {
                field.keys += 1;
                field.pages += usize::from(!page_of(&string).is_empty());
            } else if string.starts_with('/') {
                field.paths += 1;
            }
        }
    }
}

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
    entries.prepare_for(text)?;
    let (line, rest) = (text.line(), text.peek()?);
    let Some(Ok(item)) = Deserializer::from_str(rest).into_iter::<&RawValue>().next() else {
        return Err(FileError::BrokenJson { line });
    };
    let (json, length) = (item.get(), item.get().len());
    if matches!(json.as_bytes(), [b'-' | b'0'..=b'9', ..]) {
        entries.add_line(Source { line, text: json })?;
    } else if let Ok(string) = serde_json::from_str::<String>(json) {
        entries.add_line(Source { line, text: &string })?;
    } else {
        entries.reject(Finding::NotAString, Source { line, text: json });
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
