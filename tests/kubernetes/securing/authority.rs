//! The operator's authority and signing key last as long as the data do, and its objects inherit metadata.

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{
    ResourceExt as _,
    api::{DeleteParams, ObjectMeta},
};
use serde_json::json;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, until_gone, until_some};

use super::Fixture;

const KEPT: [&str; 2] = ["demo-ca", "demo-operator-key"];

#[tokio::test(flavor = "multi_thread")]
async fn the_authority_follows_on_cluster_delete_and_is_adopted() -> Result<()> {
    let tls = json!({ "mode": "Managed" });
    let fixture = Fixture::new(Namespace::new().await?, &tls).await?;
    let _operator = fixture.operator(&[]).await?;
    let (secrets, maps) = (fixture.namespace.api::<Secret>(), fixture.namespace.api::<ConfigMap>());
    let resources = fixture.namespace.api::<SilhouetteCluster>();
    let trusted = until_some(&maps, "demo-trust", "it exists", |_| true).await?.data;
    let keys = fixture.rules().await?["keys"].take();

    resources.delete("demo", &DeleteParams::default()).await?;
    until_gone(&secrets, "demo-tls").await?;
    until_gone(&maps, "demo-trust").await?;
    fixture.create(&tls).await?;
    ensure!(until_some(&maps, "demo-trust", "it exists", |_| true).await?.data == trusted, "the authority is new");
    ensure!(fixture.rules().await?["keys"] == keys, "the signing key is new");

    // The setting counts also if it changes while no pod runs.
    fixture.edit(&json!({ "spec": { "hibernated": true, "storage": { "onClusterDelete": "Delete" } } })).await?;
    let uid = resources.get("demo").await?.uid();
    for name in KEPT {
        let is_owned = |secret: &Secret| secret.owner_references().first().map(|owner| &owner.uid) == uid.as_ref();
        until_some(&secrets, name, "the new resource owns it", is_owned).await?;
    }
    resources.delete("demo", &DeleteParams::default()).await?;
    for name in KEPT {
        until_gone(&secrets, name).await?;
    }
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_secrets_gain_and_lose_inherited_metadata_and_keep_their_content() -> Result<()> {
    let fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    // The authority's Secret records this value. If it lost it, another authority would be created.
    fixture.edit(&json!({ "metadata": { "annotations": { "silhouette.dev/rotate-ca": "1" } } })).await?;
    let _operator = fixture.operator(&[]).await?;
    let (secrets, maps) = (fixture.namespace.api::<Secret>(), fixture.namespace.api::<ConfigMap>());
    until_some(&maps, "demo-trust", "it exists", |_| true).await?;
    let (files, authority) = (fixture.files().await?, secrets.get("demo-ca").await?.data);
    for team in [Some("a"), None] {
        let inherited = team.map(|team| json!({ "labels": { "team": team }, "annotations": { "team": team } }));
        fixture.edit(&json!({ "spec": { "inheritedMetadata": inherited } })).await?;
        let has_team = |metadata: &ObjectMeta| {
            [&metadata.labels, &metadata.annotations]
                .iter()
                .all(|all| all.as_ref().and_then(|all| all.get("team")).map(String::as_str) == team)
        };
        for name in KEPT.into_iter().chain(["demo-tls"]) {
            until_some(&secrets, name, "it has the metadata", |secret| has_team(&secret.metadata)).await?;
        }
        until_some(&maps, "demo-trust", "it has the metadata", |map| has_team(&map.metadata)).await?;
    }
    ensure!(fixture.files().await? == files && secrets.get("demo-ca").await?.data == authority, "they have changed");
    fixture.passed();
    Ok(())
}
