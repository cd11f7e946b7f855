//! Verifies the certificates of nodes, and says in plain words what is wrong with them.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, PeerIncompatible, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::verify_tls13_signature,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

use crate::{Certificate, ClusterName, Identity, PROVIDER, TlsError, format_time};

/// Whom a certificate must name.
#[derive(Debug, Clone)]
pub(crate) enum Expected {
    /// The host that was dialled.
    Host,
    /// A node of this cluster, whatever its address.
    Node(ClusterName),
}

/// Accepts certificates of these authorities that name whom they should.
#[derive(Debug)]
pub(crate) struct NodeVerifier {
    pub(crate) roots: Arc<RootCertStore>,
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
        let parsed = ParsedCertificate::try_from(certificate)?;
        let algorithms = PROVIDER.signature_verification_algorithms.all;
        rustls::client::verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &self.roots,
            intermediates,
            now,
            algorithms,
        )?;
        match &self.expected {
            Expected::Host => verify_server_name(&parsed, server_name),
            Expected::Node(cluster) => {
                let identity = Certificate::parse(certificate).and_then(|certificate| certificate.identity());
                let expected = Identity::node(cluster.clone());
                if identity.as_ref() == Some(&expected) {
                    return Ok(());
                }
                let named = identity.map_or_else(|| "no node".to_owned(), |identity| identity.to_string());
                Err(refusal(format!("the other end's certificate names {named}, not {expected}")))
            }
        }
    }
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
                    Expected::Host => "`ca_certificate`",
                    Expected::Node(_) => "ca.crt",
                };
                Err(refusal(sentence(&problem, certificate, server_name, authorities)))
            }
            Err(error) => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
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
    let names = || Certificate::parse(certificate).map(|certificate| certificate.hosts.join(", ")).unwrap_or_default();
    match problem {
        CertificateError::Other(OtherError(error)) => error.to_string(),
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => format!(
            "the node's certificate is for {}, not for {}; `server_name` says which name to expect",
            names(),
            dialled.to_str()
        ),
        problem => {
            let problem = validity(problem).unwrap_or_else(|| match problem {
                CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                    format!("was not issued by an authority in {authorities}")
                }
                problem => format!("is not accepted: {problem}"),
            });
            format!("the node's certificate {problem}")
        }
    }
}

/// Says when a certificate is valid, and what this machine's clock says.
fn validity(problem: &CertificateError) -> Option<String> {
    let at = |time: &UnixTime| format_time(SystemTime::UNIX_EPOCH + Duration::from_secs(time.as_secs()));
    match problem {
        CertificateError::ExpiredContext { time, not_after } => {
            Some(format!("expired at {}, and this machine's clock says {}", at(not_after), at(time)))
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            Some(format!("is valid from {}, and this machine's clock says {}", at(not_before), at(time)))
        }
        _ => None,
    }
}

/// What is wrong with a certificate of this machine's own, to follow its name.
pub(crate) fn own_problem(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(problem) => validity(problem).unwrap_or_else(|| match problem {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                "was not issued by an authority in ca.crt".to_owned()
            }
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
                "must allow both server and client authentication".to_owned()
            }
            problem => format!("is not accepted: {problem}"),
        }),
        error => format!("cannot be used: {error}"),
    }
}
