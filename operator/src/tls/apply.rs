//! Carries out one change of a cluster's certificates or access rules.

use std::collections::BTreeMap;

use k8s_openapi::{
    ByteString,
    api::core::v1::{ConfigMap, Secret},
    jiff::Timestamp,
};
use kube::{
    Client, Resource, ResourceExt,
    api::{Patch, PatchParams},
    core::NamespaceResourceScope,
};
use serde::{Serialize, de::DeserializeOwned};
use silhouette_tls::{Authority, Issued, Policy};

use super::{
    Error, Security, Subject,
    bundle::{ACCESS, AUTHORITIES, Bundle, CERTIFICATE, KEY, read_authorities, text},
    request,
    source::{AUTHORITY_LIFETIME, Source, lacks_authority},
};
use crate::{
    api::SilhouetteCluster,
    ids::{ResourceVersion, UNUSED_VERSION},
    labels,
    labels::FIELD_MANAGER,
    plan::TlsChange,
    resources,
};

impl Security {
    /// Carries out a change, if the Secret that nodes mount is still as `seen`.
    pub async fn change(
        &self,
        client: &Client,
        cluster: &SilhouetteCluster,
        change: &TlsChange,
        seen: Option<&ResourceVersion>,
    ) -> Result<(), Error> {
        let subject = Subject::new(client, cluster);
        if matches!(change, TlsChange::SetPlaintext { accepted: false }) {
            // By now the spec may ask for nodes without TLS, which could not reach the others.
            let present = subject.api::<SilhouetteCluster>().get(subject.name).await;
            let object = format!("silhouettecluster {}", subject.name);
            if present.map_err(Error::of(object.clone()))?.metadata.generation != cluster.metadata.generation {
                return Err(Error::Changed { object });
            }
        }
        let changed = match change {
            TlsChange::CreateAuthority => create_authority(&subject).await,
            TlsChange::RequestCertificate => request::apply(&subject).await,
            TlsChange::PublishTrust => publish_trust(&subject).await,
            change => self.change_files(&subject, change, seen).await,
        };
        self.expire(subject.namespace, subject.name);
        changed
    }

    /// Rewrites the Secret that nodes mount.
    async fn change_files(
        &self,
        subject: &Subject<'_>,
        change: &TlsChange,
        seen: Option<&ResourceVersion>,
    ) -> Result<(), Error> {
        let name = resources::tls_secret(subject.name);
        let changed = || Error::Changed { object: format!("secret {name}") };
        let present = subject.own::<Secret>(&name).await?;
        if present.as_ref().and_then(ResourceExt::resource_version).as_ref() != seen.map(|seen| &seen.0) {
            return Err(changed());
        }
        let mut trust_changed =
            present.as_ref().and_then(|secret| secret.annotations().get(labels::TRUST_CHANGED)).cloned();
        let (bundle, access) = match (change, &present) {
            (TlsChange::Install { accepts_plaintext }, _) => {
                let mut bundle = source(subject).await?.issue(subject)?;
                // Nodes that run may still use an older certificate.
                bundle.trust(published(subject).await?);
                (bundle, self.rules(subject, *accepts_plaintext).await?)
            }
            (change, Some(present)) => {
                let mut bundle = Bundle::read(present)?;
                let mut access = text(present, ACCESS).unwrap_or_default().to_owned();
                let accepts_plaintext = Policy::read(access.as_bytes()).is_ok_and(|policy| policy.accepts_plaintext());
                match change {
                    TlsChange::Trust => {
                        bundle.trust(source(subject).await?.authorities()?);
                        trust_changed = Some(Timestamp::now().to_string());
                    }
                    TlsChange::Issue { issuer } => {
                        let next = source(subject).await?;
                        if next.issuer(&subject.cluster_name()?)? != *issuer {
                            return Err(changed());
                        }
                        let Bundle { certificate, key, .. } = next.issue(subject)?;
                        (bundle.certificate, bundle.key) = (certificate, key);
                    }
                    TlsChange::Distrust { except } => {
                        bundle.authorities.retain(|(authority, _)| except.contains(&authority.fingerprint));
                    }
                    TlsChange::ApplyRules | TlsChange::RefreshKeys => {
                        access = self.rules(subject, accepts_plaintext).await?;
                    }
                    TlsChange::SetPlaintext { accepted } => {
                        access = self.with_plaintext(subject, &access, *accepted).await?;
                    }
                    _ => {}
                }
                (bundle, access)
            }
            (_, None) => return Err(changed()),
        };
        // Check here that the files fit together: otherwise every node would refuse them.
        bundle.issuer(&subject.cluster_name()?)?;
        let mut secret = secret(subject, name, bundle.data(&access))?;
        secret.metadata.annotations = trust_changed.map(|at| [(labels::TRUST_CHANGED.to_owned(), at)].into());
        apply(subject, secret, present.as_ref()).await
    }

    /// The access rules, with plaintext opened or closed.
    async fn with_plaintext(&self, subject: &Subject<'_>, present: &str, accepted: bool) -> Result<String, Error> {
        if subject.cluster.spec.tls.mode != crate::api::TlsMode::Disabled {
            return self.rules(subject, accepted).await;
        }
        // While TLS is being disabled, the other rules stay as they were.
        let invalid = |error: serde_yaml::Error| Error::Invalid(error.to_string());
        let mut rules: serde_json::Value = serde_yaml::from_str(present).map_err(invalid)?;
        rules["plaintext"] = if accepted { "accepted" } else { "refused" }.into();
        serde_yaml::to_string(&rules).map_err(invalid)
    }
}

/// Who issues the next certificate. An issuer existed when the step was planned.
async fn source(subject: &Subject<'_>) -> Result<Source, Error> {
    let (source, _) = Source::read(subject).await?;
    source.ok_or_else(|| Error::Changed { object: "the source of certificates".to_owned() })
}

/// Creates an authority, if it is still needed. Nodes trust it only after further steps.
async fn create_authority(subject: &Subject<'_>) -> Result<(), Error> {
    let name = resources::authority_secret(subject.name);
    let present = subject.own::<Secret>(&name).await?;
    if !lacks_authority(subject, present.as_ref()) {
        return Ok(());
    }
    let Issued { certificate, key } = Authority::create(&subject.cluster_name()?, AUTHORITY_LIFETIME)?;
    let data = [(CERTIFICATE, certificate.as_str()), (KEY, key.as_str())];
    let data = data.map(|(name, content)| (name.to_owned(), ByteString(content.as_bytes().to_vec())));
    let mut secret = secret(subject, name, data.into())?;
    let rotation = subject.rotation().map(|value| [(labels::ROTATE_CA.to_owned(), value.clone())].into());
    secret.metadata.annotations = rotation;
    apply(subject, secret, present.as_ref()).await
}

/// Copies the authorities to the ConfigMap for clients.
async fn publish_trust(subject: &Subject<'_>) -> Result<(), Error> {
    let (source, name) = (resources::tls_secret(subject.name), resources::trust_config_map(subject.name));
    let files = subject.own::<Secret>(&source).await?;
    let files = files.ok_or_else(|| Error::Changed { object: format!("secret {source}") })?;
    let authorities = text(&files, AUTHORITIES).unwrap_or_default().to_owned();
    let present = subject.own::<ConfigMap>(&name).await?;
    let map = ConfigMap {
        metadata: resources::metadata(subject.cluster, name)?,
        data: Some([(AUTHORITIES.to_owned(), authorities)].into()),
        ..ConfigMap::default()
    };
    apply(subject, map, present.as_ref()).await
}

/// The authorities in the clients' trust bundle.
async fn published(subject: &Subject<'_>) -> Result<Vec<(silhouette_tls::Certificate, String)>, Error> {
    let published = subject.own::<ConfigMap>(&resources::trust_config_map(subject.name)).await?;
    let published = published.and_then(|map| map.data?.remove(AUTHORITIES));
    Ok(published.and_then(|pem| read_authorities(&pem).ok()).unwrap_or_default())
}

fn secret(subject: &Subject<'_>, name: String, data: BTreeMap<String, ByteString>) -> Result<Secret, Error> {
    Ok(Secret { metadata: resources::metadata(subject.cluster, name)?, data: Some(data), ..Secret::default() })
}

/// Applies an object, if it is still the one that was read.
async fn apply<K>(subject: &Subject<'_>, mut object: K, present: Option<&K>) -> Result<(), Error>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + std::fmt::Debug
        + Serialize
        + DeserializeOwned,
{
    let metadata = object.meta_mut();
    metadata.uid = present.and_then(ResourceExt::uid);
    let version = present.map_or_else(|| Some(UNUSED_VERSION.to_owned()), ResourceExt::resource_version);
    metadata.resource_version = version;
    let name = object.name_any();
    let parameters = PatchParams::apply(FIELD_MANAGER).force();
    let applied = subject.api::<K>().patch(&name, &parameters, &Patch::Apply(&object)).await;
    applied.map_err(Error::of(format!("{} {name}", K::kind(&()).to_lowercase())))?;
    Ok(())
}
