//! The limits of rounds, and how they change in a running cluster.
//!
//! A round keeps the limits that it was started under. And a limit that was raised applies only to rounds that ask for
//! more than the cluster was founded with, so that the worst case of all others stays as it was.

use std::{borrow::Cow, collections::BTreeMap};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use silhouette_okvs::{MAX_CAPACITY, MAX_VALUE_BYTES};

use super::{FieldViolation, Rejection, Reply, Round, RoundSpec, State};

/// Limits of rounds, and intervals of the leader's timers. Unknown limits in a stored record, written by a later
/// version, are ignored; unknown keys in a configuration are reported where it is read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Limits {
    /// Maximum number of pairs per round (`TOO_MANY_PAIRS`). It also applies to rounds that set no maximum of their
    /// own.
    pub max_pairs: u64,
    /// Maximum value length that a round may allow, in bytes.
    pub max_value_bytes: u32,
    /// Maximum key length, in bytes (`KEY_TOO_LONG`).
    pub max_key_bytes: u32,
    /// Maximum size of an encoded chunk, in bytes (`CHUNK_TOO_LARGE`). It is well below the maximum size of a Raft
    /// message.
    pub max_chunk_bytes: u32,
    /// Maximum number of rounds that are Open or Sealed at the same time (`TOO_MANY_OPEN_ROUNDS`). If only `max_rounds` is
    /// set, this is a sixteenth of it, within 64 to 1,024, or equals a lower one.
    pub max_open_rounds: u32,
    /// Maximum number of rounds, not counting deleted and expired ones (`TOO_MANY_ROUNDS`).
    pub max_rounds: u32,
    /// Maximum number of workers per round.
    pub max_workers: u32,
    /// Maximum size of the pairs that a round may stage and publish, in bytes, including bookkeeping
    /// (`ROUND_TOO_LARGE`). Members hold them in memory while they encode the round.
    pub max_bytes_per_round: u64,
    /// Number of threads per encoding for which a round must fit into memory. Members never use more.
    pub encoding_threads: u32,
    /// How long rounds that set no retention of their own are kept, in milliseconds.
    pub default_retention_ms: u64,
    /// How long the id of a deleted or expired round cannot be reused, in milliseconds (`ROUND_ID_RETIRED`).
    pub tombstone_ms: u64,
    /// How long a worker may pause between chunks before its unfinished publication is dropped, in milliseconds.
    pub staging_idle_ms: u64,
    /// How long to wait for agreement on a round's encoding once a majority of voters has reported, in milliseconds.
    /// Then the round is sealed again with fresh seeds.
    pub reseal_wait_ms: u64,
    /// How many times a round is sealed again before it fails.
    pub max_reseals: u32,
    /// How long members keep a Ready round's pairs for voters that do not hold its encoding yet, in milliseconds.
    pub shred_grace_ms: u64,
}

const SECOND_MS: u64 = 1_000;
const DAY_MS: u64 = 24 * 60 * 60 * SECOND_MS;
const MEBIBYTE: u64 = 1 << 20;

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_pairs: 1 << 20,
            // The longest value whose length takes two bytes in a row.
            max_value_bytes: (1 << 16) - 1,
            max_key_bytes: 1_024,
            max_chunk_bytes: MEBIBYTE as u32,
            max_open_rounds: 1_024,
            max_rounds: 16_384,
            max_workers: 1_024,
            max_bytes_per_round: 256 * MEBIBYTE,
            encoding_threads: 4,
            default_retention_ms: DAY_MS,
            tombstone_ms: DAY_MS,
            staging_idle_ms: 60 * SECOND_MS,
            reseal_wait_ms: 60 * SECOND_MS,
            max_reseals: 3,
            shred_grace_ms: 60 * SECOND_MS,
        }
    }
}

/// A chunk becomes an entry of the Raft log, which is sent in one message and must stay far below the size limit for
/// messages.
pub const MAX_CHUNK_BYTES: u64 = MEBIBYTE;

/// Ten years. Longer times are mistakes.
pub const MAX_MS: u64 = 10 * 365 * DAY_MS;

/// A limit that can change. Its least value is 1.
struct ChangeableLimit {
    name: &'static str,
    greatest: u64,
    get: fn(&Limits) -> u64,
    set: fn(&mut Limits, u64),
}

macro_rules! changeable {
    ($($name:ident: $type:ty, $greatest:expr;)*) => {
        &[$(ChangeableLimit {
            name: stringify!($name),
            greatest: $greatest,
            get: |limits| u64::from(limits.$name),
            set: |limits, value| limits.$name = <$type>::try_from(value).unwrap_or(<$type>::MAX),
        }),*]
    };
}

const CHANGEABLE: &[ChangeableLimit] = changeable! {
    max_pairs: u64, MAX_CAPACITY;
    max_bytes_per_round: u64, u64::MAX;
    max_key_bytes: u32, MAX_CHUNK_BYTES;
    max_value_bytes: u32, MAX_VALUE_BYTES as u64;
    max_workers: u32, u32::MAX as u64;
    max_open_rounds: u32, u32::MAX as u64;
    max_rounds: u32, u32::MAX as u64;
    default_retention_ms: u64, MAX_MS;
};

impl Limits {
    /// The names and values of the limits that can change.
    pub fn changeable(&self) -> impl Iterator<Item = (&'static str, u64)> {
        CHANGEABLE.iter().map(|limit| (limit.name, (limit.get)(self)))
    }

    /// The limit on open rounds that goes with a limit on all rounds. A team may store as many rounds per open one as the cluster.
    pub fn open_rounds_for(max_rounds: u32) -> u32 {
        (max_rounds / 16).clamp(64, 1_024).min(max_rounds)
    }

    /// These limits with some of them changed.
    pub fn with(&self, changes: &BTreeMap<String, u64>) -> Result<Self, Rejection> {
        let (mut changed, mut problems) = (self.clone(), Vec::new());
        for (name, &value) in changes {
            match CHANGEABLE.iter().find(|limit| limit.name == name) {
                Some(limit) if (1..=limit.greatest).contains(&value) => (limit.set)(&mut changed, value),
                Some(limit) => problems.push(format!("{name} must be 1 to {}, not {value}", limit.greatest)),
                None => {
                    let names: Vec<_> = CHANGEABLE.iter().map(|limit| limit.name).collect();
                    problems.push(format!("{name} is not one of the limits that can change: {}", names.join(", ")));
                }
            }
        }
        let Self { max_open_rounds, max_rounds, .. } = changed;
        if max_open_rounds > max_rounds {
            problems
                .push(format!("max_open_rounds ({max_open_rounds}) must not be more than max_rounds ({max_rounds})"));
        }
        let violations: Vec<_> =
            problems.into_iter().map(|sentence| FieldViolation { field: "limits", sentence }).collect();
        if violations.is_empty() { Ok(changed) } else { Err(Rejection::InvalidRequest { violations }) }
    }
}

/// The advice that follows a refusal because of this limit.
pub(super) fn how_to_raise(limit: &str) -> String {
    format!("an administrator can raise the limit with `silhouettectl cluster limits {limit}=N`")
}

impl State {
    /// The cluster's current limits.
    pub fn limits(&self) -> &Limits {
        self.cluster.changed_limits.as_ref().unwrap_or(&self.cluster.limits)
    }

    /// The limits that apply to a round.
    pub fn limits_of<'a>(&'a self, round: &'a Round) -> &'a Limits {
        round.record.limits.as_deref().unwrap_or(&self.cluster.limits)
    }

    /// The limits for a new round with this valid spec; `None` if they are those that the cluster was founded with.
    pub(super) fn limits_for(&self, spec: &RoundSpec) -> Option<Box<Limits>> {
        let (founding, mut limits) = (&self.cluster.limits, self.limits().clone());
        let states_its_size =
            spec.max_key_bytes.is_some() || spec.max_pairs.is_some_and(|pairs| pairs > founding.max_pairs);
        if !states_its_size {
            limits.max_bytes_per_round = limits.max_bytes_per_round.min(founding.max_bytes_per_round);
        }
        limits.max_pairs = limits.max_pairs.min(founding.max_pairs.max(spec.max_pairs.unwrap_or(0)));
        limits.max_workers = limits.max_workers.min(founding.max_workers.max(spec.expected.workers()));
        limits.max_key_bytes = spec.max_key_bytes.unwrap_or(limits.max_key_bytes.min(founding.max_key_bytes));
        (limits != *founding).then(|| Box::new(limits))
    }

    /// Likewise, whether or not they are those that the cluster was founded with.
    pub(super) fn limits_at_start(&self, spec: &RoundSpec) -> Cow<'_, Limits> {
        self.limits_for(spec).map_or(Cow::Borrowed(&self.cluster.limits), |limits| Cow::Owned(*limits))
    }

    /// The cluster's limits after these changes. From version 9 on, a lower `max_rounds` takes `max_open_rounds` along.
    pub fn limits_with(&self, changes: &BTreeMap<String, u64>) -> Result<Limits, Rejection> {
        let mut limits = self.limits().clone();
        let lowered = changes.get("max_rounds").and_then(|rounds| u32::try_from(*rounds).ok());
        if let Some(rounds) = lowered.filter(|rounds| self.marks_rounds() && *rounds < limits.max_open_rounds) {
            limits.max_open_rounds = Limits::open_rounds_for(rounds);
        }
        limits.with(changes)
    }

    pub(super) fn set_limits(&mut self, changes: &BTreeMap<String, u64>) -> Result<Reply, Rejection> {
        self.cluster.changed_limits = Some(self.limits_with(changes)?);
        Ok(Reply::Done)
    }
}
