//! The leader's cluster time: the state's clock when the leader was elected, plus the time that it has led since.
//!
//! A process that is stopped, or on a machine that sleeps, does not lead, although the machine's clock advances.
//! Therefore at most the time after which a silent leader is replaced counts between two ticks.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::ids::ClusterTime;

/// A clock that runs while this member leads and has applied an entry of its own term.
pub(crate) struct LeaderClock {
    running: Mutex<Option<ClockState>>,
    /// Maximum time that counts between two ticks.
    max_pause: Duration,
}

#[derive(Clone, Copy)]
struct ClockState {
    /// The cluster time at which this clock was started.
    base: ClusterTime,
    /// Time that has counted between the start and the last tick.
    elapsed: Duration,
    last_tick: Instant,
    /// Whether it shows `base` until it is started again.
    is_paused: bool,
}

impl LeaderClock {
    /// Creates a stopped clock. `max_pause` is the time after which the other members replace a silent leader.
    pub(crate) fn new(max_pause: Duration) -> Self {
        Self { running: Mutex::new(None), max_pause }
    }

    /// Starts the clock at `moment`; `base` is the state's cluster time.
    pub(crate) fn start(&self, base: ClusterTime, moment: Instant) {
        *self.running.lock() = Some(ClockState { base, elapsed: Duration::ZERO, last_tick: moment, is_paused: false });
    }

    /// Makes the clock show `time` until it is started.
    pub(super) fn pause(&self, time: ClusterTime) {
        *self.running.lock() =
            Some(ClockState { base: time, elapsed: Duration::ZERO, last_tick: Instant::now(), is_paused: true });
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.lock().is_some_and(|running| !running.is_paused)
    }

    /// Records that this member was running at `moment`.
    pub(crate) fn tick(&self, moment: Instant) {
        if let Some(running) = &mut *self.running.lock() {
            running.elapsed = self.elapsed(running, moment);
            running.last_tick = moment;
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
            let elapsed = self.elapsed(&running, moment).as_millis();
            running.base.after(if running.is_paused { 0 } else { u64::try_from(elapsed).unwrap_or(u64::MAX) })
        })
    }

    fn elapsed(&self, running: &ClockState, moment: Instant) -> Duration {
        running.elapsed + moment.saturating_duration_since(running.last_tick).min(self.max_pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_time_pauses_while_the_leader_is_frozen() {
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
