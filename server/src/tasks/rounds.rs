//! Tracks phase changes of rounds for the metrics.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use crate::{
    consensus::Consensus,
    ids::{ClusterTime, LogIndex, RoundUid},
    state::{Phase, PhaseName, State},
    telemetry::Metrics,
};

/// Counts the phase changes of all rounds while this member runs, and measures the time until each becomes Ready.
pub(crate) async fn observe_rounds(consensus: Consensus, metrics: Arc<Metrics>) {
    let mut applied = consensus.applied();
    let mut tracker = PhaseTracker::of(&consensus.state());
    loop {
        applied.borrow_and_update();
        let changes = tracker.follow(&consensus.state());
        for change in changes {
            record_change(change, &metrics);
        }
        if applied.changed().await.is_err() {
            return;
        }
    }
}

fn record_change(change: Change, metrics: &Metrics) {
    match change {
        Change::Entered { phase } => metrics.round_changes().entered(phase),
        Change::Failed { stage } => metrics.round_changes().failed(stage),
        Change::Resealed { times } => metrics.round_changes().resealed(times),
        Change::BecameReady { since_start, since_sealing, workers } => {
            metrics.observe_start_to_ready(since_start);
            metrics.observe_seal_to_ready(since_sealing);
            metrics.round_changes().observe_workers(workers);
        }
    }
}

/// A change of a round since the last check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Entered {
        phase: &'static str,
    },
    /// It has failed in this phase.
    Failed {
        stage: &'static str,
    },
    /// It was sealed again this many times.
    Resealed {
        times: u32,
    },
    /// It has become Ready with the publications of this many workers. The durations are in cluster time.
    BecameReady {
        since_start: Duration,
        since_sealing: Duration,
        workers: usize,
    },
}

/// The phase of each live round at the last check.
#[derive(Debug, Default)]
struct PhaseTracker {
    rounds: BTreeMap<RoundUid, (&'static str, u32)>,
    /// The latest revision of any round that has been seen.
    revision: LogIndex,
    /// The number of rounds that had been started by the last check.
    started: u64,
}

impl PhaseTracker {
    /// Starts with the current phases, so that earlier changes are not counted again.
    fn of(state: &State) -> Self {
        let mut tracker = Self::default();
        tracker.follow(state);
        tracker
    }

    /// The changes since the last check. There may be many rounds, but few change at a time.
    fn follow(&mut self, state: &State) -> Vec<Change> {
        let mut changes = Vec::new();
        for round in state.rounds_changed_after(self.revision) {
            self.revision = round.record.revision;
            let (phase, reseal) = (round.phase().name().as_str(), round.reseal());
            if round.is_ended() {
                // It changes again when it is shredded.
                if self.rounds.remove(&round.uid()).is_some() || round.record.order >= self.started {
                    changes.push(Change::Entered { phase });
                }
                continue;
            }
            let before = self.rounds.insert(round.uid(), (phase, reseal));
            if before == Some((phase, reseal)) {
                continue;
            }
            let (was, reseals) = before.unwrap_or(("open", 0));
            if before.is_none() || was != phase {
                changes.push(Change::Entered { phase });
            }
            if reseal > reseals {
                changes.push(Change::Resealed { times: reseal - reseals });
            }
            match round.phase() {
                // A snapshot brings rounds that became Ready long ago.
                Phase::Ready(agreed) if !round.is_phase_restored() => {
                    let since = |time: ClusterTime| Duration::from_millis(agreed.ready_at.0.saturating_sub(time.0));
                    changes.push(Change::BecameReady {
                        since_start: since(round.record.started_at),
                        since_sealing: since(agreed.sealed_at),
                        workers: round.record.published.len(),
                    });
                }
                Phase::Failed { .. } => changes.push(Change::Failed { stage: was }),
                Phase::Open | Phase::Sealed(_) | Phase::Ready(_) | Phase::Ended { .. } => {}
            }
        }
        self.started = state.rounds_started();
        // A snapshot does not list the rounds that have ended.
        if self.rounds.len() > state.live_round_count() {
            let ended = self.rounds.extract_if(.., |uid, _| state.live_round(*uid).is_none());
            changes.extend(ended.map(|_| Change::Entered { phase: PhaseName::Ended.as_str() }));
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::Scenario,
        ids::UploadId,
        state::{Command, ExpectedPhase},
    };

    #[test]
    fn a_ready_round_is_measured_once_in_cluster_time() {
        // Each command of a scenario takes a millisecond.
        let mut scenario = Scenario::new();
        let mut tracker = PhaseTracker::of(&scenario.state);
        let uid = scenario.open(1);
        scenario.publish(uid, UploadId([1; 16]));
        scenario.ready(uid);
        let (since_start, since_sealing) = (Duration::from_millis(3), Duration::from_millis(1));
        let ready = Change::BecameReady { since_start, since_sealing, workers: 1 };
        assert_eq!(tracker.follow(&scenario.state), [Change::Entered { phase: "ready" }, ready]);
        scenario.apply(Command::Shred { uid });
        assert_eq!(tracker.follow(&scenario.state), []);
    }

    #[test]
    fn an_ended_round_is_counted_once_and_then_forgotten() {
        let mut scenario = Scenario::new();
        let seen = scenario.open(1);
        let mut tracker = PhaseTracker::of(&scenario.state);
        let unseen = scenario.open(2);
        for uid in [seen, unseen] {
            scenario.apply(Command::DeleteRound { uid });
        }
        assert_eq!(tracker.follow(&scenario.state), [Change::Entered { phase: "ended" }; 2]);
        for uid in [seen, unseen] {
            scenario.apply(Command::Shred { uid });
        }
        assert_eq!((tracker.follow(&scenario.state), tracker.rounds), (vec![], [].into()));
    }

    #[test]
    fn the_outcome_of_a_round_is_reported_once() {
        let mut scenario = Scenario::new();
        let mut tracker = PhaseTracker::of(&scenario.state);
        let uid = scenario.open_overdue(1);
        assert_eq!(tracker.follow(&scenario.state), [Change::Entered { phase: "open" }]);
        assert_eq!(tracker.follow(&scenario.state), []);
        let reason = "its deadline passed".to_owned();
        scenario.apply(Command::Fail { uid, expected: ExpectedPhase::Open, reason });
        let failed = [Change::Entered { phase: "failed" }, Change::Failed { stage: "open" }];
        assert_eq!(tracker.follow(&scenario.state), failed);
        assert_eq!(tracker.follow(&scenario.state), []);
    }
}
