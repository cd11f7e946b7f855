//! Builds the pod template of a list's Jobs, and merges `spec.lists[].podTemplate` over it.

mod arguments;

use std::collections::BTreeSet;

use arguments::{Arguments, FILES_DIRECTORY};
use k8s_openapi::api::core::v1::{Container, EnvVar};
use kube::api::ObjectMeta;
use serde_json::{Value, json};

use super::{
    READ_BY_GROUP, container_security_context, mount, resources,
    shared::{TOKEN_FILE, base_template, merged_apart_from_nodes, token},
    variable,
};
use crate::{
    api::ListEntry,
    labels,
    resources::{self, LIST_CONTAINER, Port, ResourcesError, Subject, TLS_DIRECTORY, TLS_VOLUME},
};

/// The volume with the files that the arguments name.
const FILES_VOLUME: &str = "silhouette-list";

/// The kubelet copies this file into the pod's status.
const TERMINATION_MESSAGE_FILE: &str = "/dev/termination-log";

/// The volume to which the hashes of a large list are written, since the container's own file system is read-only.
const TEMPORARY_VOLUME: &str = "silhouette-tmp";
const TEMPORARY_DIRECTORY: &str = "/tmp";

/// A Job that is stopped must not go on to replace a newer list, or to undo a rollback.
const TERMINATION_GRACE_SECONDS: i64 = 2;

/// `metadata` is that of the list's `CronJob`.
pub(in crate::resources) fn list_template(
    subject: Subject<'_>,
    list: &ListEntry,
    with_headers: &BTreeSet<String>,
    metadata: ObjectMeta,
) -> Result<Value, ResourcesError> {
    let Arguments { words, files } = Arguments::of(list, with_headers);
    let projected = |sources: Vec<Value>| json!({ "defaultMode": READ_BY_GROUP, "sources": sources });
    let mut volumes = vec![json!({ "name": TEMPORARY_VOLUME, "emptyDir": {} })];
    let mut mounts = vec![mount(TEMPORARY_VOLUME, TEMPORARY_DIRECTORY, None)];
    for (name, directory, sources) in
        [(TLS_VOLUME, TLS_DIRECTORY, credentials(subject)), (FILES_VOLUME, FILES_DIRECTORY, files)]
    {
        if !sources.is_empty() {
            volumes.push(json!({ "name": name, "projected": projected(sources) }));
            mounts.push(mount(name, directory, Some(true)));
        }
    }
    let container = Container {
        name: LIST_CONTAINER.to_owned(),
        image: Some(subject.spec.image.name.clone()),
        image_pull_policy: Some(subject.spec.image.pull_policy.as_str().to_owned()),
        command: Some(vec!["silhouettectl".to_owned()]),
        args: Some(words),
        env: Some(environment(subject, list)),
        resources: Some(resources(&list.resources.clone().unwrap_or_default())),
        security_context: Some(container_security_context()),
        // Puts the error into the pod's status, so that the operator needs no permission to read logs.
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        volume_mounts: Some(mounts),
        ..Container::default()
    };
    let mut template = base_template(subject, metadata, &container, &volumes);
    if !list.allow.is_empty() {
        template["metadata"]["annotations"][labels::ALLOW] = json!(list.allow.join("\n") + "\n");
    }
    template["spec"]["restartPolicy"] = json!("Never");
    template["spec"]["terminationGracePeriodSeconds"] = json!(TERMINATION_GRACE_SECONDS);
    Ok(merged_apart_from_nodes(&template, &list.pod_template, &format!("lists[{}].podTemplate", list.name))?)
}

fn environment(subject: Subject<'_>, list: &ListEntry) -> Vec<EnvVar> {
    let service = format!("{}.{}.svc:{}", resources::main(subject.name), subject.namespace, Port::Client.number());
    let mut variables =
        vec![variable("TMPDIR", TEMPORARY_DIRECTORY.to_owned()), variable("SILHOUETTECTL_ENDPOINTS", service)];
    variables.push(variable("SILHOUETTECTL_JOB_REPORT", TERMINATION_MESSAGE_FILE.to_owned()));
    variables.extend(list.public_key.clone().map(|key| variable("SILHOUETTECTL_PUBLISH_PUBLIC_KEY", key)));
    // Those addresses lead through a gateway, and nodes may show the certificate of another CA there.
    if subject.spec.network.as_ref().is_some_and(|network| network.advertised_address.is_some()) {
        variables.push(variable("SILHOUETTECTL_NO_DISCOVERY", "true".to_owned()));
    }
    if subject.has_tls() {
        variables.push(variable("SILHOUETTECTL_CACERT", format!("{TLS_DIRECTORY}/ca.crt")));
        variables.push(variable("SILHOUETTECTL_TOKEN_FILE", format!("{TLS_DIRECTORY}/{TOKEN_FILE}")));
    }
    variables
}

/// The sources of the nodes' CA, and of a token for them.
fn credentials(subject: Subject<'_>) -> Vec<Value> {
    if !subject.has_tls() {
        return Vec::new();
    }
    vec![json!({ "configMap": { "name": resources::trust_config_map(subject.name) } }), token(subject)]
}
