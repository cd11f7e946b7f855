//! Decodes a text of any length in bounded memory.

use std::{
    fmt,
    io::{self, Cursor, Read},
};

use encoding_rs::{Decoder, UTF_8};
use flate2::read::MultiGzDecoder;

use crate::{DecodeError, GZIP, without_control_z};

/// The longest line or record of a stream, in bytes. Without a bound, a file that has no line ends would fill the memory.
pub const MAX_LINE_BYTES: usize = 1 << 20;
/// The longest line that can be skipped. Without a bound, an endless one would never be reported.
const MAX_SKIPPED_BYTES: usize = 64 * MAX_LINE_BYTES;
/// How many bytes are decoded at a time.
const BLOCK_BYTES: usize = 1 << 16;

/// How much of a stream has been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadProgress {
    /// The number of lines.
    pub lines: u64,
    /// The number of bytes, after any decompression.
    pub bytes: u64,
}

/// Reads what [`decode`](crate::decode) reads, but holds only a few megabytes of it.
///
/// Invalid bytes become U+FFFD, so that one bad line need not stop a feed. The content is refused only if its first line has a zero
/// byte, as binary files do, or if it ends within a character.
///
/// ```
/// use silhouette_text::{TextReader, first_line};
///
/// let mut text = TextReader::new(&b"one\r\ntwo"[..], |_| Ok(()))?;
/// let (line, length) = first_line(text.peek()?);
/// assert_eq!(line, "one");
/// text.consume(length)?;
/// assert_eq!((text.line(), text.peek()?), (2, "two"));
/// # Ok::<(), silhouette_text::DecodeError>(())
/// ```
pub struct TextReader<'a> {
    content: Box<dyn Read + 'a>,
    on_progress: Box<dyn FnMut(ReadProgress) -> io::Result<()> + 'a>,
    decoder: Decoder,
    has_replaced: bool,
    /// The bytes that are decoded next. It is empty at the end of the content.
    block: Vec<u8>,
    bytes_read: u64,
    text: String,
    /// How much of `text` has been consumed.
    consumed: usize,
    line: usize,
}

impl<'a> TextReader<'a> {
    /// Begins to read. `on_progress` is called for every 64 KiB, and ends the reading if it fails.
    ///
    /// # Errors
    /// As for [`TextReader::peek`].
    pub fn new(
        content: impl Read + 'a,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()> + 'a,
    ) -> Result<Self, DecodeError> {
        let (mut content, mut block) = (Source(content), Vec::new());
        read_block(&mut content, &mut block)?;
        let is_gzip = block.starts_with(GZIP);
        let mut content: Box<dyn Read + 'a> = Box::new(content);
        if is_gzip {
            content = Box::new(MultiGzDecoder::new(Cursor::new(block.clone()).chain(content)));
            read_block(&mut content, &mut block)?;
        }
        let mut reader = Self {
            content,
            on_progress: Box::new(on_progress),
            decoder: UTF_8.new_decoder(),
            has_replaced: false,
            block,
            bytes_read: 0,
            text: String::new(),
            consumed: 0,
            line: 1,
        };
        if first_line(reader.peek()?).0.contains('\0') { Err(DecodeError::ZeroByte { line: 1 }) } else { Ok(reader) }
    }

    /// The text that has not been consumed: all of it, or more than [`MAX_LINE_BYTES`].
    ///
    /// # Errors
    /// If the content cannot be read, is incomplete, or is not text.
    #[inline]
    pub fn peek(&mut self) -> Result<&str, DecodeError> {
        if self.text.len() - self.consumed <= MAX_LINE_BYTES && !self.has_read_all() {
            self.refill()?;
        }
        Ok(&self.text[self.consumed..])
    }

    /// Passes this many bytes of what [`TextReader::peek`] has returned. A CRLF must be passed whole.
    ///
    /// # Errors
    /// If they are more than [`MAX_LINE_BYTES`], since the caller may not have seen the end of its line then.
    #[inline]
    pub fn consume(&mut self, bytes: usize) -> Result<(), DecodeError> {
        if bytes > MAX_LINE_BYTES {
            return Err(DecodeError::LongLine { line: self.line });
        }
        self.line += count_line_ends(&self.text[self.consumed..self.consumed + bytes]);
        self.consumed += bytes;
        Ok(())
    }

    /// The line, from 1, in which the text that has not been consumed begins.
    pub const fn line(&self) -> usize {
        self.line
    }

    /// Whether [`TextReader::peek`] has returned the end of the text.
    pub const fn has_read_all(&self) -> bool {
        self.block.is_empty()
    }

    /// Whether any bytes so far were invalid. If not, each U+FFFD in the text is the content's own.
    pub const fn has_replaced(&self) -> bool {
        self.has_replaced
    }

    /// Passes the rest of a line, even if it is longer than [`MAX_LINE_BYTES`].
    ///
    /// # Errors
    /// As for [`TextReader::peek`], and if the line has no end within 64 times that length.
    pub fn skip_line(&mut self) -> Result<(), DecodeError> {
        let line = self.line;
        for _ in 0..MAX_SKIPPED_BYTES / MAX_LINE_BYTES {
            let (content, length) = first_line(self.peek()?);
            let piece = if length <= MAX_LINE_BYTES { length } else { content.floor_char_boundary(MAX_LINE_BYTES) };
            self.consume(piece)?;
            if self.line > line || length == 0 {
                return Ok(());
            }
        }
        Err(DecodeError::LongLine { line })
    }

    /// Reads twice as much as `peek` promises, so that each byte is moved only once.
    fn refill(&mut self) -> Result<(), DecodeError> {
        self.text.drain(..self.consumed);
        self.consumed = 0;
        while self.text.len() <= 2 * MAX_LINE_BYTES && !self.has_read_all() {
            self.bytes_read += self.block.len() as u64;
            let progress = ReadProgress { lines: self.line as u64 - 1, bytes: self.bytes_read };
            (self.on_progress)(progress).map_err(DecodeError::Unreadable)?;
            self.has_replaced |= self.decode_block();
            // A terminal would wait for more input if it were read again after its end.
            if self.block.len() < BLOCK_BYTES {
                self.block.clear();
            } else {
                read_block(&mut self.content, &mut self.block)?;
            }
        }
        if self.has_read_all() {
            // In a legacy code page, the last letter may look like the start of a character.
            if self.decode_block() && !self.has_replaced {
                return Err(DecodeError::NotUtf8 { line: self.line + count_line_ends(&self.text) });
            }
            self.text.truncate(without_control_z(&self.text).len());
        }
        Ok(())
    }

    /// Returns whether any bytes were invalid.
    fn decode_block(&mut self) -> bool {
        let is_last = self.has_read_all();
        self.text.reserve(self.decoder.max_utf8_buffer_length(self.block.len()).expect("a block is short"));
        let (_, _, is_invalid) = self.decoder.decode_to_string(&self.block, &mut self.text, is_last);
        is_invalid
    }
}

impl fmt::Debug for TextReader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TextReader").field("line", &self.line).finish_non_exhaustive()
    }
}

/// Fills a block. Only the last one is shorter, however the content arrives.
fn read_block(content: &mut impl Read, block: &mut Vec<u8>) -> Result<(), DecodeError> {
    block.clear();
    let read = content.take(BLOCK_BYTES as u64).read_to_end(block);
    read.map(drop).map_err(|error| error.downcast().unwrap_or_else(DecodeError::Gzip))
}

/// Marks the errors of a reader, to distinguish them from those of the decompression through which they pass.
struct Source<R>(R);

impl<R: Read> Read for Source<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| io::Error::new(error.kind(), DecodeError::Unreadable(error)))
    }
}

/// The first line of a text, and its length together with its ending: LF, CRLF or CR.
#[inline]
pub fn first_line(text: &str) -> (&str, usize) {
    let (line, rest) = split_before(text, *b"\r\n");
    (line, line.len() + if rest.starts_with("\r\n") { 2 } else { rest.len().min(1) })
}

#[inline]
fn count_line_ends(mut text: &str) -> usize {
    let mut count = 0;
    while !text.is_empty() {
        let (line, length) = first_line(text);
        count += usize::from(length > line.len());
        text = &text[length..];
    }
    count
}

/// Splits a text before the first of these ASCII characters, or else at its end.
///
/// It tests eight bytes at a time. The standard library does that only when it searches for a single character.
#[inline]
pub fn split_before<const N: usize>(text: &str, wanted: [u8; N]) -> (&str, &str) {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    // Sets the high bit of the first byte that is zero, and of none before it.
    let zeros = |word: u64| word.wrapping_sub(ONES) & !word & (ONES << 7);
    let (words, rest) = text.as_bytes().as_chunks::<8>();
    for (index, word) in words.iter().map(|word| u64::from_le_bytes(*word)).enumerate() {
        let found = wanted.iter().fold(0, |found, byte| found | zeros(word ^ u64::from_le_bytes([*byte; 8])));
        if found != 0 {
            return text.split_at(index * 8 + found.trailing_zeros() as usize / 8);
        }
    }
    text.split_at(words.len() * 8 + rest.iter().take_while(|byte| !wanted.contains(byte)).count())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::{
        decode, lines,
        tests::{gzipped, utf16},
    };

    fn read_lines(content: impl Read) -> Result<Vec<String>, DecodeError> {
        let (mut text, mut all) = (TextReader::new(content, |_| Ok(()))?, Vec::new());
        while let (line, length @ 1..) = first_line(text.peek()?) {
            all.push(line.to_owned());
            assert_eq!(text.line(), all.len());
            text.consume(length)?;
        }
        Ok(all)
    }

    fn error(content: impl Read) -> String {
        read_lines(content).expect_err("it is not a whole text").to_string()
    }

    /// A text of several megabytes. Its lines have odd lengths, so blocks end within characters and line endings.
    fn long_text() -> String {
        format!("{}\u{f6}\u{1f600}\r\n", "a".repeat(57)).repeat(3 * MAX_LINE_BYTES / 65)
    }

    #[test]
    fn a_long_text_is_read_however_it_was_saved() {
        let text = long_text();
        let (little, big) = (utf16(&format!("\u{feff}{text}"), true), utf16(&format!("\u{feff}{text}"), false));
        for content in [format!("\u{feff}{text}\x1a\r\n").into_bytes(), gzipped(text.as_bytes()), little, big] {
            let read = read_lines(&content[..]).expect("it is text");
            assert!(read.iter().map(String::as_str).eq(lines(&text)));
        }
    }

    #[test]
    fn a_fault_far_from_the_beginning_is_reported_with_its_line() {
        let text = long_text();
        let (line, then) = (lines(&text).count() + 1, |end: &'static [u8]| text.as_bytes().chain(end));
        assert!(error(then(b"gr\xc3")).starts_with(&format!("line {line} is not valid UTF-8")));
        assert!(error(then(b"").chain(io::repeat(b'a'))).starts_with(&format!("line {line} is longer than 1 MiB")));
        let replaced = read_lines(then(b"gr\xf6e\n\xe9")).expect("it is Latin-1");
        assert_eq!(replaced[line - 1..], ["gr\u{fffd}e", "\u{fffd}"]);
        assert!(error(b"PK\x03\x04\x14\0\n".chain(then(b""))).starts_with("line 1 has a zero byte"));
    }

    #[test]
    fn a_reader_that_fails_is_told_from_gzip_data_that_is_cut_off() {
        struct Broken;
        impl Read for Broken {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::other("the disk is gone"))
            }
        }
        // Several members, so that the decompression has begun before the fault.
        let packed = gzipped(b"a\n").repeat(BLOCK_BYTES / 10);
        let cut = &packed[..packed.len() - 3];
        assert!(error(cut).contains("may be incomplete"));
        assert_eq!(error(cut.chain(Broken)), "the disk is gone");
    }

    proptest! {
        #![proptest_config(config(1_000))]

        #[test]
        fn a_stream_gives_the_lines_of_the_whole_content(
            parts in prop::collection::vec(prop::sample::select(vec![
                &b"a"[..], b"seven b", b"\r", b"\n", b"\0", b"\xc3", b"\xb6", b"\xff\xfe", b"\xef\xbb\xbf", b"\xd8", b"PAR1",
            ]), 0..12),
            gzip: bool,
        ) {
            let content = if gzip { gzipped(&parts.concat()) } else { parts.concat() };
            if let Ok(whole) = decode(&content) {
                prop_assert_eq!(read_lines(&content[..])?, lines(&whole).collect::<Vec<_>>());
            }
        }
    }
}
