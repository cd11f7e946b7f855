//! Changes of leadership, and their effect on pending calls.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use raft::prelude::MessageType;

use super::{
    Node,
    cluster::{add_learner, stop, three},
    commands::{append, commit, start, uid},
    quick_elections, settings,
};
use crate::{
    consensus::{ProposeError, RaftStatus, messages::Input},
    ids::{LogIndex, MemberId},
    state::{Command, MemberAction, MemberState},
    storage::fence::Fence,
};

#[tokio::test]
async fn leadership_is_handed_over_and_nothing_is_lost() {
    let nodes = three(settings()).await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    assert_eq!(nodes[0].consensus().transfer_leadership(Some(MemberId(2))).await.unwrap(), MemberId(2));
    nodes[1].wait_to_lead().await;
    nodes[1].consensus().propose(append(1, "ann", 10)).await.unwrap();
    nodes[1].consensus().propose(commit(1, "ann", 10)).await.unwrap();
    stop(nodes).await;
}

#[tokio::test]
async fn a_successor_that_missed_the_request_to_campaign_is_asked_again() {
    let nodes = three(settings()).await;
    // Acknowledgements that are still on their way would make raft itself ask again.
    let is_replicated = |status: &RaftStatus| status.progress.iter().all(|of| of.matched == status.last_index);
    nodes[0].wait("for all acknowledgements", is_replicated).await;
    nodes[0].network.lose_next(MessageType::MsgTimeoutNow);
    assert_eq!(nodes[0].consensus().transfer_leadership(Some(MemberId(2))).await.unwrap(), MemberId(2));
    stop(nodes).await;
}

#[tokio::test]
async fn a_call_to_an_isolated_leader_has_an_unknown_outcome_and_the_others_continue() {
    let mut nodes = three(quick_elections()).await;
    let network = Arc::clone(&nodes[0].network);
    network.cut_off(MemberId(1));
    let outcome = nodes[0].consensus().propose(start(1)).await;
    assert!(matches!(outcome, Err(ProposeError::OutcomeUnknown { .. })), "{outcome:?}");
    let leads = async |node: &Node| {
        node.wait("to follow another", |status| status.leader.is_some_and(|leader| leader != MemberId(1))).await
    };
    let leader = leads(&nodes[1]).await.leader.unwrap();
    let leader = nodes.iter().position(|node| node.id == leader).unwrap();
    nodes[leader].wait_to_lead().await;
    nodes[leader].consensus().propose(start(2)).await.unwrap();
    network.reconnect(MemberId(1));
    nodes[0].wait_applied(nodes[leader].consensus().applied_index()).await;
    assert!(nodes[0].consensus().state().round(uid(1)).is_none(), "what was never committed is gone");
    assert!(nodes[0].consensus().state().round(uid(2)).is_some());
    nodes[0].restart().await;
    stop(nodes).await;
}

#[tokio::test]
async fn a_leader_that_is_to_be_removed_hands_over_and_is_then_removed() {
    let mut nodes = three(settings()).await;
    let network = Arc::clone(&nodes[0].network);
    add_learner(&nodes[0], 4).await;
    nodes.push(Node::join(&network, 4, settings()).await);
    let replaced = [(4, MemberAction::Promote), (1, MemberAction::Remove)];
    nodes[0]
        .wait("for the learner", |status| {
            status
                .progress
                .iter()
                .any(|progress| progress.member == MemberId(4) && progress.matched == status.last_index)
        })
        .await;
    let outcome = nodes[0].consensus().change_members(nodes[0].change(&replaced), Duration::ZERO).await;
    let Err(ProposeError::NotLeader { leader: Some(successor) }) = outcome else { panic!("{outcome:?}") };
    let successor = nodes.iter().position(|node| node.id == successor).unwrap();
    nodes[successor].wait_to_lead().await;
    nodes[successor]
        .wait("to hear the learner", |status| {
            let learner = status.progress.iter().find(|progress| progress.member == MemberId(4));
            learner.is_some_and(|progress| progress.active && progress.matched > LogIndex(0))
        })
        .await;
    let change = nodes[successor].change(&replaced);
    nodes[successor].consensus().change_members(change, Duration::ZERO).await.unwrap();
    {
        let state = nodes[successor].consensus().state();
        assert_eq!(state.member(MemberId(1)).unwrap().state, MemberState::Removed);
        assert_eq!(state.configuration().raft.voters, [2, 3, 4].map(MemberId).into());
    }
    stop(nodes).await;
}

/// Whether a learner has the leader's whole log.
fn has_all(status: &RaftStatus, learner: u64) -> bool {
    status.progress.iter().any(|progress| progress.member == MemberId(learner) && progress.matched == status.last_index)
}

#[tokio::test]
async fn a_leader_removed_by_its_predecessors_change_steps_down_without_a_fault() {
    let mut nodes = three(quick_elections()).await;
    let network = Arc::clone(&nodes[0].network);
    add_learner(&nodes[0], 4).await;
    nodes.push(Node::join(&network, 4, quick_elections()).await);
    nodes[0].wait("for the learner", |status| has_all(status, 4)).await;
    // The leader applies nothing, and so does not end the joint configuration that it begins.
    let change = nodes[0].change(&[(4, MemberAction::Promote), (2, MemberAction::Remove)]);
    let (predecessor, held) = (nodes[0].consensus().clone(), nodes[0].hold_state());
    let changing = tokio::spawn(async move { predecessor.change_members(change, Duration::ZERO).await });
    for node in &nodes[1..] {
        node.wait("for the joint configuration", |status| status.joint).await;
    }
    // No other member campaigns.
    for node in &nodes[2..] {
        node.consensus().raise_fence(Fence::InputDiffers { round: uid(9) });
    }
    let begins_after = nodes[1].consensus().status().borrow().last_index;
    network.delay_acknowledgements(MemberId(4), LogIndex(begins_after.0 + 1));
    network.cut_off(MemberId(1));
    nodes[1].wait_to_lead().await;
    // The entry that removes it comes first, then its last proposals.
    let leaving =
        nodes[1].wait("to propose its end", |status| status.last_index.0 > begins_after.0 + 1).await.last_index;
    let mut proposed = Vec::new();
    for _ in 0..5 {
        proposed.push(nodes[1].consensus().submit(Command::Tick).await.unwrap());
    }
    nodes[3].wait("to have them", |status| status.last_index.0 >= leaving.0 + 5).await;
    network.release_acknowledgements(leaving);
    nodes[1].wait("to be removed", |status| status.removed || status.storage_fault.is_some()).await;
    let before = nodes[1].consensus().status().borrow().counters.messages_received;
    network.release_acknowledgements(LogIndex(u64::MAX));
    let has_heard = |status: &RaftStatus| status.counters.messages_received > before || status.storage_fault.is_some();
    let after = nodes[1].wait("to learn what it has replicated", has_heard).await;
    assert_eq!((after.leads(), after.storage_fault), (false, None));
    held.release();
    changing.abort();
    stop(nodes).await;
}

#[tokio::test]
async fn a_leader_that_regains_leadership_keeps_the_calls_of_its_new_term() {
    // Longer than it takes to hand leadership to and fro.
    let timeout = quick_elections().election_timeout();
    let nodes = three(quick_elections()).await;
    nodes[0].consensus().transfer_leadership(Some(MemberId(2))).await.unwrap();
    nodes[1].wait_to_lead().await;
    nodes[1].consensus().transfer_leadership(Some(MemberId(1))).await.unwrap();
    nodes[0].wait_to_lead().await;
    let (leader, held) = (nodes[0].consensus().clone(), nodes[0].hold_state());
    let call = tokio::spawn(async move { leader.propose(Command::Tick).await });
    let pending = nodes[0].wait("to have the call", |status| status.proposals_pending > 0).await;
    // After this time it gives up the calls of its first term.
    nodes[0].wait("for an election timeout", |status| status.ticked > pending.ticked + timeout).await;
    held.release();
    call.await.unwrap().unwrap();
    stop(nodes).await;
}

#[tokio::test]
async fn a_follower_that_cannot_reach_a_living_leader_campaigns_only_for_a_while() {
    let nodes = three(quick_elections()).await;
    let follower = nodes[1].consensus();
    let refused = || follower.inner.inputs.send(Input::Gone(MemberId(1))).unwrap();
    refused();
    // Once this is done, the raft thread has handled all earlier inputs.
    follower.compact_log().await;
    let end = Instant::now() + quick_elections().election_timeout();
    nodes[1].wait("to follow again", |status| status.ticked > end && status.leader == Some(MemberId(1))).await;
    // No heartbeat may hide what the follower does.
    nodes[0].network.cut_off(MemberId(2));
    let asked = Instant::now();
    refused();
    follower.compact_log().await;
    let status = nodes[1].wait("for its status", |status| status.ticked > asked + quick_elections().tick).await;
    assert_eq!(status.leader, Some(MemberId(1)));
    stop(nodes).await;
}

#[tokio::test]
async fn reads_wait_for_no_tick_while_followers_that_have_caught_up_are_probed() {
    let nodes = three(settings()).await;
    let leader = nodes[0].consensus();
    nodes[0]
        .wait("for acknowledgements", |status| status.progress.iter().all(|it| it.matched == status.last_index))
        .await;
    for follower in [2, 3] {
        leader.inner.inputs.send(Input::Unreachable(MemberId(follower))).unwrap();
    }
    // A read needs one heartbeat for each follower. A slow machine may take many attempts until five fall between two ticks.
    let mut sent = Vec::new();
    while !sent.windows(6).any(|sent: &[usize]| sent[5] - sent[0] <= 2 * 5) {
        assert!(sent.len() < 200, "each read waits for the heartbeats of a tick");
        leader.read_index().await.unwrap();
        sent.push(nodes[0].network.heartbeats.load(Ordering::Relaxed));
    }
    stop(nodes).await;
}
