//! Applies the objects of a cluster's mirrors.
//!
//! Mirrors hold no data and do not vote, so none of these changes needs the planner's guards. The Deployment owns the other
//! objects: deleting it removes them, and the operator needs no permission to delete Secrets. Only the Service belongs to
//! the resource, so that it keeps its address and the user's changes during hibernation.

use std::collections::BTreeMap;

use k8s_openapi::api::{
    apps::v1::Deployment,
    core::v1::{Pod, Secret, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, Resource as _, ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::Instant;

use super::{
    full_name,
    objects::{Objects, Problem, REFRESH_INTERVAL},
};
use crate::{
    api::{MirrorsSection, SilhouetteCluster, TlsMode},
    context::{Caches, Context},
    desired::Desired,
    ids::ResourceVersion,
    labels,
    observe::{obstacle_of_pod, unscheduled},
    observed::TlsSeen,
    resources::{self, MirrorObjects},
    tls::{Error, mirror_secret},
};

/// The state of a cluster's mirrors.
#[derive(Debug, Clone, Default)]
pub(super) struct MirrorsSeen {
    /// How many are ready, and how many are wanted; `None` without a Deployment.
    pub(super) count: Option<(i32, i32)>,
    pub(super) problem: Option<Problem>,
}

/// What the objects depend on: the uid and generation of the resource, whether it is paused, and the nodes' Secret.
type Inputs = (Option<String>, Option<i64>, bool, Option<ResourceVersion>);

/// The last results without a problem, by cluster (`namespace/name`).
#[derive(Debug, Default)]
pub(super) struct Mirrors(Mutex<BTreeMap<String, (Inputs, Instant, MirrorsSeen)>>);

impl Mirrors {
    /// Makes the mirrors match the spec, unless nothing has changed since they last did.
    pub(super) async fn reconcile(
        &self,
        context: &Context,
        cluster: &SilhouetteCluster,
        desired: &Desired,
        tls: &TlsSeen,
    ) -> MirrorsSeen {
        let (key, inputs) =
            (full_name(cluster), (cluster.uid(), cluster.meta().generation, desired.paused, tls.version.clone()));
        if let Some((known, at, seen)) = self.0.lock().get(&key)
            && *known == inputs
            && (cluster.spec.mirrors.is_none() || at.elapsed() < REFRESH_INTERVAL)
        {
            return seen.clone();
        }
        let objects = Objects { context, cluster, name: resources::mirror(&cluster.name_any()) };
        let seen = Box::pin(reconcile(&objects, desired, tls)).await.unwrap_or_else(|error| {
            let message = format!("cannot apply the mirrors: {error}");
            let problem =
                if error.needs_manual_action() { stalled("MirrorsRefused", message) } else { pending(message) };
            MirrorsSeen { problem: Some(problem), ..MirrorsSeen::default() }
        });
        if seen.problem.is_none() {
            self.0.lock().insert(key, (inputs, Instant::now(), seen.clone()));
        }
        seen
    }

    pub(super) fn forget(&self, cluster: &str) {
        self.0.lock().remove(cluster);
    }
}

fn pending(message: String) -> Problem {
    Problem { reason: "MirrorsNotReady", message, needs_manual_action: false }
}

fn stalled(reason: &'static str, message: String) -> Problem {
    Problem { reason, message, needs_manual_action: true }
}

async fn reconcile(objects: &Objects<'_>, desired: &Desired, tls: &TlsSeen) -> Result<MirrorsSeen, Error> {
    let mirrors = objects.cluster.spec.mirrors_with_lists();
    let present = match objects.read::<Deployment>().await {
        // An operator whose clusters have no mirrors needs no permissions for Deployments.
        Err(error) if (mirrors.is_none() || desired.hibernated) && error.needs_manual_action() => None,
        present => present?,
    };
    let Some(mirrors) = mirrors.as_ref().filter(|_| !desired.hibernated) else {
        if !desired.paused {
            stop(objects, mirrors.as_ref(), present.as_ref()).await?;
        }
        return Ok(MirrorsSeen::default());
    };
    if desired.tls.is_some() && tls.files.is_none() {
        let problem = pending("the mirrors wait for the nodes' certificate".to_owned());
        return Ok(MirrorsSeen { problem: Some(problem), ..MirrorsSeen::default() });
    }
    // First, so that running mirrors learn of revocations and new keys even if the rest is refused or paused.
    if let Some(present) = &present {
        apply_secret(objects, mirrors, desired, present).await?;
    }
    if desired.paused {
        let Some(present) = &present else { return Ok(MirrorsSeen::default()) };
        return Ok(observe(objects, present).await);
    }
    let wanted = MirrorObjects::of(objects.cluster, mirrors, objects.context.platform.pod_ip)?;
    let deployment = scale(objects, objects.send(&wanted.deployment).await?, mirrors.replicas).await?;
    if present.is_none() {
        apply_secret(objects, mirrors, desired, &deployment).await?;
    }
    objects.apply(wanted.account, &deployment).await?;
    apply_service(objects, mirrors).await?;
    objects.apply(wanted.budget, &deployment).await?;
    match wanted.policy {
        Some(policy) => objects.apply(policy, &deployment).await?,
        None => objects.delete_if_own::<NetworkPolicy>().await?,
    }
    Ok(observe(objects, &deployment).await)
}

/// Deletes the Deployment, and the Service unless the spec still has mirrors.
async fn stop(
    objects: &Objects<'_>,
    mirrors: Option<&MirrorsSection>,
    present: Option<&Deployment>,
) -> Result<(), Error> {
    // First, since a stored Service may still belong to the Deployment, and would be deleted with it.
    let service = match mirrors {
        Some(mirrors) => apply_service(objects, mirrors).await,
        None => objects.delete_if_own::<Service>().await,
    };
    match service {
        // The mirrors must stop even if the change of their Service is refused.
        Err(error) if error.needs_manual_action() => tracing::warn!("the mirrors' Service stays as it is: {error}"),
        service => service?,
    }
    // A restored Deployment does not own the other objects yet.
    if let Some(restored) = present.filter(|present| present.owner_references().is_empty()) {
        if objects.cluster.spec.tls.mode != TlsMode::Disabled {
            objects.adopt::<Secret>(restored).await?;
        }
        objects.adopt::<ServiceAccount>(restored).await?;
        objects.adopt::<PodDisruptionBudget>(restored).await?;
        objects.adopt::<NetworkPolicy>(restored).await?;
    }
    objects.delete(present).await
}

/// Not as a part of the server-side apply, which would reset the number once the spec leaves it to an autoscaler.
async fn scale(objects: &Objects<'_>, deployment: Deployment, replicas: Option<u32>) -> Result<Deployment, Error> {
    let present = deployment.spec.as_ref().and_then(|spec| spec.replicas?.try_into().ok());
    if replicas.is_none() || replicas == present {
        return Ok(deployment);
    }
    objects.patch(&PatchParams::default(), &Patch::Merge(&json!({ "spec": { "replicas": replicas } }))).await
}

async fn apply_secret(
    objects: &Objects<'_>,
    mirrors: &MirrorsSection,
    desired: &Desired,
    owner: &Deployment,
) -> Result<(), Error> {
    if desired.tls.is_none() {
        return Ok(());
    }
    let metadata = MirrorObjects::metadata(objects.cluster)?;
    objects.apply(mirror_secret(&objects.context.client, objects.cluster, mirrors, metadata).await?, owner).await
}

async fn apply_service(objects: &Objects<'_>, mirrors: &MirrorsSection) -> Result<(), Error> {
    objects.read::<Service>().await?;
    objects.send::<Service>(&json!(MirrorObjects::service(objects.cluster, mirrors)?)).await.map(drop)
}

/// Mirrors match the spec once all have its template and one is ready. Waiting for all would make the cluster unready
/// whenever an autoscaler adds one.
async fn observe(objects: &Objects<'_>, deployment: &Deployment) -> MirrorsSeen {
    let status = deployment.status.clone().unwrap_or_default();
    let wanted = deployment.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1);
    let ready = status.ready_replicas.unwrap_or_default();
    let is_current = status.observed_generation == deployment.meta().generation;
    let problem = match (ready == 0 && wanted > 0, is_current && status.updated_replicas == status.replicas) {
        (true, _) => Some("no mirror is ready"),
        (false, false) => Some("mirrors are being replaced"),
        (false, true) => None,
    };
    let is_stuck = is_current
        && status.conditions.iter().flatten().any(|found| found.reason.as_deref() == Some("ProgressDeadlineExceeded"));
    let name = deployment.name_any();
    let obstacle = if problem.is_some() { obstacle(objects).await } else { None };
    let problem = problem.map(|problem| {
        if is_stuck {
            let advice = obstacle.unwrap_or_else(|| format!("see kubectl describe deployment/{name}, and its pods"));
            stalled("MirrorsStuck", format!("{problem}, and the rollout has passed its deadline; {advice}"))
        } else {
            let advice = obstacle.unwrap_or_else(|| format!("see kubectl logs deployment/{name}"));
            pending(format!("{problem}; {advice}"))
        }
    });
    MirrorsSeen { count: Some((ready, wanted)), problem }
}

/// What keeps a mirror's pod from running, if that is known.
async fn obstacle(objects: &Objects<'_>) -> Option<String> {
    let (client, namespace) = (&objects.context.client, objects.cluster.namespace()?);
    let of_mirrors = ListParams::default().labels(&format!("{}={}", labels::MIRROR_OF, objects.cluster.name_any()));
    let pods = Api::<Pod>::namespaced(client.clone(), &namespace).list(&of_mirrors).await.ok()?;
    let cache = objects.context.caches(&namespace).await.ok().flatten().map(Caches::warnings);
    for pod in &pods.items {
        if let Some(why) = obstacle_of_pod(client, cache, pod).await {
            let hint = "; mirrors ignore spec.scheduling, so place them with mirrors.podTemplate";
            return Some(format!("pod {} {why}{}", pod.name_any(), if unscheduled(pod).is_some() { hint } else { "" }));
        }
    }
    None
}
