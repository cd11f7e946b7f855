//! Observes a cluster's lists and their Jobs, and keeps the lists published.
//!
//! Besides the scheduled Jobs, the operator starts one when a list's entry has changed, when a Job is stuck, and when the list needs
//! repair: it is missing, has the wrong signer, or has used half of its validity. While it retries, the schedule is suspended.

mod attempts;
mod in_service;
mod jobs;
mod messages;
mod starts;

use std::collections::BTreeMap;

use attempts::Attempts;
use jobs::ListJobs;
use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::{Pod, ServiceAccount},
    },
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::Timestamp,
};
use kube::{Api, Resource as _, ResourceExt as _, api::ListParams};
use messages::for_status;
use parking_lot::Mutex;
use starts::Start;
use tokio::time::Instant;

use super::{
    full_name,
    objects::{Kind, Objects, Problem, REFRESH_INTERVAL, is_own},
};
use crate::{
    api::{ListEntry, ListStatus, SilhouetteCluster},
    context::Context,
    desired::Desired,
    ids::ClusterId,
    labels, migration,
    observed::Observed,
    resources,
    status::lists::{is_outdated, needs_replacement},
    tls::Error,
};

/// The reason of `Stalled` if no list can be published without manual action.
const REFUSED: &str = "ListsRefused";

/// The state of a cluster's lists.
#[derive(Debug)]
pub(super) struct ListsSeen {
    /// One for each entry of the spec.
    pub(super) lists: Vec<ListStatus>,
    pub(super) problem: Option<Problem>,
}

/// What the objects depend on: the uid and generation of the resource, and whether it is paused.
type Inputs = (Option<String>, Option<i64>, bool);

/// When all objects were last applied, by cluster (`namespace/name`).
#[derive(Debug, Default)]
pub(super) struct Lists(Mutex<BTreeMap<String, (Inputs, Instant)>>);

impl Lists {
    /// Makes the objects match the spec, and reads what the nodes serve and what the Jobs have done.
    pub(super) async fn reconcile(
        &self,
        context: &Context,
        cluster: &SilhouetteCluster,
        desired: &Desired,
        observed: &Observed,
    ) -> ListsSeen {
        let (key, inputs) = (full_name(cluster), (cluster.uid(), cluster.meta().generation, desired.paused));
        let age = self.0.lock().get(&key).filter(|(known, _)| *known == inputs).map(|(_, at)| at.elapsed());
        let mut lists: Vec<_> = cluster.spec.lists.iter().map(|list| last_status(cluster, list)).collect();
        if lists.is_empty() && age.is_some() {
            return ListsSeen { lists, problem: None };
        }
        let (nodes, is_due) = (Nodes::of(desired, observed), age.is_none_or(|age| age >= REFRESH_INTERVAL));
        let pass = Pass { context, cluster, observed, is_paused: desired.paused, is_due, nodes };
        let problem = match Box::pin(pass.reconcile(&mut lists)).await {
            // An operator whose clusters have no lists needs no permissions for them.
            Err(error) if lists.is_empty() && error.needs_manual_action() => None,
            Err(error) => Some(problem(&error)),
            Ok(()) => None,
        };
        if is_due && problem.is_none() {
            self.0.lock().insert(key, (inputs, Instant::now()));
        }
        ListsSeen { lists, problem }
    }

    pub(super) fn forget(&self, cluster: &str) {
        self.0.lock().remove(cluster);
    }
}

/// The status that was last written for a list. It remembers Jobs that Kubernetes has deleted since.
fn last_status(cluster: &SilhouetteCluster, list: &ListEntry) -> ListStatus {
    let written = cluster.status.iter().flat_map(|status| &status.lists).find(|status| status.name == list.name);
    written.cloned().unwrap_or_else(|| ListStatus {
        name: list.name.clone(),
        cron_job: resources::list(&cluster.name_any(), &list.name),
        ..ListStatus::default()
    })
}

fn problem(error: &Error) -> Problem {
    let needs_manual_action = error.needs_manual_action();
    let is_forbidden = matches!(error, Error::Api { source: kube::Error::Api(status), .. } if status.code == 403);
    let advice = if is_forbidden { "; check that the operator has the roles of its release" } else { "" };
    Problem {
        reason: if needs_manual_action { REFUSED } else { "ListsNotApplied" },
        message: for_status(&format!("cannot apply the lists: {error}{advice}")),
        needs_manual_action,
    }
}

/// Whether the nodes can take a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Nodes<'a> {
    /// They have a leader, and the Jobs' grants.
    Ready(&'a ClusterId),
    NotReady,
    Hibernated,
}

impl<'a> Nodes<'a> {
    fn of(desired: &Desired, observed: &'a Observed) -> Self {
        if desired.hibernated {
            return Self::Hibernated;
        }
        let tls = &observed.tls;
        let have_grants = tls.files.as_ref().is_some_and(|files| files.are_rules_current)
            && !tls.lacks_keys
            && tls
                .pods
                .iter()
                .all(|(ordinal, pod)| pod.has_tls && (pod.report.is_none() || tls.pods_with_rules.contains(ordinal)));
        // The Service leads only to Ready pods.
        match observed.led().filter(|cluster| cluster.voters().any(|voter| observed.is_ready(voter))) {
            Some(cluster) if desired.tls.is_none() || have_grants => Self::Ready(&cluster.id),
            _ => Self::NotReady,
        }
    }
}

/// One pass over the lists of a cluster.
struct Pass<'a> {
    context: &'a Context,
    cluster: &'a SilhouetteCluster,
    observed: &'a Observed,
    is_paused: bool,
    /// Whether to apply the objects even if no Job has to start or stop.
    is_due: bool,
    nodes: Nodes<'a>,
}

impl Pass<'_> {
    /// Updates `statuses`, which has one for each entry. An error with one list does not hold up the others.
    async fn reconcile(&self, statuses: &mut [ListStatus]) -> Result<(), Error> {
        let mut cron_jobs = self.list::<CronJob>().await?;
        // A user's copy of a `CronJob` has the same labels, but another name.
        cron_jobs.retain(|found| {
            is_own(found, self.cluster) && found.labels().get(labels::LIST_NAME) == found.meta().name.as_ref()
        });
        for cron_job in cron_jobs.iter().filter(|_| !self.is_paused) {
            if !statuses.iter().any(|status| status.cron_job == cron_job.name_any()) {
                self.remove(cron_job).await?;
            }
        }
        if statuses.is_empty() {
            return Ok(());
        }
        let (jobs, pods) = tokio::try_join!(self.list::<Job>(), self.list::<Pod>())?;
        // After the Jobs, so that the answer has the list of every Job that has finished.
        let answer = in_service::ask_leader(self.context, self.cluster, self.observed).await;
        let (mut outcome, now) = (Ok(()), Timestamp::now());
        for (entry, status) in self.cluster.spec.lists.iter().zip(statuses) {
            let (attempts, recorded) = (Attempts::of(&status.cron_job, &jobs, &pods), status.last_attempt_time());
            let obstacles = attempts.obstacles(self.context, now).await;
            attempts.update(status, obstacles);
            let list = answer.iter().flatten().find(|list| list.series == entry.name);
            let min_keys = status.min_keys_while_missing();
            if let Some(list) = list {
                in_service::describe(status, entry, list, &Time(now));
            }
            let cron_job = cron_jobs.iter().find(|cron_job| cron_job.name_any() == status.cron_job);
            status.revision = self.revision(entry, status, cron_job);
            let needs_job = if is_outdated(entry, status) {
                Some(true)
            } else {
                list.map(|list| !in_service::is_served(list) || needs_replacement(entry, status, now))
            };
            let is_due = self.is_due || min_keys != status.min_keys_while_missing();
            let list_jobs =
                ListJobs { pass: self, entry, status, cron_job, attempts: &attempts, needs_job, is_due, now };
            match Box::pin(list_jobs.reconcile(recorded)).await {
                Ok(()) if self.is_paused => {}
                Ok(()) => status.refusal = None,
                Err(error) if error.needs_manual_action() => status.refusal = Some(for_status(&error.to_string())),
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    /// Deletes the objects of a list that the spec no longer has. A restored `CronJob` does not own the others yet.
    async fn remove(&self, cron_job: &CronJob) -> Result<(), Error> {
        let objects = self.objects(cron_job.name_any());
        if cron_job.owner_references().is_empty() {
            objects.adopt::<ServiceAccount>(cron_job).await?;
            let (jobs, pods) = tokio::try_join!(self.list::<Job>(), self.list::<Pod>())?;
            self.clear_restored(&Attempts::of(&objects.name, &jobs, &pods), cron_job).await?;
        }
        objects.delete(Some(cron_job)).await
    }

    /// Deals with the Jobs and pods that a backup has restored. They lose their status in a backup, so even those that had
    /// finished run again, and could replace the list with that of an older entry.
    async fn clear_restored(&self, attempts: &Attempts<'_>, cron_job: &CronJob) -> Result<(), Error> {
        for (job, is_finished) in attempts.restored_jobs() {
            let objects = self.objects(job.name_any());
            // The status has yet to record what a finished Job has done.
            if is_finished { objects.adopt::<Job>(cron_job).await? } else { objects.delete(Some(job)).await? }
        }
        for pod in attempts.restored_pods() {
            self.objects(pod.name_any()).delete(Some(pod)).await?;
        }
        Ok(())
    }

    /// The revision to record for a list that has been published. If it is current, it follows its entry into suspension.
    fn revision(&self, entry: &ListEntry, status: &ListStatus, cron_job: Option<&CronJob>) -> Option<String> {
        status.last_published_time.as_ref()?;
        let outdated = if status.revision.is_some() {
            status.revision.clone().filter(|_| is_outdated(entry, status))
        } else {
            let cluster = ClusterId(self.cluster.status.as_ref()?.cluster_id.clone()?);
            let started = cron_job.and_then(Start::of).map(|start| start.revision);
            migration::outdated_list_revision(entry, &cluster, started)
        };
        Some(outdated.unwrap_or_else(|| resources::entry_revision(entry)))
    }

    /// The objects of one kind that belong to the cluster's lists.
    async fn list<K: Kind>(&self) -> Result<Vec<K>, Error> {
        let of_lists = ListParams::default().labels(&format!("{}={}", labels::LIST_OF, self.cluster.name_any()));
        Ok(self.api::<K>().list(&of_lists).await.map_err(Error::of(K::plural(&())))?.items)
    }

    fn api<K: Kind>(&self) -> Api<K> {
        Api::namespaced(self.context.client.clone(), &self.cluster.namespace().unwrap_or_default())
    }

    fn objects(&self, name: String) -> Objects<'_> {
        Objects { context: self.context, cluster: self.cluster, name }
    }
}
