//! Carries out one change of a cluster's certificates or access rules.

use k8s_openapi::{
    api::core::v1::{ConfigMap, Secret},
    jiff::Timestamp,
};
use kube::{Client, ResourceExt};
use silhouette_tls::{Authority, Issued, TokenKey};

use super::{
    Error, Security, Subject,
    access::NodesSeen,
    bundle::{AUTHORITIES, Bundle, CERTIFICATE, KEY, read_authorities, text},
    credentials::{SIGNING_KEY, signing_key},
    files::Files,
    objects::{Objects, apply, metadata, secret, signing_key_secret},
    request,
    rules::Rules,
    source::{AUTHORITY_LIFETIME, Source, lacks_authority},
};
use crate::{api::SilhouetteCluster, ids::ResourceVersion, labels, plan::TlsChange, resources};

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
        let changed = Box::pin(self.carry_out(&subject, change, seen)).await;
        self.expire(subject.namespace, subject.name);
        changed
    }

    async fn carry_out(
        &self,
        subject: &Subject<'_>,
        change: &TlsChange,
        seen: Option<&ResourceVersion>,
    ) -> Result<(), Error> {
        if matches!(change, TlsChange::SetPlaintext { accepted: false } | TlsChange::ApplyMetadata) {
            // By now the spec may ask for nodes without TLS, which could not reach the others. Or the resource is gone,
            // and an authority that it came to own would be deleted.
            let present = subject.api::<SilhouetteCluster>().get_opt(subject.name).await;
            let object = format!("silhouettecluster {}", subject.name);
            let version =
                present.map_err(Error::of(&object))?.map(|present| (present.uid(), present.metadata.generation));
            if version != Some((subject.cluster.uid(), subject.cluster.metadata.generation)) {
                return Err(Error::Changed { object });
            }
        }
        let objects = Objects::read(subject).await?;
        match change {
            TlsChange::CreateAuthority => create_authority(subject, objects.authority.as_ref()).await,
            TlsChange::RequestCertificate => request::apply(subject).await,
            TlsChange::PublishTrust => publish_trust(subject, &objects).await,
            TlsChange::ApplyMetadata => objects.apply_metadata(subject).await,
            change => self.change_files(subject, &objects, change, seen).await,
        }
    }

    /// Rewrites the Secret that nodes mount.
    async fn change_files(
        &self,
        subject: &Subject<'_>,
        objects: &Objects,
        change: &TlsChange,
        seen: Option<&ResourceVersion>,
    ) -> Result<(), Error> {
        let (cluster, present) = (subject.cluster_name()?, objects.files.as_ref());
        if present.and_then(ResourceExt::resource_version).as_ref() != seen.map(|seen| &seen.0) {
            return Err(files_changed(subject));
        }
        let nodes = self.cached(subject).map_or_default(|entry| entry.nodes);
        let files = if let TlsChange::Install { accepts_plaintext } = change {
            self.first_files(subject, objects, &nodes, *accepts_plaintext).await?
        } else {
            let files = present.and_then(|present| Files::read(present, &cluster));
            self.next_files(subject, objects, &nodes, files.ok_or_else(|| files_changed(subject))?, change).await?
        };
        let trust_changed = match change {
            TlsChange::Trust => Some(Timestamp::now().to_string()),
            _ => present.and_then(|secret| secret.annotations().get(labels::TRUST_CHANGED)).cloned(),
        };
        let annotation = trust_changed.map(|at| (labels::TRUST_CHANGED, at));
        let metadata = metadata(subject, resources::tls_secret(subject.name), annotation)?;
        apply(subject, files.into_secret(&cluster, metadata)?, present).await
    }

    async fn first_files(
        &self,
        subject: &Subject<'_>,
        objects: &Objects,
        nodes: &NodesSeen,
        accepts_plaintext: bool,
    ) -> Result<Files, Error> {
        let mut bundle = source(subject, objects, None).await?.issue(subject)?;
        // Nodes that run may still use an older certificate.
        let published = objects.trust.as_ref().and_then(|map| map.data.as_ref()?.get(AUTHORITIES));
        bundle.trust(published.and_then(|pem| read_authorities(pem).ok()).unwrap_or_default());
        let rules = self.with_keys(subject, objects, Rules::new(&subject.cluster_name()?, accepts_plaintext)).await?;
        let files = Files { bundle, rules, for_clients: None };
        Ok(self.files_of_spec(subject, &files, nodes).await?.0)
    }

    async fn next_files(
        &self,
        subject: &Subject<'_>,
        objects: &Objects,
        nodes: &NodesSeen,
        mut files: Files,
        change: &TlsChange,
    ) -> Result<Files, Error> {
        let bundle = &mut files.bundle;
        match change {
            TlsChange::Trust => {
                let next = source(subject, objects, Some(bundle)).await?;
                bundle.trust(next.authorities()?);
                bundle.node_hosts.extend(next.node_host());
            }
            TlsChange::Issue { issuer, host } => {
                let next = source(subject, objects, Some(bundle)).await?;
                if next.issuer(&subject.cluster_name()?)? != *issuer || next.node_host() != *host {
                    return Err(files_changed(subject));
                }
                let Bundle { certificate, key, .. } = next.issue(subject)?;
                (bundle.certificate, bundle.key) = (certificate, key);
            }
            TlsChange::Distrust { except } => {
                bundle.authorities.retain(|(authority, _)| except.contains(&authority.fingerprint));
                bundle.node_hosts = bundle.node_host_among(&bundle.node_hosts).into_iter().collect();
            }
            TlsChange::ApplyRules => {
                (files, _) = self.files_of_spec(subject, &files, nodes).await?;
            }
            TlsChange::RefreshKeys => files.rules = self.with_keys(subject, objects, files.rules).await?,
            TlsChange::SetPlaintext { accepted } => files.rules = files.rules.with_plaintext(*accepted),
            _ => {}
        }
        Ok(files)
    }

    /// These rules with the current keys. The operator's own is created if it is missing.
    async fn with_keys(&self, subject: &Subject<'_>, objects: &Objects, rules: Rules) -> Result<Rules, Error> {
        let present = objects.signing_key.as_ref();
        let own = if let Some(own) = present.and_then(signing_key) {
            own
        } else {
            let (pem, metadata) = (TokenKey::create()?, metadata(subject, signing_key_secret(subject.name), None)?);
            apply(subject, secret(metadata, [(SIGNING_KEY, pem.as_str())]), present).await?;
            TokenKey::read(SIGNING_KEY, &pem)?
        };
        rules.with_keys(&self.keys(subject.client).await, &own)
    }
}

fn files_changed(subject: &Subject<'_>) -> Error {
    Error::Changed { object: format!("secret {}", resources::tls_secret(subject.name)) }
}

/// Who issues the next certificate. An issuer existed when the step was planned.
async fn source(subject: &Subject<'_>, objects: &Objects, present: Option<&Bundle>) -> Result<Source, Error> {
    let source = Source::read(subject, objects.authority.as_ref(), present).await?;
    source.ok_or_else(|| Error::Changed { object: "the source of certificates".to_owned() })
}

/// Creates an authority, if it is still needed. Nodes trust it only after further steps.
async fn create_authority(subject: &Subject<'_>, present: Option<&Secret>) -> Result<(), Error> {
    if !lacks_authority(subject, present) {
        return Ok(());
    }
    let Issued { certificate, key } = Authority::create(&subject.cluster_name()?, AUTHORITY_LIFETIME)?;
    let rotation = subject.rotation().map(|value| (labels::ROTATE_CA, value.clone()));
    let metadata = metadata(subject, resources::authority_secret(subject.name), rotation)?;
    apply(subject, secret(metadata, [(CERTIFICATE, certificate.as_str()), (KEY, key.as_str())]), present).await
}

/// Copies the authorities to the ConfigMap for clients.
async fn publish_trust(subject: &Subject<'_>, objects: &Objects) -> Result<(), Error> {
    let files = objects.files.as_ref().ok_or_else(|| files_changed(subject))?;
    let authorities = text(files, AUTHORITIES).unwrap_or_default().to_owned();
    let map = ConfigMap {
        metadata: metadata(subject, resources::trust_config_map(subject.name), None)?,
        data: Some([(AUTHORITIES.to_owned(), authorities)].into()),
        ..ConfigMap::default()
    };
    apply(subject, map, objects.trust.as_ref()).await
}
