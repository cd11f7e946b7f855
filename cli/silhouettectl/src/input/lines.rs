//! Reads lines of a key, a tab and a value as editors and spreadsheets save them, and detects other formats if neither
//! the file name nor a flag gives one.
//!
//! Files that [`tsv`](super::tsv) accepts are read in the same way here, after byte-order marks, encoding and line ends
//! have been normalised. Other formats are tried only if that fails. There are two exceptions, which could be read as
//! TSV but are interpreted: files in which every key is quoted, and files in which every line ends with a tab.

use std::borrow::Cow;

use silhouette_table::{Row, Separator, Table, is_comment, unquoted};
use silhouette_text::split_before;

use super::{
    format::Header,
    items::{Pairs, Read},
    jsonl,
    problem::{LocatedProblem, Place, Problem},
    table,
    titles::title_above,
};
use crate::value_type::{Notation as _, ValueType};

/// The form of lines that have a word, spaces and a number.
pub(super) const SEPARATED_BY_SPACES: &str = "separated by spaces";

/// A line that is not blank.
#[derive(Debug, Clone, Copy)]
struct Line<'a> {
    number: usize,
    text: &'a str,
}

/// Reads pairs.
pub(super) fn pairs(text: &str, header: Header, kind: ValueType) -> Result<Read, LocatedProblem> {
    if kind == ValueType::Text {
        refuse_quoted_values(text)?;
    }
    lines_of_pairs(text, kind).or_else(|problem| other_format(text, header, kind).unwrap_or(Err(problem)))
}

/// Reads keys. Everything after a tab is ignored, so that a published file can be used to look up its keys.
pub(super) fn keys(text: &str) -> Result<Read, LocatedProblem> {
    let (mut read, is_quoted) = (Read { is_untitled: true, ..Read::sized_for(text) }, has_quoted_keys(text));
    for line in lines(text) {
        read.pairs.push(line.number, line.key(is_quoted)?.as_bytes(), b"");
    }
    Ok(read)
}

/// Like [`keys`], but also reads what [`pairs`] detects as JSON. Lines that look like pairs are refused: they cannot be split, since
/// a key may be `Surname, Given`, and whole they would all be absent.
pub(super) fn keys_to_find(text: &str) -> Result<Read, LocatedProblem> {
    if jsonl::begins(text)
        && let Ok(read) = jsonl::read(text, None)
        && text.contains('"')
    {
        return Ok(read);
    }
    match lines(text).next() {
        Some(first) if !text.contains('\t') && !has_quoted_keys(text) && has_values(text) => {
            Err(Place::line(first.number).with(Problem::WholeLines))
        }
        _ => keys(text),
    }
}

/// Takes each line as a key, whatever it contains.
pub(super) fn whole(text: &str, header: Header) -> Read {
    let mut read = Read::sized_for(text);
    for line in lines(text).skip(usize::from(header == Header::Present)) {
        read.pairs.push(line.number, line.text.as_bytes(), b"");
    }
    read
}

/// Whether a line has something after a tab, or most lines look like pairs in another format.
pub(super) fn has_values(text: &str) -> bool {
    let is_pair = |line: &Line<'_>| {
        line.is_json()
            || !split_before(line.text, *b",;|").1.is_empty()
            || line.text.contains(' ') && word_and_number(line.text, true).is_some()
    };
    text.contains('\t') && lines(text).any(|line| line.split().is_some_and(|(_, value)| !value.trim().is_empty()))
        || text.contains([',', ';', '|', ' ', '{', '['])
            && lines(text).filter(is_pair).count() * 2 >= lines(text).count()
}

/// Whether a text that begins with titles must be read as a table: if commas or semicolons separate the titles, or if
/// the titles say that the columns are not just key and value, in that order.
pub(super) fn has_titled_columns(text: &str) -> bool {
    let Some(first) = lines(text).next().filter(|first| !first.is_json()) else { return false };
    let titles = || Row {
        fields: first.text.split('\t').map(|it| unquoted(it).unwrap_or(it.into())).collect(),
        ..Row::default()
    };
    if first.split().is_some() { table::selects_columns(&titles()) } else { first.text.contains([',', ';']) }
}

/// The text with a blank line in place of any titles. JSON has none, so it stays whole.
pub(super) fn below_titles(text: &str, header: Header) -> Cow<'_, str> {
    match lines(text).next().filter(|first| header == Header::Present && !first.is_json()) {
        Some(first) => text.replacen(first.text, "", 1).into(),
        None => text.into(),
    }
}

/// The lines that are not blank. A line of only spaces or only tabs is blank.
fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let is_blank =
        |text: &str| text.trim_start().is_empty() && (!text.contains('\t') || text.trim_matches('\t').is_empty());
    let lines = (1..).zip(silhouette_text::lines(text)).filter(move |(_, text)| !is_blank(text));
    lines.map(|(number, text)| Line { number, text })
}

impl<'a> Line<'a> {
    fn split(self) -> Option<(&'a str, &'a str)> {
        let (key, rest) = split_before(self.text, *b"\t");
        Some((key, rest.get(1..)?))
    }

    fn is_json(self) -> bool {
        self.text.trim_start().starts_with(['{', '[']) && self.split().is_none()
    }

    fn key(self, is_quoted: bool) -> Result<Cow<'a, str>, LocatedProblem> {
        let key = unquoted_if(is_quoted, split_before(self.text, *b"\t").0);
        if key.is_empty() { Err(Place::column(self.number, 1).with(Problem::EmptyKey)) } else { Ok(key) }
    }
}

fn lines_of_pairs(text: &str, kind: ValueType) -> Result<Read, LocatedProblem> {
    let (is_quoted, columns) = (has_quoted_keys(text), empty_columns(text));
    let mut read = Read { is_untitled: true, has_closing_marks: is_quoted, ..Read::sized_for(text) };
    for line in lines(text) {
        let (key, value) = line.split().ok_or_else(|| Place::line(line.number).with(Problem::NoTab))?;
        // The strings of JSON have quotes of their own.
        let value = unquoted_if(is_quoted && kind != ValueType::Json, &value[..value.len() - columns]);
        let begins = Place::column(line.number, key.len() + 2);
        let value = kind.parse_field(&value).map_err(|error| begins.with_value_error(error))?;
        read.pairs.push(line.number, line.key(is_quoted)?.as_bytes(), &value);
    }
    match title_above(lines(text).map(|line| (line.number, line.split().is_some_and(|(_, value)| value.is_empty())))) {
        Some(line) => Err(Place::line(line).with(Problem::Title)),
        None => Ok(read),
    }
}

/// Refuses a value with doubled quotes, or one whose quotes may go on in the next line. pandas and Excel write tabs in that way.
fn refuse_quoted_values(text: &str) -> Result<(), LocatedProblem> {
    if !text.contains("\t\"") || has_quoted_keys(text) {
        return Ok(());
    }
    let is_quoted = |value: &str| match unquoted(value) {
        Some(content) => content.contains('"'),
        None => value.strip_prefix('"').is_some_and(|rest| !rest.is_empty() && !rest.contains('"')),
    };
    let line = lines(text).find(|line| line.split().is_some_and(|(_, value)| is_quoted(value)));
    line.map_or(Ok(()), |line| Err(Place::line(line.number).with(Problem::QuotedValue)))
}

/// Whether every key is quoted, as R and other programs write text.
fn has_quoted_keys(text: &str) -> bool {
    lines(text).all(|line| unquoted(split_before(line.text, *b"\t").0).is_some())
}

fn unquoted_if(is_quoted: bool, field: &str) -> Cow<'_, str> {
    is_quoted.then(|| unquoted(field)).flatten().unwrap_or(field.into())
}

/// How many tabs every line ends with, not counting the one before its value: a spreadsheet's empty columns.
fn empty_columns(text: &str) -> usize {
    let empty = |line: Line<'_>| line.split().map_or(0, |(_, value)| value.len() - value.trim_end_matches('\t').len());
    if lines(text).any(|line| empty(line) == 0) { 0 } else { lines(text).map(empty).min().unwrap_or_default() }
}

/// Reads the text in another format than lines of key, tab and value; `None` if no other format is recognised.
fn other_format(text: &str, header: Header, kind: ValueType) -> Option<Result<Read, LocatedProblem>> {
    let (form, read) = if lines(text).next()?.is_json() {
        return Some(jsonl::read(text, Some(kind)).map(|read| Read { form: Some("as JSON"), ..read }));
    } else if text.contains('\t') {
        // There may be titles above the pairs, or line ends in quoted fields. Otherwise the first error is the best one.
        let table = Table::new(text, Separator::Mark(b'\t'), is_comment);
        return table::read_pairs(text, &table, header, Some(kind)).ok().map(Ok);
    } else if text.contains([',', ';']) {
        let table = match table::detect(text) {
            Ok(table) => table,
            Err(problem) => return Some(Err(problem)),
        };
        let read = table::read_pairs(text, &table, header, Some(kind));
        let begins_with_pair = table.sample.first().is_some_and(|row| row.has_width(2));
        (begins_with_pair || table.is_divided() || read.is_ok()).then_some(())?;
        (if table.separator.character() == ';' { "separated by semicolons" } else { "separated by commas" }, read)
    } else {
        (SEPARATED_BY_SPACES, words_and_numbers(text, kind)?)
    };
    Some(read.and_then(|read| check_guess(text, &read.pairs).map(|()| Read { form: Some(form), ..read })))
}

fn words_and_numbers(text: &str, kind: ValueType) -> Option<Result<Read, LocatedProblem>> {
    let is_quoted = lines(text).all(|line| line.text.starts_with('"'));
    word_and_number(lines(text).next()?.text, is_quoted)?;
    let mut read = Read { is_untitled: true, ..Read::sized_for(text) };
    let add = |line: Line<'_>| {
        let place = Place::line(line.number);
        let (key, value) = word_and_number(line.text, is_quoted).ok_or_else(|| place.with(Problem::NoTab))?;
        read.pairs.push(line.number, key.as_bytes(), &kind.parse_field(value).map_err(|error| place.with(error))?);
        Ok(())
    };
    Some(lines(text).try_for_each(add).map(|()| read))
}

/// A word and a number after it. Two words are not split, because they may be one key.
fn word_and_number(text: &str, may_be_quoted: bool) -> Option<(Cow<'_, str>, &str)> {
    let (key, value) = text.trim().rsplit_once(char::is_whitespace)?;
    let key = key.trim_end();
    let key = unquoted(key)
        .filter(|_| may_be_quoted)
        .or_else(|| (!key.contains(char::is_whitespace)).then_some(key.into()))?;
    (!key.is_empty() && value.parse::<f64>().is_ok()).then_some((key, value))
}

/// Refuses pairs whose separator was guessed, if every line suggests another reading.
pub(super) fn check_guess(text: &str, pairs: &Pairs) -> Result<(), LocatedProblem> {
    // `alice 3,5` and `Alderland 2,866`, but not `Alder, 3`.
    let ends_in_number = |line: &str| {
        let last = line.trim_end().rsplit_once([' ', '|']).map_or("", |(_, last)| last.trim_start_matches(['-', '+']));
        last.contains(',')
            && last.split([',', '.']).all(|part| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit()))
    };
    // `(alice,red)` and `'alice',3`, but not `[::1]:80,3`.
    let is_wrapped = |(key, value): (&[u8], &[u8]), line: &str| {
        matches!(key, [b'\'', .., b'\''])
            || matches!(key, [b'(' | b'[' | b'{', ..])
                && line.trim_end().ends_with([')', ']', '}'])
                && !value.is_empty()
    };
    // `alice: 3`, but not `2001:db8::,1`.
    let has_colon =
        |key: &[u8], line: &str| key.windows(2).any(|pair| pair == b": ") || key.ends_with(b":") && line.contains(": ");

    let Some(first) = pairs.numbered_keys().next().map(|(line, _)| line) else { return Ok(()) };
    let rows = || pairs.iter().zip(lines(text).skip_while(|line| line.number < first).map(|line| line.text));
    let reason = if rows().all(|(_, line)| ends_in_number(line)) {
        "the comma may be part of a number"
    } else if rows().all(|(pair, line)| is_wrapped(pair, line)) {
        "every key would begin with a bracket or an apostrophe"
    } else if rows().all(|((key, _), line)| has_colon(key, line)) {
        "every key would have a colon, which may be the separator"
    } else {
        return Ok(());
    };
    let remedy = if text.contains([',', ';']) {
        "at their commas or semicolons with --format csv"
    } else {
        "at their spaces with --column 1,2"
    };
    Err(Place::line(first).with(Problem::Guess { reason, remedy }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::input::tsv;

    fn read(text: &str, kind: ValueType) -> Result<Vec<(usize, String, String)>, String> {
        pairs(text, Header::Unknown, kind).map(|read| read.listed()).map_err(|problem| problem.to_string())
    }

    fn text(text: &str) -> Result<Vec<(usize, String, String)>, String> {
        read(text, ValueType::Text)
    }

    fn pair(line: usize, key: &str, value: &str) -> (usize, String, String) {
        (line, key.into(), value.into())
    }

    fn form(text: &str) -> Option<&'static str> {
        pairs(text, Header::Unknown, ValueType::Text).expect(text).form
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
            let found: Vec<_> = text(content).expect(content).into_iter().map(|(_, key, value)| (key, value)).collect();
            assert_eq!(found, [("a".into(), "1".into()), ("b".into(), "\"2\"".into())], "{content:?}");
        }
        assert_eq!(text("\"a\nb\"\t1\nc\t2\n"), Ok(vec![pair(1, "a\nb", "1"), pair(3, "c", "2")]));
        let json = read("\"a\"\t\"1\"\n", ValueType::Json);
        assert_eq!(json, Ok(vec![pair(1, "a", "\"1\"")]));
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
        assert_eq!(numbers, Ok(vec![pair(2, "a", "\x01\0\0\0\0\0\0\0")]));
    }

    #[test]
    fn quotes_are_removed_only_if_every_key_has_them() {
        for content in ["\"a b\"\t1\n\"c\"\t2\n", "\"a b\" 1\n\"c\" 2\n"] {
            assert_eq!(text(content), Ok(vec![pair(1, "a b", "1"), pair(2, "c", "2")]), "{content:?}");
        }
        for content in ["a\t1\n\"c\"\t2\n", "a 1\n\"c\" 2\n"] {
            assert_eq!(text(content), Ok(vec![pair(1, "a", "1"), pair(2, "\"c\"", "2")]), "{content:?}");
        }
    }

    #[test]
    fn a_guessed_separator_is_refused_if_every_line_suggests_another() {
        for content in [
            "ann 3,5\nbo -4,25\n",
            "Alder Land 1.234,5\n",
            "ann|3,5\n",
            "ann: 3\nbo: 5\n",
            "ann: red, green\n",
            "(ann,red)\n(bo,green)\n",
            "('ann', 3)\n",
            "'ann' 3\n",
        ] {
            let flag = if content.contains(',') { "--format csv" } else { "--column 1,2" };
            assert!(text(content).expect_err(content).ends_with(flag), "{content:?}");
        }
        for content in [
            "Alder, 3\n",
            "2001:db8::,1\n",
            "Route 66,3\nMain Street,5\n",
            "a,see: b\n",
            "note: 7\nthe 9\n",
            "(a) b,c\n",
        ] {
            assert!(text(content).is_ok(), "{content:?}");
        }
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
            let read = keys(content).map_err(|problem| problem.to_string())?;
            Ok(read.listed().into_iter().map(|(_, key, _)| key).collect())
        };
        for content in ["a\nb\ta value\n\n  \na\n", "a\r\nb\r\na", "\"a\"\n\"b\"\n\"a\"\n"] {
            assert_eq!(found(content), Ok(vec!["a".to_owned(), "b".to_owned(), "a".to_owned()]), "{content:?}");
        }
        assert_eq!(found("Surname, Given\nOther, Given\n"), Ok(vec!["Surname, Given".into(), "Other, Given".into()]));
        assert_eq!(found("a\n\tb\n"), Err("line 2, column 1: the key is empty".to_owned()));
        assert_eq!(found(""), Ok(vec![]));
    }

    #[test]
    fn a_value_with_the_quotes_of_csv_is_refused() {
        for content in ["a\tb\nc\t\"say \"\"hi\"\"\"\n", "a\tb\nc\t\"x\ny\tz\"\n"] {
            assert!(text(content).expect_err(content).starts_with("line 2: the value has quotes as in CSV"));
        }
    }

    proptest! {
        #![proptest_config(config(1_000))]

        /// Another format is detected only in input that `--format tsv` refuses.
        #[test]
        fn well_formed_lines_are_read_byte_for_byte(
            content in "(([ab1,; \"]{1,3}|key|value|\\{)\t?[ab1,; \"\t]{0,3}\n){0,4}",
            kind in prop::sample::select(ValueType::ALL),
        ) {
            if let (Ok(exact), false, 0) =
                (tsv::read(content.as_bytes(), Header::Unknown, Some(kind)), has_quoted_keys(&content), empty_columns(&content))
                && refuse_quoted_values(&content).is_ok()
            {
                prop_assert_eq!(read(&content, kind), Ok(exact.listed()));
            }
        }
    }
}
