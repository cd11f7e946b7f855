//! Tests of rolling updates.

use crate::{fixture::Demo, ids::MemberId};

fn outdated() -> Demo {
    let mut demo = Demo::settled(3);
    demo.outdate(0..3);
    demo
}

#[test]
fn followers_are_evicted_by_descending_ordinal_and_the_leader_last() {
    let mut demo = outdated();
    demo.cluster().leader = Some(MemberId(2));
    let order: Vec<String> = demo.plan().steps.iter().map(crate::plan::Step::short).collect();
    assert_eq!(order, ["evict/demo-2", "evict/demo-0", "evict/demo-1"]);
    assert_eq!(demo.next(), "evict demo-2: its pod has an outdated template");
}

#[test]
fn a_pod_that_is_not_ready_is_evicted_first() {
    let mut demo = outdated();
    demo.pod(1).ready = false;
    assert_eq!(demo.next(), "evict demo-1: its pod has an outdated template");
}

#[test]
fn an_eviction_waits_until_the_previous_pod_is_ready() {
    let mut demo = outdated();
    demo.outdate([0, 1]);
    demo.pod(2).revision = crate::fixture::CURRENT_REVISION.into();
    demo.pod(2).ready = false;
    assert_eq!(demo.next(), "nothing");
    assert_eq!(demo.line("evict/demo-1"), "evict demo-1: blocked, 2 of 3 voters ready, 3 needed; demo-2 is not Ready");
}

#[test]
fn a_lost_node_blocks_and_its_remedy_is_named() {
    let mut demo = outdated();
    demo.outdate([1, 2]);
    demo.lose_node(0);
    demo.cluster().leader = Some(MemberId(3));
    assert_eq!(
        demo.line("evict/demo-1"),
        "evict demo-1: blocked, 2 of 3 voters ready, 3 needed; demo-0 is on node node-0, which is unreachable; if that \
         machine is shut down for good, taint the node with node.kubernetes.io/out-of-service"
    );
}

#[test]
fn the_leader_hands_over_to_an_updated_voter_before_it_is_evicted() {
    let mut demo = Demo::settled(3);
    demo.outdate([0]);
    assert_eq!(
        demo.next(),
        "transfer-leadership demo-1: demo-0 is the leader, and its pod is the last with an outdated template"
    );
    assert_eq!(
        demo.line("evict/demo-0"),
        "evict demo-0: blocked, member 1 is the leader; it hands over leadership before its pod is evicted"
    );
}

#[test]
fn the_leader_does_not_hand_over_while_its_eviction_would_be_blocked() {
    let mut demo = Demo::settled(3);
    demo.outdate([0]);
    demo.pod(2).ready = false;
    assert_eq!(demo.next(), "nothing");
}

#[test]
fn one_voter_alone_is_evicted_although_it_leads() {
    let mut demo = Demo::settled(1);
    demo.outdate([0]);
    assert_eq!(demo.next(), "evict demo-0: its pod has an outdated template");
}

#[test]
fn no_pod_is_evicted_while_the_budget_is_not_in_force() {
    let mut demo = outdated();
    demo.observed.budget.as_mut().expect("it is there").is_observed = false;
    assert_eq!(
        demo.line("evict/demo-2"),
        "evict demo-2: blocked, the budget for 3 voters (2 Ready pods) is not in force yet"
    );
}

#[test]
fn no_pod_is_evicted_while_members_change() {
    let mut demo = outdated();
    demo.cluster().joint = true;
    assert!(demo.line("evict/demo-2").contains("a membership change is in progress"));
}

#[test]
fn no_pod_is_evicted_without_a_leader() {
    let mut demo = outdated();
    demo.lose_leader();
    demo.silence(3);
    assert_eq!(
        demo.line("evict/demo-1"),
        "evict demo-1: blocked, no leader answers; only the leader can change members; demo-2 did not answer"
    );
}

#[test]
fn clusters_roll_one_after_another_when_the_operator_was_updated() {
    let mut demo = outdated();
    demo.observed.rolling_elsewhere = Some("other/cluster".to_owned());
    assert_eq!(
        demo.line("evict/demo-2"),
        "evict demo-2: blocked, cluster other/cluster is being updated; this cluster is updated afterwards"
    );
}

#[test]
fn a_pod_with_damaged_files_is_evicted_only_to_get_a_new_volume() {
    let mut demo = outdated();
    demo.replica(2).health.storage_damage = Some("000012.sst".to_owned());
    assert!(demo.line("evict/demo-2").contains("blocked, demo-2 may not start again: 000012.sst; delete its claim"));
    demo.claim(2).terminating = true;
    assert!(demo.next().starts_with("evict demo-2: its claim is being deleted"));
}
