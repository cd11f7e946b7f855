//! Applies the `CronJob` of one list, and starts and stops its Jobs.
//!
//! The `CronJob` is suspended until it records a [`Start`], and while the operator's Job runs, since Kubernetes keeps only
//! its own Jobs from overlapping. It is also suspended during a pause after a failure, which its schedule would cut short.

use std::collections::BTreeSet;

use k8s_openapi::{
    api::{
        batch::v1::{CronJob, Job},
        core::v1::Secret,
    },
    jiff::Timestamp,
};
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

use super::{Nodes, Pass, attempts::Attempts, starts::Start};
use crate::{
    api::{ListEntry, ListStatus},
    controller::objects::{Kind, Objects},
    labels,
    resources::{self, HEADERS_FILE, ListObjects},
    tls::Error,
};

/// One list in one pass.
pub(super) struct ListJobs<'a> {
    pub(super) pass: &'a Pass<'a>,
    pub(super) entry: &'a ListEntry,
    pub(super) status: &'a ListStatus,
    pub(super) cron_job: Option<&'a CronJob>,
    pub(super) attempts: &'a Attempts<'a>,
    /// Whether the list in service has to be replaced; `None` if the leader has not described it.
    pub(super) needs_job: Option<bool>,
    /// Whether to apply the objects even if no Job has to start or stop.
    pub(super) is_due: bool,
    pub(super) now: Timestamp,
}

impl ListJobs<'_> {
    /// `recorded` is the time of the last attempt that the stored status shows.
    pub(super) async fn reconcile(&self, recorded: Option<Timestamp>) -> Result<(), Error> {
        let is_paused = self.pass.is_paused;
        let is_stopped = self.entry.suspend == Some(true) || (!is_paused && self.pass.nodes == Nodes::Hibernated);
        // What a restored `CronJob` remembers was true when the backup was taken, so its list starts afresh.
        let is_restored = !is_paused && self.cron_job.is_some_and(|present| present.owner_references().is_empty());
        let last = self.cron_job.and_then(Start::of).filter(|_| !is_restored);
        if is_restored || (is_stopped && last.is_some()) {
            self.stop().await?;
        }
        if is_paused {
            return Ok(());
        }
        if let Some(cron_job) = self.cron_job {
            self.pass.clear_restored(self.attempts, cron_job).await?;
        }
        for (job, pod, has_succeeded) in self.attempts.held_by_sidecars(recorded, self.now) {
            // Without its pod, a Job tries again or fails, as its policy says.
            if has_succeeded { self.delete(job).await? } else { self.delete(pod).await? }
        }
        if is_stopped {
            return self.apply(None).await;
        }
        let last = last.map(|last| Start { count: if self.needs_job == Some(false) { 0 } else { last.count }, ..last });
        match self.next_start(last.as_ref()) {
            Some((next, why)) => self.start(last.as_ref(), &next, why).await,
            None => self.apply(last.as_ref()).await,
        }
    }

    /// Suspends the `CronJob` and deletes running Jobs. It changes nothing else, so it also works while the operator is paused
    /// or the entry is invalid.
    async fn stop(&self) -> Result<(), Error> {
        let (objects, parameters) = (self.objects(), PatchParams::default());
        objects.patch::<CronJob>(&parameters, &Patch::Merge(&json!({ "spec": { "suspend": true } }))).await?;
        for job in self.attempts.unfinished() {
            self.delete(job).await?;
        }
        let without_start = json!({ "metadata": { "annotations": { labels::STARTED: null } } });
        objects.patch::<CronJob>(&parameters, &Patch::Merge(&without_start)).await.map(drop)
    }

    /// The Job to start now, if any, and why.
    fn next_start(&self, last: Option<&Start>) -> Option<(Start, &'static str)> {
        let Nodes::Ready(cluster) = self.pass.nodes else { return None };
        let first = Start { revision: resources::list_revision(self.entry, cluster), time: Some(self.now), count: 1 };
        let Some((last, cron_job)) = last.filter(|last| last.revision == first.revision).zip(self.cron_job) else {
            return Some((first, "its entry is new, changed or resumed"));
        };
        if self.attempts.unfinished().next().is_some() {
            let are_stuck = self.attempts.unfinished().all(|job| self.attempts.is_stuck(job, cron_job, self.now));
            return are_stuck.then_some((first, "its last job was stuck"));
        }
        (self.needs_job == Some(true) && last.allows_another(self.status, self.now))
            .then(|| (Start { count: last.count.saturating_add(1), ..first }, "it is outdated, unreadable or expiring"))
    }

    async fn start(&self, last: Option<&Start>, next: &Start, why: &str) -> Result<(), Error> {
        let wanted = self.wanted().await?;
        let cron_job = self.send(&wanted, last, true).await?;
        let (name, mut job) = wanted.job(&cron_job, &next.revision);
        // This Job is a retry itself, and each further pod would download the healthy sources again.
        if next.count > 1 {
            job["spec"]["backoffLimit"] = json!(0);
        }
        // A Job of the old entry could end last, and replace the new list.
        for job in self.attempts.unfinished().filter(|job| job.name_any() != name) {
            self.delete(job).await?;
        }
        self.pass.objects(name.clone()).send::<Job>(&job).await?;
        tracing::info!("started job {name} of list {}: {why}", self.entry.name);
        self.objects().send::<CronJob>(&self.request(&wanted, Some(next), true)).await.map(drop)
    }

    /// Applies the objects if they may differ.
    async fn apply(&self, start: Option<&Start>) -> Result<(), Error> {
        let is_suspended = start
            .is_none_or(|start| start.holds_schedule(self.status, self.needs_job == Some(true), self.now))
            || self.attempts.unfinished().any(|job| job.annotations().contains_key(labels::STARTED));
        let is_current = self.cron_job.is_some_and(|present| {
            present.spec.as_ref().and_then(|spec| spec.suspend) == Some(is_suspended)
                && Start::of(present).as_ref() == start
        });
        if is_current && !self.is_due && self.status.refusal.is_none() {
            return Ok(());
        }
        let wanted = self.wanted().await?;
        let cron_job = self.send(&wanted, start, is_suspended).await?;
        // A scheduled Job that a quota or a policy refuses leaves no object behind, so a dry run looks for such refusals.
        if let Some(start) = start.filter(|_| self.attempts.unfinished().next().is_none()) {
            let (name, job) = wanted.job(&cron_job, &start.revision);
            let dry_run = PatchParams::apply(labels::FIELD_MANAGER).dry_run();
            self.pass.objects(name).patch::<Job>(&dry_run, &Patch::Apply(&job)).await?;
        }
        Ok(())
    }

    async fn wanted(&self) -> Result<ListObjects, Error> {
        let mut with_headers = BTreeSet::new();
        // Beside a URL, the headers are optional. If the Secret does not exist, the Job's pod reports that.
        let without_url = self.entry.all_sources().into_iter().filter(|source| source.url.is_none());
        for name in without_url.filter_map(|source| source.secret_name) {
            let secret = self.pass.api::<Secret>().get_opt(&name).await.map_err(Error::of(format!("secret {name}")))?;
            if secret.and_then(|secret| secret.data).is_some_and(|entries| entries.contains_key(HEADERS_FILE)) {
                with_headers.insert(name);
            }
        }
        Ok(ListObjects::of(self.pass.cluster, self.entry, &with_headers, self.status.min_keys_while_missing())?)
    }

    /// Applies the `CronJob` and its account.
    async fn send(&self, wanted: &ListObjects, start: Option<&Start>, is_suspended: bool) -> Result<CronJob, Error> {
        let objects = self.objects();
        if self.cron_job.is_none() {
            objects.read::<CronJob>().await?;
        }
        let cron_job: CronJob = objects.send(&self.request(wanted, start, is_suspended)).await?;
        objects.apply(wanted.account.clone(), &cron_job).await?;
        Ok(cron_job)
    }

    fn request(&self, wanted: &ListObjects, start: Option<&Start>, is_suspended: bool) -> Value {
        let deadline = start.zip(self.cron_job).and_then(|(start, present)| start.deadline_seconds(present, self.now));
        let mut request = wanted.cron_job(is_suspended, deadline.filter(|_| !is_suspended));
        if let Some(start) = start {
            start.annotate(&mut request);
        }
        request
    }

    async fn delete<K: Kind>(&self, object: &K) -> Result<(), Error> {
        self.pass.objects(object.name_any()).delete(Some(object)).await?;
        tracing::info!("stopped {} {} of list {}", K::kind(&()).to_lowercase(), object.name_any(), self.entry.name);
        Ok(())
    }

    fn objects(&self) -> Objects<'_> {
        self.pass.objects(self.status.cron_job.clone())
    }
}
