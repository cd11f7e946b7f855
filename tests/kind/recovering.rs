//! Recovery from one volume, after a loss or a restore of the other two, and volumes that are restored into another namespace.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use silhouette_client::{
    Client, Mode, RoundSpec, RoundUid,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{
    rounds::{Pairs, check_answers, published_by, random_pairs},
    waiting::within,
};
use silhouette_tests::{
    kind::{NAME, Sandbox, Terminal, cluster_id, condition, helm, until_observed_again},
    kubernetes::TIME_LIMIT,
};

async fn client_of_pod(sandbox: &Sandbox, account: &str, pod: &str) -> Result<Client> {
    let endpoint = format!("{pod}.{NAME}-headless.{}.svc:7601", sandbox.name());
    Ok(sandbox.client_as(account).await?.endpoint(endpoint).discover_members(false).build()?)
}

/// Adds a mirror of a list, its publisher, and two workers outside Kubernetes.
async fn add_callers(sandbox: &Sandbox) -> Result<[Client; 3]> {
    let worker =
        |name| json!({ "serviceAccount": { "name": name }, "role": "Worker", "worker": name, "rounds": ["graphs/*"] });
    let publisher = json!({ "serviceAccount": { "name": "publisher" }, "role": "Publisher", "series": ["blocklist"] });
    let mirrors = json!({ "replicas": 1, "publicSeries": ["blocklist"], "resources": { "memory": "512Mi" } });
    let patch = json!({ "spec": { "access": [worker("w0"), worker("w1"), publisher], "mirrors": mirrors } });
    sandbox.kubectl(&["patch", "slc/demo", "--type=merge", "--patch", &patch.to_string()]).await?;
    sandbox.settled(3).await?;
    // Each node gets the new rules in its own time.
    for pod in ["demo-0", "demo-1", "demo-2"] {
        let client = client_of_pod(sandbox, "publisher", pod).await?;
        within(TIME_LIMIT, "the node has the new rules", async || Ok(client.list_rounds().await?)).await?;
    }
    let client = async |account| {
        anyhow::Ok(sandbox.client_as(account).await?.endpoints(sandbox.services()).timeout(TIME_LIMIT).build()?)
    };
    Ok([client("w0").await?, client("w1").await?, client("publisher").await?])
}

/// Publishes a signed list, and waits until the mirror serves it.
async fn publish_list(publisher: &Client, mirror: &Client, key: &SigningKey, value: u8) -> Result<()> {
    let mut list = ListBuilder::new(KeyKind::Text)?;
    list.add(b"listed", &[value])?;
    publisher.series("blocklist").publish_hashed(list.finish()?).sign_with(key.clone()).await?;
    until_served(mirror, key, value).await
}

async fn until_served(mirror: &Client, key: &SigningKey, value: u8) -> Result<()> {
    let series = mirror.series("blocklist").verified_by([key.public_key()])?;
    within(TIME_LIMIT, "the mirror serves the current list", async || {
        let found = series.get_many(["listed", "absent"]).await?;
        ensure!(found.answers.values() == [Some(vec![value]), None] && !found.edition.possibly_old, "{found:?}");
        Ok(())
    })
    .await
}

/// Deletes the claims of these pods, and the pods.
async fn empty_volumes(sandbox: &Sandbox, pods: [&str; 2]) -> Result<()> {
    let [first, second] = pods.map(|pod| format!("data-{pod}"));
    sandbox.kubectl(&["delete", "pvc", &first, &second, "--wait=false"]).await?;
    sandbox.kubectl(&["delete", "pod", pods[0], pods[1]]).await.map(drop)
}

pub(crate) async fn recover_as_advised(sandbox: &Sandbox, stalled: &Value) -> Result<()> {
    within(TIME_LIMIT, "the empty nodes answer", async || sandbox.follow_advice(stalled, &["--dry-run"]).await).await?;
    sandbox.follow_advice(stalled, &["--yes"]).await.map(drop)
}

/// Publishes a round over TLS.
pub(crate) async fn publish(sandbox: &Sandbox, id: &str) -> Result<(RoundUid, Pairs)> {
    published_by(&sandbox.worker().await?, id, &RoundSpec::for_workers(1), 7).await
}

/// Waits until the cluster matches its spec, and looks up every pair of these rounds over TLS.
pub(crate) async fn check_rounds(sandbox: &Sandbox, rounds: &[&(RoundUid, Pairs)]) -> Result<()> {
    sandbox.settled(3).await?;
    let client = sandbox.worker().await?;
    for (uid, pairs) in rounds {
        check_answers(&client, *uid, pairs, Mode::Pir).await?;
    }
    Ok(())
}

/// Waits until the node of a pod has a round.
pub(crate) async fn until_held(sandbox: &Sandbox, pod: &str, (uid, pairs): &(RoundUid, Pairs)) -> Result<()> {
    let client = client_of_pod(sandbox, "w0", pod).await?;
    within(TIME_LIMIT, "the node has the round", async || check_answers(&client, *uid, pairs, Mode::Pir).await).await
}

/// A cluster with TLS, and in another namespace only the empty volumes and the CA of one.
async fn original_and_empty_copy() -> Result<(Sandbox, Sandbox)> {
    let (original, copy) = (Sandbox::new().await?, Sandbox::new().await?);
    tokio::try_join!(original.apply_with_tls(&[]), copy.apply_with_tls(&[]))?;
    tokio::try_join!(original.settled(3), copy.settled(3))?;
    helm(&["uninstall", NAME, "--namespace", copy.name(), "--wait"]).await?;
    copy.kubectl(&["wait", "--for=delete", "pods", "--all", "--timeout=5m"]).await?;
    Ok((original, copy))
}

async fn lose_two_volumes(sandbox: &Sandbox) -> Result<()> {
    // Otherwise the operator would replace the first member before the second volume is lost.
    sandbox.kubectl(&["annotate", "slc/demo", "silhouette.dev/pause-reconciliation=true"]).await?;
    for pod in ["demo-0", "demo-2"] {
        sandbox.wipe_disk(pod).await?;
    }
    sandbox.kubectl(&["annotate", "slc/demo", "silhouette.dev/pause-reconciliation-"]).await?;
    sandbox.until_reported("Stalled", "QuorumLost", "kubectl silhouette recover demo").await.map(drop)
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn rounds_lists_and_tokens_outlast_the_loss_of_two_volumes() -> Result<()> {
    let terminal = Terminal::with_three_zones().await?;
    terminal.follow(&["With kubectl", "Install the kubectl plugin"]).await?;
    let sandbox = terminal.sandbox();
    let ([first, second, publisher], key) = (add_callers(sandbox).await?, SigningKey::generate()?);
    let (lost, mirror) = (sandbox.settled(3).await?, sandbox.stranger().await?);

    let pairs = random_pairs(&mut fastrand::Rng::with_seed(1), 20);
    let spec = |workers| RoundSpec::for_workers(workers).max_pairs(20);
    let ready = first.start_and_publish("graphs/ready", &spec(1), "w0", pairs.clone()).await?.round;
    let half = first.start_and_publish("graphs/half", &spec(2), "w0", pairs[..10].to_vec()).await?.round;
    first.wait(ready).await?;
    publish_list(&publisher, &mirror, &key, 1).await?;

    lose_two_volumes(sandbox).await?;
    let status = terminal.run("kubectl silhouette status demo 2>&1 || true").await?;
    ensure!(!status.contains("no node that answers belongs to a cluster"), "the survivor was not asked: {status}");
    terminal.run("echo y | kubectl silhouette recover demo").await?;
    ensure!(cluster_id(&sandbox.settled(3).await?)? != cluster_id(&lost)?, "the cluster has its old id");

    second.publish(half, "w1", pairs[10..].to_vec()).await?;
    first.wait(half).await?;
    for round in [ready, half] {
        check_answers(&first, round, &pairs, Mode::Pir).await?;
    }
    until_served(&mirror, &key, 1).await?;
    publish_list(&publisher, &mirror, &key, 2).await?;
    terminal.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn volumes_in_another_namespace_harm_nobody_and_become_a_separate_cluster() -> Result<()> {
    let (original, copy) = (Sandbox::new().await?, Sandbox::new().await?);
    // The second cluster only provides the claims to restore into.
    tokio::try_join!(original.install(3), copy.install(3))?;
    let (before, round) = (original.settled(3).await?, original.publish("kept").await?);
    helm(&["uninstall", NAME, "--namespace", copy.name(), "--wait"]).await?;
    copy.kubectl(&["wait", "--for=delete", "pods", "--all", "--timeout=5m"]).await?;
    for pod in ["demo-0", "demo-1", "demo-2"] {
        copy.restore_disk(pod, &original).await?;
    }
    original.settled(3).await?;

    copy.apply(3, &[]).await?;
    let stalled = copy.until_reported("Stalled", "CopiedVolumes", "kubectl silhouette recover demo`").await?;
    ensure!(condition(&stalled, "Ready")["status"] == "False", "the copy is Ready");
    original.publish("beside-the-copy").await?;

    empty_volumes(&copy, ["demo-1", "demo-2"]).await?;
    recover_as_advised(&copy, &stalled).await?;
    ensure!(cluster_id(&copy.settled(3).await?)? != cluster_id(&before)?, "the copy has the original's id");
    copy.answers(&round).await?;

    copy.client()?.delete_round(round.0).await?;
    original.publish("after-the-rehearsal").await?;
    original.answers(&round).await?;
    ensure!(cluster_id(&original.settled(3).await?)? == cluster_id(&before)?, "the original has another id");
    copy.passed().await?;
    original.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_restore_of_two_snapshots_keeps_the_volume_with_the_newest_round() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply_with_tls(&[]).await?;
    sandbox.settled(3).await?;
    let earlier = publish(&sandbox, "earlier").await?;
    let snapshots = [sandbox.snapshot_disk("demo-0").await?, sandbox.snapshot_disk("demo-1").await?];
    sandbox.settled(3).await?;
    sandbox.kubectl(&["delete", "pvc", "data-demo-2", "--timeout=5m"]).await?;
    let has_moved = |cluster: &Value| {
        cluster["status"]["members"].as_array().into_iter().flatten().any(|member| member["id"].as_u64() > Some(3))
    };
    sandbox.until("the third member has moved", has_moved).await?;
    sandbox.settled(3).await?;
    let newest = publish(&sandbox, "newest").await?;
    until_held(&sandbox, "demo-2", &newest).await?;

    sandbox.hibernate().await?;
    for (pod, snapshot) in ["demo-0", "demo-1"].into_iter().zip(&snapshots) {
        sandbox.restore_snapshot(pod, snapshot).await?;
    }
    // The restored members elect a leader before the third starts.
    let volume = sandbox.kubectl(&["get", "pvc", "data-demo-2", "-o", "jsonpath={.spec.volumeName}"]).await?;
    let delay = json!({ "spec": { "podTemplate": { "spec": { "schedulingGates": [{ "name": "test" }] } } } });
    sandbox.kubectl(&["patch", "slc/demo", "--type=merge", "--patch", &delay.to_string()]).await?;
    sandbox.plugin(&["wake", NAME]).await?;
    let start = async |pod: &str| {
        let open = r#"{"spec": {"schedulingGates": null}}"#;
        let patch = async || sandbox.kubectl(&["patch", "pod", pod, "--type=merge", "--patch", open]).await;
        within(TIME_LIMIT, "the pod exists", patch).await
    };
    start("demo-0").await?;
    start("demo-1").await?;
    sandbox.until_reported("Stalled", "NewerVolume", "the volume of demo-2").await?;
    start("demo-2").await?;
    let stalled = sandbox.until_reported("Stalled", "NewerVolume", "the claims and pods of demo-0 and demo-1").await?;
    until_observed_again().await?;
    let claim = sandbox.get("pvc/data-demo-2").await?;
    ensure!(claim["spec"]["volumeName"] == volume && claim["metadata"]["deletionTimestamp"].is_null(), "{claim}");

    empty_volumes(&sandbox, ["demo-0", "demo-1"]).await?;
    within(TIME_LIMIT, "the empty nodes answer", async || {
        start("demo-0").await?;
        start("demo-1").await?;
        sandbox.follow_advice(&stalled, &["--dry-run"]).await
    })
    .await?;
    recover_as_advised(&sandbox, &stalled).await?;
    check_rounds(&sandbox, &[&earlier, &newest]).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn volumes_that_return_after_a_recovery_form_no_second_cluster() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply_with_tls(&[]).await?;
    sandbox.settled(3).await?;
    let earlier = publish(&sandbox, "earlier").await?;
    until_held(&sandbox, "demo-1", &earlier).await?;
    let lost = ["demo-0", "demo-2"];
    let snapshots = [sandbox.snapshot_disk(lost[0]).await?, sandbox.snapshot_disk(lost[1]).await?];
    let recover = async || {
        let stalled = sandbox.until_reported("Stalled", "QuorumLost", "kubectl silhouette recover demo").await?;
        recover_as_advised(&sandbox, &stalled).await
    };
    lose_two_volumes(&sandbox).await?;
    recover().await?;
    let later = publish(&sandbox, "later").await?;
    until_held(&sandbox, "demo-1", &later).await?;

    sandbox.hibernate().await?;
    for (pod, snapshot) in lost.into_iter().zip(&snapshots) {
        sandbox.restore_snapshot(pod, snapshot).await?;
    }
    sandbox.plugin(&["wake", NAME]).await?;
    sandbox.until_reported("Stalled", "ClusterIdConflict", "a recovery gave its member up").await?;
    empty_volumes(&sandbox, lost).await?;
    recover().await?;
    check_rounds(&sandbox, &[&earlier, &later]).await?;
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn the_advice_for_three_moved_volumes_keeps_a_round_that_one_of_them_lacks() -> Result<()> {
    let (original, copy) = original_and_empty_copy().await?;
    let earlier = publish(&original, "earlier").await?;
    copy.restore_disk("demo-0", &original).await?;
    let newest = publish(&original, "newest").await?;
    for pod in ["demo-1", "demo-2"] {
        until_held(&original, pod, &newest).await?;
        copy.restore_disk(pod, &original).await?;
    }
    original.hibernate().await?;

    copy.apply_with_tls(&[]).await?;
    let stalled = copy.until_reported("Stalled", "CopiedVolumes", "cluster reconnect`").await?;
    within(TIME_LIMIT, "all pods run", async || copy.follow_advice(&stalled, &[]).await).await?;
    // The last copy may be ahead of the others, and then stops. So the cluster need not become Ready.
    until_held(&copy, "demo-0", &earlier).await?;
    until_held(&copy, "demo-0", &newest).await?;
    copy.passed().await?;
    original.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn the_advice_for_one_copied_volume_works_with_tls_and_leaves_the_original_alone() -> Result<()> {
    let (original, copy) = original_and_empty_copy().await?;
    let round = publish(&original, "kept").await?;
    until_held(&original, "demo-0", &round).await?;
    copy.restore_disk("demo-0", &original).await?;
    copy.kubectl(&["delete", "pvc", "data-demo-1", "data-demo-2"]).await?;
    let before = original.settled(3).await?;

    copy.apply_with_tls(&[]).await?;
    recover_as_advised(&copy, &copy.until_reported("Stalled", "CopiedVolumes", "--lost").await?).await?;
    check_rounds(&copy, &[&round]).await?;
    copy.plugin(&["ctl", NAME, "round", "delete", "kept", "--yes"]).await?;
    check_rounds(&original, &[&round, &publish(&original, "after-the-rehearsal").await?]).await?;
    ensure!(cluster_id(&original.settled(3).await?)? == cluster_id(&before)?, "the original has another id");
    copy.passed().await?;
    original.passed().await
}
