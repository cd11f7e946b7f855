//! Builds the objects of a cluster's mirrors, apart from their Secret. All have the name [`super::mirror`].

use std::net::IpAddr;

use k8s_openapi::{
    api::{
        apps::v1::Deployment,
        core::v1::{Service, ServiceAccount, ServiceSpec},
        networking::v1::{NetworkPolicy, NetworkPolicySpec},
        policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec},
    },
    apimachinery::pkg::{
        apis::meta::v1::{LabelSelector, ObjectMeta},
        util::intstr::IntOrString,
    },
};
use kube::Resource as _;
use serde_json::{Value, json};

use super::{Port, ResourcesError, Subject, services, stateful_set::service_account, template::mirror_template};
use crate::{
    api::{MirrorsSection, NetworkPolicyMode, Plaintext, SilhouetteCluster},
    labels,
};

/// The objects of a cluster's mirrors, as server-side apply requests.
#[derive(Debug)]
pub struct MirrorObjects {
    /// As JSON, since typed structs would drop unknown fields of the user's pod template.
    pub deployment: Value,
    pub account: ServiceAccount,
    pub budget: PodDisruptionBudget,
    /// `None` if the user manages access.
    pub policy: Option<NetworkPolicy>,
}

impl MirrorObjects {
    /// The metadata of each object.
    pub fn metadata(cluster: &SilhouetteCluster) -> Result<ObjectMeta, ResourcesError> {
        Ok(Subject::of(cluster)?.mirror_metadata())
    }

    /// The Service, which outlasts the other objects during hibernation.
    pub fn service(cluster: &SilhouetteCluster, mirrors: &MirrorsSection) -> Result<Service, ResourcesError> {
        Ok(service(Subject::of(cluster)?, mirrors))
    }

    /// `operator` is the first address of the operator's own pod.
    pub fn of(
        cluster: &SilhouetteCluster,
        mirrors: &MirrorsSection,
        operator: Option<IpAddr>,
    ) -> Result<Self, ResourcesError> {
        let subject = Subject::of(cluster)?;
        let uses_ipv6 = operator.is_some_and(|address| address.is_ipv6()) || subject.asks_for_dual_stack();
        let deployment = json!({
            "apiVersion": Deployment::api_version(&()),
            "kind": Deployment::kind(&()),
            "metadata": subject.mirror_metadata(),
            "spec": {
                "selector": subject.mirror_selector(),
                // A new mirror has to hold its rounds before an old one leaves.
                "strategy": { "rollingUpdate": { "maxUnavailable": 0 } },
                "template": mirror_template(subject, mirrors, uses_ipv6)?,
            },
        });
        Ok(Self {
            deployment,
            account: ServiceAccount { metadata: subject.mirror_metadata(), ..service_account(subject) },
            budget: budget(subject),
            policy: network_policy(subject, mirrors),
        })
    }
}

impl Subject<'_> {
    pub(super) fn mirror_metadata(&self) -> ObjectMeta {
        self.metadata_of(labels::MIRROR, &super::mirror(self.name))
    }

    /// Selects the pods of the cluster's mirrors.
    pub(super) fn mirror_selector(&self) -> LabelSelector {
        LabelSelector { match_labels: Some(labels::mirror_selector(self.name)), match_expressions: None }
    }
}

/// The ports of a mirror's pod.
pub(super) fn ports(mirrors: &MirrorsSection) -> Vec<Port> {
    [Port::Client, Port::Http].into_iter().chain(web_port(mirrors)).collect()
}

fn web_port(mirrors: &MirrorsSection) -> Option<Port> {
    (!mirrors.origins.is_empty()).then_some(Port::Web)
}

fn service(subject: Subject<'_>, mirrors: &MirrorsSection) -> Service {
    let ports: Vec<_> = [Port::Client].into_iter().chain(web_port(mirrors)).collect();
    let spec = ServiceSpec { selector: Some(labels::mirror_selector(subject.name)), ..services::spec(subject, &ports) };
    Service { metadata: services::with_discovery(subject, subject.mirror_metadata()), spec: Some(spec), status: None }
}

/// One mirror may be evicted at a time, and so may any that does not serve anyway.
fn budget(subject: Subject<'_>) -> PodDisruptionBudget {
    let spec = PodDisruptionBudgetSpec {
        max_unavailable: Some(IntOrString::Int(1)),
        selector: Some(subject.mirror_selector()),
        unhealthy_pod_eviction_policy: Some("AlwaysAllow".to_owned()),
        ..PodDisruptionBudgetSpec::default()
    };
    PodDisruptionBudget { metadata: subject.mirror_metadata(), spec: Some(spec), status: None }
}

/// Admits the same clients and scrapers as the nodes' policy does, and any browser, unless browsers would then get
/// private series without credentials. Mirrors with public series give them only those.
fn network_policy(subject: Subject<'_>, mirrors: &MirrorsSection) -> Option<NetworkPolicy> {
    let section = Some(&subject.spec.network_policy).filter(|section| section.mode == NetworkPolicyMode::Managed)?;
    let rules = [
        services::rule([Port::Client], services::named(&section.clients)),
        services::rule([Port::Http], services::named(&section.metrics)),
    ];
    let needs_credentials = subject.has_tls() && subject.spec.tls.plaintext != Some(Plaintext::Accepted);
    let browsers = services::named(&section.clients).filter(|_| !needs_credentials && mirrors.public_series.is_empty());
    let spec = NetworkPolicySpec {
        pod_selector: Some(subject.mirror_selector()),
        policy_types: Some(vec!["Ingress".to_owned()]),
        ingress: Some(
            rules.into_iter().chain(web_port(mirrors).map(|port| services::rule([port], browsers))).collect(),
        ),
        egress: None,
    };
    Some(NetworkPolicy { metadata: subject.mirror_metadata(), spec: Some(spec) })
}
