//! From honest servers, a reader gets the current list, or one that is marked as possibly old, or an error.

pub(crate) mod damaged_keys;
mod rollbacks;

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_client::{Agreement, Client, Mode, Reason, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    waiting::{TIME_LIMIT, eventually},
    wire::refused,
};
use silhouette_proto::{
    SERIES_WORKER,
    v1::{GetShapeRequest, get_shape_request::Round},
};
use silhouette_tests::system::forgery::{Forgery, Proxies};
use tokio::time::timeout;

use crate::a_series_is_replaced_whole::{list, read};

/// What the command line finds for a key if it is given one node's address, and its warnings.
async fn get_at(cluster: &Cluster, node: usize, flags: &[&str]) -> Result<(Value, String)> {
    let arguments = [&["series", "get", "daily", "key-0", "--mode", "pir", "--output", "json"], flags].concat();
    let outcome = Control::new(vec![cluster.endpoints().swap_remove(node)]).run(&arguments).await?;
    Ok((outcome.clone().document()?[0].take(), outcome.stderr))
}

/// Cuts a follower off from its peers but not from clients, and returns it once it has noticed.
pub(crate) async fn cut_off_follower(cluster: &Cluster) -> Result<usize> {
    cluster.settled().await?;
    let follower = cluster.follower().await?;
    cluster.links()?.isolate(follower);
    eventually("it knows no leader", async || {
        ensure!(cluster.node(follower).wire()?.status().await?.leader_id == 0, "it knows one");
        Ok(follower)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_is_cut_off_is_believed_only_if_no_other_node_answers() -> Result<()> {
    let cluster = Cluster::with_links(3, Configuration::short_times()).await?;
    let series = cluster.client()?.series("daily");
    series.publish(list(1)).await?;
    series.publish(list(2)).await?;
    let readers =
        [Agreement::AnyNode, Agreement::Majority].map(|trust| cluster.client_builder().agreement(trust).build());
    let readers = readers.into_iter().collect::<Result<Vec<_>, _>>()?;
    let all_get = async |id: &str| {
        // Nodes take turns.
        for reader in readers.iter().cycle().take(6) {
            let edition = reader.series("daily").newest().await?;
            ensure!(edition.round_id == id && !edition.possibly_old, "{edition:?} instead of {id}");
        }
        Ok(())
    };
    let follower = cut_off_follower(&cluster).await?;
    all_get("daily/2").await?;
    series.rollback().await?;
    all_get("daily/1").await?;
    series.publish(list(3)).await?;
    all_get("daily/3").await?;

    let (found, warnings) = get_at(&cluster, follower, &[]).await?;
    ensure!(found == json!({"key": "key-0", "value": "3", "roundId": "daily/3"}) && warnings.is_empty(), "{found}");
    let (found, warnings) = get_at(&cluster, follower, &["--no-discovery"]).await?;
    ensure!(found["value"] == "2" && found["possiblyOld"] == true, "{found}");
    ensure!(warnings.starts_with("warning: daily/2 may be out of date"), "{warnings}");
    let alone = cluster.client_of(follower)?;
    for warnings in [1, 0] {
        ensure!(alone.series("daily").get("key-0").await?.is_some() && alone.take_warnings().len() == warnings);
    }

    series.delete().await?;
    for _ in 0..3 {
        let refused = readers[0].series("daily").newest().await.err().context("a deleted list is read")?;
        ensure!(refused.known_reason() == Some(Reason::RoundNotFound), "{refused}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_long_had_no_leader_refuses_an_unknown_round_without_waiting_for_one() -> Result<()> {
    let patient = Configuration::quick_elections().time("raft.read_timeout", Duration::from_hours(1));
    let mut cluster = Cluster::of(3, patient).await?;
    (1..3).try_for_each(|index| cluster.node_mut(index).kill())?;
    let request = GetShapeRequest { round: Some(Round::RoundId("daily/2".to_owned())), ..Default::default() };
    let answer = timeout(TIME_LIMIT, cluster.node(0).wire()?.retrieval.get_shape(request)).await;
    ensure!(refused(answer.context("it waits for a leader")?)?.reason == "NO_LEADER");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn after_one_wrong_description_the_next_lookup_is_right() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let uid = client.series("daily").publish(list(1)).await?.round.uid;
    let other = client.series("other").publish(list(7)).await?.round.uid;
    client.start_round("daily/2", &RoundSpec::for_named_workers([SERIES_WORKER])).await?;
    let behind_liar = async |forgery| {
        let proxies = Proxies::start(&cluster.endpoints(), forgery).await?;
        anyhow::Ok((Client::builder().endpoints(proxies.endpoints()).discover_members(false).build()?, proxies))
    };

    // The list's own id, an open round, no round, and an id that no round can have.
    let other_lists = ["daily/1", "daily/2", "daily/9", "daily/+9"].map(|id| Forgery::OtherList(other, id));
    for forgery in other_lists.into_iter().chain([Forgery::Seed]) {
        let (reader, proxies) = behind_liar(forgery).await?;
        ensure!(read(&reader.series("daily")).await.ok() != Some((1, 1)), "{forgery:?} had no effect");
        proxies.stop_lying();
        ensure!(read(&reader.series("daily")).await? == (1, 1), "{forgery:?} has a lasting effect");
    }

    // A round that is named by its uid is usually described only once.
    for mode in [Mode::Pir, Mode::Download] {
        let (reader, proxies) = behind_liar(Forgery::Seed).await?;
        ensure!(reader.shape(uid).await? != client.shape(uid).await?, "the forgery had no effect");
        proxies.stop_lying();
        ensure!(reader.get_many(uid, ["key-0"]).mode(mode).await?.values() == [Some(b"1".to_vec())], "{mode:?}");
    }
    cluster.passed();
    Ok(())
}
