//! The certificates of a cluster: the files for its nodes, the issuer of the next one, and what nodes report.

use std::collections::{BTreeMap, BTreeSet};

pub use silhouette_tls::Fingerprint;

use crate::ids::{Ordinal, ResourceVersion};

/// What is known about a cluster's TLS. Empty if it has none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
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
    /// Whether the keys that verify tokens differ from those in `files`.
    pub lacks_keys: bool,
    /// Whether an object lacks the owner, the labels or the annotations that the spec asks for.
    pub lacks_metadata: bool,
    /// Why the keys that verify tokens of service accounts may be out of date, as a sentence.
    pub keys_problem: Option<String>,
    /// Whether the spec gives rights to service accounts.
    pub has_grants: bool,
    /// What the user asks for and the nodes do not get, each with the reason, as sentences.
    pub withheld: Vec<String>,
    /// The name of the intermediate or authority whose expiry `files` has, unless it is that of the nodes' certificate.
    pub expiring_issuer: Option<String>,
    /// The hosts in `files` that make a certificate without a URI of Silhouette that of a node.
    pub node_hosts: BTreeSet<String>,
    /// The one that the certificate of `files` needs.
    pub node_host: Option<String>,
    /// The one that the certificate of `source` needs.
    pub next_node_host: Option<String>,
    /// The digest of the access rules in `files`, as nodes report it.
    pub rules_digest: String,
    /// The pods whose nodes report those rules.
    pub pods_with_rules: BTreeSet<Ordinal>,
    /// Why `source` is missing or out of date, as a sentence.
    pub problem: Option<String>,
    /// Whether that is because cert-manager has refused to issue the certificate.
    pub is_request_refused: bool,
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
    /// When the most urgent certificate of the chain expires, in seconds since 1970.
    pub expires: u64,
    /// How soon that is.
    pub validity: Validity,
    /// Whether clients have had time to learn of the newest authority.
    pub is_client_grace_over: bool,
    pub accepts_plaintext: bool,
    /// Whether the other access rules and the certificate for clients match the spec.
    pub are_rules_current: bool,
}

/// How long a certificate is still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Validity {
    Valid,
    /// So little of its lifetime is left that it should have been renewed.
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
