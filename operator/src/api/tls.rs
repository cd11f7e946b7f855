//! Types of `spec.tls` and `spec.access`.

mod template;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use silhouette_tls::Role;
pub use template::{
    CertificateTemplate, KeyAlgorithm, KeyEncoding, NameKind, PrivateKeyTemplate, SecretTemplate, SubjectTemplate,
};

use super::{ByteQuantity, InheritedMetadata};

/// Encryption between clients, nodes and the operator.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = (
        "(self.mode == 'CertManager') == has(self.issuerRef)",
        "tls.issuerRef belongs to tls.mode: CertManager, and is required there"
    ),
    validation = (
        "(self.mode == 'Provided') == has(self.secretName)",
        "tls.secretName belongs to tls.mode: Provided, and is required there"
    ),
    validation = (
        "self.mode == 'CertManager' || !has(self.certificateTemplate)",
        "tls.certificateTemplate belongs to tls.mode: CertManager"
    ),
    validation = (
        "self.mode != 'Disabled' || !has(self.clients)",
        "tls.clients needs a tls.mode other than Disabled"
    )
)]
pub struct TlsSection {
    /// Who issues the nodes' certificate: `Managed`, `CertManager`, `Provided`, or `Disabled` for no encryption. There is
    /// no default, so that running without encryption is a deliberate choice: anyone who can reach the pods can then
    /// read published pairs and call the administrative API.
    pub mode: TlsMode,
    /// For `CertManager`: the issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer_ref: Option<IssuerRef>,
    /// For `CertManager`: changes to the Certificate that the operator creates, for issuers with a policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_template: Option<CertificateTemplate>,
    /// For `Provided`: a Secret in the namespace of the SilhouetteCluster, with `tls.crt`, `tls.key` and `ca.crt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
    /// A second certificate, such as your company's, which nodes show to clients that ask for one of its hosts. Adding or
    /// removing it restarts the pods one at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsCertificate>,
    /// Labels and annotations for the ConfigMap `NAME-trust` alone, such as those of a tool that copies it to other
    /// namespaces. `inheritedMetadata` would also mark the Secrets with private keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trust_metadata: Option<InheritedMetadata>,
    /// Whether nodes also accept callers in plaintext and without credentials, who may do everything: `Refused`, or
    /// `Accepted` while clients move to TLS. Default: `Refused`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // The schema of an optional enum would lose this description.
    #[schemars(with = "Plaintext")]
    pub plaintext: Option<Plaintext>,
    /// Additional host names and IP addresses by which clients reach the nodes. With `Provided`, a renewed certificate
    /// must still have these names. By default, it must keep all names of the previous certificate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 253)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(name, name.matches('^[-*.:0-9A-Za-z]+$'))",
        "tls.names must be host names and IP addresses, without ports"
    ))]
    pub names: Vec<String>,
    /// How long clients outside the Kubernetes cluster have to copy a new CA from the ConfigMap `NAME-trust`, before
    /// the nodes switch to a certificate from that CA. Default: 604800 (a week).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_592_000))]
    pub client_grace_seconds: Option<u32>,
    /// Certificates and tokens that nodes refuse. Each item is the SHA-256 fingerprint of a certificate or of its
    /// issuer, the id of a token, or `NAME@TIME` for all credentials issued to a holder until that time, such as
    /// `graphs/worker@2026-01-31T12:00:00Z`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), extend("x-kubernetes-list-type" = "atomic"))]
    pub revoked: Vec<RevokedEntry>,
}

/// The certificate that faces clients.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ClientsCertificate {
    /// A Secret in the namespace of the SilhouetteCluster, with `tls.crt` and `tls.key`. It needs only server
    /// authentication, and its CA gets no rights in the cluster.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
}

/// A certificate, a token, or all that a holder got until some time.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(transparent)]
#[schemars(inline, extend("minLength" = 1, "maxLength" = 300, "x-kubernetes-validations" = [json!({
    "rule": "self.matches('^(?i:[0-9a-f]{16}|[0-9a-f]{2}(:?[0-9a-f]{2}){31}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$') || \
             self.matches('^[!-~]+@[0-9]{4}-(0[1-9]|1[0-2])-[0-3][0-9]T[0-2][0-9](:[0-5][0-9]){2}Z$')",
    "message": "must be the SHA-256 fingerprint of a certificate, the id of a token, or NAME@TIME with a time such as \
                2026-01-31T12:00:00Z",
})]))]
pub struct RevokedEntry(pub String);

/// Who issues certificates.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    /// No certificates: connections are not encrypted.
    Disabled,
    /// The operator creates a CA for the cluster, and renews the certificate.
    Managed,
    /// cert-manager issues and renews the certificate.
    CertManager,
    /// You put the certificate into a Secret, and renew it.
    Provided,
}

/// Whether nodes accept plaintext.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Plaintext {
    /// Callers need TLS and credentials.
    #[default]
    Refused,
    /// Callers without credentials may do everything.
    Accepted,
}

/// An issuer of cert-manager.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct IssuerRef {
    /// Name of the issuer.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Kind of the issuer, such as `ClusterIssuer`. Default: `Issuer`, in the namespace of the SilhouetteCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: Option<String>,
    /// API group of the issuer. Default: `cert-manager.io`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub group: Option<String>,
}

/// What the pods of a service account may do. An account with several rules has the rights of all those rules.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = (
        "(self.role == 'Worker') == has(self.worker)",
        "access: a rule has worker, the name to publish under, if its role is Worker and only then"
    ),
    validation = (
        "!(has(self.storage) || has(self.memory)) || (has(self.rounds) && self.rounds.size() > 0) || \
         (has(self.series) && self.series.size() > 0)",
        "access: a rule with storage or memory needs rounds, the patterns of the rounds that share it"
    ),
    validation = ("!(has(self.storage) && has(self.memory))", "access: memory is the former name of storage; set only storage"),
    validation = (
        "!has(self.openRounds) || (has(self.rounds) && self.rounds.size() > 0) || (has(self.series) && self.series.size() > 0)",
        "access: a rule with openRounds needs rounds or series"
    ),
    validation = (
        "self.role != 'Publisher' || (has(self.series) && self.series.size() > 0 && !has(self.rounds))",
        "access: a rule of the role Publisher needs series, and cannot have rounds"
    )
)]
pub struct AccessRule {
    /// The service account of the pods.
    pub service_account: AccountRef,
    /// The role of the pods: `Reader`, `Worker`, `Publisher`, `Coordinator` or `Administrator`.
    pub role: AccessRole,
    /// For `Worker`: the name under which a pod may publish. `{completion}` is its index in an indexed Job, `{job}`
    /// the Job and `{pod}` the pod. `{any}` stands for any text, so with `w{any}` every pod may publish every part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub worker: Option<String>,
    /// Patterns of the rounds that the pods may use, such as `levels-*`. Default: all, unless there are `series`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    pub rounds: Vec<String>,
    /// Names of the series that the pods may use, such as `blocklist`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 107)), extend("x-kubernetes-list-type" = "atomic"))]
    pub series: Vec<String>,
    /// How many of these rounds may be open at a time. They get the same share of `rounds.limits.maxRounds`. Default: no
    /// limit of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_048_576))]
    pub open_rounds: Option<u32>,
    /// The disk space that these rounds may take together on each node, such as `1Gi`. Default: no limit of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<ByteQuantity>,
    /// The former name of `storage`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<ByteQuantity>,
}

/// A service account.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct AccountRef {
    /// Name of the service account.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Namespace of the service account. Default: that of the SilhouetteCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
}

/// What a caller may do.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessRole {
    /// List rounds and members, and look values up.
    Reader,
    /// The same, start rounds, and publish under its own name.
    Worker,
    /// Replace the lists of a series; it reads no values.
    Publisher,
    /// Start, seal and delete rounds.
    Coordinator,
    /// The same, and change the cluster; it reads no values.
    Administrator,
}

impl AccessRole {
    /// The role in the nodes' rules.
    pub const fn role(self) -> Role {
        match self {
            Self::Reader => Role::Reader,
            Self::Worker => Role::Worker,
            Self::Publisher => Role::Publisher,
            Self::Coordinator => Role::Coordinator,
            Self::Administrator => Role::Administrator,
        }
    }
}
