//! Issues certificates.

use std::{
    net::IpAddr,
    ops::Range,
    time::{Duration, SystemTime},
};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, SanType,
};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};
use zeroize::Zeroizing;

use crate::{Certificate, CertificateDer, ClusterName, Identity, TlsError, pem::read_certificates};

/// Clocks of other machines may be behind.
const BACKDATED: Duration = Duration::from_hours(1);

/// An authority of a cluster, which issues certificates to its nodes and callers.
#[derive(Debug)]
pub struct Authority {
    cluster: ClusterName,
    certificate: Certificate,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its private key, both PEM.
#[derive(Debug)]
pub struct Issued {
    pub certificate: String,
    pub key: Zeroizing<String>,
}

impl Authority {
    /// Creates an authority that is valid from now on.
    pub fn create(cluster: &ClusterName, valid: Duration) -> Result<Issued, TlsError> {
        let key = create_key()?;
        let mut params = params(&Self::valid_for(valid));
        params.distinguished_name.push(DnType::OrganizationName, "Silhouette");
        params.distinguished_name.push(DnType::CommonName, cluster.as_str());
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate = params.self_signed(&key).map_err(|error| failed(&error))?;
        Ok(Issued { certificate: certificate.pem(), key: Zeroizing::new(key.serialize_pem()) })
    }

    /// Reads an authority. Its certificate is the first one in `certificate`.
    pub fn read(certificate: &str, key: &str) -> Result<Self, TlsError> {
        let invalid = |file: &str, problem: String| TlsError::Invalid { file: file.to_owned(), problem };
        let der: CertificateDer<'_> = read_certificates("ca.crt", certificate.as_bytes())?.swap_remove(0);
        let key =
            KeyPair::from_pem(key).map_err(|error| invalid("ca.key", format!("is not a private key: {error}")))?;
        let parsed = Certificate::parse(&der).ok_or_else(|| invalid("ca.crt", "cannot be parsed".to_owned()))?;
        let (_, x509) = X509Certificate::from_der(&der).map_err(|error| invalid("ca.crt", error.to_string()))?;
        if x509.public_key().subject_public_key.data != key.public_key_raw() {
            return Err(invalid("ca.key", "is not the key of the CA in ca.crt".to_owned()));
        }
        let cluster =
            parsed.subject.parse().map_err(|error| invalid("ca.crt", format!("names no cluster: {error}")))?;
        let issuer = Issuer::from_ca_cert_der(&der, key)
            .map_err(|error| invalid("ca.crt", format!("is not the certificate of a CA: {error}")))?;
        Ok(Self { cluster, certificate: parsed, issuer })
    }

    pub const fn cluster(&self) -> &ClusterName {
        &self.cluster
    }

    pub const fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// Whether the first certificate in `pem` names an authority of this cluster as its issuer: the present one or an
    /// earlier one, but not a company's. The signature is not checked.
    pub fn is_named_by(&self, pem: &str) -> bool {
        let Ok(chain) = read_certificates("tls.crt", pem.as_bytes()) else { return false };
        X509Certificate::from_der(&chain[0]).is_ok_and(|(_, certificate)| {
            certificate.issuer().iter_common_name().any(|name| name.as_str() == Ok(self.cluster.as_str()))
        })
    }

    /// The time from an hour ago until `valid` from now.
    pub fn valid_for(valid: Duration) -> Range<SystemTime> {
        let now = SystemTime::now();
        now - BACKDATED..now + valid
    }

    /// Issues a certificate that can be used by clients and servers.
    pub fn issue(&self, identity: &Identity, hosts: &[String], valid: &Range<SystemTime>) -> Result<Issued, TlsError> {
        let mut params = params_of_holder(identity, valid)?;
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
        self.sign(params, hosts)
    }

    /// As [`Self::issue_to_server`], but the certificate names its holder, by which it can be renewed and revoked.
    pub fn issue_without_role(
        &self,
        identity: &Identity,
        hosts: &[String],
        valid: &Range<SystemTime>,
    ) -> Result<Issued, TlsError> {
        self.sign(params_of_holder(identity, valid)?, hosts)
    }

    /// Issues a certificate that only servers can use, and that therefore gives no rights.
    pub fn issue_to_server(&self, hosts: &[String], valid: &Range<SystemTime>) -> Result<Issued, TlsError> {
        let mut params = params(valid);
        params.distinguished_name.push(DnType::CommonName, "server");
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.sign(params, hosts)
    }

    fn sign(&self, mut params: CertificateParams, hosts: &[String]) -> Result<Issued, TlsError> {
        let key = create_key()?;
        for host in hosts {
            params.subject_alt_names.push(match host.parse::<IpAddr>() {
                Ok(address) => SanType::IpAddress(address),
                Err(_) => SanType::DnsName(host.as_str().try_into().map_err(|error| failed(&error))?),
            });
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        let certificate = params.signed_by(&key, &self.issuer).map_err(|error| failed(&error))?;
        Ok(Issued { certificate: certificate.pem(), key: Zeroizing::new(key.serialize_pem()) })
    }
}

fn params(valid: &Range<SystemTime>) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.not_before = valid.start.into();
    params.not_after = valid.end.into();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
}

/// The parameters of a server's certificate that names its holder.
fn params_of_holder(identity: &Identity, valid: &Range<SystemTime>) -> Result<CertificateParams, TlsError> {
    let mut params = params(valid);
    params.distinguished_name.push(DnType::CommonName, identity.role.as_str());
    let uri = identity.to_string().try_into().map_err(|error| failed(&error))?;
    params.subject_alt_names.push(SanType::URI(uri));
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    Ok(params)
}

/// Creates a key on the curve P-256. Tokens need that curve, and handshakes are slower with rcgen's default.
pub(crate) fn create_key() -> Result<KeyPair, TlsError> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
        .map_err(|error| TlsError::Refused(format!("cannot create a key: {error}")))
}

fn failed(error: &rcgen::Error) -> TlsError {
    TlsError::Refused(format!("cannot create a certificate: {error}"))
}
