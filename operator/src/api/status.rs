//! The status of a `SilhouetteCluster`. It contains neither running clocks nor log indexes, so it changes only when something
//! happens.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ListStatus;
use crate::observed::{MemberSeen, Role};

/// The state that the operator observed. Until the operator has processed the resource, `observedGeneration` is -1.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct SilhouetteClusterStatus {
    /// The generation of the spec that this status describes; -1 means none yet.
    pub observed_generation: i64,
    /// The conditions `Ready`, `Reconciling`, `Stalled`, `Quorate`, `DataReady`, `Degraded` and `Encrypted`, and with
    /// lists `ListsFresh`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "conditions")]
    pub conditions: Vec<Condition>,
    /// ID of the cluster whose data the nodes' disks hold, as last observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// The leader's pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// Current members; removed members are not listed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["id"]))]
    pub members: Vec<MemberStatus>,
    /// Number of existing pods.
    pub replicas: u32,
    /// Label selector for the cluster's pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// Voters that see the leader, out of all voters, such as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<String>,
    /// Ready mirrors, out of those that are wanted, such as `2/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mirrors: Option<String>,
    /// The lists that readers get, and what their Jobs have done.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub lists: Vec<ListStatus>,
    /// Silhouette version that the nodes run; during a rolling update, both versions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Size that the largest volume has reached; absent while no claim has a volume. `spec.storage.size` cannot be
    /// reduced below it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 24))]
    pub volume_size: Option<String>,
    /// The share of `spec.storage.size` that rounds take, such as `12%`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full: Option<String>,
    /// The memory that each node needs for the rounds, as last observed. The operator applies no spec that offers less.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_memory: Option<String>,
    /// Since when the operator has been waiting without taking a step. After ten minutes, the cluster is `Stalled`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub waiting_since: Option<Time>,
    /// `OperatorUpgrade` while the pods have to be replaced because a new operator has changed their template. Such
    /// clusters are updated one after another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout_cause: Option<RolloutCause>,
    /// The next step and the object that it changes, such as `evict/demo-1`; absent while all steps are blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Pending steps, the most urgent first; at most eight.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "atomic"))]
    pub plan: Vec<StepStatus>,
}

/// Why pods have to be replaced although no user asked for it.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum RolloutCause {
    /// A new operator has changed the pod template.
    OperatorUpgrade,
}

impl Default for SilhouetteClusterStatus {
    fn default() -> Self {
        Self {
            observed_generation: -1,
            conditions: Vec::new(),
            cluster_id: None,
            leader: None,
            members: Vec::new(),
            replicas: 0,
            selector: None,
            quorum: None,
            mirrors: None,
            lists: Vec::new(),
            version: None,
            volume_size: None,
            full: None,
            needed_memory: None,
            waiting_since: None,
            rollout_cause: None,
            next: None,
            plan: Vec::new(),
        }
    }
}

/// The schema of conditions. The one from `k8s-openapi` lacks the list's key and the maximum length of strings.
fn conditions(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({
        "type": "array",
        "maxItems": 16,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
        "items": {
            "type": "object",
            "required": ["type", "status", "reason", "message", "lastTransitionTime"],
            "properties": {
                "type": { "type": "string", "maxLength": 316, "description": "Type of the condition." },
                "status": {
                    "type": "string",
                    "enum": ["True", "False", "Unknown"],
                    "description": "Whether the condition is true.",
                },
                "reason": { "type": "string", "maxLength": 1024, "description": "Machine-readable reason." },
                "message": { "type": "string", "maxLength": 32768, "description": "Human-readable explanation." },
                "lastTransitionTime": {
                    "type": "string",
                    "format": "date-time",
                    "description": "When the status last changed.",
                },
                "observedGeneration": {
                    "type": "integer",
                    "format": "int64",
                    "description": "The generation of the spec that the condition describes.",
                },
            },
        },
    })
}

/// A member.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// The member's number, which is never reused.
    pub id: u64,
    /// The pod that the member runs in.
    pub pod: String,
    /// The member's role: `Joining`, `Learner` or `Voter`.
    pub role: MemberRole,
    /// The member that this one replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<u64>,
}

/// A member's role in the cluster.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberRole {
    /// Has a number, but does not take part yet.
    Joining,
    /// Replicates the log, but does not vote.
    Learner,
    /// Replicates the log and votes.
    Voter,
}

impl MemberStatus {
    /// A member of the cluster `name`.
    pub(crate) fn of(member: &MemberSeen, name: &str) -> Self {
        let role = match member.role {
            Role::Joining => MemberRole::Joining,
            Role::Learner => MemberRole::Learner,
            Role::Voter => MemberRole::Voter,
        };
        Self {
            id: member.id.0,
            pod: format!("{name}-{}", member.ordinal),
            role,
            replaces: member.replaces.map(|replaced| replaced.0),
        }
    }
}

/// A step that the operator plans.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct StepStatus {
    /// The action, such as `evict`.
    pub action: String,
    /// The object that the step changes, such as `demo-1`.
    pub target: String,
    /// Why the step is needed.
    pub reason: String,
    /// Why the step has to wait, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<StepBlocked>,
}

/// Why a step has to wait.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct StepBlocked {
    /// Machine-readable code, such as `VotersNotReady`.
    pub code: String,
    /// What was observed, which rule applies, and what would help.
    pub message: String,
}
