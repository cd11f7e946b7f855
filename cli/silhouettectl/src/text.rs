//! Converts keys, values and ages to text.

use std::{borrow::Cow, fmt, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Serialize;
pub(crate) use silhouette_text::printable;

/// Bytes in a document: a string if they are UTF-8, otherwise `{"base64": ".."}`. Both are lossless.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum Text<'a> {
    Utf8(Cow<'a, str>),
    Bytes {
        /// The bytes in base64, with padding.
        base64: String,
    },
}

impl<'a> Text<'a> {
    pub(crate) fn new(bytes: impl Into<Cow<'a, [u8]>>) -> Self {
        let encode = |bytes: &[u8]| Self::Bytes { base64: STANDARD.encode(bytes) };
        match bytes.into() {
            Cow::Borrowed(bytes) => {
                str::from_utf8(bytes).map_or_else(|_| encode(bytes), |text| Self::Utf8(text.into()))
            }
            Cow::Owned(bytes) => {
                String::from_utf8(bytes).map_or_else(|error| encode(error.as_bytes()), |text| Self::Utf8(text.into()))
            }
        }
    }
}

/// For a table, which escapes control characters.
impl fmt::Display for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Utf8(text) => f.write_str(text),
            Self::Bytes { base64 } => write!(f, "base64:{base64}"),
        }
    }
}

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// An age, such as `90s`, `3m20s`, `45m`, `3h5m`, `20h`, `2d5h` or `10d`.
pub(crate) fn age(age: Duration) -> String {
    let seconds = age.as_secs();
    let with = |first: u64, first_unit: &str, second: u64, second_unit: &str| match second {
        0 => format!("{first}{first_unit}"),
        second => format!("{first}{first_unit}{second}{second_unit}"),
    };
    match seconds {
        ..120 => format!("{seconds}s"),
        120..600 => with(seconds / MINUTE, "m", seconds % MINUTE, "s"),
        600..10_800 => format!("{}m", seconds / MINUTE),
        10_800..28_800 => with(seconds / HOUR, "h", seconds % HOUR / MINUTE, "m"),
        28_800..172_800 => format!("{}h", seconds / HOUR),
        172_800..691_200 => with(seconds / DAY, "d", seconds % DAY / HOUR, "h"),
        691_200.. => format!("{}d", seconds / DAY),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_not_text_are_shown_in_base64() {
        let document = |bytes: &[u8]| serde_json::to_string(&Text::new(bytes)).expect("serialises");
        assert_eq!(document("größe 3".as_bytes()), "\"größe 3\"");
        assert_eq!(document(b""), "\"\"");
        assert_eq!(document(b"a\x00b"), "\"a\\u0000b\"");
        assert_eq!(document(b"\xff\x00"), "{\"base64\":\"/wA=\"}");
    }

    #[test]
    fn control_characters_do_not_reach_the_terminal() {
        assert_eq!(printable("a\tb\n\u{1b}[31mé"), "a\\tb\\n\\u{1b}[31mé");
        assert_eq!(Text::new(b"\xff".to_vec()).to_string(), "base64:/w==");
    }

    #[test]
    fn ages_are_as_kubectl_shows_them() {
        let shown = [
            (0, "0s"),
            (119, "119s"),
            (120, "2m"),
            (200, "3m20s"),
            (2_700, "45m"),
            (11_100, "3h5m"),
            (72_000, "20h"),
            (190_800, "2d5h"),
            (864_000, "10d"),
        ];
        for (seconds, text) in shown {
            assert_eq!(age(Duration::from_secs(seconds)), text);
        }
    }
}
