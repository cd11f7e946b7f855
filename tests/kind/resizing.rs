//! Three nodes, five, and three again, with an operator that is killed in between. And less memory than a round needs.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{ResourceExt as _, api::ListParams};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    rounds::{check_answers, random_pairs},
    traffic::Traffic,
    waiting::within,
};
use silhouette_tests::{
    kind::{NAME, SYSTEM, Sandbox, kubectl, until_observed_again},
    kubernetes::TIME_LIMIT,
};

#[tokio::test]
async fn a_cluster_grows_and_shrinks_while_its_rounds_are_answered() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let original = claims(&sandbox).await?;
    let client = sandbox.client()?;
    let mut traffic = Traffic::begin(client.clone(), sandbox.reader()?);

    sandbox.apply(5, &[]).await?;
    sandbox
        .until("members are added", |cluster| cluster["status"]["members"].as_array().is_some_and(|all| all.len() > 3))
        .await?;
    kill_the_operator().await?;
    sandbox.settled(5).await.context("while it grows")?;
    // Five members must share three machines.
    sandbox.until_reported("Degraded", "CoLocated", "").await?;
    ensure!(claims(&sandbox).await?.len() == 5, "a member has no claim");
    traffic.flows().await?;

    sandbox.kubectl(&["scale", "slc", NAME, "--replicas=3"]).await?;
    sandbox
        .until("members are removed", |cluster| {
            cluster["status"]["members"].as_array().is_some_and(|all| all.len() < 5)
        })
        .await?;
    kill_the_operator().await?;
    sandbox.settled(3).await.context("while it shrinks")?;
    within(TIME_LIMIT, "only the three original claims remain", async || {
        let left = claims(&sandbox).await?;
        ensure!(left == original, "{left:?}");
        Ok(())
    })
    .await?;
    traffic.end(&client).await?;
    limits_follow_the_spec(&sandbox).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn less_memory_than_an_open_round_needs_reaches_no_pod_even_in_a_drain() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let set_memory = async |memory: &str| {
        sandbox.apply_with_tls(&["--set", &format!("resources.memory={memory},rounds.limits.maxPairs=1000000")]).await
    };
    set_memory("1Gi").await?;
    sandbox.settled(3).await?;
    let client = sandbox.worker().await?;
    // Full, this round would need more than 256 MiB.
    let round = client.start_round("large", &RoundSpec::for_workers(1).max_pairs(1_000_000)).await?;

    set_memory("256Mi").await?;
    sandbox.until_reported("Stalled", "TooLittleMemory", "raise resources.memory").await?;
    sandbox.kubectl(&["delete", "pod", "demo-1"]).await?;
    until_observed_again().await?;
    let limits = "jsonpath={.items[*].spec.containers[0].resources.limits.memory}";
    let limits = sandbox.kubectl(&["get", "pods", "-o", limits]).await?;
    ensure!(limits == "1Gi 1Gi 1Gi", "the pods have {limits}");

    set_memory("1Gi").await?;
    sandbox.settled(3).await.context("with the earlier memory")?;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(1), 20);
    client.publish(round.uid, "w0", pairs.clone()).await?;
    client.wait(round.uid).await?;
    check_answers(&client, round.uid, &pairs, Mode::Pir).await?;
    sandbox.plugin(&["ctl", NAME, "round", "delete", "large", "--yes"]).await?;
    set_memory("256Mi").await?;
    sandbox.settled(3).await.context("now that the round is gone")?;
    sandbox.passed().await
}

async fn limits_follow_the_spec(sandbox: &Sandbox) -> Result<()> {
    let patch = r#"{"spec": {"rounds": {"limits": {"maxWorkers": 5000}}}}"#;
    sandbox.kubectl(&["patch", "slc", NAME, "--type=merge", "--patch", patch]).await?;
    let (client, spec) = (sandbox.client()?, RoundSpec::for_workers(5_000).max_pairs(5_000));
    within(TIME_LIMIT, "a round may have more workers", async || Ok(client.start_round("crowd", &spec).await?)).await?;
    Ok(())
}

/// Kills the operator's pods without a grace period, in the middle of whatever they do.
async fn kill_the_operator() -> Result<()> {
    let all = ["delete", "pods", "--selector", "app.kubernetes.io/name=silhouette-operator"];
    kubectl(&[&["--namespace", SYSTEM], &all[..], &["--grace-period=0", "--force"]].concat()).await?;
    Ok(())
}

/// The uids of claims, by their names.
async fn claims(sandbox: &Sandbox) -> Result<BTreeMap<String, Option<String>>> {
    let claims = sandbox.api::<PersistentVolumeClaim>().list(&ListParams::default()).await?.items;
    Ok(claims.iter().map(|claim| (claim.name_any(), claim.uid())).collect())
}
