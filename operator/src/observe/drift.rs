//! Detects objects that differ from the spec. It applies the desired object as a dry run and compares the result with
//! the existing one. So the API server's defaults, canonical quantities and merge rules are taken into account, and
//! fields that others have added do not count as differences.
//!
//! An object that cannot be compared counts as different, so that the status shows the API server's error.
//!
//! The result is cached until the object or the desired state changes.

use futures::future::join_all;
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, ResourceExt as _,
    api::{ApiResource, DynamicObject, Patch, PatchParams},
};
use serde_json::Value;

use super::{
    Subject, objects,
    objects::{CHILDREN, Objects},
    replicas,
    replicas::is_released,
};
use crate::{
    context::{Context, DriftEntry, DriftKey},
    ids::ResourceVersion,
    labels,
    observed::Child,
    outcome::Outcome,
    resources::{Children, FIELD_MANAGER, unused_config_maps},
};

/// The objects that differ from the spec.
#[derive(Debug, Default)]
pub(super) struct Drift {
    /// In the order in which they are applied.
    pub(super) outdated: Vec<Child>,
    pub(super) is_set_outdated: bool,
    pub(super) is_claim_metadata_outdated: bool,
    pub(super) is_budget_outdated: bool,
}

/// Compares all existing objects with the spec, and lists missing ones.
pub(super) async fn find_drift(
    context: &Context,
    subject: Subject<'_>,
    children: &Children,
    objects: &Objects,
) -> Drift {
    let of_child = |child: Child| async move {
        let is_outdated = match (children.apply(child), objects.children.get(&child)) {
            (None, present) => present.is_some(),
            (Some(_), None) => true,
            (Some(desired), Some(version)) => {
                let key = DriftKey::Child(child.as_str());
                is_outdated(context, subject, key, &resource(child), &desired, version).await
            }
        };
        let is_outdated = is_outdated || (child == Child::ConfigMap && has_unused(children, objects));
        is_outdated.then_some(child)
    };
    let set = async {
        let Some(set) = objects.set.as_deref() else { return false };
        // A StatefulSet that cannot be built counts as different; its step then reports the error.
        let desired = children.stateful_set_like(set, objects::set_size(set));
        let Ok(mut desired) = desired else { return true };
        keep_mark(set, &mut desired);
        let resource = ApiResource::erase::<StatefulSet>(&());
        is_outdated(context, subject, DriftKey::Set, &resource, &desired, &version(set)).await
    };
    let budget = async {
        let Some(budget) = objects.budget.as_deref() else { return false };
        let mut desired = children.budget(objects::min_available(budget));
        keep_mark(budget, &mut desired);
        let resource = ApiResource::erase::<PodDisruptionBudget>(&());
        is_outdated(context, subject, DriftKey::Budget, &resource, &desired, &version(budget)).await
    };
    let (outdated, is_set_outdated, is_budget_outdated) =
        tokio::join!(join_all(CHILDREN.into_iter().map(of_child)), set, budget);
    let claims = objects.claims.iter().map(AsRef::as_ref).filter(|claim| may_write(subject, objects, claim));
    let claims = (!children.claims(claims).is_empty()).then_some(Child::Claims);
    let pods = objects.pods.iter().filter(|pod| replicas::ordinal_of_pod(subject.name, &pod.name_any()).is_some());
    let pods = (!children.pods(pods.map(AsRef::as_ref)).is_empty()).then_some(Child::Pods);
    Drift {
        outdated: outdated.into_iter().flatten().chain(claims).chain(pods).collect(),
        is_set_outdated,
        is_claim_metadata_outdated: objects.set.as_deref().is_some_and(|set| children.is_claim_metadata_outdated(set)),
        is_budget_outdated,
    }
}

/// Whether the operator may write to a claim: it has the cluster's label, or a pod uses it by name. Another claim with
/// a matching name may have been restored by a user.
fn may_write(subject: Subject<'_>, objects: &Objects, claim: &PersistentVolumeClaim) -> bool {
    let pods = objects.set.as_deref().map_or(0, objects::set_size);
    let ordinal = claim.metadata.name.as_deref().and_then(|name| replicas::ordinal_of_claim(subject.name, name));
    labels::belongs_to(&claim.metadata, subject.name) || ordinal.is_some_and(|ordinal| ordinal.0 < pods)
}

/// Whether there are ConfigMaps that no pod uses any more.
fn has_unused(children: &Children, objects: &Objects) -> bool {
    let (present, pods) = (objects.config_maps.iter(), objects.pods.iter());
    let (present, pods) = (present.map(AsRef::as_ref), pods.map(AsRef::as_ref));
    !unused_config_maps(present, children.configuration(), objects.set.as_deref(), pods).is_empty()
}

/// Whether an object differs from the spec. If the comparison fails, the object counts as different, because applying
/// it reports the error. If the failure is temporary, the last result for the same desired object counts.
async fn is_outdated(
    context: &Context,
    subject: Subject<'_>,
    key: DriftKey,
    resource: &ApiResource,
    desired: &Value,
    version: &ResourceVersion,
) -> bool {
    let hash = blake3::hash(desired.to_string().as_bytes());
    let cluster = (subject.namespace, subject.name);
    if let Some(known) = context.drift_cache().recall(cluster, key, version, hash) {
        return known;
    }
    let objects: Api<DynamicObject> = Api::namespaced_with(context.client.clone(), subject.namespace, resource);
    let name = desired["metadata"]["name"].as_str().unwrap_or_default();
    match compare(&objects, name, desired).await {
        Ok((version, is_outdated)) => {
            let entry = DriftEntry { version, desired: hash, is_outdated };
            context.drift_cache().remember(cluster, key, entry);
            is_outdated
        }
        Err(error) => {
            tracing::debug!("cannot determine whether {} {name} matches the spec: {error}", resource.kind);
            match Outcome::of_api_error(&error) {
                // A temporary failure says nothing about the object.
                Outcome::Postponed => context.drift_cache().recall_any(cluster, key, hash).unwrap_or(true),
                _ => true,
            }
        }
    }
}

/// Applies the object as a dry run. Returns the existing version, and whether the result differs from it.
async fn compare(
    objects: &Api<DynamicObject>,
    name: &str,
    desired: &Value,
) -> Result<(ResourceVersion, bool), kube::Error> {
    let live = objects.get(name).await?;
    let dry_run = PatchParams { dry_run: true, ..PatchParams::apply(FIELD_MANAGER).force() };
    let applied = objects.patch(name, &dry_run, &Patch::Apply(desired)).await?;
    let version = ResourceVersion(live.metadata.resource_version.clone().unwrap_or_default());
    let [live, applied] = [live, applied].map(|object| serde_json::to_value(object).map(without_server_fields));
    let (live, applied) = (live.map_err(kube::Error::SerdeError)?, applied.map_err(kube::Error::SerdeError)?);
    Ok((version, live != applied))
}

/// Removes fields that the API server and controllers write.
fn without_server_fields(mut object: Value) -> Value {
    if let Some(object) = object.as_object_mut() {
        object.remove("status");
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            for field in ["managedFields", "resourceVersion", "generation"] {
                metadata.remove(field);
            }
        }
    }
    object
}

/// Copies the released mark from the existing object: steps manage it, so it must not count as a difference.
fn keep_mark(object: &impl kube::ResourceExt, desired: &mut Value) {
    if is_released(object.annotations()) {
        labels::release(desired);
    }
}

fn version(object: &impl kube::ResourceExt) -> ResourceVersion {
    ResourceVersion(object.resource_version().unwrap_or_default())
}

/// The API resource of a child.
fn resource(child: Child) -> ApiResource {
    match child {
        Child::ServiceAccount => ApiResource::erase::<ServiceAccount>(&()),
        Child::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
        Child::HeadlessService | Child::Service | Child::RetrievalService => ApiResource::erase::<Service>(&()),
        Child::NetworkPolicy => ApiResource::erase::<NetworkPolicy>(&()),
        Child::Claims => ApiResource::erase::<PersistentVolumeClaim>(&()),
        Child::Pods => ApiResource::erase::<Pod>(&()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{mock_api_server::MockApiServer, nodes::Timeouts};

    const SUBJECT: Subject<'_> = Subject { namespace: "ns", name: "demo", replicas: 3, recorded: None };

    fn service(version: &str, port: u16) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Service", "metadata": { "name": "demo", "resourceVersion": version },
            "spec": { "ports": [{ "port": port }] },
        })
    }

    /// Whether the Service of this version differs from a desired one with port 1.
    async fn differs(context: &Context, version: &str) -> bool {
        differs_from_port(context, version, 1).await
    }

    /// Whether it differs from a desired one with this port.
    async fn differs_from_port(context: &Context, version: &str, port: u16) -> bool {
        let (key, resource) = (DriftKey::Child("service"), resource(Child::Service));
        is_outdated(context, SUBJECT, key, &resource, &service("", port), &version.into()).await
    }

    #[tokio::test]
    async fn a_cached_result_holds_only_for_the_same_desired_object() {
        let api_server = MockApiServer::default().answers(200, service("7", 1)).answers(200, service("7", 1));
        let api_server = api_server.fails(429, "TooManyRequests", "try again later");
        let api_server = api_server.answers(200, service("7", 1)).answers(200, service("7", 2));
        let context = Context::without_caches(api_server.client(), Timeouts::default());
        assert!(!differs_from_port(&context, "7", 1).await);
        assert!(differs_from_port(&context, "7", 2).await, "nothing is cached for this port");
        assert!(differs_from_port(&context, "7", 2).await, "it differs");
        assert_eq!(api_server.sent().len(), 5);
    }

    #[tokio::test]
    async fn the_last_result_holds_while_the_api_server_is_busy() {
        let busy = |api_server: MockApiServer| api_server.fails(429, "TooManyRequests", "try again later");
        let api_server = busy(MockApiServer::default());
        let api_server = busy(api_server.answers(200, service("7", 1)).answers(200, service("7", 1)));
        let api_server = busy(api_server.answers(200, service("9", 2)).answers(200, service("9", 1)));
        let context = Context::without_caches(api_server.client(), Timeouts::default());
        assert!(differs(&context, "7").await, "nothing is known yet, and applying it does no harm");
        assert!(!differs(&context, "7").await, "it matches");
        assert!(!differs(&context, "8").await, "it matched at the last comparison");
        assert!(differs(&context, "9").await, "it differs");
        assert!(differs(&context, "10").await, "it differed at the last comparison");
        assert_eq!(api_server.sent().len(), 7);
    }

    #[tokio::test]
    async fn a_refused_object_is_applied_again_so_that_users_are_notified() {
        let mut api_server = MockApiServer::default();
        for (code, reason) in [(422, "Invalid"), (403, "Forbidden")] {
            api_server = api_server.answers(200, service("7", 1)).fails(code, reason, "a policy forbids this port");
        }
        let api_server = api_server.answers(200, service("7", 1)).answers(200, service("7", 1));
        let context = Context::without_caches(api_server.client(), Timeouts::default());
        assert!(differs(&context, "7").await, "it is invalid");
        assert!(differs(&context, "7").await, "it is forbidden");
        assert!(!differs(&context, "7").await, "the policy is gone, and the object matches");
        assert!(!differs(&context, "7").await);
        assert_eq!(api_server.sent().len(), 6);
    }
}
