//! All objects of a resource, ready to be applied.

use std::{collections::BTreeMap, net::IpAddr};

use k8s_openapi::{
    Resource,
    api::{
        apps::v1::StatefulSet,
        core::v1::{PersistentVolumeClaim, PersistentVolumeClaimSpec},
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta},
};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    ClaimPatch, PodDefaults, ResourcesError, Subject,
    configuration::{config_map, configuration},
    services,
    services::network_policy,
    stateful_set::{Ownership, budget, service_account, stateful_set},
    template::Templates,
};
use crate::{api::SilhouetteCluster, labels, observed::Child};

/// All objects of a resource, without the sizes, which steps decide.
///
/// Each is a complete server-side apply request with the field manager [`super::FIELD_MANAGER`]: fields that the
/// operator applied before and that are now missing are removed, and fields that others have added stay.
#[derive(Debug, Clone)]
pub struct Children {
    /// The objects that may be applied at any time. An object that is not in this map must not exist.
    objects: BTreeMap<Child, Value>,
    /// The StatefulSet, without its size and the pods' template.
    stateful_set: Value,
    /// The pod templates. If they are invalid, the other objects can still be applied.
    templates: Templates,
    /// The PodDisruptionBudget, for no pods.
    budget: Value,
    /// The name of the nodes' configuration.
    config_map: String,
    ownership: Ownership,
    cluster: String,
}

impl Children {
    /// Builds the objects of a resource.
    pub fn of(cluster: &SilhouetteCluster) -> Result<Self, ResourcesError> {
        let subject = Subject::of(cluster)?;
        let configuration = config_map(subject, &configuration(subject)?);
        let config_map = configuration.metadata.name.clone().unwrap_or_default();
        let mut objects = BTreeMap::from([
            (Child::ServiceAccount, rendered(&service_account(subject))?),
            (Child::ConfigMap, rendered(&configuration)?),
            (Child::HeadlessService, rendered(&services::headless_service(subject))?),
            (Child::Service, rendered(&services::service(subject))?),
            (Child::RetrievalService, rendered(&services::retrieval_service(subject))?),
        ]);
        if let Some(policy) = network_policy(subject) {
            objects.insert(Child::NetworkPolicy, rendered(&policy)?);
        }
        Ok(Self {
            objects,
            stateful_set: rendered(&stateful_set(subject))?,
            templates: Templates::of(subject, &config_map)?,
            budget: rendered(&budget(subject, 0))?,
            config_map,
            ownership: Ownership {
                on_cluster_delete: subject.spec.storage.on_cluster_delete,
                owner: subject.reference(),
                cluster: subject.name.to_owned(),
            },
            cluster: subject.name.to_owned(),
        })
    }

    /// Lets nodes listen on IPv6, too, if the operator's own pod has an IPv6 address first.
    #[must_use]
    pub fn for_platform(mut self, operator: Option<IpAddr>) -> Self {
        if operator.is_some_and(|address| address.is_ipv6()) {
            self.templates.listen_on_ipv6();
        }
        self
    }

    /// The object to apply. `None` means that it must not exist, and an existing one is deleted.
    pub fn apply(&self, child: Child) -> Option<Value> {
        self.objects.get(&child).cloned()
    }

    /// A new StatefulSet with this size, and without the mark for scaling down.
    ///
    /// # Errors
    /// If `spec.podTemplate` does not result in a valid template. Running pods are then left as they are, and other
    /// objects are still applied.
    pub fn stateful_set(&self, replicas: u32) -> Result<Value, ResourcesError> {
        self.set_with(replicas, PodDefaults::LATEST)
    }

    /// The StatefulSet with this size and these defaults, in place of an existing one.
    pub fn stateful_set_like(
        &self,
        present: &StatefulSet,
        replicas: u32,
        defaults: PodDefaults,
    ) -> Result<Value, ResourcesError> {
        let mut set = self.set_with(replicas, defaults)?;
        // The template for claims is immutable: another size or class has to wait until the StatefulSet is recreated.
        if let Some(claim) = claim_template(present) {
            set["spec"]["volumeClaimTemplates"][0]["spec"] = serde_json::to_value(claim)?;
        }
        Ok(set)
    }

    fn set_with(&self, replicas: u32, defaults: PodDefaults) -> Result<Value, ResourcesError> {
        let mut set = self.stateful_set.clone();
        set["spec"]["replicas"] = json!(replicas);
        self.templates.fill(&mut set, defaults)?;
        Ok(set)
    }

    /// The PodDisruptionBudget for this many pods, and without the mark for lowering.
    pub fn budget(&self, min_available: u32) -> Value {
        let mut budget = self.budget.clone();
        budget["spec"]["minAvailable"] = json!(min_available);
        budget
    }

    /// The changes that the cluster's claims need: their owner references, which decide whether they are deleted with
    /// the resource, and their label.
    pub fn claims<'a>(&self, present: impl IntoIterator<Item = &'a PersistentVolumeClaim>) -> Vec<ClaimPatch> {
        self.ownership.patches(present)
    }

    /// Whether both require the same owner references and labels of claims.
    pub fn has_same_claim_ownership(&self, other: &Self) -> bool {
        self.ownership == other.ownership
    }

    /// The name of a child, whether or not it exists; for claims, the prefix of their names.
    pub fn name(&self, child: Child) -> String {
        match child {
            Child::ServiceAccount => super::service_account(&self.cluster),
            Child::ConfigMap => self.config_map.clone(),
            Child::HeadlessService => super::headless_service(&self.cluster),
            Child::Service | Child::NetworkPolicy => super::main(&self.cluster),
            Child::RetrievalService => super::retrieval_service(&self.cluster),
            Child::Claims => super::claims(&self.cluster),
        }
    }

    /// Whether the operator may write to an existing object with the name of a child: it must have the cluster's label,
    /// or the resource as its owner. Other objects only have the same name by chance.
    pub fn may_write(&self, present: &ObjectMeta) -> bool {
        labels::belongs_to(present, &self.cluster) || self.may_delete(present)
    }

    /// Whether the operator may delete an existing object with the name of a child: the resource must be its owner. The
    /// label is not enough, because users may set it on their own objects.
    pub fn may_delete(&self, present: &ObjectMeta) -> bool {
        present.owner_references.iter().flatten().any(|owner| owner.uid == self.ownership.owner.uid)
    }

    /// Whether an existing object with the name of a child counts as that child. If the child must not exist, only an
    /// object that may be deleted counts; otherwise the operator would try to delete it in every pass.
    pub fn is_child(&self, child: Child, present: &ObjectMeta) -> bool {
        self.objects.contains_key(&child) || self.may_delete(present)
    }

    /// The name of the nodes' configuration and the uid of its owner, as arguments for [`super::unused_config_maps`].
    pub fn configuration(&self) -> (&str, &str) {
        (&self.config_map, &self.ownership.owner.uid)
    }
}

/// The metadata of an object that is not a [`Child`], but is also deleted with the resource.
pub fn metadata(cluster: &SilhouetteCluster, name: String) -> Result<ObjectMeta, ResourcesError> {
    Ok(Subject::of(cluster)?.metadata(name))
}

/// Converts an object to the JSON that is sent.
fn rendered<K: Resource + Serialize>(object: &K) -> Result<Value, ResourcesError> {
    Ok(serde_json::to_value(object)?)
}

/// The size of the claims that an existing StatefulSet creates.
pub fn claim_size(set: &StatefulSet) -> Option<&Quantity> {
    claim_template(set)?.resources.as_ref()?.requests.as_ref()?.get("storage")
}

/// The `StorageClass` of the claims that an existing StatefulSet creates, if it names one.
pub fn claim_class(set: &StatefulSet) -> Option<String> {
    claim_template(set)?.storage_class_name.clone()
}

fn claim_template(set: &StatefulSet) -> Option<&PersistentVolumeClaimSpec> {
    set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()?.spec.as_ref()
}
