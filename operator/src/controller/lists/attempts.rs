//! Reads from a list's Jobs and their pods when it was last published, why the last attempt failed, and which Jobs are stuck.

use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job, JobCondition},
        core::v1::{ContainerState, ContainerStateTerminated, Pod},
    },
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};
use kube::{Resource, ResourceExt as _};

use super::messages::{error_in, field_in, for_status, warnings_in};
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

/// How long other containers of a pod may outlive the one that publishes.
const SIDECAR_TIME_LIMIT: SignedDuration = SignedDuration::from_secs(20);

/// A pod that still exists this long after its grace period is on a machine that does not answer.
const DELETION_TIME_LIMIT: SignedDuration = SignedDuration::from_mins(1);

/// The annotation that Kubernetes gives the Jobs that it starts on a schedule.
const SCHEDULED: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// The label that Kubernetes gives the pods of Jobs.
const JOB_NAME: &str = "batch.kubernetes.io/job-name";

/// The Jobs and pods of one list. Those that are being deleted were stopped, and have not failed.
#[derive(Debug)]
pub(super) struct Attempts<'a> {
    jobs: Vec<&'a Job>,
    pods: Vec<&'a Pod>,
    stopped_pods: Vec<&'a Pod>,
}

impl<'a> Attempts<'a> {
    pub(super) fn of(cron_job: &str, jobs: &'a [Job], pods: &'a [Pod]) -> Self {
        fn select<'a, K: Resource>(objects: &'a [K], cron_job: &str) -> (Vec<&'a K>, Vec<&'a K>) {
            let is_of_list = |object: &&K| object.labels().get(labels::LIST_NAME).is_some_and(|name| name == cron_job);
            objects.iter().filter(is_of_list).partition(|object| object.meta().deletion_timestamp.is_none())
        }
        let ((jobs, _), (pods, stopped_pods)) = (select(jobs, cron_job), select(pods, cron_job));
        Self { jobs, pods, stopped_pods }
    }

    pub(super) fn unfinished(&self) -> impl Iterator<Item = &'a Job> {
        self.jobs.iter().copied().filter(|job| !is_finished(job))
    }

    /// The Jobs that the operator or the schedule started and that have lost their owner, and whether each has finished.
    pub(super) fn restored_jobs(&self) -> Vec<(&'a Job, bool)> {
        // A user's copy of such a Job has another name.
        let is_ours = |job: &Job| {
            [labels::STARTED, SCHEDULED].iter().any(|name| job.annotations().contains_key(*name))
                && job.name_any().rsplit_once('-').map(|(list, _)| list)
                    == job.labels().get(labels::LIST_NAME).map(String::as_str)
        };
        let restored = self.jobs.iter().filter(|job| job.owner_references().is_empty() && is_ours(job));
        restored.map(|job| (*job, is_finished(job))).collect()
    }

    /// The pods that have lost their Job.
    pub(super) fn restored_pods(&self) -> Vec<&'a Pod> {
        let is_restored = |pod: &&Pod| pod.owner_references().is_empty() && pod.labels().contains_key(JOB_NAME);
        self.pods.iter().copied().filter(is_restored).collect()
    }

    fn newest_pod(&self, job: &Job) -> Option<&'a Pod> {
        let pods = self.pods.iter().copied().filter(|pod| is_of_job(pod, job));
        pods.max_by_key(|pod| pod.creation_timestamp().map(|time| time.0))
    }

    /// Whether an unfinished Job waits with an older template than its `CronJob` has, or for a pod on a lost machine.
    pub(super) fn is_stuck(&self, job: &Job, cron_job: &CronJob, now: Timestamp) -> bool {
        let pod = self.newest_pod(job);
        let is_working =
            pod.and_then(state).is_some_and(|state| state.running.is_some()) || pod.and_then(success).is_some();
        let annotations =
            cron_job.spec.as_ref().and_then(|spec| spec.job_template.metadata.as_ref()?.annotations.as_ref());
        let is_outdated =
            job.annotations().get(labels::JOB_TEMPLATE) != annotations.and_then(|all| all.get(labels::JOB_TEMPLATE));
        let stopped = self.stopped_pods.iter().filter(|pod| is_of_job(pod, job));
        let mut deadlines = stopped.filter_map(|pod| pod.metadata.deletion_timestamp.as_ref());
        !is_working && (is_outdated || deadlines.any(|deadline| now.duration_since(deadline.0) >= DELETION_TIME_LIMIT))
    }

    /// The Jobs and pods that only a sidecar keeps from ending, and whether each has published its list. Those that ended
    /// after `recorded` are left out, since their outcome would be lost with them.
    pub(super) fn held_by_sidecars(
        &self,
        recorded: Option<Timestamp>,
        now: Timestamp,
    ) -> Vec<(&'a Job, &'a Pod, bool)> {
        let held = |job| {
            let pod = self.newest_pod(job).filter(|pod| is_held_by_sidecar(pod))?;
            let ended = end(pod)?.finished_at.as_ref()?.0;
            let is_overdue = Some(ended) <= recorded && now.duration_since(ended) >= SIDECAR_TIME_LIMIT;
            is_overdue.then_some((job, pod, success(pod).is_some()))
        };
        self.unfinished().filter_map(held).collect()
    }

    /// Why unfinished Jobs have no pod that runs.
    pub(super) async fn obstacles(&self, context: &Context, now: Timestamp) -> Vec<ListFailure> {
        let mut obstacles = Vec::new();
        for job in self.unfinished() {
            let pod = self.newest_pod(job);
            let since = pod.map_or_else(|| job.creation_timestamp(), Pod::creation_timestamp);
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
        let publications = self.jobs.iter().filter_map(|job| Some((job, self.publication(job)?)));
        let newest = publications.max_by_key(|(_, (time, _))| time.0);
        let mut published = status.last_published_time.take();
        if let Some((job, (time, report))) =
            newest.filter(|(_, (time, _))| published.as_ref().is_none_or(|known| known.0 <= time.0))
        {
            let is_new = published.as_ref() != Some(time);
            // Warnings outlive their pod.
            if report.is_some() || is_new {
                status.warnings = warnings_in(report.unwrap_or_default());
            }
            if is_new && let Some(revision) = job.annotations().get(labels::ENTRY_REVISION) {
                status.revision = Some(revision.clone());
            }
            published = Some(time.clone());
        }
        // Among those of the same second, the last one counts.
        let failures = (self.jobs.iter().filter_map(|job| failure_of_job(job)))
            .chain(status.last_failure.take())
            .chain(self.pods.iter().filter_map(|pod| failure_of_pod(pod)))
            .chain(obstacles);
        let is_later = |failure: &ListFailure| published.as_ref().is_none_or(|published| published.0 <= failure.time.0);
        status.last_failure = failures.max_by_key(|failure| failure.time.0).filter(is_later);
        status.last_published_time = published;
    }

    /// When a Job published its list, and what it reported.
    fn publication(&self, job: &'a Job) -> Option<(&'a Time, Option<&'a str>)> {
        let pod = self.newest_pod(job);
        // Only Jobs that have succeeded have this time.
        let completed = job.status.as_ref().and_then(|status| status.completion_time.as_ref());
        let time = completed.or_else(|| success(pod.filter(|pod| is_held_by_sidecar(pod))?)?.finished_at.as_ref())?;
        Some((time, pod.and_then(|pod| success(pod)?.message.as_deref())))
    }
}

fn is_finished(job: &Job) -> bool {
    condition(job, "Complete").or_else(|| condition(job, "Failed")).is_some()
}

fn is_of_job(pod: &Pod, job: &Job) -> bool {
    pod.owner_references().iter().any(|owner| owner.name == job.name_any())
}

/// The state of the container that publishes.
fn state(pod: &Pod) -> Option<&ContainerState> {
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    containers.find(|container| container.name == LIST_CONTAINER)?.state.as_ref()
}

fn end(pod: &Pod) -> Option<&ContainerStateTerminated> {
    state(pod)?.terminated.as_ref()
}

fn success(pod: &Pod) -> Option<&ContainerStateTerminated> {
    end(pod).filter(|ended| ended.exit_code == 0)
}

/// Whether the container that publishes has ended, and another has not. Older service meshes inject one that never does.
fn is_held_by_sidecar(pod: &Pod) -> bool {
    let containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    end(pod).is_some()
        && containers.filter_map(|container| container.state.as_ref()).any(|state| state.terminated.is_none())
}

/// A Job's condition, if it is true.
fn condition<'a>(job: &'a Job, kind: &str) -> Option<&'a JobCondition> {
    job.status.as_ref()?.conditions.iter().flatten().find(|found| found.type_ == kind && found.status == "True")
}

fn failure_of_job(job: &Job) -> Option<ListFailure> {
    let failed = condition(job, "Failed")?;
    // The errors of its pods say more, and are later than its creation.
    let have_pods_failed = matches!(failed.reason.as_deref(), Some("BackoffLimitExceeded" | "PodFailurePolicy"));
    let time = if have_pods_failed { job.creation_timestamp() } else { failed.last_transition_time.clone() };
    Some(failure(time?, &format!("job {} failed: {}", job.name_any(), failed.message.as_deref().unwrap_or_default())))
}

fn failure_of_pod(pod: &Pod) -> Option<ListFailure> {
    let (status, ended) = (pod.status.as_ref()?, end(pod));
    if success(pod).is_some() || !(status.phase.as_deref() == Some("Failed") || is_held_by_sidecar(pod)) {
        return None;
    }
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
    let field = |name| field_in(ended?.message.as_deref()?, name);
    let (reason, pause_seconds) =
        (field("reason").map(for_status), field("pause").and_then(|pause| pause.parse().ok()));
    Some(ListFailure { reason, pause_seconds, ..failure(time, &message) })
}

fn failure(time: Time, message: &str) -> ListFailure {
    ListFailure { time, message: for_status(message), reason: None, pause_seconds: None }
}

#[cfg(test)]
mod tests;
