//! Builds the pod template of mirrors, and merges `spec.mirrors.podTemplate` over it.

use k8s_openapi::api::core::v1::Container;
use serde_json::{Value, json};

use super::{
    READ_BY_GROUP, TERMINATION_GRACE_SECONDS, container_port,
    defaults::{HOSTNAME, add_memory_limit, listen_on_ipv6},
    mount, resources, server,
    shared::{TOKEN_FILE, base_template, merged_apart_from_nodes, token},
    traces, variable,
};
use crate::{
    api::MirrorsSection,
    labels,
    resources::{self, Port, ResourcesError, Subject, TLS_DIRECTORY, TLS_VOLUME, mirrors::ports},
};

pub(in crate::resources) fn mirror_template(
    subject: Subject<'_>,
    mirrors: &MirrorsSection,
    uses_ipv6: bool,
) -> Result<Value, ResourcesError> {
    let (mut metadata, selector) = (subject.mirror_metadata(), labels::mirror_selector(subject.name));
    metadata.labels.get_or_insert_default().extend(selector.clone());
    let volumes = Vec::from_iter(subject.has_tls().then(|| credentials(subject, mirrors)));
    let mut template = base_template(subject, metadata, &container(subject, mirrors), &volumes);
    template["spec"]["terminationGracePeriodSeconds"] = json!(TERMINATION_GRACE_SECONDS);
    template["spec"]["topologySpreadConstraints"] = json!([{
        "topologyKey": HOSTNAME,
        "whenUnsatisfiable": "ScheduleAnyway",
        "maxSkew": 1,
        "labelSelector": { "matchLabels": selector },
    }]);
    add_memory_limit(&mut template);
    if uses_ipv6 {
        listen_on_ipv6(&mut template);
    }
    Ok(merged_apart_from_nodes(&template, &mirrors.pod_template, "mirrors.podTemplate")?)
}

/// The container of a node, with the image, the probes and the security context that mirrors share.
fn container(subject: Subject<'_>, mirrors: &MirrorsSection) -> Container {
    let contact_timeout = mirrors.contact_timeout_seconds.map(|seconds| format!("{seconds}s"));
    let contact_timeout = contact_timeout.map(|time| variable("SILHOUETTE__MIRROR__CONTACT_TIMEOUT", time));
    let public = Some(&mirrors.public_series).filter(|series| !series.is_empty());
    let public = public.map(|series| variable("SILHOUETTE_PUBLIC_SERIES", series.join(",")));
    let open = subject.spec.lists.iter().filter(|list| list.public_downloads == Some(true));
    let open: Vec<_> = open.map(|list| list.name.as_str()).collect();
    let downloads = (!open.is_empty()).then(|| variable("SILHOUETTE_PUBLIC_DOWNLOADS", open.join(",")));
    Container {
        args: Some(arguments(subject, mirrors)),
        env: Some(contact_timeout.into_iter().chain(public).chain(downloads).chain(traces(subject)).collect()),
        ports: Some(ports(mirrors).into_iter().map(container_port).collect()),
        resources: Some(resources(&mirrors.resources.clone().unwrap_or_default())),
        volume_mounts: subject.has_tls().then(|| vec![mount(TLS_VOLUME, TLS_DIRECTORY, Some(true))]),
        // A mirror has no data to recover.
        startup_probe: None,
        ..server(subject)
    }
}

fn arguments(subject: Subject<'_>, mirrors: &MirrorsSection) -> Vec<String> {
    let mut arguments = vec![
        "mirror".to_owned(),
        format!("--of={}.{}.svc:{}", resources::main(subject.name), subject.namespace, Port::Client.number()),
        "--log-format=json".to_owned(),
        format!("--log-level={}", subject.spec.monitoring.logs.level.as_str()),
    ];
    for (flag, list) in
        [("series", &mirrors.all_series()), ("rounds", &mirrors.rounds), ("web-origins", &mirrors.origins)]
    {
        arguments.extend((!list.is_empty()).then(|| format!("--{flag}={}", list.join(","))));
    }
    arguments
        .extend(ports(mirrors).into_iter().map(|port| format!("--{}-addr=0.0.0.0:{}", port.name(), port.number())));
    if subject.has_tls() {
        arguments.extend([format!("--tls-dir={TLS_DIRECTORY}"), format!("--token-file={TLS_DIRECTORY}/{TOKEN_FILE}")]);
    } else {
        arguments.push("--insecure".to_owned());
    }
    arguments
}

/// The volume with the rules, the mirrors' own certificate, and a token for the nodes.
fn credentials(subject: Subject<'_>, mirrors: &MirrorsSection) -> Value {
    let files = |secret: &str, names: [&str; 2]| json!({ "secret": { "name": secret, "items": names.map(|name| json!({ "key": name, "path": name })) } });
    let own = resources::mirror(subject.name);
    let sources = [
        files(&own, ["ca.crt", "access.yaml"]),
        files(mirrors.secret_name.as_ref().unwrap_or(&own), ["tls.crt", "tls.key"]),
        token(subject),
    ];
    json!({ "name": TLS_VOLUME, "projected": { "defaultMode": READ_BY_GROUP, "sources": sources } })
}
