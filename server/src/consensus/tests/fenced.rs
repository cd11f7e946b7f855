//! Fenced members vote, but lead only to pass on entries that no sound voter has.

use super::{
    Node,
    cluster::{stop, three},
    commands::{start, uid},
    quick_elections, settings,
    snapshots::{fall_behind, three_with_one_behind},
};
use crate::{
    consensus::{ProposeError, Role},
    ids::MemberId,
    storage::fence::Fence,
};

fn fence() -> Fence {
    Fence::InputDiffers { round: uid(9) }
}

#[tokio::test]
async fn a_fenced_leader_hands_over_and_does_not_take_over_again() {
    let nodes = three(quick_elections()).await;
    nodes[0].consensus().raise_fence(fence());
    let status = nodes[0].wait("to follow another", |status| status.leader.is_some_and(|id| id != MemberId(1))).await;
    let leader = nodes.iter().find(|node| Some(node.id) == status.leader).unwrap();
    leader.wait_to_lead().await;
    leader.consensus().propose(start(1)).await.unwrap();
    let refused = leader.consensus().transfer_leadership(Some(MemberId(1))).await;
    assert!(matches!(refused, Err(ProposeError::NotCaughtUp { member: MemberId(1) })), "{refused:?}");
    assert!(!nodes[0].consensus().status().borrow().leads());
    // It keeps replicating.
    nodes[0].wait_applied(leader.consensus().applied_index()).await;
    stop(nodes).await;
}

#[tokio::test]
async fn a_fenced_member_votes_for_others_and_leaves_them_time_to_campaign() {
    let mut nodes = three(quick_elections()).await;
    nodes[1].consensus().raise_fence(fence());
    // Only member 3 can be elected, and only by the vote of the fenced one.
    nodes[0].stop().await;
    nodes[2].wait_to_lead().await;
    nodes[2].consensus().propose(start(1)).await.unwrap();
    // Without that member there is no leader, and the fenced one does not ask for votes for the time of many elections.
    nodes[2].stop().await;
    let before = nodes[1].consensus().status().borrow().clone();
    let long = nodes[1].settings.tick * u32::try_from(nodes[1].settings.election_ticks).unwrap() * 5;
    let after = nodes[1].wait("for a long time", |status| status.ticked >= before.ticked + long).await;
    assert_eq!((after.role, after.term), (Role::Follower, before.term));
    assert_eq!(after.counters.messages_sent, before.counters.messages_sent);
    stop(nodes).await;
}

#[tokio::test]
async fn a_fenced_member_with_the_longest_log_passes_it_on_and_hands_over() {
    let mut nodes = three(quick_elections()).await;
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    nodes[1].consensus().raise_fence(fence());
    nodes[2].stop().await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    nodes[0].stop().await;
    nodes[2].start_again().await;

    nodes[2].wait_to_lead().await;
    assert!(nodes[2].consensus().state().live_round(uid(1)).is_some());
    nodes[2].consensus().propose(start(2)).await.unwrap();
    assert_eq!(nodes[1].consensus().status().borrow().counters.snapshots_sent, 0);
    stop(nodes).await;
}

/// Member 3, which fell behind the log, gets a snapshot of the next leader.
async fn expect_snapshot_from_second_member(nodes: &[Node]) {
    nodes[1].wait_to_lead().await;
    let index = nodes[1].consensus().status().borrow().applied;
    nodes[2].wait_applied(index).await;
    assert_eq!(nodes[2].digest(), nodes[1].digest());
}

#[tokio::test]
async fn a_fenced_leader_announces_no_snapshot_while_it_hands_over() {
    let nodes = fall_behind(quick_elections()).await;
    let network = &nodes[0].network;
    let before = nodes[0].consensus().status().borrow().counters.snapshots_sent;
    // The only possible successor is cut off, so raft keeps leading member 3 for two election timeouts.
    network.cut_off(MemberId(2));
    nodes[0].consensus().raise_fence(fence());
    network.reconnect(MemberId(3));
    nodes[2].wait("to hear the leader", |status| status.leader == Some(MemberId(1))).await;
    let after = nodes[0].wait("to step down", |status| !status.leads()).await;
    assert_eq!(after.counters.snapshots_sent, before);
    network.reconnect(MemberId(2));
    expect_snapshot_from_second_member(&nodes).await;
    stop(nodes).await;
}

#[tokio::test]
async fn a_fenced_leader_does_not_send_a_snapshot_that_it_announced_earlier() {
    let nodes = three_with_one_behind().await;
    let network = &nodes[0].network;
    let before = network.snapshots_sent_by(MemberId(1));
    network.before_next_snapshot(|leader| async move { leader.raise_fence(fence()) });
    network.reconnect(MemberId(3));
    expect_snapshot_from_second_member(&nodes).await;
    assert_eq!(nodes[0].consensus().fence(), Some(&fence()), "it was asked");
    assert_eq!(network.snapshots_sent_by(MemberId(1)), before);
    stop(nodes).await;
}

#[tokio::test]
async fn a_fence_outlasts_a_restart() {
    let mut nodes = three(settings()).await;
    nodes[2].consensus().raise_fence(fence());
    nodes[2].consensus().raise_fence(Fence::PairsUnreadable { round: uid(8), why: "later".to_owned() });
    nodes[2].restart().await;
    assert_eq!(nodes[2].consensus().fence(), Some(&fence()), "the first reason stays");
    stop(nodes).await;
}

#[tokio::test]
async fn the_only_voter_is_not_fenced() {
    let node = Node::bootstrap(&std::sync::Arc::default(), 1, settings());
    node.wait_to_lead().await;
    node.consensus().raise_fence(fence());
    assert_eq!(node.consensus().fence(), None);
    node.consensus().propose(start(1)).await.unwrap();
    stop(vec![node]).await;
}
