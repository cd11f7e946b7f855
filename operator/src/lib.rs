//! The Silhouette operator: creates and maintains the cluster that a `SilhouetteCluster` describes.
//!
//! ```text
//!   API server, nodes ──observe──> Observed ──plan (pure)──> Plan ──carry out──> one step ──> again
//!                                      ^ Desired, of the resource's spec            │
//!                                      └─────────────────────────────────────────────┘
//! ```
//!
//! # Invariants
//! - [`plan::plan`] is pure: the same input gives the same plan. A pass carries out at most one step: the first one
//!   that no guard refuses ([`plan::GUARDS`]).
//! - The nodes' disks are the source of truth. The resource's status and annotations are only a cache.
//! - A deletion or eviction names the object's uid and version; a membership change names the cluster and the index of
//!   the observed configuration. So a step that was planned from a stale observation changes nothing.
//! - Before the operator removes a claim that has a volume, scales down the StatefulSet or lowers the budget, it marks the object as
//!   released. A pass that still needs the object removes the mark.

pub mod api;
pub mod connection;
pub mod context;
pub mod controller;
pub mod desired;
pub mod execute;
pub mod ids;
pub mod labels;
pub mod lease;
mod migration;
pub mod nodes;
pub mod observe;
pub mod observed;
mod outcome;
mod ownership;
pub mod plan;
pub mod report;
pub mod resources;
pub mod status;
pub mod telemetry;
pub mod tls;
mod warnings;

#[cfg(test)]
mod fixture;

#[cfg(test)]
mod mock_api_server;
