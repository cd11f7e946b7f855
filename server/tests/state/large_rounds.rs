//! What large rounds cost while the state is locked or a member catches up.

use silhouette_fuzz::within;
use silhouette_server::{
    ids::{ClusterTime, LogIndex},
    state::{ChunkKey, Command, Entry, Rejection, Reply},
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
        let prepared = state.prepare(Entry { time: machine.now, command });
        assert_eq!(snapshot_bytes(&state), before, "readers see nothing of a prepared entry");
        let applied = within(8 << 10, || state.apply_prepared(LogIndex(1_000), prepared)).finish();
        assert!(applied.reply.is_ok() && !applied.effects.is_empty(), "{applied:?}");
    }
}

#[test]
fn a_member_that_is_behind_reads_only_the_publications_that_have_changed() {
    let mut machine = Machine::cluster();
    machine.start(1, spec(9)).unwrap();
    machine.publish(1, "published", 1, &[("a", "1")]).unwrap();
    for (name, key) in [("idle", "b"), ("restarts", "c"), ("commits", "d")] {
        machine.append(1, name, 1, 0, &[(key, "1")]).unwrap();
    }
    let behind = machine.copy();
    machine.append(1, "restarts", 2, 0, &[("e", "1")]).unwrap();
    machine.commit(1, "commits", 1, 1, &[("d", "1")]).unwrap();
    machine.publish(1, "new", 1, &[("c", "2")]).unwrap();

    let chunk = |(name, attempt)| ChunkKey::new(uid(1), &worker(name), upload(attempt), 0);
    assert_eq!(machine.send_snapshot_to(Some(behind)), [("commits", 1), ("new", 1), ("restarts", 2)].map(chunk));

    for (key, publisher) in [("a", "published"), ("c", "new"), ("d", "commits")] {
        let refused = machine.publish(1, "late", 1, &[(key, "3")]);
        assert!(
            matches!(&refused, Err(Rejection::KeyConflict { worker: by, .. }) if *by == worker(publisher)),
            "{key}"
        );
    }
    for (name, attempt, key) in [("idle", 1, "b"), ("restarts", 2, "e")] {
        assert_eq!(machine.commit(1, name, attempt, 1, &[(key, "1")]), Ok(Reply::Published { already: false }));
    }
}

#[test]
fn the_index_of_a_member_with_other_publications_is_not_taken_over() {
    let [diverged, mut machine] = ["wrong", "right"].map(|key| {
        let mut machine = Machine::cluster();
        machine.start(1, spec(3)).unwrap();
        machine.publish(1, "ann", 1, &[(key, "1")]).unwrap();
        machine
    });
    machine.send_snapshot_to(Some(diverged.copy()));
    assert!(matches!(machine.publish(1, "bob", 1, &[("right", "2")]), Err(Rejection::KeyConflict { .. })));
    machine.publish(1, "bob", 2, &[("wrong", "2")]).unwrap();
}
