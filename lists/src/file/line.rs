//! What one line of a list of hosts or hashes says.

use std::net::IpAddr;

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
/// With these options of Adblock, a rule still blocks every visit to its domain.
const WHOLE_SITE_OPTIONS: [&str; 3] = ["all", "document", "doc"];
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
    /// A line of a hosts file. The names are separated by blanks.
    Hosts { address: IpAddr, names: &'a str },
    /// A rule for domains and all names below them. The names are separated by slashes.
    Domains(Syntax, &'a str),
    /// A rule that exempts domains. The names are separated by slashes.
    Exception(&'a str),
    /// An Adblock rule that does not block a whole domain.
    OtherRule,
    /// A range of addresses.
    Range,
    /// A record of a DNS zone.
    Zone,
    /// A setting of Unbound.
    Unbound,
    /// None of the above.
    Invalid,
}

/// A way to write a rule for a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    Adblock,
    Dnsmasq,
    Wildcard,
}

impl<'a> Line<'a> {
    /// Parses a line. In an Adblock list, whatever is not a name is a pattern for URLs.
    pub(super) fn parse(text: &'a str, in_adblock_list: bool) -> Self {
        let text = trim(text);
        let first = text.split_whitespace().next().unwrap_or_default();
        // `##.banner` hides an element on every site, but in other files it is a comment.
        let hides_element = is_cosmetic(first) && !first.trim_start_matches('#').is_empty();
        if hides_element && (in_adblock_list || !is_comment(text)) {
            return Self::OtherRule;
        }
        if unquote(text).is_empty() || is_comment(text) || is_adblock_header(text) {
            return Self::Comment;
        }
        if let Some(rule) = Self::dnsmasq(first) {
            return rule;
        }
        let text = unquote(without_comment(text));
        if text.starts_with('|') || text.starts_with("@@") {
            return Self::adblock(text);
        }
        match Self::words(text) {
            Self::Plain(name) if in_adblock_list && !is_bare_name(name) => Self::OtherRule,
            Self::Domains(..) | Self::Invalid if in_adblock_list => Self::OtherRule,
            line => line,
        }
    }

    /// Parses `address=/a.example/b.example/0.0.0.0` and the like.
    fn dnsmasq(text: &'a str) -> Option<Self> {
        let (option, rest) = text.split_once("=/")?;
        let (names, target) = rest.rsplit_once('/')?;
        match option {
            // This sends the names to the usual servers again.
            "server" | "local" if target == "#" => Some(Self::Exception(names)),
            "address" | "server" | "local" => Some(Self::Domains(Syntax::Dnsmasq, names)),
            _ => None,
        }
    }

    fn adblock(text: &'a str) -> Self {
        let rule = text.strip_prefix("@@");
        let (is_exception, rule) = (rule.is_some(), rule.unwrap_or(text));
        let (pattern, options) = rule.split_once('$').unwrap_or((rule, ""));
        let Some(pattern) = pattern.strip_prefix("||") else { return Self::OtherRule };
        let name = ["^", "^|", "^*", "/", "/*"].iter().find_map(|end| pattern.strip_suffix(end)).unwrap_or(pattern);
        let name = name.strip_prefix("*.").unwrap_or(name);
        let has = |wanted: &str| options.split(',').any(|option| option == wanted);
        let is_unconditional = options.split(',').all(|option| match option {
            "" | "important" | "badfilter" => true,
            "popup" => WHOLE_SITE_OPTIONS.into_iter().any(has),
            option => WHOLE_SITE_OPTIONS.contains(&option),
        });
        match (is_unconditional && is_bare_name(name), is_exception, has("badfilter")) {
            (true, false, false) => Self::Domains(Syntax::Adblock, name),
            // `$badfilter` disables the same rule without that option.
            (true, true, false) | (true, false, true) => Self::Exception(name),
            _ => Self::OtherRule,
        }
    }

    /// Parses a line without its comment, or a field of a table.
    fn words(text: &'a str) -> Self {
        if is_range(text) {
            return Self::Range;
        }
        if ["local-zone:", "local-data:", "server:"].iter().any(|setting| text.starts_with(setting)) {
            return Self::Unbound;
        }
        let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim_start();
        if rest.is_empty() || is_number(rest) {
            return match WILDCARDS.iter().find_map(|wildcard| first.strip_prefix(wildcard)) {
                Some(name) if is_bare_name(name.trim_end_matches('.')) => Self::Domains(Syntax::Wildcard, name),
                Some(_) => Self::Invalid,
                None => Self::Plain(first),
            };
        }
        // macOS writes `fe80::1%lo0`.
        match first.split('%').next().unwrap_or(first).parse() {
            Ok(address) => Self::Hosts { address, names: rest },
            Err(_) if rest.split_whitespace().any(|word| matches!(word, "CNAME" | "SOA" | "IN")) => Self::Zone,
            Err(_) => Self::Invalid,
        }
    }
}

/// Whether lines are an Adblock list: it says so, or a tenth of its lines could be nothing else.
pub(super) fn is_adblock<'a>(lines: impl Iterator<Item = &'a str>) -> bool {
    let (mut count, mut rules) = (0_usize, 0);
    for line in lines.map(trim).filter(|line| !line.is_empty() && !is_comment(line)) {
        if is_adblock_header(line) {
            return true;
        }
        count += 1;
        rules += usize::from(line.starts_with("||") || line.starts_with("@@") || is_cosmetic(line));
    }
    rules * 10 > count
}

pub(super) fn is_adblock_header(text: &str) -> bool {
    let begins = |name: &&str| text.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    text.ends_with(']') && ["[adblock", "[ublock", "[adguard"].iter().any(begins)
}

/// Whether a rule changes pages instead of blocking them: it has `##`, `#@#`, `#?#` or the like after its sites.
fn is_cosmetic(text: &str) -> bool {
    text.split_once('#').is_some_and(|(sites, rest)| {
        rest.trim_start_matches(['@', '?', '$', '%']).starts_with('#') && !sites.contains(['/', ' ', '\t'])
    })
}

/// Whether a text has nothing but a name: no path, port or pattern.
fn is_bare_name(text: &str) -> bool {
    let is_allowed =
        |character: char| !character.is_ascii() || character.is_alphanumeric() || "._-".contains(character);
    text.chars().all(is_allowed)
        && !text.starts_with(['.', '-'])
        && text.ends_with(char::is_alphanumeric)
        && !text.rsplit_once('.').is_some_and(|(_, last)| FILE_EXTENSIONS.contains(&last))
}

/// Whether a text begins with `192.0.2.0/24`, or with two addresses of which the first is not that of a hosts file.
fn is_range(text: &str) -> bool {
    let Some((first, rest)) = text.split_once(['/', '-', ' ', '\t']) else { return false };
    let Ok(address) = first.parse::<IpAddr>() else { return false };
    let second = rest.trim_start_matches(['-', ' ', '\t']).split_whitespace().next().unwrap_or_default();
    if text[first.len()..].starts_with('/') {
        second.parse::<u8>().is_ok_and(|bits| bits < if address.is_ipv4() { 32 } else { 128 })
    } else {
        !is_sink(address) && second.parse::<IpAddr>().is_ok()
    }
}

/// Whether hosts files use an address to block names.
pub(super) fn is_sink(address: IpAddr) -> bool {
    address.is_unspecified() || address.is_loopback()
}

/// Whether a name in a hosts file is about the computer itself.
pub(super) fn is_local(name: &str) -> bool {
    LOCAL_NAMES.iter().any(|local| name.eq_ignore_ascii_case(local)) || name.starts_with("ip6-") && !name.contains('.')
}

/// The hash and the count of `HASH:COUNT`.
pub(super) fn hash_and_count(text: &str) -> Option<(&str, &str)> {
    text.split_once(':').filter(|(_, count)| is_number(count))
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a text begins with the mark of a comment.
pub(super) fn is_comment(text: &str) -> bool {
    matches!(text.as_bytes(), [b'#' | b'!' | b';', ..] | [b'/', b'/', ..])
}

/// The text before its comment. Only `#` needs no blank before it, since URLs contain the other marks.
pub(super) fn without_comment(text: &str) -> &str {
    let text = text.split('#').next().unwrap_or(text);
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
