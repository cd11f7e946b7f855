//! One line of a feed affects only itself.

use proptest::{
    prelude::*,
    sample::{Index, select},
};
use silhouette_fuzz::{config, disturbed, next_seed};
use silhouette_lists::{
    KeyKind::{self, Domain, Hex, Host, Ip, Text, Url},
    ListBuilder,
};

use crate::outcome::{allowing, read, refusal, table, try_read};

/// A sound file. `%` stands for the number of each entry.
#[derive(Debug, Clone, Copy)]
struct SoundFile {
    form: &'static str,
    kind: KeyKind,
    columns: &'static str,
    header: &'static str,
    entry: &'static str,
    /// A key that the entry lists.
    key: &'static str,
}

const PLAIN: SoundFile = SoundFile {
    form: "one entry per line",
    kind: Domain,
    columns: "",
    header: "",
    entry: "s%.example",
    key: "s%.example",
};
const URLS: SoundFile = SoundFile { kind: Url, entry: "https://s%.example/a?b=1", key: "s%.example/a?b=1", ..PLAIN };
const TABLE: SoundFile = SoundFile { form: "table", columns: "url,tag", header: "id,url,tag\n", ..URLS };
const ZONE: SoundFile = SoundFile { form: "DNS zone (RPZ)", entry: "s%.example CNAME .", ..PLAIN };
const RANGES: SoundFile =
    SoundFile { form: "address ranges", kind: Ip, entry: "10.%.0.0/24 ; SBL", key: "10.%.0.9", ..PLAIN };
const FILES: [SoundFile; 20] = [
    PLAIN,
    URLS,
    RANGES,
    SoundFile { kind: Text, entry: "word%", key: "word%", ..PLAIN },
    SoundFile { entry: "https://s%.example/a?b=1,,", ..URLS },
    SoundFile { form: "hosts file", kind: Host, header: "127.0.0.1 localhost\n", entry: "0.0.0.0 s%.example", ..PLAIN },
    SoundFile { form: "Adblock list", header: "[Adblock Plus 2.0]\n", entry: "||s%.example^", ..PLAIN },
    SoundFile { form: "wildcards", entry: "*.s%.example", ..PLAIN },
    SoundFile { form: "dnsmasq configuration", entry: "address=/s%.example/", ..PLAIN },
    SoundFile { form: "dnsmasq configuration", entry: "server=/s%.example/192.0.2.53", ..PLAIN },
    SoundFile {
        form: "Unbound configuration",
        header: "server:\n",
        entry: "  local-zone: \"s%.example\" static",
        ..PLAIN
    },
    SoundFile { header: "$TTL 2h\n@ IN SOA localhost. root.localhost. (\n  1 6h 1h\n  1w 2h )\n", ..ZONE },
    SoundFile {
        header: "$ORIGIN rpz.test.\nrpz.test. SOA ns.test. root.test. 1 2 3 4 5\n",
        entry: "s%.example.rpz.test. CNAME .",
        ..ZONE
    },
    SoundFile { form: "hashes with counts", kind: Hex, entry: "00112233445566%:7", key: "00112233445566%", ..PLAIN },
    SoundFile { entry: "%,https://s%.example/a?b=1,kit", ..TABLE },
    SoundFile { header: "# id,url,tag\n", entry: "\"%\",\"https://s%.example/a?b=1\",\"kit\"", ..TABLE },
    SoundFile { columns: "2", header: "", entry: "%\thttps://s%.example/a?b=1", ..TABLE },
    SoundFile { form: "table", columns: "1", entry: "10.%.0.0,10.%.0.255", ..RANGES },
    SoundFile { form: "table", columns: "1", entry: "10.%.0.0;255.255.255.0", ..RANGES },
    SoundFile { form: "JSON array", ..URLS },
];
const NUMBERS: std::ops::Range<usize> = 10..40;
const OTHER_ODD_LINES: [&str; 9] = [
    "http://files.example/May SOA (1.exe",
    "x SOA (",
    "@@||other.example^",
    "other.example##.ad",
    "7,\"open",
    "sep=;",
    "192.0.2.7/1",
    "<html>",
    "{\"a\": 1}",
];

impl SoundFile {
    fn lines(&self) -> Vec<Vec<u8>> {
        let entries = NUMBERS.map(|number| self.entry.replace('%', &number.to_string()));
        self.header.lines().map(str::to_owned).chain(entries).map(String::into_bytes).collect()
    }

    fn content(&self, lines: &[Vec<u8>]) -> Vec<u8> {
        if self.form == "JSON array" {
            let items: Vec<_> = lines.iter().map(|line| String::from_utf8_lossy(line)).collect();
            return serde_json::to_vec(&items).expect("they are strings");
        }
        [&lines.join(&b'\n')[..], b"\n"].concat()
    }
}

/// A line of any form, which may be damaged.
fn odd_line() -> impl Strategy<Value = Vec<u8>> {
    let of_files = FILES.iter().flat_map(|file| file.header.lines().chain([file.entry]));
    let lines: Vec<_> = of_files.chain(OTHER_ODD_LINES).map(|line| line.replace('%', "77").into_bytes()).collect();
    // A zero byte beside invalid ones marks a binary file.
    let within_one_line = |line: Vec<u8>| line.into_iter().filter(|byte| !b"\r\n\0".contains(byte)).collect();
    prop_oneof![select(lines.clone()), disturbed(select(lines)).prop_map(within_one_line)]
}

#[test]
fn the_summary_names_the_form_of_each_sound_file() {
    for file in FILES {
        let builder = ListBuilder::seeded(file.kind, next_seed()).expect("there is randomness");
        let (content, columns) = (file.content(&file.lines()), file.columns.parse().ok());
        let (_, summary) =
            builder.read_file(&content[..], columns.as_ref(), |value| Ok(value.into()), |_| Ok(())).expect(file.entry);
        assert_eq!(summary.lines()[0], format!("form: {}", file.form));
        assert_eq!((summary.read.count, summary.warnings), (NUMBERS.len() as u64, vec![]), "{file:?}");
    }
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn an_inserted_line_changes_no_other_entry_without_a_warning(file in select(&FILES), odd in odd_line(), place: Index) {
        let mut lines = file.lines();
        let position = place.index(lines.len() + 1);
        // The beginning of a file says what it is, and its end whether it is complete.
        let may_be_refused = position <= file.header.lines().count() || position == lines.len();
        lines.insert(position, odd);
        let content = file.content(&lines);
        let shown = String::from_utf8_lossy(&content);
        match try_read(file.kind, b"", &[(&content, file.columns)]) {
            Err(error) => prop_assert!(may_be_refused, "{error}\n{shown}"),
            Ok(outcome) => {
                let lost = NUMBERS.filter(|number| !outcome.has(&file.key.replace('%', &number.to_string()))).count();
                // A warning that only the odd line was skipped does not count.
                let is_warned = outcome.warnings.iter().any(|warning| !warning.contains("): skipped"));
                prop_assert!(lost == 0 || is_warned, "{lost} are lost, with {:?}\n{shown}", outcome.warnings);
            }
        }
    }
}

#[test]
fn a_bad_row_is_skipped_with_a_warning_that_names_the_cause() {
    let long = |bytes| format!("odd.example,{}", "v".repeat(bytes)).into_bytes();
    for (row, cause) in [
        (b"odd.example,\"open".to_vec(), "quote is never closed"),
        (b"@@||a.example^,x".to_vec(), "may not exempt other URLs"),
        (long(70_000), "too long for a lookup"),
        (long(3 << 20), "longer than 1 MiB"),
    ] {
        let content = [b"url,tag\na.example,x\n", &row[..], b"\n\"b.example\",y\n"].concat();
        let outcome = try_read(Url, b"", &[(&content, "url,tag")]).expect(cause);
        outcome.lists("a.example b.example", "odd.example").warns(&[cause]);
    }
    let odd_value = try_read(Url, b"", &[(b"a.example,x\nodd.example,caf\xe9\n", "1,2")]).expect("its key is valid");
    odd_value.lists("a.example odd.example", "").warns(&["listed without its value"]);
    let lines = format!("one\r\n{}\r\ntwo \r\n", "x".repeat(1 << 20));
    read(Text, &lines).lists("one", "").warns(&["longer than 1 MiB", "line 3"]);
    try_read(Text, b"", &[(b"one\ngr\xf6\xdfe\ntwo\n", "")])
        .expect("two are valid")
        .lists("one two", "")
        .warns(&["UTF-8"]);
    read(Url, r#"["a.example", null, {"a": 1}, "b.example", "c.example"]"#)
        .lists("b.example", "")
        .warns(&["not a valid string"]);
    allowing(Domain, "shop.example\n", "@@shop.example^\n").warns(&["line 1 (\"@@shop.example^\"): skipped"]);
}

#[test]
fn a_url_keeps_its_spaces_unless_most_lines_have_a_second_word() {
    let feed = "http://a.example/my file.exe 7 # kit\nhttp://b.example/x\nhttp://c.example/x\n";
    read(Url, feed).lists("a.example/my%20file.exe", "a.example/my").warns(&[]);
    assert!(refusal(Url, "http://a.example/x phishing\nhttp://b.example/y malware\n").ends_with("--column 1"));
}

#[test]
fn a_column_has_either_netmasks_or_last_addresses() {
    table(Ip, "10.0.0.0,10.0.0.9\n10.1.0.0,10.1.0.9\n223.9.0.0,255.255.255.255\n", "1")
        .lists("223.9.9.9", "")
        .warns(&[]);
    table(Ip, "10.0.0.0,255.255.0.0\n10.1.0.0,255.255.255.255\n", "1").lists("10.0.9.9", "10.1.0.1").warns(&[]);
}

#[test]
fn a_line_of_another_form_keeps_its_meaning() {
    let (hosts, ranges) = ("0.0.0.0 a.example\n".repeat(40), "10.0.0.0,10.0.0.9\n10.1.0.0,10.1.0.9\n");
    table(Ip, &format!("{ranges}10.2.0.0,255.255.255.0\n10.3.0.1,\n"), "1")
        .lists("10.2.0.9 10.3.0.1", "10.2.1.0")
        .warns(&[]);
    read(Domain, &format!("server=/ok.example/192.0.2.53\naddress=/b.example/\n{hosts}"))
        .lists("b.example", "ok.example");
    read(Domain, &format!("{hosts}[Adblock]\nok.example/ads/\n||b.example^\n")).lists("b.example", "ok.example");
    read(Url, "*.a.example,,\n*.b.example,,\nhttp://c.example/p,,\n").lists("c.example/p", "").warns(&[]);
    read(Url, "a.example\nb.example\nhttp://c.example/ phishing\n").warns(&["line 3"]);
    let zone = "@ IN SOA (\nns.example.\nfirst\\.last.example.\n1 2 3 4 5 )\na.example CNAME .\n";
    read(Domain, zone).lists("a.example", "ns.example").warns(&[]);
}

#[test]
fn a_cut_file_or_an_error_is_not_taken_for_a_bad_row() {
    let cut = b"url,note\na.example,x\nb.example,\"A page that\nimitates, among others\nbank.example, and oth";
    let error = try_read(Url, b"", &[(cut, "url")]).err().expect("it is cut off");
    assert!(error.to_string().starts_with("line 3: a quote is never closed"), "{error}");
    assert!(refusal(Text, r#"["error", {"code": 429}]"#).contains("not strings"));
}
