//! Tests of founding a cluster.

use crate::{
    fixture::Demo,
    ids::{ClusterId, InstanceId},
    observed::{Answer, Container},
    plan::Action,
};

#[test]
fn the_objects_come_first() {
    assert_eq!(Demo::empty(3).next(), "apply statefulset: it is missing");
}

#[test]
fn the_first_node_founds_the_cluster_once_every_node_says_that_its_disk_is_empty() {
    let demo = Demo::unfounded(3);
    assert_eq!(demo.next(), "bootstrap demo-0: no node belongs to a cluster");
    let (_, instance, initial_members) = founded(&demo);
    assert_eq!((instance.0.as_str(), initial_members), ("empty-0", 3));
}

#[test]
fn a_cluster_founded_on_another_disk_gets_another_id() {
    let mut demo = Demo::unfounded(1);
    let (first, ..) = founded(&demo);
    demo.replica(0).answer = Answer::Uninitialised { instance: "another".into() };
    assert_ne!(founded(&demo).0, first);
}

#[test]
fn a_cluster_is_founded_at_the_latest_version_that_all_nodes_support() {
    let mut demo = Demo::unfounded(3);
    for (ordinal, version) in [(0, 8), (1, 7), (2, 8)] {
        demo.replica(ordinal).latest_cluster_version = Some(version);
    }
    let action = demo.plan().next().map(|step| step.action.clone());
    assert!(matches!(action, Some(Action::Bootstrap { version: Some(7), .. })), "{action:?}");
}

/// The cluster ID, disk and number of members of the next step, which founds a cluster.
fn founded(demo: &Demo) -> (ClusterId, InstanceId, u32) {
    match demo.plan().next().map(|step| step.action.clone()) {
        Some(Action::Bootstrap { cluster, instance, initial_members, .. }) => (cluster, instance, initial_members),
        other => panic!("{other:?} founds nothing"),
    }
}

#[test]
fn a_silent_node_blocks_founding() {
    let mut demo = Demo::unfounded(3);
    demo.replica(2).answer = Answer::Silent;
    assert_eq!(
        demo.line("bootstrap/demo-0"),
        "bootstrap demo-0: blocked, a cluster is bootstrapped only after every node has answered in the same pass; demo-2 \
         did not answer"
    );
}

#[test]
fn a_missing_pod_blocks_founding() {
    let mut demo = Demo::unfounded(3);
    demo.observed.replicas.remove(&crate::ids::Ordinal(2));
    assert!(demo.line("bootstrap/demo-0").contains("demo-2 did not answer"));
}

#[test]
fn a_claim_without_a_pod_blocks_founding() {
    let mut demo = Demo::unfounded(3);
    demo.observed.set.as_mut().expect("there is one").replicas = 2;
    let replica = demo.replica(2);
    (replica.pod, replica.answer) = (None, Answer::Silent);
    assert!(demo.line("bootstrap/demo-0").contains("blocked"));
}

#[test]
fn nothing_is_founded_beside_a_cluster_that_answers() {
    let mut demo = Demo::settled(3);
    demo.wipe(0);
    demo.lose_leader();
    assert_eq!(demo.line("bootstrap/demo-0"), "no step is bootstrap/demo-0: []");
}

#[test]
fn pods_with_a_bad_image_are_recreated_before_a_cluster_is_founded() {
    let mut demo = Demo::unfounded(3);
    demo.outdate(0..3);
    demo.set_budget(3);
    for ordinal in 0..3 {
        demo.replica(ordinal).answer = Answer::Silent;
        demo.pod(ordinal).container = Container::NotRunning { reason: "ImagePullBackOff".to_owned() };
    }
    assert_eq!(demo.next(), "delete-pod demo-0: it is not running (ImagePullBackOff) and has an outdated template");
}

#[test]
fn nothing_is_founded_on_a_disk_whose_claim_is_being_deleted() {
    let mut demo = Demo::unfounded(3);
    demo.claim(0).terminating = true;
    assert_eq!(demo.next(), "delete-pod demo-0: its disk is empty, and its claim is being deleted");
    demo.pod(0).terminating = true;
    assert_eq!(demo.next(), "nothing");
}

#[test]
fn a_released_claim_is_deleted_before_a_cluster_is_founded() {
    let mut demo = Demo::unfounded(3);
    demo.claim(0).released = true;
    assert_eq!(demo.next(), "delete-claim demo-0: its disk is empty, and it was released");
}
