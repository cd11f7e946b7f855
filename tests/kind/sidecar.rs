//! The example with the agent as a sidecar: the kubelet probes it, and only its own pod can check keys.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    process::Stdio,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{
    Series,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{
    agent::{self, Verdict},
    probe,
    waiting::within,
};
use silhouette_tests::{documentation::page::root, kind::Sandbox, kubernetes::TIME_LIMIT};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    net::TcpStream,
    process::{Child, Command},
};

use crate::mirroring::install_mirrors;

const CHECK_PORT: u16 = 7606;
const PROBE_PORT: u16 = 7607;

/// Applies the example. Our image's default program, a node without a cluster, takes the application's place.
async fn apply_example(sandbox: &Sandbox, key: &SigningKey) -> Result<()> {
    let public_key = format!("--from-literal=publicKey={}", key.public_key());
    sandbox.kubectl(&["create", "configmap", "blocklist", &public_key]).await?;
    let example = fs::read_to_string(root().join("deploy/examples/agent/sidecar.yaml"))?;
    sandbox.create(&example.replace("your-application", concat!("silhouette:", env!("CARGO_PKG_VERSION")))).await
}

async fn publish(series: &Series, key: &SigningKey, entry: &str) -> Result<()> {
    let mut list = ListBuilder::new(KeyKind::Domain)?;
    list.add(entry.as_bytes(), b"")?;
    series.publish_hashed(list.finish()?).sign_with(key.clone()).await?;
    Ok(())
}

/// Reaches the pod's loopback, as its application does, until the returned process is dropped.
async fn forward(sandbox: &Sandbox) -> Result<(Child, SocketAddr)> {
    let mut kubectl = Command::new("kubectl")
        .args(["port-forward", "--namespace", sandbox.name(), "--address", "127.0.0.1", "deployment/app"])
        .arg(format!(":{CHECK_PORT}"))
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let mut line = String::new();
    BufReader::new(kubectl.stdout.as_mut().context("it has an output")?).read_line(&mut line).await?;
    // "Forwarding from 127.0.0.1:40000 -> 7606"
    let address = line.split(' ').nth(2).with_context(|| format!("kubectl printed {line:?}"))?.parse()?;
    Ok((kubectl, address))
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn the_example_sidecar_is_probed_and_checks_keys_only_for_its_pod() -> Result<()> {
    let (sandbox, key) = (Sandbox::new().await?, SigningKey::generate()?);
    let series = install_mirrors(&sandbox, 1, &[]).await?.series("blocklist");
    apply_example(&sandbox, &key).await?;
    let pod = within(TIME_LIMIT, "the application runs without a list", async || {
        let pods = sandbox.kubectl(&["get", "pods", "--selector", "app=app", "-o", "json"]).await?;
        let pod = serde_json::from_str::<serde_json::Value>(&pods)?["items"][0].take();
        ensure!(pod["status"]["containerStatuses"][0]["state"]["running"].is_object(), "{}", pod["status"]);
        Ok(pod)
    })
    .await?;
    ensure!(pod["status"]["initContainerStatuses"][0]["ready"] == false, "the agent is ready without a list");
    publish(&series, &key, "first.example").await?;
    sandbox.wait("deployment/app", "condition=Available").await?;

    let (_kubectl, address) = forward(&sandbox).await?;
    let keys = ["https://www.first.example/login", "second.example", "#top"];
    let checked =
        within(TIME_LIMIT, "a check succeeds", async || Ok(agent::check(address, "blocklist", &keys).await??));
    let verdicts = checked.await?.verdicts;
    ensure!(verdicts[0].is_listed() && verdicts[1..] == [Verdict::Unlisted, Verdict::Invalid], "{verdicts:?}");
    publish(&series, &key, "second.example").await?;
    within(TIME_LIMIT, "the agent reads the second list", async || {
        let checked = agent::check(address, "blocklist", &keys).await??;
        ensure!(checked.verdicts[0] == Verdict::Unlisted && checked.verdicts[1].is_listed(), "{checked:?}");
        Ok(())
    })
    .await?;

    let host: IpAddr = pod["status"]["podIP"].as_str().context("the pod has no address")?.parse()?;
    let metrics = probe::get((host, PROBE_PORT).into(), "/metrics").await?;
    ensure!(metrics.metric("silhouette_agent_checks_total", &[])? >= 2.0, "{}", metrics.body);
    let from_outside = agent::check((host, PROBE_PORT).into(), "blocklist", &keys).await?;
    ensure!(from_outside.is_err_and(|failed| failed.status == 404), "the port for probes checks keys");
    ensure!(TcpStream::connect((host, CHECK_PORT)).await.is_err(), "other pods reach the port for checks");
    // The sandbox deletes only pods, which the Deployment would replace.
    sandbox.kubectl(&["delete", "deployment/app"]).await?;
    sandbox.passed().await
}
