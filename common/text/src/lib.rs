//! Decodes text files, whatever program saved them.
//!
//! Editors and spreadsheets save the same text in many ways: with a byte-order mark, in UTF-16, with one of three line
//! endings, or compressed with gzip. [`decode`] converts all of these to UTF-8, and [`lines`] splits the text at line
//! endings of any kind. [`decode`] leaves the line endings as they are, since a quoted field may contain one;
//! [`LineNumbers`] finds the line of any position. [`TextReader`] decodes a stream that is too long for memory, and
//! [`SizeLimit`] refuses one that is needed whole.
//!
//! Nothing is guessed: without a byte-order mark, a file is UTF-8. Anything else is rejected, with the number of the first
//! invalid line. Errors never contain text from the file.
//!
//! [`printable`] escapes text from a file or a server before it is shown.
//!
//! ```
//! let content = b"\xff\xfea\0\r\0\n\0b\0";
//! let text = silhouette_text::decode(content)?;
//! assert_eq!(silhouette_text::lines(&text).collect::<Vec<_>>(), ["a", "b"]);
//! # Ok::<(), silhouette_text::DecodeError>(())
//! ```

#![forbid(unsafe_code)]

mod escape;
mod size_limit;
mod stream;

use std::{borrow::Cow, fmt::Display, io, iter};

use encoding_rs::{Encoding, UTF_8};
pub use escape::{is_display_control, is_plain_ascii, printable, printable_json};
use flate2::read::MultiGzDecoder;
pub use size_limit::SizeLimit;
pub use stream::{MAX_LINE_BYTES, ReadProgress, TextReader, first_line, split_before};

/// The first bytes of gzip data.
pub const GZIP: &[u8] = b"\x1f\x8b";

/// Why a file's content cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// It has a zero byte, as archives and UTF-16 without a byte-order mark do.
    #[error(
        "line {line} has a zero byte, so this is not a text file; save the file as UTF-8 (in Excel: \"CSV UTF-8\") or as UTF-16 \
         with a byte-order mark, and unpack it if it is an archive such as ZIP or tar"
    )]
    ZeroByte {
        /// The first line that has one, from 1.
        line: usize,
    },
    /// It has an invalid character, as archives, legacy code pages and truncated files do.
    #[error(
        "line {line} is not valid UTF-8; save the file as UTF-8 (in Excel: \"CSV UTF-8\") or as UTF-16 with a byte-order mark, \
         unpack it if it is an archive such as ZIP or tar, and check that it is complete"
    )]
    NotUtf8 {
        /// The first invalid line, from 1.
        line: usize,
    },
    /// Its gzip data is damaged or incomplete.
    #[error("cannot decompress the gzip data, which may be incomplete: {0}")]
    Gzip(io::Error),
    /// A line of a stream is longer than [`MAX_LINE_BYTES`].
    #[error("line {line} is longer than {} MiB; check that the file has one entry per line", MAX_LINE_BYTES >> 20)]
    LongLine {
        /// The line, from 1.
        line: usize,
    },
    /// It does not fit into memory once it is decompressed.
    #[error("after decompression, {0}")]
    TooLarge(io::Error),
    /// The reader of a stream failed.
    #[error("{0}")]
    Unreadable(io::Error),
}

impl DecodeError {
    /// The first zero byte of a text, or else the invalid character that follows it.
    fn of_valid_part(text: &str) -> Self {
        let mut lines = LineNumbers::new(text);
        match text.find('\0') {
            Some(zero) => Self::ZeroByte { line: lines.at(zero) },
            None => Self::NotUtf8 { line: lines.at(text.len()) },
        }
    }

    fn of_gzip(error: io::Error) -> Self {
        let is_too_large = matches!(error.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::OutOfMemory);
        if is_too_large { Self::TooLarge(error) } else { Self::Gzip(error) }
    }
}

/// Decodes a file's content to text, without its byte-order mark or a final Ctrl-Z. Line endings stay as they are.
///
/// # Errors
/// If the content, after any gzip decompression, is not text, or [cannot fit](SizeLimit::half_of_memory).
pub fn decode(content: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    if !content.starts_with(GZIP) {
        return decode_plain(content);
    }
    let unpacked = SizeLimit::half_of_memory().read(MultiGzDecoder::new(content)).map_err(DecodeError::of_gzip)?;
    Ok(decode_plain(&unpacked)?.into_owned().into())
}

fn decode_plain(content: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let (encoding, mark) = Encoding::for_bom(content).unwrap_or((UTF_8, 0));
    match encoding.decode_without_bom_handling_and_without_replacement(&content[mark..]) {
        Some(Cow::Borrowed(text)) if !text.contains('\0') => Ok(without_control_z(text).into()),
        Some(Cow::Owned(text)) if !text.contains('\0') => Ok(without_control_z(&text).to_owned().into()),
        Some(text) => Err(DecodeError::of_valid_part(&text)),
        None if encoding == UTF_8 => {
            Err(DecodeError::of_valid_part(content.utf8_chunks().next().map_or("", |chunk| chunk.valid())))
        }
        None => Err(DecodeError::NotUtf8 { line: 1 }),
    }
}

/// Some old programs end their files with Ctrl-Z, such as the sanctions lists of OFAC.
fn without_control_z(text: &str) -> &str {
    text.trim_end_matches(['\r', '\n']).strip_suffix('\x1a').unwrap_or(text)
}

/// Splits a text into lines, without their endings: LF, CRLF, CR or a mix. The last line may lack its ending.
pub fn lines(mut text: &str) -> impl Iterator<Item = &str> + Clone {
    iter::from_fn(move || {
        let (line, length) = first_line(text);
        text = &text[length..];
        (length > 0).then_some(line)
    })
}

/// A number with its noun, as in `1 vertex` and `2 vertices`.
pub fn counted<N: Copy + Display + PartialEq + From<u8>>(count: N, one: &str, many: &str) -> String {
    format!("{count} {}", if count == N::from(1) { one } else { many })
}

/// Finds the line numbers of positions in a text, in ascending order.
#[derive(Debug, Clone)]
pub struct LineNumbers<'a> {
    text: &'a [u8],
    passed: usize,
    line: usize,
}

impl<'a> LineNumbers<'a> {
    /// Starts at the beginning of a text.
    pub fn new(text: &'a str) -> Self {
        Self { text: text.as_bytes(), passed: 0, line: 1 }
    }

    /// The number, from 1, of the line that contains the byte at `offset`. An offset before the previous one returns
    /// the previous one's line.
    pub fn at(&mut self, offset: usize) -> usize {
        let end = offset.min(self.text.len());
        while self.passed < end {
            let ends = match self.text[self.passed] {
                b'\n' => true,
                b'\r' => self.text.get(self.passed + 1) != Some(&b'\n'),
                _ => false,
            };
            self.line += usize::from(ends);
            self.passed += 1;
        }
        self.line
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::{Compression, write::GzEncoder};
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    pub(crate) fn utf16(text: &str, little: bool) -> Vec<u8> {
        text.encode_utf16().flat_map(|unit| if little { unit.to_le_bytes() } else { unit.to_be_bytes() }).collect()
    }

    pub(crate) fn gzipped(content: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(content).expect("writing to memory cannot fail");
        encoder.finish().expect("writing to memory cannot fail")
    }

    fn error(content: &[u8]) -> String {
        decode(content).expect_err("it is not text").to_string()
    }

    #[test]
    fn one_text_is_read_however_it_was_saved() {
        let text = "gr\u{f6}\u{df}e\t3\r\n\u{1f600}\t7";
        let saved = [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            utf16(&format!("\u{feff}{text}"), true),
            utf16(&format!("\u{feff}{text}"), false),
            format!("{text}\x1a\r\n").into_bytes(),
        ];
        for content in saved {
            assert_eq!(decode(&content).expect("it is text"), text, "{content:?}");
            assert_eq!(decode(&gzipped(&content)).expect("it is text"), text, "{content:?}");
        }
        let twice = [gzipped(b"a\n"), gzipped(b"b\n")].concat();
        assert_eq!(decode(&twice).expect("two files were joined"), "a\nb\n");
    }

    #[test]
    fn a_zero_byte_is_called_a_zero_byte() {
        for (content, line) in [
            (&b"a\nb\0\n"[..], 2),
            (b"\xff\xfea\0\n\0\0\0", 2),
            (b"PK\x03\x04\x14\0\xff", 1),
            (&utf16("a\t1\n", true), 1),
        ] {
            assert!(error(content).starts_with(&format!("line {line} has a zero byte")), "{content:?}");
        }
    }

    #[test]
    fn other_content_is_refused_with_its_line() {
        for (content, line) in [(&b"a\t1\r\ngr\xf6\xdfe\t3\r\n"[..], 2), (b"a\rb\rgr\xc3", 3), (b"\xff\xfea\0\n\0b", 1)]
        {
            assert!(error(content).starts_with(&format!("line {line} is not valid UTF-8; save")), "{content:?}");
        }
        let gzip = gzipped(b"a\t1\nb\t2\n");
        assert!(error(&gzip[..gzip.len() - 9]).contains("incomplete"));
    }

    #[test]
    fn all_line_endings_are_recognised() {
        let cut = |text| lines(text).collect::<Vec<_>>();
        assert_eq!(cut(""), [""; 0]);
        assert_eq!(cut("\n"), [""]);
        for text in ["a\nb\n\nc", "a\r\nb\r\n\r\nc\r\n", "a\rb\r\rc\r", "a\r\nb\r\rc\n"] {
            assert_eq!(cut(text), ["a", "b", "", "c"], "{text:?}");
        }
    }

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn any_bytes_are_text_or_an_error(content in prop::collection::vec(any::<u8>(), 0..64), gzip: bool) {
            let _ = decode(&if gzip { gzipped(&content) } else { content });
        }

        #[test]
        fn line_numbers_agree_with_the_split_into_lines(text in "[a\r\n]{0,24}") {
            let mut numbers = LineNumbers::new(&text);
            for (line, number) in lines(&text).zip(1..) {
                let offset = line.as_ptr().addr() - text.as_ptr().addr();
                prop_assert_eq!(numbers.at(offset), number);
            }
        }
    }
}
