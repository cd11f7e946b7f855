//! Converts values between text and bytes.
//!
//! To the cluster, values are just bytes. The type defines how text is converted to bytes and back. Numbers are 8
//! bytes, **little-endian**, as on x86 and ARM processors, in numpy's `<f8` `<i8` `<u8` and in Rust's `to_le_bytes`.
//! A round may record its type; otherwise workers and readers must name the same one.

use std::{borrow::Cow, fmt};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use serde::{Deserialize, Serialize};
use serde_json::{Number, value::RawValue};
pub(crate) use silhouette_client::ValueType;

use crate::text::Text;

/// Parses `--value-type`.
pub(crate) fn type_flag() -> impl TypedValueParser<Value = ValueType> {
    let types = [
        (ValueType::Text, "The bytes as they are; shown as text if they are UTF-8"),
        (ValueType::F64, "An IEEE 754 binary64 number in 8 bytes, little-endian"),
        (ValueType::I64, "A whole number from -2^63 to 2^63-1 in 8 bytes, little-endian two's complement"),
        (ValueType::U64, "A whole number from 0 to 2^64-1 in 8 bytes, little-endian"),
        (ValueType::Bytes, "Any bytes, in base64 with padding"),
        (ValueType::Json, "A JSON document, checked and kept as it is written"),
    ];
    PossibleValuesParser::new(types.map(|(each, help)| PossibleValue::new(each.name()).help(help)))
        .map(|name| ValueType::from_name(&name).unwrap_or_default())
}

/// Why text or bytes are not a value of a type. Messages never show them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ValueError {
    /// The text is not a number of the type.
    #[error("the value is not a valid {0}")]
    NotANumber(&'static str),
    /// The text is a number with a decimal comma or thousands separators.
    #[error("the value is not a valid {0}; use a decimal point and no thousands separators")]
    WithComma(&'static str),
    /// The text is a number that would be stored as another one.
    #[error("the number is too large for f64, or has too many digits; use another --value-type")]
    Inexact,
    /// The text is not base64.
    #[error("the value is not valid base64 with padding")]
    NotBase64,
    /// The text is not JSON. Has the offset of the error in bytes.
    #[error("the value is not a valid JSON document")]
    NotJson(usize),
    /// The value has the wrong JSON type.
    #[error("the value is a JSON {found}, but must be {expected}; see --value-type")]
    JsonType {
        found: &'static str,
        /// The JSON types that are allowed.
        expected: &'static str,
    },
    /// The value has too few or too many bytes.
    #[error("the value has {found} bytes, but {name} needs 8")]
    Length {
        name: &'static str,
        /// The number of bytes.
        found: usize,
    },
}

/// A value in the form in which it is shown.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
pub(crate) enum DisplayValue<'a> {
    Text(Text<'a>),
    /// A number that JSON can represent.
    Number(Number),
    /// A document as it was written, but on one line. Parsing it would round its numbers.
    Json(Box<RawValue>),
}

/// `--value-type` contradicts the type that the round records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the round has values of type {}, not {}; omit --value-type", recorded.name(), given.name())]
pub(crate) struct TypeMismatch {
    given: ValueType,
    recorded: ValueType,
}

/// The type to use, from `--value-type` and the type that the round records. Any value can be treated as bytes.
pub(crate) fn choose_type(given: Option<ValueType>, recorded: Option<ValueType>) -> Result<ValueType, TypeMismatch> {
    match (given, recorded) {
        (Some(given), Some(recorded)) if given != recorded && given != ValueType::Bytes => {
            Err(TypeMismatch { given, recorded })
        }
        _ => Ok(given.or(recorded).unwrap_or_default()),
    }
}

/// How the command line reads and shows the values of a type.
pub(crate) trait Notation {
    /// Converts text to bytes.
    fn parse(self, text: &[u8]) -> Result<Cow<'_, [u8]>, ValueError>;

    /// Like [`Self::parse`], but for a field of a table: spaces around a number are ignored.
    fn parse_field(self, text: &str) -> Result<Cow<'_, [u8]>, ValueError>;

    /// Converts a JSON value to bytes. Numbers may be given as numbers, or as strings where JSON has no number, such as
    /// `"NaN"`; bytes as a base64 string; text as a string; and both bytes and text as `{"base64": ".."}`.
    fn parse_json(self, value: &RawValue) -> Result<Cow<'_, [u8]>, ValueError>;

    /// Converts bytes to the form that documents and tables show.
    fn show<'a>(self, bytes: impl Into<Cow<'a, [u8]>>) -> Result<DisplayValue<'a>, ValueError>;
}

impl Notation for ValueType {
    fn parse(self, text: &[u8]) -> Result<Cow<'_, [u8]>, ValueError> {
        match self {
            Self::Text => Ok(text.into()),
            Self::F64 | Self::I64 | Self::U64 => {
                let text = str::from_utf8(text).unwrap_or_default();
                match self.parse_number(text) {
                    Some(number) => Ok(number.to_vec().into()),
                    None if self == Self::F64 && text.parse::<f64>().is_ok() => Err(ValueError::Inexact),
                    None => Err(ValueError::NotANumber(self.name())),
                }
            }
            Self::Json => match serde_json::from_slice::<serde::de::IgnoredAny>(text) {
                Ok(_) => Ok(text.into()),
                Err(error) => Err(ValueError::NotJson(offset(text, &error))),
            },
            _ => STANDARD.decode(text).map(Cow::Owned).map_err(|_| ValueError::NotBase64),
        }
    }

    fn parse_field(self, text: &str) -> Result<Cow<'_, [u8]>, ValueError> {
        let is_number = self.is_number();
        let parsed = self.parse(if is_number { text.trim() } else { text }.as_bytes());
        let has_comma =
            || is_number && text.contains(',') && text.contains(|character: char| character.is_ascii_digit());
        parsed.map_err(|error| if has_comma() { ValueError::WithComma(self.name()) } else { error })
    }

    fn parse_json(self, value: &RawValue) -> Result<Cow<'_, [u8]>, ValueError> {
        let json = value.get();
        match (self, json_type(json)) {
            (Self::Json, _) => Ok(json.as_bytes().into()),
            (Self::F64 | Self::I64 | Self::U64, "number") => self.parse(json.as_bytes()),
            (Self::Text, "string") => json_string(json).ok_or(ValueError::NotJson(0)),
            (_, "string") => Ok(self.parse(&json_string(json).ok_or(ValueError::NotJson(0))?)?.into_owned().into()),
            (Self::Text | Self::Bytes, "object") => base64_object(json).ok_or(ValueError::NotBase64),
            (_, found) => Err(ValueError::JsonType {
                found,
                expected: match self {
                    Self::Text | Self::Bytes => "a string or {\"base64\": \"..\"}",
                    _ => "a number, or a string that holds one",
                },
            }),
        }
    }

    fn show<'a>(self, bytes: impl Into<Cow<'a, [u8]>>) -> Result<DisplayValue<'a>, ValueError> {
        let bytes = bytes.into();
        let eight = || <[u8; 8]>::try_from(&bytes[..]);
        let length = |_| ValueError::Length { name: self.name(), found: bytes.len() };
        Ok(match self {
            Self::Text => DisplayValue::Text(Text::new(bytes)),
            Self::F64 => float(f64::from_le_bytes(eight().map_err(length)?)),
            Self::I64 => DisplayValue::Number(i64::from_le_bytes(eight().map_err(length)?).into()),
            Self::U64 => DisplayValue::Number(u64::from_le_bytes(eight().map_err(length)?).into()),
            Self::Json => {
                let not_json = |error| ValueError::NotJson(offset(&bytes, &error));
                let document: &RawValue = serde_json::from_slice(&bytes).map_err(not_json)?;
                // In valid JSON, these occur only as white space.
                let line = document.get().replace(['\n', '\r', '\t'], " ");
                DisplayValue::Json(RawValue::from_string(line).map_err(not_json)?)
            }
            _ => DisplayValue::Text(Text::Bytes { base64: STANDARD.encode(bytes) }),
        })
    }
}

impl DisplayValue<'_> {
    pub(crate) const fn is_json(&self) -> bool {
        matches!(self, Self::Json(_))
    }
}

/// For a table, which escapes control characters.
impl fmt::Display for DisplayValue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => text.fmt(f),
            Self::Number(number) => number.fmt(f),
            Self::Json(document) => f.write_str(document.get()),
        }
    }
}

/// JSON has neither infinities nor NaN. These are shown as strings, which can be read back.
fn float(number: f64) -> DisplayValue<'static> {
    let text = || DisplayValue::Text(Text::Utf8(number.to_string().into()));
    Number::from_f64(number).map_or_else(text, DisplayValue::Number)
}

/// The content of a valid JSON value, if that is a string.
pub(crate) fn json_string(json: &str) -> Option<Cow<'_, [u8]>> {
    let inner = json.strip_prefix('"')?.strip_suffix('"')?;
    if inner.contains('\\') {
        serde_json::from_str::<String>(json).ok().map(|text| text.into_bytes().into())
    } else {
        Some(inner.as_bytes().into())
    }
}

/// Decodes `{"base64": ".."}`.
pub(crate) fn base64_object(json: &str) -> Option<Cow<'static, [u8]>> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Object {
        base64: String,
    }
    let object: Object = serde_json::from_str(json).ok().filter(|_| json.starts_with('{'))?;
    STANDARD.decode(object.base64).ok().map(Cow::Owned)
}

/// The name of a valid JSON value's type.
const fn json_type(json: &str) -> &'static str {
    match json.as_bytes() {
        [b'n', ..] => "null",
        [b't' | b'f', ..] => "boolean",
        [b'"', ..] => "string",
        [b'[', ..] => "array",
        [b'{', ..] => "object",
        _ => "number",
    }
}

/// The offset of an error in `text`, in bytes.
pub(crate) fn offset(text: &[u8], error: &serde_json::Error) -> usize {
    let before = text.split_inclusive(|&byte| byte == b'\n').take(error.line().saturating_sub(1));
    before.map(<[u8]>::len).sum::<usize>() + error.column().saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn displayed(kind: ValueType, bytes: &[u8]) -> String {
        serde_json::to_string(&kind.show(bytes.to_vec()).expect("it is one")).expect("serialises")
    }

    #[test]
    fn numbers_are_eight_bytes_little_endian() {
        assert_eq!(ValueType::F64.parse(b"1.5"), Ok(vec![0, 0, 0, 0, 0, 0, 0xf8, 0x3f].into()));
        assert_eq!(ValueType::I64.parse(b"-2"), Ok(vec![0xfe, 255, 255, 255, 255, 255, 255, 255].into()));
        assert_eq!(ValueType::U64.parse(b"258"), Ok(vec![2, 1, 0, 0, 0, 0, 0, 0].into()));
        assert_eq!(ValueType::U64.parse(b"18446744073709551615"), Ok(vec![255; 8].into()));
    }

    #[test]
    fn parsed_values_are_displayed_as_they_were_typed() {
        let all = [
            (ValueType::Text, "gr\u{f6}\u{df}e 3", "\"gr\u{f6}\u{df}e 3\""),
            (ValueType::F64, "0.30000000000000004", "0.30000000000000004"),
            (ValueType::F64, "3", "3.0"),
            (ValueType::F64, "-0", "-0.0"),
            (ValueType::F64, "1e300", "1e+300"),
            (ValueType::F64, "NaN", "\"NaN\""),
            (ValueType::F64, "-inf", "\"-inf\""),
            (ValueType::I64, "-9223372036854775808", "-9223372036854775808"),
            (ValueType::U64, "18446744073709551615", "18446744073709551615"),
            (ValueType::Bytes, "/wA=", "{\"base64\":\"/wA=\"}"),
            (ValueType::F64, "9007199254740992", "9007199254740992.0"),
            (ValueType::F64, "6.022e23", "6.022e+23"),
            (ValueType::Json, "{\"b\":\n[1.10, null], \"a\": 1}\n", "{\"b\": [1.10, null], \"a\": 1}"),
        ];
        for (kind, typed, document) in all {
            assert_eq!(displayed(kind, &kind.parse(typed.as_bytes()).expect(typed)), document, "{typed}");
        }
    }

    #[test]
    fn a_document_that_can_be_published_is_shown_as_it_was_written() {
        let nested = "[".repeat(200) + &"]".repeat(200);
        for document in ["0.9999999999999999", "123456789012345678901234", "1e999", r#""\ud83d""#, &nested] {
            let published = ValueType::Json.parse(document.as_bytes()).expect(document);
            assert_eq!(displayed(ValueType::Json, &published), document);
        }
    }

    #[test]
    fn a_float_is_refused_if_it_overflows_or_its_digits_would_change() {
        for text in ["1e400", "-1e400", "9007199254740993", "-009007199254740993"] {
            assert_eq!(ValueType::F64.parse(text.as_bytes()), Err(ValueError::Inexact), "{text}");
        }
        for text in ["000", "+007", "9223372036854775808", "100000000000000000000000", "0.1", "infinity"] {
            assert!(ValueType::F64.parse(text.as_bytes()).is_ok(), "{text}");
        }
    }

    #[test]
    fn an_invalid_value_is_refused_without_showing_it() {
        for (kind, text) in [
            (ValueType::F64, "three"),
            (ValueType::F64, ""),
            (ValueType::F64, " 1"),
            (ValueType::I64, "1.0"),
            (ValueType::I64, "9223372036854775808"),
            (ValueType::U64, "-1"),
        ] {
            assert_eq!(kind.parse(text.as_bytes()), Err(ValueError::NotANumber(kind.name())), "{text}");
        }
        assert_eq!(ValueType::I64.parse(b"\xff"), Err(ValueError::NotANumber("i64")));
        assert_eq!(ValueType::Bytes.parse(b"/wA"), Err(ValueError::NotBase64));
        assert_eq!(ValueType::Json.parse(b"{\"a\": tru}"), Err(ValueError::NotJson(9)));
        assert_eq!(ValueType::Json.parse(b"[1,\n 2,]"), Err(ValueError::NotJson(7)));
        assert_eq!(ValueType::Json.parse(b"1 2"), Err(ValueError::NotJson(2)));
    }

    #[test]
    fn numbers_in_a_table_may_have_surrounding_spaces_but_no_commas() {
        assert_eq!(ValueType::F64.parse_field(" 1.5 "), ValueType::F64.parse(b"1.5"));
        assert_eq!(ValueType::Text.parse_field(" 1,5 "), Ok(b" 1,5 ".to_vec().into()));
        assert_eq!(ValueType::F64.parse_field("1,5"), Err(ValueError::WithComma("f64")));
        assert_eq!(ValueType::I64.parse_field("many, really"), Err(ValueError::NotANumber("i64")));
    }

    #[test]
    fn a_number_of_the_wrong_length_is_refused() {
        for kind in [ValueType::F64, ValueType::I64, ValueType::U64] {
            for found in [0, 7, 9] {
                assert_eq!(kind.show(vec![0; found]).err(), Some(ValueError::Length { name: kind.name(), found }));
            }
        }
        let error = ValueType::F64.show(vec![0; 5]).expect_err("it is too short");
        assert_eq!(error.to_string(), "the value has 5 bytes, but f64 needs 8");
    }

    #[test]
    fn json_values_are_converted_to_bytes() {
        let parse =
            |kind: ValueType, text: &'static str| kind.parse_json(serde_json::from_str(text).expect("it is JSON"));
        assert_eq!(parse(ValueType::Text, "\"a\\u0000b\""), Ok(b"a\0b".to_vec().into()));
        assert_eq!(parse(ValueType::Text, "{\"base64\": \"/w==\"}"), Ok(vec![255].into()));
        assert_eq!(parse(ValueType::Bytes, "\"/w==\""), Ok(vec![255].into()));
        assert_eq!(parse(ValueType::F64, "0.1"), ValueType::F64.parse(b"0.1"));
        assert_eq!(parse(ValueType::F64, "\"NaN\""), ValueType::F64.parse(b"NaN"));
        assert_eq!(parse(ValueType::U64, "18446744073709551615"), Ok(vec![255; 8].into()));
        assert_eq!(
            parse(ValueType::Json, "[1.0, 12345678901234567890123]"),
            Ok(b"[1.0, 12345678901234567890123]".to_vec().into())
        );
        assert_eq!(parse(ValueType::Bytes, "{\"hex\": \"ff\"}"), Err(ValueError::NotBase64));
        assert_eq!(parse(ValueType::U64, "1.5"), Err(ValueError::NotANumber("u64")));
        assert!(matches!(parse(ValueType::Text, "3"), Err(ValueError::JsonType { found: "number", .. })));
        assert!(matches!(parse(ValueType::F64, "null"), Err(ValueError::JsonType { found: "null", .. })));
    }
}
