//! Builds the three Services and the NetworkPolicy.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        core::v1::{Service, ServicePort, ServiceSpec},
        networking::v1::{
            NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec,
        },
    },
    apimachinery::pkg::{
        apis::meta::v1::{LabelSelector, LabelSelectorRequirement, ObjectMeta},
        util::intstr::IntOrString,
    },
};

use super::{Port, Subject};
use crate::{
    api,
    api::{Discovery, LabelSelectorOperator, NetworkPolicyMode, Peer},
    labels,
};

/// A Service for the cluster's pods with these ports.
pub(super) fn spec(subject: Subject<'_>, ports: &[Port]) -> ServiceSpec {
    ServiceSpec {
        selector: Some(labels::selector(subject.name)),
        ports: Some(ports.iter().map(|port| service_port(*port, subject.has_tls())).collect()),
        ip_family_policy: subject.ip_family_policy().map(|policy| policy.as_str().to_owned()),
        ..ServiceSpec::default()
    }
}

/// A Service port that forwards to the pods' port of the same name.
fn service_port(port: Port, has_tls: bool) -> ServicePort {
    ServicePort {
        name: Some(port.name().to_owned()),
        port: port.number().into(),
        protocol: Some("TCP".to_owned()),
        target_port: Some(IntOrString::String(port.name().to_owned())),
        app_protocol: port.protocol(has_tls).map(str::to_owned),
        ..ServicePort::default()
    }
}

/// The headless Service gives pods the DNS names by which nodes reach each other. It includes pods that are not Ready,
/// because a node becomes Ready only after it has reached others.
pub(super) fn headless_service(subject: Subject<'_>) -> Service {
    let metadata = with_discovery(subject, subject.metadata(super::headless_service(subject.name)));
    let spec = ServiceSpec {
        cluster_ip: Some("None".to_owned()),
        publish_not_ready_addresses: Some(true),
        ..spec(subject, &Port::ALL)
    };
    Service { metadata, spec: Some(spec), status: None }
}

/// Adds the annotations by which Prometheus finds all pods of a Service, Ready or not, if the spec asks for them. The
/// Service itself need not have the port.
pub(super) fn with_discovery(subject: Subject<'_>, mut metadata: ObjectMeta) -> ObjectMeta {
    if subject.spec.monitoring.metrics.discovery == Discovery::Annotations {
        let port = Port::Http.number().to_string();
        let annotations = [("scrape", "true"), ("port", port.as_str()), ("path", "/metrics")]
            .map(|(name, value)| (format!("prometheus.io/{name}"), value.to_owned()));
        metadata.annotations.get_or_insert_default().extend(annotations);
    }
    metadata
}

/// The Service of Ready pods. It sets `publishNotReadyAddresses` explicitly, so that the operator reverts manual
/// changes.
pub(super) fn service(subject: Subject<'_>) -> Service {
    Service {
        metadata: subject.metadata(super::main(subject.name)),
        spec: Some(ServiceSpec { publish_not_ready_addresses: Some(false), ..spec(subject, &[Port::Client]) }),
        status: None,
    }
}

/// The Service of all pods, for clients that only query: a node without a leader is not Ready, but still answers
/// queries about rounds that it holds. If a node cannot answer, the client receives `UNAVAILABLE` and tries another.
pub(super) fn retrieval_service(subject: Subject<'_>) -> Service {
    Service {
        metadata: subject.metadata(super::retrieval_service(subject.name)),
        spec: Some(ServiceSpec { publish_not_ready_addresses: Some(true), ..spec(subject, &[Port::Client]) }),
        status: None,
    }
}

/// The NetworkPolicy limits which pods may connect. It has no effect if the network plugin does not enforce policies.
/// `None` if the user manages access.
///
/// Kubernetes' probes come from the pod's own Kubernetes node, which network plugins always allow.
pub(super) fn network_policy(subject: Subject<'_>, operator_namespace: Option<&str>) -> Option<NetworkPolicy> {
    let section = &subject.spec.network_policy;
    match section.mode {
        NetworkPolicyMode::Managed => {}
        NetworkPolicyMode::Disabled => return None,
    }
    let nodes = NetworkPolicyPeer { pod_selector: Some(subject.selector()), ..NetworkPolicyPeer::default() };
    let mut rules = vec![
        rule([Port::Peer, Port::Client], Some(vec![nodes])),
        rule([Port::Client], Some(vec![operator(section.operator_namespace.as_deref().or(operator_namespace))])),
        rule([Port::Client], named(&section.clients)),
        rule([Port::Http], named(&section.metrics)),
    ];
    if subject.spec.mirrors.is_some() {
        let mirrors =
            NetworkPolicyPeer { pod_selector: Some(subject.mirror_selector()), ..NetworkPolicyPeer::default() };
        rules.push(rule([Port::Client], Some(vec![mirrors])));
    }
    if !subject.spec.lists.is_empty() {
        let of_lists = BTreeMap::from([(labels::LIST_OF.to_owned(), subject.name.to_owned())]);
        let jobs = LabelSelector { match_labels: Some(of_lists), match_expressions: None };
        let jobs = NetworkPolicyPeer { pod_selector: Some(jobs), ..NetworkPolicyPeer::default() };
        rules.push(rule([Port::Client], Some(vec![jobs])));
    }
    let spec = NetworkPolicySpec {
        pod_selector: Some(subject.selector()),
        policy_types: Some(vec!["Ingress".to_owned()]),
        ingress: Some(rules),
        egress: None,
    };
    Some(NetworkPolicy { metadata: subject.metadata(super::main(subject.name)), spec: Some(spec) })
}

/// Allows these peers to connect to these ports; `None` allows everyone.
pub(super) fn rule<const PORTS: usize>(
    ports: [Port; PORTS],
    from: Option<Vec<NetworkPolicyPeer>>,
) -> NetworkPolicyIngressRule {
    let ports = ports.map(|port| NetworkPolicyPort {
        port: Some(IntOrString::String(port.name().to_owned())),
        protocol: Some("TCP".to_owned()),
        end_port: None,
    });
    NetworkPolicyIngressRule { ports: Some(ports.into()), from }
}

/// The operator's pods, in this namespace or else in the cluster's. Anyone can give a pod the operator's label.
fn operator(namespace: Option<&str>) -> NetworkPolicyPeer {
    let namespace = namespace.map(|name| BTreeMap::from([("kubernetes.io/metadata.name".to_owned(), name.to_owned())]));
    let name = BTreeMap::from([(labels::NAME.to_owned(), labels::OPERATOR.to_owned())]);
    NetworkPolicyPeer {
        namespace_selector: namespace
            .map(|labels| LabelSelector { match_labels: Some(labels), match_expressions: None }),
        pod_selector: Some(LabelSelector { match_labels: Some(name), match_expressions: None }),
        ip_block: None,
    }
}

/// The peers in the spec; `None` if there are none.
pub(super) fn named(peers: &[Peer]) -> Option<Vec<NetworkPolicyPeer>> {
    let peers: Vec<_> = peers.iter().map(peer).collect();
    (!peers.is_empty()).then_some(peers)
}

fn peer(peer: &Peer) -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        namespace_selector: peer.namespace_selector.as_ref().map(selector),
        pod_selector: peer.pod_selector.as_ref().map(selector),
        ip_block: None,
    }
}

/// Converts a selector to the Kubernetes type.
fn selector(selector: &api::LabelSelector) -> LabelSelector {
    let requirements: Vec<_> = selector.match_expressions.iter().map(requirement).collect();
    LabelSelector {
        match_labels: (!selector.match_labels.is_empty()).then(|| selector.match_labels.clone()),
        match_expressions: (!requirements.is_empty()).then_some(requirements),
    }
}

fn requirement(requirement: &api::LabelRequirement) -> LabelSelectorRequirement {
    let operator = match requirement.operator {
        LabelSelectorOperator::In => "In",
        LabelSelectorOperator::NotIn => "NotIn",
        LabelSelectorOperator::Exists => "Exists",
        LabelSelectorOperator::DoesNotExist => "DoesNotExist",
    };
    LabelSelectorRequirement {
        key: requirement.key.clone(),
        operator: operator.to_owned(),
        values: (!requirement.values.is_empty()).then(|| requirement.values.clone()),
    }
}
