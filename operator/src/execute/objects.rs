//! Applies child objects by server-side apply. It changes the StatefulSet and the budget only if they are still as
//! observed, so steps from a stale observation have no effect.

use std::fmt::Debug;

use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::StatefulSet,
        core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount},
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    api::{DeleteParams, ListParams, Patch, PatchParams, Preconditions},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Error;
use crate::{
    api::SilhouetteCluster,
    ids::{Ordinal, ResourceVersion, UNUSED_VERSION, Uid},
    labels,
    observe::{MAX_REPLICAS, ordinal_of_pod},
    observed::Child,
    ownership, resources,
    resources::{Children, FIELD_MANAGER, MetadataPatch, unused_config_maps},
};

/// The objects of a resource.
pub(super) struct Objects<'a> {
    client: &'a Client,
    namespace: &'a str,
    pub(super) cluster: &'a str,
    /// The name of the StatefulSet and of the budget.
    pub(super) main: String,
    pub(super) children: Children,
}

impl<'a> Objects<'a> {
    pub(super) fn new(client: &'a Client, namespace: &'a str, cluster: &'a str, children: Children) -> Self {
        Self { client, namespace, cluster, main: resources::main(cluster), children }
    }

    /// Applies a child object, or deletes it if the spec does not ask for it.
    pub(super) async fn apply(&self, child: Child) -> Result<(), Error> {
        match child {
            Child::ServiceAccount => self.apply_as::<ServiceAccount>(child).await,
            Child::ConfigMap => {
                self.apply_as::<ConfigMap>(child).await?;
                self.delete_unused_configurations().await
            }
            Child::HeadlessService | Child::Service | Child::RetrievalService => self.apply_as::<Service>(child).await,
            Child::NetworkPolicy => self.apply_as::<NetworkPolicy>(child).await,
            Child::Claims => self.patch_claims().await,
            Child::Pods => self.patch_pods().await,
        }
    }

    async fn apply_as<K>(&self, child: Child) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        match self.children.apply(child) {
            Some(object) => {
                self.refuse_foreign::<K>(&self.children.name(child)).await?;
                self.send::<K>(&object).await
            }
            None => self.delete_if_owned::<K>(&self.children.name(child)).await,
        }
    }

    /// Deletes a child object, if it exists and the resource owns it: a user may have another object of the same name.
    async fn delete_if_owned<K>(&self, name: &str) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let present = self.api::<K>().get_opt(name).await.map_err(Error::of(describe::<K>(name)))?;
        match present {
            Some(present) if self.children.may_delete(present.meta()) => self.delete(&present).await,
            Some(_) | None => Ok(()),
        }
    }

    /// Applies the StatefulSet with this size, and without the mark for scaling down.
    pub(super) async fn apply_set(&self, replicas: u32, seen: Option<&ResourceVersion>) -> Result<(), Error> {
        let Some(seen) = seen else {
            return self.create::<StatefulSet>(self.children.stateful_set_around(&self.pods().await?, replicas)?).await;
        };
        let present: StatefulSet = self.read_unchanged(seen).await?;
        self.replace(&present, self.children.stateful_set_like(&present, replicas)?).await
    }

    /// Marks the StatefulSet for scaling down, without changing its size. Mark and size are in one apply, so that no
    /// crash can separate them.
    pub(super) async fn release_replicas(&self, seen: &ResourceVersion) -> Result<(), Error> {
        let present: StatefulSet = self.read_unchanged(seen).await?;
        let mut set = self.children.stateful_set_like(&present, self.replicas(&present)?)?;
        labels::release(&mut set);
        self.replace(&present, set).await
    }

    /// Deletes the StatefulSet and leaves its pods. The next StatefulSet of this name adopts them.
    pub(super) async fn orphan_pods(&self, set: &Uid, seen: &ResourceVersion) -> Result<(), Error> {
        let present: StatefulSet = self.read_unchanged(seen).await?;
        let preconditions = Preconditions { uid: Some(set.0.clone()), resource_version: present.resource_version() };
        let parameters = DeleteParams::orphan().preconditions(preconditions);
        self.api::<StatefulSet>()
            .delete(&self.main, &parameters)
            .await
            .map_err(Error::of(describe::<StatefulSet>(&self.main)))?;
        Ok(())
    }

    /// Applies the budget, or deletes it.
    pub(super) async fn set_budget(
        &self,
        min_available: Option<u32>,
        seen: Option<&ResourceVersion>,
    ) -> Result<(), Error> {
        match (min_available, seen) {
            (Some(pods), None) => self.create::<PodDisruptionBudget>(self.children.budget(pods)).await,
            (Some(pods), Some(seen)) => {
                let present: PodDisruptionBudget = self.read_unchanged(seen).await?;
                self.replace(&present, self.children.budget(pods)).await
            }
            (None, Some(seen)) => {
                let present: PodDisruptionBudget = self.read_unchanged(seen).await?;
                self.delete(&present).await
            }
            (None, None) => Ok(()),
        }
    }

    /// Marks the budget for lowering, without changing it yet.
    pub(super) async fn release_budget(&self, seen: &ResourceVersion) -> Result<(), Error> {
        let present: PodDisruptionBudget = self.read_unchanged(seen).await?;
        let pods = match present.spec.as_ref().and_then(|spec| spec.min_available.as_ref()) {
            Some(IntOrString::Int(pods)) => Some(*pods),
            Some(IntOrString::String(_)) | None => None,
        };
        let mut budget = self.children.budget(self.pod_count::<PodDisruptionBudget>(pods)?);
        labels::release(&mut budget);
        self.replace(&present, budget).await
    }

    /// Creates the StatefulSet or the budget, if it is still missing.
    async fn create<K>(&self, mut object: Value) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        // An object that exists although none was observed may belong to someone else.
        self.refuse_foreign::<K>(&self.main).await?;
        object["metadata"]["resourceVersion"] = json!(UNUSED_VERSION);
        self.send::<K>(&object).await
    }

    /// Applies the StatefulSet or the budget, if it is still the one that was read, at the same version.
    async fn replace<K>(&self, present: &K, mut object: Value) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        // The version prevents overwriting a changed object. The uid prevents recreating one that is being deleted
        // right now.
        object["metadata"]["uid"] = json!(present.uid());
        object["metadata"]["resourceVersion"] = json!(present.resource_version());
        self.send::<K>(&object).await
    }

    /// Reads the StatefulSet or the budget, if it is still as observed.
    async fn read_unchanged<K>(&self, seen: &ResourceVersion) -> Result<K, Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let object = describe::<K>(&self.main);
        let present = self.api::<K>().get(&self.main).await.map_err(Error::of(object.clone()))?;
        if present.resource_version().as_ref() != Some(&seen.0) {
            return Err(Error::Changed { object });
        }
        self.refuse_if_foreign(&self.main, &present)?;
        Ok(present)
    }

    async fn send<K>(&self, object: &Value) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        ownership::apply(&self.api::<K>(), name, object).await.map_err(Error::of(describe::<K>(name)))?;
        Ok(())
    }

    /// Deletes an object, if it has not changed since it was read.
    pub(super) async fn delete<K>(&self, present: &K) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let name = present.name_any();
        let preconditions = Preconditions { uid: present.uid(), resource_version: present.resource_version() };
        let parameters = DeleteParams::default().preconditions(preconditions);
        self.api::<K>().delete(&name, &parameters).await.map_err(Error::of(describe::<K>(&name)))?;
        Ok(())
    }

    pub(super) fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), self.namespace)
    }

    fn replicas(&self, set: &StatefulSet) -> Result<u32, Error> {
        self.pod_count::<StatefulSet>(set.spec.as_ref().and_then(|spec| spec.replicas))
    }

    /// The number of pods that an object asks for. If it is missing, someone else has changed the object.
    fn pod_count<K: Resource<DynamicType = ()>>(&self, pods: Option<i32>) -> Result<u32, Error> {
        let pods = pods.and_then(|pods| u32::try_from(pods).ok());
        pods.ok_or_else(|| Error::Changed { object: describe::<K>(&self.main) })
    }
}

/// The name of an object in errors, such as `statefulset demo`.
pub(super) fn describe<K: Resource<DynamicType = ()>>(name: &str) -> String {
    format!("{} {name}", K::kind(&()).to_lowercase())
}

impl Objects<'_> {
    /// Refuses to overwrite an object that has the right name, but does not belong to the cluster.
    pub(super) async fn refuse_foreign<K>(&self, name: &str) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let present = self.api::<K>().get_opt(name).await.map_err(Error::of(describe::<K>(name)))?;
        present.map_or(Ok(()), |present| self.refuse_if_foreign(name, &present))
    }

    /// The same check for an object that was already read.
    pub(super) fn refuse_if_foreign<K>(&self, name: &str, present: &K) -> Result<(), Error>
    where
        K: Resource<DynamicType = ()>,
    {
        if self.children.may_write(present.meta()) {
            return Ok(());
        }
        Err(Error::Foreign { object: describe::<K>(name), cluster: self.cluster.to_owned() })
    }

    /// Sets the owner, the labels and the annotations of the cluster's claims. Claims are read before
    /// the resource, and each is changed only if it is still as read. So if the user has changed `onClusterDelete` and
    /// another operator has already acted on it, either the resource differs or the claim has changed.
    pub(super) async fn patch_claims(&self) -> Result<(), Error> {
        let present = self.claims_in_use().await?;
        let object = describe::<SilhouetteCluster>(self.cluster);
        let resource = self.api::<SilhouetteCluster>().get(self.cluster).await.map_err(Error::of(object.clone()))?;
        let is_terminating = resource.metadata.deletion_timestamp.is_some();
        if is_terminating || !self.children.has_same_claim_metadata(&Children::of(&resource)?) {
            return Err(Error::Changed { object });
        }
        self.patch_all::<PersistentVolumeClaim>(self.children.claims(&present)).await
    }

    /// Sets the inherited labels and annotations of the cluster's pods.
    async fn patch_pods(&self) -> Result<(), Error> {
        self.patch_all::<Pod>(self.children.pods(&self.pods().await?)).await
    }

    /// The pods of the cluster's nodes.
    async fn pods(&self) -> Result<Vec<Pod>, Error> {
        let ours = ListParams::default().labels(&format!("{}={}", labels::CLUSTER, self.cluster));
        let pods = self.api::<Pod>().list(&ours).await.map_err(Error::of(describe::<Pod>(self.cluster)))?;
        Ok(pods.into_iter().filter(|pod| ordinal_of_pod(self.cluster, &pod.name_any()).is_some()).collect())
    }

    async fn patch_all<K>(&self, patches: Vec<MetadataPatch>) -> Result<(), Error>
    where
        K: Clone + DeserializeOwned + Debug + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let parameters = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        for MetadataPatch { name, patch } in patches {
            let written = self.api::<K>().patch(&name, &parameters, &Patch::Merge(&patch)).await;
            written.map_err(Error::of(describe::<K>(&name)))?;
        }
        Ok(())
    }

    /// The cluster's claims: those with its label, and those that the StatefulSet's pods use by name.
    async fn claims_in_use(&self) -> Result<Vec<PersistentVolumeClaim>, Error> {
        let ours = ListParams::default().labels(&format!("{}={}", labels::CLUSTER, self.cluster));
        let claims = self.api::<PersistentVolumeClaim>();
        let mut present =
            claims.list(&ours).await.map_err(Error::of(describe::<PersistentVolumeClaim>(self.cluster)))?.items;
        let set = self
            .api::<StatefulSet>()
            .get_opt(&self.main)
            .await
            .map_err(Error::of(describe::<StatefulSet>(&self.main)))?;
        let pods = set.filter(|set| self.children.may_write(set.meta())).and_then(|set| set.spec?.replicas);
        let count = u32::try_from(pods.unwrap_or_default()).unwrap_or_default().min(MAX_REPLICAS);
        for name in (0..count).map(|ordinal| resources::claim(self.cluster, Ordinal(ordinal))) {
            if present.iter().all(|claim| claim.metadata.name.as_ref() != Some(&name)) {
                let found = claims.get_opt(&name).await.map_err(Error::of(describe::<PersistentVolumeClaim>(&name)))?;
                present.extend(found);
            }
        }
        Ok(present)
    }
}

impl Objects<'_> {
    /// Deletes ConfigMaps that no pod uses or will use. It reads current objects, past all caches.
    pub(super) async fn delete_unused_configurations(&self) -> Result<(), Error> {
        let ours = ListParams::default().labels(&format!("{}={}", labels::CLUSTER, self.cluster));
        let failed = || Error::of(describe::<ConfigMap>(self.cluster));
        let present = self.api::<ConfigMap>().list(&ours).await.map_err(failed())?;
        let pods = self.api::<Pod>().list(&ours).await.map_err(failed())?;
        let set = self.api::<StatefulSet>().get_opt(&self.main).await.map_err(failed())?;
        for unused in unused_config_maps(&present, self.children.configuration(), set.as_ref(), &pods) {
            match self.delete(unused).await {
                // It was already deleted.
                Err(Error::Gone { .. }) => {}
                deleted => deleted?,
            }
        }
        Ok(())
    }
}
