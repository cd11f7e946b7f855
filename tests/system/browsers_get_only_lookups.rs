//! The address for browsers answers lookups and downloads of listed origins, under limits of their own.
//! `make ci-extras PARTS=browser` uses it with a real browser.

mod crowds;
mod downloads;
mod proxies;
mod visitor;

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::{Client, RoundSpec};
use silhouette_harness::{
    addresses::{free_port, own_host},
    cluster::Cluster,
    configuration::Configuration,
};
use visitor::{GET_SHAPE, Visitor, shape_request};

const ORIGIN: &str = "https://app.example";

fn with_web_address(configuration: Configuration, address: SocketAddr) -> Configuration {
    configuration.set("web.addr", json!(address)).set("web.origins", json!([ORIGIN]))
}

/// A node with a series, and its address for browsers.
async fn serving(configuration: Configuration) -> Result<(Cluster, SocketAddr)> {
    let address = free_port(own_host())?;
    let cluster = Cluster::of(1, with_web_address(configuration, address)).await?;
    cluster.client()?.series("blocklist").publish([("a.test", "")]).await?;
    Ok((cluster, address))
}

/// The response to a page's request for the shape of the series.
async fn call(address: SocketAddr, call: &str, origin: &str) -> Result<String> {
    let headers = format!("Origin: {origin}\r\nAccess-Control-Request-Method: POST\r\n");
    let (mut visitor, body) = (Visitor::connect(address).await?, shape_request());
    visitor.begin(call, &headers, body.len()).await?;
    // A node that refuses the page may have closed the connection by now.
    visitor.send(&body).await.ok();
    visitor.response().await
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
    for method in ["Mirroring/GetCatalogue", "Rounds/ListRounds", "Rounds/DeleteRound", "Cluster/GetStatus"] {
        let refused = call(address, &format!("POST /silhouette.v1.{method}"), ORIGIN).await?;
        ensure!(refused.starts_with("HTTP/1.1 404"), "{method}: {refused}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_tls_serves_only_lists_at_its_web_address() -> Result<()> {
    let (cluster, address) = serving(Configuration::short_times()).await?;
    let (client, visitor) = (cluster.client()?, Client::builder().endpoint(format!("http://{address}")).build()?);
    client.start_round("open", &RoundSpec::for_workers(1)).await?;
    let mut refusals = vec![visitor.get("open", "key").await];
    for id in ["private", "step/1"] {
        let uid = client.start_and_publish(id, &RoundSpec::for_workers(1), "w0", [("key", "1")]).await?.round;
        client.wait(uid).await?;
        refusals.extend([visitor.get(id, "key").await, visitor.get(uid, "key").await]);
    }
    for refusal in refusals {
        ensure!(refusal.as_ref().is_err_and(|error| error.reason() == "ROUND_NOT_FOUND"), "{refusal:?}");
    }
    let as_series = visitor.series("step").get("key").await;
    ensure!(as_series.as_ref().is_err_and(|error| error.reason() == "ROUND_NOT_FOUND"), "{as_series:?}");
    ensure!(visitor.series("blocklist").get("a.test").await? == Some(Vec::new()));
    cluster.passed();
    Ok(())
}
