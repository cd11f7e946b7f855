//! Every field of a SilhouetteCluster can be set by values.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::Value;
use silhouette_tests::documentation::page::root;

use crate::chart::{CLUSTER, the, yaml};

/// Paths of all fields of a schema; those of a list's items follow it.
fn fields_of_schema(schema: &Value, path: &str, fields: &mut BTreeSet<String>) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        fields_of_schema(field, &path, fields);
        fields_of_schema(&field["items"], &path, fields);
        fields.insert(path);
    }
}

/// Paths of all fields of a value, likewise.
fn fields_of_value(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        fields_of_value(item, path, fields);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        fields_of_value(field, &path, fields);
        fields.insert(path);
    }
}

#[test]
fn every_field_of_a_spec_can_be_set() -> Result<()> {
    let definition = yaml(&root().join("crds/silhouetteclusters.yaml"))?;
    let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let [mut there, mut set] = [BTreeSet::new(), BTreeSet::new()];
    fields_of_schema(schema, "spec", &mut there);
    // Some fields exclude each other.
    for values in [CLUSTER.full_values(), CLUSTER.full_values().replace("full-values", "provided-values")] {
        let objects = CLUSTER.objects(&["--values", &values])?;
        fields_of_value(&the(&objects, "SilhouetteCluster")?["spec"], "spec", &mut set);
    }
    ensure!(there.len() > 50, "the schema was not read");
    let missing: Vec<_> = there.difference(&set).collect();
    ensure!(missing.is_empty(), "ci/full-values.yaml or the template leaves these out: {missing:?}");
    Ok(())
}

#[test]
fn what_is_merged_over_the_pods_arrives_as_it_was_written() -> Result<()> {
    let flags = ["--values", &CLUSTER.full_values()];
    let objects = CLUSTER.objects(&flags)?;
    let template = &the(&objects, "SilhouetteCluster")?["spec"]["podTemplate"];
    let values = CLUSTER.yaml("ci/full-values.yaml")?;
    // An empty object and a null are meaningful there.
    ensure!(template == &values["podTemplate"], "{template:#}");
    Ok(())
}
