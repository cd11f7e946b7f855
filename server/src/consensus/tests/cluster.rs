//! Tests with clusters of three members.

use std::{
    fs, process,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::sync::{Mutex, Notify};

use super::{
    Node,
    commands::{append, append_large, commit, record, start, uid},
    network::MemoryNetwork,
    quick_elections, settings,
};
use crate::{
    consensus::{ProposeError, RaftSettings, RaftStatus},
    ids::MemberId,
    state::{Command, MemberAction, MemberRecord, Reply},
    storage::{StorageError, Store},
};

/// Three voters, formed as an administrator does: one is bootstrapped, two join as learners, and both are promoted at
/// once.
pub(crate) async fn three(settings: RaftSettings) -> Vec<Node> {
    let network: Arc<MemoryNetwork> = Arc::default();
    let founder = Node::bootstrap(&network, 3, settings.clone());
    founder.wait_to_lead().await;
    let mut nodes = vec![founder];
    for id in [2, 3] {
        add_learner(&nodes[0], id).await;
        nodes.push(Node::join(&network, id, settings.clone()).await);
    }
    promote(&nodes[0], &[2, 3]).await;
    assert!(nodes[0].consensus().state().formed());
    for node in &nodes {
        node.wait_applied(nodes[0].consensus().applied_index()).await;
    }
    nodes
}

pub(super) async fn add_learner(leader: &Node, id: u64) {
    let (consensus, record) = (leader.consensus(), record(id));
    let allocate = Command::AllocateMember { instance: record.instance, record: record.clone(), replaces: None };
    assert_eq!(consensus.propose(allocate).await.unwrap(), Reply::Member { id: MemberId(id) });
    consensus.propose(Command::RegisterMember { record }).await.unwrap();
    consensus.change_members(leader.change(&[(id, MemberAction::AddLearner)]), Duration::ZERO).await.unwrap();
}

/// Promotes learners once they have caught up.
async fn promote(leader: &Node, ids: &[u64]) {
    let caught_up = |status: &RaftStatus| {
        ids.iter().all(|id| {
            let member = status.progress.iter().find(|progress| progress.member == MemberId(*id));
            member.is_some_and(|progress| progress.active && progress.matched == status.last_index)
        })
    };
    leader.wait("for learners to catch up", caught_up).await;
    let parts: Vec<_> = ids.iter().map(|id| (*id, MemberAction::Promote)).collect();
    leader.consensus().change_members(leader.change(&parts), Duration::ZERO).await.unwrap();
}

pub(crate) async fn stop(nodes: Vec<Node>) {
    for mut node in nodes {
        if node.consensus.is_some() {
            node.stop().await;
        }
    }
}

#[tokio::test]
async fn joining_members_get_a_snapshot_and_reach_the_same_state() {
    let nodes = three(settings()).await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    nodes[0].consensus().propose(append(1, "ann", 60)).await.unwrap();
    nodes[0].consensus().propose(commit(1, "ann", 60)).await.unwrap();
    let index = nodes[0].consensus().applied_index();
    for node in &nodes {
        node.wait_applied(index).await;
        assert_eq!(node.digest(), nodes[0].digest());
        assert!(!node.consensus().state().configuration().raft.is_joint());
    }
    assert!(nodes[1].consensus().status().borrow().counters.snapshots_installed > 0);
    stop(nodes).await;
}

#[tokio::test]
async fn followers_read_and_do_not_propose() {
    let nodes = three(settings()).await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    let follower = nodes[1].consensus();
    follower.read_index().await.unwrap();
    assert!(follower.state().round(uid(1)).is_some());
    let outcome = follower.propose(start(2)).await;
    assert!(matches!(outcome, Err(ProposeError::NotLeader { leader: Some(MemberId(1)) })), "{outcome:?}");
    stop(nodes).await;
}

#[tokio::test]
async fn proposals_that_arrive_during_a_sync_reach_a_follower_in_one_message() {
    const PROPOSALS: usize = 100;
    let nodes = three(settings()).await;
    let (leader, gate, is_syncing) = (nodes[0].consensus(), Arc::new(Mutex::new(())), Arc::new(Notify::new()));
    let (closed, notify) = (Arc::clone(&gate).lock_owned().await, Arc::clone(&is_syncing));
    leader.store().observe_syncs(Arc::new(move |_| {
        notify.notify_one();
        drop(gate.blocking_lock());
    }));
    let mut submitted = vec![leader.submit(Command::Tick).await.unwrap()];
    is_syncing.notified().await;
    for _ in 0..PROPOSALS {
        submitted.push(leader.submit(Command::Tick).await.unwrap());
    }
    drop(closed);
    for submitted in submitted {
        submitted.outcome().await.unwrap();
    }
    assert!(nodes[0].network.longest_append.load(Ordering::SeqCst) >= PROPOSALS);
    stop(nodes).await;
}

/// Returns the time since the leader last heard from a member.
fn silence(status: &RaftStatus, member: u64) -> Duration {
    let of = status.progress.iter().find(|progress| progress.member == MemberId(member));
    of.map_or(Duration::ZERO, |progress| progress.silence)
}

#[tokio::test]
async fn a_report_is_held_back_for_as_long_as_a_client_waits() {
    let nodes = three(settings()).await;
    let (leader, network, followers) = (nodes[0].consensus(), &nodes[0].network, [MemberId(2), MemberId(3)]);
    // Once this has been applied, so has the whole log.
    leader.propose(Command::Tick).await.unwrap();
    let before = leader.applied_index();
    for follower in followers {
        network.cut_off(follower);
    }
    let awaited = leader.submit(start(1)).await.unwrap();
    let proposed = nodes[0].wait("to append the client's command", |status| status.last_index > before).await;
    let report = leader.submit(Command::ReportDestroyed { uid: uid(2), member: MemberId(1) }).await.unwrap();

    let some_ticks_later = silence(&proposed, 3) + settings().tick * 10;
    let later = nodes[0].wait("for some ticks", |status| silence(status, 3) >= some_ticks_later).await;
    assert_eq!(later.last_index, proposed.last_index, "the report's sync would delay the client");

    for follower in followers {
        network.reconnect(follower);
    }
    awaited.outcome().await.unwrap();
    report.outcome().await.expect("a tick proposes the report, although no other command follows");
    stop(nodes).await;
}

#[tokio::test]
async fn a_member_is_replaced_only_after_the_silence_that_the_call_asks_for() {
    let mut nodes = three(settings()).await;
    let network = Arc::clone(&nodes[0].network);
    let leader = nodes[0].consensus().clone();
    let record = MemberRecord { replaces: Some(MemberId(3)), ..record(4) };
    let allocate =
        Command::AllocateMember { instance: record.instance, record: record.clone(), replaces: record.replaces };
    leader.propose(allocate).await.unwrap();
    leader.propose(Command::RegisterMember { record }).await.unwrap();
    leader.change_members(nodes[0].change(&[(4, MemberAction::AddLearner)]), Duration::ZERO).await.unwrap();
    nodes.push(Node::join(&network, 4, settings()).await);
    let keeps_up = |status: &RaftStatus| {
        status.progress.iter().any(|progress| progress.member == MemberId(4) && progress.keeps_up)
    };
    nodes[0].wait("for the learner", keeps_up).await;
    let replaced = [(4, MemberAction::Promote), (3, MemberAction::Remove)];
    // Far more than anything here takes.
    let long = Duration::from_hours(1);
    let outcome = leader.change_members(nodes[0].change(&replaced), long).await;
    assert!(matches!(outcome, Err(ProposeError::MemberActive { member: MemberId(3), .. })), "{outcome:?}");

    network.cut_off(MemberId(3));
    let short = settings().tick * 100;
    let status = nodes[0].wait("to hear nothing of it", |status| silence(status, 3) >= short).await;
    assert!(silence(&status, 3) < long);
    leader.change_members(nodes[0].change(&replaced), short).await.unwrap();
    assert_eq!(leader.state().configuration().raft.voters, [1, 2, 4].map(MemberId).into());
    stop(nodes).await;
}

#[tokio::test]
async fn a_new_leader_counts_silence_from_zero() {
    let nodes = three(settings()).await;
    nodes[0].network.cut_off(MemberId(3));
    let short = settings().tick * 30;
    nodes[0].wait("to hear nothing of it", |status| silence(status, 3) >= short).await;
    nodes[0].consensus().transfer_leadership(Some(MemberId(2))).await.unwrap();
    nodes[1].wait_to_lead().await;
    // Member 1 has led before, but counted no silence while it followed.
    nodes[1].consensus().transfer_leadership(Some(MemberId(1))).await.unwrap();
    let first = nodes[0].wait("to lead again", |status| status.leads() && !status.progress.is_empty()).await;
    assert!(silence(&first, 3) < short, "{:?}", first.progress);
    nodes[0].wait("to restart the count", |status| silence(status, 3) >= short).await;
    stop(nodes).await;
}

#[tokio::test]
async fn a_learner_forgets_a_silent_leader() {
    let network: Arc<MemoryNetwork> = Arc::default();
    let founder = Node::bootstrap(&network, 1, quick_elections());
    founder.wait_to_lead().await;
    add_learner(&founder, 2).await;
    let learner = Node::join(&network, 2, quick_elections()).await;
    learner.wait("to hear its leader", |status| status.leader == Some(MemberId(1))).await;
    network.cut_off(MemberId(1));
    learner.wait("to know no leader", |status| status.leader.is_none()).await;
    network.reconnect(MemberId(1));
    learner.wait("to hear its leader again", |status| status.leader == Some(MemberId(1))).await;
    stop(vec![founder, learner]).await;
}

#[tokio::test]
async fn membership_changes_are_read_from_the_log_before_and_after_a_restart() {
    let mut nodes = three(settings()).await;
    let logged = nodes[0].consensus().configuration_log().unwrap();
    let parts: Vec<_> = logged.iter().filter_map(|logged| logged.change.as_ref()).map(|change| &change.parts).collect();
    let (second, third) = (MemberId(2), MemberId(3));
    let expected = [
        vec![(second, MemberAction::AddLearner)],
        vec![(third, MemberAction::AddLearner)],
        vec![(second, MemberAction::Promote), (third, MemberAction::Promote)],
    ];
    assert_eq!(parts, expected.iter().collect::<Vec<_>>());
    let last = logged.last().unwrap();
    assert_eq!(last.change, None, "the entry that ends the joint configuration");
    assert_eq!(last.index, nodes[0].consensus().state().configuration().index);
    nodes[0].restart().await;
    assert_eq!(nodes[0].consensus().configuration_log().unwrap(), logged);
}

/// Far less than the test publishes.
const FEW_BYTES: usize = 256 << 10;

#[tokio::test]
async fn a_slow_member_buffers_few_bytes_and_causes_no_election() {
    // An election is possible within the test, but a busy machine does not cause one.
    let settings =
        RaftSettings { unapplied_bytes: FEW_BYTES, append_bytes: 64 << 10, election_ticks: 500, ..settings() };
    let nodes = three(settings).await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    let before = nodes[2].consensus().status().borrow().clone();
    let slow = nodes[2].hold_state();
    for sequence in 0..128 {
        nodes[0].consensus().propose(append_large(1, "ann", sequence, 64 << 10)).await.unwrap();
    }
    let held = nodes[2].wait("to hold what it may", |status| status.unapplied_bytes >= FEW_BYTES).await;
    let published = nodes[0].consensus().applied_index();
    // A pending read must not hold up heartbeats. Without backpressure, the member would have received all entries
    // within twenty of them.
    let reader = nodes[2].consensus().clone();
    let read = tokio::spawn(async move { reader.read_index().await });
    for _ in 0..20 {
        let heard = nodes[2].consensus().status().borrow().leader_heard;
        nodes[2].wait("to hear its leader", |status| status.leader_heard > heard).await;
    }
    let now = nodes[2].consensus().status().borrow().clone();
    assert!(now.last_index < published, "it has taken all of it: {} bytes wait", now.unapplied_bytes);
    assert!(now.unapplied_bytes < FEW_BYTES + (1 << 20), "{} bytes wait", now.unapplied_bytes);
    assert_eq!((now.term, now.leader), (before.term, before.leader), "it still follows: {held:?}");
    slow.release();
    read.await.unwrap().unwrap();
    nodes[2].wait_applied(published).await;
    assert_eq!(nodes[2].digest(), nodes[0].digest());
    let after = nodes[2].wait("to apply all", |status| status.unapplied_bytes == 0).await;
    assert_eq!(after.term, before.term);
    assert_eq!(after.counters.snapshots_installed, before.counters.snapshots_installed);
    stop(nodes).await;
}

#[tokio::test]
async fn rounds_and_pairs_are_refused_while_most_disks_are_nearly_full_and_deletions_are_not() {
    let nodes = three(settings()).await;
    let leader = nodes[0].consensus();
    leader.propose(start(1)).await.unwrap();
    let report = |disk_nearly_full| silhouette_proto::v1::PeerHeader { disk_nearly_full, ..Default::default() };
    leader.transport().learn_disk(MemberId(3), &report(true));
    leader.propose(append(1, "ann", 10)).await.expect("one small disk stops no other member");
    leader.store().spare_bytes().store(0, Ordering::Relaxed);
    for filling in [start(2), append(1, "bob", 10)] {
        let outcome = leader.propose(filling).await;
        let Err(ProposeError::DiskFull { members }) = outcome else { panic!("{outcome:?}") };
        assert_eq!(members, [MemberId(1), MemberId(3)]);
    }
    leader.propose(Command::DeleteRound { uid: uid(1) }).await.unwrap();
    leader.transport().learn_disk(MemberId(3), &report(false));
    leader.propose(start(2)).await.expect("a majority has room again");
    stop(nodes).await;
}

#[tokio::test]
async fn a_member_that_has_lost_confirmed_entries_says_so_and_does_not_start_again() {
    let mut nodes = three(settings()).await;
    let (data, earlier) = (nodes[2].path(), nodes[2].path().with_extension("earlier"));
    nodes[2].stop().await;
    assert!(process::Command::new("cp").arg("-R").arg(&data).arg(&earlier).status().unwrap().success());
    nodes[2].start_again().await;
    nodes[0].consensus().propose(start(1)).await.unwrap();
    let is_confirmed = |status: &RaftStatus| status.progress.iter().all(|member| member.matched == status.last_index);
    nodes[2].wait_applied(nodes[0].consensus().applied_index()).await;
    nodes[0].wait("for all confirmations", is_confirmed).await;

    // A disk that ignores flushes loses the watermark together with the log.
    nodes[2].stop().await;
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&earlier, &data).unwrap();
    nodes[2].start_again().await;
    let fault = nodes[2].wait("to stop", |status| status.storage_fault.is_some()).await.storage_fault.unwrap();
    assert_eq!(fault.cause, crate::storage::FaultCause::LostWrites, "{fault}");
    nodes[2].stop().await;
    assert!(matches!(Store::open(&data), Err(StorageError::LogCut { .. })));
    stop(nodes).await;
}
