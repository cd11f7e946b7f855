//! Decodes text files, whatever program saved them.
//!
//! Editors and spreadsheets save the same text in many ways: with a byte-order mark, in UTF-16, with one of three line
//! endings, or compressed with gzip. [`decode`] converts all of these to UTF-8, and [`lines`] splits the text at line
//! endings of any kind. [`decode`] leaves the line endings as they are, since a quoted field may contain one;
//! [`LineNumbers`] finds the line of any position. [`TextReader`] decodes a stream that is too long for memory, and
//! [`SizeLimit`] refuses one that is needed whole.
//!
//! Nothing is guessed. Bytes do not reveal which code page they are in, so such text is rejected, with the number of
//! the first invalid line. Errors never contain text from the file.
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
mod records;
mod size_limit;
mod stream;

use std::{borrow::Cow, fmt::Display, io};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
pub use escape::{is_display_control, printable, printable_json};
use flate2::read::MultiGzDecoder;
pub use records::{NAMED_SEPARATOR, named_separator, records};
pub use size_limit::SizeLimit;
pub use stream::{InvalidBytes, MAX_LINE_BYTES, ReadProgress, TextReader, first_line, split_before};

/// The first bytes of gzip data.
pub const GZIP: &[u8] = b"\x1f\x8b";

/// File signatures of archives and compressions that are not supported, each with what the file is and what to do about it.
const ARCHIVES: [(&[u8], &str); 4] = [
    (b"PK\x03\x04", "a ZIP archive or a spreadsheet (.xlsx, .ods); unpack it, or save the sheet as CSV UTF-8"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd; decompress it first"),
    (b"\xfd7zXZ\0", "compressed with xz; decompress it first"),
    (b"BZh91AY&SY", "compressed with bzip2; decompress it first"),
];

/// The same for tar, which has no signature at its beginning.
const TAR: &str = "a tar archive; unpack it with `tar -xf FILE`";

/// The same for other formats.
const FOREIGN: [(&[u8], &str); 4] = [
    (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "an old Office document (.xls); save the sheet as CSV UTF-8"),
    (b"PAR1", "a Parquet file; convert it to CSV"),
    (b"\xff\xfe\0\0", "in UTF-32; save it as UTF-8"),
    (b"\0\0\xfe\xff", "in UTF-32; save it as UTF-8"),
];

/// Why a file's content cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// It uses a legacy code page, or is damaged.
    #[error("line {line} is not valid UTF-8; save the file as UTF-8 (in Excel: \"CSV UTF-8\")")]
    NotUtf8 {
        /// The first invalid line, from 1.
        line: usize,
    },
    /// Its byte-order mark says UTF-16, but the content is not valid UTF-16.
    #[error("line {line} is not valid UTF-16, although the file has a UTF-16 byte-order mark; save the file as UTF-8")]
    NotUtf16 {
        /// The first invalid line, from 1.
        line: usize,
    },
    /// It ends in the middle of a character.
    #[error("line {line} ends in the middle of a character; the file is incomplete, or not saved as UTF-8")]
    CutOff {
        /// The last line, from 1.
        line: usize,
    },
    /// Its gzip data is damaged or incomplete.
    #[error("cannot decompress the gzip data, which may be incomplete: {0}")]
    Gzip(io::Error),
    /// It is in a format that is not plain text.
    #[error("this is {0}")]
    Foreign(&'static str),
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
    fn of_gzip(error: io::Error) -> Self {
        let is_too_large = matches!(error.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::OutOfMemory);
        if is_too_large { Self::TooLarge(error) } else { Self::Gzip(error) }
    }

    /// Whether the content may have text in it that another program can unpack.
    pub fn is_archive(&self) -> bool {
        matches!(self, Self::Foreign(kind) if *kind == TAR || ARCHIVES.iter().any(|(_, archive)| archive == kind))
    }
}

/// Decodes a file's content to text, without its byte-order mark. Line endings stay as they are.
///
/// # Errors
/// If the content, after any gzip decompression, is neither UTF-8 nor UTF-16, or [cannot fit](SizeLimit::half_of_memory).
#[expect(clippy::missing_panics_doc, reason = "the bytes have just been checked")]
pub fn decode(content: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    if !content.starts_with(GZIP) {
        return decode_plain(content);
    }
    let mut unpacked = SizeLimit::half_of_memory().read(MultiGzDecoder::new(content)).map_err(DecodeError::of_gzip)?;
    let mark = match decode_plain(&unpacked)? {
        Cow::Owned(text) => return Ok(Cow::Owned(text)),
        Cow::Borrowed(text) => unpacked.len() - text.len(),
    };
    // A copy would double the memory.
    unpacked.drain(..mark);
    Ok(Cow::Owned(String::from_utf8(unpacked).expect("it was decoded as UTF-8")))
}

fn decode_plain(content: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let (encoding, mark) = encoding_of(content, true)?;
    let content = &content[mark..];
    if encoding == UTF_8 { decode_utf8(content) } else { decode_utf16(encoding, content) }
}

/// The encoding of a file, and the length of its byte-order mark. Unless it is whole, it may end within a character.
fn encoding_of(content: &[u8], is_whole: bool) -> Result<(&'static Encoding, usize), DecodeError> {
    if is_tar(content) {
        return Err(DecodeError::Foreign(TAR));
    }
    // A text file may begin with a signature, too: `PAR1` is a perfectly good key.
    let is_text = std::str::from_utf8(content).err().is_none_or(|error| !is_whole && error.error_len().is_none());
    if let Some((_, kind)) =
        ARCHIVES.iter().chain(&FOREIGN).find(|(beginning, _)| !is_text && content.starts_with(beginning))
    {
        return Err(DecodeError::Foreign(kind));
    }
    Ok(Encoding::for_bom(content).or_else(|| Some((unmarked_utf16(content, is_whole)?, 0))).unwrap_or((UTF_8, 0)))
}

/// Whether the content begins with a header of tar. An archive of text files is valid UTF-8, so it would pass for a text with
/// a strange first line. Every dialect has the sum of the header's bytes in octal, with that field counted as spaces.
fn is_tar(content: &[u8]) -> bool {
    let Some(header) = content.first_chunk::<512>().filter(|header| header.contains(&0)) else { return false };
    let field = &header[148..156];
    let sum = |bytes: &[u8]| bytes.iter().copied().map(u32::from).sum::<u32>();
    let stated = u32::from_str_radix(String::from_utf8_lossy(field).trim_matches([' ', '\0']), 8);
    stated == Ok(sum(header) - sum(field) + sum(&[b' '; 8]))
}

fn decode_utf8(content: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    std::str::from_utf8(content).map(Cow::Borrowed).map_err(|error| {
        let valid = std::str::from_utf8(&content[..error.valid_up_to()]).unwrap_or_default();
        let line = LineNumbers::new(valid).at(valid.len());
        if error.error_len().is_none() { DecodeError::CutOff { line } } else { DecodeError::NotUtf8 { line } }
    })
}

fn decode_utf16(encoding: &'static Encoding, content: &[u8]) -> Result<Cow<'static, str>, DecodeError> {
    if let Some(text) = encoding.decode_without_bom_handling_and_without_replacement(content) {
        return Ok(Cow::Owned(text.into_owned()));
    }
    // The first replacement character shows which line is invalid.
    let (text, _) = encoding.decode_without_bom_handling(content);
    let offset = text.find(char::REPLACEMENT_CHARACTER).unwrap_or(text.len());
    let line = LineNumbers::new(&text).at(offset);
    let is_last = offset + char::REPLACEMENT_CHARACTER.len_utf8() >= text.len();
    Err(if is_last { DecodeError::CutOff { line } } else { DecodeError::NotUtf16 { line } })
}

/// Detects UTF-16 without a byte-order mark: every tab and line ending has a zero byte next to it, always on the same
/// side, and there are no other control characters. Keys and values in UTF-8 never look like that.
fn unmarked_utf16(content: &[u8], is_whole: bool) -> Option<&'static Encoding> {
    if !content.len().is_multiple_of(2) || !content.contains(&0) {
        return None;
    }
    let is_blank = |byte: u8| matches!(byte, b'\t' | b'\r' | b'\n');
    let is_utf16 = |encoding: &&'static Encoding| {
        let (units, _) = content.as_chunks::<2>();
        let mut units =
            units.iter().map(|&[one, other]| if *encoding == UTF_16LE { (other, one) } else { (one, other) });
        units
            .all(|(high, low)| if high == 0 { is_blank(low) || low >= b' ' } else { !is_blank(high) && !is_blank(low) })
            && (!is_whole || encoding.decode_without_bom_handling_and_without_replacement(content).is_some())
    };
    [UTF_16LE, UTF_16BE].into_iter().find(is_utf16)
}

/// Splits a text into lines, without their endings: LF, CRLF, CR or a mix. The last line may lack its ending.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    let without_end = text.strip_suffix('\n').unwrap_or(text);
    let without_end = without_end.strip_suffix('\r').unwrap_or(without_end);
    let lines = without_end.split('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'));
    lines.take(if text.is_empty() { 0 } else { usize::MAX })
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
            utf16(text, true),
            utf16(text, false),
        ];
        for content in saved {
            assert_eq!(decode(&content).expect("it is text"), text, "{content:?}");
            assert_eq!(decode(&gzipped(&content)).expect("it is text"), text, "{content:?}");
        }
        let twice = [gzipped(b"a\n"), gzipped(b"b\n")].concat();
        assert_eq!(decode(&twice).expect("two files were joined"), "a\nb\n");
    }

    #[test]
    fn zero_bytes_alone_are_not_taken_for_utf16() {
        for text in ["a\0b\t1\n", "a\0\t1", "\0\0", "ab\0\t3\n"] {
            assert_eq!(decode(text.as_bytes()).expect("it is UTF-8"), text);
        }
    }

    #[test]
    fn other_content_is_refused_with_its_line_or_file_type() {
        assert!(error(b"a\t1\r\ngr\xf6\xdfe\t3\r\n").starts_with("line 2 is not valid UTF-8; save the file as UTF-8"));
        assert!(error(b"a\rb\rgr\xc3").starts_with("line 3 ends in the middle of a character"));
        assert!(error(b"\xff\xfea\0\n\0b").starts_with("line 2 ends in the middle of a character"));
        assert!(error(b"\xff\xfea\0\n\0\0\xd8b\0").starts_with("line 2 is not valid UTF-16"));
        assert!(error(b"PK\x03\x04\xff").contains("CSV UTF-8"));
        assert!(error(b"PAR1\xffPAR1").contains("a Parquet file"));
        assert_eq!(decode(b"PAR1\t3\n").expect("it is UTF-8"), "PAR1\t3\n");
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
