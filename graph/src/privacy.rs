//! Noise, and what it costs.
//!
//! # What is accounted for
//! A vertex knows its own neighbours only, and all that is published is public. An edge stands in the lists of both of
//! its ends. [`Epsilon`] is what an edge costs over both: each list has half of it.
//!
//! A release adds noise to a value of each vertex. The value may depend on the vertex's own list and on what is public,
//! and one edge more in that list changes it by at most the declared [`Sensitivity`] *d*. With discrete Laplace noise of
//! scale 2 *d* / epsilon, any output is then at most exp(epsilon / 2) times as likely with the edge as without. Both ends
//! together give exp(epsilon), and the epsilons of releases add up, also if a later release uses the public results of
//! earlier ones (Dwork and Roth, The Algorithmic Foundations of Differential Privacy, section 3.5).
//!
//! A worker may also add up what its vertices contribute, and add noise once to each *total*. The sensitivity is then
//! the most by which one edge more in one list changes all totals together.
//!
//! If a public order decides which end of an edge a release uses, the other end reveals nothing, so half the noise is
//! enough. Both ledgers still record epsilon. They must do so before that release is published, or the later end could
//! leave and spend the same budget elsewhere. So such a plan is charged as a whole with its first release. The order
//! must come from a release of the plan, which can be read only once all workers have published it, and so have paid.
//!
//! # Invariants
//! - Only a [`Ledger`] makes [`Private`] values, and only these can be published.
//! - A release is drawn as a whole, stored and charged before any of it can be published. Repeating it after a crash
//!   gives the same values, for one charge.
//! - A ledger's directory has only public values: its digests have a key, which is in a file beside it.
//! - Noise comes from the operating system's randomness, through integers and rationals only: floating-point noise shows
//!   the exact value in its last bits (Mironov, On Significance of the Least Significant Bits for Differential Privacy,
//!   CCS 2012).

mod epsilon;
mod error;
mod flips;
mod key;
mod laplace;
mod layout;
mod ledger;
mod plan;
mod randomness;
mod records;

pub use epsilon::{Epsilon, EpsilonError};
pub use error::LedgerError;
pub(crate) use flips::Flips;
pub(crate) use layout::{Form, Layout, VALUE_BYTES};
pub(crate) use ledger::Draft;
pub use ledger::Ledger;
pub(crate) use plan::{Features, PlannedRelease, Standing};
pub use plan::{Plan, Proposal};
pub(crate) use records::Attempt;
pub use records::Entry;

/// How much one edge more or less in a vertex's list can change the vertex's value, given what is public.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sensitivity {
    /// By at most this much, at each vertex.
    Same(u64),
    /// By at most this much, for each vertex in order. These numbers must be public.
    Each(Vec<u64>),
}

impl Sensitivity {
    /// The sensitivity of counts of neighbours.
    pub const ONE: Self = Self::Same(1);

    /// The greatest sensitivity that the noise can be drawn for, so that its scale fits into 64 bits.
    pub const MAX: u64 = 1 << 40;

    fn of(&self, vertex: usize) -> Option<u64> {
        let sensitivity = match self {
            Self::Same(sensitivity) => Some(sensitivity),
            Self::Each(sensitivities) => sensitivities.get(vertex),
        };
        sensitivity.copied().filter(|sensitivity| (1..=Self::MAX).contains(sensitivity))
    }
}

/// At which ends of an edge a release shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub(crate) enum Ends {
    Both,
    /// Only the end that comes first in an order, which an earlier release of the plan has made public.
    Earlier,
}

impl Ends {
    /// What a release with the same noise would cost if it showed an edge at both ends.
    pub(crate) const fn at_both(self, epsilon: Epsilon) -> Epsilon {
        match self {
            Self::Both => epsilon,
            Self::Earlier => epsilon.percent(200),
        }
    }
}

/// The variance of the noise that a release adds to a value of this sensitivity.
pub(crate) fn noise_variance(sensitivity: u64, epsilon: Epsilon) -> f64 {
    // That is 2 q / (1 - q)^2 for q = exp(-1 / scale).
    0.5 / (epsilon.to_f64() / (4.0 * sensitivity as f64)).sinh().powi(2)
}

/// Values that may be published: a ledger has added noise and accounted for it.
///
/// They belong to one round of one run, and have one or several numbers for each vertex of a partition, or for the
/// partition as a whole.
#[derive(Debug, Clone, Eq)]
pub struct Private {
    round: String,
    pub(crate) layout: Layout,
    values: Vec<i64>,
    pub(crate) drawing: Drawing,
    /// Whether its ledger outlives the process.
    pub(crate) is_durable: bool,
}

/// When the noise of a release was drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Drawing {
    Now,
    Earlier,
    EarlierForOtherValues,
}

impl PartialEq for Private {
    fn eq(&self, other: &Self) -> bool {
        (&self.round, self.width(), &self.values) == (&other.round, other.width(), &other.values)
    }
}

impl Private {
    /// The name of the round that they are published in.
    pub fn round(&self) -> &str {
        &self.round
    }

    /// How many values each vertex has; 0 if they belong to the partition as a whole.
    pub const fn width(&self) -> usize {
        match self.layout {
            Layout::Vertices { width, .. } => width,
            Layout::Workers(_) => 0,
        }
    }

    /// Whether they can be those of a partition with this many vertices.
    pub(crate) const fn fits(&self, vertices: usize) -> bool {
        self.layout.fits(vertices, self.values.len())
    }

    /// The values, vertex by vertex.
    pub fn values(&self) -> &[i64] {
        &self.values
    }

    /// Whether the ledger had drawn this release before, from other numbers than it was given now. Those were ignored.
    pub fn is_outdated(&self) -> bool {
        self.drawing == Drawing::EarlierForOtherValues
    }

    pub(crate) fn digest(&self) -> blake3::Hash {
        digest(&self.values)
    }
}

fn digest(values: &[i64]) -> blake3::Hash {
    blake3::hash(values.iter().map(|value| value.to_le_bytes()).collect::<Vec<_>>().as_flattened())
}
