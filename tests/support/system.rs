//! Faults, load and observations for the tests in tests/system and tests/released.

pub mod alteration;
pub mod checkers;
pub mod collector;
pub mod damage;
pub mod faults;
pub mod forgery;
pub mod frames;
pub mod histories;
pub mod load;
pub mod parties;
pub mod relay;
pub mod search;
pub mod states;

use std::ops::RangeInclusive;

use anyhow::{Context as _, Result};

/// Whether the tests run at their full size, as `make soak` asks with `SILHOUETTE_SOAK=1`.
pub fn is_soak() -> bool {
    std::env::var_os("SILHOUETTE_SOAK").is_some()
}

/// The seeds of schedules: the one that `SILHOUETTE_SEED` names, or else the first `few`, or `many` in `make soak`.
pub fn seeds(few: u64, many: u64) -> Result<RangeInclusive<u64>> {
    match std::env::var("SILHOUETTE_SEED") {
        Ok(seed) => seed.parse().map(|seed| seed..=seed).context("SILHOUETTE_SEED is not a number"),
        Err(_) => Ok(1..=if is_soak() { many } else { few }),
    }
}
