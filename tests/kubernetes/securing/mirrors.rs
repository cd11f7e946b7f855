//! The objects of mirrors, and the files with which a real mirror reaches the node.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::Deployment,
    core::v1::{Pod, Secret, Service},
    policy::v1::PodDisruptionBudget,
};
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde_json::json;
use silhouette_harness::{
    addresses::{Addresses, own_host},
    binaries::Version,
    configuration::Configuration,
    node::Node,
    waiting::within,
};
use silhouette_tests::kubernetes::{Namespace, TIME_LIMIT, until_some};
use silhouette_tls::Certificate;

use super::Fixture;

const NAME: &str = "demo-mirror";

/// Runs a mirror with the files that its pod would mount, until it is ready.
async fn run_mirror(fixture: &mut Fixture) -> Result<()> {
    let secret = until_some(&fixture.namespace.api::<Secret>(), NAME, "it exists", |_| true).await?;
    let mounted = fixture.folder.path().join("mirror-tls");
    fs::create_dir(&mounted)?;
    for (name, content) in secret.data.into_iter().flatten() {
        fs::write(mounted.join(name), content.0)?;
    }
    let certificate = Certificate::read_all("tls.crt", &fs::read(mounted.join("tls.crt"))?)?.remove(0);
    ensure!(certificate.hosts.iter().all(|host| host != "nodes.example"), "it has tls.names: {certificate:?}");
    let token = within(TIME_LIMIT, "the mirrors have an account", async || fixture.token(NAME).await).await?;
    fs::write(mounted.join("token"), &token)?;
    fixture.until_refused(&token, "may not call").await.context("a mirror may make other calls than its own")?;
    let configuration = Configuration::short_times()
        .set("mirror.of", json!([fixture.node()?.addresses().client]))
        .set("mirror.series", json!(["blocklist"]))
        .set("mirror.token_file", json!(mounted.join("token")))
        .set("tls.directory", json!(mounted));
    let mut mirror =
        Node::mirror(fixture.folder.path().join("mirror"), Addresses::free_at(own_host())?, &configuration)?;
    mirror.start().await?;
    mirror.ready().await
}

#[tokio::test(flavor = "multi_thread")]
async fn mirrors_come_and_go_without_a_restart_and_an_autoscaler_keeps_their_number() -> Result<()> {
    let mut fixture =
        Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed", "names": [own_host(), "nodes.example"] }))
            .await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let (pods, deployments) = (fixture.namespace.api::<Pod>(), fixture.namespace.api::<Deployment>());
    let node = pods.get("demo-0").await?.uid();

    fixture.edit(&json!({ "spec": { "mirrors": { "publicSeries": ["blocklist"], "names": [own_host()] } } })).await?;
    run_mirror(&mut fixture).await?;
    fixture.edit(&json!({ "spec": { "mirrors": { "names": ["mirrors.example"] } } })).await?;
    within(TIME_LIMIT, "the mirrors have only their own name", async || {
        let files = fixture.namespace.api::<Secret>().get(NAME).await?.data.unwrap_or_default();
        let hosts = Certificate::read_all("tls.crt", &files["tls.crt"].0)?.remove(0).hosts;
        ensure!(hosts.iter().filter(|host| host.contains("example")).eq(["mirrors.example"]), "{hosts:?}");
        Ok(())
    })
    .await?;
    fixture.until_reported("Ready", "MirrorsNotReady", "no mirror is ready").await?;
    let stuck = json!({ "type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded" });
    let status =
        json!({ "observedGeneration": deployments.get(NAME).await?.metadata.generation, "conditions": [stuck] });
    deployments.patch_status(NAME, &PatchParams::default(), &Patch::Merge(json!({ "status": status }))).await?;
    fixture.until_reported("Stalled", "MirrorsStuck", "has passed its deadline").await?;
    let template = json!(deployments.get(NAME).await?)["spec"]["template"].take();
    ensure!(!template["spec"]["volumes"].to_string().contains("demo-tls"), "mirrors mount the nodes' key");
    ensure!(template["metadata"]["labels"].get("silhouette.dev/cluster").is_none(), "mirrors count as nodes");
    ensure!(!fixture.rules().await?["grants"].to_string().contains("anyone"), "the nodes serve anyone");
    until_some(&fixture.namespace.api::<PodDisruptionBudget>(), NAME, "it exists", |_| true).await?;

    let replicas = |deployment: &Deployment| deployment.spec.as_ref().and_then(|spec| spec.replicas);
    deployments.patch_scale(NAME, &PatchParams::default(), &Patch::Merge(json!({ "spec": { "replicas": 7 } }))).await?;
    fixture.edit(&json!({ "spec": { "mirrors": { "series": ["sanctions"] } } })).await?;
    let has_both = |deployment: &Deployment| json!(deployment).to_string().contains("--series=sanctions,blocklist");
    let changed = until_some(&deployments, NAME, "it has the new series", has_both).await?;
    ensure!(replicas(&changed) == Some(7), "the operator has undone the scaling");
    fixture.edit(&json!({ "spec": { "mirrors": { "replicas": 2 } } })).await?;
    until_some(&deployments, NAME, "it has two replicas", |deployment| replicas(deployment) == Some(2)).await?;
    fixture.edit(&json!({ "spec": { "mirrors": { "replicas": null, "series": ["last"] } } })).await?;
    let is_last = |deployment: &Deployment| json!(deployment).to_string().contains("--series=last");
    ensure!(replicas(&until_some(&deployments, NAME, "it is applied", is_last).await?) == Some(2), "it was reset");

    let refused = json!({ "podTemplate": { "metadata": { "labels": { "silhouette.dev/cluster": "demo" } } } });
    fixture.edit(&json!({ "spec": { "mirrors": refused, "tls": { "revoked": ["abcdef0123456789"] } } })).await?;
    let has_revocation = |secret: &Secret| {
        let mut files = secret.data.iter().flatten();
        files.any(|(_, content)| String::from_utf8_lossy(&content.0).contains("abcdef0123456789"))
    };
    until_some(&fixture.namespace.api(), NAME, "it has the revocation despite the template", has_revocation).await?;

    fixture.edit(&json!({ "spec": { "mirrors": null } })).await?;
    within(TIME_LIMIT, "their objects are gone", async || {
        fixture.deliver().await?;
        ensure!(fixture.namespace.api::<Secret>().get_opt(NAME).await?.is_none(), "the Secret is left");
        ensure!(fixture.namespace.api::<Service>().get_opt(NAME).await?.is_none(), "the Service is left");
        Ok(())
    })
    .await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    ensure!(pods.get("demo-0").await.context("the node is gone")?.uid() == node, "the node was restarted");
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_gives_the_schedulers_reason_for_a_mirror_that_cannot_be_scheduled() -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    fixture.edit(&json!({ "spec": { "mirrors": { "series": ["blocklist"] } } })).await?;
    fixture.until_reported("Ready", "MirrorsNotReady", "see kubectl logs").await?;

    // The test stands in for the Deployment's controller and for the scheduler.
    let mut pod = json!(fixture.namespace.api::<Deployment>().get(NAME).await?)["spec"]["template"].take();
    (pod["apiVersion"], pod["kind"], pod["metadata"]["name"]) = (json!("v1"), json!("Pod"), json!("demo-mirror-a"));
    fixture.namespace.apply(&pod.to_string()).await?;
    let why = "0/3 nodes are available: 3 node(s) had untolerated taint(s)";
    let unscheduled = json!({
        "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": format!("{why}. preemption: no"),
    });
    let status = Patch::Merge(json!({ "status": { "conditions": [unscheduled] } }));
    fixture.namespace.api::<Pod>().patch_status("demo-mirror-a", &PatchParams::default(), &status).await?;
    let message = format!("pod demo-mirror-a cannot be scheduled: {why}; mirrors ignore spec.scheduling");
    fixture.until_reported("Ready", "MirrorsNotReady", &message).await?;
    fixture.passed();
    Ok(())
}
