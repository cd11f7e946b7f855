//! What a certificate says, and how much of its life is left.

mod twin;

use std::{
    fmt,
    net::IpAddr,
    time::{Duration, SystemTime},
};

use aws_lc_rs::digest::{SHA256, digest};
use rustls::pki_types::CertificateDer;
pub(crate) use twin::twin;
use x509_parser::{
    certificate::X509Certificate,
    extensions::{GeneralName, ParsedExtension},
    prelude::FromDer as _,
};

use crate::{
    Identity, TlsError, format_time,
    pem::{read_certificates, read_text, serial_id},
};

/// The SHA-256 digest of a certificate, as `openssl x509 -fingerprint -sha256` prints it, without colons.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint(String);

impl Fingerprint {
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        Self(hex::encode(digest(&SHA256, certificate)))
    }

    /// Reads hexadecimal digits, with or without colons, in either case.
    pub fn parse(text: &str) -> Self {
        Self(text.replace(':', "").to_lowercase())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// What a certificate says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    pub fingerprint: Fingerprint,
    /// The common name of its subject.
    pub subject: String,
    pub not_before: SystemTime,
    pub not_after: SystemTime,
    /// Host names and IP addresses.
    pub hosts: Vec<String>,
    pub uris: Vec<String>,
    /// The whole names of its subject and its issuer, in DER.
    subject_name: Vec<u8>,
    issuer_name: Vec<u8>,
    /// The identifiers of its own key and of its issuer's, if it states them.
    key_id: Option<Vec<u8>>,
    issuer_key_id: Option<Vec<u8>>,
    /// What revokes it besides its fingerprint: its serial number, and the fingerprint of its twin.
    other_ids: Vec<String>,
    allows_servers: bool,
    allows_clients: bool,
}

impl Certificate {
    /// `None` if it cannot be parsed.
    pub fn parse(der: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let (mut hosts, mut uris) = (Vec::new(), Vec::new());
        for name in parsed.subject_alternative_name().ok()?.iter().flat_map(|names| &names.value.general_names) {
            match name {
                GeneralName::DNSName(name) => hosts.push((*name).to_owned()),
                GeneralName::IPAddress(bytes) => hosts.extend(ip_address(bytes).map(|address| address.to_string())),
                GeneralName::URI(uri) => uris.push((*uri).to_owned()),
                _ => {}
            }
        }
        let subject = parsed.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
        let time = |seconds: i64| SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        let (mut key_id, mut issuer_key_id) = (None, None);
        for extension in parsed.iter_extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => key_id = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(issuer) => {
                    issuer_key_id = issuer.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                _ => {}
            }
        }
        let twin = twin(der, &parsed).map(|twin| Fingerprint::of(&twin.into()).0);
        let usage = parsed.extended_key_usage().ok().flatten().map(|usage| usage.value);
        Some(Self {
            fingerprint: Fingerprint::of(der),
            subject: subject.unwrap_or_default().to_owned(),
            not_before: time(parsed.validity().not_before.timestamp()),
            not_after: time(parsed.validity().not_after.timestamp()),
            hosts,
            uris,
            subject_name: parsed.subject().as_raw().to_vec(),
            issuer_name: parsed.issuer().as_raw().to_vec(),
            key_id,
            issuer_key_id,
            other_ids: [serial_id(parsed.issuer(), &parsed.serial)].into_iter().chain(twin).collect(),
            allows_servers: usage.is_none_or(|usage| usage.server_auth),
            allows_clients: usage.is_none_or(|usage| usage.client_auth),
        })
    }

    /// All certificates of a PEM file; at least one. `file` is used only in errors.
    pub fn read_all(file: &str, pem: &[u8]) -> Result<Vec<Self>, TlsError> {
        Self::parse_all(file, &read_certificates(file, pem)?)
    }

    pub(crate) fn parse_all(file: &str, ders: &[CertificateDer<'_>]) -> Result<Vec<Self>, TlsError> {
        let parsed: Option<_> = ders.iter().map(Self::parse).collect();
        parsed.ok_or_else(|| TlsError::invalid(file, "contains a certificate that cannot be parsed"))
    }

    /// As [`Self::read_all`], each with its own PEM text.
    pub fn split_all(file: &str, pem: &[u8]) -> Result<Vec<(Self, String)>, TlsError> {
        const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
        const END: &str = "-----END CERTIFICATE-----";
        let text = read_text(file, pem)?;
        let blocks = text.split(BEGIN).skip(1).filter_map(|rest| rest.split_once(END));
        let blocks: Vec<String> = blocks.map(|(content, _)| format!("{BEGIN}{content}{END}\n")).collect();
        Ok(Self::read_all(file, pem)?.into_iter().zip(blocks).collect())
    }

    /// Whom it names. `None` if it has another URI beside that name, as it would be ambiguous which one counts.
    pub fn identity(&self) -> Option<Identity> {
        match &*self.uris {
            [uri] => Identity::from_uri(uri),
            _ => None,
        }
    }

    /// Its URIs and hosts, for messages.
    pub fn names(&self) -> String {
        let names: Vec<_> = self.uris.iter().chain(&self.hosts).map(String::as_str).collect();
        if names.is_empty() { "no host and no URI".to_owned() } else { names.join(", ") }
    }

    pub const fn life(&self) -> Life {
        Life { from: self.not_before, until: self.not_after }
    }

    /// Everything that revokes it, beginning with its fingerprint.
    pub(crate) fn ids(&self) -> impl Iterator<Item = &str> {
        [self.fingerprint.as_str()].into_iter().chain(self.other_ids.iter().map(String::as_str))
    }

    /// Whether it claims to be issued by `other`. No signature is checked.
    pub(crate) fn names_as_issuer(&self, other: &Self) -> bool {
        self.issuer_name == other.subject_name
    }

    /// As [`Self::names_as_issuer`], but also tells apart issuers with the same name, and is false for a root.
    pub(crate) fn is_below(&self, other: &Self) -> bool {
        let keys_differ =
            self.issuer_key_id.as_ref().zip(other.key_id.as_ref()).is_some_and(|(named, own)| named != own);
        self.names_as_issuer(other) && !self.names_as_issuer(self) && !keys_differ
    }

    pub(crate) const fn allows_servers(&self) -> bool {
        self.allows_servers
    }

    /// Whether a caller can present it. If not, it gives no role, whomever it names.
    pub const fn allows_clients(&self) -> bool {
        self.allows_clients
    }
}

/// The time in which a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Life {
    pub from: SystemTime,
    pub until: SystemTime,
}

impl Life {
    /// Issuers renew when a third is left, so a certificate with less than this share was forgotten ...
    const LOW_SHARE: f64 = 0.2;
    /// ... unless it still has this long, as an authority of ten years does.
    const AMPLE: Duration = Duration::from_hours(20 * 24);

    /// The share that is left, from 0 to 1.
    pub fn remaining_share(self, now: SystemTime) -> f64 {
        let whole = self.until.duration_since(self.from).unwrap_or_default();
        if whole.is_zero() { 0.0 } else { self.remaining(now).div_duration_f64(whole).min(1.0) }
    }

    /// Whether less than a fifth is left, and less than 20 days.
    pub fn ends_soon(self, now: SystemTime) -> bool {
        self.remaining_share(now) < Self::LOW_SHARE && self.remaining(now) < Self::AMPLE
    }

    fn remaining(self, now: SystemTime) -> Duration {
        self.until.duration_since(now).unwrap_or_default()
    }

    /// Why the certificate is not valid at this time, to follow its name.
    pub(crate) fn problem_at(self, now: SystemTime) -> Option<String> {
        let (verb, time) = match now {
            now if now > self.until => ("expired at", self.until),
            now if now < self.from => ("is valid from", self.from),
            _ => return None,
        };
        Some(format!("{verb} {}, and this machine's clock says {}", format_time(time), format_time(now)))
    }
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_ends_soon_by_the_share_of_its_life() {
        let hours = |hours| SystemTime::UNIX_EPOCH + Duration::from_hours(hours);
        let ends_soon =
            |whole: u64, left: u64| Life { from: hours(0), until: hours(whole) }.ends_soon(hours(whole - left));
        assert!(!ends_soon(24, 24) && !ends_soon(24, 5) && ends_soon(24, 4) && ends_soon(24, 0));
        assert!(!ends_soon(10 * 365 * 24, 20 * 24) && ends_soon(10 * 365 * 24, 19 * 24));
    }
}
