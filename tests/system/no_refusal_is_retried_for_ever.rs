//! A publication that is refused ends, even if the refusal is long or loses its details on the way.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, RoundSpec};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, rounds::numbered_pairs, waiting::TIME_LIMIT};
use silhouette_tests::system::relay::{Interference, Relay};
use tokio::time::timeout;

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_on_a_very_long_key_is_reported() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("rounds.max_key_bytes", 16_000)).await?;
    let (client, pairs) = (cluster.client()?, [(vec![b'k'; 16_000], "1")]);
    let uid = client.start_and_publish("long", &RoundSpec::for_workers(2), "w0", pairs.clone()).await?.round;
    let refusal = timeout(TIME_LIMIT, client.publish(uid, "w1", pairs)).await?.err().context("it is accepted")?;
    assert_eq!(refusal.reason(), "KEY_CONFLICT");
    cluster.passed();
    Ok(())
}

struct WithoutDetails;

impl Interference for WithoutDetails {
    fn drops_details(&self) -> bool {
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_is_refused_without_a_reason_ends_after_its_timeout() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    // Enough for several chunks, and so for a stream.
    let pairs: Vec<_> = numbered_pairs(0..2_000).into_iter().map(|(key, _)| (key, [b'v'; 600])).collect();
    let spec = RoundSpec::for_workers(2);
    let uid = cluster.client()?.start_and_publish("conflict", &spec, "w0", pairs[..1].to_vec()).await?.round;
    let relay = Relay::start(&cluster.endpoints()[0], WithoutDetails).await?;
    let client = Client::builder().endpoint(relay.endpoint()).discover_members(false).timeout(Duration::from_secs(2));
    let failure =
        timeout(TIME_LIMIT, client.build()?.publish(uid, "w1", pairs)).await?.err().context("it is accepted")?;
    ensure!(failure.reason() != "KEY_CONFLICT", "the relay has let the details pass");
    cluster.passed();
    Ok(())
}
