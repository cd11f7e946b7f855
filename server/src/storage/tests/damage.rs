//! Corrupted logs and chunks, and the fence of a member that has them.

use std::{
    cell::Cell,
    fs,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use raft::prelude::HardState;
use tokio_util::sync::CancellationToken;

use super::{
    StorageError, Store, StoredState, applied,
    content::{SECRET, chunk, chunk_at, chunk_key, entry, state_after_shred, state_with_secret, uid},
    open, records,
};
use crate::{
    ids::LogIndex,
    state::Command,
    storage::{Family, fence::Fence},
};

/// The database's files with this extension.
fn database_files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(directory.join("db")).unwrap().map(|file| file.unwrap().path());
    files.filter(|file| file.extension() == Some(extension.as_ref())).collect()
}

/// Flips a byte of the write-ahead log, at the `offset` for its length.
fn flip_byte_of_log(directory: &Path, offset: impl FnOnce(usize) -> usize) {
    let newest = database_files(directory, "log").into_iter().max().unwrap();
    let mut content = fs::read(&newest).unwrap();
    let offset = offset(content.len());
    content[offset] ^= 1;
    fs::write(newest, content).unwrap();
}

fn truncate(file: &Path, length: u64) {
    fs::File::options().write(true).open(file).unwrap().set_len(length).unwrap();
}

/// Appends these entries, each with its own sync.
fn append(store: &Store, indices: RangeInclusive<u64>) {
    for index in indices {
        store.log().append(&[entry(index, 1, &Command::Tick)], None).unwrap();
    }
}

/// A log of ten entries, each synced, followed by a state that is not.
fn write_log(directory: &Path) {
    let store = open(directory);
    append(&store, 1..=10);
    store.state_batch().write(&state_with_secret(), &applied(10)).unwrap();
}

#[test]
fn a_log_that_lost_entries_which_were_confirmed_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    write_log(directory.path());
    flip_byte_of_log(directory.path(), |bytes| bytes / 4);
    for _ in 0..2 {
        let opened = Store::open(directory.path());
        assert!(matches!(opened, Err(StorageError::LogCut { confirmed: LogIndex(10), .. })), "{:?}", opened.err());
    }
}

#[test]
fn a_lost_vote_is_noticed() {
    let directory = tempfile::tempdir().unwrap();
    open(directory.path()).log().append(&[], Some(&HardState { term: 2, vote: 3, commit: 0 })).unwrap();
    flip_byte_of_log(directory.path(), |bytes| bytes - 1);
    assert!(matches!(Store::open(directory.path()), Err(StorageError::LogCut { .. })));
}

#[test]
fn unconfirmed_writes_may_be_lost() {
    let directory = tempfile::tempdir().unwrap();
    write_log(directory.path());
    flip_byte_of_log(directory.path(), |bytes| bytes - 1);
    let store = open(directory.path());
    assert_eq!(store.log().last_index(), LogIndex(10));
    assert_eq!(load(&store).applied.index, 0, "the state is applied again");
}

#[test]
fn a_directory_without_a_watermark_is_opened_and_gets_one() {
    let directory = tempfile::tempdir().unwrap();
    write_log(directory.path());
    let watermark = directory.path().join("log.watermark");
    fs::remove_file(&watermark).unwrap();
    assert_eq!(open(directory.path()).log().last_index(), LogIndex(10));
    assert!(fs::metadata(watermark).unwrap().len() > 0);
}

/// A stored round with a chunk in a table.
fn stored(directory: &Path) -> Store {
    let store = open(directory);
    let state = state_with_secret();
    let mut batch = store.state_batch();
    batch.put_chunk(&chunk_key(1), &chunk()).unwrap();
    batch.save_round(uid(1), state.live_round(uid(1)).unwrap()).unwrap();
    batch.write(&state, &applied(2)).unwrap();
    store.flush().unwrap();
    store
}

/// Flips a byte of the chunk where it lies on disk.
fn flip_byte_of_chunk(directory: &Path) {
    let key = chunk_key(1).to_bytes();
    for table in database_files(directory, "sst") {
        let mut content = fs::read(&table).unwrap();
        if let Some(offset) = content.windows(key.len()).position(|window| window == key) {
            content[offset + key.len() + SECRET.len()] ^= 1;
            fs::write(&table, content).unwrap();
            return;
        }
    }
    panic!("no table holds the chunk");
}

fn load(store: &Store) -> StoredState {
    store.load_state(&"test".parse().unwrap()).unwrap()
}

#[test]
fn a_state_whose_chunk_is_damaged_is_loaded_and_says_so() {
    let directory = tempfile::tempdir().unwrap();
    drop(stored(directory.path()));
    flip_byte_of_chunk(directory.path());
    let StoredState { state, applied, damage } = load(&open(directory.path()));
    assert_eq!((applied.index, records(&state)), (2, records(&state_with_secret())));
    let Some(Fence::PairsUnreadable { round, why }) = damage else { panic!("it says {damage:?}") };
    assert_eq!(round, uid(1));
    assert!(why.contains("checksum"), "{why}");
}

#[test]
fn a_missing_or_malformed_chunk_counts_as_damage() {
    let directory = tempfile::tempdir().unwrap();
    let store = stored(directory.path());
    assert_eq!(load(&store).damage, None);
    store.stage_chunks(&[(chunk_key(1), Bytes::from_static(b"\xff"))]).unwrap();
    assert!(matches!(load(&store).damage, Some(Fence::PairsUnreadable { .. })));
    let mut batch = store.state_batch();
    batch.delete_chunk(&chunk_key(1));
    batch.write(&state_with_secret(), &applied(2)).unwrap();
    assert!(matches!(load(&store).damage, Some(Fence::PairsUnreadable { .. })));
}

#[test]
fn a_fence_is_found_again_and_its_first_reason_stays() {
    let directory = tempfile::tempdir().unwrap();
    let (first, second) = (Fence::InputDiffers { round: uid(1) }, Fence::InputDiffers { round: uid(2) });
    let store = open(directory.path());
    assert_eq!(store.fence(), None);
    store.raise_fence(first.clone());
    store.raise_fence(second);
    assert_eq!(store.fence(), Some(&first));
    drop(store);
    assert_eq!(open(directory.path()).fence(), Some(&first));
}

#[test]
fn a_fenced_member_with_a_damaged_table_keeps_writing_after_a_shred() {
    let directory = tempfile::tempdir().unwrap();
    drop(stored(directory.path()));
    flip_byte_of_chunk(directory.path());
    let store = open(directory.path());
    store.raise_fence(Fence::InputDiffers { round: uid(1) });
    let state = state_after_shred();
    let mut batch = store.state_batch();
    batch.save_round(uid(1), &state.round(uid(1)).unwrap()).unwrap();
    batch.delete_chunk(&chunk_key(1));
    batch.write(&state, &applied(3)).unwrap();
    store.shred(&[uid(1)]).unwrap();
    assert!(!store.has_round_key(uid(1)));
    store.flush().unwrap();
    store.state_batch().write(&state, &applied(4)).unwrap();
}

/// Runs a whole check, and returns the number of repairs.
fn check(store: &Store) -> usize {
    let repairs = Cell::new(0);
    store.repair_files(|_| repairs.set(repairs.get() + 1));
    store.check_database(&CancellationToken::new(), |_| repairs.set(repairs.get() + 1));
    repairs.get()
}

#[test]
fn a_write_ahead_log_that_was_removed_emptied_or_rotated_is_replaced_without_a_whole_check() {
    let damages: [fn(&Path); 3] = [
        |log| fs::remove_file(log).unwrap(),
        |log| fs::write(log, []).unwrap(),
        |log| {
            fs::rename(log, log.with_extension("old")).unwrap();
            fs::copy(log.with_extension("old"), log).unwrap();
        },
    ];
    for damage in damages {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        store.log().append(&[entry(1, 1, &Command::Tick)], None).unwrap();
        assert!(!store.needs_repair());
        damage(&database_files(directory.path(), "log")[0]);
        assert!(store.needs_repair() && store.repair_files(|_| ()) && !store.needs_repair());
        store.log().append(&[entry(2, 1, &Command::Tick)], None).unwrap();
        drop(store);
        assert_eq!(open(directory.path()).log().last_index(), LogIndex(2));
    }
}

#[test]
fn a_truncated_write_ahead_log_is_noticed_after_further_writes() {
    for (kept_bytes, was_seen_before) in [(0, false), (0, true), (40, true)] {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        append(&store, 1..=5);
        assert!(!(was_seen_before && store.needs_repair()));
        truncate(&database_files(directory.path(), "log")[0], kept_bytes);
        append(&store, 6..=6);
        assert!(store.needs_repair() && store.repair_files(|_| ()) && !store.needs_repair());
        drop(store);
        assert_eq!(open(directory.path()).log().last_index(), LogIndex(6));
    }
}

#[test]
fn a_moved_directory_is_not_created_again_and_keeps_all_writes() {
    for name in ["data", "data/db"] {
        let parent = tempfile::tempdir().unwrap();
        let [data, path, moved] = ["data", name, "moved"].map(|name| parent.path().join(name));
        let store = open(&data);
        fs::rename(&path, &moved).unwrap();
        assert_eq!((check(&store), store.damage()), (0, None));
        assert!(matches!(store.flush(), Err(StorageError::Moved { .. })));
        append(&store, 1..=1);
        drop(store);
        assert!(!path.exists(), "{name} was created again");
        fs::rename(&moved, &path).unwrap();
        assert_eq!(open(&data).log().last_index(), LogIndex(1));
    }
}

#[test]
fn a_deleted_directory_is_not_created_again() {
    for name in ["data", "data/db"] {
        let parent = tempfile::tempdir().unwrap();
        let (store, path) = (open(&parent.path().join("data")), parent.path().join(name));
        fs::remove_dir_all(&path).unwrap();
        assert_eq!(check(&store), 0);
        assert!(matches!(store.guard_against_move(), Err(StorageError::Moved { .. })));
        drop(store);
        assert!(!path.exists(), "{name} was created again");
    }
}

#[test]
fn a_log_file_of_another_program_is_not_taken_for_damage() {
    let directory = tempfile::tempdir().unwrap();
    let store = stored(directory.path());
    fs::write(directory.path().join("20270102.log"), "the node has started\n".repeat(10_000)).unwrap();
    assert_eq!((check(&store), store.damage()), (0, None));
}

#[test]
fn a_table_that_cannot_be_opened_is_named() {
    let damages: [fn(&Path); 3] = [
        |table| fs::remove_file(table).unwrap(),
        |table| truncate(table, 100),
        |table| fs::write(table, vec![7; fs::read(table).unwrap().len()]).unwrap(),
    ];
    for damage in damages {
        let directory = tempfile::tempdir().unwrap();
        let store = stored(directory.path());
        let table = database_files(directory.path(), "sst").remove(0);
        damage(&table);
        assert!(store.check_tables(&CancellationToken::new()));
        let report = store.damage().expect("the damage is reported").to_string();
        assert!(report.contains(table.file_name().unwrap().to_str().unwrap()), "{report}");
    }
}

#[test]
fn tables_do_not_gather_with_one_round_per_check() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    for round in 1..=60 {
        let mut batch = store.database().batch();
        batch.delete(Family::Chunks, &uid(round).0);
        batch.write().unwrap();
        assert_eq!((check(&store), store.damage()), (0, None));
        let tables = database_files(directory.path(), "sst").len();
        assert!(tables <= 30, "{tables} tables after {round} rounds");
    }
}

#[test]
fn the_files_that_keep_a_member_from_starting_wrongly_are_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let store = stored(directory.path());
    store.raise_fence(Fence::InputDiffers { round: uid(1) });
    for path in ["fence.json", "log.watermark"].map(|name| directory.path().join(name)) {
        let intact = fs::read(&path).unwrap();
        fs::write(&path, [7; 500]).unwrap();
        assert_eq!((check(&store), &fs::read(&path).unwrap()), (1, &intact));
        fs::remove_file(&path).unwrap();
        assert_eq!((check(&store), &fs::read(&path).unwrap()), (1, &intact));
    }
    fs::remove_file(directory.path().join("lock")).unwrap();
    assert_eq!(check(&store), 1);
    assert!(matches!(Store::open(directory.path()), Err(StorageError::Locked { .. })));
    store.log().append(&[entry(1, 1, &Command::Tick)], None).unwrap();
    drop(store);
    flip_byte_of_log(directory.path(), |bytes| bytes - 1);
    assert!(matches!(Store::open(directory.path()), Err(StorageError::LogCut { .. })));
}

#[test]
fn a_failed_repair_is_reported_until_it_succeeds() {
    let directory = tempfile::tempdir().unwrap();
    let (store, identity) = (open(directory.path()), directory.path().join("identity.json"));
    fs::remove_file(&identity).unwrap();
    fs::create_dir(&identity).unwrap();
    assert_eq!(check(&store), 0);
    assert!(store.needs_repair() && store.damage().unwrap().to_string().contains("identity.json"));
    fs::remove_dir(&identity).unwrap();
    assert_eq!((check(&store), store.damage()), (1, None));
}

#[test]
fn a_damaged_block_is_found_although_it_is_cached_and_stops_no_write() {
    let directory = tempfile::tempdir().unwrap();
    let store = stored(directory.path());
    assert_eq!(load(&store).damage, None);
    flip_byte_of_chunk(directory.path());
    // Each check adds a table, and four would start a compaction.
    for _ in 0..10 {
        check(&store);
        assert!(store.damage().unwrap().to_string().contains("checksum"));
        store.stage_chunks(&[(chunk_key(1), Bytes::from_static(b"newer"))]).unwrap();
    }
    assert_eq!(store.background_errors(), 0);
}

#[test]
fn a_flush_that_fails_in_the_background_is_counted_and_fails_later_writes() {
    let directory = tempfile::tempdir().unwrap();
    let store = stored(directory.path());
    // No further table can be created.
    for number in 0..1_000 {
        fs::create_dir(directory.path().join(format!("db/{number:06}.sst"))).ok();
    }
    let large = Bytes::from(vec![7; 1 << 20]);
    assert!((0..1_000).any(|sequence| store.stage_chunks(&[(chunk_at(1, sequence), large.clone())]).is_err()));
    // The error is counted just after it has stopped the writes.
    let begun = Instant::now();
    while store.background_errors() == 0 {
        assert!(begun.elapsed() < Duration::from_mins(1), "the error is never counted");
        thread::yield_now();
    }
    store.database().wait_for_disk();
}

#[test]
fn flushes_and_compactions_are_not_taken_for_damage() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for index in 1..=100 {
                store.log().append(&[entry(index, 1, &Command::Tick)], None).unwrap();
                store.flush().unwrap();
            }
        });
        while !writer.is_finished() {
            assert!((0..100).all(|_| !store.needs_repair()));
            assert_eq!((check(&store), store.damage()), (0, None));
        }
    });
}
