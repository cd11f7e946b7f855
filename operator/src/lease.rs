//! Leader election among operators, with a Kubernetes `Lease`.
//!
//! The protocol is that of Kubernetes' own controllers. The holder renews the Lease periodically. Another operator may
//! take it after it has seen the Lease unchanged for its whole duration, measured by the local clock, so clocks need
//! not be synchronised. A holder that fails to renew the Lease stops before another operator may start.
//!
//! A Lease does not provide fencing: a delayed call may arrive after another operator has started. The API server and
//! the nodes refuse duplicate or late steps (see [`crate::plan::Action`]); the Lease only keeps operators from
//! interfering with each other.
//!
//! This file has the pure rules for deadlines and holders; `election` sends the requests.

mod election;

use std::time::Duration;

pub use election::{Election, LeaseError, Timing};
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use tokio::time::Instant;

/// The time that is left to renew a Lease.
#[derive(Debug, Clone, Copy)]
struct LeaseDeadline {
    /// When the last successful write was sent.
    renewed: Instant,
    timing: Timing,
}

impl LeaseDeadline {
    fn new(renewed: Instant, timing: Timing) -> Self {
        Self { renewed, timing }
    }

    /// When the holder must have stopped.
    fn end(self) -> Instant {
        self.renewed + self.timing.renew_deadline
    }

    /// When to start the next attempt, after one that began at `attempted`; at the latest at the deadline.
    fn next_attempt(self, attempted: Instant) -> Instant {
        (attempted + self.timing.retry).min(self.end())
    }

    /// The timeout of an attempt, which leaves time for another if this one hangs. `None` after the deadline.
    fn time_limit(self, now: Instant) -> Option<Duration> {
        let left = self.end().saturating_duration_since(now);
        (!left.is_zero()).then(|| left.min(self.timing.renew_deadline / 2))
    }

    /// The time since the last successful write.
    fn silence(self, now: Instant) -> Duration {
        now.saturating_duration_since(self.renewed)
    }
}

/// A Lease as last seen, and since when its content has been the same.
#[derive(Debug, Clone)]
struct LeaseObservation {
    lease: Lease,
    /// When this content was first seen, by the local clock.
    since: Instant,
}

impl LeaseObservation {
    /// Combines a newly read Lease with the previous one. Only changes of its spec count: editing its labels does not
    /// extend the holder's time.
    fn after(before: Option<&Self>, lease: Lease, now: Instant) -> Self {
        let unchanged = before.filter(|before| before.lease.spec == lease.spec);
        Self { since: unchanged.map_or(now, |before| before.since), lease }
    }

    fn holder(&self) -> Option<&str> {
        let holder = self.lease.spec.as_ref()?.holder_identity.as_deref()?;
        Some(holder).filter(|holder| !holder.is_empty())
    }

    /// Whether another operator may take the Lease: it has no holder, or the holder has not renewed it for its stated
    /// duration.
    fn is_free(&self, now: Instant) -> bool {
        let declared = self.lease.spec.as_ref().and_then(|spec| spec.lease_duration_seconds).unwrap_or(0);
        let duration = Duration::from_secs(u64::try_from(declared).unwrap_or(0));
        self.holder().is_none() || now.saturating_duration_since(self.since) >= duration
    }
}

/// The spec with which `identity` acquires or renews the Lease for `duration`.
fn held_spec(before: Option<&LeaseSpec>, identity: &str, duration: Duration, now: Timestamp) -> LeaseSpec {
    let before = before.cloned().unwrap_or_default();
    let is_renewal = before.holder_identity.as_deref() == Some(identity);
    let transitions = before.lease_transitions.unwrap_or(0);
    LeaseSpec {
        acquire_time: if is_renewal { before.acquire_time } else { Some(MicroTime(now)) },
        holder_identity: Some(identity.to_owned()),
        lease_duration_seconds: Some(i32::try_from(duration.as_secs()).unwrap_or(i32::MAX)),
        lease_transitions: Some(if is_renewal { transitions } else { transitions.saturating_add(1) }),
        renew_time: Some(MicroTime(now)),
        ..before
    }
}

/// The spec with which the holder releases the Lease, so that another operator may take it at once.
fn released_spec(before: &LeaseSpec, now: Timestamp) -> LeaseSpec {
    LeaseSpec {
        holder_identity: Some(String::new()),
        lease_duration_seconds: Some(1),
        renew_time: Some(MicroTime(now)),
        ..before.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_slow_response_shortens_the_time_for_the_next_renewal() {
        let sent = Instant::now();
        let lease_deadline = LeaseDeadline::new(sent, Timing::default());
        let answered = sent + seconds(9);
        assert_eq!(lease_deadline.next_attempt(answered), sent + seconds(10), "not a whole pause later");
        assert_eq!(lease_deadline.time_limit(answered), Some(seconds(1)));
        assert_eq!(lease_deadline.time_limit(sent + seconds(10)), None);
        assert_eq!(lease_deadline.silence(sent + seconds(10)), seconds(10));
    }

    #[test]
    fn an_attempt_that_hangs_leaves_time_for_another() {
        let sent = Instant::now();
        let lease_deadline = LeaseDeadline::new(sent, Timing::default());
        let first = lease_deadline.next_attempt(sent);
        assert_eq!(first, sent + seconds(2));
        let timed_out = first + lease_deadline.time_limit(first).expect("time is left");
        assert_eq!(timed_out, sent + seconds(7));
        assert!(lease_deadline.next_attempt(first) <= timed_out, "the next follows at once");
        assert_eq!(lease_deadline.time_limit(timed_out), Some(seconds(3)));
    }

    const DURATION: Duration = Duration::from_secs(15);

    fn lease(spec: LeaseSpec) -> Lease {
        Lease { spec: Some(spec), ..Lease::default() }
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(seconds).expect("a time")
    }

    #[test]
    fn a_lease_that_is_renewed_is_never_free() {
        let mut now = Instant::now();
        let mut spec = held_spec(None, "a", DURATION, at(0));
        let mut observation = LeaseObservation::after(None, lease(spec.clone()), now);
        for renewal in 1..10 {
            now += Duration::from_secs(14);
            assert!(!observation.is_free(now));
            spec = held_spec(Some(&spec), "a", DURATION, at(renewal));
            observation = LeaseObservation::after(Some(&observation), lease(spec.clone()), now);
        }
    }

    #[test]
    fn a_lease_is_free_once_it_was_seen_unchanged_for_its_duration() {
        let began = Instant::now();
        // It does not matter whether the holder's clock is a day ahead or a day behind.
        for clock in [86_400, -86_400] {
            let spec = held_spec(None, "a", DURATION, at(clock));
            let mut observation = LeaseObservation::after(None, lease(spec.clone()), began);
            for second in 1..15 {
                let now = began + Duration::from_secs(second);
                observation = LeaseObservation::after(Some(&observation), lease(spec.clone()), now);
                assert!(!observation.is_free(now), "after {second} s");
            }
            assert!(observation.is_free(began + DURATION));
        }
    }

    #[test]
    fn changes_of_metadata_do_not_extend_a_lease() {
        let began = Instant::now();
        let mut found = lease(held_spec(None, "a", DURATION, at(0)));
        let observation = LeaseObservation::after(None, found.clone(), began);
        found.metadata.resource_version = Some("2".to_owned());
        let observation = LeaseObservation::after(Some(&observation), found, began + Duration::from_secs(14));
        assert!(observation.is_free(began + DURATION));
    }

    #[test]
    fn a_released_lease_is_free_at_once() {
        let spec = released_spec(&held_spec(None, "a", DURATION, at(0)), at(1));
        let observation = LeaseObservation::after(None, lease(spec), Instant::now());
        assert_eq!(observation.holder(), None);
        assert!(observation.is_free(Instant::now()));
        assert!(
            LeaseObservation::after(None, Lease::default(), Instant::now()).is_free(Instant::now()),
            "one without content"
        );
    }

    #[test]
    fn changes_of_the_holder_are_counted_and_renewals_are_not() {
        let first = held_spec(None, "a", DURATION, at(0));
        let renewed = held_spec(Some(&first), "a", DURATION, at(2));
        assert_eq!(renewed.lease_transitions, first.lease_transitions);
        assert_eq!(renewed.acquire_time, first.acquire_time);
        assert_ne!(renewed.renew_time, first.renew_time);
        let taken = held_spec(Some(&renewed), "b", DURATION, at(20));
        assert_eq!(taken.lease_transitions, renewed.lease_transitions.map(|before| before + 1));
        assert_eq!(taken.acquire_time, Some(MicroTime(at(20))));
    }
}
