//! Journals and payloads: what is written only once is read back whole, and leaves nothing behind.

use std::path::Path;

use prost::Message as _;
use raft::prelude::Entry;
use silhouette_proto::v1::{Pair, PublishChunk};

use super::{
    applied, contains,
    content::{SECRET, chunk_key, command, empty_state, entry, start, uid},
    open, records,
};
use crate::{
    ids::{ClusterTime, LogIndex, UploadId, WorkerName},
    state::{self, Command, State},
    storage::{Store, database::Family, payloads::References},
};

const LONG: usize = 100_000;

fn apply(state: &mut State, index: u64, command: Command) {
    state.apply(LogIndex(index), state::Entry { time: ClusterTime(0), command }, |_| None).reply.unwrap();
}

/// A store whose state has round 1, as of index 1.
fn with_a_round(directory: &Path) -> (Store, State) {
    let (store, mut state) = (open(directory), empty_state());
    apply(&mut state, 1, start(1));
    store.install_state(&empty_state(), &state, &applied(1), None).unwrap();
    (store, state)
}

fn reopened(store: Store) -> (Store, State) {
    let directory = store.directory().to_owned();
    drop(store);
    let store = open(&directory);
    let state = store.load_state(&"test".parse().unwrap()).unwrap().state;
    (store, state)
}

fn stored_bytes(store: &Store, family: Family) -> usize {
    store.database().map_records(family, |_, value| value.len()).unwrap().into_iter().sum()
}

/// Logs and applies a long chunk at index 2, and returns its entry.
fn append_long_chunk(store: &Store, state: &mut State) -> Entry {
    let pair = |n: usize| Pair { key: [SECRET, &n.to_be_bytes()].concat().into(), value: vec![7; 55].into() };
    let pairs: bytes::Bytes =
        PublishChunk { sequence: 0, pairs: (0..LONG / 100).map(pair).collect() }.encode_to_vec().into();
    let (worker, upload) = ("worker".parse().unwrap(), UploadId([1; 16]));
    let append = Command::AppendChunk { uid: uid(1), worker, upload, sequence: 0, pairs: pairs.clone() };
    let logged = entry(2, 1, &append);
    store.log().append(std::slice::from_ref(&logged), None).unwrap();
    apply(state, 2, append);
    let mut batch = store.state_batch();
    batch.put_chunk_of(&logged, &chunk_key(1), &pairs).unwrap();
    batch.save_round(uid(1), state.live_round(uid(1)).unwrap()).unwrap();
    batch.write(state, &applied(2)).unwrap();
    logged
}

fn drop_chunk(store: &Store, state: &State) {
    let mut batch = store.state_batch();
    batch.delete_chunk(&chunk_key(1));
    batch.write(state, &applied(2)).unwrap();
}

#[test]
fn a_long_chunk_is_stored_once_and_outlasts_its_log_entry() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut state) = with_a_round(directory.path());
    append_long_chunk(&store, &mut state);
    let bytes = stored_bytes(&store, Family::Log) + stored_bytes(&store, Family::Chunks);
    assert!((LONG..LONG + 1_000).contains(&bytes), "{bytes} bytes");
    assert!(!contains(directory.path(), SECRET));
    let (store, _) = reopened(store);
    store.log().compact(LogIndex(2)).unwrap();
    let (store, state) = reopened(store);
    assert_eq!(store.chunks(vec![chunk_key(1)]).next().unwrap().unwrap().1.len(), LONG);
    drop_chunk(&store, &state);
    store.log().sweep().unwrap();
    assert_eq!(stored_bytes(&store, Family::Chunks), 0);
}

#[test]
fn a_log_entry_outlasts_its_chunk_until_it_is_compacted_or_replaced() {
    for is_replaced in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut state) = with_a_round(directory.path());
        let logged = append_long_chunk(&store, &mut state);
        drop_chunk(&store, &state);
        store.log().sweep().unwrap();
        let (store, _) = reopened(store);
        assert_eq!(store.log().entries(LogIndex(2), LogIndex(3), u64::MAX).unwrap(), [logged]);
        if is_replaced {
            store.log().append(&[entry(2, 2, &Command::Tick)], None).unwrap();
        } else {
            store.log().compact(LogIndex(2)).unwrap();
        }
        assert_eq!(stored_bytes(&store, Family::Chunks), 0);
    }
}

#[test]
fn payloads_that_damage_has_hidden_are_deleted_with_their_key() {
    for is_snapshot in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut state) = with_a_round(directory.path());
        append_long_chunk(&store, &mut state);
        store.log().payloads().reset(References { is_incomplete: true, ..References::default() });
        drop_chunk(&store, &state);
        store.log().compact(LogIndex(2)).unwrap();
        assert!(stored_bytes(&store, Family::Chunks) >= LONG);
        if is_snapshot {
            store.destroy_ended_keys(&empty_state()).unwrap();
        } else {
            store.shred(&[uid(1)]).unwrap();
        }
        assert_eq!(stored_bytes(&store, Family::Chunks), 0);
    }
}

#[test]
fn a_journal_restores_its_round_and_does_not_grow_without_limit() {
    let directory = tempfile::tempdir().unwrap();
    let (mut store, mut state) = with_a_round(directory.path());
    let worker: WorkerName = "worker".parse().unwrap();
    let abort = Command::AbortPublication {
        uid: uid(1),
        worker: worker.clone(),
        upload: UploadId([1; 16]),
        idle_since: ClusterTime(0),
    };
    for index in 2..200 {
        apply(&mut state, index, if index % 2 == 0 { command(1) } else { abort.clone() });
        let mut batch = store.state_batch();
        batch.put_chunk(&chunk_key(1), &super::content::chunk()).unwrap();
        batch.save_publications(state.live_round(uid(1)).unwrap(), &[worker.clone()].into()).unwrap();
        batch.write(&state, &applied(index)).unwrap();
        if index % 45 == 0 {
            let restored;
            (store, restored) = reopened(store);
            assert_eq!(records(&restored), records(&state), "at index {index}");
        }
    }
    assert!(store.database().map_records(Family::Rounds, |_, _| ()).unwrap().len() < 75);
}
