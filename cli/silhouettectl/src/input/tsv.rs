//! Reads lines of a key, a tab and a value, for `--format tsv`.
//!
//! Keys and values are taken byte for byte, and a value may contain tabs. In a list of keys, everything after a tab is
//! ignored, so that a published file can be used to look up its keys.

use super::{
    items::Read,
    problem::{LocatedProblem, Place, Problem},
};
use crate::value_type::{Notation as _, ValueType};

/// Reads pairs. Without a type, the values are ignored.
pub(super) fn read(content: &[u8], has_header: bool, values: Option<ValueType>) -> Result<Read, LocatedProblem> {
    let mut read = Read { has_bare_keys: values.is_none(), ..Read::sized_for(content) };
    for (line, text) in lines(content).skip(usize::from(has_header)) {
        let (key, value) = split(line, text)?;
        let parse = |kind: ValueType| {
            let value = value.ok_or_else(|| Place::line(line).with(Problem::NoTab))?;
            kind.parse(value).map_err(|error| Place::column(line, key.len() + 2).with_value_error(error))
        };
        read.pairs.push(line, key, &values.map(parse).transpose()?.unwrap_or_default());
    }
    Ok(read)
}

/// Lines and their numbers from 1. The last one may lack its line end.
fn lines(content: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let any = !content.is_empty();
    let content = content.strip_suffix(b"\n").unwrap_or(content);
    content.split(|&byte| byte == b'\n').enumerate().filter(move |_| any).map(|(index, line)| (index + 1, line))
}

/// A line's key, and its value if it has a tab.
fn split(line: usize, text: &[u8]) -> Result<(&[u8], Option<&[u8]>), LocatedProblem> {
    if text.ends_with(b"\r") {
        return Err(Place::column(line, text.len()).with(Problem::CarriageReturn));
    }
    let mut fields = text.splitn(2, |&byte| byte == b'\t');
    match fields.next() {
        None | Some([]) => Err(Place::column(line, 1).with(Problem::EmptyKey)),
        Some(key) => Ok((key, fields.next())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(content: &[u8], values: Option<ValueType>) -> Result<Vec<(usize, String, String)>, String> {
        read(content, false, values).map(|read| read.listed()).map_err(|problem| problem.to_string())
    }

    fn text(content: &[u8]) -> Result<Vec<(usize, String, String)>, String> {
        listed(content, Some(ValueType::Text))
    }

    fn pair(line: usize, key: &str, value: &str) -> (usize, String, String) {
        (line, key.into(), value.into())
    }

    #[test]
    fn pairs_are_taken_byte_for_byte() {
        assert_eq!(text(b""), Ok(vec![]));
        assert_eq!(text(b"a\t1\nb\t\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "")]));
        assert_eq!(text(b"a b\t 1\t2 "), Ok(vec![pair(1, "a b", " 1\t2 ")]));
        let bytes = read(b"\xff\x00\t\xfe", false, Some(ValueType::Text)).expect("a pair");
        assert_eq!(bytes.pairs.get(0), (&b"\xff\x00"[..], &b"\xfe"[..]));
    }

    #[test]
    fn a_bad_line_is_named_by_line_and_column() {
        let message = |content: &[u8]| text(content).expect_err("it is wrong");
        assert_eq!(message(b"a\t1\nb 2\n"), "line 2: there is no tab between key and value");
        assert_eq!(message(b"a\t1\n\nb\t2\n"), "line 2, column 1: the key is empty");
        assert_eq!(message(b"\n"), "line 1, column 1: the key is empty");
        assert_eq!(message(b"\t1"), "line 1, column 1: the key is empty");
        assert!(message(b"a\t1\r\n").starts_with("line 1, column 4: the line ends with a carriage return"));
    }

    #[test]
    fn a_value_of_another_type_is_named_by_its_column() {
        let message = |kind, content: &[u8]| listed(content, Some(kind)).expect_err("it is wrong");
        assert_eq!(message(ValueType::F64, b"a\t1\nbcd\tx\n"), "line 2, column 5: the value is not a valid f64");
        assert_eq!(
            message(ValueType::Json, b"a\t{\"b\": tru}\n"),
            "line 1, column 12: the value is not a valid JSON document"
        );
        assert_eq!(listed(b"a\t2\n", Some(ValueType::U64)), Ok(vec![pair(1, "a", "\x02\0\0\0\0\0\0\0")]));
    }

    #[test]
    fn keys_may_be_read_from_a_published_file_and_repeat() {
        let expected = vec![pair(1, "a", ""), pair(2, "b", ""), pair(3, "a", "")];
        assert_eq!(listed(b"a\nb\ta value\na\n", None), Ok(expected));
        assert_eq!(listed(b"a\n\n", None), Err("line 2, column 1: the key is empty".to_owned()));
        assert_eq!(listed(b"", None), Ok(vec![]));
    }
}
