//! The files of `round publish` and `round get`, which may be dictionaries and have selected columns.

use super::*;

const NUMBERS: ValueType = ValueType::I64;

/// Calls `read` with a file of this name. `flags` is `--header`, or else the argument of `--column`.
fn with_file<T>(
    name: &str,
    flags: &str,
    read: impl FnOnce(InputFile<'_>) -> Result<T, InputError>,
) -> Result<T, String> {
    let columns = flags.trim_start_matches("--header").trim().parse().ok();
    let layout = Layout { format: None, header: flags.starts_with("--header"), no_header: false };
    let source = Source::from(OsString::from(name));
    read(InputFile { source: &source, layout, columns: columns.as_ref(), is_for_round: true })
        .map_err(|error| error.to_string())
}

fn publish(name: &str, flags: &str, content: &str) -> Result<Publication, String> {
    with_file(name, flags, |file| file.publication(&content.as_bytes().into(), NUMBERS, true))
}

fn look_up(name: &str, flags: &str, content: &str) -> Result<Vec<String>, String> {
    let found = with_file(name, flags, |file| file.keys(content.as_bytes(), NUMBERS))?;
    assert_eq!(found.warnings, [""; 0], "{content}");
    Ok(found.keys.keys().map(|key| String::from_utf8_lossy(key).into_owned()).collect())
}

/// Files with the pairs `alice` = 3 and `bob` = 5, and the flags that select them.
const FILES: [(&str, &str, &str); 24] = [
    ("years.csv", "name,2027", "name,2026,2027\nalice,1,3\nbob,2,5\n"),
    ("feed.csv", "1,2", "# A feed\n\"alice\", \"3\"\n\"bob\", \"5\"\n\x1a"),
    ("r.tsv", "--header", "\"name\"\t\"count\"\n\"alice\"\t3\n\"bob\"\t5\n"),
    ("wide.csv", "Name,Staff", "Name,Seat,Staff\nalice,\"Bern, Switzerland\",3\nbob,\"Graz, Austria\",5\n"),
    ("wide.csv", "name,staff", "\u{feff}Staff;Name;Share\r\n3;alice;0,5\r\n\r\n5;bob;1,5\r\n"),
    ("wide.txt", "name,count", "age, name, count\n31, alice, 3\n45, bob, 5\n"),
    ("wide.tsv", "name,3", "name\tcity\tcount\nalice\tBern, CH\t3\nname\tcity\tcount\nbob\t\t5\n"),
    ("wide.txt", "name,count", "name|city|count\nalice|Bern|3\nbob|Graz, AT|5\n"),
    ("aligned.txt", "name,count", "name   age  count\nalice  31   3\nbob    45   5\n"),
    ("numpy.txt", "name,count", "# name,count\nalice,3\nbob,5\n"),
    ("pandas.csv", "name,count", ",name,count\n0,alice,3\n1,bob,5\n"),
    ("r.csv", "name,count", "\"\",\"name\",\"count\"\n\"1\",\"alice\",3\n\"2\",\"bob\",5\n"),
    ("r.txt", "name,count", "\"name\" \"city\" \"count\"\n\"alice\" \"St Gallen\" 3\n\"bob\" \"Graz\" 5\n"),
    ("vector.txt", "--header 1,2", "\"x\"\n\"alice\" 3\n\"bob\" 5\n"),
    ("untitled.csv", "2,3", "31,alice,3\n45,bob,5\n"),
    ("titled.csv", "--header 2,3", "age,name,count\n31,alice,3\n45,bob,5\n"),
    ("spaces.txt", "1,2", "alice 3\nbob 5\n"),
    ("records.json", "name,n", r#"[{"name": "alice", "n": 3, "x": null}, {"n": 5, "name": "bob"}]"#),
    ("-", "name,n", "{\"name\": \"alice\", \"n\": 3}\n{\"name\": \"bob\", \"n\": \"5\"}\n"),
    ("rows.json", "1,2", r#"[["alice", 3], ["bob", 5]]"#),
    ("dictionary.json", "", "{\n  \"alice\": 3,\n  \"bob\": 5\n}\n"),
    ("-", "", "{\r\n\t\"alice\": 3,\r\n\t\"bob\": 5\r\n}"),
    ("-", "", "{\"key\":\"alice\",\"value\":3}\n{\"key\":\"bob\",\"value\":5}\n"),
    ("pairs.txt", "", "[{\"key\":\"alice\",\"value\":3},\n{\"key\":\"bob\",\"value\":5}]\n"),
];

#[test]
fn the_same_flags_publish_a_file_and_look_its_keys_up() {
    let pairs = [(b"alice".to_vec(), 3_i64.to_le_bytes().to_vec()), (b"bob".to_vec(), 5_i64.to_le_bytes().to_vec())];
    for (name, flags, content) in FILES {
        let published = publish(name, flags, content).expect(content);
        assert_eq!((&published.listed()[..], &published.warnings[..]), (&pairs[..], &[][..]), "{content}");
        assert_eq!(look_up(name, flags, content).expect(content), ["alice", "bob"], "{content}");
    }
}

#[test]
fn keys_that_are_probably_not_the_intended_ones_are_refused_with_advice_that_works() {
    for (name, flags, content, column) in [
        ("commas.txt", "", "alice,3\nbob,5\n", "1"),
        ("semicolons.txt", "", "alice;3\nbob;5\n", "1"),
        ("bars.txt", "", "alice|3\nbob|5\n", "1"),
        ("spaces.txt", "", "alice 3\nbob 5\n", "1"),
        ("spaces.txt", "--header", "name count\nalice 3\nbob 5\n", "name"),
        ("-", "", "{\"name\": \"alice\"}\n{\"name\": \"bob\"}\n", "name"),
        ("pandas.csv", "--header", ",name\n0,alice\n1,bob\n", "name"),
        ("pandas.tsv", "--header", "\tname\n4\talice\n7\tbob\n", "name"),
        ("wide.csv", "", "31,alice,Bern\n45,bob,Graz\n", "2"),
    ] {
        let refusal = look_up(name, flags, content).expect_err(content);
        assert!(refusal.contains("--column"), "{content}: {refusal}");
        assert_eq!(look_up(name, column, content).expect(content), ["alice", "bob"]);
    }
}

#[test]
fn keys_may_contain_separators_or_begin_like_a_comment() {
    for (flags, content, first) in [
        ("", "Alder, Ann\nbob\ncarol\n", "Alder, Ann"),
        ("full name", "full name\nAnn Alder\nBob Birch\n", "Ann Alder"),
        ("word", "word\nword\nthe\n", "word"),
        ("tag", "tag,count\n#rust,3\n#go,5\n", "#rust"),
    ] {
        assert_eq!(look_up("keys.txt", flags, content).expect(content)[0], first, "{content}");
    }
    let lines = keys("-", b"\xef\xbb\xbfAlder, Ann\r\n\"Birch\"\tBo\r\n", layout(Some(Format::Lines)), NUMBERS);
    assert_eq!(lines.expect("whole lines"), [&b"Alder, Ann"[..], b"\"Birch\"\tBo"]);
}

#[test]
fn a_column_of_a_named_format_is_not_split_or_unquoted_as_another_format_would_be() {
    assert_eq!(look_up("a.csv", "1", "Ann Alder\nBob Birch\n").expect("one column")[0], "Ann Alder");
    let layout = layout(Some(Format::Tsv));
    let found = with_file("-", "2", |file| InputFile { layout, ..file }.keys(b"1\t\"Big\" Bob\n", NUMBERS));
    assert_eq!(found.expect("two columns").keys.get(0).0, b"\"Big\" Bob");
}

#[test]
fn nested_json_and_the_row_names_of_r_are_refused() {
    for (name, flags, content, expected) in [
        ("a.json", "", r#"{"name": {"0": "alice"}, "count": {"0": 3}}"#, "what is nested"),
        ("-", "", r#"{"keys": ["alice", "bob"]}"#, "what is nested"),
        ("r.tsv", "--header", "\"name\"\t\"count\"\n\"1\"\t\"alice\"\t3\n", "row numbers"),
    ] {
        let refusal = look_up(name, flags, content).expect_err(content);
        assert!(refusal.contains(expected), "{content}: {refusal}");
    }
}

#[test]
fn lines_above_a_named_header_row_are_skipped_with_a_warning() {
    let published =
        publish("a.csv", "name,count", "Source: a survey, 2020\nname,x,count\nalice,y,3\n").expect("a table");
    assert_eq!(published.pairs.len(), 1);
    assert_eq!(published.warnings, ["a.csv, line 2: the lines above this header row are ignored"]);
}

#[test]
fn a_dictionary_of_words_may_have_the_words_key_and_value() {
    assert_eq!(publish("a.json", "", r#"{"key": 2, "value": 1, "of": 7}"#).expect("a dictionary").pairs.len(), 3);
    assert_eq!(publish("a.json", "", r#"{"key": 2, "value": 1}"#).expect("a pair").pairs.get(0).0, b"2");
    assert!(publish("a.json", "", r#"{"key": "a", "valeu": 1}"#).is_err());
}

#[test]
fn a_refusal_names_the_place_and_the_remedy_but_no_content() {
    for (name, flags, content, expected) in [
        ("a.csv", "", "name,x,count\nsecret,y,3\n", "choose the columns with --column KEY,VALUE"),
        ("a.json", "", r#"[{"name": "secret", "n": 3}]"#, "choose the columns with --column KEY,VALUE"),
        ("a.csv", "name,cuont", "name,x,count\nsecret,y,3\n", "line 1: no column is named \"cuont\""),
        ("a.jsonl", "", r#"{"secret": 1, "n": 3}"#, "choose the columns with --column KEY,VALUE"),
        ("-", "--header 1,2", r#"[["name", "n"], ["secret", 3]]"#, "JSON has no header row"),
        ("a.csv", "--header", ",count\n0,3\n1,5\n", "may hold row numbers; choose the keys with --column"),
        ("a.csv", "", ",count\n0,3\n1,5\n", "add --header"),
        ("a.txt", "1,2", "secret 3,5\nother 4,5\n", "at their commas or semicolons with --format csv"),
        ("a.csv", "", "a,\"secret\" one\nb,c\n", "line 1: the field goes on after its closing quote"),
        ("a.csv", "1,4", "secret,y,3\n", "line 1: there is no column 4"),
        ("a.csv", "1,3", "name,x,count\nsecret,y,3\n", "add --header"),
        ("a.csv", "name,count", "name,x,count\nsecret,y,1,000\n", "line 2: the number of fields is 4, but must be 3"),
        ("a.csv", "name,count", "name,x,count\n,y,3\n", "line 2, key: the key is empty"),
        ("a.json", "name,n", r#"{"rows": [{"name": "secret", "n": 3}]}"#, "has no field \"name\""),
        ("a.json", "", "{\"secret\": 1,\n\"secret\": 2}", "line 2: the key is the same as in line 1"),
    ] {
        let message = publish(name, flags, content).expect_err(content);
        assert!(message.contains(expected) && !message.contains("secret"), "{message}");
    }
}
