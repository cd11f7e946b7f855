//! Builds the pod template, and merges `spec.podTemplate` over it.

mod defaults;
mod list;
mod merge;
mod mirror;
mod shared;

pub(super) use defaults::{listen_on_ipv6, node_template};
use k8s_openapi::{
    api::core::v1::{
        Capabilities, ConfigMapVolumeSource, Container, ContainerPort, EnvVar, EnvVarSource, HTTPGetAction,
        LocalObjectReference, ObjectFieldSelector, PodSecurityContext, PodSpec, PodTemplateSpec, Probe,
        ResourceRequirements, SeccompProfile, SecretVolumeSource, SecurityContext, Toleration,
        TopologySpreadConstraint, Volume, VolumeMount,
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta, util::intstr::IntOrString},
};
pub(super) use list::list_template;
use merge::UnnamedElement;
pub(super) use mirror::mirror_template;
use serde_json::Value;
use thiserror::Error;

use super::{
    CONFIGURATION_DIRECTORY, CONFIGURATION_FILE, CONFIGURATION_VOLUME, DATA_DIRECTORY, DATA_VOLUME, Port,
    SERVER_CONTAINER, Subject, TLS_DIRECTORY, TLS_VOLUME,
};
use crate::{
    api,
    api::{PodTemplate, ResourcesSection, TaintEffect, TolerationOperator, TopologySpread, WhenUnsatisfiable},
    labels,
};

/// The name of the field in errors.
const PATH: &str = "podTemplate";

/// Termination grace period of a pod, in seconds. By default, a node continues serving for 5 s, transfers leadership
/// for up to 5 s, and finishes calls for up to 20 s; the rest is for a snapshot.
const TERMINATION_GRACE_SECONDS: i64 = 60;

/// Mode of the files with keys, which processes read through the pod's `fsGroup`.
const READ_BY_GROUP: i32 = 0o440;

/// Errors of a `spec.podTemplate` that does not result in a valid template.
#[derive(Debug, Clone, Error, PartialEq, Eq)]
pub enum PodTemplateError {
    /// An element of a list cannot be merged.
    #[error(transparent)]
    Unnamed(#[from] UnnamedElement),
    /// The template has an unknown top-level field.
    #[error("`podTemplate.{0}` is not a valid field: a pod template has only `metadata` and `spec`")]
    UnknownPart(String),
    /// The template changes something that the operator relies on.
    #[error("`{path}` is invalid: {reason}")]
    Needed { path: String, reason: &'static str },
}

/// The operator's template `ours` with the user's template merged over it.
fn merged(ours: &Value, theirs: &PodTemplate) -> Result<Value, PodTemplateError> {
    let merged = merged_unchecked(ours, theirs, PATH)?;
    merge::check(ours, &merged)?;
    Ok(merged)
}

/// The same, whatever the user's template changes. `path` is the name of its field in errors.
fn merged_unchecked(ours: &Value, theirs: &PodTemplate, path: &str) -> Result<Value, PodTemplateError> {
    if let Some(part) = theirs.0.keys().find(|part| !["metadata", "spec"].contains(&part.as_str())) {
        return Err(PodTemplateError::UnknownPart(part.clone()));
    }
    let mut merged = ours.clone();
    merge::merge(&mut merged, &Value::Object(theirs.0.clone()), path)?;
    Ok(merged)
}

/// The operator's pod template, with the nodes' ConfigMap of this name.
fn template(subject: Subject<'_>, config_map: &str) -> serde_json::Result<Value> {
    let spec = PodSpec {
        service_account_name: Some(super::service_account(subject.name)),
        automount_service_account_token: Some(false),
        // Otherwise a node would read variables such as SILHOUETTE_SERVICE_HOST, which Kubernetes sets for Services, as
        // its configuration.
        enable_service_links: Some(false),
        termination_grace_period_seconds: Some(TERMINATION_GRACE_SECONDS),
        security_context: Some(pod_security_context()),
        image_pull_secrets: pull_secrets(subject),
        containers: vec![server(subject)],
        volumes: Some(
            [configuration(config_map)].into_iter().chain(subject.has_tls().then(|| tls(subject.name))).collect(),
        ),
        ..placement(subject)
    };
    let metadata =
        ObjectMeta { labels: Some(labels::all(subject.name, &subject.spec.image.name)), ..ObjectMeta::default() };
    let mut template = serde_json::to_value(PodTemplateSpec { metadata: Some(metadata), spec: Some(spec) })?;
    let affinity = &subject.spec.scheduling.affinity;
    if !affinity.is_empty() {
        // Copied as JSON, because typed structs would drop unknown fields.
        template["spec"]["affinity"] = Value::Object(affinity.clone());
    }
    Ok(template)
}

fn pull_secrets(subject: Subject<'_>) -> Option<Vec<LocalObjectReference>> {
    let secrets = &subject.spec.image.pull_secrets;
    (!secrets.is_empty())
        .then(|| secrets.iter().map(|secret| LocalObjectReference { name: secret.name.clone() }).collect())
}

/// The volume with the nodes' configuration.
fn configuration(config_map: &str) -> Volume {
    Volume {
        name: CONFIGURATION_VOLUME.to_owned(),
        config_map: Some(ConfigMapVolumeSource { name: config_map.to_owned(), ..ConfigMapVolumeSource::default() }),
        ..Volume::default()
    }
}

/// The volume with the nodes' certificate and access rules.
fn tls(cluster: &str) -> Volume {
    let secret = SecretVolumeSource {
        secret_name: Some(super::tls_secret(cluster)),
        default_mode: Some(READ_BY_GROUP),
        ..SecretVolumeSource::default()
    };
    Volume { name: TLS_VOLUME.to_owned(), secret: Some(secret), ..Volume::default() }
}

/// Whether a pod was created with TLS.
pub fn has_tls(pod: &PodSpec) -> bool {
    pod.volumes.iter().flatten().any(|volume| volume.name == TLS_VOLUME)
}

/// The environment variable with the pod's name, which identifies a node.
const POD_NAME: &str = "POD_NAME";

fn server(subject: Subject<'_>) -> Container {
    let image = &subject.spec.image;
    Container {
        name: SERVER_CONTAINER.to_owned(),
        image: Some(image.name.clone()),
        image_pull_policy: Some(image.pull_policy.as_str().to_owned()),
        command: Some(vec!["silhouette-server".to_owned()]),
        args: Some(arguments(subject)),
        env: Some(environment(subject)),
        ports: Some(Port::ALL.map(container_port).into()),
        resources: Some(resources(&subject.spec.resources)),
        security_context: Some(container_security_context()),
        startup_probe: Some(probe("/startupz", STARTUP_PERIOD_SECONDS, STARTUP_FAILURES)),
        readiness_probe: Some(probe("/readyz", READINESS_PERIOD_SECONDS, READINESS_FAILURES)),
        liveness_probe: Some(probe("/livez", LIVENESS_PERIOD_SECONDS, LIVENESS_FAILURES)),
        volume_mounts: Some(mounts(subject)),
        ..Container::default()
    }
}

fn mounts(subject: Subject<'_>) -> Vec<VolumeMount> {
    let tls = subject.has_tls().then(|| mount(TLS_VOLUME, TLS_DIRECTORY, Some(true)));
    let others =
        [mount(DATA_VOLUME, DATA_DIRECTORY, None), mount(CONFIGURATION_VOLUME, CONFIGURATION_DIRECTORY, Some(true))];
    others.into_iter().chain(tls).collect()
}

/// A node's flags: its name, by which the operator finds a member's pod, its data directory and its addresses. Flags
/// take precedence over environment variables, so `spec.podTemplate` can set all other options by variables.
fn arguments(subject: Subject<'_>) -> Vec<String> {
    let pod = format!("$({POD_NAME})");
    let addresses = Port::ALL.into_iter().flat_map(|port| {
        let (name, number) = (port.name(), port.number());
        let network = subject.spec.network.as_ref().filter(|_| port == Port::Client);
        let advertised = network.and_then(|network| network.advertised(&pod));
        let advertised = advertised.unwrap_or_else(|| super::address(&pod, subject.name, subject.namespace, port));
        [format!("--{name}-addr=0.0.0.0:{number}"), format!("--advertise-{name}-addr={advertised}")]
    });
    let first = [
        format!("--config={CONFIGURATION_DIRECTORY}/{CONFIGURATION_FILE}"),
        format!("--data-dir={DATA_DIRECTORY}"),
        format!("--name={pod}"),
    ];
    let tls = subject.has_tls().then(|| format!("--tls-dir={TLS_DIRECTORY}"));
    first.into_iter().chain(addresses).chain(tls).collect()
}

fn environment(subject: Subject<'_>) -> Vec<EnvVar> {
    let field = ObjectFieldSelector { field_path: "metadata.name".to_owned(), api_version: Some("v1".to_owned()) };
    let source = EnvVarSource { field_ref: Some(field), ..EnvVarSource::default() };
    let name = EnvVar { name: POD_NAME.to_owned(), value: None, value_from: Some(source) };
    // For `kubectl exec demo-0 -- silhouettectl`.
    let files = [("CACERT", "ca.crt"), ("CERT", "tls.crt"), ("KEY", "tls.key")]
        .map(|(name, file)| variable(&format!("SILHOUETTECTL_{name}"), format!("{TLS_DIRECTORY}/{file}")));
    let files = files.into_iter().filter(|_| subject.has_tls());
    // A client that dials an IP address names no host, and would be shown the certificate for clients.
    let service = format!("{}.{}.svc", super::main(subject.name), subject.namespace);
    let server_name = subject.spec.tls.clients.as_ref().map(|_| variable("SILHOUETTECTL_SERVER_NAME", service));
    [name].into_iter().chain(traces(subject)).chain(files).chain(server_name).collect()
}

fn traces(subject: Subject<'_>) -> Option<EnvVar> {
    let traces = subject.spec.monitoring.traces.as_ref()?;
    Some(variable("OTEL_EXPORTER_OTLP_ENDPOINT", traces.endpoint.clone()))
}

fn variable(name: &str, value: String) -> EnvVar {
    EnvVar { name: name.to_owned(), value: Some(value), value_from: None }
}

fn container_port(port: Port) -> ContainerPort {
    ContainerPort {
        name: Some(port.name().to_owned()),
        container_port: port.number().into(),
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    }
}

/// The memory request equals the limit: under memory pressure, Kubernetes kills pods that use more than they requested.
fn resources(resources: &ResourcesSection) -> ResourceRequirements {
    let memory = || Some(("memory".to_owned(), resources.memory.whole()));
    let cpu = |cores: &crate::api::CpuQuantity| ("cpu".to_owned(), Quantity(cores.0.clone()));
    ResourceRequirements {
        requests: Some(memory().into_iter().chain(resources.cpu.request.as_ref().map(cpu)).collect()),
        limits: Some(memory().into_iter().chain(resources.cpu.limit.as_ref().map(cpu)).collect()),
        claims: None,
    }
}

fn mount(volume: &str, path: &str, read_only: Option<bool>) -> VolumeMount {
    VolumeMount { name: volume.to_owned(), mount_path: path.to_owned(), read_only, ..VolumeMount::default() }
}

/// Timeout of a probe: longer than an fsync on a slow disk, which must not cause a restart.
const PROBE_TIMEOUT_SECONDS: i32 = 5;

/// A node may take an hour to recover its data from disk: 720 times 5 s.
const STARTUP_PERIOD_SECONDS: i32 = 5;
const STARTUP_FAILURES: i32 = 720;

/// A node reports by itself when it stops serving, after its own delay. Three failures mean that it cannot answer at
/// all.
const READINESS_PERIOD_SECONDS: i32 = 2;
const READINESS_FAILURES: i32 = 3;

/// A minute without progress is longer than any load can cause.
const LIVENESS_PERIOD_SECONDS: i32 = 10;
const LIVENESS_FAILURES: i32 = 6;

fn probe(path: &str, period_seconds: i32, failure_threshold: i32) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.to_owned()),
            port: IntOrString::String(Port::Http.name().to_owned()),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(period_seconds),
        failure_threshold: Some(failure_threshold),
        timeout_seconds: Some(PROBE_TIMEOUT_SECONDS),
        ..Probe::default()
    }
}

/// The scheduling constraints of a pod.
fn placement(subject: Subject<'_>) -> PodSpec {
    let scheduling = &subject.spec.scheduling;
    let tolerations: Vec<_> = scheduling.tolerations.iter().map(toleration).collect();
    let spread: Vec<_> = scheduling.topology.iter().map(|topology| constraint(subject, topology)).collect();
    PodSpec {
        node_selector: (!scheduling.node_selector.is_empty()).then(|| scheduling.node_selector.clone()),
        priority_class_name: scheduling.priority_class_name.clone(),
        tolerations: (!tolerations.is_empty()).then_some(tolerations),
        topology_spread_constraints: (!spread.is_empty()).then_some(spread),
        ..PodSpec::default()
    }
}

fn toleration(toleration: &api::Toleration) -> Toleration {
    let operator = match toleration.operator {
        TolerationOperator::Equal => "Equal",
        TolerationOperator::Exists => "Exists",
    };
    let effect = toleration.effect.map(|effect| match effect {
        TaintEffect::NoSchedule => "NoSchedule",
        TaintEffect::PreferNoSchedule => "PreferNoSchedule",
        TaintEffect::NoExecute => "NoExecute",
    });
    Toleration {
        key: toleration.key.clone(),
        operator: Some(operator.to_owned()),
        value: toleration.value.clone(),
        effect: effect.map(str::to_owned),
        toleration_seconds: toleration.toleration_seconds,
    }
}

/// Spreads the cluster's pods over topology domains as evenly as possible.
fn constraint(subject: Subject<'_>, topology: &TopologySpread) -> TopologySpreadConstraint {
    let when_unsatisfiable = match topology.when_unsatisfiable {
        WhenUnsatisfiable::ScheduleAnyway => "ScheduleAnyway",
        WhenUnsatisfiable::DoNotSchedule => "DoNotSchedule",
    };
    TopologySpreadConstraint {
        topology_key: topology.key.clone(),
        when_unsatisfiable: when_unsatisfiable.to_owned(),
        max_skew: 1,
        min_domains: topology.min_domains,
        label_selector: Some(subject.selector()),
        ..TopologySpreadConstraint::default()
    }
}

/// The user and group ID that nodes run as. No account uses it, so it does not own any files on a Kubernetes node.
const NOBODY: i64 = 65_532;

fn pod_security_context() -> PodSecurityContext {
    PodSecurityContext {
        run_as_non_root: Some(true),
        run_as_user: Some(NOBODY),
        run_as_group: Some(NOBODY),
        fs_group: Some(NOBODY),
        // Otherwise each start would check the ownership of all files on the volume.
        fs_group_change_policy: Some("OnRootMismatch".to_owned()),
        seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".to_owned(), localhost_profile: None }),
        ..PodSecurityContext::default()
    }
}

/// The container's security context. The container writes only to its volume.
fn container_security_context() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        capabilities: Some(Capabilities { drop: Some(vec!["ALL".to_owned()]), add: None }),
        read_only_root_filesystem: Some(true),
        ..SecurityContext::default()
    }
}
