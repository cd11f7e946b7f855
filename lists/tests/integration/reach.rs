//! A line that reaches far, or does nothing, gets a warning whose advice works.

use std::{fs, process::Command};

use silhouette_lists::{
    Compilation, Input,
    KeyKind::{Domain, Hex, Host, Ip, Url},
    Layout, Report,
};
use silhouette_table::Format;

use crate::outcome::{allowing, read, read_as, table, try_read};

/// Lines in which `%` stands for their number.
fn numbered(line: &str, count: usize) -> String {
    (0..count).map(|number| line.replace('%', &number.to_string()) + "\n").collect()
}

#[test]
fn an_exception_that_frees_the_entries_of_another_source_is_named() {
    let filter: &[u8] = b"||t.hoster.example^\n@@||hoster.example^\n";
    let feed: &[u8] = b"t.hoster.example\n";
    for kind in [Domain, Url] {
        let join = |allowlist, sources: [&[u8]; 2]| {
            try_read(kind, allowlist, &sources.map(|it| (it, ""))).expect("both are lists")
        };
        for sources in [[filter, feed], [feed, filter]] {
            join(b"", sources).lists("", "t.hoster.example").warns(&["put the line @@||hoster.example^$badfilter"]);
            join(b"@@||hoster.example^$badfilter", sources).lists("t.hoster.example", "").warns(&[]);
        }
        join(b"", [filter, b"other.example\n"]).warns(&[]);
    }
    for kind in [Domain, Host, Url] {
        read(kind, "t.hoster.example\nu.hoster.example\n@@||hoster.example^\n")
            .warns(&["exempted by hoster.example: 2 entries"]);
    }
}

#[test]
fn a_whole_site_with_over_a_hundred_listed_pages_is_named() {
    let feed = |pages| numbered("https://hoster.example/%", pages) + "https://www.hoster.example/\n";
    read(Url, &feed(100)).warns(&[]);
    read(Url, &(numbered("s%.scam.example", 200) + "scam.example")).warns(&[]);
    read(Url, &feed(101).replace("www.", "").replace("hoster.example", "192.0.2.7")).warns(&[]);
    read(Url, &feed(101)).warns(&["hoster.example (101 entries)"]);
    allowing(Url, &feed(101), "||hoster.example^$badfilter")
        .lists("hoster.example/7", "mail.hoster.example")
        .warns(&[]);
}

#[test]
fn wide_ranges_are_named_unless_they_are_reserved() {
    let usual = read(Ip, "10.0.0.0/8\n11.0.0.0/8\n224.0.0.0/3\n2002::/16\nfe80::/10\n");
    assert!(usual.list.summary_lines().contains(&"share of all IPv4 addresses: 13.28 %".to_owned()));
    usual.warns(&[]);
    read(Ip, "2002::/15\n10.0.0.0/7\n").warns(&["10.0.0.0-11.255.255.255, 2002::-2003:"]);
    read(Ip, &numbered("%.0.0.0/8", 129)).warns(&["more than half of all IPv4 addresses"]);
}

#[test]
fn lines_of_an_allowlist_without_effect_are_counted_and_in_a_short_one_named() {
    for (kind, entry, typo) in [(Host, "a.example", "b.example"), (Hex, "ab12", "ab21"), (Ip, "10.0.0.1", "10.0.1.0")] {
        allowing(kind, entry, &format!("{entry}\n{typo}\n")).warns(&[&format!("allowing {typo} has no effect")]);
    }
    allowing(Domain, "a.example", &numbered("s%.example", 250)).warns(&["s245.example and 245 more has no effect"]);
    let long = allowing(Domain, "a.example", &numbered("s%.example", 251));
    assert!(long.list.summary_lines().contains(&"allowed without effect: 251 lines, such as s250.example".to_owned()));
    long.warns(&[]);
}

/// Reads files by their names and contents. The name says whether a file is an allowlist, and whether it was downloaded.
fn compile(files: &[(&str, &str)]) -> Report {
    let input = |(name, _): &(&str, &str)| Input {
        name: (*name).to_owned(),
        identity: (*name).to_owned(),
        is_allowlist: name.contains("allow"),
        is_downloaded: name.contains("://"),
    };
    let mut compilation = Compilation::new(Domain, files.iter().map(input).collect()).expect("there is randomness");
    for (name, content) in files {
        compilation =
            compilation.read_file(content.as_bytes(), Layout::default(), |_| Ok(Vec::new()), |_| Ok(())).expect(name);
    }
    compilation.finish().expect("the list is short").1
}

#[test]
fn lines_of_a_downloaded_allowlist_without_effect_are_only_counted() {
    let report =
        compile(&[("https://feeds.example/allow", "b.example"), ("allow.txt", "c.example"), ("list.txt", "a.example")]);
    assert!(report.lines.concat().contains("allowed without effect: 2 lines"), "{:?}", report.lines);
    assert!(
        matches!(&report.warnings[..], [only] if only.starts_with("allowing c.example has no effect")),
        "{report:?}"
    );
}

#[test]
fn an_included_file_gets_a_warning_until_it_is_a_source_too() {
    let main = ("main.txt", "[Adblock Plus 2.0]\n!#include parts/more.txt\n||a.example^\n");
    let warnings = compile(&[main, ("no-more.txt", "||b.example^")]).warnings.concat();
    assert!(warnings.contains("parts/more.txt") && warnings.ends_with("its own --from"), "{warnings}");
    assert_eq!(compile(&[main, ("https://feeds.example/parts/more.txt", "||b.example^")]).warnings, [""; 0]);
    allowing(Domain, "a.example", "!#include more.txt\n@@||a.example^\n").warns(&["a file for --allow"]);
}

#[test]
fn allowing_only_the_name_of_a_listed_domain_gets_advice_that_frees_all_of_it() {
    allowing(Domain, "bank.example", "bank.example").lists("www.bank.example", "").warns(&["write @@||NAME^"]);
    allowing(Domain, "bank.example", "@@||bank.example^").lists("", "www.bank.example").warns(&[]);
}

#[test]
fn a_column_that_completes_ranges_gets_a_command_that_reads_them() {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    for (rows, column) in [
        ("ZZ|192.0.2.0|128\nZZ|198.51.100.0|768\nZZ|2001:db8::|32\n", "2"),
        ("192.0.2.0\t25\r\n198.51.100.0\t22\r\n2001:db8::\t32\r\n", "1"),
        ("192.0.2.0\t25\r\n198.51.100.0\t22\r\n2001:db8::\t32\r\n", ""),
        ("192.0.2.0 25\n\n198.51.100.0 22\n2001:db8:: 32\n", ""),
        ("last,first\n\"192.0.2.127\",192.0.2.0\n198.51.102.255,198.51.100.0\n2001:db8::ff,2001:db8::\n", "first"),
    ] {
        fs::write(folder.path().join("FILE"), rows).expect("it can be written");
        let refusal = try_read(Ip, b"", &[(rows.as_bytes(), column)]).err().expect(rows).to_string();
        let columns = column.parse().ok();
        let insisting = Layout { format: Some(Format::Csv), columns: columns.as_ref(), ..Layout::default() };
        read_as(Ip, rows, insisting).lists("192.0.2.0", "192.0.2.1").warns(&[]);
        let command = refusal.split('`').nth(1).expect(rows);
        let output = Command::new("sh").args(["-c", command]).current_dir(&folder).output().expect("there is a shell");
        let ranges = String::from_utf8_lossy(&output.stdout);
        read(Ip, &ranges).lists("192.0.2.127 198.51.102.255 2001:db8::9", "192.0.2.128 198.51.104.0").warns(&[]);
    }
}

#[test]
fn counts_of_reports_and_a_common_gateway_are_not_taken_for_ranges() {
    table(Ip, &(numbered("10.0.0.%,1", 200) + "10.1.1.16,8\n"), "1").warns(&[]);
    read(Ip, &(numbered("10.0.0.%\t1", 200) + "10.1.1.16\t8\n")).warns(&[]);
    table(Ip, &numbered("10.0.0.%,10.0.5.1", 20), "1").warns(&[]);
}

#[test]
fn a_first_row_with_the_loopback_address_is_no_header() {
    table(Ip, "127.0.0.1,loop\n192.0.2.1,a\n192.0.2.9,b\n", "1").lists("127.0.0.1 192.0.2.1", "");
}
