//! What one line of a list of hosts or hashes says.

use std::net::IpAddr;

use crate::{
    key::hex_digits,
    ranges::is_sink,
    rules::{Exception, Forms},
};

/// Put before a name, these mean all names below it.
const WILDCARDS: [&str; 3] = ["*.", "+.", "."];
/// What hosts files say about the computer itself, besides names that begin with `ip6-`.
const LOCAL_NAMES: [&str; 9] = [
    "localhost",
    "localhost.localdomain",
    "localhost4",
    "localhost4.localdomain4",
    "localhost6",
    "localhost6.localdomain6",
    "local",
    "broadcasthost",
    "0.0.0.0",
];
/// Among Adblock rules, `ads.js` is a part of a URL. None of these is a top-level domain.
const FILE_EXTENSIONS: [&str; 13] =
    ["asp", "aspx", "cgi", "css", "gif", "htm", "html", "jpeg", "jpg", "js", "php", "png", "swf"];

/// The meaning of a line in a list of hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Line<'a> {
    /// A comment, or a blank line.
    Comment,
    /// One name, address or URL, which is not checked yet.
    Plain(&'a str),
    /// An Adblock rule for one name without those below it, which only a list of hosts can express.
    ExactName(Forms, &'a str),
    /// A line of a hosts file. The names are separated by blanks.
    Hosts { address: IpAddr, names: &'a str },
    /// A rule for domains and all names below them, or for a page. dnsmasq separates names with slashes.
    Subtree(Syntax, &'a str),
    /// A rule that exempts such domains or a page, or that cancels another rule.
    Exception(Exception, Forms, &'a str),
    /// dnsmasq asks a particular server for these names, which are separated by slashes.
    Forwarded(&'a str),
    /// A DNS server answers for this name or wildcard with another name, or with a real address.
    Redirected(&'a str),
    /// An Adblock rule that does not block a whole domain or page.
    OtherRule,
    /// A rule of a DNS server that does not block a name.
    OtherRecord,
    /// The start of a second DNS zone, or another directive that changes how the following names are completed.
    OtherZone,
    /// A range of addresses.
    Range,
    /// None of the above.
    Invalid,
}

/// A way to write a rule for a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    Adblock(Forms),
    Dnsmasq,
    Unbound,
    Wildcard,
}

impl Syntax {
    pub(super) const fn forms(self) -> Forms {
        if let Self::Adblock(forms) = self { forms } else { Forms::PLAIN }
    }
}

impl<'a> Line<'a> {
    /// The rule for a name that may begin with a wildcard.
    pub(super) fn named(word: &'a str) -> Self {
        match WILDCARDS.iter().find_map(|wildcard| word.strip_prefix(wildcard)) {
            Some(name) if is_bare_name(name.trim_end_matches('.')) => Self::Subtree(Syntax::Wildcard, name),
            Some(_) => Self::Invalid,
            None => Self::Plain(word),
        }
    }

    /// Parses a line without its comment, or a field of a table.
    pub(super) fn words(text: &'a str) -> Self {
        if is_range(text) {
            return Self::Range;
        }
        let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim_start();
        if rest.is_empty() || is_number(rest) {
            return Self::named(first);
        }
        // macOS writes `fe80::1%lo0`.
        let address = first.split('%').next().unwrap_or(first).parse();
        address.map_or(Self::Invalid, |address| Self::Hosts { address, names: rest })
    }
}

/// Whether a text has nothing but a name: no path, port or pattern.
pub(super) fn is_bare_name(text: &str) -> bool {
    let is_allowed =
        |character: char| !character.is_ascii() || character.is_alphanumeric() || "._-".contains(character);
    text.chars().all(is_allowed)
        && !text.starts_with(['.', '-'])
        && text.ends_with(char::is_alphanumeric)
        && !text.rsplit_once('.').is_some_and(|(_, last)| FILE_EXTENSIONS.contains(&last))
}

/// Whether a text begins with `192.0.2.0/24`, or with two addresses of which the first is not that of a hosts file.
pub(super) fn is_range(text: &str) -> bool {
    let Some((first, rest)) = text.split_once(['/', '-', ' ', '\t']) else { return false };
    let Ok(address) = first.parse::<IpAddr>() else { return false };
    let second = rest.trim_start_matches(['-', ' ', '\t']).split_whitespace().next().unwrap_or_default();
    if text[first.len()..].starts_with('/') {
        second.parse::<u8>().is_ok_and(|bits| bits < if address.is_ipv4() { 32 } else { 128 })
    } else {
        !is_sink(address) && second.parse::<IpAddr>().is_ok()
    }
}

/// The URL of a line, if its path has spaces. A count or a comment may follow it, but no second URL.
pub(super) fn url_with_spaces(text: &str) -> Option<&str> {
    let url = without_count(unquote(without_separate_comment(text)));
    let (start, rest) = url.split_once(' ')?;
    let (scheme, place) = start.split_once("://")?;
    let is_one_url = !url.contains('\t') && !rest.contains("://");
    (is_one_url && scheme.chars().all(char::is_alphabetic) && place.contains(['/', '?'])).then_some(url)
}

/// The text before a final blank and number.
pub(super) fn without_count(text: &str) -> &str {
    text.rsplit_once([' ', '\t']).filter(|(_, count)| is_number(count)).map_or(text, |(entry, _)| entry.trim_end())
}

/// Whether a name in a hosts file is about the computer itself.
pub(super) fn is_local(name: &str) -> bool {
    LOCAL_NAMES.iter().any(|local| name.eq_ignore_ascii_case(local)) || name.starts_with("ip6-") && !name.contains('.')
}

/// The hash and the count of `HASH:COUNT`.
pub(super) fn hash_and_count(text: &str) -> Option<(&str, &str)> {
    text.split_once(':').filter(|(_, count)| is_number(count))
}

/// Whether a text is an address of Ethereum, or one of Bitcoin in Bech32. Both are valid in either case.
pub(super) fn is_caseless_wallet(text: &str) -> bool {
    match text.as_bytes() {
        [b'0', b'x' | b'X', ..] => text.len() == 42 && hex_digits(text).is_some(),
        [b'b' | b'B', b'c' | b'C', b'1', rest @ ..] => {
            matches!(rest.len(), 39 | 59) && rest.iter().all(u8::is_ascii_alphanumeric)
        }
        _ => false,
    }
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a text begins with the mark of a comment.
pub(super) fn is_comment(text: &str) -> bool {
    matches!(text.as_bytes(), [b'#' | b'!' | b';', ..] | [b'/', b'/', ..])
}

/// The trimmed lines of a text that are neither blank nor comments.
pub(super) fn significant_lines(text: &str) -> impl Iterator<Item = &str> {
    silhouette_text::lines(text).map(trim).filter(|text| !text.is_empty() && !is_comment(text))
}

/// Whether a spreadsheet has ended most lines of a text with the separators of empty columns.
pub(super) fn has_empty_columns(text: &str) -> bool {
    significant_lines(text).filter(|text| text.ends_with([',', ';'])).count() * 2 > significant_lines(text).count()
}

/// The text before its comment. Only `#` needs no blank before it, since URLs contain the other marks.
pub(super) fn without_comment(text: &str) -> &str {
    without_separate_comment(text.split('#').next().unwrap_or(text))
}

/// The text before a comment that follows a blank. A URL keeps its fragment.
pub(super) fn without_separate_comment(text: &str) -> &str {
    let comment = text.match_indices([' ', '\t']).find(|(at, _)| is_comment(&text[at + 1..]));
    comment.map_or(text, |(at, _)| &text[..at]).trim_end()
}

/// Removes what a spreadsheet adds to its only column: quotes, and the separators of empty columns.
pub(super) fn unquote(text: &str) -> &str {
    let text = text.trim_end_matches([',', ';']);
    text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).map_or(text, str::trim)
}

/// Removes blanks, and the byte-order marks that remain when files are joined.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|character: char| character.is_whitespace() || character == '\u{feff}')
}
