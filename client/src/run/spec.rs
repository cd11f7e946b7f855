//! Defines what the workers of a run agree on.

use std::{collections::BTreeMap, time::Duration};

use silhouette_proto::{ArrayType, v1};

use crate::{RoundSpec, Workers, rounds::milliseconds};

/// What all workers of a run must agree on. All of it is public, and nodes store it in the clear.
///
/// ```
/// use std::time::Duration;
/// use silhouette_client::{ArrayType, ElementType, RoundSpec, RunSpec};
///
/// let workers = || RoundSpec::for_named_workers(["north", "south", "west"]);
/// let ring = RunSpec::new(workers()).setting("tolerance", "0.0001");
/// let model = ArrayType::new(ElementType::F32, &[100_000])?;
/// let training = RunSpec::of_arrays(workers(), model).skip_missed(2).grace_period(Duration::from_secs(10));
/// # Ok::<_, silhouette_client::ArrayTypeError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct RunSpec {
    pub(super) round: RoundSpec,
    array: Option<ArrayType>,
    settings: BTreeMap<String, String>,
    min_workers: Option<u32>,
    grace_period: Option<Duration>,
}

impl RunSpec {
    /// A run whose steps are rounds with this spec. It must name the workers, in the same order everywhere, and have no deadline. Its
    /// retention is eight days by default.
    pub const fn new(round: RoundSpec) -> Self {
        Self { round, array: None, settings: BTreeMap::new(), min_workers: None, grace_period: None }
    }

    /// A run in which each worker publishes one array per step, and gets those of all. `round` has only the workers, and perhaps a
    /// retention. **Every reader sees all arrays.**
    pub fn of_arrays(round: RoundSpec, array: ArrayType) -> Self {
        Self { array: Some(array), ..Self::new(round) }
    }

    /// Adds a constant of the computation, as JSON. Nodes compare it as text.
    pub fn setting(mut self, name: impl Into<String>, json: impl Into<String>) -> Self {
        self.settings.insert(name.into(), json.into());
        self
    }

    /// Lets steps go on with this many workers. The others skip the steps that they miss.
    ///
    /// **Each step must then contain all that the workers share.** Workers that add up each step's changes would end with different
    /// results, and nothing would notice. So publish the changed model, and not the change.
    pub const fn skip_missed(mut self, min_workers: u32) -> Self {
        self.min_workers = Some(min_workers);
        self
    }

    /// Sets how long a step that has [its minimum](Self::skip_missed) waits for the other active workers. The default is a minute.
    pub const fn grace_period(mut self, period: Duration) -> Self {
        self.grace_period = Some(period);
        self
    }

    pub(super) fn workers(&self) -> &[String] {
        match &self.round.workers {
            Workers::Named(names) => names,
            Workers::Count(_) => &[],
        }
    }

    pub(super) const fn array(&self) -> Option<&ArrayType> {
        self.array.as_ref()
    }

    /// The number of workers that a step needs.
    pub(super) fn min_workers(&self) -> usize {
        self.min_workers.filter(|count| *count > 0).map_or(self.workers().len(), |count| count as usize)
    }

    pub(super) fn to_wire(&self) -> v1::RunSpec {
        v1::RunSpec {
            round: Some(self.round.to_wire()),
            settings: self.settings.clone().into_iter().collect(),
            array: self.array.as_ref().map(Into::into),
            min_workers: self.min_workers.unwrap_or(0),
            grace_period_ms: self.grace_period.map_or(0, milliseconds),
        }
    }
}
