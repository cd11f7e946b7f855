//! Which fields may be changed later, and scaling.

use anyhow::{Context as _, Result, ensure};
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use silhouette_tests::kubernetes::Namespace;

use super::case::{self, expect_refused, keep, resources, smallest, with_spec};

const SIZE: &str = "storage.size cannot be less than status.volumeSize: volumes never shrink";
const LIMITS: &str = "rounds.limits.encodingThreads cannot be changed: the memory that rounds need depends on it";

/// Refused changes of a spec: description, change and message.
fn refused() -> Vec<(&'static str, Value, &'static str)> {
    vec![
        ("less storage", json!({ "storage": { "size": "9Gi" } }), SIZE),
        ("more threads", json!({ "rounds": { "limits": { "encodingThreads": 8 } } }), LIMITS),
        ("no limits", json!({ "rounds": { "limits": null } }), LIMITS),
        ("no rounds section", json!({ "rounds": null }), LIMITS),
    ]
}

/// Changes of a spec that are accepted.
fn accepted() -> Vec<(&'static str, Value)> {
    vec![
        ("more voters", json!({ "replicas": 5 })),
        ("the same storage in another unit", json!({ "storage": { "size": "10240Mi" } })),
        ("more storage", json!({ "storage": { "size": "20Gi" } })),
        ("no pods", json!({ "hibernated": true })),
        ("another class", json!({ "storage": { "storageClassName": "slow" } })),
        ("no class", json!({ "storage": { "storageClassName": null } })),
        ("another image", json!({ "image": { "name": "silhouette-server:other" } })),
        ("more memory", json!({ "resources": { "memory": "4Gi" } })),
        ("another limit", json!({ "rounds": { "limits": { "maxPairs": 2000 } } })),
        ("one limit more", json!({ "rounds": { "limits": { "maxWorkers": 8 } } })),
        ("more for rounds", json!({ "rounds": { "maxBytes": "1Gi" } })),
        ("claims that are deleted with the resource", json!({ "storage": { "onClusterDelete": "Delete" } })),
        ("another template", json!({ "podTemplate": { "metadata": { "labels": { "a": "b" } } } })),
    ]
}

#[tokio::test]
async fn everything_may_change_except_encoding_threads_and_a_smaller_volume_size() -> Result<()> {
    let namespace = Namespace::new().await?;
    let spec = json!({ "storage": { "size": "10Gi", "storageClassName": "fast" }, "rounds": { "limits": { "maxPairs": 1000, "encodingThreads": 2 } } });
    let created = keep(&namespace, &with_spec(&spec)).await?;
    let resources = resources(&namespace);
    let change = async |spec: &Value| {
        let patch = Patch::Merge(json!({ "spec": spec }));
        resources.patch("demo", &PatchParams::default().validation_strict(), &patch).await
    };
    let mut outcomes = Vec::new();
    for (what, spec, message) in refused() {
        outcomes.push(expect_refused(what, change(&spec).await, "spec", message));
    }
    case::all(outcomes)?;
    ensure!(resources.get("demo").await? == created, "what was refused has changed something");
    for (what, spec) in accepted() {
        let changed = change(&spec).await;
        ensure!(changed.is_ok(), "{what} must be accepted: {changed:?}");
    }
    namespace.passed();
    Ok(())
}

/// A user who asked for more than the `StorageClass` gives can go back, but not below the size of the volumes.
#[tokio::test]
async fn a_size_that_the_volumes_never_had_can_be_taken_back() -> Result<()> {
    let namespace = Namespace::new().await?;
    keep(&namespace, &with_spec(&json!({ "storage": { "size": "40Gi" } }))).await?;
    let resources = resources(&namespace);
    let status = Patch::Merge(json!({ "status": { "observedGeneration": 1, "volumeSize": "20Gi" } }));
    resources.patch_status("demo", &PatchParams::default(), &status).await?;
    let change = async |size: &str| {
        let patch = Patch::Merge(json!({ "spec": { "storage": { "size": size } } }));
        resources.patch("demo", &PatchParams::default(), &patch).await
    };
    expect_refused("less than the volumes have", change("19Gi").await, "", SIZE)?;
    change("20480Mi").await?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn an_omitted_immutable_field_cannot_be_set_later() -> Result<()> {
    let namespace = Namespace::new().await?;
    keep(&namespace, &with_spec(&json!({}))).await?;
    let patch = Patch::Merge(json!({ "spec": { "rounds": { "limits": { "encodingThreads": 2 } } } }));
    let answer = resources(&namespace).patch("demo", &PatchParams::default(), &patch).await;
    expect_refused("limits", answer, "spec", LIMITS)?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn the_number_of_voters_is_scaled_within_its_rule_and_read_with_its_selector() -> Result<()> {
    let namespace = Namespace::new().await?;
    let resources = resources(&namespace);
    keep(&namespace, &smallest()).await?;
    let status =
        json!({ "status": { "observedGeneration": 1, "replicas": 3, "selector": "silhouette.dev/cluster=demo" } });
    resources.patch_status("demo", &PatchParams::default(), &Patch::Merge(status)).await?;

    let scale = async |replicas: u32| {
        let patch = Patch::Merge(json!({ "spec": { "replicas": replicas } }));
        resources.patch_scale("demo", &PatchParams::default(), &patch).await
    };
    let scaled = scale(5).await?;
    ensure!(
        scaled.spec.context("the scale has no spec")?.replicas == Some(5),
        "the scale does not have the requested number"
    );
    let status = scaled.status.context("the scale has no status")?;
    ensure!(status.replicas == 3, "the scale's status has the wrong number: {}", status.replicas);
    ensure!(status.selector.as_deref() == Some("silhouette.dev/cluster=demo"), "the selector is wrong");
    ensure!(resources.get("demo").await?.data["spec"]["replicas"] == 5, "the resource was not scaled");

    let message = "replicas must be 1, 3 or 5: an even number survives no more failures than the odd one below it";
    expect_refused("four voters", scale(4).await, "spec.replicas", message)?;
    ensure!(
        resources.get_scale("demo").await?.spec.context("the scale has no spec")?.replicas == Some(5),
        "the refused change was stored"
    );
    namespace.passed();
    Ok(())
}
