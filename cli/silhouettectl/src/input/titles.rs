//! Notices what is not data in a table: column titles that were read as the first pair, a caption, or row numbers.

use std::borrow::Cow;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use silhouette_client::lists::is_title;
use silhouette_table::{SAMPLE_ROWS, is_comment};

use super::{
    items::Pairs,
    problem::{LocatedProblem, Place, Problem, Warning},
};
use crate::value_type::ValueType;

const ADVICE: &str = "this looks like column names; add --header to skip the line, or --no-header to publish it";

/// Words that are more likely the title of a column than a key, whatever the value is.
const KEY_TITLES: [&str; 8] = ["key", "keys", "id", "vertex", "vertices", "node", "nodes", "index"];
/// Words that are common as titles, but also as keys or values. They count only if the line has two of them.
const COMMON_TITLES: [&str; 22] = [
    "name", "user", "email", "source", "target", "from", "to", "value", "values", "label", "level", "degree", "core",
    "count", "score", "weight", "rank", "group", "type", "status", "city", "country",
];

/// How much the first pair looks like titles. Any line may be a real pair.
pub(super) enum Suspicion {
    /// Its key is a usual title, but its value is a number.
    Weak(Warning),
    Strong(Warning),
}

/// Looks at the first pair of a table without known titles.
pub(super) fn suspect(pairs: &Pairs, kind: ValueType, has_bare_keys: bool) -> Option<Suspicion> {
    // Titles are not valid JSON, and an object above numbers would stand out.
    let (key, value) = pairs.iter().next().filter(|_| kind != ValueType::Json)?;
    // pandas calls a column without a name 0.
    let is_zero = value == b"0" || value == [0; 8];
    let (key, value) = (String::from_utf8_lossy(key).trim().to_lowercase(), text(value, kind).trim().to_lowercase());
    let warning = Warning::new(pairs.line(0), ADVICE);
    if has_bare_keys {
        return is_title(&key).then_some(Suspicion::Strong(warning));
    }
    let is_known = KEY_TITLES.contains(&key.as_str())
        || key.ends_with("_id")
        || [&key, &value].iter().all(|word| COMMON_TITLES.contains(&word.as_str()));
    let rest = || pairs.iter().skip(1).take(SAMPLE_ROWS);
    let most = |holds: &dyn Fn(&[u8], &[u8]) -> bool| {
        rest().filter(|(key, value)| holds(key, value)).count() * 2 > rest().len()
    };
    let has_digit = |key: &[u8]| key.iter().any(u8::is_ascii_digit);
    let stands_out =
        most(&|_, value| is_number(&text(value, kind))) || !has_digit(key.as_bytes()) && most(&|key, _| has_digit(key));
    let is_commented = is_comment(&key) && key.contains(char::is_alphabetic);
    let is_unnamed = is_zero && (is_known || COMMON_TITLES.contains(&key.as_str()));
    if is_commented
        || is_unnamed
        || !is_number(&value) && (is_known || stands_out && value.contains(char::is_alphabetic))
    {
        return Some(Suspicion::Strong(warning));
    }
    is_known.then_some(Suspicion::Weak(warning))
}

/// Refuses keys that may be the index which pandas or R has saved in front of the columns. The text begins with titles.
pub(super) fn refuse_row_numbers(text: &str, pairs: &Pairs) -> Result<(), LocatedProblem> {
    let mut lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, line)| !line.trim().is_empty());
    let Some(((line, titles), (_, row))) = lines.next().zip(lines.next()) else { return Ok(()) };
    let marks = [',', ';', '\t'];
    // The first title is empty, or R's `write.table` has left it out.
    let lacks_first_title = titles.trim_start_matches("\"\"").trim_start_matches("Unnamed: 0").starts_with(marks)
        || titles.matches('\t').count() + 1 == row.matches('\t').count();
    let first_field = row.split(marks).next().unwrap_or_default().trim_matches('"');
    let has_keys_first = pairs.keys().next() == Some(first_field.as_bytes());
    if lacks_first_title && has_keys_first && pairs.keys().all(|key| key.iter().all(u8::is_ascii_digit)) {
        return Err(Place::line(line).with(Problem::RowNumbers));
    }
    Ok(())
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
