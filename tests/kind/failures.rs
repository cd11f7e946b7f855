//! Pods that are deleted, with their disks or without, and pods that hang.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use serde_json::Value;
use silhouette_client::{Mode, RoundUid};
use silhouette_harness::{
    rounds::{Pairs, check_answers},
    traffic::Traffic,
    waiting::within,
    wire,
};
use silhouette_tests::{
    kind::{NAME, Sandbox, condition, until_observed_again},
    kubernetes::TIME_LIMIT,
};

#[tokio::test]
async fn publishing_continues_without_the_leader_and_a_lost_disk_is_filled_again() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let client = sandbox.client()?;
    let old = shredded_round(&sandbox).await?;
    let mut traffic = Traffic::begin(client.clone(), sandbox.reader()?);

    delete_the_leaders_pod(&sandbox).await.context("without the leader's pod")?;
    traffic.flows().await?;
    delete_a_pod_with_its_disk(&sandbox, &old).await.context("without a disk")?;
    traffic.end(&client).await?;
    check_answers(&client, old.0, &old.1, Mode::Pir).await?;
    sandbox.passed().await
}

/// A round whose pairs every node has destroyed, so that only its encoding is left.
async fn shredded_round(sandbox: &Sandbox) -> Result<(RoundUid, Pairs)> {
    let (uid, pairs) = sandbox.publish("before").await?;
    let node = wire::connect(&format!("{NAME}-0.{NAME}-headless.{}.svc:7601", sandbox.name()))?;
    let members: Vec<u64> = node.configuration().await?.members.iter().map(|member| member.member_id).collect();
    ensure!(members.len() == 3, "{members:?}");
    node.destroyed_by(&uid.to_string(), &members).await?;
    Ok((uid, pairs))
}

async fn delete_the_leaders_pod(sandbox: &Sandbox) -> Result<()> {
    let leader = sandbox.leader(3).await?;
    let began = std::time::Instant::now();
    sandbox.kubectl(&["delete", "pod", &leader, "--wait=false"]).await?;
    sandbox.until_another_leads(&leader).await?;
    println!("another leader is seen after {:.1} s", began.elapsed().as_secs_f64());
    sandbox.settled(3).await?;
    Ok(())
}

async fn delete_a_pod_with_its_disk(sandbox: &Sandbox, (round, pairs): &(RoundUid, Pairs)) -> Result<()> {
    let before = sandbox.settled(3).await?;
    let leader = before["status"]["leader"].as_str().context("it has no leader")?;
    let members = before["status"]["members"].as_array().context("it has no members")?;
    let lost = members.iter().find(|member| member["pod"] != leader).context("it has no follower")?;
    let pod = lost["pod"].as_str().context("a member has no pod")?;
    let claim = format!("data-{pod}");
    let uid = sandbox.api::<PersistentVolumeClaim>().get(&claim).await?.uid();
    sandbox.kubectl(&["delete", "pvc", &claim, "--wait=false"]).await?;
    sandbox.kubectl(&["delete", "pod", pod, "--wait=false"]).await?;

    let after = sandbox
        .until("a new member has replaced it", |cluster| {
            let members: Vec<_> = cluster["status"]["members"].as_array().into_iter().flatten().collect();
            members.len() == 3 && members.iter().all(|member| member["id"] != lost["id"])
        })
        .await?;
    ensure!(after["status"]["clusterId"] == before["status"]["clusterId"], "it is another cluster");
    sandbox.settled(3).await?;
    ensure!(sandbox.api::<PersistentVolumeClaim>().get(&claim).await?.uid() != uid, "it is the same claim");
    ensure!(sandbox.api::<Pod>().get(pod).await.is_ok(), "its pod is missing");
    // It answers without the others: it has every Ready round, including those that cannot be encoded again.
    let alone = sandbox.client_of(pod)?;
    within(TIME_LIMIT, "the new member holds all Ready rounds", async || {
        let rounds = alone.list_rounds().await?;
        ensure!(rounds.iter().any(|found| found.uid == *round), "it does not know the first round");
        check_answers(&alone, *round, pairs, Mode::Pir).await
    })
    .await
}

/// Silence is not evidence: a node that does not answer may return with its data.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn without_a_quorum_no_member_is_replaced_and_silent_ones_can_return() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let before = sandbox.settled(3).await?;
    let leader = before["status"]["leader"].as_str().context("it has no leader")?;
    let round = sandbox.publish("before").await?;
    let children = sandbox.children().await?;

    let silent: Vec<_> = (0..3).map(|ordinal| format!("{NAME}-{ordinal}")).filter(|pod| pod != leader).collect();
    for pod in &silent {
        sandbox.pause(pod).await?;
    }
    sandbox
        .until("it reports the lost quorum and names the silent pods", |cluster| {
            let quorate = condition(cluster, "Quorate");
            let message = quorate["message"].as_str().unwrap_or_default();
            let named = message
                .split_once("did not answer")
                .is_some_and(|(named, _)| silent.iter().all(|pod| named.contains(pod)));
            quorate["status"] == "False" && quorate["reason"] == "NoQuorum" && named
        })
        .await?;
    // Removing members needs a leader, so this must change nothing.
    sandbox.kubectl(&["scale", "slc", NAME, "--replicas=1"]).await?;
    until_observed_again().await?;
    let now = sandbox.children().await?;
    ensure!(now == children, "without a quorum\n{children}became\n{now}");
    check_answers(&sandbox.client_of(leader)?, round.0, &round.1, Mode::Pir).await.context("the remaining node")?;

    sandbox.kubectl(&["scale", "slc", NAME, "--replicas=3"]).await?;
    for pod in &silent {
        sandbox.resume(pod).await?;
    }
    let after = sandbox.settled(3).await?;
    let ids = |cluster: &Value| -> Vec<Value> {
        cluster["status"]["members"].as_array().into_iter().flatten().map(|member| member["id"].clone()).collect()
    };
    ensure!(ids(&after) == ids(&before), "a member was replaced: {:?} became {:?}", ids(&before), ids(&after));
    sandbox.answers(&round).await?;
    sandbox.passed().await
}
