//! Decides whether quotes are those of CSV, or a part of the text.
//!
//! That is in question only for keys of any text between tabs or blanks, or alone in their lines, and only if neither the format nor
//! the selected columns say that the file is a table. Quotes that no writer of CSV would have put there stay. Quotes around every
//! key are removed. A field that a writer would have had to quote can be read in both ways.

use std::collections::BTreeSet;

use silhouette_text::lines;

use crate::{
    content::Content,
    error::{Problem, TableError},
    layout::{Keys, Layout},
    row::{MISSING, Row, is_word},
    sample::Sample,
    splitter::Separator,
};

/// What makes some writer of CSV put a field in quotes. Excel quotes commas and semicolons even between tabs.
const QUOTED_CHARACTERS: [char; 6] = [',', ';', '\t', '"', '\r', '\n'];

/// The sample with the quoting that it has, and the reason if that is in doubt.
pub(crate) fn decide<'a>(
    sample: Sample<'a>,
    layout: Layout<'_>,
    content: &dyn Content,
) -> (Sample<'a>, Option<TableError>) {
    let plain = match sample.separator {
        _ if content.keys() != Keys::Text || layout.is_csv() || layout.columns.is_some() => return (sample, None),
        Separator::Mark(b'\t') => Separator::PlainTabs,
        Separator::Blanks => Separator::LogBlanks,
        Separator::NONE => Separator::Lines,
        _ => return (sample, None),
    };
    let doubtful_line = match plain {
        _ if !sample.text.contains('"') => None,
        _ if has_quoted_keys(&sample) => return (sample, None),
        Separator::Lines => QuotedLines::of(sample.text).doubtful_line(),
        Separator::PlainTabs if has_quoted_separator(&sample) => return (sample, None),
        Separator::PlainTabs => doubtful_line(&sample, content.ignores_quotes_in_values()),
        // Between blanks, the other reading would give these rows further fields.
        _ if sample.first_rows.iter().any(has_quoted_space) || is_text_quoted(&sample) => return (sample, None),
        _ => None,
    };
    let format = if plain == Separator::Lines { "lines" } else { "tsv" };
    (Sample::new(sample.text, plain, sample.comments), doubtful_line.map(|line| Problem::Quotes(format).in_line(line)))
}

/// Whether the first column is in quotes, or the header row and all other text are, as R writes them.
fn has_quoted_keys(sample: &Sample<'_>) -> bool {
    let is_missing = |row: &Row<'_>| MISSING.contains(&row.field(0));
    let is_header = |row: &Row<'_>| row.quoted.len() == row.fields.len() && !has_stray_quotes(row);
    let rows = &sample.first_rows;
    rows.iter().any(|row| row.is_quoted(0)) && rows.iter().all(|row| row.is_quoted(0) || is_missing(row))
        || rows.first().is_some_and(is_header) && !rows.iter().any(has_bare_word)
}

/// Whether a row has quotes that neither a writer of CSV nor R would have put there. R writes a backslash before a quote.
fn has_stray_quotes(row: &Row<'_>) -> bool {
    !row.misquoted.is_empty() && !row.written.contains("\\\"")
}

/// Whether a row has text without quotes. R writes truth values in that way, and so does Python.
fn has_bare_word(row: &Row<'_>) -> bool {
    let is_truth_value = |field: &str| ["true", "false"].iter().any(|value| field.eq_ignore_ascii_case(value));
    let mut bare = (0..row.fields.len()).filter(|column| !row.is_quoted(*column)).map(|column| row.field(column));
    bare.any(|field| is_word(field) && !is_truth_value(field))
}

/// Whether a whole row has tabs or line breaks in quotes, so that its lines would not be rows if the quotes were text.
fn has_quoted_separator(sample: &Sample<'_>) -> bool {
    let is_uneven = |line: &str| line.split('\t').count() != sample.width;
    let is_whole =
        |row: &Row<'_>| !row.quoted.is_empty() && row.misquoted.is_empty() && row.fields.len() == sample.width;
    sample.first_rows.iter().any(|row| is_whole(row) && lines(row.written).any(is_uneven))
}

fn has_quoted_space(row: &Row<'_>) -> bool {
    row.misquoted.is_empty() && row.quoted.iter().any(|column| row.field(*column).contains([' ', '"']))
}

/// Whether text is usually in quotes.
fn is_text_quoted(sample: &Sample<'_>) -> bool {
    let (bare, others): (Vec<_>, Vec<_>) = sample.first_rows.iter().partition(|row| has_bare_word(row));
    others.iter().filter(|row| !row.quoted.is_empty() && !has_stray_quotes(row)).count() > bare.len()
}

/// The first line between tabs whose quotes a writer of CSV may have added.
fn doubtful_line(sample: &Sample<'_>, ignores_quotes_in_values: bool) -> Option<usize> {
    if !ignores_quotes_in_values && is_text_quoted(sample) {
        return sample.first_rows.iter().find(|row| !row.quoted.is_empty()).map(|row| row.line);
    }
    let mut rows = sample.rows();
    while let Some((_, row)) = rows.advance() {
        let needs_quotes = |column: &usize| {
            (*column == 0 || !ignores_quotes_in_values)
                && !row.is_misquoted(*column)
                && row.field(*column).contains(QUOTED_CHARACTERS)
        };
        if row.quoted.iter().any(needs_quotes) {
            return Some(row.line);
        }
    }
    None
}

/// Finds out whether lines of keys could also be a CSV file of one column, which has other keys. A reader of a stream adds each line.
///
/// Lists of words and passwords have all kinds of quotes, so a single line that no writer of CSV would have written settles it.
#[derive(Debug, Default)]
pub struct QuotedLines {
    first_quoted_line: Option<usize>,
    state: QuoteState,
    has_bare_word: bool,
    /// The separators in the lines without quotes, as a set of [bits](separators_in).
    bare_separators: u8,
    /// The same for each quoted line, unless it needs its quotes whatever the separator is.
    quoted_separators: BTreeSet<u8>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum QuoteState {
    #[default]
    Outside,
    Inside,
    NotCsv,
}

impl QuotedLines {
    fn of(text: &str) -> Self {
        let mut quoted = Self::default();
        (1..).zip(lines(text)).for_each(|(line, text)| quoted.add(line, text));
        quoted
    }

    /// Takes note of the next line.
    pub fn add(&mut self, line: usize, text: &str) {
        let inside = match (self.state, text.strip_prefix('"')) {
            (QuoteState::NotCsv, _) | (QuoteState::Outside, Some("\"")) => return,
            (QuoteState::Inside, _) => text,
            (QuoteState::Outside, Some(inside)) => inside,
            (QuoteState::Outside, None) => {
                self.has_bare_word = self.has_bare_word || is_word(text);
                self.bare_separators |= separators_in(text);
                if text.contains('"') {
                    self.state = QuoteState::NotCsv;
                }
                return;
            }
        };
        self.first_quoted_line.get_or_insert(line);
        if self.state == QuoteState::Outside && inside.find('"') == Some(inside.len().wrapping_sub(1)) {
            self.quoted_separators.insert(separators_in(inside));
        }
        let single_quotes = inside.replace("\"\"", "");
        self.state = match single_quotes.find('"') {
            None => QuoteState::Inside,
            Some(position) if position + 1 == single_quotes.len() => QuoteState::Outside,
            Some(_) => QuoteState::NotCsv,
        };
    }

    /// A writer quotes all text, or else the lines that have its separator.
    fn doubtful_line(&self) -> Option<usize> {
        let are_needed = self.quoted_separators.iter().all(|separators| separators & !self.bare_separators != 0);
        self.first_quoted_line.filter(|_| self.state == QuoteState::Outside && (are_needed || !self.has_bare_word))
    }

    /// Fails if the lines so far can be read in both ways.
    pub fn check(&self) -> Result<(), TableError> {
        self.doubtful_line().map_or(Ok(()), |line| Err(Problem::Quotes("lines").in_line(line)))
    }
}

/// A bit for each separator that a text contains.
fn separators_in(text: &str) -> u8 {
    let bit = |byte| b",;|\t ".iter().position(|separator| *separator == byte).map_or(0, |index| 1 << index);
    text.bytes().fold(0, |bits, byte| bits | bit(byte))
}
