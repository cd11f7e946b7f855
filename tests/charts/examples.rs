//! The examples for Helm agree with those for kubectl, and the charts show only Helm commands that work.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_tests::documentation::page::{Page, root};

use crate::chart::{CLUSTER, OPERATOR, objects, only, yaml};

/// Whether `whole` has every field of `part`, with the same value.
fn includes(whole: &Value, part: &Value) -> bool {
    match part {
        Value::Object(fields) => fields.iter().all(|(name, value)| includes(&whole[name], value)),
        _ => whole == part,
    }
}

#[test]
fn the_example_values_describe_the_same_clusters_as_the_example_resources() -> Result<()> {
    for example in ["three-nodes.yaml", "production.yaml"] {
        let values = root().join("deploy/examples/values").join(example);
        let rendered = CLUSTER.objects(&["--values", &values.display().to_string()])?;
        let mut spec = only(&rendered, "SilhouetteCluster")?["spec"].clone();
        // The first rule is for the pod of `helm test`.
        spec["access"].as_array_mut().context("it has no access rules")?.remove(0);
        let expected = &yaml(&root().join("deploy/examples").join(example))?["spec"];
        ensure!(includes(&spec, expected), "the values of {example} give {spec:#}\ninstead of {expected:#}");
        for client in spec["networkPolicy"]["clients"].as_array().into_iter().flatten() {
            let labels = &only(&rendered, "Pod")?["metadata"]["labels"];
            ensure!(includes(labels, &client["podSelector"]["matchLabels"]), "{example} would refuse `helm test`");
        }
    }
    Ok(())
}

/// The local volumes of kind would hide this: with them, all pods of a claim go to one machine anyway.
#[test]
fn pods_that_share_a_claim_ask_for_the_same_machine() -> Result<()> {
    let example = |name: &str| objects(&fs::read_to_string(root().join("graph/examples").join(name))?);
    let (workers, results) = (example("cores.yaml")?, example("results.yaml")?);
    let pods = [&only(&workers, "Job")?["spec"]["template"], only(&results, "Pod")?];
    for pod in pods {
        let term = &pod["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][0];
        ensure!(term["topologyKey"] == "kubernetes.io/hostname", "a pod may go to any machine: {pod}");
        let selector = &term["labelSelector"]["matchLabels"];
        ensure!(pods.iter().all(|other| includes(&other["metadata"]["labels"], selector)), "it selects {selector}");
    }
    Ok(())
}

/// Helm deletes the pod of a passed test. Before version 4.1, it does so first, and then fails to read the pod's logs.
#[test]
fn no_page_asks_helm_for_the_logs_of_a_test() -> Result<()> {
    let mut pages = Page::all()?;
    for chart in [OPERATOR, CLUSTER] {
        for file in ["README.md", "templates/NOTES.txt"] {
            pages.push(Page::read(chart.path().join(file))?);
        }
    }
    for page in pages {
        let found = page.text.lines().find(|line| line.contains("helm test") && line.contains("--logs"));
        ensure!(found.is_none(), "{} has {found:?}", page.name);
    }
    Ok(())
}

/// The tests on kind run the manual's commands.
#[test]
fn the_charts_are_installed_by_the_same_commands_as_in_the_manual() -> Result<()> {
    let manual = Page::named("docs/operating/kubernetes.md")?.blocks_under("With Helm")?;
    for chart in [OPERATOR, CLUSTER] {
        let blocks = Page::read(chart.path().join("README.md"))?.blocks()?;
        for command in &blocks[0].lines {
            ensure!(manual[0].lines.contains(command), "the manual lacks this command of {}: {command}", chart.name);
        }
    }
    Ok(())
}
