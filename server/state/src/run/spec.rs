//! What the workers of a run agree on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Rejection, RoundSpec,
    ids::{RunName, RunUid, WorkerName},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSpec {
    /// In the order in which workers get each other's notes and arrays.
    pub workers: Vec<WorkerName>,
    /// The constants of the computation, each as JSON.
    pub settings: BTreeMap<String, String>,
    /// The spec of each step's round, apart from what the leader adds when it starts one.
    pub round: RoundSpec,
    /// The type of the workers' arrays as text, if they publish arrays.
    pub array: Option<String>,
    /// The number of workers that a step needs.
    pub min_workers: u32,
    /// How long a step that has its minimum waits for the other active workers, in milliseconds.
    pub grace_period_ms: u64,
}

/// Marks a round as a step of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOf {
    pub run: RunUid,
    pub number: u64,
}

impl RunSpec {
    /// Eight days, so that a worker can be down for a week.
    pub const DEFAULT_RETENTION_MS: u64 = 8 * 24 * 3_600_000;
    pub const DEFAULT_GRACE_PERIOD_MS: u64 = 60_000;
    pub const MAX_SETTINGS_BYTES: usize = 64 << 10;

    /// Whether steps can do without some workers.
    pub fn allows_absence(&self) -> bool {
        (self.min_workers as usize) < self.workers.len()
    }

    /// The spec of the round of a step.
    pub fn of_step(&self, step: StepOf) -> RoundSpec {
        RoundSpec { step: Some(step), ..self.round.clone() }
    }

    pub fn settings_bytes(&self) -> usize {
        self.settings.iter().map(|(name, value)| name.len() + value.len()).sum()
    }

    /// Names the first thing in which a joining worker's spec differs, as in `settings (rate: 0.1 and 0.2)`.
    pub(crate) fn difference(&self, name: &RunName, joining: &Self) -> Option<String> {
        if self.workers != joining.workers {
            return Some("workers, or another order of them".to_owned());
        }
        let mut names = self.settings.keys().chain(joining.settings.keys());
        if let Some(setting) = names.find(|name| self.settings.get(*name) != joining.settings.get(*name)) {
            let [own, other] = [self, joining].map(|spec| excerpt(spec.settings.get(setting)));
            return Some(format!("settings ({}: {own} and {other})", excerpt(Some(setting))));
        }
        if self.array != joining.array {
            let [own, other] = [self, joining].map(|spec| excerpt(spec.array.as_ref()));
            return Some(format!("arrays ({own} and {other})"));
        }
        if self.min_workers != joining.min_workers {
            return Some(format!("min_workers ({} and {})", self.min_workers, joining.min_workers));
        }
        if self.allows_absence() && self.grace_period_ms != joining.grace_period_ms {
            return Some(format!("grace periods ({} and {} ms)", self.grace_period_ms, joining.grace_period_ms));
        }
        let fields = match self.round.check_repeated_start(&name.step_id(1), &joining.round) {
            Err(Rejection::RoundSpecDiffers { fields, .. } | Rejection::OptionLeftToNodes { fields, .. }) => fields,
            _ if self.round.row_type != joining.round.row_type => vec!["row_type"],
            _ => return None,
        };
        Some(format!("options in the spec ({})", fields.join(", ")))
    }
}

/// The beginning of a text for an error's message, which travels in a header.
fn excerpt(text: Option<&String>) -> String {
    const MAX_CHARACTERS: usize = 80;
    match text.map(|text| (text, text.char_indices().nth(MAX_CHARACTERS))) {
        None => "none".to_owned(),
        Some((text, None)) => text.clone(),
        Some((text, Some((end, _)))) => format!("{}...", &text[..end]),
    }
}
