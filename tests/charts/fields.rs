//! Every field of a SilhouetteCluster can be set by values.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use silhouette_tests::documentation::page::root;

use crate::chart::{CLUSTER, Chart, helm, of_kind, only, yaml};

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

#[test]
fn a_tls_route_leads_to_the_cluster_and_one_to_each_pod() -> Result<()> {
    let values = "tls.mode=Managed,tlsRoute.parentRefs[0].name=public,tlsRoute.hostname=db.example";
    let pods = r#"network.advertisedAddress="{pod}.db.example:443""#;
    let objects = CLUSTER.objects(&["--set", values, "--set-json", pods])?;
    let target =
        |route: &&Value| json!([route["spec"]["hostnames"][0], route["spec"]["rules"][0]["backendRefs"][0]["name"]]);
    let routes: Value = of_kind(&objects, "TLSRoute").iter().map(target).collect();
    let of_pod = |pod| json!([format!("demo-{pod}.db.example"), format!("demo-{pod}-external")]);
    ensure!(routes == json!([["db.example", "demo"], of_pod(0), of_pod(1), of_pod(2)]), "{routes}");
    let services = of_kind(&objects, "Service");
    ensure!(services.len() == 3 && services.iter().all(|service| service["spec"]["type"].is_null()), "{services:?}");
    ensure!(only(&objects, "SilhouetteCluster")?["spec"]["tls"]["names"] == json!(["db.example"]));
    Ok(())
}

#[test]
fn a_route_beside_a_list_of_clients_warns_that_the_gateway_must_be_on_it() -> Result<()> {
    let chart = CLUSTER.path().display().to_string();
    let route = "tls.mode=Managed,grpcRoute.parentRefs[0].name=public";
    let with_clients = format!("{route},networkPolicy.clients[0].podSelector.matchLabels.app=worker");
    for (values, warns) in [(route, false), (&with_clients, true)] {
        let output = helm(&["install", "demo", &chart, "--dry-run=client", "--set", values])?;
        ensure!(output.success, "{}", output.stderr);
        ensure!(output.stdout.contains("must select the gateway's pods") == warns, "{}", output.stdout);
    }
    Ok(())
}

#[test]
fn the_test_pod_runs_where_the_nodes_may() -> Result<()> {
    let objects = CLUSTER.objects(&["--values", &CLUSTER.full_values()])?;
    let scheduling = &CLUSTER.yaml("ci/full-values.yaml")?["scheduling"];
    for field in ["tolerations", "nodeSelector"] {
        ensure!(only(&objects, "Pod")?["spec"][field] == scheduling[field], "it lacks the {field}");
    }
    Ok(())
}
