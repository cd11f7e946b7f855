//! Observes how far a cluster is encrypted: its certificates, which pods have TLS, and which files their nodes use.

use std::{collections::BTreeMap, time::Duration};

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use silhouette_proto::v1::TlsStatus;

use super::{ObserveError, ReadMode, Subject, objects::Objects, replicas};
use crate::{
    api::SilhouetteCluster,
    context::Context,
    ids::Ordinal,
    nodes::NodeReport,
    observed::{Fingerprint, NodeTls, PodTls, TlsSeen},
    resources::has_tls,
    tls::CACHE_MAX_AGE,
};

pub(super) fn is_secured(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(has_tls)
}

/// Reads the certificates, and gets the credentials for calls to the nodes.
pub(super) async fn read(
    context: &Context,
    cluster: &SilhouetteCluster,
    objects: &Objects,
    mode: ReadMode,
) -> Result<TlsSeen, ObserveError> {
    let max_age = match mode {
        ReadMode::Cached => CACHE_MAX_AGE,
        ReadMode::Fresh => Duration::ZERO,
    };
    let has_tls_pods = objects.pods.iter().any(|pod| is_secured(pod));
    Ok(context.tls.observe(&context.client, cluster, has_tls_pods, max_age).await?)
}

/// Adds the pods, and what their nodes report.
pub(super) fn with_pods(
    mut tls: TlsSeen,
    subject: Subject<'_>,
    objects: &Objects,
    reports: &BTreeMap<Ordinal, NodeReport>,
) -> TlsSeen {
    let template = objects.set.as_ref().and_then(|set| set.spec.as_ref()).map(|spec| spec.template.spec.as_ref());
    tls.set_has_tls = template.map(|pod| pod.is_some_and(has_tls));
    for pod in &objects.pods {
        if let Some(ordinal) = replicas::ordinal_of_pod(subject.name, &pod.name_any()) {
            let report = reports.get(&ordinal).and_then(|report| report.status.tls.as_ref());
            tls.pods.insert(ordinal, PodTls { has_tls: is_secured(pod), report: report.map(node_tls) });
        }
    }
    tls
}

fn node_tls(status: &TlsStatus) -> NodeTls {
    NodeTls {
        certificate: Fingerprint::parse(&status.certificate),
        authorities: status.authorities.iter().map(|authority| Fingerprint::parse(authority)).collect(),
        accepts_plaintext: status.accepts_plaintext,
        plaintext_callers: status.plaintext_callers,
    }
}
