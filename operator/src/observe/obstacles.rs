//! Finds out what keeps pods from running, so that the status says it: images, machines, volumes and quotas.
//!
//! Most causes are in the pods' own status. A pod that was never created has none; then the last warning about its
//! StatefulSet gives the cause. Events are read only while something is wrong.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ContainerStatus, PersistentVolumeClaim, Pod, PodCondition};
use kube::{Client, ResourceExt as _};

use super::{Subject, objects::Objects, replicas};
use crate::{
    ids::Ordinal,
    resources::{self, SERVER_CONTAINER},
    warnings::{self, EventSubject, WarningCache},
};

/// Maximum length of a text from Kubernetes or a node in the status, in bytes.
const MAX_LENGTH: usize = 512;

/// Reasons of a container that waits for its image.
const IMAGE_REASONS: [&str; 5] =
    ["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"];

/// What is known about a pod that does not run.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    /// As the predicate of a sentence whose subject is the pod.
    Known(String),
    /// The last warning about an object says more. Without one, `otherwise` is all that is known.
    InEvents { object: EventSubject, prefix: &'static str, otherwise: Option<String> },
}

/// The obstacles of all pods that the StatefulSet asks for, each as the predicate of a sentence about the pod.
pub(super) async fn obstacles(
    client: &Client,
    cache: Option<&WarningCache>,
    subject: Subject<'_>,
    objects: &Objects,
) -> BTreeMap<Ordinal, String> {
    let mut read: BTreeMap<EventSubject, Vec<String>> = BTreeMap::new();
    let mut found = BTreeMap::new();
    for (ordinal, cause) in causes(subject, objects) {
        let (object, prefix, otherwise) = match cause {
            Cause::Known(obstacle) => {
                found.insert(ordinal, obstacle);
                continue;
            }
            Cause::InEvents { object, prefix, otherwise } => (object, prefix, otherwise),
        };
        if !read.contains_key(&object) {
            read.insert(object.clone(), warnings::read(client, cache, subject.namespace, &object).await);
        }
        let pod = format!("{}-{ordinal}", subject.name);
        // The StatefulSet's warnings are about any of its pods.
        let is_about = |note: &&String| object.kind != SET || note.contains(&format!("Pod {pod} "));
        let warning = read[&object].iter().find(is_about);
        let obstacle = warning.map(|note| format!("{prefix}: {}", one_line(without_attempt(note)))).or(otherwise);
        found.extend(obstacle.map(|obstacle| (ordinal, obstacle)));
    }
    found
}

const SET: &str = "StatefulSet";

/// What is known about each pod that is missing or does not run.
fn causes(subject: Subject<'_>, objects: &Objects) -> Vec<(Ordinal, Cause)> {
    let Some(set) = objects.set.as_deref() else { return Vec::new() };
    let pods: BTreeMap<Ordinal, &Pod> = objects
        .pods
        .iter()
        .filter_map(|pod| Some((replicas::ordinal_of_pod(subject.name, &pod.name_any())?, pod.as_ref())))
        .collect();
    let ordinals = (0..super::objects::set_size(set).min(replicas::MAX_REPLICAS)).map(Ordinal);
    ordinals
        .filter_map(|ordinal| {
            let Some(pod) = pods.get(&ordinal) else {
                let object = EventSubject::of(set);
                return Some((ordinal, Cause::InEvents { object, prefix: "cannot be created", otherwise: None }));
            };
            let claim = resources::claim(subject.name, ordinal);
            let claim = objects.claims.iter().find(|present| present.name_any() == claim).map(AsRef::as_ref);
            Some((ordinal, cause(pod, claim)?))
        })
        .collect()
}

/// The obstacle of a pod without a claim, in the same form.
pub(crate) async fn obstacle_of_pod(client: &Client, cache: Option<&WarningCache>, pod: &Pod) -> Option<String> {
    match cause(pod, None)? {
        Cause::Known(obstacle) => Some(obstacle),
        Cause::InEvents { object, prefix, .. } => {
            let warnings = warnings::read(client, cache, &pod.namespace()?, &object).await;
            Some(format!("{prefix}: {}", one_line(warnings.first()?)))
        }
    }
}

/// Why a pod does not run; `None` if it runs, or if nothing is known yet.
fn cause(pod: &Pod, claim: Option<&PersistentVolumeClaim>) -> Option<Cause> {
    if pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let status = pod.status.as_ref()?;
    if let Some(unscheduled) = unscheduled(pod) {
        // The rest of the message is about preemption, and changes often.
        let why = unscheduled.message.as_deref().and_then(|message| message.split(". ").next());
        let unscheduled = why.map(|why| format!("cannot be scheduled: {}", one_line(why)));
        return match claim.filter(|claim| replicas::is_pending(claim)) {
            Some(claim) => Some(unbound(claim, unscheduled)),
            None => unscheduled.map(Cause::Known),
        };
    }
    let containers = || status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    let server = containers().filter(|container| container.name == SERVER_CONTAINER);
    server.chain(containers()).find_map(|container| container_cause(pod, container))
}

/// The condition of a pod for which the scheduler finds no machine.
pub(crate) fn unscheduled(pod: &Pod) -> Option<&PodCondition> {
    replicas::condition(pod, "PodScheduled").filter(|scheduled| scheduled.status == "False")
}

/// Why a container does not run.
fn container_cause(pod: &Pod, container: &ContainerStatus) -> Option<Cause> {
    let state = container.state.as_ref()?;
    let name = if container.name == SERVER_CONTAINER { "" } else { &format!(" (container {})", container.name) };
    if let Some(ended) = container.last_state.as_ref().and_then(|last| last.terminated.as_ref())
        && state.running.is_none()
    {
        let why = ended.reason.as_deref().filter(|reason| *reason != "Error");
        let why = why.map_or_else(|| format!("exit code {}", ended.exit_code), str::to_owned);
        let logs = format!("kubectl logs {} --previous", pod.name_any());
        return Some(Cause::Known(format!("stops soon after each start{name}: {why}; see `{logs}`")));
    }
    let waiting = state.waiting.as_ref()?;
    match waiting.reason.as_deref()? {
        reason if IMAGE_REASONS.contains(&reason) => {
            let containers =
                pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers));
            let image = containers.into_iter().find(|spec| spec.name == container.name)?.image.clone()?;
            let remedy = "check its name, the registry and image.pullSecrets";
            Some(Cause::Known(format!("cannot start{name}: the image {image} cannot be pulled; {remedy}")))
        }
        "ContainerCreating" | "PodInitializing" => {
            let object = EventSubject::of(pod);
            Some(Cause::InEvents { object, prefix: "cannot start", otherwise: None })
        }
        reason => {
            let why = waiting.message.as_deref().unwrap_or(reason);
            Some(Cause::Known(format!("cannot start{name}: {}", one_line(why))))
        }
    }
}

/// Why a claim has no volume yet. One without a warning waits for its pod, which is `unscheduled` for another reason.
fn unbound(claim: &PersistentVolumeClaim, unscheduled: Option<String>) -> Cause {
    // The API server sets the default class on each claim without one, as soon as there is a default.
    if claim.spec.as_ref().is_some_and(|spec| spec.storage_class_name.is_none()) {
        let remedy = "create one, or name a class in storage.storageClassName";
        return Cause::Known(format!("waits for its volume: there is no default StorageClass; {remedy}"));
    }
    Cause::InEvents { object: EventSubject::of(claim), prefix: "waits for its volume", otherwise: unscheduled }
}

/// The cause in a warning, without what its controller tried.
fn without_attempt(note: &str) -> &str {
    note.split_once(" failed error: ").map_or(note, |(_, why)| why)
}

/// A text of limited length, in one line.
pub(super) fn one_line(original: &str) -> String {
    original[..original.floor_char_boundary(MAX_LENGTH)].trim().replace('\n', " ")
}

#[cfg(test)]
mod tests;
