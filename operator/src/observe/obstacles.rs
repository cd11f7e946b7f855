//! Finds out what keeps pods from running, so that the status says it: images, machines, volumes and quotas.
//!
//! Most causes are in the pods' own status. A pod that was never created has none; then the last warning about its
//! StatefulSet gives the cause. Events are read only while something is wrong.

use std::collections::BTreeMap;

use k8s_openapi::api::{
    core::v1::{ContainerStatus, PersistentVolumeClaim, Pod},
    events::v1::Event,
};
use kube::{Api, Client, ResourceExt as _, api::ListParams};

use super::{Subject, objects::Objects, replicas};
use crate::{
    ids::Ordinal,
    resources::{self, SERVER_CONTAINER},
};

/// Maximum length of a text from Kubernetes in the status, in bytes.
const MAX_LENGTH: usize = 512;

/// Reasons of a container that waits for its image.
const IMAGE_REASONS: [&str; 5] =
    ["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"];

/// An object with events that explain an obstacle.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct EventSubject {
    kind: &'static str,
    name: String,
}

/// What is known about a pod that does not run.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    /// As the predicate of a sentence whose subject is the pod.
    Known(String),
    /// The last warning about another object says more.
    InEvents { object: EventSubject, prefix: &'static str },
}

/// The obstacles of all pods that the StatefulSet asks for, each as the predicate of a sentence about the pod.
pub(super) async fn obstacles(client: &Client, subject: Subject<'_>, objects: &Objects) -> BTreeMap<Ordinal, String> {
    let mut warnings: BTreeMap<EventSubject, Vec<String>> = BTreeMap::new();
    let mut found = BTreeMap::new();
    for (ordinal, cause) in causes(subject, objects) {
        let (object, prefix) = match cause {
            Cause::Known(obstacle) => {
                found.insert(ordinal, obstacle);
                continue;
            }
            Cause::InEvents { object, prefix } => (object, prefix),
        };
        if !warnings.contains_key(&object) {
            let reported = read_warnings(client, subject.namespace, &object).await;
            warnings.insert(object.clone(), reported);
        }
        let pod = format!("{}-{ordinal}", subject.name);
        // The StatefulSet's warnings are about any of its pods.
        let is_about = |note: &&String| object.kind != SET || note.contains(&format!("Pod {pod} "));
        if let Some(note) = warnings[&object].iter().find(is_about) {
            found.insert(ordinal, format!("{prefix}: {}", one_line(without_attempt(note))));
        }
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
                let object = EventSubject { kind: SET, name: resources::main(subject.name) };
                return Some((ordinal, Cause::InEvents { object, prefix: "cannot be created" }));
            };
            let claim = resources::claim(subject.name, ordinal);
            let claim = objects.claims.iter().find(|present| present.name_any() == claim).map(AsRef::as_ref);
            Some((ordinal, cause(pod, claim)?))
        })
        .collect()
}

/// Why a pod does not run; `None` if it runs, or if nothing is known yet.
fn cause(pod: &Pod, claim: Option<&PersistentVolumeClaim>) -> Option<Cause> {
    if pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let status = pod.status.as_ref()?;
    if let Some(unscheduled) = replicas::condition(pod, "PodScheduled").filter(|scheduled| scheduled.status == "False")
    {
        return unbound(claim).or_else(|| {
            // The rest of the message is about preemption, and changes often.
            let why = unscheduled.message.as_deref()?.split(". ").next()?;
            Some(Cause::Known(format!("cannot be scheduled: {}", one_line(why))))
        });
    }
    let containers = || status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    let server = containers().filter(|container| container.name == SERVER_CONTAINER);
    server.chain(containers()).find_map(|container| container_cause(pod, container))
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
            let object = EventSubject { kind: "Pod", name: pod.name_any() };
            Some(Cause::InEvents { object, prefix: "cannot start" })
        }
        reason => {
            let why = waiting.message.as_deref().unwrap_or(reason);
            Some(Cause::Known(format!("cannot start{name}: {}", one_line(why))))
        }
    }
}

/// Why a claim has no volume yet; `None` if it has one, or gets one once its pod is scheduled.
fn unbound(claim: Option<&PersistentVolumeClaim>) -> Option<Cause> {
    let claim =
        claim.filter(|claim| claim.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Pending"))?;
    let name = claim.name_any();
    // The API server sets the default class on each claim without one, as soon as there is a default.
    if claim.spec.as_ref()?.storage_class_name.is_none() {
        let remedy = "create one, or name a class in storage.storageClassName of a new cluster";
        return Some(Cause::Known(format!("waits for its volume: there is no default StorageClass; {remedy}")));
    }
    Some(Cause::InEvents {
        object: EventSubject { kind: "PersistentVolumeClaim", name },
        prefix: "waits for its volume",
    })
}

/// The warnings about an object, the latest first. Without permission to read events there are none.
async fn read_warnings(client: &Client, namespace: &str, about: &EventSubject) -> Vec<String> {
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let EventSubject { kind, name } = about;
    let selected = format!("type=Warning,regarding.kind={kind},regarding.name={name}");
    match events.list(&ListParams::default().fields(&selected)).await {
        Ok(listed) => latest_first(listed.items),
        Err(error) => {
            tracing::debug!("cannot read the events of {kind} {name}: {error}");
            Vec::new()
        }
    }
}

fn latest_first(mut events: Vec<Event>) -> Vec<String> {
    events.sort_by_key(|event| {
        let series = event.series.as_ref().map(|series| series.last_observed_time.0);
        let last = event.deprecated_last_timestamp.as_ref().map(|time| time.0);
        let first = event.event_time.as_ref().map(|time| time.0);
        std::cmp::Reverse(series.max(last).max(first))
    });
    events.into_iter().filter_map(|event| event.note).collect()
}

/// The cause in a warning, without what its controller tried.
fn without_attempt(note: &str) -> &str {
    note.split_once(" failed error: ").map_or(note, |(_, why)| why)
}

/// A text of limited length, in one line.
fn one_line(original: &str) -> String {
    original[..original.floor_char_boundary(MAX_LENGTH)].trim().replace('\n', " ")
}

#[cfg(test)]
mod tests;
