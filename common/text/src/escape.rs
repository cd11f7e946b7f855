//! Escapes text that someone else has chosen, so that it cannot control a terminal, forge a line or reorder one.
//!
//! Backslashes stay as they are, so escaping a text a second time changes nothing.

use std::fmt::Write as _;

/// Whether a character acts on a display instead of appearing on it: the C0 and C1 controls, the line and paragraph
/// separators, and the bidirectional controls.
pub fn is_display_control(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Whether a text has only visible ASCII characters and spaces. Most texts do, and then need no slower look.
pub fn is_plain_ascii(text: &[u8]) -> bool {
    // Without an early exit, this compiles to vector instructions.
    text.iter().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~'))
}

/// The text on one line, with control characters written as `\n` or `\u{1b}`.
pub fn printable(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    for character in text.chars() {
        if is_display_control(character) {
            printable.extend(character.escape_default());
        } else {
            printable.push(character);
        }
    }
    printable
}

/// The same JSON document, with escapes for the control characters that JSON allows in a string, such as U+009B.
pub fn printable_json(document: String) -> String {
    if document.is_ascii() && !document.contains('\x7f') {
        return document;
    }
    let mut printable = String::with_capacity(document.len());
    for character in document.chars() {
        // JSON has characters below the space only as white space, outside of strings.
        if character > ' ' && is_display_control(character) {
            // Writing to a string cannot fail.
            let _ = write!(printable, "\\u{:04x}", u32::from(character));
        } else {
            printable.push(character);
        }
    }
    printable
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_once_and_other_text_is_kept() {
        let escaped = printable("a\tb\r\n\u{1b}[2K\u{7f}\u{9b}8m\u{202e}\u{2066}\u{2028} é\\שלום");
        assert_eq!(escaped, r"a\tb\r\n\u{1b}[2K\u{7f}\u{9b}8m\u{202e}\u{2066}\u{2028} é\שלום");
        assert_eq!(printable(&escaped), escaped);
    }

    #[test]
    fn json_keeps_its_layout_and_gets_escapes_in_its_strings() {
        let document = "{\n  \"a\u{7f}\": \"\\\\\u{9b}8m\u{202e}é\"\n}";
        assert_eq!(printable_json(document.into()), "{\n  \"a\\u007f\": \"\\\\\\u009b8m\\u202eé\"\n}");
    }
}
