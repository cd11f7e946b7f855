//! Notices a line of column titles, such as `vertex,level`, that was read as the first pair.
//!
//! Any line may be a real pair, so this only leads to a warning. `--header` says that the line has titles.

use std::borrow::Cow;

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{items::Pair, problem::Warning};
use crate::value_type::ValueType;

/// Words that are more likely the title of a column than a key, whatever the value is.
const KEY_TITLES: [&str; 8] = ["key", "keys", "id", "vertex", "vertices", "node", "nodes", "index"];
/// Words that are common as titles, but also as keys or values. They count only if the line has two of them.
const COMMON_TITLES: [&str; 22] = [
    "name", "user", "email", "source", "target", "from", "to", "value", "values", "label", "level", "degree", "core",
    "count", "score", "weight", "rank", "group", "type", "status", "city", "country",
];

/// A warning if the first pair looks like titles.
pub(super) fn warning(pairs: &[(usize, Pair)], kind: ValueType) -> Option<Warning> {
    let ((line, (key, value)), rest) = pairs.split_first()?;
    let (key, value) = (String::from_utf8_lossy(key).trim().to_lowercase(), text(value, kind).trim().to_lowercase());
    let is_known = KEY_TITLES.contains(&key.as_str())
        || key.ends_with("_id")
        || [&key, &value].iter().all(|word| COMMON_TITLES.contains(&word.as_str()));
    let most = |holds: &dyn Fn(&Pair) -> bool| rest.iter().filter(|(_, pair)| holds(pair)).count() * 2 > rest.len();
    let has_digit = |key: &[u8]| key.iter().any(u8::is_ascii_digit);
    let stands_out = || {
        most(&|(_, value)| is_number(&text(value, kind)))
            || !has_digit(key.as_bytes()) && most(&|(key, _)| has_digit(key))
    };
    let is_word = value.contains(char::is_alphabetic) && !is_number(&value);
    (is_known || is_word && stands_out()).then_some(Warning::new(
        *line,
        "this looks like column names, but is treated as a pair; add --header to skip it",
    ))
}

/// Finds a title above the pairs: a line without a value, with a blank line between it and the first line that has one.
/// The argument has, for each line that is not blank, its number and whether it has no value.
pub(super) fn title_above(lines: impl Iterator<Item = (usize, bool)>) -> Option<usize> {
    let (mut title, mut previous, mut has_gap) = (None, 0, false);
    for (line, has_no_value) in lines {
        has_gap |= title.is_some() && line > previous + 1;
        if !has_no_value {
            return title.filter(|_| has_gap);
        }
        title = title.or(Some(line));
        previous = line;
    }
    None
}

/// A value as it was written. Numbers are never titles, so any one stands for all.
fn text(value: &[u8], kind: ValueType) -> Cow<'_, str> {
    match kind {
        ValueType::Text | ValueType::Json => String::from_utf8_lossy(value),
        // A word of four or eight letters is valid base64.
        ValueType::Bytes => STANDARD.encode(value).into(),
        _ => "0".into(),
    }
}

/// Whether a field is a number, also with a decimal comma.
fn is_number(field: &str) -> bool {
    field.trim().replace(',', ".").parse::<f64>().is_ok()
}
