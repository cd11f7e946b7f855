//! Divides a row into its fields.
//!
//! The parser is `csv-core`, the engine of the crate `csv`. It is called for one field at a time, because the readers of `csv` accept
//! any quoting: they cannot report a stray quote and resume in the next line, or skip a blank before a quote.

use std::{borrow::Cow, iter};

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};
use silhouette_text::{first_line, lines};

use crate::row::Row;

/// Four times the columns of a spreadsheet. Each field costs memory, even if it is empty.
const MAX_FIELDS: usize = 1 << 16;
/// A row with more fields of several lines has stray quotes. Without a bound, each bad line could be searched to the end of the file.
const MAX_LONG_FIELDS: usize = 32;

/// What separates the fields of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Separator {
    /// This ASCII character. A field in quotes may contain it, line ends, and quotes if they are doubled.
    Mark(u8),
    /// A tab. Quotes are ordinary characters.
    PlainTabs,
    /// Any run of blanks, except within a word in quotes.
    Blanks,
    /// Any run of blanks, so that the columns of a log have the numbers that `awk` gives them. Only URLs lose their quotes.
    LogBlanks,
    /// Nothing: each line is one field, and quotes are ordinary characters.
    Lines,
}

impl Separator {
    /// For a CSV file of one column: ASCII's unit separator, which files do not contain.
    pub const NONE: Self = Self::Mark(0x1f);

    /// Whether it is a run of blanks.
    pub const fn is_blank(self) -> bool {
        matches!(self, Self::Blanks | Self::LogBlanks)
    }

    /// The character that stands between two fields.
    pub const fn character(self) -> char {
        match self {
            Self::Mark(mark) => mark as char,
            Self::PlainTabs => '\t',
            Self::Blanks | Self::LogBlanks => ' ',
            Self::Lines => '\n',
        }
    }
}

/// Why a row cannot be divided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// A quote is never closed, or only by the quote of a later row.
    #[error("a quoted field begins here and is never closed")]
    OpenQuote,
    /// A quote has a backslash before it, and was taken for the end of its field.
    #[error("a quote has a backslash before it; double it instead, in R with qmethod = \"double\"")]
    EscapedQuote,
    /// The row has more fields than this.
    #[error("the row exceeds the limit of {0} fields")]
    TooWide(usize),
}

/// Divides rows at one separator.
#[derive(Debug)]
pub struct Splitter {
    separator: Separator,
    /// Whether the spaces after a separator belong to it.
    pub(crate) skips_spaces: bool,
    max_fields: usize,
    /// Built for the first quote, since that takes as long as a thousand rows do.
    parser: Option<Box<Reader>>,
    buffer: Vec<u8>,
}

impl Splitter {
    /// A splitter for rows of up to 65,536 fields.
    pub const fn new(separator: Separator) -> Self {
        Self { separator, skips_spaces: false, max_fields: MAX_FIELDS, parser: None, buffer: Vec::new() }
    }

    /// Sets another limit on the fields of a row.
    #[must_use]
    pub const fn max_fields(mut self, fields: usize) -> Self {
        self.max_fields = fields;
        self
    }

    /// Reads the row at the beginning of a text into `row`, whose line must be set, and returns its length with its line end. After
    /// an error, `row` has the first line as it is written, and the fields that were found.
    pub fn read<'a>(&mut self, text: &'a str, row: &mut Row<'a>) -> Result<usize, RowError> {
        let (first, mut length) = first_line(text);
        (row.written, row.line_breaks) = (first, 0);
        row.fields.clear();
        row.quoted.clear();
        row.misquoted.clear();
        let most = self.max_fields + 1;
        match self.separator {
            Separator::Lines => row.fields.push(first.into()),
            Separator::Mark(mark) if first.contains('"') => length = self.read_with_quotes(text, mark, row)?,
            Separator::Blanks => {
                for word in written_words(first).take(most) {
                    if word.starts_with('"') && !word.matches('"').count().is_multiple_of(2) {
                        return Err(RowError::OpenQuote);
                    }
                    note_quotes(row, word);
                    row.fields.push(unquoted(word).unwrap_or(word.into()));
                }
            }
            Separator::LogBlanks => {
                let field = |word| unquoted(word).filter(|url| url.contains("://")).unwrap_or(word.into());
                row.fields.extend(first.split_whitespace().take(most).map(field));
            }
            separator => {
                let field = |(index, field): (usize, &'a str)| {
                    if self.skips_spaces && index > 0 { field.trim_start_matches(' ') } else { field }.into()
                };
                row.fields.extend(first.split([separator.character()]).take(most).enumerate().map(field));
            }
        }
        if row.fields.len() < most { Ok(length) } else { Err(RowError::TooWide(self.max_fields)) }
    }

    /// The row at the beginning of a text, or `None` if it is bad.
    pub fn row<'a>(&mut self, text: &'a str, line: usize) -> Option<Row<'a>> {
        let mut row = Row::in_line(line);
        self.read(text, &mut row).is_ok().then_some(row)
    }

    /// Adds the fields of the first row, and returns its length.
    fn read_with_quotes<'a>(&mut self, text: &'a str, mark: u8, row: &mut Row<'a>) -> Result<usize, RowError> {
        let (mut rest, mut long_fields, mut line_breaks) = (text, 0, 0);
        while row.fields.len() <= self.max_fields {
            let trimmed = rest.trim_start_matches(' ');
            // Some feeds, such as those of abuse.ch, put a blank before each quoted field.
            let is_padded = !row.fields.is_empty() && trimmed.len() < rest.len();
            let is_quoted = |(written, _): (&str, _)| unquoted(written.trim_end()).is_some();
            if is_padded && (self.skips_spaces || self.field(trimmed, mark).is_ok_and(is_quoted)) {
                rest = trimmed;
            }
            let (written, field) = self.field(rest, mark)?;
            note_quotes(row, written);
            if first_line(written).0.len() < written.len() {
                long_fields += 1;
                if long_fields > MAX_LONG_FIELDS || row.is_misquoted(row.fields.len()) {
                    return Err(RowError::OpenQuote);
                }
                line_breaks += lines(written).count() - 1;
            }
            row.fields.push(field);
            rest = &rest[written.len()..];
            let Some(next) = rest.strip_prefix(char::from(mark)) else { break };
            rest = next;
        }
        if row.fields.len() <= self.max_fields {
            (row.written, row.line_breaks) = (&text[..text.len() - rest.len()], line_breaks);
        }
        Ok(text.len() - rest.len() + first_line(rest).1)
    }

    /// The field at the beginning of a text: as it is written, and without its quotes.
    fn field<'a>(&mut self, text: &'a str, mark: u8) -> Result<(&'a str, Cow<'a, str>), RowError> {
        // The parser would skip to the next row.
        if text.is_empty() || text.starts_with(['\r', '\n']) {
            return Ok(("", "".into()));
        }
        let parser = self.parser.get_or_insert_with(|| Box::new(ReaderBuilder::new().delimiter(mark).build()));
        parser.reset();
        let (mut read, mut length) = (0, 0);
        loop {
            let input = match read {
                // The parser drops a byte-order mark if its first input has all three bytes of it.
                0 => &text.as_bytes()[..1],
                _ if read < text.len() => &text.as_bytes()[read..],
                // A final line end shows whether the last quote is closed.
                _ => b"\n",
            };
            let (result, consumed, produced) = parser.read_field(input, &mut self.buffer[length..]);
            (read, length) = (read + consumed, length + produced);
            match result {
                ReadFieldResult::Field { .. } => break,
                ReadFieldResult::OutputFull => self.buffer.resize(2 * length + 64, 0),
                _ if read > text.len() => return Err(RowError::OpenQuote),
                _ => {}
            }
        }
        let (written, field) = (&text[..read - 1], &self.buffer[..length]);
        let borrowed = [written, written.trim_matches('"')].into_iter().find(|part| part.as_bytes() == field);
        Ok((written, borrowed.map_or_else(|| String::from_utf8_lossy(field).into_owned().into(), Cow::Borrowed)))
    }
}

/// Records the quotes of the field that is added next.
fn note_quotes(row: &mut Row<'_>, written: &str) {
    if written.starts_with('"') {
        row.quoted.push(row.fields.len());
        row.misquoted.extend(unquoted(written.trim_end()).is_none().then_some(row.fields.len()));
    }
}

/// The content of a field that is wholly in quotes, within which quotes are doubled; `None` for any other field.
pub fn unquoted(field: &str) -> Option<Cow<'_, str>> {
    let inner = field.strip_prefix('"')?.strip_suffix('"')?;
    if !inner.contains('"') {
        return Some(inner.into());
    }
    inner.split("\"\"").all(|part| !part.contains('"')).then(|| inner.replace("\"\"", "\"").into())
}

/// The words of a line. A word in quotes may contain blanks, and quotes if they are doubled.
pub fn words(line: &str) -> impl Iterator<Item = Cow<'_, str>> {
    written_words(line).map(|word| unquoted(word).unwrap_or(word.into()))
}

fn written_words(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    iter::from_fn(move || {
        rest = rest.trim_start();
        let (is_quoted, mut is_inside) = (rest.starts_with('"'), false);
        let ends_word = |character: char| {
            is_inside ^= is_quoted && character == '"';
            !is_inside && character.is_whitespace()
        };
        let word;
        (word, rest) = rest.split_at(rest.find(ends_word).unwrap_or(rest.len()));
        (!word.is_empty()).then_some(word)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    const COMMAS: Separator = Separator::Mark(b',');

    /// All rows of a text. A bad one costs only its line.
    fn split(mut text: &str, separator: Separator) -> Vec<(Row<'_>, Option<RowError>)> {
        let (mut splitter, mut rows, mut line) = (Splitter::new(separator), Vec::new(), 1);
        while !text.is_empty() {
            let mut row = Row::in_line(line);
            let read = splitter.read(text, &mut row);
            (text, line) = (&text[read.unwrap_or(first_line(text).1)..], line + row.line_breaks + 1);
            rows.push((row, read.err()));
        }
        rows
    }

    fn rows(text: &str, separator: Separator) -> Vec<String> {
        let show = |(row, error): (Row<'_>, _)| match error {
            None => format!("{}: {}", row.line, row.fields.join("/")),
            Some(error) => format!("{}: {error:?}", row.line),
        };
        split(text, separator).into_iter().map(show).collect()
    }

    #[test]
    fn a_field_keeps_a_byte_order_mark() {
        assert_eq!(rows("\"a\",\u{feff}\n\"b\",\u{feff}x\n", COMMAS), ["1: a/\u{feff}", "2: b/\u{feff}x"]);
    }

    #[test]
    fn a_blank_before_a_quoted_field_is_skipped() {
        assert_eq!(rows("\"a.example\", \"x,y\"\na, \"b\" c\n", COMMAS), ["1: a.example/x,y", "2: a/ \"b\" c"]);
    }

    #[test]
    fn a_stray_quote_costs_only_its_line() {
        assert_eq!(
            rows("a,\"x\nb,\"y\"\r\n\"c\rd\",\ne,\"", COMMAS),
            ["1: OpenQuote", "2: b/y", "3: c\rd/", "5: OpenQuote"]
        );
    }

    #[test]
    fn quotes_join_words_except_in_a_log() {
        let line = " 7\t\"GET /\"  \"https://a.example/\"";
        assert_eq!(rows(line, Separator::Blanks), ["1: 7/GET //https://a.example/"]);
        assert_eq!(rows(line, Separator::LogBlanks), ["1: 7/\"GET//\"/https://a.example/"]);
    }

    #[test]
    fn a_row_of_a_million_fields_is_refused_within_a_few_megabytes() {
        for field in [",", "\"\","] {
            let line = field.repeat(1_000_000);
            assert_eq!(silhouette_fuzz::within(8 << 20, || rows(&line, COMMAS)), ["1: TooWide(65536)"]);
        }
    }

    proptest! {
        #![proptest_config(config(1_000))]

        #[test]
        fn what_the_csv_library_writes_is_read_back(
            table in prop::collection::vec(prop::collection::vec("[a\u{e9}\u{feff}, \"\r\n]{0,80}", 3), 0..4),
        ) {
            let mut writer = csv::Writer::from_writer(Vec::new());
            table.iter().try_for_each(|row| writer.write_record(row))?;
            let text = String::from_utf8(writer.into_inner()?)?;
            let read: Vec<_> = split(&text, COMMAS).into_iter().map(|(row, _)| row.fields).collect();
            prop_assert_eq!(read, table);
        }

        #[test]
        fn any_text_gives_rows_in_ascending_lines(text in "[a\u{e9}\u{feff}, \"\r\n]{0,24}") {
            prop_assert!(split(&text, COMMAS).is_sorted_by(|(one, _), (next, _)| one.line < next.line));
        }
    }
}
