//! The kinds of key, and the normal form into which publishers and readers bring what people type.

use std::{
    borrow::Cow,
    fmt,
    net::{Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use silhouette_proto::v1;
use thiserror::Error;

/// The longest name and the longest label in the DNS (RFC 1035), in bytes.
const MAX_NAME_BYTES: usize = 253;
const MAX_LABEL_BYTES: usize = 63;

/// After these schemes, browsers accept any number of slashes and backslashes before the host.
const SPECIAL_SCHEMES: [&str; 5] = ["http", "https", "ws", "wss", "ftp"];

/// What the keys of a hashed list are. It decides which spellings mean the same key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum KeyKind {
    /// Any bytes, compared exactly.
    Text,
    /// Hexadecimal digits in either case, with or without `0x`.
    Hex,
    /// The host of a name or URL: a name in any case or script, or an IP address.
    Host,
    /// Like [`KeyKind::Host`], but an entry also matches all names below it.
    Domain,
}

/// A key has no normal form. The error does not contain the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("{}", match .0 {
    KeyKind::Text => "empty",
    KeyKind::Hex => "not a string of hexadecimal digits",
    KeyKind::Host | KeyKind::Domain => "not a valid host name, IP address or URL",
})]
pub struct InvalidKey(KeyKind);

/// A word names no [`KeyKind`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is not a kind of key; the kinds are domain, host, hex and text")]
pub struct UnknownKeyKind(String);

impl KeyKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Domain, Self::Host, Self::Hex, Self::Text];

    /// The kind's name, as `--keys` takes it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Hex => "hex",
            Self::Host => "host",
            Self::Domain => "domain",
        }
    }

    /// Whether keys are host names or IP addresses.
    pub const fn has_hosts(self) -> bool {
        matches!(self, Self::Host | Self::Domain)
    }

    /// The normal form of a key as somebody has typed it.
    #[cfg(feature = "native")]
    pub fn normal_form(self, typed: &[u8]) -> Result<Cow<'_, [u8]>, InvalidKey> {
        let parse = |url: &str| Some(url::Url::parse(url).ok()?.host_str()?.to_owned());
        // Chromium opens ASCII names with invalid Punycode, such as `xn--a.example`. To accept them too, hide the prefix.
        let parse_leniently = |url: &str| {
            let hidden =
                (url.is_ascii() && !url.contains("-~")).then(|| url.to_ascii_lowercase().replace("xn--", "xn-~"))?;
            Some(parse(&hidden)?.replace("xn-~", "xn--"))
        };
        self.normal_form_with(typed, |url| parse(url).or_else(|| parse_leniently(url)))
    }

    /// The normal form of a key, with another parser of URLs. `host_of` gets an `http` URL, and returns its host as the
    /// WHATWG URL Standard writes it, or `None` if the URL is invalid.
    pub fn normal_form_with(
        self,
        typed: &[u8],
        host_of: impl FnOnce(&str) -> Option<String>,
    ) -> Result<Cow<'_, [u8]>, InvalidKey> {
        let trimmed = || str::from_utf8(typed).ok().map(str::trim);
        let owned = |text: String| Cow::Owned(text.into_bytes());
        let normal = match self {
            Self::Text => Some(Cow::Borrowed(typed)),
            Self::Hex => trimmed().and_then(hex_digits).map(|digits| Cow::Owned(digits.to_ascii_lowercase())),
            Self::Host | Self::Domain => trimmed().and_then(|typed| normal_host(typed, host_of)).map(owned),
        };
        normal.filter(|key| !key.is_empty()).ok_or(InvalidKey(self))
    }

    pub(crate) const fn to_wire(self) -> v1::KeyKind {
        match self {
            Self::Text => v1::KeyKind::Text,
            Self::Hex => v1::KeyKind::Hex,
            Self::Host => v1::KeyKind::Host,
            Self::Domain => v1::KeyKind::Domain,
        }
    }
}

impl fmt::Display for KeyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for KeyKind {
    type Err = UnknownKeyKind;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == name).ok_or_else(|| UnknownKeyKind(name.to_owned()))
    }
}

/// The digits of a hexadecimal key, in the case in which they were typed.
pub(crate) fn hex_digits(typed: &str) -> Option<&[u8]> {
    let typed = typed.trim();
    let digits = typed.strip_prefix("0x").or_else(|| typed.strip_prefix("0X")).unwrap_or(typed).as_bytes();
    // Without an early exit, the compiler checks many digits at once.
    digits.iter().fold(!digits.is_empty(), |are_valid, digit| are_valid & digit.is_ascii_hexdigit()).then_some(digits)
}

fn normal_host(typed: &str, host_of: impl FnOnce(&str) -> Option<String>) -> Option<String> {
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
    let host = host_of(&as_http_url(typed)?)?;
    if let Some(bracketed) = host.strip_prefix('[') {
        return ipv6(bracketed.strip_suffix(']')?);
    }
    let (name, is_url) = (host.strip_suffix('.').unwrap_or(&host), typed.contains("://"));
    (name.len() <= MAX_NAME_BYTES && name.split('.').all(|label| is_label(label, is_url))).then(|| name.to_owned())
}

/// Gives a name or URL the scheme `http`. With a scheme that it does not know, a parser would leave the host as it is.
fn as_http_url(typed: &str) -> Option<String> {
    // A parser drops tabs and line ends, which would join two names into one that is not listed.
    if typed.contains(['\t', '\r', '\n']) {
        return None;
    }
    let is_scheme = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    let rest = match typed.split_once(':') {
        Some((scheme, rest)) if SPECIAL_SCHEMES.iter().any(|special| scheme.eq_ignore_ascii_case(special)) => {
            return Some(format!("http:{rest}"));
        }
        Some((scheme, rest)) if is_scheme(scheme) && rest.starts_with("//") => rest,
        _ => typed,
    };
    // A path, as in `file:///etc/hosts`, has no host.
    let rest = rest.strip_prefix("//").unwrap_or(rest);
    (!rest.starts_with(['/', '\\'])).then(|| format!("http://{rest}"))
}

/// Real lists have underscores, although host names should not. Other punctuation is a typo, except in a URL: some browsers open
/// `https://a$b.phishing.example`, and a site must not escape its verdict that way.
fn is_label(label: &str, is_in_url: bool) -> bool {
    let is_allowed = |byte: u8| {
        matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_') || is_in_url && b"!$&'()+;=~".contains(&byte)
    };
    (1..=MAX_LABEL_BYTES).contains(&label.len()) && label.bytes().all(is_allowed)
}

/// Whether the normal form of a host is an IP address.
pub(crate) fn is_address(host: &[u8]) -> bool {
    host.contains(&b':') || str::from_utf8(host).is_ok_and(|host| host.parse::<Ipv4Addr>().is_ok())
}
