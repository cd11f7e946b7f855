//! The data of 0.10: chosen layouts, receipts, rounds that grow, and members that a recovery has given up.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_client::Phase;
use silhouette_harness::{configuration::Configuration, needs, rounds::Pairs};
use silhouette_proto::{LATEST_VERSION, v1::CheckReason};

use super::{Opened, UNPACKER, text_pairs};

const ARCHIVE: &str = "format-10.tar.xz";

/// The pairs of each worker of each round, from `values.json`.
fn publications(opened: &Opened) -> Result<BTreeMap<String, BTreeMap<String, Pairs>>> {
    let rounds: BTreeMap<String, BTreeMap<String, BTreeMap<String, Value>>> =
        serde_json::from_slice(&fs::read(opened.files.join("values.json"))?)?;
    let pair = |(key, value): (String, Value)| {
        let bytes = value.as_str().map(Vec::from).or_else(|| Some(value.as_u64()?.to_le_bytes().into()));
        Ok((key.into_bytes(), bytes.context("a value is neither text nor a number")?))
    };
    let mut publications = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (id, workers) in rounds {
        for (worker, values) in workers {
            let pairs = values.into_iter().map(pair).collect::<Result<_>>()?;
            publications.entry(id.clone()).or_default().insert(worker, pairs);
        }
    }
    Ok(publications)
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_keep_their_layouts_and_receipts_and_open_ones_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive(ARCHIVE).await?;
    opened.cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    opened.cluster.reaches_version(LATEST_VERSION).await?;
    // This includes the digests of the two rounds whose files no node had stored.
    opened.has_the_listed_rounds().await?;
    opened.has_retired(&["ended/filler-1", "ended/filler-2"]).await?;

    let (client, publications) = (opened.cluster.client()?, publications(&opened)?);
    assert_eq!(publications.len(), 9);
    for (id, workers) in publications {
        let round = client.get_round(id.as_str()).await?;
        // 0.9 started this round, so it has no receipts.
        for (worker, pairs) in workers.iter().filter(|_| id != "earlier/plain") {
            let repeated = client.publish(round.uid, worker.as_str(), pairs.clone()).await?;
            ensure!(repeated.already, "{worker} of {id} has published anew");
            let other = client.publish(round.uid, worker.as_str(), [("other", [0; 8])]).await;
            ensure!(
                other.is_err_and(|error| error.reason() == "PUBLICATION_DIFFERS"),
                "{worker} of {id} has no receipt"
            );
        }
        let mut pairs: Pairs = workers.into_values().flatten().collect();
        if round.phase == Phase::Open {
            // In `open/long`, this supersedes an unfinished upload.
            let own = text_pairs("later-", 0..10, |k| k);
            client.publish(round.uid, "w1", own.clone()).await?;
            pairs.extend(own);
        }
        opened.has_values(&id, &pairs).await?;
    }
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_were_given_up_stop_and_their_survivor_serves() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::unpack(ARCHIVE, Configuration::short_times()).await?;
    opened.files.push("recovered");
    (0..3).try_for_each(|index| opened.replace_data(index, opened.cluster.node(index).name()))?;
    // This member knows that it was given up, so it needs nobody to tell it.
    opened.cluster.node_mut(1).start().await?;
    opened.cluster.node(1).unready_for(CheckReason::GivenUp).await?;
    opened.cluster.node_mut(1).kill()?;

    opened.cluster.node_mut(0).start().await?;
    opened.cluster.node(0).ready().await?;
    opened.cluster.node_mut(2).start().await?;
    opened.cluster.node(2).unready_for(CheckReason::GivenUp).await?;
    opened.cluster.node_mut(2).kill()?;

    assert_eq!(opened.cluster.node(0).wire()?.configuration().await?.cluster_id, "recovered-af085dd0523f08cb");
    opened.has_values("before", &publications(&opened)?["before"]["w0"]).await?;
    opened.cluster.passed();
    Ok(())
}
