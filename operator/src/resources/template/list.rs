//! Builds the pod template of a list's Jobs, and merges `spec.lists[].podTemplate` over it.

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
    resources::{self, LIST_CONTAINER, Port, ResourcesError, Subject, TLS_DIRECTORY, TLS_VOLUME},
};

/// The volume with the signing key and the headers, and their names in it and in their Secrets.
const SECRETS_VOLUME: &str = "silhouette-list";
const SECRETS_DIRECTORY: &str = "/etc/silhouette-list";
const SIGNING_KEY_FILE: &str = "signing.key";
const HEADERS_FILE: &str = "headers";

/// The volume to which the hashes of a large list are written, since the container's own file system is read-only.
const TEMPORARY_VOLUME: &str = "silhouette-tmp";
const TEMPORARY_DIRECTORY: &str = "/tmp";

/// A Job that is stopped must not go on to replace a newer list, or to undo a rollback.
const TERMINATION_GRACE_SECONDS: i64 = 2;

/// `metadata` is that of the list's `CronJob`.
pub(in crate::resources) fn list_template(
    subject: Subject<'_>,
    list: &ListEntry,
    metadata: ObjectMeta,
) -> Result<Value, ResourcesError> {
    let projected = |sources: Vec<Value>| json!({ "defaultMode": READ_BY_GROUP, "sources": sources });
    let mut volumes = vec![json!({ "name": TEMPORARY_VOLUME, "emptyDir": {} })];
    let mut mounts = vec![mount(TEMPORARY_VOLUME, TEMPORARY_DIRECTORY, None)];
    for (name, directory, sources) in
        [(TLS_VOLUME, TLS_DIRECTORY, credentials(subject)), (SECRETS_VOLUME, SECRETS_DIRECTORY, secrets(list))]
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
        args: Some(arguments(list)),
        env: Some(environment(subject)),
        resources: Some(resources(&list.resources.clone().unwrap_or_default())),
        security_context: Some(container_security_context()),
        // Puts the error into the pod's status, so that the operator needs no permission to read logs.
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        volume_mounts: Some(mounts),
        ..Container::default()
    };
    let mut template = base_template(subject, metadata, &container, &volumes);
    template["spec"]["restartPolicy"] = json!("Never");
    template["spec"]["terminationGracePeriodSeconds"] = json!(TERMINATION_GRACE_SECONDS);
    Ok(merged_apart_from_nodes(&template, &list.pod_template, &format!("lists[{}].podTemplate", list.name))?)
}

fn arguments(list: &ListEntry) -> Vec<String> {
    let file = |secret: &Option<String>, name| secret.as_ref().map(|_| format!("{SECRETS_DIRECTORY}/{name}"));
    let flags = [
        ("from", Some(list.url.clone())),
        ("keys", list.keys.map(|kind| kind.as_str().to_owned())),
        ("column", list.column.clone()),
        ("min-keys", list.min_keys.map(|count| count.to_string())),
        ("sign-with", file(&list.signing_key_secret_name, SIGNING_KEY_FILE)),
        ("http-header-file", file(&list.secret_name, HEADERS_FILE)),
    ];
    let flags = flags.into_iter().filter_map(|(flag, value)| Some(format!("--{flag}={}", value?)));
    let all = ["series", "publish", &list.name].map(str::to_owned).into_iter().chain(flags).chain(list.args.clone());
    // Kubernetes replaces `$(NAME)` with a variable's value, and `$$` with `$`.
    all.map(|argument| argument.replace('$', "$$")).collect()
}

fn environment(subject: Subject<'_>) -> Vec<EnvVar> {
    let service = format!("{}.{}.svc:{}", resources::main(subject.name), subject.namespace, Port::Client.number());
    let mut variables =
        vec![variable("TMPDIR", TEMPORARY_DIRECTORY.to_owned()), variable("SILHOUETTECTL_ENDPOINTS", service)];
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

/// The sources of the list's own files. Other entries of their Secrets are not mounted.
fn secrets(list: &ListEntry) -> Vec<Value> {
    let files = [(&list.signing_key_secret_name, SIGNING_KEY_FILE), (&list.secret_name, HEADERS_FILE)];
    let source = |(secret, file): (&Option<String>, &str)| {
        Some(json!({ "secret": { "name": secret.as_ref()?, "items": [{ "key": file, "path": file }] } }))
    };
    files.into_iter().filter_map(source).collect()
}
