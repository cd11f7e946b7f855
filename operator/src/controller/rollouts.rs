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
    Rests,
    /// All pods have the current template, but not all are Ready.
    Ends,
    /// All pods have an outdated template.
    Waits,
    /// Some pods have an outdated template.
    Begun,
}

impl Stage {
    /// Derives the stage from an observation.
    pub(super) fn of(desired: &Desired, observed: &Observed) -> Self {
        let Some(set) = &observed.set else { return Self::Ends };
        let pods = || observed.replicas.values().filter_map(|replica| replica.pod.as_ref());
        let is_old = |pod: &&PodSeen| pod.revision != set.revision;
        match (pods().filter(is_old).count(), pods().count()) {
            (0, _) => {
                let is_ready = |ordinal| observed.pod(ordinal).is_some_and(PodSeen::is_ready);
                if desired.ordinals().all(is_ready) { Self::Rests } else { Self::Ends }
            }
            // A pod that is missing has just left.
            (old, all) if old == all && all >= desired.replicas as usize => Self::Waits,
            _ => Self::Begun,
        }
    }

    fn rolls(self) -> bool {
        matches!(self, Self::Waits | Self::Begun)
    }
}

/// Consecutive failed passes after which a cluster loses its turn. A cluster that cannot be observed does not replace
/// pods either, so waiting for it is pointless; but a short outage of the API server must not cost it its turn.
const FAILURES: u32 = 5;

/// A cluster as its last pass saw it.
#[derive(Debug)]
struct ClusterView {
    /// The resource's generation when this process saw it first.
    first: i64,
    stage: Stage,
    /// Passes that have failed since.
    failures: u32,
}

#[derive(Debug, Default)]
struct State {
    /// Clusters that existed when the process started and have not had a pass yet.
    unheard: BTreeSet<String>,
    heard: BTreeMap<String, ClusterView>,
    /// The cluster whose turn it is.
    turn: Option<String>,
}

/// Decides which cluster may roll. Clusters are named `namespace/name`.
#[derive(Debug, Default)]
pub(super) struct Rollouts(Mutex<State>);

impl Rollouts {
    /// Registers the clusters that exist when the process starts. No cluster begins to roll until each of them has had
    /// a pass.
    pub(super) fn expect(&self, clusters: impl IntoIterator<Item = String>) {
        self.0.lock().unheard.extend(clusters);
    }

    /// Records the stage of a cluster, and returns the other cluster that it must wait for.
    pub(super) fn elsewhere(&self, cluster: &str, generation: i64, stage: Stage) -> Option<String> {
        let mut state = self.0.lock();
        state.unheard.remove(cluster);
        let heard =
            state.heard.entry(cluster.to_owned()).or_insert(ClusterView { first: generation, stage, failures: 0 });
        heard.failures = 0;
        // An update that a user requested does not take part in the order.
        heard.stage = if heard.first == generation { stage } else { Stage::Rests };
        let stage = heard.stage;
        state.end_turn();
        if !stage.rolls() {
            return None;
        }
        if state.turn.is_none() {
            if let Some(unheard) = state.unheard.first() {
                return Some(unheard.clone());
            }
            let begun = |heard: &ClusterView| heard.stage == Stage::Begun && heard.failures < FAILURES;
            let begun = state.heard.iter().find(|(_, heard)| begun(heard));
            state.turn = Some(begun.map_or(cluster, |(begun, _)| begun).to_owned());
        }
        state.turn.clone().filter(|turn| turn != cluster)
    }

    /// Records that a cluster could not be observed. It does not block others before it has begun, and only for a
    /// limited number of passes after that.
    pub(super) fn unclear(&self, cluster: &str) {
        let mut state = self.0.lock();
        state.unheard.remove(cluster);
        if let Some(heard) = state.heard.get_mut(cluster) {
            heard.failures += 1;
        }
        state.end_turn();
    }

    /// Removes a deleted cluster.
    pub(super) fn forget(&self, cluster: &str) {
        let mut state = self.0.lock();
        state.unheard.remove(cluster);
        state.heard.remove(cluster);
        state.end_turn();
    }
}

impl State {
    fn end_turn(&mut self) {
        let goes_on = |turn: &String| {
            self.heard.get(turn).is_some_and(|heard| heard.stage != Stage::Rests && heard.failures < FAILURES)
        };
        self.turn = self.turn.take().filter(goes_on);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Demo;

    fn started(clusters: &[&str]) -> Rollouts {
        let rollouts = Rollouts::default();
        rollouts.expect(clusters.iter().map(|cluster| (*cluster).to_owned()));
        rollouts
    }

    #[test]
    fn no_rollout_begins_before_every_cluster_was_observed() {
        let rollouts = started(&["n/a", "n/b"]);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Waits), Some("n/b".to_owned()));
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Rests), None);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Waits), None);
    }

    #[test]
    fn one_follows_another_once_that_is_ready() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.elsewhere("n/b", 1, Stage::Waits);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Waits), None);
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Waits), Some("n/a".to_owned()));
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Begun), None);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Ends), None);
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Waits), Some("n/a".to_owned()), "not all its pods are Ready");
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Rests), None);
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Waits), None);
    }

    #[test]
    fn an_interrupted_rollout_goes_first() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.elsewhere("n/b", 1, Stage::Begun);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Waits), Some("n/b".to_owned()));
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Begun), None);
    }

    #[test]
    fn a_cluster_whose_resource_changed_does_not_wait_for_its_turn() {
        let rollouts = started(&["n/a", "n/b", "n/c"]);
        for cluster in ["n/b", "n/c"] {
            rollouts.elsewhere(cluster, 1, Stage::Waits);
        }
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Begun), None);
        assert_eq!(rollouts.elsewhere("n/b", 2, Stage::Waits), None, "a user asked for it");
        assert_eq!(rollouts.elsewhere("n/a", 2, Stage::Begun), None, "a repair of the one that is stuck");
        assert_eq!(rollouts.elsewhere("n/c", 1, Stage::Waits), None, "the stuck cluster no longer blocks others");
    }

    #[test]
    fn a_cluster_that_is_gone_or_unclear_holds_nobody_up() {
        let rollouts = started(&["n/a", "n/b", "n/c"]);
        rollouts.unclear("n/b");
        rollouts.elsewhere("n/c", 1, Stage::Waits);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Waits), None);
        assert_eq!(rollouts.elsewhere("n/c", 1, Stage::Waits), Some("n/a".to_owned()));
        rollouts.forget("n/a");
        assert_eq!(rollouts.elsewhere("n/c", 1, Stage::Waits), None);
    }

    #[test]
    fn a_cluster_that_cannot_be_looked_at_gives_up_its_turn_after_some_passes() {
        let rollouts = started(&["n/a", "n/b"]);
        rollouts.elsewhere("n/b", 1, Stage::Waits);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Begun), None);
        for _ in 1..FAILURES {
            rollouts.unclear("n/a");
        }
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Waits), Some("n/a".to_owned()), "it may answer again");
        rollouts.unclear("n/a");
        assert_eq!(rollouts.elsewhere("n/b", 1, Stage::Begun), None);
        assert_eq!(rollouts.elsewhere("n/a", 1, Stage::Begun), Some("n/b".to_owned()), "then it waits like others");
    }

    #[test]
    fn the_stage_follows_from_the_pods() {
        let mut demo = Demo::settled(3);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Rests);
        demo.pod(1).ready = false;
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Ends);
        demo.outdate([1]);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Begun);
        demo.outdate([0, 2]);
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Waits);
        demo.replica(2).pod = None;
        assert_eq!(Stage::of(&demo.desired, &demo.observed), Stage::Begun, "one has just left");
    }
}
