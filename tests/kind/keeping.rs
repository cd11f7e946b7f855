//! Disks, and the rounds on them, outlive resources, releases and operators.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::{binaries::Version, process::Process, waiting::within};
use silhouette_tests::{
    kind::{
        NAME, OPERATOR, SYSTEM, Sandbox, cluster_id, helm, install_operator, kubectl, until_observed_again,
        without_operator,
    },
    kubernetes::TIME_LIMIT,
};

async fn until_pods_are_gone(sandbox: &Sandbox) -> Result<()> {
    within(TIME_LIMIT, "all pods are gone", async || {
        let left = sandbox.kubectl(&["get", "pods", "-o", "name"]).await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_is_found_again_after_its_status_or_its_resource_is_deleted() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let founded = sandbox.settled(3).await?;
    let id = cluster_id(&founded)?;
    let round = sandbox.publish("kept").await?;

    sandbox.kubectl(&["patch", "slc", NAME, "--subresource=status", "--type=merge", "-p", "{\"status\":null}"]).await?;
    let found = sandbox.until("its id is found again", |cluster| cluster["status"]["clusterId"] == json!(id)).await?;
    ensure!(cluster_id(&found)? == id, "it is another cluster");

    helm(&["uninstall", NAME, "--namespace", sandbox.name(), "--wait"]).await?;
    until_pods_are_gone(&sandbox).await?;
    sandbox.install(3).await.context("the release is installed again")?;
    ensure!(cluster_id(&sandbox.settled(3).await?)? == id, "it is another cluster");
    sandbox.answers(&round).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_hibernates_and_continues_with_its_rounds() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let founded = sandbox.settled(3).await?;
    let round = sandbox.publish("kept").await?;
    sandbox.apply(3, &["--set", "hibernated=true"]).await?;
    until_pods_are_gone(&sandbox).await?;
    sandbox.until_reported("Ready", "Hibernated", "all volumes are kept").await?;
    sandbox.apply(3, &[]).await?;
    let awake = sandbox.settled(3).await?;
    ensure!(cluster_id(&awake)? == cluster_id(&founded)?, "it is another cluster");
    sandbox.answers(&round).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_namespace_can_be_deleted_while_no_operator_runs() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    without_operator(async || kubectl(&["delete", "namespace", sandbox.name(), "--timeout=5m"]).await).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn clusters_survive_upgrading_uninstalling_and_reinstalling_the_operator() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let (before, round) = (sandbox.pods().await?, sandbox.publish("kept").await?);
    install_operator(&["--set", "log.level=debug"]).await.context("an upgrade")?;
    sandbox.answers(&round).await?;
    helm(&["uninstall", OPERATOR, "--namespace", SYSTEM, "--wait"]).await?;
    kubectl(&["get", "crd", "silhouetteclusters.silhouette.dev"]).await.context("the definition was deleted")?;
    sandbox.answers(&round).await.context("without an operator")?;
    install_operator(&[]).await.context("installed again")?;
    sandbox.settled(3).await?;
    sandbox.answers(&round).await?;
    ensure!(sandbox.pods().await? == before, "pods were recreated");
    // The spec is reconciled again.
    sandbox.apply(5, &[]).await?;
    sandbox.settled(5).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_of_the_released_operator_is_taken_over_without_a_restart() -> Result<()> {
    is_taken_over(Version::Released).await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_of_the_operator_0_3_is_taken_over_without_a_restart() -> Result<()> {
    is_taken_over(Version::V0_3).await
}

async fn is_taken_over(released: Version) -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let (before, round) = without_operator(async || {
        let mut operator = Command::new(released.program(OPERATOR)?);
        operator.args(["run", "--leader-election=false", "--log-level=warn", "--namespace", sandbox.name()]);
        let _operator = Process::spawn(&mut operator)?;
        sandbox.install(3).await?;
        Ok((sandbox.children().await?, sandbox.publish("kept").await?))
    })
    .await?;
    until_observed_again().await?;
    sandbox.settled(3).await?;
    let after = sandbox.children().await?;
    ensure!(after == before, "objects were changed or replaced:\n{before}became\n{after}");
    sandbox.answers(&round).await?;
    sandbox.passed().await
}
