//! A text as it looks with one separator: its first rows, and a reader of all of them.

use silhouette_text::{MAX_LINE_BYTES, first_line, lines};

use crate::{
    comments::{Comments, declared_separator},
    row::Row,
    splitter::{RowError, Separator, Splitter},
};

/// How many rows show the separator and the number of columns.
const SAMPLE_ROWS: usize = 100;
/// The sample ends early once it has this many fields.
const SAMPLE_FIELDS: usize = 1 << 17;
/// What precedes the column names in a comment of Zeek's logs, and of those in the W3C's format.
const NAME_DIRECTIVES: [&str; 2] = ["fields\t", "Fields: "];

/// The beginning of a text, seen as a table with one separator.
#[derive(Debug, Clone)]
pub struct Sample<'a> {
    /// The whole text.
    pub text: &'a str,
    /// What separates the fields.
    pub separator: Separator,
    /// The first rows, without blank ones and comments. Those of a very wide table are cut short.
    pub first_rows: Vec<Row<'a>>,
    /// The usual number of fields.
    pub width: usize,
    pub(crate) comments: Comments,
    /// Whether a space follows every separator, as in `ann, 3`.
    pub(crate) is_padded: bool,
    /// The header row, once it is known.
    pub(crate) header: Option<Row<'a>>,
    /// The first line that may have data.
    pub(crate) body_line: usize,
}

/// What a row of a table is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowKind {
    /// It has keys.
    Data,
    /// All its fields are blank.
    Blank,
    /// It is a comment, or declares the separator.
    Comment,
    /// It is above the header row.
    Caption,
    /// It is the header row. Joined tables repeat that.
    Header,
    /// It cannot be divided into fields, and ends with its line.
    Bad(RowError),
}

impl<'a> Sample<'a> {
    pub(crate) fn new(text: &'a str, separator: Separator, comments: Comments) -> Self {
        let mut sample = Self {
            text,
            separator,
            first_rows: Vec::new(),
            width: 1,
            comments,
            is_padded: false,
            header: None,
            body_line: 1,
        };
        sample.first_rows = sample.read_first_rows();
        let widths = sample.first_rows.iter().map(|row| row.fields.len());
        sample.width = widths.max_by_key(|width| (sample.rows_of_width(*width), *width)).unwrap_or(1);
        let has_space = |row: &Row<'_>| row.written.contains(&format!("{} ", separator.character()));
        sample.is_padded = sample.width > 1
            && sample.first_rows.iter().all(|row| sample.has_padding(row))
            && sample.first_rows.iter().any(has_space);
        if sample.is_padded {
            sample.first_rows = sample.read_first_rows();
        }
        sample
    }

    fn read_first_rows(&self) -> Vec<Row<'a>> {
        let (mut splitter, mut rest, mut line) = (self.splitter(), self.text, 1);
        let (mut rows, mut fields) = (Vec::new(), 0);
        while !rest.is_empty() && rows.len() < SAMPLE_ROWS && fields < SAMPLE_FIELDS {
            let ((first, mut length), mut row) = (first_line(rest), Row::in_line(line));
            if self.is_declaration(first, line) {
                length = declaration_length(rest);
            } else if !self.is_comment(first) {
                // An open quote is not followed to the end of a large file.
                let read = splitter.read(&rest[..rest.floor_char_boundary(2 * MAX_LINE_BYTES)], &mut row);
                length = read.unwrap_or(0).max(length);
                if read == Err(RowError::OpenQuote) {
                    let pieces = row.written.split(self.separator.character());
                    row.fields = pieces.take(SAMPLE_FIELDS).map(Into::into).collect();
                }
                line += row.line_breaks;
                if read.is_err() || !row.is_blank() {
                    fields += row.fields.len();
                    rows.push(row);
                }
            }
            (rest, line) = (&rest[length..], line + 1);
        }
        rows
    }

    /// Whether a space follows each separator of a row, unless the field after it is empty.
    fn has_padding(&self, row: &Row<'_>) -> bool {
        let Separator::Mark(mark @ (b',' | b';' | b'|')) = self.separator else { return false };
        outside_quotes(row).split(char::from(mark)).skip(1).all(|field| field.is_empty() || field.starts_with(' '))
    }

    /// A splitter for the rows of this table.
    pub const fn splitter(&self) -> Splitter {
        let mut splitter = Splitter::new(self.separator);
        splitter.skips_spaces = self.is_padded;
        splitter
    }

    /// Whether a line begins like a comment.
    pub fn is_comment(&self, line: &str) -> bool {
        self.comments.begin(line)
    }

    fn is_declaration(&self, text: &str, line: usize) -> bool {
        line == 1 && self.separator != Separator::Lines && declared_separator(text).is_some()
    }

    /// Reads the row at the beginning of a text into `row`, whose line must be set. Returns its kind, and its length with its line
    /// end. A reader of a stream calls this for each row, with a [splitter](Self::splitter) of this table.
    pub fn read<'t>(&self, splitter: &mut Splitter, text: &'t str, row: &mut Row<'t>) -> (RowKind, usize) {
        let read = splitter.read(text, row);
        let is_full = read.is_ok() && row.fields.len() == self.width && row.line >= self.body_line;
        let is_comment = self.is_comment(row.written) && !(self.comments == Comments::AmongText && is_full);
        let (kind, length) = match (read, &self.header) {
            _ if self.is_declaration(row.written, row.line) => (RowKind::Comment, Some(declaration_length(text))),
            _ if is_comment => (RowKind::Comment, None),
            (Err(error), _) => (RowKind::Bad(error), None),
            _ if !row.quoted.is_empty() && !row.has_width(self.width) && row.written.contains("\\\"") => {
                (RowKind::Bad(RowError::EscapedQuote), None)
            }
            (Ok(length), _) if row.is_blank() => (RowKind::Blank, Some(length)),
            (Ok(length), Some(header)) if row.line < header.line => (RowKind::Caption, Some(length)),
            // In a single column, a key may well equal the column's name.
            (Ok(length), Some(header)) if row.line == header.line || self.width > 1 && repeats(row, header) => {
                (RowKind::Header, Some(length))
            }
            (Ok(length), _) => (RowKind::Data, Some(length)),
        };
        let length = length.unwrap_or_else(|| {
            // A quote in a comment does not reach into the next line.
            row.line_breaks = 0;
            first_line(text).1
        });
        (kind, length)
    }

    /// All rows of the text, with their kinds.
    pub fn rows(&self) -> Rows<'_, 'a> {
        Rows { sample: self, splitter: self.splitter(), rest: self.text, line: 1, row: Row::default() }
    }

    /// Whether this is a table, and not text with an occasional separator. In a CSV file, half of the rows show that if the first does.
    pub(crate) fn is_divided(&self, is_csv: bool) -> bool {
        let is_divided = |row: &&Row<'_>| {
            row.fields.len() > 1
                && (self.separator.is_blank() || outside_quotes(row).contains(self.separator.character()))
        };
        let wins_tie = is_csv && self.first_rows.first().as_ref().is_some_and(is_divided);
        self.width > 1
            && self.first_rows.iter().filter(is_divided).count() * 2 + usize::from(wins_tie) > self.first_rows.len()
    }

    /// How many of the first rows have the usual number of fields.
    pub fn evenness(&self) -> usize {
        self.rows_of_width(self.width)
    }

    /// Whether something holds for most of the first rows.
    pub fn most(&self, holds: impl Fn(&Row<'a>) -> bool) -> bool {
        self.first_rows.iter().filter(|row| holds(row)).count() * 2 > self.first_rows.len()
    }

    /// The first row of the table itself, below any caption.
    pub fn first_row(&self) -> Option<&Row<'a>> {
        self.first_rows.iter().find(|row| !self.is_caption(row)).or(self.first_rows.first())
    }

    /// Whether a row has only its first field. So has the header row that R writes above its row names and one column.
    pub(crate) fn is_caption(&self, row: &Row<'_>) -> bool {
        let is_above_row_names = || {
            let next = self.first_rows.iter().find(|next| next.line > row.line);
            self.width == 2 && row.quoted == [0] && next.is_some_and(|next| next.written.starts_with("\"1\""))
        };
        self.width > 1 && row.has_width(1) && !is_above_row_names()
    }

    /// The line of a caption that a blank line sets off from the first row.
    pub fn caption_line(&self) -> Option<usize> {
        let (top, first) = (self.first_rows.first()?.line, self.first_row()?.line);
        let lines_above: usize =
            self.first_rows.iter().filter(|row| row.line < first).map(|row| row.line_breaks + 1).sum();
        (first - top > lines_above).then_some(top)
    }

    /// The last comment above the rows that has a field for each column, without its mark. Many programs write column names there.
    pub fn commented_row(&self) -> Option<Row<'a>> {
        let row = |(line, comment): (usize, &'a str)| {
            let text = comment.trim_start_matches(['#', '!', ';', '/', '%', ' ']);
            let text = NAME_DIRECTIVES.iter().find_map(|directive| text.strip_prefix(directive)).unwrap_or(text);
            // CloudFront separates its column names with spaces, and its fields with tabs.
            let is_spaced =
                comment.starts_with("#Fields: ") && !text.contains('\t') && self.separator.character() == '\t';
            let row = Splitter::new(if is_spaced { Separator::LogBlanks } else { self.separator }).row(text, line)?;
            (row.fields.len() == self.width && !row.is_blank()).then_some(row)
        };
        // Zeek writes the types of the columns below their names.
        self.leading_comments().filter(|(_, comment)| !comment.starts_with("#types\t")).filter_map(row).last()
    }

    /// The comments above the rows, with their lines.
    pub(crate) fn leading_comments(&self) -> impl Iterator<Item = (usize, &'a str)> {
        let above = (1..self.first_rows.first().map_or(0, |row| row.line)).zip(lines(self.text));
        above.filter(|(line, text)| self.is_comment(text) && !self.is_declaration(text, *line))
    }

    /// How many of the first rows lack the usual number of fields. Empty ones at the end do not count.
    pub(crate) fn uneven_rows(&self) -> usize {
        let narrowest = self.first_rows.iter().map(|row| row.fields.len()).min().unwrap_or(1);
        let uneven = |width| self.first_rows.iter().filter(|row| !row.has_width(width)).count();
        uneven(self.width).min(uneven(narrowest))
    }

    fn rows_of_width(&self, width: usize) -> usize {
        self.first_rows.iter().filter(|row| row.fields.len() == width).count()
    }
}

/// The length of a line such as `sep=;`. If that was put before a saved file, the file's byte-order mark follows it.
fn declaration_length(text: &str) -> usize {
    text.len() - without_mark(&text[first_line(text).1..]).len()
}

fn without_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

/// Whether a row repeats a header row, as where files were joined. One that has only numbers could also be data.
fn repeats(row: &Row<'_>, header: &Row<'_>) -> bool {
    without_mark(row.written) == header.written && row.written.contains(char::is_alphabetic)
}

/// A row as it is written, with a single quote in place of each quoted text.
fn outside_quotes(row: &Row<'_>) -> String {
    let is_balanced = row.written.matches('"').count().is_multiple_of(2);
    if is_balanced { row.written.split('"').step_by(2).collect::<Vec<_>>().join("\"") } else { row.written.to_owned() }
}

/// The rows of a text that is in memory.
#[derive(Debug)]
pub struct Rows<'s, 'a> {
    sample: &'s Sample<'a>,
    splitter: Splitter,
    rest: &'a str,
    line: usize,
    row: Row<'a>,
}

impl<'a> Rows<'_, 'a> {
    /// Sets another limit on the fields of a row than 65,536.
    #[must_use]
    pub fn max_fields(self, fields: usize) -> Self {
        Self { splitter: self.splitter.max_fields(fields), ..self }
    }

    /// Like [`Iterator::next`], but reuses the memory of the previous row.
    pub fn advance(&mut self) -> Option<(RowKind, &Row<'a>)> {
        if self.rest.is_empty() {
            return None;
        }
        self.row.line = self.line;
        let (kind, length) = self.sample.read(&mut self.splitter, self.rest, &mut self.row);
        (self.rest, self.line) = (&self.rest[length..], self.line + self.row.line_breaks + 1);
        Some((kind, &self.row))
    }
}

impl<'a> Iterator for Rows<'_, 'a> {
    type Item = (RowKind, Row<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let (kind, _) = self.advance()?;
        Some((kind, std::mem::take(&mut self.row)))
    }
}
