//! A publication in one entry, and the entry that seals the round which it completes.

use silhouette_proto::chunks_digest;
use silhouette_server::{
    ids::Digest,
    state::{Command, PhaseName, Rejection, Reply},
};

use crate::machine::{Machine, append, commit, publish, seeds, spec, uid};

const NEW: Result<Reply, Rejection> = Ok(Reply::Published { already: false });

fn with_a_round(workers: u32) -> Machine {
    let mut machine = Machine::latest_cluster();
    machine.start(1, spec(workers)).unwrap();
    machine
}

/// The commit of one chunk as the latest version sends it: with seeds, and without a content digest.
fn short_commit(name: &str, attempt: u8, pairs: &[(&str, &str)]) -> Command {
    let Command::AppendChunk { uid, worker, upload, pairs: chunk, .. } = append(1, name, attempt, 0, pairs) else {
        panic!()
    };
    let (chunks_digest, seeds) = (Some(Digest(chunks_digest([chunk]))), Some(seeds(attempt)));
    Command::CommitPublication {
        uid,
        worker,
        upload,
        chunks: 1,
        pairs: pairs.len() as u64,
        digest: None,
        chunks_digest,
        seeds,
        note: bytes::Bytes::new(),
    }
}

#[test]
fn the_entry_that_completes_a_round_seals_it_with_its_own_seeds() {
    for is_one_entry in [true, false] {
        let mut machine = with_a_round(2);
        assert_eq!(machine.apply(publish(1, "ann", 1, &[("a", "1")])), NEW);
        assert_eq!((machine.phase(1), &machine.round(uid(1)).unwrap().secret.cell_seed), (PhaseName::Open, &None));
        let pairs = [("b", "2")];
        if !is_one_entry {
            machine.append(1, "bob", 2, 0, &pairs).unwrap();
        }
        assert_eq!(
            machine.apply(if is_one_entry { publish(1, "bob", 2, &pairs) } else { short_commit("bob", 2, &pairs) }),
            NEW
        );
        machine.restart();
        let plan = machine.round(uid(1)).unwrap().encoding_plan().unwrap();
        assert_eq!((&plan.parameters.hash_seed, plan.cell_seed), (seeds(2).hash.expose(), seeds(2).cell));
        assert_eq!((machine.phase(1), machine.due()), (PhaseName::Sealed, Vec::new()));
    }
}

#[test]
fn a_refused_publication_leaves_no_key_and_does_not_seal() {
    let mut machine = with_a_round(2);
    machine.apply(publish(1, "ann", 1, &[("a", "1")])).unwrap();
    machine.unchanged(|machine| {
        let conflict = machine.apply(publish(1, "bob", 1, &[("b", "2"), ("a", "2")]));
        assert!(matches!(conflict, Err(Rejection::KeyConflict { .. })), "{conflict:?}");
        let duplicate = machine.apply(publish(1, "bob", 1, &[("b", "2"), ("b", "3")]));
        assert!(matches!(duplicate, Err(Rejection::DuplicateKey { .. })), "{duplicate:?}");
    });
    assert_eq!(machine.apply(publish(1, "bob", 1, &[("b", "2")])), NEW);
}

#[test]
fn one_entry_completes_or_replaces_what_a_stream_has_staged() {
    for staged_attempt in [1, 2] {
        let mut machine = with_a_round(2);
        machine.append(1, "ann", staged_attempt, 0, &[("a", "1")]).unwrap();
        assert_eq!(machine.apply(publish(1, "ann", 2, &[("a", "1")])), NEW);
        assert_eq!(machine.chunks().len(), 1);
    }
    let mut machine = with_a_round(2);
    machine.append(1, "ann", 1, 0, &[("a", "1")]).unwrap();
    let other = machine.unchanged(|machine| machine.apply(publish(1, "ann", 1, &[("a", "2")])));
    assert!(matches!(other, Err(Rejection::PublicationIncomplete { .. })), "{other:?}");
}

#[test]
fn a_repeated_publication_changes_nothing_and_is_recognised_by_its_chunks() {
    let mut machine = with_a_round(1);
    let (pairs, reversed) = ([("a", "1"), ("b", "2")], [("b", "2"), ("a", "1")]);
    machine.apply(publish(1, "ann", 1, &pairs)).unwrap();
    machine.unchanged(|machine| {
        for same in [publish(1, "ann", 2, &pairs), short_commit("ann", 2, &pairs)] {
            assert_eq!(machine.apply(same), Ok(Reply::Published { already: true }));
        }
        for other_chunks in [publish(1, "ann", 2, &reversed), commit(1, "ann", 2, 1, &reversed)] {
            assert_eq!(machine.apply(other_chunks), Ok(Reply::Uncompared));
        }
    });
}

#[test]
fn a_commit_without_a_content_digest_must_have_that_of_its_chunks() {
    let mut machine = with_a_round(1);
    machine.append(1, "ann", 1, 0, &[("a", "1")]).unwrap();
    let other = machine.unchanged(|machine| machine.apply(short_commit("ann", 1, &[("a", "2")])));
    assert!(matches!(other, Err(Rejection::PublicationIncomplete { .. })), "{other:?}");
}
