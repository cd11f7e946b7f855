//! Faults, load and observations for the tests in tests/system and tests/released.

pub mod checkers;
pub mod collector;
pub mod damage;
pub mod faults;
pub mod forgery;
pub mod frames;
pub mod load;
pub mod parties;
pub mod search;
pub mod states;

/// Whether the tests run at their full size, as `make soak` asks with `SILHOUETTE_SOAK=1`.
pub fn is_soak() -> bool {
    std::env::var_os("SILHOUETTE_SOAK").is_some()
}
