//! Impossible requests are reported and do no harm.

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::{
    harness::{traffic::Traffic, waiting::within},
    kind::{Onlooker, Room},
    kubernetes::PATIENCE,
};

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn an_image_that_does_not_exist_costs_one_pod_and_is_rolled_back() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let client = room.client()?;
    let mut traffic = Traffic::begin(client.clone(), room.reader()?);
    let onlooker = Onlooker::of(&room, 3).await?;

    room.apply(3, &["--set", "image.repository=silhouette-missing"]).await?;
    let waits = "jsonpath={.items[*].status.containerStatuses[*].state.waiting.reason}";
    within(PATIENCE, "a pod waits for its image", async || {
        let reasons = room.kubectl(&["get", "pods", "-o", waits]).await?;
        ensure!(reasons.contains("Image"), "they wait for {reasons:?}");
        Ok(())
    })
    .await?;
    room.is_told("Degraded", "VotersNotReady", "the image silhouette-missing:").await?;
    traffic.flows().await?;
    room.apply(3, &[]).await?;
    room.settled(3).await.context("after it was taken back")?;
    traffic.end(&client).await?;
    let roll = onlooker.end()?;
    ensure!(roll.fewest_ready >= 2, "{} pods were Ready at some time", roll.fewest_ready);
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_quota_that_is_too_small_is_told_and_harms_nothing() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: small}\nspec: {hard: {pods: \"3\"}}\n";
    room.create(quota).await?;
    let client = room.client()?;
    let traffic = Traffic::begin(client.clone(), room.reader()?);
    room.apply(5, &[]).await?;
    room.waits_for("demo-3 cannot be created: ").await?;
    room.kubectl(&["delete", "resourcequota", "small"]).await?;
    room.settled(5).await?;
    traffic.end(&client).await?;
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_storage_class_that_is_missing_is_told_until_it_is_there() -> Result<()> {
    let room = Room::new().await?;
    let class = format!("fast-{}", room.name());
    room.apply(3, &["--set", &format!("storage.storageClassName={class}")]).await?;
    room.waits_for(&class).await?;
    let made = format!(
        "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {{name: {class}}}\n\
         provisioner: rancher.io/local-path\nvolumeBindingMode: WaitForFirstConsumer\n"
    );
    room.create(&made).await?;
    room.settled(3).await?;
    room.kubectl(&["delete", "storageclass", &class]).await?;
    room.passed().await
}
