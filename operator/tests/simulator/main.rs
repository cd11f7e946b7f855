//! A seeded simulation of the planner's environment: API objects, controllers, kubelets, disks, Raft, a clock, users
//! and faults. It runs thousands of schedules, each determined by its seed, and checks the invariants after each step.
//!
//! `SIMULATION_SEED=17` runs one schedule and prints its events. `SIMULATION_SCHEDULES` sets the number of schedules,
//! and `SIMULATION_FIRST` the first seed.

mod controllers;
mod eviction;
mod execute;
mod faults;
mod invariants;
mod members;
mod mutations;
mod observe;
mod operator;
mod schedule;
mod tls;
mod world;

use std::{collections::BTreeMap, ops::Range};

use silhouette_operator::plan::GUARDS;

/// Number of schedules in a normal test run; the soak run sets `SIMULATION_SCHEDULES` to a higher number.
const SCHEDULES: u64 = 2_000;

#[test]
fn every_schedule_keeps_every_invariant_and_ends_well() {
    if let Some(seed) = number("SIMULATION_SEED") {
        let outcome = schedule::run(GUARDS, seed, schedule::Log::Printed);
        outcome.unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        return;
    }
    let schedules = number("SIMULATION_SCHEDULES").unwrap_or(SCHEDULES);
    let first = number("SIMULATION_FIRST").unwrap_or(0);
    let begun = std::time::Instant::now();
    let mut totals = schedule::Totals::default();
    let mut red = Vec::new();
    for (seed, ended) in each_seed(first..first + schedules, |seed| schedule::run(GUARDS, seed, schedule::Log::Quiet)) {
        match ended {
            Ok(ended) => totals.add(&ended),
            Err(violation) => red.push((seed, violation)),
        }
    }
    println!("{schedules} schedules in {:.1} s: {totals}", begun.elapsed().as_secs_f64());
    if let Some((seed, violation)) = red.first() {
        let all: Vec<String> = red.iter().map(|(seed, violation)| format!("{seed}: {}", violation.invariant)).collect();
        panic!("{violation}\nred: {all:?}\nto see it: SIMULATION_SEED={seed} cargo test --test simulator");
    }
    totals.assert_varied();
}

/// Number of schedules with TLS. Each takes longer, since Secrets reach pods late.
const SCHEDULES_WITH_TLS: u64 = 300;

#[test]
fn certificates_never_cut_nodes_off() {
    let first = tls::FIRST_WITH_TLS;
    let mut seen: BTreeMap<&str, u32> = BTreeMap::new();
    for (seed, ended) in
        each_seed(first..first + SCHEDULES_WITH_TLS, |seed| schedule::run(GUARDS, seed, schedule::Log::Quiet))
    {
        let ended = ended.unwrap_or_else(|violation| panic!("SIMULATION_SEED={seed}: {violation}"));
        for (name, count) in ended.seen {
            *seen.entry(name).or_default() += count;
        }
    }
    for name in ["TLS changed", "authority replaced", "certificate deleted"] {
        assert!(seen.get(name).is_some_and(|count| *count >= 50), "{name} was met too rarely: {seen:?}");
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
fn a_fenced_member_beside_a_deleted_claim_has_a_way_out() {
    schedule::run(GUARDS, 2_825, schedule::Log::Quiet).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn a_schedule_is_a_function_of_its_seed() {
    for seed in 0..20 {
        let run = || schedule::run(GUARDS, seed, schedule::Log::Kept).expect("the schedule keeps every invariant").log;
        assert_eq!(run(), run(), "seed {seed}");
    }
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().expect("the variable is a number"))
}
