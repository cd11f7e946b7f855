//! Mutation tests: without any one of the guards, a schedule must fail. Otherwise the guard is useless, or the
//! simulation too weak.
//!
//! Most rows show harm. "A fresh step is not refused" means that the API server or a node refused a step although
//! it was planned from an observation of the same second. These rows depend on
//! - `one-change-at-a-time`, `the-leader-is-not-removed`, `learners-have-caught-up`, `the-result-has-a-quorum`:
//!   `check_change` and `propose_change` of `server/src/consensus/raft_thread/leading.rs`, with `check_result` of
//!   `membership.rs` there;
//! - `rounds-keep-a-quorum`: `check_membership` of `server/state/src/apply/members.rs`;
//! - `the-budget-is-in-force`: the API server's Eviction, which refuses with 429 until the budget's controller has
//!   processed the current spec.
//!
//! Three rows test only the rule. `the-budget-is-raised-first`: concerns raise the budget before they promote, and no
//! harm is known from a budget that is not in force yet. `the-set-is-recreated-only-when-stable`: a pod that ends while
//! its StatefulSet is missing returns a little later. `volumes-move-one-at-a-time`: a claim that was released too early
//! usually loses its mark again.

use silhouette_operator::plan::{GUARDS, Guard};

use crate::{
    SCHEDULES, SCHEDULES_WITH_CHANGE, SCHEDULES_WITH_TLS,
    changes::{FIRST_WITH_MEMORY, FIRST_WITH_RESTORE, FIRST_WITH_RESTORED_CLAIMS},
    each_seed,
    schedule::{Log, run, run_without},
    tls::FIRST_WITH_TLS,
    world::Precondition,
};

/// A guard, the first schedule that fails without it, and the invariant that the schedule then violates.
const NEEDED_GUARDS: [(&str, u64, &str); 35] = [
    ("nothing-changes-while-paused", 0, "a paused cluster is left alone"),
    ("disks-belong-to-one-cluster", 4, "two cluster IDs stop all steps"),
    ("restored-volumes-do-not-outvote", 4_000_000, "it converges"),
    ("no-cluster-is-on-record", 33, "no second cluster is founded"),
    ("every-disk-is-empty", 207, "no second cluster is founded"),
    ("a-leader-answers", 2, "no voter's claim is deleted"),
    ("newer-volumes-are-kept", 2_000_001, "no round's last copy is deleted"),
    ("one-change-at-a-time", 11, "a fresh step is not refused"),
    ("the-leader-is-not-removed", 8, "a fresh step is not refused"),
    ("a-replaced-voter-is-silent", 1, "only silent voters are replaced"),
    ("learners-have-caught-up", 1, "a fresh step is not refused"),
    ("learners-keep-their-disks", 9, "new voters keep their disks"),
    ("the-result-has-a-quorum", 36, "a fresh step is not refused"),
    ("rounds-keep-a-quorum", 1, "a fresh step is not refused"),
    ("the-budget-is-raised-first", 2, "the budget covers voters before they vote"),
    ("the-budget-is-lowered-last", 35, "removals leave a quorum ready"),
    ("the-budget-is-in-force", 29, "a fresh step is not refused"),
    ("the-set-keeps-new-voters", 218, "the set covers every voter"),
    ("the-set-covers-members", 9, "the set covers every voter"),
    ("the-set-is-recreated-only-when-stable", 1, "the set is recreated only when stable"),
    ("the-template-has-enough-memory", 3_000_000, "no pod loses the memory that rounds need"),
    ("hibernation-deletes-no-disk", 77, "the last disk stays"),
    ("new-replicas-are-empty", 305, "new replicas are empty"),
    ("the-claim-is-unused", 8, "no voter's claim is deleted"),
    ("volumes-move-one-at-a-time", 7, "no voter's claim is deleted"),
    ("the-other-voters-are-ready", 18, "removals leave a quorum ready"),
    ("the-leader-is-not-evicted", 101, "nobody waits for an election"),
    ("no-quorum-needs-a-deleted-pod", 32, "no quorum needs a deleted pod"),
    ("the-last-disk-keeps-its-pod", 19, "the last disk stays"),
    ("one-cluster-rolls-at-a-time", 0, "one cluster rolls at a time"),
    ("the-certificate-comes-first", 1_000_031, "new pods find their certificate"),
    ("every-node-trusts-the-issuer", 1_000_000, "nodes trust each other"),
    ("the-old-issuer-is-unused", 1_000_001, "nodes trust each other"),
    ("every-node-speaks-tls", 1_000_007, "it converges"),
    ("every-node-accepts-plaintext", 1_000_017, "nodes without TLS reach the others"),
];

/// A precondition of a step, and the first schedule in which a step changes the wrong object without it.
const NEEDED_PRECONDITIONS: [(Precondition, u64); 7] = [
    (Precondition::SetVersion, 0),
    (Precondition::BudgetVersion, 2),
    (Precondition::ClaimVersion, 2),
    (Precondition::PodUid, 2),
    (Precondition::PodVersion, 3),
    (Precondition::Instance, 98),
    (Precondition::Index, 2),
];

/// The first seed of each kind of schedule, and how many a normal run has.
const KINDS: [(u64, u64); 5] = [
    (0, SCHEDULES),
    (FIRST_WITH_TLS, SCHEDULES_WITH_TLS),
    (FIRST_WITH_RESTORE, SCHEDULES_WITH_CHANGE),
    (FIRST_WITH_MEMORY, SCHEDULES_WITH_CHANGE),
    (FIRST_WITH_RESTORED_CLAIMS, SCHEDULES_WITH_CHANGE),
];

/// Number of schedules to search for one that needs a guard, when the table is out of date.
const SEARCHED: u64 = 3_000;

#[test]
fn a_schedule_fails_without_each_guard() {
    let stale: Vec<&Guard> = GUARDS.iter().filter(|guard| !is_needed_as_listed(guard)).collect();
    let found = each_seed(0..stale.len() as u64, |index| first_failure_without(stale[index as usize]));
    let rows: Vec<String> = stale.iter().zip(found.values()).map(|(guard, found)| row(guard, found.as_ref())).collect();
    assert!(rows.is_empty(), "the table is out of date; use these rows:\n{}", rows.join("\n"));
    assert_eq!(NEEDED_GUARDS.len(), GUARDS.len(), "the table lists guards that do not exist");
}

#[test]
fn a_schedule_fails_without_each_precondition() {
    let fails_without = |precondition, seed| {
        let violation = run_without(GUARDS, Some(precondition), seed, Log::Quiet).err()?;
        (violation.invariant == "a stale step changes nothing").then_some(())
    };
    let stale: Vec<Precondition> = NEEDED_PRECONDITIONS
        .iter()
        .filter(|(left_out, seed)| fails_without(*left_out, *seed).is_none())
        .map(|(left_out, _)| *left_out)
        .collect();
    let rows: Vec<String> = stale
        .iter()
        .map(|left_out| match (0..SEARCHED).find(|seed| fails_without(*left_out, *seed).is_some()) {
            Some(seed) => format!("    (Precondition::{left_out:?}, {seed}),"),
            None => format!("    // no schedule below {SEARCHED} needs {left_out:?}"),
        })
        .collect();
    assert!(rows.is_empty(), "the table is out of date; use these rows:\n{}", rows.join("\n"));
}

#[test]
fn a_normal_run_has_all_these_schedules() {
    let is_run = |seed: &u64| KINDS.iter().any(|(first, count)| (*first..first + count).contains(seed));
    let of_guards = NEEDED_GUARDS.iter().map(|(_, seed, _)| seed);
    for seed in of_guards.chain(NEEDED_PRECONDITIONS.iter().map(|(_, seed)| seed)) {
        assert!(is_run(seed), "raise the number of schedules to include seed {seed}");
    }
}

/// Whether the table's schedule for a guard fails without it, as listed, and passes with it.
fn is_needed_as_listed(guard: &Guard) -> bool {
    let reported = NEEDED_GUARDS.iter().find(|(name, ..)| *name == guard.name);
    reported.is_some_and(|(_, seed, invariant)| violated_without(guard, *seed) == Some(*invariant))
}

fn first_failure_without(guard: &Guard) -> Option<(u64, &'static str)> {
    let seeds = (0..SEARCHED).flat_map(|seed| KINDS.map(|(first, _)| first + seed));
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
        || format!("    // no schedule below {SEARCHED} needs {:?}", guard.name),
        |(seed, invariant)| format!("    ({:?}, {seed}, {invariant:?}),", guard.name),
    )
}
