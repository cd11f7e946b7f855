//! One bucket gives the verdict of a naive matcher for URLs, for ranges of addresses, and for rules with exceptions.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use proptest::prelude::*;
use silhouette_fuzz::config;

use super::{Served, hit, list_of, search};
use crate::{Allowlist, Hit, KeyKind, List, ListBuilder, Verdict};

/// The verdicts of a served list. Each takes one bucket.
fn hits(list: List, keys: &[String]) -> Vec<Option<Hit>> {
    let served = Served::new(list, "s/1", None);
    let manifest = served.manifest();
    let find = |key| {
        let search = search(&manifest, &[key], 0);
        assert_eq!(search.bucket_keys().concat().len(), 1);
        let buckets = served.fetch(&search);
        Verdict::into_hits(search.verdicts(&[&buckets[0]]).unwrap()).unwrap().remove(0)
    };
    keys.iter().map(find).collect()
}

#[derive(Debug, Clone)]
struct Url {
    host: String,
    path: Vec<String>,
    query: Vec<String>,
}

impl Url {
    fn covers(&self, other: &Self) -> bool {
        match (&self.path[..], &self.query[..]) {
            ([], []) => other.host == self.host || other.host.ends_with(&format!(".{}", self.host)),
            (path, []) => other.host == self.host && other.path.starts_with(path),
            (path, query) => other.host == self.host && other.path == path && other.query.starts_with(query),
        }
    }

    fn typed(&self) -> String {
        format!("https://www.{}:8443/{}?{}#top", self.host, self.path.join("//"), self.query.join("&"))
    }
}

/// Most pages are on few hosts, so hosts, paths and parameters become crowded.
fn url() -> impl Strategy<Value = Url> {
    let steps = |pattern: &'static str, counts| prop::collection::vec(pattern, counts);
    let parts = prop_oneof![
        4 => ("(shared|a\\.shared)\\.test", steps("[a-h]{2}", 1..4), steps("[a-c]", 0..3)),
        2 => ("shared\\.test", steps("uc", 1..2), steps("id=[0-9]{3}", 1..3)),
        2 => ("([a-c]\\.){0,2}[a-z]{2}\\.test", steps("[a-c]", 0..3), steps("[a-c]", 0..2)),
    ];
    parts.prop_map(|(host, path, query)| Url { host, path, query })
}

/// The bits that vary in generated addresses. They span the first branches and several later ones.
const VARYING_BITS: u32 = 18;

/// A range near the beginning or the end of a family.
#[derive(Debug, Clone, Copy)]
struct Span {
    region: u8,
    first: u32,
    last: u32,
}

impl Span {
    fn address(self, offset: u32) -> IpAddr {
        match self.region {
            0 => Ipv4Addr::from_bits(offset).into(),
            1 => Ipv4Addr::from_bits(u32::MAX << VARYING_BITS | offset).into(),
            _ => Ipv6Addr::from_bits(u128::MAX << VARYING_BITS | u128::from(offset)).into(),
        }
    }

    fn text(self) -> String {
        format!("{}-{}", self.address(self.first), self.address(self.last))
    }

    fn contains(self, point: Self) -> bool {
        self.region == point.region && (self.first..=self.last).contains(&point.first)
    }

    /// Its ends, and the addresses beside them.
    fn edges(self) -> impl Iterator<Item = Self> {
        let points = [self.first.saturating_sub(1), self.first, self.last, self.last + 1];
        points.into_iter().filter(|point| point >> VARYING_BITS == 0).map(move |first| Self {
            first,
            last: first,
            ..self
        })
    }
}

fn span() -> impl Strategy<Value = Span> {
    let last = (1_u32 << VARYING_BITS) - 1;
    let length = prop_oneof![20 => 0..3_u32, 20 => 0..300_u32, 1 => 0..100_000_u32];
    (0..3_u8, prop_oneof![50 => 0..=last, 1 => Just(0), 1 => Just(last)], length)
        .prop_map(move |(region, first, length)| Span { region, first, last: (first + length).min(last) })
}

/// A line of an Adblock list or an allowlist.
#[derive(Debug, Clone)]
struct Rule {
    name: String,
    form: &'static str,
}

impl Rule {
    fn line(&self) -> String {
        self.form.replace("NAME", &self.name) + "\n"
    }
}

fn name() -> impl Strategy<Value = String> {
    "([a-b]\\.){0,3}[a-g]{1,2}\\.test"
}

fn rules(forms: &'static [&'static str], most: usize) -> impl Strategy<Value = Vec<Rule>> {
    prop::collection::vec((name(), prop::sample::select(forms)).prop_map(|(name, form)| Rule { name, form }), 1..most)
}

const SOURCE_FORMS: [&str; 9] = [
    "||NAME^",
    "||NAME^",
    "||NAME^",
    "NAME",
    "||NAME^$important",
    "||NAME^$badfilter",
    "@@||NAME^",
    "@@||NAME^$important",
    "@@|NAME^",
];
const ALLOWLIST_FORMS: [&str; 3] = ["NAME", "@@||NAME^", "||NAME^$badfilter"];

/// The verdict by the order of the manual: the allowlist, important entries, exceptions, other entries.
fn is_listed(kind: KeyKind, source: &[Rule], allowlist: &[Rule], name: &str) -> bool {
    let has = |rules: &[Rule], form, name: &str| rules.iter().any(|rule| rule.form == form && rule.name == name);
    let parents = || name.match_indices('.').map(|(dot, _)| &name[dot + 1..]).chain([name]);
    let frees = |rules, form| parents().any(|parent| has(rules, form, parent));
    let lists = |form| {
        parents().filter(|parent| kind == KeyKind::Domain || *parent == name).any(|parent| {
            let is_cancelled = has(allowlist, "||NAME^$badfilter", parent)
                || form == "||NAME^" && has(source, "||NAME^$badfilter", parent);
            has(source, form, parent) && !is_cancelled
        })
    };
    let is_allowed =
        has(allowlist, "NAME", name) || frees(allowlist, "@@||NAME^") || frees(source, "@@||NAME^$important");
    let is_excepted = frees(source, "@@||NAME^") || has(source, "@@|NAME^", name);
    !is_allowed && (lists("||NAME^$important") || !is_excepted && (lists("||NAME^") || lists("NAME")))
}

fn read(kind: KeyKind, source: &str, allowlist: &str) -> List {
    let (allowlist, _) = Allowlist::new(kind).unwrap().read_file(allowlist.as_bytes(), None, |_| Ok(())).unwrap();
    let (builder, _) =
        allowlist.into_builder().read_file(source.as_bytes(), None, |_| Ok(Vec::new()), |_| Ok(())).unwrap();
    builder.finish().unwrap()
}

proptest! {
    #![proptest_config(config(8))]

    #[test]
    fn one_bucket_decides_a_url_of_any_depth(
        entries in prop::collection::vec(url(), 0..1200),
        others in prop::collection::vec(url(), 100),
    ) {
        let near = |url: &Url| {
            let (mut deeper, mut longer, mut below) = (url.clone(), url.clone(), url.clone());
            deeper.path.push("x".to_owned());
            longer.query.push("x".to_owned());
            below.host.insert_str(0, "x.");
            [url.clone(), deeper, longer, below, Url { path: Vec::new(), query: Vec::new(), ..url.clone() }]
        };
        let asked: Vec<_> = entries.iter().step_by(19).flat_map(near).chain(others).collect();
        let list = list_of(KeyKind::Url, entries.iter().map(|entry| (entry.typed(), "")));
        for (url, hit) in asked.iter().zip(hits(list, &asked.iter().map(Url::typed).collect::<Vec<_>>())) {
            prop_assert_eq!(hit.is_some(), entries.iter().any(|entry| entry.covers(url)), "{}", url.typed());
        }
    }

    #[test]
    fn one_bucket_gives_an_address_the_value_of_its_narrowest_range(
        entries in prop::collection::vec((span(), "[ab]"), 0..400),
        allowed in prop::collection::vec(span(), 0..20),
    ) {
        let mut allowlist = Allowlist::new(KeyKind::Ip)?;
        allowed.iter().try_for_each(|span| allowlist.add(span.text().as_bytes()))?;
        let mut builder = allowlist.into_builder();
        entries.iter().try_for_each(|(span, value)| builder.add(span.text().as_bytes(), value.as_bytes()))?;

        let spans = entries.iter().map(|(span, _)| span).step_by(13).chain(allowed.iter().step_by(3));
        let asked: Vec<_> = spans.flat_map(|span| span.edges()).collect();
        let keys: Vec<_> = asked.iter().map(|point| point.address(point.first).to_string()).collect();
        for ((point, key), hit) in asked.iter().zip(&keys).zip(hits(builder.finish()?, &keys)) {
            let containing = entries.iter().filter(|(span, _)| span.contains(*point));
            let narrowest = containing.min_by_key(|(span, _)| span.last - span.first);
            let expected = narrowest.filter(|_| !allowed.iter().any(|span| span.contains(*point)));
            prop_assert_eq!(hit.map(|hit| hit.value), expected.map(|(_, value)| value.clone().into_bytes()), "{}", key);
        }
    }

    #[test]
    fn one_bucket_decides_a_domain_with_its_exceptions(
        source in rules(&SOURCE_FORMS, 600),
        allowlist in rules(&ALLOWLIST_FORMS, 40),
        asked in prop::collection::vec(name(), 300),
    ) {
        let [source_file, allowlist_file] = [&source, &allowlist].map(|rules| rules.iter().map(Rule::line).collect::<String>());
        let list = read(KeyKind::Domain, &source_file, &allowlist_file);
        for (name, hit) in asked.iter().zip(hits(list, &asked)) {
            prop_assert_eq!(hit.is_some(), is_listed(KeyKind::Domain, &source, &allowlist, name), "{}", name);
        }
    }
}

proptest! {
    #![proptest_config(config(100))]

    #[test]
    fn exceptions_free_hosts_wherever_they_stand(source in rules(&SOURCE_FORMS, 100), allowlist in rules(&ALLOWLIST_FORMS, 20)) {
        let [source_file, allowlist_file] = [&source, &allowlist].map(|rules| rules.iter().map(Rule::line).collect::<String>());
        let list = read(KeyKind::Host, &source_file, &allowlist_file);
        for Rule { name, .. } in &source {
            let expected = is_listed(KeyKind::Host, &source, &allowlist, name);
            prop_assert_eq!(list.vartime_find(name.as_bytes())?.is_some(), expected, "{}", name);
        }
    }
}

#[test]
fn an_exception_after_very_many_hosts_gets_a_warning() {
    let hosts: Vec<_> = (0..101).map(|number| format!("|h{number}.test^\n")).collect();
    let warnings = |hosts: &[String]| read(KeyKind::Host, &(hosts.concat() + "@@||h7.test^\n"), "").warnings();
    assert_eq!(warnings(&hosts[1..]), [""; 0]);
    assert!(warnings(&hosts)[0].ends_with("move exceptions into a file for --allow"));
    assert_eq!(read(KeyKind::Host, &hosts.concat(), "@@||h100.test^\n").kept(), 100);
}

#[test]
fn a_host_that_is_repeated_after_very_many_others_keeps_its_first_value() {
    let hosts = (0..100).map(|number| (format!("h{number}.test"), "first"));
    let list = list_of(KeyKind::Host, hosts.chain([("h7.test".to_owned(), "later")]));
    assert_eq!(list.vartime_find(b"h7.test").unwrap(), Some(hit("h7.test", "first")));
}

#[test]
fn a_range_keeps_its_name_in_every_group_that_it_spans() {
    let crowd = (0..40).map(|number| (format!("10.1.{}.1", 128 + 2 * number), "one"));
    let ranges = [("10.1.0.0/17", "half"), ("11.0.0.0/12", "wide"), ("::/0", "all")];
    let list = list_of(KeyKind::Ip, crowd.chain(ranges.map(|(range, value)| (range.to_owned(), value))));
    let asked = ["10.1.0.0", "10.1.127.255", "10.1.128.0", "10.1.128.1", "11.15.0.9", "11.16.0.0", "ffff::1"];
    let half = || Some(hit("10.1.0.0/17", "half"));
    let expected = [
        half(),
        half(),
        None,
        Some(hit("10.1.128.1", "one")),
        Some(hit("11.0.0.0/12", "wide")),
        None,
        Some(hit("::/0", "all")),
    ];
    assert_eq!(hits(list, &asked.map(str::to_owned)), expected);
}

#[test]
fn the_rate_of_false_hits_counts_every_prefix_of_an_address() {
    let rate = |kind| Served::new(list_of(kind, [("192.0.2.1", "")]), "s/1", None).manifest().false_hit_rate();
    assert_eq!((rate(KeyKind::Ip) / rate(KeyKind::Host)).round() as u32, 129);
}

#[test]
fn holes_change_the_digest_of_the_entries_and_only_lists_with_holes_say_so() {
    let (plain, holed) = (read(KeyKind::Domain, "a.test", "b.test"), read(KeyKind::Domain, "a.test", "x.a.test"));
    assert_ne!(plain.entry_sum, holed.entry_sum);
    assert_eq!([plain, holed].map(|list| Served::new(list, "s/1", None).manifest().index.has_holes), [false, true]);
}

#[test]
fn a_source_is_recognised_in_the_next_list_by_its_identity_and_not_its_position() {
    let list = |sources: &[(&str, u32)]| {
        let mut builder = ListBuilder::new(KeyKind::Text).unwrap();
        for (identity, entries) in sources {
            builder.begin_source("a name", identity);
            (0..*entries).try_for_each(|number| builder.add(&number.to_le_bytes(), b"")).unwrap();
        }
        builder.finish().unwrap()
    };
    let earlier = Served::new(list(&[("feed-a", 1_299), ("feed-b", 7), ("feed-b", 25)]), "s/1", None);
    assert!(!earlier.envelope.windows(5).any(|bytes| bytes == b"feed-"));
    let next = list(&[("feed-b", 1), ("feed-c", 2), ("feed-b", 3), ("feed-a", 0)]);
    let sizes = next.source_sizes(Some(&earlier.manifest()), None);
    let sizes: Vec<_> = sizes.iter().map(|size| (size.entries, size.previous)).collect();
    assert_eq!(sizes, [(1, Some(7)), (2, None), (3, Some(25)), (0, Some(1_200))]);
}

#[test]
fn the_number_of_searches_shows_neither_how_many_keys_there_are_nor_how_deep_or_valid() {
    const LOOKUPS: u64 = 3;
    let deep = format!("a.b.c.d.e.f.evil.example/{}", "x/".repeat(40));
    for (kind, entry, hole, keys) in [
        (KeyKind::Url, "evil.example", "evil.example/ok", [&deep[..], "news.example", "(invalid) key"]),
        (KeyKind::Domain, "evil.example", "ok.evil.example", [&deep[..], "192.0.2.1", "(invalid) key"]),
        (KeyKind::Ip, "192.0.2.0/24", "192.0.2.2", ["192.0.2.1", "2001:db8::1", "news.example"]),
    ] {
        for holes in [&[][..], &[hole]] {
            let mut allowlist = Allowlist::new(kind).unwrap();
            holes.iter().try_for_each(|hole| allowlist.add(hole.as_bytes())).unwrap();
            let mut list = allowlist.into_builder();
            list.add(entry.as_bytes(), b"").unwrap();
            let manifest = Served::new(list.finish().unwrap(), "s/1", None).manifest();
            let count = |keys: &[&str]| {
                let mut searches = 0;
                search(&manifest, keys, LOOKUPS).verdicts_by(|_, _| {
                    searches += 1;
                    None
                });
                searches
            };
            for some in [&[][..], &keys[..1], &keys[1..2], &keys[2..]] {
                assert_eq!(count(some), count(&keys), "{kind} with the holes {holes:?}: {some:?}");
            }
        }
    }
}
