//! Recovery from one volume: after the production cluster has lost the other two, and as a rehearsal in another namespace.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{
    Client, Mode, RoundSpec,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{
    rounds::{check_answers, random_pairs},
    waiting::within,
};
use silhouette_tests::{
    documentation::page::Page,
    kind::{NAME, Sandbox, Terminal, cluster_id, condition, helm},
    kubernetes::TIME_LIMIT,
};

/// Adds a mirror of a list, its publisher, and two workers outside Kubernetes.
async fn add_callers(sandbox: &Sandbox) -> Result<[Client; 3]> {
    let worker =
        |name| json!({ "serviceAccount": { "name": name }, "role": "Worker", "worker": name, "rounds": ["graphs/*"] });
    let publisher = json!({ "serviceAccount": { "name": "publisher" }, "role": "Publisher", "series": ["blocklist"] });
    let mirrors = json!({ "replicas": 1, "publicSeries": ["blocklist"], "resources": { "memory": "512Mi" } });
    let patch = json!({ "spec": { "access": [worker("w0"), worker("w1"), publisher], "mirrors": mirrors } });
    sandbox.kubectl(&["patch", "slc/demo", "--type=merge", "--patch", &patch.to_string()]).await?;
    sandbox.settled(3).await?;
    let client = async |account| {
        let client = sandbox.client_as(account).await?.endpoints(sandbox.services()).timeout(TIME_LIMIT).build()?;
        within(TIME_LIMIT, "the nodes have the new rules", async || Ok(client.list_rounds().await?)).await?;
        anyhow::Ok(client)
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
    let blocks =
        Page::named("docs/operating/troubleshooting.md")?.blocks_under("Recover from one volume on Kubernetes")?;
    terminal.run(&blocks.first().context("the manual has no commands")?.lines.join("\n")).await?;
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
    let start_again = format!("silhouette.dev/start-again-without={}", cluster_id(&before)?);
    let stalled = copy.until_reported("Stalled", "CopiedVolumes", &start_again).await?;
    ensure!(condition(&stalled, "Ready")["status"] == "False", "the copy is Ready");
    original.publish("beside-the-copy").await?;

    // Follow the advice in the condition's message.
    copy.kubectl(&["delete", "pvc", "data-demo-1", "data-demo-2", "--wait=false"]).await?;
    copy.kubectl(&["delete", "pod", "demo-1", "demo-2"]).await?;
    let recover = async |flag| copy.plugin(&["ctl", NAME, "cluster", "recover", flag]).await;
    within(TIME_LIMIT, "the empty nodes answer", async || recover("--dry-run").await).await?;
    recover("--yes").await?;
    copy.kubectl(&["annotate", "slc", NAME, &start_again]).await?;
    ensure!(cluster_id(&copy.settled(3).await?)? != cluster_id(&before)?, "the copy has the original's id");
    copy.answers(&round).await?;

    copy.client()?.delete_round(round.0).await?;
    original.publish("after-the-rehearsal").await?;
    original.answers(&round).await?;
    ensure!(cluster_id(&original.settled(3).await?)? == cluster_id(&before)?, "the original has another id");
    copy.passed().await?;
    original.passed().await
}
