//! What docs/privacy.md says that a lying worker can do with an ordinary token, and what stops it.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Error, RoundSpec, lists::SigningKey};
use silhouette_harness::{certificates::Certificates, cluster::Cluster, configuration::Configuration};

use crate::a_signed_list_cannot_be_forged::domains;

const MAX_OPEN_ROUNDS: u64 = 6;

/// A node, and a client that may do everything.
struct Setting {
    cluster: Cluster,
    certificates: Certificates,
    honest: Client,
}

impl Setting {
    async fn new() -> Result<Self> {
        let configuration = Configuration::short_times().number("rounds.max_open_rounds", MAX_OPEN_ROUNDS);
        let (cluster, certificates) = Certificates::cluster(1, configuration).await?;
        let honest = cluster.client()?;
        Ok(Self { cluster, certificates, honest })
    }

    /// A client with a token of `silhouettectl token create --worker NAME` and these further flags.
    async fn worker(&self, name: &str, flags: &[&str]) -> Result<Client> {
        let arguments = [&["--worker", name], flags].concat();
        let token = self.certificates.token(&self.cluster.control(), name, &arguments).await?;
        Ok(self.certificates.client(self.cluster.endpoints()).token_file(token).build()?)
    }
}

fn pairs(prefix: &str, count: u64) -> Vec<(String, &'static str)> {
    (0..count).map(|number| (format!("{prefix}-{number}"), "1")).collect()
}

fn refused<T>(outcome: Result<T, Error>, reason: &str) -> Result<()> {
    let error = outcome.err().with_context(|| format!("it succeeded, instead of failing with {reason}"))?;
    ensure!(error.reason() == reason, "{} instead of {reason}: {error}", error.reason());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_can_shut_another_out_of_a_round_unless_its_workers_are_named() -> Result<()> {
    let setting = Setting::new().await?;
    let (honest, liar) = (&setting.honest, setting.worker("liar", &[]).await?);
    for (id, workers, lie, reason) in [
        ("taken-key", 2, pairs("honest", 1), "KEY_CONFLICT"),
        ("filled", 2, pairs("liar", 20), "TOO_MANY_PAIRS"),
        ("taken-place", 1, pairs("liar", 1), "ROUND_CLOSED"),
    ] {
        let round = honest.start_round(id, &RoundSpec::for_workers(workers).max_pairs(20)).await?;
        liar.publish(round.uid, "liar", lie).await?;
        refused(honest.publish(round.uid, "w0", pairs("honest", 10)).await, reason)?;
    }

    let round = honest.start_round("named", &RoundSpec::for_named_workers(["w0"]).max_pairs(20)).await?;
    refused(liar.publish(round.uid, "liar", pairs("honest", 1)).await, "WORKER_NOT_EXPECTED")?;
    refused(liar.publish(round.uid, "w0", pairs("honest", 1)).await, "FORBIDDEN")?;
    refused(liar.seal_round(round.uid).await, "FORBIDDEN")?;
    refused(liar.delete_round(round.uid).await, "FORBIDDEN")?;
    honest.publish(round.uid, "w0", pairs("honest", 10)).await?;
    setting.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_can_count_the_pairs_of_the_others() -> Result<()> {
    const MAX_PAIRS: u64 = 40;
    let setting = Setting::new().await?;
    let (honest, liar) = (&setting.honest, setting.worker("liar", &[]).await?);
    let round = honest.start_round("counted", &RoundSpec::for_workers(2).max_pairs(MAX_PAIRS)).await?;
    honest.publish(round.uid, "w0", pairs("honest", 13)).await?;
    for guess in 0..13 {
        refused(liar.publish(round.uid, "liar", pairs("liar", MAX_PAIRS - guess)).await, "TOO_MANY_PAIRS")?;
    }
    liar.publish(round.uid, "liar", pairs("liar", MAX_PAIRS - 13)).await?;
    setting.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_workers_round_cannot_replace_an_unhashed_list() -> Result<()> {
    let setting = Setting::new().await?;
    let (prices, liar) = (setting.honest.series("prices"), setting.worker("liar", &[]).await?);
    prices.publish([("tea", "3")]).await?;
    let left_empty = RoundSpec::for_named_workers(["publisher"]).deadline(Duration::from_secs(1)).seal_at_deadline();
    for spec in [RoundSpec::for_workers(1), left_empty] {
        refused(liar.start_round("prices/2027", &spec).await, "SERIES_MIXED")?;
    }
    refused(setting.honest.start_round("prices/2027", &RoundSpec::for_workers(1)).await, "SERIES_MIXED")?;
    for id in ["prices/of-2027", "steps/1", "steps/2"] {
        liar.start_round(id, &RoundSpec::for_workers(1)).await?;
    }
    prices.publish([("tea", "4")]).await?;
    ensure!(prices.get("tea").await? == Some(b"4".to_vec()));
    setting.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_can_stop_the_updates_of_a_signed_list_unless_it_has_a_quota() -> Result<()> {
    let setting = Setting::new().await?;
    let (key, spec) = (SigningKey::generate()?, RoundSpec::for_workers(1).max_pairs(10));
    let series = setting.honest.series("blocklist");
    let limited = setting.worker("limited", &["--rounds", "team/*", "--open-rounds", "1"]).await?;
    limited.start_round("team/1", &spec).await?;
    refused(limited.start_round("team/2", &spec).await, "TOO_MANY_OPEN_ROUNDS")?;
    series.publish_hashed(domains("first")?).sign_with(key.clone()).await?;

    let liar = setting.worker("liar", &[]).await?;
    for number in 1..MAX_OPEN_ROUNDS {
        liar.start_round(format!("idle-{number}"), &spec).await?;
    }
    refused(series.publish_hashed(domains("second")?).sign_with(key).await, "TOO_MANY_OPEN_ROUNDS")?;
    setting.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_named_publisher_can_replace_a_signed_list_but_its_readers_get_errors() -> Result<()> {
    let setting = Setting::new().await?;
    let key = SigningKey::generate()?;
    let series = setting.honest.series("blocklist").verified_by([key.public_key()])?;
    series.publish_hashed(domains("true")?).sign_with(key).await?;
    ensure!(series.get("site1.example").await? == Some(b"true".to_vec()));

    let liar = setting.worker("publisher", &[]).await?;
    let forged = SigningKey::generate()?;
    liar.series("blocklist")
        .publish_hashed(domains("false")?)
        .public_key(forged.public_key())
        .sign_with(forged)
        .await?;
    refused(series.get("site1.example").await, "LIST_NOT_SIGNED")?;
    setting.cluster.passed();
    Ok(())
}
