//! What a computation will publish, and what it costs.

use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use super::{Ends, Epsilon, Form};
use crate::migration::Revision;

/// The releases of an algorithm, declared before the first is drawn. All of it is public, and workers must agree on it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent properties")]
pub struct Plan {
    pub(crate) algorithm: String,
    pub(crate) epsilon: Epsilon,
    pub(crate) releases: Vec<PlannedRelease>,
    /// Whether its rounds may get a prefix, if an earlier algorithm of the run has used their names.
    pub(crate) may_be_renamed: bool,
    /// Whether it finds core numbers from the values of neighbours, of which a worker with queries reads only some.
    pub(crate) reads_neighbours: bool,
    /// Whether its first release may take all of epsilon in place of the others, if a worker makes queries.
    pub(crate) may_merge: bool,
    /// Whether its rounds are packed even if the run is not.
    pub(crate) is_packed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct PlannedRelease {
    pub(crate) round: String,
    pub(crate) epsilon: Epsilon,
    pub(crate) form: Form,
    pub(crate) ends: Ends,
}

/// What a release was drawn for, as its ledger records it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Purpose {
    pub(crate) algorithm: String,
    pub(crate) epsilon: Epsilon,
    pub(crate) releases: usize,
    /// The keyed digest of the partition.
    pub(crate) part: String,
}

/// A plan that a worker's ledger has checked, and that the worker puts to the others.
#[derive(Debug, Clone)]
pub struct Proposal {
    /// The plan, with the names that its rounds have in the run.
    pub(crate) plan: Plan,
    /// What is put before the names of the rounds.
    pub(crate) prefix: String,
    pub(crate) purpose: Purpose,
    /// What the releases that have not been drawn yet cost.
    pub(crate) cost: Epsilon,
    /// Whether the ledger has that much left. If not, the others are told, so that they do not wait.
    pub(crate) can_pay: bool,
    pub(crate) standing: Standing,
    /// What the workers of a run over a cluster have settled on, once they have agreed.
    pub(crate) settlement: OnceLock<Features>,
}

/// What a worker offers, or what all workers of an agreement have in common.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Features {
    #[serde(flatten)]
    pub(crate) revision: Revision,
    /// The releases of the plan are [merged](Plan::may_merge).
    pub(crate) merges: bool,
    /// Rounds that no worker queries are plain. Only stored runs lack this.
    pub(crate) has_plain_rounds: bool,
}

impl Proposal {
    /// What the workers have in common; nothing unless they have agreed.
    pub(crate) fn features(&self) -> Features {
        self.settlement.get().copied().unwrap_or_default()
    }

    /// The plan that the workers carry out.
    pub(crate) fn agreed_plan(&self) -> Plan {
        if self.features().merges { self.plan.merged() } else { self.plan.clone() }
    }
}

/// How far a worker has come with a plan before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// Nothing has been drawn.
    New,
    /// The first release has been drawn.
    Resumed,
    /// The first release has been drawn without a plan.
    Unplanned,
}

impl Plan {
    /// The plan of an algorithm that costs `epsilon` in all, so far without releases.
    pub fn new(algorithm: impl Into<String>, epsilon: Epsilon) -> Self {
        Self {
            algorithm: algorithm.into(),
            epsilon,
            releases: Vec::new(),
            may_be_renamed: true,
            reads_neighbours: false,
            may_merge: false,
            is_packed: false,
        }
    }

    /// The plan of one release, whose round keeps its name, so that it can be read by that name from the run.
    pub fn of_one_release(round: &str, epsilon: Epsilon) -> Self {
        Self::new(format!("release {round}"), epsilon).with_fixed_names().release(round, epsilon)
    }

    /// Lets the rounds keep their names, so that they can be read from the run. The ledger then refuses the plan if an
    /// earlier algorithm of the run has used one of the names.
    #[must_use]
    pub fn with_fixed_names(self) -> Self {
        Self { may_be_renamed: false, ..self }
    }

    /// [Packs](crate::Run::packed) the rounds of this plan, whatever the run does with others.
    #[must_use]
    pub fn packed(self) -> Self {
        Self { is_packed: true, ..self }
    }

    /// Adds a release with one value for each vertex.
    #[must_use]
    pub fn release(self, round: impl Into<String>, epsilon: Epsilon) -> Self {
        self.with(round, epsilon, Form::Vertices(1), Ends::Both)
    }

    /// Adds a release that counts some of the neighbours of each vertex. [Packed](crate::Run::packed) rounds then need
    /// only two or three bytes for a value; any that is greater than the number of vertices may be lowered.
    #[must_use]
    pub fn release_of_counts(self, round: impl Into<String>, epsilon: Epsilon) -> Self {
        self.with(round, epsilon, Form::Bounded(1), Ends::Both)
    }

    /// Adds a release with this many totals for each worker; see [`add_up`](crate::Computation::add_up).
    #[must_use]
    pub fn totals(self, round: impl Into<String>, epsilon: Epsilon, count: usize) -> Self {
        self.with(round, epsilon, Form::Totals(count), Ends::Both)
    }

    pub(crate) fn with(mut self, round: impl Into<String>, epsilon: Epsilon, form: Form, ends: Ends) -> Self {
        self.releases.push(PlannedRelease { round: round.into(), epsilon, form, ends });
        self
    }

    /// Whether workers must know who has which vertex.
    pub(crate) fn needs_owners(&self) -> bool {
        self.releases.iter().any(|release| release.form.needs_owners())
    }

    /// Whether a release shows an edge at one end only.
    pub(crate) fn is_one_ended(&self) -> bool {
        self.releases.iter().any(|release| release.ends == Ends::Earlier)
    }

    /// The name of the first round.
    pub(crate) fn first_round(&self) -> &str {
        self.releases.first().map_or("", |release| &release.round)
    }

    /// The plan with only its first release, which costs as much as all did.
    pub(super) fn merged(&self) -> Self {
        let epsilon = self.releases.iter().map(|release| release.epsilon).sum();
        let first = self.releases.iter().take(1).map(|first| PlannedRelease { epsilon, ..first.clone() });
        Self { releases: first.collect(), ..self.clone() }
    }

    pub(super) fn with_prefix(&self, prefix: &str) -> Self {
        let mut plan = self.clone();
        plan.releases.iter_mut().for_each(|release| release.round.insert_str(0, prefix));
        plan
    }
}
