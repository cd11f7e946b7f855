//! A reader gets the verdict that a walk through the list would give.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use prost::Message as _;
use silhouette_fuzz::config;
use silhouette_proto::v1;

use super::{LIMITS, Served, finish, hit, list_of, plan, search};
use crate::{
    FillError, Hit, InvalidKey, KeyKind, ListError, Manifest, RoundLimits, Search, Verdict, crowded::MAX_CROWDED, draft,
};

/// The broadest entry of at least two labels that is the name or one of its parents.
fn naive_verdict(entries: &BTreeMap<String, String>, name: &str) -> Option<Hit> {
    let labels: Vec<_> = name.split('.').collect();
    let mut suffixes = (0..labels.len().saturating_sub(1)).rev().map(|first| labels[first..].join("."));
    suffixes.find_map(|suffix| Some(hit(&suffix, entries.get(&suffix)?)))
}

/// Names of few different labels, so that many lie below each other, and some suffixes are crowded.
fn name() -> impl Strategy<Value = String> {
    "([a-e]{1,2}\\.){0,3}[a-d]{1,3}\\.(co\\.uk|a\\.host\\.net|com)"
}

proptest! {
    #![proptest_config(config(12))]

    #[test]
    fn one_bucket_decides_a_domain_and_all_its_parents(
        entries in prop::collection::btree_map(name(), "[a-z]{0,9}", 0..1500),
        others in prop::collection::vec(name(), 100),
    ) {
        let served = Served::new(list_of(KeyKind::Domain, &entries), "s/1", None);
        let near = |entry: &String| [entry.clone(), format!("a.b.c.d.e.{entry}"), format!("x{entry}")];
        let crowded = ["com", "uk", "co.uk", "host.net", "a.host.net"].map(str::to_owned);
        for name in entries.keys().step_by(9).flat_map(near).chain(others).chain(crowded) {
            prop_assert_eq!(search(&served.manifest(), &[&name], 0).bucket_keys().concat().len(), 1);
            prop_assert!(served.get_many(&[&name])? == [naive_verdict(&entries, &name)], "{name}");
        }
    }

}

proptest! {
    #![proptest_config(config(2_000))]

    #[test]
    fn a_site_in_the_punctuation_of_a_text_is_found_or_invalid(
        before in "[(\\[{<\"'“„«「（•\u{200b}\u{feff}]{0,2}",
        scheme in "((https?|hxxp)(://|//|:/)){0,2}",
        after in "(/a)?[)\\]}>\"'”“»」）.,;:!?…。、\u{200b}]{0,3}",
    ) {
        let typed = format!("{before}{scheme}phishing.example{after}");
        let normal = KeyKind::Host.normal_form(typed.as_bytes()).ok();
        prop_assert!(normal.is_none_or(|host| *host == *b"phishing.example"), "{typed}");
    }

    #[test]
    fn a_normal_form_is_its_own_normal_form(typed in "(https?:/{0,3}|x://|0x)?[a-cA-C0-2.:/@\\[\\]é。 _-]{0,12}") {
        for kind in KeyKind::ALL {
            if let Ok(normal) = kind.normal_form(typed.as_bytes()) {
                // Without a scheme, an address with a path would be a range.
                let scheme: &[u8] = if kind == KeyKind::Url { b"http://" } else { b"" };
                let again = [scheme, &normal].concat();
                prop_assert_eq!(kind.normal_form(&again), Ok(normal.clone()));
            }
        }
    }
}

#[test]
fn every_value_keeps_its_own_length() {
    let value = |number: usize| "v".repeat(if number == 7 { 3_000 } else { number % 5 });
    let keys: Vec<_> = (0..5_000).map(|number| format!("key-{number}")).collect();
    let served = Served::new(list_of(KeyKind::Text, keys.iter().zip((0..).map(value))), "s/1", None);
    let expected: Vec<_> = keys.iter().enumerate().map(|(number, key)| Some(hit(key, &value(number)))).collect();
    assert_eq!(served.get_many(&keys).unwrap(), expected);
    assert_eq!(served.get_many(&["key-5000", "KEY-1", "key-1 "]).unwrap(), [None, None, None]);
}

#[test]
fn an_empty_list_lists_nothing() {
    let served = Served::new(list_of(KeyKind::Domain, [("", ""); 0]), "s/1", None);
    assert_eq!(served.get_many(&["a.example"]).unwrap(), [None]);
}

#[test]
fn a_host_or_address_covers_nothing_else() {
    let entries = [("ads.example", ""), ("192.0.2.1", ""), ("2001:db8::1", "")];
    let asked = ["www.ads.example", "http://192.0.2.1:80/", "[2001:DB8:0::1]", "192.0.2.10", "10.0.2.1"];
    for (kind, parent) in [(KeyKind::Host, None), (KeyKind::Domain, Some(hit("ads.example", "")))] {
        let expected = [parent, Some(hit("192.0.2.1", "")), Some(hit("2001:db8::1", "")), None, None];
        assert_eq!(Served::new(list_of(kind, entries), "s/1", None).get_many(&asked).unwrap(), expected);
    }
}

#[test]
fn an_odd_label_that_a_browser_opens_does_not_hide_a_listed_parent() {
    let list = list_of(KeyKind::Domain, [("phishing.example", "")]);
    for url in ["https://a$b.phishing.example/", "https://XN--a.phishing.example/"] {
        assert_eq!(list.vartime_find(url.as_bytes()).unwrap(), Some(hit("phishing.example", "")), "{url}");
    }
}

#[test]
fn the_summary_counts_what_was_dropped() {
    let entries = [("www.a.example", "2"), ("A.example", "1"), ("a.example.", "1"), ("example", ""), ("b.example", "")];
    let list = list_of(KeyKind::Domain, entries);
    let summary = list.summary();
    assert_eq!((summary.entries, list.kept(), summary.repeated, summary.covered.count), (3, 2, 1, 1));
    assert_eq!(
        list.warnings(),
        [
            "an entry of one label was skipped, since it would cover a whole top-level domain: example",
            "an entry's value is hidden, since an earlier or broader entry takes precedence: www.a.example (by a.example)"
        ]
    );
}

#[test]
fn a_repeated_key_keeps_its_first_value() {
    let list = list_of(KeyKind::Hex, [("0xAB", "first"), ("cd", ""), ("ab", ""), ("CD", "later"), ("cd", "")]);
    assert_eq!((list.summary().entries, list.summary().repeated, list.summary().conflicting.count), (2, 3, 2));
    assert_eq!(
        Served::new(list, "s/1", None).get_many(&["Ab", "cd"]).unwrap(),
        [Some(hit("ab", "first")), Some(hit("cd", ""))]
    );
}

#[test]
fn too_many_crowded_suffixes_make_the_groups_larger() {
    let sites = (0..=MAX_CROWDED).flat_map(|site| (0..33).map(move |page| (format!("p{page}.s{site}.example"), "")));
    let list = list_of(KeyKind::Domain, sites);
    assert_eq!(list.index.crowded.to_bytes().len(), 6, "only `example` is crowded");
    let found = Served::new(list, "s/1", None).get_many(&["www.p32.s9.example", "p33.s9.example"]);
    assert_eq!(found.unwrap(), [Some(hit("p32.s9.example", "")), None]);
}

#[test]
fn the_number_of_queries_depends_only_on_the_padded_number_of_keys() {
    let served =
        Served::new(list_of(KeyKind::Host, (0..3_000).map(|number| (format!("h{number}.example"), ""))), "s/1", None);
    let manifest = served.manifest();
    for keys in [&[][..], &["h1.example"], &["not a host", "h1.example", "h1.example"]] {
        assert_eq!(search(&manifest, keys, 3).bucket_keys().concat().len(), 3);
    }
    let every_bucket = BTreeSet::from_iter(search(&manifest, &["h1.example"], 1 << 20).bucket_keys().concat());
    assert_eq!(every_bucket.len(), manifest.parts[0].layout.buckets as usize);
    let invalid = served.get_many(&["h1.example", "not a host"]).unwrap_err();
    assert!(matches!(invalid, ListError::InvalidKey { index: 1, .. }));
    assert_eq!(invalid.to_string(), "key 2 is not a valid host name, IP address or URL");
}

fn verdicts(served: &Served, keys: &[&str]) -> Vec<Verdict> {
    let search = search(&served.manifest(), keys, 0);
    let buckets = served.fetch(&search);
    search.verdicts(&buckets.iter().map(Vec::as_slice).collect::<Vec<_>>()).unwrap()
}

/// Hashes of 40 digits.
fn hashes(count: u32) -> impl Iterator<Item = (String, &'static str)> {
    (0..count).map(|number| (format!("{number:040x}"), ""))
}

#[test]
fn an_invalid_key_does_not_hide_the_other_verdicts() {
    let served = Served::new(list_of(KeyKind::Domain, [("phishing.example", "fraud")]), "s/1", None);
    let found = verdicts(&served, &["#top", "www.phishing.example", "(https://phishing.example)", "news.example"]);
    let [Verdict::Invalid(_), Verdict::Listed(listed), Verdict::Invalid(_), Verdict::Unlisted] = &found[..] else {
        panic!("{found:?}");
    };
    assert_eq!(*listed, hit("phishing.example", "fraud"));
    assert!(!format!("{found:?}").contains("phishing"));
}

#[test]
fn a_hash_of_another_length_is_invalid_and_fails_calls_with_two_answers() {
    let served = Served::new(list_of(KeyKind::Hex, hashes(1_025)), "s/1", None);
    let (listed, unlisted, longer) = (format!("{:040x}", 7), "f".repeat(40), "f".repeat(64));
    let found = verdicts(&served, &[&format!("0x{listed}"), &unlisted, "123456", &longer]);
    let [Verdict::Listed(_), Verdict::Unlisted, Verdict::Invalid(short), Verdict::Invalid(long)] = &found[..] else {
        panic!("{found:?}");
    };
    assert_eq!(short, long);
    assert_eq!(short.to_string(), "not a hash of 40 hexadecimal digits like the list's entries");
    assert!(matches!(served.get_many(&[&listed, &longer]), Err(ListError::InvalidKey { index: 1, .. })));
}

#[test]
fn a_text_that_ends_in_a_line_break_is_listed_or_invalid_but_never_unlisted() {
    let served = Served::new(list_of(KeyKind::Text, [("ann", ""), ("two\nlines\n", "")]), "s/1", None);
    let invalid = || Verdict::Invalid(InvalidKey::line_break());
    assert_eq!(
        verdicts(&served, &["ann\n", "ann\r\n", "bo\r", "two\nlines\n", "two\nlines"]),
        [invalid(), invalid(), invalid(), Verdict::Listed(hit("two\nlines\n", "")), Verdict::Unlisted]
    );
    assert!(matches!(served.get_many(&["ann", "ann\n"]), Err(ListError::InvalidKey { index: 1, .. })));
}

#[test]
fn a_binary_key_may_end_in_the_byte_of_a_line_break() {
    let served = Served::new(list_of(KeyKind::Text, [("ann", "")]), "s/1", None);
    let search = Search::new(&served.manifest(), vec![KeyKind::Text.normal_form(b"\xff\n")], 0).unwrap();
    let buckets = served.fetch(&search);
    assert_eq!(finish(search, &buckets).unwrap(), [None]);
}

#[test]
fn a_hash_of_another_length_fetches_the_bucket_that_it_would_without_the_recorded_length() {
    let served = Served::new(list_of(KeyKind::Hex, hashes(1_025)), "s/1", None);
    let envelope = v1::ManifestEnvelope::decode(served.envelope.clone()).unwrap();
    let without = v1::Manifest { hash_digits: 0, ..v1::Manifest::decode(envelope.manifest).unwrap() };
    let without = Manifest::read(draft::envelope(without.encode_to_vec(), None)).unwrap();
    let keys = ["1", "123456", "abcdef", "0123456789"];
    assert_eq!(search(&served.manifest(), &keys, 0).bucket_keys(), search(&without, &keys, 0).bucket_keys());
}

#[test]
fn only_a_long_list_of_uniform_hashes_records_their_length() {
    let digits = |list| Served::new(list, "s/1", None).manifest().hash_digits();
    assert_eq!(digits(list_of(KeyKind::Hex, hashes(1_025))), Some(40));
    assert_eq!(digits(list_of(KeyKind::Hex, hashes(1_024).chain(hashes(9)))), None, "repeats do not count");
    assert_eq!(digits(list_of(KeyKind::Hex, hashes(2_000).chain([("ab".to_owned(), "")]))), None);
    assert_eq!(digits(list_of(KeyKind::Text, hashes(2_000))), None);
}

#[test]
fn padding_gets_a_warning_only_if_it_multiplies_a_large_download() {
    let warning = |count: usize, length: fn(usize) -> usize| {
        let entries = (0..count).map(|number| (number.to_string(), vec![0; length(number)]));
        plan(list_of(KeyKind::Text, entries)).padding_warning()
    };
    let one_long_value = warning(20_000, |number| if number == 7 { 30_000 } else { 8 }).unwrap();
    assert!(one_long_value.contains("the longest has 30000 bytes"), "{one_long_value}");
    // Only two of these fit into a bucket. With three, one salt in twenty needs too little padding for the warning.
    assert!(warning(2_048, |_| 22_000).unwrap().starts_with("the entries take 45.1 MB"));
    assert_eq!([warning(1, |_| 0), warning(20_000, |_| 8), warning(100_000, |_| 100)], [None, None, None]);
}

#[test]
fn a_value_that_fits_no_bucket_is_refused() {
    let list = list_of(KeyKind::Text, [("key", vec![0; 65_530])]);
    let refusal = list.plan(10, LIMITS).unwrap_err();
    assert!(matches!(refusal, FillError::TooLarge { max_bytes: 65_535, longest_value: 65_530 }), "{refusal}");
}

#[test]
fn a_low_limit_on_values_gives_more_buckets() {
    let list = list_of(KeyKind::Text, (0..20_000).map(|number| (number.to_string(), "")));
    let plan = list.plan(10, RoundLimits { max_value_bytes: 600, ..LIMITS }).unwrap();
    assert!(plan.fill(0).unwrap().0.size().bucket_bytes <= 600);
}
