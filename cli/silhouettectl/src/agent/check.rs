//! The JSON of a check: the keys of its request, and the verdicts of its answer.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use silhouette_client::{CheckedKeys, lists::Verdict};

use super::error::{ApiError, Mistake};
use crate::{
    text::Text,
    value_type::{DisplayValue, ValueType, base64_object},
};

/// The most keys in one request. Their queries take about 40 MB in a list of a million entries.
pub(super) const MAX_KEYS: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Request<'a> {
    #[serde(borrow)]
    keys: Vec<&'a RawValue>,
}

/// Reads the keys of a request. The parser's own messages are not passed on, since they quote its input.
pub(super) fn read_keys(body: &[u8]) -> Result<Vec<Vec<u8>>, ApiError> {
    let wrong_shape =
        || Mistake::InvalidRequest.with(r#"the body must be an object whose only field is the array "keys""#);
    let Request { keys } = serde_json::from_slice(body).map_err(|error| {
        if error.is_data() {
            return wrong_shape();
        }
        let (line, column) = (error.line(), error.column());
        Mistake::InvalidRequest.with(format!("the body is not valid JSON, at line {line}, column {column}"))
    })?;
    // Serde also reads a struct from an array of its fields.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(wrong_shape());
    }
    if keys.len() > MAX_KEYS {
        let message = format!("the request has {} keys; send at most {MAX_KEYS} at a time", keys.len());
        return Err(Mistake::TooManyKeys.with(message));
    }
    let read = |(index, key)| {
        let wrong_type = || format!(r#"keys[{index}] must be a string or {{"base64": ".."}}"#);
        read_key(key).ok_or_else(|| Mistake::InvalidRequest.with(wrong_type()))
    };
    keys.into_iter().enumerate().map(read).collect()
}

fn read_key(key: &RawValue) -> Option<Vec<u8>> {
    if key.get().starts_with('"') {
        // Read as bytes, a string with half of a surrogate pair gets a verdict of its own and does not fail the others.
        serde_json::from_str::<Bytes>(key.get()).ok().map(Vec::from)
    } else {
        base64_object(&serde_json::from_str(key.get()).ok()?)
    }
}

/// The answer to a check.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Answer {
    round_id: String,
    possibly_old: bool,
    results: Vec<KeyResult>,
}

/// The verdict is a word and not a boolean, so that no default value of a caller's type can mean "unlisted".
#[derive(Serialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
enum KeyResult {
    Listed {
        matched: Text,
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<DisplayValue>,
    },
    Unlisted,
    Invalid {
        problem: String,
    },
}

impl From<CheckedKeys> for Answer {
    fn from(CheckedKeys { edition, verdicts, .. }: CheckedKeys) -> Self {
        let value_type = edition.value_type().map(ValueType::from).unwrap_or_default();
        let result = |verdict| match verdict {
            Verdict::Listed(hit) => KeyResult::Listed { matched: hit.entry.into(), value: show(hit.value, value_type) },
            Verdict::Unlisted => KeyResult::Unlisted,
            Verdict::Invalid(problem) => KeyResult::Invalid { problem: format!("the key is {problem}") },
        };
        let results = verdicts.into_iter().map(result).collect();
        Self { round_id: edition.round_id, possibly_old: edition.possibly_old, results }
    }
}

/// A value that is not of the list's type is shown as bytes, since its key is listed all the same.
fn show(value: Vec<u8>, value_type: ValueType) -> Option<DisplayValue> {
    if value.is_empty() {
        return None;
    }
    value_type.show(value.clone()).or_else(|_| ValueType::Bytes.show(value)).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_key_is_a_string_or_base64() {
        let keys = read_keys(br#" {"keys": ["a\u00e4", {"base64": "/w=="}, "", "\ud800"]}"#).expect("it is valid");
        assert_eq!(keys, [&b"a\xc3\xa4"[..], b"\xff", b"", b"\xed\xa0\x80"]);
    }

    #[test]
    fn a_malformed_request_is_refused_without_quoting_it() {
        for (body, message) in [
            (r#"{"key": ["secret"]}"#, "only field"),
            (r#"{"keys": [], "secret": 1}"#, "only field"),
            (r#"{"keys": ["secret"], "keys": []}"#, "only field"),
            (r#"{"keys": "secret"}"#, "only field"),
            (r#"{"keys": null}"#, "only field"),
            (r#"[["secret"]]"#, "only field"),
            (r#""secret""#, "only field"),
            (r#"{"keys": ["secret", 7]}"#, "keys[1] must be a string"),
            (r#"{"keys": [["secret"]]}"#, "keys[0] must be a string"),
            (r#"{"keys": [{"base64": "secret"}]}"#, "keys[0] must be a string"),
            (r#"{"keys": ["secret"]"#, "not valid JSON, at line 1, column 19"),
            (r#"{"keys": []} {"keys": ["secret"]}"#, "not valid JSON"),
            ("", "not valid JSON"),
        ] {
            let error = read_keys(body.as_bytes()).expect_err(body);
            assert_eq!(error.reason, "INVALID_REQUEST", "{body}");
            assert!(error.message.contains(message) && !error.message.contains("secret"), "{body}: {error:?}");
        }
    }

    #[test]
    fn a_value_of_the_wrong_type_is_shown_as_bytes() {
        assert_eq!(json!(show(vec![255], ValueType::U64)), json!({ "base64": "/w==" }));
        assert_eq!(show(Vec::new(), ValueType::U64), None);
    }
}
