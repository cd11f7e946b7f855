//! Decides whose an existing object is, and takes over the copies that a backup has restored.
//!
//! A restored object differs from the original in two ways. It has no owner, since backup tools remove owner
//! references, whose uids would be wrong. And its fields may belong to the tool that created it, so that a server-side
//! apply could change them but never remove them.

use std::fmt::Debug;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta, OwnerReference};
use kube::{
    Api, Resource, ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;

use crate::{
    api::SilhouetteCluster,
    labels::{self, FIELD_MANAGER},
};

fn owners(object: &ObjectMeta) -> &[OwnerReference] {
    object.owner_references.as_deref().unwrap_or_default()
}

/// Whether an owner is a `SilhouetteCluster` of this name: the present one, or an earlier one with another uid.
pub(crate) fn is_cluster(owner: &OwnerReference, cluster: &str) -> bool {
    owner.kind == SilhouetteCluster::kind(&()) && owner.name == cluster
}

/// Whether the operator made an object for a cluster of this name, and the object has lost its owner. The cluster's label
/// is not enough, because users may set it on their own objects.
pub(crate) fn is_orphan(object: &ObjectMeta, cluster: &str) -> bool {
    owners(object).is_empty() && labels::belongs_to(object, cluster) && managed_by(object) == Some(FIELD_MANAGER)
}

/// Whether an object has the cluster's label, and nothing else claims it. That is how users hand an object over.
pub(crate) fn is_unclaimed(object: &ObjectMeta, cluster: &str) -> bool {
    labels::belongs_to(object, cluster)
        && managed_by(object).is_none_or(|tool| tool == FIELD_MANAGER)
        && owners(object).iter().all(|owner| is_cluster(owner, cluster))
}

fn managed_by(object: &ObjectMeta) -> Option<&str> {
    object.labels.as_ref()?.get(labels::MANAGED_BY).map(String::as_str)
}

/// Applies an object by force. If the present one is a restored copy, its creator then ceases to be a field manager: the
/// applied fields are the operator's alone, and all others stay as they are.
pub(crate) async fn apply<K>(api: &Api<K>, name: &str, object: &(impl Serialize + Debug)) -> kube::Result<K>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let applied = api.patch(name, &PatchParams::apply(FIELD_MANAGER).force(), &Patch::Apply(object)).await?;
    let (creators, managers): (Vec<_>, Vec<_>) = applied.managed_fields().iter().partition(|entry| has_copied(entry));
    if creators.is_empty() {
        return Ok(applied);
    }
    // Without the version, which the object's controller is about to change by writing the status.
    let patch = json!({ "metadata": { "uid": applied.uid(), "managedFields": managers } });
    api.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await
}

/// Whether an object without an owner is a restored copy that the operator has yet to apply.
pub(crate) fn is_untouched_copy(object: &ObjectMeta) -> bool {
    owners(object).is_empty() && object.managed_fields.iter().flatten().any(has_copied)
}

/// Whether another field manager has written the label that names the operator, which only a copy of the whole object does.
fn has_copied(entry: &ManagedFieldsEntry) -> bool {
    let label = format!("f:{}", labels::MANAGED_BY);
    entry.manager.as_deref() != Some(FIELD_MANAGER)
        && entry.fields_v1.as_ref().is_some_and(|fields| fields.0["f:metadata"]["f:labels"].get(label).is_some())
}
