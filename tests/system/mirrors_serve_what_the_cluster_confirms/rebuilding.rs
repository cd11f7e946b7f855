//! Readers of a public list notice nothing but a mark while its cluster is damaged, lost and rebuilt.

use std::{cell::Cell, collections::BTreeSet, fs};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use silhouette_client::{
    Client, Series,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, node::Node, waiting::eventually};
use silhouette_proto::v1::mirroring_client::MirroringClient;
use silhouette_tests::system::{next_seed, search::files};

use super::{catalogue_of, client_of, configuration, endpoint, ready_mirror};

/// A list's number, the day that is its value, and whether it is marked as possibly old.
type Reading = (u64, u8, bool);

async fn publish(cluster: &Cluster, key: &SigningKey, day: u8) -> Result<()> {
    let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
    list.add(b"listed", &[day])?;
    cluster.client()?.series("daily").publish_hashed(list.finish()?).sign_with(key.clone()).await?;
    Ok(())
}

async fn read(series: &Series) -> Result<Reading> {
    let found = series.get_many(["listed", "absent"]).await?;
    let [Some(day), None] = found.answers.values() else { bail!("{} gives a wrong verdict", found.edition.round_id) };
    Ok((found.edition.number(), day[0], found.edition.possibly_old))
}

/// Reads until a lookup fails, or goes back to an earlier list without a mark.
async fn keep_reading(series: &Series, latest: &Cell<Option<Reading>>) -> Result<()> {
    let mut last_day = 0;
    loop {
        let reading @ (_, day, is_marked) = read(series).await.context("a lookup has failed")?;
        ensure!(day >= last_day || is_marked, "the reader got day {day} after day {last_day}");
        last_day = last_day.max(day);
        latest.set(Some(reading));
    }
}

/// Removes a node's write-ahead log, and waits until the node has noticed, long before its hourly check.
async fn remove_log(node: &Node) -> Result<()> {
    files(node.data())?.iter().filter(|file| file.extension() == Some("log".as_ref())).try_for_each(fs::remove_file)?;
    eventually("the log is replaced", async || {
        let repairs = node.metric_with("silhouette_encoding_damages_total", &["part=\"storage_file\""]).await?;
        (repairs > 0.0).then_some(()).context("it is not")
    })
    .await
}

/// Creates a cluster on empty disks. Returns the version of its revocations.
async fn create(cluster: &mut Cluster, id: &str) -> Result<String> {
    cluster.start_all().await?;
    cluster.control().run(&["cluster", "create", "--cluster-id", id]).await?.succeeded()?;
    cluster.all_ready().await?;
    let mut mirroring = MirroringClient::new(cluster.node(0).wire()?.channel);
    Ok(mirroring.get_catalogue(catalogue_of("*")).await?.into_inner().revocations_version)
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_lookup_fails_while_the_cluster_loses_its_logs_and_is_then_rebuilt() -> Result<()> {
        let (mut cluster, key) = (Cluster::unstarted(3, Configuration::short_times())?, SigningKey::generate()?);
        let mut versions = BTreeSet::from([create(&mut cluster, "blue").await?]);
        publish(&cluster, &key, 1).await?;
        let public = configuration().set("mirror.series", json!([])).set("mirror.public_series", json!(["daily"]));
        let mirrors =
            [ready_mirror(&cluster, "one", public.clone()).await?, ready_mirror(&cluster, "two", public).await?];
        let reader = Client::builder().endpoints(mirrors.iter().map(endpoint)).build()?;
        let (reader, latest) = (reader.series("daily").verified_by([key.public_key()])?, Cell::new(None));
        let all_get = async |expected: Reading| {
            latest.set(None);
            eventually(&format!("readers get {expected:?}"), async || {
                ensure!(latest.get() == Some(expected), "the reader has got {:?}", latest.get());
                for mirror in &mirrors {
                    ensure!(read(&client_of(mirror)?.series("daily")).await? == expected, "{} differs", mirror.name());
                }
                Ok(())
            })
            .await
        };
        let disasters = async {
            for node in cluster.nodes() {
                remove_log(node).await?;
            }
            publish(&cluster, &key, 2).await?;
            cluster.restart_all().await?;
            cluster.settled().await?;
            ensure!(cluster.client()?.series("daily").rounds().await?.len() == 2, "a list is lost");
            all_get((2, 2, false)).await?;

            // First the id is new, and the next list has a lower number. Then both stay the same.
            for (rebuilds, number, day) in [(1, 2, 2), (2, 1, 3)] {
                (0..3).try_for_each(|index| cluster.node_mut(index).wipe())?;
                ensure!(
                    versions.insert(create(&mut cluster, "green").await?),
                    "mirrors would keep the old revocations"
                );
                for mirror in &mirrors {
                    eventually("a mirror follows the new cluster", async || {
                        (mirror.log()?.matches("the cluster was rebuilt").count() == rebuilds)
                            .then_some(())
                            .context("it does not")
                    })
                    .await?;
                    mirror.ready().await?;
                }
                all_get((number, day, true)).await?;
                publish(&cluster, &key, day + 1).await?;
                all_get((1, day + 1, false)).await?;
            }
            Ok(())
        };
        tokio::select! {
            outcome = disasters => outcome?,
            outcome = keep_reading(&reader, &latest) => outcome?,
        }
        cluster.passed();
        Ok(())
    }
}
