//! What can be remarkable about a line, and the warning that it leads to.

use std::{collections::BTreeMap, fmt};

use crate::{KeyKind, Tally};

/// The most characters of a file that a message quotes.
const EXCERPT_CHARACTERS: usize = 80;

/// A line or field, and where it is.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) line: usize,
    pub(super) text: &'a str,
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} ({})", self.line, excerpt(self.text))
    }
}

/// The beginning of a text in quotes, without control characters, which a terminal would obey.
pub(super) fn excerpt(text: &str) -> String {
    let shown = text.chars().take(EXCERPT_CHARACTERS);
    let shown: String = shown.map(|character| if character.is_control() { ' ' } else { character }).collect();
    format!("\"{shown}{}\"", if text.chars().nth(EXCERPT_CHARACTERS).is_some() { "..." } else { "" })
}

/// What is remarkable about a line. Each leads to one warning, or to a refusal if it is common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Invalid,
    NotUtf8,
    LongLine,
    OpenQuote,
    Misquoted,
    UnevenWords,
    NotAString,
    InvalidValue,
    LongValue,
    ValueNotUtf8,
    ExceptionInCell,
    Range,
    OtherRule,
    OtherException,
    PageRule,
    OtherRecord,
    JoinedList,
    IncludedSource,
    IncludedAllowlist,
    Subdomains,
    Page,
    AllowedPage,
    RealAddress,
    Redirected,
    Forwarded,
    BlockingRule,
    HostBits,
    Everything,
    Blanks,
    UrlAsText,
    Wallet,
    OtherLength,
    Comment,
    CommentedRow,
    UnevenRow,
    LongRow,
    SplitAtBlanks,
}

/// How often each finding occurred in a file.
#[derive(Default)]
pub(super) struct Findings(BTreeMap<Finding, Tally>);

impl Findings {
    pub(super) fn note(&mut self, finding: Finding, place: impl fmt::Display) {
        self.0.entry(finding).or_default().note(|| place.to_string());
    }

    pub(super) fn forget(&mut self, finding: Finding) {
        self.0.remove(&finding);
    }

    pub(super) fn count(&self, finding: Finding) -> u64 {
        self.0.get(&finding).map_or(0, |tally| tally.count)
    }

    /// Where it first occurred.
    pub(super) fn example(&self, finding: Finding) -> String {
        self.0.get(&finding).and_then(|tally| tally.example.clone()).unwrap_or_default()
    }

    pub(super) fn warning(&self, finding: Finding, kind: KeyKind) -> String {
        let (example, advice) = (self.example(finding), finding.advice(kind));
        match self.count(finding) {
            0 | 1 => format!("{example}: {advice}"),
            count => format!("{example} and {} more: {advice}", count - 1),
        }
    }

    pub(super) fn warnings(&self, kind: KeyKind) -> Vec<String> {
        self.0.keys().map(|finding| self.warning(*finding, kind)).collect()
    }
}

impl Finding {
    /// What makes a row bad. Such a row is skipped, unless there are many.
    pub(super) const OF_BAD_ROWS: [Self; 9] = [
        Self::Invalid,
        Self::NotUtf8,
        Self::LongLine,
        Self::OpenQuote,
        Self::Misquoted,
        Self::UnevenWords,
        Self::NotAString,
        Self::InvalidValue,
        Self::LongValue,
    ];

    const fn advice(self, kind: KeyKind) -> &'static str {
        match self {
            Self::Invalid => match kind {
                KeyKind::Text => "skipped, since there is no key or value in the selected column",
                KeyKind::Hex => "skipped, since this is not a hexadecimal key",
                KeyKind::Ip => "skipped, since this is not an IP address or a range of them",
                KeyKind::Host | KeyKind::Domain | KeyKind::Url => {
                    "skipped, since this is not a name with a dot, an IP address or a URL"
                }
            },
            Self::NotUtf8 => "skipped, since this is not valid UTF-8; save the file as UTF-8",
            Self::ValueNotUtf8 => "listed without its value, which is not valid UTF-8; save the file as UTF-8",
            Self::LongLine => "skipped, since the line is longer than 1 MiB, or has over 65,536 fields",
            Self::OpenQuote => "skipped, since a quote is never closed",
            Self::Misquoted => "skipped, since a field goes on after its closing quote; double the quotes within it",
            Self::UnevenWords => {
                "skipped, since the line has more or fewer words than most; separate the columns with tabs"
            }
            Self::NotAString => "skipped, since this item is not a valid string",
            Self::InvalidValue => "skipped, since its value does not fit --value-type",
            Self::LongValue => {
                "skipped, since its value is too long for a lookup; to list the key, pass only the key column to --column"
            }
            Self::ExceptionInCell => {
                "skipped, since a row among URLs may not exempt other URLs; if that is meant, put the rule into a file for --allow"
            }
            Self::OtherException => {
                "skipped, since this rule does not exempt a whole domain in all cases; write @@||NAME^"
            }
            Self::Range => "skipped, since ranges of addresses (CIDR) need a list of their own, with --keys ip",
            Self::OtherRule if matches!(kind, KeyKind::Url) => {
                "skipped, since this Adblock rule does not block a whole domain or page in all cases"
            }
            Self::OtherRule => "skipped, since this Adblock rule does not block a whole domain in all cases",
            Self::PageRule => {
                "skipped, since this Adblock rule does not block a whole domain; to list its page, use --keys url"
            }
            Self::OtherRecord => "skipped, since this rule of a DNS server does not block a name in all cases",
            Self::JoinedList => {
                "this looks like another list within the file, and may be misread; give each list its own --from"
            }
            Self::IncludedSource => "the included file is not read; give it its own --from",
            Self::IncludedAllowlist => "the included file is not read; pass it as a file for --allow too",
            Self::Subdomains => "this rule covers subdomains, but only the name itself is listed; use --keys domain",
            Self::Page => "the whole host is listed, not just this URL; to list only the page, use --keys url",
            Self::AllowedPage => "the whole host is exempted, not just this URL; if that is not meant, remove the line",
            Self::RealAddress => "the name is listed and the address is not; to list the addresses, use --column 1",
            Self::Redirected => {
                "the name is listed, although it is redirected rather than blocked; to leave it out, put it into a file for --allow"
            }
            Self::Forwarded => "this forwards the name instead of blocking it, so it counts as an exception",
            Self::BlockingRule => {
                "this is a blocking rule, but in an allowlist it exempts the name and its subdomains; if that is meant, put @@ before it"
            }
            Self::HostBits => "the address is not the first of its range, but the line applies to the whole range",
            Self::Everything => {
                "this range covers every address of IPv4 or IPv6; if that is a mistake, remove the line"
            }
            Self::Blanks => "the key begins or ends with a space, and is found only with that space",
            Self::UrlAsText => {
                "this URL is found only as it is spelt here, and browsers spell URLs differently; use --keys url"
            }
            Self::Wallet => {
                "this wallet address is valid in upper and lower case, but is found only as it is spelt here; put addresses that \
                 begin with 0x or bc1 in lower case, both in the file and in lookups"
            }
            Self::OtherLength => "the key differs in length from the first one",
            Self::Comment => {
                "this looks like a comment, but is read as a key; remove it, or use another kind of --keys"
            }
            Self::CommentedRow => {
                "the row begins like a comment, but has a key, which is listed; to leave it out, begin it with `# `"
            }
            Self::UnevenRow => "the row has a different number of fields than most, so its columns may be shifted",
            Self::LongRow => "a quoted field continues in the next line; if a quote is missing, rows are lost",
            Self::SplitAtBlanks => "the lines are split at spaces; if each whole line is a key, omit --column",
        }
    }
}
