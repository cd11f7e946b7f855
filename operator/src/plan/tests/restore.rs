//! Tests of a majority that was restored from snapshots, beside volumes that are newer.

use silhouette_proto::v1::CheckReason;

use crate::{
    desired::LostMember,
    fixture::{Demo, set},
    ids::{ConfigurationIndex, MemberId},
    observed::{Answer, Origin, Role},
    plan::Action,
};

/// The leader's configuration has the index 7.
const EARLIER: Option<ConfigurationIndex> = Some(ConfigurationIndex(6));
const SAME: Option<ConfigurationIndex> = Some(ConfigurationIndex(7));
const LATER: Option<ConfigurationIndex> = Some(ConfigurationIndex(8));

/// Members 1 and 2 are restored. The pod at this ordinal has member 8, which was added after their snapshots.
fn with_member_from_later(ordinal: u32) -> Demo {
    let mut demo = Demo::settled(3);
    if ordinal < 3 {
        demo.silence(u64::from(ordinal) + 1);
    }
    demo.add_member(ordinal, 8, Role::Voter);
    demo.cluster().members.pop();
    (demo.replica(ordinal).index, demo.claim(ordinal).index, demo.pod(ordinal).ready) = (LATER, SAME, false);
    demo
}

/// A cluster without pods that is to wake, in which the first claims were restored.
fn with_restored_claims(replicas: u32, restored: u32) -> Demo {
    let mut demo = Demo::settled(replicas);
    (demo.observed.set, demo.observed.cluster) = (Some(set(0)), None);
    (0..replicas).for_each(|ordinal| (demo.replica(ordinal).pod, demo.replica(ordinal).answer) = Default::default());
    for ordinal in 0..restored {
        let claim = demo.claim(ordinal);
        (claim.origin, claim.cluster, claim.member) = (Origin::Restored, None, None);
    }
    demo
}

#[test]
fn restored_claims_start_unless_they_are_a_majority_beside_an_intact_one() {
    for (replicas, restored, starts) in [
        (1, 1, true),
        (3, 1, true),
        (3, 2, false),
        (3, 3, true),
        (5, 2, true),
        (5, 3, false),
        (5, 4, false),
        (5, 5, true),
    ] {
        let demo = with_restored_claims(replicas, restored);
        assert_eq!(demo.plan().next().is_some(), starts, "{restored} of {replicas}: {:?}", demo.lines());
    }
    assert_eq!(
        with_restored_claims(3, 2).stalled(),
        "RestoredVolumes: data-demo-0 and data-demo-1 were restored, and could outvote data-demo-2, which may have newer rounds, so \
         no pod runs; to keep those rounds, run `kubectl delete pvc data-demo-0 data-demo-1`, and then run `kubectl silhouette \
         recover demo`; to keep only what was restored, run `kubectl delete pvc data-demo-2`"
    );
}

#[test]
fn neither_more_replicas_nor_restoring_one_after_the_other_gets_them_started() {
    let mut growing = with_restored_claims(3, 2);
    growing.desired.replicas = 5;
    assert!(growing.stalled().starts_with("RestoredVolumes"), "{}", growing.stalled());

    let mut first_restored = Demo::settled(3);
    first_restored.lose_leader();
    first_restored.claim(0).origin = Origin::Restored;
    assert_eq!(first_restored.next(), "nothing", "the claim must still count as restored when the second comes");
}

#[test]
fn pods_that_the_set_has_started_on_such_claims_are_stopped_and_not_recorded() {
    let mut demo = Demo::settled(3);
    (demo.claim(0).origin, demo.claim(1).origin) = (Origin::Restored, Origin::Restored);
    assert!(demo.next().starts_with("release-places statefulset: restored volumes"), "{}", demo.next());
    demo.observed.set.as_mut().expect("it is there").released = true;
    assert!(matches!(demo.plan().next().map(|step| &step.action), Some(Action::ApplySet { replicas: 0, .. })));
    demo.observed.set = Some(set(0));
    assert_eq!(demo.next(), "nothing");
}

/// The guess is wrong here: the copies are exact, since they were made while no pod ran.
#[test]
fn copies_that_lack_nothing_start_once_the_other_claim_is_deleted() {
    let mut demo = with_restored_claims(3, 2);
    demo.claim(2).terminating = true;
    assert_eq!(demo.next(), "apply statefulset: 0 pods exist, 3 are needed");
}

#[test]
fn claims_that_were_all_restored_are_recorded_without_a_stop() {
    for replicas in [3, 5] {
        let mut demo = Demo::settled(replicas);
        (0..replicas).for_each(|ordinal| demo.claim(ordinal).origin = Origin::Restored);
        while let Some(step) = demo.plan().next() {
            let Action::AnnotateClaim { ordinal, origin, .. } = step.action else { panic!("{step}") };
            demo.claim(ordinal.0).origin = origin;
        }
        assert!((0..replicas).all(|ordinal| demo.claim(ordinal).origin == Origin::Seen), "{:?}", demo.lines());
    }
}

fn assert_kept(demo: &Demo) {
    assert_eq!(demo.next(), "nothing");
    assert!(demo.stalled().starts_with("NewerVolume: the volume of demo-"), "{}", demo.stalled());
}

#[test]
fn a_volume_with_a_later_configuration_is_kept() {
    let mut demo = with_member_from_later(2);
    assert_kept(&demo);
    assert!(demo.stalled().contains("delete the claims and pods of demo-0 and demo-1, and"), "{}", demo.stalled());
    demo.claim(2).released = true;
    assert_kept(&demo);
}

#[test]
fn a_removed_member_that_has_not_heard_of_its_removal_loses_its_volume() {
    let mut demo = with_member_from_later(2);
    demo.replica(2).index = EARLIER;
    assert!(demo.next().starts_with("release-claim demo-2"), "{}", demo.next());
}

#[test]
fn a_member_that_answers_a_moment_after_the_leader_does_not_stall_the_cluster() {
    let mut demo = Demo::settled(3);
    demo.replica(2).index = LATER;
    assert!(demo.stalled().starts_with("NotStalled"));
}

#[test]
fn no_member_changes_while_a_volume_is_newer_even_if_its_node_is_silent() {
    let mut demo = with_member_from_later(2);
    (demo.desired.replicas, demo.observed.set) = (5, Some(set(5)));
    demo.add_blank(3);
    demo.add_blank(4);
    assert!(demo.line("allocate/demo-3").contains("blocked, the volume of demo-2 belongs to member 8"));
    assert_kept(&demo);
    (demo.replica(2).answer, demo.replica(2).index) = (Answer::Silent, None);
    assert_kept(&demo);
}

#[test]
fn a_newer_volume_beyond_the_replicas_gets_a_pod_and_keeps_it() {
    let mut demo = with_member_from_later(3);
    let pod = demo.replica(3).pod.take();
    (demo.replica(3).answer, demo.replica(3).index) = (Answer::Silent, None);
    assert_eq!(demo.next(), "apply statefulset: 3 pods exist, 4 are needed");
    (demo.observed.set, demo.replica(3).pod) = (Some(set(4)), pod);
    assert_kept(&demo);
}

#[test]
fn the_claim_of_a_member_that_the_leader_has_removed_is_deleted_without_an_answer() {
    let mut demo = with_member_from_later(3);
    (demo.replica(3).pod, demo.replica(3).answer, demo.claim(3).index) = (None, Answer::Silent, EARLIER);
    assert!(demo.next().starts_with("release-claim demo-3"), "{}", demo.next());
}

#[test]
fn a_claim_records_a_configuration_that_has_its_member() {
    let mut demo = Demo::settled(3);
    demo.claim(2).member = None;
    let action = demo.plan().next().map(|step| step.action.clone());
    assert!(matches!(action, Some(Action::AnnotateClaim { index: SAME, .. })), "{action:?}");
}

/// The guess is wrong here: the member was removed after its disk had failed.
#[test]
fn the_volume_of_an_unknown_member_that_has_stopped_is_kept_until_the_user_gives_it_up() {
    let mut demo = with_member_from_later(2);
    demo.stop(2, CheckReason::StorageFailed);
    (demo.replica(2).index, demo.claim(2).index) = (None, EARLIER);
    assert_kept(&demo);
    let advice = "its node must first run with sound data (see the log); to give them up, delete the claim of demo-2";
    assert!(demo.stalled().ends_with(advice), "{}", demo.stalled());

    let mut replaced = demo.clone();
    replaced.declare_lost(8);
    assert!(replaced.next().starts_with("release-claim demo-2"), "{}", replaced.next());
    demo.claim(2).terminating = true;
    assert_eq!(demo.next(), "delete-pod demo-2: its claim is deleted once the pod is gone");
    assert!(demo.stalled().starts_with("NotStalled"));
}

#[test]
fn a_member_that_was_declared_lost_in_an_earlier_cluster_keeps_its_claim() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    demo.declare_lost(3);
    demo.desired.replace_member.as_mut().expect("it is set").cluster = Some("c0".into());
    assert_eq!(demo.lines(), [""; 0]);
    demo.desired.replace_member.as_mut().expect("it is set").cluster = None;
    assert!(demo.next().starts_with("release-claim demo-2"), "a number alone means the present cluster");
}

#[test]
fn no_cluster_is_founded_while_a_number_alone_is_declared_lost() {
    let mut demo = Demo::unfounded(3);
    demo.declare_lost(3);
    assert!(demo.next().starts_with("bootstrap demo-0"));
    demo.desired.replace_member = Some(LostMember { cluster: None, member: MemberId(3) });
    assert_eq!(demo.next(), "nothing");
    assert_eq!(
        demo.stalled(),
        "InvalidAnnotation: silhouette.dev/replace-member=3 would give up a member of the new cluster; remove it with \
         `kubectl annotate slc demo silhouette.dev/replace-member-`"
    );
}
