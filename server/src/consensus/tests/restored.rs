//! Tests of a member whose history has split from its leader's, and of the messages that merely look like that.

use raft::prelude::{Entry, Message, MessageType, Snapshot, SnapshotMetadata};

use super::{
    Node,
    cluster::{stop, three},
    commands::start,
    settings,
};
use crate::{
    consensus::{ProposeError, RaftStatus},
    ids::{LogIndex, MemberId},
    storage::StorageError,
};

/// Three voters that have committed a few entries. The third is cut off, so it gets only the messages of the test.
async fn with_third_cut_off() -> (Vec<Node>, RaftStatus) {
    let nodes = three(settings()).await;
    for round in 1..=3 {
        nodes[0].consensus().propose(start(round)).await.unwrap();
    }
    let applied = nodes[0].consensus().applied_index();
    let third = nodes[2].wait("to catch up", |status| status.applied >= applied).await;
    nodes[0].wait("for acknowledgements", |status| status.progress.iter().all(|it| it.matched >= applied)).await;
    nodes[0].network.cut_off(MemberId(3));
    (nodes, third)
}

/// An append to the third member, from a leader of the next term whose first entry is at `index`.
fn append_of_next_leader(third: &RaftStatus, index: u64, commit: u64) -> Message {
    let term = third.term.0 + 1;
    Message {
        msg_type: MessageType::MsgAppend.into(),
        from: 2,
        to: 3,
        term,
        index: index - 1,
        log_term: third.term.0,
        entries: vec![Entry { index, term, ..Entry::default() }],
        commit,
        ..Message::default()
    }
}

/// Delivers a message, and waits until the member has handled it.
async fn deliver(node: &Node, message: Message) -> RaftStatus {
    node.consensus().receive(vec![message]).await;
    // Inputs are handled in order. A follower refuses this one, a leader commits it, and a stopped member fails it.
    node.consensus().propose(start(9)).await.ok();
    let ticked = node.consensus().status().borrow().ticked;
    node.wait("to publish its status", |status| status.ticked > ticked).await
}

fn is_ahead(status: &RaftStatus) -> bool {
    status.storage_fault == Some((&StorageError::AheadOfLeader).into())
}

#[tokio::test]
async fn a_member_stops_for_good_if_its_leader_has_committed_another_entry() {
    let (mut nodes, third) = with_third_cut_off().await;
    let index = third.commit.0;
    assert!(is_ahead(&deliver(&nodes[2], append_of_next_leader(&third, index, index)).await));

    nodes[2].restart().await;
    let restarted = nodes[2].consensus().status().borrow().clone();
    assert!(is_ahead(&restarted), "it must not serve even for a moment");
    assert_eq!(restarted.applied, third.applied, "its data is kept");
    assert!(matches!(nodes[2].consensus().read_index().await, Err(ProposeError::StorageFailed)));
    stop(nodes).await;
}

#[tokio::test]
async fn a_member_stops_if_a_snapshot_has_a_later_term_than_an_entry_that_it_has_compacted() {
    let (nodes, third) = with_third_cut_off().await;
    // The member joined by a snapshot, so its log begins late.
    let compacted = third.first_index.0 - 2;
    let announcement = |term| {
        let metadata = SnapshotMetadata { index: compacted, term, conf_state: None };
        let snapshot = Some(Snapshot { metadata: Some(metadata), ..Snapshot::default() });
        let msg_type = MessageType::MsgSnapshot.into();
        Message { msg_type, from: 2, to: 3, term: third.term.0 + 1, snapshot, ..Message::default() }
    };
    assert_eq!(deliver(&nodes[2], announcement(1)).await.storage_fault, None, "an old snapshot may arrive late");
    assert!(is_ahead(&deliver(&nodes[2], announcement(third.term.0 + 1)).await));
    stop(nodes).await;
}

#[tokio::test]
async fn an_uncommitted_entry_of_a_deposed_leader_is_neither_acknowledged_nor_a_reason_to_stop() {
    let (nodes, third) = with_third_cut_off().await;
    let index = third.commit.0;
    let after = deliver(&nodes[2], append_of_next_leader(&third, index, index - 1)).await;
    assert_eq!((after.storage_fault, after.term), (None, third.term), "raft would have adopted the term, and answered");
    stop(nodes).await;
}

#[tokio::test]
async fn a_repeated_entry_stops_a_member_only_if_it_is_another_proposal() {
    let (nodes, third) = with_third_cut_off().await;
    let index = third.commit.0;
    let entries = nodes[0].consensus().store().log().entries(third.commit, LogIndex(index + 1), u64::MAX).unwrap();
    let mut repeated = Message { from: 1, term: third.term.0, entries, ..append_of_next_leader(&third, index, index) };
    assert_eq!(deliver(&nodes[2], repeated.clone()).await.storage_fault, None);
    repeated.entries[0].context = vec![7; 16];
    assert!(is_ahead(&deliver(&nodes[2], repeated).await));
    stop(nodes).await;
}

#[tokio::test]
async fn a_member_stops_if_its_leader_confirms_less_than_it_has_committed() {
    let (nodes, third) = with_third_cut_off().await;
    // Entries of the leader's term that only this member has committed.
    let (index, term) = (third.last_index.0 + 100, third.term.0);
    let entries = (third.last_index.0 + 1..=index).map(|index| Entry { index, term, ..Entry::default() }).collect();
    let own = Message { from: 1, term, entries, ..append_of_next_leader(&third, third.last_index.0 + 1, index) };
    assert_eq!(deliver(&nodes[2], own).await.commit, LogIndex(index));
    nodes[0].network.reconnect(MemberId(3));
    assert!(matches!(nodes[2].consensus().read_index().await, Err(ProposeError::StorageFailed)));
    nodes[2].wait("to say why", is_ahead).await;
    stop(nodes).await;
}

#[tokio::test]
async fn a_leader_counts_no_acknowledgement_beyond_its_own_log() {
    let (nodes, third) = with_third_cut_off().await;
    let acknowledgement = Message {
        msg_type: MessageType::MsgAppendResponse.into(),
        from: 3,
        to: 1,
        term: third.term.0,
        index: third.last_index.0 + 100,
        ..Message::default()
    };
    let leader = deliver(&nodes[0], acknowledgement).await;
    assert_eq!(leader.progress[1].matched, third.last_index);
    stop(nodes).await;
}
