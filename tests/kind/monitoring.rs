//! The dashboard and the alerts in a real Prometheus, and `kubectl silhouette`.

use std::{fs, net::SocketAddr};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_client::{
    Client, Mode,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{rounds::check_answers, traffic::Traffic, waiting::eventually};
use silhouette_tests::{
    documentation::page::root,
    kind::{NAME, Prometheus, Sandbox},
};

#[tokio::test]
async fn every_panel_has_data_and_a_silent_node_raises_an_alert() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox
        .apply(1, &["--set", "mirrors.rounds={mirrored},mirrors.series={daily},mirrors.resources.memory=256Mi"])
        .await?;
    sandbox.settled(1).await?;
    let mirror = Client::builder().endpoint(format!("{NAME}-mirror.{}.svc:7601", sandbox.name())).build()?;
    let (uid, pairs) = sandbox.publish("mirrored").await?;
    check_answers(&mirror, uid, &pairs, Mode::Pir).await?;
    let prometheus = Prometheus::start(&sandbox).await?;
    let client = sandbox.client()?;
    let mut list = ListBuilder::new(KeyKind::Text)?;
    list.add(b"listed", b"")?;
    client.series("daily").publish_hashed(list.finish()?).sign_with(SigningKey::generate()?).await?;
    let traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    ensure!(client.get_round("missing").await.is_err(), "a call must fail, for the panel of failed calls");

    let dashboard = fs::read_to_string(root().join("charts/silhouette-operator/files/dashboard.json"))?;
    let dashboard = dashboard.replace("$namespace", sandbox.name()).replace("$cluster", NAME);
    let dashboard: Value = serde_json::from_str(&dashboard.replace("$__rate_interval", "5m"))?;
    let panels = dashboard["panels"].as_array().context("the dashboard has no panels")?;
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let queries: Vec<&str> = targets.filter_map(|target| target["expr"].as_str()).collect();
    ensure!(queries.len() > 15, "the dashboard was not read");
    let has_data = async |query: &str| {
        eventually(&format!("{query} has data"), async || {
            let series = prometheus.query(query).await?;
            ensure!(series.iter().any(|series| series["value"][1] != "NaN"), "{series:?}");
            Ok(())
        })
        .await
    };
    for query in queries {
        has_data(query).await?;
    }
    traffic.end(&client).await?;
    // 70 % of `resources.memory`, and not of the machine's.
    has_data(&format!("silhouette_memory_budget_bytes == {}", (512 << 20) / 100 * 70)).await?;
    let pod = sandbox.kubectl(&["get", "pod/demo-0", "-o", "jsonpath={.status.podIP}"]).await?;
    Prometheus::lint(SocketAddr::new(pod.parse()?, 7603)).await?;

    let away = format!(r#"ALERTS{{alertname="SilhouetteNodeAway", silhouette_cluster="{NAME}", pod="demo-0"}}"#);
    has_data(&format!("absent({away})")).await?;
    sandbox.pause("demo-0").await?;
    has_data(&away).await?;
    sandbox.resume("demo-0").await?;
    sandbox.passed().await
}

#[tokio::test]
async fn the_plugin_changes_the_log_level_pauses_and_hibernates() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(1).await?;
    let pods = sandbox.pods().await?;
    sandbox.plugin(&["log-level", NAME, "info,silhouette_server=debug"]).await?;
    let round = sandbox.publish("kept").await?;
    ensure!(sandbox.kubectl(&["logs", "demo-0"]).await?.contains(r#""level":"DEBUG""#), "the level has not changed");
    let status = sandbox.plugin(&["status", NAME]).await?;
    ensure!(status.contains("Quorate=True") && !status.contains("stale") && !status.contains("Lease"), "{status}");
    ensure!(sandbox.plugin(&["ctl", NAME, "round", "list"]).await?.contains("kept"));
    let resource = sandbox.write("demo.json", &sandbox.get("slc/demo").await?.to_string())?;
    sandbox.plugin(&["plan", &resource.to_string_lossy()]).await.context("the plan is not empty")?;

    sandbox.plugin(&["pause", NAME]).await?;
    sandbox.plugin(&["hibernate", NAME]).await?;
    sandbox.waits_for("pause-reconciliation").await?;
    ensure!(sandbox.pods().await? == pods, "a pod was replaced or stopped");
    sandbox.plugin(&["resume", NAME]).await?;
    sandbox.until_reported("Ready", "Hibernated", "no pod runs").await?;
    sandbox.plugin(&["wake", NAME]).await?;
    sandbox.settled(1).await?;
    sandbox.answers(&round).await?;
    sandbox.passed().await
}
