//! Each row of a reader's file gives its whole key, or is reported, or the file is refused. No message shows a key.

use proptest::{prelude::*, sample::select};
use silhouette_fuzz::config;
use silhouette_lists::{KeyFile, KeyKind, Layout, read_keys};
use silhouette_table::Format;

use crate::outcome::try_read;

const MAP: &str = "https://maps.example/@52.5,13.4";

/// Reads a column, or whole lines if that is empty.
fn read(text: &str, kind: KeyKind, column: &str) -> Result<KeyFile, String> {
    let columns = column.parse().ok();
    read_keys(text.as_bytes(), kind, Layout { columns: columns.as_ref(), ..Layout::default() })
        .map_err(|error| error.to_string())
}

/// The messages about rows that cannot be called unlisted.
fn problems(file: &KeyFile) -> Vec<String> {
    file.bad_rows.iter().chain(&file.doubtful_rows).map(|(_, error)| error.to_string()).collect()
}

#[test]
fn keys_keep_their_order_their_repeats_and_their_lines() {
    let text = "# visits\nid;URL\n1;b.example\n\n2;\"https://a.example/x;y\"\nid;URL\n#3; b.example \n";
    let expected = [(3, "b.example"), (5, "https://a.example/x;y"), (7, "b.example")];
    for column in ["url", "2", "url,id"] {
        let file = read(text, KeyKind::Domain, column).expect(column);
        assert_eq!((problems(&file), file.keys), (vec![], expected.map(|(line, key)| (line, key.to_owned())).into()));
    }
}

#[test]
fn an_ambiguous_file_is_refused_without_recommending_a_column() {
    for (text, kind, column, expected) in [
        ("id,url\n1,secret.example\n", KeyKind::Host, "", "looks like a table"),
        (
            "A report\nsecret.example/a|1\nb.example/b|2\nc.example|3\nTotal: 3\n",
            KeyKind::Url,
            "",
            "looks like a table",
        ),
        ("secret\t7\n", KeyKind::Text, "", "looks like a table"),
        ("# callers\n1;secret\n2;other\n", KeyKind::Text, "", "--format lines"),
        ("\"secret\"\n\"other\"\n", KeyKind::Text, "", "the text is in quotes"),
        ("12:00 login secret\n12:01 login other\n", KeyKind::Text, "", "looks like a table"),
        ("https://secret.example/a,,\n", KeyKind::Url, "", "looks like a table"),
        ("id,url\n1,secret.example\n", KeyKind::Host, "link", "the file is a table of 2 columns"),
        ("host,page\nsecret.example,d/AbC\n", KeyKind::Url, "host", "only hosts"),
        ("secret.example,https://www.secret.example/a\n", KeyKind::Url, "1", "only hosts"),
        ("#1,secret.example\n", KeyKind::Host, "2", "no whole row"),
        ("[\"secret.example\"]", KeyKind::Host, "1", "omit --column"),
    ] {
        let error = read(text, kind, column).expect_err(text);
        assert!(error.contains(expected) && !error.contains("secret") && advised_column(&error).is_none(), "{error}");
    }
}

#[test]
fn a_row_whose_key_may_not_be_whole_is_reported_and_its_neighbours_are_read() {
    for (usual, odd, column, expected) in [
        ("https://s%.example/a", "https://a.example/a https://secret.example/", "", "not one whole key"),
        ("https://s%.example/a", "https://a.example/a secret.example", "", "not one whole key"),
        ("https://s%.example/a", "https://secret.example/a Sign in", "", "has a space"),
        ("s%.example", "a.example\tsecret.example", "", "not one whole key"),
        ("s%.example", "info@secret.example", "", "not one whole key"),
        ("%,https://s%.example/a", "%,", "2", "no key"),
        ("%,https://s%.example/a", "%,malware", "2", "not one whole key"),
        ("%,https://s%.example/a", "%,https://secret.example/@52.5,13.4", "2", "more or fewer fields"),
        ("%,https://s%.example/a", "%,\"https://secret.example/", "2", "never closed"),
        (
            "https://s%.example/a,x",
            "https://a.example/,\"x\nhttps://secret.example/,5\"",
            "1",
            "continues in the next line",
        ),
        ("https://s%.example/a,-", "https://secret.example/a,id=7", "1", "in another column"),
        ("https://s%.example/a,-", "https://secret.example,/a", "1", "in another column"),
        (
            "% \"News\" 10.0.0.% https://s%.example/a",
            "% \"Real Estate\" 10.0.0.% https://secret.example/a",
            "4",
            "more or fewer fields",
        ),
    ] {
        let file = read(&table("", &[usual, usual, usual, usual, odd]), KeyKind::Url, column).expect(odd);
        assert_eq!(file.keys.len() - file.doubtful_rows.len(), 5, "{odd}");
        let [problem] = &problems(&file)[..] else { panic!("{odd}: {file:?}") };
        assert!(
            problem.starts_with("line 5: ") && problem.contains(expected) && !problem.contains("secret"),
            "{problem}"
        );
    }
}

#[test]
fn a_column_is_measured_against_its_column_names() {
    let refusal = read(&table("id,url\n", &[&format!("%,{MAP}")]), KeyKind::Url, "url").expect_err("each URL is cut");
    assert!(refusal.contains("more fields than the header row"), "{refusal}");
}

#[test]
fn sound_files_are_read_without_a_message() {
    for (text, kind, column, last) in [
        (format!("{MAP}\n"), KeyKind::Url, "", MAP),
        (format!("a.example\n{MAP}\n{MAP}\n"), KeyKind::Url, "", MAP),
        (format!("\"{MAP}\"\n\"{MAP}\"\n"), KeyKind::Url, "", MAP),
        (format!("id;url\n1;{MAP}\n"), KeyKind::Url, "url", MAP),
        (" a.example/my file.pdf \n".to_owned(), KeyKind::Url, "", "a.example/my file.pdf"),
        ("1,a.example/my file\n2,a.example/my file\n".to_owned(), KeyKind::Url, "2", "a.example/my file"),
        ("a.example\n//b.example/\n".to_owned(), KeyKind::Url, "", "//b.example/"),
        ("Visits\nday,host\n1/4/2027,a.example\n1/5/2027,b.example\n".to_owned(), KeyKind::Url, "host", "b.example"),
        ("bo\nAlder, Ann\nBirch, Bo\ncy\n#tag\n".to_owned(), KeyKind::Text, "", "#tag"),
        ("id, phone\n1, +1 555 0100\n".to_owned(), KeyKind::Text, "phone", "+1 555 0100"),
    ] {
        let file = read(&text, kind, column).expect(&text);
        assert_eq!((problems(&file), file.keys.last().map(|(_, key)| key.as_str())), (vec![], Some(last)), "{text:?}");
    }
    let whole = read_keys(
        b"name\r\nAlder, Ann\r\nBirch, Bo\r\n",
        KeyKind::Text,
        Layout { format: Some(Format::Lines), has_header: Some(true), ..Layout::default() },
    );
    assert_eq!(whole.expect("they are lines").keys, [(2, "Alder, Ann".to_owned()), (3, "Birch, Bo".to_owned())]);
}

/// A header row, and six rows in which `%` stands for their number.
fn table(column_names: &str, rows: &[&str]) -> String {
    let row = |(number, row): (u8, &&str)| row.replace('%', &number.to_string()) + "\n";
    (1..=6).zip(rows.iter().cycle()).map(row).fold(column_names.to_owned(), |text, row| text + &row)
}

/// The last word of some advice.
fn advised_column(advice: &str) -> Option<&str> {
    advice.rsplit_once("--column ").map(|(_, column)| column).filter(|column| !column.contains(' '))
}

#[test]
fn publishers_are_advised_the_column_that_has_the_keys() {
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
    for (column_names, rows) in [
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
        let text = table(column_names, rows);
        for kind in [KeyKind::Url, KeyKind::Domain] {
            let refusal = try_read(kind, b"", &[(text.as_bytes(), "")]).err().expect(&text).to_string();
            if kind == KeyKind::Url && column_names == ZEEK {
                let of_hosts = try_read(kind, b"", &[(text.as_bytes(), "host")]).err().expect(&text).to_string();
                assert!(
                    advised_column(&refusal).is_none() && of_hosts.contains("whole sites would be listed"),
                    "{refusal}"
                );
                continue;
            }
            let column = advised_column(&refusal).expect(&refusal);
            let published = try_read(kind, b"", &[(text.as_bytes(), column)]).expect(&text);
            assert!(matches!(published.list.vartime_find(b"s1.example/a"), Ok(Some(_))), "{refusal}\n{text}");
        }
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

/// The header and a row of each form. `KEY` stands for the key, and a comma for the separator.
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
        |((kind, keys), (column_names, row), (separator, end), has_quotes)| {
            let mut text = column_names.replace(',', separator);
            for (number, (key, is_quoted)) in keys.into_iter().enumerate() {
                let key = if has_quotes && is_quoted { format!("\"{key}\"") } else { key.to_owned() };
                text += &row.replace(',', separator).replace("KEY", &key).replace('%', &number.to_string());
                text.push('\n');
            }
            (kind, text.replace('\n', end), column_names.lines().count() + 1)
        },
    )
}

proptest! {
    #![proptest_config(config(5_000))]

    #[test]
    fn every_key_of_a_published_file_is_listed_unless_a_problem_is_reported(
        (kind, text, first_line) in any_file(),
        is_named_csv: bool,
    ) {
        let publish = |column: &str| try_read(kind, b"", &[(text.as_bytes(), column)]).map_err(|error| error.to_string());
        let refusal = publish("").err().unwrap_or_default();
        let column = advised_column(&refusal).unwrap_or_default();
        let Ok(published) = publish(column) else { return Ok(()) };
        // This publisher does not know the name of its file, which decides whether quotes are a part of a text.
        let is_named_csv = is_named_csv && kind != KeyKind::Text;
        let columns = column.parse().ok();
        let Ok(file) = read_keys(text.as_bytes(), kind, Layout { is_named_csv, columns: columns.as_ref(), ..Layout::default() }) else {
            return Ok(());
        };
        let is_skipped = |line| published.warnings.iter().any(|warning| warning.contains(&format!("line {line} ")));
        let has_skipped_several = published.warnings.iter().any(|warning| warning.contains("more: skipped"));
        for line in (first_line..=silhouette_text::lines(&text).count()).filter(|line| !is_skipped(*line) && !has_skipped_several) {
            let key = file.keys.iter().find(|(found, _)| *found == line);
            let is_reported = file.bad_rows.iter().chain(&file.doubtful_rows).any(|(found, _)| *found == line);
            // The lookup reports an invalid key.
            let is_answered = key.is_some_and(|(_, key)| !matches!(published.list.vartime_find(key.as_bytes()), Ok(None)));
            prop_assert!(is_reported || is_answered, "line {line} gives {key:?}; --column {column}; {:?}", published.warnings);
        }
    }
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn any_mix_of_syntax_is_read_or_refused(
        parts in prop::collection::vec(select(vec![
            "a.example", "\u{e9}", "7", "ab", "url", " ", "\t", "\n", "\n", "\r", ",", ";", "\"", "#", ":", "[", "sep=",
        ]), 0..24),
        kind in select(KeyKind::ALL.to_vec()),
        column in select(vec!["", "1", "2", "url"]),
    ) {
        if let Ok(KeyFile { keys, .. }) = read(&parts.concat(), kind, column) {
            prop_assert!(keys.is_sorted_by(|(one, _), (next, _)| one < next));
        }
    }
}
