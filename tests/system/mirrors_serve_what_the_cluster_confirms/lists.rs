//! A mirror copies lists of any size and in any number of parts, and reports which ones it serves.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::lists::{KeyKind, List, ListBuilder, SigningKey};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, node::Node, waiting::eventually};
use silhouette_tests::system::{
    next_seed,
    relay::{Interference, Relay},
};

use super::{client_of, configuration, memory::large, ready_mirror};
use crate::a_series_is_replaced_whole::{list, read};

/// Never answers one download, after letting some pass.
struct StalledDownload {
    passing: usize,
    has_stalled: Arc<AtomicBool>,
}

impl Interference for StalledDownload {
    fn lets_pass(&mut self, method: &str) -> bool {
        if method != "DownloadEncoding" {
            return true;
        }
        let is_early = self.passing > 0;
        self.passing = self.passing.saturating_sub(1);
        is_early || self.has_stalled.swap(true, Ordering::Relaxed)
    }
}

/// A mirror of `daily` and `weekly` that waits for a download which never comes, after `passing` complete ones.
async fn stalled_mirror(cluster: &Cluster, passing: usize) -> Result<(Node, Relay)> {
    let has_stalled = Arc::<AtomicBool>::default();
    let stalled = StalledDownload { passing, has_stalled: Arc::clone(&has_stalled) };
    let relay = Relay::start(&cluster.endpoints()[0], stalled).await?;
    let patient = configuration()
        .set("mirror.of", json!([relay.endpoint()]))
        .set("mirror.series", json!(["daily", "weekly"]))
        .time("mirror.call_timeout", Duration::from_hours(1));
    let mut mirror = cluster.mirror("stalled", patient.clone())?;
    mirror.configure(&patient)?;
    mirror.start().await?;
    eventually("a download stalls", async || has_stalled.load(Ordering::Relaxed).then_some(()).context("none has"))
        .await?;
    Ok((mirror, relay))
}

fn hashed(keys: u32) -> Result<List> {
    let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
    (0..keys).try_for_each(|key| list.add(format!("key-{key}").as_bytes(), b""))?;
    Ok(list.finish()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_list_does_not_wait_for_a_large_one() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.client()?.series("weekly").publish(large()).await?;
    let (mirror, _relay) = stalled_mirror(&cluster, 0).await?;
    cluster.client()?.series("daily").publish(list(1)).await?;
    eventually("the small list is served", async || read(&client_of(&mirror)?.series("daily")).await).await?;
    mirror.unready_because("round weekly/1 is being copied").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_in_parts_is_offered_only_whole() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.control().run(&["cluster", "limits", "max_bytes_per_round=65536"]).await?.succeeded()?;
    let round = cluster.client()?.series("daily").publish_hashed(hashed(20_000)?).await?.round;
    ensure!(round.parts.len() > 1, "the list has too few parts: {round:?}");

    let (stalled, _relay) = stalled_mirror(&cluster, round.parts.len()).await?;
    stalled.unready_because(&format!("round {} is being copied", round.id)).await?;
    ensure!(stalled.metric("silhouette_mirror_rounds_held").await? < 1.0, "it offers a list without its last part");

    let mirror = ready_mirror(&cluster, "mirror", configuration()).await?;
    ensure!(mirror.metric("silhouette_mirror_rounds_held").await? < 2.0, "parts count as lists");
    let daily = client_of(&mirror)?.series("daily");
    ensure!(daily.get("key-7").await?.is_some() && daily.get("absent").await?.is_none());
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_show_the_list_of_each_series_and_when_its_signature_expires() -> Result<()> {
    const VALIDITY: Duration = Duration::from_hours(1);
    const SHARE: &str = "silhouette_rounds_signature_remaining_ratio";
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (daily, key) = (cluster.client()?.series("daily"), SigningKey::generate()?);
    let now = || SystemTime::UNIX_EPOCH.elapsed().map(|time| time.as_secs_f64());
    let before = now()?;
    daily.publish_hashed(hashed(10)?).sign_with(key).valid_for(VALIDITY).await?;
    let signed = before.floor() - 1.0..=now()?;
    eventually("the list has aged", async || {
        let share = cluster.node(0).metric(SHARE).await?;
        ensure!((0.5..1.0 - 3.0 / VALIDITY.as_secs_f64()).contains(&share), "{share} of its validity is left");
        Ok(())
    })
    .await?;

    let mistyped = configuration().set("mirror.series", json!(["daily", "dialy"]));
    let metrics = ready_mirror(&cluster, "mirror", mistyped).await?.probe("/metrics").await?;
    for line in [r#"list_number{series="daily"} 1"#, r#"list_number{series="dialy"} 0"#] {
        ensure!(metrics.body.lines().any(|found| found.strip_prefix("silhouette_series_") == Some(line)), "no {line}");
    }
    let figure = |name: &str| metrics.metric(&format!("silhouette_series_{name}"), &[r#"series="daily""#]);
    let (age, expiry) = (figure("list_age_seconds")?, figure("signature_expiry_timestamp_seconds")?);
    ensure!(age >= 2.0, "a new mirror takes the list for {age} s old");
    let changed = figure("list_changed_timestamp_seconds")?;
    ensure!(signed.contains(&changed), "it changed at {changed}, and was signed in {signed:?}");
    ensure!(
        signed.contains(&(expiry - VALIDITY.as_secs_f64())),
        "it expires at {expiry}, and was signed in {signed:?}"
    );
    cluster.passed();
    Ok(())
}
