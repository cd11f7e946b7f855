//! Counts the phase changes of rounds, and their workers.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};

/// Label of the phase that a round has entered.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PhaseLabel {
    phase: &'static str,
}

/// Label of the phase in which a round failed: `open` if its deadline passed, `sealed` if no encoding was agreed on.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StageLabel {
    stage: &'static str,
}

const PHASES: [&str; 5] = ["open", "sealed", "ready", "failed", "ended"];

/// Counts of phase changes of rounds since the process started.
#[derive(Debug)]
pub(crate) struct RoundChanges {
    entered: Family<PhaseLabel, Counter>,
    failed: Family<StageLabel, Counter>,
    resealed: Counter,
    workers: Histogram,
}

impl RoundChanges {
    pub(super) fn register(registry: &mut Registry) -> Self {
        // 1 to 1,024, which is the default of `rounds.max_workers`.
        let workers = Histogram::new(exponential_buckets(1.0, 2.0, 11));
        let changes =
            Self { entered: Family::default(), failed: Family::default(), resealed: Counter::default(), workers };
        for phase in PHASES {
            drop(changes.entered.get_or_create(&PhaseLabel { phase }));
        }
        for phase in &PHASES[..2] {
            drop(changes.failed.get_or_create(&StageLabel { stage: phase }));
        }
        registry.register("silhouette_rounds_entered", "Rounds that entered a phase", changes.entered.clone());
        registry.register(
            "silhouette_rounds_failures",
            "Rounds that failed, by the phase in which they failed",
            changes.failed.clone(),
        );
        registry.register(
            "silhouette_rounds_resealed",
            "Times that a round was sealed again because members did not agree",
            changes.resealed.clone(),
        );
        registry.register(
            "silhouette_round_workers",
            "Workers that had published to a round when it became Ready",
            changes.workers.clone(),
        );
        changes
    }

    /// Counts a round that entered a phase.
    pub(crate) fn entered(&self, phase: &'static str) {
        self.entered.get_or_create(&PhaseLabel { phase }).inc();
    }

    /// Counts a round that failed in a phase.
    pub(crate) fn failed(&self, phase: &'static str) {
        self.failed.get_or_create(&StageLabel { stage: phase }).inc();
    }

    /// Records the number of workers of a round that became Ready.
    pub(crate) fn observe_workers(&self, workers: usize) {
        self.workers.observe(workers as f64);
    }

    /// Counts further sealings of a round.
    pub(crate) fn resealed(&self, times: u32) {
        self.resealed.inc_by(u64::from(times));
    }
}
