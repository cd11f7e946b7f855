//! Reads from a list's Jobs and their pods when it was last published, and why the last attempt failed.

use k8s_openapi::{
    api::{
        batch::v1::{Job, JobCondition},
        core::v1::Pod,
    },
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};
use kube::{Resource, ResourceExt as _};

use crate::{
    api::{ListFailure, ListStatus},
    context::{Caches, Context},
    labels,
    observe::obstacle_of_pod,
    resources::LIST_CONTAINER,
    warnings::{self, EventSubject},
};

/// A pod that has not started after this time counts as a failed attempt. Earlier warnings often pass by themselves.
const START_TIME_LIMIT: SignedDuration = SignedDuration::from_secs(30);

/// The longest message of a failure, in bytes. The condition may quote one for each list.
const MAX_MESSAGE_BYTES: usize = 768;

/// The Jobs and pods of one list. Those that are being deleted were stopped, and have not failed.
#[derive(Debug)]
pub(super) struct Attempts<'a> {
    pub(super) jobs: Vec<&'a Job>,
    pods: Vec<&'a Pod>,
}

impl<'a> Attempts<'a> {
    pub(super) fn of(cron_job: &str, jobs: &'a [Job], pods: &'a [Pod]) -> Self {
        fn select<'a, K: Resource>(objects: &'a [K], cron_job: &str) -> Vec<&'a K> {
            let is_of_list = |object: &&K| object.labels().get(labels::LIST_NAME).is_some_and(|name| name == cron_job);
            objects.iter().filter(is_of_list).filter(|object| object.meta().deletion_timestamp.is_none()).collect()
        }
        Self { jobs: select(jobs, cron_job), pods: select(pods, cron_job) }
    }

    /// Why unfinished Jobs have no pod that runs.
    pub(super) async fn obstacles(&self, context: &Context, now: Timestamp) -> Vec<ListFailure> {
        let mut obstacles = Vec::new();
        for job in self.jobs.iter().copied().filter(|job| !is_finished(job)) {
            let pods = self.pods.iter().filter(|pod| pod.owner_references().iter().any(|of| of.name == job.name_any()));
            let pod = pods.max_by_key(|pod| pod.creation_timestamp().map(|time| time.0));
            let since = pod.map_or_else(|| job.creation_timestamp(), |pod| pod.creation_timestamp());
            let Some(time) = since.filter(|since| now.duration_since(since.0) >= START_TIME_LIMIT) else { continue };
            let namespace = job.namespace().unwrap_or_default();
            let cache = context.caches(&namespace).await.ok().flatten().map(Caches::warnings);
            let obstacle = if let Some(pod) = pod {
                obstacle_of_pod(&context.client, cache, pod).await.map(|why| format!("pod {} {why}", pod.name_any()))
            } else {
                let warnings = warnings::read(&context.client, cache, &namespace, &EventSubject::of(job)).await;
                warnings.first().map(|why| format!("job {} has no pod: {why}", job.name_any()))
            };
            obstacles.extend(obstacle.map(|message| failure(time, &message)));
        }
        obstacles
    }

    /// Adds what the Jobs have done to the status. A failure stays until a later attempt ends.
    pub(super) fn update(&self, status: &mut ListStatus, obstacles: Vec<ListFailure>) {
        // Only Jobs that have succeeded have this time.
        let completed = self.jobs.iter().filter_map(|job| job.status.as_ref()?.completion_time.clone());
        let published = completed.chain(status.last_published_time.take()).max_by_key(|time| time.0);
        // Among those of the same second, the last one counts.
        let failures = (self.jobs.iter().filter_map(|job| failure_of_job(job)))
            .chain(status.last_failure.take())
            .chain(self.pods.iter().filter_map(|pod| failure_of_pod(pod)))
            .chain(obstacles);
        let is_later = |failure: &ListFailure| published.as_ref().is_none_or(|published| published.0 <= failure.time.0);
        status.last_failure = failures.max_by_key(|failure| failure.time.0).filter(is_later);
        status.last_published_time = published;
    }
}

pub(super) fn is_finished(job: &Job) -> bool {
    condition(job, "Complete").or_else(|| condition(job, "Failed")).is_some()
}

/// A Job's condition, if it is true.
fn condition<'a>(job: &'a Job, kind: &str) -> Option<&'a JobCondition> {
    job.status.as_ref()?.conditions.iter().flatten().find(|found| found.type_ == kind && found.status == "True")
}

fn failure_of_job(job: &Job) -> Option<ListFailure> {
    let failed = condition(job, "Failed")?;
    // The errors of its pods say more, and are later than its creation.
    let has_used_retries = failed.reason.as_deref() == Some("BackoffLimitExceeded");
    let time = if has_used_retries { job.creation_timestamp() } else { failed.last_transition_time.clone() };
    Some(failure(time?, &format!("job {} failed: {}", job.name_any(), failed.message.as_deref().unwrap_or_default())))
}

fn failure_of_pod(pod: &Pod) -> Option<ListFailure> {
    let status = pod.status.as_ref().filter(|status| status.phase.as_deref() == Some("Failed"))?;
    let container = status.container_statuses.iter().flatten().find(|container| container.name == LIST_CONTAINER);
    let ended = container.and_then(|container| container.state.as_ref()?.terminated.as_ref());
    let time = ended.and_then(|ended| ended.finished_at.clone()).or_else(|| pod.creation_timestamp())?;
    let name = pod.name_any();
    let message = match (&status.message, ended) {
        // Such as an eviction for a full disk.
        (Some(message), _) => format!("pod {name} was stopped: {message}"),
        (None, Some(ended)) if ended.reason.as_deref() == Some("OOMKilled") => {
            format!("pod {name} ran out of memory; raise the list's resources.memory")
        }
        (None, ended) => (ended.and_then(|ended| error_in(ended.message.as_deref()?)))
            .unwrap_or_else(|| format!("pod {name} failed; see kubectl describe pod {name}")),
    };
    Some(failure(time, &message))
}

/// The error of `silhouettectl` in the end of its output, without the usage that may follow it.
fn error_in(output: &str) -> Option<String> {
    let lines = format!("\n{output}");
    let (_, error) = lines.rsplit_once("\nerror: ")?;
    error.split("\n\n").next().map(str::to_owned)
}

fn failure(time: Time, message: &str) -> ListFailure {
    let mut message = without_credentials(message);
    message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
    ListFailure { time, message }
}

/// The text in one line, with only the origin of each URL: feeds put credentials into all other parts. `silhouettectl`
/// does the same, but Kubernetes and its admission policies may quote a Job's arguments.
pub(super) fn without_credentials(text: &str) -> String {
    let shorten = |word: &str| {
        let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
    };
    text.split_whitespace().map(shorten).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests;
