//! What the charts render with their default values, and with every value set.

use anyhow::Result;
use silhouette_pages::check;

use crate::chart::{CLUSTER, Chart, NO_TLS, OPERATOR, documents};

/// The definition has a test of its own, and would hide the rest.
fn without_the_definition(rendered: &str) -> String {
    documents(rendered).filter(|document| !document.contains("\nkind: CustomResourceDefinition\n")).collect()
}

fn compare(chart: Chart, name: &str, flags: &[&str]) -> Result<()> {
    let file = format!("tests/charts/golden/{}-{name}.yaml", chart.name);
    let rendered = without_the_definition(&chart.rendered(flags)?);
    // Versions of Helm differ in the empty lines between documents.
    check(&file, &rendered.split_inclusive('\n').filter(|line| !line.trim().is_empty()).collect::<String>());
    Ok(())
}

#[test]
fn the_generated_objects_of_the_operator_match_the_golden_files() -> Result<()> {
    compare(OPERATOR, "default", &[])?;
    compare(OPERATOR, "full", &["--values", &OPERATOR.full_values()])
}

#[test]
fn the_generated_objects_of_a_cluster_match_the_golden_files() -> Result<()> {
    compare(CLUSTER, "default", &NO_TLS)?;
    compare(CLUSTER, "full", &["--values", &CLUSTER.full_values()])
}
