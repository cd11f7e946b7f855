//! The data directory as a whole: the log, encryption, and what survives a crash.
//!
//! A crash is simulated by dropping the store without a flush.

mod content;
mod damage;
mod tombstones;
mod written_once;

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use content::{SECRET, chunk, chunk_key, command, empty_state, entry, start, state_with_secret, uid};
use raft::prelude::{Entry, HardState, SnapshotMetadata};

use super::{Identity, StorageError, Store, StoredState, files::write_error};
use crate::{
    ids::{Digest, LogIndex, MemberId, RoundUid, Term},
    state::{Command, State},
};

fn open(directory: &Path) -> Store {
    Store::open(directory).unwrap()
}

fn indices(entries: &[Entry]) -> Vec<(u64, u64)> {
    entries.iter().map(|entry| (entry.index, entry.term)).collect()
}

fn applied(index: u64) -> SnapshotMetadata {
    SnapshotMetadata { index, term: 1, ..SnapshotMetadata::default() }
}

/// All records of a state, to compare it with another.
fn records(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.snapshot().write(&mut bytes).unwrap();
    bytes
}

/// Whether a file below `directory` contains `bytes`.
fn contains(directory: &Path, bytes: &[u8]) -> bool {
    fs::read_dir(directory).unwrap().any(|file| {
        let path = file.unwrap().path();
        if path.is_dir() {
            return contains(&path, bytes);
        }
        fs::read(&path).unwrap().windows(bytes.len()).any(|window| window == bytes)
    })
}

#[test]
fn the_log_reads_back_what_was_appended_and_what_replaced_it() {
    let directory = tempfile::tempdir().unwrap();
    let hard_state = HardState { term: 2, vote: 1, commit: 2 };
    {
        let store = open(directory.path());
        let log = store.log();
        log.append(&[entry(1, 1, &Command::Tick), entry(2, 1, &Command::Tick), entry(3, 1, &Command::Tick)], None)
            .unwrap();
        log.append(&[entry(2, 2, &Command::Tick)], Some(&hard_state)).unwrap();
        assert!(matches!(log.append(&[entry(9, 2, &Command::Tick)], None), Err(StorageError::Gap { .. })));
    }
    let store = open(directory.path());
    let log = store.log();
    assert_eq!(log.last_index(), LogIndex(2));
    assert_eq!(indices(&log.entries(LogIndex(1), LogIndex(3), u64::MAX).unwrap()), [(1, 1), (2, 2)]);
    assert_eq!(log.entries(LogIndex(1), LogIndex(3), 1).unwrap().len(), 1, "at least one, whatever the limit");
    assert_eq!(log.hard_state().unwrap(), hard_state);
}

#[test]
fn a_compacted_log_knows_where_it_begins() {
    let directory = tempfile::tempdir().unwrap();
    {
        let store = open(directory.path());
        let entries: Vec<Entry> = (1..=5).map(|index| entry(index, index, &Command::Tick)).collect();
        store.log().append(&entries, None).unwrap();
        store.log().compact(LogIndex(3)).unwrap();
    }
    let store = open(directory.path());
    let log = store.log();
    assert_eq!((log.first_index(), log.last_index()), (LogIndex(4), LogIndex(5)));
    assert_eq!(log.truncated(), (LogIndex(3), Term(3)));
    assert_eq!((log.term(LogIndex(2)), log.term(LogIndex(3))), (None, Some(Term(3))));
    assert_eq!(log.bytes_through(LogIndex(3)), 0);
    assert!(matches!(log.append(&[entry(3, 9, &Command::Tick)], None), Err(StorageError::Gap { .. })));
}

#[test]
fn secrets_are_in_no_file_and_read_back() {
    let directory = tempfile::tempdir().unwrap();
    {
        let store = open(directory.path());
        store.log().append(&[entry(1, 1, &start(1)), entry(2, 1, &command(1))], None).unwrap();
        let mut batch = store.state_batch();
        batch.put_chunk(&chunk_key(1), &chunk()).unwrap();
        let state = state_with_secret();
        batch.save_round(uid(1), state.live_round(uid(1)).unwrap()).unwrap();
        batch.write(&state, &applied(2)).unwrap();
        store.flush().unwrap();
        assert!(!contains(directory.path(), SECRET));
        assert!(!contains(directory.path(), &content::round_secret_in_the_clear(&state)));
        assert!(contains(directory.path(), b"round-1"), "the search finds what is not secret");
    }
    let store = open(directory.path());
    let entries = store.log().entries(LogIndex(2), LogIndex(3), u64::MAX).unwrap();
    assert!(entries[0].data.windows(SECRET.len()).any(|window| window == SECRET));
    let chunks: Result<BTreeMap<_, _>, _> = store.chunks(vec![chunk_key(1)]).collect();
    assert_eq!(chunks.unwrap()[&chunk_key(1)], chunk());
    let StoredState { state, applied: metadata, .. } = store.load_state(&"test".parse().unwrap()).unwrap();
    assert_eq!(metadata.index, 2);
    assert_eq!(records(&state), records(&state_with_secret()));
}

#[test]
fn state_and_applied_index_are_written_together_or_not_at_all() {
    let directory = tempfile::tempdir().unwrap();
    {
        let store = open(directory.path());
        let state = state_with_secret();
        store.install_state(&empty_state(), &state_without_round(), &applied(1), None).unwrap();
        let mut batch = store.state_batch();
        batch.put_chunk(&chunk_key(1), &chunk()).unwrap();
        batch.save_round(uid(1), state.live_round(uid(1)).unwrap()).unwrap();
        store.fail_writes();
        assert!(batch.write(&state, &applied(2)).is_err());
    }
    let store = open(directory.path());
    let StoredState { state, applied: metadata, .. } = store.load_state(&"test".parse().unwrap()).unwrap();
    assert_eq!(metadata.index, 1);
    assert!(state.round(uid(1)).is_none());
    assert!(store.chunks(vec![chunk_key(1)]).all(|chunk| chunk.is_err()));
}

fn state_without_round() -> State {
    content::empty_state()
}

/// A directory whose round was shredded in the state, and nothing else yet.
fn shredded_in_state(directory: &Path) -> Store {
    let store = open(directory);
    store.log().append(&[entry(1, 1, &start(1)), entry(2, 1, &command(1))], None).unwrap();
    let state = content::state_after_shred();
    let mut batch = store.state_batch();
    batch.put_chunk(&chunk_key(1), &chunk()).unwrap();
    batch.save_round(uid(1), &state.round(uid(1)).unwrap()).unwrap();
    batch.delete_chunk(&chunk_key(1));
    batch.write(&state, &applied(2)).unwrap();
    store
}

/// Whether the file of keys in this data directory names the round.
pub(crate) fn has_key_on_disk(directory: &Path, uid: RoundUid) -> bool {
    contains(&directory.join("keys"), &uid.0)
}

#[test]
fn a_shred_that_a_crash_interrupted_is_finished_at_the_next_start() {
    let directory = tempfile::tempdir().unwrap();
    drop(shredded_in_state(directory.path()));
    assert!(has_key_on_disk(directory.path(), uid(1)), "the crash came before the key's end");
    let store = open(directory.path());
    assert!(!has_key_on_disk(directory.path(), uid(1)));
    assert!(!store.has_round_key(uid(1)));
    assert_eq!(store.log().first_index(), LogIndex(3), "no entry is left that needs the key");
    assert!(matches!(store.keyring().ensure(uid(1)), Err(StorageError::KeyDestroyed { .. })));
    store.load_state(&"test".parse().unwrap()).unwrap();
}

#[test]
fn a_shred_leaves_neither_key_nor_chunks() {
    let directory = tempfile::tempdir().unwrap();
    let store = shredded_in_state(directory.path());
    store.log().compact(LogIndex(2)).unwrap();
    store.shred(&[uid(1)]).unwrap();
    assert!(!has_key_on_disk(directory.path(), uid(1)));
    assert!(store.chunks(vec![chunk_key(1)]).all(|chunk| chunk.is_err()));
}

#[test]
fn receipts_are_encrypted_with_the_key_of_the_encoding() {
    let (directory, receipt) = (tempfile::tempdir().unwrap(), Digest([0x5a; 32]));
    let state = content::state_with_receipt(receipt);
    let receipts = |store: &Store| {
        let stored = store.load_state(&"test".parse().unwrap()).unwrap();
        stored.state.live_round(uid(1)).unwrap().secret.receipts.values().copied().collect::<Vec<_>>()
    };
    {
        let store = open(directory.path());
        let mut batch = store.state_batch();
        batch.save_round(uid(1), state.live_round(uid(1)).unwrap()).unwrap();
        batch.write(&state, &applied(6)).unwrap();
        store.flush().unwrap();
        assert!(!contains(directory.path(), &receipt.0));
    }
    let store = open(directory.path());
    assert_eq!((receipts(&store), store.has_round_key(uid(1))), (vec![receipt], false));
    store.encoding_keys().destroy(&[uid(1)]).unwrap();
    assert_eq!(receipts(&store), []);
}

#[test]
fn the_key_of_a_round_that_never_started_is_removed_and_may_be_recreated() {
    let directory = tempfile::tempdir().unwrap();
    open(directory.path()).keyring().ensure(uid(7)).unwrap();
    let store = open(directory.path());
    assert!(!store.has_round_key(uid(7)));
    store.keyring().ensure(uid(7)).unwrap();
}

#[test]
fn a_key_whose_round_is_only_in_the_log_is_kept() {
    let directory = tempfile::tempdir().unwrap();
    open(directory.path()).log().append(&[entry(1, 1, &start(1)), entry(2, 1, &command(1))], None).unwrap();
    let store = open(directory.path());
    assert!(store.has_round_key(uid(1)));
    assert_eq!(store.log().entries(LogIndex(1), LogIndex(3), u64::MAX).unwrap().len(), 2);
}

#[test]
fn installing_a_snapshot_replaces_state_and_log_at_once() {
    let directory = tempfile::tempdir().unwrap();
    {
        let store = open(directory.path());
        store.log().append(&[entry(1, 1, &start(2)), entry(2, 1, &command(2))], None).unwrap();
        store.stage_chunks(&[(chunk_key(1), chunk())]).unwrap();
        let state = state_with_secret();
        store
            .install_state(&empty_state(), &state, &applied(10), Some(&HardState { term: 3, vote: 0, commit: 10 }))
            .unwrap();
        assert!(store.destroy_ended_keys(&state).unwrap(), "round 2 is not in the snapshot");
        assert!(!store.has_round_key(uid(2)));
    }
    let store = open(directory.path());
    assert_eq!((store.log().first_index(), store.log().last_index()), (LogIndex(11), LogIndex(10)));
    assert_eq!(store.log().hard_state().unwrap().term, 3);
    let StoredState { state, applied: metadata, .. } = store.load_state(&"test".parse().unwrap()).unwrap();
    assert_eq!(metadata.index, 10);
    assert_eq!(records(&state), records(&state_with_secret()));
}

#[test]
fn nobody_but_its_owner_may_look_into_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    drop(open(&data));
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(&data), mode(&data.join("keys")), mode(&data.join("db"))], [0o700; 3]);
}

/// `RocksDB` records its options in a file.
#[test]
fn the_database_avoids_early_stalls_and_bounds_its_info_log() {
    let directory = tempfile::tempdir().unwrap();
    drop(open(directory.path()));
    let files = fs::read_dir(directory.path().join("db")).unwrap().map(|file| file.unwrap().path());
    let newest = files.filter(|file| file.to_string_lossy().contains("OPTIONS-")).max().unwrap();
    let options = fs::read_to_string(newest).unwrap();
    let far = ["max_write_buffer_number=6", "level0_slowdown_writes_trigger=2147483647"];
    for (setting, families) in [("max_log_file_size=16777216", 1)].into_iter().chain(far.map(|setting| (setting, 4))) {
        assert_eq!(options.matches(setting).count(), families, "{setting}: {options}");
    }
}

#[test]
fn a_large_shredded_round_gives_its_space_back() {
    let directory = tempfile::tempdir().unwrap();
    let store = shredded_in_state(directory.path());
    let chunks: Vec<_> = (0..40).map(|sequence| (content::chunk_at(1, sequence), vec![7; 1 << 20].into())).collect();
    store.stage_chunks(&chunks).unwrap();
    store.flush().unwrap();
    let stored_bytes = || store.database_status().iter().find(|family| family.name == "chunks").unwrap().sst_bytes;
    assert!(stored_bytes() >= 40 << 20);
    let mut batch = store.state_batch();
    for (key, _) in &chunks {
        batch.delete_chunk(key);
    }
    batch.write(&content::state_after_shred(), &applied(2)).unwrap();
    store.shred(&[uid(1)]).unwrap();
    let begun = Instant::now();
    while stored_bytes() >= 1 << 20 {
        assert!(begun.elapsed() < Duration::from_mins(1), "the space is not given back");
        thread::yield_now();
    }
}

#[test]
fn a_directory_is_opened_once_at_a_time() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    assert!(matches!(Store::open(directory.path()), Err(StorageError::Locked { .. })));
    drop(store);
    open(directory.path());
}

#[test]
fn a_database_whose_identity_was_lost_is_not_taken_for_an_empty_directory() {
    let directory = tempfile::tempdir().unwrap();
    drop(open(directory.path()));
    fs::remove_file(directory.path().join("identity.json")).unwrap();
    let opened = Store::open(directory.path());
    assert!(matches!(opened, Err(StorageError::Damaged { record: "identity", .. })));
}

/// The error is injected, because tests may run as root, who is never refused.
#[test]
fn a_read_only_directory_has_its_own_error() {
    let error = |kind: io::ErrorKind| write_error(Path::new("data"), "write")(kind.into());
    for kind in [io::ErrorKind::PermissionDenied, io::ErrorKind::ReadOnlyFilesystem] {
        let error = error(kind);
        assert!(matches!(&error, StorageError::ReadOnly { directory, .. } if directory == Path::new("data")));
    }
    assert!(matches!(error(io::ErrorKind::StorageFull), StorageError::File { action: "write", .. }));
}

#[test]
fn a_state_of_another_cluster_is_not_loaded() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    store.install_state(&empty_state(), &state_without_round(), &applied(1), None).unwrap();
    let loaded = store.load_state(&"other".parse().unwrap());
    assert!(matches!(loaded, Err(StorageError::OtherIdentity { .. })));
}

#[test]
fn an_identity_belongs_to_one_member_of_one_cluster_for_good() {
    let directory = tempfile::tempdir().unwrap();
    let instance = {
        let store = open(directory.path());
        store.become_member("test".parse().unwrap(), MemberId(4), 1).unwrap();
        store.become_member("test".parse().unwrap(), MemberId(4), 1).unwrap();
        let other = store.become_member("test".parse().unwrap(), MemberId(5), 1);
        assert!(matches!(other, Err(StorageError::OtherIdentity { .. })));
        store.mark_removed().unwrap();
        store.identity().instance()
    };
    let identity = open(directory.path()).identity();
    assert_eq!(identity.instance(), instance);
    assert!(matches!(identity, Identity::Member { id: MemberId(4), removed: true, .. }));
}
