//! A reader's table gives every key of its column, or a message that shows no key.

use proptest::{prelude::*, sample::select};
use silhouette_fuzz::config;
use silhouette_lists::{KeyColumn, KeyFile, KeyKind, KeyLayout, read_key_column, read_keys, wrong_column_warning};

use crate::outcome::try_read;

const LINES: KeyLayout<'_> = KeyLayout::Lines { has_titles: false };
const CSV: KeyLayout<'_> = KeyLayout::Csv { has_titles: false };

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
fn a_url_that_an_unquoted_comma_may_have_cut_gets_a_warning_even_without_a_selected_column() {
    let warnings = |last_row: &str| {
        let text = format!("url,title\nhttps://a.example/,News\n{last_row}\n");
        read_keys(text.as_bytes(), KeyKind::Url, CSV).expect(last_row).column.warnings.join("\n")
    };
    assert!(warnings("https://b.example/?ids=1,2,3,Docs").contains("line 3: the row has a different number"));
    assert_eq!(warnings("\"https://b.example/?ids=1,2,3\",Docs"), "");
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

/// Titles, and six rows in which `%` stands for their number.
fn table(titles: &str, rows: &[&str]) -> String {
    let row = |(number, row): (u8, &&str)| row.replace('%', &number.to_string()) + "\n";
    (1..=6).zip(rows.iter().cycle()).map(row).fold(titles.to_owned(), |text, row| text + &row)
}

/// The last word of some advice.
fn advised_column(advice: &str) -> Option<&str> {
    advice.rsplit_once("--column ").map(|(_, column)| column).filter(|column| !column.contains(' '))
}

#[test]
fn publishers_and_readers_are_advised_the_column_that_has_the_keys() {
    const SQUID: &str =
        "17989123.1  120 10.0.0.% TCP_MISS/200 512 GET https://s%.example/a ann.lee DIRECT/192.0.2.1 text/html";
    const TUNNEL: &str =
        "17989123.1  120 10.0.0.% TCP_TUNNEL/200 512 CONNECT s%.example:443 ann.lee DIRECT/192.0.2.1 -";
    const FAILED: &str = "17989123.1  0 10.0.0.% NONE/000 0 NONE error:transaction-end-before-headers - HIER_NONE/- -";
    const APACHE: &str = "pc%.corp.example - ann.de [02/Jan/2027:10:00:00 +0000] \"GET https://s%.example/a HTTP/1.1\" 200 5 \
                          \"https://r%.example/\" \"Mozilla/5.0 (X11; Linux) AppleWebKit/537.36 (KHTML, like Gecko)\"";
    const NGINX: &str =
        "192.0.2.% - - [02/Jan/2027:10:00:00 +0000] \"GET /a HTTP/1.1\" 200 5 \"https://s%.example/a\" \"curl\"";
    const ZEEK: &str = "#separator \\x09\n#fields\tts\tid.orig_h\tid.resp_h\thost\turi\treferrer\n\
                        #types\ttime\taddr\taddr\tstring\tstring\tstring\n";
    for (titles, rows) in [
        ("", &[SQUID][..]),
        ("", &[SQUID, TUNNEL, TUNNEL]),
        ("", &[SQUID, FAILED, FAILED, SQUID, FAILED]),
        ("", &[APACHE]),
        ("", &[&APACHE.replace("pc%.corp.example", "10.0.0.%")]),
        ("", &[NGINX]),
        (ZEEK, &["17989123.1\t10.0.0.%\t192.0.2.%\ts%.example\t/a\thttps://r%.example/"]),
        ("id,title,Referrer URL,Page\n", &["%,shop%.com,https://r%.example/,https://s%.example/a"]),
        ("", &["invoice%.exe;192.0.2.%;https://s%.example/a"]),
        ("", &["%|https://feed.example/report/%|https://s%.example/a"]),
        ("file,url\n", &["invoice%.zip,https://s%.example/a"]),
    ] {
        let text = table(titles, rows);
        for kind in [KeyKind::Url, KeyKind::Domain] {
            let refusal = try_read(kind, b"", &[(text.as_bytes(), "")]).err().expect(&text).to_string();
            let advice = read_keys(text.as_bytes(), kind, LINES).expect(&text).wrong_column.expect(&text);
            for advice in [refusal, advice] {
                let keys = read(&text, kind, advised_column(&advice).expect(&advice)).expect(&advice).keys;
                let first = kind.normal_form(keys[0].1.as_bytes()).expect(&advice);
                assert_eq!(first, kind.normal_form(b"s1.example/a").expect("it is valid"), "{advice}\n{text}");
            }
        }
    }
}

/// Reads a log as a user would, who follows any advice on `--column`.
fn read_log(text: &str, layout: KeyLayout<'_>) -> KeyFile {
    let file = read_keys(text.as_bytes(), KeyKind::Url, layout).expect(text);
    let Some(advice) = &file.wrong_column else { return file };
    let column = advised_column(advice).expect(advice).parse().expect(advice);
    read_keys(text.as_bytes(), KeyKind::Url, KeyLayout::Column(&column)).expect(text)
}

#[test]
fn a_url_that_is_spread_over_columns_is_read_whole() {
    const WHOLE: &str = "s6.example/a?id=7";
    for (titles, row, layout) in [
        ("#Fields: time ip method host port path query\n", "10:00 10.0.0.% GET s%.example 443 /a ?id=7", LINES),
        ("", "10:00 10.0.0.% GET s%.example /a id=7 200", LINES),
        ("", "10:00 10.0.0.% GET s%.example \"/a\" 200 id=7", LINES),
        ("", "10:00 10.0.0.% GET https://s%.example/a id=7 200", LINES),
        ("", "10:00 10.0.0.% GET s%.example /a?id=7 https://s%.example/start \"Mozilla/5.0 (X11)\"", LINES),
        ("", "10:00 10.0.0.% https://r%.example/ GET s%.example /a?id=7", LINES),
        ("", "10:00 10.0.0.% GET s%.example /a https://s%.example/a?id=7", LINES),
        ("", "s%.example\tGET\t/a\tid=7", LINES),
        ("", "s%.example:80 10.0.0.% - - [10:00] \"GET https://s%.example/a?id=7 HTTP/1.1\" 200", LINES),
        ("#Fields: time host path cookie query\n", "10:00\ts%.example\t/a\tsession=1\tid=7", LINES),
        ("", "%,s%.example,GET /a?id=7 HTTP/1.1", CSV),
        ("", "%,id=7,https://s%.example/,/a", CSV),
        ("", "%,s%.example,/a,/a?id=7,\"Mozilla/5.0 (X11; Linux; x64)\"", CSV),
        ("id,query,path,host\n", "%,id=7,/a,s%.example", CSV),
        ("id,host,method,path,query\n", "%,s%.example,GET,a,id=7", CSV),
        ("host,method,path\n", "s%.example,GET,/a?id=7", KeyLayout::Csv { has_titles: true }),
        ("", "s%.example,GET,/a?id=7", CSV),
    ] {
        let KeyFile { column, bad_rows, wrong_column } = read_log(&table(titles, &[row]), layout);
        let last = column.keys.last().map(|(_, key)| key.trim_start_matches("https://"));
        assert_eq!((last, bad_rows.len(), wrong_column), (Some(WHOLE), 0, None), "{row}");
    }
}

#[test]
fn a_row_whose_url_is_unclear_is_invalid_and_its_neighbours_are_read() {
    for (usual, odd, expected) in [
        (
            "% \"News\" 200 GET s%.example /a",
            "% \"Real Estate\" 200 GET secret.example /a",
            "not in the selected column",
        ),
        (
            "% 200 \"News\" 10.0.0.% s%.example /a",
            "% 200 \"Real Estate\" 10.0.0.% secret.example /a",
            "not in the selected",
        ),
        (
            "% \"Real Estate\" 200 s%.example GET /a",
            "% \"News\" 200 secret.example GET /a",
            "not in the selected column",
        ),
        ("%,News,GET,s%.example,/a", "%,Arts,Crafts,GET,secret.example,/a", "not in the selected column"),
        ("% ann s%.example GET /a", "% CORP ann.lee secret.example GET /a", "not in the selected column"),
        ("%,s%.example,/a,200,-,-", "%,secret.example,/a,200,session=1,id=7", "write whole URLs to a file"),
        ("%,s%.example,GET,/a,-", "%,secret.example,GET,/a,/usr/bin/curl", "write whole URLs to a file"),
    ] {
        let KeyFile { column, bad_rows, .. } = read_log(&table("", &[usual, usual, usual, usual, odd]), LINES);
        assert!(column.keys.len() == 5 && column.keys.iter().all(|(_, key)| key.ends_with(".example/a")), "{odd}");
        let [(5, error)] = &bad_rows[..] else { panic!("{odd}: {bad_rows:?}") };
        assert!(error.to_string().contains(expected) && !error.to_string().contains("secret"), "{error}");
    }
}

#[test]
fn a_log_whose_hosts_are_wrapped_in_other_text_gets_no_advice_to_check_its_clients() {
    for (row, column) in [
        ("10.0.0.% - - [10:00] \"s%.example\" \"GET /a HTTP/1.1\" 200", 5),
        ("10.0.0.% - - \"s%.example\" \"GET /a HTTP/1.1\" 200 \"https://r%.example/start\"", 4),
        ("10.0.0.%:50000 [10:00] web 200 512 {s%.example|curl} \"GET /a HTTP/1.1\"", 6),
        ("Jan 3 10:00:00 firewall.corp srcip=10.0.0.% hostname=\"s%.example\" url=\"/a\"", 6),
    ] {
        for kind in [KeyKind::Url, KeyKind::Domain] {
            let advice = read_keys(table("", &[row]).as_bytes(), kind, LINES).expect(row).wrong_column.expect(row);
            assert!(advice.starts_with(&format!("column {column} has hosts within")), "{row}: {advice}");
        }
    }
    let search = table("", &["10:00 10.0.0.% GET s%.example /a site=b.example 200"]);
    assert_eq!(read_log(&search, LINES).column.keys[0].1, "s1.example/a?site=b.example");
}

#[test]
fn hosts_are_not_looked_up_in_place_of_the_urls_beside_them() {
    let advice = |row, kind| {
        let (text, host) = (table("host,page\n", &[row]), "host".parse().expect("it is a name"));
        read_keys(text.as_bytes(), kind, KeyLayout::Column(&host)).expect(row).wrong_column
    };
    assert_eq!(advice("s%.example,https://s%.example/a", KeyKind::Url).as_deref().and_then(advised_column), Some("2"));
    assert_eq!(advice("s%.example,https://s%.example/a", KeyKind::Domain), None);
    assert_eq!(advice("s%.example,https://s%.example/", KeyKind::Url), None);
    assert_eq!(advice("s%.example,https://feed.example/report/%", KeyKind::Url), None);
}

#[test]
fn a_column_with_only_a_few_keys_is_not_overlooked() {
    let text = table("id,url\n", &["%,about:blank", "%,about:blank", "%,https://s%.example/"]);
    for layout in [CSV, KeyLayout::Column(&"id".parse().expect("it is a name"))] {
        let advice = read_keys(text.as_bytes(), KeyKind::Url, layout).expect(&text).wrong_column;
        assert_eq!(advice.as_deref().and_then(advised_column), Some("url"));
    }
}

#[test]
fn urls_are_read_whole_and_without_a_message() {
    const FORM: &str = "https://forms.example/view?id=7&amp;x=1";
    const MAP: &str = "https://maps.example/@52.5,13.4";
    for (text, layout, last) in [
        (format!("a.example\nb.example\n{FORM}\n"), CSV, FORM),
        (format!("a.example\nb.example\n{MAP}"), CSV, MAP),
        (format!("{FORM}\n"), CSV, FORM),
        (format!("url\n{MAP}\n{MAP}\n"), KeyLayout::Csv { has_titles: true }, MAP),
        (format!("value,page\n1,{FORM}\n"), KeyLayout::Csv { has_titles: true }, FORM),
        (format!("{MAP},,\n"), LINES, MAP),
        (format!("id;key\n1;\"{FORM}\"\n"), CSV, FORM),
        (format!("a.example,a note\n{FORM},a note\n"), CSV, FORM),
        ("a.example\nb.example\nc.example,a note\n".to_owned(), CSV, "c.example"),
        (format!("{MAP}\n"), LINES, MAP),
        (format!("a.example\nb.example\n{FORM} # a note\n"), LINES, FORM),
        ("a.example\n//b.example/\n".to_owned(), LINES, "//b.example/"),
    ] {
        let KeyFile { column, bad_rows, wrong_column } = read_keys(text.as_bytes(), KeyKind::Url, layout).expect(&text);
        assert_eq!(column.keys.last().map(|(_, key)| key.as_str()), Some(last), "{text:?}");
        assert!(column.warnings.is_empty() && bad_rows.is_empty(), "{text:?}: {column:?} {bad_rows:?}");
        assert_eq!(wrong_column, None, "{text:?}");
    }
}

/// Keys of a kind, in which `%` stands for a number.
fn spellings(kind: KeyKind) -> Vec<&'static str> {
    match kind {
        KeyKind::Hex => vec!["ab12cd3%", "0xAB12CD3%"],
        KeyKind::Ip => vec!["192.0.2.%", "2001:db8::%", "10.%.0.0/16"],
        KeyKind::Text => vec!["word%", "Lee, Ann %", "a;%", "#%"],
        _ => vec![
            "s%.example",
            "https://s%.example/a",
            "https://s%.example/view?id=7&amp;x=1",
            "https://s%.example/@52.5,13.4",
            "https://s%.example/a;b|c",
            "https://s%.example/my file",
        ],
    }
}

/// The titles and a row of each form. `KEY` stands for the key, and a comma for the separator.
const FORMS: [(&str, &str); 13] = [
    ("", "KEY"),
    ("url\n", "KEY"),
    ("# a list\n", "KEY # a note"),
    ("", "KEY 7"),
    ("", "KEY,7"),
    ("", "KEY,,"),
    ("", "0.0.0.0 KEY"),
    ("", "||KEY^"),
    ("", "*.KEY"),
    ("", "%,KEY"),
    ("url,tag\n", "KEY,kit"),
    ("id,user,url\n", "%,ann.lee,KEY"),
    ("", "17989123.1 120 10.0.0.% TCP_MISS/200 512 GET KEY - HIER_NONE/-"),
];

/// A kind of keys, and a file of any form with the line of its first row.
fn any_file() -> impl Strategy<Value = (KeyKind, String, usize)> {
    let keys = select(KeyKind::ALL.to_vec())
        .prop_flat_map(|kind| (Just(kind), prop::collection::vec((select(spellings(kind)), any::<bool>()), 1..6)));
    let marks = (select(vec![",", ";", "\t", "|"]), select(vec!["\n", "\r\n", "\r"]));
    (keys, select(&FORMS), marks, any::<bool>()).prop_map(
        |((kind, keys), (titles, row), (separator, end), has_quotes)| {
            let mut text = titles.replace(',', separator);
            for (number, (key, is_quoted)) in keys.into_iter().enumerate() {
                let key = if has_quotes && is_quoted { format!("\"{key}\"") } else { key.to_owned() };
                text += &row.replace(',', separator).replace("KEY", &key).replace('%', &number.to_string());
                text.push('\n');
            }
            (kind, text.replace('\n', end), titles.lines().count() + 1)
        },
    )
}

proptest! {
    #![proptest_config(config(5_000))]

    #[test]
    fn every_key_of_a_published_file_is_listed_unless_a_problem_is_reported(
        (kind, text, first_line) in any_file(),
        layout in select(vec![LINES, CSV]),
    ) {
        let publish = |column: &str| try_read(kind, b"", &[(text.as_bytes(), column)]).map_err(|error| error.to_string());
        let refusal = publish("").err().unwrap_or_default();
        let column = advised_column(&refusal).unwrap_or_default();
        let Ok(published) = publish(column) else { return Ok(()) };
        let columns = column.parse().ok();
        let Ok(file) = read_keys(text.as_bytes(), kind, columns.as_ref().map_or(layout, KeyLayout::Column)) else {
            return Ok(());
        };
        if file.wrong_column.is_some() || !file.column.warnings.is_empty() {
            return Ok(());
        }
        let is_skipped = |line| published.warnings.iter().any(|warning| warning.contains(&format!("line {line} ")));
        let has_skipped_several = published.warnings.iter().any(|warning| warning.contains("more: skipped"));
        for line in (first_line..=silhouette_text::lines(&text).count()).filter(|line| !is_skipped(*line) && !has_skipped_several) {
            let key = file.column.keys.iter().find(|(found, _)| *found == line);
            // An invalid key is reported as such.
            let is_answered = key.map_or_else(
                || file.bad_rows.iter().any(|(found, _)| *found == line),
                |(_, key)| !matches!(published.list.vartime_find(key.as_bytes()), Ok(None)),
            );
            prop_assert!(is_answered, "line {line} gives {key:?}; --column {column}; {:?}", published.warnings);
        }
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
        for layout in [LINES, CSV, KeyLayout::Lines { has_titles: true }] {
            let _ = read_keys(text.as_bytes(), kind, layout);
        }
        if let Ok(KeyColumn { keys, .. }) = read(&text, kind, column) {
            prop_assert!(keys.is_sorted_by(|(one, _), (next, _)| one < next));
        }
    }
}
