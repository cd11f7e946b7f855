//! Bytes that are not a message at all.

use std::net::SocketAddr;

use anyhow::{Context as _, Result};
use silhouette_client::Mode;
use silhouette_harness::{
    cluster::Cluster,
    rounds::{check_answers, messages, random_bytes, random_pairs},
    waiting::TIME_LIMIT,
    wire::{self, pair, refused},
};
use silhouette_proto::v1;
use silhouette_tests::system::frames;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use tonic::Code;

use super::{RoundSummary, assert_refusal, unchanged};

/// Every method whose request is one message; a stream's first message is one too.
const METHODS: [&str; 35] = [
    "/silhouette.v1.Rounds/StartRound",
    "/silhouette.v1.Rounds/PublishBatch",
    "/silhouette.v1.Rounds/PublishValues",
    "/silhouette.v1.Rounds/Exchange",
    "/silhouette.v1.Rounds/SealRound",
    "/silhouette.v1.Rounds/AttachManifest",
    "/silhouette.v1.Rounds/DeleteRound",
    "/silhouette.v1.Rounds/GetRound",
    "/silhouette.v1.Rounds/ListRounds",
    "/silhouette.v1.Rounds/WatchRound",
    "/silhouette.v1.Runs/JoinRun",
    "/silhouette.v1.Runs/WaitForStep",
    "/silhouette.v1.Runs/LeaveRun",
    "/silhouette.v1.Runs/GetRun",
    "/silhouette.v1.Runs/ListRuns",
    "/silhouette.v1.Runs/WatchRun",
    "/silhouette.v1.Runs/DeleteRun",
    "/silhouette.v1.Retrieval/GetShape",
    "/silhouette.v1.Retrieval/GetHint",
    "/silhouette.v1.Retrieval/Query",
    "/silhouette.v1.Retrieval/DownloadEncoding",
    "/silhouette.v1.Cluster/GetIdentity",
    "/silhouette.v1.Cluster/Bootstrap",
    "/silhouette.v1.Cluster/AllocateMember",
    "/silhouette.v1.Cluster/Join",
    "/silhouette.v1.Cluster/ChangeMembers",
    "/silhouette.v1.Cluster/ListMembers",
    "/silhouette.v1.Cluster/TransferLeadership",
    "/silhouette.v1.Cluster/RaiseVersion",
    "/silhouette.v1.Cluster/SetLimits",
    "/silhouette.v1.Cluster/Revoke",
    "/silhouette.v1.Cluster/LearnPeers",
    "/silhouette.v1.Cluster/Recover",
    "/silhouette.v1.Cluster/SetLogLevel",
    "/silhouette.v1.Cluster/InspectState",
];

/// Bytes that are not a protobuf message of any type.
fn invalid_messages() -> [Vec<u8>; 4] {
    [
        // A tag that does not end.
        vec![0xff; 12],
        // Wire type 7 does not exist.
        vec![0x0f, 0x01],
        // A field that claims to be longer than what follows.
        vec![0x0a, 0x7f, 0x01],
        // Field number 0.
        vec![0x00, 0x00],
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_that_are_not_a_message_are_refused_by_every_method() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let wire = cluster.node(0).wire()?;
    let uid = wire.start("untouched", wire::spec(2)).await?.round_uid;
    wire.publish(&uid, "w0", vec![pair("a", "1")]).await?;
    let before = RoundSummary::seen_by(&cluster, 0).await?;
    for index in 0..3 {
        let channel = cluster.node(index).wire()?.channel;
        for method in METHODS {
            for message in invalid_messages() {
                let answer = frames::call(channel.clone(), method, message.clone()).await;
                let refusal = refused(answer).with_context(|| format!("{method} with {message:02x?}"))?;
                assert_refusal(&refusal, "INVALID_REQUEST", Code::InvalidArgument, &["fields"]);
            }
        }
    }
    unchanged(&mut cluster, &before).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_that_are_too_large_are_refused() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let wire = cluster.node(0).wire()?;
    let uid = wire.start("untouched", wire::spec(2)).await?.round_uid;
    let before = RoundSummary::seen_by(&cluster, 0).await?;
    // 2 MiB of pairs, each of which is valid.
    let many: Vec<_> = (0..40_000_u32).map(|number| pair(number.to_be_bytes(), [0; 48])).collect();
    for index in 0..3 {
        let wire = cluster.node(index).wire()?;
        let refusal = refused(wire.publish(&uid, "w0", many.clone()).await)?;
        assert!(["CHUNK_TOO_LARGE", "INVALID_REQUEST"].contains(&refusal.reason.as_str()), "{refusal:?}");
        let stream = vec![wire::header(&uid, "w0", [1; 16]), wire::chunk(0, many.clone())];
        let refusal = refused(wire.stream(stream).await)?;
        assert!(["CHUNK_TOO_LARGE", "INVALID_REQUEST"].contains(&refusal.reason.as_str()), "{refusal:?}");
    }
    unchanged(&mut cluster, &before).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_that_are_not_http_do_not_disturb_any_port() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let wire = cluster.node(0).wire()?;
    let uid = wire.start("undisturbed", wire::spec(1)).await?.round_uid;
    let before = RoundSummary::seen_by(&cluster, 0).await?;
    let mut random = fastrand::Rng::with_seed(6);
    for node in cluster.nodes() {
        let addresses = node.addresses();
        for address in [addresses.client, addresses.peer, addresses.http] {
            for length in [1, 24, 4_096] {
                let noise = random_bytes(&mut random, length);
                send_and_close(address, &noise).await.with_context(|| format!("{address} with {length} bytes"))?;
            }
            // The HTTP/2 preface, then an invalid frame of 16 MiB.
            let preface = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".as_slice(), &[0xff; 64]].concat();
            send_and_close(address, &preface).await.with_context(|| format!("{address} with a preface"))?;
        }
    }
    unchanged(&mut cluster, &before).await?;
    let pairs = random_pairs(&mut random, 20);
    wire.publish(&uid, "w0", messages(&pairs)).await?;
    wire.reaches(&uid, v1::Phase::Ready).await?;
    check_answers(&cluster.client()?, uid.parse()?, &pairs, Mode::Pir).await?;
    cluster.passed();
    Ok(())
}

/// Connects, sends these bytes, and reads until the other side closes the connection.
async fn send_and_close(address: SocketAddr, noise: &[u8]) -> Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    // It may be reset at any point; that is an answer too.
    let _ = stream.write_all(noise).await;
    let _ = stream.shutdown().await;
    let mut answer = Vec::new();
    let ended = tokio::time::timeout(TIME_LIMIT, stream.read_to_end(&mut answer)).await;
    ended.context("the connection stays open although its client has ended it").map(|_| ())
}
