//! Reads keys without values, such as a blocklist.
//!
//! Input counts as such only if no line has a value. Otherwise a file of pairs with one broken line would lose all its
//! values.

use silhouette_client::lists::{is_comment, is_title};

use super::{
    csv,
    csv::Table,
    format::Format,
    items::Read,
    jsonl, lines,
    problem::{LocatedProblem, Warning},
};
use crate::value_type::ValueType;

/// Reads the keys of a text in the given or else the detected format; `None` if some key has a value.
pub(super) fn keys(text: &str, format: Option<Format>, header: bool) -> Option<Result<Read<Vec<u8>>, LocatedProblem>> {
    let looks_like_json = || jsonl::begins(text) && jsonl::keys(text).is_ok();
    let read = match format {
        Some(Format::Csv) => Table::of(text).ok()?.has_one_column().then(|| csv::keys(text, header))?,
        Some(Format::Jsonl) => (!jsonl::has_values(text)).then(|| jsonl::keys(text))?,
        None if looks_like_json() => return keys(text, Some(Format::Jsonl), header),
        _ if lines::has_values(text) => return None,
        _ if header => lines::keys(&lines::without_titles(text), ValueType::Text),
        _ => lines::keys(text, ValueType::Text),
    };
    Some(read.map(|mut read| {
        let keys = || read.items.iter().filter_map(|(line, key)| Some((*line, str::from_utf8(key).ok()?)));
        let lines = |is_odd: fn(&str) -> bool| keys().filter(move |(_, key)| is_odd(key)).map(|(line, _)| line);
        let comments = Warning::about(lines(is_comment), "this looks like a comment, but is treated as a key");
        let columns = Warning::about(
            lines(|key| !is_comment(key) && key.trim_ascii().contains([' ', ',', ';'])),
            "the whole line is one key, although it contains a space, comma or semicolon",
        );
        let title = read.items.first().filter(|(_, key)| !header && str::from_utf8(key).is_ok_and(is_title)).map(
            |(line, _)| {
                Warning::new(*line, "this looks like a column name, but is treated as a key; add --header to skip it")
            },
        );
        read.warnings.extend([title, comments, columns].into_iter().flatten());
        read
    }))
}
