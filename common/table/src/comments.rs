//! Decides which lines are comments.

use silhouette_text::lines;

use crate::{layout::Keys, splitter::Separator};

/// What spreadsheets show instead of a value. These are not comments.
pub const SPREADSHEET_ERRORS: [&str; 7] = ["#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!"];
/// How many lines show whether keys are hashtags.
const SAMPLE_LINES: usize = 1_000;

/// What marks a comment in one file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comments {
    /// Only the marks of [`is_comment`], since a key may be any text. Even then, a line with all columns is a row.
    AmongText,
    /// Also `#`, `%` and `//` before anything, and `!` before a space.
    Usual,
    /// The same, except that `#` before a letter or digit begins a key.
    AmongHashtags,
}

impl Comments {
    pub(crate) fn of(text: &str, keys: Keys) -> Self {
        match keys {
            Keys::Text => Self::AmongText,
            _ if has_hashtags(text) => Self::AmongHashtags,
            _ => Self::Usual,
        }
    }

    /// Whether a line begins like a comment.
    pub(crate) fn begin(self, line: &str) -> bool {
        if self == Self::AmongText {
            return is_comment(line);
        }
        let line = line.trim_start_matches(|character: char| character.is_whitespace() || character == '\u{feff}');
        match line.as_bytes() {
            [b'#', ..] if self == Self::AmongHashtags && is_hashtag(line) => false,
            [b'#', ..] => !SPREADSHEET_ERRORS.iter().any(|error| line.starts_with(error)),
            [b'%', ..] | [b'/', b'/', ..] | [b'!'] | [b'!', b' ', ..] => true,
            // Joined tables repeat their declaration.
            _ => is_comment(line) || declared_separator(line).is_some(),
        }
    }
}

/// Whether a line looks like a comment even among arbitrary text. `#hashtag` may be a key, and `;a` a row with an empty field.
pub fn is_comment(line: &str) -> bool {
    matches!(line.as_bytes(), [b'#' | b';'] | [b'#' | b';', b' ', ..] | [b'#', b'#', ..])
}

/// The separator that a line such as `sep=;` declares to spreadsheets. They may have added empty columns to it.
pub(crate) fn declared_separator(line: &str) -> Option<Separator> {
    let marks = line.strip_prefix("sep=").filter(|marks| !marks.contains(char::is_alphanumeric))?;
    match marks.bytes().next()? {
        b' ' => Some(Separator::Blanks),
        mark => (mark == b'\t' || mark.is_ascii_punctuation()).then_some(Separator::Mark(mark)),
    }
}

fn is_hashtag(text: &str) -> bool {
    text.trim_start().strip_prefix('#').is_some_and(|rest| rest.starts_with(char::is_alphanumeric))
}

/// Whether keys begin like comments: several do in the second field, or all lines below the first do.
fn has_hashtags(text: &str) -> bool {
    let may_be_row = |line: &&str| !line.trim().is_empty() && !Comments::AmongHashtags.begin(line);
    let first: Vec<_> = lines(text).filter(may_be_row).take(SAMPLE_LINES).collect();
    let seconds =
        first.iter().filter_map(|line| line.split([' ', '\t', ',', ';', '|']).filter(|word| !word.is_empty()).nth(1));
    seconds.filter(|word| is_hashtag(word)).count() > 1
        || first.len() > 2 && first[1..].iter().all(|line| is_hashtag(line))
}
