//! The kinds of key, and the normal form into which publishers and readers bring what people type.

use std::{borrow::Cow, fmt, str::FromStr};

use silhouette_proto::v1;
use thiserror::Error;

use crate::{address::normal_address, host::normal_host, index::MAX_PREFIXES, page::normal_url};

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
    /// A URL without its scheme, user, port, fragment and `www.`. An entry also matches the paths and parameters below it, and
    /// an entry without a path also all names below it.
    Url,
    /// An IP address, also as the host of a URL. Entries are addresses and ranges of them.
    Ip,
}

/// A key has no normal form, is a hash of another length than a list's entries, or was not found with the line break that it ends in.
/// The error does not contain the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error(transparent)]
pub struct InvalidKey(Problem);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
enum Problem {
    #[error("{}", match .0 {
        KeyKind::Text => "empty",
        KeyKind::Hex => "not a string of hexadecimal digits",
        KeyKind::Host | KeyKind::Domain | KeyKind::Url => "not a valid host name, IP address or URL",
        KeyKind::Ip => "not an IP address, or a URL with one",
    })]
    NoNormalForm(KeyKind),
    #[error("not a hash of {0} hexadecimal digits like the list's entries")]
    WrongLength(usize),
    #[error("followed by a line break; remove it")]
    LineBreak,
    #[cfg(feature = "native")]
    #[error("not an IP address, or a range such as 192.0.2.0/24 or 192.0.2.1-192.0.2.9")]
    NotARange,
}

impl InvalidKey {
    pub(crate) const fn wrong_length(expected_digits: usize) -> Self {
        Self(Problem::WrongLength(expected_digits))
    }

    pub(crate) const fn line_break() -> Self {
        Self(Problem::LineBreak)
    }

    #[cfg(feature = "native")]
    pub(crate) const fn not_a_range() -> Self {
        Self(Problem::NotARange)
    }
}

/// A word names no [`KeyKind`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is not a kind of key; the kinds are domain, host, hex, text, url and ip")]
pub struct UnknownKeyKind(String);

impl KeyKind {
    /// All kinds.
    pub const ALL: [Self; 6] = [Self::Domain, Self::Host, Self::Hex, Self::Text, Self::Url, Self::Ip];

    /// The kind's name, as `--keys` takes it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Hex => "hex",
            Self::Host => "host",
            Self::Domain => "domain",
            Self::Url => "url",
            Self::Ip => "ip",
        }
    }

    /// Whether keys are host names or IP addresses, perhaps with a path.
    pub const fn has_hosts(self) -> bool {
        matches!(self, Self::Host | Self::Domain | Self::Url)
    }

    /// How many chances of a false positive the stated rate counts. For names and URLs, whose depth varies, it applies to each step.
    pub(crate) const fn chances(self) -> f64 {
        if matches!(self, Self::Ip) { MAX_PREFIXES as f64 } else { 1.0 }
    }

    /// The normal form of a key as somebody has typed it.
    #[cfg(feature = "native")]
    pub fn normal_form(self, typed: &[u8]) -> Result<Cow<'_, [u8]>, InvalidKey> {
        let parse = |url: &str| Some(url::Url::parse(url).ok()?.host_str()?.to_owned());
        // Chromium opens ASCII names with invalid Punycode, such as `xn--a.example`. To accept them too, hide the prefix.
        let parse_leniently = |url: &str| {
            let host = crate::host::typed_host(url);
            let is_ascii =
                percent_encoding::percent_decode_str(host).all(|byte| byte.is_ascii()) && !host.contains("-~");
            let hidden = is_ascii.then(|| format!("http://{}/", host.to_ascii_lowercase().replace("xn--", "xn-~")))?;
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
            Self::Url => trimmed().and_then(|typed| normal_url(typed, host_of)).map(owned),
            Self::Ip => trimmed().and_then(|typed| normal_address(typed, host_of)).map(owned),
        };
        normal.filter(|key| !key.is_empty()).ok_or(InvalidKey(Problem::NoNormalForm(self)))
    }

    pub(crate) const fn to_wire(self) -> v1::KeyKind {
        match self {
            Self::Text => v1::KeyKind::Text,
            Self::Hex => v1::KeyKind::Hex,
            Self::Host => v1::KeyKind::Host,
            Self::Domain => v1::KeyKind::Domain,
            Self::Url => v1::KeyKind::Url,
            Self::Ip => v1::KeyKind::Ip,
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
