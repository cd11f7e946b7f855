//! What a chart says of itself.

use anyhow::{Context as _, Result, ensure};

use crate::chart::{CLUSTER, NO_TLS, OPERATOR, yaml};

#[test]
fn charts_and_programs_have_one_version() -> Result<()> {
    let version = env!("CARGO_PKG_VERSION");
    for chart in [OPERATOR, CLUSTER] {
        let metadata = chart.yaml("Chart.yaml")?;
        for key in ["version", "appVersion"] {
            ensure!(metadata[key] == version, "{} has {key} {}, the programs {version}", chart.name, metadata[key]);
        }
        let images = metadata["annotations"]["artifacthub.io/images"].as_str().context("it names its image")?;
        ensure!(images.contains(&format!("image: silhouette:{version}\n")), "{} names {images}", chart.name);
    }
    Ok(())
}

#[test]
fn what_the_operators_chart_tells_of_the_definition_is_so() -> Result<()> {
    let metadata = OPERATOR.yaml("Chart.yaml")?;
    let told = metadata["annotations"]["artifacthub.io/crds"].as_str().context("it is mentioned")?;
    let told: serde_json::Value = serde_yaml::from_str(told)?;
    let there = yaml(&silhouette_tests::documentation::page::root().join("crds/silhouetteclusters.yaml"))?;
    ensure!(told[0]["kind"] == there["spec"]["names"]["kind"], "another kind");
    ensure!(told[0]["name"] == there["metadata"]["name"], "another name");
    ensure!(told[0]["version"] == there["spec"]["versions"][0]["name"], "another version");
    Ok(())
}

#[test]
fn charts_can_be_dependencies_under_a_condition() -> Result<()> {
    // Helm passes the condition's value on to the chart that it switches.
    OPERATOR.objects(&["--set", "enabled=true"])?;
    CLUSTER.objects(&[&NO_TLS[..], &["--set", "enabled=true"]].concat())?;
    Ok(())
}
