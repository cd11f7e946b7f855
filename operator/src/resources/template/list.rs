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
    resources::{self, HEADERS_FILE, LIST_CONTAINER, Port, ResourcesError, Subject, TLS_DIRECTORY, TLS_VOLUME},
};

/// The volume with the signing key, the URL and the headers, and their names in it and in their Secrets.
const SECRETS_VOLUME: &str = "silhouette-list";
const SECRETS_DIRECTORY: &str = "/etc/silhouette-list";
const SIGNING_KEY_FILE: &str = "signing.key";
const URL_FILE: &str = "url";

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
    has_headers: bool,
    metadata: ObjectMeta,
) -> Result<Value, ResourcesError> {
    let files = secret_files(list, has_headers);
    let secrets = files.iter().map(SecretFile::source).collect();
    let projected = |sources: Vec<Value>| json!({ "defaultMode": READ_BY_GROUP, "sources": sources });
    let mut volumes = vec![json!({ "name": TEMPORARY_VOLUME, "emptyDir": {} })];
    let mut mounts = vec![mount(TEMPORARY_VOLUME, TEMPORARY_DIRECTORY, None)];
    for (name, directory, sources) in
        [(TLS_VOLUME, TLS_DIRECTORY, credentials(subject)), (SECRETS_VOLUME, SECRETS_DIRECTORY, secrets)]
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
        args: Some(arguments(list, &files)),
        env: Some(environment(subject, list)),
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

fn arguments(list: &ListEntry, files: &[SecretFile<'_>]) -> Vec<String> {
    let flags = [
        ("from", list.url.clone()),
        ("keys", list.keys.map(|kind| kind.as_str().to_owned())),
        ("column", list.column.clone()),
        ("min-keys", list.min_keys.map(|count| count.to_string())),
    ];
    let flags = flags.into_iter().filter_map(|(flag, value)| Some(format!("--{flag}={}", value?)));
    let flags = flags.chain(files.iter().map(|file| format!("--{}={SECRETS_DIRECTORY}/{}", file.flag, file.entry)));
    let all = ["series", "publish", &list.name].map(str::to_owned).into_iter().chain(flags).chain(list.args.clone());
    // Kubernetes replaces `$(NAME)` with a variable's value, and `$$` with `$`.
    all.map(|argument| argument.replace('$', "$$")).collect()
}

fn environment(subject: Subject<'_>, list: &ListEntry) -> Vec<EnvVar> {
    let service = format!("{}.{}.svc:{}", resources::main(subject.name), subject.namespace, Port::Client.number());
    let mut variables =
        vec![variable("TMPDIR", TEMPORARY_DIRECTORY.to_owned()), variable("SILHOUETTECTL_ENDPOINTS", service)];
    // Not as flags, which an image of version 0.5 would refuse.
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

/// An entry of a Secret, and the flag that names its file. Other entries are not mounted.
struct SecretFile<'a> {
    secret: &'a str,
    entry: &'static str,
    flag: &'static str,
}

impl SecretFile<'_> {
    fn source(&self) -> Value {
        json!({ "secret": { "name": self.secret, "items": [{ "key": self.entry, "path": self.entry }] } })
    }
}

fn secret_files(list: &ListEntry, has_headers: bool) -> Vec<SecretFile<'_>> {
    let files = [
        (list.signing_key_secret_name.as_deref(), SIGNING_KEY_FILE, "sign-with"),
        (list.secret_name.as_deref().filter(|_| list.url.is_none()), URL_FILE, "from-url-file"),
        (list.secret_name.as_deref().filter(|_| has_headers), HEADERS_FILE, "http-header-file"),
    ];
    files.into_iter().filter_map(|(secret, entry, flag)| Some(SecretFile { secret: secret?, entry, flag })).collect()
}
