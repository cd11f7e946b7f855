//! Rounds to measure.

use std::num::NonZeroUsize;

use silhouette_pir::okvs::{CellSeed, HashSeed, Parameters, ValueLayout, encode};
use silhouette_pir::{Database, Plan};

/// A round as it is planned for this many pairs, with one pair in it: the rest of its matrix is as random as ever.
pub(crate) fn round(capacity: u64, value_bytes: u32) -> (Plan, Parameters, Database) {
    let plan = Plan::new(capacity, ValueLayout::Fixed { bytes: value_bytes }, 6).expect("plans");
    let (hash_seed, cell_seed) = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([2; 32]));
    let pairs = [("key", vec![7; value_bytes as usize])];
    let accept = |encoding: &_| plan.accepts(encoding, NonZeroUsize::MIN);
    let encoding = encode(&pairs, plan.shape(), &hash_seed, &cell_seed, NonZeroUsize::MIN, accept).expect("encodes");
    let database = Database::new(&plan, &encoding, NonZeroUsize::MIN).expect("fits");
    (plan, *encoding.parameters(), database)
}
