//! Rollbacks and pruning are decided when their entry is applied, whatever came between it and its proposal.

use silhouette_server::{
    ids::MemberId,
    state::{Command, Due, ExpectedWorkers, Pruning, Rejection, Reply, RoundSpec},
};

use super::{RETENTION_MS, attach, attachment, deletion, encode, hashed, list, start};
use crate::machine::{Machine, uid};

const DAY_MS: u64 = 86_400_000;

fn list_spec(is_hashed: bool) -> RoundSpec {
    let expected = ExpectedWorkers::Names(["publisher".parse().unwrap()].into());
    RoundSpec { hashed: is_hashed, expected, retention_ms: u64::MAX, ..hashed() }
}

/// A cluster with the lists `daily/1` to `daily/LAST`.
fn with_lists(last: u8, is_hashed: bool) -> Machine {
    let mut machine = Machine::latest_cluster();
    for n in 1..=last {
        encode(&mut machine, n, list_spec(is_hashed));
        if is_hashed {
            attach(&mut machine, n, &[n], (n > 1).then(|| n - 1)).unwrap();
        }
    }
    machine
}

fn roll_back(machine: &mut Machine, from: u8, to: u8) -> Result<Reply, Rejection> {
    machine.apply(Command::RollBack { from: uid(from), to: uid(to) })
}

fn live(machine: &Machine) -> Vec<u8> {
    machine.live_rounds().map(|round| round.uid().0[0]).collect()
}

#[test]
fn a_rollback_is_refused_unless_it_leaves_the_named_list_in_service_and_readable() {
    for is_hashed in [false, true] {
        let mut machine = with_lists(3, is_hashed);
        for from in [2, 3] {
            let refused = machine.unchanged(|machine| roll_back(machine, from, 1));
            assert_eq!(refused, Err(Rejection::RollbackOutdated { id: list(1), in_service: Some(list(3)) }));
        }
        for member in 1..=3 {
            machine.apply(Command::ReportLost { uid: uid(2), member: MemberId(member) }).unwrap();
        }
        assert_eq!(roll_back(&mut machine, 3, 2), Err(Rejection::RoundNotFound { uid: uid(2) }));
    }
}

#[test]
fn a_rollback_ends_unfinished_lists_and_can_be_repeated_while_its_list_is_in_service() {
    for is_hashed in [false, true] {
        let mut machine = with_lists(2, is_hashed);
        start(&mut machine, 3, "daily/3", list_spec(is_hashed)).unwrap();
        assert_eq!(roll_back(&mut machine, 2, 1), Ok(Reply::RolledBack { unfinished: vec![list(3)] }));
        assert_eq!(machine.apply(deletion(1, true, None)), Err(Rejection::ListInService { id: list(1) }));
        start(&mut machine, 4, "daily/4", list_spec(is_hashed)).unwrap();
        roll_back(&mut machine, 2, 1).unwrap();
        machine.restart();
        assert_eq!(live(&machine), [1, 4]);

        encode(&mut machine, 5, list_spec(is_hashed));
        if is_hashed {
            attach(&mut machine, 5, b"5", Some(1)).unwrap();
        }
        assert!(matches!(roll_back(&mut machine, 2, 1), Err(Rejection::RollbackOutdated { .. })));
    }
}

#[test]
fn an_expiry_that_was_proposed_before_a_rollback_spares_the_restored_list() {
    let mut machine = with_lists(1, false);
    encode(&mut machine, 2, RoundSpec { retention_ms: RETENTION_MS, ..list_spec(false) });
    machine.now = machine.now.after(RETENTION_MS);
    let [Due::Command(proposed)] = &machine.due()[..] else { panic!("nothing is due") };
    roll_back(&mut machine, 2, 1).unwrap();
    machine.apply(proposed.clone()).unwrap_err();
    assert_eq!(live(&machine), [1]);
}

#[test]
fn a_manifest_prunes_all_earlier_rounds_but_its_parts_and_the_spare_list() {
    for (spare, left) in [(Some(1), &[1, 4, 5, 6][..]), (Some(2), &[2, 4, 5, 6]), (None, &[4, 5, 6])] {
        let mut machine = with_lists(2, true);
        (3..=6).for_each(|n| encode(&mut machine, n, list_spec(true)));
        let mut command = attachment(5, b"5", Some(2), &[4]);
        let Command::AttachManifest { pruning, .. } = &mut command else { unreachable!() };
        *pruning = Some(Pruning { spare: spare.map(uid) });
        machine.apply(command).unwrap();
        machine.restart();
        assert_eq!(live(&machine), left);
    }
}

#[test]
fn a_round_that_has_waited_a_day_for_its_manifest_is_deleted() {
    let mut machine = with_lists(1, true);
    encode(&mut machine, 2, list_spec(true));
    machine.restart();
    machine.now = machine.now.after(DAY_MS - 1);
    assert_eq!(machine.due(), []);
    machine.now = machine.now.after(1);
    assert_eq!(machine.due(), [Due::Command(deletion(2, true, None))]);
    attach(&mut machine, 2, b"2", Some(1)).unwrap();
    assert_eq!(machine.due(), []);
}
