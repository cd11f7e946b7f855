//! A seeded simulation of the planner's environment: API objects, controllers, kubelets, disks, Raft, a clock, users
//! and faults. It runs many schedules, each determined by its seed, and checks the invariants after each step.
//!
//! `SIMULATION_SEED=17` runs one schedule and prints its events. `SIMULATION_SCHEDULES` sets the number of schedules,
//! and `SILHOUETTE_SEED` chooses other ones. Those may lack an event by chance, so only their invariants are checked.

mod changes;
mod controllers;
mod eviction;
mod execute;
mod faults;
mod invariants;
mod members;
mod mutations;
mod observe;
mod operator;
mod rounds;
mod schedule;
mod storage;
mod tls;
mod world;

use std::{collections::BTreeMap, ops::Range};

use silhouette_operator::plan::GUARDS;

/// Number of schedules in a normal test run, which is enough to notice the loss of any guard; see `mutations`.
const SCHEDULES: u64 = 400;

/// Number of schedules with TLS. Each takes longer, since Secrets reach pods late.
const SCHEDULES_WITH_TLS: u64 = 60;

/// Number of schedules with mistyped classes and sizes.
const SCHEDULES_WITH_MISTAKES: u64 = 100;

/// Number of schedules with each kind of restore, and of those with a change of memory.
const SCHEDULES_WITH_CHANGE: u64 = 60;

/// Checks that each schedule keeps every invariant, and that each of these events occurs at `least` that often.
fn assert_schedules_pass(seeds: Range<u64>, names: &[&str], least: u32) {
    let (mut events, mut failed) = (BTreeMap::<&str, u32>::new(), Vec::new());
    for (seed, summary) in each_seed(seeds, |seed| schedule::run(GUARDS, seed, schedule::Log::Quiet)) {
        match summary {
            Ok(summary) => {
                for (name, count) in summary.events {
                    *events.entry(name).or_default() += count;
                }
            }
            Err(violation) => failed.push(format!("SIMULATION_SEED={seed}: {violation}")),
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
    if seed_offset() != 0 {
        return;
    }
    for name in names {
        assert!(events.get(name).is_some_and(|count| *count >= least), "{name} occurred too rarely: {events:?}");
    }
}

/// Runs every seed, on all cores.
fn each_seed<T: Send>(seeds: Range<u64>, run: impl Fn(u64) -> T + Sync) -> BTreeMap<u64, T> {
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get) as u64;
    let run = &run;
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads)
            .map(|worker| {
                let seeds = (seeds.start + worker..seeds.end).step_by(threads as usize);
                scope.spawn(move || seeds.map(|seed| (seed, run(seed))).collect::<Vec<_>>())
            })
            .collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a schedule does not panic")).collect()
    })
}

#[test]
fn a_cluster_recovers_from_a_fenced_member_and_a_deleted_claim() {
    schedule::run(GUARDS, 2_825, schedule::Log::Quiet).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn a_delayed_request_does_not_carry_a_later_template() {
    schedule::run(GUARDS, 1_325_597, schedule::Log::Quiet).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn a_cluster_recovers_if_its_only_voter_is_evicted_while_others_are_promoted() {
    schedule::run(GUARDS, 253_367, schedule::Log::Quiet).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn a_schedule_is_a_function_of_its_seed() {
    for seed in 0..20 {
        let run = || schedule::run(GUARDS, seed, schedule::Log::Kept).expect("the schedule keeps every invariant").log;
        assert_eq!(run(), run(), "seed {seed}");
    }
}

/// How far `SILHOUETTE_SEED` moves the seeds of each test. They stay in the range that selects their kind of schedule.
fn seed_offset() -> u64 {
    number("SILHOUETTE_SEED").unwrap_or(0) % (storage::FIRST_WITH_MISTAKES - SCHEDULES)
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().expect("the variable is a number"))
}

mod long {
    use super::*;

    #[test]
    fn every_schedule_keeps_every_invariant_and_converges() {
        if let Some(seed) = number("SIMULATION_SEED") {
            let outcome = schedule::run(GUARDS, seed, schedule::Log::Printed);
            outcome.unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
            return;
        }
        let schedules = number("SIMULATION_SCHEDULES").unwrap_or(SCHEDULES);
        let first = seed_offset();
        let begun = std::time::Instant::now();
        let mut totals = schedule::Totals::default();
        let mut failed = Vec::new();
        for (seed, summary) in
            each_seed(first..first + schedules, |seed| schedule::run(GUARDS, seed, schedule::Log::Quiet))
        {
            match summary {
                Ok(summary) => totals.add(&summary),
                Err(violation) => failed.push((seed, violation)),
            }
        }
        println!("{schedules} schedules in {:.1} s: {totals}", begun.elapsed().as_secs_f64());
        if let Some((seed, violation)) = failed.first() {
            let all: Vec<String> =
                failed.iter().map(|(seed, violation)| format!("{seed}: {}", violation.invariant)).collect();
            panic!(
                "{violation}\nfailed:  {all:?}\nto see its events: SIMULATION_SEED={seed} cargo test -p silhouette-operator --test simulator every_schedule"
            );
        }
        if first == 0 {
            totals.assert_varied(schedules);
        }
    }

    #[test]
    fn certificates_never_cut_nodes_off() {
        let first = tls::FIRST_WITH_TLS + seed_offset();
        assert_schedules_pass(
            first..first + SCHEDULES_WITH_TLS,
            &[
                "TLS changed",
                "authority replaced",
                "certificate deleted",
                "authority retained",
                "host of nodes changed",
                "token keys refreshed while paused",
            ],
            5,
        );
    }

    #[test]
    fn no_restore_makes_the_operator_delete_the_last_copy_of_a_round() {
        let first = changes::FIRST_WITH_RESTORE + seed_offset();
        assert_schedules_pass(
            first..first + SCHEDULES_WITH_CHANGE,
            &["newer volume kept", "newer volume given up"],
            10,
        );
    }

    #[test]
    fn restored_claims_overwrite_no_round_unasked() {
        let first = changes::FIRST_WITH_RESTORED_CLAIMS + seed_offset();
        assert_schedules_pass(
            first..first + SCHEDULES_WITH_CHANGE,
            &["intact volumes kept", "restored volumes kept"],
            10,
        );
    }

    #[test]
    fn too_little_memory_reaches_no_pod_and_blocks_no_repair() {
        let first = changes::FIRST_WITH_MEMORY + seed_offset();
        let names = [
            "memory suffices",
            "memory was already too little",
            "memory raised again",
            "rounds deleted",
            "pod drained",
        ];
        assert_schedules_pass(first..first + SCHEDULES_WITH_CHANGE, &names, 3);
    }

    #[test]
    fn editing_the_resource_corrects_a_mistyped_class_or_size_and_loses_no_data() {
        let first = storage::FIRST_WITH_MISTAKES + seed_offset();
        let names = ["class mistyped", "size mistyped", "unbound claim deleted", "request lowered"];
        assert_schedules_pass(first..first + SCHEDULES_WITH_MISTAKES, &names, 20);
    }
}
