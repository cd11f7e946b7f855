//! `exchange` starts a round, publishes, waits and brings a small table, with the results and the limits of the separate calls.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use serde_json::json;
use silhouette_client::{Client, Error, Method, Mode, Reason, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, numbered_pairs},
    waiting::TIME_LIMIT,
};
use silhouette_tests::system::places;

use crate::clients_work_through_a_load_balancer::Balancer;

/// Looks up a key with the value `1`, and returns whether that has taken no traffic.
async fn is_local(client: &Client, round: RoundUid, key: &str) -> Result<bool> {
    let answers = client.get_many(round, [key]).await?;
    ensure!(answers.values() == [Some(b"1".to_vec())], "{key} has another value");
    Ok(answers.traffic().bytes_received == 0)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_serves_it_also_behind_a_load_balancer() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let balancer = Balancer::to(cluster.nodes().iter().map(|node| node.addresses().client).collect()).await?;
    let balanced = || Ok(Client::builder().endpoint(&balancer.address).discover_members(false).build()?);
    let clients = (0..3).map(|index| cluster.client_of(index)).chain([balanced(), balanced(), balanced()]);
    let workers = clients.enumerate().map(async |(number, client)| {
        let (client, name) = (client?, format!("w{number}"));
        let round = client.exchange("step", &RoundSpec::for_workers(6), &name, [(name.clone(), "1")]).await?;
        is_local(&client, round.uid, &format!("w{}", (number + 1) % 6)).await
    });
    // A node leaves the table out if it falls far behind the others, but those have it.
    ensure!(try_join_all(workers).await?.into_iter().filter(|is_local| *is_local).count() >= 2);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_workers_outlast_the_leader() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (leader, spec) = (cluster.leader().await?, RoundSpec::for_workers(3));
    let (clients, mut waits) = ([cluster.client()?, cluster.client_of((leader + 1) % 3)?], Vec::new());
    for (client, name) in clients.iter().zip(["at-the-leader", "at-a-follower"]) {
        waits.push(client.exchange("step", &spec, name, [(name, "1")]).timeout(TIME_LIMIT).publish().await?.1);
    }
    cluster.node_mut(leader).kill()?;
    let last = cluster.client()?.exchange("step", &spec, "last", [("last", "1")]).into_future();
    let (rounds, last) = tokio::try_join!(try_join_all(waits.into_iter().map(IntoFuture::into_future)), last)?;
    for (client, round) in clients.iter().zip(rounds) {
        ensure!((round.uid, round.workers_published) == (last.uid, 3), "{round:?}");
        is_local(client, round.uid, "last").await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn it_can_be_repeated_and_fails_as_the_separate_calls_do() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_named_workers(["ann", "bob"]));
    let anns = |value| client.exchange("step", &spec, "ann", [("a", value)]);
    let late = anns("1").timeout(Duration::from_millis(100)).await.err().context("it does not wait for bob")?;
    ensure!(matches!(late, Error::TimedOut { .. }) && late.to_string().contains("bob"), "{late}");

    let uid = client.exchange("step", &spec, "bob", [("b", "1")]).await?.uid;
    let (published, wait) = anns("1").publish().await?;
    ensure!(published.already && wait.await?.uid == uid);
    let reason = |outcome: Result<_, Error>| outcome.err().and_then(|error| error.known_reason());
    ensure!(reason(anns("2").await) == Some(Reason::PublicationDiffers));
    let other = client.exchange("step", &RoundSpec::for_workers(3), "ann", [("a", "1")]);
    ensure!(reason(other.await) == Some(Reason::RoundSpecDiffers));
    client.delete_round(uid).await?;
    ensure!(reason(anns("1").await) == Some(Reason::RoundIdRetired));

    let (published, wait) = client.exchange("deleted", &spec, "ann", [("a", "1")]).publish().await?;
    client.delete_round(published.round).await?;
    ensure!(matches!(wait.await, Err(Error::RoundGone { .. })));
    let failing = client.exchange("failed", &spec.deadline(Duration::from_secs(2)), "ann", [("a", "1")]);
    ensure!(matches!(failing.await, Err(Error::RoundFailed { .. })));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn it_brings_no_table_that_is_large_or_may_not_be_downloaded() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(1));
    let large = client.exchange("large", &spec.clone().max_pairs(8_000), "w0", [("a", "1")]).await?;
    ensure!(!is_local(&client, large.uid, "a").await?);
    let forbidden = client.exchange("forbidden", &spec.clone().forbid_downloads(), "w0", [("a", "1")]).await?;
    ensure!(client.get_many(forbidden.uid, ["a"]).await?.method() == Method::Queries);

    // Such a publication takes a stream of its own.
    let (chunked, pairs) = (cluster.client_builder().chunk_bytes(2_048).build()?, numbered_pairs(0..500));
    let round = chunked.exchange("chunked", &spec, "w0", pairs.clone()).await?;
    check_answers(&chunked, round.uid, &pairs, Mode::Auto).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_that_wait_count_as_watches_and_shut_out_nobody() -> Result<()> {
    const WATCHES: u64 = 6;
    let limits = Configuration::short_times().number("limits.calls", 4).number("limits.watches", WATCHES);
    let cluster = Cluster::of(1, limits).await?;
    let (client, spec, mut waits) = (cluster.client()?, RoundSpec::for_workers(WATCHES as u32 + 2), Vec::new());
    for number in 0..WATCHES + 2 {
        places::wait_for_use(cluster.node(0), "limits.watches", number.min(WATCHES)).await?;
        let name = format!("w{number}");
        waits.push(client.exchange("step", &spec, &name, [(name.clone(), "1")]).publish().await?.1.into_future());
    }
    try_join_all(waits).await?;
    places::wait_for_use(cluster.node(0), "limits.watches", 0).await?;
    places::wait_for_use(cluster.node(0), "limits.downloads", 0).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_starts_no_round_after_a_mistake_and_can_be_repeated() -> Result<()> {
    const UNCHANGED: i32 = 3;
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let exchange = async |worker: &str, pairs: &str, further: &[&str]| {
        let command =
            ["round", "exchange", "step", "--workers=w0,w1", "--value-type=u64", "--from=-", "--worker", worker];
        control.run_with_input(&[&command, further].concat(), pairs).await
    };
    for (worker, pairs, cause) in
        [("wO", "a\t1\n", "wO is not among"), ("w0", "a\t1\nb\tone\n", "line 2"), ("w0", "", "has no pairs")]
    {
        let refused = exchange(worker, pairs, &[]).await?;
        ensure!(refused.code != 0 && refused.stderr.contains(cause), "{refused:?}");
    }
    ensure!(cluster.client()?.list_rounds().await?.is_empty());

    let reading = ["b", "a", "c", "--output=json"];
    let (reader, other) = tokio::try_join!(exchange("w0", "a\t1\n", &reading), exchange("w1", "b\t2\n", &[]))?;
    let values = reader.document()?.as_array().map(|all| all.iter().map(|entry| entry["value"].clone()).collect());
    ensure!(values == Some(vec![json!(2), json!(1), json!(null)]), "{values:?}");
    ensure!(other.stdout.contains("round/step ready"), "{other:?}");
    assert_eq!(exchange("w1", "b\t2\n", &["--error-unchanged"]).await?.code, UNCHANGED);
    cluster.passed();
    Ok(())
}
