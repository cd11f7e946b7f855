//! How the reconciler handles failures of threads, files, memory and pairs.

use std::{fs, path::PathBuf, sync::mpsc};

use bytes::Bytes;
use parking_lot::Mutex;

use super::*;
use crate::{
    consensus::tests::{
        Node,
        cluster::{stop, three},
        commands::{append, commit, start, uid},
        settings as raft_settings,
    },
    encoding::{
        Encodings,
        fixture::{UID, round, settings, stored, until},
        open_files,
    },
    ids::{LogIndex, UploadId},
    sealing,
    state::{ChunkKey, Command, EncodingOutcome, ExpectedWorkers, Limits, Phase, RoundSpec},
    tasks,
};

/// Returns the reconciler of a cluster's only member, and its node.
async fn reconciler() -> (Node, EncodingReconciler) {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus().clone();
    let files = open_files(consensus.store()).expect("a directory");
    let damages = Arc::new(DamageTracker::new(Arc::new(|_| ())));
    (node, EncodingReconciler::new(consensus, Arc::new(files), Arc::default(), damages, settings()))
}

fn intact(round: &Arc<HeldRound>) -> IntegrityCheck {
    IntegrityCheck {
        round: Arc::clone(round),
        memory_is_intact: true,
        encoding_file_is_intact: true,
        hint_file_is_intact: true,
    }
}

#[tokio::test]
async fn a_thread_that_ends_without_a_result_has_failed_to_encode() {
    let (done, result) = oneshot::channel();
    let sealing = (RoundUid([1; 16]), 2);
    let mut jobs = BTreeMap::from([(Lane::Small, Job { sealing, result })]);
    drop(done);
    let (ended, result) = encode_finished(&mut jobs).await;
    assert_eq!(ended, sealing);
    assert!(result.is_ok_and(|result| result.outcome == EncodingOutcome::Failed && result.round.is_none()));
}

#[tokio::test]
async fn a_round_that_has_changed_in_memory_is_no_longer_served() {
    let (node, mut reconciler) = reconciler().await;
    let round = Arc::new(round(1));
    reconciler.hold(Arc::clone(&round));
    assert!(reconciler.registry.get(UID).is_some());
    reconciler.repair(IntegrityCheck { memory_is_intact: false, ..intact(&round) }).await;
    assert!(reconciler.registry.get(UID).is_none());
    assert!(reconciler.damages.contains(UID));
    reconciler.hold(round);
    assert!(!reconciler.damages.contains(UID), "it is sound again");
    stop(vec![node]).await;
}

#[tokio::test]
async fn damaged_files_are_written_again_from_memory_and_kept() {
    let (node, mut reconciler) = reconciler().await;
    let round = Arc::new(round(1));
    let (directory, files, agreed) = stored(&round);
    reconciler.files = Arc::new(files);
    reconciler.hold(Arc::clone(&round));
    for digest in agreed.digests() {
        let path = directory.path().join(digest.to_string());
        let whole = fs::read(&path).expect("it is there");
        fs::write(&path, b"damaged").expect("written");
        reconciler
            .repair(IntegrityCheck { encoding_file_is_intact: false, hint_file_is_intact: false, ..intact(&round) })
            .await;
        assert_eq!(fs::read(&path).expect("it is there again"), whole);
        assert!(path.with_extension("damaged").exists());
        assert!(reconciler.registry.get(UID).is_some() && !reconciler.damages.contains(UID));
    }
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_check_of_a_round_that_was_replaced_meanwhile_is_ignored() {
    let (node, mut reconciler) = reconciler().await;
    let before = Arc::new(round(1));
    reconciler.hold(Arc::new(round(1)));
    reconciler.repair(IntegrityCheck { memory_is_intact: false, ..intact(&before) }).await;
    assert!(reconciler.registry.get(UID).is_some() && !reconciler.damages.contains(UID));
    stop(vec![node]).await;
}

/// Starts a round, and has two workers publish to it.
async fn publish_round(leader: &Consensus, round: u8) {
    leader.propose(start(round)).await.expect("started");
    for worker in ["ann", "bob"] {
        leader.propose(append(round, worker, 8)).await.expect("staged");
        leader.propose(commit(round, worker, 8)).await.expect("published");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_round_becomes_ready_while_a_large_one_is_being_encoded() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus();
    // The first encode stops just before its end, until `release` is dropped.
    let (release, released) = mpsc::channel::<()>();
    let first = Arc::new(Mutex::new(Some(released)));
    let taken = Arc::clone(&first);
    let observe_encode = Arc::new(move |_| {
        let released = taken.lock().take();
        released.map(|released| released.recv());
    });
    let encodings = Encodings::start(consensus.clone(), EncodingSettings { observe_encode, ..settings() });
    let encodings = encodings.expect("started");
    let spec = RoundSpec { max_pairs: Some(1 << 18), ..RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default()) };
    let large = Command::StartRound { uid: uid(1), id: "large".parse().expect("an id"), spec };
    consensus.propose(large).await.expect("started");
    sealing::seal(consensus, uid(1), 0).await.expect("sealed");
    until("the large round is being encoded", || first.lock().is_none()).await;

    publish_round(consensus, 2).await;
    sealing::seal(consensus, uid(2), 0).await.expect("sealed");
    until("the small round is held", || encodings.get(uid(2)).is_some()).await;
    assert!(encodings.get(uid(1)).is_none());
    drop(release);
    until("the large round is held", || encodings.get(uid(1)).is_some()).await;
    encodings.stop().await;
    stop(vec![node]).await;
}

/// Replaces a chunk with invalid data.
fn damage_pairs(consensus: &Consensus) {
    let key = ChunkKey::new(uid(1), &"ann".parse().expect("a worker"), UploadId([1; 16]), 0);
    consensus.store().stage_chunks(&[(key, Bytes::from_static(b"\xff"))]).expect("written");
}

#[tokio::test]
async fn a_member_that_cannot_read_its_pairs_is_fenced() {
    let nodes = three(raft_settings()).await;
    let (leader, damaged) = (nodes[0].consensus(), nodes[1].consensus());
    publish_round(leader, 1).await;
    nodes[1].wait_applied(leader.applied_index()).await;
    damage_pairs(damaged);
    let encodings = Encodings::start(damaged.clone(), settings()).expect("started");
    sealing::seal(leader, uid(1), 0).await.expect("sealed");
    nodes[1].wait("to be fenced", |_| damaged.fence().is_some()).await;
    assert!(matches!(damaged.fence(), Some(Fence::PairsUnreadable { round, .. }) if *round == uid(1)));
    encodings.stop().await;
    stop(nodes).await;
}

#[tokio::test]
async fn files_are_encrypted_and_their_key_ends_with_the_round() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let (consensus, store) = (node.consensus(), node.consensus().store());
    publish_round(consensus, 1).await;
    let encodings = Encodings::start(consensus.clone(), settings()).expect("started");
    sealing::seal(consensus, uid(1), 0).await.expect("sealed");
    encodings.held().wait_for(|held| held.contains(&uid(1))).await.expect("it is held");
    let round = encodings.get(uid(1)).expect("it is held");
    let file = |digest: Digest| store.directory().join("encodings").join(digest.to_string());
    let (encoding, hint) = (file(round.encoding_digest()), file(round.hint_digest()));
    let is_encrypted = |file| fs::read(file).is_ok_and(|bytes| bytes.starts_with(b"SILHENC1"));
    until("both files are encrypted", || is_encrypted(&encoding) && is_encrypted(&hint)).await;
    assert_eq!(store.encoding_keys().held(), [uid(1)]);

    consensus.propose(Command::DeleteRound { uid: uid(1) }).await.expect("deleted");
    let is_gone = || store.encoding_keys().held().is_empty() && !encoding.exists() && !hint.exists();
    until("neither key nor files are left", is_gone).await;
    encodings.stop().await;
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_key_that_a_late_encoder_has_created_is_destroyed_although_nothing_else_happens() {
    let (node, mut reconciler) = reconciler().await;
    let keys = node.consensus().store().encoding_keys();
    keys.ensure(UID).expect("created");
    // The first pass comes too soon after this check to repeat it.
    reconciler.keys_checked = Some(Instant::now());
    let running = tokio::spawn(reconciler.run());
    until("the key is destroyed", || keys.held().is_empty()).await;
    running.abort();
    stop(vec![node]).await;
}

/// Publishes and seals a round, and waits until it is held and stored. Returns the paths of its files.
async fn make_ready(consensus: &Consensus, encodings: &Encodings, round: u8) -> [PathBuf; 2] {
    publish_round(consensus, round).await;
    sealing::seal(consensus, uid(round), 0).await.expect("sealed");
    encodings.held().wait_for(|held| held.contains(&uid(round))).await.expect("it is held");
    until("it is stored", || {
        consensus.state().round(uid(round)).and_then(|round| round.ready()?.stored_at()).is_some()
    })
    .await;
    let held = encodings.get(uid(round)).expect("it is held");
    let directory = consensus.store().directory().join("encodings");
    [held.encoding_digest(), held.hint_digest()].map(|digest| directory.join(digest.to_string()))
}

#[tokio::test]
async fn the_files_of_a_deleted_round_are_removed_while_another_is_being_encoded() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus();
    // Each encode needs a permit to finish.
    let (permit, permits) = std::sync::mpsc::channel();
    let permits = parking_lot::Mutex::new(permits);
    let observe_encode = Arc::new(move |_| permits.lock().recv().unwrap_or_default());
    let encodings =
        Encodings::start(consensus.clone(), EncodingSettings { observe_encode, ..settings() }).expect("started");
    permit.send(()).expect("sent");
    let files = make_ready(consensus, &encodings, 1).await;
    publish_round(consensus, 2).await;
    sealing::seal(consensus, uid(2), 0).await.expect("sealed");
    consensus.propose(Command::DeleteRound { uid: uid(1) }).await.expect("deleted");
    until("the files are removed", || !files.iter().any(|file| file.exists())).await;

    permit.send(()).expect("sent");
    encodings.held().wait_for(|held| held.contains(&uid(2))).await.expect("it is held");
    encodings.stop().await;
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_ready_round_that_no_member_holds_is_encoded_again() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus();
    let encodings = Encodings::start(consensus.clone(), settings()).expect("started");
    let files = make_ready(consensus, &encodings, 1).await;
    encodings.stop().await;
    files.iter().try_for_each(fs::remove_file).expect("removed");

    let encodings = Encodings::start(consensus.clone(), settings()).expect("started");
    let is_listed = || {
        consensus
            .state()
            .live_round(uid(1))
            .and_then(|round| round.ready())
            .is_some_and(|agreed| !agreed.held_by.is_empty())
    };
    until("it is held again", || encodings.get(uid(1)).is_some() && is_listed()).await;
    assert!(files.iter().all(|file| file.exists()));
    encodings.stop().await;
    stop(vec![node]).await;
}

/// The state may be ahead of the disk while entries are applied.
#[tokio::test]
async fn pairs_are_not_looked_for_before_they_are_written() {
    let (node, mut reconciler) = reconciler().await;
    let consensus = node.consensus();
    publish_round(consensus, 1).await;
    sealing::seal(consensus, uid(1), 0).await.expect("sealed");
    let sealed = consensus.state().round(uid(1)).expect("it is there").record.revision;
    let mut attention = Attention::default();
    attention.follow(&consensus.state(), consensus.member_id());
    let encodes = |stored| {
        let view = view(&consensus.state(), stored, &attention, consensus.member_id(), false, |_| true);
        decide(&view, &LocalEncodings::default()).encode.into_values().next()
    };
    assert_eq!(encodes(LogIndex(sealed.0 - 1)), None);
    assert_eq!(encodes(sealed), Some((uid(1), 0)));
    assert_eq!(reconciler.decide().1.encode, [(Lane::Small, (uid(1), 0))].into(), "all was applied");
    stop(vec![node]).await;
}

#[tokio::test]
async fn the_only_voter_continues_and_its_damaged_round_fails() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus();
    publish_round(consensus, 1).await;
    damage_pairs(consensus);
    let encodings = Encodings::start(consensus.clone(), settings()).expect("started");
    let leader_tasks = tokio::spawn(tasks::lead(consensus.clone(), Duration::from_secs(1)));
    let failed = || consensus.state().round(uid(1)).is_some_and(|round| matches!(round.phase(), Phase::Failed { .. }));
    node.wait("to fail", |_| failed()).await;
    assert_eq!(consensus.fence(), None);
    leader_tasks.abort();
    encodings.stop().await;
    stop(vec![node]).await;
}

#[tokio::test]
async fn only_damage_of_pairs_that_are_still_needed_is_a_reason_to_fence() {
    let nodes = three(raft_settings()).await;
    let leader = nodes[0].consensus();
    publish_round(leader, 1).await;
    let missing = StorageError::ChunkMissing { uid: uid(1), sequence: 0 };
    assert!(!leader.has_lost_pairs(uid(1), 0, &missing), "it is not sealed yet");
    sealing::seal(leader, uid(1), 0).await.expect("sealed");
    assert!(leader.has_lost_pairs(uid(1), 0, &missing));
    assert!(!leader.has_lost_pairs(uid(1), 1, &missing), "it was not sealed again");
    let full = StorageError::file("write", "encodings")(std::io::ErrorKind::StorageFull.into());
    assert!(!leader.has_lost_pairs(uid(1), 0, &full), "a full disk may have room again");
    leader.propose(Command::DeleteRound { uid: uid(1) }).await.expect("deleted");
    assert!(!leader.has_lost_pairs(uid(1), 0, &missing), "its chunks went with it");
    stop(nodes).await;
}

#[tokio::test]
async fn an_encoding_that_cannot_be_stored_does_not_hold_up_later_ones() {
    let (node, mut reconciler) = reconciler().await;
    let store = node.consensus().store();
    let (blocked, later) = (Arc::new(round(1)), Arc::new(round(2)));
    fs::create_dir(store.directory().join("encodings").join(blocked.encoding_digest().to_string())).expect("created");
    let due = [(uid(1), 0), (uid(2), 0)];
    reconciler.unstored.add(due[0], blocked);
    reconciler.unstored.add(due[1], Arc::clone(&later));
    reconciler.unstored.start_writing(&due, &reconciler.files, store.log());
    let written = reconciler.unstored.written().await;
    assert_eq!(written.iter().map(|(_, result)| result.is_ok()).collect::<Vec<_>>(), [false, true]);
    assert!(later.is_stored() && reconciler.unstored.sealings().eq([due[0]]));
    reconciler.unstored.start_writing(&due, &reconciler.files, store.log());
    assert!(!reconciler.unstored.is_writing(), "the failed one waits for its retry");
    stop(vec![node]).await;
}
