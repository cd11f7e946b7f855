//! Adapts the pod template to the platform, and adds the defaults that are newer than the first release.
//!
//! Applied to an existing cluster, a new default would restart all of its pods as soon as the operator is updated. So
//! an annotation of the StatefulSet says which defaults its template has. They stay until the template changes for
//! another reason; then the cluster gets the latest ones with that rollout.

use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::{Value, json};

use super::{PodTemplateError, constraint, merged, template};
use crate::{
    api::{PodUser, TopologySpread, WhenUnsatisfiable},
    labels,
    resources::Subject,
};

/// The CPU request of a node if the spec sets neither a request nor a limit. Quotas on CPU refuse pods without one.
const CPU_REQUEST: &str = "100m";

/// The topology key of single Kubernetes nodes.
pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";

/// The defaults that a pod template has, by the version that the annotation records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodDefaults {
    /// Those of the first release.
    First,
    /// A CPU request, and pods that are spread over Kubernetes nodes whatever other topology keys the spec names.
    Second,
    /// The memory limit in a variable, for container runtimes that hide it from the node.
    Third,
}

impl PodDefaults {
    pub const LATEST: Self = Self::Third;

    /// The defaults that the template of an existing StatefulSet has.
    pub fn of(set: &StatefulSet) -> Self {
        let recorded = set.metadata.annotations.as_ref().and_then(|annotations| annotations.get(labels::POD_DEFAULTS));
        match recorded.map(String::as_str) {
            Some("2") => Self::Second,
            Some("3") => Self::Third,
            _ => Self::First,
        }
    }

    /// Records the defaults on the StatefulSet that is applied.
    fn record(self, set: &mut Value) {
        match self {
            Self::First => {}
            Self::Second => set["metadata"]["annotations"][labels::POD_DEFAULTS] = json!("2"),
            Self::Third => set["metadata"]["annotations"][labels::POD_DEFAULTS] = json!("3"),
        }
    }
}

/// The pod template of a cluster with the defaults of each version, and the user's template merged over it.
#[derive(Debug, Clone)]
pub(in crate::resources) struct Templates {
    first: Result<Value, PodTemplateError>,
    second: Result<Value, PodTemplateError>,
    third: Result<Value, PodTemplateError>,
}

impl Templates {
    pub(in crate::resources) fn of(subject: Subject<'_>, config_map: &str) -> serde_json::Result<Self> {
        let mut first = template(subject, config_map)?;
        remove_user_ids(subject, &mut first);
        if subject.asks_for_dual_stack() {
            listen_on_ipv6(&mut first);
        }
        let mut second = first.clone();
        add_cpu_request(&mut second);
        add_hostname(subject, &mut second)?;
        let mut third = second.clone();
        add_memory_limit(&mut third);
        let merged = |ours| merged(ours, &subject.spec.pod_template);
        Ok(Self { first: merged(&first), second: merged(&second), third: merged(&third) })
    }

    /// Lets nodes listen on IPv6, too.
    pub(in crate::resources) fn listen_on_ipv6(&mut self) {
        for template in [&mut self.first, &mut self.second, &mut self.third].into_iter().flatten() {
            listen_on_ipv6(template);
        }
    }

    /// Sets the template of a StatefulSet, and records its defaults.
    pub(in crate::resources) fn fill(&self, set: &mut Value, defaults: PodDefaults) -> Result<(), PodTemplateError> {
        let template = match defaults {
            PodDefaults::First => &self.first,
            PodDefaults::Second => &self.second,
            PodDefaults::Third => &self.third,
        };
        set["spec"]["template"] = template.clone()?;
        defaults.record(set);
        Ok(())
    }
}

pub(super) fn add_memory_limit(template: &mut Value) {
    let limit = json!({ "resourceFieldRef": { "resource": "limits.memory", "divisor": "1" } });
    if let Value::Array(variables) = &mut template["spec"]["containers"][0]["env"] {
        variables.push(json!({ "name": "SILHOUETTE_MEMORY_LIMIT_BYTES", "valueFrom": limit }));
    }
}

pub(super) fn add_cpu_request(template: &mut Value) {
    let resources = &mut template["spec"]["containers"][0]["resources"];
    // A limit without a request is also the request.
    if ["requests", "limits"].iter().all(|part| resources[part]["cpu"].is_null()) {
        resources["requests"]["cpu"] = json!(CPU_REQUEST);
    }
}

/// Spreads the pods over Kubernetes nodes, too, if the spec names only larger domains such as zones: otherwise several
/// voters of a zone could share a machine.
fn add_hostname(subject: Subject<'_>, template: &mut Value) -> serde_json::Result<()> {
    if subject.spec.scheduling.topology.iter().any(|topology| topology.key == HOSTNAME) {
        return Ok(());
    }
    let over_nodes = TopologySpread {
        key: HOSTNAME.to_owned(),
        when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
        min_domains: None,
    };
    let over_nodes = serde_json::to_value(constraint(subject, &over_nodes))?;
    match &mut template["spec"]["topologySpreadConstraints"] {
        Value::Array(present) => present.push(over_nodes),
        missing => *missing = json!([over_nodes]),
    }
    Ok(())
}

/// Fields with the user and the groups of a pod.
const USERS: [&str; 3] = ["runAsUser", "runAsGroup", "fsGroup"];

/// Leaves the choice of user and groups to the platform, if the spec says so. It also has to choose `fsGroup`, by which
/// nodes may write to their volumes.
pub(super) fn remove_user_ids(subject: Subject<'_>, template: &mut Value) {
    if subject.spec.security.as_ref().is_some_and(|security| security.user == PodUser::Platform)
        && let Value::Object(context) = &mut template["spec"]["securityContext"]
    {
        context.retain(|field, _| !USERS.contains(&field.as_str()));
    }
}

/// Lets the node listen on IPv6, and through the same sockets on IPv4. Kubelet and operator connect to the first
/// address of a pod, and a socket for all IPv4 addresses does not accept IPv6.
pub(super) fn listen_on_ipv6(template: &mut Value) {
    for argument in template["spec"]["containers"][0]["args"].as_array_mut().into_iter().flatten() {
        if let Some(flag) = argument.as_str().filter(|flag| flag.contains("=0.0.0.0:")) {
            *argument = json!(flag.replace("=0.0.0.0:", "=[::]:"));
        }
    }
}
