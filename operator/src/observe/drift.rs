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
    core::v1::{ConfigMap, PersistentVolumeClaim, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api,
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
    resources::{Children, FIELD_MANAGER, PodDefaults, unused_config_maps},
};

/// The objects that differ from the spec.
#[derive(Debug, Default)]
pub(super) struct Drift {
    /// In the order in which they are applied.
    pub(super) outdated: Vec<Child>,
    pub(super) is_set_outdated: bool,
    pub(super) is_budget_outdated: bool,
}

/// Compares all existing objects with the spec, and lists missing ones.
pub(super) async fn judge(context: &Context, subject: Subject<'_>, children: &Children, objects: &Objects) -> Drift {
    let of_child = |child: Child| async move {
        let is_outdated = match (children.apply(child), objects.children.get(&child)) {
            (None, there) => there.is_some(),
            (Some(_), None) => true,
            (Some(asked), Some(version)) => {
                let what = DriftKey::Child(child.as_str());
                is_outdated(context, subject, what, &resource(child), &asked, version).await
            }
        };
        let is_outdated = is_outdated || (child == Child::ConfigMap && has_unused(children, objects));
        is_outdated.then_some(child)
    };
    let set = async {
        let Some(set) = objects.set.as_deref() else { return false };
        // A StatefulSet that cannot be built counts as different; its step then reports the error.
        let asked = children.stateful_set_like(set, objects::set_size(set), PodDefaults::of(set));
        let Ok(mut asked) = asked else { return true };
        keep_mark(set, &mut asked);
        let resource = ApiResource::erase::<StatefulSet>(&());
        is_outdated(context, subject, DriftKey::Set, &resource, &asked, &version(set)).await
    };
    let budget = async {
        let Some(budget) = objects.budget.as_deref() else { return false };
        let mut asked = children.budget(objects::min_available(budget));
        keep_mark(budget, &mut asked);
        let resource = ApiResource::erase::<PodDisruptionBudget>(&());
        is_outdated(context, subject, DriftKey::Budget, &resource, &asked, &version(budget)).await
    };
    let (outdated, is_set_outdated, is_budget_outdated) =
        tokio::join!(join_all(CHILDREN.into_iter().map(of_child)), set, budget);
    let claims = objects.claims.iter().map(AsRef::as_ref).filter(|claim| is_kept(subject, objects, claim));
    let claims = (!children.claims(claims).is_empty()).then_some(Child::Claims);
    Drift { outdated: outdated.into_iter().flatten().chain(claims).collect(), is_set_outdated, is_budget_outdated }
}

/// Whether the operator may write to a claim: it has the cluster's label, or a pod uses it by name. Another claim with
/// a matching name may have been restored by a user.
fn is_kept(subject: Subject<'_>, objects: &Objects, claim: &PersistentVolumeClaim) -> bool {
    let pods = objects.set.as_deref().map_or(0, objects::set_size);
    let ordinal = claim.metadata.name.as_deref().and_then(|name| replicas::ordinal_of_claim(subject.name, name));
    labels::are_of(&claim.metadata, subject.name) || ordinal.is_some_and(|ordinal| ordinal.0 < pods)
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
    what: DriftKey,
    resource: &ApiResource,
    asked: &Value,
    version: &ResourceVersion,
) -> bool {
    let hash = blake3::hash(asked.to_string().as_bytes());
    let cluster = (subject.namespace, subject.name);
    if let Some(known) = context.drift_cache().recall(cluster, what, version, hash) {
        return known;
    }
    let objects: Api<DynamicObject> = Api::namespaced_with(context.client.clone(), subject.namespace, resource);
    let name = asked["metadata"]["name"].as_str().unwrap_or_default();
    match compare(&objects, name, asked).await {
        Ok((version, is_outdated)) => {
            let judgement = DriftEntry { version, asked: hash, is_outdated };
            context.drift_cache().remember(cluster, what, judgement);
            is_outdated
        }
        Err(error) => {
            tracing::debug!("cannot determine whether {} {name} matches the spec: {error}", resource.kind);
            match Outcome::of_api_error(&error) {
                // A temporary failure says nothing about the object.
                Outcome::Postponed => context.drift_cache().recall_any(cluster, what, hash).unwrap_or(true),
                _ => true,
            }
        }
    }
}

/// Applies the object as a dry run. Returns the existing version, and whether the result differs from it.
pub(crate) async fn compare(
    objects: &Api<DynamicObject>,
    name: &str,
    asked: &Value,
) -> Result<(ResourceVersion, bool), kube::Error> {
    let live = objects.get(name).await?;
    let without_effect = PatchParams { dry_run: true, ..PatchParams::apply(FIELD_MANAGER).force() };
    let applied = objects.patch(name, &without_effect, &Patch::Apply(asked)).await?;
    let version = ResourceVersion(live.metadata.resource_version.clone().unwrap_or_default());
    let [live, applied] = [live, applied].map(|object| serde_json::to_value(object).map(essence));
    Ok((version, live.map_err(kube::Error::SerdeError)? != applied.map_err(kube::Error::SerdeError)?))
}

/// Removes fields that the API server and controllers write.
fn essence(mut object: Value) -> Value {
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
fn keep_mark(object: &impl kube::ResourceExt, asked: &mut Value) {
    if is_released(object.annotations()) {
        labels::release(asked);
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

    /// Whether a Service of this version differs from one that has port 1, to an API server that answers so.
    async fn judged(context: &Context, version: &str) -> bool {
        judged_by(context, version, 1).await
    }

    /// The same of one that has this port.
    async fn judged_by(context: &Context, version: &str, port: u16) -> bool {
        let (what, resource) = (DriftKey::Child("service"), resource(Child::Service));
        is_outdated(context, SUBJECT, what, &resource, &service("", port), &version.into()).await
    }

    #[tokio::test]
    async fn what_is_known_of_an_object_counts_only_for_what_was_asked_for() {
        let api_server = MockApiServer::default().answers(200, service("7", 1)).answers(200, service("7", 1));
        let api_server = api_server.fails(429, "TooManyRequests", "try again later");
        let api_server = api_server.answers(200, service("7", 1)).answers(200, service("7", 2));
        let context = Context::without_caches(api_server.client(), Timeouts::default());
        assert!(!judged_by(&context, "7", 1).await);
        assert!(judged_by(&context, "7", 2).await, "nothing is known of this one");
        assert!(judged_by(&context, "7", 2).await, "it differs");
        assert_eq!(api_server.sent().len(), 5);
    }

    #[tokio::test]
    async fn a_busy_api_server_says_nothing_about_an_object() {
        let busy = |api_server: MockApiServer| api_server.fails(429, "TooManyRequests", "try again later");
        let api_server = busy(MockApiServer::default());
        let api_server = busy(api_server.answers(200, service("7", 1)).answers(200, service("7", 1)));
        let api_server = busy(api_server.answers(200, service("9", 2)).answers(200, service("9", 1)));
        let context = Context::without_caches(api_server.client(), Timeouts::default());
        assert!(judged(&context, "7").await, "nothing is known yet, and applying it does no harm");
        assert!(!judged(&context, "7").await, "it is as it should be");
        assert!(!judged(&context, "8").await, "it was, and there is no newer verdict");
        assert!(judged(&context, "9").await, "it is not");
        assert!(judged(&context, "10").await, "it was not, and there is no newer verdict");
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
        assert!(judged(&context, "7").await, "it is not such an object");
        assert!(judged(&context, "7").await, "it may not be");
        assert!(!judged(&context, "7").await, "the policy is gone, and the object was never another");
        assert!(!judged(&context, "7").await);
        assert_eq!(api_server.sent().len(), 6);
    }
}
