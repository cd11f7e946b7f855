//! List files are read as their authors mean them, or else refused or warned of.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    path::Path,
};

use flate2::{Compression, write::GzEncoder};
use proptest::prelude::*;
use serde_json::Value;
use silhouette_fuzz::{config, disturbed, within};
use silhouette_lists::{
    Columns, FileError, KeyKind,
    KeyKind::{Domain, Hex, Host, Text},
    Layout, ListFile, is_html, read_file, read_file_with_progress, suggest_flags,
};
use silhouette_table::Format;

use crate::outcome::read_as;

const HOSTS: &str = "# Blocked\n127.0.0.1 localhost localhost.localdomain\n255.255.255.255 broadcasthost\n\
                     ::1 ip6-localhost ip6-loopback\nfe80::1%lo0 localhost\n0.0.0.0 0.0.0.0\n\n\
                     0.0.0.0 a.example B.example# not c.example\n::\td.example\n#0.0.0.0 c.example\n";
const ADBLOCK: &str = "[Adblock Plus 2.0]\n! Title: c.example\n||a.example^\n||b.example^$important\n\
                       ||d.example^$doc,popup # a note\ne.example\n";
const FEED: &str = "####\n# A feed, \"of today\n#\n# id,url,threat\n\"1\",\"http://a.example/x,y\",\"malware\"\n\
                    \"2\",\"http://b.example/\",\"phishing\"\n# 2 entries\n";
const HASHES: &str = "00112233445566778899AABBCCDDEEFF:38\r\nFFEEDDCCBBAA99887766554433221100:1\r\n";

/// Reads a file; an empty `columns` selects none.
fn try_read(content: impl AsRef<[u8]>, kind: KeyKind, columns: &str) -> Result<ListFile, FileError> {
    let columns = (!columns.is_empty()).then(|| columns.parse::<Columns>().expect(columns));
    read_file(content.as_ref(), kind, columns.as_ref(), |value| Ok(value.into()))
}

fn value(file: &ListFile, key: &str) -> Option<String> {
    let hit = file.list.vartime_find(key.as_bytes()).expect(key)?;
    Some(String::from_utf8_lossy(&hit.value).into_owned())
}

/// Checks that a file has exactly these entries, and that its warnings contain these texts, one each.
#[track_caller]
fn assert_read(content: &str, kind: KeyKind, columns: &str, keys: &[&str], warnings: &[&str]) -> ListFile {
    let file = try_read(content, kind, columns).expect(content);
    assert!(keys.iter().all(|key| value(&file, key).is_some()), "{content:?}: {:?}", file.summary());
    assert_eq!(file.list.kept(), keys.len() as u64, "{content:?}");
    let are_expected = file.warnings.iter().zip(warnings).all(|(warning, part)| warning.contains(part));
    assert!(are_expected && file.warnings.len() == warnings.len(), "{content:?}: {:?}", file.warnings);
    file
}

#[track_caller]
fn assert_refused(content: impl AsRef<[u8]>, kind: KeyKind, columns: &str, part: &str) {
    let message = try_read(content, kind, columns).expect_err(part).to_string();
    assert!(message.contains(part), "{message}");
}

fn gzipped(content: &[u8]) -> Vec<u8> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(content).expect("it is in memory");
    gzip.finish().expect("it is in memory")
}

const AB: [&str; 2] = ["a.example", "b.example"];

#[test]
fn a_hosts_file_gives_its_aliases_but_no_local_names() {
    let file = assert_read(HOSTS, Host, "", &["a.example", "b.example", "d.example"], &[]);
    let skipped = "skipped: 5 lines, such as line 2 (\"127.0.0.1 localhost localhost.localdomain\")";
    assert_eq!(file.summary(), ["read: 3 entries, such as \"a.example\"", skipped]);
    assert_read("192.0.2.1 a.example\n192.0.2.2 b.example\n", Host, "", &AB, &["--column 1"]);
    assert_read("0.0.0.0 a.example what? b.example\n", Host, "", &AB, &["line 1 (\"what?\"): skipped"]);
}

#[test]
fn only_unconditional_adblock_rules_give_names() {
    let names = ["a.example", "b.example", "d.example", "e.example"];
    assert_read(ADBLOCK, Domain, "", &names, &[]);
    for rule in [
        "||c.example^$third-party",
        "||c.example^$popup",
        "||c.example^$important,domain=x.example",
        "||c.example/ads.js",
        "||c.example.",
        "||c*.example^",
        "|https://c.example/ad",
        "c.example/ads/",
        "c.example##.banner",
        "c.example,x.example#@#.banner",
        "c.example#?#div:has(> a)",
        "c.example$$script[ad]",
        "##.banner",
        "/ads[0-9]\\.example/",
        ".c.example",
        "banner.gif",
        "@@||a.example^$script",
    ] {
        assert_read(&format!("{ADBLOCK}{rule}\n"), Domain, "", &names, &["does not block a whole domain"]);
    }
}

#[test]
fn an_adblock_list_needs_some_rules_for_domains_but_no_majority() {
    let list = |domains| {
        (0..domains).fold("x.example##.ad\n".repeat(500), |list, number| list + &format!("||s{number}.example^\n"))
    };
    assert_eq!(try_read(list(10), Domain, "").expect("ten are enough").skipped.count, 500);
    assert_refused(list(2), Domain, "", "(2 do, 500 do not)");
}

#[test]
fn rules_for_subdomains_are_read_and_suggest_the_kind_domain() {
    for content in [
        "address=/a.example/b.example/0.0.0.0\n",
        "address=/.a.example/#\nlocal=/b.example/ # a note\n",
        "server=/a.example/192.0.2.1\nserver=/b.example/192.0.2.1#53\n",
        "server=/a.example/\nserver=/b.example/0.0.0.0\n",
        "*.a.example\n.b.example\n",
        "||a.example^\n||*.b.example^\n",
        "[\"*.a.example\", \"b.example\"]",
    ] {
        assert_read(content, Domain, "", &AB, &[]);
        assert_read(content, Host, "", &AB, &["use --keys domain"]);
    }
}

#[test]
fn names_are_read_among_comments_counts_and_what_spreadsheets_add() {
    for content in [
        "# one\n! two\n; three\n// four\na.example ; five\nb.example // six\n",
        "a.example # one, two\nb.example ! three, four\n",
        "a.example ; one\nb.example ; two\n",
        "a.example\t3\rb.example 4",
        "\"a.example\",,\r\n\"b.example\",,\r\n,,\r\n\x1a",
        "a.example\n\u{feff}b.example\n",
        "https://a.example/\nhttp://b.example:8080\n",
    ] {
        assert_read(content, Host, "", &AB, &[]);
    }
    assert_read("https://a.example/x;y\nb.example/z\n", Host, "", &AB, &["and 1 more: the whole host is listed"]);
    assert_read(
        "192.0.2.1\t7\n192.0.2.2/32\n2001:db8::a 2\n",
        Host,
        "",
        &["192.0.2.1", "192.0.2.2", "2001:db8::a"],
        &[],
    );
}

#[test]
fn what_only_a_parser_of_urls_takes_for_a_host_is_skipped_with_a_warning() {
    for line in ["7", "1.5", "0x7f", "192.000.002.010", "domain", "ann@c.example", "c.example d.example"] {
        assert_read(&format!("{line}\na.example\nb.example\n"), Host, "", &AB, &["): skipped"]);
    }
}

#[test]
fn encodings_are_decoded_and_latin_1_in_a_comment_is_harmless() {
    let utf16: Vec<_> = "\u{feff}a.example\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin_1 = b"# \xa9 Ann\na.example\n";
    for content in [utf16, gzipped(b"a.example\n"), latin_1.to_vec(), gzipped(latin_1)] {
        assert!(value(&try_read(content, Host, "").expect("it is a list"), "a.example").is_some());
    }
    assert_refused(b"one\ngr\xf6\xdfe\n\xe9t\xe9\n", Text, "", "save the file as UTF-8");
    assert_read("one\n\u{fffd}\n", Text, "", &["one", "\u{fffd}"], &[]);
}

#[test]
fn columns_are_selected_by_name_or_number() {
    for (content, columns) in [
        ("id,Domain,label\n1,a.example,x\n2,b.example,y\n", "domain,label"),
        ("id,domain,label\n1,a.example,x\n2,b.example,y\n", "2,3"),
        ("1,a.example,x\n2,b.example,y\n", "2,3"),
        ("A report;;\n\n;domain;label\n1,5;a.example;x\n;;\n2,5;b.example;y\n", "domain,label"),
        ("sep=|\nlabel|domain\nx|a.example\ny|b.example", "domain,label"),
        ("# domain\tlabel\na.example\tx\nb.example\ty\n", "domain,label"),
        ("# \"tags\",\"ioc\",\"label\"\n\"p,q\", \"a.example\", \"x\"\n\"r\", \"b.example\", \"y\"\n", "ioc,label"),
        ("a.example    x\nb.example y\n", "1,2"),
    ] {
        let file = assert_read(content, Host, columns, &AB, &[]);
        assert_eq!(value(&file, "b.example").as_deref(), Some("y"), "{content:?}");
    }
    assert_read(FEED, Text, "url", &["http://a.example/x,y", "http://b.example/"], &["use --keys url"]);
    assert_read("name\nAnn Lee\n\"Lee, Bo\"\nCy Lee\n", Text, "name", &["Ann Lee", "Lee, Bo", "Cy Lee"], &[]);
    assert_read("#tag,1\n!word,2\n", Text, "1", &["#tag", "!word"], &[]);
}

#[test]
fn a_table_needs_a_column_that_it_has() {
    let advice = "a table with the columns \"id\", \"url\", \"threat\"; select the keys with --column url";
    assert_refused(FEED, Domain, "", advice);
    assert_refused(FEED, Domain, "link", advice);
    assert_refused(FEED, Domain, "4", "cannot select the column 4");
    assert_refused(FEED, Domain, "1", "(2 invalid, 0 valid)");
    assert_refused("1,a.example\n2,b.example\n", Host, "", "--column 2");
    assert_refused("http://a.example/,x\nhttp://b.example/,y\n", Host, "", "--column 1");
    assert_refused("192.0.2.0/29,one\n192.0.2.8/29,two\n", Host, "1", "use --keys ip");
    assert_refused("x\ta.example\ny\tb.example\n", Host, "", "--column 2");
    assert_refused("url,url\na,b\n", Text, "url", "cannot select");
    assert_refused("[\"a\"]", Text, "1", "omit --column");
    assert_refused("[{\"url\": \"a\"}]", Text, "url", "JSON has objects");
    for columns in ["0", "a,", "a,b,c"] {
        assert!(
            columns.parse::<Columns>().is_err_and(|error| error.to_string().contains("KEY or KEY,VALUE")),
            "{columns}"
        );
    }
}

#[test]
fn rows_that_may_be_misread_give_a_warning_or_an_error() {
    assert_refused("term,hits\na,1\nb,2\n", Text, "1", "looks like column names");
    assert_read("n,url\n#1,a.example\n2,b.example\n# 3,c.example\n", Host, "url", &AB, &["begins like a comment"]);
    assert_read("name,n\n\"12\\\" pizza\",1\na,2\nb,3\n", Text, "name", &["a", "b"], &["after its closing quote"]);
    assert_read("\"name\" \"n\"\n\"1\" \"a\" 5\n\"2\" \"b\" 7\n", Text, "name", &["a", "b"], &["split at spaces"]);
    assert_read("url,n\na,1\nb,c,2\n", Text, "url", &["a", "b"], &["line 3 (\"b\"): the row has a different number"]);
    assert_read("n,url\n1,a\n2,b\n3,\n", Text, "url", &["a", "b"], &["line 4 (\"3,\"): skipped"]);
    assert_read("url,n\na,\"1\nb,2\"\nc,3\n", Text, "url", &["a", "c"], &["rows are lost"]);
    assert_read("a  1\nb  2\n", Text, "1", &["a", "b"], &["split at spaces"]);
    assert_refused("# note\nurl,n\na,1\nb,\"2\nand\n", Text, "url", "line 4: a quote is never closed");
    let error = read_file(HASHES.as_bytes(), Hex, None, |_| Err("not a date".to_owned())).expect_err("it is a count");
    assert_eq!(error.to_string(), "line 1: not a date");
}

#[test]
fn the_count_of_a_hash_is_its_value_unless_the_column_is_selected() {
    let hashes = ["00112233445566778899aabbccddeeff", "0xffeeddccbbaa99887766554433221100"];
    assert_eq!(value(&assert_read(HASHES, Hex, "", &hashes, &[]), hashes[0]).as_deref(), Some("38"));
    assert_eq!(value(&assert_read(HASHES, Hex, "1", &hashes, &[]), hashes[0]).as_deref(), Some(""));
    assert_read("# hashes\nab12 # one\ncd34\nef", Hex, "", &["ab12", "cd34", "ef"], &["differs in length"]);
    assert_refused("ab12  one.exe\ncd34  two.exe\n", Hex, "", "--column 1");
}

#[test]
fn text_is_the_whole_line_and_is_refused_if_that_is_unlikely() {
    let words = ["[word]", "#hash", "two words", "com,ma", "say \"hi\"", "tab\there", "// x"];
    assert_read(&words.join("\n\n"), Text, "", &words, &[]);
    assert_read("[\"a\\nb\", 17]", Text, "", &["a\nb", "17"], &[]);
    for (lines, cause) in [
        (["id,word", "1,a"], "the columns \"id\", \"word\""),
        (["a   1", "b   2"], "a table"),
        (["0.0.0.0 a.example", "0.0.0.0 b.example"], "a hosts file"),
        (["email", "a"], "looks like column names"),
        (["\"a\"", "\"b\""], "in quotes"),
        (["Bo", "\"Alder, Ann\""], "line 2: the text is in quotes"),
        (["a ", "b "], "most keys begin or end with a space"),
    ] {
        assert_refused(lines.join("\n"), Text, "", cause);
        let whole = read_as(Text, &lines.join("\n"), Layout { format: Some(Format::Lines), ..Layout::default() });
        assert!(lines.iter().all(|line| whole.has(line)), "{lines:?}");
    }
    assert_read("# A list\na", Text, "", &["# A list", "a"], &["looks like a comment"]);
    assert_read("a\nb ", Text, "", &["a", "b "], &["line 2 (\"b \"): the key begins or ends with a space"]);
    assert_refused(format!("{}\"Alder, Ann\"\n", long_file("", "\n")), Text, "", "line 4001: the text is in quotes");
}

/// The lines of a file of 16 MB, which has 4,000 keys of 4,000 digits between `before` and `after`.
fn long_file(before: &str, after: &str) -> String {
    (0..4_000).map(|number| format!("{before}{number:04000}{after}")).collect::<Vec<_>>().concat()
}

#[test]
fn a_long_file_of_any_form_is_read_without_being_held_in_memory() {
    for (content, kind, columns) in [
        (long_file("", "\n"), Text, ""),
        (long_file("", ":7\r\n"), Hex, ""),
        (long_file("", ":7\r\n"), Hex, "1"),
        (long_file("\"one\r\ntwo\",\"", "\"\r\n"), Hex, "2"),
        (format!("[{}7]", long_file("\"", "\",")), Text, ""),
    ] {
        let file = within(12 << 20, || try_read(&content, kind, columns)).expect("it is a list");
        assert_eq!((file.list.kept(), file.skipped.count), (4_000 + u64::from(content.ends_with(']')), 0));
        assert!((0..4_000).step_by(129).all(|number| value(&file, &format!("{number:04000}")).is_some()));
    }
}

#[test]
fn a_fault_at_the_end_of_a_long_file_is_an_error_with_its_line() {
    let (lines, rows, items) = (long_file("", "\r\n"), long_file("\"a\nb\",", "\n"), long_file("\"", "\",\n"));
    assert_refused(format!("{rows}\"open,7\n"), Hex, "2", "line 8001: a quote is never closed");
    assert_refused(format!("[{items}\"cu"), Text, "", "line 4001: the JSON array is invalid or incomplete");
    assert_refused([lines.as_bytes(), b"\xc3"].concat(), Text, "", "line 4001 is not valid UTF-8");
    let packed = gzipped(&lines.as_bytes()[..3 << 20]);
    assert_refused(&packed[..packed.len() - 1], Hex, "", "may be incomplete");
    let file = try_read(format!("{lines}what?\n"), Hex, "").expect("one line is invalid");
    assert!(file.warnings[0].starts_with("line 4001 (\"what?\"): skipped"), "{:?}", file.warnings);
}

#[test]
fn an_endless_line_is_refused_within_bounded_memory() {
    for (start, columns, message) in [
        ("ab\n", "", "line 2 is longer than 1 MiB"),
        ("ab,1\ncd,2\n", "1", "line 3 is longer than 1 MiB"),
        ("ab,1\ncd,2\n\"", "1", "line 3 is longer than 1 MiB"),
        ("[\"ab\",\n\"", "", "line 2: the JSON array is invalid"),
    ] {
        let (content, columns) = (start.as_bytes().chain(io::repeat(b'a')), columns.parse::<Columns>().ok());
        let read = within(16 << 20, || read_file(content, Hex, columns.as_ref(), |value| Ok(value.into())));
        assert!(read.as_ref().is_err_and(|error| error.to_string().contains(message)), "{start:?}: {read:?}");
    }
}

#[test]
fn progress_counts_lines_and_unpacked_bytes_and_can_end_the_reading() {
    let (packed, mut latest) = (gzipped(format!("{:064}\n", 7).repeat(100_000).as_bytes()), None);
    let read = read_file_with_progress(
        &packed[..],
        Hex,
        None,
        |value| Ok(value.into()),
        |progress| {
            latest = Some(progress);
            if progress.bytes > 5_000_000 { Err(io::Error::other("enough")) } else { Ok(()) }
        },
    );
    assert!(matches!(&read, Err(FileError::Unreadable(error)) if error.to_string() == "enough"), "{read:?}");
    let latest = latest.expect("there was progress");
    assert!(latest.bytes < 5_100_000 && (40_000..80_000).contains(&latest.lines), "{latest:?}");
}

#[test]
fn what_follows_a_long_beginning_is_not_misread() {
    let comments = format!("# {}\n", "x".repeat(1_000)).repeat(3_000);
    assert_refused(format!("{comments}1,a.example\n2,b.example\n"), Host, "2", "no whole row");
    let joined = format!("a.example\n{comments}[Adblock Plus 2.0]\n||b.example^\nc.example/ads/\n");
    assert_read(&joined, Domain, "", &AB, &["does not block a whole domain", "its own --from"]);
    assert_refused(format!("<head></head>\n{comments}</html>\n"), Text, "", "HTML page");
}

#[test]
fn failed_downloads_are_refused_for_every_kind() {
    for kind in KeyKind::ALL {
        for (content, message) in [
            ("<!-- x -->\n<!DOCTYPE html>\n<p>a.example\n", "HTML page"),
            ("<h1>Bad Gateway</h1>\n", "XML or HTML"),
            ("<?xml version=\"1.0\"?>\n<Error><Code>NoSuchKey</Code></Error>", "XML or HTML"),
            ("{\n  \"message\": \"Try later\"\n}", "JSON has objects"),
            ("[{\"url\": \"a.example\"}]", "JSON has objects"),
            ("[\n\"a.example\",\n\"b.exa", "line 3: the JSON array is invalid or incomplete"),
            ("Forbidden\n", "error message"),
            ("404: Not Found", "error message"),
            ("503", "error message"),
        ] {
            assert_refused(content, kind, "", message);
        }
        for empty in ["", "\n \n", "[]"] {
            assert_read(empty, kind, "", &[], &[]);
        }
    }
    assert_refused("Please sign in\nto continue\na.example\n", Domain, "", "(2 invalid, 1 valid), such as line 1");
    assert!(!is_html("<html>\n<script>\n") && !is_html("<htmlish>\n</body>"));
}

#[test]
fn unsupported_forms_are_refused_by_name() {
    for (content, name) in [
        (&b"192.0.2.1\n192.0.2.16/29 ; SBL1\n192.0.2.2\n"[..], "CIDR"),
        (b"2001:db8::/32\n", "CIDR"),
        (b"192.0.2.0-192.0.2.9\n", "CIDR"),
        (b"192.0.2.0\t192.0.2.255\t24\n", "CIDR"),
        (b"PK\x03\x04\xff\0", "ZIP"),
    ] {
        assert_refused(content, Host, "", name);
    }
    let stray = try_read("192.0.2.1\n".repeat(100) + "192.0.2.16/29\n", Host, "").expect("one range is stray");
    assert!(stray.warnings[0].contains("CIDR"));
}

#[test]
fn flags_are_suggested_only_for_files_that_need_them() {
    for (content, advice) in [
        ("127.0.0.1 localhost\n0.0.0.0 a.example\n0.0.0.0\tb.example\n", "--keys host"),
        (ADBLOCK, "--keys domain"),
        ("address=/a.example/\n", "dnsmasq"),
        ("*.a.example\n", "--keys domain"),
        ("a.example # a note\nb.example\n", "comments"),
        (HASHES, "--keys hex"),
        ("1,a.example\n2,b.example\n", "--column 2 and --keys host"),
        ("id,domain,label\n1,a.example,x\n2,b.example,y\n", "--column domain and --keys host"),
        ("192.0.2.0/24\n", "CIDR"),
        ("a.example CNAME .\n", "RPZ"),
        ("local-zone: \"a.example\" static\n", "Unbound"),
    ] {
        assert!(suggest_flags(content).expect(content).contains(advice), "{content:?}");
    }
    for content in ["", "a.example\nb.example\n", "a.example\t1\nb.example\t2\n", "1,2.5\n2,3.5\n", "a##b\n12:30\n"] {
        assert_eq!(suggest_flags(content), None, "{content:?}");
    }
}

#[test]
fn sample_files_give_their_recorded_answers() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples");
    let content = |name: &str| fs::read(folder.join(name)).expect(name);
    let answers: Value = serde_json::from_slice(&content("ANSWERS.json")).expect("it is JSON");
    for answer in answers["files"].as_array().expect("there are files") {
        let text = |field: &str| answer[field].as_str().expect(field);
        let keys = |field: &str| answer[field].as_array().expect(field).iter().filter_map(Value::as_str);
        let (name, kind) = (text("file"), text("keys").parse().expect("it is a kind"));
        let column = answer.get("column").map(|column| column.to_string().replace('"', "")).unwrap_or_default();
        if !column.is_empty() {
            assert!(!try_read(content(name), kind, "").is_ok_and(|file| file.warnings.is_empty()), "{name}");
        }
        match (text("expect"), try_read(content(name), kind, &column)) {
            ("refuse" | "read or refuse", Err(_)) => {}
            // The client refuses a list that has halved.
            ("refuse", Ok(file)) => {
                let previous = try_read(content(text("replaces")), kind, "").expect(name);
                assert!(file.list.summary().entries * 2 < previous.list.summary().entries, "{name}");
            }
            (_, file) => {
                let file = file.expect(name);
                for key in keys("must_find").chain(keys("must_find_as_typed")) {
                    let found = value(&file, key).expect(key);
                    assert!(answer["values"][key].as_str().is_none_or(|value| value == found), "{name}: {key}");
                }
                assert_eq!(keys("must_not_find").find(|key| value(&file, key).is_some()), None, "{name}");
            }
        }
    }
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn a_damaged_file_is_read_or_refused_within_bounded_memory(
        content in disturbed(prop::sample::select(vec![
            HOSTS, ADBLOCK, FEED, HASHES, "[\"a.example\", \"\\u00e9\", 7]", "sep=;\nurl;n\n\u{e9}.example;1\n",
            "address=/a.example/#\n*.\u{fc}.example\n192.0.2.0/32\n", "<?xml ?><!-- --><html></html>",
        ]).prop_map(|text| text.as_bytes().to_vec())),
        kind in prop::sample::select(KeyKind::ALL.to_vec()),
        columns in prop::sample::select(vec!["", "", "1", "2,1", "url"]),
    ) {
        // A range may span all 65,536 first groups of its family.
        within(if kind == KeyKind::Ip { 32 << 20 } else { 1 << 20 }, || {
            if let Ok(file) = try_read(&content, kind, columns) {
                assert!(file.list.summary().entries <= file.read.count);
                assert!(!file.warnings.concat().contains(char::is_control));
            }
            suggest_flags(&String::from_utf8_lossy(&content));
        });
    }

    #[test]
    fn any_mix_of_syntax_is_read_or_refused(
        parts in prop::collection::vec(prop::sample::select(vec![
            "a.example", "\u{e9}", "\u{a0}", "0.0.0.0", "::", "7", "ab", "url", " ", "\t", "\n", "\n", "\r", "\0", ",", ";",
            "|", "\"", "#", "!", "/", "^", "$", "@", "*.", ":", "[", "]", "-", "address=/", "sep=",
        ]), 0..24),
        kind in prop::sample::select(KeyKind::ALL.to_vec()),
        columns in prop::sample::select(vec!["", "", "1", "2,1", "url"]),
    ) {
        let content = parts.concat();
        suggest_flags(&content);
        if let Ok(file) = try_read(&content, kind, columns) {
            prop_assert!(file.list.summary().entries <= file.read.count);
        }
    }
}
