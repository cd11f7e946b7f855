//! What the pod templates of mirrors and of lists' Jobs have in common.

use k8s_openapi::api::core::v1::Container;
use kube::api::ObjectMeta;
use serde_json::{Value, json};

use super::{
    PodTemplateError,
    defaults::{add_cpu_request, remove_user_ids},
    merged_unchecked, pod_security_context, pull_secrets,
};
use crate::{api::PodTemplate, labels, resources::Subject};

/// The file in the TLS directory with the token of the pod's service account.
pub(super) const TOKEN_FILE: &str = "token";

/// The template of a pod that is not a node. `owner` is the metadata of the object that has the template; the pod runs as
/// the service account of the same name.
pub(super) fn base_template(
    subject: Subject<'_>,
    owner: ObjectMeta,
    container: &Container,
    volumes: &[Value],
) -> Value {
    let mut pod_labels = owner.labels.unwrap_or_default();
    pod_labels.remove(labels::CLUSTER);
    let mut template = json!({
        "metadata": { "labels": pod_labels, "annotations": owner.annotations.unwrap_or_default() },
        "spec": {
            "serviceAccountName": owner.name,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "securityContext": pod_security_context(),
            "imagePullSecrets": pull_secrets(subject).unwrap_or_default(),
            "containers": [container],
            "volumes": volumes,
        },
    });
    remove_user_ids(subject, &mut template);
    add_cpu_request(&mut template);
    template
}

/// Merges the user's template, whose field is `path`, over such a template.
pub(super) fn merged_apart_from_nodes(
    ours: &Value,
    theirs: &PodTemplate,
    path: &str,
) -> Result<Value, PodTemplateError> {
    let template = merged_unchecked(ours, theirs, path)?;
    if template["metadata"]["labels"].get(labels::CLUSTER).is_some() {
        let path = format!("{path}.metadata.labels[{}]", labels::CLUSTER);
        return Err(PodTemplateError::Needed { path, reason: "a pod with this label counts as a node" });
    }
    Ok(template)
}

/// The source of [`TOKEN_FILE`] in a projected volume. Only the cluster's nodes accept the token.
pub(super) fn token(subject: Subject<'_>) -> Value {
    let audience = format!("silhouette.dev/{}/{}", subject.namespace, subject.name);
    json!({ "serviceAccountToken": { "audience": audience, "path": TOKEN_FILE } })
}
