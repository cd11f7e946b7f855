//! Verifies the certificates of nodes, and says in plain words what is wrong with them.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

use crate::{
    Certificate, NodeNames, PROVIDER, TlsError,
    authorities::{Authorities, Usage},
    format_time,
};

/// What messages call the operating system's CAs.
const SYSTEM_STORE: &str = "the system's trust store";

/// Whom a certificate must name.
#[derive(Debug, Clone)]
pub(crate) enum Expected {
    /// The host that was dialled.
    Host,
    /// A node of this cluster, whatever its address.
    Node(NodeNames),
}

/// Accepts certificates of these authorities that name whom they should.
#[derive(Debug)]
pub(crate) struct NodeVerifier {
    pub(crate) authorities: Arc<Authorities>,
    pub(crate) expected: Expected,
}

impl NodeVerifier {
    fn check(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let chain: Vec<_> = [certificate].into_iter().chain(intermediates).map(|der| der[..].into()).collect();
        let now = system_time(now);
        self.authorities.all.verify(&chain, Usage::Server, now)?;
        let revoked = &self.authorities.revoked;
        if !revoked.is_empty()
            && self
                .authorities
                .credential(&chain, Usage::Server, now)
                .is_none_or(|credential| revoked.covers(&credential))
        {
            return Err(CertificateError::Revoked.into());
        }
        match &self.expected {
            Expected::Host => verify_server_name(&ParsedCertificate::try_from(certificate)?, server_name),
            Expected::Node(names) => {
                let certificate = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?;
                if names.include(&certificate) {
                    return Ok(());
                }
                let (named, cluster) = (certificate.names(), &names.cluster);
                Err(refusal(format!(
                    "the other end's certificate names {named}, which is not a node of cluster {cluster}"
                )))
            }
        }
    }
}

fn system_time(time: UnixTime) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(time.as_secs())
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.check(certificate, intermediates, server_name, now) {
            Ok(()) => Ok(ServerCertVerified::assertion()),
            Err(Error::InvalidCertificate(problem)) => {
                let authorities = match self.expected {
                    Expected::Host if self.authorities.are_of_system() => SYSTEM_STORE,
                    Expected::Host => "--cacert (`ca_certificate` in Rust and Python)",
                    Expected::Node(_) => "ca.crt",
                };
                let expired = expired_intermediate(&problem, intermediates, system_time(now));
                Err(refusal(expired.unwrap_or_else(|| sentence(&problem, certificate, server_name, authorities))))
            }
            Err(error) => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }
}

fn refusal(sentence: String) -> Error {
    Error::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(TlsError::Refused(sentence)))))
}

/// What is wrong with a node's certificate.
fn sentence(
    problem: &CertificateError,
    certificate: &CertificateDer<'_>,
    dialled: &ServerName<'_>,
    authorities: &str,
) -> String {
    let names = || Certificate::parse(certificate).map_or_default(|certificate| certificate.hosts.join(", "));
    match problem {
        CertificateError::Other(OtherError(error)) if error.is::<TlsError>() => error.to_string(),
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => format!(
            "the node's certificate is for {}, not for {}; give the node a certificate with that name, or name the \
             expected one with --server-name (`server_name` in Rust and Python)",
            names(),
            dialled.to_str()
        ),
        problem => format!("the node's certificate {}", describe(problem, authorities)),
    }
}

/// Names the intermediate whose dates are the problem, if they are.
fn expired_intermediate(
    problem: &CertificateError,
    intermediates: &[CertificateDer<'_>],
    now: SystemTime,
) -> Option<String> {
    let is_the_problem = |intermediate: &Certificate| match problem {
        CertificateError::ExpiredContext { not_after, .. } => system_time(*not_after) == intermediate.not_after,
        CertificateError::NotValidYetContext { not_before, .. } => system_time(*not_before) == intermediate.not_before,
        _ => false,
    };
    let intermediate = intermediates.iter().filter_map(Certificate::parse).find(is_the_problem)?;
    let problem = intermediate.life().problem_at(now)?;
    Some(format!("the intermediate {:?} of the node's certificate {problem}", intermediate.subject))
}

/// What is wrong with a certificate, to follow its name.
fn describe(problem: &CertificateError, authorities: &str) -> String {
    let at = |time: &UnixTime| format_time(system_time(*time));
    match problem {
        CertificateError::ExpiredContext { time, not_after } => {
            format!("expired at {}, and this machine's clock says {}", at(not_after), at(time))
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            format!("is valid from {}, and this machine's clock says {}", at(not_before), at(time))
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            let cure = if authorities == SYSTEM_STORE { "; to trust a private CA, set SSL_CERT_FILE" } else { "" };
            format!("was not issued by a CA in {authorities}, or lacks an intermediate{cure}")
        }
        CertificateError::Revoked => format!("is revoked by a list in {authorities}"),
        // rustls passes these errors of rustls-webpki on without a type of its own.
        CertificateError::Other(OtherError(error)) => match &*format!("{error:?}") {
            "NameConstraintViolation" => "violates the name constraints of its issuer, or these restrict URIs or \
                                          directory names, which is not supported"
                .to_owned(),
            "UnsupportedCertVersion" => "is a certificate of version 1, which has no names; issue it with the \
                                         extension subjectAltName"
                .to_owned(),
            "CaUsedAsEndEntity" => "is the certificate of a CA (CA:TRUE); the holder's own must come first".to_owned(),
            error => format!("is not accepted: {error}"),
        },
        problem => format!("is not accepted: {problem}"),
    }
}

/// What is wrong with a certificate of this machine's own, to follow its name.
pub(crate) fn own_problem(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "must allow both server and client authentication; one for servers only can be clients.crt, \
              or tls.clients on Kubernetes"
            .to_owned(),
        Error::InvalidCertificate(problem) => describe(problem, "ca.crt"),
        error => format!("cannot be used: {error}"),
    }
}
