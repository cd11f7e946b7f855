//! The certificates of a cluster: the files for its nodes, the issuer of the next one, and what nodes report.

use std::collections::{BTreeMap, BTreeSet};

pub use silhouette_tls::Fingerprint;

use crate::ids::{Ordinal, ResourceVersion};

/// What is known about a cluster's TLS. Empty if it has none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TlsSeen {
    /// The version of the Secret that nodes mount; `None` if it does not exist.
    pub version: Option<ResourceVersion>,
    /// Its content; `None` if nodes could not use it.
    pub files: Option<FilesSeen>,
    /// The issuer of certificates; `None` if there is none yet.
    pub source: Option<SourceSeen>,
    /// Whether the operator has to create an authority, or to replace its own.
    pub lacks_authority: bool,
    /// Whether cert-manager has to be asked for a certificate, or for another one.
    pub lacks_request: bool,
    /// Why `source` is missing or out of date, as a sentence.
    pub problem: Option<String>,
    /// Whether the ConfigMap for clients has the authorities of `files`.
    pub is_trust_published: bool,
    /// Whether the StatefulSet creates pods with TLS; `None` if there is none.
    pub set_has_tls: Option<bool>,
    /// The pods, by what they were created with and what their nodes report.
    pub pods: BTreeMap<Ordinal, PodTls>,
}

/// The files that nodes are to use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilesSeen {
    pub certificate: Fingerprint,
    /// The authority that issued the certificate.
    pub issuer: Fingerprint,
    /// The authorities that nodes and clients are to trust.
    pub authorities: BTreeSet<Fingerprint>,
    /// When the certificate expires, in seconds since 1970.
    pub expires: u64,
    /// How soon the certificate expires.
    pub validity: Validity,
    /// Whether clients have had time to learn of the newest authority.
    pub is_client_grace_over: bool,
    pub accepts_plaintext: bool,
    /// Whether the other access rules match the spec.
    pub are_rules_current: bool,
}

/// How long a certificate is still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Validity {
    Valid,
    /// It should have been renewed long ago.
    Expiring,
    /// No new connection can be opened with it.
    Expired,
}

/// Who issues certificates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceSeen {
    /// The authority of the next certificate.
    pub issuer: Fingerprint,
    /// The authorities that nodes and clients have to trust with it.
    pub authorities: BTreeSet<Fingerprint>,
    /// Whether the nodes' certificate should be replaced: it is due for renewal, or there is a newer one.
    pub is_due: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodTls {
    /// Whether the pod was created with TLS.
    pub has_tls: bool,
    /// The files that its node uses; `None` if it did not answer, or has no TLS.
    pub report: Option<NodeTls>,
}

/// The files that a node uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeTls {
    pub certificate: Fingerprint,
    pub authorities: BTreeSet<Fingerprint>,
    pub accepts_plaintext: bool,
    /// Addresses that called in plaintext or without credentials recently.
    pub plaintext_callers: u32,
}
