//! Reads certificates and private keys from PEM files.

use std::{
    fmt,
    net::IpAddr,
    time::{Duration, SystemTime},
};

use aws_lc_rs::digest::{SHA256, digest};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer as _};
use zeroize::Zeroizing;

use crate::{Identity, TlsError};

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
        Some(Self {
            fingerprint: Fingerprint::of(der),
            subject: subject.unwrap_or_default().to_owned(),
            not_before: time(parsed.validity().not_before.timestamp()),
            not_after: time(parsed.validity().not_after.timestamp()),
            hosts,
            uris,
        })
    }

    /// All certificates of a PEM file; at least one. `file` is used only in errors.
    pub fn read_all(file: &str, pem: &[u8]) -> Result<Vec<Self>, TlsError> {
        let parse = |der| {
            Self::parse(der).ok_or_else(|| TlsError::invalid(file, "contains a certificate that cannot be parsed"))
        };
        read_certificates(file, pem)?.iter().map(parse).collect()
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
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// All certificates of a PEM file. `file` is used only in errors.
pub(crate) fn read_certificates(file: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let text = read_text(file, pem)?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(TlsError::invalid(file, "contains no certificate (PEM: BEGIN CERTIFICATE)")),
        Err(error) => Err(TlsError::invalid(file, format!("is not a valid PEM file: {error}"))),
    }
}

/// A PEM file as editors save it, or as it becomes when files are joined: the reader skips blocks that do not begin a line.
fn read_text(file: &str, pem: &[u8]) -> Result<Zeroizing<String>, TlsError> {
    let text =
        silhouette_text::decode(pem).map_err(|error| TlsError::invalid(file, format!("cannot be read: {error}")))?;
    Ok(Zeroizing::new(text.replace("-----BEGIN", "\n-----BEGIN")))
}

/// The private key of a PEM file. `file` is used only in errors.
pub(crate) fn read_key(file: &str, pem: &[u8]) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(read_text(file, pem)?.as_bytes())
        .map_err(|_| TlsError::invalid(file, "contains no unencrypted private key (PEM: BEGIN PRIVATE KEY)"))
}
