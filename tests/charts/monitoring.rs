//! Alerts and dashboard use metrics that exist, and alerts link to headings of the manual.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::documentation::{links::anchors, page::root};

use crate::chart::{CLUSTER, NO_TLS, OPERATOR, of_kind, the};

/// Endings of the series of a histogram.
const OF_HISTOGRAMS: [&str; 3] = ["_bucket", "_count", "_sum"];

/// The label with a cluster's name, which is not a metric.
const LABEL: &str = "silhouette_cluster";

/// All metrics that a text names.
fn named(text: &str) -> BTreeSet<&str> {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    let metrics =
        words.filter(|word| (word.starts_with("silhouette_") || word.starts_with("grpc_server_")) && *word != LABEL);
    metrics
        .map(|metric| OF_HISTOGRAMS.iter().find_map(|ending| metric.strip_suffix(ending)).unwrap_or(metric))
        .collect()
}

#[test]
fn alerts_and_dashboard_know_the_metrics() -> Result<()> {
    let pages = ["metrics.md", "operator-metrics.md"].map(|page| fs::read_to_string(root().join("docs").join(page)));
    let pages = pages.into_iter().collect::<Result<String, _>>()?;
    let known = named(&pages);
    for (file, least) in [("alerts.yaml", 20), ("dashboard.json", 15)] {
        let text = fs::read_to_string(OPERATOR.path().join("files").join(file))?;
        let used = named(&text);
        let unknown: Vec<_> = used.difference(&known).collect();
        ensure!(unknown.is_empty(), "{file} names metrics that do not exist: {unknown:?}");
        ensure!(used.len() >= least, "{file} was not read: {used:?}");
    }
    Ok(())
}

#[test]
fn every_alert_links_to_a_heading_of_the_manual() -> Result<()> {
    let objects = OPERATOR.objects(&["--values", &OPERATOR.full_values()])?;
    let groups = the(&objects, "PrometheusRule")?["spec"]["groups"].as_array().context("there are groups")?;
    let rules: Vec<_> = groups.iter().flat_map(|group| group["rules"].as_array().into_iter().flatten()).collect();
    ensure!(rules.len() > 15, "the alerts were not read");
    for rule in rules {
        let link = rule["annotations"]["runbook_url"].as_str().with_context(|| format!("{rule} links to nothing"))?;
        let page =
            link.strip_prefix("https://manual.example/silhouette/").context("the address of the manual is set")?;
        let (page, anchor) = page.split_once('#').context("a heading is named")?;
        let text = fs::read_to_string(root().join("docs").join(page)).with_context(|| page.to_owned())?;
        ensure!(anchors(&text).iter().any(|known| known == anchor), "{} links to {page}#{anchor}", rule["alert"]);
    }
    Ok(())
}

#[test]
fn the_nodes_of_every_cluster_that_is_watched_are_discovered() -> Result<()> {
    let monitor = |flags: &[&str]| -> Result<_> {
        let objects = OPERATOR.objects(&[&["--set", "metrics.podMonitor.enabled=true"], flags].concat())?;
        Ok(the(&objects, "PodMonitor")?["spec"].clone())
    };
    ensure!(monitor(&[])?["namespaceSelector"]["any"] == true);
    let own = monitor(&["--set", "watch.scope=Own"])?;
    ensure!(own["namespaceSelector"]["matchNames"] == serde_json::json!([OPERATOR.namespace]), "{own:#}");
    ensure!(own["podMetricsEndpoints"][0]["port"] == "http", "the nodes' port for HTTP has this name");
    for chart in [OPERATOR.objects(&[])?, CLUSTER.objects(&NO_TLS)?] {
        ensure!(of_kind(&chart, "PodMonitor").is_empty(), "without being asked for");
    }
    Ok(())
}
