//! Divides a row into its fields.
//!
//! The parser is `csv-core`, the engine of the crate `csv`. It is called for one field at a time, because the readers of `csv` accept
//! any quoting: they cannot report a stray quote and resume in the next line, or skip a blank before a quote.

use std::{borrow::Cow, iter};

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};
use silhouette_text::{first_line, lines};

use crate::Row;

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
}

impl Separator {
    /// For a table of one column: ASCII's unit separator, which files do not contain.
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
        }
    }
}

/// Why a row cannot be divided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// A quote is never closed, or only by the quote of a later row.
    #[error("a quoted field begins here and is never closed")]
    OpenQuote,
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

    /// The row at the beginning of a text, which is in this line, and its length together with its line end.
    pub fn row<'a>(&mut self, text: &'a str, line: usize) -> Result<(Row<'a>, usize), RowError> {
        let (first, mut length) = first_line(text);
        let (mut row, most) = (Row { line, fields: Vec::with_capacity(4), ..Row::default() }, self.max_fields + 1);
        match self.separator {
            Separator::Mark(mark) if first.contains('"') => length = self.read_with_quotes(text, mark, &mut row)?,
            Separator::Blanks => row.fields.extend(words(first).take(most)),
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
        if row.fields.len() < most { Ok((row, length)) } else { Err(RowError::TooWide(self.max_fields)) }
    }

    /// All rows of a text that begins in this line. A bad row is reported with its line, and costs only that line.
    pub fn rows(mut self, mut text: &str, mut line: usize) -> impl Iterator<Item = Result<Row<'_>, (usize, RowError)>> {
        iter::from_fn(move || {
            let row = (!text.is_empty()).then(|| self.row(text, line).map_err(|error| (line, error)))?;
            let (length, line_breaks) =
                row.as_ref().map_or_else(|_| (first_line(text).1, 0), |(row, length)| (*length, row.line_breaks));
            (text, line) = (&text[length..], line + line_breaks + 1);
            Some(row.map(|(row, _)| row))
        })
    }

    /// Adds the fields of the first row, and returns its length.
    fn read_with_quotes<'a>(&mut self, text: &'a str, mark: u8, row: &mut Row<'a>) -> Result<usize, RowError> {
        let (mut rest, mut long_fields) = (text, 0);
        while row.fields.len() <= self.max_fields {
            let trimmed = rest.trim_start_matches(' ');
            // Some feeds, such as those of abuse.ch, put a blank before each quoted field.
            let is_padded = !row.fields.is_empty() && trimmed.len() < rest.len();
            let is_quoted = |(written, _): (&str, _)| unquoted(written.trim_end()).is_some();
            if is_padded && (self.skips_spaces || self.field(trimmed, mark).is_ok_and(is_quoted)) {
                rest = trimmed;
            }
            let (written, field) = self.field(rest, mark)?;
            let is_misquoted = written.starts_with('"') && unquoted(written.trim_end()).is_none();
            row.misquoted.extend(is_misquoted.then_some(row.fields.len()));
            if first_line(written).0.len() < written.len() {
                long_fields += 1;
                if long_fields > MAX_LONG_FIELDS || is_misquoted {
                    return Err(RowError::OpenQuote);
                }
                row.line_breaks += lines(written).count() - 1;
            }
            row.fields.push(field);
            rest = &rest[written.len()..];
            let Some(next) = rest.strip_prefix(char::from(mark)) else { break };
            rest = next;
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
            // A final line end shows whether the last quote is closed.
            let input = if read < text.len() { &text.as_bytes()[read..] } else { b"\n" };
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
        (!word.is_empty()).then(|| unquoted(word).unwrap_or(word.into()))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    const COMMAS: Separator = Separator::Mark(b',');

    fn rows(text: &str, separator: Separator) -> Vec<String> {
        let show = |row: Result<Row<'_>, _>| match row {
            Ok(row) => format!("{}: {}", row.line, row.fields.join("/")),
            Err((line, error)) => format!("{line}: {error:?}"),
        };
        Splitter::new(separator).rows(text, 1).map(show).collect()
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
            table in prop::collection::vec(prop::collection::vec("[a\u{e9}, \"\r\n]{0,80}", 3), 0..4),
        ) {
            let mut writer = csv::Writer::from_writer(Vec::new());
            table.iter().try_for_each(|row| writer.write_record(row))?;
            let text = String::from_utf8(writer.into_inner()?)?;
            let read: Vec<_> = Splitter::new(COMMAS).rows(&text, 1).flatten().map(|row| row.fields).collect();
            prop_assert_eq!(read, table);
        }

        #[test]
        fn any_text_gives_rows_in_ascending_lines(text in "[a\u{e9}\u{feff}, \"\r\n]{0,24}") {
            let line = |row: Result<Row<'_>, _>| row.map_or_else(|(line, _)| line, |row| row.line);
            let found: Vec<_> = Splitter::new(COMMAS).rows(&text, 1).map(line).collect();
            prop_assert!(found.is_sorted_by(|one, next| one < next));
        }
    }
}
