//! A chart's metadata and README.

use std::{fs, process::Command};

use anyhow::{Context as _, Result, ensure};
use silhouette_pages::check;
use silhouette_tests::{documentation::page::root, kubernetes::program};

use crate::chart::{CLUSTER, NO_TLS, OPERATOR, examples, objects, only, run, yaml};

#[test]
fn charts_examples_image_and_programs_have_one_version() -> Result<()> {
    let version = env!("CARGO_PKG_VERSION");
    for chart in [OPERATOR, CLUSTER] {
        let metadata = chart.yaml("Chart.yaml")?;
        for key in ["version", "appVersion"] {
            ensure!(metadata[key] == version, "{} has {key} {}, the programs {version}", chart.name, metadata[key]);
        }
        let images = metadata["annotations"]["artifacthub.io/images"].as_str().context("the chart names no image")?;
        ensure!(images.contains(&format!("image: silhouette:{version}\n")), "{} names {images}", chart.name);
    }
    for example in examples()? {
        let objects = objects(&fs::read_to_string(&example)?)?;
        let image = &only(&objects, "SilhouetteCluster")?["spec"]["image"]["name"];
        ensure!(*image == format!("silhouette:{version}"), "{} names {image}", example.display());
    }
    let dockerfile = fs::read_to_string(root().join("Dockerfile"))?;
    ensure!(dockerfile.contains(&format!("\nARG VERSION={version}\n")), "the Dockerfile has another version");
    Ok(())
}

#[test]
fn the_operators_chart_describes_the_definition_correctly() -> Result<()> {
    let metadata = OPERATOR.yaml("Chart.yaml")?;
    let reported = metadata["annotations"]["artifacthub.io/crds"].as_str().context("the chart names no definition")?;
    let reported: serde_json::Value = serde_yaml::from_str(reported)?;
    let definition = yaml(&root().join("crds/silhouetteclusters.yaml"))?;
    ensure!(reported[0]["kind"] == definition["spec"]["names"]["kind"], "the kinds differ");
    ensure!(reported[0]["name"] == definition["metadata"]["name"], "the names differ");
    ensure!(reported[0]["version"] == definition["spec"]["versions"][0]["name"], "the versions differ");
    Ok(())
}

#[test]
fn charts_can_be_dependencies_under_a_condition() -> Result<()> {
    // Helm passes the condition's value on to the chart that it switches.
    OPERATOR.objects(&["--set", "enabled=true"])?;
    CLUSTER.objects(&[&NO_TLS[..], &["--set", "enabled=true"]].concat())?;
    Ok(())
}

/// The files that helm-docs reads.
const README_SOURCES: [&str; 3] = ["Chart.yaml", "values.yaml", "README.md.gotmpl"];

#[test]
fn the_generated_readme_of_each_chart_lists_every_value() -> Result<()> {
    for chart in [OPERATOR, CLUSTER] {
        // helm-docs writes next to its input, and tests must not change the checkout.
        let folder = tempfile::tempdir().context("cannot make a folder")?;
        for file in README_SOURCES {
            fs::copy(chart.path().join(file), folder.path().join(file))
                .with_context(|| format!("cannot copy {file}"))?;
        }
        let mut command = Command::new(program("helm-docs")?);
        command
            .args(["--sort-values-order", "file", "--log-level", "warning", "--chart-search-root"])
            .arg(folder.path());
        let outcome = run(&mut command)?;
        ensure!(outcome.success && outcome.stderr.is_empty(), "helm-docs says: {}", outcome.stderr);
        let text = fs::read_to_string(folder.path().join("README.md")).context("helm-docs wrote no README")?;
        let undescribed: Vec<_> =
            text.lines().filter(|line| line.starts_with("| ") && line.ends_with("|  |")).collect();
        ensure!(undescribed.is_empty(), "{}: values without a description: {undescribed:?}", chart.name);
        check(&format!("charts/{}/README.md", chart.name), &text);
    }
    Ok(())
}
