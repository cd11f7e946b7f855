//! What can be revoked, and what a certificate or token is known by.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::Path,
    str::FromStr,
    time::SystemTime,
};

use serde::{Deserialize, Serialize};

use crate::{Certificate, Fingerprint, NamePattern, format_time};

/// One entry of `revoked` in `access.yaml`, or of a cluster's replicated revocations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Revocation {
    /// The fingerprint of a certificate, an intermediate or an authority, or the id of a token.
    Id(String),
    /// Everything of a holder that became valid at or before a time, written as `NAME@TIME`.
    Holder {
        /// A URI of a certificate, its first host, a host by which the rules admit it, or `NAMESPACE/NAME` of a
        /// Kubernetes service account.
        name: String,
        until: SystemTime,
    },
}

/// Longer than any host name, and than the URIs in use.
const MAX_NAME_BYTES: usize = 512;

impl FromStr for Revocation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((name, time)) = text.trim().rsplit_once('@') {
            let is_name = (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(|c| c.is_ascii_graphic());
            let until = humantime::parse_rfc3339(time).ok().filter(|_| is_name);
            let until =
                until.ok_or_else(|| format!("{text:?} is not NAME@TIME, with a time such as 2026-01-31T12:00:00Z"))?;
            return Ok(Self::Holder { name: normalise(name), until });
        }
        // `openssl x509 -fingerprint` prints `sha256 Fingerprint=AB:CD..`.
        let id = Fingerprint::parse(text.rsplit('=').next().unwrap_or_default().trim()).to_string();
        let is_hex = |id: &str| id.bytes().all(|byte| byte.is_ascii_hexdigit());
        // Of a certificate, of our own tokens, and of those of Kubernetes, which are UUIDs.
        let is_id = match id.len() {
            64 | 16 => is_hex(&id),
            36 => is_hex(&id.replace('-', "")),
            _ => false,
        };
        is_id.then_some(Self::Id(id)).ok_or_else(|| {
            format!("{text:?} is not the SHA-256 fingerprint of a certificate, the id of a token, or NAME@TIME")
        })
    }
}

impl fmt::Display for Revocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => f.write_str(id),
            Self::Holder { name, until } => write!(f, "{name}@{}", format_time(*until)),
        }
    }
}

/// Whether nodes read a file with this name as certificate revocation lists.
pub fn is_revocation_list(name: &str) -> bool {
    name == "crl.pem" || name.ends_with(".crl.pem") || Path::new(name).extension().is_some_and(|end| end == "crl")
}

/// Host names ignore case; URIs and service accounts, which contain other characters, do not.
fn normalise(name: &str) -> String {
    if name.contains([':', '/']) { name.to_owned() } else { name.to_ascii_lowercase() }
}

/// What a token, or a certificate together with its issuers, can be revoked by. It is not secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    /// The first one is the token's id, or the fingerprint of the holder's own certificate.
    ids: Vec<String>,
    holders: Vec<String>,
    valid_from: SystemTime,
}

impl Credential {
    /// Of a token, and of the service account that it stands for, if any.
    pub fn of_token(id: Option<String>, account: Option<String>, valid_from: SystemTime) -> Self {
        Self { ids: id.into_iter().collect(), holders: account.into_iter().collect(), valid_from }
    }

    /// Of a holder's certificate, and of the intermediates and authorities above it.
    pub fn of_certificate<'a>(own: &'a Certificate, issuers: impl IntoIterator<Item = &'a Certificate>) -> Self {
        // Only the first host: the others, such as `localhost`, may be shared by all nodes.
        let holders = own.uris.iter().chain(own.hosts.first()).map(|name| normalise(name)).collect();
        let ids = [own].into_iter().chain(issuers).flat_map(Certificate::ids).map(str::to_owned).collect();
        Self { ids, holders, valid_from: own.not_before }
    }

    /// The same credential, which these patterns admit. It can also be revoked by each name that fits one of them.
    #[must_use]
    pub fn admitted_by(mut self, patterns: &[NamePattern], own: &Certificate) -> Self {
        for name in patterns.iter().flat_map(|pattern| pattern.find_all(own)).map(normalise) {
            if !self.holders.contains(&name) {
                self.holders.push(name);
            }
        }
        self
    }

    /// The token's id or the certificate's fingerprint. Tokens of old Kubernetes versions have none.
    pub fn id(&self) -> Option<&str> {
        self.ids.first().map(String::as_str)
    }
}

/// A set of revocations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Revocations {
    ids: BTreeSet<String>,
    /// The latest time for each holder.
    holders: BTreeMap<String, SystemTime>,
}

impl Revocations {
    pub fn covers(&self, credential: &Credential) -> bool {
        let is_early = |holder| self.holders.get(holder).is_some_and(|until| credential.valid_from <= *until);
        credential.ids.iter().any(|id| self.contains(id)) || credential.holders.iter().any(is_early)
    }

    /// Whether this certificate itself is revoked, whatever its issuers are.
    pub fn covers_certificate(&self, certificate: &Certificate) -> bool {
        self.covers(&Credential::of_certificate(certificate, []))
    }

    pub fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.holders.is_empty()
    }

    pub(crate) fn contains(&self, id: &str) -> bool {
        self.ids.contains(id)
    }
}

impl Extend<Revocation> for Revocations {
    fn extend<I: IntoIterator<Item = Revocation>>(&mut self, revocations: I) {
        for revocation in revocations {
            match revocation {
                Revocation::Id(id) => drop(self.ids.insert(id)),
                Revocation::Holder { name, until } => {
                    let latest = self.holders.entry(name).or_insert(until);
                    *latest = until.max(*latest);
                }
            }
        }
    }
}

impl FromIterator<Revocation> for Revocations {
    fn from_iter<I: IntoIterator<Item = Revocation>>(revocations: I) -> Self {
        let mut set = Self::default();
        set.extend(revocations);
        set
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn entries_read_back_and_mistakes_are_named() {
        for text in ["0123456789abcdef", "graphs/worker@2026-01-31T12:00:00Z", "spiffe://a/B@2026-01-31T12:00:00Z"] {
            assert_eq!(text.parse::<Revocation>().expect(text).to_string(), text);
        }
        let host: Revocation = " Node-1.Example@2026-01-31T12:00:00Z".parse().expect("an entry");
        assert_eq!(host.to_string(), "node-1.example@2026-01-31T12:00:00Z");
        for text in ["", "worker-w3", "a@yesterday", "@2026-01-31T12:00:00Z", "a b@2026-01-31T12:00:00Z"] {
            assert!(text.parse::<Revocation>().expect_err(text).contains("NAME@TIME"), "{text}");
        }
    }

    #[test]
    fn a_holder_is_revoked_up_to_the_latest_time_only() {
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        let holder = |until| Revocation::Holder { name: "graphs/worker".to_owned(), until: at(until) };
        let revoked: Revocations = [holder(20), holder(10)].into_iter().collect();
        let token = |account: &str, from| Credential::of_token(None, Some(account.to_owned()), at(from));
        assert!(revoked.covers(&token("graphs/worker", 20)));
        assert!(!revoked.covers(&token("graphs/worker", 21)) && !revoked.covers(&token("graphs/reader", 5)));
    }
}
