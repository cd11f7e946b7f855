//! The Secret that mirrors mount: the nodes' authorities and rules, and a certificate that gives no rights.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;
use kube::{Client, ResourceExt as _, api::ObjectMeta};
use silhouette_tls::{Authority, Certificate, Issued};

use super::{
    Error, Subject,
    bundle::{ACCESS, AUTHORITIES, CERTIFICATE, KEY, KeyPair},
    files::Files,
    hosts,
    objects::{own, secret},
    source::{CERTIFICATE_LIFETIME, Source},
};
use crate::{
    api::{MirrorsSection, SilhouetteCluster},
    resources,
};

/// The annotation with the fingerprint of the nodes' certificate at the time when the mirrors got theirs. Both are
/// replaced together, so the mirrors' follows each renewal and each new authority.
const ISSUED_WITH: &str = "silhouette.dev/issued-with";

/// The Secret as it should be, with this metadata.
pub(crate) async fn mirror_secret(
    client: &Client,
    cluster: &SilhouetteCluster,
    mirrors: &MirrorsSection,
    mut metadata: ObjectMeta,
) -> Result<Secret, Error> {
    let subject = Subject::new(client, cluster);
    let (name, of_nodes) = (subject.cluster_name()?, resources::tls_secret(subject.name));
    let files = own::<Secret>(&subject, &of_nodes).await?.and_then(|secret| Files::read(&secret, &name));
    let Files { bundle, rules, .. } = files.ok_or(Error::Changed { object: format!("secret {of_nodes}") })?;
    let (authorities, access) = (bundle.authorities_text(), rules.with_public_series(&mirrors.public_series).text()?);
    let mut files = vec![(AUTHORITIES, &*authorities), (ACCESS, &*access)];
    if mirrors.secret_name.is_some() {
        return Ok(secret(metadata, files));
    }
    let issued_with = bundle.leaf()?.fingerprint.to_string();
    let present = own::<Secret>(&subject, &resources::mirror(subject.name)).await?;
    let current = present.filter(|present| present.annotations().get(ISSUED_WITH) == Some(&issued_with));
    let hosts = hosts::of_mirrors(cluster, &bundle.node_hosts);
    let pair = match current.and_then(|current| KeyPair::read(&current, CERTIFICATE, KEY)) {
        Some(pair) if has_hosts(&pair, &hosts) => pair,
        _ => issue(&subject, hosts).await?,
    };
    metadata.annotations.get_or_insert_default().insert(ISSUED_WITH.to_owned(), issued_with);
    files.extend([(CERTIFICATE, pair.certificate.as_str()), (KEY, pair.key.as_str())]);
    Ok(secret(metadata, files))
}

fn has_hosts(pair: &KeyPair, hosts: &BTreeSet<String>) -> bool {
    let chain = Certificate::read_all(CERTIFICATE, pair.certificate.as_bytes()).unwrap_or_default();
    chain.into_iter().next().is_some_and(|own| BTreeSet::from_iter(own.hosts) == *hosts)
}

async fn issue(subject: &Subject<'_>, hosts: BTreeSet<String>) -> Result<KeyPair, Error> {
    let name = resources::authority_secret(subject.name);
    let Some(Source::Managed { authority, .. }) = own(subject, &name).await?.as_ref().and_then(Source::managed) else {
        // The planner is about to create it.
        return Err(Error::Changed { object: format!("secret {name}") });
    };
    let (hosts, valid) = (Vec::from_iter(hosts), Authority::valid_for(CERTIFICATE_LIFETIME));
    let Issued { certificate, key } = authority.issue_to_server(&hosts, &valid)?;
    Ok(KeyPair { certificate, key })
}
