//! All objects of a resource, ready to be applied.

use std::{collections::BTreeMap, net::IpAddr};

use k8s_openapi::{
    Resource,
    api::{
        apps::v1::StatefulSet,
        core::v1::{PersistentVolumeClaim, PersistentVolumeClaimSpec, Pod},
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta},
    jiff::Timestamp,
};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    Inherited, MetadataPatch, PodTemplateError, ResourcesError, Subject,
    configuration::{config_map, configuration},
    services,
    services::network_policy,
    stateful_set::{ClaimMetadata, budget, service_account, stateful_set},
    template::{listen_on_ipv6, node_template},
};
use crate::{api::SilhouetteCluster, labels, observed::Child, ownership};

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
    /// The pod template. If it is invalid, the other objects can still be applied.
    template: Result<Value, PodTemplateError>,
    /// The PodDisruptionBudget, for no pods.
    budget: Value,
    /// The name of the nodes' configuration.
    config_map: String,
    claims: ClaimMetadata,
    /// What pods inherit.
    pods: Inherited,
    cluster: String,
}

impl Children {
    /// Builds the objects of a resource, for an operator in the same namespace.
    pub fn of(cluster: &SilhouetteCluster) -> Result<Self, ResourcesError> {
        Self::for_operator_in(cluster, None)
    }

    /// Builds the objects of a resource, for an operator in this namespace or else in the resource's.
    pub fn for_operator_in(cluster: &SilhouetteCluster, namespace: Option<&str>) -> Result<Self, ResourcesError> {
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
        if let Some(policy) = network_policy(subject, namespace) {
            objects.insert(Child::NetworkPolicy, rendered(&policy)?);
        }
        Ok(Self {
            objects,
            stateful_set: rendered(&stateful_set(subject))?,
            template: node_template(subject, &config_map)?,
            budget: rendered(&budget(subject, 0))?,
            config_map,
            claims: ClaimMetadata {
                on_cluster_delete: subject.spec.storage.on_cluster_delete,
                owner: subject.reference(),
                cluster: subject.name.to_owned(),
                inherited: Inherited::of(subject.spec),
            },
            pods: Inherited::of(subject.spec).below(&subject.spec.pod_template),
            cluster: subject.name.to_owned(),
        })
    }

    /// Lets nodes listen on IPv6, too, if the operator's own pod has an IPv6 address first.
    #[must_use]
    pub fn for_platform(mut self, operator: Option<IpAddr>) -> Self {
        if operator.is_some_and(|address| address.is_ipv6())
            && let Ok(template) = &mut self.template
        {
            listen_on_ipv6(template);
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
        let mut set = self.stateful_set.clone();
        (set["spec"]["replicas"], set["spec"]["template"]) = (json!(replicas), self.template.clone()?);
        Ok(set)
    }

    /// A new StatefulSet with this size, which adopts these pods without restarting them again.
    pub fn stateful_set_around(&self, pods: &[Pod], replicas: u32) -> Result<Value, ResourcesError> {
        let mut set = self.stateful_set(replicas)?;
        keep_restart(&mut set, pods.iter().map(|pod| &pod.metadata));
        Ok(set)
    }

    /// The StatefulSet with this size, in place of an existing one.
    pub fn stateful_set_like(&self, present: &StatefulSet, replicas: u32) -> Result<Value, ResourcesError> {
        let mut set = self.stateful_set(replicas)?;
        keep_restart(&mut set, present.spec.iter().flat_map(|spec| &spec.template.metadata));
        // The template for claims is immutable: a change has to wait until the StatefulSet is recreated.
        if let Some(claim) = claim_template(present) {
            let template = &mut set["spec"]["volumeClaimTemplates"][0];
            (template["metadata"], template["spec"]) = (claim_metadata(claim), serde_json::to_value(&claim.spec)?);
        }
        Ok(set)
    }

    /// Whether an existing StatefulSet creates claims with other labels or annotations than a new one would.
    pub fn is_claim_metadata_outdated(&self, present: &StatefulSet) -> bool {
        let wanted = &self.stateful_set["spec"]["volumeClaimTemplates"][0]["metadata"];
        claim_template(present).is_some_and(|claim| claim_metadata(claim) != *wanted)
    }

    /// The PodDisruptionBudget for this many pods, and without the mark for lowering.
    pub fn budget(&self, min_available: u32) -> Value {
        let mut budget = self.budget.clone();
        budget["spec"]["minAvailable"] = json!(min_available);
        budget
    }

    /// The changes that the cluster's claims need: their owner references, which decide whether they are deleted with
    /// the resource, their labels and their annotations.
    pub fn claims<'a>(&self, present: impl IntoIterator<Item = &'a PersistentVolumeClaim>) -> Vec<MetadataPatch> {
        self.claims.patches(present)
    }

    /// The changes that the cluster's pods need, to have the inherited labels and annotations.
    pub fn pods<'a>(&self, present: impl IntoIterator<Item = &'a Pod>) -> Vec<MetadataPatch> {
        let pods = present.into_iter().map(|pod| &pod.metadata);
        pods.filter_map(|pod| MetadataPatch::of(pod, self.pods.changes(pod))).collect()
    }

    /// Whether both require the same metadata of claims.
    pub fn has_same_claim_metadata(&self, other: &Self) -> bool {
        self.claims == other.claims
    }

    /// The name of a child, whether or not it exists; for claims and pods, the prefix of their names.
    pub fn name(&self, child: Child) -> String {
        match child {
            Child::ServiceAccount => super::service_account(&self.cluster),
            Child::ConfigMap => self.config_map.clone(),
            Child::HeadlessService => super::headless_service(&self.cluster),
            Child::Service | Child::NetworkPolicy | Child::Pods => super::main(&self.cluster),
            Child::RetrievalService => super::retrieval_service(&self.cluster),
            Child::Claims => super::claims(&self.cluster),
        }
    }

    /// Whether the operator may write to an existing object with the name of a child: the resource must be its owner, or
    /// it must have the cluster's label and belong to nothing else. Other objects only have the same name by chance.
    pub fn may_write(&self, present: &ObjectMeta) -> bool {
        ownership::is_unclaimed(present, &self.cluster) || self.may_delete(present)
    }

    /// Whether the operator may delete an existing object with the name of a child: the resource must be its owner. The
    /// label is not enough, because users may set it on their own objects.
    pub fn may_delete(&self, present: &ObjectMeta) -> bool {
        present.owner_references.iter().flatten().any(|owner| owner.uid == self.claims.owner.uid)
    }

    /// Whether an existing object with the name of a child counts as that child. If the child must not exist, only an
    /// object that may be deleted counts; otherwise the operator would try to delete it in every pass.
    pub fn is_child(&self, child: Child, present: &ObjectMeta) -> bool {
        self.objects.contains_key(&child) || self.may_delete(present)
    }

    /// The name of the nodes' configuration and the uid of its owner, as arguments for [`super::unused_config_maps`].
    pub fn configuration(&self) -> (&str, &str) {
        (&self.config_map, &self.claims.owner.uid)
    }
}

/// The metadata of an object that is not a [`Child`], but is also deleted with the resource. It has the
/// inherited labels and annotations.
pub fn metadata(cluster: &SilhouetteCluster, name: String) -> Result<ObjectMeta, ResourcesError> {
    Ok(Subject::of(cluster)?.metadata(name))
}

/// Copies the latest restart of these pods or templates into a StatefulSet, unless the user's template names one.
fn keep_restart<'a>(set: &mut Value, present: impl Iterator<Item = &'a ObjectMeta>) {
    let times = present.filter_map(|metadata| metadata.annotations.as_ref()?.get(labels::RESTARTED_AT));
    if let Some(latest) = times.max_by_key(|time| time.parse::<Timestamp>().ok()) {
        let restart = &mut set["spec"]["template"]["metadata"]["annotations"][labels::RESTARTED_AT];
        if restart.is_null() {
            *restart = json!(latest);
        }
    }
}

/// Converts an object to the JSON that is sent.
fn rendered<K: Resource + Serialize>(object: &K) -> Result<Value, ResourcesError> {
    Ok(serde_json::to_value(object)?)
}

/// The size of the claims that an existing StatefulSet creates.
pub fn claim_size(set: &StatefulSet) -> Option<&Quantity> {
    claim_spec(set)?.resources.as_ref()?.requests.as_ref()?.get("storage")
}

/// The `StorageClass` of the claims that an existing StatefulSet creates, if it names one.
pub fn claim_class(set: &StatefulSet) -> Option<String> {
    claim_spec(set)?.storage_class_name.clone()
}

fn claim_template(set: &StatefulSet) -> Option<&PersistentVolumeClaim> {
    set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()
}

fn claim_spec(set: &StatefulSet) -> Option<&PersistentVolumeClaimSpec> {
    claim_template(set)?.spec.as_ref()
}

/// The metadata of a template for claims, without what the API server adds.
fn claim_metadata(claim: &PersistentVolumeClaim) -> Value {
    let ObjectMeta { name, labels, annotations, .. } = claim.metadata.clone();
    json!(ObjectMeta { name, labels, annotations, ..ObjectMeta::default() })
}
