//! A mirror serves its public series to anyone and through outages, and nothing else that way.

use std::{fs, net::SocketAddr, time::Duration};

use anyhow::{Context as _, Result, ensure};
use prost::Message as _;
use serde_json::json;
use silhouette_harness::{
    addresses::{free_port, own_host},
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    waiting::{eventually, within},
    wire::refused,
};
use silhouette_proto::v1::{GetShapeRequest, get_shape_request::Round};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{client_of, configuration, endpoint, ready_mirror, request_without_marks, with_mirror_certificate};
use crate::{
    a_series_is_replaced_whole::{list, read},
    clients_work_through_a_load_balancer::Balancer,
};

/// Publishes a list of the public series `daily` and of the private one `staff`. Returns the configuration of their mirror, and
/// its address for browsers.
async fn publish_both(cluster: &Cluster) -> Result<(Configuration, SocketAddr)> {
    for series in ["daily", "staff"] {
        cluster.client()?.series(series).publish(list(1)).await?;
    }
    let address = free_port(own_host())?;
    let private = configuration().set("mirror.series", json!(["staff"])).set("mirror.rounds", json!([]));
    let both = private.variable("SILHOUETTE_PUBLIC_SERIES", "daily");
    Ok((both.set("web", json!({ "addr": address, "origins": ["*"] })), address))
}

/// Whether a browser that sends these header lines in plaintext gets the description of a series.
async fn browser_gets(address: SocketAddr, series: &str, headers: &str) -> Result<bool> {
    let message = GetShapeRequest { round: Some(Round::Series(series.into())), ..Default::default() }.encode_to_vec();
    let head = format!(
        "POST /silhouette.v1.Retrieval/GetShape HTTP/1.1\r\nHost: mirror\r\nContent-Type: application/grpc-web+proto\r\n\
         {headers}Content-Length: {}\r\nConnection: close\r\n\r\n\0",
        message.len() + 5
    );
    let (mut stream, mut response) = (TcpStream::connect(address).await?, Vec::new());
    stream.write_all(&[head.as_bytes(), &u32::try_from(message.len())?.to_be_bytes(), &message].concat()).await?;
    // A server that refuses a request may reset the connection after its response.
    stream.read_to_end(&mut response).await.ok();
    let response = String::from_utf8_lossy(&response);
    ensure!(response.contains("grpc-status"), "{response}");
    Ok(response.contains("grpc-status:0"))
}

#[tokio::test(flavor = "multi_thread")]
async fn without_tls_browsers_get_only_the_public_series() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (both, web) = publish_both(&cluster).await?;
    let mirror = ready_mirror(&cluster, "mirror", both).await?;
    for headers in ["", "Authorization: Bearer unchecked\r\n"] {
        ensure!(browser_gets(web, "daily", headers).await?, "the public series is refused with {headers:?}");
        ensure!(!browser_gets(web, "staff", headers).await?, "the private series is served with {headers:?}");
    }
    ensure!(read(&client_of(&mirror)?.series("staff")).await? == (1, 1));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_series_needs_no_grant_and_opens_nothing_else() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (both, web) = publish_both(&cluster).await?;
    let mirror = with_mirror_certificate(&cluster, &certificates, both, &[]).await?;
    let mirror = ready_mirror(&cluster, "mirror", mirror).await?;
    let stranger = certificates.client(vec![endpoint(&mirror)]).build()?;
    ensure!(read(&stranger.series("daily")).await? == (1, 1));
    ensure!(stranger.series("staff").get("key-0").await.is_err_and(|error| error.reason() == "FORBIDDEN"));
    let at_node = certificates.client(cluster.endpoints()).build()?.series("daily").get("key-0").await;
    ensure!(at_node.is_err_and(|error| error.reason() == "UNAUTHENTICATED"), "the node serves strangers");
    ensure!(browser_gets(web, "daily", "").await? && !browser_gets(web, "staff", "").await?);

    let access = certificates.path("mirror-lists.example/access.yaml");
    let rules = fs::read_to_string(&access)?;
    fs::write(&access, rules.replacen("plaintext: refused", "plaintext: accepted", 1))?;
    eventually("plaintext is accepted", async || read(&client_of(&mirror)?.series("staff")).await).await?;
    ensure!(browser_gets(web, "daily", "").await? && !browser_gets(web, "staff", "").await?);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_without_credentials_keeps_its_connection() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (both, _) = publish_both(&cluster).await?;
    let mirror = with_mirror_certificate(&cluster, &certificates, both, &[]).await?;
    let mirror = ready_mirror(&cluster, "mirror", mirror).await?;
    let mut connections = Vec::new();
    for _ in 0..11 {
        let balancer = Balancer::to(vec![mirror.addresses().client]).await?;
        let daily = certificates.client(vec![balancer.address.clone()]).build()?.series("daily");
        for _ in 0..3 {
            ensure!(read(&daily).await? == (1, 1));
        }
        connections.push(balancer.accepted());
    }
    // The first lookup and the request for the members, which is refused, each connect. On a busy machine the mirror may
    // briefly mark its list as possibly old, and a reader then connects again for a second opinion. So the median counts.
    connections.sort_unstable();
    ensure!(connections[connections.len() / 2] <= 2, "the readers have connected {connections:?} times");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_list_outlasts_an_outage_unless_a_timeout_is_set() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (both, _) = publish_both(&cluster).await?;
    let both = both.set("web", json!({}));
    let limited = both.clone().time("mirror.contact_timeout", Duration::from_secs(3));
    let (mirror, limited) =
        (ready_mirror(&cluster, "mirror", both).await?, ready_mirror(&cluster, "limited", limited).await?);
    cluster.node_mut(0).kill()?;
    limited.unready_because("contact").await?;
    within(Duration::from_mins(3), "the private list is dropped", async || {
        ensure!(mirror.metric("silhouette_mirror_rounds_held").await? < 2.0, "it is held");
        Ok(())
    })
    .await?;
    let daily = client_of(&mirror)?.series("daily");
    ensure!(read(&daily).await? == (1, 1) && daily.newest().await?.possibly_old);
    let refusal = refused(mirror.wire()?.retrieval.get_shape(request_without_marks()).await)?;
    ensure!(refusal.reason == "ROUND_NOT_HELD", "{refusal:?}");
    mirror.ready().await?;

    cluster.node_mut(0).start().await?;
    eventually("the private list is back", async || read(&client_of(&mirror)?.series("staff")).await).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_without_a_role_serves_what_its_token_still_covers() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (control, (both, _)) = (cluster.control(), publish_both(&cluster).await?);
    let both = with_mirror_certificate(&cluster, &certificates, both, &["--no-role"]).await?;
    let mut lacking = cluster.mirror("lacking", both.clone().set("web", json!({})))?;
    lacking.start().await?;
    lacking.unready_because("no credentials").await?;

    let wide = ["--role", "mirror", "--series", "daily", "--series", "staff"];
    let token = certificates.token(&control, "mirror", &wide).await?;
    let mirror = ready_mirror(&cluster, "mirror", both.set("mirror.token_file", json!(token))).await?;
    certificates.token(&control, "mirror", &wide[..4]).await?;
    eventually("the mirror has dropped the series that it may no longer copy", async || {
        ensure!(mirror.metric("silhouette_mirror_rounds_held").await? < 2.0, "it has not");
        Ok(())
    })
    .await?;
    cluster.client()?.series("daily").publish(list(2)).await?;
    let daily = certificates.client(vec![endpoint(&mirror)]).build()?.series("daily");
    eventually("it follows the other series", async || {
        (read(&daily).await? == (2, 2)).then_some(()).context("not yet")
    })
    .await?;
    ensure!(mirror.metric("silhouette_mirror_patterns_refused").await? > 0.0, "no alert would fire");
    mirror.ready().await?;
    cluster.passed();
    Ok(())
}
