//! Reads and writes the objects of mirrors and lists, which are neither watched nor planned.

use std::{fmt::Debug, time::Duration};

use k8s_openapi::api::{apps::v1::Deployment, batch::v1::CronJob};
use kube::{
    Api, Resource, ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams, Preconditions},
    core::NamespaceResourceScope,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{api::SilhouetteCluster, context::Context, labels, ownership, tls::Error};

/// How often the objects are applied again although the spec is the same.
pub(super) const REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// Why the objects do not match the spec.
#[derive(Debug, Clone)]
pub(super) struct Problem {
    /// The reason of the conditions, such as `MirrorsNotReady`.
    pub(super) reason: &'static str,
    pub(super) message: String,
    pub(super) needs_manual_action: bool,
}

/// A kind of object in a namespace.
pub(super) trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Serialize + DeserializeOwned
{
}

impl<K> Kind for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Serialize + DeserializeOwned
{
}

/// Whether an object belongs to the cluster, or to its Deployment or `CronJob` of the same name, or has lost that owner.
///
/// The label tells clusters apart whose objects have the same name, such as the list `mirror` of the cluster `a` and the
/// mirrors of the cluster `a-list`.
pub(super) fn is_own(object: &impl Kind, cluster: &SilhouetteCluster) -> bool {
    let has_label = labels::belongs_to(object.meta(), &cluster.name_any());
    let is_owned = object.owner_references().iter().any(|owner| {
        let is_workload = owner.kind == Deployment::kind(&()) || owner.kind == CronJob::kind(&());
        Some(&owner.uid) == cluster.meta().uid.as_ref() || (has_label && is_workload && owner.name == object.name_any())
    });
    is_owned || ownership::is_orphan(object.meta(), &cluster.name_any())
}

/// A cluster's objects of one name.
pub(super) struct Objects<'a> {
    pub(super) context: &'a Context,
    pub(super) cluster: &'a SilhouetteCluster,
    pub(super) name: String,
}

impl Objects<'_> {
    /// Reads an object. One of the same name that the operator has not made for this cluster is an error.
    pub(super) async fn read<K: Kind>(&self) -> Result<Option<K>, Error> {
        let (object, cluster) = (self.describe::<K>(), self.cluster.name_any());
        match self.api::<K>().get_opt(&self.name).await.map_err(Error::of(&object))? {
            Some(found) if !is_own(&found, self.cluster) => {
                let is_leftover = found.owner_references().iter().any(|owner| ownership::is_cluster(owner, &cluster));
                Err(if is_leftover { Error::Leftover { object } } else { Error::Foreign { object, cluster } })
            }
            found => Ok(found),
        }
    }

    /// Applies an object that Kubernetes deletes with `owner`, so that the operator needs no permission to.
    pub(super) async fn apply<K: Kind>(&self, mut object: K, owner: &impl Kind) -> Result<(), Error> {
        self.read::<K>().await?;
        // Not as its controller: some API servers would ask for permission to update its finalizers.
        object.meta_mut().owner_references = Some(owner.owner_ref(&()).into_iter().collect());
        self.send::<K>(&json!(object)).await.map(drop)
    }

    /// Gives the object to `owner` if it is the cluster's and has lost its own, and changes nothing else.
    pub(super) async fn adopt<K: Kind>(&self, owner: &impl Kind) -> Result<(), Error> {
        let present = self.api::<K>().get_opt(&self.name).await.map_err(Error::of(self.describe::<K>()))?;
        let orphan = present.filter(|present| ownership::is_orphan(present.meta(), &self.cluster.name_any()));
        let Some(orphan) = orphan else { return Ok(()) };
        let metadata =
            json!({ "resourceVersion": orphan.resource_version(), "ownerReferences": [owner.owner_ref(&())] });
        self.patch::<K>(&PatchParams::default(), &Patch::Merge(&json!({ "metadata": metadata }))).await.map(drop)
    }

    /// Applies an object, regardless of who owns the present one.
    pub(super) async fn send<K: Kind>(&self, object: &Value) -> Result<K, Error> {
        ownership::apply(&self.api(), &self.name, object).await.map_err(Error::of(self.describe::<K>()))
    }

    pub(super) async fn patch<K: Kind>(&self, parameters: &PatchParams, patch: &Patch<&Value>) -> Result<K, Error> {
        self.api::<K>().patch(&self.name, parameters, patch).await.map_err(Error::of(self.describe::<K>()))
    }

    /// Deletes the object if it is this one, with all that it owns.
    pub(super) async fn delete<K: Kind>(&self, present: Option<&K>) -> Result<(), Error> {
        let Some(present) = present else { return Ok(()) };
        let parameters =
            DeleteParams::background().preconditions(Preconditions { uid: present.uid(), resource_version: None });
        match self.api::<K>().delete(&self.name, &parameters).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
            deleted => deleted.map(drop).map_err(Error::of(self.describe::<K>())),
        }
    }

    /// The same, but an object of someone else is left alone.
    pub(super) async fn delete_if_own<K: Kind>(&self) -> Result<(), Error> {
        match self.read::<K>().await {
            Err(Error::Foreign { .. } | Error::Leftover { .. }) => Ok(()),
            present => self.delete(present?.as_ref()).await,
        }
    }

    fn describe<K: Kind>(&self) -> String {
        format!("{} {}", K::kind(&()).to_lowercase(), self.name)
    }

    fn api<K: Kind>(&self) -> Api<K> {
        Api::namespaced(self.context.client.clone(), &self.cluster.namespace().unwrap_or_default())
    }
}
