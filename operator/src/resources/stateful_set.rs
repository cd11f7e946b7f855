//! Builds the StatefulSet, the metadata of claims, the PodDisruptionBudget and the ServiceAccount.

use k8s_openapi::{
    api::{
        apps::v1::{
            StatefulSet, StatefulSetPersistentVolumeClaimRetentionPolicy, StatefulSetSpec, StatefulSetUpdateStrategy,
        },
        core::v1::{
            PersistentVolumeClaim, PersistentVolumeClaimSpec, PodTemplateSpec, ServiceAccount,
            VolumeResourceRequirements,
        },
        policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec},
    },
    apimachinery::pkg::{
        apis::meta::v1::{ObjectMeta, OwnerReference},
        util::intstr::IntOrString,
    },
};
use serde_json::json;

use super::{DATA_VOLUME, Inherited, MetadataPatch, Subject};
use crate::{api::OnClusterDelete, labels};

/// Number of old revisions to keep. The operator does not use revisions older than all pods; they are only for users to
/// read.
const REVISION_HISTORY_LIMIT: i32 = 10;

/// The StatefulSet, without its size and the pod template.
///
/// The StatefulSet controller only creates pods and claims. Pods start together (`Parallel`), because none becomes
/// Ready before others run. A new template does not replace pods (`OnDelete`), because the operator evicts them one at
/// a time, the leader last. Claims are never deleted (`Retain`), because only the operator knows which are unused.
pub(super) fn stateful_set(subject: Subject<'_>) -> StatefulSet {
    let retain = || Some("Retain".to_owned());
    let spec = StatefulSetSpec {
        service_name: Some(super::headless_service(subject.name)),
        selector: subject.selector(),
        pod_management_policy: Some("Parallel".to_owned()),
        update_strategy: Some(StatefulSetUpdateStrategy {
            type_: Some("OnDelete".to_owned()),
            ..StatefulSetUpdateStrategy::default()
        }),
        persistent_volume_claim_retention_policy: Some(StatefulSetPersistentVolumeClaimRetentionPolicy {
            when_deleted: retain(),
            when_scaled: retain(),
        }),
        revision_history_limit: Some(REVISION_HISTORY_LIMIT),
        volume_claim_templates: Some(vec![claim(subject)]),
        template: PodTemplateSpec::default(),
        ..StatefulSetSpec::default()
    };
    StatefulSet { metadata: subject.metadata(super::main(subject.name)), spec: Some(spec), status: None }
}

/// The template for claims. It is immutable, so it lacks the label with the version.
fn claim(subject: Subject<'_>) -> PersistentVolumeClaim {
    let storage = &subject.spec.storage;
    let size = [("storage".to_owned(), storage.size.whole())];
    let mut metadata = ObjectMeta {
        name: Some(DATA_VOLUME.to_owned()),
        labels: Some(labels::permanent(subject.name)),
        ..ObjectMeta::default()
    };
    Inherited::of(subject.spec).add_to_template(&mut metadata);
    PersistentVolumeClaim {
        metadata,
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".to_owned()]),
            resources: Some(VolumeResourceRequirements { requests: Some(size.into()), limits: None }),
            storage_class_name: storage.storage_class_name.clone(),
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    }
}

/// The desired owner references, labels and annotations of claims.
///
/// The StatefulSet controller creates claims and never deletes them. With `storage.onClusterDelete: Delete`, the
/// operator makes the resource the owner of each claim, so that Kubernetes deletes them together. With `Retain`, claims
/// have no owner and outlive the resource. Either way they outlive the StatefulSet and its pods. Users can change the
/// setting until they delete the resource.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ClaimMetadata {
    /// What happens to claims when the resource is deleted.
    pub(super) on_cluster_delete: OnClusterDelete,
    pub(super) owner: OwnerReference,
    pub(super) cluster: String,
    pub(super) inherited: Inherited,
}

impl ClaimMetadata {
    /// The changes to all claims that are not being deleted.
    ///
    /// The patch replaces the whole list of owners, because an apply could not remove an owner that others have
    /// written.
    pub(super) fn patches<'a>(
        &self,
        claims: impl IntoIterator<Item = &'a PersistentVolumeClaim>,
    ) -> Vec<MetadataPatch> {
        claims.into_iter().filter_map(|claim| self.patch(&claim.metadata)).collect()
    }

    fn patch(&self, claim: &ObjectMeta) -> Option<MetadataPatch> {
        let present = claim.owner_references.clone().unwrap_or_default();
        let is_owned = present.iter().any(|owner| owner.uid == self.owner.uid);
        let must_be_owned = match self.on_cluster_delete {
            OnClusterDelete::Retain => false,
            OnClusterDelete::Delete => true,
        };
        let mut fields = self.inherited.changes(claim);
        if is_owned != must_be_owned || !labels::belongs_to(claim, &self.cluster) {
            let others = present.into_iter().filter(|owner| owner.uid != self.owner.uid);
            let owners: Vec<_> = others.chain(must_be_owned.then(|| self.owner.clone())).collect();
            fields["ownerReferences"] = json!(owners);
            fields["labels"][labels::CLUSTER] = json!(self.cluster);
        }
        MetadataPatch::of(claim, fields)
    }
}

/// The PodDisruptionBudget that requires this many Ready pods.
///
/// With `IfHealthyBudget`, a pod that is not Ready can be evicted only while enough others are Ready, because it may
/// still run a voter that a quorum needs.
pub(super) fn budget(subject: Subject<'_>, min_available: u32) -> PodDisruptionBudget {
    let spec = PodDisruptionBudgetSpec {
        min_available: Some(IntOrString::Int(i32::try_from(min_available).unwrap_or(i32::MAX))),
        selector: Some(subject.selector()),
        unhealthy_pod_eviction_policy: Some("IfHealthyBudget".to_owned()),
        ..PodDisruptionBudgetSpec::default()
    };
    PodDisruptionBudget { metadata: subject.metadata(super::main(subject.name)), spec: Some(spec), status: None }
}

/// The pods' ServiceAccount. It has no permissions, and pods get no token for it. Users can grant permissions to it by
/// name, for example to pull images or to mount cloud volumes.
pub(super) fn service_account(subject: Subject<'_>) -> ServiceAccount {
    ServiceAccount {
        metadata: subject.metadata(super::service_account(subject.name)),
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value};

    use super::*;

    fn owner(uid: &str) -> Value {
        json!({ "apiVersion": "v1", "kind": "X", "name": "x", "uid": uid })
    }

    fn claim(owners: &[Value]) -> PersistentVolumeClaim {
        let metadata = json!({
            "name": "data-demo-0", "uid": "c1", "resourceVersion": "7", "ownerReferences": owners,
            "labels": { "silhouette.dev/cluster": "demo" },
        });
        from_value(json!({ "metadata": metadata })).expect("a claim")
    }

    fn ownership(on_cluster_delete: OnClusterDelete) -> ClaimMetadata {
        let owner = from_value(owner("me")).expect("an owner");
        ClaimMetadata { on_cluster_delete, owner, cluster: "demo".to_owned(), inherited: Inherited::default() }
    }

    /// The new owners of a claim; `None` if they need no change.
    fn owners(on_cluster_delete: OnClusterDelete, claim: &PersistentVolumeClaim) -> Option<Value> {
        let mut patches = ownership(on_cluster_delete).patches([claim]);
        let MetadataPatch { name, patch } = patches.pop()?;
        assert_eq!((name.as_str(), &patch["metadata"]["uid"]), ("data-demo-0", &json!("c1")));
        assert_eq!(patch["metadata"]["resourceVersion"], "7", "the patch names the version");
        Some(patch["metadata"]["ownerReferences"].clone())
    }

    #[test]
    fn the_resource_owns_claims_only_if_they_are_to_be_deleted_with_it() {
        let (delete, retain) = (OnClusterDelete::Delete, OnClusterDelete::Retain);
        assert_eq!(owners(delete, &claim(&[])), Some(json!([owner("me")])));
        assert_eq!(owners(delete, &claim(&[owner("me")])), None);
        assert_eq!(owners(retain, &claim(&[owner("me")])), Some(json!([])));
        assert_eq!(owners(retain, &claim(&[])), None);
    }

    #[test]
    fn other_owners_of_a_claim_stay() {
        let other = owner("other");
        let both = claim(&[other.clone(), owner("me")]);
        assert_eq!(
            owners(OnClusterDelete::Delete, &claim(std::slice::from_ref(&other))),
            Some(json!([other, owner("me")]))
        );
        assert_eq!(owners(OnClusterDelete::Retain, &both), Some(json!([other])));
    }

    #[test]
    fn a_claim_without_its_label_gets_it_back_and_nothing_else() {
        let mut unlabelled = claim(&[owner("other")]);
        unlabelled.metadata.labels = None;
        let patches = ownership(OnClusterDelete::Retain).patches([&unlabelled]);
        let metadata = &patches.first().expect("it is written to").patch["metadata"];
        assert_eq!(metadata["labels"], json!({ "silhouette.dev/cluster": "demo" }));
        assert_eq!(metadata["ownerReferences"], json!([owner("other")]));
    }

    #[test]
    fn a_claim_that_is_terminating_is_left_alone() {
        let mut terminating = claim(&[]);
        terminating.metadata.deletion_timestamp = Some(from_value(json!("2026-11-25T00:00:00Z")).expect("a time"));
        assert!(ownership(OnClusterDelete::Delete).patches([&terminating]).is_empty());
    }
}
