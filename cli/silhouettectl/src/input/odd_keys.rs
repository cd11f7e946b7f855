//! Notices keys that differ from the way they look, so that a typed key would not find them.

use silhouette_text::is_plain_ascii;
use unicode_normalization::is_nfc;

use super::{items::Pairs, problem::Warning};

/// How to detect something odd about a key, and how to describe it.
type KeyCheck = (fn(&str) -> bool, &'static str);

const KEY_CHECKS: [KeyCheck; 3] = [
    (|key| key.trim_matches(' ') != key, "the key begins or ends with a space, which is part of it"),
    (|key| key.contains(is_invisible), "the key contains an invisible character, which is part of it"),
    (|key| !is_nfc(key), "the key has accents as separate characters, as macOS writes them; a typed key differs"),
];

/// What is odd about a key, if anything.
pub(super) fn key_oddity(key: &[u8]) -> Option<&'static str> {
    if is_plain_ascii(key) && key.trim_ascii().len() == key.len() {
        return None;
    }
    let key = str::from_utf8(key).ok()?;
    KEY_CHECKS.into_iter().find(|(is_odd, _)| is_odd(key)).map(|(_, what)| what)
}

/// Warnings about odd keys, one for each kind.
pub(super) fn key_warnings(pairs: &Pairs) -> Vec<Warning> {
    let odd: Vec<_> = pairs.numbered_keys().filter_map(|(line, key)| Some((line, key_oddity(key)?))).collect();
    let lines = |what| odd.iter().filter(move |(_, found)| *found == what).map(|(line, _)| *line);
    KEY_CHECKS.into_iter().filter_map(|(_, what)| Warning::about(lines(what), what)).collect()
}

/// Control characters, no-break spaces, soft hyphens, zero-width spaces and byte-order marks.
fn is_invisible(character: char) -> bool {
    character.is_control() || matches!(character, '\u{a0}' | '\u{ad}' | '\u{200b}' | '\u{202f}' | '\u{feff}')
}
