//! A missing class or a mistyped size is corrected by editing the resource.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::{
        apps::v1::StatefulSet,
        core::v1::{PersistentVolumeClaim, Pod},
    },
    jiff::Timestamp,
};
use serde_json::{Value, json};
use silhouette_harness::waiting::eventually;
use silhouette_operator::api::SilhouetteCluster;

use super::reconciled::Reconciled;

const CLASS: &str = "
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: expands}
provisioner: example.org/none
allowVolumeExpansion: true
";

fn request(claim: &Value) -> &Value {
    &claim["spec"]["resources"]["requests"]["storage"]
}

/// Waits for a claim, and until an object that is created now has a later timestamp. These have whole seconds.
async fn older_claim(cluster: &Reconciled, name: &str) -> Result<Value> {
    let claim = cluster.until::<PersistentVolumeClaim>(name, "it exists", |_| true).await?;
    let created: Timestamp = claim["metadata"]["creationTimestamp"].as_str().context("it has no time")?.parse()?;
    eventually("the next second has begun", async || {
        ensure!(Timestamp::now().as_second() > created.as_second());
        Ok(())
    })
    .await?;
    Ok(claim)
}

/// Gives a claim a volume of this size.
async fn provide(cluster: &Reconciled, name: &str, size: &str) -> Result<()> {
    cluster.patch::<PersistentVolumeClaim>(name, json!({ "spec": { "volumeName": name } })).await?;
    cluster
        .set_status::<PersistentVolumeClaim>(name, json!({ "phase": "Bound", "capacity": { "storage": size } }))
        .await
}

#[tokio::test]
async fn claims_without_a_volume_are_replaced_once_a_class_is_named_and_others_stay() -> Result<()> {
    let cluster = Reconciled::start(json!({})).await?;
    older_claim(&cluster, "data-demo-1").await?;
    let bound = older_claim(&cluster, "data-demo-2").await?;
    provide(&cluster, "data-demo-2", "1Gi").await?;
    cluster.edit(json!({ "storage": { "storageClassName": "gp3" } })).await?;
    for ordinal in 0..2 {
        let has_class = |claim: &Value| claim["spec"]["storageClassName"] == "gp3";
        cluster.until::<PersistentVolumeClaim>(&format!("data-demo-{ordinal}"), "it has the class", has_class).await?;
        cluster.until::<Pod>(&format!("demo-{ordinal}"), "it exists", |_| true).await?;
    }
    let kept = cluster.namespace.api::<PersistentVolumeClaim>().get("data-demo-2").await?.metadata;
    ensure!(json!(kept.uid) == bound["metadata"]["uid"] && kept.deletion_timestamp.is_none(), "a volume was deleted");
    cluster.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_first_installation_with_an_impossible_size_gets_a_smaller_claim() -> Result<()> {
    let cluster = Reconciled::start(json!({ "replicas": 1, "storage": { "size": "500Ti" } })).await?;
    older_claim(&cluster, "data-demo-0").await?;
    cluster.until_reported("demo", "did not answer").await?;
    cluster.edit(json!({ "storage": { "size": "500Gi" } })).await?;
    cluster.until::<PersistentVolumeClaim>("data-demo-0", "it is smaller", |claim| request(claim) == "500Gi").await?;
    cluster.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_size_that_the_volume_does_not_reach_is_lowered_and_taken_back() -> Result<()> {
    let storage = json!({ "size": "5Gi", "storageClassName": "expands" });
    let cluster = Reconciled::start(json!({ "replicas": 1, "storage": storage })).await?;
    cluster.namespace.apply(CLASS).await?;
    provide(&cluster, "data-demo-0", "5Gi").await?;
    cluster
        .until::<SilhouetteCluster>("demo", "it has a volume", |found| found["status"]["volumeSize"] == "5Gi")
        .await?;
    for (size, requested) in [("500Ti", "500Ti"), ("500Gi", "500Gi"), ("5Gi", "5121Mi")] {
        cluster.edit(json!({ "storage": { "size": size } })).await.with_context(|| format!("{size} is refused"))?;
        cluster.until::<PersistentVolumeClaim>("data-demo-0", requested, |claim| request(claim) == requested).await?;
        let has_no_step = |found: &Value| {
            found["status"]["observedGeneration"] == found["metadata"]["generation"]
                && found["status"]["plan"].is_null()
        };
        cluster.until::<SilhouetteCluster>("demo", "no step is left", has_no_step).await?;
        let set = json!(cluster.namespace.api::<StatefulSet>().get("demo").await?);
        ensure!(request(&set["spec"]["volumeClaimTemplates"][0]) == "5Gi", "new members would ask for {size}");
    }
    ensure!(cluster.edit(json!({ "storage": { "size": "4Gi" } })).await.is_err(), "volumes cannot shrink");
    cluster.namespace.passed();
    Ok(())
}
