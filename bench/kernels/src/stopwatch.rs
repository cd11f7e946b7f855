//! How long something takes.

use std::{hint::black_box, time::Duration, time::Instant};

use anyhow::Result;
use nix::time::{ClockId, clock_gettime};

/// Number of runs of slow work.
pub const FEW: usize = 5;
/// Number of runs of work that takes milliseconds.
pub const MANY: usize = 30;

/// Seconds of the fastest of several runs, which is the least disturbed one.
pub fn fastest<T>(runs: usize, mut work: impl FnMut() -> T) -> f64 {
    (0..runs).map(|_| timed(&mut work).1).fold(f64::INFINITY, f64::min)
}

/// Like [`fastest`], for work of one thread: seconds of the processor, which others on the machine do not lengthen.
pub fn fastest_alone<T>(runs: usize, mut work: impl FnMut() -> T) -> f64 {
    fastest_of(runs, || (), |()| work())
}

/// Like [`fastest_alone`], for work that consumes its input: only the work is timed, not its setup.
pub fn fastest_of<P, T>(runs: usize, mut prepare: impl FnMut() -> P, mut work: impl FnMut(P) -> T) -> f64 {
    let run = |_| {
        let prepared = prepare();
        let begun = processor_time();
        let result = black_box(work(prepared));
        let seconds = processor_time().saturating_sub(begun).as_secs_f64();
        drop(result);
        seconds
    };
    (0..runs).map(run).fold(f64::INFINITY, f64::min)
}

/// Measures two things in turns, so that a change in the machine's load affects both. Returns the least of each.
pub fn in_turns<T>(turns: usize, both: &[T; 2], seconds: impl Fn(&T) -> Result<f64>) -> Result<[f64; 2]> {
    (0..turns).try_fold([f64::INFINITY; 2], |least, _| {
        Ok([least[0].min(seconds(&both[0])?), least[1].min(seconds(&both[1])?)])
    })
}

/// The result of some work, and its duration in seconds.
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let begun = Instant::now();
    let result = black_box(work());
    (result, begun.elapsed().as_secs_f64())
}

/// The CPU time of this process.
fn processor_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("Linux has this clock").into()
}
