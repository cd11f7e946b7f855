//! A mirror that has missed a rollback neither keeps readers on the withdrawn list nor makes them fail.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use serde_json::json;
use silhouette_client::{Client, Mode, Reason, Series, lists::SigningKey};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, node::Node, waiting::eventually};
use silhouette_tests::system::{
    recording::RecordingRelay,
    relay::{Interference, Relay},
};

use crate::a_signed_list_cannot_be_forged::domains;

/// The value of a listed name, and whether its list is possibly old.
async fn read(series: &Series) -> Result<(String, bool)> {
    let found = series.get_many(["site1.example"]).mode(Mode::Pir).await?;
    let value = found.answers.into_values().remove(0).context("the entry is missing")?;
    Ok((String::from_utf8(value)?, found.edition.possibly_old))
}

fn series_at(servers: &[&Node]) -> Result<Series> {
    let endpoints = servers.iter().map(|server| server.addresses().client.to_string());
    Ok(Client::builder().endpoints(endpoints).discover_members(false).build()?.series("daily"))
}

async fn comes_to_serve(server: &Node, value: &str, possibly_old: bool) -> Result<()> {
    eventually(&format!("{} serves the {value} list", server.name()), async || {
        let found = read(&series_at(&[server])?).await?;
        ensure!(found == (value.to_owned(), possibly_old), "it serves {found:?}");
        Ok(())
    })
    .await
}

async fn mirror_of(cluster: &Cluster, name: &str, upstream: String) -> Result<Node> {
    let configuration = Configuration::short_times()
        .set("mirror.of", json!([upstream]))
        .set("mirror.public_series", json!(["daily"]))
        .time("mirror.interval", Duration::from_millis(400));
    let mut mirror = cluster.mirror(name, configuration.clone())?;
    mirror.configure(&configuration)?;
    mirror.start().await?;
    Ok(mirror)
}

#[tokio::test(flavor = "multi_thread")]
async fn beside_a_mirror_that_is_cut_off_a_node_or_a_healthy_mirror_gives_the_restored_list() -> Result<()> {
    let (cluster, key) = (Cluster::of(1, Configuration::short_times()).await?, SigningKey::generate()?);
    let owner = cluster.client()?.series("daily");
    for value in ["restored", "withdrawn"] {
        owner.publish_hashed(domains(value)?).sign_with(key.clone()).await?;
    }
    let upstream = RecordingRelay::to(cluster.node(0)).await?;
    let healthy = mirror_of(&cluster, "healthy", cluster.endpoints().remove(0)).await?;
    let cut_off = mirror_of(&cluster, "cut-off", upstream.endpoint()).await?;
    tokio::try_join!(comes_to_serve(&healthy, "withdrawn", false), comes_to_serve(&cut_off, "withdrawn", false))?;

    let mut readers = Vec::new();
    for server in [cluster.node(0), &healthy] {
        let verifying = series_at(&[server, &cut_off])?.verified_by([key.public_key()])?;
        for (series, verifies) in [(series_at(&[server, &cut_off])?, false), (verifying, true)] {
            ensure!(read(&series).await?.0 == "withdrawn");
            readers.push((series, server.name(), verifies));
        }
    }
    upstream.fall_silent();
    comes_to_serve(&cut_off, "withdrawn", true).await?;
    owner.rollback().await?;
    comes_to_serve(&healthy, "restored", false).await?;

    for (series, server, verifies) in readers {
        let reader = format!("a reader of {server} (with the public key: {verifies})");
        // Servers take turns.
        for _ in 0..4 {
            let (value, possibly_old) = read(&series).await.with_context(|| format!("{reader} fails"))?;
            ensure!(value == "restored", "{reader} gets the {value} list");
            // A reader that has verified a later signature cannot tell a rollback from a replay.
            ensure!(possibly_old || !verifies, "{reader} gets no mark");
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_does_not_wait_for_a_mirrors_next_interval_to_learn_that_a_list_is_gone() -> Result<()> {
    const INTERVAL: Duration = Duration::from_mins(1);
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let owner = cluster.client()?.series("daily");
    for value in ["restored", "withdrawn"] {
        owner.publish_hashed(domains(value)?).await?;
    }
    let configuration = Configuration::short_times()
        .set("mirror.public_series", json!(["daily"]))
        .time("mirror.interval", INTERVAL)
        .time("mirror.contact_timeout", 10 * INTERVAL);
    let mut mirror = cluster.mirror("mirror", configuration)?;
    mirror.start().await?;
    let reader = series_at(&[&mirror])?.deadline(INTERVAL / 3);
    comes_to_serve(&mirror, "withdrawn", false).await?;
    ensure!(read(&reader).await?.0 == "withdrawn");

    owner.rollback().await?;
    // The question about a list that the mirror lacks makes it learn of the rollback.
    let client = Client::builder().endpoint(mirror.addresses().client.to_string()).timeout(INTERVAL / 3).build()?;
    let error = client.shape("daily/99").await.err().context("there is such a list")?;
    ensure!(error.known_reason() == Some(Reason::RoundNotFound), "{error}");
    ensure!(read(&reader).await?.0 == "restored");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_is_down_does_not_hold_readers_up_after_a_rollback() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let owner = cluster.client()?.series("daily");
    for value in ["restored", "withdrawn"] {
        owner.publish_hashed(domains(value)?).await?;
    }
    let mirror = mirror_of(&cluster, "mirror", cluster.endpoints().remove(0)).await?;
    comes_to_serve(&mirror, "withdrawn", false).await?;
    let down = RecordingRelay::to(&mirror).await?;
    down.fall_silent();
    // The deadline comes long before the client would give the silent server up.
    let client = Client::builder().endpoints([mirror.addresses().client.to_string(), down.endpoint()]);
    let reader = client.timeout(Duration::from_hours(1)).build()?.series("daily").deadline(Duration::from_secs(30));
    ensure!(read(&reader).await?.0 == "withdrawn");

    owner.rollback().await?;
    comes_to_serve(&mirror, "restored", false).await?;
    ensure!(read(&reader).await?.0 == "restored");
    cluster.passed();
    Ok(())
}

/// Answers every request for a description with the first response.
#[derive(Default)]
struct FirstDescription(Option<Bytes>);

impl Interference for FirstDescription {
    fn replace(&mut self, method: &str, message: Bytes) -> Bytes {
        if method == "GetShape" { self.0.get_or_insert(message).clone() } else { message }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_pauses_between_attempts_at_a_list_that_is_described_but_gone() -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(2);
    const PAUSE: Duration = Duration::from_millis(200);
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let owner = cluster.client()?.series("daily");
    for value in ["restored", "withdrawn"] {
        owner.publish_hashed(domains(value)?).await?;
    }
    let stale = Relay::start(&cluster.endpoints()[0], FirstDescription::default()).await?;
    stale.client()?.series("daily").newest().await?;
    owner.rollback().await?;

    let descriptions =
        async || cluster.node(0).metric_with("grpc_server_handled_total", &[r#"grpc_method="GetShape""#]).await;
    let before = descriptions().await?;
    let client = Client::builder().endpoint(stale.endpoint()).discover_members(false);
    let series = client.timeout(TIMEOUT).pauses(PAUSE, PAUSE).build()?.series("daily");
    let error = series.get_many(["site1.example"]).mode(Mode::Pir).await.err().context("it reads a deleted list")?;
    ensure!(matches!(error.known_reason(), Some(Reason::RoundNotFound | Reason::TimedOut)), "{error}");
    // A pause is shortened by up to a half at random, and an attempt may ask twice.
    let (calls, most) = (descriptions().await? - before, 4.0 * TIMEOUT.div_duration_f64(PAUSE) + 4.0);
    ensure!((1.0..=most).contains(&calls), "it has asked {calls} times");
    cluster.passed();
    Ok(())
}
