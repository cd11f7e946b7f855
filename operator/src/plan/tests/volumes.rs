//! Tests of volumes that grow or move to another class.

use silhouette_proto::v1::CheckReason;

use crate::{
    fixture::{Demo, VOLUME_BYTES},
    observed::{Answer, Container, VolumeSeen},
    plan::Action,
    status::{ConditionKind, Conditions},
};

#[test]
fn claims_grow_one_after_another_and_then_the_set_is_recreated() {
    let mut demo = Demo::settled(3);
    demo.desired.volume_bytes = 2 * VOLUME_BYTES;
    for ordinal in 0..3 {
        let grows = format!("grow-claim demo-{ordinal}: its volume has 20Gi, and storage.size is 40Gi");
        assert_eq!(demo.next(), grows);
        demo.claim(ordinal).volume.requested = Some(2 * VOLUME_BYTES);
    }
    for ordinal in 0..3 {
        assert_eq!(demo.lines(), [""; 0], "a new member might never get a volume of that size");
        demo.claim(ordinal).volume.capacity = Some(2 * VOLUME_BYTES);
    }
    assert_eq!(demo.next(), "remake statefulset: it creates volumes of 20Gi, and storage.size is 40Gi; its pods stay");
    demo.pod(1).ready = false;
    assert!(demo.line("remake/statefulset").ends_with("all pods are Ready; demo-1 is not"));
}

#[test]
fn volumes_grow_without_a_leader_too() {
    let mut demo = Demo::settled(1);
    demo.observed.cluster = None;
    demo.desired.volume_bytes = 2 * VOLUME_BYTES;
    assert!(demo.next().starts_with("grow-claim demo-0"), "the disk may be full: {:?}", demo.lines());
}

#[test]
fn a_claim_without_a_volume_cannot_grow_yet() {
    let mut demo = Demo::unfounded(3);
    demo.desired.volume_bytes = 2 * VOLUME_BYTES;
    for ordinal in 0..3 {
        demo.claim(ordinal).volume.capacity = None;
    }
    assert!(demo.lines().iter().all(|line| !line.starts_with("grow-claim")), "{:?}", demo.lines());
}

#[test]
fn a_volume_that_users_made_larger_stays() {
    let mut demo = Demo::settled(3);
    demo.claim(1).volume.requested = Some(2 * VOLUME_BYTES);
    assert_eq!(demo.lines(), [""; 0]);
}

#[test]
fn a_rolling_update_comes_before_larger_volumes() {
    let mut demo = Demo::settled(3);
    demo.desired.volume_bytes = 2 * VOLUME_BYTES;
    demo.outdate([2]);
    assert!(demo.next().starts_with("evict demo-2"));
}

/// A cluster whose spec and StatefulSet name another class than its claims.
fn moving(replicas: u32) -> Demo {
    let mut demo = Demo::settled(replicas);
    demo.desired.storage_class = Some("fast".to_owned());
    assert!(demo.next().starts_with("remake statefulset: it creates volumes of another class"));
    demo.observed.set.as_mut().expect("it is there").claim_class = Some("fast".to_owned());
    demo
}

#[test]
fn a_member_moves_to_another_class_only_while_the_others_are_ready() {
    let mut demo = moving(3);
    assert!(demo.next().starts_with("release-claim demo-2"));
    demo.claim(2).released = true;
    assert!(demo.next().starts_with("delete-claim demo-2"));
    demo.pod(1).ready = false;
    assert!(demo.next().starts_with("annotate demo-2"), "the released mark is removed");
}

#[test]
fn the_volume_of_a_member_that_may_be_ahead_of_its_leader_never_moves() {
    for reason in [CheckReason::AheadOfLeader, CheckReason::Unspecified] {
        let mut demo = moving(3);
        demo.stop(2, reason);
        assert!(demo.plan().next().is_none(), "{:?}", demo.lines());
    }
}

#[test]
fn the_only_volume_never_moves() {
    assert!(moving(1).line("release-claim/demo-0").ends_with("increase replicas to 3 first"));
}

#[test]
fn a_class_whose_volumes_do_not_work_can_be_corrected() {
    let mut demo = moving(3);
    demo.pod(2).ready = false;
    demo.desired.storage_class = Some("faster".to_owned());
    assert!(demo.next().starts_with("remake statefulset"), "{:?}", demo.lines());
}

#[test]
fn only_volumes_that_cannot_move_grow_in_their_old_class() {
    let [mut three, mut one] = [3, 1].map(moving);
    (three.desired.volume_bytes, one.desired.volume_bytes) = (2 * VOLUME_BYTES, 2 * VOLUME_BYTES);
    assert!(one.next().starts_with("grow-claim demo-0"));
    assert!(three.next().starts_with("remake"), "{:?}", three.lines());
    three.observed.replicas.values_mut().for_each(|replica| replica.health.disk_fault = Some("full".to_owned()));
    assert!(three.next().starts_with("grow-claim demo-0"));
}

/// The size that the next step asks for.
fn next_request(demo: &Demo) -> Option<u64> {
    match demo.plan().next()?.action {
        Action::GrowClaim { bytes, .. } => Some(bytes),
        _ => None,
    }
}

#[test]
fn a_request_that_was_too_large_is_lowered() {
    let mut demo = Demo::settled(1);
    let volume = &mut demo.claim(0).volume;
    (volume.requested, volume.is_own_request) = (Some(500 << 40), true);
    demo.desired.volume_bytes = 500 << 30;
    assert_eq!(demo.next(), "grow-claim demo-0: its claim still asks for 500Ti, and storage.size is 500Gi");
    assert_eq!(next_request(&demo), Some(500 << 30));
    demo.claim(0).volume.capacity = Some(500 << 40);
    assert_eq!(next_request(&demo), None, "the volume has grown");
}

#[test]
fn a_request_that_is_taken_back_entirely_leaves_the_cluster_ready() {
    let mut demo = Demo::settled(1);
    let volume = &mut demo.claim(0).volume;
    (volume.requested, volume.is_own_request) = (Some(500 << 40), true);
    let least = next_request(&demo);
    assert_eq!(least, Some(VOLUME_BYTES + (1 << 20)), "the API server refuses the volume's own size");
    demo.claim(0).volume.requested = least;
    assert!(Conditions::derive(&demo.desired, &demo.observed, &demo.plan()).holds(ConditionKind::Ready));
}

/// Makes a pod wait for a volume that its claim, from the StatefulSet's template, does not get.
fn unbind(demo: &mut Demo, ordinal: u32) {
    let set = demo.observed.set.clone().expect("it is there");
    let claim = demo.claim(ordinal);
    (claim.cluster, claim.member) = (None, None);
    claim.volume = VolumeSeen { requested: set.claim_bytes, class: set.claim_class, ..VolumeSeen::default() };
    let pod = demo.pod(ordinal);
    (pod.node, pod.ready, pod.container) = (None, false, Container::NotRunning { reason: "Unschedulable".to_owned() });
    demo.replica(ordinal).answer = Answer::Silent;
}

/// Follows the steps that replace the unbound claim of a pod, after the spec was corrected.
fn assert_is_replaced(mut demo: Demo, ordinal: u32) {
    assert!(demo.next().starts_with("remake statefulset"), "{:?}", demo.lines());
    let set = demo.observed.set.as_mut().expect("it is there");
    (set.claim_class, set.claim_bytes) = (demo.desired.storage_class.clone(), Some(demo.desired.volume_bytes));
    assert!(!demo.next().starts_with("delete-claim"), "only a claim that has never had a volume is deleted");
    demo.claim(ordinal).volume.is_left_unbound = true;
    assert!(
        demo.next().starts_with(&format!("delete-claim demo-{ordinal}: its claim has never")),
        "{:?}",
        demo.lines()
    );
    demo.replica(ordinal).claim = None;
    assert!(demo.next().starts_with(&format!("delete-pod demo-{ordinal}: its claim is gone")), "{:?}", demo.lines());
}

#[test]
fn a_first_installation_gets_new_claims_once_its_class_or_size_is_corrected() {
    let fast = || Some("fast".to_owned());
    for (before, after, bytes) in [(None, fast(), VOLUME_BYTES), (fast(), None, VOLUME_BYTES), (None, None, 1 << 30)] {
        let mut demo = Demo::unfounded(1);
        demo.observed.set.as_mut().expect("it is there").claim_class = before;
        unbind(&mut demo, 0);
        (demo.desired.storage_class, demo.desired.volume_bytes) = (after, bytes);
        assert_is_replaced(demo, 0);
    }
}

#[test]
fn a_move_to_a_mistyped_class_continues_once_the_class_is_corrected() {
    let mut demo = moving(3);
    demo.silence(3);
    unbind(&mut demo, 2);
    demo.desired.storage_class = Some("faster".to_owned());
    assert_is_replaced(demo, 2);
}

#[test]
fn an_unbound_claim_that_asks_for_the_right_volume_stays() {
    let mut demo = Demo::unfounded(1);
    unbind(&mut demo, 0);
    demo.claim(0).volume.is_left_unbound = true;
    assert_eq!(demo.lines(), [""; 0]);
}

#[test]
fn the_set_is_recreated_for_inherited_labels_only_if_a_claim_cannot_be_created() {
    let mut demo = Demo::settled(3);
    demo.observed.set.as_mut().expect("it is there").is_claim_metadata_outdated = true;
    assert_eq!(demo.lines(), [""; 0]);
    demo.silence(3);
    (demo.replica(2).claim, demo.replica(2).pod) = (None, None);
    assert!(demo.next().starts_with("remake statefulset: it creates claims with other labels"), "{:?}", demo.lines());
}
