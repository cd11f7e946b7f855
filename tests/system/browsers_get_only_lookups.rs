//! The address for browsers answers lookups of listed origins, under a limit of their own. `make test-browser` uses it with
//! a real browser.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use prost::Message as _;
use serde_json::json;
use silhouette_client::Mode;
use silhouette_harness::{
    addresses::{free_port, own_host},
    cluster::Cluster,
    configuration::Configuration,
    waiting::eventually,
};
use silhouette_proto::v1::{GetShapeRequest, get_shape_request::Round};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

const ORIGIN: &str = "https://app.example";
const GET_SHAPE: &str = "POST /silhouette.v1.Retrieval/GetShape";

/// A node with a series, and its address for browsers.
async fn serving(configuration: Configuration) -> Result<(Cluster, SocketAddr)> {
    let address = free_port(own_host())?;
    let cluster =
        Cluster::of(1, configuration.set("web.addr", json!(address)).set("web.origins", json!([ORIGIN]))).await?;
    cluster.client()?.series("blocklist").publish([("a.test", "")]).await?;
    Ok((cluster, address))
}

/// Sends the head of a request for the shape of the series, and returns the connection and the body.
async fn begin(address: SocketAddr, call: &str, origin: &str) -> Result<(TcpStream, Vec<u8>)> {
    let message =
        GetShapeRequest { round: Some(Round::Series("blocklist".to_owned())), ..Default::default() }.encode_to_vec();
    let body = [&[0][..], &u32::try_from(message.len())?.to_be_bytes(), &message].concat();
    let head = format!(
        "{call} HTTP/1.1\r\nHost: node\r\nOrigin: {origin}\r\nAccess-Control-Request-Method: POST\r\n\
         Content-Type: application/grpc-web+proto\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(head.as_bytes()).await?;
    Ok((stream, body))
}

/// The whole response, as text.
async fn response(mut stream: TcpStream) -> String {
    let mut response = Vec::new();
    // A node that refuses a request may reset the connection after its response.
    stream.read_to_end(&mut response).await.ok();
    String::from_utf8_lossy(&response).into_owned()
}

async fn call(address: SocketAddr, call: &str, origin: &str) -> Result<String> {
    let (mut stream, body) = begin(address, call, origin).await?;
    stream.write_all(&body).await.ok();
    Ok(response(stream).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn only_listed_origins_get_answers_and_only_for_lookups() -> Result<()> {
    let (cluster, address) = serving(Configuration::short_times()).await?;
    let allowed = format!("access-control-allow-origin: {ORIGIN}");
    let answer = call(address, GET_SHAPE, ORIGIN).await?;
    ensure!(
        answer.contains(&allowed) && answer.contains("blocklist/1") && answer.contains("grpc-status:0"),
        "{answer}"
    );
    let preflight = GET_SHAPE.replace("POST", "OPTIONS");
    ensure!(call(address, &preflight, ORIGIN).await?.contains(&allowed));

    for origin in ["https://other.example", "http://app.example", "https://app.example.test", "null"] {
        let refused = call(address, GET_SHAPE, origin).await?;
        ensure!(refused.starts_with("HTTP/1.1 403") && !refused.contains("blocklist"), "{refused}");
        ensure!(!call(address, &preflight, origin).await?.contains("allow-origin"), "{origin} is allowed");
    }
    for method in ["Retrieval/DownloadEncoding", "Rounds/ListRounds", "Rounds/DeleteRound", "Cluster/GetStatus"] {
        let refused = call(address, &format!("POST /silhouette.v1.{method}"), ORIGIN).await?;
        ensure!(refused.starts_with("HTTP/1.1 404"), "{method}: {refused}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_without_credentials_cannot_starve_others() -> Result<()> {
    let limits = Configuration::short_times().number("limits.anonymous_calls", 4).number("limits.calls", 4);
    let (cluster, address) = serving(limits).await?;
    let mut stalled = Vec::new();
    for _ in 0..4 {
        stalled.push(begin(address, GET_SHAPE, ORIGIN).await?);
    }
    eventually("their limit is reached", async || {
        let in_use =
            cluster.node(0).metric_with("silhouette_limits_in_use", &["setting=\"limits.anonymous_calls\""]).await?;
        ensure!(in_use >= 4.0, "{in_use} are in use");
        Ok(())
    })
    .await?;
    let refused = call(address, GET_SHAPE, ORIGIN).await?;
    ensure!(refused.contains("limits.anonymous_calls"), "{refused}");
    let found = cluster.client()?.series("blocklist").get_many(["a.test"]).mode(Mode::Pir).await?;
    ensure!(found.answers.values() == [Some(Vec::new())]);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_never_arrives_gives_its_place_back() -> Result<()> {
    let limits = Configuration::short_times().number("limits.anonymous_calls", 1).set("web.call_timeout", json!("2s"));
    let (cluster, address) = serving(limits).await?;
    let ended = response(begin(address, GET_SHAPE, ORIGIN).await?.0).await;
    ensure!(ended.starts_with("HTTP/1.1 504"), "{ended}");
    let answer = call(address, GET_SHAPE, ORIGIN).await?;
    ensure!(answer.contains("blocklist/1"), "{answer}");
    cluster.passed();
    Ok(())
}
