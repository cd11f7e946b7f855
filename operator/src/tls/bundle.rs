//! The bundle of files in a Secret: a certificate, its key, and the trusted authorities.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::SystemTime,
};

use k8s_openapi::{ByteString, api::core::v1::Secret};
use silhouette_tls::{Certificate, ClusterName, Fingerprint, NodeCredentials, NodeFiles, TlsError};
use zeroize::Zeroizing;

pub(super) const CERTIFICATE: &str = "tls.crt";
pub(super) const KEY: &str = "tls.key";
pub(super) const AUTHORITIES: &str = "ca.crt";
pub(super) const ACCESS: &str = "access.yaml";

/// The text of a Secret's key. `None` if it is missing or not UTF-8.
pub(super) fn text<'a>(secret: &'a Secret, key: &str) -> Option<&'a str> {
    std::str::from_utf8(&secret.data.as_ref()?.get(key)?.0).ok()
}

/// A node's certificate, its key, and the authorities that nodes trust.
pub(super) struct Bundle {
    pub(super) certificate: String,
    pub(super) key: Zeroizing<String>,
    pub(super) authorities: Vec<(Certificate, String)>,
}

impl Bundle {
    /// Reads the three files of a Secret. They may not fit together.
    pub(super) fn read(secret: &Secret) -> Result<Self, TlsError> {
        let file = |name: &str| {
            let missing = || TlsError::Invalid { file: name.to_owned(), problem: "is missing".to_owned() };
            text(secret, name).ok_or_else(missing)
        };
        Ok(Self {
            certificate: file(CERTIFICATE)?.to_owned(),
            key: Zeroizing::new(file(KEY)?.to_owned()),
            authorities: read_authorities(file(AUTHORITIES)?)?,
        })
    }

    /// The first certificate of the chain.
    pub(super) fn leaf(&self) -> Result<Certificate, TlsError> {
        Ok(Certificate::read_all(CERTIFICATE, self.certificate.as_bytes())?.swap_remove(0))
    }

    /// The authority that issued the certificate, if nodes of this cluster could use the three files.
    pub(super) fn issuer(&self, cluster: &ClusterName) -> Result<Fingerprint, TlsError> {
        let check = |authorities: &str| {
            let (certificate, key) = (self.certificate.as_bytes(), self.key.as_bytes());
            NodeCredentials::new(cluster, NodeFiles { certificate, key, authorities: authorities.as_bytes() })
        };
        check(&self.authorities_text())?;
        let issuer = self.authorities.iter().find(|(_, authority)| check(authority).is_ok());
        let unclear = || TlsError::Refused(format!("no single authority of {AUTHORITIES} has issued {CERTIFICATE}"));
        issuer.map(|(authority, _)| authority.fingerprint.clone()).ok_or_else(unclear)
    }

    pub(super) fn authorities_text(&self) -> String {
        self.authorities.iter().map(|(_, text)| text.as_str()).collect()
    }

    /// The authorities that count: nodes leave out those that have expired.
    pub(super) fn fingerprints(&self) -> BTreeSet<Fingerprint> {
        let now = SystemTime::now();
        let valid = self.authorities.iter().filter(|(authority, _)| authority.not_after >= now);
        valid.map(|(authority, _)| authority.fingerprint.clone()).collect()
    }

    /// Adds the authorities that are missing.
    pub(super) fn trust(&mut self, others: Vec<(Certificate, String)>) {
        for (authority, text) in others {
            if self.authorities.iter().all(|(known, _)| known.fingerprint != authority.fingerprint) {
                self.authorities.push((authority, text));
            }
        }
    }

    /// The Secret's data for nodes, with these access rules.
    pub(super) fn data(&self, access: &str) -> BTreeMap<String, ByteString> {
        let authorities = self.authorities_text();
        let files =
            [(CERTIFICATE, &*self.certificate), (KEY, &*self.key), (AUTHORITIES, &*authorities), (ACCESS, access)];
        files.map(|(name, content)| (name.to_owned(), ByteString(content.as_bytes().to_vec()))).into()
    }
}

pub(super) fn read_authorities(pem: &str) -> Result<Vec<(Certificate, String)>, TlsError> {
    Certificate::split_all(AUTHORITIES, pem.as_bytes())
}
