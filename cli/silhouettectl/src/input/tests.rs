mod every_reader;
mod rounds;
mod tables;
mod writers;

use std::{ffi::OsString, io::Write as _, path::Path};

use proptest::prelude::*;
use silhouette_fuzz::{config, disturbed};
use silhouette_text::{LineNumbers, decode};

use super::{format::Format, *};
use crate::value_type::ValueType;

const TEXT: ValueType = ValueType::Text;

type Pair = (Vec<u8>, Vec<u8>);

fn layout(format: Option<Format>) -> Layout {
    Layout { format, ..Layout::default() }
}

const fn file(source: &Source, layout: Layout) -> InputFile<'_> {
    InputFile { source, layout, columns: None, is_for_round: false }
}

fn publication(name: &str, content: &[u8], layout: Layout, kind: ValueType) -> Result<Publication, InputError> {
    file(&source(name), layout).publication(&content.into(), kind, false)
}

fn keys(name: &str, content: &[u8], layout: Layout, kind: ValueType) -> Result<Vec<Vec<u8>>, InputError> {
    Ok(file(&source(name), layout).keys(content, kind)?.keys.keys().map(<[u8]>::to_vec).collect())
}

impl Publication {
    fn listed(&self) -> Vec<Pair> {
        self.pairs.iter().map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
    }
}

fn source(name: &str) -> Source {
    Source::from(OsString::from(name))
}

fn read(name: &str, content: &[u8]) -> Result<Publication, String> {
    publication(name, content, layout(None), TEXT).map_err(|error| error.to_string())
}

#[test]
fn a_dash_is_standard_input() {
    assert_eq!(source("-"), Source::StandardInput);
    assert_eq!(source("./-"), Source::File("./-".into()));
}

#[test]
fn a_duplicate_key_is_reported_with_both_lines() {
    let error = read("p.tsv", b"a\t1\r\n\r\nb\t2\r\na\t3\r\n").expect_err("a is there twice");
    assert_eq!(error, "p.tsv, line 4: the key is the same as in line 1, but the value differs");
}

#[test]
fn keys_are_bare_only_if_no_line_has_a_value() {
    let read =
        |name, content: &str| file(&source(name), layout(None)).publication(&content.as_bytes().into(), TEXT, true);
    let expected = [(b"a.test".to_vec(), Vec::new()), (b"b.test".to_vec(), Vec::new())];
    for (name, content) in [
        ("list.txt", "\u{feff}a.test\r\n\r\nb.test\r\na.test"),
        ("list.csv", "a.test\n\"b.test\"\na.test\n"),
        ("list.tsv", "a.test\t\nb.test\t\na.test\t\n"),
    ] {
        let list = read(name, content).expect(name);
        assert_eq!((&list.listed()[..], list.repeats), (&expected[..], 1), "{name}");
    }
    assert!(read("list.txt", "a.test\tmalware\nb.test\n").is_err());
    let hosts = read("hosts", "# Title\nAnn Alder\n").expect("two keys");
    assert!(hosts.warnings[0].contains("comment") && hosts.warnings[1].contains("the whole line is one key"));
}

#[test]
fn the_format_follows_from_the_name_and_else_from_the_content() {
    let pairs = |name, content: &str| read(name, content.as_bytes()).expect(name).listed();
    assert_eq!(pairs("p.csv", "key,value\na\tb,1\n"), [(b"a\tb".to_vec(), b"1".to_vec())]);
    assert_eq!(pairs("p.json", "[{\"key\": \"a\", \"value\": \"1\"}]"), [(b"a".to_vec(), b"1".to_vec())]);
    assert_eq!(pairs("-", "a,b\t1\n"), [(b"a,b".to_vec(), b"1".to_vec())]);
    let table = read("-", b"a,1\nb,2\n").expect("it has pairs");
    assert_eq!(table.summary(), "standard input: 2 pairs, separated by commas");
    let keys = |name, content: &[u8]| keys(name, content, layout(None), TEXT).expect(name);
    assert_eq!(keys("keys.txt", b"Surname, Given\nAnn\nBo\n")[0], b"Surname, Given");
    assert_eq!(keys("keys.csv", b"\"Surname, Given\",3\n"), [b"Surname, Given"]);
}

#[test]
fn an_explicit_line_format_takes_bytes_unchanged() {
    let exact = |content: &[u8]| publication("p.csv", content, layout(Some(Format::Tsv)), TEXT);
    let bytes = b"\xef\xbb\xbfgr\xf6\xdfe\t\"1\"\t\n";
    assert_eq!(exact(bytes).expect("a pair").listed(), [(b"\xef\xbb\xbfgr\xf6\xdfe".to_vec(), b"\"1\"\t".to_vec())]);
    assert!(exact(b"a\t1\r\n").is_err());
}

#[test]
fn a_legacy_encoding_is_refused_with_its_line_and_advice() {
    let error = read("p.tsv", b"a\t1\ngr\xf6\xdfe\t2\n").expect_err("it is in Latin-1");
    assert!(error.starts_with("p.tsv: line 2 is not valid UTF-8; save the file as UTF-8"), "{error}");
    assert!(error.ends_with("--format tsv accepts any bytes"), "{error}");
}

#[test]
fn likely_mistakes_are_reported_by_line() {
    let warnings = |content: &str| read("p.tsv", content.as_bytes()).expect(content).warnings;
    assert_eq!(warnings("a\t1\nb c\t\nd\t25"), [""; 0]);
    assert!(
        read("-", b"a\t1\nb\t25").expect("two pairs").warnings[0].contains("line 2: the last line has no line end")
    );
    for (content, expected) in [
        ("a\t1\n b\t2\nc \t3\nd\t4\n", "p.tsv, line 2 and 1 more: the key begins or ends with a space"),
        ("a\t1\ne\u{301}\t2\n", "p.tsv, line 2: the key has accents"),
        ("a\u{a0}b\t1\n", "p.tsv, line 1: the key contains an invisible character"),
        ("name\tAlice\nhome\tRome\n", "p.tsv, line 1: this is read as data"),
    ] {
        let warnings = warnings(content);
        assert!(warnings.len() == 1 && warnings[0].starts_with(expected), "{content:?}: {warnings:?}");
    }
}

#[test]
fn column_names_are_suspected_and_the_advice_works() {
    let pairs = |pairs: [(&str, &str); 2]| pairs.map(|(key, value)| (key.into(), value.into())).to_vec();
    for (column_names, rows) in [
        (["vertex", "level"], [("a", "1"), ("b", "2.5")]),
        (["Person", "Alter in Jahren"], [("a", "1"), ("b", "2")]),
        (["customer", "home"], [("c1", "Paris"), ("c2", "Rome")]),
        (["Name", "City"], [("a", "Paris"), ("b", "Rome")]),
        (["email", "id"], [("a", "1"), ("b", "2")]),
        (["Country Name", "2027"], [("a", "1"), ("b", "2")]),
        (["name", "0"], [("a", "1"), ("b", "2")]),
        (["node_id", "7"], [("a", "1"), ("b", "2")]),
    ] {
        for (name, format, separator) in [
            ("p.csv", None, ","),
            ("p.csv", None, "\t"),
            ("-", None, ";"),
            ("p.tsv", None, "\t"),
            ("-", Some(Format::Tsv), "\t"),
        ] {
            let lines = std::iter::once(column_names).chain(rows.map(<[&str; 2]>::from));
            let content = lines.map(|fields| fields.join(separator) + "\n").collect::<String>();
            let read =
                |header| publication(name, content.as_bytes(), Layout { format, header, no_header: false }, TEXT);
            let Publication { suspected_header, warnings, .. } = read(false).expect(&content);
            assert_eq!(suspected_header.is_some(), column_names[1] != "7", "{content:?}");
            let messages: Vec<_> = suspected_header.iter().map(ToString::to_string).chain(warnings).collect();
            assert!(
                matches!(messages[..], [ref message] if message.contains("line 1: ") && message.contains("add --header"))
            );
            let skipped = read(true).expect(&content);
            assert_eq!(
                (skipped.listed(), skipped.pairs.line(0), skipped.warnings),
                (pairs(rows), 2, vec![]),
                "{content:?}"
            );
            let kept = publication(name, content.as_bytes(), Layout { format, header: false, no_header: true }, TEXT)
                .expect(&content);
            assert_eq!(
                (kept.pairs.len(), kept.suspected_header.is_some(), kept.warnings),
                (3, false, vec![]),
                "{content:?}"
            );
        }
    }
}

#[test]
fn ordinary_first_pairs_cause_no_warning() {
    for content in ["a,1\nb,2\n", "a,x\nb,y\n", "v1,x\nv2,y\n", "key,value\na,x\nb,1\n", "a,x\n"] {
        let read = read("p.csv", content.as_bytes()).expect(content);
        assert_eq!((read.warnings, read.suspected_header.is_some()), (vec![], false), "{content:?}");
    }
    let documents = publication("-", b"a\t{\"n\": 1}\nb\t2\nc\t3\n", layout(None), ValueType::Json);
    assert!(documents.expect("it has pairs").suspected_header.is_none());
}

#[test]
fn column_names_that_are_not_a_valid_pair_are_refused_with_advice_that_works() {
    for content in ["vertex,level\na,1\n", "vertex\tlevel\na\t1\n", "vertex level\na 1\n", ",0\na,1\n"] {
        let read = |header| {
            publication("-", content.as_bytes(), Layout { format: None, header, no_header: false }, ValueType::I64)
        };
        let refused = read(false).expect_err(content).to_string();
        assert!(refused.ends_with("if the first line has column names, add --header"), "{refused}");
        assert_eq!(read(true).expect(content).listed(), [(b"a".to_vec(), 1_i64.to_le_bytes().to_vec())]);
    }
}

#[test]
fn skipping_column_names_loses_no_pair_and_no_quotes() {
    let with_header = Layout { format: None, header: true, no_header: false };
    let pairs = |content: &str| publication("-", content.as_bytes(), with_header, TEXT).expect(content).listed();
    assert_eq!(pairs("{\"key\": \"a\", \"value\": \"1\"}\n"), [(b"a".to_vec(), b"1".to_vec())]);
    assert_eq!(pairs("key\tvalue\na\t\"1\"\n"), [(b"a".to_vec(), b"\"1\"".to_vec())]);
    assert_eq!(pairs("value\tnote\tkey\n1\tx\ta\n"), [(b"a".to_vec(), b"1".to_vec())]);
    for content in ["vertex,level\na,1\n", "vertex\tlevel\na\t1\n", "vertex\na\n"] {
        assert_eq!(keys("-", content.as_bytes(), with_header, TEXT).expect(content), [b"a"]);
    }
}

fn gzipped(content: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(content).expect("writing to memory cannot fail");
    encoder.finish().expect("writing to memory cannot fail")
}

/// How a clean file is saved again.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is one more way in which the file differs")]
struct Variant {
    line_end: &'static str,
    last_end: bool,
    blank_lines: bool,
    quoted: bool,
    empty_column: bool,
    /// 0: UTF-8; 1: marked as such; 2 and 3: UTF-16, of either order.
    encoding: u8,
    gzip: bool,
}

prop_compose! {
    fn variant()(
        line_end in prop::sample::select(vec!["\n", "\r\n", "\r"]),
        (last_end, blank_lines, quoted, empty_column, gzip) in any::<(bool, bool, bool, bool, bool)>(),
        encoding in 0_u8..4,
    ) -> Variant {
        // Quoted tables have quoted columns only.
        Variant { line_end, last_end, blank_lines, quoted, empty_column: empty_column && !quoted, encoding, gzip }
    }
}

impl Variant {
    fn content(&self, rows: &[[&str; 2]], separator: &str) -> Vec<u8> {
        let field = |field: &&str| if self.quoted { format!("\"{field}\"") } else { (*field).to_owned() };
        let mut text = String::new();
        for row in rows {
            text += &row.iter().map(field).collect::<Vec<_>>().join(separator);
            text += if self.empty_column { separator } else { "" };
            text += self.line_end;
            text += if self.blank_lines { self.line_end } else { "" };
        }
        let text = if self.last_end { &text[..] } else { text.trim_end_matches(['\r', '\n']) };
        let content = match self.encoding {
            0 => text.as_bytes().to_vec(),
            1 => format!("\u{feff}{text}").into_bytes(),
            2 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
        };
        if self.gzip { gzipped(&content) } else { content }
    }
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn a_file_that_was_saved_again_has_the_same_pairs(
        pairs in prop::collection::btree_map("[a-z][a-z0-9\u{e4} .-]{0,6}[a-z\u{4e00}]", "[a-z0-9.]{1,5}", 1..12),
        variant in variant(),
        with_header: bool,
    ) {
        let rows: Vec<[&str; 2]> = pairs.iter().map(|(key, value)| [&key[..], value]).collect();
        // A first row with this word is taken for a header.
        prop_assume!(with_header || !rows[0].contains(&"key"));
        let expected: Vec<Pair> = pairs.iter().map(|(key, value)| (key.clone().into(), value.clone().into())).collect();
        let column_names = if with_header { vec![["Key", "VALUE "]] } else { vec![] };
        let table = [column_names, rows.clone()].concat();
        for (name, rows, separator) in
            [("p.tsv", &rows, "\t"), ("-", &rows, "\t"), ("p.csv", &table, ","), ("p.csv", &table, ";"), ("p.csv", &table, "\t")]
        {
            let content = variant.content(rows, separator);
            let found = read(name, &content).map(|publication| publication.listed());
            prop_assert_eq!(found, Ok(expected.clone()), "{} {:?}: {}", name, separator, String::from_utf8_lossy(&content));
            let keys = keys(name, &content, layout(None), TEXT).expect("it has keys");
            prop_assert_eq!(keys, expected.iter().map(|(key, _)| key.clone()).collect::<Vec<_>>());
        }
    }
}

/// Files of each format.
const FILES: [&[u8]; 4] = [
    b"vertex-1\t3\r\nvertex-2\t2.5\r\n\r\nvertex-3\t7\r\n",
    b"sep=;\nKey;Value;Note\n\"vertex-1\";3;\"a \"\"b\"\"\"\nvertex-2;2,5;\n",
    b"[{\"key\": \"vertex-1\", \"value\": 3}, {\"key\": {\"base64\": \"gA==\"}, \"value\": \"x\"}]",
    b"\xff\xfea\0\t\x001\0\r\0\n\0b\0\t\x002\0",
];

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn corrupted_or_arbitrary_input_gives_valid_pairs_or_an_error(
        content in prop_oneof![
            disturbed(prop::sample::select(&FILES[..]).prop_map(<[u8]>::to_vec)),
            "(sep=|key|value|[ab1 ,;:\"\t{}\\[\\]#/]|\r|\n|\u{feff}|\u{301}){0,24}".prop_map(String::into_bytes),
        ],
        name in prop::sample::select(vec!["-", "p.csv", "p.jsonl"]),
        header: bool,
        kind in prop::sample::select(ValueType::ALL),
    ) {
        for format in [None, Some(Format::Tsv), Some(Format::Csv), Some(Format::Jsonl), Some(Format::Lines)] {
            let layout = Layout { format, header, no_header: false };
            let lines = decode(&content).map_or(1, |text| LineNumbers::new(&text).at(text.len()));
            if let Ok(found) = publication(name, &content, layout, kind) {
                prop_assert!(found.pairs.iter().all(|(key, _)| !key.is_empty()));
                prop_assert!(format == Some(Format::Tsv) || found.pairs.numbered_keys().all(|(line, _)| (1..=lines).contains(&line)));
            }
            let _ = keys(name, &content, layout, kind);
        }
    }
}

#[test]
fn the_extension_decides_the_format() {
    let format = |name: &str| Format::of_name(Path::new(name));
    assert_eq!(format("a/levels.CSV"), Some(Format::Csv));
    assert_eq!(format("levels.csv.gz"), Some(Format::Csv));
    assert_eq!(format("levels.ndjson"), Some(Format::Jsonl));
    for name in ["levels.tsv", "levels.txt", "csv", "levels.csv/part-1", "levels.gz", "/dev/null"] {
        assert_eq!(format(name), None, "{name}");
    }
}
