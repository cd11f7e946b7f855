//! Reads the JSON of a request for a check.

use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::error::{ApiError, Mistake};
use crate::value_type::base64_object;

/// The most keys in one request. Their queries take about 40 MB in a list of a million entries.
pub(super) const MAX_KEYS: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Request<'a> {
    #[serde(borrow)]
    keys: Vec<&'a RawValue>,
    exactly: Option<u32>,
}

/// What a caller asks for.
#[cfg_attr(test, derive(Debug))]
pub(super) struct Check {
    pub(super) keys: Vec<Vec<u8>>,
    /// The number of lookups, if it is to hide the number of keys.
    pub(super) exactly: Option<u32>,
}

/// Reads a request. The parser's own messages are not passed on, since they quote its input.
pub(super) fn read_check(body: &[u8]) -> Result<Check, ApiError> {
    let wrong_shape = || {
        Mistake::InvalidRequest.with(
            r#"the body must be an object whose only fields are the array "keys" and the optional count "exactly""#,
        )
    };
    let Request { keys, exactly } = serde_json::from_slice(body).map_err(|error| {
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
    if exactly.is_some_and(|lookups| !(keys.len()..=MAX_KEYS).contains(&(lookups as usize))) {
        let message = format!(r#""exactly" must be at least the number of keys, and at most {MAX_KEYS}"#);
        return Err(Mistake::InvalidRequest.with(message));
    }
    if keys.is_empty() && exactly.unwrap_or(0) == 0 {
        let message = r#""keys" is empty; to hide that from the servers, ask for a number of lookups with "exactly""#;
        return Err(Mistake::InvalidRequest.with(message));
    }
    let read = |(index, key)| {
        let wrong_type = || format!(r#"keys[{index}] must be a string or {{"base64": ".."}}"#);
        read_key(key).ok_or_else(|| Mistake::InvalidRequest.with(wrong_type()))
    };
    Ok(Check { keys: keys.into_iter().enumerate().map(read).collect::<Result<_, _>>()?, exactly })
}

fn read_key(key: &RawValue) -> Option<Vec<u8>> {
    if key.get().starts_with('"') {
        // Read as bytes, a string with half of a surrogate pair gets a verdict of its own and does not fail the others.
        serde_json::from_str::<Bytes>(key.get()).ok().map(Vec::from)
    } else {
        base64_object(key.get()).map(Vec::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_a_string_or_base64() {
        let Check { keys, .. } =
            read_check(br#" {"keys": ["a\u00e4", {"base64": "/w=="}, "", "\ud800"]}"#).expect("it is valid");
        assert_eq!(keys, [&b"a\xc3\xa4"[..], b"\xff", b"", b"\xed\xa0\x80"]);
    }

    #[test]
    fn a_request_without_keys_may_ask_for_lookups() {
        assert_eq!(read_check(br#"{"keys": [], "exactly": 2}"#).expect("it is valid").exactly, Some(2));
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
            (r#"{"keys": ["secret"], "exactly": 0}"#, "at least the number of keys"),
            (r#"{"keys": [], "exactly": 1001}"#, "at most 1000"),
            (r#"{"keys": [], "exactly": "secret"}"#, "only field"),
            (r#"{"keys": []}"#, "is empty"),
            (r#"{"keys": [], "exactly": 0}"#, "is empty"),
            ("", "not valid JSON"),
        ] {
            let error = read_check(body.as_bytes()).expect_err(body);
            assert_eq!(error.reason, "INVALID_REQUEST", "{body}");
            assert!(error.message.contains(message) && !error.message.contains("secret"), "{body}: {error:?}");
        }
    }
}
