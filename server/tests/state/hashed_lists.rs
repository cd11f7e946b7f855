//! Hashed lists: a manifest puts a round into service, and a series never has both kinds of rounds.

mod model;
mod parts;
mod rollbacks;

use bytes::Bytes;
use silhouette_proto::MAX_MANIFEST_BYTES;
use silhouette_server::{
    ids::{MemberId, RoundId},
    state::{Command, Due, PhaseName, Rejection, Reply, RoundSpec},
};

use crate::machine::{Machine, encoded, snapshot_bytes, spec, uid};

const RETENTION_MS: u64 = 1_000;

fn hashed() -> RoundSpec {
    RoundSpec { hashed: true, ..spec(1) }
}

fn list(n: u8) -> RoundId {
    format!("daily/{n}").parse().unwrap()
}

fn start(machine: &mut Machine, n: u8, id: &str, spec: RoundSpec) -> Result<Reply, Rejection> {
    machine.apply(Command::StartRound { uid: uid(n), id: id.parse().unwrap(), spec })
}

/// Makes `daily/N` Ready, without a manifest.
fn encode(machine: &mut Machine, n: u8, spec: RoundSpec) {
    start(machine, n, list(n).as_str(), spec).unwrap();
    machine.publish(n, "publisher", 1, &[("bucket", "entries")]).unwrap();
    machine.seal(n, 0).unwrap();
    for member in 1..=3 {
        machine.report(n, 0, member, encoded(1));
        machine.apply(Command::ReportHeld { uid: uid(n), member: MemberId(member) }).unwrap();
    }
    machine.apply(Command::Shred { uid: uid(n) }).unwrap();
    assert_eq!(machine.phase(n), PhaseName::Ready);
}

/// A cluster in which the hashed rounds `daily/1` to `daily/LAST` are Ready.
fn with_rounds(last: u8) -> Machine {
    let mut machine = Machine::latest_cluster();
    (1..=last).for_each(|n| encode(&mut machine, n, hashed()));
    machine
}

fn attach(machine: &mut Machine, n: u8, manifest: &[u8], replaces: Option<u8>) -> Result<Reply, Rejection> {
    machine.apply(attachment(n, manifest, replaces, &[]))
}

/// The signature of round N expires at time N.
pub(crate) fn attachment(n: u8, manifest: &[u8], replaces: Option<u8>, parts: &[u8]) -> Command {
    let (manifest, parts) = (Bytes::copy_from_slice(manifest), parts.iter().copied().map(uid).collect());
    Command::AttachManifest {
        uid: uid(n),
        manifest,
        replaces: replaces.map(uid),
        parts,
        expires_ms: Some(n.into()),
        pruning: None,
    }
}

pub(crate) fn deletion(n: u8, unless_in_service: bool, if_kept: Option<u8>) -> Command {
    Command::DeleteConditionally { uid: uid(n), unless_in_service, if_kept: if_kept.map(uid) }
}

fn manifest(machine: &Machine, n: u8) -> Option<Vec<u8>> {
    machine.round(uid(n))?.record.manifest.as_deref().map(<[u8]>::to_vec)
}

fn replaced(n: u8, in_service: Option<u8>) -> Rejection {
    Rejection::ListReplaced { id: list(n), in_service: in_service.map(list) }
}

fn invalid_field(reply: Result<Reply, Rejection>) -> &'static str {
    let Err(Rejection::InvalidRequest { violations }) = reply else { panic!("{reply:?}") };
    violations[0].field
}

#[test]
fn ordinary_rounds_are_stored_without_the_fields_of_hashed_ones() {
    assert_eq!(spec(1).differences(&hashed()), ["hashed"]);
    let mut machine = Machine::latest_cluster();
    encode(&mut machine, 1, spec(1));
    let snapshot = String::from_utf8_lossy(&snapshot_bytes(&machine)).into_owned();
    assert!(snapshot.contains("daily/1"));
    for field in ["hashed", "manifest", "parts", "part_of", "signature"] {
        assert!(!snapshot.contains(field), "{field}");
    }
}

#[test]
fn a_hashed_round_belongs_to_a_series_and_is_not_plain() {
    let mut machine = Machine::latest_cluster();
    let plain = RoundSpec { plain: true, ..hashed() };
    for (id, spec, field) in [("daily", hashed(), "round_id"), ("daily/1", plain, "hashed")] {
        assert_eq!(invalid_field(machine.unchanged(|machine| start(machine, 1, id, spec))), field);
    }
}

#[test]
fn a_series_changes_its_kind_only_after_all_its_rounds_have_ended() {
    for (first, second) in [(hashed(), spec(1)), (spec(1), hashed())] {
        let mut machine = Machine::latest_cluster();
        encode(&mut machine, 1, first.clone());
        start(&mut machine, 2, "daily/2", first.clone()).unwrap();
        for (n, other) in [(4, "daily/eu/1"), (5, "dail/1"), (6, "daily2/1")] {
            start(&mut machine, n, other, second.clone()).unwrap();
        }
        for n in [1, 2] {
            machine.restart();
            let refused = machine.unchanged(|machine| start(machine, 3, "daily/3", second.clone()));
            assert_eq!(refused, Err(Rejection::SeriesMixed { series: "daily".to_owned(), is_hashed: first.hashed }));
            machine.apply(Command::DeleteRound { uid: uid(n) }).unwrap();
        }
        start(&mut machine, 3, "daily/3", second).unwrap();
    }
}

#[test]
fn only_a_ready_hashed_round_takes_a_manifest_of_a_valid_size() {
    let mut machine = with_rounds(1);
    start(&mut machine, 2, "daily/2", hashed()).unwrap();
    machine.make_ready(3, spec(1));
    machine.unchanged(|machine| {
        for size in [0, MAX_MANIFEST_BYTES + 1] {
            assert_eq!(invalid_field(attach(machine, 1, &vec![7; size], None)), "manifest");
        }
        let not_ready = Rejection::RoundNotReady { id: list(2), phase: PhaseName::Open };
        assert_eq!(attach(machine, 2, b"m", None), Err(not_ready));
        assert_eq!(invalid_field(attach(machine, 3, b"m", None)), "round_uid");
        assert_eq!(attach(machine, 4, b"m", None), Err(Rejection::RoundNotFound { uid: uid(4) }));
    });
    let stored = machine.stored_bytes();
    attach(&mut machine, 1, &vec![7; MAX_MANIFEST_BYTES], None).unwrap();
    assert_eq!(machine.stored_bytes(), stored + MAX_MANIFEST_BYTES as u64);
}

#[test]
fn a_manifest_must_name_the_list_in_service_and_have_a_higher_number() {
    let mut machine = with_rounds(4);
    assert_eq!(attach(&mut machine, 2, b"2", Some(1)), Err(replaced(2, None)));
    attach(&mut machine, 2, b"2", None).unwrap();
    machine.unchanged(|machine| {
        for (n, replaces) in [(3, None), (3, Some(1)), (3, Some(3)), (1, Some(2))] {
            assert_eq!(attach(machine, n, b"m", replaces), Err(replaced(n, Some(2))));
        }
    });
    attach(&mut machine, 3, b"3", Some(2)).unwrap();
    assert_eq!(attach(&mut machine, 4, b"4", Some(2)), Err(replaced(4, Some(3))), "another publisher came first");
    machine.apply(Command::DeleteRound { uid: uid(3) }).unwrap();
    assert_eq!(attach(&mut machine, 4, b"4", Some(3)), Err(replaced(4, Some(2))), "a rollback came first");
    attach(&mut machine, 4, b"4", Some(2)).unwrap();
}

#[test]
fn a_lost_list_is_still_in_service() {
    let mut machine = with_rounds(2);
    attach(&mut machine, 1, b"1", None).unwrap();
    for member in 1..=3 {
        machine.apply(Command::ReportLost { uid: uid(1), member: MemberId(member) }).unwrap();
    }
    assert!(machine.round(uid(1)).unwrap().is_lost());
    assert_eq!(attach(&mut machine, 2, b"2", None), Err(replaced(2, Some(1))));
    attach(&mut machine, 2, b"2", Some(1)).unwrap();
}

#[test]
fn a_manifest_never_changes_and_ends_with_its_round() {
    let mut machine = with_rounds(2);
    attach(&mut machine, 1, b"1", None).unwrap();
    attach(&mut machine, 2, b"2", Some(1)).unwrap();
    machine.unchanged(|machine| {
        attach(machine, 1, b"1", None).unwrap();
        attach(machine, 2, b"2", Some(1)).unwrap();
        assert_eq!(invalid_field(attach(machine, 2, b"other", Some(1))), "manifest");
        machine.restart();
        machine.replace_from_snapshot();
    });
    assert_eq!([1, 2].map(|n| manifest(&machine, n)), [Some(b"1".to_vec()), Some(b"2".to_vec())]);
    machine.apply(Command::DeleteRound { uid: uid(2) }).unwrap();
    assert_eq!(manifest(&machine, 2), None);
}

#[test]
fn a_guarded_deletion_spares_only_the_list_in_service() {
    let mut machine = with_rounds(3);
    attach(&mut machine, 1, b"1", None).unwrap();
    attach(&mut machine, 2, b"2", Some(1)).unwrap();
    let refused = machine.unchanged(|machine| machine.apply(deletion(2, true, None)));
    assert_eq!(refused, Err(Rejection::ListInService { id: list(2) }));
    for n in [1, 3, 3] {
        machine.apply(deletion(n, true, None)).unwrap();
        assert_eq!(machine.phase(n), PhaseName::Ended);
    }
}

#[test]
fn of_two_rollbacks_that_overlap_only_one_deletes_a_list() {
    for spec in [hashed(), spec(1)] {
        let mut machine = Machine::latest_cluster();
        (1..=3).for_each(|n| encode(&mut machine, n, spec.clone()));
        assert_eq!(invalid_field(machine.apply(deletion(3, false, Some(3)))), "only_if_kept_uid");
        machine.apply(deletion(2, false, Some(1))).unwrap();
        let refused = machine.unchanged(|machine| machine.apply(deletion(3, false, Some(2))));
        assert_eq!(refused, Err(Rejection::RoundNotFound { uid: uid(2) }));
        machine.apply(Command::DeleteRound { uid: uid(1) }).unwrap();
        machine.apply(deletion(2, false, Some(1))).expect("a deletion that has succeeded can be repeated");
    }
}

#[test]
fn earlier_lists_end_before_a_list_expires_but_not_before_a_round_without_a_manifest() {
    for is_attached in [false, true] {
        let mut machine = with_rounds(1);
        attach(&mut machine, 1, b"1", None).unwrap();
        encode(&mut machine, 2, RoundSpec { retention_ms: RETENTION_MS, ..hashed() });
        let expected = if is_attached {
            attach(&mut machine, 2, b"2", Some(1)).unwrap();
            deletion(1, false, Some(2))
        } else {
            Command::Expire { uid: uid(2) }
        };
        machine.wait(RETENTION_MS);
        assert_eq!(machine.due(), [Due::Command(expected)]);
    }
}
