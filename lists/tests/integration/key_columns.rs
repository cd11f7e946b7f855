//! A reader's table gives every key of its column, or a message that shows no key.

use proptest::prelude::*;
use silhouette_fuzz::config;
use silhouette_lists::{KeyColumn, KeyKind, read_key_column, wrong_column_warning};

fn read(text: &str, kind: KeyKind, column: &str) -> Result<KeyColumn, String> {
    read_key_column(text, kind, &column.parse().expect(column)).map_err(|error| error.to_string())
}

/// The warning after these keys were read without `--column`.
fn warning(text: &str, kind: Option<KeyKind>, keys: &[&str]) -> Option<String> {
    wrong_column_warning(text, kind, &keys.iter().map(|key| key.as_bytes().to_vec()).collect::<Vec<_>>())
}

#[test]
fn keys_keep_their_order_their_repeats_and_their_lines_even_if_they_are_invalid() {
    let text = "# visits\nid;URL\n1;b.example\n\n2;\"https://a.example/x;y\"\n3;b.example\n4;not a host\n5;localhost";
    let expected =
        [(3, "b.example"), (5, "https://a.example/x;y"), (6, "b.example"), (7, "not a host"), (8, "localhost")];
    for column in ["url", "2", "url,id"] {
        let KeyColumn { keys, warnings } = read(text, KeyKind::Domain, column).expect(column);
        assert_eq!(keys, expected.map(|(line, key)| (line, key.to_owned())), "{column}");
        assert_eq!(warnings, [""; 0]);
    }
}

#[test]
fn a_table_that_cannot_be_read_is_refused_without_showing_a_key() {
    for (text, column, expected) in [
        ("id,url\n1,secret.example\n2,\n", "url", "line 3: there is no key in the selected column"),
        ("id,url\n1,secret.example\n2,\"secret.example\n", "url", "line 3: a quote is never closed"),
        ("id,url\n1,secret.example\n", "link", "a table of 2 columns; select the keys with --column url"),
        ("1,secret.example\n2,secret.example\n", "url", "select the keys with --column 2"),
        ("[\"secret.example\"]", "1", "omit --column"),
        ("{\"id\": 1, \"url\": \"secret.example\"}\n", "2", "extract the keys"),
    ] {
        let error = read(text, KeyKind::Host, column).expect_err(text);
        assert!(error.contains(expected) && !error.contains("secret"), "{error}");
    }
}

#[test]
fn a_row_that_is_left_out_or_may_be_misread_gets_a_warning_without_its_key() {
    for (text, kind, expected) in [
        ("1,a.example\n#2,secret.example\n3,b.example\n", KeyKind::Host, "line 2: this is treated as a comment"),
        ("ann,(secret)\nbo,a.example\ncy,b.example\n", KeyKind::Host, "line 1: this is treated as the header row"),
        ("secret.example\nid,url\n1,a.example\n2,b.example\n", KeyKind::Host, "line 1: this is above the header row"),
        ("id,word\n1,secret\n2,other\n", KeyKind::Text, "line 1: this looks like a column name"),
        ("1,a\n2,secret,x\n3,b\n4,c\n5,d,y\n", KeyKind::Text, "line 2 and 1 more: the row has a different number"),
        ("#1,secret.example\n", KeyKind::Host, "no row with a key"),
    ] {
        let warnings = read(text, kind, "2").expect(text).warnings.join("\n");
        assert!(warnings.contains(expected) && !warnings.contains("secret"), "{text:?}: {warnings}");
    }
}

#[test]
fn selecting_a_column_of_labels_gets_a_warning_that_names_the_column_of_hosts() {
    let text = "url,threat,referrer\na.example,malware,c.example\nb.example,phishing,d.example\n";
    let warnings = |column| read(text, KeyKind::Domain, column).expect(column).warnings;
    assert_eq!(warnings("threat"), ["column 1 has hosts, which are not looked up; to look them up, use --column url"]);
    assert!(warnings("url").is_empty() && warnings("referrer").is_empty());
}

#[test]
fn the_column_of_hosts_is_also_named_in_a_single_row_and_beside_sink_addresses() {
    for text in ["1,a.example,malware\n", "0.0.0.0,a.example,malware\n0.0.0.0,b.example,phishing\n"] {
        let warnings = read(text, KeyKind::Domain, "3").expect(text).warnings.join("\n");
        assert!(warnings.ends_with("use --column 2"), "{text:?}: {warnings}");
    }
}

#[test]
fn hosts_or_hashes_in_a_column_that_is_not_looked_up_get_a_warning() {
    let host = Some(KeyKind::Domain);
    for (text, kind, keys, expected) in [
        ("id,url\n1,https://a.example/\n", host, &["id", "1"][..], "--column url"),
        ("id,url\n1,https://a.example/\n", None, &["id", "1"], "--column url"),
        ("1,a.example\n", host, &["1"], "--column 2"),
        ("127.0.0.1\ta.example\n127.0.0.1\tb.example\n", host, &["127.0.0.1"; 2], "--column 2"),
        ("192.0.2.1,a.example\n192.0.2.2,b.example\n", host, &["192.0.2.1", "192.0.2.2"], "--column 2"),
        ("10,ab12\n11,cd34\n", Some(KeyKind::Hex), &["10", "11"], "column 2 has hashes"),
        ("id,name\n1,ann\n", Some(KeyKind::Text), &["id", "1"], "a table of 2 columns"),
        ("1,ann\n", Some(KeyKind::Text), &["1"], "a table of 2 columns"),
    ] {
        assert!(warning(text, kind, keys).is_some_and(|warning| warning.contains(expected)), "{text:?}");
    }
}

#[test]
fn keys_from_the_right_column_get_no_warning() {
    let host = Some(KeyKind::Domain);
    for (text, kind, keys) in [
        ("", host, &[][..]),
        ("a.example\nb.example\n", host, &["a.example", "b.example"]),
        ("a.example,7\nb.example,8\n", host, &["a.example", "b.example"]),
        ("https://a.example/x,y\n", host, &["https://a.example/x,y"]),
        ("id,key\n1,a.example\n", host, &["a.example"]),
        ("id,key\n1,ann\n", Some(KeyKind::Text), &["ann"]),
        ("two words\nthree more words\n", Some(KeyKind::Text), &["two words", "three more words"]),
        ("a.example\t192.0.2.1\nb.example\t192.0.2.2\n", None, &["a.example", "b.example"]),
    ] {
        assert_eq!(warning(text, kind, keys), None, "{text:?}");
    }
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn any_mix_of_syntax_is_read_or_refused(
        parts in prop::collection::vec(prop::sample::select(vec![
            "a.example", "\u{e9}", "7", "ab", "url", " ", "\t", "\n", "\n", "\r", ",", ";", "\"", "#", ":", "[", "sep=",
        ]), 0..24),
        kind in prop::sample::select(KeyKind::ALL.to_vec()),
        column in prop::sample::select(vec!["1", "2", "url"]),
    ) {
        let text = parts.concat();
        warning(&text, Some(kind), &parts);
        if let Ok(KeyColumn { keys, .. }) = read(&text, kind, column) {
            prop_assert!(keys.is_sorted_by(|(one, _), (next, _)| one < next));
        }
    }
}
