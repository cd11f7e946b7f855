//! Asks cert-manager for a certificate.

use kube::{
    Api,
    api::{ApiResource, DynamicObject, Patch, PatchParams},
    core::GroupVersionKind,
};
use serde_json::{Value, json};
use silhouette_tls::Identity;

use super::{Error, Subject, source::hosts};
use crate::{labels::FIELD_MANAGER, resources};

fn requests(subject: &Subject<'_>) -> Api<DynamicObject> {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"));
    Api::namespaced_with(subject.client.clone(), subject.namespace, &kind)
}

/// The certificate that nodes need, as cert-manager describes it.
fn spec(subject: &Subject<'_>) -> Result<Value, Error> {
    let issuer = subject.cluster.spec.tls.issuer_ref.as_ref();
    let issuer = issuer.ok_or_else(|| Error::Invalid("tls.issuerRef is missing".to_owned()))?;
    let (addresses, names): (Vec<String>, Vec<String>) =
        hosts(subject).into_iter().partition(|host| host.parse::<std::net::IpAddr>().is_ok());
    Ok(json!({
        "secretName": resources::issued_secret(subject.name),
        "issuerRef": {
            "name": issuer.name,
            "kind": issuer.kind.as_deref().unwrap_or("Issuer"),
            "group": issuer.group.as_deref().unwrap_or("cert-manager.io"),
        },
        "uris": [Identity::node(subject.cluster_name()?).to_string()],
        "dnsNames": names,
        "ipAddresses": addresses,
        // Nodes are servers to clients, and clients to each other.
        "usages": ["digital signature", "server auth", "client auth"],
        "privateKey": { "algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always" },
        "duration": "2160h0m0s",
        "renewBefore": "720h0m0s",
    }))
}

/// Whether cert-manager was asked for what the spec needs.
pub(super) async fn is_current(subject: &Subject<'_>) -> Result<bool, Error> {
    let present = requests(subject).get_opt(subject.name).await;
    let present = present.map_err(Error::of(format!("certificate {}", subject.name)))?;
    let Some(present) = present else { return Ok(false) };
    let desired = spec(subject)?;
    // Ignore the defaults that cert-manager fills in.
    Ok(desired.as_object().into_iter().flatten().all(|(field, value)| present.data["spec"][field] == *value))
}

pub(super) async fn apply(subject: &Subject<'_>) -> Result<(), Error> {
    let request = json!({
        "apiVersion": "cert-manager.io/v1",
        "kind": "Certificate",
        "metadata": resources::metadata(subject.cluster, subject.name.to_owned())?,
        "spec": spec(subject)?,
    });
    let parameters = PatchParams::apply(FIELD_MANAGER).force();
    match requests(subject).patch(subject.name, &parameters, &Patch::Apply(&request)).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if status.is_not_found() => {
            Err(Error::Invalid("tls.mode is CertManager, but cert-manager is not installed".to_owned()))
        }
        Err(error) => Err(Error::of(format!("certificate {}", subject.name))(error)),
    }
}
