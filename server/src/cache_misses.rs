//! Counts how often a cache has missed, and how long the misses took.

use std::time::Duration;

use parking_lot::Mutex;

/// The misses of a cache since the process started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Misses {
    pub(crate) count: u64,
    /// The time that loading or rebuilding has taken.
    pub(crate) time: Duration,
}

#[derive(Default)]
pub(crate) struct MissCounter(Mutex<Misses>);

impl MissCounter {
    pub(crate) fn add(&self, time: Duration) {
        let mut misses = self.0.lock();
        misses.count += 1;
        misses.time += time;
    }

    pub(crate) fn get(&self) -> Misses {
        *self.0.lock()
    }
}
