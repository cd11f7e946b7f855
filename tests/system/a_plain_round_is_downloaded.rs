//! A plain round has the sorted pairs as its encoding, and otherwise lives like any other round.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Agreement, Method, Mode, OnConflict, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, live_members, published},
    waiting::eventually,
    wire::refused,
};
use silhouette_proto::v1;

fn plain(workers: u32) -> RoundSpec {
    RoundSpec::for_workers(workers).max_pairs(1_000).plain()
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_download_the_pairs_and_queries_are_refused() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let client = cluster.client_builder().agreement(Agreement::Majority).build()?;
    let uid = client.start_round("plain", &plain(2).on_conflict(OnConflict::Last)).await?.uid;
    client.publish(uid, "w0", [("b", "first"), ("empty", "")]).await?;
    client.publish(uid, "w1", [("b", "last"), ("a", "1")]).await?;
    client.wait(uid).await?;
    let found = client.get_many(uid, ["a", "b", "empty", "absent"]).await?;
    let expected = [Some("1"), Some("last"), Some(""), None].map(|value| value.map(Vec::from));
    ensure!(found.values() == expected && found.method() == Method::Download, "{:?}", found.values());
    // The salt, and three pairs with their tags and lengths.
    ensure!(found.traffic().bytes_received == 16 + 8 + 11 + 9, "{found:?}");

    let refusal = client.get_many(uid, ["a"]).mode(Mode::Pir).await.err().context("it answers queries")?;
    ensure!(refusal.reason() == "ROUND_PLAIN", "{refusal}");
    cluster.settled().await?;
    let (mut node, round_uid) = (cluster.node(0).wire()?.retrieval, uid.to_string());
    let encoding_digest = client.shape(uid).await?.encoding_digest().as_bytes().to_vec().into();
    let query = v1::QueryRequest { round_uid, encoding_digest, ..Default::default() };
    ensure!(refused(node.query(query.clone()).await)?.reason == "ROUND_PLAIN");
    let hint =
        v1::GetHintRequest { round_uid: query.round_uid, encoding_digest: query.encoding_digest, ..Default::default() };
    ensure!(refused(node.get_hint(hint).await)?.reason == "ROUND_PLAIN");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_rounds_have_different_digests_and_outlive_each_other() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (first, pairs) = published(&cluster, "first", &plain(1), 1).await?;
    let (second, _) = published(&cluster, "second", &plain(1), 1).await?;
    let client = cluster.client()?;
    ensure!(client.shape(first).await?.encoding_digest() != client.shape(second).await?.encoding_digest());
    cluster.node(0).wire()?.destroyed_by(&second.to_string(), &live_members(&cluster).await?).await?;
    client.delete_round(first).await?;
    cluster.node_mut(0).kill()?;
    cluster.start_all().await?;
    check_answers(&cluster.client()?, second, &pairs, Mode::Auto).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_forgets_the_download_of_a_round_that_it_deletes() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (uid, pairs) = published(&cluster, "plain", &plain(1), 1).await?;
    let client = cluster.client()?;
    check_answers(&client, uid, &pairs, Mode::Download).await?;
    client.delete_round(uid).await?;
    let refusal = client.get(uid, "any").await.err().context("it answers from the deleted round")?;
    ensure!(refusal.reason() == "ROUND_NOT_FOUND", "{refusal}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn its_file_is_encrypted_repaired_and_fetched_by_a_new_member() -> Result<()> {
    let often = Configuration::short_times().time("encoding.rehash_interval", Duration::from_millis(100));
    let mut cluster = Cluster::of(3, often).await?;
    let (uid, pairs) = published(&cluster, "plain", &plain(1), 1).await?;
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    cluster.settled().await?;
    let digest = cluster.client()?.shape(uid).await?.encoding_digest();
    let file = cluster.node(0).data().join("encodings").join(digest.to_string());
    let (stored, key) = (fs::read(&file)?, &pairs[0].0);
    ensure!(!stored.windows(key.len()).any(|bytes| bytes == key), "a key is on disk");

    fs::write(&file, &stored[..stored.len() / 2])?;
    eventually("the file is whole again", async || {
        ensure!(fs::metadata(&file)?.len() == stored.len() as u64, "it is still short");
        Ok(())
    })
    .await?;
    cluster.replace(1).await?;
    cluster.settled().await?;
    for index in 0..2 {
        check_answers(&cluster.client_of(index)?, uid, &pairs, Mode::Auto).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_says_that_readers_of_a_plain_round_see_all_keys() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, start) = (cluster.control(), ["round", "start", "plain", "--workers", "1", "--plain"]);
    let closed = control.run(&[&start[..], &["--downloads", "forbidden"]].concat()).await?;
    ensure!(closed.code == 1 && closed.stderr.contains("can only be downloaded"), "{closed:?}");

    control.run(&start).await?.succeeded()?;
    let publish = ["round", "publish", "plain", "--worker", "w0", "--from", "-", "--no-header"];
    control.run_with_input(&publish, "key\tvalue\n").await?.succeeded()?;
    control.run(&["round", "wait", "plain"]).await?.succeeded()?;
    control.run(&["round", "get", "plain", "key", "--expect", "value"]).await?.succeeded()?;
    let described = control.run(&["round", "describe", "plain"]).await?;
    ensure!(described.stdout.contains("readers see all keys"), "{described:?}");
    let stored = cluster.node(0).metric("silhouette_rounds_stored_bytes").await?;
    ensure!((30.0..1_000.0).contains(&stored), "{stored} bytes are stored for one pair");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_plain_round_is_listed_and_its_listing_publishes_the_same_pairs() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    let (uid, mut pairs) = published(&cluster, "original", &plain(1), 1).await?;
    pairs.sort_unstable();
    let listed = control.run(&["round", "pairs", "original"]).await?.stdout;
    let copy = client.start_round("copy", &plain(1)).await?.uid;
    control
        .run_with_input(&["round", "publish", "copy", "--worker", "w0", "--from", "-"], &listed)
        .await?
        .succeeded()?;
    for uid in [uid, client.wait(copy).await?.uid] {
        let found = client.pairs(uid).await?;
        ensure!(found.iter().eq(pairs.iter().map(|(key, value)| (&key[..], &value[..]))), "{listed}");
    }

    published(&cluster, "private", &RoundSpec::for_workers(1).max_pairs(1_000), 1).await?;
    let refused = control.run(&["round", "pairs", "private"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("--plain"), "{refused:?}");
    ensure!(refused.stderr.ends_with("[ROUND_NOT_PLAIN]\n"), "{refused:?}");
    cluster.passed();
    Ok(())
}
