//! Readers of a series get one whole list at a time, whatever happens to publishers and nodes.

mod command_line;
mod downloads;
mod hashed_lists;
mod long_lists;
mod pruning;
mod scheduled_jobs;
mod sources;
mod without_keys;

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::{try_join, try_join_all, try_join3};
use silhouette_client::{Agreement, Client, Mode, Phase, Reason, RoundSpec, Series};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, waiting::eventually};

/// Keys in each list. That is too few for a small hint to pay, so the tests ask for queries.
const KEYS: usize = 50;

/// A list in which every key has this value.
pub(crate) fn list(value: u64) -> impl Iterator<Item = (String, String)> {
    (0..KEYS).map(move |key| (format!("key-{key}"), value.to_string()))
}

/// Looks up two keys of [`list`] and an absent one. Returns the number of the round, and the value that both have.
pub(crate) async fn read(series: &Series) -> Result<(u64, u64)> {
    let found = series.get_many(["key-0", "absent", "key-49"]).mode(Mode::Pir).await?;
    let [Some(first), None, Some(last)] = found.answers.values() else { anyhow::bail!("a key is missing or invented") };
    ensure!(first == last, "{} is a mixture", found.edition.round_id);
    Ok((found.edition.number(), str::from_utf8(first)?.parse()?))
}

pub(crate) async fn ids(series: &Series) -> Result<Vec<String>> {
    Ok(series.rounds().await?.into_iter().map(|round| round.id).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_see_no_mixture_no_gap_and_no_older_list_while_it_is_replaced() -> Result<()> {
    const LISTS: u64 = 6;
    let cluster = Cluster::of_three().await?;
    let series = cluster.client()?.series("daily");
    series.publish(list(1)).await?;
    let is_done = AtomicBool::new(false);
    let publishing = async {
        for number in 2..=LISTS {
            series.publish(list(number)).await?;
        }
        is_done.store(true, Ordering::Relaxed);
        Ok(())
    };
    let reading = async |agreement| {
        let (series, mut newest) = (cluster.client_builder().agreement(agreement).build()?.series("daily"), 0);
        while !is_done.load(Ordering::Relaxed) || newest < LISTS {
            let (number, value) = read(&series).await?;
            ensure!(number == value && number >= newest, "after list {newest}, list {number} has the value {value}");
            newest = number;
        }
        Ok(())
    };
    try_join(publishing, try_join_all([Agreement::AnyNode, Agreement::Majority].map(reading))).await?;
    ensure!(ids(&series).await? == ["daily/5", "daily/6"], "other lists than the newest two were kept");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lookup_whose_list_is_deleted_continues_in_the_next() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let timeout = Duration::from_secs(5);
    let reader = cluster.client_builder().timeout(timeout).build()?.series("daily");
    let publisher = cluster.client()?.series("daily");
    publisher.publish(list(1)).await?;
    // The first report of progress comes after the list was chosen, and before its hint is fetched.
    let mut replace = Some(async || {
        // A lookup of many keys takes longer than its timeout, which bounds only the time without progress.
        tokio::time::sleep(timeout).await;
        publisher.publish(list(2)).await?;
        publisher.publish(list(3)).await
    });
    let found = reader.get_many(["key-0"]).mode(Mode::Pir).on_progress(|_| {
        if let Some(replace) = replace.take() {
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(replace())).ok();
        }
    });
    let found = found.await?;
    ensure!(found.edition.round_id == "daily/3" && found.answers.values() == [Some(b"3".to_vec())], "{found:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_goes_back_only_if_the_newer_list_was_deleted() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let series = cluster.client()?.series("daily");
    series.publish(list(1)).await?;
    cluster.settled().await?;
    let behind = cluster.follower().await?;
    cluster.node_mut(behind).stop().await?;
    series.publish(list(2)).await?;
    cluster.settled().await?;
    let reader = cluster.client()?.series("daily");
    ensure!(read(&reader).await? == (2, 2));

    // The node that missed the second list is now the only one that runs.
    let others: Vec<_> = (0..3).filter(|index| *index != behind).collect();
    others.iter().try_for_each(|index| cluster.node_mut(*index).kill())?;
    cluster.node_mut(behind).start().await?;
    let fresh = cluster.client_of(behind)?.series("daily");
    ensure!(eventually("it serves without a leader", async || read(&fresh).await).await? == (1, 1));
    let restart = async {
        // A lookup that went back would end before a second one, which begins later and has to fetch its hint.
        read(&cluster.client_of(behind)?.series("daily")).await?;
        cluster.node_mut(others[0]).start().await
    };
    let (of_reader, of_publisher, ()) = try_join3(read(&reader), read(&series), restart).await?;
    ensure!(of_reader == (2, 2), "the reader went back to {of_reader:?}");
    ensure!(of_publisher == (2, 2), "the publisher went back to {of_publisher:?}");

    let rollback = eventually("there is a leader", async || Ok(series.check_rollback().await?)).await?;
    ensure!(series.rollback().await?.deleted.uid == rollback.deleted.uid && read(&series).await? == (1, 1));
    // The reader asks for the list that it knows, which a node serves until it has applied the deletion.
    eventually("the reader goes back", async || {
        ensure!(read(&reader).await? == (1, 1));
        Ok(())
    })
    .await?;
    let refused = series.rollback().await.err().context("the only list was deleted")?;
    ensure!(refused.known_reason() == Some(Reason::RoundNotFound), "{refused}");
    ensure!(series.publish(list(3)).await?.round.id == "daily/3", "the id of the deleted list is retired");
    cluster.passed();
    Ok(())
}

/// Leaves a round as a publisher does that dies before its upload ends.
async fn abandon(client: &Client, id: &str, value: u64) -> Result<()> {
    let (spec, _) = client.series("daily").publish(list(value)).dry_run().await?;
    client.start_round(id, &spec).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_that_dies_or_is_refused_leaves_the_old_list_in_service() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let series = client.series("daily");
    series.publish(list(1)).await?;
    abandon(&client, "daily/2", 2).await?;
    ensure!(read(&series).await? == (1, 1));
    ensure!(series.publish(list(2)).await?.round.id == "daily/2", "the unfinished round was not taken over");

    // Its values are longer, so no later list can take this one over.
    abandon(&client, "daily/3", 100).await?;
    let refused = series.publish([("key", "1"), ("key", "2")]).await.err().context("a key has two values")?;
    ensure!(refused.known_reason() == Some(Reason::DuplicateKey), "{refused}");
    let refused = series.publish(list(1).take(0)).await.err().context("the list is empty")?;
    ensure!(refused.known_reason() == Some(Reason::InvalidArgument), "{refused}");
    ensure!(read(&series).await? == (2, 2));

    client.series("daily/eu").publish(list(9)).await?;
    let published = series.publish(list(5).chain(list(5))).await?;
    ensure!(published.pairs == KEYS as u64 && published.deleted == ["daily/1"], "{published:?}");
    ensure!(ids(&series).await? == ["daily/2", "daily/3", "daily/5"] && read(&series).await? == (5, 5));
    ensure!(client.get_round("daily/3").await?.phase == Phase::Open);

    series.delete().await?;
    let refused = series.get("key-0").await.err().context("the series is still there")?;
    ensure!(refused.known_reason() == Some(Reason::RoundNotFound), "{refused}");
    ensure!(read(&client.series("daily/eu")).await? == (1, 9), "another series was touched");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_hint_survives_a_restart_and_reaches_a_new_member() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let series = cluster.client()?.series("daily");
    let round = series.publish(list(1)).await?.round;
    ensure!(round.spec.small_hint && round.spec.retention == Some(RoundSpec::NEVER), "{:?}", round.spec);
    cluster.settled().await?;
    cluster.node_mut(0).kill()?;
    cluster.node_mut(0).start().await?;
    cluster.settled().await?;
    cluster.replace(1).await?;
    cluster.settled().await?;
    for index in 0..2 {
        ensure!(read(&cluster.client_of(index)?.series("daily")).await? == (1, 1));
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_small_hint_counts_towards_the_memory() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, node) = (cluster.client()?, cluster.node(0));
    client.series("daily").publish(list(1)).await?;
    let reserved = node.metric("silhouette_memory_reserved_bytes").await?;
    let shape = client.series("daily").newest().await?.shape;
    // Each column has 12,288 extra rows, and a row is a tag of 8 bytes and a value.
    ensure!(reserved > f64::from(12_288 * 9 * shape.shards()), "only {reserved} bytes are reserved");
    cluster.passed();
    Ok(())
}
