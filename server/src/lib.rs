//! A Silhouette node: stores the pairs that workers publish in rounds, encodes each round, and answers private queries.
//!
//! A pure replicated state machine ([`state`]) is driven by Raft ([`consensus`]) on top of a data directory
//! ([`storage`]) and connections to the other members ([`transport`]). [`encoding`] encodes sealed rounds, fetches
//! encodings from other members and holds them. A [`node`] has three addresses, each with its module: [`client_api`],
//! `peer_api` and `http_api`. [`readiness`] decides whether it is ready for calls, and [`daemon`] starts and stops it
//! according to its [`config`].
//!
//! The same program also runs as a `mirror`, which has no member and only answers lookups.

mod access;
mod audit;
mod cache_misses;
mod call_layer;
pub mod client_api;
pub mod config;
pub mod consensus;
pub mod daemon;
mod date_header;
pub mod encoding;
pub mod error;
mod http_api;
pub(crate) mod limits;
pub mod memory_shares;
mod mirror;
pub mod node;
pub(crate) mod peer_api;
pub mod process;
pub mod readiness;
mod sealing;
pub mod storage;
mod tasks;
pub mod telemetry;
pub mod transport;

pub use silhouette_state::{self as state, ids};
