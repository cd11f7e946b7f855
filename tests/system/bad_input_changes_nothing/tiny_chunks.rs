//! A stream with one pair in each chunk is refused, and harms no other call.

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, stream};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    wire::{self, Wire, chunk, header, pair, refused},
};
use silhouette_proto::v1;
use tonic::{Code, Status};

use super::assert_refusal;

/// More than fit into a stream's window.
const CHUNKS: u16 = 30_000;

/// Sends chunks without waiting for answers, each in a frame of its own, as most gRPC libraries do.
async fn send_tiny_chunks(wire: &Wire, uid: &str, worker: &str) -> Result<(), Status> {
    let chunks = stream::iter(0..CHUNKS).then(|number| async move {
        // Tonic joins the messages that are ready into one frame.
        tokio::task::yield_now().await;
        chunk(number.into(), vec![pair(number.to_le_bytes(), "")])
    });
    let parts = stream::iter([header(uid, worker, [1; 16])]).chain(chunks);
    let mut answers = wire.rounds.clone().publish_values(parts).await?.into_inner();
    while answers.message().await?.is_some() {}
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_of_tiny_chunks_is_refused_and_the_other_calls_of_its_connection_go_on() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let leader = cluster.leader().await?;
    // A follower relays the stream, over the connection that all of its callers share.
    for index in [leader, (leader + 1) % 3] {
        let wire = cluster.node(index).wire()?;
        let uid = wire.start(&format!("tiny-{index}"), wire::spec(1)).await?.round_uid;
        let watch = v1::WatchRoundRequest { round_uid: uid.clone(), ..Default::default() };
        let mut changes = wire.rounds.clone().watch_round(watch).await?.into_inner();

        let refusal = refused(send_tiny_chunks(&wire, &uid, "w0").await)?;
        assert_refusal(&refusal, "STREAM_MALFORMED", Code::InvalidArgument, &[]);
        ensure!(refusal.message.contains("256 bytes"), "{refusal:?}");

        wire.publish(&uid, "w0", vec![pair("a", "1")]).await?;
        let is_ready = |round: v1::Round| round.phase() == v1::Phase::Ready;
        while !changes.message().await?.context("the watch has ended")?.round.is_some_and(is_ready) {}
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_never_sends_a_stream_of_tiny_chunks() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client_builder().chunk_bytes(1).build()?;
    let pairs = (0..2_000_u16).map(|number| (number.to_le_bytes(), ""));
    client.start_and_publish("short", &RoundSpec::for_workers(1), "w0", pairs).await?;
    cluster.passed();
    Ok(())
}
