//! Tests of removing voters.

use silhouette_proto::v1::CheckReason;

use crate::{
    fixture::{Demo, set},
    ids::{ConfigurationIndex, MemberId, Ordinal},
    observed::{Answer, Role},
    plan::{Action, MemberChange},
};

fn five_to_three() -> Demo {
    let mut demo = Demo::settled(5);
    demo.desired.replicas = 3;
    demo
}

/// [`five_to_three`] after two members were removed.
fn after_the_removal() -> Demo {
    let mut demo = five_to_three();
    for ordinal in [3, 4] {
        let (id, cluster) = (MemberId(u64::from(ordinal) + 1), Demo::id());
        demo.cluster().members.retain(|member| member.id != id);
        demo.replica(ordinal).answer = Answer::Removed { cluster, member: id };
        demo.pod(ordinal).ready = false;
    }
    demo
}

#[test]
fn no_voter_is_removed_if_a_majority_of_the_rest_is_fenced() {
    let mut demo = Demo::settled(5);
    demo.desired.replicas = 3;
    demo.cluster().leader = Some(MemberId(3));
    let fence = |demo: &mut Demo, ordinal: u32| {
        demo.replica(ordinal).health.fence = Some("its pairs differ".to_owned());
        demo.pod(ordinal).ready = false;
    };
    fence(&mut demo, 0);
    assert!(demo.next().starts_with("change-members members: scaling down"), "two of three have the data");
    fence(&mut demo, 1);
    assert!(demo.line("change-members/members").contains("blocked"));
}

#[test]
fn a_member_that_is_ahead_of_its_leader_is_removed_only_once_the_user_gives_it_up() {
    let mut demo = five_to_three();
    demo.stop_ahead_of_leader(4);
    assert!(demo.line("change-members/members").contains("blocked, demo-4 has stopped because it is ahead"));
    demo.declare_lost(5);
    assert!(demo.next().starts_with("change-members members: scaling down"));
}

#[test]
fn a_member_that_has_stopped_without_a_reason_is_removed_only_once_the_user_gives_it_up() {
    let mut demo = five_to_three();
    demo.stop(4, CheckReason::LostWrites);
    assert!(demo.next().starts_with("change-members members: scaling down"));
    demo.stop(4, CheckReason::Unspecified);
    let line = demo.line("change-members/members");
    assert!(line.contains("blocked, demo-4 has stopped (see the log)") && line.ends_with("replace demo 5`"), "{line}");
    demo.declare_lost(5);
    assert!(demo.next().starts_with("change-members members: scaling down"));
}

#[test]
fn the_highest_two_are_removed_in_one_change() {
    let expected = Action::ChangeMembers {
        cluster: "c1".into(),
        index: ConfigurationIndex(7),
        changes: vec![(MemberId(5), MemberChange::Remove), (MemberId(4), MemberChange::Remove)],
    };
    let plan = five_to_three().plan();
    let next = plan.next().expect("a step");
    assert_eq!(next.action, expected);
    assert_eq!(next.reason, "scaling down to 3 replicas removes demo-4 and demo-3");
}

#[test]
fn a_leader_that_is_to_leave_hands_over_first() {
    let mut demo = five_to_three();
    demo.cluster().leader = Some(MemberId(5));
    assert_eq!(
        demo.next(),
        "transfer-leadership demo-0: the leader is one of demo-4 and demo-3, which are to be removed"
    );
    assert_eq!(
        demo.line("change-members/members"),
        "change-members members: blocked, member 5 is the leader; it hands over leadership before it is removed"
    );
}

#[test]
fn voters_are_removed_only_while_all_desired_ones_are_healthy() {
    let mut demo = five_to_three();
    demo.silence(2);
    assert!(
        demo.line("change-members/members").starts_with(
            "change-members members: blocked, 4 of 5 voters are healthy, 2 of 3 would be after the change"
        ),
        "{:?}",
        demo.lines()
    );
}

#[test]
fn lost_voters_are_removed_before_healthy_ones() {
    let mut demo = Demo::settled(5);
    demo.desired.replicas = 1;
    demo.silence(2);
    let plan = demo.plan();
    let Some(Action::ChangeMembers { changes, .. }) = plan.next().map(|step| &step.action) else {
        panic!("members are removed")
    };
    assert_eq!(*changes, [(MemberId(2), MemberChange::Remove), (MemberId(5), MemberChange::Remove)]);
}

#[test]
fn a_round_at_risk_blocks_the_removal_of_voters() {
    let mut demo = five_to_three();
    demo.cluster().rounds_at_risk = 2;
    assert_eq!(
        demo.lines(),
        ["change-members members: blocked, 2 rounds are not held by a quorum; members are fetching them"]
    );
}

#[test]
fn a_removal_and_a_promotion_may_be_one_change() {
    // One of the five is a learner, so four vote, and an odd number must remain.
    let mut demo = five_to_three();
    demo.cluster().members.retain(|member| member.id != MemberId(3));
    demo.add_member(2, 6, Role::Learner);
    let plan = demo.plan();
    let Some(Action::ChangeMembers { changes, .. }) = plan.next().map(|step| &step.action) else {
        panic!("members change: {:?}", demo.lines())
    };
    assert_eq!(
        *changes,
        [
            (MemberId(6), MemberChange::Promote),
            (MemberId(5), MemberChange::Remove),
            (MemberId(4), MemberChange::Remove)
        ]
    );
}

#[test]
fn the_budget_is_lowered_after_the_removal_and_once_removed_pods_no_longer_count() {
    let mut demo = after_the_removal();
    demo.pod(4).ready = true;
    assert_eq!(
        demo.line("release-budget/poddisruptionbudget"),
        "release-budget poddisruptionbudget: blocked, demo-4 does not vote, but still counts as Ready"
    );
    demo.pod(4).ready = false;
    assert_eq!(demo.next(), "release-budget poddisruptionbudget: 3 members vote");
    demo.observed.budget.as_mut().expect("it is there").released = true;
    assert_eq!(demo.next(), "apply poddisruptionbudget: 3 members vote");
}

#[test]
fn pods_leave_then_claims_are_released_then_deleted() {
    let mut demo = after_the_removal();
    demo.set_budget(3);
    assert_eq!(demo.next(), "release-places statefulset: 5 pods exist, 3 are needed");
    demo.observed.set.as_mut().expect("it is there").released = true;
    assert_eq!(demo.next(), "apply statefulset: 5 pods exist, 3 are needed");
    demo.observed.set = Some(set(3));
    for ordinal in [3, 4] {
        (demo.replica(ordinal).pod, demo.replica(ordinal).answer) = (None, Answer::Silent);
    }
    assert_eq!(demo.next(), "release-claim demo-3: its member was removed, and a new member needs an empty disk");
    demo.claim(3).released = true;
    assert_eq!(demo.next(), "delete-claim demo-3: its member was removed, and a new member needs an empty disk");
    assert!(demo.plan().next().expect("a step").action.needs_confirmation());
    demo.claim(3).terminating = true;
    assert!(demo.next().starts_with("release-claim demo-4"));
}

#[test]
fn the_set_keeps_every_pod_that_may_belong_to_a_member() {
    let mut demo = five_to_three();
    demo.lose_leader();
    assert_eq!(demo.lines(), [""; 0]);
    demo.observed.set.as_mut().expect("it is there").is_outdated = true;
    let plan = demo.plan();
    let Some(Action::ApplySet { replicas, .. }) = plan.next().map(|step| &step.action) else {
        panic!("a new template")
    };
    assert_eq!(*replicas, 5);
}

#[test]
fn a_set_that_was_scaled_by_hand_below_its_members_covers_them_again() {
    let mut demo = Demo::settled(3);
    demo.observed.set = Some(set(1));
    assert_eq!(demo.next(), "apply statefulset: 1 pods exist, 3 are needed");
}

#[test]
fn a_manual_scale_down_does_not_delete_the_claim_of_a_member() {
    let mut demo = Demo::settled(3);
    demo.observed.set = Some(set(2));
    demo.lose_node(2);
    demo.observed.replicas.get_mut(&Ordinal(2)).expect("it is there").pod = None;
    assert_eq!(
        demo.line("release-claim/demo-2"),
        "release-claim demo-2: blocked, it may hold the data of member 3, which is still in the cluster"
    );
}

#[test]
fn leadership_goes_to_a_voter_that_keeps_its_disk_although_it_leaves_later() {
    let mut demo = Demo::settled(5);
    demo.desired.replicas = 1;
    demo.claim(0).terminating = true;
    demo.cluster().leader = Some(MemberId(5));
    assert_eq!(
        demo.next(),
        "transfer-leadership demo-1: the leader is one of demo-4 and demo-3, which are to be removed"
    );
}
