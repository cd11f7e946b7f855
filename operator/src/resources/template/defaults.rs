//! Adapts the pod template to the platform, and adds defaults for what the spec leaves out.

use serde_json::{Value, json};

use super::{PodTemplateError, constraint, merged, template};
use crate::{
    api::{PodUser, TopologySpread, WhenUnsatisfiable},
    resources::Subject,
};

/// The CPU request of a node if the spec sets neither a request nor a limit. Quotas on CPU refuse pods without one.
const CPU_REQUEST: &str = "100m";

/// The topology key of single Kubernetes nodes.
pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";

/// The pod template of a cluster's nodes, with the user's template merged over it. The inner error is the user's.
pub(in crate::resources) fn node_template(
    subject: Subject<'_>,
    config_map: &str,
) -> serde_json::Result<Result<Value, PodTemplateError>> {
    let mut ours = template(subject, config_map)?;
    remove_user_ids(subject, &mut ours);
    if subject.asks_for_dual_stack() {
        listen_on_ipv6(&mut ours);
    }
    add_cpu_request(&mut ours);
    add_hostname(subject, &mut ours)?;
    add_memory_limit(&mut ours);
    Ok(merged(&ours, &subject.spec.pod_template))
}

/// Puts the memory limit into a variable, for container runtimes that hide it from the node.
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
pub(in crate::resources) fn listen_on_ipv6(template: &mut Value) {
    for argument in template["spec"]["containers"][0]["args"].as_array_mut().into_iter().flatten() {
        if let Some(flag) = argument.as_str().filter(|flag| flag.contains("=0.0.0.0:")) {
            *argument = json!(flag.replace("=0.0.0.0:", "=[::]:"));
        }
    }
}
