//! Counts the elements of JSON while it is read, since all of them may be in one line.

/// Follows the brackets and strings of a text that begins like JSON.
#[derive(Debug, Default)]
pub(super) struct JsonSize {
    /// The bytes so far.
    length: usize,
    /// The bracket that ends the first document, once that has begun.
    closing_bracket: Option<u8>,
    is_other_text: bool,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// The documents that have ended.
    documents: u64,
    /// The commas between the elements of the first document, and the position of the last.
    commas: u64,
    last_comma: usize,
}

impl JsonSize {
    /// Takes note of the next bytes.
    pub(super) fn add(&mut self, block: &[u8]) {
        for (position, &byte) in (self.length..).zip(block) {
            match byte {
                _ if self.is_other_text => break,
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.is_in_string => self.is_escaped = true,
                _ if self.is_in_string => self.is_in_string = byte != b'"',
                b'[' | b'{' => {
                    self.closing_bracket.get_or_insert(if byte == b'[' { b']' } else { b'}' });
                    self.depth += 1;
                }
                // Blanks and a byte-order mark may come first.
                _ if self.closing_bracket.is_none() => self.is_other_text = byte.is_ascii_graphic(),
                b'"' => self.is_in_string = true,
                b']' | b'}' => {
                    self.depth = self.depth.saturating_sub(1);
                    self.documents += u64::from(self.depth == 0);
                }
                b',' if self.depth == 1 && self.documents == 0 => {
                    (self.commas, self.last_comma) = (self.commas + 1, position);
                }
                _ => {}
            }
        }
        self.length += block.len();
    }

    pub(super) const fn is_json(&self) -> bool {
        self.closing_bracket.is_some()
    }

    /// The elements of an array or a dictionary, or the number of documents if there are more of those.
    pub(super) fn elements(&self) -> u64 {
        self.commas.max(self.documents)
    }

    /// If the first document has not ended: where its last whole element ends, and the bracket that would close it there.
    pub(super) fn early_end(&self) -> Option<(usize, u8)> {
        self.closing_bracket
            .filter(|_| self.documents == 0 && self.commas > 0)
            .map(|bracket| (self.last_comma, bracket))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_elements_of_the_outer_document_are_counted() {
        for (text, elements) in [
            ("\u{feff} {\"a,\\\",\": [1, 2, 3], \"b\": {\"c\": 1, \"d\": 2}, \"e\": 0,", 3),
            ("{\"key\": 1, \"value\": [1, 2, 3]}{\"key\": 2, \"value\": 3}{\"key\": 3, \"value\": 4}", 3),
            ("a,[1,2,3]", 0),
        ] {
            let mut size = JsonSize::default();
            text.as_bytes().chunks(3).for_each(|block| size.add(block));
            assert_eq!(size.elements(), elements, "{text}");
        }
    }
}
