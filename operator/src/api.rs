//! The `SilhouetteCluster` resource: its spec, which users write, and its status, which the operator writes.
//!
//! The types are the schema: [`definition()`] derives the `CustomResourceDefinition` from them, with CEL rules for
//! constraints that a type cannot express. Strings, lists and maps are bounded, so that the API server can estimate the
//! cost of the rules. Enums replace booleans, and objects replace single values, wherever more choices may be
//! added later. New fields get no default, so that a new definition changes no resource.

#![expect(unreachable_pub, reason = "`KubeSchema` copies each type, visibility and all, into a function")]

mod access;
mod definition;
mod lists;
mod metadata;
mod mirrors;
mod pods;
mod quantity;
pub(crate) mod status;
mod tls;

use std::collections::BTreeMap;

pub use access::{
    Discovery, IpFamilyPolicy, LogLevel, LogsSection, MetricsSection, MonitoringSection, NetworkPolicyMode,
    NetworkPolicySection, NetworkSection, Peer, TracesSection,
};
pub use definition::{definition, manifest};
use kube::{CustomResource, KubeSchema};
pub use lists::{Allowlist, KeyKind, ListEntry, ListFailure, ListSource, ListStatus};
pub use metadata::InheritedMetadata;
pub use mirrors::MirrorsSection;
pub use pods::{
    CpuSection, LabelRequirement, LabelSelector, LabelSelectorOperator, OnClusterDelete, PodTemplate, PodUser,
    ResourcesSection, SchedulingSection, SecuritySection, StorageSection, TaintEffect, Toleration, TolerationOperator,
    TopologySpread, WhenUnsatisfiable,
};
pub use quantity::{ByteQuantity, CpuQuantity, InvalidQuantity};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub use status::{MemberRole, MemberStatus, RolloutCause, SilhouetteClusterStatus, StepBlocked, StepStatus};
pub use tls::{
    AccessRole, AccessRule, AccountRef, CertificateTemplate, ClientsCertificate, IssuerRef, KeyAlgorithm, KeyEncoding,
    NameKind, Plaintext, PrivateKeyTemplate, RevokedEntry, SecretTemplate, SubjectTemplate, TlsMode, TlsSection,
};

/// The desired state of the cluster.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[kube(
    group = "silhouette.dev",
    version = "v1alpha1",
    kind = "SilhouetteCluster",
    plural = "silhouetteclusters",
    shortname = "slc",
    category = "silhouette",
    namespaced,
    status = "SilhouetteClusterStatus",
    derive = "PartialEq",
    doc = "A cluster of Silhouette nodes: private, fault-tolerant coordination in rounds.",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        description = "Whether the cluster matches its spec.",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        description = "Why the cluster is Ready, or why not.",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        description = "Desired number of voters.",
        json_path = ".spec.replicas"
    ),
    printcolumn(
        name = "Quorum",
        type_ = "string",
        description = "Voters that see the leader, out of all voters.",
        json_path = ".status.quorum"
    ),
    printcolumn(
        name = "Full",
        type_ = "string",
        description = "The share of each volume that rounds take.",
        json_path = ".status.full"
    ),
    printcolumn(
        name = "Leader",
        type_ = "string",
        description = "Pod of the leader.",
        json_path = ".status.leader"
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        description = "Silhouette version that the nodes run.",
        json_path = ".status.version"
    ),
    printcolumn(
        name = "Next",
        type_ = "string",
        description = "The next step and the object that it changes.",
        json_path = ".status.next"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Lists",
        type_ = "string",
        description = "Fresh, or the state of the list that needs attention most.",
        json_path = r#".status.conditions[?(@.type=="ListsFresh")].reason"#
    ),
    validation = (
        "self.metadata.name.size() <= 40",
        "the name must have at most 40 characters: names of pods, Services and labels are made from it"
    ),
    validation = (
        "self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
        "the name must begin with a lower-case letter and have only lower-case letters, digits and '-': Services are named \
         after it"
    ),
    // The size may go back to that of the volumes, and to any if the operator has seen that there are none yet.
    validation = Rule::new(
        "!isQuantity(self.spec.storage.size) || !isQuantity(oldSelf.spec.storage.size) || \
         quantity(self.spec.storage.size).compareTo(quantity(oldSelf.spec.storage.size)) >= 0 || \
         (has(oldSelf.status) && (has(oldSelf.status.volumeSize) ? isQuantity(oldSelf.status.volumeSize) && \
         quantity(self.spec.storage.size).compareTo(quantity(oldSelf.status.volumeSize)) >= 0 : \
         has(oldSelf.status.conditions)))"
    )
    .message(
        "storage.size cannot be less than status.volumeSize: volumes never shrink; to use smaller ones, create another \
         cluster"
    )
    .field_path(".spec.storage.size"),
    // A resource that has this name already is not refused, or the operator could no longer write its status.
    validation = Rule::new(
        "!has(self.spec.tls.secretName) || self.spec.tls.secretName != self.metadata.name + '-tls' || \
         (oldSelf.hasValue() && has(oldSelf.value().spec.tls.secretName) && \
         oldSelf.value().spec.tls.secretName == self.spec.tls.secretName)"
    )
    .optional_old_self(true)
    .message("tls.secretName cannot be NAME-tls, which the operator writes; give your Secret another name")
    .field_path(".spec.tls.secretName"),
    validation = (
        "!has(self.spec.tls.clients) || self.spec.tls.clients.secretName != self.metadata.name + '-tls'",
        "tls.clients.secretName cannot be NAME-tls, which the operator writes; give your Secret another name"
    ),
    validation = (
        "!has(self.spec.mirrors) || !has(self.spec.mirrors.secretName) || \
         !(self.spec.mirrors.secretName in [self.metadata.name + '-tls', self.metadata.name + '-mirror'])",
        "mirrors.secretName cannot be NAME-tls or NAME-mirror, which the operator writes; give your Secret another name"
    )
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = (
        "!has(self.rounds.maxBytes) || !isQuantity(self.rounds.maxBytes) || !isQuantity(self.resources.memory) || \
         quantity(self.rounds.maxBytes).asApproximateFloat() <= \
         quantity(self.resources.memory).asApproximateFloat() * 0.8",
        "rounds.maxBytes must be at most 80 % of resources.memory: the rest is for the log, connections and the program"
    ),
    validation = (
        "self.tls.mode != 'Disabled' || !has(self.access) || self.access.size() == 0",
        "access needs a tls.mode other than Disabled: without TLS every call is allowed"
    ),
    validation = (
        "!has(self.mirrors) || self.tls.mode == 'Managed' || has(self.mirrors.secretName) == (self.tls.mode != 'Disabled')",
        "mirrors.secretName needs TLS, and is required unless tls.mode is Managed: mirrors cannot share the nodes' certificate"
    ),
    validation = Rule::new(
        "!has(self.mirrors) || (has(self.lists) && self.lists.size() > 0) || \
         (has(self.mirrors.series) && self.mirrors.series.size() > 0) || \
         (has(self.mirrors.publicSeries) && self.mirrors.publicSeries.size() > 0) || \
         (has(self.mirrors.rounds) && self.mirrors.rounds.size() > 0)"
    )
    .message("say what the mirrors serve: lists, or mirrors.series, publicSeries or rounds")
    .field_path(".mirrors"),
    validation = (
        "has(self.mirrors) || !has(self.lists) || self.lists.all(list, !has(list.public) || !list.public)",
        "a public list needs mirrors, since nodes require credentials; add mirrors: {}"
    ),
    validation = (
        "(has(self.rounds.limits) && has(self.rounds.limits.encodingThreads) ? self.rounds.limits.encodingThreads : 0) == \
         (has(oldSelf.rounds.limits) && has(oldSelf.rounds.limits.encodingThreads) ? oldSelf.rounds.limits.encodingThreads : 0)",
        "rounds.limits.encodingThreads cannot be changed: the memory that rounds need depends on it"
    )
)]
pub struct SilhouetteClusterSpec {
    /// Number of voters: 1, 3 or 5. A cluster of 3 tolerates one failure, a cluster of 5 two; use 1 for evaluation
    /// only.
    #[serde(default = "three")]
    #[x_kube(validation = (
        "self in [1, 3, 5]",
        "replicas must be 1, 3 or 5: an even number survives no more failures than the odd one below it"
    ))]
    pub replicas: u32,
    /// `true` stops all pods and keeps members and volumes. The cluster continues where it stopped once this is `false` or
    /// removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hibernated: Option<bool>,
    /// The nodes' container image.
    pub image: ImageSection,
    /// Where each node keeps its data.
    pub storage: StorageSection,
    /// Memory and CPU of each node.
    #[serde(default)]
    pub resources: ResourcesSection,
    /// How rounds are encoded.
    #[serde(default)]
    pub okvs: OkvsSection,
    /// How private queries are answered.
    #[serde(default)]
    pub pir: PirSection,
    /// Resources and limits of rounds.
    #[serde(default)]
    pub rounds: RoundsSection,
    /// Encryption between clients, nodes and the operator.
    pub tls: TlsSection,
    /// Access rules, which grant roles to the service accounts of pods. They need a `tls.mode` other than `Disabled`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    pub access: Vec<AccessRule>,
    /// Mirrors: pods that serve copies of chosen series and rounds from memory. They do not vote, and need no volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirrors: Option<MirrorsSection>,
    /// Lists that Jobs download and publish on a schedule. Mirrors serve them all. Removing an entry keeps its data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub lists: Vec<ListEntry>,
    /// Metrics, logs and traces.
    #[serde(default)]
    pub monitoring: MonitoringSection,
    /// Addresses of the Services and the nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<NetworkSection>,
    /// Which pods may connect to the nodes.
    #[serde(default)]
    pub network_policy: NetworkPolicySection,
    /// Where the nodes' pods may run.
    #[serde(default)]
    pub scheduling: SchedulingSection,
    /// The user and groups that the nodes run as.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<SecuritySection>,
    /// Labels and annotations for all objects of the cluster, including volume claims and running pods. A change
    /// restarts no pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited_metadata: Option<InheritedMetadata>,
    /// A partial `PodTemplateSpec` (`metadata` and `spec`), merged over the pod template that the operator generates.
    /// Use it for settings that the other sections do not cover. If the result is not a valid pod, the condition
    /// `Stalled` has the reason `InvalidPodTemplate`, and running pods are left as they are.
    #[serde(default, skip_serializing_if = "PodTemplate::is_empty")]
    pub pod_template: PodTemplate,
}

fn three() -> u32 {
    3
}

/// How rounds are encoded.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct OkvsSection {
    /// Threads that encode one round on each node. Default: one per core; never more than
    /// `rounds.limits.encodingThreads`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1024))]
    pub threads: Option<u32>,
    /// How often each node hashes its encodings again, in memory and on disk, to detect corruption. Default: 3600.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 60, max = 86_400))]
    pub rehash_interval_seconds: Option<u32>,
}

/// How private queries are answered.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct PirSection {
    /// Threads that answer queries on each node. Default: one per core.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1024))]
    pub threads: Option<u32>,
    /// Maximum number of queries of one round that are answered together, in one pass over its matrix. Default: 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 64))]
    pub batch_queries: Option<u32>,
    /// Maximum number of queries that wait for a thread on each node. Default: 1024.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65_536))]
    pub waiting_queries: Option<u32>,
}

/// Resources and limits of rounds.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct RoundsSection {
    /// Memory that each node may use to encode and cache rounds, at most 80 % of `resources.memory`. Default: 70 %.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<ByteQuantity>,
    /// Limits that all members share. A change applies to new rounds; a field that is removed keeps its value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<RoundLimits>,
}

/// Limits that all members share. Fields that are not set use the nodes' defaults.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!has(self.maxOpenRounds) || !has(self.maxRounds) || self.maxOpenRounds <= self.maxRounds",
    "rounds.limits.maxOpenRounds must not be more than rounds.limits.maxRounds"
))]
pub struct RoundLimits {
    /// Maximum number of pairs in a round. Default: 1048576.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 268_435_456))]
    pub max_pairs: Option<u64>,
    /// Maximum length of a value that a round may allow, in bytes. Default: 65535.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65_535))]
    pub max_value_bytes: Option<u32>,
    /// Maximum length of a key, in bytes. Default: 1024.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_048_576))]
    pub max_key_bytes: Option<u32>,
    /// Maximum size of all pairs in a round, in bytes, including overhead. Default: 268435456.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_099_511_627_776_u64))]
    pub max_bytes_per_round: Option<u64>,
    /// Maximum number of workers in a round. Default: 1024.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_048_576))]
    pub max_workers: Option<u32>,
    /// Maximum number of rounds that are neither deleted nor expired. Default: 16384.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_048_576))]
    pub max_rounds: Option<u32>,
    /// Maximum number of rounds that accept pairs or are being encoded at the same time. Default: 1024.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_048_576))]
    pub max_open_rounds: Option<u32>,
    /// Number of threads per encode that admission control assumes; members use no more. Default: 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1024))]
    pub encoding_threads: Option<u32>,
    /// How long a round is kept if its creator sets no retention. Default: 86400 (one day).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 315_360_000))]
    pub retention_seconds: Option<u32>,
}

impl RoundLimits {
    /// The limits that are set and can change, by their names in the nodes' configuration.
    pub fn changeable(&self) -> BTreeMap<String, u64> {
        let limits = [
            ("max_pairs", self.max_pairs),
            ("max_value_bytes", self.max_value_bytes.map(u64::from)),
            ("max_key_bytes", self.max_key_bytes.map(u64::from)),
            ("max_bytes_per_round", self.max_bytes_per_round),
            ("max_workers", self.max_workers.map(u64::from)),
            ("max_rounds", self.max_rounds.map(u64::from)),
            ("max_open_rounds", self.max_open_rounds.map(u64::from)),
            ("default_retention_ms", self.retention_seconds.map(|seconds| u64::from(seconds) * 1_000)),
        ];
        limits.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

/// The nodes' container image.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ImageSection {
    /// The image with its tag or digest, such as `registry.example/silhouette:0.11.0`. A change restarts the pods
    /// one at a time.
    #[schemars(length(min = 1, max = 512))]
    #[x_kube(validation = (
        "self.matches('^[^ ]*/[^/ ]+[:@][^/ ]+$|^[^/ ]+[:@][^/ ]+$') && !self.endsWith(':latest')",
        "name a version: the image needs a tag other than 'latest', or a digest, or nodes of one cluster could differ"
    ))]
    pub name: String,
    /// When the image is pulled.
    #[serde(default)]
    pub pull_policy: PullPolicy,
    /// Secrets for pulling the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub pull_secrets: Vec<PullSecret>,
}

/// When an image is pulled.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PullPolicy {
    /// Only if the Kubernetes node does not have the image yet.
    #[default]
    IfNotPresent,
    /// Before each start of a container.
    Always,
    /// Never: the Kubernetes node must already have the image.
    Never,
}

impl PullPolicy {
    /// The value for a container's `imagePullPolicy`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::IfNotPresent => "IfNotPresent",
            Self::Always => "Always",
            Self::Never => "Never",
        }
    }
}

/// A Secret for pulling images.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PullSecret {
    /// Name of the Secret, in the namespace of the SilhouetteCluster.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// An annotation with an invalid value. The operator does nothing until it is corrected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid value {value:?} of the annotation {name}: it must be {expected}")]
pub struct InvalidAnnotation {
    pub name: &'static str,
    pub value: String,
    /// A description of valid values.
    pub expected: &'static str,
}

#[cfg(test)]
mod reference;
