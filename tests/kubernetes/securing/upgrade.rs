//! Clusters that a released operator and node have set up.

use std::time::SystemTime;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::{
        apps::v1::{Deployment, StatefulSet},
        batch::v1::CronJob,
        core::v1::{Pod, Secret, Service},
        rbac::v1::Role,
    },
    jiff::Timestamp,
};
use kube::{ResourceExt as _, api::PostParams};
use serde_json::{Value, json};
use silhouette_harness::{binaries::Version, waiting::within};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, Operator, TIME_LIMIT, until_gone, until_some};

use super::{
    Fixture, PACE,
    lists::{SELDOM, kubelet::Source},
};

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_latest_release_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::Released).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.7"]
async fn a_cluster_of_version_0_7_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::V0_7).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.6"]
async fn a_cluster_of_version_0_6_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::V0_6).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.5"]
async fn a_cluster_of_version_0_5_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::V0_5).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.4"]
async fn a_cluster_of_version_0_4_is_taken_over_with_its_pod_and_its_certificate() -> Result<()> {
    is_taken_over(Version::V0_4).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.3"]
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
async fn the_lists_and_mirrors_of_the_latest_release_are_taken_over_without_a_new_flag() -> Result<()> {
    lists_and_mirrors_are_taken_over(Version::Released).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.7"]
async fn the_lists_and_mirrors_of_version_0_7_are_taken_over_without_a_new_flag() -> Result<()> {
    lists_and_mirrors_are_taken_over(Version::V0_7).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.6"]
async fn the_lists_and_mirrors_of_version_0_6_are_taken_over_without_a_new_flag() -> Result<()> {
    lists_and_mirrors_are_taken_over(Version::V0_6).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.5"]
async fn the_lists_and_mirrors_of_version_0_5_are_taken_over_without_a_new_flag() -> Result<()> {
    lists_and_mirrors_are_taken_over(Version::V0_5).await
}

async fn lists_and_mirrors_are_taken_over(released: Version) -> Result<()> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(released, &fixture.namespace, &PACE).await?;
    fixture.run(released).await?;
    let source = Source::start("one.example\n").await?;
    let list = json!({ "name": "blocklist", "url": source.origin, "schedule": SELDOM, "keys": "Domain", "minKeys": 1 });
    fixture.edit(&json!({ "spec": { "lists": [list], "mirrors": { "publicSeries": ["blocklist"] } } })).await?;
    fixture.run_next_pod_with(released).await?;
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
    // A node of 0.5 does not describe its lists, which must not make them count as missing.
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
async fn with_released_list(released: Version, source: &Source) -> Result<(Fixture, Operator, Value)> {
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(released, &fixture.namespace, &PACE).await?;
    fixture.run(released).await?;
    let list = json!({
        "name": "blocklist", "url": source.origin, "schedule": SELDOM, "keys": "Domain", "staleAfterSeconds": 259_200,
    });
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod_with(released).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.until_suspended(false).await?;
    Ok((fixture, old, list))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_the_latest_release_gets_no_job_until_its_entry_changes() -> Result<()> {
    gets_no_job_until_its_entry_changes(Version::Released).await
}

/// The operator of 0.6 does not record which revision of an entry it has published.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.6"]
async fn a_list_of_version_0_6_gets_no_job_until_its_entry_changes() -> Result<()> {
    gets_no_job_until_its_entry_changes(Version::V0_6).await
}

async fn gets_no_job_until_its_entry_changes(released: Version) -> Result<()> {
    let source = Source::start("one.example\ntwo.example\n").await?;
    let (fixture, mut operator, mut list) = with_released_list(released, &source).await?;
    fixture.edit(&json!({ "spec": { "mirrors": {} } })).await?;
    let deployments = fixture.namespace.api::<Deployment>();
    let observe = async || {
        let jobs: Vec<_> = fixture.jobs().await?.into_iter().map(|job| job.metadata.name).collect();
        let mirrors = until_some(&deployments, "demo-mirror", "it exists", |_| true).await?.spec;
        let nodes = fixture.namespace.api::<StatefulSet>().get("demo").await?.metadata.generation;
        anyhow::Ok((jobs, mirrors, nodes, fixture.namespace.api::<Pod>().get("demo-0").await?.uid()))
    };
    let before = observe().await?;
    for version in [Version::Current, released, Version::Current] {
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
    an_edit_is_outdated_until_it_is_published(Version::Released).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.6"]
async fn an_edit_during_the_upgrade_from_version_0_6_is_outdated_until_it_is_published() -> Result<()> {
    an_edit_is_outdated_until_it_is_published(Version::V0_6).await
}

async fn an_edit_is_outdated_until_it_is_published(released: Version) -> Result<()> {
    let source = Source::start("one.example\ntwo.example\n").await?;
    let (fixture, old, mut list) = with_released_list(released, &source).await?;
    old.kill()?;
    list["allow"] = json!(["@@||two.example^"]);
    fixture.set_lists(&[&list]).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.until_reported("ListsFresh", "Outdated", "").await?;
    fixture.run_next_pod_with(released).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    fixture.passed();
    Ok(())
}

/// Takes away the permissions that version 0.5 added.
async fn use_roles_of_0_4(namespace: &Namespace) -> Result<()> {
    let roles = namespace.api::<Role>();
    let mut role = roles.get("silhouette-operator").await?;
    for rule in role.rules.iter_mut().flatten() {
        match rule.resources.iter().flatten().next().map(String::as_str) {
            Some("cronjobs") => rule.resources = Some(vec!["none".to_owned()]),
            Some("services") => rule.verbs.retain(|verb| verb != "delete"),
            _ => {}
        }
    }
    roles.replace("silhouette-operator", &PostParams::default(), &role).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.4"]
async fn a_cluster_with_the_image_and_the_roles_of_version_0_4_refuses_only_lists() -> Result<()> {
    const MIRRORS: &str = "demo-mirror";
    let mut fixture = Fixture::new(Namespace::new().await?, &json!({ "mode": "Managed" })).await?;
    let old = Operator::start_version(Version::V0_4, &fixture.namespace, &PACE).await?;
    fixture.run(Version::V0_4).await?;
    fixture.edit(&json!({ "spec": { "mirrors": { "publicSeries": ["blocklist"] } } })).await?;
    let (sets, deployments) = (fixture.namespace.api::<StatefulSet>(), fixture.namespace.api::<Deployment>());
    let (pods, services) = (fixture.namespace.api::<Pod>(), fixture.namespace.api::<Service>());
    let service = until_some(&services, MIRRORS, "it exists", |_| true).await?.uid();
    old.kill()?;
    let arguments = async || {
        anyhow::Ok(json!(deployments.get(MIRRORS).await?)["spec"]["template"]["spec"]["containers"][0]["args"].take())
    };
    let nodes = async || anyhow::Ok((sets.get("demo").await?.metadata.generation, pods.get("demo-0").await?.uid()));
    let before = (nodes().await?, arguments().await?);

    let _operator = fixture.operator(&[]).await?;
    let is_of_resource = |service: &Service| service.owner_references().iter().all(|owner| owner.name == "demo");
    until_some(&services, MIRRORS, "only the resource owns it", is_of_resource).await?;
    let list = json!({ "name": "blocklist", "url": "http://source.invalid", "schedule": "@yearly" });
    fixture.edit(&json!({ "spec": { "lists": [list] } })).await?;
    fixture.until_reported("Stalled", "ListsRefused", "lists need an image of version 0.5 or later").await?;
    use_roles_of_0_4(&fixture.namespace).await?;
    fixture.until_reported("Stalled", "ListsRefused", "check that the operator has the roles of its release").await?;
    fixture.edit(&json!({ "spec": { "lists": null } })).await?;
    fixture.until_reported("Ready", "MirrorsNotReady", "").await?;
    ensure!((nodes().await?, arguments().await?) == before, "nodes were restarted, or mirrors got a new flag");

    fixture.edit(&json!({ "spec": { "hibernated": true } })).await?;
    // The garbage collector has dealt with the Deployment once its Secret is gone.
    until_gone(&fixture.namespace.api::<Secret>(), MIRRORS).await?;
    fixture.edit(&json!({ "spec": { "hibernated": null } })).await?;
    until_some(&deployments, MIRRORS, "it exists again", |_| true).await?;
    ensure!(services.get(MIRRORS).await?.uid() == service, "hibernation has replaced the Service");
    fixture.edit(&json!({ "spec": { "mirrors": null } })).await?;
    until_gone(&deployments, MIRRORS).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.2"]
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
#[ignore = "make soak PARTS=released-0.2"]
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
