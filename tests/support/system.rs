//! Faults, load and observations for the tests in tests/system and tests/released.

pub mod alteration;
pub mod caches;
pub mod checkers;
pub mod collector;
pub mod damage;
pub mod ended_rounds;
pub mod faults;
pub mod forgery;
pub mod frames;
pub mod histories;
pub mod load;
pub mod parties;
pub mod places;
pub mod recording;
pub mod recovery;
pub mod relay;
pub mod search;
pub mod states;

use std::{cell::Cell, ops::Range};

use anyhow::{Context as _, Result};

/// Whether the tests run at their full size, as `make soak` asks with `SILHOUETTE_SOAK=1`.
pub fn is_soak() -> bool {
    std::env::var_os("SILHOUETTE_SOAK").is_some()
}

/// The seeds of schedules: the first `few`, or the one in `SILHOUETTE_SEED`, or `SILHOUETTE_SCHEDULES` seeds from that one on.
pub fn seeds(few: u64) -> Result<Range<u64>> {
    let number = |name: &str| {
        let text = std::env::var(name).ok();
        text.map(|text| text.parse::<u64>().with_context(|| format!("{name} is not a number"))).transpose()
    };
    let (first, count) = number("SILHOUETTE_SEED")?.map_or((1, few), |seed| (seed, 1));
    Ok(first..first + number("SILHOUETTE_SCHEDULES")?.unwrap_or(count))
}

/// A seed for one random input, such as a list's salts. It works like the one of `silhouette_fuzz`, whose counting allocator
/// the system tests do without.
pub fn next_seed() -> Result<u64> {
    thread_local!(static DRAWN: Cell<u64> = const { Cell::new(0) });
    Ok(seeds(1)?.start.rotate_left(32) ^ DRAWN.replace(DRAWN.get() + 1))
}
