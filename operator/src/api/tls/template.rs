//! Types of `spec.tls.certificateTemplate`. Fields that cert-manager's Certificate has too are named as they are there.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// For `CertManager`: changes to the Certificate that the operator creates, for issuers with a policy.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!has(self.renewBefore) || !self.renewBefore.matches('^([0-9]{1,5}[hm]){1,2}$') || \
     (has(self.duration) && !self.duration.matches('^([0-9]{1,5}[hm]){1,2}$')) || \
     duration(self.renewBefore) < duration(has(self.duration) ? self.duration : '2160h')",
    "tls.certificateTemplate.renewBefore must be shorter than its duration"
))]
pub struct CertificateTemplate {
    /// The subject, apart from its common name. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<SubjectTemplate>,
    /// The common name of the subject. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub common_name: Option<String>,
    /// The private key. Each renewal creates a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_key: Option<PrivateKeyTemplate>,
    /// How long the certificate is valid, such as `24h`. Default: `2160h` (90 days).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 12))]
    #[x_kube(validation = (
        "self.matches('^([0-9]{1,5}[hm]){1,2}$') && duration(self) >= duration('1h')",
        "must be at least one hour, in hours and minutes, such as 24h or 1h30m"
    ))]
    pub duration: Option<String>,
    /// How long before its expiry the certificate is renewed, such as `8h`. Default: a third of its duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 12))]
    #[x_kube(validation = (
        "self.matches('^([0-9]{1,5}[hm]){1,2}$') && duration(self) >= duration('5m')",
        "must be at least five minutes, in hours and minutes, such as 8h or 30m"
    ))]
    pub renew_before: Option<String>,
    /// Names that are not requested: `Loopback` (`localhost` and its addresses), `Short` (names without `.svc`),
    /// `Wildcards` (each pod is named instead), `Services` (all names inside the Kubernetes cluster), and `URI` (nodes
    /// then recognise each other by a host name).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 5), extend("x-kubernetes-list-type" = "set"))]
    pub omitted_names: Vec<NameKind>,
    /// Labels and annotations of the Secret that cert-manager creates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_template: Option<SecretTemplate>,
}

/// A kind of name in a certificate.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameKind {
    /// `localhost`, `127.0.0.1` and `::1`.
    Loopback,
    /// Names of Services without `.svc`.
    Short,
    /// The names that stand for all pods.
    Wildcards,
    /// All names of Services and pods.
    Services,
    /// The URI that names a node of this cluster.
    #[serde(rename = "URI")]
    Uri,
}

/// The subject of a certificate.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct SubjectTemplate {
    /// Organisations (O).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub organizations: Vec<String>,
    /// Organisational units (OU).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub organizational_units: Vec<String>,
    /// Countries (C).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub countries: Vec<String>,
    /// States or provinces (ST).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub provinces: Vec<String>,
    /// Cities (L).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub localities: Vec<String>,
    /// Street addresses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub street_addresses: Vec<String>,
    /// Postal codes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub postal_codes: Vec<String>,
    /// The serial number of the subject, not that of the certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub serial_number: Option<String>,
}

/// The private key of a certificate.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!has(self.size) || (has(self.algorithm) && self.algorithm != 'ECDSA' ? \
     self.algorithm == 'RSA' && self.size in [2048, 3072, 4096] : self.size in [256, 384, 521])",
    "privateKey.size must be 256, 384 or 521 for ECDSA, and 2048, 3072 or 4096 for RSA; Ed25519 has none"
))]
pub struct PrivateKeyTemplate {
    /// `ECDSA`, `RSA` or `Ed25519`. Default: `ECDSA`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // The schema of an optional enum would lose this description.
    #[schemars(with = "KeyAlgorithm")]
    pub algorithm: Option<KeyAlgorithm>,
    /// Size of the key in bits. Default: 256 for ECDSA, 2048 for RSA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 256, max = 4096))]
    pub size: Option<u32>,
    /// Format of the key in the Secret: `PKCS1` or `PKCS8`. Default: that of cert-manager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "KeyEncoding")]
    pub encoding: Option<KeyEncoding>,
}

/// The algorithm of a private key.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyAlgorithm {
    /// The curves of NIST.
    #[serde(rename = "ECDSA")]
    Ecdsa,
    /// RSA.
    #[serde(rename = "RSA")]
    Rsa,
    /// Ed25519.
    Ed25519,
}

/// The format of a private key.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "UPPERCASE")]
pub enum KeyEncoding {
    /// The algorithm's own format.
    Pkcs1,
    /// The format for all algorithms.
    Pkcs8,
}

/// Labels and annotations of a Secret.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct SecretTemplate {
    /// Labels of the Secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 32, "additionalProperties" = { "type": "string", "maxLength": 63 }))]
    pub labels: BTreeMap<String, String>,
    /// Annotations of the Secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 32, "additionalProperties" = { "type": "string", "maxLength": 4096 }))]
    pub annotations: BTreeMap<String, String>,
}
