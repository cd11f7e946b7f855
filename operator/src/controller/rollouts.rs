//! Orders rolling updates after an upgrade of the operator: one cluster at a time.
//!
//! A new release of the operator may change the pod template of every cluster, and a bad release must not affect them
//! all. If a resource still has the generation that this process saw first, no user has edited it since the process
//! started, so the operator caused the update. Clusters with such updates roll one after another; the next one begins
//! when all pods of the previous one are Ready. A cluster that a user edits rolls at once and does not wait for the
//! others.
//!
//! This needs neither clocks nor annotations. A restarted process finds the half-finished update and continues it
//! first, so a release that keeps crashing does not affect a second cluster. Updates that users began before the
//! process started count as the operator's, too; they may only have to wait.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use crate::{
    desired::Desired,
    observed::{Observed, PodSeen},
};

/// Progress of a cluster's rolling update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// All pods have the current template and are Ready.
    Complete,
    /// All pods have the current template, but not all are Ready.
    Finishing,
    /// All pods have an outdated template.
    NotStarted,
    /// Some pods have an outdated template.
    InProgress,
}

impl Stage {
    /// Derives the stage from an observation.
    pub(super) fn of(desired: &Desired, observed: &Observed) -> Self {
        let Some(set) = &observed.set else { return Self::Finishing };
        let pods = || observed.replicas.values().filter_map(|replica| replica.pod.as_ref());
        let is_old = |pod: &&PodSeen| pod.revision != set.revision;
        match (pods().filter(is_old).count(), pods().count()) {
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

/// Consecutive failed passes after which a cluster loses its turn. A cluster that cannot be observed does not replace
/// pods either, so waiting for it is pointless; but a short outage of the API server must not cost it its turn.
const MAX_FAILURES: u32 = 5;

/// A cluster as its last pass saw it.
#[derive(Debug)]
struct ClusterView {
    /// The resource's generation when this process saw it first.
    first_generation: i64,
    stage: Stage,
    /// Passes that have failed since.
    failures: u32,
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

    /// Records the stage of a cluster, and returns the other cluster that it must wait for.
    pub(super) fn must_wait_for(&self, cluster: &str, generation: i64, stage: Stage) -> Option<String> {
        let mut state = self.0.lock();
        state.unobserved.remove(cluster);
        let view = state.views.entry(cluster.to_owned()).or_insert(ClusterView {
            first_generation: generation,
            stage,
            failures: 0,
        });
        view.failures = 0;
        // An update that a user requested does not take part in the order.
        view.stage = if view.first_generation == generation { stage } else { Stage::Complete };
        let stage = view.stage;
        state.end_turn();
        if !stage.has_outdated_pods() {
            return None;
        }
        if state.turn.is_none() {
            if let Some(other) = state.unobserved.first() {
                return Some(other.clone());
            }
            let is_in_progress = |view: &ClusterView| view.stage == Stage::InProgress && view.failures < MAX_FAILURES;
            let in_progress = state.views.iter().find(|(_, view)| is_in_progress(view));
            state.turn = Some(in_progress.map_or(cluster, |(name, _)| name).to_owned());
        }
        state.turn.clone().filter(|turn| turn != cluster)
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
        let continues = |turn: &String| {
            self.views.get(turn).is_some_and(|view| view.stage != Stage::Complete && view.failures < MAX_FAILURES)
        };
        self.turn = self.turn.take().filter(continues);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Demo;

    fn started(clusters: &[&str]) -> Rollouts {
        let rollouts = Rollouts::default();
        rollouts.register(clusters.iter().map(|cluster| (*cluster).to_owned()));
        rollouts
    }

    #[test]
    fn no_rollout_begins_before_every_cluster_was_observed() {
        let rollouts = started(&["n/a", "n/b"]);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::NotStarted), Some("n/b".to_owned()));
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::Complete), None);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::NotStarted), None);
    }

    #[test]
    fn a_cluster_rolls_once_the_previous_one_is_ready() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.must_wait_for("n/b", 1, Stage::NotStarted);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::NotStarted), None);
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::NotStarted), Some("n/a".to_owned()));
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::InProgress), None);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::Finishing), None);
        assert_eq!(
            rollouts.must_wait_for("n/b", 1, Stage::NotStarted),
            Some("n/a".to_owned()),
            "not all its pods are Ready"
        );
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::Complete), None);
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::NotStarted), None);
    }

    #[test]
    fn an_interrupted_rollout_goes_first() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.must_wait_for("n/b", 1, Stage::InProgress);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::NotStarted), Some("n/b".to_owned()));
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::InProgress), None);
    }

    #[test]
    fn a_cluster_whose_resource_changed_does_not_wait_for_its_turn() {
        let rollouts = started(&["n/a", "n/b", "n/c"]);
        for cluster in ["n/b", "n/c"] {
            rollouts.must_wait_for(cluster, 1, Stage::NotStarted);
        }
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::InProgress), None);
        assert_eq!(rollouts.must_wait_for("n/b", 2, Stage::NotStarted), None, "a user asked for it");
        assert_eq!(rollouts.must_wait_for("n/a", 2, Stage::InProgress), None, "a repair of the one that is stuck");
        assert_eq!(
            rollouts.must_wait_for("n/c", 1, Stage::NotStarted),
            None,
            "the stuck cluster no longer blocks others"
        );
    }

    #[test]
    fn a_deleted_or_unobservable_cluster_blocks_no_other() {
        let rollouts = started(&["n/a", "n/b", "n/c"]);
        rollouts.record_failure("n/b");
        rollouts.must_wait_for("n/c", 1, Stage::NotStarted);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::NotStarted), None);
        assert_eq!(rollouts.must_wait_for("n/c", 1, Stage::NotStarted), Some("n/a".to_owned()));
        rollouts.forget("n/a");
        assert_eq!(rollouts.must_wait_for("n/c", 1, Stage::NotStarted), None);
    }

    #[test]
    fn an_unobservable_cluster_loses_its_turn_after_some_passes() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.must_wait_for("n/b", 1, Stage::NotStarted);
        assert_eq!(rollouts.must_wait_for("n/a", 1, Stage::InProgress), None);
        for _ in 1..MAX_FAILURES {
            rollouts.record_failure("n/a");
        }
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::NotStarted), Some("n/a".to_owned()), "it may answer again");
        rollouts.record_failure("n/a");
        assert_eq!(rollouts.must_wait_for("n/b", 1, Stage::InProgress), None);
        assert_eq!(
            rollouts.must_wait_for("n/a", 1, Stage::InProgress),
            Some("n/b".to_owned()),
            "then it waits like others"
        );
    }

    #[test]
    fn the_stage_follows_from_the_pods() {
        let mut demo = Demo::settled(3);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Complete);
        demo.pod(1).ready = false;
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Finishing);
        demo.outdate([1]);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::InProgress);
        demo.outdate([0, 2]);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::NotStarted);
        demo.replica(2).pod = None;
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::InProgress, "one pod has just been evicted");
    }
}
