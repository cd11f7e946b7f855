//! Asks cert-manager for a certificate.

use std::{net::IpAddr, time::Duration};

use kube::{
    Api, ResourceExt as _,
    api::{ApiResource, DynamicObject},
    core::GroupVersionKind,
};
use serde_json::{Value, json};
use silhouette_tls::{ClusterName, Identity};

use super::{
    Error, Subject, hosts,
    objects::{APPLIED, digest},
};
use crate::{
    api::{KeyAlgorithm, NameKind, PrivateKeyTemplate, SilhouetteCluster},
    ownership, resources,
};

fn requests(subject: &Subject<'_>) -> Api<DynamicObject> {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"));
    Api::namespaced_with(subject.client.clone(), subject.namespace, &kind)
}

/// The certificate that nodes need, as cert-manager describes it.
fn spec(cluster: &SilhouetteCluster, name: ClusterName) -> Result<Value, Error> {
    let issuer = cluster.spec.tls.issuer_ref.as_ref();
    let issuer = issuer.ok_or_else(|| Error::Invalid("tls.issuerRef is missing".to_owned()))?;
    let template = cluster.spec.tls.certificate_template.clone().unwrap_or_default();
    let (addresses, names): (Vec<String>, Vec<String>) =
        hosts::requested(cluster).into_iter().partition(|host| host.parse::<IpAddr>().is_ok());
    let uri = (!template.omitted_names.contains(&NameKind::Uri)).then(|| [Identity::node(name).to_string()]);
    let mut spec = json!({
        "secretName": resources::issued_secret(&cluster.name_any()),
        "secretTemplate": template.secret_template,
        "issuerRef": {
            "name": issuer.name,
            "kind": issuer.kind.as_deref().unwrap_or("Issuer"),
            "group": issuer.group.as_deref().unwrap_or("cert-manager.io"),
        },
        "subject": template.subject,
        "commonName": template.common_name,
        "uris": uri,
        "dnsNames": names,
        "ipAddresses": addresses,
        // Nodes are servers to clients, and clients to each other.
        "usages": ["digital signature", "server auth", "client auth"],
        "privateKey": private_key(template.private_key.unwrap_or_default()),
        "duration": go_duration(template.duration.as_deref().unwrap_or("2160h"))?,
        // Without it, cert-manager renews a certificate after two thirds of its time.
        "renewBefore": match (&template.renew_before, &template.duration) {
            (None, Some(_)) => None,
            (renew_before, _) => Some(go_duration(renew_before.as_deref().unwrap_or("720h"))?),
        },
    });
    drop_empty_fields(&mut spec);
    Ok(spec)
}

fn private_key(PrivateKeyTemplate { algorithm, size, encoding }: PrivateKeyTemplate) -> Value {
    let algorithm = algorithm.unwrap_or(KeyAlgorithm::Ecdsa);
    let size = size.or((algorithm == KeyAlgorithm::Ecdsa).then_some(256));
    json!({ "algorithm": algorithm, "size": size, "encoding": encoding, "rotationPolicy": "Always" })
}

/// A duration as Go prints it. cert-manager may write any other form back in this one.
fn go_duration(text: &str) -> Result<String, Error> {
    let invalid = |error| Error::Invalid(format!("tls.certificateTemplate: {text:?} is not a duration: {error}"));
    let seconds = humantime::parse_duration(text).map_err(invalid)?.as_secs();
    let hours = if seconds >= 3600 { format!("{}h", seconds / 3600) } else { String::new() };
    Ok(format!("{hours}{}m{}s", seconds / 60 % 60, seconds % 60))
}

/// cert-manager stores no empty fields, so they would always differ.
fn drop_empty_fields(value: &mut Value) {
    let Value::Object(fields) = value else { return };
    fields.values_mut().for_each(drop_empty_fields);
    fields.retain(|_, field| ![json!(null), json!([]), json!({})].contains(field));
}

/// The whole Certificate.
fn request(subject: &Subject<'_>) -> Result<Value, Error> {
    let mut request = json!({
        "apiVersion": "cert-manager.io/v1",
        "kind": "Certificate",
        "metadata": resources::metadata(subject.cluster, subject.name.to_owned())?,
        "spec": spec(subject.cluster, subject.cluster_name()?)?,
    });
    request["metadata"]["annotations"][APPLIED] = digest(&request).into();
    Ok(request)
}

/// The state of the Certificate.
#[derive(Debug, Default)]
pub(super) struct RequestSeen {
    /// Whether cert-manager was asked for what the spec needs.
    pub(super) is_current: bool,
    /// Why its last attempt to issue that was denied or has failed.
    pub(super) refusal: Option<String>,
}

pub(super) async fn observe(subject: &Subject<'_>) -> Result<RequestSeen, Error> {
    let present = requests(subject).get_opt(subject.name).await;
    let present = present.map_err(Error::of(format!("certificate {}", subject.name)))?;
    let Some(present) = present else { return Ok(RequestSeen::default()) };
    let desired = request(subject)?;
    let applied = present.annotations().get(APPLIED).map(String::as_str);
    let is_current = applied == desired["metadata"]["annotations"][APPLIED].as_str()
        && includes(&present.data["spec"], &desired["spec"]);
    Ok(RequestSeen { is_current, refusal: refusal(&present.data["status"]) })
}

/// Why the last attempt to issue a Certificate with this status was denied or has failed.
fn refusal(status: &Value) -> Option<String> {
    let issuing = status["conditions"].as_array()?.iter().find(|condition| condition["type"] == "Issuing")?;
    // On success, cert-manager removes the condition, or with its feature `ServerSideApply` gives it this reason.
    let has_failed = issuing["status"] == "False" && issuing["reason"] != "Issued";
    has_failed.then(|| ["reason", "message"].map(|field| issuing[field].as_str().unwrap_or_default()).join(": "))
}

/// How long before its end the spec asks for a certificate to be renewed, if it says so.
pub(super) fn renew_before(cluster: &SilhouetteCluster) -> Option<Duration> {
    humantime::parse_duration(cluster.spec.tls.certificate_template.as_ref()?.renew_before.as_ref()?).ok()
}

/// Compares values, and ignores the fields that cert-manager or an admission policy has added.
fn includes(present: &Value, desired: &Value) -> bool {
    match desired {
        Value::Object(fields) => fields.iter().all(|(name, field)| includes(&present[name], field)),
        _ => present == desired,
    }
}

pub(super) async fn apply(subject: &Subject<'_>) -> Result<(), Error> {
    let (requests, object) = (requests(subject), format!("certificate {}", subject.name));
    if let Some(present) = requests.get_opt(subject.name).await.map_err(Error::of(&object))?
        && !present.owner_references().iter().any(|owner| ownership::is_cluster(owner, subject.name))
        && !ownership::is_unclaimed(&present.metadata, subject.name)
    {
        return Err(Error::Foreign { object, cluster: subject.name.to_owned() });
    }
    match ownership::apply(&requests, subject.name, &request(subject)?).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if status.is_not_found() => {
            Err(Error::Invalid("tls.mode is CertManager, but cert-manager is not installed".to_owned()))
        }
        Err(error) => Err(Error::of(object)(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requested(template: &Value) -> Value {
        let tls = json!({ "mode": "CertManager", "issuerRef": { "name": "corp" }, "certificateTemplate": template });
        let resource = json!({ "image": { "name": "s:1" }, "storage": { "size": "1Gi" }, "tls": tls });
        let mut cluster = SilhouetteCluster::new("demo", serde_json::from_value(resource).expect("a spec"));
        cluster.metadata.namespace = Some("graphs".to_owned());
        spec(&cluster, "graphs.demo".parse().expect("a name")).expect("a request")
    }

    /// Any difference would make cert-manager issue every cluster's certificate again.
    #[test]
    fn without_a_template_the_request_is_that_of_version_0_2() {
        let mut names = Vec::new();
        for service in ["demo", "demo-retrieval", "demo-headless", "*.demo-headless"] {
            let domains = ["", ".graphs", ".graphs.svc", ".graphs.svc.cluster.local"];
            names.extend(domains.map(|domain| format!("{service}{domain}")));
        }
        names.retain(|name| name != "*.demo-headless");
        names.push("localhost".to_owned());
        let expected = json!({
            "secretName": "demo-issued",
            "issuerRef": { "name": "corp", "kind": "Issuer", "group": "cert-manager.io" },
            "uris": ["spiffe://silhouette/graphs.demo/node"],
            "dnsNames": names,
            "ipAddresses": ["127.0.0.1", "::1"],
            "usages": ["digital signature", "server auth", "client auth"],
            "privateKey": { "algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always" },
            "duration": "2160h0m0s",
            "renewBefore": "720h0m0s",
        });
        assert_eq!(requested(&Value::Null), expected);
    }

    #[test]
    fn a_certificate_that_was_issued_is_not_refused() {
        let after = |reason| {
            refusal(
                &json!({ "conditions": [{ "type": "Issuing", "status": "False", "reason": reason, "message": "why" }] }),
            )
        };
        assert_eq!(["Issued", "Denied"].map(after), [None, Some("Denied: why".to_owned())]);
    }

    #[test]
    fn defaults_that_do_not_fit_a_template_are_left_out() {
        let request = requested(&json!({ "duration": "24h", "privateKey": { "algorithm": "RSA" }, "subject": {} }));
        assert_eq!(request["privateKey"], json!({ "algorithm": "RSA", "rotationPolicy": "Always" }));
        assert_eq!((request.get("renewBefore"), request.get("subject")), (None, None));
        let request = requested(&json!({ "duration": "90m", "renewBefore": "30m" }));
        assert_eq!((&request["duration"], &request["renewBefore"]), (&json!("1h30m0s"), &json!("30m0s")));
    }
}
