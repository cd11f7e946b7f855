//! Tests of stopping and pausing a cluster.

use crate::{
    fixture::Demo,
    observed::Answer,
    plan::{Action, GUARDS, Situation, TlsChange},
};

#[test]
fn hibernation_removes_only_the_pods() {
    let mut demo = Demo::settled(3);
    demo.desired.hibernated = true;
    assert_eq!(demo.lines(), ["release-places statefulset: the cluster is to hibernate; its volumes stay"]);
    demo.observed.set.as_mut().expect("it is there").released = true;
    assert_eq!(demo.lines(), ["apply statefulset: the cluster is to hibernate; its volumes stay"]);
    stop(&mut demo);
    assert_eq!(demo.lines(), [""; 0], "claims stay");
}

#[test]
fn hibernation_also_removes_pods_without_a_statefulset() {
    let mut demo = Demo::settled(3);
    demo.desired.hibernated = true;
    demo.observed.set = None;
    assert_eq!(demo.lines(), ["apply statefulset: the cluster is to hibernate; its volumes stay"]);
}

/// Scales the StatefulSet to zero and removes all pods.
fn stop(demo: &mut Demo) {
    demo.observed.set.as_mut().expect("it is there").replicas = 0;
    demo.observed.cluster = None;
    for ordinal in 0..3 {
        (demo.replica(ordinal).pod, demo.replica(ordinal).answer) = (None, Answer::Silent);
    }
}

#[test]
fn a_woken_cluster_gets_all_its_pods() {
    let mut demo = Demo::settled(3);
    stop(&mut demo);
    assert_eq!(demo.next(), "apply statefulset: 0 pods exist, 3 are needed");
}

#[test]
fn a_terminating_claim_blocks_hibernation() {
    let mut demo = Demo::settled(1);
    demo.desired.hibernated = true;
    demo.claim(0).terminating = true;
    assert!(demo.lines()[0].contains("blocked, the claim of demo-0 is being deleted"), "{:?}", demo.lines());
}

#[test]
fn nothing_is_done_while_the_operator_is_paused() {
    let mut demo = Demo::settled(3);
    demo.outdate([2]);
    demo.desired.paused = true;
    assert_eq!(demo.next(), "nothing");
    assert!(demo.line("evict/demo-2").contains("silhouette.dev/pause-reconciliation"));
}

#[test]
fn a_paused_cluster_still_gets_new_token_keys() {
    let mut demo = Demo::settled(3);
    demo.desired.paused = true;
    let situation = Situation::new(&demo.desired, &demo.observed);
    let is_allowed = |change| {
        let action = Action::Secure { change, seen: None };
        GUARDS.iter().all(|guard| (guard.refuses)(&situation, &action).is_none())
    };
    assert!(is_allowed(TlsChange::RefreshKeys));
    assert!(!is_allowed(TlsChange::ApplyRules));
}
