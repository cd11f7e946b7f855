//! Compares the objects with snapshots. `INSTA_UPDATE=always` updates them; review the differences afterwards.
//!
//! The pod templates are those that release 0.10 applies. If one changes, every cluster restarts its pods when the operator
//! is updated.

use super::{FULL, MINIMAL, TLS, cluster, objects};

#[test]
fn the_objects_of_a_minimal_resource() {
    compare("minimal", MINIMAL);
}

#[test]
fn the_objects_of_a_resource_with_all_fields() {
    compare("full", FULL);
}

fn compare(kind: &str, text: &str) {
    for (name, object) in objects(&cluster(text)) {
        insta::assert_yaml_snapshot!(format!("{kind}-{name}"), object);
    }
}

/// What differs from a resource without TLS.
#[test]
fn the_objects_of_a_resource_with_tls() {
    for (name, object) in objects(&cluster(TLS)) {
        if ["statefulset", "configmap", "headless-service"].contains(&name) {
            insta::assert_yaml_snapshot!(format!("tls-{name}"), object);
        }
    }
}
