//! Certificates, tokens and TLS connections, for nodes, clients and the command line.
//!
//! ```text
//!  authority ──issues──> certificate of a node, an administrator, a worker ──┐
//!  token key ──signs───> token of a worker, a reader, a coordinator ─────────┼──> Rights ──> what a caller may do
//!  Kubernetes ─signs───> token of a pod ── grant in access.yaml ─────────────┘
//! ```
//!
//! # Invariants
//! - Connections use TLS 1.3 and are never resumed: a resumed one would keep the rights of the first. Only readers at
//!   a URL also accept TLS 1.2, which is all that some gateways offer.
//! - Clients check a node's host name; nodes check that the other end is a node of their own cluster.
//! - A revocation covers everything below it: a revoked intermediate revokes all certificates that it has issued.
//! - All cryptography comes from `aws-lc-rs`, which every configuration names itself: a program that links a second
//!   implementation still works.
//!
//! The default feature `access-control` adds authorities, tokens and `access.yaml`. Connections work without it.

mod authorities;
#[cfg(feature = "access-control")]
mod authority;
mod certificate;
mod chain;
mod connector;
mod credentials;
mod dialer;
mod identity;
mod names;
mod pem;
#[cfg(feature = "access-control")]
mod policy;
mod revocation;
#[cfg(feature = "access-control")]
mod token;
mod verifier;
mod web;

#[cfg(test)]
#[cfg(feature = "access-control")]
mod tests;

use std::{
    error::Error,
    io,
    sync::{Arc, LazyLock},
    time::SystemTime,
};

pub use authorities::authorities_beside_ssl_cert_file;
#[cfg(feature = "access-control")]
pub use authority::{Authority, Issued};
pub use certificate::{Certificate, Fingerprint, Life};
pub use chain::Chain;
pub use connector::{Connector, Dialing, Stream, WriteCheck, accept};
pub use credentials::{ClientFiles, NodeCredentials, NodeFiles, OptionalFiles};
pub use dialer::Dialer;
pub use identity::{ANY_NAME, ClusterName, Grant, Identity, Rights, Role, series_pattern};
pub use names::{NamePattern, NodeNames};
#[cfg(feature = "access-control")]
pub use policy::{Denied, Policy};
pub use revocation::{Credential, Revocation, Revocations, is_revocation_list};
pub use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{
    CipherSuite,
    crypto::{CryptoProvider, aws_lc_rs},
};
#[cfg(feature = "access-control")]
pub use token::{Subject, TokenError, TokenKey, TokenKeys, VerifiedToken};
pub use web::WebTls;

/// Why a certificate, key or token cannot be used, or a connection cannot be secured.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("cannot read {file}: {source}")]
    Unreadable { file: String, source: io::Error },
    /// A file does not contain what it should.
    #[error("{file} {problem}")]
    Invalid {
        file: String,
        /// Continues the sentence that begins with the file.
        problem: String,
    },
    /// The other end of a connection cannot be trusted, or does not trust this one. Another attempt would fail, too.
    #[error("{0}")]
    Refused(String),
    /// A connection could not be opened, or broke before it was secured.
    #[error("{0}")]
    Unreachable(String),
}

impl TlsError {
    /// The error among the causes of another one, such as a failed call's.
    pub fn find<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a Self> {
        let mut cause = Some(error);
        while let Some(error) = cause {
            if let Some(found) = error.downcast_ref() {
                return Some(found);
            }
            // An I/O error skips the error that it wraps.
            let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
            cause = wrapped.map(|error| error as &(dyn Error + 'static)).or_else(|| error.source());
        }
        None
    }

    fn invalid(file: &str, problem: impl Into<String>) -> Self {
        Self::Invalid { file: file.to_owned(), problem: problem.into() }
    }
}

/// The cryptography of all connections. Keys are exchanged by X25519MLKEM768 wherever both ends support it, so that
/// recorded traffic stays as hard to decrypt as private lookups are.
static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let mut provider = aws_lc_rs::default_provider();
    provider.kx_groups =
        vec![aws_lc_rs::kx_group::X25519MLKEM768, aws_lc_rs::kx_group::X25519, aws_lc_rs::kx_group::SECP256R1];
    // AES-128 before AES-256: faster, and no weaker than the other parts.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
});

/// What clients offer: also P-384, which is all that some proxies accept, and which TLS 1.2 needs for a certificate on that curve.
/// Servers leave it out, since rustls would prefer it to X25519, which costs clients without ML-KEM a round trip.
static CLIENT_PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let mut provider = CryptoProvider::clone(&PROVIDER);
    provider.kx_groups.push(aws_lc_rs::kx_group::SECP384R1);
    Arc::new(provider)
});

/// Formats a time for messages.
fn format_time(time: SystemTime) -> String {
    humantime::format_rfc3339_seconds(time).to_string()
}
