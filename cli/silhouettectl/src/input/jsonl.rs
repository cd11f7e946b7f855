//! Reads JSON objects such as `{"key": "vertex-17", "value": 3.0}`, one per line or all in an array.
//!
//! A key is a string, a whole number (taken as written), or `{"base64": ".."}` for bytes that are not text. The form of
//! a value depends on its type.

use std::borrow::Cow;

use serde::{Deserialize, de::IgnoredAny};
use serde_json::{Deserializer, error::Category, value::RawValue};
use silhouette_text::{LineNumbers, first_line, lines};

use super::{
    items::{Read, Values},
    problem::{LocatedProblem, Place, Problem},
};
use crate::value_type::{Notation as _, ValueType, base64_object, json_string, offset};

/// With more, the file is probably in another format. The bound also limits the time, since finding a place reads all text before it.
const MAX_BAD_ELEMENTS: usize = 100;

type KeyOrProblem<'a> = Result<Cow<'a, [u8]>, LocatedProblem>;

/// A pair. Its parts are kept as written, so that numbers keep all their digits.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Object<'a> {
    #[serde(borrow)]
    key: &'a RawValue,
    #[serde(borrow, default, deserialize_with = "even_if_null")]
    value: Option<&'a RawValue>,
}

/// `null` is a value of the type `json`.
fn even_if_null<'a, D: serde::Deserializer<'a>>(deserializer: D) -> Result<Option<&'a RawValue>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}

/// Whether a text is meant as JSON. A key may begin with a bracket too, as `[::1]:80` does.
pub(super) fn is_json(text: &str) -> bool {
    let first = first_line(text.trim_start()).0;
    let inside = first.trim_start_matches(['[', '{', ' ']);
    let goes_on =
        inside.is_empty() || inside.starts_with(['"', ']', '}']) || serde_json::from_str::<IgnoredAny>(first).is_ok();
    first.starts_with(['[', '{']) && !first.trim_end().contains('\t') && goes_on
}

/// Reads pairs, or only keys: those of objects, or plain strings and numbers.
pub(super) fn read(text: &str, kind: ValueType, values: Values) -> Result<Read, LocatedProblem> {
    let elements = elements(text)?;
    let has_value = |element| {
        serde_json::from_str::<Object<'_>>(element)
            .is_ok_and(|it| it.value.is_some_and(|value| value.get() != "null" || kind == ValueType::Json))
    };
    let has_bare_keys = match values {
        Values::Optional => !elements.iter().any(|(_, element)| has_value(element)),
        values => values == Values::Ignored,
    };
    let mut read = Read { has_closing_marks: true, has_bare_keys, ..Read::sized_for(text) };
    for (line, element) in elements {
        if has_bare_keys {
            read.pairs.push(line, &key_of(text, element)?, b"");
            continue;
        }
        let object = object(text, element)?;
        let key = key(text, object.key.get())?;
        let value = object.value.ok_or_else(|| place(text, element).with(Problem::NotAPair))?;
        read.pairs.push(line, &key, &parse_value(text, value, kind)?);
    }
    Ok(read)
}

pub(super) fn parse_value<'a>(
    text: &str,
    value: &'a RawValue,
    kind: ValueType,
) -> Result<Cow<'a, [u8]>, LocatedProblem> {
    kind.parse_json(value).map_err(|error| place(text, value.get()).with_value_error(error))
}

/// Like [`read`] for keys, but a few bad elements or lines do not hide the other keys.
pub(super) fn keys_or_problems(text: &str) -> Result<Vec<(usize, KeyOrProblem<'_>)>, LocatedProblem> {
    let of_line = |line| serde_json::from_str(line).map(RawValue::get).map_err(|error| malformed(text, line, &error));
    let keys: Box<dyn Iterator<Item = (usize, KeyOrProblem<'_>)>> = match elements(text) {
        Ok(elements) => Box::new(elements.into_iter().map(|(line, element)| (line, key_of(text, element)))),
        Err(problem) if text.trim_start().starts_with('[') => return Err(problem),
        Err(_) => {
            let lines = (1..).zip(lines(text)).filter(|(_, line)| !line.trim().is_empty());
            Box::new(lines.map(|(number, line)| (number, of_line(line).and_then(|element| key_of(text, element)))))
        }
    };
    let (mut found, mut problems) = (Vec::new(), Vec::new());
    for (line, key) in keys {
        problems.extend(key.as_ref().err().cloned());
        if problems.len() > MAX_BAD_ELEMENTS {
            return Err(problems.swap_remove(0));
        }
        found.push((line, key));
    }
    Ok(found)
}

/// The key of an object, or a plain string or number.
fn key_of<'a>(text: &str, element: &'a str) -> KeyOrProblem<'a> {
    key(text, if element.starts_with(['{', '[']) { object(text, element)?.key.get() } else { element })
}

/// The JSON values of a text, each as written, with the line that it begins in.
pub(super) fn elements(text: &str) -> Result<Vec<(usize, &str)>, LocatedProblem> {
    let of_lines = || lines(text).filter(|line| !line.trim().is_empty());
    let Some(first) = of_lines().next() else { return Ok(Vec::new()) };
    let elements: Vec<&RawValue> = if text.trim_start().starts_with('[') {
        serde_json::from_str(text).map_err(|error| malformed(text, text, &error))?
    } else if serde_json::from_str::<&RawValue>(first).is_ok() {
        // Parsed line by line, so that an error in one line is not reported in the next.
        let element = |line| serde_json::from_str(line).map_err(|error| malformed(text, line, &error));
        of_lines().map(element).collect::<Result<_, _>>()?
    } else {
        let elements = Deserializer::from_str(text).into_iter();
        elements.collect::<Result<_, _>>().map_err(|error| malformed(text, text, &error))?
    };
    let mut numbers = LineNumbers::new(text);
    Ok(elements.into_iter().map(|element| (numbers.at(begin(text, element.get())), element.get())).collect())
}

fn object<'a>(text: &str, element: &'a str) -> Result<Object<'a>, LocatedProblem> {
    if !element.starts_with('{') {
        // Serde would accept an array of two as the two fields.
        return Err(place(text, element).with(Problem::NotAPair));
    }
    serde_json::from_str(element).map_err(|error| {
        place_at(text, begin(text, element) + offset(element.as_bytes(), &error)).with(Problem::NotAPair)
    })
}

pub(super) fn key<'a>(text: &str, raw: &'a str) -> KeyOrProblem<'a> {
    let is_whole_number = || raw.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit());
    let key =
        json_string(raw).or_else(|| if is_whole_number() { Some(raw.as_bytes().into()) } else { base64_object(raw) });
    match key {
        None => Err(place(text, raw).with(Problem::KeyType)),
        Some(key) if key.is_empty() => Err(place(text, raw).with(Problem::EmptyKey)),
        Some(key) => Ok(key),
    }
}

/// Why this part of a text is not JSON. The parser's message shows no content, but its line and column count from the
/// start of the part, so they are replaced.
fn malformed(text: &str, part: &str, error: &serde_json::Error) -> LocatedProblem {
    let at = begin(text, part) + offset(part.as_bytes(), error);
    let rest = text.get(at..).unwrap_or_default();
    let sentence = error.to_string();
    let cause = sentence.split(" at line ").next().unwrap_or_default();
    let follows_comma = text.get(..at).is_some_and(|before| before.trim_end().ends_with(','));
    place_at(text, at).with(match error.classify() {
        _ if follows_comma && rest.starts_with(['}', ']']) => Problem::TrailingComma,
        _ if rest.starts_with("//") || rest.starts_with("/*") || rest.starts_with('#') => Problem::Comment,
        Category::Eof => Problem::Json("the text ends too early".to_owned()),
        _ => Problem::Json(cause.to_owned()),
    })
}

/// The offset of a part that was borrowed from a text.
pub(super) fn begin(text: &str, part: &str) -> usize {
    part.as_ptr().addr().saturating_sub(text.as_ptr().addr())
}

pub(super) fn place(text: &str, part: &str) -> Place {
    place_at(text, begin(text, part))
}

fn place_at(text: &str, at: usize) -> Place {
    let before = text.as_bytes().get(..at).unwrap_or(text.as_bytes());
    let column = before.iter().rev().take_while(|byte| !matches!(byte, b'\r' | b'\n')).count() + 1;
    Place::column(LineNumbers::new(text).at(at), column)
}

#[cfg(test)]
mod tests {
    use super::*;

    type Listed = (usize, Vec<u8>, Vec<u8>);

    fn listed(text: &str, values: Option<ValueType>) -> Result<Vec<Listed>, String> {
        let (kind, values) = values.map_or((ValueType::Text, Values::Ignored), |kind| (kind, Values::Required));
        let Read { pairs, .. } = super::read(text, kind, values).map_err(|problem| problem.to_string())?;
        Ok(pairs.iter().enumerate().map(|(index, (key, value))| pair(pairs.line(index), key, value)).collect())
    }

    fn read(text: &str, kind: ValueType) -> Result<Vec<Listed>, String> {
        listed(text, Some(kind))
    }

    fn pair(line: usize, key: &[u8], value: &[u8]) -> Listed {
        (line, key.to_vec(), value.to_vec())
    }

    #[test]
    fn a_line_is_a_pair() {
        let text = "{\"key\": \"a\", \"value\": \"1\"}\n\n\
            {\"value\": {\"base64\": \"/w==\"}, \"key\": {\"base64\": \"AP8=\"}}\r\n";
        assert_eq!(read(text, ValueType::Text), Ok(vec![pair(1, b"a", b"1"), pair(3, b"\x00\xff", b"\xff")]));
        let number = "{\"key\":17,\"value\":0.1}";
        assert_eq!(read(number, ValueType::F64), Ok(vec![pair(1, b"17", &0.1_f64.to_le_bytes())]));
        assert_eq!(read(number, ValueType::Json), Ok(vec![pair(1, b"17", b"0.1")]));
        assert_eq!(read("{\"key\":\"a\",\"value\":null}", ValueType::Json), Ok(vec![pair(1, b"a", b"null")]));
        assert_eq!(read("", ValueType::Text), Ok(vec![]));
    }

    #[test]
    fn pairs_need_not_be_on_separate_lines() {
        let pretty = "{\n  \"key\": \"a\",\n  \"value\": \"1\"\n}\n{\n  \"key\": \"b\",\n  \"value\": \"2\"\n}\n";
        for text in
            [pretty.to_owned(), format!("[{}]", pretty.replacen("}\n{", "},\n{", 1)), pretty.replace('\n', "\r")]
        {
            assert_eq!(read(&text, ValueType::Text), Ok(vec![pair(1, b"a", b"1"), pair(5, b"b", b"2")]), "{text}");
        }
    }

    #[test]
    fn keys_need_no_values() {
        let found = |text| listed(text, None);
        let expected = [pair(1, b"a", b""), pair(2, b"b", b"")];
        assert_eq!(found("{\"key\": \"a\"}\n{\"key\": \"b\", \"value\": 3}\n"), Ok(expected.to_vec()));
        assert_eq!(found("[\"a\",\n\"b\"]"), Ok(expected.to_vec()));
    }

    #[test]
    fn a_bad_line_is_named_by_line_and_column_and_not_shown() {
        let message = |text: &str, kind| read(text, kind).expect_err("it is wrong");
        let good = "{\"key\": \"a\", \"value\": \"1\"}\n";
        let text = ValueType::Text;
        let begins = |message: String, expected: &str| assert!(message.starts_with(expected), "{message}");
        begins(message(&format!("{good}{{\"key\": \"b\" 1}}\n{good}"), text), "line 2, column 13: invalid JSON: ");
        begins(
            message(&format!("{good}{{\"key\": \"b\"\n{good}"), text),
            "line 2, column 11: invalid JSON: the text ends",
        );
        begins(message("secret\n", text), "line 1, column 1: invalid JSON: ");
        let comma = "there is a comma before the closing bracket; remove it";
        assert_eq!(message("{\"key\": \"a\", \"value\": \"1\",}", text), format!("line 1, column 27: {comma}"));
        assert_eq!(message(&format!("[{},\n]", good.trim()), text), format!("line 2, column 1: {comma}"));
        begins(message(&format!("// secret\n{good}"), text), "line 1, column 1: JSON does not allow comments");
        let not_a_pair = "this is not a JSON object with only \"key\" and \"value\"";
        for content in
            ["\"secret\"", "{\"key\": \"a\"}", "{\"key\": \"a\", \"value\": 1, \"secret\": 2}", "[\"secret\", 2]"]
        {
            let message = message(content, text);
            assert!(message.ends_with(not_a_pair) && !message.contains("secret"), "{content}: {message}");
        }
        let key = "line 1, column 9: the key must be a string, a whole number or {\"base64\": \"..\"}";
        assert_eq!(message("{\"key\": 1.5, \"value\": \"1\"}", text), key);
        assert_eq!(message("{\"key\": \"\", \"value\": \"1\"}", text), "line 1, column 9: the key is empty");
        let value = "{\"key\": \"a\", \"value\": \"x\"}";
        assert_eq!(message(value, ValueType::F64), "line 1, column 23: the value is not a valid f64");
    }
}
