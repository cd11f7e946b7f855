//! The flags of `round start` that make lookups cheaper, and the traffic that follows from them.
//!
//! A test of the manual runs these flags on a real node, and compares the bytes that it counts with the published ones.

use anyhow::Result;
use silhouette_pir::{HintSize, Method, Plan, choose_method, okvs::ValueLayout, padded_lookups};

use crate::rounds::{EXPECTED_LOOKUPS, Size};

/// The pairs of the round.
pub const MILLION: Size = Size { log_pairs: 20, value_bytes: 8 };

/// An allowance for what the protocol adds to a call, in bytes.
const FRAMING_BYTES: u64 = 1_000;

/// The options of a round of a million numbers.
#[derive(Debug, Clone, Copy)]
pub struct Tuning {
    /// The flags besides `--workers` and `--max-pairs`.
    pub flags: &'static str,
    values: ValueLayout,
    hint_size: HintSize,
    /// The queries of a call with one key.
    pub expected_lookups: u32,
}

/// A round without further flags.
pub const DEFAULT: Tuning = Tuning {
    flags: "",
    values: ValueLayout::Variable { max_bytes: 64 },
    hint_size: HintSize::Full,
    expected_lookups: EXPECTED_LOOKUPS,
};
const NUMBERS: Tuning = Tuning { flags: "--value-type u64", values: ValueLayout::Fixed { bytes: 8 }, ..DEFAULT };
const SMALL_HINT: Tuning = Tuning { flags: "--value-type u64 --small-hint", hint_size: HintSize::Small, ..NUMBERS };
/// The round in which a single lookup takes the fewest bytes.
pub const TUNED: Tuning =
    Tuning { flags: "--value-type u64 --small-hint --expected-lookups 1", expected_lookups: 1, ..SMALL_HINT };

/// Each adds a flag to the one before.
pub const TUNINGS: [Tuning; 4] = [DEFAULT, NUMBERS, SMALL_HINT, TUNED];

impl Tuning {
    /// The dimensions of the round.
    pub fn plan(self) -> Result<Plan> {
        Ok(Plan::with_hint_size(MILLION.pairs(), self.values, self.expected_lookups, self.hint_size)?)
    }

    /// The traffic of a new client that looks up this many keys in one call. It downloads the round if that is cheaper.
    pub fn first_kilobytes(self, keys: u64) -> Result<f64> {
        let (plan, lookups) = (self.plan()?, padded_lookups(keys, self.expected_lookups));
        Ok(match choose_method(&plan, lookups, true) {
            Method::Queries => plan.hint_bytes() as f64 / 1e3 + call_kilobytes(&plan, lookups),
            Method::Download => plan.encoding_bytes() as f64 / 1e3,
        })
    }
}

/// The traffic of a call with this many queries, by a client that has the hint.
pub fn call_kilobytes(plan: &Plan, queries: u64) -> f64 {
    (queries * (plan.query_bytes() + plan.answer_bytes()) + FRAMING_BYTES) as f64 / 1e3
}
