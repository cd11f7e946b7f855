//! Counts the phase changes of rounds.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family},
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
}

impl RoundChanges {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let changes = Self { entered: Family::default(), failed: Family::default(), resealed: Counter::default() };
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

    /// Counts further sealings of a round.
    pub(crate) fn resealed(&self, times: u32) {
        self.resealed.inc_by(u64::from(times));
    }
}
