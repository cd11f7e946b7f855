//! A snapshot replaces the stored rounds, although it writes only the tombstones that differ.

use std::ops::Range;

use super::{Store, applied, content::empty_state, open, records};
use crate::{
    ids::{ClusterTime, LogIndex, MemberId, RoundUid},
    state::{Command, Entry, ExpectedWorkers, Limits, RoundSpec, State},
    storage::database::Family,
};

/// The records of this many rounds take several writes.
const MANY: u64 = 6_000;

fn uid(n: u64) -> RoundUid {
    RoundUid(u128::from(n).to_le_bytes())
}

fn apply(state: &mut State, time: u64, command: Command) {
    let index = LogIndex(state.last_applied().0 + 2);
    state.apply(index, Entry { time: ClusterTime(time), command }, |_| None).reply.unwrap();
}

/// Starts the rounds with these numbers, and ends round `n` at the time `n`.
fn end(state: &mut State, numbers: Range<u64>) {
    for n in numbers {
        let spec = RoundSpec::new(ExpectedWorkers::Count(1), &Limits::default());
        apply(state, n, Command::StartRound { uid: uid(n), id: format!("round-{n}").parse().unwrap(), spec });
        apply(state, n, Command::DeleteRound { uid: uid(n) });
        apply(state, n, Command::Shred { uid: uid(n) });
    }
}

fn with_ended(numbers: Range<u64>) -> State {
    let mut state = empty_state();
    end(&mut state, numbers);
    state
}

fn load(store: &Store) -> State {
    store.load_state(&"test".parse().unwrap()).unwrap().state
}

#[test]
fn a_later_snapshot_adds_changes_and_removes_tombstones() {
    let directory = tempfile::tempdir().unwrap();
    let mut state = with_ended(0..MANY);
    open(directory.path()).install_state(&empty_state(), &state, &applied(10), None).unwrap();
    let store = open(directory.path());
    let stored = load(&store);
    assert!(records(&stored) == records(&state));

    end(&mut state, MANY..MANY + 10);
    apply(&mut state, MANY, Command::ReportDestroyed { uid: uid(100), member: MemberId(1) });
    apply(&mut state, Limits::default().tombstone_ms + 19, Command::Tick);
    assert_eq!((state.tombstones_since(&stored).count(), state.ended_round_count() as u64), (11, MANY + 10 - 20));
    store.install_state(&stored, &state, &applied(20), None).unwrap();
    drop(store);
    assert!(records(&load(&open(directory.path()))) == records(&state));
}

#[test]
fn a_first_snapshot_that_was_interrupted_leaves_no_rounds() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    store.install_state(&empty_state(), &with_ended(0..MANY), &applied(10), None).unwrap();
    // Only the last write has the applied index.
    let mut batch = store.database().batch();
    batch.delete(Family::Rounds, b"applied");
    batch.write().unwrap();
    let stored = load(&store);
    assert_eq!(stored.ended_round_count(), 0);

    let state = with_ended(MANY..MANY + 1);
    store.install_state(&stored, &state, &applied(20), None).unwrap();
    assert!(records(&load(&store)) == records(&state));
}
