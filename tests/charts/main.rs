//! The Helm charts in `charts/` and the manifests in `deploy/`: what they contain, which values the charts refuse, and
//! whether a real API server accepts them.
//!
//! Generated files (golden templates, READMEs, the manifest) must be up to date. `make docs-charts` regenerates them;
//! review the difference.

mod accepted;
mod chart;
mod definition;
mod examples;
mod fields;
mod flags;
mod golden;
mod health;
mod helm_test;
mod manifest;
mod metadata;
mod mirrors;
mod monitoring;
mod permissions;
mod refused;
mod releases;
