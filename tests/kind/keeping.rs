//! What outlives resources, releases and operators: disks, and with them rounds.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_tests::{
    harness::{binaries::Version, process::Process, waiting::within},
    kind::{
        NAME, OPERATOR, Room, SYSTEM, cluster_id, helm, install_operator, kubectl, until_observed_again,
        without_operator,
    },
    kubernetes::PATIENCE,
};

/// Waits until no pod is there.
async fn pods_are_gone(room: &Room) -> Result<()> {
    within(PATIENCE, "all pods are gone", async || {
        let left = room.kubectl(&["get", "pods", "-o", "name"]).await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_resource_that_is_made_again_and_a_status_that_was_erased_find_their_cluster() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let founded = room.settled(3).await?;
    let id = cluster_id(&founded)?;
    let round = room.publish("kept").await?;

    room.kubectl(&["patch", "slc", NAME, "--subresource=status", "--type=merge", "-p", "{\"status\":null}"]).await?;
    let found = room.until("its id is found again", |cluster| cluster["status"]["clusterId"] == json!(id)).await?;
    ensure!(cluster_id(&found)? == id, "it is another cluster");

    helm(&["uninstall", NAME, "--namespace", room.name(), "--wait"]).await?;
    pods_are_gone(&room).await?;
    room.install(3).await.context("the release is installed again")?;
    ensure!(cluster_id(&room.settled(3).await?)? == id, "it is another cluster");
    room.answers(&round).await?;
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_hibernates_and_continues_with_its_rounds() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let founded = room.settled(3).await?;
    let round = room.publish("kept").await?;
    room.apply(3, &["--set", "hibernated=true"]).await?;
    pods_are_gone(&room).await?;
    room.is_told("Ready", "Hibernated", "all volumes are kept").await?;
    room.apply(3, &[]).await?;
    let awake = room.settled(3).await?;
    ensure!(cluster_id(&awake)? == cluster_id(&founded)?, "it is another cluster");
    room.answers(&round).await?;
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_namespace_goes_while_no_operator_is_there() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    without_operator(async || kubectl(&["delete", "namespace", room.name(), "--timeout=5m"]).await).await?;
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_release_of_the_operator_comes_and_goes_and_clusters_stay() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let (before, round) = (room.pods().await?, room.publish("kept").await?);
    install_operator(&["--set", "log.level=debug"]).await.context("an upgrade")?;
    room.answers(&round).await?;
    helm(&["uninstall", OPERATOR, "--namespace", SYSTEM, "--wait"]).await?;
    kubectl(&["get", "crd", "silhouetteclusters.silhouette.dev"]).await.context("the definition went")?;
    room.answers(&round).await.context("without an operator")?;
    install_operator(&[]).await.context("installed again")?;
    room.settled(3).await?;
    room.answers(&round).await?;
    ensure!(room.pods().await? == before, "pods were recreated");
    // What is asked for is done again.
    room.apply(5, &[]).await?;
    room.settled(5).await?;
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_of_the_released_operator_is_taken_over_without_a_restart() -> Result<()> {
    let room = Room::new().await?;
    let (before, round) = without_operator(async || {
        let mut released = Command::new(Version::Released.program(OPERATOR)?);
        released.args(["run", "--leader-election=false", "--log-level=warn", "--namespace", room.name()]);
        let _released = Process::spawn(&mut released)?;
        room.install(3).await?;
        Ok((room.children().await?, room.publish("kept").await?))
    })
    .await?;
    until_observed_again().await?;
    room.settled(3).await?;
    let after = room.children().await?;
    ensure!(after == before, "objects were changed or replaced:\n{before}became\n{after}");
    room.answers(&round).await?;
    room.passed().await
}
