//! Impossible requests are reported and do no harm.

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{traffic::Traffic, waiting::within};
use silhouette_tests::{
    kind::{PodWatcher, Sandbox},
    kubernetes::TIME_LIMIT,
};

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn an_image_that_does_not_exist_costs_one_pod_and_is_rolled_back() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let client = sandbox.client()?;
    let mut traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    let pod_watcher = PodWatcher::of(&sandbox, 3).await?;

    sandbox.apply(3, &["--set", "image.repository=silhouette-missing"]).await?;
    let waits = "jsonpath={.items[*].status.containerStatuses[*].state.waiting.reason}";
    within(TIME_LIMIT, "a pod waits for its image", async || {
        let reasons = sandbox.kubectl(&["get", "pods", "-o", waits]).await?;
        ensure!(reasons.contains("Image"), "they wait for {reasons:?}");
        Ok(())
    })
    .await?;
    sandbox.until_reported("Degraded", "VotersNotReady", "the image silhouette-missing:").await?;
    traffic.flows().await?;
    sandbox.apply(3, &[]).await?;
    sandbox.settled(3).await.context("after the rollback")?;
    traffic.end(&client).await?;
    let roll = pod_watcher.end()?;
    ensure!(roll.fewest_ready >= 2, "only {} pods were Ready at one point", roll.fewest_ready);
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_quota_that_is_too_small_is_reported_and_harms_nothing() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: small}\nspec: {hard: {pods: \"3\"}}\n";
    sandbox.create(quota).await?;
    let client = sandbox.client()?;
    let traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    sandbox.apply(5, &[]).await?;
    sandbox.waits_for("demo-3 cannot be created: ").await?;
    sandbox.kubectl(&["delete", "resourcequota", "small"]).await?;
    sandbox.settled(5).await?;
    traffic.end(&client).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_storage_class_that_is_missing_is_reported_until_it_exists() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let class = format!("fast-{}", sandbox.name());
    sandbox.apply(3, &["--set", &format!("storage.storageClassName={class}")]).await?;
    sandbox.waits_for(&class).await?;
    let manifest = format!(
        "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {{name: {class}}}\n\
         provisioner: rancher.io/local-path\nvolumeBindingMode: WaitForFirstConsumer\n"
    );
    sandbox.create(&manifest).await?;
    sandbox.settled(3).await?;
    sandbox.kubectl(&["delete", "storageclass", &class]).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_mistyped_class_of_a_first_installation_is_corrected_in_the_resource() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply(3, &["--set", "storage.storageClassName=mistyped"]).await?;
    sandbox.waits_for("mistyped").await?;
    sandbox.apply(3, &[]).await?;
    sandbox.settled(3).await?;
    sandbox.passed().await
}
