//! Types of the sections that describe a node's pod: resources, storage, scheduling, users and the pod template.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{ByteQuantity, CpuQuantity};

/// Memory and CPU of each pod.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ResourcesSection {
    /// Memory, used as both request and limit, at least 256Mi. With a lower request, Kubernetes could evict or kill the
    /// pod under memory pressure.
    #[serde(default = "two_gibibytes")]
    #[x_kube(validation = (
        "!isQuantity(self) || quantity(self).compareTo(quantity('256Mi')) >= 0",
        "resources.memory must be at least 256Mi"
    ))]
    pub memory: ByteQuantity,
    /// CPU request and limit.
    #[serde(default)]
    pub cpu: CpuSection,
}

impl Default for ResourcesSection {
    fn default() -> Self {
        Self { memory: two_gibibytes(), cpu: CpuSection::default() }
    }
}

fn two_gibibytes() -> ByteQuantity {
    ByteQuantity::from("2Gi")
}

/// CPU of each pod.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!has(self.limit) || !has(self.request) || \
     (type(self.limit) != int && !isQuantity(self.limit)) || (type(self.request) != int && !isQuantity(self.request)) || \
     (type(self.limit) == int ? quantity('0').add(int(self.limit)) : quantity(self.limit)).compareTo(\
     type(self.request) == int ? quantity('0').add(int(self.request)) : quantity(self.request)) >= 0",
    "resources.cpu.limit must not be less than resources.cpu.request"
))]
pub struct CpuSection {
    /// Cores that are reserved for the pod. Default: 100m, or the limit if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<CpuQuantity>,
    /// Maximum number of cores that the pod may use. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<CpuQuantity>,
}

/// A partial `PodTemplateSpec`, as the user wrote it.
///
/// It is untyped: the pod types would be larger than the rest of the schema, and could be older than those of the API
/// server. A server-side dry run validates the resulting pod template.
#[derive(Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(transparent)]
pub struct PodTemplate(pub Map<String, Value>);

impl PodTemplate {
    /// Whether the template has no fields.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl JsonSchema for PodTemplate {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "PodTemplate".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        untyped(generator)
    }
}

/// The schema of an object whose unknown fields the API server preserves.
pub(super) fn untyped(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

/// Where the nodes' pods may run.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SchedulingSection {
    /// Labels that a Kubernetes node must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "map_of_labels")]
    pub node_selector: BTreeMap<String, String>,
    /// Taints of Kubernetes nodes that the pods tolerate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "atomic"))]
    pub tolerations: Vec<Toleration>,
    /// The pods' `Affinity`. If it is invalid, the condition `Stalled` has the reason `InvalidPodTemplate`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    #[schemars(schema_with = "untyped")]
    pub affinity: Map<String, Value>,
    /// Name of the pods' `PriorityClass`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
    /// Domains over which the pods are spread, such as zones. They are always spread over Kubernetes nodes, too.
    #[serde(default = "by_node")]
    #[schemars(
        length(max = 4),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["key"])
    )]
    pub topology: Vec<TopologySpread>,
}

impl Default for SchedulingSection {
    fn default() -> Self {
        Self {
            node_selector: BTreeMap::new(),
            tolerations: Vec::new(),
            affinity: Map::new(),
            priority_class_name: None,
            topology: by_node(),
        }
    }
}

fn by_node() -> Vec<TopologySpread> {
    vec![TopologySpread {
        key: "kubernetes.io/hostname".to_owned(),
        when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
        min_domains: None,
    }]
}

/// A taint that the pods tolerate.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = (
        "self.operator == 'Exists' || has(self.key)",
        "a toleration with operator Equal needs a key"
    ),
    validation = (
        "self.operator == 'Equal' || !has(self.value)",
        "a toleration with operator Exists takes no value"
    ),
    validation = (
        "!has(self.tolerationSeconds) || (has(self.effect) && self.effect == 'NoExecute')",
        "tolerationSeconds needs effect: NoExecute"
    )
)]
pub struct Toleration {
    /// The taint's key. Without a key, `Exists` tolerates every taint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 317))]
    pub key: Option<String>,
    /// `Equal` or `Exists`.
    #[serde(default)]
    pub operator: TolerationOperator,
    /// The taint's value, for `Equal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub value: Option<String>,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`. Default: any effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<TaintEffect>,
    /// How long a `NoExecute` taint is tolerated before the pod is evicted. Default: forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 315_360_000))]
    pub toleration_seconds: Option<i64>,
}

/// How a toleration matches a taint.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TolerationOperator {
    /// Key and value are equal.
    #[default]
    Equal,
    /// The taint has this key, with any value.
    Exists,
}

/// The effect of a taint. A toleration without an effect matches all of them.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaintEffect {
    /// New pods are not scheduled on the node.
    NoSchedule,
    /// New pods are scheduled elsewhere if possible.
    PreferNoSchedule,
    /// Running pods are evicted, too.
    NoExecute,
}

/// A topology domain over which the pods are spread evenly.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!has(self.minDomains) || self.whenUnsatisfiable == 'DoNotSchedule'",
    "minDomains needs whenUnsatisfiable: DoNotSchedule"
))]
pub struct TopologySpread {
    /// Label of Kubernetes nodes whose values are the topology domains, such as `topology.kubernetes.io/zone`.
    #[schemars(length(min = 1, max = 317))]
    pub key: String,
    /// What happens to a pod that cannot be spread evenly: `ScheduleAnyway` or `DoNotSchedule`.
    #[serde(default)]
    pub when_unsatisfiable: WhenUnsatisfiable,
    /// With `DoNotSchedule`: while fewer domains than this have a machine, no two pods share a domain, and the remaining
    /// pods stay pending. Without it, the scheduler counts only the domains that have a machine at the moment. Do not add
    /// it to a running cluster, since a pod whose volume is in the wrong domain could not start again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub min_domains: Option<i32>,
}

/// What happens to a pod that cannot be spread evenly.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum WhenUnsatisfiable {
    /// The pod is scheduled anyway. If voters share a Kubernetes node, or most of them share a zone, the condition
    /// `Degraded` is true.
    #[default]
    ScheduleAnyway,
    /// The pod stays pending.
    DoNotSchedule,
}

/// Selects objects by their labels. An empty selector matches all.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct LabelSelector {
    /// Labels that an object must have, with these values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "map_of_labels")]
    pub match_labels: BTreeMap<String, String>,
    /// Requirements that an object's labels must all meet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub match_expressions: Vec<LabelRequirement>,
}

/// A requirement for one label.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "(self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)",
    "the operators In and NotIn need values, and Exists and DoesNotExist take none"
))]
pub struct LabelRequirement {
    /// The label's name.
    #[schemars(length(min = 1, max = 317))]
    pub key: String,
    /// `In`, `NotIn`, `Exists` or `DoesNotExist`.
    pub operator: LabelSelectorOperator,
    /// Values for `In` and `NotIn`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 63)), extend("x-kubernetes-list-type" = "atomic"))]
    pub values: Vec<String>,
}

/// How a label is compared.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum LabelSelectorOperator {
    /// The label has one of the values.
    In,
    /// The label is missing or has none of the values.
    NotIn,
    /// The label exists.
    Exists,
    /// The label does not exist.
    DoesNotExist,
}

/// A bounded map of labels: values have at most 63 characters.
pub(super) fn map_of_labels(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({
        "type": "object",
        "maxProperties": 32,
        "additionalProperties": { "type": "string", "maxLength": 63 },
    })
}

/// Where each node keeps its data.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct StorageSection {
    /// Size of each node's volume, at least 1Gi. It can be increased if the volumes' `StorageClass` allows expansion;
    /// nodes keep running. Volumes never shrink, but you can undo an increase as long as no volume has grown.
    #[x_kube(validation = (
        "!isQuantity(self) || quantity(self).compareTo(quantity('1Gi')) >= 0",
        "storage.size must be at least 1Gi"
    ))]
    pub size: ByteQuantity,
    /// Name of the volumes' `StorageClass`. Default: the default class of the Kubernetes cluster. Changing it moves the
    /// members to new volumes one at a time, which needs at least 3 replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// What happens to the volume claims and the CA when the resource is deleted: `Retain` or `Delete`.
    #[serde(default)]
    pub on_cluster_delete: OnClusterDelete,
}

/// What happens to the volume claims when the resource is deleted.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OnClusterDelete {
    /// The claims are kept; a new resource with the same name uses their data.
    #[default]
    Retain,
    /// The claims and their data are deleted.
    Delete,
}

/// The user and groups that the nodes run as.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecuritySection {
    /// Who chooses the user and the groups of the pods. `Fixed` uses the ID 65532, which also applies if you omit this
    /// section. Use `Platform` if the platform assigns IDs to each namespace.
    pub user: PodUser,
}

/// Who chooses the user and the groups of the pods.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodUser {
    /// User and groups are 65532.
    Fixed,
    /// The pods name neither a user nor a group.
    Platform,
}
