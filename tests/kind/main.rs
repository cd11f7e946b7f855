//! A real Kubernetes, from installing to a looked-up value: a file for each promise. See `silhouette_tests::kind` for
//! where it runs. The ignored tests take minutes each; `make soak-kubernetes` runs them.

mod applying;
mod click_model;
mod computing;
mod correcting;
mod disks;
mod failures;
mod installing;
mod keeping;
mod machines;
mod mirroring;
mod mistakes;
mod monitoring;
mod publishing;
mod reaching;
mod recovering;
mod refreshing;
mod resizing;
mod resting;
mod restoring;
mod rolling;
mod securing;
mod shortest_paths;
mod sidecar;
mod snapshots;
mod teams;
mod volumes;
