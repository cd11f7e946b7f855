use serde_json::{Value, from_value, json};

use super::*;
use crate::fixture::Demo;

fn upgrade(generation: i64, stage: Stage) -> Progress {
    Progress { generation, stage, is_paused: false, is_upgrade: true }
}

/// What a pass sees of a cluster whose resource has generation 1 and this status.
fn progress(demo: &Demo, status: &Value) -> Progress {
    let spec = json!({ "image": { "name": "a:1" }, "storage": { "size": "1Gi" }, "tls": { "mode": "Disabled" } });
    let cluster = json!({ "metadata": { "generation": 1 }, "spec": spec, "status": status });
    Progress::of(&from_value(cluster).expect("a resource"), &demo.desired, &demo.observed)
}

fn started(clusters: &[&str]) -> Rollouts {
    let rollouts = Rollouts::default();
    rollouts.register(clusters.iter().map(|cluster| (*cluster).to_owned()));
    rollouts
}

#[test]
fn no_rollout_begins_before_every_cluster_was_observed() {
    let rollouts = started(&["n/a", "n/b"]);
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::NotStarted)), Some("n/b".to_owned()));
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::Complete)), None);
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::NotStarted)), None);
}

#[test]
fn a_cluster_rolls_once_the_previous_one_is_ready() {
    let rollouts = started(&["n/a", "n/b"]);
    rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::NotStarted)), None);
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted)), Some("n/a".to_owned()));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)), None);
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::Finishing)), None);
    assert_eq!(
        rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted)),
        Some("n/a".to_owned()),
        "not all its pods are Ready"
    );
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::Complete)), None);
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted)), None);
}

#[test]
fn an_interrupted_rollout_goes_first() {
    let rollouts = started(&["n/a", "n/b"]);
    rollouts.must_wait_for("n/b", upgrade(1, Stage::InProgress));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::NotStarted)), Some("n/b".to_owned()));
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::InProgress)), None);
}

#[test]
fn a_cluster_whose_resource_changed_does_not_wait_for_its_turn() {
    let rollouts = started(&["n/a", "n/b", "n/c"]);
    for cluster in ["n/b", "n/c"] {
        rollouts.must_wait_for(cluster, upgrade(1, Stage::NotStarted));
    }
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)), None);
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(2, Stage::NotStarted)), None, "a user asked for it");
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(2, Stage::InProgress)), None, "a repair of the one that is stuck");
    assert_eq!(
        rollouts.must_wait_for("n/c", upgrade(1, Stage::NotStarted)),
        None,
        "the stuck cluster no longer blocks others"
    );
}

#[test]
fn a_deleted_or_unobservable_cluster_blocks_no_other() {
    let rollouts = started(&["n/a", "n/b", "n/c"]);
    rollouts.record_failure("n/b");
    rollouts.must_wait_for("n/c", upgrade(1, Stage::NotStarted));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::NotStarted)), None);
    assert_eq!(rollouts.must_wait_for("n/c", upgrade(1, Stage::NotStarted)), Some("n/a".to_owned()));
    rollouts.forget("n/a");
    assert_eq!(rollouts.must_wait_for("n/c", upgrade(1, Stage::NotStarted)), None);
}

#[test]
fn an_unobservable_cluster_loses_its_turn_after_some_passes() {
    let rollouts = started(&["n/a", "n/b"]);
    rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)), None);
    for _ in 1..MAX_FAILURES {
        rollouts.record_failure("n/a");
    }
    assert_eq!(
        rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted)),
        Some("n/a".to_owned()),
        "it may answer again"
    );
    rollouts.record_failure("n/a");
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::InProgress)), None);
    assert_eq!(
        rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)),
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

#[test]
fn a_restart_by_a_user_neither_waits_nor_makes_others_wait() {
    let rollouts = started(&["a/demo", "b/demo", "c/demo"]);
    let (at_rest, mut restarting) = (json!({ "observedGeneration": 1 }), Demo::settled(3));
    restarting.outdate([0, 1]);
    assert_eq!(rollouts.must_wait_for("a/demo", progress(&restarting, &at_rest)), None, "it is stuck since before");
    rollouts.must_wait_for("b/demo", progress(&Demo::settled(3), &at_rest));
    assert_eq!(rollouts.must_wait_for("c/demo", upgrade(1, Stage::NotStarted)), None);
    assert_eq!(rollouts.must_wait_for("b/demo", progress(&restarting, &at_rest)), None);
}

#[test]
fn a_restart_after_an_upgrade_is_a_users() {
    let rollouts = started(&["n/a"]);
    for (stage, is_upgrade) in
        [(Stage::Announced, true), (Stage::InProgress, true), (Stage::Complete, false), (Stage::NotStarted, false)]
    {
        rollouts.must_wait_for("n/a", upgrade(1, stage));
        assert_eq!(rollouts.cause("n/a").is_some(), is_upgrade, "{stage:?}");
    }
}

#[test]
fn a_paused_cluster_gives_up_its_turn_and_waits_again_afterwards() {
    let rollouts = started(&["n/a", "n/b"]);
    rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted));
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)), None);
    rollouts.must_wait_for("n/a", Progress { is_paused: true, ..upgrade(1, Stage::InProgress) });
    assert_eq!(rollouts.must_wait_for("n/b", upgrade(1, Stage::NotStarted)), None);
    assert_eq!(rollouts.must_wait_for("n/a", upgrade(1, Stage::InProgress)), Some("n/b".to_owned()));
}

#[test]
fn the_operator_is_the_cause_only_if_no_edit_explains_a_changed_statefulset() {
    let mut demo = Demo::settled(3);
    let recorded = json!({ "observedGeneration": 1, "rolloutCause": "OperatorUpgrade" });
    assert!(progress(&demo, &recorded).is_upgrade, "an earlier process has applied the template");
    demo.observed.set.as_mut().expect("it is there").is_outdated = true;
    assert!(progress(&demo, &json!({ "observedGeneration": 1 })).is_upgrade);
    assert!(!progress(&demo, &json!({ "observedGeneration": 0 })).is_upgrade, "the spec was edited meanwhile");
    let plan = json!([{ "action": "apply", "target": "statefulset", "reason": "it differs from the spec" }]);
    assert!(!progress(&demo, &json!({ "observedGeneration": 1, "plan": plan })).is_upgrade, "an edit was pending");
}
