//! Rounds to measure.

use std::num::NonZeroUsize;

use silhouette_pir::okvs::{CellSeed, HashSeed, Parameters, ValueLayout, encode};
use silhouette_pir::{Database, Plan};

/// Returns a round planned for this many pairs. It holds only one, but its matrix is just as random.
pub(crate) fn round(capacity: u64, value_bytes: u32) -> (Plan, Parameters, Database) {
    let plan = Plan::new(capacity, ValueLayout::Fixed { bytes: value_bytes }, 6).expect("plans");
    let (hash_seed, cell_seed) = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([2; 32]));
    let pairs = [("key", vec![7; value_bytes as usize])];
    let accept = |encoding: &_| plan.accepts(encoding, NonZeroUsize::MIN);
    let encoding = encode(&pairs, plan.shape(), &hash_seed, &cell_seed, NonZeroUsize::MIN, accept).expect("encodes");
    let database = Database::new(&plan, &encoding, NonZeroUsize::MIN).expect("fits");
    (plan, *encoding.parameters(), database)
}
