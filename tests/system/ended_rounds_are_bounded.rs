//! A cluster keeps only as many ended rounds as its memory allows, and frees no name early.

use anyhow::{Result, bail, ensure};
use silhouette_client::{Client, Error, Refusal};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_tests::system::ended_rounds::{end_round, name, small_spec};

const LIMIT: u64 = 20;

/// A budget for [`LIMIT`] ended rounds. With a single worker per round, it also has room for a small open one.
fn with_small_budget() -> Configuration {
    Configuration::short_times().number("memory.budget_bytes", LIMIT * 3_000).number("rounds.max_workers", 1)
}

async fn refusal_of(client: &Client, number: u64) -> Result<Refusal> {
    match client.start_round(name(number), &small_spec()).await {
        Err(Error::Refused(refusal)) => Ok(refusal),
        other => bail!("the outcome is {other:?}"),
    }
}

async fn wait_for_ended(cluster: &Cluster, count: u64) -> Result<()> {
    eventually(&format!("{count} ended rounds are left"), async || {
        for node in cluster.nodes() {
            let ended = node.metric("silhouette_rounds_retired").await? as u64;
            ensure!(ended == count, "{} has {ended}", node.name());
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn at_the_limit_new_rounds_are_refused_until_the_nodes_get_more_memory() -> Result<()> {
    let mut cluster = Cluster::of(3, with_small_budget()).await?;
    let client = cluster.client()?;
    for number in 0..LIMIT {
        end_round(&client, number).await?;
    }
    wait_for_ended(&cluster, LIMIT).await?;
    assert_eq!(cluster.node(0).metric("silhouette_rounds_retired_limit").await? as u64, LIMIT);

    let refusal = refusal_of(&client, LIMIT).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("TOO_MANY_ENDED_ROUNDS", None));
    ensure!(refusal.message().contains("the next name is freed in"), "{refusal}");
    assert_eq!(refusal_of(&client, 0).await?.reason(), "ROUND_ID_RETIRED");

    for node in cluster.nodes() {
        node.configure(&with_small_budget().number("memory.budget_bytes", 1 << 30))?;
    }
    cluster.restart_all().await?;
    eventually("a round is admitted", async || Ok(end_round(&client, LIMIT).await?)).await?;
    assert_eq!(refusal_of(&client, 0).await?.reason(), "ROUND_ID_RETIRED");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_waits_for_a_name_that_is_about_to_be_freed() -> Result<()> {
    let cluster = Cluster::of(1, with_small_budget().number("rounds.tombstone_ms", 3_000)).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    for number in 0..2 * LIMIT {
        end_round(&client, number).await?;
        ensure!(cluster.node(0).metric("silhouette_rounds_retired").await? as u64 <= LIMIT, "the limit is exceeded");
    }
    // Nothing else writes to the log now.
    wait_for_ended(&cluster, 0).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_cluster_lets_a_name_be_reused() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("rounds.tombstone_ms", 500)).await?;
    let client = cluster.client()?;
    end_round(&client, 0).await?;
    eventually("the name can be reused", async || Ok(end_round(&client, 0).await?)).await?;
    cluster.passed();
    Ok(())
}
