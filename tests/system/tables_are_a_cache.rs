//! A node serves more tables than fit its memory. Only a query loads one, and neither large rounds nor a lack of memory stop the others.

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Mode, Phase, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::UNHEALTHY,
    node::Node,
    rounds::{check_answers, published_by, random_pairs},
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_proto::v1;
use silhouette_tests::system::caches::{
    Cache, SMALL_BUDGET_BYTES, TABLES, check_queries, publish_tables, table_spec, with_small_budget,
};

use crate::a_series_is_replaced_whole::{list, read};

fn with_budget(bytes: u64) -> Configuration {
    Configuration::short_times().number("memory.budget_bytes", bytes)
}

/// A round of up to this many short pairs. Per pair, it needs about 850 bytes to be encoded and 150 to be queried.
fn bounded(workers: u32, pairs: u64) -> RoundSpec {
    RoundSpec::for_workers(workers).max_pairs(pairs).keys_up_to(40).values_up_to(40)
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_of_four_times_the_memory_all_answer_also_after_a_restart() -> Result<()> {
    let mut cluster = Cluster::of(1, with_budget(SMALL_BUDGET_BYTES)).await?;
    let (client, mut tables, mut stored_bytes) = (cluster.client()?, Vec::new(), 0);
    while stored_bytes < 4 * SMALL_BUDGET_BYTES {
        let seed = tables.len() as u64;
        let (uid, pairs) = published_by(&client, &format!("r{seed}"), &table_spec(1), seed).await?;
        stored_bytes += client.get_round(uid).await?.reserved_bytes;
        tables.push((uid, pairs[..2].to_vec()));
    }
    for _ in 0..2 {
        cluster.settled().await?;
        check_queries(&cluster, &tables).await?;
        let node = cluster.node(0);
        let status = node.wire()?.status().await?;
        ensure!(status.stored_bytes == stored_bytes, "{status:?}");
        ensure!((1..=status.cache_capacity_bytes).contains(&status.cache_bytes), "{status:?}");
        ensure!(status.cache_capacity_bytes < SMALL_BUDGET_BYTES && status.oversized_round_ids.is_empty());
        ensure!(status.cache_misses >= tables.len() as u64 - TABLES, "{status:?}");
        assert_eq!(Cache::Table.misses(node).await?, status.cache_misses);
        assert_eq!(node.metric("silhouette_rounds_stored_bytes").await? as u64, stored_bytes);
        cluster.restart_all().await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_of_more_tables_than_fit_are_all_answered_at_once() -> Result<()> {
    let cluster = Cluster::of(1, with_budget(SMALL_BUDGET_BYTES)).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let tables = publish_tables(&client).await?;
    let readers = tables.iter().chain(&tables).map(async |(uid, pairs)| {
        for _ in 0..3 {
            check_answers(&client, *uid, pairs, Mode::Pir).await?;
        }
        anyhow::Ok(())
    });
    // An encoding needs all the memory that the readers' tables take.
    let spec = table_spec(1);
    tokio::try_join!(try_join_all(readers), published_by(&client, "meanwhile", &spec, 9))?;
    cluster.passed();
    Ok(())
}

/// The description and the hint of a round, as the node sends them.
async fn shape_and_hint(node: &Node, uid: RoundUid) -> Result<(v1::Shape, Vec<v1::GetHintResponse>)> {
    let (mut retrieval, round) = (node.wire()?.retrieval, v1::get_shape_request::Round::RoundUid(uid.to_string()));
    let described = retrieval.get_shape(v1::GetShapeRequest { round: Some(round), ..Default::default() }).await?;
    let shape = described.into_inner().shape.context("a round has a shape")?;
    let encoding_digest = shape.encoding_digest.clone();
    let request = v1::GetHintRequest { round_uid: uid.to_string(), encoding_digest, ..Default::default() };
    let (mut parts, mut hint) = (retrieval.get_hint(request).await?.into_inner(), Vec::new());
    while let Some(part) = parts.message().await? {
        hint.push(part);
    }
    Ok((shape, hint))
}

#[tokio::test(flavor = "multi_thread")]
async fn shapes_hints_and_downloads_load_no_table() -> Result<()> {
    let cluster = Cluster::of(1, with_budget(SMALL_BUDGET_BYTES)).await?;
    let (tables, node) = (publish_tables(&cluster.client()?).await?, cluster.node(0));
    cluster.settled().await?;
    let mut from_files = Vec::new();
    for (uid, pairs) in &tables {
        from_files.push(shape_and_hint(node, *uid).await?);
        check_answers(&cluster.client()?, *uid, pairs, Mode::Download).await?;
    }
    assert_eq!(Cache::Table.misses(node).await?, 0);

    for ((uid, pairs), from_file) in tables.iter().zip(from_files) {
        check_answers(&cluster.client()?, *uid, pairs, Mode::Pir).await?;
        ensure!(shape_and_hint(node, *uid).await? == from_file, "a cached table has another shape or hint");
    }
    ensure!(Cache::Table.misses(node).await? > 0, "all tables were cached");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_in_service_is_loaded_in_advance_and_not_evicted_by_other_rounds() -> Result<()> {
    let mut cluster = Cluster::of(1, with_budget(2 * SMALL_BUDGET_BYTES)).await?;
    let client = cluster.client()?;
    client.series("daily").publish(list(1)).await?;
    let mut tables = publish_tables(&client).await?;
    for seed in TABLES..2 * TABLES {
        let (uid, pairs) = published_by(&client, &format!("r{seed}"), &table_spec(1), seed).await?;
        tables.push((uid, pairs[..2].to_vec()));
    }
    for moment in ["before", "after"] {
        cluster.settled().await?;
        check_queries(&cluster, &tables).await?;
        let misses = Cache::Table.misses(cluster.node(0)).await?;
        ensure!(misses > 0, "all tables were cached");
        ensure!(read(&cluster.client()?.series("daily")).await? == (1, 1));
        ensure!(Cache::Table.misses(cluster.node(0)).await? == misses, "the list was cold {moment} the restart");
        cluster.restart_all().await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_load_the_list_in_service_is_not_ready() -> Result<()> {
    let mut cluster = Cluster::of(1, with_budget(2 * SMALL_BUDGET_BYTES)).await?;
    cluster.client()?.series("daily").publish(list(1)).await?;
    cluster.settled().await?;
    cluster.node_mut(0).stop().await?;
    cluster.node(0).configure(&with_budget(1 << 20))?;
    cluster.node_mut(0).start().await?;
    let wire = cluster.node(0).wire()?;
    eventually("the list is the only reason why the node is not ready", async || {
        let status = wire.status().await?;
        let failing: Vec<_> = status.checks.iter().filter(|check| !check.ok).map(|check| check.name.as_str()).collect();
        ensure!(failing == ["rounds-held"] && status.oversized_round_ids == ["daily/1"], "{status:?}");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_evicted_list_in_service_is_not_replaced_by_an_older_one() -> Result<()> {
    let cluster = Cluster::of(1, with_small_budget(Configuration::short_times())).await?;
    let client = cluster.client()?;
    // It was accepted before there was a list, and needs the memory that the list then takes.
    let uid = client.start_round("large", &table_spec(1)).await?.uid;
    for number in [1, 2] {
        client.series("daily").publish(list(number)).full_hint().await?;
    }
    client.publish(uid, "w0", [("key", "value")]).await?;
    client.wait(uid).timeout(TIME_LIMIT).await?;
    check_answers(&client, client.get_round("daily/1").await?.uid, &vec![("key-0".into(), "1".into())], Mode::Pir)
        .await?;
    ensure!(read(&cluster.client()?.series("daily")).await? == (2, 2));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn small_rounds_do_not_wait_behind_large_ones() -> Result<()> {
    let cluster = Cluster::of(1, with_budget(180 << 20)).await?;
    let (client, mut large) = (cluster.client()?, Vec::new());
    // Each of these needs the whole pool.
    for number in 0..12 {
        let spec = bounded(2, 200_000);
        large.push(client.start_and_publish(format!("large-{number}"), &spec, "w0", [("key", "1")]).await?.round);
    }
    try_join_all(large.iter().map(|uid| client.seal_round(*uid))).await?;
    let (uid, pairs) = published_by(&client, "small", &RoundSpec::for_workers(1), 1).await?;
    check_answers(&client, uid, &pairs[..2].to_vec(), Mode::Pir).await?;
    let waiting = client.list_rounds().await?.iter().filter(|round| round.phase == Phase::Sealed).count();
    ensure!(waiting > 1, "the small round came after all but {waiting} of the large ones");
    cluster.passed();
    Ok(())
}

async fn restart_with_budget(cluster: &mut Cluster, bytes: u64) -> Result<()> {
    cluster.settled().await?;
    cluster.node(0).configure(&with_budget(bytes))?;
    cluster.restart_all().await?;
    cluster.all_ready().await
}

async fn wait_for_oversized(node: &Node, ids: &[&str]) -> Result<()> {
    eventually(&format!("the oversized rounds are {ids:?}"), async || {
        let mut found = node.wire()?.status().await?.oversized_round_ids;
        found.sort();
        let count = node.metric("silhouette_rounds_oversized").await? as usize;
        ensure!(found == ids && count == ids.len(), "the status has {found:?}, and the metric {count}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_above_a_lowered_budget_are_named_and_go_on_once_the_memory_is_back() -> Result<()> {
    const LARGE_BUDGET_BYTES: u64 = 256 << 20;
    // If a round that waits for memory were sealed again, it would fail within moments.
    let configuration = with_budget(LARGE_BUDGET_BYTES).number("rounds.reseal_wait_ms", 100);
    let mut cluster = Cluster::of(1, configuration).await?;
    let client = cluster.client()?;
    let (ready, ready_pairs) = published_by(&client, "too-large-to-load", &bounded(1, 200_000), 1).await?;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(2), 4);
    let spec = bounded(2, 50_000);
    let sealed = client.start_and_publish("too-large-to-encode", &spec, "w0", pairs[..2].to_vec()).await?.round;

    restart_with_budget(&mut cluster, SMALL_BUDGET_BYTES).await?;
    client.publish(sealed, "w1", pairs[2..].to_vec()).await?;
    let oversized = ["too-large-to-encode", "too-large-to-load"];
    wait_for_oversized(cluster.node(0), &oversized).await?;
    let status = cluster.control().run(&["cluster", "status"]).await?;
    ensure!(status.code == UNHEALTHY && oversized.iter().all(|id| status.stdout.contains(id)), "{status:?}");
    // A download needs no memory, and other rounds pass the one that waits.
    check_answers(&client, ready, &ready_pairs, Mode::Download).await?;
    check_queries(&cluster, &publish_tables(&client).await?).await?;
    assert_eq!(client.get_round(sealed).await?.phase, Phase::Sealed);

    let needed_bytes = cluster.node(0).wire()?.status().await?.needed_budget_bytes;
    ensure!(needed_bytes.is_power_of_two() && needed_bytes <= LARGE_BUDGET_BYTES, "it needs {needed_bytes} bytes");
    restart_with_budget(&mut cluster, needed_bytes).await?;
    client.wait(sealed).timeout(TIME_LIMIT).await?;
    check_queries(&cluster, &[(sealed, pairs), (ready, ready_pairs[..2].to_vec())]).await?;
    wait_for_oversized(cluster.node(0), &[]).await?;
    cluster.control().healthy_status().await?;
    cluster.passed();
    Ok(())
}
