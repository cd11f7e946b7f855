//! Tests that a bad change does not block its own repair.

use crate::{
    fixture::Demo,
    observed::{Answer, Container},
};

fn not_running() -> Container {
    Container::NotRunning { reason: "ImagePullBackOff".to_owned() }
}

/// A follower got an image that does not exist, and then the change was reverted.
fn bad_image_reverted() -> Demo {
    let mut demo = Demo::settled(3);
    demo.silence(3);
    demo.outdate([2]);
    demo.pod(2).container = not_running();
    demo
}

#[test]
fn a_pod_is_recreated_after_its_bad_image_was_rolled_back() {
    assert_eq!(
        bad_image_reverted().next(),
        "delete-pod demo-2: it is not running (ImagePullBackOff) and has an outdated template"
    );
}

#[test]
fn a_pod_that_does_not_run_with_the_present_template_is_left_alone() {
    let mut demo = bad_image_reverted();
    demo.pod(2).revision = crate::fixture::CURRENT_REVISION.into();
    assert_eq!(demo.lines(), [""; 0]);
}

#[test]
fn the_pod_of_an_active_voter_is_not_deleted() {
    let mut demo = bad_image_reverted();
    demo.member(3).active = true;
    assert_eq!(
        demo.line("delete-pod/demo-2"),
        "delete-pod demo-2: blocked, it may be running an active voter; it is deleted once it has stopped and the \
         leader considers the voter inactive"
    );
}

#[test]
fn a_pod_that_the_budget_still_counts_on_is_not_deleted() {
    let mut demo = bad_image_reverted();
    demo.pod(2).ready = true;
    assert_eq!(
        demo.line("delete-pod/demo-2"),
        "delete-pod demo-2: blocked, it is Ready, so the budget counts it; it is deleted once it is no longer Ready"
    );
}

#[test]
fn both_members_count_during_a_replacement() {
    let mut demo = bad_image_reverted();
    demo.add_member(2, 4, crate::observed::Role::Voter);
    demo.outdate([2]);
    (demo.pod(2).container, demo.pod(2).ready) = (not_running(), false);
    demo.replica(2).answer = Answer::Silent;
    assert!(demo.line("delete-pod/demo-2").contains("blocked, it may be running an active voter"));
}

#[test]
fn a_pod_whose_container_state_is_unknown_is_not_deleted() {
    let mut demo = bad_image_reverted();
    demo.pod(2).container = Container::Unknown;
    assert!(demo.lines().iter().all(|line| !line.starts_with("delete-pod")), "{:?}", demo.lines());
}

#[test]
fn outdated_pods_are_deleted_without_a_leader_once_all_are_stuck() {
    let mut demo = Demo::settled(3);
    demo.lose_leader();
    demo.outdate(0..3);
    for ordinal in 0..3 {
        (demo.pod(ordinal).ready, demo.pod(ordinal).stuck) = (false, true);
    }
    assert_eq!(
        demo.next(),
        "delete-pod demo-0: no pod is Ready, no voter sees a leader, and it has an outdated template"
    );
    demo.pod(1).stuck = false;
    assert_eq!(demo.next(), "nothing", "a pod's silence alone is not evidence");
}
