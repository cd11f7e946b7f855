//! Reads lines of a key, a tab and a value as editors and spreadsheets save them, and detects other formats if neither
//! the file name nor a flag gives one.
//!
//! Files that [`tsv`](super::tsv) accepts are read in the same way here, after byte-order marks, encoding and line ends
//! have been normalised. Other formats are tried only if that fails. There are two exceptions, which could be read as
//! TSV but are interpreted: files in which every field is quoted, and files in which every line ends with a tab.

use std::borrow::Cow;

use super::{
    csv,
    csv::Table,
    items::{Pair, Read},
    jsonl,
    problem::{LocatedProblem, Place, Problem, Warning},
    titles::title_above,
};
use crate::value_type::{Notation as _, ValueType};

/// The form of lines that have a word, spaces and a number.
pub(super) const SEPARATED_BY_SPACES: &str = "separated by spaces";

/// The warning about keys that look like pairs. They are not split, since a key may be `Surname, Given`.
const WHOLE_LINES: &str = "each whole line is looked up as a key, although the lines seem to have several fields; choose \
                           the keys with --column, as in --column 1, or give --format tsv if the lines are the keys";

/// A line that is not blank.
#[derive(Debug, Clone, Copy)]
struct Line<'a> {
    number: usize,
    text: &'a str,
}

/// Reads pairs.
pub(super) fn pairs(text: &str, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
    let lines = lines(text);
    match lines_of_pairs(&lines, kind) {
        Ok(items) => Ok(Read::of_untitled_table(items)),
        Err(problem) => other_format(text, &lines, kind).unwrap_or(Err(problem)),
    }
}

/// Reads keys. Everything after a tab is ignored, so that a published file can be used to look up its keys.
pub(super) fn keys(text: &str, kind: ValueType) -> Result<Read<Vec<u8>>, LocatedProblem> {
    let lines = lines(text);
    let is_quoted = are_quoted(&lines, kind);
    let key = |line: &Line<'_>| {
        let (key, _) = line.split().unwrap_or((line.text, ""));
        Ok((line.number, line.key(key, is_quoted)?))
    };
    Ok(lines.iter().map(key).collect::<Result<Vec<_>, LocatedProblem>>()?.into())
}

/// Like [`keys`], but also reads what [`pairs`] detects as JSON, and warns if whole lines are probably not the keys.
pub(super) fn keys_to_find(text: &str, kind: ValueType) -> Result<Read<Vec<u8>>, LocatedProblem> {
    if jsonl::begins(text)
        && let Ok(read) = jsonl::keys(text)
        && text.contains('"')
    {
        return Ok(read);
    }
    let mut read = keys(text, kind)?;
    if !text.contains('\t') && has_values(text) {
        read.warnings.extend(read.items.first().map(|(line, _)| Warning::new(*line, WHOLE_LINES)));
    }
    Ok(read)
}

/// Whether a line has something after a tab, or most lines look like pairs in another format.
pub(super) fn has_values(text: &str) -> bool {
    let lines = lines(text);
    let is_pair =
        |line: &&Line<'_>| line.is_json() || line.text.contains([',', ';']) || word_and_number(line.text).is_some();
    lines.iter().any(|line| line.split().is_some_and(|(_, value)| !value.trim().is_empty()))
        || lines.iter().filter(is_pair).count() * 2 >= lines.len()
}

/// Whether a text that begins with titles must be read as a table: if commas or semicolons separate the titles, or if
/// the titles say that the columns are not just key and value, in that order.
pub(super) fn has_titled_columns(text: &str) -> bool {
    let Some(first) = lines(text).first().copied().filter(|first| !first.is_json()) else { return false };
    match first.split() {
        Some(_) => csv::selects_columns(&first.text.split('\t').collect()),
        None => first.text.contains([',', ';']),
    }
}

/// The text with a blank line in place of its titles. JSON has none, so it stays whole.
pub(super) fn without_titles(text: &str) -> String {
    match lines(text).first().filter(|first| !first.is_json()) {
        Some(first) => {
            let blank = |(number, line)| if number == first.number { "" } else { line };
            (1..).zip(silhouette_text::lines(text)).map(blank).collect::<Vec<_>>().join("\n")
        }
        None => text.to_owned(),
    }
}

/// The lines that are not blank. A line of only spaces or only tabs is blank.
fn lines(text: &str) -> Vec<Line<'_>> {
    let is_blank = |text: &str| text.trim().is_empty() && (!text.contains('\t') || text.trim_matches('\t').is_empty());
    let lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, text)| !is_blank(text));
    lines.map(|(number, text)| Line { number, text }).collect()
}

impl<'a> Line<'a> {
    fn split(self) -> Option<(&'a str, &'a str)> {
        self.text.split_once('\t')
    }

    fn is_json(self) -> bool {
        self.text.trim_start().starts_with(['{', '[']) && self.split().is_none()
    }

    fn key(self, key: &str, is_quoted: bool) -> Result<Vec<u8>, LocatedProblem> {
        match unquoted(key, is_quoted) {
            key if key.is_empty() => Err(Place::column(self.number, 1).with(Problem::EmptyKey)),
            key => Ok(key.into_owned().into_bytes()),
        }
    }
}

fn lines_of_pairs(lines: &[Line<'_>], kind: ValueType) -> Result<Vec<(usize, Pair)>, LocatedProblem> {
    let is_quoted = are_quoted(lines, kind) && lines.iter().all(|line| line.text.split('\t').count() == 2);
    let columns = empty_columns(lines);
    let mut pairs = Vec::with_capacity(lines.len());
    for line in lines {
        let (key, value) = line.split().ok_or_else(|| Place::line(line.number).with(Problem::NoTab))?;
        let begins = Place::column(line.number, key.len() + 2);
        let value = unquoted(&value[..value.len() - columns], is_quoted);
        let value = kind.parse_field(&value).map_err(|error| begins.with_value_error(error))?;
        pairs.push((line.number, (line.key(key, is_quoted)?, value)));
    }
    match title_above(lines.iter().map(|line| (line.number, line.split().is_some_and(|(_, value)| value.is_empty())))) {
        Some(line) => Err(Place::line(line).with(Problem::Title)),
        None => Ok(pairs),
    }
}

/// Whether every field of every line is quoted, as some programs write them. Not for JSON, whose strings are quoted.
fn are_quoted(lines: &[Line<'_>], kind: ValueType) -> bool {
    let is_quoted = |field: &str| {
        let inner = field.strip_prefix('"').and_then(|field| field.strip_suffix('"'));
        inner.is_some_and(|inner| !inner.replace("\"\"", "").contains('"'))
    };
    kind != ValueType::Json && lines.iter().all(|line| line.text.split('\t').all(is_quoted))
}

fn unquoted(field: &str, is_quoted: bool) -> Cow<'_, str> {
    let inner = field.strip_prefix('"').and_then(|field| field.strip_suffix('"')).filter(|_| is_quoted);
    inner.map_or(Cow::Borrowed(field), |inner| Cow::Owned(inner.replace("\"\"", "\"")))
}

/// How many tabs every line ends with, not counting the one before its value: a spreadsheet's empty columns.
fn empty_columns(lines: &[Line<'_>]) -> usize {
    let empty = |line: &Line<'_>| {
        let tabs = line.text.matches('\t').count();
        (line.text.len() - line.text.trim_end_matches('\t').len()).min(tabs.saturating_sub(1))
    };
    lines.iter().map(empty).min().unwrap_or_default()
}

/// Reads the text in another format than lines of key, tab and value; `None` if no other format is recognised.
fn other_format(text: &str, lines: &[Line<'_>], kind: ValueType) -> Option<Result<Read<Pair>, LocatedProblem>> {
    let read_as =
        |form, read: Result<Read<Pair>, LocatedProblem>| Some(read.map(|read| Read { form: Some(form), ..read }));
    let first = lines.first()?;
    if first.is_json() {
        return read_as("as JSON", jsonl::pairs(text, kind));
    }
    if text.contains('\t') {
        // There may be titles above the pairs, or line ends in quoted fields. Otherwise the first error is the best
        // one.
        return Table::separated(text, b'\t').and_then(|table| table.pairs(false, kind)).ok().map(Ok);
    }
    if text.contains([',', ';']) {
        let table = match Table::of(text) {
            Ok(table) => table,
            Err(problem) => return Some(Err(problem)),
        };
        let form = if table.separator == b';' { "separated by semicolons" } else { "separated by commas" };
        let is_table = table.is_mostly_divided();
        let read = table.pairs(false, kind);
        return if is_table || read.is_ok() { read_as(form, read) } else { None };
    }
    let mut fields = Vec::with_capacity(lines.len());
    for line in lines {
        match word_and_number(line.text) {
            Some(found) => fields.push(found),
            None if fields.is_empty() => return None,
            None => return Some(Err(Place::line(line.number).with(Problem::NoTab))),
        }
    }
    let pair = |(line, (key, value)): (&Line<'_>, (&str, &str))| {
        let value = kind.parse_field(value).map_err(|error| Place::line(line.number).with(error))?;
        Ok((line.number, (key.into(), value)))
    };
    let pairs: Result<Vec<_>, LocatedProblem> = lines.iter().zip(fields).map(pair).collect();
    read_as(SEPARATED_BY_SPACES, pairs.map(Read::of_untitled_table))
}

/// A word and a number after it. Two words are not split, because they may be one key.
fn word_and_number(text: &str) -> Option<(&str, &str)> {
    let mut fields = text.split_whitespace();
    let (key, value) = (fields.next()?, fields.next()?);
    (fields.next().is_none() && value.parse::<f64>().is_ok()).then_some((key, value))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::input::tsv;

    fn read(text: &str, kind: ValueType) -> Result<Vec<(usize, Pair)>, String> {
        pairs(text, kind).map(|read| read.items).map_err(|problem| problem.to_string())
    }

    fn text(text: &str) -> Result<Vec<(usize, Pair)>, String> {
        read(text, ValueType::Text)
    }

    fn pair(line: usize, key: &str, value: &str) -> (usize, Pair) {
        (line, (key.into(), value.into()))
    }

    fn form(text: &str) -> Option<&'static str> {
        pairs(text, ValueType::Text).expect(text).form
    }

    #[test]
    fn pairs_are_read_byte_for_byte() {
        assert_eq!(text(""), Ok(vec![]));
        assert_eq!(text("a\t1\nb\t\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "")]));
        assert_eq!(text("a b\t 1\t2 "), Ok(vec![pair(1, "a b", " 1\t2 ")]));
        assert_eq!(text("a\t\"1\"\nb\t2\t\n"), Ok(vec![pair(1, "a", "\"1\""), pair(2, "b", "2\t")]));
        assert_eq!(text("a;b,c\t1\n \t2\n"), Ok(vec![pair(1, "a;b,c", "1"), pair(2, " ", "2")]));
    }

    #[test]
    fn one_file_is_read_however_it_was_saved() {
        for content in [
            "a\t1\r\nb\t\"2\"\r\n",
            "a\t1\rb\t\"2\"",
            "a\t1\rb\t\"2\"\r\n",
            "\n\na\t1\n   \n\t\t\nb\t\"2\"\n\n",
            "a\t1\t\nb\t\"2\"\t\n",
            "\"a\"\t\"1\"\n\"b\"\t\"\"\"2\"\"\"\n",
        ] {
            let found: Vec<_> = text(content).expect(content).into_iter().map(|(_, pair)| pair).collect();
            assert_eq!(found, [("a".into(), "1".into()), ("b".into(), "\"2\"".into())], "{content:?}");
        }
        assert_eq!(text("\"a\nb\"\t1\nc\t2\n"), Ok(vec![pair(1, "a\nb", "1"), pair(3, "c", "2")]));
        let json = read("\"a\"\t\"1\"\n", ValueType::Json);
        assert_eq!(json, Ok(vec![pair(1, "\"a\"", "\"1\"")]));
    }

    #[test]
    fn other_formats_are_detected_if_lines_have_no_tabs() {
        let expected = [pair(1, "a", "1"), pair(2, "b", "2")];
        for (content, found) in [
            ("a,1\nb,2\n", "separated by commas"),
            ("a;1\r\nb;2\r\n", "separated by semicolons"),
            ("a 1\nb  2\n", "separated by spaces"),
            ("{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"value\":\"2\"}\n", "as JSON"),
        ] {
            assert_eq!((text(content), form(content)), (Ok(expected.to_vec()), Some(found)), "{content:?}");
        }
        let numbers = read("key\tvalue\na\t1\n", ValueType::U64);
        assert_eq!(numbers, Ok(vec![(2, (b"a".to_vec(), 1_u64.to_le_bytes().to_vec()))]));
    }

    #[test]
    fn a_bad_line_is_named_by_line_and_column() {
        let message = |content| text(content).expect_err(content);
        assert_eq!(message("a\t1\nb 2\n"), "line 2: there is no tab between key and value");
        assert_eq!(message("no tab\n"), "line 1: there is no tab between key and value");
        assert_eq!(message("a 1\nb\n"), "line 2: there is no tab between key and value");
        assert_eq!(message("a\t1\r\r\n\t2"), "line 3, column 1: the key is empty");
        assert!(message("a report\t\n\t\na\t1\n").starts_with("line 1: this looks like a title"));
        assert_eq!(message("a,1\nb\n"), "line 2: the number of fields is 1, but must be 2");
        assert_eq!(message("one\ntwo\nthree, four\n"), "line 1: there is no tab between key and value");
        assert!(message("{\n\t\"key\": \"a\" 1\n}\n").starts_with("line 2, column 13: invalid JSON"));
        let message = |kind, content| read(content, kind).expect_err(content);
        assert_eq!(message(ValueType::F64, "a\t1\nbcd\tx\n"), "line 2, column 5: the value is not a valid f64");
        assert_eq!(message(ValueType::F64, "a,1\nbcd,x\n"), "line 2, value: the value is not a valid f64");
        let document = message(ValueType::Json, "a\t{\"b\": tru}\n");
        assert_eq!(document, "line 1, column 12: the value is not a valid JSON document");
    }

    #[test]
    fn keys_may_be_read_from_a_published_file_and_are_never_a_table() {
        let found = |content| -> Result<Vec<_>, String> {
            let read = keys(content, ValueType::Text).map_err(|problem| problem.to_string())?;
            Ok(read.items.into_iter().map(|(_, key)| String::from_utf8(key).expect("text")).collect())
        };
        for content in ["a\nb\ta value\n\n  \na\n", "a\r\nb\r\na", "\"a\"\n\"b\"\n\"a\"\n"] {
            assert_eq!(found(content), Ok(vec!["a".to_owned(), "b".to_owned(), "a".to_owned()]), "{content:?}");
        }
        assert_eq!(found("Surname, Given\nOther, Given\n"), Ok(vec!["Surname, Given".into(), "Other, Given".into()]));
        assert_eq!(found("a\n\tb\n"), Err("line 2, column 1: the key is empty".to_owned()));
        assert_eq!(found(""), Ok(vec![]));
    }

    proptest! {
        #![proptest_config(config(1_000))]

        /// Another format is detected only in input that `--format tsv` refuses.
        #[test]
        fn well_formed_lines_are_read_byte_for_byte(
            content in "(([ab1,; \"]{1,3}|key|value|\\{)\t?[ab1,; \"\t]{0,3}\n){0,4}",
            kind in prop::sample::select(ValueType::ALL),
        ) {
            let lines = lines(&content);
            if let (Ok(exact), false, 0) =
                (tsv::pairs(content.as_bytes(), false, kind), are_quoted(&lines, kind), empty_columns(&lines))
            {
                prop_assert_eq!(pairs(&content, kind).map(|read| read.items), Ok(exact));
            }
        }
    }
}
