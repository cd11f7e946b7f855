//! The form of a file, which its beginning decides once. It steers the parsing, the advice and the summary.

use super::{
    adblock,
    dialect::Dialect,
    dns::Zone,
    key::is_key,
    line::{self, Line, Syntax},
};
use crate::{KeyKind, ranges::is_sink};

/// How many lines vote on the form of a file.
pub(super) const SAMPLE_LINES: usize = 1_000;
/// Adblock lists and zones have many lines that could be anything, so one clear line in this many decides.
const LINES_PER_CLEAR_RULE: usize = 10;
/// The fewest digits that are taken for a hash without being declared as one: those of 64 bits.
const HASH_DIGITS: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    JsonArray,
    Table,
    Adblock,
    Zone,
    Unbound,
    Dnsmasq,
    Hosts,
    Wildcards,
    Ranges,
    CountedHashes,
    CommentedNames,
    /// URLs with other words after them, which are further columns and not part of their paths.
    LabelledUrls,
    Plain,
}

impl Form {
    /// The form of a file that has an entry or a rule in each line.
    pub(super) fn of_lines(beginning: &str) -> Self {
        let all = || line::significant_lines(beginning);
        let sample: Vec<_> = all().take(SAMPLE_LINES).collect();
        let votes: Vec<_> = sample.iter().filter_map(|text| Self::of_line(text)).collect();
        let votes_for = |form: &Self| votes.iter().filter(|vote| *vote == form).count();
        let most = |holds: &dyn Fn(&str) -> bool| sample.iter().filter(|text| holds(text)).count() * 2 > sample.len();
        let is_name = |text: &str| is_key(KeyKind::Host, line::without_comment(text));
        let has_comment = |text: &&str| text[line::without_comment(text).len()..].starts_with(' ') && is_name(text);

        if all().next().is_some_and(adblock::is_header)
            || all().filter(|text| adblock::is_rule(text)).count() * LINES_PER_CLEAR_RULE > all().count()
        {
            Self::Adblock
        } else if votes_for(&Self::Zone) * LINES_PER_CLEAR_RULE > sample.len() {
            Self::Zone
        } else if votes.len() * 2 > sample.len() {
            votes.iter().copied().max_by_key(votes_for).unwrap_or(Self::Plain)
        } else if sample.iter().any(has_comment) && most(&is_name) {
            Self::CommentedNames
        } else {
            Self::Plain
        }
    }

    /// The form that one line suggests, unless it is plain.
    fn of_line(text: &str) -> Option<Self> {
        let is_name = |name: &str| is_key(KeyKind::Host, name);
        let is_host = |name: &str| is_name(name) || line::is_local(name);
        let is_hash = |(hash, _): (&str, &str)| hash.len() >= HASH_DIGITS && is_key(KeyKind::Hex, hash);
        Some(match Dialect::default().parse(text) {
            _ if Zone::has_line(text) => Self::Zone,
            _ if text.starts_with("local-zone:") || text.starts_with("local-data:") => Self::Unbound,
            Line::Hosts { address, names } if is_sink(address) && names.split_whitespace().any(is_host) => Self::Hosts,
            Line::Subtree(Syntax::Dnsmasq, _) | Line::Forwarded(_) => Self::Dnsmasq,
            Line::Subtree(Syntax::Wildcard, name) if is_name(name) => Self::Wildcards,
            Line::Range => Self::Ranges,
            _ if line::hash_and_count(text).is_some_and(is_hash) => Self::CountedHashes,
            _ if line::url_with_spaces(text).is_some() => Self::LabelledUrls,
            _ => return None,
        })
    }

    /// Its name in the summary.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::JsonArray => "JSON array",
            Self::Table => "table",
            Self::Adblock => "Adblock list",
            Self::Zone => "DNS zone (RPZ)",
            Self::Unbound => "Unbound configuration",
            Self::Dnsmasq => "dnsmasq configuration",
            Self::Hosts => "hosts file",
            Self::Wildcards => "wildcards",
            Self::Ranges => "address ranges",
            Self::CountedHashes => "hashes with counts",
            Self::CommentedNames | Self::LabelledUrls | Self::Plain => "one entry per line",
        }
    }

    /// Describes it with the flags that read it, if it needs a certain kind of keys. This continues "this looks like".
    pub(super) const fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::Adblock => "an Adblock list; use --keys domain",
            Self::Zone => "a DNS zone (RPZ); use --keys domain",
            Self::Unbound => "a configuration of Unbound; use --keys domain",
            Self::Dnsmasq => "a configuration of dnsmasq; use --keys domain",
            Self::Hosts => "a hosts file; use --keys host, or --keys domain to cover subdomains",
            Self::Wildcards => "a list of wildcards; use --keys domain",
            Self::Ranges => "ranges of addresses (CIDR); use --keys ip",
            Self::CountedHashes => "HASH:COUNT; use --keys hex",
            Self::CommentedNames => "names with comments after them; use --keys host or --keys domain",
            Self::JsonArray | Self::Table | Self::LabelledUrls | Self::Plain => return None,
        })
    }

    /// Whether a list with such keys reads a file as this form.
    pub(super) fn suits(self, kind: KeyKind) -> bool {
        match self {
            Self::Ranges => kind == KeyKind::Ip,
            Self::CountedHashes => kind == KeyKind::Hex,
            _ => kind.has_hosts() || self.advice().is_none(),
        }
    }
}
