//! Tests of the objects of a resource, as sent to the API server. The expected objects are in `snapshots/`.

mod golden;
mod lists;
mod rules;

use serde_json::Value;

use super::Children;
use crate::{api::SilhouetteCluster, observed::Child};

/// A resource with only the required fields.
const MINIMAL: &str = include_str!("tests/minimal.yaml");

/// A resource with all fields.
const FULL: &str = include_str!("tests/full.yaml");

/// A resource with TLS, and otherwise only the required fields.
const TLS: &str = include_str!("tests/tls.yaml");

const CHILDREN: [Child; 6] = [
    Child::ServiceAccount,
    Child::ConfigMap,
    Child::HeadlessService,
    Child::Service,
    Child::RetrievalService,
    Child::NetworkPolicy,
];

fn cluster(text: &str) -> SilhouetteCluster {
    serde_yaml::from_str(text).expect("a resource")
}

fn children(cluster: &SilhouetteCluster) -> Children {
    Children::of(cluster).expect("all objects")
}

fn set(children: &Children, replicas: u32) -> Value {
    children.stateful_set(replicas).expect("a template")
}

/// Every object of a resource, with the name of its snapshot.
fn objects(cluster: &SilhouetteCluster) -> Vec<(&'static str, Value)> {
    let children = children(cluster);
    let others = CHILDREN.into_iter().filter_map(|child| Some((child.as_str(), children.apply(child)?)));
    others.chain([("statefulset", set(&children, 3)), ("poddisruptionbudget", children.budget(2))]).collect()
}
