//! API servers that do not publish the keys of their tokens.

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_harness::binaries::Version;
use silhouette_tests::kubernetes::{Answer, Issuer, Kubernetes, Namespace};

use super::{
    Fixture,
    company::{Company, for_nodes},
};

const UNKNOWN_KEY: &str = "signed by an unknown key";

#[tokio::test(flavor = "multi_thread")]
async fn nodes_follow_an_issuer_that_changes_its_keys_and_outlast_its_failures() -> Result<()> {
    let issuer = Issuer::start().await?;
    let kubernetes = Kubernetes::start_with_issuer(issuer.url()).await?;
    let mut fixture = Fixture::new(Namespace::of(kubernetes.clone()).await?, &json!({ "mode": "Managed" })).await?;
    let authority = format!("--token-keys-ca={}", issuer.authority().display());
    let operator = fixture.operator(&[&authority]).await?;
    fixture.run(Version::Current).await?;
    fixture.until_accepted(&fixture.token("reader").await?).await?;
    ensure!(issuer.requests().is_empty(), "the issuer was asked, although the API server lists the key");

    kubernetes.change_signing_key().await?;
    let (first_key, first) = (kubernetes.signing_key().await?, fixture.token("reader").await?);
    fixture.until_refused(&first, UNKNOWN_KEY).await?;
    issuer.answer(Answer::Keys(vec![first_key.clone()]));
    fixture.until_accepted(&first).await?;

    // A week later, during a pause in which a new rule has to wait.
    let paused = json!({ "annotations": { "silhouette.dev/pause-reconciliation": "true" } });
    let rule = json!({ "serviceAccount": { "name": "default" }, "role": "Reader" });
    fixture.edit(&json!({ "metadata": paused, "spec": { "access": [rule] } })).await?;
    kubernetes.change_signing_key().await?;
    let (second_key, second) = (kubernetes.signing_key().await?, fixture.token("reader").await?);
    fixture.until_reported("Degraded", "TokenKeysStale", "lists the key that signs tokens").await?;
    issuer.answer(Answer::Keys(vec![first_key, second_key.clone()]));
    fixture.until_accepted(&second).await?;
    fixture.call(&first).await?;
    fixture.until_refused(&fixture.token("default").await?, "has no rights").await?;

    let files = fixture.files().await?;
    for (answer, complaint) in [
        (Answer::Status("503 Service Unavailable"), "answered 503"),
        (Answer::Keys(Vec::new()), "lists no key"),
        (Answer::Keys(vec![second_key.clone(); 2_000]), "sent more than 256 KiB"),
        (Answer::Plaintext, "must be a URL that begins with https://"),
        (Answer::Silence, "did not deliver its keys within 5s"),
    ] {
        issuer.answer(answer);
        fixture.until_reported("Degraded", "TokenKeysStale", complaint).await?;
        ensure!(fixture.files().await? == files, "the files have changed after: {complaint}");
    }
    // A new process knows no keys, and this one does not trust the issuer.
    operator.kill()?;
    issuer.answer(Answer::Keys(vec![second_key]));
    let operator = fixture.operator(&[]).await?;
    fixture.until_reported("Degraded", "TokenKeysStale", "UnknownIssuer").await?;
    ensure!(fixture.files().await? == files, "the files have changed after a restart");

    operator.kill()?;
    let _operator = fixture.operator(&[&authority]).await?;
    fixture.until_refused(&first, UNKNOWN_KEY).await?;
    fixture.call(&second).await?;
    fixture.until_reported("Degraded", "InReserve", "").await?;
    for request in issuer.requests() {
        ensure!(!request.to_lowercase().contains("authorization"), "the issuer got credentials");
    }
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_are_founded_in_every_mode_although_the_api_server_publishes_no_keys() -> Result<()> {
    let (kubernetes, issuer) = (Kubernetes::start_with_issuer("not-a-url").await?, Issuer::start().await?);
    issuer.answer(Answer::Keys(vec![kubernetes.signing_key().await?]));
    let (url, authority) = (format!("{}/keys", issuer.url()), issuer.authority().display().to_string());
    for (tls, version) in [
        (json!({ "mode": "Managed" }), Version::Released),
        (json!({ "mode": "Provided", "secretName": "demo-issued" }), Version::Current),
        (json!({ "mode": "CertManager", "issuerRef": { "name": "corp" } }), Version::Released),
    ] {
        let mut fixture = Fixture::new(Namespace::of(kubernetes.clone()).await?, &tls).await?;
        fixture.allow_certificates().await?;
        Company::new()?.issue(&fixture, "demo-issued", for_nodes(&fixture)?).await?;
        let operator = fixture.operator(&[]).await?;
        fixture.run(version).await?;
        fixture.until_reported("Degraded", "TokenKeysStale", "set --token-keys-url").await?;
        let token = fixture.token("reader").await?;
        fixture.until_refused(&token, UNKNOWN_KEY).await?;

        operator.kill()?;
        let _operator = fixture.operator(&["--token-keys-url", &url, "--token-keys-ca", &authority]).await?;
        fixture.until_accepted(&token).await?;
        fixture.until_reported("Degraded", "InReserve", "").await?;
        fixture.passed();
    }
    Ok(())
}
