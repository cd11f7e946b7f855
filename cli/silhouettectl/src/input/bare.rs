//! Reads keys without values, such as a blocklist.
//!
//! Input counts as such only if no line has a value. Otherwise a file of pairs with one broken line would lose all its
//! values.

use silhouette_client::lists::is_comment;

use super::{
    format::{Format, Header},
    items::Read,
    jsonl, lines,
    problem::{LocatedProblem, Warning},
    table,
};

/// Reads the keys of a text in the given or else the detected format; `None` if some key has a value.
pub(super) fn keys(text: &str, format: Option<Format>, header: Header) -> Option<Result<Read, LocatedProblem>> {
    let looks_like_json = || jsonl::begins(text) && jsonl::read(text, None).is_ok();
    let read = match format {
        Some(Format::Csv) => table::has_one_column(text).then(|| table::read(text, header, None))?,
        Some(Format::Jsonl) if jsonl::has_values(text) => return None,
        Some(Format::Jsonl) => Ok(jsonl::read(text, None).ok()?),
        None if looks_like_json() => return keys(text, Some(Format::Jsonl), header),
        _ if lines::has_values(text) => return None,
        _ => lines::keys(&lines::below_titles(text, header)),
    };
    Some(read.map(|mut read| {
        let keys = || read.pairs.numbered_keys().filter_map(|(line, key)| Some((line, str::from_utf8(key).ok()?)));
        let lines = |is_odd: fn(&str) -> bool| keys().filter(move |(_, key)| is_odd(key)).map(|(line, _)| line);
        let comments = Warning::about(lines(is_comment), "this looks like a comment, but is treated as a key");
        let columns = Warning::about(
            lines(|key| !is_comment(key) && key.trim_ascii().contains([' ', ',', ';'])),
            "the whole line is one key, although it contains a space, comma or semicolon",
        );
        read.warnings.extend([comments, columns].into_iter().flatten());
        read
    }))
}
