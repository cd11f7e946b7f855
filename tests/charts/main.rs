//! The Helm charts in `charts/`: what they render, what they refuse, and whether a real API server takes it.
//!
//! Files that a program writes (golden templates, READMEs) are compared; `make docs-charts` regenerates them. Review
//! the difference.

mod accepted;
mod chart;
mod definition;
mod fields;
mod flags;
mod golden;
mod health;
mod helm_test;
mod metadata;
mod monitoring;
mod permissions;
mod refused;
mod released;
