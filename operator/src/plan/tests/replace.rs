//! Tests of replacing voters whose disk is lost.

use crate::{
    fixture::Demo,
    ids::{ConfigurationIndex, MemberId},
    observed::{Answer, Role},
    plan::{Action, MemberChange},
};

#[test]
fn a_voter_whose_disk_was_wiped_is_replaced_by_a_new_member() {
    let mut demo = Demo::settled(3);
    demo.wipe(2);
    assert_eq!(demo.next(), "allocate demo-2: its disk is empty, and it replaces member 3");
    let plan = demo.plan();
    let Some(Action::Allocate { replaces, .. }) = plan.next().map(|step| &step.action) else { panic!("a number") };
    assert_eq!(*replaces, Some(MemberId(3)));
}

#[test]
fn a_recently_active_voter_is_not_replaced() {
    let mut demo = Demo::settled(3);
    demo.wipe(2);
    demo.member(3).silent = false;
    assert_eq!(
        demo.lines(),
        ["allocate demo-2: blocked, member 3 was active recently; it can be replaced after 30 s of silence"]
    );
}

#[test]
fn the_successor_is_promoted_and_the_lost_voter_removed_in_one_change() {
    let mut demo = Demo::settled(3);
    demo.wipe(2);
    demo.add_member(2, 4, Role::Learner);
    demo.member(4).replaces = Some(MemberId(3));
    let expected = Action::ChangeMembers {
        cluster: "c1".into(),
        index: ConfigurationIndex(7),
        changes: vec![(MemberId(4), MemberChange::Promote), (MemberId(3), MemberChange::Remove)],
    };
    assert_eq!(demo.plan().next().map(|step| &step.action), Some(&expected));
    demo.member(4).caught_up = false;
    assert!(demo.lines()[0].contains("demo-2 has not caught up"));
}

#[test]
fn a_learner_whose_disk_was_wiped_is_removed() {
    let mut demo = Demo::settled(3);
    demo.cluster().members.retain(|member| member.id != MemberId(3));
    demo.add_member(2, 4, Role::Learner);
    demo.wipe(2);
    assert_eq!(demo.next(), "change-members members: learner 4 is no longer needed on demo-2");
}

#[test]
fn the_disk_of_a_removed_member_is_deleted_if_its_ordinal_is_needed() {
    let mut demo = Demo::settled(3);
    demo.cluster().members.retain(|member| member.id != MemberId(3));
    let cluster = Demo::id();
    demo.replica(2).answer = Answer::Removed { cluster, member: MemberId(3) };
    demo.pod(2).ready = false;
    assert_eq!(demo.next(), "release-claim demo-2: its disk belongs to member 3, which is not in the cluster");
    demo.claim(2).released = true;
    assert_eq!(demo.next(), "delete-claim demo-2: it was released");
    demo.claim(2).terminating = true;
    assert_eq!(demo.next(), "delete-pod demo-2: its claim is deleted once the pod is gone");
}

#[test]
fn a_member_that_is_ahead_of_its_leader_keeps_its_claim_until_the_user_gives_it_up() {
    let mut demo = Demo::settled(3);
    demo.stop_ahead_of_leader(2);
    (demo.member(3).active, demo.member(3).silent) = (false, true);
    assert_eq!(demo.lines(), [""; 0]);
    demo.declare_lost(3);
    assert!(demo.next().starts_with("release-claim demo-2"));
}

#[test]
fn a_lost_machine_alone_causes_no_replacement() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    assert_eq!(demo.lines(), [""; 0]);
}

#[test]
fn a_member_that_users_gave_up_loses_its_claim_and_then_its_pod() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    demo.declare_lost(3);
    assert_eq!(demo.next(), "release-claim demo-2: silhouette.dev/replace-member says that member 3 is lost");
    demo.claim(2).released = true;
    assert!(demo.next().starts_with("delete-claim demo-2"));
    demo.claim(2).terminating = true;
    assert_eq!(demo.next(), "delete-pod demo-2: it blocks the deletion of the claim of member 3, which is lost");
}

#[test]
fn a_member_that_answers_is_not_given_up_whatever_users_say() {
    let mut demo = Demo::settled(3);
    demo.declare_lost(3);
    assert_eq!(
        demo.lines(),
        ["release-claim demo-2: blocked, member 3 was active recently; it can be replaced after 30 s of silence"]
    );
}

#[test]
fn a_fenced_member_that_users_give_up_is_replaced_although_it_answers() {
    let mut demo = Demo::settled(3);
    demo.pod(2).ready = false;
    demo.replica(2).health.fence = Some("its pairs differ".to_owned());
    assert_eq!(demo.lines(), [""; 0], "it was not requested");
    demo.declare_lost(3);
    assert_eq!(demo.next(), "release-claim demo-2: silhouette.dev/replace-member says that member 3 is lost");
    demo.claim(2).released = true;
    assert!(demo.next().starts_with("delete-claim demo-2"));
    demo.claim(2).terminating = true;
    assert!(demo.next().starts_with("evict demo-2: its claim is being deleted"), "it votes, so the budget counts");
}

#[test]
fn a_member_is_given_up_only_if_the_others_are_a_healthy_majority() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    demo.silence(2);
    demo.declare_lost(3);
    assert_eq!(
        demo.lines(),
        ["release-claim demo-2: blocked, it may hold the data of member 3, which is still in the cluster"]
    );
}

#[test]
fn the_released_mark_is_removed_from_the_claim_of_an_active_member() {
    let mut demo = Demo::settled(3);
    demo.claim(1).released = true;
    assert_eq!(demo.next(), "annotate demo-1: its claim holds the data of member 2 of cluster c1");
}

#[test]
fn no_claim_is_deleted_without_a_leader() {
    let mut demo = Demo::settled(3);
    demo.declare_lost(3);
    demo.silence(3);
    demo.lose_leader();
    assert_eq!(demo.next(), "nothing");
}

#[test]
fn a_released_claim_is_kept_when_users_withdraw_the_replacement() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    demo.claim(2).released = true;
    assert_eq!(demo.next(), "annotate demo-2: its claim holds the data of member 3 of cluster c1");
    demo.declare_lost(3);
    assert!(demo.next().starts_with("delete-claim demo-2"));
}

#[test]
fn the_pod_of_a_voter_is_evicted_after_a_user_deletes_its_claim() {
    let mut demo = Demo::settled(3);
    demo.claim(2).terminating = true;
    assert_eq!(
        demo.next(),
        "evict demo-2: its claim is being deleted, and a new disk replaces it once the pod is gone"
    );
    demo.cluster().leader = Some(MemberId(3));
    assert_eq!(demo.next(), "transfer-leadership demo-0: demo-2 is the leader, and its claim is being deleted");
}

#[test]
fn the_last_disk_keeps_its_pod_although_its_claim_is_being_deleted() {
    let mut demo = Demo::settled(1);
    demo.claim(0).terminating = true;
    demo.outdate([0]);
    assert_eq!(demo.next(), "nothing");
    assert_eq!(
        demo.lines()[0],
        "evict demo-0: blocked, its claim is being deleted, and deleting the pod would delete the disk; the other \
         voters with the data are not a majority: increase replicas first"
    );
}

#[test]
fn voters_do_not_leave_while_the_claim_of_one_that_stays_is_being_deleted() {
    let mut demo = Demo::settled(3);
    demo.desired.replicas = 1;
    demo.claim(0).terminating = true;
    assert!(demo.line("change-members/members").contains("a healthy majority on disks that stay"));
}

#[test]
fn a_member_is_not_given_up_while_the_claim_of_another_is_being_deleted() {
    let mut demo = Demo::settled(3);
    demo.lose_node(2);
    demo.claim(1).terminating = true;
    demo.declare_lost(3);
    assert!(demo.line("release-claim/demo-2").contains("blocked, it may hold the data of member 3"));
}

#[test]
fn an_annotation_of_a_given_up_cluster_does_not_protect_a_claim() {
    let mut demo = Demo::settled(1);
    demo.desired.replicas = 3;
    demo.desired.start_again_without = Some("c0".into());
    demo.add_blank(2);
    demo.replica(2).pod = None;
    demo.replica(2).answer = Answer::Silent;
    (demo.claim(2).cluster, demo.claim(2).member) = (Some("c0".into()), Some(MemberId(1)));
    assert!(demo.next().starts_with("release-claim demo-2"), "{:?}", demo.lines());
}
