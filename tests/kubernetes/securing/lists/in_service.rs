//! The status describes the list that readers get, and the operator replaces one that they cannot use.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use silhouette_client::lists::SigningKey;
use silhouette_harness::{binaries::Version, waiting::eventually};
use silhouette_operator::api::SilhouetteCluster;

use super::{Fixture, NAME, SECRET, SELDOM, Source};

impl Fixture {
    /// Puts a new key and a secret URL into the Secret `files`, and returns the public key.
    async fn replace_key(&self, source: &Source) -> Result<String> {
        let (key, url) = (SigningKey::generate()?, format!("{}/{SECRET}-0123456789/hosts.txt", source.origin));
        self.mount("signing.key", &key.to_pem())?;
        let files = json!({ "signing.key": *key.to_pem(), "url": url });
        let secret =
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "files" }, "stringData": files });
        self.namespace.apply(&secret.to_string()).await?;
        Ok(key.public_key().to_string())
    }
}

fn signed_list(public_key: &str) -> Value {
    json!({
        "name": "blocklist", "secretName": "files", "schedule": SELDOM, "keys": "Domain", "signingKeySecretName": "files",
        "publicKey": public_key,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_or_expiring_list_is_reported_and_published_again_from_its_secret_url() -> Result<()> {
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start("one.example\n").await?);
    let key = fixture.replace_key(&source).await?;
    let mut list = signed_list(&key);
    fixture.set_lists(&[&list]).await?;
    let operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    let first = fixture.list_status().await?;
    ensure!(first.round.is_some() && first.entries == Some(1024) && first.signer == Some(key), "{first:?}");
    ensure!(first.expiry_time > first.signed_time && first.last_change_time.is_some(), "{first:?}");

    fixture.control(NAME, &["series", "delete", "blocklist", "--yes"]).await?;
    fixture.until_reported("ListsFresh", "Missing", "the operator publishes it again").await?;
    let readable = async || operator.metric("silhouette_operator_list_readable", &["series=\"blocklist\""]).await;
    ensure!(readable().await? < 0.5, "the metric says that it is readable");
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    ensure!(readable().await? > 0.5, "the metric says that it is unreadable");

    list["args"] = json!(["--valid-for=20s"]);
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    // Neither the schedule nor a change starts this Job.
    source.serve("<!DOCTYPE html>\n<html><body>Service unavailable</body></html>\n");
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Expired", "HTML").await?;

    let (events, jobs) = (fixture.until_event("ListsUnreadable").await?, fixture.jobs().await?);
    let shown = format!("{:?} {events} {jobs:?} {}", fixture.list_status().await?, operator.log());
    ensure!(source.last_request().contains(SECRET) && !shown.contains(SECRET), "{shown}");
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_cluster_refuses_a_truncated_download_until_the_owner_insists() -> Result<()> {
    let hosts = |count: u32| (0..count).map(|number| format!("host-{number}.example\n")).collect::<Vec<_>>().concat();
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start(&hosts(3000)).await?);
    let mut list = json!({ "name": "blocklist", "url": source.origin, "schedule": SELDOM, "keys": "Domain" });
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;

    source.serve(&hosts(1000));
    fixture.node()?.wipe()?;
    fixture.node()?.start().await?;
    fixture.until_reported("Stalled", "DataLost", "").await?;
    fixture.until_reported("ListsFresh", "Missing", "").await?;
    let lost = json!(fixture.namespace.api::<SilhouetteCluster>().get("demo").await?)["status"]["clusterId"].take();
    fixture.edit(&json!({ "metadata": { "annotations": { "silhouette.dev/start-again-without": lost } } })).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Missing", "if the source is right, set minKeys").await?;

    list["minKeys"] = json!(1000);
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn another_signer_is_refused_until_the_public_key_names_it() -> Result<()> {
    let (mut fixture, source) = (Fixture::for_lists().await?, Source::start("one.example\n").await?);
    let mut list = signed_list(&fixture.replace_key(&source).await?);
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;

    // The Job that should repair a list of another signer has that wrong key too.
    let other = fixture.replace_key(&source).await?;
    let sign = format!("--sign-with={}", fixture.mounted().join("signing.key").display());
    fixture
        .control(
            NAME,
            &[
                "series",
                "publish",
                "blocklist",
                "--keys=domain",
                &sign,
                "--public-key",
                &other,
                "--from",
                &source.origin,
            ],
        )
        .await?;
    fixture.until_reported("ListsFresh", "WrongSigner", &other).await?;
    fixture.until_event("ListSignerChanged").await?;
    let job = fixture.next_job().await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "WrongSigner", "put the right key into the Secret files").await?;
    fixture.until_failed_without_retry(&job).await?;
    ensure!(!source.last_request().contains(SECRET), "the Job has downloaded the list");

    let third = fixture.replace_key(&source).await?;
    list["publicKey"] = Value::Null;
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    eventually("the status names the new key", async || {
        let status = fixture.list_status().await?;
        ensure!(status.last_failure.as_ref().is_some_and(|failure| failure.message.contains(&third)), "{status:?}");
        Ok(())
    })
    .await?;

    list["publicKey"] = third.into();
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.passed();
    Ok(())
}
