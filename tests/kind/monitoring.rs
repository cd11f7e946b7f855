//! The dashboard and the alerts in a real Prometheus, and `kubectl silhouette`.

use std::{fs, net::SocketAddr};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_tests::{
    documentation::page::root,
    harness::{traffic::Traffic, waiting::eventually},
    kind::{NAME, Prometheus, Room},
};

#[tokio::test]
async fn every_panel_has_data_and_a_silent_node_raises_an_alert() -> Result<()> {
    let room = Room::new().await?;
    room.install(1).await?;
    let prometheus = Prometheus::start(&room).await?;
    let client = room.client()?;
    let traffic = Traffic::begin(client.clone(), room.reader()?);
    ensure!(client.get_round("missing").await.is_err(), "a call must fail, for the panel of failed calls");

    let dashboard = fs::read_to_string(root().join("charts/silhouette-operator/files/dashboard.json"))?;
    let dashboard = dashboard.replace("$namespace", room.name()).replace("$cluster", NAME);
    let dashboard: Value = serde_json::from_str(&dashboard.replace("$__rate_interval", "5m"))?;
    let panels = dashboard["panels"].as_array().context("it has panels")?;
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
    let pod = room.kubectl(&["get", "pod/demo-0", "-o", "jsonpath={.status.podIP}"]).await?;
    Prometheus::lint(SocketAddr::new(pod.parse()?, 7603)).await?;

    let away = format!(r#"ALERTS{{alertname="SilhouetteNodeAway", silhouette_cluster="{NAME}", pod="demo-0"}}"#);
    has_data(&format!("absent({away})")).await?;
    room.pause("demo-0").await?;
    has_data(&away).await?;
    room.resume("demo-0").await?;
    room.passed().await
}

#[tokio::test]
async fn the_plugin_changes_the_log_level_pauses_and_hibernates() -> Result<()> {
    let room = Room::new().await?;
    room.install(1).await?;
    let pods = room.pods().await?;
    room.plugin(&["log-level", NAME, "info,silhouette_server=debug"]).await?;
    let round = room.publish("kept").await?;
    ensure!(room.kubectl(&["logs", "demo-0"]).await?.contains(r#""level":"DEBUG""#), "the level has not changed");
    ensure!(room.plugin(&["status", NAME]).await?.contains("Quorate=True"));
    ensure!(room.plugin(&["ctl", NAME, "round", "list"]).await?.contains("kept"));
    let resource = room.write("demo.json", &room.get("slc/demo").await?.to_string())?;
    room.plugin(&["plan", &resource.to_string_lossy()]).await.context("there is nothing to do")?;

    room.plugin(&["pause", NAME]).await?;
    room.plugin(&["hibernate", NAME]).await?;
    room.waits_for("pause-reconciliation").await?;
    ensure!(room.pods().await? == pods, "a pod was replaced or stopped");
    room.plugin(&["resume", NAME]).await?;
    room.is_told("Ready", "Hibernated", "no pod runs").await?;
    room.plugin(&["wake", NAME]).await?;
    room.settled(1).await?;
    room.answers(&round).await?;
    room.passed().await
}
