//! The authorities of a `ca.crt`, and the chains of certificates that lead to them.

use std::{
    env,
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use rustls::{
    Error, RootCertStore,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, UnixTime},
    server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier, danger::ClientCertVerifier},
};

use crate::{
    Certificate, Credential, PROVIDER, Revocations, TlsError, format_time,
    pem::{read_certificates, read_revocation_lists},
};

/// Longer chains do not verify anyway, unless they contain certificates that are not needed.
const MAX_CHAIN: usize = 10;

/// Where Linux distributions keep their folder of CAs.
const SYSTEM_FOLDERS: [&str; 2] = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

/// The CAs that count in addition to `SSL_CERT_FILE`: those in the system's folder, unless `SSL_CERT_DIR` replaces it.
///
/// OpenSSL trusts them, while `rustls-native-certs` reads nothing but the file.
pub fn authorities_beside_ssl_cert_file() -> Vec<CertificateDer<'static>> {
    if env::var_os("SSL_CERT_FILE").is_none() || env::var_os("SSL_CERT_DIR").is_some() {
        return Vec::new();
    }
    let read = |folder| rustls_native_certs::load_certs_from_paths(None, Some(Path::new(folder))).certs;
    let is_usable = |der: &CertificateDer<'static>| RootCertStore::empty().add(der.clone()).is_ok();
    SYSTEM_FOLDERS.into_iter().flat_map(read).filter(is_usable).collect()
}

/// What a certificate is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Server,
    Client,
}

/// A set of authorities against which chains are verified.
#[derive(Debug)]
pub(crate) struct Roots {
    store: Arc<RootCertStore>,
    /// Verifies callers' certificates, and lets callers without one pass.
    pub(crate) callers: Arc<dyn ClientCertVerifier>,
}

impl Roots {
    fn new(file: &str, authorities: impl IntoIterator<Item = CertificateDer<'static>>) -> Result<Self, TlsError> {
        let unusable = |error: &dyn std::error::Error| TlsError::invalid(file, format!("cannot be used: {error}"));
        let mut store = RootCertStore::empty();
        for authority in authorities {
            store.add(authority).map_err(|error| unusable(&error))?;
        }
        Self::of(store).map_err(|error| unusable(&error))
    }

    fn of(store: RootCertStore) -> Result<Self, VerifierBuilderError> {
        let store = Arc::new(store);
        let callers = WebPkiClientVerifier::builder_with_provider(Arc::clone(&store), Arc::clone(&PROVIDER));
        Ok(Self { store, callers: callers.allow_unauthenticated().build()? })
    }

    /// Verifies a chain that begins with its holder's certificate.
    pub(crate) fn verify(&self, chain: &[CertificateDer<'_>], usage: Usage, at: SystemTime) -> Result<(), Error> {
        let (own, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let at = UnixTime::since_unix_epoch(at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO));
        match usage {
            Usage::Client => self.callers.verify_client_cert(own, intermediates, at).map(drop),
            Usage::Server => {
                let (own, algorithms) = (ParsedCertificate::try_from(own)?, PROVIDER.signature_verification_algorithms);
                verify_server_cert_signed_by_trust_anchor(&own, &self.store, intermediates, at, algorithms.all)
            }
        }
    }
}

/// The content of a `ca.crt`.
#[derive(Debug)]
pub(crate) struct Authorities {
    pub(crate) all: Roots,
    /// Each authority by itself, to find out which one a chain leads to.
    each: Vec<(Certificate, Roots)>,
    /// What the revocation lists in the file revoke.
    pub(crate) revoked: Revocations,
}

impl Authorities {
    /// Reads a PEM file. Expired authorities are left out: nothing else would notice that they have expired.
    pub(crate) fn read(file: &str, pem: &[u8]) -> Result<Self, TlsError> {
        let now = SystemTime::now();
        let ders = read_certificates(file, pem)?;
        let parsed = Certificate::parse_all(file, &ders)?.into_iter().zip(ders);
        let (valid, expired): (Vec<_>, Vec<_>) = parsed.partition(|(authority, _)| authority.not_after >= now);
        if let (true, Some((last, _))) = (valid.is_empty(), expired.last()) {
            let problem = format!("contains only CAs that have expired, at {}", format_time(last.not_after));
            return Err(TlsError::invalid(file, problem));
        }
        let all = Roots::new(file, valid.iter().map(|(_, der)| der.clone()))?;
        let each = valid.into_iter().map(|(authority, der)| Ok((authority, Roots::new(file, [der])?)));
        let revoked = read_revocation_lists(file, pem)?.into_iter().flatten().collect();
        Ok(Self { all, each: each.collect::<Result<_, TlsError>>()?, revoked })
    }

    /// Those that the operating system trusts. `SSL_CERT_FILE` replaces its file of CAs, and `SSL_CERT_DIR` its folder too.
    pub(crate) fn of_system() -> Result<Self, TlsError> {
        let found = rustls_native_certs::load_native_certs();
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(found.certs.into_iter().chain(authorities_beside_ssl_cert_file()));
        let all = Roots::of(store).map_err(|_| {
            let cause = found.errors.first().map_or_default(|error| format!(": {error}"));
            TlsError::Refused(format!("this system has no CA certificates{cause}"))
        })?;
        Ok(Self { all, each: Vec::new(), revoked: Revocations::default() })
    }

    /// Whether these are the operating system's.
    pub(crate) fn are_of_system(&self) -> bool {
        self.each.is_empty()
    }

    pub(crate) fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.each.iter().map(|(authority, _)| authority)
    }

    /// The authorities that a chain leads to. There are several if an intermediate is listed beside its root.
    pub(crate) fn anchors<'a>(
        &'a self,
        chain: &[CertificateDer<'_>],
        usage: Usage,
        at: SystemTime,
    ) -> Vec<&'a Certificate> {
        // Names are compared first, since a company's file may have hundreds of authorities.
        let parsed: Vec<_> = chain.iter().filter_map(Certificate::parse).collect();
        let named = self.each.iter().filter(|(authority, _)| parsed.iter().any(|link| link.names_as_issuer(authority)));
        named.filter(|(_, alone)| alone.verify(chain, usage, at).is_ok()).map(|(authority, _)| authority).collect()
    }

    /// Adds the authorities that are above these. An intermediate in the file ends a chain, but falls with its issuer.
    pub(crate) fn with_issuers<'a>(&'a self, mut found: Vec<&'a Certificate>) -> Vec<&'a Certificate> {
        while let Some(issuer) =
            self.certificates().find(|other| !found.contains(other) && found.iter().any(|known| known.is_below(other)))
        {
            found.push(issuer);
        }
        found
    }

    /// What a chain can be revoked by; `None` if it does not lead to any of these authorities.
    pub(crate) fn credential(&self, chain: &[CertificateDer<'_>], usage: Usage, at: SystemTime) -> Option<Credential> {
        if chain.len() > MAX_CHAIN {
            return None;
        }
        let parsed: Vec<_> = chain.iter().map(Certificate::parse).collect::<Option<_>>()?;
        let (own, intermediates) = parsed.split_first()?;
        let anchors = self.with_issuers(self.anchors(chain, usage, at));
        (!anchors.is_empty()).then(|| Credential::of_certificate(own, intermediates.iter().chain(anchors)))
    }
}
