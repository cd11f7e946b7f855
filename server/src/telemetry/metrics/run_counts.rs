//! The metric that counts runs by their state at the time of a scrape.

use std::fmt::Error;

use super::format::MetricsEncoder;
use crate::state::{RunState, State};

const STATES: [(RunState, &str); 6] = [
    (RunState::Joining, "joining"),
    (RunState::Running, "running"),
    (RunState::Stalled, "stalled"),
    (RunState::Stopped, "stopped"),
    (RunState::Finishing, "finishing"),
    (RunState::Failed, "failed"),
];

/// The number of runs in each of the [`STATES`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RunFigures([u64; STATES.len()]);

impl RunFigures {
    pub(super) fn of(state: &State) -> Self {
        let states: Vec<_> = state.live_runs(None).map(|run| state.run_state(run)).collect();
        Self(STATES.map(|(counted, _)| states.iter().filter(|each| **each == counted).count() as u64))
    }

    pub(super) fn encode(self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        let series = STATES.into_iter().map(|(_, name)| [("state", name)]).zip(self.0);
        out.gauges(
            "silhouette_runs",
            "Runs that have not ended, by the state that `silhouettectl run list` shows",
            series,
        )
    }
}
