//! Every field of a SilhouetteCluster can be set by values.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::Value;
use silhouette_tests::documentation::page::root;

use crate::chart::{CLUSTER, Chart, only, yaml};

/// Collects the paths of all fields of a schema. The fields of a list's items count as fields of the list.
fn fields_of_schema(schema: &Value, path: &str, fields: &mut BTreeSet<String>) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        fields_of_schema(field, &path, fields);
        fields_of_schema(&field["items"], &path, fields);
        fields.insert(path);
    }
}

/// Collects the paths of all fields of a value, in the same form.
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
    let [mut defined, mut set] = [BTreeSet::new(), BTreeSet::new()];
    fields_of_schema(schema, "spec", &mut defined);
    // Some fields exclude each other.
    for values in [CLUSTER.full_values(), CLUSTER.full_values().replace("full-values", "provided-values")] {
        let objects = CLUSTER.objects(&["--values", &values])?;
        fields_of_value(&only(&objects, "SilhouetteCluster")?["spec"], "spec", &mut set);
    }
    ensure!(defined.len() > 50, "the schema was not read");
    let missing: Vec<_> = defined.difference(&set).collect();
    ensure!(missing.is_empty(), "ci/full-values.yaml or the template leaves these out: {missing:?}");
    Ok(())
}

#[test]
fn the_pod_template_is_passed_on_unchanged() -> Result<()> {
    let flags = ["--values", &CLUSTER.full_values()];
    let objects = CLUSTER.objects(&flags)?;
    let template = &only(&objects, "SilhouetteCluster")?["spec"]["podTemplate"];
    let values = CLUSTER.yaml("ci/full-values.yaml")?;
    // An empty object and a null are meaningful there.
    ensure!(template == &values["podTemplate"], "{template:#}");
    Ok(())
}

/// Flags with which the chart renders every kind of object.
const EXPOSED: [&str; 2] = [
    "--set",
    "tls.mode=Managed,loadBalancer.enabled=true,network.advertisedAddress=a:1,grpcRoute.parentRefs[0].name=public",
];

#[test]
fn every_object_of_a_release_inherits_labels_and_annotations() -> Result<()> {
    let inherited =
        r#"inheritedMetadata={"labels": {"team": "no", "helm.sh/chart": "x"}, "annotations": {"cost": "7"}}"#;
    let objects = CLUSTER.objects(&[&EXPOSED[..], &["--set-json", inherited]].concat())?;
    ensure!(objects.len() == 9, "there are {} objects", objects.len());
    for object in objects {
        let (labels, annotations) = (&object["metadata"]["labels"], &object["metadata"]["annotations"]);
        ensure!(labels["team"] == "no" && annotations["cost"] == "7" && labels["helm.sh/chart"] != "x", "{object:#}");
    }
    Ok(())
}

#[test]
fn names_that_look_like_other_types_stay_strings() -> Result<()> {
    let chart = Chart { release: "true", namespace: "2026", ..CLUSTER };
    for object in chart.objects(&EXPOSED)? {
        let text = object.to_string();
        let is_retyped = ["name", "instance", "cluster"].iter().any(|field| text.contains(&format!("{field}\":true")));
        ensure!(!is_retyped && object["metadata"]["namespace"] == "2026", "{object:#}");
    }
    Ok(())
}
