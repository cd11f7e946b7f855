//! A silent server costs no lookup while another one answers, and a slow link is not mistaken for one.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Mode, Series, lists::Verdict};
use silhouette_harness::{
    SlowLink, certificates::Certificates, cluster::with_certificate, configuration::Configuration, waiting::eventually,
};
use silhouette_tests::system::recording::RecordingRelay;

use super::{NEVER, Provider, address, check, client_of, hash};

async fn all_succeed(series: &Series, checks: usize) -> Result<()> {
    for number in 1..=checks {
        check(series).await.with_context(|| format!("check {number} failed"))?;
    }
    Ok(())
}

/// Checks keys until a query has reached each of these servers.
async fn all_get_queries(series: &Series, relays: &[RecordingRelay]) -> Result<()> {
    for relay in relays {
        relay.take_calls();
    }
    eventually("every server gets queries", async || {
        // A failed check gets no second chance.
        if let Err(error) = check(series).await {
            return Ok(Err(error));
        }
        let queries: Vec<_> = relays.iter().map(|relay| relay.count("Query")).collect();
        ensure!(!queries.contains(&0), "they have got {queries:?}");
        Ok(Ok(()))
    })
    .await?
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_mirror_costs_no_lookup_and_is_left_out_until_it_resumes() -> Result<()> {
    const CHECKS: usize = 24;
    let provider = Provider::start().await?;
    let mut mirrors = provider.mirrors(3).await?;
    let relays = try_join_all(mirrors.iter().map(RecordingRelay::to)).await?;
    let series = provider.querying_reader(client_of(relays.iter().map(RecordingRelay::endpoint)))?;
    all_get_queries(&series, &relays).await?;

    mirrors[0].process()?.pause()?;
    all_succeed(&series, 2 * mirrors.len()).await?;
    relays[0].take_calls();
    all_succeed(&series, CHECKS).await?;
    // On a busy machine, the other mirrors may seem silent for a moment too. In turn, it would get at least eight calls.
    let calls = relays[0].take_calls().len();
    ensure!(calls <= 2, "the paused mirror got {calls} calls of {CHECKS} lookups");

    mirrors[0].process()?.resume()?;
    all_get_queries(&series, &relays).await.context("after the mirror has resumed")?;
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn many_keys_on_a_slow_uplink_are_sent_about_once() -> Result<()> {
    const KEYS: u32 = 50;
    const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
    const UPLOAD_SECONDS: u64 = 6;
    let provider = Provider::start().await?;
    let bytes = u64::from(KEYS) * provider.shape().await?.query_bytes();
    // With several servers, an idle one answers health checks sooner than the one whose connection is full.
    let upload_to = async |servers: usize| {
        let link = SlowLink::new(bytes * 8 / UPLOAD_SECONDS);
        let endpoints = try_join_all((0..servers).map(|_| link.to(address(provider.node())))).await?;
        let series = provider.querying_reader(client_of(endpoints).attempt_timeout(ATTEMPT_TIMEOUT))?.deadline(NEVER);
        let checked = series.check((0..KEYS).map(hash)).await.with_context(|| format!("at {servers} servers"))?;
        ensure!(checked.verdicts.iter().all(|verdict| matches!(verdict, Verdict::Listed(_))), "a hash is missing");
        let sent = link.bytes_sent();
        ensure!((bytes..bytes * 13 / 10).contains(&sent), "{servers} servers got {sent} bytes for queries of {bytes}");
        Ok(())
    };
    tokio::try_join!(upload_to(1), upload_to(3))?;
    provider.passed();
    Ok(())
}

/// At this rate, a TLS record takes over a second to arrive, and nothing of it can be decrypted before its end.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_is_not_silent_while_a_long_tls_record_arrives() -> Result<()> {
    a_hint_arrives_once_over_tls(100_000, NEVER).await
}

/// At this rate, a record takes more than six seconds.
#[tokio::test(flavor = "multi_thread")]
async fn a_tls_record_may_take_longer_than_an_attempt() -> Result<()> {
    a_hint_arrives_once_over_tls(20_000, Duration::from_secs(5)).await
}

async fn a_hint_arrives_once_over_tls(bits_per_second: u64, attempt_timeout: Duration) -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let series = cluster.client()?.series("daily");
    series.publish([("key", "value")]).full_hint().await?;
    let hint_bytes = series.newest().await?.shape.hint_bytes();
    ensure!(hint_bytes > 32 << 10, "a hint of {hint_bytes} bytes does not fill two records");

    let links = [(); 2].map(|()| SlowLink::new(bits_per_second));
    let endpoints = try_join_all(links.iter().map(|link| link.to(address(cluster.node(0))))).await?;
    let client = client_of(endpoints).connect_timeout(NEVER).attempt_timeout(attempt_timeout);
    let client = with_certificate(client, &certificates.path("node1")).build()?;
    ensure!(client.series("daily").mode(Mode::Pir).get("key").await? == Some(b"value".to_vec()));
    let received: u64 = links.iter().map(SlowLink::bytes_received).sum();
    ensure!(received < hint_bytes * 3 / 2, "{received} bytes arrived for a hint of {hint_bytes}");
    cluster.passed();
    Ok(())
}
