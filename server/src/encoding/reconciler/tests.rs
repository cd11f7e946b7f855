//! How the reconciler handles failures of threads, files, memory and pairs.

use std::{fs, path::PathBuf, sync::mpsc};

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use tempfile::TempDir;

use super::*;
use crate::{
    consensus::tests::{
        Node,
        cluster::{stop, three},
        commands::{append, commit, start, uid},
        settings as raft_settings,
    },
    encoding::{
        Encodings, RoundFile,
        fixture::{UID, loader, round, settings, stored, until},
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
    (node, EncodingReconciler::new(consensus, loader(files), damages, settings()))
}

/// Has the reconciler hold a round whose files are in a directory of their own, and returns a check that has found nothing.
async fn hold_stored(reconciler: &mut EncodingReconciler, is_cached: bool) -> (TempDir, IntegrityCheck) {
    let round = Arc::new(round(1));
    let (directory, files, _) = stored(&round);
    reconciler.loader = loader(files);
    reconciler.hold(round.held(), None);
    let (Loader { registry, pool, .. }, table) = (&*reconciler.loader, Arc::downgrade(&round));
    if is_cached {
        pool.insert(round, pool.acquire(0).await.expect("it fits"));
    }
    let held = registry.get(UID).expect("it is held");
    (
        directory,
        IntegrityCheck {
            held,
            table,
            memory_is_intact: true,
            encoding_file_is_intact: true,
            hint_file_is_intact: true,
        },
    )
}

#[tokio::test]
async fn an_encode_that_panics_has_failed_and_its_job_goes_on() {
    let (node, mut reconciler) = reconciler().await;
    let (consensus, thread) = (node.consensus().clone(), reconciler.threads.of(Lane::Small).expect("a thread"));
    for round in [1, 2] {
        publish_round(&consensus, round).await;
        sealing::seal(&consensus, uid(round), 0).await.expect("sealed");
    }
    let panics = std::sync::Once::new();
    let observe_encode = Arc::new(move |_| {
        let mut is_first = false;
        panics.call_once(|| is_first = true);
        assert!(!is_first, "the first encode panics");
    });
    let (pool, settings) = (Arc::clone(&reconciler.loader.pool), EncodingSettings { observe_encode, ..settings() });
    let results = encode_in_turn(vec![(uid(1), 0), (uid(2), 0)], thread, pool, consensus, settings).await;
    let has_failed =
        results.into_iter().map(|(_, result)| result.expect("a result").outcome == EncodingOutcome::Failed);
    assert_eq!(has_failed.collect::<Vec<_>>(), [true, false]);
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_table_that_has_changed_in_memory_is_loaded_again() {
    let (node, mut reconciler) = reconciler().await;
    let (_directory, intact) = hold_stored(&mut reconciler, true).await;
    let (held, table) = (Arc::clone(&intact.held), intact.table.clone());
    reconciler.repair(IntegrityCheck { memory_is_intact: false, ..intact }).await;
    assert_eq!(table.strong_count(), 0);
    assert!(reconciler.loader.tables(&[held]).await.is_some());
    assert_eq!(reconciler.loader.misses.get().count, 1);
    stop(vec![node]).await;
}

#[tokio::test]
async fn damaged_files_are_written_again_from_memory_and_kept() {
    let (node, mut reconciler) = reconciler().await;
    let (directory, intact) = hold_stored(&mut reconciler, true).await;
    let paths = intact.held.files.digests().map(|digest| directory.path().join(digest.to_string()));
    let contents = paths.each_ref().map(|path| fs::read(path).expect("it is there"));
    paths.iter().try_for_each(|path| fs::write(path, b"damaged")).expect("written");
    reconciler.repair(IntegrityCheck { encoding_file_is_intact: false, hint_file_is_intact: false, ..intact }).await;
    for (path, content) in paths.iter().zip(contents) {
        assert_eq!(fs::read(path).expect("it is there again"), content);
        assert!(path.with_extension("damaged").exists());
    }
    assert!(reconciler.loader.registry.get(UID).is_some() && !reconciler.damages.contains(UID));
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_damaged_round_is_no_longer_held_unless_memory_has_it_intact() {
    let (node, mut reconciler) = reconciler().await;
    for (is_cached, memory_is_intact) in [(false, true), (true, false)] {
        let (directory, intact) = hold_stored(&mut reconciler, is_cached).await;
        let path = directory.path().join(intact.held.files.encoding.to_string());
        reconciler.repair(IntegrityCheck { encoding_file_is_intact: false, memory_is_intact, ..intact }).await;
        assert!(!path.exists() && path.with_extension("damaged").exists());
        assert!(reconciler.loader.registry.get(UID).is_none() && reconciler.damages.contains(UID));
    }
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_table_whose_damaged_file_cannot_be_replaced_stays_in_memory_until_it_can() {
    let (node, mut reconciler) = reconciler().await;
    node.consensus()
        .propose(Command::StartRound { uid: UID, id: "r".parse().expect("an id"), spec: spec() })
        .await
        .expect("started");
    let (directory, intact) = hold_stored(&mut reconciler, true).await;
    let (held, loader) = (Arc::clone(&intact.held), Arc::clone(&reconciler.loader));
    let obstacle = directory.path().join(held.files.hint.to_string());
    fs::remove_file(&obstacle).and_then(|()| fs::create_dir(&obstacle)).expect("replaced");
    reconciler.repair(IntegrityCheck { encoding_file_is_intact: false, ..intact }).await;
    let store = async |reconciler: &mut EncodingReconciler| {
        reconciler.unstored.start_writing(&[(UID, 0)], &loader.files, node.consensus().store().log());
        assert!(reconciler.unstored.is_writing());
        for (round, result) in reconciler.unstored.written().await {
            reconciler.finish_storing(round, result);
        }
    };
    store(&mut reconciler).await;
    // As if another job needed the memory.
    loader.pool.remove(UID);
    reconciler.drop_unstorable();
    assert!(loader.tables(&[held]).await.is_some() && reconciler.damages.contains(UID));

    fs::remove_dir(&obstacle).expect("removed");
    until("the next attempt is due", || reconciler.unstored.retain(|_| true).is_none()).await;
    store(&mut reconciler).await;
    assert!(loader.registry.unstored(UID).is_none() && !reconciler.damages.contains(UID));
    stop(vec![node]).await;
}

fn spec() -> RoundSpec {
    RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default())
}

#[tokio::test]
async fn a_check_of_files_that_were_replaced_meanwhile_is_ignored() {
    let (node, mut reconciler) = reconciler().await;
    let (_directory, intact) = hold_stored(&mut reconciler, false).await;
    reconciler.hold(HeldRound::clone(&intact.held), None);
    reconciler.repair(IntegrityCheck { encoding_file_is_intact: false, ..intact }).await;
    assert!(reconciler.loader.registry.get(UID).is_some() && !reconciler.damages.contains(UID));
    stop(vec![node]).await;
}

#[tokio::test]
async fn a_hundred_queries_for_a_cold_table_load_it_once() {
    let (node, mut reconciler) = reconciler().await;
    let (_directory, IntegrityCheck { held, .. }) = hold_stored(&mut reconciler, false).await;
    let (loader, rounds) = (&reconciler.loader, [held]);
    let part = loader.part(UID, RoundFile::Encoding, 70..9_000).await;
    assert_eq!((part, loader.pool.cache_use().bytes()), (Some(round(1).encoding().slice(70..9_000)), 0));
    assert!(join_all((0..100).map(|_| loader.tables(&rounds))).await.iter().all(Option::is_some));
    assert_eq!(loader.misses.get().count, 1);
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
    let spec = RoundSpec { max_pairs: Some(1 << 18), ..spec() };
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
    encodings.until_held(uid(1)).await;
    let round = encodings.get(uid(1)).expect("it is held");
    let file = |digest: Digest| store.directory().join("encodings").join(digest.to_string());
    let (encoding, hint) = (file(round.files.encoding), file(round.files.hint));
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
    let (node, reconciler) = reconciler().await;
    let keys = node.consensus().store().encoding_keys();
    keys.ensure(UID).expect("created");
    let running = tokio::spawn(reconciler.run(tokio::sync::mpsc::channel(1).1));
    until("the key is destroyed", || keys.held().is_empty()).await;
    running.abort();
    stop(vec![node]).await;
}

/// Publishes and seals a round, and waits until it is held and stored. Returns the paths of its files.
async fn make_ready(consensus: &Consensus, encodings: &Encodings, round: u8) -> [PathBuf; 2] {
    publish_round(consensus, round).await;
    sealing::seal(consensus, uid(round), 0).await.expect("sealed");
    encodings.until_held(uid(round)).await;
    until("it is stored", || {
        consensus.state().round(uid(round)).and_then(|round| round.ready()?.stored_at()).is_some()
    })
    .await;
    let held = encodings.get(uid(round)).expect("it is held");
    let directory = consensus.store().directory().join("encodings");
    held.files.digests().map(|digest| directory.join(digest.to_string()))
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
    encodings.until_held(uid(2)).await;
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

#[tokio::test]
async fn a_round_is_missing_once_it_is_ready_even_if_the_reconciler_has_not_seen_that() {
    let node = Node::bootstrap(&Arc::default(), 1, raft_settings());
    node.wait_to_lead().await;
    let consensus = node.consensus();
    let encodings = Encodings::start(consensus.clone(), settings()).expect("started");
    make_ready(consensus, &encodings, 1).await;
    encodings.clone().stop().await;
    publish_round(consensus, 2).await;
    sealing::seal(consensus, uid(2), 0).await.expect("sealed");
    assert_eq!(encodings.missing(&consensus.state()), [].into());
    let outcome = EncodingOutcome::Encoded { input: Digest([1; 32]), encoding: Digest([2; 32]), hint: Digest([3; 32]) };
    let report = Command::ReportEncoding { uid: uid(2), reseal: 0, member: consensus.member_id(), outcome };
    consensus.propose(report).await.expect("reported");
    assert_eq!(encodings.missing(&consensus.state()), [uid(2)].into());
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
        let view =
            view(&consensus.state(), stored, &attention, (consensus.member_id(), settings().memory), false, |_| true);
        decide(&view, &LocalEncodings::default()).encode.into_values().next()
    };
    assert_eq!(encodes(LogIndex(sealed.0 - 1)), None);
    assert_eq!(encodes(sealed), Some(vec![(uid(1), 0)]));
    assert_eq!(reconciler.decide().1.encode, [(Lane::Small, vec![(uid(1), 0)])].into(), "all was applied");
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
    let Loader { pool, files, .. } = &*reconciler.loader;
    reconciler.unstored.add(due[0], blocked, pool.acquire(0).await.expect("it fits"));
    reconciler.unstored.add(due[1], later, pool.acquire(0).await.expect("it fits"));
    reconciler.unstored.start_writing(&due, files, store.log());
    let written = reconciler.unstored.written().await;
    assert_eq!(written.iter().map(|(_, result)| result.is_ok()).collect::<Vec<_>>(), [false, true]);
    assert!(reconciler.unstored.sealings().eq([due[0]]));
    reconciler.unstored.start_writing(&due, files, store.log());
    assert!(!reconciler.unstored.is_writing(), "the failed one waits for its retry");
    assert_eq!(reconciler.unstored.drop_failed(), [uid(1)]);
    assert!(reconciler.unstored.postponed(files).eq([uid(1)]) && reconciler.unstored.sealings().next().is_none());
    stop(vec![node]).await;
}
