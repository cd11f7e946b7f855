//! Concurrency limits of a node.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    waiting::{TIME_LIMIT, eventually},
    wire::{self, Refused, Wire, pair, refused},
};
use silhouette_proto::v1;
use silhouette_tests::system::{frames, places};
use tokio::task::JoinSet;
use tonic::Status;
use tonic_types::StatusExt as _;

use super::{is_counted, is_limit};

const LIST: &str = "/silhouette.v1.Rounds/ListRounds";
const PUBLISH: &str = "/silhouette.v1.Rounds/PublishValues";
const WATCH: &str = "/silhouette.v1.Rounds/WatchRound";
const DOWNLOAD: &str = "/silhouette.v1.Retrieval/DownloadEncoding";
const JOIN: &str = "/silhouette.v1.Cluster/Join";

/// A limit on concurrent calls: its configuration key, a method that it counts, the key of its gauge, and the reason
/// for refusals.
const CALLS: [(&str, &str, &str, &str); 6] = [
    ("limits.calls", LIST, "limits.calls", "TOO_MANY_CALLS"),
    ("limits.calls_per_connection", LIST, "limits.calls", "TOO_MANY_CALLS_OF_CONNECTION"),
    ("limits.publications", PUBLISH, "limits.publications", "TOO_MANY_PUBLICATIONS"),
    ("limits.watches", WATCH, "limits.watches", "TOO_MANY_WATCHES"),
    ("limits.downloads", DOWNLOAD, "limits.downloads", "TOO_MANY_DOWNLOADS"),
    ("limits.administration_calls", JOIN, "limits.administration_calls", "TOO_MANY_ADMINISTRATION_CALLS"),
];

/// How many each limit allows here.
const ALLOWED: u64 = 3;

/// Asserts that a refusal names the limit, its configuration key, and when to retry.
fn assert_limit_details(status: Status, reason: &str, setting: &str, allowed: u64) -> Result<Refused> {
    let has_retry_delay = status.get_details_retry_info().is_some();
    let refusal = refused::<()>(Err(status))?;
    is_limit(&refusal, reason);
    assert_eq!(refusal.metadata["limit"], allowed.to_string(), "{refusal:?}");
    assert_eq!(refusal.metadata["setting"], setting, "{refusal:?}");
    assert!(refusal.message.contains(setting), "{refusal:?}");
    assert!(has_retry_delay, "{refusal:?}");
    Ok(refusal)
}

/// A new node with this one setting.
async fn limited(setting: &str, number: u64) -> Result<Cluster> {
    Cluster::of(1, Configuration::short_times().number(setting, number)).await
}

/// The rounds of a node, without their volatile fields, once it has room for the call.
async fn rounds(wire: &Wire) -> Result<Vec<v1::Round>> {
    eventually("the rounds are listed", async || wire.comparable_rounds().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_beyond_a_concurrency_limit_is_refused_until_another_ends() -> Result<()> {
    for (setting, method, counted, reason) in CALLS {
        let cluster = limited(setting, ALLOWED).await.with_context(|| setting.to_owned())?;
        let node = cluster.node(0);
        let uid = node.wire()?.start("untouched", wire::spec(2)).await?.round_uid;
        let before = rounds(&node.wire()?).await?;
        let channel = node.wire()?.channel;
        let mut calls = places::occupy(node, counted, ALLOWED, &channel, method).await.context(setting)?;
        let status = frames::call_without_end(channel.clone(), method).await.err().context("one too many")?;
        assert_limit_details(status, reason, setting, ALLOWED)?;
        is_counted(node, reason).await?;
        // A cancelled call makes room for another.
        calls.shutdown().await;
        eventually("there is room again", async || {
            ensure!(places::in_use(node, counted).await? < ALLOWED, "the limit is still reached");
            Ok(())
        })
        .await?;
        assert_eq!(rounds(&node.wire()?).await?, before, "{setting}");
        node.wire()?.publish(&uid, "w0", vec![pair("a", "1")]).await?;
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_beyond_the_rate_limit_are_refused() -> Result<()> {
    for (setting, reason) in [
        ("limits.requests_per_second", "TOO_MANY_REQUESTS"),
        ("limits.requests_per_second_per_address", "TOO_MANY_REQUESTS_OF_ADDRESS"),
    ] {
        let cluster = limited(setting, 1).await.with_context(|| setting.to_owned())?;
        let node = cluster.node(0);
        let wire = node.wire()?;
        // Together, so that even a slow machine has more than one in a second.
        let calls = join_all((0..50).map(|_| {
            let mut rounds = wire.rounds.clone();
            async move { rounds.list_rounds(v1::ListRoundsRequest::default()).await.err() }
        }));
        let mut refusals = 0;
        for status in calls.await.into_iter().flatten() {
            assert_limit_details(status, reason, setting, 1)?;
            refusals += 1;
        }
        ensure!(refusals > 0, "{setting} has refused nothing");
        is_counted(node, reason).await?;
        // Status calls are exempt from the rate limit.
        for _ in 0..20 {
            wire.status().await.context("an overloaded node still reports its status")?;
        }
        // And the client library only takes a little longer.
        ensure!(cluster.client()?.list_rounds().await?.is_empty(), "there are no rounds");
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_excess_connection_serves_only_status_calls() -> Result<()> {
    let cluster = limited("limits.connections", 2).await?;
    let node = cluster.node(0);
    // The connections of the command that formed the cluster may still be open for a moment.
    let mut within = Vec::new();
    eventually("two connections are taken", async || {
        let wire = node.wire()?;
        wire.list().await?;
        within.push(wire);
        ensure!(within.len() == 2, "{} are taken", within.len());
        Ok(())
    })
    .await?;
    let beyond = node.wire()?;
    let status =
        beyond.rounds.clone().list_rounds(v1::ListRoundsRequest::default()).await.err().context("one too many")?;
    assert_limit_details(status, "TOO_MANY_CONNECTIONS", "limits.connections", 2)?;
    is_counted(node, "TOO_MANY_CONNECTIONS").await?;
    beyond.status().await?;
    for wire in &within {
        wire.list().await.context("connections that are within the limit are served")?;
    }
    within.pop();
    eventually("there is room for another connection", async || node.wire()?.list().await).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_one_byte_too_long_is_refused() -> Result<()> {
    // The lowest limit that may be configured.
    const LONGEST: usize = 1_052_672;
    let cluster = limited("limits.message_bytes", LONGEST as u64).await?;
    let node = cluster.node(0);
    let wire = node.wire()?;
    wire.start("untouched", wire::spec(2)).await?;
    let before = rounds(&wire).await?;
    for method in ["/silhouette.v1.Rounds/ListRounds", "/silhouette.v1.Rounds/PublishBatch", PUBLISH] {
        let exact = frames::call(wire.channel.clone(), method, message(LONGEST)).await;
        if let Err(status) = exact {
            ensure!(refused::<()>(Err(status))?.reason != "MESSAGE_TOO_LARGE", "{method}: {LONGEST} bytes are allowed");
        }
        let refusal = refused(frames::call(wire.channel.clone(), method, message(LONGEST + 1)).await)?;
        is_limit(&refusal, "MESSAGE_TOO_LARGE");
        assert_eq!(refusal.metadata["setting"], "limits.message_bytes", "{method}");
        assert_eq!(refusal.metadata["limit"], LONGEST.to_string(), "{method}");
    }
    is_counted(node, "MESSAGE_TOO_LARGE").await?;
    assert_eq!(rounds(&wire).await?, before);
    cluster.passed();
    Ok(())
}

/// A message of exactly this many bytes: an unknown field, which protobuf skips.
fn message(bytes: usize) -> Vec<u8> {
    // Field 1,000, of a length that takes three bytes.
    let mut message = vec![0xc2, 0x3e];
    let length = bytes - 5;
    message.extend([(length & 0x7f | 0x80) as u8, (length >> 7 & 0x7f | 0x80) as u8, (length >> 14) as u8]);
    message.resize(bytes, 0);
    message
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_calls_do_not_count_against_the_limits_of_clients() -> Result<()> {
    let cluster = Cluster::of(3, Configuration::short_times().number("limits.calls", 1)).await?;
    let leader = cluster.node(cluster.leader().await?);
    let follower = cluster.node(cluster.follower().await?);
    // One call uses up the leader's limit.
    let mut calls = places::occupy(leader, "limits.calls", 1, &leader.wire()?.channel, LIST).await?;
    is_limit(&refused(leader.wire()?.rounds.list_rounds(v1::ListRoundsRequest::default()).await)?, "TOO_MANY_CALLS");
    // Others reach it by way of a follower.
    let wire = follower.wire()?;
    let uid = wire.start("forwarded", wire::spec(1)).await?.round_uid;
    wire.publish(&uid, "w0", vec![pair("a", "1")]).await?;
    ensure!(calls.try_join_next().is_none(), "the first call has ended");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn excess_connections_are_closed_at_once_and_silent_ones_after_a_timeout() -> Result<()> {
    use tokio::{io::AsyncReadExt as _, net::TcpStream};
    let configuration = Configuration::short_times()
        .number("limits.peer_connections", 4)
        .number("limits.http_connections", 4)
        .time("limits.handshake_timeout", Duration::from_secs(2));
    let cluster = Cluster::of(1, configuration).await?;
    let node = cluster.node(0);
    let addresses = node.addresses();
    for (port, address) in [("peer", addresses.peer), ("http", addresses.http)] {
        let label = format!("port=\"{port}\"");
        // More silent connections than the limit allows.
        let mut silent = Vec::new();
        for _ in 0..8 {
            silent.push(TcpStream::connect(address).await?);
        }
        let mut ends = JoinSet::new();
        for mut stream in silent {
            ends.spawn(async move { stream.read_to_end(&mut Vec::new()).await });
        }
        // The node closes all of them, those within the limit after a timeout.
        let ended = tokio::time::timeout(TIME_LIMIT, ends.join_all()).await;
        ended.with_context(|| format!("silent connections to the {port} address stay open"))?;
        eventually("probes are answered, and there is room again", async || {
            ensure!(node.probe("/livez").await?.is_ok(), "it is not alive");
            let open = node.metric_with("silhouette_connections", &[&label]).await?;
            ensure!(open < 4.0, "{open} connections to the {port} address are open");
            Ok(())
        })
        .await?;
        let refused = node.metric_with("silhouette_connections_refused_total", &[&label]).await?;
        ensure!(refused >= 4.0, "{refused} connections to the {port} address were closed at once");
    }
    cluster.passed();
    Ok(())
}
