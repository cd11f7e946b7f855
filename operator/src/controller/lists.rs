//! Applies the objects of a cluster's lists, and starts a Job for each new or changed entry.
//!
//! The annotation [`labels::STARTED`] of a `CronJob` has the revision for which the operator last started a Job. The
//! `CronJob` is suspended without it, and while that Job runs, since Kubernetes keeps only its own Jobs from overlapping.

mod attempts;

use std::collections::BTreeMap;

use attempts::{Attempts, is_finished, without_credentials};
use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::Pod,
    },
    jiff::Timestamp,
};
use kube::{Api, Resource as _, ResourceExt as _, api::ListParams};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    full_name,
    objects::{Kind, Objects, Problem, REFRESH_INTERVAL},
};
use crate::{
    api::{ListEntry, ListStatus, SilhouetteCluster},
    context::Context,
    desired::Desired,
    ids::ClusterId,
    labels,
    observed::Observed,
    resources::{self, ListObjects},
    tls::Error,
};

/// The reason of `Stalled` if the lists need manual action.
const REFUSED: &str = "ListsRefused";

/// The releases whose `silhouettectl` cannot download a list.
const RELEASES_WITHOUT_DOWNLOADS: [&str; 4] = ["0.1.", "0.2.", "0.3.", "0.4."];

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
    /// Makes the objects match the spec, and reads what their Jobs have done.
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
        let pass = Pass { context, cluster, is_paused: desired.paused, is_due, nodes };
        let problem = match Box::pin(pass.reconcile(&mut lists)).await {
            // An operator whose clusters have no lists needs no permissions for them.
            Err(error) if lists.is_empty() && error.needs_manual_action() => None,
            Err(error) => Some(problem(&error)),
            Ok(()) => nodes.problem().filter(|_| !lists.is_empty()),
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
        last_published_time: None,
        last_failure: None,
    })
}

fn problem(error: &Error) -> Problem {
    let needs_manual_action = error.needs_manual_action();
    let is_forbidden = matches!(error, Error::Api { source: kube::Error::Api(status), .. } if status.code == 403);
    let advice = if is_forbidden { "; check that the operator has the roles of its release" } else { "" };
    Problem {
        reason: if needs_manual_action { REFUSED } else { "ListsNotApplied" },
        message: without_credentials(&format!("cannot apply the lists: {error}{advice}")),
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
    /// They run this version, so the image cannot download.
    TooOld(&'a str),
}

impl<'a> Nodes<'a> {
    fn of(desired: &Desired, observed: &'a Observed) -> Self {
        let is_old = |version: &&str| RELEASES_WITHOUT_DOWNLOADS.iter().any(|release| version.starts_with(release));
        if desired.hibernated {
            return Self::Hibernated;
        }
        if let Some(version) = observed.version.as_deref().filter(is_old) {
            return Self::TooOld(version);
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

    fn problem(self) -> Option<Problem> {
        let Self::TooOld(version) = self else { return None };
        let message = format!("lists need an image of version 0.5 or later, and the nodes run {version}");
        Some(Problem { reason: REFUSED, message, needs_manual_action: true })
    }
}

/// One pass over the lists of a cluster.
struct Pass<'a> {
    context: &'a Context,
    cluster: &'a SilhouetteCluster,
    is_paused: bool,
    /// Whether to apply the objects even if no Job has to start or stop.
    is_due: bool,
    nodes: Nodes<'a>,
}

impl Pass<'_> {
    /// Updates `statuses`, which has one for each entry. An error with one list does not hold up the others.
    async fn reconcile(&self, statuses: &mut [ListStatus]) -> Result<(), Error> {
        let mut cron_jobs = self.list::<CronJob>().await?;
        cron_jobs.retain(|found| {
            found.owner_references().iter().any(|owner| Some(&owner.uid) == self.cluster.meta().uid.as_ref())
        });
        for cron_job in cron_jobs.iter().filter(|_| !self.is_paused) {
            if !statuses.iter().any(|status| status.cron_job == cron_job.name_any()) {
                self.objects(cron_job.name_any()).delete(Some(cron_job)).await?;
            }
        }
        if statuses.is_empty() {
            return Ok(());
        }
        let (jobs, pods) = tokio::try_join!(self.list::<Job>(), self.list::<Pod>())?;
        let mut outcome = Ok(());
        for (list, status) in self.cluster.spec.lists.iter().zip(statuses) {
            let attempts = Attempts::of(&status.cron_job, &jobs, &pods);
            let obstacles = attempts.obstacles(self.context, Timestamp::now()).await;
            attempts.update(status, obstacles);
            if !self.is_paused {
                let present = cron_jobs.iter().find(|cron_job| cron_job.name_any() == status.cron_job);
                outcome = outcome.and(self.apply(list, &status.cron_job, present, &attempts.jobs).await);
            }
        }
        outcome
    }

    async fn apply(&self, list: &ListEntry, name: &str, present: Option<&CronJob>, jobs: &[&Job]) -> Result<(), Error> {
        let started = present.and_then(|present| present.annotations().get(labels::STARTED)).map(String::as_str);
        let revision = match self.nodes {
            _ if list.suspend == Some(true) => None,
            Nodes::Hibernated | Nodes::TooOld(_) => None,
            Nodes::NotReady => started.map(str::to_owned),
            Nodes::Ready(cluster) => Some(resources::list_revision(list, cluster)),
        };
        let running = jobs.iter().copied().filter(|job| !is_finished(job));
        let is_changed = revision.as_deref() != started;
        let is_suspended = is_changed
            || started.is_none()
            || running.clone().any(|job| job.annotations().contains_key(labels::STARTED));
        let was_suspended = present.and_then(|present| present.spec.as_ref()?.suspend);
        if !self.is_due && !is_changed && was_suspended == Some(is_suspended) {
            return Ok(());
        }
        let (objects, wanted) = (self.objects(name.to_owned()), ListObjects::of(self.cluster, list)?);
        if present.is_none() {
            objects.read::<CronJob>().await?;
        }
        let cron_job: CronJob = objects.send(&wanted.cron_job(started, is_suspended)).await?;
        objects.apply(wanted.account.clone(), &cron_job).await?;
        if !is_changed {
            return Ok(());
        }
        let next = revision.as_ref().map(|revision| wanted.job(&cron_job, revision));
        // A Job of the old entry could end last, and replace the new list.
        for job in running.filter(|job| next.as_ref().is_none_or(|(name, _)| *name != job.name_any())) {
            self.objects(job.name_any()).delete(Some(job)).await?;
            tracing::info!("stopped job {} of list {}", job.name_any(), list.name);
        }
        if let Some((name, job)) = next {
            self.objects(name.clone()).send::<Job>(&job).await?;
            tracing::info!("started job {name} of list {}", list.name);
        }
        objects.send::<CronJob>(&wanted.cron_job(revision.as_deref(), is_suspended)).await.map(drop)
    }

    /// The objects of one kind that belong to the cluster's lists.
    async fn list<K: Kind>(&self) -> Result<Vec<K>, Error> {
        let api = Api::<K>::namespaced(self.context.client.clone(), &self.cluster.namespace().unwrap_or_default());
        let of_lists = ListParams::default().labels(&format!("{}={}", labels::LIST_OF, self.cluster.name_any()));
        Ok(api.list(&of_lists).await.map_err(Error::of(K::plural(&())))?.items)
    }

    fn objects(&self, name: String) -> Objects<'_> {
        Objects { context: self.context, cluster: self.cluster, name }
    }
}
