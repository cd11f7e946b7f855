//! Members whose log ends before the leader's begins.

use std::{sync::atomic::Ordering, time::Duration};

use raft::prelude::{Message, MessageType};

use super::{
    Node,
    cluster::{stop, three},
    commands::{append, append_large, commit, start, uid},
    settings,
};
use crate::{
    consensus::RaftSettings,
    ids::{ClusterTime, LogIndex, MemberId, UploadId},
    state::Command,
};

/// Three members; member 3 is cut off, and lacks a chunk and entries that the leader's log no longer holds.
pub(super) async fn three_with_one_behind() -> Vec<Node> {
    fall_behind(settings()).await
}

pub(super) async fn fall_behind(settings: RaftSettings) -> Vec<Node> {
    let nodes = with_short_logs(settings).await;
    miss(&nodes, [start(1), append(1, "ann", 60)]).await;
    nodes
}

async fn with_short_logs(settings: RaftSettings) -> Vec<Node> {
    three(RaftSettings { compact_entries: 30, keep_entries: 5, ..settings }).await
}

/// Cuts member 3 off, and lets the others apply these commands and drop them from their logs.
async fn miss(nodes: &[Node], commands: impl IntoIterator<Item = Command>) {
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    nodes[0].network.cut_off(MemberId(3));
    for command in commands {
        nodes[0].consensus().propose(command).await.unwrap();
    }
    // Enough to be compacted even while a member may still be receiving a snapshot.
    for _ in 0..150 {
        nodes[0].consensus().propose(Command::Tick).await.unwrap();
    }
    let lost = nodes[2].consensus().status().borrow().last_index;
    nodes[0].wait("to compact", |status| status.first_index > lost).await;
}

#[tokio::test]
async fn a_snapshot_reads_none_of_the_published_chunks_that_its_receiver_has() {
    let nodes = with_short_logs(settings()).await;
    let (leader, network) = (nodes[0].consensus(), &nodes[0].network);
    for command in [start(1), append(1, "ann", 60), commit(1, "ann", 60)] {
        leader.propose(command).await.unwrap();
    }
    let published = leader.state().chunk_keys();
    miss(&nodes, [append(1, "bob", 60)]).await;
    network.reconnect(MemberId(3));
    leader.propose(commit(1, "bob", 60)).await.unwrap();
    nodes[2].wait_applied(leader.applied_index()).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    let read = network.chunks_read();
    assert!(read.len() == 1 && !read.contains(&published[0]), "{read:?}");
    stop(nodes).await;
}

#[tokio::test]
async fn a_staged_chunk_that_was_replaced_under_its_key_is_sent_again() {
    let nodes = with_short_logs(settings()).await;
    let leader = nodes[0].consensus();
    for command in [start(1), append(1, "ann", 60)] {
        leader.propose(command).await.unwrap();
    }
    // The upload is dropped, and its worker sends another value with the same upload id.
    let (worker, upload, idle_since) = ("ann".parse().unwrap(), UploadId([1; 16]), ClusterTime(u64::MAX));
    miss(&nodes, [Command::AbortPublication { uid: uid(1), worker, upload, idle_since }, append(1, "ann", 50)]).await;
    nodes[0].network.reconnect(MemberId(3));
    nodes[2].wait_applied(leader.applied_index()).await;
    leader.propose(commit(1, "ann", 50)).await.unwrap();
    nodes[2].wait_applied(leader.applied_index()).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    stop(nodes).await;
}

#[tokio::test]
async fn a_member_that_fell_behind_the_log_gets_a_snapshot_with_its_chunks() {
    let nodes = three_with_one_behind().await;
    nodes[0].network.reconnect(MemberId(3));
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    nodes[0].consensus().propose(commit(1, "ann", 60)).await.unwrap();
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    stop(nodes).await;
}

#[tokio::test]
async fn a_snapshot_that_is_altered_on_its_way_is_refused_and_sent_again() {
    let nodes = three_with_one_behind().await;
    nodes[0].network.alter_next_snapshot();
    nodes[0].network.reconnect(MemberId(3));
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    assert!(!nodes[0].network.will_alter(), "a snapshot was altered");
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    stop(nodes).await;
}

/// Chunks of round 2: more than a sender reads ahead.
const CHUNKS: u64 = 12;

/// Stages [`CHUNKS`] chunks in round 2.
async fn publish_many_chunks(leader: &Node) {
    leader.consensus().propose(start(2)).await.unwrap();
    for sequence in 0..CHUNKS {
        leader.consensus().propose(append_large(2, "bob", sequence, 1 << 10)).await.unwrap();
    }
}

#[tokio::test]
async fn a_snapshot_that_broke_off_continues_where_it_ended() {
    let nodes = three_with_one_behind().await;
    publish_many_chunks(&nodes[0]).await;
    let network = &nodes[0].network;
    network.break_off_next_snapshot_after(7);
    network.reconnect(MemberId(3));
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    let mut sent = network.chunks_sent();
    sent.sort_unstable();
    assert_eq!(sent, nodes[0].consensus().state().chunk_keys(), "each once");
    stop(nodes).await;
}

#[tokio::test]
async fn many_late_answers_to_heartbeats_do_not_make_the_leader_send_the_same_entries_as_often() {
    const ANSWERS: usize = 200;
    let nodes = three(settings()).await;
    let (leader, network) = (nodes[0].consensus(), &nodes[0].network);
    network.cut_off(MemberId(3));
    for _ in 0..2 {
        leader.propose(Command::Tick).await.unwrap();
    }
    let (term, before) = (leader.status().borrow().term.0, network.appends.load(Ordering::SeqCst));
    let answer =
        Message { msg_type: MessageType::MsgHeartbeatResponse.into(), from: 3, to: 1, term, ..Message::default() };
    leader.receive(vec![answer; ANSWERS]).await;
    leader.propose(Command::Tick).await.unwrap();
    let appends = network.appends.load(Ordering::SeqCst) - before;
    assert!(appends < ANSWERS / 4, "{appends}");
    stop(nodes).await;
}

#[tokio::test]
async fn a_snapshot_outlasts_the_end_of_a_round_in_it() {
    // While a snapshot is sent, keys are not destroyed.
    let mut nodes = fall_behind(RaftSettings { snapshot_timeout: Duration::from_mins(1), ..settings() }).await;
    // The receiver takes the pause below for a slow transfer.
    nodes[2].settings.snapshot_idle = Duration::from_mins(1);
    nodes[2].restart().await;
    publish_many_chunks(&nodes[0]).await;
    let (leader, network) = (nodes[0].consensus(), &nodes[0].network);
    let before = network.snapshots_sent_by(MemberId(1));
    network.pause_snapshots(true);
    network.reconnect(MemberId(3));
    nodes[0].wait("to be asked for a snapshot", |_| network.snapshots_sent_by(MemberId(1)) > before).await;
    leader.propose(Command::DeleteRound { uid: uid(2) }).await.unwrap();
    leader.propose(Command::Shred { uid: uid(2) }).await.unwrap();
    tokio::time::sleep(2 * settings().snapshot_idle).await;
    assert!(leader.has_round_key(uid(2)));
    network.pause_snapshots(false);
    nodes[2].wait_applied(leader.applied_index()).await;
    assert_eq!(network.snapshots_sent_by(MemberId(1)), before + 1);
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    for node in [&nodes[0], &nodes[2]] {
        node.wait("to destroy the key", |_| !node.consensus().has_round_key(uid(2))).await;
    }
    stop(nodes).await;
}

#[tokio::test]
async fn a_snapshot_of_a_round_that_has_ended_is_replaced_at_once() {
    // Far longer than anything here waits.
    let nodes = fall_behind(RaftSettings { snapshot_idle: Duration::from_hours(1), ..settings() }).await;
    publish_many_chunks(&nodes[0]).await;
    // Copied first, because the leader applies nothing while the index is borrowed.
    let published = nodes[0].consensus().applied_index();
    let network = &nodes[0].network;
    network.before_next_snapshot(|leader| async move {
        leader.propose(Command::DeleteRound { uid: uid(2) }).await.unwrap();
    });
    network.reconnect(MemberId(3));
    nodes[2].wait_applied(LogIndex(published.0 + 1)).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    stop(nodes).await;
}

#[tokio::test]
async fn a_snapshot_is_kept_for_a_learner_that_needs_it_just_as_another_has_finished() {
    // Frequent ticks often fall between the choice of a snapshot and its announcement, which is never repeated here.
    let (tick, snapshot_idle) = (Duration::from_millis(2), Duration::from_hours(1));
    for _ in 0..10 {
        stop(three(RaftSettings { tick, snapshot_idle, ..settings() }).await).await;
    }
}
