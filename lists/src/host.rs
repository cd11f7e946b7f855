//! Finds the host of a name or URL, and refuses what was pasted badly.
//!
//! A parser of URLs finds a host in nearly any text, such as `(https` in `(https://phishing.example)`. That host is not listed,
//! although the site is. The rules here do not depend on the parser, since browsers bring their own.

use std::net::{Ipv4Addr, Ipv6Addr};

/// The longest name and the longest label in the DNS (RFC 1035), in bytes.
pub(crate) const MAX_NAME_BYTES: usize = 253;
pub(crate) const MAX_LABEL_BYTES: usize = 63;

/// After these schemes, browsers accept any number of slashes and backslashes before the host.
const SPECIAL_SCHEMES: [&str; 5] = ["http", "https", "ws", "wss", "ftp"];
/// Before a slash, these are schemes that have lost their colon. Reports write `hxxp` so that nobody clicks on a link.
const WEB_SCHEMES: [&str; 4] = ["http", "https", "hxxp", "hxxps"];
/// Reports write these for a dot, for the same reason. Parsers refuse the forms with other brackets.
const DEFANGED_DOTS: [&str; 2] = ["(.)", "(dot)"];
pub(crate) const SLASHES: [char; 2] = ['/', '\\'];

/// The normal form of a name or URL. `host_of` is the parser of URLs.
pub(crate) fn normal_host(typed: &str, host_of: impl FnOnce(&str) -> Option<String>) -> Option<String> {
    let ipv6 = |text: &str| text.parse::<Ipv6Addr>().ok().map(|address| address.to_canonical().to_string());
    if let Some(address) = ipv6(typed) {
        return Some(address);
    }
    // A parser would read a range as its first address and a path.
    if typed.split_once('/').is_some_and(|(first, bits)| {
        first.parse::<Ipv4Addr>().is_ok() && bits.parse::<u8>().is_ok_and(|bits| bits < 32)
    }) {
        return None;
    }
    let url = as_http_url(typed)?;
    let host = host_of(&url)?;
    if let Some(bracketed) = host.strip_prefix('[') {
        return ipv6(bracketed.strip_suffix(']')?);
    }
    let name = host.strip_suffix('.').unwrap_or(&host);
    let is_url = typed.split_once("://").is_some_and(|(scheme, _)| is_scheme(scheme));
    let is_name = name.len() <= MAX_NAME_BYTES && name.split('.').all(|label| is_label(label, is_url));
    let is_pasted_badly = begins_with_punctuation(typed)
        || ends_with_punctuation(name)
        || is_broken_scheme(name, &url)
        || is_defanged(name, &url);
    (is_name && !is_pasted_badly).then(|| name.to_owned())
}

/// Whether the normal form of a host is an IP address.
pub(crate) fn is_address(host: &[u8]) -> bool {
    let is_ipv4 = || str::from_utf8(host).is_ok_and(|host| host.parse::<Ipv4Addr>().is_ok());
    host.contains(&b':') || host.last().is_some_and(u8::is_ascii_digit) && is_ipv4()
}

/// Gives a name or URL the scheme `http`. With a scheme that it does not know, a parser would leave the host as it is.
pub(crate) fn as_http_url(typed: &str) -> Option<String> {
    // A parser drops tabs and line ends, which would join two names into one that is not listed.
    if typed.contains(['\t', '\r', '\n']) {
        return None;
    }
    let rest = match typed.split_once(':') {
        Some((scheme, rest)) if SPECIAL_SCHEMES.iter().any(|special| scheme.eq_ignore_ascii_case(special)) => {
            return Some(format!("http:{rest}"));
        }
        Some((scheme, rest)) if is_scheme(scheme) && rest.starts_with("//") => rest,
        _ => typed,
    };
    // A path, as in `file:///etc/hosts`, has no host.
    let rest = rest.strip_prefix("//").unwrap_or(rest);
    (!rest.starts_with(SLASHES)).then(|| format!("http://{rest}"))
}

fn is_scheme(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
}

/// Real lists have underscores, although host names should not. Other punctuation is a typo, except in a URL: some browsers open
/// `https://a$b.phishing.example`, and a site must not escape its verdict that way.
fn is_label(label: &str, is_in_url: bool) -> bool {
    let is_allowed = |byte: u8| {
        matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_') || is_in_url && b"!$&'()+;=~".contains(&byte)
    };
    (1..=MAX_LABEL_BYTES).contains(&label.len()) && label.bytes().all(is_allowed)
}

/// Divides an `http` URL after its host and port.
pub(crate) fn split_after_authority(url: &str) -> (&str, &str) {
    let rest = url.strip_prefix("http:").unwrap_or(url).trim_start_matches(SLASHES);
    rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()))
}

/// The host and port of an `http` URL, as they were typed.
pub(crate) fn typed_host(url: &str) -> &str {
    split_after_authority(url).0.rsplit('@').next().unwrap_or_default()
}

/// Whether the parser has taken a scheme for the host, as in `https://https://a.example` and `https//a.example`.
fn is_broken_scheme(name: &str, url: &str) -> bool {
    let (authority, path) = split_after_authority(url);
    let (has_colon, is_one_label) = (authority.ends_with(':'), !name.contains('.'));
    match path.len() - path.trim_start_matches(SLASHES).len() {
        0 => false,
        1 => is_one_label && has_colon || WEB_SCHEMES.contains(&name),
        _ => is_one_label || has_colon,
    }
}

/// Whether a dot was disguised, as in `phishing(.)co.example` and `phishing\.example`.
fn is_defanged(name: &str, url: &str) -> bool {
    let (_, path) = split_after_authority(url);
    DEFANGED_DOTS.iter().any(|dot| name.contains(dot))
        || path.strip_prefix("\\.").is_some_and(|rest| rest.starts_with(char::is_alphanumeric))
}

/// Whether a quote, bracket or bullet precedes the first letter. A parser would make it part of the first label.
fn begins_with_punctuation(typed: &str) -> bool {
    typed.chars().take_while(|character| !character.is_alphanumeric()).any(is_punctuation)
}

/// Whether the last label has punctuation or a symbol. No top-level domain does, so that came from the surrounding text.
fn ends_with_punctuation(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or(name);
    let encoded = last.strip_prefix("xn--").and_then(idna::punycode::decode).unwrap_or_default();
    !is_label(last, false)
        || last.ends_with(['-', '_'])
        || encoded.into_iter().any(|character| is_punctuation(character) || is_symbol(character))
}

/// Punctuation beyond ASCII that parsers keep in a name. They drop or refuse invisible characters, except for the blank of Braille.
const fn is_punctuation(character: char) -> bool {
    matches!(
        character,
        '¡' | '§' | '«' | '¶' | '·' | '»' | '¿'
            | '\u{0589}' // Armenian
            | '\u{060c}' | '\u{061b}' | '\u{061f}' | '\u{06d4}' // Arabic
            | '\u{0964}' | '\u{0965}' // Indic
            | '\u{1361}'..='\u{1368}' // Ethiopic
            | '\u{2010}'..='\u{205e}' // dashes, quotes and bullets
            | '\u{275b}'..='\u{2760}' | '\u{2768}'..='\u{2775}' | '\u{27e6}'..='\u{27ef}' // ornamental quotes and brackets
            | '\u{2800}' // the blank of Braille
            | '\u{2e00}'..='\u{2e7f}' // supplemental punctuation
            | '\u{3001}' | '\u{3008}'..='\u{301f}' | '\u{30fb}' | '\u{ff62}'..='\u{ff65}' // Chinese, Japanese and Korean
    )
}

/// Signs, arrows and emoji. Some registries sell names that begin with one.
const fn is_symbol(character: char) -> bool {
    matches!(character, '\u{a1}'..='\u{bf}' | '\u{20a0}'..='\u{2bff}' | '\u{1f000}'..='\u{1faff}')
}
