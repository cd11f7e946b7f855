//! Inherited labels and annotations reach every object, and restart no pod.

use anyhow::{Result, ensure};
use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::api::{DeleteParams, ListParams, PostParams};
use serde_json::{Value, json};
use silhouette_harness::waiting::within;
use silhouette_tests::kubernetes::TIME_LIMIT;

use super::reconciled::{Kind, Reconciled};

/// The metadata of the cluster's objects of one kind.
async fn metadata<K: Kind>(cluster: &Reconciled) -> Result<Vec<Value>> {
    let objects = cluster.namespace.api::<K>().list(&ListParams::default().labels("silhouette.dev/cluster")).await?;
    Ok(objects.iter().map(|object| json!(object.meta())).collect())
}

/// Waits until all 14 objects have this label `team` and this annotation `cost`, and returns their uids.
async fn until_all_have(cluster: &Reconciled, team: Value, cost: Value) -> Result<Vec<Value>> {
    within(TIME_LIMIT, "all objects have the metadata", async || {
        let all = [
            metadata::<StatefulSet>(cluster).await?,
            metadata::<Service>(cluster).await?,
            metadata::<ServiceAccount>(cluster).await?,
            metadata::<ConfigMap>(cluster).await?,
            metadata::<NetworkPolicy>(cluster).await?,
            metadata::<PodDisruptionBudget>(cluster).await?,
            metadata::<PersistentVolumeClaim>(cluster).await?,
            metadata::<Pod>(cluster).await?,
        ]
        .concat();
        ensure!(all.len() == 14, "there are {} objects", all.len());
        for object in &all {
            ensure!(object["labels"]["team"] == team && object["annotations"]["cost"] == cost, "{object:#}");
        }
        Ok(all.iter().map(|object| object["uid"].clone()).collect())
    })
    .await
}

#[tokio::test]
async fn existing_objects_gain_change_and_lose_inherited_metadata_in_place() -> Result<()> {
    let cluster = Reconciled::start(json!({})).await?;
    let before = until_all_have(&cluster, Value::Null, Value::Null).await?;
    cluster.patch::<PersistentVolumeClaim>("data-demo-1", json!({ "metadata": { "labels": { "mine": "a" } } })).await?;
    for (team, cost) in [(json!("graphs"), json!("7")), (json!("maps"), Value::Null), (Value::Null, Value::Null)] {
        cluster
            .edit(json!({ "inheritedMetadata": { "labels": { "team": team }, "annotations": { "cost": cost } } }))
            .await?;
        ensure!(until_all_have(&cluster, team, cost).await? == before, "an object was replaced");
    }
    let set = cluster.namespace.api::<StatefulSet>().get("demo").await?;
    ensure!(set.metadata.generation == Some(1), "the pod template has changed");
    let claim = json!(cluster.namespace.api::<PersistentVolumeClaim>().get("data-demo-1").await?);
    ensure!(claim["metadata"]["labels"]["mine"] == "a", "a user's label was removed");
    cluster.namespace.passed();
    Ok(())
}

/// Requires the label `team` on new claims of the namespace `NAME`.
const POLICY: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: NAME}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NAME}}
    resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [persistentvolumeclaims]}]
  validations: [{expression: \"has(object.metadata.labels) && 'team' in object.metadata.labels\"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: NAME}
spec: {policyName: NAME, validationActions: [Deny]}
";

#[tokio::test]
async fn a_claim_that_a_policy_refuses_is_created_once_the_label_is_inherited() -> Result<()> {
    let cluster = Reconciled::start(json!({})).await?;
    until_all_have(&cluster, Value::Null, Value::Null).await?;
    cluster.namespace.apply(&POLICY.replace("NAME", cluster.namespace.name())).await?;
    let (claims, pods) = (cluster.namespace.api::<PersistentVolumeClaim>(), cluster.namespace.api::<Pod>());
    let spec = claims.get("data-demo-0").await?.spec;
    let unlabelled = serde_json::from_value(json!({ "metadata": { "name": "trial" }, "spec": spec }))?;
    within(TIME_LIMIT, "the policy is in force", async || {
        ensure!(claims.create(&PostParams { dry_run: true, ..PostParams::default() }, &unlabelled).await.is_err());
        Ok(())
    })
    .await?;
    let kept = pods.get("demo-0").await?.metadata.uid;
    claims.delete("data-demo-2", &DeleteParams::default()).await?;
    cluster.edit(json!({ "inheritedMetadata": { "labels": { "team": "graphs" } } })).await?;
    until_all_have(&cluster, json!("graphs"), Value::Null).await?;
    ensure!(pods.get("demo-0").await?.metadata.uid == kept, "another pod was replaced");
    cluster.namespace.passed();
    Ok(())
}
