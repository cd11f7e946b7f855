//! Finds the separator of a table in its first rows.

use silhouette_text::{MAX_LINE_BYTES, first_line};

use crate::{Row, Separator, Splitter};

/// How many rows show the separator and the number of columns.
pub const SAMPLE_ROWS: usize = 100;
/// The sample ends early after this many fields.
const SAMPLE_FIELDS: usize = 1 << 17;

/// The beginning of a text, seen as a table with one separator.
#[derive(Debug, Clone)]
pub struct Table<'a> {
    /// The lines above the first row: blank ones, comments, and any that declares the separator.
    pub comments: &'a str,
    /// The text from the first row on.
    pub body: &'a str,
    /// What separates the fields.
    pub separator: Separator,
    /// The first rows, without blank ones, bad ones and comments.
    pub sample: Vec<Row<'a>>,
    /// The usual number of fields.
    pub width: usize,
    /// Whether a space follows every separator, as in `ann, 3`.
    is_padded: bool,
}

impl<'a> Table<'a> {
    /// Reads the first rows with this separator.
    pub fn new(text: &'a str, separator: Separator, is_comment: impl Fn(&str) -> bool) -> Self {
        let (mut body, mut line) = (text, 1);
        while let (first, length @ 1..) = first_line(body)
            && (first.trim().is_empty() || is_comment(first) || line == 1 && declared_separator(first).is_some())
        {
            (body, line) = (&body[length..], line + 1);
        }
        let (beginning, mut fields) = (&body[..body.floor_char_boundary(2 * MAX_LINE_BYTES)], 0);
        let rows = Splitter::new(separator).rows(beginning, line).flatten();
        let rows = rows.filter(|row| !row.is_blank() && !is_comment(row.field(0))).take_while(|row| {
            fields += row.fields.len();
            fields <= SAMPLE_FIELDS
        });
        let sample: Vec<_> = rows.take(SAMPLE_ROWS).collect();

        let later_fields = || sample.iter().flat_map(|row| &row.fields[1..]).filter(|field| !field.is_empty());
        let is_padded = later_fields().next().is_some() && later_fields().all(|field| field.starts_with(' '));
        let comments = &text[..text.len() - body.len()];
        let mut table = Self { comments, body, separator, sample, width: 1, is_padded };
        table.is_padded &= separator != Separator::PlainTabs;
        let widths = table.sample.iter().map(|row| row.fields.len());
        table.width = widths.max_by_key(|width| (table.rows_of_width(*width), *width)).unwrap_or(1);
        table
    }

    /// The text as a table with each of these marks that divides most rows, beginning with the one that divides them most evenly.
    /// A later mark wins a tie. If the text declares its separator, that is the only reading.
    pub fn readings(text: &'a str, marks: &[u8], is_comment: impl Fn(&str) -> bool) -> Vec<Self> {
        if let Some(separator) = declared_separator(text) {
            return vec![Self::new(text, separator, is_comment)];
        }
        let tables = marks.iter().map(|mark| Self::new(text, Separator::Mark(*mark), &is_comment));
        let mut tables: Vec<_> = tables.filter(Self::is_divided).collect();
        tables.sort_by_key(Self::evenness);
        tables.reverse();
        tables
    }

    /// A splitter for the rows of this table.
    pub const fn splitter(&self) -> Splitter {
        let mut splitter = Splitter::new(self.separator);
        splitter.skips_spaces = self.is_padded;
        splitter
    }

    /// Whether this is a table, and not text with an occasional separator.
    pub fn is_divided(&self) -> bool {
        self.width > 1 && self.most(|row| row.fields.len() > 1)
    }

    /// How many rows of the sample have the usual number of fields.
    pub fn evenness(&self) -> usize {
        self.rows_of_width(self.width)
    }

    /// Whether something holds for most rows of the sample.
    pub fn most(&self, holds: impl Fn(&Row<'a>) -> bool) -> bool {
        self.sample.iter().filter(|row| holds(row)).count() * 2 > self.sample.len()
    }

    /// The first row of the table itself, below any caption.
    pub fn first_row(&self) -> Option<&Row<'a>> {
        self.sample.iter().find(|row| row.filled() > 1 || self.width == 1).or(self.sample.first())
    }

    fn rows_of_width(&self, width: usize) -> usize {
        self.sample.iter().filter(|row| row.fields.len() == width).count()
    }
}

/// The separator that a first line such as `sep=;` declares to spreadsheets.
pub fn declared_separator(text: &str) -> Option<Separator> {
    match text.strip_prefix("sep=")?.bytes().next()? {
        b' ' => Some(Separator::Blanks),
        mark => (mark == b'\t' || mark.is_ascii_punctuation()).then_some(Separator::Mark(mark)),
    }
}

/// Whether a line is a comment even among arbitrary text. `#hashtag` may be a key, and `;a` a row with an empty field.
pub fn is_comment(line: &str) -> bool {
    matches!(line.as_bytes(), [b'#' | b';'] | [b'#' | b';', b' ', ..] | [b'#', b'#', ..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_row(text: &str) -> Option<String> {
        let table = Table::readings(text, b"|,;\t", is_comment).into_iter().next()?;
        Some(table.splitter().rows(table.body, 1).flatten().last()?.fields.join("/"))
    }

    #[test]
    fn the_separator_is_the_one_that_divides_the_rows_most_evenly() {
        for (text, expected) in [
            ("a;1\nb;2,5\n", Some("b/2,5")),
            ("a,b\t1\nc,d\t2\n", Some("c,d/2")),
            ("# one; two; three\n## and; more\nb,2\n", Some("b/2")),
            ("sep=,\n1;2,5\n", Some("1;2/5")),
            ("one\ntwo\nthree, four\n", None),
        ] {
            assert_eq!(last_row(text).as_deref(), expected, "{text:?}");
        }
    }

    #[test]
    fn a_space_belongs_to_the_separator_only_if_it_always_follows_it() {
        assert_eq!(last_row("a, 1\nb, 2\n").as_deref(), Some("b/2"));
        assert_eq!(last_row("a,1\nb, 2\n").as_deref(), Some("b/ 2"));
    }
}
