//! Corrupted records and log entries are either refused, or decode to a value that survives another round trip.

use proptest::{prelude::*, test_runner::TestRunner};
use serde::{Serialize, de::DeserializeOwned};
use silhouette_fuzz::{config, disturbed, within};
use silhouette_server::{
    ids::ClusterTime,
    state::{ClusterRecord, Command, Entry, RoundRecord, RoundSecret},
};

use crate::machine::{Machine, all_rounds, append, spec, uid};

/// Serde allocates up to a mebibyte for a list before it reads the items, and these records have nested lists.
const MEMORY_BYTES: usize = 3 << 20;

fn check<T: Serialize + DeserializeOwned>(records: impl IntoIterator<Item = T>) {
    let records: Vec<_> = records.into_iter().map(|record| rmp_serde::to_vec_named(&record).unwrap()).collect();
    let refused_or_read = |bytes: Vec<u8>| {
        let read = within(MEMORY_BYTES + 100 * bytes.len(), || rmp_serde::from_slice::<T>(&bytes));
        if let Ok(read) = read {
            let written = rmp_serde::to_vec_named(&read).unwrap();
            let again: T = rmp_serde::from_slice(&written).unwrap();
            prop_assert_eq!(rmp_serde::to_vec_named(&again).unwrap(), written);
        }
        Ok(())
    };
    TestRunner::new(config(3_000)).run(&disturbed(prop::sample::select(records)), refused_or_read).unwrap();
}

/// A cluster with an open, a sealed, a ready and a deleted round.
fn machine() -> Machine {
    let mut machine = Machine::cluster();
    for round in [1, 2] {
        machine.start(round, spec(1)).unwrap();
        machine.append(round, "worker", 1, 0, &[("key", "value")]).unwrap();
    }
    machine.commit(2, "worker", 1, 1, &[("key", "value")]).unwrap();
    machine.seal(2, 0).unwrap();
    machine.make_ready(3, spec(1));
    machine.make_ready(4, spec(1));
    machine.apply(Command::DeleteRound { uid: uid(4) }).unwrap();
    machine
}

#[test]
fn a_corrupted_cluster_or_round_record_is_refused_or_survives_a_round_trip() {
    let machine = machine();
    check::<ClusterRecord>([machine.cluster_record().clone()]);
    check::<RoundRecord>(all_rounds(&machine).map(|round| round.record.clone()));
    check::<RoundSecret>(all_rounds(&machine).map(|round| round.secret.clone()));
}

#[test]
fn a_corrupted_log_entry_is_refused_or_survives_a_round_trip() {
    let machine = machine();
    let plan = machine.seal_plan(uid(1), [1; 32], [2; 32]).unwrap();
    let commands = [
        append(1, "worker", 1, 0, &[("key", "value")]),
        Command::Seal { uid: uid(1), reseal: 0, plan },
        Command::StartRound { uid: uid(5), id: "round-5".parse().unwrap(), spec: spec(2) },
    ];
    check::<Entry>(commands.map(|command| Entry { time: ClusterTime(1), command }));
}
