//! Keeps the credentials of a download out of all output.
//!
//! Feeds put credentials in every part of a URL, including its path, so messages show only the origin.

use std::{fmt, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use reqwest::{Url, header::HeaderMap};

/// The shortest part of a credential that is hidden in a quotation. Shorter ones, such as `hosts` in `?format=hosts`, are
/// usually words that messages need.
const SHORTEST_SECRET: usize = 8;

/// A URL that may contain credentials; `None` if it is not a valid HTTP or HTTPS URL. Only its origin is ever shown.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SecretUrl(pub(super) Option<Url>);

impl SecretUrl {
    /// `None` unless the text looks like a URL. A mistyped one counts too, so that no error prints it as a file name.
    pub(super) fn recognise(text: &str) -> Option<Self> {
        let url = Url::parse(text).ok().filter(is_http);
        (url.is_some() || text.contains("://")).then_some(Self(url))
    }

    /// The path, whose end may imply a format.
    pub(super) fn path(&self) -> Option<&Path> {
        self.0.as_ref().map(|url| Path::new(url.path()))
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.as_ref().map_or_else(|| "the URL".to_owned(), origin))
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

pub(super) fn is_http(url: &Url) -> bool {
    matches!(url.scheme(), "http" | "https")
}

pub(super) fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// The credentials of a request. A server may repeat them in its answer, which messages quote.
#[derive(Default)]
pub(crate) struct Secrets(Vec<Vec<u8>>);

impl Secrets {
    pub(super) fn of(url: &Url, headers: &HeaderMap) -> Self {
        let user = format!("{}:{}", url.username(), url.password().unwrap_or_default());
        let encoded = url.query().unwrap_or_default().split('&').filter_map(|pair| pair.splitn(2, '=').last());
        let decoded = url.query_pairs().map(|(_, value)| value.into_owned());
        let in_url = [STANDARD.encode(&user), user].into_iter().chain(encoded.map(str::to_owned)).chain(decoded);
        Self(in_url.map(String::into_bytes).chain(headers.values().map(|value| value.as_bytes().to_vec())).collect())
    }

    /// Replaces parts of credentials with asterisks. Parts count, since a quotation may be cut short.
    pub(crate) fn hide(&self, text: &str) -> String {
        let is_secret = |part: &[u8]| self.0.iter().any(|secret| secret.windows(part.len()).any(|other| other == part));
        let mut hidden = text.as_bytes().to_vec();
        for (start, _) in text.as_bytes().windows(SHORTEST_SECRET).enumerate().filter(|(_, part)| is_secret(part)) {
            hidden[start..start + SHORTEST_SECRET].fill(b'*');
        }
        String::from_utf8_lossy(&hidden).into_owned()
    }
}
