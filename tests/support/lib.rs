//! What the tests in the neighbouring folders share: a module for each folder, and one for `promtool`.
//!
//! Nodes are run by [`silhouette_harness`].

pub mod documentation;
pub mod kind;
pub mod kubernetes;
pub mod promtool;
pub mod system;

use silhouette_features as _;
