//! Types of `spec.network`, `spec.networkPolicy` and `spec.monitoring`.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LabelSelector;

/// Addresses of the Services and the nodes.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct NetworkSection {
    /// Whether Services and nodes use both IPv4 and IPv6. Default: `SingleStack`, the first family of the Kubernetes
    /// cluster. A change restarts the pods one at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "IpFamilyPolicy")]
    pub ip_family_policy: Option<IpFamilyPolicy>,
    /// The address that each node gives to clients, such as `{pod}.silhouette.example:7601`. Nodes forward calls to it
    /// too, so pods must be able to reach it. Default: the pod's name in the headless Service. A change restarts the pods
    /// one at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = (
        "self.matches('^[-.a-z0-9]*[{]pod[}][-.a-z0-9]*:[0-9]{1,5}$')",
        "network.advertisedAddress must be a host name with {pod} in it and a port, such as {pod}.silhouette.example:7601"
    ))]
    pub advertised_address: Option<String>,
}

impl NetworkSection {
    /// The address that this pod gives to clients, if it is not the default one.
    pub fn advertised(&self, pod: &str) -> Option<String> {
        self.advertised_address.as_ref().map(|address| address.replace("{pod}", pod))
    }
}

/// The IP families of a Service.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum IpFamilyPolicy {
    /// The first family of the Kubernetes cluster.
    SingleStack,
    /// Both, if the Kubernetes cluster has them.
    PreferDualStack,
    /// Both.
    RequireDualStack,
}

impl IpFamilyPolicy {
    /// The value for a Service's `ipFamilyPolicy`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::SingleStack => "SingleStack",
            Self::PreferDualStack => "PreferDualStack",
            Self::RequireDualStack => "RequireDualStack",
        }
    }
}

/// Which pods may connect to the nodes.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "self.mode == 'Managed' || ((!has(self.clients) || self.clients.size() == 0) && \
     (!has(self.metrics) || self.metrics.size() == 0))",
    "networkPolicy.clients and networkPolicy.metrics need networkPolicy.mode: Managed"
))]
pub struct NetworkPolicySection {
    /// Whether the operator manages a NetworkPolicy: `Managed`, or `Disabled` if you manage access yourself.
    #[serde(default)]
    pub mode: NetworkPolicyMode,
    /// Pods that may publish and query (port 7601). Default: every pod of the Kubernetes cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub clients: Vec<Peer>,
    /// Pods that may read metrics (port 7603). Default: every pod of the Kubernetes cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub metrics: Vec<Peer>,
    /// Namespace from which pods with the operator's label may connect. Default: the operator's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub operator_namespace: Option<String>,
}

/// Whether the operator manages a NetworkPolicy.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum NetworkPolicyMode {
    /// The operator creates and updates a NetworkPolicy.
    #[default]
    Managed,
    /// The operator creates no NetworkPolicy.
    Disabled,
}

/// Pods that may connect.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.podSelector) || has(self.namespaceSelector)",
    "name whom you let in: podSelector, namespaceSelector or both"
))]
pub struct Peer {
    /// Selects pods by their labels. Default: all pods of the selected namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_selector: Option<LabelSelector>,
    /// Selects namespaces by their labels. Default: the namespace of the SilhouetteCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace_selector: Option<LabelSelector>,
}

/// Metrics, logs and traces.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct MonitoringSection {
    /// Metrics, which each node serves on port 7603.
    #[serde(default)]
    pub metrics: MetricsSection,
    /// The nodes' logs, written to stderr as JSON.
    #[serde(default)]
    pub logs: LogsSection,
    /// Traces. Without this section, nodes send no traces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traces: Option<TracesSection>,
}

/// Metrics.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct MetricsSection {
    /// How Prometheus finds nodes and mirrors: by `prometheus.io/` annotations on the headless Service and the mirrors'
    /// Service (`Annotations`), or by a mechanism that you configure (`None`).
    #[serde(default)]
    pub discovery: Discovery,
}

/// How Prometheus finds nodes and mirrors.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Discovery {
    /// By the annotations `prometheus.io/scrape`, `prometheus.io/port` and `prometheus.io/path` on the headless
    /// Service and the mirrors' Service.
    #[default]
    Annotations,
    /// No annotations: you configure discovery yourself.
    None,
}

/// Logs.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct LogsSection {
    /// Minimum severity of log lines: `Error`, `Warn`, `Info` or `Debug`. A change restarts the pods one at a time;
    /// `kubectl silhouette log-level` changes the level of running nodes.
    #[serde(default)]
    pub level: LogLevel,
}

/// Severity of a log line.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LogLevel {
    /// Failures.
    Error,
    /// Problems that may lead to failures.
    Warn,
    /// Normal operation.
    #[default]
    Info,
    /// Details for debugging.
    Debug,
}

impl LogLevel {
    /// The value in the nodes' configuration.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
        }
    }
}

/// Traces.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct TracesSection {
    /// Endpoint to which nodes send traces (OTLP over gRPC), such as `http://collector.monitoring.svc:4317`.
    #[schemars(length(min = 1, max = 512))]
    #[x_kube(validation = (
        "self.matches('^https?://[^ ]+$')",
        "monitoring.traces.endpoint must be a URL that begins with http:// or https://"
    ))]
    pub endpoint: String,
}
