//! Observes how far a cluster is encrypted: its certificates, which pods have TLS, and which files their nodes use.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::join_all};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use silhouette_proto::v1::TlsStatus;
use tonic::Code;

use super::{ObserveError, ReadMode, Subject, objects::Objects, replicas};
use crate::{
    api::SilhouetteCluster,
    context::Context,
    ids::{Ordinal, Uid},
    nodes::{NodeError, NodeReport, PodAddress},
    observed::{Fingerprint, NodeTls, PodTls, TlsSeen},
    resources::has_tls,
    tls::{CACHE_MAX_AGE, Credentials, Outcome},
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
    let pods: Vec<&Pod> = objects.pods.iter().map(AsRef::as_ref).filter(|pod| is_secured(pod)).collect();
    let pods = &pods;
    let survey = |credentials: Arc<Credentials>| {
        async move { join_all(pods.iter().map(|pod| reply(context, pod, &credentials))).await }.boxed()
    };
    Ok(Box::pin(context.tls.observe(&context.client, cluster, !pods.is_empty(), &survey, max_age)).await?)
}

/// Calls the node of a pod with these credentials.
async fn reply(context: &Context, pod: &Pod, credentials: &Credentials) -> Outcome {
    let status = match address(pod) {
        Some(address) => Some(context.nodes.secured_node(&address, credentials).status().await),
        None => None,
    };
    match status {
        Some(Ok(status)) => {
            Outcome::Answered { certificate: Fingerprint::parse(&status.tls.unwrap_or_default().certificate) }
        }
        Some(Err(NodeError::Refused { code: Code::Unauthenticated | Code::PermissionDenied, .. })) => Outcome::Refused,
        _ => Outcome::Silent,
    }
}

/// The address of a pod that may be running. That of one that has ended may belong to another pod by now.
fn address(pod: &Pod) -> Option<PodAddress> {
    let status =
        pod.status.as_ref().filter(|status| !matches!(status.phase.as_deref(), Some("Failed" | "Succeeded")))?;
    let ip = status.pod_ip.as_deref()?.parse().ok()?;
    Some(PodAddress::new(&pod.namespace()?, &pod.name_any(), Uid(pod.uid()?), ip))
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
            if report.is_some_and(|report| report.rules_digest == tls.rules_digest) {
                tls.pods_with_rules.insert(ordinal);
            }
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
