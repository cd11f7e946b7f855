//! A certificate that this machine presents, with its intermediates and its key.

use std::{sync::Arc, time::SystemTime};

use rustls::{
    client::verify_server_name,
    pki_types::{CertificateDer, ServerName},
    server::ParsedCertificate,
    sign::CertifiedKey,
};

use crate::{
    Certificate, Credential, PROVIDER, TlsError,
    authorities::{Authorities, Usage},
    format_time,
    pem::{read_certificates, read_key},
    verifier::own_problem,
};

/// A certificate with its intermediates and its key.
#[derive(Debug)]
pub struct Chain {
    file: String,
    pub(crate) signer: Arc<CertifiedKey>,
    /// The holder's certificate, then the intermediates that it needs, then its authority if that is known.
    path: Vec<Certificate>,
    is_anchored: bool,
}

impl Chain {
    /// Reads a certificate and its key, each given by the name of its file and its content.
    pub(crate) fn read((file, pem): (&str, &[u8]), (key_file, key): (&str, &[u8])) -> Result<Self, TlsError> {
        let ders = read_certificates(file, pem)?;
        let path = Certificate::parse_all(file, &ders)?;
        if let Some(Certificate { not_before, not_after, .. }) =
            path.iter().find(|link| link.not_after < link.not_before)
        {
            let [from, until] = [*not_before, *not_after].map(format_time);
            return Err(TlsError::invalid(file, format!("is never valid: it begins at {from} and ends at {until}")));
        }
        ParsedCertificate::try_from(&ders[0]).map_err(|error| TlsError::invalid(file, own_problem(&error)))?;
        let signer =
            CertifiedKey::from_der(ders, read_key(key_file, key)?, &PROVIDER).map_err(|error| match error {
                rustls::Error::InconsistentKeys(_) => TlsError::invalid(key_file, "does not belong to its certificate"),
                error => TlsError::invalid(key_file, format!("cannot be used: {error}")),
            })?;
        Ok(Self { file: file.to_owned(), signer: Arc::new(signer), path, is_anchored: false })
    }

    /// What the chain can be revoked by.
    pub fn credential(&self) -> Credential {
        Credential::of_certificate(self.own(), self.issuers())
    }

    /// Verifies the chain for these uses, and finds its authority. It need not be valid now.
    pub(crate) fn anchor(&mut self, authorities: &Authorities, usages: &[Usage]) -> Result<(), TlsError> {
        let ders = &self.signer.cert;
        // The shortest part that verifies: a file may end with certificates that nobody needs, and that have expired.
        let attempts = (1..=ders.len()).map(|length| {
            let links = &self.path[..length];
            let from = links.iter().map(|link| link.not_before).fold(SystemTime::now(), SystemTime::max);
            let at = links.iter().map(|link| link.not_after).fold(from, SystemTime::min);
            usages
                .iter()
                .try_for_each(|usage| authorities.all.verify(&ders[..length], *usage, at))
                .map(|()| (length, at))
        });
        let verified = attempts.reduce(Result::or).unwrap_or(Err(rustls::Error::NoCertificatesPresented));
        let (length, at) = verified.map_err(|error| TlsError::invalid(&self.file, own_problem(&error)))?;
        let anchors = authorities.anchors(&ders[..length], Usage::Server, at);
        self.path.truncate(length);
        let anchor = anchors.into_iter().max_by_key(|authority| authority.not_after);
        self.path.extend(authorities.with_issuers(anchor.into_iter().collect()).into_iter().cloned());
        self.is_anchored = true;
        Ok(())
    }

    /// The name of its file.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// The holder's own certificate.
    pub fn own(&self) -> &Certificate {
        &self.path[0]
    }

    /// The intermediates, and then the authority if it is in `ca.crt`.
    pub fn issuers(&self) -> &[Certificate] {
        &self.path[1..]
    }

    /// Whether it leads to an authority in `ca.crt`.
    pub const fn is_anchored(&self) -> bool {
        self.is_anchored
    }

    /// Each certificate of the chain, with its name in a sentence, such as `the intermediate "Issuing 2" of tls.crt`.
    pub fn links(&self) -> impl Iterator<Item = (String, &Certificate)> {
        self.path.iter().enumerate().map(|(position, link)| {
            let name = match position {
                0 => self.file.clone(),
                _ if self.is_anchored && position + 1 == self.path.len() => {
                    // Nodes report this name, and `ChainLink` in cluster.proto promises its first words.
                    format!("the authority {:?} of {}", link.subject, self.file)
                }
                _ => format!("the intermediate {:?} of {}", link.subject, self.file),
            };
            (name, link)
        })
    }

    /// Says which certificate of the chain is not valid at this time, if there is one.
    pub fn problem_at(&self, now: SystemTime) -> Option<String> {
        self.links().find_map(|(name, link)| Some(format!("{name} {}", link.life().problem_at(now)?)))
    }

    /// Whether a client that dials this host accepts the name in the certificate.
    pub fn is_for(&self, host: &str) -> bool {
        let (Ok(own), Ok(host)) = (ParsedCertificate::try_from(&self.ders()[0]), ServerName::try_from(host)) else {
            return false;
        };
        verify_server_name(&own, &host).is_ok()
    }

    fn ders(&self) -> &[CertificateDer<'static>] {
        &self.signer.cert
    }
}
