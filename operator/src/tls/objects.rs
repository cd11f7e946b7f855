//! Reads and writes the Secrets and the ConfigMap that the operator keeps for a cluster's TLS.

use std::{collections::BTreeMap, fmt::Debug};

use k8s_openapi::{
    ByteString,
    api::core::v1::{ConfigMap, Secret},
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{
    Resource, ResourceExt,
    api::{ObjectMeta, Patch, PatchParams},
    core::NamespaceResourceScope,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;

use super::{Error, Subject};
use crate::{
    api::{OnClusterDelete, SilhouetteCluster, TlsMode},
    ids::UNUSED_VERSION,
    labels::{self, FIELD_MANAGER},
    ownership, resources,
};

/// The annotation with a digest of what the operator last applied, by which it notices that the spec asks for less.
pub(super) const APPLIED: &str = "silhouette.dev/applied";

/// Name of the Secret with the key that signs the operator's tokens. No pod mounts it.
pub(super) fn signing_key_secret(cluster: &str) -> String {
    format!("{cluster}-operator-key")
}

/// A kind of object that the operator keeps.
pub(super) trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Serialize + DeserializeOwned
{
}

impl Kind for Secret {}
impl Kind for ConfigMap {}

/// The objects that exist.
pub(super) struct Objects {
    pub(super) authority: Option<Secret>,
    pub(super) signing_key: Option<Secret>,
    /// What nodes mount.
    pub(super) files: Option<Secret>,
    /// What clients mount.
    pub(super) trust: Option<ConfigMap>,
}

impl Objects {
    pub(super) async fn read(subject: &Subject<'_>) -> Result<Self, Error> {
        let authority = match own(subject, &resources::authority_secret(subject.name)).await {
            // Only the operator's own authority needs this name.
            Err(Error::Foreign { .. }) if subject.cluster.spec.tls.mode != TlsMode::Managed => None,
            authority => authority?,
        };
        Ok(Self {
            authority,
            signing_key: own(subject, &signing_key_secret(subject.name)).await?,
            files: own(subject, &resources::tls_secret(subject.name)).await?,
            trust: own(subject, &resources::trust_config_map(subject.name)).await?,
        })
    }

    fn secrets(&self) -> impl Iterator<Item = &Secret> {
        [&self.authority, &self.signing_key, &self.files].into_iter().flatten()
    }

    /// Whether all have the owner, the labels and the annotations that the spec asks for.
    pub(super) fn is_metadata_current(&self, subject: &Subject<'_>) -> Result<bool, Error> {
        for present in self.secrets().map(Resource::meta).chain(self.trust.as_ref().map(Resource::meta)) {
            if next_metadata(subject, present)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Gives them that metadata, and keeps their content.
    pub(super) async fn apply_metadata(&self, subject: &Subject<'_>) -> Result<(), Error> {
        for present in self.secrets() {
            if let Some(metadata) = next_metadata(subject, &present.metadata)? {
                let secret = Secret { metadata, data: present.data.clone(), ..Secret::default() };
                apply(subject, secret, Some(present)).await?;
            }
        }
        if let Some(present) = &self.trust
            && let Some(metadata) = next_metadata(subject, &present.metadata)?
        {
            let map = ConfigMap { metadata, data: present.data.clone(), ..ConfigMap::default() };
            apply(subject, map, Some(present)).await?;
        }
        Ok(())
    }
}

/// Reads one of the cluster's own objects. One of the same name that belongs to someone else is an error.
pub(super) async fn own<K: Kind>(subject: &Subject<'_>, name: &str) -> Result<Option<K>, Error> {
    match subject.api::<K>().get_opt(name).await.map_err(Error::of(describe::<K>(name)))? {
        Some(found) if !labels::belongs_to(found.meta(), subject.name) => {
            Err(Error::Foreign { object: describe::<K>(name), cluster: subject.name.to_owned() })
        }
        found => Ok(found),
    }
}

fn describe<K: Kind>(name: &str) -> String {
    format!("{} {name}", K::kind(&()).to_lowercase())
}

/// The metadata of an object, with these annotations of its own.
///
/// The authority and the signing key stay for as long as the data do: clients outside keep a copy of the authority, and
/// must still trust a cluster that is created again from its volumes.
pub(super) fn metadata<'a>(
    subject: &Subject<'_>,
    name: String,
    annotations: impl IntoIterator<Item = (&'a str, String)>,
) -> Result<ObjectMeta, Error> {
    let follows_data = name == resources::authority_secret(subject.name) || name == signing_key_secret(subject.name);
    let is_trust = name == resources::trust_config_map(subject.name);
    let mut metadata = resources::metadata(subject.cluster, name)?;
    if let Some(own) = subject.cluster.spec.tls.trust_metadata.clone().filter(|_| is_trust) {
        let labels = own.labels.into_iter().filter(|(name, _)| !labels::OWN.contains(&name.as_str()));
        metadata.labels.get_or_insert_default().extend(labels);
        metadata.annotations.get_or_insert_default().extend(own.annotations);
    }
    if follows_data && subject.cluster.spec.storage.on_cluster_delete == OnClusterDelete::Retain {
        metadata.owner_references = None;
    }
    let applied = digest(&json!([metadata.labels, metadata.annotations]));
    let annotations = annotations.into_iter().chain([(APPLIED, applied)]);
    metadata.annotations.get_or_insert_default().extend(annotations.map(|(name, value)| (name.to_owned(), value)));
    Ok(metadata)
}

/// A value for [`APPLIED`].
pub(super) fn digest(applied: &serde_json::Value) -> String {
    const BYTES: usize = 8;
    hex::encode(&blake3::hash(applied.to_string().as_bytes()).as_bytes()[..BYTES])
}

/// The metadata that an object should have; `None` if it has them.
fn next_metadata(subject: &Subject<'_>, present: &ObjectMeta) -> Result<Option<ObjectMeta>, Error> {
    let annotation = |metadata: &ObjectMeta, name: &str| metadata.annotations.as_ref()?.get(name).cloned();
    let kept = [labels::ROTATE_CA, labels::TRUST_CHANGED].map(|name| Some((name, annotation(present, name)?)));
    let desired = metadata(subject, present.name.clone().unwrap_or_default(), kept.into_iter().flatten())?;
    // A restored Secret that outlives the resource needs no owner, but its fields have to become the operator's.
    let is_current = annotation(present, APPLIED) == annotation(&desired, APPLIED)
        && next_owners(present, &desired).is_none()
        && !ownership::is_untouched_copy(present);
    Ok((!is_current).then_some(desired))
}

/// The owners that an object should have; `None` if it has them. Owners of other kinds stay.
fn next_owners(present: &ObjectMeta, desired: &ObjectMeta) -> Option<Vec<OwnerReference>> {
    let (clusters, others): (Vec<_>, Vec<_>) =
        present.owner_references.iter().flatten().partition(|owner| owner.kind == SilhouetteCluster::kind(&()));
    let desired = desired.owner_references.as_deref().unwrap_or_default();
    let is_current = clusters.iter().map(|owner| &owner.uid).eq(desired.iter().map(|owner| &owner.uid));
    (!is_current).then(|| others.into_iter().chain(desired).cloned().collect())
}

/// A Secret with these files.
pub(super) fn secret<'a>(metadata: ObjectMeta, files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Secret {
    let files = files.into_iter().map(|(name, content)| (name.to_owned(), ByteString(content.as_bytes().to_vec())));
    Secret { metadata, data: Some(files.collect::<BTreeMap<_, _>>()), ..Secret::default() }
}

/// Applies an object, if it is still the one that was read.
pub(super) async fn apply<K: Kind>(subject: &Subject<'_>, mut object: K, present: Option<&K>) -> Result<(), Error> {
    let (api, name) = (subject.api::<K>(), object.name_any());
    let mut version = present.map_or_else(|| Some(UNUSED_VERSION.to_owned()), ResourceExt::resource_version);
    if let Some(owners) = present.and_then(|present| next_owners(present.meta(), object.meta())) {
        // An apply could not remove an owner that others have written, as tools do that restore backups.
        let patch = json!({ "metadata": { "resourceVersion": version, "ownerReferences": owners } });
        let parameters = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        let patched = api.patch(&name, &parameters, &Patch::Merge(&patch)).await;
        version = patched.map_err(Error::of(describe::<K>(&name)))?.resource_version();
    }
    let metadata = object.meta_mut();
    (metadata.uid, metadata.resource_version) = (present.and_then(ResourceExt::uid), version);
    ownership::apply(&api, &name, &object).await.map_err(Error::of(describe::<K>(&name)))?;
    Ok(())
}
