//! What large rounds cost while the state is locked or a member catches up.

use silhouette_fuzz::within;
use silhouette_server::{
    ids::{ClusterTime, LogIndex},
    state::{ChunkKey, Command, Entry, RestoreError},
};

use crate::machine::{Machine, append, commit, snapshot_bytes, spec, uid, upload, worker};

const PAIRS: usize = 1_000;

/// An open round in which `ann` has staged many small chunks, and the commit for them, without a digest of the chunks.
fn with_large_upload() -> (Machine, Command) {
    let keys: Vec<_> = (0..PAIRS).map(|number| format!("key-{number}")).collect();
    let pairs: Vec<_> = keys.iter().map(|key| (key.as_str(), "value")).collect();
    let mut machine = Machine::cluster();
    machine.start(1, spec(2)).unwrap();
    for (sequence, chunk) in (0..).zip(pairs.chunks(4)) {
        machine.append(1, "ann", 1, sequence, chunk).unwrap();
    }
    (machine, commit(1, "ann", 1, PAIRS as u64 / 4, &pairs))
}

/// Time cannot be asserted, but digesting the pairs takes 32 bytes for each, and listing the chunks takes 56.
#[test]
fn the_step_that_locks_the_state_visits_no_pair_and_no_chunk() {
    let (machine, commit) = with_large_upload();
    let idle_since = ClusterTime(u64::MAX);
    let abort = Command::AbortPublication { uid: uid(1), worker: worker("ann"), upload: upload(1), idle_since };
    let start_over = append(1, "ann", 2, 0, &[("other", "value")]);
    for command in [commit, abort, start_over, Command::DeleteRound { uid: uid(1) }] {
        let (mut state, before) = (machine.copy(), snapshot_bytes(&machine));
        let prepared = state.prepare(Entry { time: machine.now, command }, |key| machine.chunks().get(key).cloned());
        assert_eq!(snapshot_bytes(&state), before, "readers see nothing of a prepared entry");
        let applied = within(8 << 10, || state.apply_prepared(LogIndex(1_000), prepared)).finish();
        assert!(applied.reply.is_ok() && !applied.effects.is_empty(), "{applied:?}");
    }
}

#[test]
fn an_index_is_built_from_its_chunks_once_and_only_for_an_entry_that_needs_it() {
    let (machine, _) = with_large_upload();
    let mut state = machine.copy();
    let mut chunks_read = |command| {
        let mut count = 0;
        let read = |key: &_| {
            count += 1;
            machine.chunks().get(key).cloned()
        };
        state.apply(LogIndex(1_000), Entry { time: machine.now, command }, read).reply.unwrap();
        count
    };
    assert_eq!(chunks_read(Command::Tick), 0);
    assert_eq!(chunks_read(append(1, "bob", 2, 0, &[("first", "value")])), PAIRS / 4);
    assert_eq!(chunks_read(append(1, "bob", 2, 1, &[("second", "value")])), 0);
}

#[test]
fn an_entry_says_so_if_it_could_not_read_a_chunk() {
    let (machine, commit) = with_large_upload();
    let read = |key: &ChunkKey| machine.chunks().get(key).cloned().filter(|_| key.sequence() != 7);
    let prepared = machine.copy().prepare(Entry { time: machine.now, command: commit }, read);
    assert_eq!(prepared.damage(), Some(&RestoreError::ChunkMissing { uid: uid(1), sequence: 7 }));
}
