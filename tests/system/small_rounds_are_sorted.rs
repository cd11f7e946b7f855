//! Nodes store a small round as sorted records, and derive its table from them when somebody first queries it.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    rounds::{check_answers, live_members, numbered_pairs, published},
};

/// The lengths of the files with encodings and hints.
fn file_lengths(node: &Node) -> Result<Vec<u64>> {
    fs::read_dir(node.data().join("encodings"))?.map(|entry| Ok(entry?.metadata()?.len())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_derive_the_same_table_after_the_pairs_are_gone() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (uid, pairs) = published(&cluster, "small", &RoundSpec::for_workers(1), 1).await?;
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    cluster.restart_all().await?;
    cluster.settled().await?;
    let mut shapes = Vec::new();
    for index in 0..3 {
        for mode in [Mode::Download, Mode::Pir] {
            check_answers(&cluster.client_of(index)?, uid, &pairs, mode).await?;
        }
        shapes.push(cluster.client_of(index)?.shape(uid).await?);
        ensure!(file_lengths(cluster.node(index))?.len() == 1, "a table or a hint is stored");
    }
    ensure!(shapes.iter().all(|shape| *shape == shapes[0]), "{shapes:#?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_the_file_nor_the_download_shows_the_number_of_pairs() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, members, mut received) = (cluster.client()?, live_members(&cluster).await?, BTreeSet::new());
    for count in [0, 1, 1_000] {
        let round = client.exchange(format!("of-{count}"), &RoundSpec::for_workers(1), "w0", numbered_pairs(0..count));
        let uid = round.await?.uid;
        received.insert(cluster.client()?.get_many(uid, ["any"]).await?.traffic().bytes_received);
        cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &members).await?;
    }
    let lengths = file_lengths(cluster.node(0))?;
    ensure!(lengths == [*lengths.first().context("no node has stored the round")?; 3], "{lengths:?}");
    ensure!(received.len() == 1 && !received.contains(&0), "{received:?}");
    cluster.passed();
    Ok(())
}
