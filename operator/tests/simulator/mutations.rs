//! Mutation tests: without any one of the guards, a schedule must fail. Otherwise the guard is useless, or the
//! simulation too weak.
//!
//! Most rows show harm. "What was seen now is not refused" means that the API server or a node refused a step although
//! it was planned from an observation of the same second. These rows depend on
//! - `one-change-at-a-time`, `the-leader-stays`, `learners-have-caught-up`, `the-result-has-a-quorum`: `check_change` and
//!   `propose_change` of `server/src/consensus/raft_thread/leading.rs`, with `check_result` of `membership.rs` there;
//! - `rounds-keep-a-quorum`: `check_membership` of `server/src/state/apply/members.rs`;
//! - `the-budget-is-in-force`: the API server's Eviction, which refuses with 429 until the budget's controller has
//!   processed the current spec.
//!
//! Three rows test only the rule. `the-budget-is-raised-first`: concerns raise the budget before they promote, and no harm
//! is known from a budget that is not in force yet. `the-set-is-remade-in-quiet`: a pod that ends while its StatefulSet is
//! missing returns a little later. `volumes-move-one-at-a-time`: a claim that was released too early is usually taken back.

use silhouette_operator::plan::{GUARDS, Guard};

use crate::{
    each_seed,
    schedule::{Log, run, run_without},
    tls::FIRST_WITH_TLS,
    world::Precondition,
};

/// A guard, the first schedule that fails without it, and the invariant that the schedule then violates.
const MISSED: [(&str, u64, &str); 32] = [
    ("nothing-changes-while-paused", 0, "a paused cluster is left alone"),
    ("disks-are-of-one-cluster", 4, "two ids mean no action"),
    ("no-cluster-is-remembered", 33, "no second cluster is founded"),
    ("every-disk-is-empty", 1_000_002, "no second cluster is founded"),
    ("a-leader-answers", 2, "no voter's claim is deleted"),
    ("one-change-at-a-time", 11, "what was seen now is not refused"),
    ("the-leader-stays", 8, "what was seen now is not refused"),
    ("the-replaced-is-silent", 1, "only silent voters are replaced"),
    ("learners-have-caught-up", 1, "what was seen now is not refused"),
    ("learners-keep-their-disks", 9, "nobody votes on a disk that goes"),
    ("the-result-has-a-quorum", 36, "what was seen now is not refused"),
    ("rounds-keep-a-quorum", 1, "what was seen now is not refused"),
    ("the-budget-is-raised-first", 2, "voters are counted before they vote"),
    ("the-budget-is-lowered-last", 35, "removals leave a quorum ready"),
    ("the-budget-is-in-force", 29, "what was seen now is not refused"),
    ("the-set-keeps-new-voters", 218, "the set covers every voter"),
    ("the-set-covers-members", 9, "the set covers every voter"),
    ("the-set-is-remade-in-quiet", 1, "the set is remade in quiet"),
    ("no-disk-goes-with-hibernation", 77, "the last disk stays"),
    ("new-replicas-are-empty", 305, "new replicas are empty"),
    ("the-claim-is-nobodys", 8, "no voter's claim is deleted"),
    ("volumes-move-one-at-a-time", 7, "no voter's claim is deleted"),
    ("the-other-voters-are-ready", 18, "removals leave a quorum ready"),
    ("the-leader-goes-last", 101, "nobody waits for an election"),
    ("a-deleted-pod-counts-for-nothing", 32, "deleted pods count for nothing"),
    ("the-last-disk-keeps-its-pod", 19, "the last disk stays"),
    ("one-cluster-rolls-at-a-time", 0, "one cluster rolls at a time"),
    ("the-certificate-comes-first", 1_000_016, "new pods find their certificate"),
    ("every-node-trusts-the-issuer", 1_000_001, "nodes trust each other"),
    ("the-old-issuer-is-unused", 1_000_001, "nodes trust each other"),
    ("every-node-speaks-tls", 1_000_002, "it converges"),
    ("every-node-accepts-plaintext", 1_000_028, "nodes without TLS reach the others"),
];

/// A precondition of a step, and the first schedule in which a step changes the wrong object without it.
const COMPARED: [(Precondition, u64); 7] = [
    (Precondition::SetVersion, 0),
    (Precondition::BudgetVersion, 2),
    (Precondition::ClaimVersion, 2),
    (Precondition::PodUid, 2),
    (Precondition::PodVersion, 3),
    (Precondition::Instance, 98),
    (Precondition::Index, 2),
];

/// Number of schedules to search for one that needs a guard, when the table is out of date.
const SEARCHED: u64 = 3_000;

#[test]
fn each_guard_that_is_taken_away_is_missed() {
    let stale: Vec<&Guard> = GUARDS.iter().filter(|guard| !is_missed_as_listed(guard)).collect();
    let found = each_seed(0..stale.len() as u64, |index| first_that_misses(stale[index as usize]));
    let rows: Vec<String> = stale.iter().zip(found.values()).map(|(guard, found)| row(guard, found.as_ref())).collect();
    assert!(rows.is_empty(), "the table does not hold any more; what does:\n{}", rows.join("\n"));
    assert_eq!(MISSED.len(), GUARDS.len(), "the table lists guards that do not exist");
}

#[test]
fn each_comparison_that_is_left_out_is_missed() {
    let violated = |precondition, seed| {
        let violation = run_without(GUARDS, Some(precondition), seed, Log::Quiet).err()?;
        (violation.invariant == "nothing is changed under a stale name").then_some(())
    };
    let stale: Vec<Precondition> = COMPARED
        .iter()
        .filter(|(left_out, seed)| violated(*left_out, *seed).is_none())
        .map(|(left_out, _)| *left_out)
        .collect();
    let rows: Vec<String> = stale
        .iter()
        .map(|left_out| match (0..SEARCHED).find(|seed| violated(*left_out, *seed).is_some()) {
            Some(seed) => format!("    (Precondition::{left_out:?}, {seed}),"),
            None => format!("    // no schedule below {SEARCHED} misses {left_out:?}"),
        })
        .collect();
    assert!(rows.is_empty(), "the table does not hold any more; what does:\n{}", rows.join("\n"));
}

/// Whether the table's schedule for a guard fails without it, as listed, and passes with it.
fn is_missed_as_listed(guard: &Guard) -> bool {
    let reported = MISSED.iter().find(|(name, ..)| *name == guard.name);
    reported.is_some_and(|(_, seed, invariant)| violated_without(guard, *seed) == Some(*invariant))
}

fn first_that_misses(guard: &Guard) -> Option<(u64, &'static str)> {
    let seeds = (0..SEARCHED).flat_map(|seed| [seed, FIRST_WITH_TLS + seed]);
    seeds.into_iter().find_map(|seed| Some((seed, violated_without(guard, seed)?)))
}

/// The invariant that a schedule violates without a guard, but not with all guards.
fn violated_without(guard: &Guard, seed: u64) -> Option<&'static str> {
    let rest: Vec<Guard> = GUARDS.iter().filter(|other| other.name != guard.name).copied().collect();
    let violation = run(&rest, seed, Log::Quiet).err()?;
    run(GUARDS, seed, Log::Quiet).is_ok().then_some(violation.invariant)
}

fn row(guard: &Guard, found: Option<&(u64, &'static str)>) -> String {
    found.map_or_else(
        || format!("    // no schedule below {SEARCHED} misses {:?}", guard.name),
        |(seed, invariant)| format!("    ({:?}, {seed}, {invariant:?}),", guard.name),
    )
}
