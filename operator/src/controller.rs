//! The reconcile loop. Each pass over a cluster observes it, plans, carries out at most one step, and reports.
//!
//! A pass starts when the resource or one of its objects changes, and otherwise after a pause, because nodes do not
//! send notifications. Each cluster has at most one pass at a time, and clusters never wait for each other: the
//! operator limits the number of requests to the API server and not the number of passes, because a pass may wait for
//! nodes that hang.

mod lists;
mod lockouts;
mod mirrors;
mod objects;
mod pass;
mod queue;
mod refusals;
mod rollouts;

use std::{collections::BTreeMap, fmt, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::{
    FutureExt as _, StreamExt as _,
    future::join_all,
    stream::{self, select, select_all},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{
    ResourceExt as _,
    runtime::controller::{Action, Config, Error as ApplierError, applier},
};
use lists::Lists;
use lockouts::Lockouts;
use mirrors::Mirrors;
use parking_lot::Mutex;
use pass::{NextPass, PassError};
use queue::ResourceWatch;
use refusals::Refusals;
use rollouts::Rollouts;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tracing::Instrument as _;

use crate::{
    api::SilhouetteCluster,
    context::Context,
    report::Events,
    status::{ConditionKind, Truth},
    telemetry::{Metrics, PassOutcome, Phase, Readiness},
};

/// Changes in quick succession cause only one pass.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// Timeout for the initial list of clusters, before the first pass.
const READ_TIME_LIMIT: Duration = Duration::from_secs(20);

/// Intervals between passes, and their timeout.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// The pause between passes over a cluster that matches its spec.
    pub rest: Duration,
    /// The pause between passes while steps are pending.
    pub step: Duration,
    /// The timeout of a pass.
    pub pass: Duration,
}

impl Default for Pace {
    fn default() -> Self {
        Self { rest: Duration::from_secs(5), step: Duration::from_secs(2), pass: Duration::from_mins(1) }
    }
}

/// The resources that an operator manages. Operators whose scopes do not overlap can run side by side.
#[derive(Debug, Clone, Default)]
pub struct Scope {
    /// The namespaces to watch; empty means all.
    pub namespaces: Vec<String>,
    /// A selector for the labels of resources; `None` selects all.
    pub selector: Option<String>,
}

/// The loop, and its state between passes.
pub struct Controller {
    context: Context,
    scope: Scope,
    events: Events,
    metrics: Arc<Metrics>,
    pace: Pace,
    stopping: CancellationToken,
    rollouts: Rollouts,
    backoffs: Backoffs,
    refusals: Refusals,
    lockouts: Lockouts,
    mirrors: Mirrors,
    lists: Lists,
    condition_counts: ConditionCounts,
}

impl Controller {
    /// Manages the clusters in a scope. No step begins after `stopping` is cancelled.
    pub fn new(
        context: Context,
        scope: Scope,
        events: Events,
        metrics: Arc<Metrics>,
        pace: Pace,
        stopping: CancellationToken,
    ) -> Self {
        Self {
            context,
            scope,
            events,
            metrics,
            pace,
            stopping,
            rollouts: Rollouts::default(),
            backoffs: Backoffs::default(),
            refusals: Refusals::default(),
            lockouts: Lockouts::default(),
            mirrors: Mirrors::default(),
            lists: Lists::default(),
            condition_counts: ConditionCounts::default(),
        }
    }

    /// Manages clusters until it is stopped, then finishes the passes in progress.
    pub async fn run(self, readiness: &Readiness) {
        readiness.enter(Phase::Loading);
        let client = &self.context.client;
        let selector = self.scope.selector.as_deref();
        let resource_watches: Vec<ResourceWatch> = match self.scope.namespaces.as_slice() {
            [] => vec![ResourceWatch::start(client, None, selector)],
            some => some.iter().map(|namespace| ResourceWatch::start(client, Some(namespace), selector)).collect(),
        };
        let (mut appliers, mut tasks) = (Vec::new(), Vec::new());
        // Waiting fails only after the task that fills the store has ended, which happens when this function returns.
        // The timeout skips namespaces that the operator may not read; the watch logs the error.
        let read = join_all(
            resource_watches
                .iter()
                .map(|ResourceWatch { store, .. }| timeout(READ_TIME_LIMIT, store.wait_until_ready())),
        );
        if self.stopping.run_until_cancelled(read).await.is_none() {
            return;
        }
        for ResourceWatch { store, .. } in &resource_watches {
            self.rollouts.register(store.state().iter().map(|cluster| full_name(cluster)));
        }
        readiness.enter(Phase::Active);
        let shared = Arc::new(self);
        for ResourceWatch { store, changes, task } in resource_watches {
            let changed_clusters =
                shared.context.changes().map(|all| queue::changed_clusters(all, store.clone()).map(Ok));
            let changes = select(changes, stream::iter(changed_clusters).flatten());
            let changes = changes.boxed().take_until(shared.stopping.clone().cancelled_owned());
            let config = Config::default().debounce(DEBOUNCE);
            let pass = |cluster, controller| reconcile(cluster, controller).boxed();
            appliers.push(applier(pass, pause_after, Arc::clone(&shared), store, changes, config).boxed());
            tasks.push(task);
        }
        let mut passes = select_all(appliers);
        while let Some(result) = passes.next().await {
            match result {
                // The pass has logged its own result.
                Ok(_) | Err(ApplierError::ReconcilerFailed(..)) => {}
                Err(ApplierError::ObjectNotFound(gone)) => {
                    shared.forget(gone.namespace.as_deref().unwrap_or_default(), &gone.name);
                }
                Err(error) => tracing::warn!("cannot watch clusters: {error}"),
            }
        }
    }

    /// Removes all state of a deleted cluster.
    fn forget(&self, namespace: &str, name: &str) {
        let cluster = format!("{namespace}/{name}");
        self.context.forget(namespace, name);
        self.rollouts.forget(&cluster);
        self.backoffs.forget(&cluster);
        self.refusals.forget(&cluster);
        self.lockouts.forget(&cluster);
        self.events.forget(namespace, name);
        self.mirrors.forget(&cluster);
        self.lists.forget(&cluster);
        self.condition_counts.forget(&cluster, &self.metrics);
        self.metrics.set_hibernated(&cluster, None);
        self.metrics.set_mirrors(&cluster, None);
        self.metrics.set_lists(&cluster, &[]);
    }
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Controller").field("pace", &self.pace).finish_non_exhaustive()
    }
}

/// `namespace/name`.
fn full_name(cluster: &SilhouetteCluster) -> String {
    format!("{}/{}", cluster.namespace().unwrap_or_default(), cluster.name_any())
}

/// Runs one pass and returns the time until the next.
async fn reconcile(cluster: Arc<SilhouetteCluster>, controller: Arc<Controller>) -> Result<Action, PassError> {
    let span = tracing::info_span!(
        "pass",
        namespace = cluster.namespace().unwrap_or_default(),
        cluster = cluster.name_any(),
        step = tracing::field::Empty
    );
    let began = Instant::now();
    // A panic that one cluster causes must not end the passes of the others. Shared state stays consistent: it is
    // behind locks, each held for a single read or write.
    let pass = AssertUnwindSafe(Box::pin(controller.pass(&cluster))).catch_unwind();
    let pass = timeout(controller.pace.pass, pass).instrument(span.clone()).await;
    let pass = pass.unwrap_or(Ok(Err(PassError::TimedOut { limit: controller.pace.pass })));
    let pass = pass.unwrap_or(Err(PassError::Panicked));
    let outcome = pass.as_ref().map_or(PassOutcome::Failed, |result| result.outcome);
    controller.metrics.record_pass(outcome, began.elapsed());
    let _entered = span.entered();
    match pass {
        Ok(result) => {
            tracing::debug!(outcome = outcome.as_str(), took = ?began.elapsed(), "passed");
            let full_name = full_name(&cluster);
            let pause = match result.next {
                NextPass::Later => controller.backoffs.failed(&full_name),
                NextPass::AtRest => controller.pace.rest,
                NextPass::Seldom => controller.pace.rest * 3,
                NextPass::MidStep => controller.pace.step,
                NextPass::Soon => controller.pace.step / 10,
            };
            if result.next != NextPass::Later {
                controller.backoffs.forget(&full_name);
            }
            Ok(Action::requeue(pause))
        }
        Err(error) => {
            tracing::warn!("{error}");
            Err(error)
        }
    }
}

/// The pause after a failed pass.
#[expect(clippy::needless_pass_by_value, reason = "the signature that the loop calls")]
fn pause_after(cluster: Arc<SilhouetteCluster>, _: &PassError, controller: Arc<Controller>) -> Action {
    let full_name = full_name(&cluster);
    controller.rollouts.record_failure(&full_name);
    Action::requeue(controller.backoffs.failed(&full_name))
}

/// The conditions that are true, by cluster (`namespace/name`).
#[derive(Debug, Default)]
struct ConditionCounts(Mutex<BTreeMap<String, [bool; ConditionKind::ALL.len()]>>);

impl ConditionCounts {
    /// Records the conditions of the status that a pass reports.
    fn record(&self, cluster: &str, conditions: &[Condition], metrics: &Metrics) {
        let mut clusters = self.0.lock();
        let holds = ConditionKind::ALL.map(|kind| {
            conditions.iter().any(|found| found.type_ == kind.as_str() && found.status == Truth::True.as_str())
        });
        for (kind, holds) in ConditionKind::ALL.iter().zip(holds) {
            metrics.set_condition(cluster, kind.as_str(), Some(holds));
        }
        clusters.insert(cluster.to_owned(), holds);
        export(&clusters, metrics);
    }

    /// Removes all state of a deleted cluster.
    fn forget(&self, cluster: &str, metrics: &Metrics) {
        let mut clusters = self.0.lock();
        clusters.remove(cluster);
        for kind in ConditionKind::ALL {
            metrics.set_condition(cluster, kind.as_str(), None);
        }
        export(&clusters, metrics);
    }
}

fn export(clusters: &BTreeMap<String, [bool; ConditionKind::ALL.len()]>, metrics: &Metrics) {
    metrics.set_cluster_count("All", clusters.len());
    for (index, kind) in ConditionKind::ALL.iter().enumerate() {
        metrics.set_cluster_count(kind.as_str(), clusters.values().filter(|holds| holds[index]).count());
    }
}

/// The pause after the first failure.
const FIRST_BACKOFF: Duration = Duration::from_secs(1);

/// The longest pause. It bounds how long the operator takes to notice that a problem is solved.
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// Consecutive failures, by cluster (`namespace/name`).
#[derive(Debug, Default)]
struct Backoffs(Mutex<BTreeMap<String, u32>>);

impl Backoffs {
    /// Records a failed pass and returns the pause before the next.
    fn failed(&self, cluster: &str) -> Duration {
        let mut failures = self.0.lock();
        let failures = failures.entry(cluster.to_owned()).or_insert(0);
        let doubled = FIRST_BACKOFF.saturating_mul(1_u32.checked_shl(*failures).unwrap_or(u32::MAX));
        *failures = failures.saturating_add(1);
        doubled.min(MAX_BACKOFF)
    }

    /// Resets the failures of a cluster, after a successful pass or its deletion.
    fn forget(&self, cluster: &str) {
        self.0.lock().remove(cluster);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn clusters_are_counted_by_condition_until_they_are_deleted() {
        let (condition_counts, metrics) = (ConditionCounts::default(), Metrics::default());
        let condition = |kind: &str, status: &str| {
            let time = "2026-11-25T02:00:00Z";
            json!({ "type": kind, "status": status, "reason": "", "message": "", "lastTransitionTime": time })
        };
        for (cluster, ready, reconciling) in [("n/a", "True", "False"), ("n/b", "Unknown", "True")] {
            let conditions =
                json!([condition("Ready", ready), condition("Reconciling", reconciling), condition("Quorate", "True")]);
            let conditions: Vec<Condition> = from_value(conditions).expect("conditions");
            condition_counts.record(cluster, &conditions, &metrics);
        }
        let has_line = |line: &str| metrics.to_text().expect("text").lines().any(|found| found == line);
        assert!(has_line("silhouette_operator_clusters{condition=\"All\"} 2"));
        assert!(has_line("silhouette_operator_clusters{condition=\"Ready\"} 1"));
        assert!(has_line("silhouette_operator_clusters{condition=\"Quorate\"} 2"));
        let of_b =
            "silhouette_operator_cluster_condition{namespace=\"n\",silhouette_cluster=\"b\",condition=\"Reconciling\"}";
        assert!(has_line(&format!("{of_b} 1")));
        condition_counts.forget("n/b", &metrics);
        assert!(has_line("silhouette_operator_clusters{condition=\"Reconciling\"} 0"));
        assert!(!metrics.to_text().expect("text").contains(of_b), "it is gone");
    }

    #[test]
    fn the_backoff_doubles_separately_for_each_cluster() {
        let backoffs = Backoffs::default();
        let pauses: Vec<u64> = (0..8).map(|_| backoffs.failed("n/a").as_secs()).collect();
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(backoffs.failed("n/b"), FIRST_BACKOFF);
        backoffs.forget("n/a");
        assert_eq!(backoffs.failed("n/a"), FIRST_BACKOFF);
        for _ in 0..40 {
            assert!(backoffs.failed("n/a") <= MAX_BACKOFF);
        }
    }
}
