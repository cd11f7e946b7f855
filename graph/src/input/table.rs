//! Finds the rows of a graph's file, among the comments and the dictionaries that graph tools write.

use std::{borrow::Cow, iter};

use silhouette_table::{RowError, Separator, Splitter, declared_separator};
use silhouette_text::{MAX_LINE_BYTES, SizeLimit, first_line, lines};

/// How many rows are looked at to find the separator and the header row.
pub(crate) const FIRST_ROWS: usize = 20;
/// How many rows are kept to judge a table by.
pub(crate) const SAMPLE_ROWS: usize = 1_000;
/// Reading a row takes up to this much memory per field. An `edge_index` has millions of them.
const BYTES_PER_FIELD: u64 = 256;
/// What spreadsheets show instead of a value. These are not comments.
pub(crate) const SPREADSHEET_ERRORS: [&str; 7] = ["#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!"];

/// A line of data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row<'a> {
    /// The line that it begins in, from 1.
    pub(crate) line: usize,
    /// At least one field; empty ones at the end are left out.
    pub(crate) fields: Vec<Cow<'a, str>>,
    /// The number of fields, with the empty ones.
    pub(crate) width: usize,
}

impl<'a> Row<'a> {
    /// `None` if all fields are empty.
    pub(crate) fn new(line: usize, mut fields: Vec<Cow<'a, str>>) -> Option<Self> {
        let width = fields.len();
        fields.truncate(fields.iter().rposition(|field| !field.is_empty())? + 1);
        Some(Self { line, fields, width })
    }

    /// The row without the blanks around its fields.
    fn trimmed(mut row: silhouette_table::Row<'a>) -> Option<Self> {
        for field in &mut row.fields {
            match field {
                Cow::Borrowed(text) => *text = text.trim(),
                Cow::Owned(text) => *text = text.trim().to_owned(),
            }
        }
        Self::new(row.line, row.fields)
    }

    /// The field in a column, which is empty if the row is shorter.
    pub(crate) fn field(&self, column: usize) -> &str {
        self.fields.get(column).map_or("", |field| field)
    }
}

/// A text with rows of fields. It is split anew for each pass, which takes far less memory than keeping the fields.
#[derive(Debug)]
pub(crate) struct Table<'a> {
    pub(crate) text: &'a str,
    /// Whether lines that begin with `#` and a letter or digit are data.
    has_hashtags: bool,
    separator: Separator,
    max_fields: usize,
}

impl<'a> Table<'a> {
    /// Finds out what separates the fields.
    pub(crate) fn new(text: &'a str) -> Self {
        let max_fields = (SizeLimit::half_of_memory().bytes() / BYTES_PER_FIELD) as usize;
        let table = Self { text, has_hashtags: has_hashtags(text), separator: Separator::Blanks, max_fields };
        // A line that continues a quoted field says nothing about the separator.
        let mut is_in_quotes = false;
        let begins_row = |line: &&str| {
            let continues = is_in_quotes;
            is_in_quotes ^= line.matches('"').count() % 2 == 1;
            !continues
        };
        let first: Vec<_> = table.data_lines().map(|(_, line)| line).take(FIRST_ROWS).filter(begins_row).collect();
        let divides_most = |&by: &u8| first.iter().filter(|line| divides(line, by.into())).count() * 2 > first.len();
        let found = || b"\t;,|".iter().copied().find(divides_most);
        let found = || found().filter(|&found| found != b'\t' || !are_tabs_spaces(&table, &first)).map(Separator::Mark);
        Self { separator: declared_separator(text).or_else(found).unwrap_or(Separator::Blanks), ..table }
    }

    /// Whether a line is neither blank nor a comment.
    pub(crate) fn is_data(&self, line: &str) -> bool {
        is_plain_data(line) || self.has_hashtags && is_hashtag(line)
    }

    /// The lines that are neither blank nor comments, with their numbers.
    pub(crate) fn data_lines(&self) -> impl Iterator<Item = (usize, &'a str)> {
        (1..).zip(lines(self.text)).filter(|(_, line)| self.is_data(line))
    }

    /// Whether fields are separated by spaces, so that a field with a space needs quotes.
    pub(crate) const fn is_spaced(&self) -> bool {
        self.separator.is_blank()
    }

    /// The rows, without comments and blank lines. They end at a [bad row](Self::bad_row).
    pub(crate) fn rows(&self) -> impl Iterator<Item = Row<'a>> {
        self.split().map_while(Result::ok).filter_map(Row::trimmed)
    }

    /// The first line that cannot be divided into fields, and why.
    pub(crate) fn bad_row(&self) -> Option<(usize, RowError)> {
        let may_have_one = self.text.contains('"') || lines(self.text).any(|line| line.len() > self.max_fields);
        may_have_one.then(|| self.split().find_map(Result::err))?
    }

    fn split(&self) -> impl Iterator<Item = Result<silhouette_table::Row<'a>, (usize, RowError)>> {
        let (mut splitter, mut rest, mut line) =
            (Splitter::new(self.separator).max_fields(self.max_fields), self.text, 1);
        iter::from_fn(move || {
            while let (first, length @ 1..) = first_line(rest) {
                let (text, start) = (rest, line);
                (rest, line) = (&rest[length..], line + 1);
                if !self.is_data(first) {
                    continue;
                }
                // Only a quoted field can continue in the next line.
                let has_quote = !self.is_spaced() && first.contains('"');
                let row = splitter.row(if has_quote { text } else { without_dictionary(first) }, start);
                if let (true, Ok((row, length))) = (has_quote, &row) {
                    (rest, line) = (&text[*length..], line + row.line_breaks);
                }
                return Some(row.map(|(row, _)| row).map_err(|error| (start, error)));
            }
            None
        })
    }

    /// The fields of the last comment above the rows, where some programs write the column names.
    pub(crate) fn last_comment(&self) -> Option<Row<'a>> {
        let above = (1..).zip(lines(self.text)).take_while(|(_, line)| !self.is_data(line));
        let (line, text) = above.filter(|(_, line)| !line.trim().is_empty()).last()?;
        let text = without_dictionary(text.trim_start_matches(['#', '%', '/', ' ']));
        Row::trimmed(Splitter::new(self.separator).row(text, line).ok()?.0)
    }
}

fn is_plain_data(line: &str) -> bool {
    let line = line.trim_start();
    match line.bytes().next() {
        None | Some(b'%') => false,
        Some(b'#') => SPREADSHEET_ERRORS.iter().any(|error| line.starts_with(error)),
        Some(_) => !line.starts_with("//") && declared_separator(line).is_none(),
    }
}

fn is_hashtag(text: &str) -> bool {
    text.trim_start().strip_prefix('#').is_some_and(|rest| rest.starts_with(char::is_alphanumeric))
}

/// Whether names begin like comments: several do in the second field, or all lines below the first do.
fn has_hashtags(text: &str) -> bool {
    let first: Vec<_> = lines(text).filter(|line| is_plain_data(line) || is_hashtag(line)).take(SAMPLE_ROWS).collect();
    let seconds =
        first.iter().filter_map(|line| line.split([' ', '\t', ',', ';', '|']).filter(|word| !word.is_empty()).nth(1));
    seconds.filter(|word| is_hashtag(word)).count() > 1
        || first.len() > 2 && first[1..].iter().all(|line| is_hashtag(line))
}

/// Whether a field has only digits, however many.
pub(crate) fn is_digits(field: &str) -> bool {
    !field.is_empty() && field.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a field is a number of any kind, also one with a decimal comma.
pub(crate) fn is_numeric(field: &str) -> bool {
    field.contains(|character: char| character.is_ascii_digit()) && field.replacen(',', ".", 1).parse::<f64>().is_ok()
}

/// A line without the Python dictionary that `NetworkX` writes after an edge.
fn without_dictionary(line: &str) -> &str {
    if !line.trim_end().ends_with('}') {
        return line;
    }
    &line[..line.find("{'").or_else(|| line.find("{}")).unwrap_or(line.len())]
}

/// Whether tabs only align numbers, or stand beside spaces, so that there are no empty fields between them.
fn are_tabs_spaces(table: &Table<'_>, first: &[&str]) -> bool {
    let width = first[0].split_whitespace().count();
    let is_alike = |line: &&str| line.split_whitespace().count() == width && line.split_whitespace().all(is_numeric);
    first.iter().all(is_alike)
        && (first.iter().any(|line| line.starts_with('\t') || line.contains("\t\t"))
            || table.data_lines().any(|(_, line)| !line.contains('\t')))
}

/// Whether a character separates the fields of a line.
fn divides(line: &str, separator: char) -> bool {
    let line = &line[..line.floor_char_boundary(MAX_LINE_BYTES)];
    let outside_quotes = without_dictionary(line).trim_end().split('"').step_by(2).collect::<Vec<_>>().join("q");
    let Some((before, _)) = outside_quotes.split_once(separator) else { return false };
    // Spaces have separated the ends already in `1 2 0,5`, in `alice bob 0,5`, and before the tab that KONECT writes.
    let before: Vec<_> = before.split_whitespace().collect();
    match before[..] {
        // Only a number with its digits in groups has a leading zero there, as in `1 004`.
        [one, other, ..] if is_digits(one) && is_digits(other) => other.len() == 3 && other.starts_with('0'),
        [_, _, .., last] => separator != ',' || !is_digits(last),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(text: &str) -> Vec<(usize, String)> {
        Table::new(text).rows().map(|row| (row.line, row.fields.join("/"))).collect()
    }

    #[test]
    fn the_separator_is_the_one_that_divides_most_lines() {
        for (text, fields) in [
            ("1 2 0,5", "1/2/0,5"),
            ("alice bob 0,5", "alice/bob/0,5"),
            ("Jon Snow,Arya Stark,,", "Jon Snow/Arya Stark"),
            ("1 2 1\t1082040961", "1/2/1/1082040961"),
            ("1 004\t17", "1 004/17"),
            ("1;2;0,5", "1/2/0,5"),
            ("\"Snow, Jon\" \"a \"\"b\"\"\"", "Snow, Jon/a \"b\""),
            ("1 2 {'a': 1, 'b': 2}", "1/2"),
            ("1,2,\"a\nlong\nnote\"", "1/2/a\nlong\nnote"),
        ] {
            assert_eq!(rows(text), [(1, fields.to_owned())], "{text}");
        }
    }

    #[test]
    fn rows_with_quotes_know_their_lines() {
        let expected = [(2, "a/b\rc".to_owned()), (6, "d/e".to_owned()), (7, "f/g".to_owned())];
        assert_eq!(rows("# \"\ra,\"b\rc\"\r\r% x\rd,e\rf,g"), expected);
    }
}
