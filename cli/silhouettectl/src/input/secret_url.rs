//! Keeps the credentials of a download out of all output.
//!
//! Feeds put credentials in every part of a URL, including its path, so messages show only the origin.

use std::{fmt, net::Ipv4Addr, ops::Range, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use percent_encoding::percent_decode;
use reqwest::{Url, header::HeaderMap};

/// The shortest part of a longer credential that is hidden.
const SHORTEST_PART: usize = 8;
/// The shortest credential. Anything shorter, such as `v2` or `url`, protects nothing, and may be the name of a column.
const SHORTEST_SECRET: usize = 4;
/// More lower-case letters in a row are taken for a key.
const LONGEST_WORD: usize = 12;

/// A URL that may contain credentials; `None` if it is not a valid HTTP or HTTPS URL. Only its origin is ever shown.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SecretUrl(pub(super) Option<Url>);

impl SecretUrl {
    /// `None` unless the text looks like a URL. A mistyped one counts too, so that no error prints it as a file name.
    pub(super) fn recognise(text: &str) -> Option<Self> {
        let url = Url::parse(text).ok().filter(is_http);
        (url.is_some() || text.contains("://") || lacks_scheme(text)).then_some(Self(url))
    }

    /// The URL without the parts in which credentials may change from day to day. Its path may still have some.
    pub(super) fn identity(&self) -> String {
        self.0.as_ref().map_or_default(|url| origin(url) + url.path())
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

/// Whether a text is a URL whose scheme is missing or lacks its colon: it begins with a host, and no folder has that name.
fn lacks_scheme(text: &str) -> bool {
    let Some((start, _)) = text.split_once(['/', '?']) else { return false };
    let is_top_level = |label: &str| label.len() > 1 && label.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_host = start.contains(':')
        || start.parse::<Ipv4Addr>().is_ok()
        || start.rsplit_once('.').is_some_and(|(name, label)| !name.is_empty() && is_top_level(label));
    (is_host || matches!(start, "http" | "https")) && !Path::new(start).exists()
}

pub(super) fn is_http(url: &Url) -> bool {
    matches!(url.scheme(), "http" | "https")
}

pub(super) fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// The credentials of a request and its redirects. A server may repeat them in its answer, which messages quote.
#[derive(Default)]
pub(crate) struct Secrets(Vec<Secret>);

struct Secret {
    bytes: Vec<u8>,
    /// Whether our own sentences may have it too, as with `/download/` or `?limit=1000`. It is then hidden only in quotations.
    is_ordinary: bool,
}

impl Secrets {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let mut secrets = Self::default();
        for value in headers.values() {
            secrets.add(value.as_bytes(), false);
        }
        secrets
    }

    /// Adds those of another download.
    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn add_url(&mut self, url: &Url) {
        let user = format!("{}:{}", url.username(), url.password().unwrap_or_default());
        self.add(STANDARD.encode(percent_decode(user.as_bytes()).collect::<Vec<_>>()).as_bytes(), false);
        self.add(user.as_bytes(), false);
        for pair in url.query().unwrap_or_default().split('&') {
            // A key without a name may end with the padding of base64.
            let value = pair.trim_end_matches('=').split_once('=').map_or(pair, |(_, value)| value);
            self.add(value.as_bytes(), false);
            self.add(value.replace('+', " ").as_bytes(), false);
        }
        let is_word = |text: &str| text.len() <= LONGEST_WORD && text.bytes().all(|byte| byte.is_ascii_lowercase());
        for segment in url.path().split('/') {
            let stem = segment.split_once('.').map(|(stem, _)| stem);
            for text in stem.into_iter().chain([segment]) {
                self.add(text.as_bytes(), text.split(['-', '_', '.']).all(is_word));
            }
        }
    }

    fn add(&mut self, encoded: &[u8], has_only_words: bool) {
        for bytes in [encoded.to_vec(), percent_decode(encoded).collect()] {
            if bytes.len() >= SHORTEST_SECRET {
                self.0.push(Secret { is_ordinary: has_only_words || bytes.len() < SHORTEST_PART, bytes });
            }
        }
    }

    /// The credentials that are unlikely to occur in a file by chance: long ones, and those with both letters and digits.
    pub(crate) fn api_keys(&self) -> ApiKeys {
        let secrets = self.0.iter().filter(|secret| !secret.is_ordinary);
        // As in `Bearer TOKEN` and `USER:PASSWORD`.
        let words = secrets.flat_map(|secret| secret.bytes.split(|byte| b" :".contains(byte)));
        let is_mixed = |word: &[u8]| word.iter().any(u8::is_ascii_digit) && word.iter().any(u8::is_ascii_alphabetic);
        let is_key = |word: &&[u8]| word.len() >= 2 * SHORTEST_PART || (word.len() >= SHORTEST_PART && is_mixed(word));
        ApiKeys(words.filter(is_key).map(<[u8]>::to_vec).collect())
    }

    /// Replaces the credentials in a message with asterisks.
    pub(crate) fn hide(&self, message: &str) -> String {
        self.hide_with(message, message.find('"').unwrap_or(0)..message.rfind('"').unwrap_or(0))
    }

    /// The same for a text that a server has chosen entirely.
    pub(crate) fn hide_in_quotation(&self, text: &str) -> String {
        self.hide_with(text, 0..text.len())
    }

    /// Parts count, since a quotation may be cut short. Case does not, since hosts and hashes are shown in lower case.
    fn hide_with(&self, text: &str, quoted: Range<usize>) -> String {
        let text = text.as_bytes();
        let is_boundary = |next: Option<&u8>| !next.is_some_and(u8::is_ascii_alphanumeric);
        let mut hidden = text.to_vec();
        for Secret { bytes, is_ordinary } in &self.0 {
            let length = bytes.len().min(SHORTEST_PART);
            for (start, part) in text.windows(length).enumerate() {
                let stands_alone = is_boundary(text[..start].last()) && is_boundary(text.get(start + length));
                if (!is_ordinary || quoted.contains(&start))
                    && (length == SHORTEST_PART || stands_alone)
                    && bytes.windows(length).any(|other| other.eq_ignore_ascii_case(part))
                {
                    hidden[start..start + length].fill(b'*');
                }
            }
        }
        String::from_utf8_lossy(&hidden).into_owned()
    }
}

/// Credentials to look for in what is published.
pub(crate) struct ApiKeys(Vec<Vec<u8>>);

impl ApiKeys {
    pub(crate) fn occur_in(&self, text: &[u8]) -> bool {
        self.0.iter().any(|key| text.windows(key.len()).any(|part| part.eq_ignore_ascii_case(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(path: &str) -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add_url(&format!("https://feeds.example{path}").parse().expect("a URL"));
        secrets
    }

    #[test]
    fn a_url_without_its_scheme_is_not_taken_for_a_file() {
        for url in ["feeds.example/KEY/list", "feeds.example?key=KEY", "me:KEY@feeds/list", "https//feeds/KEY"] {
            assert_eq!(SecretUrl::recognise(url), Some(SecretUrl(None)), "{url}");
        }
        for file in ["list.txt", "../list.txt", "/srv/a.example/list", ".cache/list", "lists.d/a", "v1.2/list.txt"] {
            assert_eq!(SecretUrl::recognise(file), None, "{file}");
        }
    }

    #[test]
    fn only_what_looks_like_an_api_key_counts_as_leaked() {
        let keys = secrets("/downloads/a1b2c3d4e5/list.csv?type=phishing&since=20270101").api_keys();
        assert!(keys.occur_in(b"https://feeds.example/details?key=A1B2C3D4E5"));
        assert!(!keys.occur_in(b"phishing since 20270101, see feeds.example/downloads/list.csv"));
    }

    #[test]
    fn a_key_is_hidden_in_any_case_or_encoding_and_the_advice_stays() {
        for (path, message, hidden) in [
            ("/A1B2C3D4E5/list.csv", "a1b2c3d4e5.example", "**********.example"),
            ("/A1B2C3D4E5/list.csv", r#""for A1B2C3D4...""#, r#""for ********...""#),
            ("/ab%2Fcd%2Bef1", "ab/cd+ef1 ab%2fcd%2bef1", "********* *************"),
            ("/list?QUJDREVGRw==", "QUJDREVGRw==", "************"),
            ("/k3y42.txt?pin=1234", r#"line 1234 ("k3y42, 1234, 12345")"#, r#"line 1234 ("*****, ****, 12345")"#),
            ("/downloads/open-sesame", r#""open-sesame"; check the download"#, r#""***********"; check the download"#),
        ] {
            assert_eq!(secrets(path).hide(message), hidden);
        }
        assert_eq!(secrets("/sesame/").hide_in_quotation("https://sesame.example"), "https://******.example");
    }
}
