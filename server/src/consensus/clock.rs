//! The leader's cluster time: the state's clock when the leader took office, plus the time that it has led since.
//!
//! A process that is stopped, or on a machine that sleeps, does not lead, although the machine's clock advances.
//! Therefore at most the time after which a silent leader is replaced counts between two ticks.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::ids::ClusterTime;

/// A clock that runs while this member leads and has applied an entry of its own term.
pub(crate) struct LeaderClock {
    running: Mutex<Option<Running>>,
    /// Maximum time that counts between two ticks.
    longest_pause: Duration,
}

#[derive(Clone, Copy)]
struct Running {
    /// The state's clock at the start.
    state: ClusterTime,
    /// Time that has counted between the start and the last tick.
    passed: Duration,
    ticked: Instant,
}

impl LeaderClock {
    /// Creates a stopped clock. `longest_pause` is the time after which the other members replace a silent leader.
    pub(crate) fn new(longest_pause: Duration) -> Self {
        Self { running: Mutex::new(None), longest_pause }
    }

    /// Starts the clock at `moment`, from the state's clock.
    pub(crate) fn start(&self, state: ClusterTime, moment: Instant) {
        *self.running.lock() = Some(Running { state, passed: Duration::ZERO, ticked: moment });
    }

    /// Records that this member was running at `moment`.
    pub(crate) fn tick(&self, moment: Instant) {
        if let Some(running) = &mut *self.running.lock() {
            running.passed = self.passed(running, moment);
            running.ticked = moment;
        }
    }

    pub(crate) fn stop(&self) {
        *self.running.lock() = None;
    }

    /// Returns the cluster time now; `None` if the clock is stopped.
    pub(super) fn now(&self) -> Option<ClusterTime> {
        self.at(Instant::now())
    }

    /// Returns the cluster time at `moment`; `None` if the clock is stopped.
    pub(crate) fn at(&self, moment: Instant) -> Option<ClusterTime> {
        self.running.lock().map(|running| {
            let passed = self.passed(&running, moment).as_millis();
            running.state.after(u64::try_from(passed).unwrap_or(u64::MAX))
        })
    }

    fn passed(&self, running: &Running, moment: Instant) -> Duration {
        running.passed + moment.saturating_duration_since(running.ticked).min(self.longest_pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_stands_still_while_the_leader_is_frozen() {
        let (clock, start) = (LeaderClock::new(Duration::from_secs(1)), Instant::now());
        let after = |milliseconds| start + Duration::from_millis(milliseconds);
        clock.start(ClusterTime(5_000), start);
        for tick in 1..=30 {
            clock.tick(after(tick * 100));
        }
        assert_eq!(clock.at(after(3_050)), Some(ClusterTime(8_050)));
        // The process is stopped, and resumes after ten minutes.
        let woken = 603_000;
        assert_eq!(clock.at(after(woken)), Some(ClusterTime(9_000)));
        clock.tick(after(woken));
        assert_eq!(clock.at(after(woken + 100)), Some(ClusterTime(9_100)));
        clock.stop();
        assert_eq!(clock.at(after(woken + 100)), None);
    }
}
