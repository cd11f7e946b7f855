//! The nodes' configuration file, and the ConfigMaps that contain it. The file has the settings that all nodes of a
//! cluster share; settings that differ between nodes, or that users must not change, are flags.
//!
//! The file contains only settings from the resource. Everything else uses the nodes' defaults, so that an upgrade of
//! the operator does not change the configuration, and thus restart the nodes, by accident.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{ConfigMap, Pod, PodSpec},
};
use serde_json::{Map, Value, json};

use super::{CONFIGURATION_FILE, ResourcesError, Subject};
use crate::{
    api::{ByteQuantity, RoundLimits},
    labels, ownership,
};

/// Maximum number of waiting queries per connection: the nodes' default, limited by the total.
const WAITING_QUERIES_PER_CONNECTION: u32 = 256;

pub(super) fn configuration(subject: Subject<'_>) -> Result<String, ResourcesError> {
    let spec = subject.spec;
    let budget = spec.rounds.max_bytes.as_ref().map(ByteQuantity::bytes).transpose()?;
    let waiting = spec.pir.waiting_queries;
    let file = json!({
        // Contradicts `--tls-dir`.
        "insecure": (!subject.has_tls()).then_some(true),
        "memory": { "budget_bytes": budget },
        "encoding": {
            "threads": spec.okvs.threads,
            "rehash_interval": spec.okvs.rehash_interval_seconds.map(|seconds| format!("{seconds}s")),
        },
        "retrieval": {
            "query_threads": spec.pir.threads,
            "batch_queries": spec.pir.batch_queries,
            "waiting_queries": waiting,
            "waiting_queries_per_connection": waiting.map(|all| all.min(WAITING_QUERIES_PER_CONNECTION)),
        },
        "rounds": spec.rounds.limits.as_ref().map(rounds),
        "log": { "format": "json", "level": spec.monitoring.logs.level.as_str() },
    });
    Ok(serde_yaml::to_string(&without_empty(file))?)
}

/// The limits that all members share.
fn rounds(limits: &RoundLimits) -> Value {
    let mut section = json!(limits.changeable());
    section["encoding_threads"] = json!(limits.encoding_threads);
    section
}

/// Removes keys without a value, and sections that are then empty.
fn without_empty(value: Value) -> Value {
    let Value::Object(keys) = value else { return value };
    let keys = keys.into_iter().map(|(key, value)| (key, without_empty(value)));
    let has_content = |value: &Value| !value.is_null() && value.as_object().is_none_or(|keys| !keys.is_empty());
    Value::Object(keys.filter(|(_, value)| has_content(value)).collect::<Map<_, _>>())
}

/// The nodes' ConfigMap with this content. It is immutable, and its name contains a hash of its content.
///
/// Nodes read their configuration only when they start. If the ConfigMap kept its name, a node that happened to restart
/// would have a newer configuration than the others. Instead, new content results in a new ConfigMap, a new pod
/// template and a rolling update. With `immutable`, the API server refuses manual edits, which would reach only some
/// nodes.
pub(super) fn config_map(subject: Subject<'_>, content: &str) -> ConfigMap {
    ConfigMap {
        metadata: subject.metadata(super::config_map(subject.name, content)),
        data: Some(BTreeMap::from([(CONFIGURATION_FILE.to_owned(), content.to_owned())])),
        immutable: Some(true),
        ..ConfigMap::default()
    }
}

/// The ConfigMaps in `present` that no pod uses or will use. Deleting them needs no guard: the next pass would create
/// them again. An old ConfigMap stays until no pod needs it, because a container that restarts reads it again.
///
/// The result is empty while the StatefulSet is missing, uses another ConfigMap than `wanted`, or has not been
/// processed by its controller, because new pods may then still use an older one. Only configurations are included
/// whose controller is `owner` (a uid), or that a backup has restored without one.
///
/// If a user reverts the template right after the observation, new pods may need a deleted ConfigMap. They wait for it,
/// and the next pass creates it again from the resource.
pub fn unused_config_maps<'a>(
    present: impl IntoIterator<Item = &'a ConfigMap>,
    (wanted, owner): (&str, &str),
    set: Option<&StatefulSet>,
    pods: impl IntoIterator<Item = &'a Pod>,
) -> Vec<&'a ConfigMap> {
    if !set.is_some_and(|set| is_settled(set, wanted)) {
        return Vec::new();
    }
    let used: BTreeSet<&str> = pods.into_iter().filter_map(|pod| pod.spec.as_ref()).flat_map(config_maps).collect();
    let is_unused = |map: &&ConfigMap| {
        let name = map.metadata.name.as_deref();
        let is_ours = map.metadata.owner_references.iter().flatten().any(|reference| reference.uid == owner);
        let is_terminating = map.metadata.deletion_timestamp.is_some();
        // The resource also owns the ConfigMap with the authorities that clients trust.
        let is_ours = is_ours && map.data.as_ref().is_none_or(|data| data.contains_key(CONFIGURATION_FILE));
        (is_ours || is_restored(map))
            && !is_terminating
            && name.is_some_and(|name| name != wanted && !used.contains(name))
    };
    present.into_iter().filter(is_unused).collect()
}

/// Whether a ConfigMap is a configuration that has lost its owner. A user's copy of one has another name.
fn is_restored(map: &ConfigMap) -> bool {
    let cluster = map.metadata.labels.as_ref().and_then(|all| all.get(labels::CLUSTER));
    let content = map.data.as_ref().and_then(|data| data.get(CONFIGURATION_FILE));
    cluster.zip(content).is_some_and(|(cluster, content)| {
        ownership::is_orphan(&map.metadata, cluster) && map.metadata.name == Some(super::config_map(cluster, content))
    })
}

/// Whether all new pods will use this ConfigMap.
fn is_settled(set: &StatefulSet, wanted: &str) -> bool {
    let template = set.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
    let observed = set.status.as_ref().and_then(|status| status.observed_generation);
    observed.is_some()
        && observed == set.metadata.generation
        && template.is_some_and(|template| config_maps(template).any(|name| name == wanted))
}

/// The names of the ConfigMaps that a pod mounts.
fn config_maps(pod: &PodSpec) -> impl Iterator<Item = &str> {
    let volumes = pod.volumes.iter().flatten();
    volumes.filter_map(|volume| volume.config_map.as_ref()).map(|config_map| config_map.name.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::*;

    fn config_map(name: &str, owner: &str) -> ConfigMap {
        let reference = json!({ "apiVersion": "v1", "kind": "X", "name": "demo", "uid": owner });
        from_value(json!({ "metadata": { "name": name, "ownerReferences": [reference] } })).expect("a ConfigMap")
    }

    fn uses(name: &str) -> Value {
        json!({ "containers": [], "volumes": [{ "name": "config", "configMap": { "name": name } }] })
    }

    fn pod(name: &str) -> Pod {
        from_value(json!({ "spec": uses(name) })).expect("a pod")
    }

    fn set(name: &str, generation: i64, observed: &Value) -> StatefulSet {
        from_value(json!({
            "metadata": { "generation": generation },
            "spec": { "serviceName": "x", "selector": {}, "template": { "spec": uses(name) } },
            "status": { "replicas": 1, "observedGeneration": observed },
        }))
        .expect("a StatefulSet")
    }

    fn unused(maps: &[ConfigMap], set: Option<&StatefulSet>, pods: &[Pod]) -> Vec<String> {
        let unused = unused_config_maps(maps, ("new", "me"), set, pods);
        unused.into_iter().filter_map(|map| map.metadata.name.clone()).collect()
    }

    #[test]
    fn a_configuration_stays_until_no_pod_uses_it() {
        let maps = ["new", "old", "older"].map(|name| config_map(name, "me"));
        let settled = set("new", 2, &json!(2));
        assert_eq!(unused(&maps, Some(&settled), &[pod("new"), pod("old")]), ["older"]);
        assert_eq!(unused(&maps, Some(&settled), &[pod("new")]), ["old", "older"]);
        assert_eq!(unused(&maps, Some(&settled), &[]), ["old", "older"], "the present one stays without pods");
    }

    #[test]
    fn nothing_is_unused_while_pods_may_still_get_an_older_template() {
        let maps = ["new", "old"].map(|name| config_map(name, "me"));
        assert!(unused(&maps, None, &[]).is_empty());
        assert!(unused(&maps, Some(&set("old", 1, &json!(1))), &[]).is_empty(), "the template names the old one");
        assert!(
            unused(&maps, Some(&set("new", 2, &json!(1))), &[]).is_empty(),
            "its controller has not processed the change"
        );
        assert!(
            unused(&maps, Some(&set("new", 2, &Value::Null)), &[]).is_empty(),
            "its controller has never processed it"
        );
    }

    #[test]
    fn the_config_map_with_the_authorities_is_kept() {
        let mut trust = config_map("demo-trust", "me");
        trust.data = Some([("ca.crt".to_owned(), String::new())].into());
        assert!(unused(&[trust], Some(&set("new", 1, &json!(1))), &[]).is_empty());
    }

    #[test]
    fn a_restored_configuration_is_unused_but_a_users_copy_of_it_is_not() {
        let name = crate::resources::config_map("demo", "old");
        let maps = [&*name, "copy"].map(|name| {
            let metadata = json!({ "name": name, "labels": labels::permanent("demo") });
            from_value(json!({ "metadata": metadata, "data": { CONFIGURATION_FILE: "old" } })).expect("a ConfigMap")
        });
        assert_eq!(unused(&maps, Some(&set("new", 1, &json!(1))), &[]), [name]);
    }

    #[test]
    fn foreign_and_terminating_config_maps_are_left_alone() {
        let mut terminating = config_map("going", "me");
        let now = "2026-11-25T00:00:00Z";
        terminating.metadata.deletion_timestamp = Some(from_value(json!(now)).expect("a time"));
        let maps = [terminating, config_map("another's", "other")];
        assert!(unused(&maps, Some(&set("new", 1, &json!(1))), &[]).is_empty());
    }
}
