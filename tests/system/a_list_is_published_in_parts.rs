//! A list that exceeds a round gets parts by itself. Readers treat all parts alike, and get all of one list or an error.

mod shared_queries;

use std::fs;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{
    Limits, PublishStep, Reason, Series,
    lists::{KeyKind, List, ListBuilder, SigningKey},
};
use silhouette_harness::{
    certificates::Certificates, cluster::Cluster, configuration::Configuration, control::Control,
};
use silhouette_tests::system::{
    next_seed,
    relay::{Interference, Relay},
};
use tokio::sync::oneshot;

use crate::a_hashed_list_survives_its_publisher::publisher_with_quota;

const KEYS: u32 = 1_500;

/// A list of `key-0` and so on, all with this value.
pub(crate) fn keys_with(value: &str) -> Result<List> {
    let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
    for number in 0..KEYS {
        list.add(format!("key-{number}").as_bytes(), value.as_bytes())?;
    }
    Ok(list.finish()?)
}

pub(crate) async fn set_round_limit(cluster: &Cluster, bytes: u64) -> Result<()> {
    cluster.client()?.cluster().set_limits(&Limits::from([("max_bytes_per_round".to_owned(), bytes)])).await?;
    Ok(())
}

/// Makes rounds so small that a list of [`keys_with`] a short value takes several.
async fn limit_rounds(cluster: &Cluster) -> Result<()> {
    set_round_limit(cluster, 16_000).await
}

/// The value that all keys have. The list must not be marked.
async fn value_of_all(series: &Series) -> Result<String> {
    let found = series.get_many((0..KEYS).map(|number| format!("key-{number}"))).await?;
    ensure!(!found.edition.possibly_old, "{} is marked", found.edition.round_id);
    let mut values = found.answers.into_values();
    values.dedup();
    let [Some(value)] = &values[..] else { anyhow::bail!("a key is missing, or two lists are mixed") };
    Ok(String::from_utf8(value.clone())?)
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_are_published_pruned_and_rolled_back_as_one_list() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    limit_rounds(&cluster).await?;
    let key = SigningKey::generate()?;
    let series = cluster.client()?.series("leaked").verified_by([key.public_key()])?;
    let publish = |value| anyhow::Ok(series.publish_hashed(keys_with(value)?).sign_with(key.clone()));

    let mut filled = Vec::new();
    let note = |step| filled.extend(Some(step).filter(|step| matches!(step, PublishStep::Filling { .. })));
    let first = series.publish_hashed(keys_with("1")?).sign_with(key.clone()).on_progress(note).await?.round;
    let parts = first.hashed_list().context("it has no manifest")?.parts;
    ensure!(parts > 1 && first.parts.len() == parts - 1, "{first:?}");
    ensure!((1..=parts).map(|part| PublishStep::Filling { part, parts }).eq(filled.iter().copied()), "{filled:?}");
    ensure!(value_of_all(&series).await? == "1");

    let second = publish("2")?.await?.round;
    let third = publish("3")?.fingerprint_bytes(5).await?;
    ensure!(third.deleted == [first.id], "{third:?}");
    ensure!(series.rounds().await?.len() == second.parts.len() + third.round.parts.len() + 2);
    ensure!(value_of_all(&series).await? == "3");
    let false_hits_one_in = third.round.hashed_list().context("it has no manifest")?.false_hits_one_in;
    ensure!((1 << 28..1 << 40).contains(&false_hits_one_in), "{false_hits_one_in}");

    ensure!(series.rollback().await?.restored.id == second.id);
    ensure!(series.rounds().await?.len() == second.parts.len() + 1, "parts of the deleted list are left");
    let reader = cluster.client()?.series("leaked").verified_by([key.public_key()])?;
    ensure!(value_of_all(&reader).await? == "2");
    series.delete().await?;
    ensure!(series.rounds().await?.is_empty());
    cluster.passed();
    Ok(())
}

/// Holds up every call from the start of the second part on, and reports when that has arrived.
struct BetweenParts {
    starts: u32,
    reached: Option<oneshot::Sender<()>>,
}

impl Interference for BetweenParts {
    fn lets_pass(&mut self, method: &str) -> bool {
        self.starts += u32::from(method == "StartRound");
        if let Some(reached) = self.reached.take_if(|_| self.starts == 2) {
            reached.send(()).ok();
        }
        self.starts < 2
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_between_parts_leaves_the_old_list_and_the_next_attempt_cleans_up() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    limit_rounds(&cluster).await?;
    let series = cluster.client()?.series("leaked");
    let old = series.publish_hashed(keys_with("1")?).await?.round;
    let file = cluster.folder().join("list.csv").display().to_string();
    let rows: Vec<_> = (0..KEYS).map(|number| format!("key-{number},2\n")).collect();
    fs::write(&file, rows.concat())?;
    let publish =
        ["--no-discovery", "series", "publish", "leaked", "--keys", "text", "--column", "1,2", "--from", &file];

    let (reached, is_reached) = oneshot::channel();
    let relay = Relay::start(&cluster.endpoints()[0], BetweenParts { starts: 0, reached: Some(reached) }).await?;
    let mut publisher = Control::new(vec![relay.endpoint().to_owned()]).spawn(&publish)?;
    tokio::select! {
        reached = is_reached => reached?,
        status = publisher.wait() => anyhow::bail!("it ended with {} before its second part", status?),
    }
    publisher.kill().await?;
    let left = series.rounds().await?.pop().filter(|round| round.uid != old.uid).context("no part was published")?;
    ensure!(value_of_all(&series).await? == "1");

    cluster.control().run(&publish).await?.succeeded()?;
    ensure!(value_of_all(&series).await? == "2");
    ensure!(series.rounds().await?.iter().all(|round| round.uid != left.uid), "{} is left", left.id);
    ensure!(series.rollback().await?.restored.uid == old.uid);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_cannot_fit_is_refused_before_its_upload_with_what_it_needs() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let series = client.series("leaked");
    let is_refused = async |series: &Series, reason, advice| {
        let refusal = series.publish_hashed(keys_with("1")?).await.err().context("it fits")?;
        ensure!(refusal.known_reason() == Some(reason) && refusal.to_string().contains(advice), "{refusal}");
        ensure!(series.rounds().await?.is_empty(), "a round was started");
        Ok(())
    };
    set_round_limit(&cluster, 1_000).await?;
    is_refused(&series, Reason::RoundTooLarge, "cluster limits max_bytes_per_round=").await?;

    // The quota is enough for one part, but not for all.
    set_round_limit(&cluster, 6_000).await?;
    let one_part = series.publish_hashed(keys_with("1")?).dry_run().await?.spec;
    let quota = 2 * client.start_round("measured/1", &one_part).await?.reserved_bytes;
    let publisher = publisher_with_quota(&cluster, &certificates, "leaked", quota).await?;
    is_refused(&publisher.series("leaked"), Reason::MemoryBudgetExceeded, "leaked/").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn shorter_fingerprints_are_advised_only_if_the_list_then_fits() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("memory.budget_bytes", 80 << 20)).await?;
    let series = cluster.client()?.series("leaked");
    let publish = async |keys: u32, fingerprint_bytes| {
        let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
        for number in 0..keys {
            list.add(&number.to_le_bytes(), b"")?;
        }
        anyhow::Ok(series.publish_hashed(list.finish()?).fingerprint_bytes(fingerprint_bytes).await)
    };
    for (keys, is_advised) in [(1_200_000, false), (500_000, true)] {
        let refusal = publish(keys, 10).await?.err().context("it fits")?;
        ensure!(refusal.known_reason() == Some(Reason::MemoryBudgetExceeded), "{refusal}");
        ensure!(refusal.to_string().contains("--fingerprint-bytes 5") == is_advised, "{refusal}");
        ensure!(publish(keys, 5).await?.is_ok() == is_advised, "{keys} keys");
    }
    cluster.passed();
    Ok(())
}
