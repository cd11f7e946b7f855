//! What the cluster's chart renders with its default values, with a public list, and with every value set.
//! `deploy/operator.yaml` does the same for the operator's.

use anyhow::Result;
use silhouette_pages::check;

use crate::chart::{CLUSTER, Chart, NO_TLS};

fn compare(chart: Chart, name: &str, flags: &[&str]) -> Result<()> {
    let file = format!("tests/charts/golden/{}-{name}.yaml", chart.name);
    let rendered = chart.rendered(flags)?;
    // Versions of Helm differ in the empty lines between documents.
    check(&file, &rendered.split_inclusive('\n').filter(|line| !line.trim().is_empty()).collect::<String>());
    Ok(())
}

#[test]
fn the_generated_objects_of_a_cluster_match_the_golden_files() -> Result<()> {
    compare(CLUSTER, "default", &NO_TLS)?;
    compare(CLUSTER, "public-list", &["--values", &CLUSTER.public_list_values()])?;
    compare(CLUSTER, "full", &["--values", &CLUSTER.full_values()])
}
