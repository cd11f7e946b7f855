//! Clusters that a released operator and node have set up.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    batch::v1::CronJob,
    core::v1::Pod,
};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use silhouette_harness::binaries::Version;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, Operator, until_some};

use super::{
    Fixture, PACE,
    lists::{SELDOM, kubelet::Source},
};

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_latest_release_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(Version::Released, &fixture.namespace, &PACE).await?;
    fixture.run(Version::Released).await?;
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
async fn the_lists_and_mirrors_of_the_latest_release_are_taken_over_without_a_new_flag() -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(Version::Released, &fixture.namespace, &PACE).await?;
    fixture.run(Version::Released).await?;
    let source = Source::start("one.example\n").await?;
    let list = json!({ "name": "blocklist", "url": source.origin, "schedule": SELDOM, "keys": "Domain", "minKeys": 1 });
    fixture.edit(&json!({ "spec": { "lists": [list], "mirrors": { "publicSeries": ["blocklist"] } } })).await?;
    fixture.run_next_pod_with(Version::Released).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    let (cron_jobs, deployments) = (fixture.namespace.api::<CronJob>(), fixture.namespace.api::<Deployment>());
    let sets = fixture.namespace.api::<StatefulSet>();
    // The released image would refuse a flag that it does not know.
    let observe = async || {
        let arguments = |owner: &Value| owner["spec"]["template"]["spec"]["containers"][0]["args"].as_array().cloned();
        let job = arguments(&json!(cron_jobs.get("demo-list-blocklist").await?)["spec"]["jobTemplate"]);
        let mirror = arguments(&json!(until_some(&deployments, "demo-mirror", "it exists", |_| true).await?));
        anyhow::Ok((job.zip(mirror).context("there are no arguments")?, sets.get("demo").await?.metadata.generation))
    };
    let before = observe().await?;
    old.kill()?;

    let _operator = fixture.operator(&[]).await?;
    fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": 1 } } })).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;

    let node = fixture.node()?;
    node.stop().await?;
    node.change_version(Version::Current);
    node.start().await?;
    let has_round = |found: &SilhouetteCluster| json!(found)["status"]["lists"][0]["round"] == "blocklist/1";
    until_some(&fixture.namespace.api(), "demo", "its status has the list's round", has_round).await?;
    assert_eq!(observe().await?, before);
    fixture.passed();
    Ok(())
}

/// Lets the released operator publish a list, and returns its entry.
async fn with_released_list(source: &Source) -> Result<(Fixture, Operator, Value)> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(Version::Released, &fixture.namespace, &PACE).await?;
    fixture.run(Version::Released).await?;
    let list = json!({
        "name": "blocklist", "url": source.origin, "schedule": SELDOM, "keys": "Domain", "staleAfterSeconds": 259_200,
    });
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod_with(Version::Released).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.until_suspended(false).await?;
    Ok((fixture, old, list))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_the_latest_release_gets_no_job_until_its_entry_changes() -> Result<()> {
    let source = Source::start("one.example\ntwo.example\n").await?;
    let (fixture, mut operator, mut list) = with_released_list(&source).await?;
    fixture.edit(&json!({ "spec": { "mirrors": {} } })).await?;
    let deployments = fixture.namespace.api::<Deployment>();
    let observe = async || {
        let jobs: Vec<_> = fixture.jobs().await?.into_iter().map(|job| job.metadata.name).collect();
        let mirrors = until_some(&deployments, "demo-mirror", "it exists", |_| true).await?.spec;
        let nodes = fixture.namespace.api::<StatefulSet>().get("demo").await?.metadata.generation;
        anyhow::Ok((jobs, mirrors, nodes, fixture.namespace.api::<Pod>().get("demo-0").await?.uid()))
    };
    let before = observe().await?;
    for version in [Version::Current, Version::Released, Version::Current] {
        operator.kill()?;
        operator = Operator::start_version(version, &fixture.namespace, &PACE).await?;
        // Each edit proves that the operator has made another pass.
        for seconds in [1, 2] {
            fixture.deliver().await?;
            fixture.edit(&json!({ "spec": { "tls": { "clientGraceSeconds": seconds } } })).await?;
            fixture.until_reported("ListsFresh", "Fresh", "").await?;
        }
        assert_eq!(observe().await?, before);
    }

    list["allow"] = json!(["@@||two.example^"]);
    fixture.set_lists(&[&list]).await?;
    fixture.until_reported("ListsFresh", "Outdated", "").await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_during_the_upgrade_of_the_operator_is_outdated_until_it_is_published() -> Result<()> {
    let source = Source::start("one.example\ntwo.example\n").await?;
    let (fixture, old, mut list) = with_released_list(&source).await?;
    old.kill()?;
    list["allow"] = json!(["@@||two.example^"]);
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.until_reported("ListsFresh", "Outdated", "").await?;
    fixture.run_next_pod_with(Version::Released).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.passed();
    Ok(())
}
