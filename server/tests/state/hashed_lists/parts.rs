//! Lists in parts: several rounds that go into service, get lost and end together.

use silhouette_okvs::ValueLayout;
use silhouette_proto::MAX_LIST_PARTS;
use silhouette_server::{
    ids::MemberId,
    state::{
        Command, Due, EndCause, Limits, MemberRecord, Phase, PhaseName, RECORD_BYTES, Rejection, Round, RoundSpec,
    },
};

use super::{
    RETENTION_MS, attach, attachment, deletion, encode, hashed, invalid_field, list, replaced, start, with_rounds,
};
use crate::machine::{Machine, limits, member_record, spec, uid};

/// A cluster with a rollback list of rounds 1 and 2, and a list in service of rounds 3 to 5. Round 6 is in no list.
fn with_two_lists() -> Machine {
    let mut machine = with_rounds(6);
    machine.apply(attachment(2, b"2", None, &[1])).unwrap();
    machine.apply(attachment(5, b"5", Some(2), &[3, 4])).unwrap();
    machine
}

fn live(machine: &Machine) -> Vec<u8> {
    machine.live_rounds().map(|round| round.uid().0[0]).collect()
}

fn offer(machine: &mut Machine, memory_budget_bytes: u64) {
    let record = MemberRecord { memory_budget_bytes, ..member_record(2) };
    machine.apply(Command::RegisterMember { record }).unwrap();
}

#[test]
fn parts_and_the_expiry_of_the_signature_survive_restarts_and_snapshots() {
    let mut machine = with_two_lists();
    machine.unchanged(|machine| {
        machine.restart();
        machine.replace_from_snapshot();
        machine.apply(attachment(5, b"5", Some(2), &[3, 4])).expect("it can be repeated");
        assert_eq!(invalid_field(machine.apply(attachment(5, b"5", Some(2), &[3]))), "manifest");
    });
    let round = |n| machine.live_round(uid(n)).unwrap();
    assert_eq!(round(5).record.parts, [uid(3), uid(4)]);
    assert_eq!([4, 5].map(|n| round(n).record.signature_expires_ms), [None, Some(5)]);
    assert_eq!([1, 4, 5].map(|n| round(n).record.part_of), [Some(uid(2)), Some(uid(5)), None]);
    assert_eq!([4, 5, 6].map(|n| round(n).awaits_manifest()), [false, false, true]);
}

#[test]
fn a_part_is_a_ready_round_of_the_series_with_a_lower_number_and_in_no_other_list() {
    let mut machine = with_rounds(2);
    machine.apply(attachment(2, b"2", None, &[1])).unwrap();
    start(&mut machine, 3, "daily/3", hashed()).unwrap();
    (4..=6).for_each(|n| encode(&mut machine, n, hashed()));
    start(&mut machine, 7, "weekly/1", hashed()).unwrap();
    machine.unchanged(|machine| {
        let mut attach_with = |parts: &[u8]| machine.apply(attachment(5, b"5", Some(2), parts));
        for parts in [&[4, 1][..], &[4, 2], &[4, 4], &[4, 5], &[4, 6], &[4, 7]] {
            assert_eq!(invalid_field(attach_with(parts)), "part_uids", "{parts:?}");
        }
        assert_eq!(attach_with(&[4, 3]), Err(Rejection::RoundNotReady { id: list(3), phase: PhaseName::Open }));
        assert_eq!(attach_with(&[4, 8]), Err(Rejection::RoundNotFound { uid: uid(8) }));
        assert_eq!(machine.apply(attachment(5, b"5", None, &[4])), Err(replaced(5, Some(2))));
        assert_eq!(invalid_field(attach(machine, 1, b"1", Some(2))), "round_uid", "a part takes no manifest");
    });
    machine.apply(attachment(5, b"5", Some(2), &[4])).unwrap();
}

#[test]
fn a_list_has_at_most_sixteen_rounds() {
    let most = u8::try_from(MAX_LIST_PARTS).unwrap();
    let mut machine = Machine::latest_cluster();
    machine.apply(Command::SetLimits { changes: [("max_rounds".to_owned(), 20)].into() }).unwrap();
    let further = |parts: u8| machine.check_further_parts(&list(1), &hashed(), parts.into());
    assert!(further(most - 1).is_ok() && matches!(further(most), Err(Rejection::InvalidRequest { .. })));
    (1..=most + 1).for_each(|n| encode(&mut machine, n, hashed()));
    let parts: Vec<_> = (1..=most).collect();
    assert_eq!(invalid_field(machine.apply(attachment(most + 1, b"m", None, &parts))), "part_uids");
    machine.apply(attachment(most + 1, b"m", None, &parts[1..])).unwrap();
}

#[test]
fn deleting_any_round_of_a_list_ends_all_of_them_and_no_other() {
    for n in 3..=5 {
        let mut machine = with_two_lists();
        machine.apply(Command::DeleteRound { uid: uid(n) }).unwrap();
        machine.restart();
        assert_eq!(live(&machine), [1, 2, 6]);
        for ended in (3..=5).map(|n| machine.round(uid(n)).unwrap().record.clone()) {
            assert_eq!((ended.parts, ended.part_of, ended.signature_expires_ms), (Vec::new(), None, None));
        }
        attach(&mut machine, 6, b"6", Some(2)).expect("the rollback list is in service again");
    }
}

#[test]
fn conditions_of_a_deletion_apply_to_the_whole_list() {
    let mut machine = with_two_lists();
    machine.unchanged(|machine| {
        for n in 3..=5 {
            assert_eq!(machine.apply(deletion(n, true, None)), Err(Rejection::ListInService { id: list(5) }));
            assert_eq!(invalid_field(machine.apply(deletion(n, false, Some(4)))), "only_if_kept_uid");
        }
    });
    machine.apply(deletion(1, true, Some(3))).unwrap();
    assert_eq!(machine.apply(deletion(5, false, Some(2))), Err(Rejection::RoundNotFound { uid: uid(2) }));
    assert_eq!(live(&machine), [3, 4, 5, 6]);
}

#[test]
fn a_list_with_a_lost_part_is_lost_until_a_member_has_that_part_again() {
    let mut machine = with_two_lists();
    let lost = |machine: &Machine| [2, 5].map(|n| machine.is_list_lost(machine.live_round(uid(n)).unwrap()));
    for member in 1..=3 {
        assert_eq!(lost(&machine), [false, false]);
        machine.apply(Command::ReportLost { uid: uid(3), member: MemberId(member) }).unwrap();
    }
    assert_eq!(lost(&machine), [false, true]);
    machine.apply(Command::ReportHeld { uid: uid(3), member: MemberId(1) }).unwrap();
    assert_eq!(lost(&machine), [false, false]);
}

/// A cluster with a list of round 1, which is kept for long. The retention of round 2 ends now, and that of round 3 later.
fn with_expiring_rounds() -> Machine {
    let mut machine = with_rounds(1);
    attach(&mut machine, 1, b"1", None).unwrap();
    for n in [2, 3] {
        encode(&mut machine, n, RoundSpec { retention_ms: RETENTION_MS, ..hashed() });
        machine.wait(RETENTION_MS / 2);
    }
    machine
}

#[test]
fn a_list_expires_with_its_first_part_and_after_the_earlier_lists() {
    let mut machine = with_expiring_rounds();
    machine.apply(attachment(3, b"3", Some(1), &[2])).unwrap();
    assert_eq!(machine.list_retained_until(machine.live_round(uid(3)).unwrap()), Some(machine.now));
    for expected in [deletion(1, false, Some(2)), Command::Expire { uid: uid(2) }] {
        assert_eq!(machine.due(), [Due::Command(expected.clone())]);
        machine.apply(expected).unwrap();
    }
    for n in [2, 3] {
        assert_eq!(*machine.round(uid(n)).unwrap().phase(), Phase::Ended { cause: EndCause::Expired, at: machine.now });
    }
}

#[test]
fn an_expiry_that_a_manifest_has_overtaken_brings_no_earlier_list_back() {
    let mut machine = with_expiring_rounds();
    let expiry = Command::Expire { uid: uid(2) };
    assert_eq!(machine.due(), [Due::Command(expiry.clone())]);
    machine.apply(attachment(3, b"3", Some(1), &[2])).unwrap();
    machine.unchanged(|machine| machine.apply(expiry)).unwrap();
}

#[test]
fn all_parts_of_a_new_list_must_fit_beside_the_list_in_service_but_not_beside_the_rollback_list() {
    let mut machine = with_two_lists();
    machine.apply(Command::SetLimits { changes: [("max_rounds".to_owned(), 20)].into() }).unwrap();
    let check = |machine: &Machine, further_parts| {
        let part = RoundSpec { max_pairs: Some(2_000), ceiling: machine.ceiling_for(&list(7), &hashed()), ..hashed() };
        machine.check_further_parts(&list(7), &part, further_parts)
    };
    machine.apply(Command::DeleteRound { uid: uid(6) }).unwrap();
    let in_service = machine.reserved_memory_bytes() + 5 * RECORD_BYTES;
    assert!(machine.rounds_in_service().map(Round::uid).eq([3, 4, 5].map(uid)));
    offer(&mut machine, in_service);
    let Err(Rejection::RoundExceedsCeiling { bytes, ceiling: 0, .. }) = check(&machine, 2) else { panic!() };
    offer(&mut machine, in_service + bytes - 1);
    assert!(check(&machine, 2).is_err() && check(&machine, 1).is_ok());
    offer(&mut machine, in_service + bytes);
    assert_eq!(check(&machine, 2), Ok(()));

    start(&mut machine, 8, "other/1", hashed()).unwrap();
    offer(&mut machine, in_service + bytes + RECORD_BYTES);
    assert!(check(&machine, 2).is_err() && machine.ceiling() == Some(bytes), "a list under way counts for lists alone");
}

#[test]
fn a_billion_short_fingerprints_can_be_replaced_within_a_budget_of_17_gibibytes() {
    // Four parts, with fewer and with more buckets than a publisher chooses.
    for (buckets, bytes) in [(32_768, 41_100), (55_109, 25_100)] {
        let mut machine = Machine::cluster_with(Limits { max_bytes_per_round: 1_400 << 20, ..Limits::default() });
        for id in 1..=3 {
            let record = MemberRecord { memory_budget_bytes: 17 << 30, ..member_record(id) };
            machine.apply(Command::RegisterMember { record }).unwrap();
        }
        let (max_pairs, values) = (Some(buckets), ValueLayout::Fixed { bytes });
        let part = RoundSpec {
            max_pairs,
            values,
            small_hint: true,
            expected_lookups: 1,
            ceiling: machine.ceiling(),
            ..hashed()
        };
        // The old list in service, and the new one.
        assert_eq!(machine.check_further_parts(&list(1), &part, 7), Ok(()), "{buckets} buckets");
        assert!(machine.check_further_parts(&list(1), &part, 11).is_err(), "a third list does not fit as well");
    }
}

#[test]
fn further_parts_must_be_hashed_and_within_the_number_of_rounds() {
    let machine = Machine::cluster_with(Limits { max_rounds: 3, ..limits() });
    assert_eq!(machine.check_further_parts(&list(1), &hashed(), 2), Ok(()));
    assert_eq!(machine.check_further_parts(&list(1), &hashed(), 3), Err(Rejection::TooManyRounds { limit: 3 }));
    assert!(matches!(machine.check_further_parts(&list(1), &spec(1), 1), Err(Rejection::InvalidRequest { .. })));
}

#[test]
fn a_part_takes_the_public_seed_that_its_spec_names_unless_that_round_is_gone() {
    let mut machine = with_rounds(1);
    let first_seed = machine.live_round(uid(1)).unwrap().parameters().unwrap().hash_seed;
    start(&mut machine, 2, "daily/2", RoundSpec { seed_of: Some(uid(1)), ..hashed() }).unwrap();
    machine.restart();
    machine.replace_from_snapshot();
    let plan = machine.seal_plan(uid(2), [7; 32], [8; 32]).unwrap();
    assert_eq!((plan.parameters.hash_seed, plan.cell_seed.expose()), (first_seed, &[8; 32]));

    start(&mut machine, 3, "daily/3", RoundSpec { seed_of: Some(uid(1)), ..hashed() }).unwrap();
    machine.seal(3, 0).unwrap();
    assert_eq!(machine.seal_plan(uid(3), [7; 32], [8; 32]).unwrap().parameters.hash_seed, [7; 32], "a resealing");

    machine.apply(Command::DeleteRound { uid: uid(1) }).unwrap();
    assert_eq!(machine.seal_plan(uid(2), [7; 32], [8; 32]).unwrap().parameters.hash_seed, [7; 32]);
}

#[test]
fn only_a_ready_round_of_the_same_hashed_series_gives_its_seed() {
    let mut machine = with_rounds(1);
    start(&mut machine, 2, "daily/2", hashed()).unwrap();
    let after = |n| RoundSpec { seed_of: Some(uid(n)), ..hashed() };
    machine.unchanged(|machine| {
        assert_eq!(invalid_field(start(machine, 3, "daily/3", after(2))), "seed_of_uid");
        assert_eq!(start(machine, 3, "daily/3", after(9)), Err(Rejection::RoundNotFound { uid: uid(9) }));
        assert_eq!(start(machine, 3, "other/1", after(1)), Err(Rejection::RoundNotFound { uid: uid(1) }));
        assert_eq!(invalid_field(start(machine, 3, "round", RoundSpec { hashed: false, ..after(1) })), "seed_of_uid");
    });
}

#[test]
fn a_shared_seed_is_stored_only_if_there_is_one() {
    assert!(!hex::encode(rmp_serde::to_vec_named(&hashed()).unwrap()).contains(&hex::encode("seed_of")));
}
