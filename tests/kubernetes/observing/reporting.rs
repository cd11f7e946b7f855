//! What a real operator reports about clusters that do not work, and what that costs.

use std::{fs, net::IpAddr, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{Pod, Secret},
};
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use silhouette_harness::{addresses::own_host, binaries::binary, process::Process, waiting::within};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Operator, TIME_LIMIT};

use crate::executing::reconciled::Reconciled;

async fn until_metric(operator: &Operator, name: &str, labels: &[&str], holds: impl Fn(f64) -> bool) -> Result<()> {
    within(TIME_LIMIT, &format!("{name} {labels:?} is as expected"), async || {
        let value = operator.metric(name, labels).await?;
        ensure!(holds(value), "it is {value}");
        Ok(())
    })
    .await
}

#[tokio::test]
async fn metrics_show_hibernation_and_a_cluster_that_stalls_before_it_is_observed() -> Result<()> {
    const CONDITION: &str = "silhouette_operator_cluster_condition";
    let cluster = Reconciled::start(json!({})).await?;
    let is_set = |value| value > 0.0;
    cluster.edit(json!({ "hibernated": true })).await?;
    until_metric(&cluster.operator, CONDITION, &[r#"condition="Ready""#], is_set).await?;
    let invalid = json!({ "metadata": { "annotations": { "silhouette.dev/replace-member": "the third" } } });
    cluster.patch::<SilhouetteCluster>("demo", invalid).await?;
    cluster.until_reported("demo", "the third").await?;
    ensure!(is_set(cluster.operator.metric(CONDITION, &[r#"condition="Stalled""#]).await?), "it is not stalled");
    ensure!(!is_set(cluster.operator.metric(CONDITION, &[r#"condition="Ready""#]).await?), "it is still Ready");
    ensure!(is_set(cluster.operator.metric("silhouette_operator_cluster_hibernated", &[]).await?));
    cluster.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_pod_that_fits_nowhere_is_explained_without_listing_events_in_every_pass() -> Result<()> {
    const PASSES: u32 = 40;
    let storage = json!({ "size": "1Gi", "storageClassName": "first-consumer" });
    let cluster = Reconciled::start(json!({ "replicas": 1, "storage": storage })).await?;
    let message = "0/3 nodes are available: 3 Insufficient memory. preemption: 0/3 nodes are available";
    let unscheduled =
        json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message });
    cluster.set_status::<Pod>("demo-0", json!({ "conditions": [unscheduled] })).await?;
    // Each change of the pod starts a pass, so that the test need not wait for them.
    let passes = async || cluster.operator.metric("silhouette_operator_reconciles_total", &[]).await;
    for pass in 0..PASSES {
        let before = passes().await?;
        cluster.patch::<Pod>("demo-0", json!({ "metadata": { "annotations": { "pass": pass.to_string() } } })).await?;
        until_metric(&cluster.operator, "silhouette_operator_reconciles_total", &[], |count| count > before).await?;
    }
    let lists = [r#"verb="get""#, r#"resource="events""#];
    let lists = cluster.operator.metric("silhouette_operator_api_requests_total", &lists).await?;
    ensure!((1.0..f64::from(PASSES) / 2.0).contains(&lists), "events were listed {lists} times");
    cluster
        .until_reported("demo", "demo-0 cannot be scheduled: 0/3 nodes are available: 3 Insufficient memory")
        .await?;
    cluster.namespace.passed();
    Ok(())
}

/// Starts a node at the ports of a pod, with the files of a Secret.
fn node(host: IpAddr, secret: Value, folder: &Path) -> Result<Process> {
    let files = folder.join("tls");
    fs::create_dir(&files)?;
    for (name, content) in serde_json::from_value::<Secret>(secret)?.data.context("the Secret is empty")? {
        fs::write(files.join(name), content.0)?;
    }
    let mut command = Command::new(binary("silhouette-server")?);
    command.arg("--tls-dir").arg(files).arg("--data-dir").arg(folder.join("data")).arg("--log-level=error");
    command.args(
        [("client", 7601), ("peer", 7602), ("http", 7603)].map(|(to, port)| format!("--{to}-addr={host}:{port}")),
    );
    Process::spawn(&mut command)
}

#[tokio::test]
async fn a_node_that_locks_the_operator_out_is_named_in_the_status_and_once_in_the_log() -> Result<()> {
    let secured = json!({ "replicas": 1, "tls": { "mode": "Managed" } });
    let cluster = Reconciled::start(secured.clone()).await?;
    cluster.create("foreign", secured).await?;
    cluster.create("plain", json!({ "replicas": 1 })).await?;
    let (host, folder) = (own_host(), tempfile::tempdir()?);
    let _node = node(host, cluster.until::<Secret>("demo-tls", "it exists", |_| true).await?, folder.path())?;
    for (name, text) in [
        ("plain", "plain-0 refuses the operator: "),
        ("foreign", "foreign-0 has no TLS connection with the operator: "),
    ] {
        let address = json!({ "podIP": host, "podIPs": [{ "ip": host }] });
        cluster.set_status::<Pod>(&format!("{name}-0"), address).await?;
        let ready = cluster.until_reported(name, text).await?;
        ensure!(ready.reason == "OperatorRefused", "{ready:?}");
    }
    let log = cluster.operator.log();
    let warnings = log.lines().filter(|line| line.contains("WARN") && line.contains("plain-0 refuses the operator"));
    ensure!(warnings.count() == 1, "{log}");
    cluster.namespace.passed();
    Ok(())
}

/// Another template stands in for that of an earlier release.
#[tokio::test]
async fn an_update_that_a_new_operator_causes_is_recorded_and_survives_its_restart() -> Result<()> {
    let mut cluster = Reconciled::start(json!({ "replicas": 1 })).await?;
    let paused = json!({ "metadata": { "annotations": { "silhouette.dev/pause-reconciliation": "true" } } });
    cluster.until::<SilhouetteCluster>("demo", "no step is left", |found| found["status"]["plan"].is_null()).await?;
    cluster.patch::<SilhouetteCluster>("demo", paused).await?;
    for earlier in [Some(json!({ "spec": { "template": { "spec": { "terminationGracePeriodSeconds": 45 } } } })), None]
    {
        cluster.operator.kill()?;
        if let Some(earlier) = earlier {
            let sets = cluster.namespace.api::<StatefulSet>();
            sets.patch("demo", &PatchParams::default(), &Patch::Merge(earlier)).await?;
        }
        cluster.operator = Operator::start(&cluster.namespace, &["--leader-election=false"]).await?;
        until_metric(&cluster.operator, "silhouette_operator_reconciles_total", &[], |passes| passes >= 2.0).await?;
        let is_recorded = |found: &Value| found["status"]["rolloutCause"] == "OperatorUpgrade";
        cluster.until::<SilhouetteCluster>("demo", "the cause is recorded", is_recorded).await?;
    }
    cluster.edit(json!({ "image": { "name": "silhouette-server:other" } })).await?;
    cluster
        .until::<SilhouetteCluster>("demo", "it is a user's", |found| found["status"]["rolloutCause"].is_null())
        .await?;
    cluster.namespace.passed();
    Ok(())
}
