//! Pairs and keys in tables whose columns are not selected.

use super::super::{
    items::{Read, Values},
    *,
};
use super::{ValueType, source};

type Listed = Result<Vec<(usize, String, String)>, String>;

fn read_as(name: &str, text: &str, has_header: Option<bool>, kind: Option<ValueType>) -> Result<Read, String> {
    let layout = Layout { format: None, header: has_header == Some(true), no_header: has_header == Some(false) };
    let values = if kind.is_some() { Values::Required } else { Values::Ignored };
    let file = InputFile { source: &source(name), layout, columns: None, is_for_round: true };
    file.read(text, kind.unwrap_or_default(), values).map_err(|problem| problem.to_string())
}

/// Reads a file that is named as CSV. Without a type, it reads only the keys.
fn listed(text: &str, has_header: Option<bool>, kind: Option<ValueType>) -> Listed {
    read_as("pairs.csv", text, has_header, kind).map(|read| read.listed())
}

fn read(text: &str) -> Listed {
    listed(text, None, Some(ValueType::Text))
}

/// Reads a file whose name implies no format.
fn typed(text: &str, kind: ValueType) -> Listed {
    read_as("-", text, None, Some(kind)).map(|read| read.listed())
}

fn text(text: &str) -> Listed {
    typed(text, ValueType::Text)
}

fn form(text: &str) -> Option<&'static str> {
    read_as("-", text, None, Some(ValueType::Text)).expect(text).form
}

fn pair(line: usize, key: &str, value: &str) -> (usize, String, String) {
    (line, key.into(), value.into())
}

#[test]
fn records_are_keys_and_values() {
    let text = "a,1\r\n\"b,\"\"c\"\"\",\"line\nend\"\nd,\n";
    assert_eq!(read(text), Ok(vec![pair(1, "a", "1"), pair(2, "b,\"c\"", "line\nend"), pair(4, "d", "")]));
    assert_eq!(read(""), Ok(vec![]));
    let keys = vec![pair(1, "a", ""), pair(2, "b,\"c\"", ""), pair(4, "d", "")];
    assert_eq!(listed(text, None, None), Ok(keys));
}

#[test]
fn one_table_is_read_however_it_was_saved() {
    let expected = [("a", "1"), ("b", "2,5"), ("c d", "")];
    for text in [
        "a,1\nb,\"2,5\"\nc d,\n",
        "a,1\r\rb,\"2,5\"\rc d,",
        "a;1\r\nb;2,5\r\nc d;\r\n",
        "# exported today\na,1\nb,\"2,5\"\nc d,\n",
        "\"a\", \"1\"\n\"b\", \"2,5\"\n\"c d\", \"\"\n",
        "sep=;\na;1\nb;2,5\nc d;\n",
        "a\t1\nb\t2,5\nc d\t\n",
        "\"a\",\"1\"\n\"b\",\"2,5\"\n\"c d\",\"\"\n",
        "a,1,,\nb,\"2,5\",,\n,,,\nc d,,,\n",
        "KEY , Value\na,1\nb,\"2,5\"\nc d,\n",
        "key;value\r\na;1\r\nb;2,5\r\nc d;\r\n",
        "Id,Label\na,1\nb,\"2,5\"\nc d,\n",
        "value,note,key\n1,x,a\n\"2,5\",x,b\n,x,c d\n",
        "key,value\na,1\nkey,value\nb,\"2,5\"\nc d,\n",
        "# exported today\nA report,\n,\nkey,value\na,1\nb,\"2,5\"\nc d,\n",
    ] {
        let found = read(text).unwrap_or_else(|error| panic!("{error}: {text:?}"));
        let found: Vec<_> = found.into_iter().map(|(_, key, value)| (key, value)).collect();
        assert_eq!(found, expected.map(|(key, value)| (key.into(), value.into())), "{text:?}");
    }
    assert_eq!(read("a, 1\nb, 2\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "2")]));
    assert_eq!(read("a, 1\nb,2\n"), Ok(vec![pair(1, "a", " 1"), pair(2, "b", "2")]));
}

#[test]
fn names_select_the_columns() {
    let text = "value,note,key\n3,x,a\n4,y,b\n";
    let titled = |text, values| listed(text, Some(true), values);
    assert_eq!(titled(text, Some(ValueType::Text)), Ok(vec![pair(2, "a", "3"), pair(3, "b", "4")]));
    assert_eq!(titled("key\na\n", None), Ok(vec![pair(2, "a", "")]));
    assert_eq!(titled("email,id\na,1\n", None), Ok(vec![pair(2, "a", "")]));
    let missing = titled("key,level,note\na,3,x\n", Some(ValueType::Text));
    assert_eq!(missing, Err("line 1: no column is named \"value\"".to_owned()));
    assert_eq!(listed("key,value\n", Some(false), Some(ValueType::Text)), Ok(vec![pair(1, "key", "value")]));
}

#[test]
fn a_bad_record_is_named_by_line_and_field() {
    let message = |text, kind| listed(text, None, Some(kind)).expect_err("it is wrong");
    assert_eq!(message("a,1\nb\nc,3\n", ValueType::Text), "line 2: the number of fields is 1, but must be 2");
    assert_eq!(message("a,1,2\n", ValueType::Text), "line 1: the number of fields is 3, but must be 2");
    assert_eq!(message("a,1\r\n\r\nb\r\nc,3", ValueType::Text), "line 3: the number of fields is 1, but must be 2");
    assert_eq!(message("a,1\r\rb\rc,3", ValueType::Text), "line 3: the number of fields is 1, but must be 2");
    assert_eq!(message("a,1\n,2\n", ValueType::Text), "line 2, key: the key is empty");
    assert_eq!(message("a,1\nb,x\n", ValueType::F64), "line 2, value: the value is not a valid f64");
    assert_eq!(message("a,\"1\n2\"\nb,x\n", ValueType::Json), "line 1, value: the value is not a valid JSON document");
    assert_eq!(message("key,value,note\na,1\n", ValueType::Text), "line 2: the number of fields is 2, but must be 3");
}

#[test]
fn ambiguous_input_is_refused_with_advice() {
    assert!(read("a,1\nb,\"2\nc,3\n").expect_err("a quote is open").starts_with("line 2: a quoted field"));
    for text in ["1;2,5\n2;3,5\n", "Alder, Ann;red\n", "a,x;y;z\n", "1;2;0,5\n"] {
        assert!(read(text).expect_err("commas or semicolons").contains("sep=;"));
    }
    assert_eq!(read("sep=,\n1;2,5\n"), Ok(vec![pair(2, "1;2", "5")]));
    assert_eq!(read("\"x;y\",5\n"), Ok(vec![pair(1, "x;y", "5")]));
    assert_eq!(read("a,\"x;y\"\n"), Ok(vec![pair(1, "a", "x;y")]));
    assert!(
        text(
            "ann|3,5
"
        )
        .expect_err("bars or commas")
        .contains("`sep=,` or `sep=|`")
    );
    assert!(
        read("A report,\n,\na,1\n")
            .expect_err("a title is not a pair")
            .starts_with("line 1: this looks like a caption")
    );
    assert!(
        read("a,1\nkey,value\nb,2\n").expect_err("a pair is not a note").contains("above the header row in line 2")
    );
}

#[test]
fn pairs_are_read_byte_for_byte() {
    assert_eq!(text(""), Ok(vec![]));
    assert_eq!(text("a\t1\nb\t\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "")]));
    assert_eq!(text("a b\t 1 "), Ok(vec![pair(1, "a b", " 1 ")]));
    assert_eq!(text("a\t1\t2\n"), Err("line 1: the number of fields is 3, but must be 2".to_owned()));
    assert_eq!(text("a\t\"1\"\nb\t2\t\n"), Ok(vec![pair(1, "a", "\"1\""), pair(2, "b", "2")]));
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
    let json = typed("\"a\"\t\"1\"\n", ValueType::Json);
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
    let numbers = typed("key\tvalue\na\t1\n", ValueType::U64);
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
        "ann: 3\nbo: 5\n",
        "ann: red, green\n",
        "(ann,red)\n(bo,green)\n",
        "('ann', 3)\n",
        "'ann' 3\n",
    ] {
        let flag = if content.contains(',') { "--format csv" } else { "--column 1,2" };
        assert!(text(content).expect_err(content).ends_with(flag), "{content:?}");
    }
    for content in
        ["Alder, 3\n", "2001:db8::,1\n", "Route 66,3\nMain Street,5\n", "a,see: b\n", "note: 7\nthe 9\n", "(a) b,c\n"]
    {
        assert!(text(content).is_ok(), "{content:?}");
    }
}

#[test]
fn a_bad_line_is_named_by_line_and_column() {
    let message = |content| text(content).expect_err(content);
    assert_eq!(message("a\t1\nb 2\nc\t3\n"), "line 2: there is no tab between key and value");
    assert_eq!(message("no tab\n"), "line 1: there is no tab, comma or semicolon between key and value");
    assert_eq!(message("a 1\nb\nc 3\n"), "line 2: there is no tab between key and value");
    assert_eq!(message("a\t1\r\r\n\t2"), "line 3, key: the key is empty");
    assert!(message("a report\t\n\t\na\t1\n").starts_with("line 1: this looks like a caption"));
    assert_eq!(message("a,1\nb\nc,3\n"), "line 2: the number of fields is 1, but must be 2");
    assert_eq!(message("one\ntwo\nthree, four\n"), "line 1: there is no tab, comma or semicolon between key and value");
    assert!(message("{\n\t\"key\": \"a\" 1\n}\n").starts_with("line 2, column 13: invalid JSON"));
    let message = |kind, content| typed(content, kind).expect_err(content);
    assert_eq!(message(ValueType::F64, "a\t1\nbcd\tx\n"), "line 2, value: the value is not a valid f64");
    assert_eq!(message(ValueType::F64, "a,1\nbcd,x\n"), "line 2, value: the value is not a valid f64");
    let document = message(ValueType::Json, "a\t{\"b\": tru}\n");
    assert_eq!(document, "line 1, value: the value is not a valid JSON document");
}

#[test]
fn keys_may_be_read_from_a_published_file() {
    let found = |content| -> Result<Vec<_>, String> {
        let read = read_as("-", content, None, None)?;
        Ok(read.listed().into_iter().map(|(_, key, _)| key).collect())
    };
    for content in ["a\nb\ta value\n\n  \na\n", "a\r\nb\r\na", "\"a\"\n\"b\"\n\"a\"\n"] {
        assert_eq!(found(content), Ok(vec!["a".to_owned(), "b".to_owned(), "a".to_owned()]), "{content:?}");
    }
    assert!(found("Surname, Given\nOther, Given\n").is_err_and(|refusal| refusal.contains("--format lines")));
    assert_eq!(found("a\n\tb\n"), Err("line 2, key: the key is empty".to_owned()));
    assert_eq!(found(""), Ok(vec![]));
}

#[test]
fn quotes_that_a_spreadsheet_may_have_added_between_tabs_are_refused() {
    for content in
        ["a\tb\nc\t\"say \"\"hi\"\"\"\n", "a\tb\nc\t\"x\ny\tz\"\n", "a\tb\n\"Alder, Ann\"\tc\n", "1\tNA\n2\t\"red\"\n"]
    {
        assert!(
            text(content).expect_err(content).starts_with("line 2: the text is in quotes as in CSV"),
            "{content:?}"
        );
    }
    let documents = typed("a\t\"red, green\"\nb\t2\n", ValueType::Json);
    assert_eq!(documents, Ok(vec![pair(1, "a", "\"red, green\""), pair(2, "b", "2")]));
}

#[test]
fn columns_are_turned_only_by_both_names() {
    let with_header = |text| listed(text, Some(true), Some(ValueType::Text));
    assert_eq!(with_header("value,count\n200,15\n"), Ok(vec![pair(2, "200", "15")]));
    assert!(with_header("level,key\n1,a\n").is_err());
}

#[test]
fn a_space_before_a_quote_counts_as_padding() {
    assert_eq!(text("ann, \"red, green\"\nbo, blue\n"), Ok(vec![pair(1, "ann", "red, green"), pair(2, "bo", "blue")]));
}

/// The first key of a file whose name implies no format, if it is said to have a header row.
fn first_key_below_header(text: &str, kind: Option<ValueType>) -> Result<String, String> {
    read_as("-", text, Some(true), kind).map(|read| read.listed().remove(0).1)
}

#[test]
fn a_stated_header_row_never_takes_the_place_of_a_pair() {
    for content in [
        "# setting\tvalue\nann\tlocalhost\nbo\t8080\ncy\t3\n",
        "# student,mark\nann,absent\nbo,3\ncy,4\n",
        "# exported Jan 8, 2027\nFrucht,Farbe\nann,rot\nbo,braun\n",
        "# made by a script\nname\tcount\nann\t3\n",
        "vertex core number\nann 3\nbo 4\n",
        "name,tags\nann,x|y\nbo,z|w,\ncy,a|b,\n",
    ] {
        assert_eq!(first_key_below_header(content, Some(ValueType::Text)), Ok("ann".to_owned()), "{content:?}");
    }
    for (content, kind) in [
        ("## name and count\nann\t3\nbo\t4\n", Some(ValueType::Text)),
        ("name,\nann,absent\nbo,3\ncy,4\n", Some(ValueType::Text)),
        ("# my staff\nann\nbo\n", None),
    ] {
        let refusal = first_key_below_header(content, kind).expect_err(content);
        assert!(refusal.starts_with("line 2: the column names may be here or in line 1"), "{refusal}");
    }
}

#[test]
fn keys_are_looked_up_whatever_the_other_columns_have() {
    for content in ["name\tid\tscore\nann\t17\t3\nbo\t18\t4\n", "name\tnote\nann\t\"x, y\"\nbo\tz\n"] {
        assert_eq!(first_key_below_header(content, None), Ok("ann".to_owned()), "{content:?}");
    }
}

#[test]
fn a_bar_does_not_cut_keys_that_have_a_count_after_a_space() {
    assert!(text("sp|P12345 3\ntr|Q67890 4\n").is_err_and(|refusal| refusal.contains("`sep=|` or `sep= `")));
    assert_eq!(text("sep= \nsp|P12345 3\n"), Ok(vec![pair(2, "sp|P12345", "3")]));
}

#[test]
fn numbers_after_a_space_need_not_be_finite() {
    assert_eq!(text("a 0\nb inf\nc NaN\n"), Ok(vec![pair(1, "a", "0"), pair(2, "b", "inf"), pair(3, "c", "NaN")]));
}

#[test]
fn one_row_does_not_remove_quotes_or_spaces() {
    assert!(text("\"Heroes\"\t1977\n1999\t1982\n").is_err_and(|refusal| refusal.contains("--format tsv to keep")));
    let rows: Vec<_> = (0..100).map(|number| format!("k{number},\n")).collect();
    let pairs = read(&format!("{}z,  indented\n", rows.concat())).expect("it is a table");
    assert_eq!(pairs.last(), Some(&pair(101, "z", "  indented")));
}

#[test]
fn a_row_without_a_value_does_not_make_a_comma_in_the_keys_the_separator() {
    let content = "Alder, Ann;3\nBirch, Bo;5\nCedar, Cy;7\nElm, Ed\n";
    assert!(text(content).is_err_and(|refusal| refusal.contains("`sep=,` or `sep=;`")));
}

#[test]
fn the_byte_order_mark_of_a_file_that_was_joined_to_another_is_no_part_of_a_key() {
    assert_eq!(read("sep=;\n\u{feff}ann;3,5\r\n"), Ok(vec![pair(2, "ann", "3,5")]));
    let joined = read("key,value\nann,3\n\u{feff}key,value\nbo,5\n");
    assert_eq!(joined, Ok(vec![pair(2, "ann", "3"), pair(4, "bo", "5")]));
}
