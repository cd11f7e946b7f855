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

use crate::{api::SilhouetteCluster, context::Context, labels::FIELD_MANAGER, tls::Error};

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

/// A cluster's objects of one name.
pub(super) struct Objects<'a> {
    pub(super) context: &'a Context,
    pub(super) cluster: &'a SilhouetteCluster,
    pub(super) name: String,
}

impl Objects<'_> {
    /// Reads an object. One of the same name that the operator has not made for this cluster is an error.
    pub(super) async fn read<K: Kind>(&self) -> Result<Option<K>, Error> {
        let is_own = |found: &K| {
            found.owner_references().iter().any(|owner| {
                let is_workload = owner.kind == Deployment::kind(&()) || owner.kind == CronJob::kind(&());
                Some(&owner.uid) == self.cluster.meta().uid.as_ref() || (is_workload && owner.name == self.name)
            })
        };
        match self.api::<K>().get_opt(&self.name).await.map_err(Error::of(self.describe::<K>()))? {
            Some(found) if !is_own(&found) => {
                Err(Error::Foreign { object: self.describe::<K>(), cluster: self.cluster.name_any() })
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

    /// Applies an object, regardless of who owns the present one.
    pub(super) async fn send<K: Kind>(&self, object: &Value) -> Result<K, Error> {
        self.patch(&PatchParams::apply(FIELD_MANAGER).force(), &Patch::Apply(object)).await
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
            Err(Error::Foreign { .. }) => Ok(()),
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
