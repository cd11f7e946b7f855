//! A real Kubernetes cluster of kind, with the charts in it: scheduler, kubelets, volumes, Services and name resolution
//! are real.
//!
//! Tests run inside the cluster's network (see `kind/inside.sh`), so they reach Services and pods by name, as
//! pods do. The operator's chart is installed once, and every test has a namespace of its own.

mod faults;
mod job;
mod operator;
mod platform;
mod pod_watcher;
mod programs;
mod sandbox;
mod terminal;

pub use job::Job;
pub use operator::{
    OPERATOR, SYSTEM, install_operator, machine_of_operator, operator_metric, until_observed_again, without_operator,
};
pub use platform::{Gateway, ListSource, Prometheus, Traefik, install_definitions};
pub use pod_watcher::{PodWatcher, Roll};
pub use programs::{docker, helm, kind, kubectl, kubectl_with};
pub use sandbox::{NAME, Sandbox, cluster_id, condition, until_met};
pub use terminal::{Terminal, ensure_printed};
