//! Recognises a whole file by its beginning: documents that are not lists, and lists that need other flags.

use super::{
    FileError, adblock,
    dns::Zone,
    entries::is_key,
    finding::{Source, excerpt},
    line::{self, Dialect, Line, Syntax},
    table::{self, Table},
};
use crate::{KeyKind, ranges::is_sink};

/// How many lines show the form of a file.
const SAMPLE_LINES: usize = 1_000;
/// An error of a server is at most this many bytes long, unless it is a whole page.
const ERROR_BYTES: usize = 4_096;
/// The fewest digits that are taken for a hash without being declared as one: those of 64 bits.
const HASH_DIGITS: usize = 16;
const ZONE: &str = "a DNS zone (RPZ); use --keys domain";
const UNBOUND: &str = "a configuration of Unbound; use --keys domain";
/// What the errors of web servers and proxies say.
const ERROR_PHRASES: [&str; 13] = [
    "bad gateway",
    "bad request",
    "denied",
    "error",
    "forbidden",
    "limit exceeded",
    "moved permanently",
    "not found",
    "timed out",
    "timeout",
    "too many requests",
    "unauthorized",
    "unavailable",
];

/// Whether a text is an HTML page, as a failed download often is.
pub fn is_html(text: &str) -> bool {
    let mut rest = line::trim(text);
    while let Some((_, end)) = [("<?xml", "?>"), ("<!--", "-->")].into_iter().find(|(start, _)| rest.starts_with(start))
    {
        rest = rest.split_once(end).map_or("", |(_, rest)| rest.trim_start());
    }
    let begins = |tag: &str| {
        rest.split_at_checked(tag.len())
            .is_some_and(|(start, rest)| start.eq_ignore_ascii_case(tag) && rest.starts_with(['>', ' ', '\r', '\n']))
    };
    let is_closed =
        || ["</html>", "</HTML>", "</head>", "</HEAD>", "</body>", "</BODY>"].iter().any(|tag| rest.contains(tag));
    // A list of words may begin with a tag, too.
    begins("<!doctype html") || ["<html", "<head", "<body"].into_iter().any(begins) && is_closed()
}

/// Refuses what a server sends in place of a list.
pub(super) fn refuse_documents(text: &str) -> Result<(), FileError> {
    let text = line::trim(text);
    let is_short = text.len() <= ERROR_BYTES;
    let is_element = is_short && text.starts_with('<') && text.ends_with('>') && text.contains("</");
    let is_followed =
        |mark, next: &[char]| text.strip_prefix(mark).is_some_and(|rest| rest.trim_start().starts_with(next));
    if is_html(text) {
        Err(FileError::Html)
    } else if is_element || ["<?xml", "<html>", "<html "].iter().any(|start| text.starts_with(start)) {
        Err(FileError::Xml)
    } else if is_followed('{', &['"', '}']) || is_followed('[', &['{']) {
        Err(FileError::JsonObjects)
    } else if is_short && is_error_message(text) {
        Err(FileError::ErrorMessage(excerpt(text)))
    } else {
        Ok(())
    }
}

/// Whether a text is one line, with a status of HTTP or the words of an error.
fn is_error_message(text: &str) -> bool {
    let words: Vec<_> = text.split(' ').map(|word| word.trim_matches(['.', ',', ':', '!']).to_lowercase()).collect();
    let words = format!(" {} ", words.join(" "));
    let is_status = text.parse::<u16>().is_ok_and(|status| (400..600).contains(&status));
    !text.contains(['\n', '\r', '#'])
        && (is_status || ERROR_PHRASES.iter().any(|phrase| words.contains(&format!(" {phrase} "))))
}

/// For a file that is published without `--keys`: a warning if its lines are not keys as they stand, with the flags
/// that would read it.
pub fn suggest_flags(text: &str) -> Option<String> {
    let advice = known_form(text).map(str::to_owned).or_else(|| {
        let table = Table::detect(text, KeyKind::Host);
        let has_hosts = table.has_columns() && table.is_numbered() && table.key_column().is_some();
        has_hosts.then(|| format!("{} and --keys host", table.describe()))
    })?;
    Some(format!("readers may not find the entries, since this looks like {advice}"))
}

/// For a file whose lines are read as `text`: a warning if they seem to be more than keys.
pub(super) fn text_warning(text: &str, table: Option<&Table<'_>>) -> Option<String> {
    let mut lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, text)| !text.trim().is_empty());
    let first = lines.next().map(|(line, text)| Source { line, text })?;
    let is_quoted = |text: &str| text.len() > 1 && text.starts_with('"') && text.ends_with('"');
    let advice = if let Some(form) = known_form(text) {
        format!("this looks like {form}")
    } else if let Some(table) = table {
        format!("this looks like {}", table.describe())
    } else if table::is_title(first.text) {
        format!("{first} looks like a title; to skip it, use --column {}", first.text.trim())
    } else if first.text.starts_with("# ") || first.text.starts_with("##") {
        format!("{first} looks like a comment; remove it, or use another kind of --keys")
    } else if is_quoted(first.text) && lines.take(SAMPLE_LINES).all(|(_, text)| is_quoted(text)) {
        "the lines are in quotes; to remove those, use --column 1".to_owned()
    } else {
        return None;
    };
    Some(format!("each whole line is read as a key, but {advice}"))
}

/// For a file whose lines are mostly invalid: a refusal that names a better kind, if its form suggests one.
pub(super) fn other_kind(text: &str, kind: KeyKind) -> Option<FileError> {
    let has_wallets =
        || silhouette_text::lines(text).take(SAMPLE_LINES).any(|text| line::is_caseless_wallet(line::trim(text)));
    let wallets =
        || (kind == KeyKind::Hex && has_wallets()).then_some("wallet addresses of several chains; use --keys text");
    let is_suggested =
        |form: &&str| form.contains(&format!("--keys {kind}")) || kind.has_hosts() && form.contains("--keys domain");
    Some(match known_form(text).or_else(wallets).filter(|form| !is_suggested(form))? {
        ZONE => FileError::Zone,
        UNBOUND => FileError::Unbound,
        form => FileError::OtherKind { kind, form },
    })
}

/// Names the form that the first lines have, with its remedy. It continues "this looks like".
fn known_form(text: &str) -> Option<&'static str> {
    let sample = || silhouette_text::lines(text).take(SAMPLE_LINES).map(line::trim);
    let lines: Vec<_> = sample().filter(|text| !text.is_empty() && !line::is_comment(text)).collect();
    let is_name = |name: &str| is_key(KeyKind::Host, name);
    let most = |holds: &dyn Fn(&str) -> bool| lines.iter().filter(|text| holds(text)).count() * 2 > lines.len();
    let parsed = |text| Line::parse(text, Dialect::default());
    let has_adblock_rules = || {
        lines.first().is_some_and(|first| parsed(first) == Line::Comment)
            || lines.iter().any(|text| matches!(parsed(text), Line::Subtree(Syntax::Adblock(_), name) if is_name(name)))
    };
    let form = |text: &str| match Line::parse(text, Dialect::default()) {
        _ if Zone::has_line(text) => Some(ZONE),
        _ if text.starts_with("local-zone:") || text.starts_with("local-data:") => Some(UNBOUND),
        Line::Hosts { address, names } if is_sink(address) && names.split_whitespace().any(is_name) => {
            Some("a hosts file; use --keys host, or --keys domain to cover subdomains")
        }
        Line::Subtree(Syntax::Dnsmasq, _) | Line::Forwarded(_) => Some("a configuration of dnsmasq; use --keys domain"),
        Line::Subtree(Syntax::Wildcard, name) if is_name(name) => Some("a list of wildcards; use --keys domain"),
        Line::Range => Some("ranges of addresses (CIDR); use --keys ip"),
        _ => line::hash_and_count(text)
            .filter(|(hash, _)| hash.len() >= HASH_DIGITS && is_key(KeyKind::Hex, hash))
            .map(|_| "HASH:COUNT; use --keys hex"),
    };
    let has_comment = |text: &&str| {
        let entry = line::without_comment(text);
        text[entry.len()..].starts_with(' ') && is_name(entry)
    };
    if adblock::is_list(sample()) && has_adblock_rules() {
        Some("an Adblock list; use --keys domain")
    } else if most(&|text| form(text).is_some()) {
        lines.iter().find_map(|text| form(text))
    } else if lines.iter().any(has_comment) && most(&|text| is_name(line::without_comment(text))) {
        Some("names with comments after them; use --keys host or --keys domain")
    } else {
        None
    }
}
