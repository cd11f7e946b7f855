//! Files of URLs, ranges and rules give the verdicts that their authors mean, alone or joined, and warnings give advice that works.

use std::{fs, path::Path};

use proptest::prelude::*;
use serde_json::Value;
use silhouette_fuzz::{config, disturbed, within};
use silhouette_lists::KeyKind::{Domain, Hex, Host, Ip, Text, Url};

use crate::outcome::{Outcome, allowing, read, refusal, table, try_read};

const ZONE: &str = "$TTL 2h\n@ IN SOA localhost. root.localhost. ( 1 ; serial\n  6h 1h\n  1w 2h )\n  IN NS localhost.\n\
                    ; blocked\na.example CNAME .\n*.a.example 300 IN CNAME . ; all\nb.example in cname *.\n\
                    c.example CNAME rpz-drop.\nd.example A 0.0.0.0\n  AAAA ::\nok.a.example CNAME rpz-passthru.\n";
const UNBOUND: &str = "server:\n  local-zone: \"a.example.\" always_nxdomain # ads\nlocal-zone: b.example static\n\
                       local-zone: \"c.example\" redirect\nlocal-data: \"c.example A 0.0.0.0\"\n\
                       local-data: 'd.example. 60 IN AAAA ::1'\nlocal-zone: \"ok.a.example\" transparent\n";
const RANGES: &str = "; a feed\n192.0.2.0/25 ; SBL1\n198.51.100.10 - 198.51.100.20\n203.0.113.0/255.255.255.252\n\
                      010.001.002.000\t010.001.002.255\t24\n2001:db8:8::/45\n[2001:db8::1]:443\n::ffff:10.9.0.0/112\n";
const URLS: &str = "https://a.example/x,\nhttp://b.example/%7Euser/?id=7 # kit\nc.example/d/1\n";

#[test]
fn a_url_lists_its_page_and_not_its_host() {
    read(Url, URLS)
        .lists("a.example/x, b.example/~user?id=7&u c.example/d/1/2", "a.example/x b.example c.example")
        .warns(&[]);
    read(Url, "https://a.example/x,,\n\"https://b.example/y,z\",,\n").lists("a.example/x b.example/y,z", "").warns(&[]);
    table(Url, "id,url\n1,http://a.example/my file\n2,b.example/?u=http://c.example/\n", "url")
        .lists("a.example/my%20file b.example/?u=http://c.example/", "a.example/my b.example c.example")
        .warns(&[]);
    read(Url, "||d.example/get.exe^$all\n||e.example^\n@@||www.e.example^\n")
        .lists("d.example/get.exe x.e.example", "d.example www.e.example/a")
        .warns(&[]);
    read(Url, "a.example/?id=1,2\nb.example/?id=3,4\nc.example/x\n").lists("a.example/?id=1,2", "").warns(&[]);
    read(Domain, "http://a.example/#my note\n").lists("a.example", "").warns(&[]);
    let latin_1 = try_read(Url, b"", &[(b"a.example/caf\xe9\nb.example\n", "")]).expect("one line is valid");
    latin_1.warns(&["line 1"]);
    read(Url, "192.0.2.1/32\nhttp://192.0.2.2/32\n").lists("192.0.2.1/x http://192.0.2.2/32", "192.0.2.2").warns(&[]);
}

#[test]
fn a_url_that_lists_more_than_its_page_gets_advice_that_helps() {
    let page = "https://forms.example?id=7\n";
    read(Domain, page).lists("forms.example", "").warns(&["use --keys url"]);
    read(Text, page).warns(&["use --keys url"]);
    read(Url, page).lists(page, "forms.example").warns(&[]);

    let fragment = "https://share.example/#/f/abc\nhttps://b.example/x#top\nhttps://c.example/#/\n";
    let outcome = read(Url, fragment).lists("share.example", "b.example");
    let summary = outcome.list.summary_lines().concat();
    assert!(summary.contains("not part of a key: 1 line, line 1 (\"https://share.example/#/f/abc\")"), "{summary}");
    outcome.warns(&[]);
    allowing(Url, fragment, "share.example").lists("b.example/x", "share.example share.example/about").warns(&[]);
    read(Domain, "||a.example^\n||b.example/get.exe^$all\n").warns(&["to list its page, use --keys url"]);
}

#[test]
fn an_allowed_url_frees_its_pages_but_no_entry_below_it() {
    let feed = "shared.example\nshared.example/bad\nevil.example\nevil.example/good/bad\n";
    let outcome = allowing(Url, feed, "shared.example\nhttps://evil.example/good\ncdn.evil.example\n").lists(
        "shared.example/bad evil.example/other evil.example/good/bad x.cdn.evil.example",
        "shared.example shared.example/other evil.example/good/x?y cdn.evil.example/lib.js",
    );
    assert_eq!((outcome.list.summary().freed.count, outcome.list.summary().holes.count), (1, 2));
    allowing(Url, feed, "@@||shared.example^\n@@||evil.example/good^\n")
        .lists("evil.example", "shared.example/bad evil.example/good/bad")
        .warns(&[]);
}

#[test]
fn an_allowlist_frees_keys_of_every_kind() {
    allowing(Hex, "ab12\ncd34\n", "0xAB12\n").lists("cd34", "ab12").warns(&[]);
    allowing(Text, "one\nOne\n", "One\n").lists("one", "One").warns(&[]);
    allowing(Host, "a.example\nx.a.example\ny.b.example\n", "a.example\n*.b.example\n")
        .lists("x.a.example", "a.example y.b.example")
        .warns(&[]);
    allowing(Ip, "10.0.0.0/8\n", "10.1.0.0/16\n10.0.0.1\n")
        .lists("10.0.0.0 10.0.0.2 10.2.0.0", "10.0.0.1 10.1.9.9")
        .warns(&[]);
    allowing(Domain, "x.a.example\nb.example\n", "||a.example^\n")
        .lists("b.example", "x.a.example")
        .warns(&["put @@ before it"]);
    allowing(Domain, "a.example\n", "https://a.example/page\n")
        .lists("", "a.example")
        .warns(&["the whole host is exempted", "leaves the names below it listed"]);
    let mixed = "@@||a.example^\n*.b.example\n*.c.example\nserver=/d.example/#\n";
    allowing(Domain, "a.example\nx.b.example\nx.c.example\nd.example\ne.example\n", mixed)
        .lists("e.example", "a.example x.b.example x.c.example d.example")
        .warns(&[]);
}

#[test]
fn a_cancelling_rule_must_be_written_like_the_rule_that_it_cancels() {
    let rules = "||a.example^$important\n||b.example^$doc\nc.example\n||d.example^\n@@||x.d.example^\n";
    let cancel = |options: [&str; 2]| {
        let [a, b] = options.map(|option| format!("${option}badfilter"));
        read(Domain, &format!("{rules}||a.example^{a}\n||b.example^{b}\n||c.example^$badfilter\n"))
    };
    cancel(["", ""]).lists("a.example b.example c.example", "x.d.example");
    cancel(["important,", "document,"]).lists("c.example", "a.example b.example");
    allowing(Domain, rules, "@@||x.d.example^$badfilter\n").lists("x.d.example", "");
}

#[test]
fn a_public_suffix_gets_a_warning_whose_advice_removes_only_that_entry() {
    for kind in [Domain, Url] {
        let feed = "co.uk\nevil.co.uk\nblogspot.com\n";
        read(kind, feed).lists("shop.co.uk", "").warns(&["co.uk; to remove it, put the line ||co.uk^$badfilter into"]);
        allowing(kind, feed, "||co.uk^$badfilter\n").lists("evil.co.uk", "shop.co.uk").warns(&[]);
    }
}

#[test]
fn an_entry_with_very_many_exceptions_gets_a_warning() {
    let allowlist: Vec<_> = (0..201).map(|number| format!("s{number}.blogs.example\n")).collect();
    allowing(Domain, "blogs.example\n", &allowlist[1..].concat()).warns(&[]);
    allowing(Domain, "blogs.example\n", &allowlist.concat()).warns(&["blogs.example has 201 exceptions"]);
}

#[test]
fn the_blocking_rules_of_dns_servers_are_read_with_their_exceptions() {
    let listed = "a.example x.a.example b.example c.example d.example";
    read(Domain, ZONE).lists(listed, "ok.a.example root.localhost").lists("x.ok.a.example", "").warns(&[]);
    read(Domain, UNBOUND).lists(listed, "ok.a.example x.ok.a.example").warns(&[]);
    read(Domain, &format!("{UNBOUND}local-zone: \"192.0.2.0/24\" static\n")).lists("", "192.0.2.0").warns(&["line 8"]);
    let transferred = "rpz.test. 60 IN SOA ns.test. root.test. 1 2 3 4 5\nrpz.test. 60 IN NS ns.test.\n\
                       a.example.rpz.test. 60 IN CNAME .\n$ORIGIN example.rpz.test.\nb CNAME .\n";
    read(Domain, transferred).lists("a.example b.example", "rpz.test ns.test a.example.rpz.test").warns(&[]);
    read(Domain, "$ORIGIN rpz.test.\na.example CNAME .\n").lists("a.example", "").warns(&[]);
    read(
        Domain,
        &format!("{ZONE}32.1.2.0.192.rpz-ip CNAME .\nns.example.rpz-nsdname CNAME .\ne.example CNAME safe.example.\n"),
    )
    .lists("e.example", "ns.example ns.example.rpz-nsdname safe.example")
    .warns(&["and 1 more: skipped, since this rule of a DNS server", "redirected rather than blocked"]);
    // The most specific rule wins.
    read(Domain, "address=/a.example/\nserver=/ok.a.example/#\naddress=/ads.ok.a.example/\n")
        .lists("a.example ads.ok.a.example", "ok.a.example")
        .warns(&[]);
}

#[test]
fn forwarded_names_are_exceptions_unless_the_file_has_nothing_else() {
    let forwarded = "server=/ok.a.example/192.0.2.53\n";
    read(Domain, forwarded).lists("ok.a.example", "").warns(&[]);
    read(Domain, &format!("{forwarded}address=/a.example/\n"))
        .lists("a.example", "ok.a.example")
        .warns(&["forwards the name"]);
}

#[test]
fn one_row_with_the_header_of_adblock_skips_no_url() {
    let feed = "a.example\n[Adblock]\nhttps://b.example/\nc.example\n";
    for kind in [Domain, Url] {
        read(kind, feed).lists("a.example b.example c.example", "").warns(&["give each list its own --from"]);
    }
    let (rules, wildcards) = ("[Adblock]\n||a.example^\n||b.example^\n", "*.c.example\n");
    read(Domain, &format!("{rules}{wildcards}")).warns(&["Adblock rule", "give each list its own --from"]);
    let sources = [rules, wildcards].map(|content| (content.as_bytes(), ""));
    try_read(Domain, b"", &sources).expect("both are lists").lists("a.example x.c.example", "").warns(&[]);
}

#[test]
fn ranges_are_read_in_all_usual_notations() {
    read(Ip, RANGES)
        .lists(
            "192.0.2.127 198.51.100.10 198.51.100.20 203.0.113.3 10.1.2.77 2001:db8:f::1 2001:db8::1 10.9.8.7",
            "192.0.2.128 198.51.100.9 198.51.100.21 203.0.113.4 8.1.2.77 2001:db8:10:: 2001:db8::2",
        )
        .warns(&[]);
    read(Ip, "192.0.2.0 255.255.255.0\n").lists("192.0.2.255", "192.0.3.0").warns(&[]);
    read(Ip, "::ffff:0:0/96\n").lists("", "192.0.2.1").warns(&[]);
    read(Ip, "192.0.2.7/24\n").lists("192.0.2.0", "").warns(&["not the first of its range"]);
    read(Ip, "0.0.0.0/0\n").lists("255.255.255.255", "::1").warns(&["wider than a /8"]);
    allowing(Ip, "192.0.2.1\n", "0.0.0.0/0\n").warns(&["every address"]);
    for line in ["7", "192.0.2", "192.0.2.010", "192.0.2.9-192.0.2.1", "192.0.2.0/33", "192.0.2.1-::1", "a.example"]
        .into_iter()
        .chain(["192.0.2.0/24 Amber", "192.0.2.0/0.0.0.255", "0.0.0.0 192.0.2.1"])
    {
        read(Ip, &format!("10.0.0.1\n10.0.0.2\n{line}\n")).warns(&["line 3"]);
    }
}

#[test]
fn a_table_of_ranges_gets_advice_that_reads_whole_ranges() {
    for (rows, column) in [
        ("192.0.2.0,192.0.2.127,Amber\n198.51.100.0,198.51.100.255,Birch\n", "1"),
        ("name\tstart\tend\nAmber\t192.0.2.0\t192.0.2.127\nBirch\t198.51.100.0\t198.51.100.255\n", "start"),
        ("192.0.2.0\t192.0.2.127\tAmber Hosting\n198.51.100.0\t198.51.100.255\tBirch\n", "1"),
    ] {
        assert!(refusal(Host, rows).ends_with(&format!("--keys ip --column {column}")), "{}", refusal(Host, rows));
        assert!(refusal(Ip, rows).ends_with(&format!("with --column {column}")), "{}", refusal(Ip, rows));
        let partial = try_read(Host, b"", &[(rows.as_bytes(), column)]).err().expect(rows).to_string();
        assert!(partial.contains("for whole ranges, use --keys ip --column"), "{partial}");
        table(Ip, rows, column).lists("192.0.2.77", "192.0.2.128").warns(&[]);
    }
    let hit = table(Ip, "192.0.2.0,192.0.2.127,Amber\n", "1,3").list.vartime_find(b"192.0.2.9").expect("an address");
    assert_eq!(hit.map(|hit| (hit.entry, hit.value)), Some((b"192.0.2.0/25".to_vec(), b"Amber".to_vec())));
    let flawed = "A report,\nfrom,to\n0.0.0.0,0.255.255.255\n10.0.0.9,10.0.0.1\n224.0.0.0,255.255.255.255\n";
    table(Ip, flawed, "from").lists("0.9.9.9 240.0.0.1", "10.0.0.9").warns(&["line 4"]);
    let log = "10.0.0.1,192.0.2.1\n10.0.0.2,198.51.100.1\n10.0.0.1,203.0.113.1\n";
    table(Ip, log, "1").lists("10.0.0.2", "10.0.0.3").warns(&[]);
}

#[test]
fn a_file_of_another_kind_is_refused_with_the_kind_that_reads_it() {
    let wallets = format!("0x{}\n1MadeUp\n3MadeUp\n", "aB".repeat(20));
    for (wrong, content, right) in [
        (Host, "192.0.2.1\n192.0.2.16/29 ; SBL1\n192.0.2.2\n", Ip),
        (Url, "2001:db8::/32\n", Ip),
        (Domain, "192.0.2.0-192.0.2.9\n", Ip),
        (Ip, "||a.example^\n||b.example^\n", Domain),
        (Ip, "a.example CNAME .\n", Domain),
        (Hex, UNBOUND, Domain),
        (Hex, &wallets, Text),
    ] {
        let message = refusal(wrong, content);
        assert!(message.ends_with(&format!("use --keys {right}")), "{message}");
        assert!(read(right, content).list.kept() > 0);
    }
    read(Text, &wallets).warns(&["in lower case, both in the file and in lookups"]);
}

#[test]
fn json_with_objects_is_refused_with_the_field_that_has_the_keys() {
    let phish = |url| format!(r#"{{"id": "7", "url": "{url}", "about": "https://feed.example/7"}}"#);
    let phishes: Vec<_> = ["?"].into_iter().chain(["http:\\/\\/a.example\\/x"; 9]).map(phish).collect();
    for (kind, content, field) in [
        (Url, format!("[{}]", phishes.join(",")), "url"),
        (Ip, r#"{"date": "x", "prefixes": [{"cidr": "10.0.0.0/8"}, {"cidr": "::/8"}]}"#.to_owned(), "cidr"),
        (Domain, r#"{"allow": ["a.example"], "deny": ["b.example", "c.example"]}"#.to_owned(), "deny"),
    ] {
        let message = refusal(kind, &content);
        assert!(message.contains(&format!("jq -r '[.. | .[\"{field}\"]? // empty] | flatten[]'")), "{message}");
    }
    let families =
        r#"[{"v4": "10.0.0.0/8"}, {"v4": "192.0.2.0/24"}, {"v6": "2001:db8::/48"}, {"v6": "2001:db8:1::/48"}]"#;
    assert!(refusal(Ip, families).contains("there are keys in \"v6\" too"));
}

#[test]
fn a_value_that_is_far_longer_than_most_is_named() {
    let rows = |long: usize| {
        (0..40)
            .map(|row| format!("s{row}.example,{}\n", "v".repeat(if row < long { 3_000 } else { 9 })))
            .collect::<Vec<_>>()
    };
    table(Domain, &rows(1).concat(), "1,2").warns(&["line 1 (\"s0.example\"): its value has 3000 bytes"]);
    table(Domain, &rows(1).concat(), "1").warns(&[]);
    table(Domain, &rows(40).concat(), "1,2").warns(&[]);
}

#[test]
fn sample_files_give_their_recorded_answers() {
    check_samples("tests/samples-2");
    check_samples("tests/samples-3");
}

fn check_samples(folder: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let content = |name: &str| fs::read(folder.join(name)).expect(name);
    let answers: Value = serde_json::from_slice(&content("ANSWERS.json")).expect("it is JSON");
    for answer in answers["files"].as_array().expect("there are files") {
        let text = |field: &str| answer[field].as_str().expect(field);
        let all = |field: &str| answer[field].as_array().into_iter().flatten().filter_map(Value::as_str);
        let (name, column) = (text("file"), answer.get("column").map(Value::to_string).unwrap_or_default());
        let sources: Vec<_> = [name].into_iter().chain(all("also")).map(content).collect();
        let sources: Vec<_> = sources.iter().map(|source| (&source[..], column.trim_matches('"'))).collect();
        let kind = text("keys").parse().expect("a kind");
        if let Some(before) = answer["before"].as_str() {
            try_read(kind, b"", &[(&content(before), sources[0].1)]).expect(before).warns(&[]);
        }
        let allowlist = answer["allow"].as_str().map(content).unwrap_or_default();
        let is_right = |outcome: &Outcome| {
            all("must_find").chain(all("must_find_as_typed")).all(|key| outcome.has(key))
                && !all("must_not_find").any(|key| outcome.has(key))
        };
        let is_expected = match (text("expect"), try_read(kind, &allowlist, &sources)) {
            (expected, Err(_)) => expected.ends_with("refuse"),
            ("read", Ok(outcome)) => is_right(&outcome),
            ("read quietly", Ok(outcome)) => is_right(&outcome) && outcome.warnings.is_empty(),
            ("cheap or warn", Ok(outcome)) => !outcome.warnings.is_empty(),
            ("name", Ok(outcome)) => outcome.warnings.concat().contains(text("must_name")),
            ("read, warn or refuse" | "read or warn", Ok(outcome)) => {
                is_right(&outcome) || !outcome.warnings.is_empty()
            }
            (_, Ok(_)) => false,
        };
        assert!(is_expected, "{name}");
    }
}

fn damaged_file() -> impl Strategy<Value = Vec<u8>> {
    let files = vec![
        ZONE,
        UNBOUND,
        RANGES,
        URLS,
        "192.0.2.0,192.0.2.127,a\n::,ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff,b\n",
        "||a.example^\n@@|x.a.example^\n@@||y.a.example/b^$important\n||a.example^$badfilter\nserver=/a.example/1.1.1.1\n",
        "{\"a\": [{\"url\": \"http://a.example/\\u00e9\"}, \"b.example\"]}",
    ];
    disturbed(prop::sample::select(files).prop_map(|text| text.as_bytes().to_vec()))
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn a_damaged_source_or_allowlist_is_read_or_refused_within_bounded_memory(
        source in damaged_file(),
        allowlist in prop_oneof![Just(Vec::new()), damaged_file()],
        kind in prop::sample::select(vec![Host, Domain, Url, Ip]),
        columns in prop::sample::select(vec!["", "", "", "1", "1,3"]),
    ) {
        // A range may span all 65,536 first groups of its family.
        within(if kind == Ip { 32 << 20 } else { 1 << 20 }, || {
            if let Ok(outcome) = try_read(kind, &allowlist, &[(&source, columns)]) {
                assert!(!outcome.warnings.concat().contains(char::is_control));
            }
        });
    }

    #[test]
    fn any_url_has_a_printable_normal_form_that_finds_itself(page in "[a/\\\\.?&#%2eEfF5 é\0]{0,40}") {
        let typed = format!("https://a.example/{page}");
        let normal = Url.normal_form(typed.as_bytes())?;
        prop_assert!(normal.starts_with(b"a.example") && normal.iter().all(u8::is_ascii_graphic));
        prop_assert_eq!(&Url.normal_form(&normal)?, &normal);
        // A browser shows the URL as its parser writes it.
        let shown = url::Url::parse(&typed)?;
        prop_assert_eq!(&Url.normal_form(shown.as_str().as_bytes())?, &normal);
    }
}
