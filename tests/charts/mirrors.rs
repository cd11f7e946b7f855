//! Lists, the mirrors that serve them, and what the chart puts around those: an autoscaler and routes.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::chart::{CLUSTER, of_kind, only};

/// The objects of a public list, with these values changed.
fn public_list(values: &str) -> Result<Vec<Value>> {
    CLUSTER.objects(&["--values", &CLUSTER.public_list_values(), "--set", values])
}

#[test]
fn only_a_public_list_brings_mirrors_by_itself() -> Result<()> {
    for (public, mirrors) in [(true, json!({})), (false, Value::Null)] {
        let lists = json!([{ "name": "a", "url": "https://feeds.example/a", "schedule": "@daily", "public": public }]);
        let objects = CLUSTER.objects(&["--set", "tls.mode=Managed", "--set-json", &format!("lists={lists}")])?;
        let spec = &only(&objects, "SilhouetteCluster")?["spec"];
        ensure!(spec["lists"] == lists && spec["mirrors"] == mirrors, "{spec:#}");
    }
    Ok(())
}

#[test]
fn an_autoscaler_owns_the_number_of_mirrors() -> Result<()> {
    let values = "tls.mode=Managed,mirrors.series={blocklist},mirrorAutoscaler.enabled=true";
    let objects = CLUSTER.objects(&["--set", values])?;
    ensure!(only(&objects, "HorizontalPodAutoscaler")?["spec"]["scaleTargetRef"]["name"] == "demo-mirror");
    let both = CLUSTER.objects(&["--set", values, "--set", "mirrors.replicas=2"]);
    ensure!(format!("{both:?}").contains("remove mirrors.replicas"), "{both:?}");
    Ok(())
}

#[test]
fn hibernation_removes_the_autoscaler_and_keeps_the_routes() -> Result<()> {
    let mut expected = public_list("hibernated=false")?;
    only(&expected, "HorizontalPodAutoscaler")?;
    expected.retain(|object| object["kind"] != "HorizontalPodAutoscaler");
    let kinds = |objects: &[Value]| objects.iter().map(|object| object["kind"].clone()).collect::<Value>();
    let found = kinds(&public_list("hibernated=true")?);
    ensure!(found == kinds(&expected), "{found}");
    Ok(())
}

#[test]
fn the_operator_is_asked_for_the_host_of_the_tls_route_unless_mirrors_have_their_own_certificate() -> Result<()> {
    let (nodes, mirrors) = ("nodes.example", "programs.lists.example");
    let cases = [
        ("tlsRoute.parentRefs[0].name=public,tlsRoute.hostname=nodes.example", json!([[nodes], [mirrors]])),
        ("tls.names={nodes.example}", json!([[nodes], [mirrors]])),
        ("tls.names={nodes.example},mirrors.names={a.example}", json!([[nodes], ["a.example", mirrors]])),
        ("mirrors.secretName=corp", json!([null, null])),
    ];
    for (values, names) in cases {
        let objects = public_list(values)?;
        let spec = &only(&objects, "SilhouetteCluster")?["spec"];
        ensure!(json!([spec["tls"]["names"], spec["mirrors"]["names"]]) == names, "{values}: {spec}");
    }
    Ok(())
}

#[test]
fn the_values_in_the_readme_give_a_list_with_an_ingress() -> Result<()> {
    let readme = fs::read_to_string(CLUSTER.path().join("README.md"))?;
    let block = readme.split("```yaml\n").nth(1).and_then(|rest| rest.split_once("```"));
    let file = tempfile::NamedTempFile::new()?;
    fs::write(file.path(), block.context("the README has no values")?.0)?;
    let objects = CLUSTER.objects(&["--values", &file.path().display().to_string()])?;
    ensure!(only(&objects, "SilhouetteCluster")?["spec"]["lists"][0]["public"] == true);
    ensure!(of_kind(&objects, "Ingress").len() == 1);
    Ok(())
}
