//! Clusters that a released operator and node have set up.

use std::time::SystemTime;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::core::v1::{Pod, Secret},
    jiff::Timestamp,
};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use silhouette_harness::{binaries::Version, waiting::within};
use silhouette_tests::kubernetes::{Namespace, Operator, TIME_LIMIT, until_some};

use super::{Fixture, PACE};

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_latest_release_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::Released).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 0.3: make soak"]
async fn a_cluster_of_version_0_3_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::V0_3).await
}

async fn is_taken_over(released: Version) -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(released, &fixture.namespace, &PACE).await?;
    fixture.run(released).await?;
    old.kill()?;
    let pods = fixture.namespace.api::<Pod>();
    let (pod, files) = (pods.get("demo-0").await?, fixture.files().await?);

    let _operator = fixture.operator(&[]).await?;
    // Each edit makes the operator call the node again.
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 1 } } })).await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    fixture.until_accepted(&fixture.token("reader").await?).await?;
    ensure!(pods.get("demo-0").await?.uid() == pod.uid(), "the pod was replaced");
    ensure!(fixture.files().await?["tls.crt"] == files["tls.crt"], "the certificate was replaced");
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 0.2: make soak"]
async fn a_cluster_of_version_0_2_stays_reachable_while_it_gets_the_operators_key() -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(Version::V0_2, &fixture.namespace, &PACE).await?;
    fixture.run(Version::V0_2).await?;
    old.kill()?;
    let (pods, secrets) = (fixture.namespace.api::<Pod>(), fixture.namespace.api::<Secret>());
    let (pod, files, quorate) =
        (pods.get("demo-0").await?, fixture.files().await?, fixture.condition("Quorate").await?);
    ensure!(!secrets.get("demo-ca").await?.owner_references().is_empty(), "version 0.2 retains the authority");

    let _operator = fixture.operator(&[]).await?;
    until_some(&secrets, "demo-ca", "it has no owner", |secret| secret.owner_references().is_empty()).await?;
    let mut rules = fixture.rules().await?;
    ensure!(rules["keys"]["silhouette"]["keys"][0].is_object(), "{rules}");
    // The node still has the old files. Each edit makes the operator call it again.
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 1 } } })).await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    ensure!(fixture.condition("Quorate").await?.last_transition_time == quorate.last_transition_time, "it was lost");
    ensure!(pods.get("demo-0").await?.uid() == pod.uid(), "the pod was replaced");
    ensure!(fixture.files().await?["tls.crt"] == files["tls.crt"], "the certificate was replaced");

    // Without the keys of Kubernetes, only the operator's own key is left.
    let token = fixture.token("reader").await?;
    rules["keys"]["kubernetes"] = Value::Null;
    fixture.mount("access.yaml", &serde_yaml::to_string(&rules)?)?;
    within(TIME_LIMIT, "the node has the file", async || fixture.call(&token).await.err().context("not yet")).await?;
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 2 } } })).await?;
    fixture.until_reported("Ready", "AsAskedFor", "").await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs 0.2: make soak"]
async fn entries_that_version_0_2_refuses_wait_for_newer_nodes() -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::V0_2).await?;
    let (leaked, other) = (fixture.token("reader").await?, fixture.token("reader").await?);
    let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(&leaked)?;
    let holder = format!("{}/reader@{:.0}", fixture.namespace.name(), Timestamp::try_from(SystemTime::now())?);
    let rule = |rounds| json!({ "serviceAccount": { "name": "reader" }, "role": "Reader", "rounds": [rounds], "memory": "1Gi" });
    let spec = json!({ "tls": { "revoked": [claims["jti"], holder] }, "access": [rule("a-*"), rule("b-*")] });
    fixture.edit(&json!({ "spec": spec })).await?;
    fixture.until_refused(&leaked, "revoked").await?;
    fixture.call(&other).await?;
    for what in ["NAME@TIME in tls.revoked", "access[].memory"] {
        fixture.until_reported("Degraded", "RulesWithheld", &format!("{what} is withheld until every node")).await?;
    }

    let node = fixture.node()?;
    node.stop().await?;
    node.change_version(Version::Current);
    node.start().await?;
    fixture.until_refused(&other, "revoked").await?;
    fixture.until_reported("Degraded", "InReserve", "").await?;
    let rules = fixture.rules().await?;
    ensure!(rules["grants"][1]["memory"] == 1 << 30 && rules["grants"][2]["rounds"] == json!(["b-*"]), "{rules}");

    // A node that restarts must not find the revocation gone.
    fixture.node()?.stop().await?;
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 1 } } })).await?;
    fixture.until_reported("Quorate", "NobodyAnswers", "").await?;
    ensure!(fixture.rules().await? == rules, "the rules have changed");
    fixture.passed();
    Ok(())
}
