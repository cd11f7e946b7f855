//! A start that meets a limit waits while other rounds are finishing, and is refused at once if they were abandoned.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Error, Refusal, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    waiting::{TIME_LIMIT, eventually},
};

const WORKERS: u32 = 3;
const UNHEALTHY: i32 = 5;

fn small() -> RoundSpec {
    RoundSpec::for_workers(WORKERS).max_pairs(10).plain()
}

fn with_places(places: u64) -> Configuration {
    Configuration::short_times().number("rounds.max_open_rounds", places)
}

/// Begins twelve rounds at once, each started by its own workers, and waits until all are Ready.
async fn burst(client: &Client, spec: &RoundSpec) -> Result<()> {
    let work = async |(round, worker): (u32, u32)| {
        let (id, name) = (format!("team/round-{round}"), format!("w{worker}"));
        let uid = client.start_and_publish(id, spec, name.clone(), [(name, "1")]).await?.round;
        client.wait(uid).await
    };
    try_join_all((0..12).flat_map(|round| (0..WORKERS).map(move |worker| (round, worker))).map(work)).await?;
    Ok(())
}

/// The refusal of a start, after which the client has no time to try again.
async fn refusal_of(cluster: &Cluster, spec: &RoundSpec) -> Result<Refusal> {
    let client = cluster.client_builder().timeout(Duration::from_secs(1)).build()?;
    eventually("the start is refused", async || match client.start_round("refused", spec).await {
        Err(Error::Refused(refusal)) => Ok(refusal),
        other => bail!("the outcome is {other:?}"),
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_passes_through_a_few_places() -> Result<()> {
    let cluster = Cluster::of(3, with_places(3)).await?;
    burst(&cluster.client_builder().timeout(TIME_LIMIT).build()?, &small()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_without_bounds_passes_through_the_memory_of_a_default_pod() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("memory.budget_bytes", 1_433 << 20)).await?;
    burst(&cluster.client_builder().timeout(TIME_LIMIT).build()?, &RoundSpec::for_workers(WORKERS)).await?;

    // A round that can never fit does not wait, although another one is under way.
    cluster.client()?.start_and_publish("moving", &small(), "w0", [("key", "1")]).await?;
    let refusal = refusal_of(&cluster, &RoundSpec::for_workers(1).values_up_to(1_000)).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("MEMORY_BUDGET_EXCEEDED", None));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_passes_through_a_teams_share() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let arguments = ["--worker", "w{any}", "--rounds", "team/*", "--open-rounds", "2"];
    let token = certificates.token(&cluster.control(), "team", &arguments).await?;
    burst(&certificates.client(cluster.endpoints()).token_file(token).timeout(TIME_LIMIT).build()?, &small()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_waits_at_the_limit_on_all_rounds_while_rounds_are_deleted_or_expire() -> Result<()> {
    let cluster = Cluster::of(1, with_places(1).number("rounds.max_rounds", 1)).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let finish = async |id: &str, spec: &RoundSpec| {
        let uid = client.start_and_publish(id, spec, "w0", [("key", "1")]).await?.round;
        client.seal_round(uid).await?;
        client.wait(uid).await.map(|_| uid)
    };
    let kept = finish("kept", &small()).await?;
    let refusal = refusal_of(&cluster, &small()).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("TOO_MANY_ROUNDS", None));

    client.delete_round(kept).await?;
    finish("short-lived", &small().retention(Duration::from_secs(3))).await?;
    finish("after-its-expiry", &small()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_takes_no_log_entry_and_the_command_line_says_why_it_waits() -> Result<()> {
    let cluster = Cluster::of(1, with_places(1)).await?;
    cluster.client()?.start_and_publish("moving", &small(), "w0", [("key", "1")]).await?;
    let wire = cluster.node(0).wire()?;
    let before = wire.status().await?.last_index;
    let refusal = refusal_of(&cluster, &small()).await?;
    refusal.retry_after().context("the refusal has no delay")?;
    assert_eq!(wire.status().await?.last_index, before);

    // `Control::run` would leave out the notice.
    let late = cluster.control().spawn(&["round", "start", "late", "--workers", "1", "--timeout", "3s"])?;
    let output = late.wait_with_output().await?;
    let printed = String::from_utf8(output.stderr)?;
    ensure!(output.status.code() == Some(1) && printed.ends_with("[TOO_MANY_OPEN_ROUNDS]\n"), "{printed}");
    ensure!(printed.starts_with("still waiting for "), "{printed}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_full_of_abandoned_rounds_refuses_at_once_and_says_so() -> Result<()> {
    let cluster = Cluster::of(1, with_places(2)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    for id in ["first", "second"] {
        client.start_round(id, &small()).await?;
    }
    eventually("the rounds count as abandoned", async || {
        ensure!(cluster.node(0).metric("silhouette_rounds_blocking").await? > 1.5, "they are still young");
        Ok(())
    })
    .await?;
    let refusal = refusal_of(&cluster, &small()).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("TOO_MANY_OPEN_ROUNDS", None));
    let status = control.run(&["cluster", "status"]).await?;
    ensure!(status.code == UNHEALTHY && format!("{status:?}").contains("round delete"), "{status:?}");

    control.run(&["round", "delete", "first", "--yes"]).await?.succeeded()?;
    control.healthy_status().await?;
    cluster.passed();
    Ok(())
}
