//! Orders rolling updates after an upgrade of the operator: one cluster at a time.
//!
//! A new release of the operator may change the pod template of every cluster, and a bad release must not affect them
//! all. The operator has caused an update if a StatefulSet differs from the spec when the process first sees it,
//! although the status says that nothing was left to apply. Clusters with such updates roll one after another; the next
//! one begins when all pods of the previous one are Ready. All other updates, by an edit or `kubectl rollout restart`,
//! neither wait nor make others wait. Neither does a paused cluster.
//!
//! `status.rolloutCause` records the cause. A restarted process thus finds the half-finished update and continues it
//! first, so a release that keeps crashing does not affect a second cluster.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use crate::{
    api::{RolloutCause, SilhouetteCluster},
    desired::Desired,
    observed::{Observed, PodSeen},
};

/// How far a cluster's rolling update has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// All pods have the current template and are Ready.
    Complete,
    /// All pods have the current template, but not all are Ready.
    Finishing,
    /// The StatefulSet is about to change, perhaps in its pod template.
    Announced,
    /// All pods have an outdated template.
    NotStarted,
    /// Some pods have an outdated template.
    InProgress,
}

impl Stage {
    /// Derives the stage from an observation.
    fn of(desired: &Desired, observed: &Observed) -> Self {
        let Some(set) = &observed.set else { return Self::Finishing };
        let pods = || observed.replicas.values().filter_map(|replica| replica.pod.as_ref());
        let is_old = |pod: &&PodSeen| pod.revision != set.revision;
        match (pods().filter(is_old).count(), pods().count()) {
            (0, _) if set.is_outdated || !set.is_observed => Self::Announced,
            (0, _) => {
                let is_ready = |ordinal| observed.pod(ordinal).is_some_and(PodSeen::is_ready);
                if desired.ordinals().all(is_ready) { Self::Complete } else { Self::Finishing }
            }
            // A missing pod has just been evicted.
            (old, all) if old == all && all >= desired.replicas as usize => Self::NotStarted,
            _ => Self::InProgress,
        }
    }

    fn has_outdated_pods(self) -> bool {
        matches!(self, Self::NotStarted | Self::InProgress)
    }
}

/// What a pass has seen of a cluster's rolling update.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    /// The resource's generation.
    generation: i64,
    stage: Stage,
    is_paused: bool,
    /// Whether the operator has caused the update. Only the first pass of a process can tell.
    is_upgrade: bool,
}

impl Progress {
    pub(super) fn of(cluster: &SilhouetteCluster, desired: &Desired, observed: &Observed) -> Self {
        let generation = cluster.metadata.generation.unwrap_or_default();
        let status = cluster.status.as_ref().filter(|status| status.observed_generation == generation);
        let is_upgrade = status.filter(|_| !desired.hibernated).is_some_and(|status| {
            let was_pending = status.plan.iter().any(|step| step.action == "apply" && step.target == "statefulset");
            let is_outdated = observed.set.as_ref().is_some_and(|set| set.is_outdated);
            status.rollout_cause.is_some() || (is_outdated && !was_pending)
        });
        Self { generation, stage: Stage::of(desired, observed), is_paused: desired.paused, is_upgrade }
    }
}

/// Consecutive failed passes after which a cluster loses its turn. A cluster that cannot be observed does not replace
/// pods either, so waiting for it is pointless; but a short outage of the API server must not cost it its turn.
const MAX_FAILURES: u32 = 5;

/// A cluster as its last pass saw it.
#[derive(Debug)]
struct ClusterView {
    progress: Progress,
    /// Passes that have failed since.
    failures: u32,
}

impl ClusterView {
    /// Whether the cluster takes part in the order.
    fn is_queued(&self) -> bool {
        self.progress.is_upgrade && !self.progress.is_paused && self.failures < MAX_FAILURES
    }
}

#[derive(Debug, Default)]
struct State {
    /// Clusters that existed when the process started and have not had a pass yet.
    unobserved: BTreeSet<String>,
    views: BTreeMap<String, ClusterView>,
    /// The cluster whose turn it is.
    turn: Option<String>,
}

/// Decides which cluster may roll. Clusters are named `namespace/name`.
#[derive(Debug, Default)]
pub(super) struct Rollouts(Mutex<State>);

impl Rollouts {
    /// Registers the clusters that exist when the process starts. No cluster begins to roll until each of them has had
    /// a pass.
    pub(super) fn register(&self, clusters: impl IntoIterator<Item = String>) {
        self.0.lock().unobserved.extend(clusters);
    }

    /// Records the progress of a cluster, and returns the other cluster that it must wait for.
    pub(super) fn must_wait_for(&self, cluster: &str, mut progress: Progress) -> Option<String> {
        let mut state = self.0.lock();
        state.unobserved.remove(cluster);
        if let Some(ClusterView { progress: before, .. }) = state.views.get(cluster) {
            progress.is_upgrade = before.is_upgrade && before.generation == progress.generation;
        }
        let has_turn = state.turn.as_deref() == Some(cluster);
        if progress.stage == Stage::Complete || (progress.stage == Stage::Finishing && !has_turn) {
            progress.is_upgrade = false;
        }
        let view = ClusterView { progress, failures: 0 };
        let needs_turn = view.is_queued() && progress.stage.has_outdated_pods();
        state.views.insert(cluster.to_owned(), view);
        state.end_turn();
        if !needs_turn {
            return None;
        }
        if state.turn.is_none() {
            if let Some(other) = state.unobserved.first() {
                return Some(other.clone());
            }
            let is_in_progress = |view: &ClusterView| view.is_queued() && view.progress.stage == Stage::InProgress;
            let in_progress = state.views.iter().find(|(_, view)| is_in_progress(view));
            state.turn = Some(in_progress.map_or(cluster, |(name, _)| name).to_owned());
        }
        state.turn.clone().filter(|turn| turn != cluster)
    }

    /// The cause of a cluster's update, for its status.
    pub(super) fn cause(&self, cluster: &str) -> Option<RolloutCause> {
        self.0.lock().views.get(cluster)?.progress.is_upgrade.then_some(RolloutCause::OperatorUpgrade)
    }

    /// Records that a cluster could not be observed. It does not block others before it has begun, and only for a
    /// limited number of passes after that.
    pub(super) fn record_failure(&self, cluster: &str) {
        let mut state = self.0.lock();
        state.unobserved.remove(cluster);
        if let Some(view) = state.views.get_mut(cluster) {
            view.failures += 1;
        }
        state.end_turn();
    }

    /// Removes a deleted cluster.
    pub(super) fn forget(&self, cluster: &str) {
        let mut state = self.0.lock();
        state.unobserved.remove(cluster);
        state.views.remove(cluster);
        state.end_turn();
    }
}

impl State {
    fn end_turn(&mut self) {
        let continues = |turn: &String| self.views.get(turn).is_some_and(ClusterView::is_queued);
        self.turn = self.turn.take().filter(continues);
    }
}

#[cfg(test)]
mod tests;
