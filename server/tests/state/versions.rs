//! The cluster's version, and the log of the first one: this program must apply it as Silhouette 0.1 did, so that members
//! reach the same state however far behind they are.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use silhouette_okvs::ValueLayout;
use silhouette_server::{
    ids::{ClusterId, Digest, LogIndex, MemberId},
    state::{
        Command, Downloads, Effect, Entry, Limits, MemberRecord, MembershipChange, OnConflict, RaftConfiguration,
        RoundRecord, RoundSecret, RoundSpec, State, ValueType,
    },
};

use crate::machine::{Machine, all_rounds, spec};

/// What a node of Silhouette 0.1 logged, and the state that it had stored at the end: the known answers.
const RELEASED: &str = include_str!("released.txt");

/// The parts of the cluster's record that a cluster begins with.
#[derive(Deserialize)]
struct InitialCluster {
    id: ClusterId,
    initial_members: u32,
    limits: Limits,
    members: BTreeMap<MemberId, MemberRecord>,
}

/// Reads a record, which must be written again with the same bytes.
fn read<T: DeserializeOwned + Serialize>(hexadecimal: &str) -> T {
    let bytes = hex::decode(hexadecimal).unwrap();
    let record = rmp_serde::from_slice(&bytes).unwrap();
    assert_eq!(hex::encode(rmp_serde::to_vec_named(&record).unwrap()), hexadecimal);
    record
}

#[test]
fn the_log_of_the_first_release_leads_to_the_state_that_it_stored() {
    let lines = RELEASED.lines().filter(|line| !line.starts_with('#')).map(|line| line.split(' ').collect::<Vec<_>>());
    let lines: Vec<_> = lines.collect();
    let stored = hex::decode(lines.last().unwrap()[1]).unwrap();
    let InitialCluster { id, initial_members, limits, mut members } = rmp_serde::from_slice(&stored).unwrap();
    let mut state = State::bootstrap(id, initial_members, members.remove(&MemberId(1)).unwrap(), limits);
    let (mut chunks, mut rounds) = (BTreeMap::new(), Vec::new());
    for line in &lines {
        let applied = match line[..] {
            ["command", index, entry] => {
                state.apply(LogIndex(index.parse().unwrap()), read::<Entry>(entry), |key| chunks.get(key).cloned())
            }
            ["change", index, raft, change] => {
                let change = (change != "-").then(|| read::<MembershipChange>(change));
                let raft = read::<RaftConfiguration>(raft);
                state.apply_membership(LogIndex(index.parse().unwrap()), change.as_ref(), raft)
            }
            ["digest", digest] => {
                // It covers the snapshot byte for byte.
                let Digest(found) = state.snapshot().digest(&[7; 32], chunks.clone().into_iter());
                assert_eq!(hex::encode(found), digest);
                continue;
            }
            ["round", record, secret] => {
                let secret = if secret == "-" { RoundSecret::default() } else { read(secret) };
                rounds.push((read::<RoundRecord>(record), secret));
                continue;
            }
            ["other", entry] => {
                read::<Entry>(entry);
                continue;
            }
            _ => continue,
        };
        for effect in applied.effects {
            match effect {
                Effect::PutChunk { key, pairs } => drop(chunks.insert(key, pairs)),
                Effect::DropChunks { keys } => chunks.retain(|key, _| !keys.contains(key)),
                _ => {}
            }
        }
    }
    assert_eq!(
        all_rounds(&state).map(|round| (round.record.clone(), round.secret.clone())).collect::<Vec<_>>(),
        rounds
    );
    assert_eq!(hex::encode(rmp_serde::to_vec_named(state.cluster_record()).unwrap()), hex::encode(stored));
}

/// The sums are those that a node of Silhouette 0.1 names when it refuses such a round for lack of memory.
#[test]
fn a_round_reserves_what_it_does_in_the_first_release() {
    let fixed = |bytes| ValueLayout::Fixed { bytes };
    let up_to = |max_bytes| ValueLayout::Variable { max_bytes };
    let of = |pairs, values| RoundSpec { max_pairs: Some(pairs), values, ..spec(1) };
    let overlapping = |workers, spec| RoundSpec { expected: self::spec(workers).expected, ..spec };
    let (first, last) = (OnConflict::First, OnConflict::Last);
    let rounds = [
        (4, spec(1), 584_359_872),
        (4, of(1, up_to(64)), 2_336_516),
        (4, of(1_000, fixed(0)), 3_416_356),
        (4, of(1_000, fixed(8)), 3_462_244),
        (4, overlapping(8, RoundSpec { on_conflict: last, ..of(1_000, fixed(8)) }), 13_150_244),
        (4, overlapping(1_000, RoundSpec { on_conflict: first, ..of(50, up_to(65_535)) }), 860_962_033),
        (4, of(5_000, up_to(1_000)), 32_671_946),
        (4, of(20_000, up_to(56)), 42_919_844),
        (4, of(20_000, fixed(56)), 43_207_972),
        (4, of(20_000, fixed(57)), 42_935_492),
        (4, of(65_537, up_to(64)), 136_311_552),
        (4, of(100_000, fixed(640)), 381_685_648),
        (4, of(200_000, up_to(1_024)), 855_461_664),
        (4, of(300_000, up_to(5_000)), 3_733_346_646),
        (4, of(1_000_000, fixed(8)), 455_314_080),
        (4, of(1_000_000, up_to(640)), 1_812_883_470),
        (4, RoundSpec { expected_lookups: 1_000, ..of(100_000, fixed(8)) }, 159_146_536),
        (4, RoundSpec { downloads: Downloads::Forbidden, ..of(100_000, fixed(8)) }, 176_296_576),
        (1, of(5_000, up_to(1_000)), 32_671_946),
        (1, of(1_000_000, up_to(640)), 1_812_883_470),
        (3, of(200_000, up_to(1_024)), 773_554_016),
        (3, of(1_000_000, fixed(8)), 436_812_968),
    ];
    for (encoding_threads, spec, bytes) in rounds {
        let mut machine = Machine::cluster_with(Limits { encoding_threads, ..Limits::default() });
        machine.start(1, spec.clone()).unwrap();
        assert_eq!(machine.reserved_memory_bytes(), bytes, "{spec:?} on {encoding_threads} threads");
    }
}

#[test]
fn the_version_rises_and_never_falls() {
    let mut machine = Machine::cluster();
    assert_eq!(machine.version(), 1);
    for version in [1, 2, 1] {
        machine.apply(Command::RaiseVersion { version }).unwrap();
    }
    assert_eq!(machine.version(), 2);
    machine.restart();
    assert_eq!(machine.version(), 2);
    machine.replace_from_snapshot();
    assert_eq!(machine.version(), 2);
}

#[test]
fn a_limit_that_a_later_program_stored_is_ignored() {
    #[derive(Serialize)]
    struct LaterLimits {
        #[serde(flatten)]
        known: Limits,
        max_of_something_new: u32,
    }
    let known = Limits { max_pairs: 7, ..Limits::default() };
    let stored = rmp_serde::to_vec_named(&LaterLimits { known: known.clone(), max_of_something_new: 1 }).unwrap();
    assert_eq!(rmp_serde::from_slice::<Limits>(&stored).unwrap(), known);
}

#[test]
fn a_value_type_is_stored_only_if_there_is_one() {
    let (plain, typed) = (spec(1), RoundSpec { value_type: Some(ValueType::Text), ..spec(1) });
    assert_eq!(plain.differences(&typed), ["value_type"]);
    let stored = |spec| hex::encode(rmp_serde::to_vec_named(spec).unwrap());
    assert!(!stored(&plain).contains(&hex::encode("value_type")));
    assert_eq!(read::<RoundSpec>(&stored(&typed)), typed);
}
