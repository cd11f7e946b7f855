//! Tests of volumes that grow or move to another class.

use crate::fixture::{Demo, VOLUME_BYTES};

#[test]
fn claims_grow_one_after_another_and_then_the_set_is_recreated() {
    let mut demo = Demo::settled(3);
    demo.desired.volume_bytes = 2 * VOLUME_BYTES;
    for ordinal in 0..3 {
        let grows = format!("grow-claim demo-{ordinal}: its volume has 20Gi, and storage.size is 40Gi");
        assert_eq!(demo.next(), grows);
        demo.claim(ordinal).volume.requested = Some(2 * VOLUME_BYTES);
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
fn the_only_volume_never_moves() {
    assert!(moving(1).line("release-claim/demo-0").ends_with("increase replicas to 3 first"));
}

#[test]
fn an_upgrade_of_the_operator_moves_no_volume() {
    let mut demo = moving(3);
    demo.observed.set.as_mut().expect("it is there").is_of_first_release = true;
    assert_eq!(demo.lines(), [""; 0]);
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
    assert!(three.next().starts_with("remake"));
    three.observed.replicas.values_mut().for_each(|replica| replica.health.disk_fault = Some("full".to_owned()));
    assert!(three.next().starts_with("grow-claim demo-0"));
}
