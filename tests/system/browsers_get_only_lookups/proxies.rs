//! What proxies and load balancers need from the address for browsers.

use std::{net::SocketAddr, time::Duration};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use serde_json::json;
use silhouette_harness::{
    addresses::{free_port, own_host},
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    waiting::eventually,
};

use super::{
    serving,
    visitor::{ANSWERED, GET_SHAPE, Visitor, shape_request},
    with_web_address,
};

const LAST_RESPONSE: &str = "connection: close";

/// Makes calls that are all answered, until the server says that the connection ends.
async fn is_told_to_leave(mut visitor: Visitor) -> Result<()> {
    let last = eventually("the server announces the end of the connection", async || {
        let answer = visitor.call(GET_SHAPE, &shape_request()).await;
        ensure!(!answer.as_ref().is_ok_and(|answer| answer.contains(ANSWERED) && !answer.contains(LAST_RESPONSE)));
        Ok(answer)
    })
    .await??;
    ensure!(last.contains(ANSWERED), "{last}");
    visitor.closed().await
}

/// Opens a connection, and makes a first call after which it stays open.
async fn settled_visitor(address: SocketAddr) -> Result<Visitor> {
    let mut visitor = Visitor::connect(address).await?;
    let answer = visitor.call(GET_SHAPE, &shape_request()).await?;
    ensure!(answer.contains(ANSWERED) && !answer.contains(LAST_RESPONSE), "{answer}");
    Ok(visitor)
}

#[tokio::test(flavor = "multi_thread")]
async fn health_checks_follow_readiness_and_a_draining_mirror_ends_connections_with_notice() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.client()?.series("blocklist").publish([("a.test", "")]).await?;
    let address = free_port(own_host())?;
    let configuration = with_web_address(Configuration::short_times(), address)
        .set("mirror.series", json!(["blocklist"]))
        .time("limits.connection_age", Duration::from_hours(1))
        .time("shutdown.drain_delay", Duration::from_hours(1));
    let checks_give = async |status: &str| {
        for call in ["GET /", "GET /readyz"] {
            let response = Visitor::connect(address).await?.call(call, &[]).await?;
            ensure!(response.starts_with(&format!("HTTP/1.1 {status}")), "{response}");
            ensure!(!response.contains("blocklist"), "the public learns why: {response}");
        }
        anyhow::Ok(())
    };
    let mut mirror = cluster.mirror("too-small", configuration.clone().number("memory.budget_bytes", 1_000))?;
    mirror.start().await?;
    mirror.unready_because("memory.budget_bytes").await?;
    checks_give("503").await?;
    mirror.kill()?;

    let mut mirror = cluster.mirror("mirror", configuration)?;
    mirror.start().await?;
    mirror.ready().await?;
    checks_give("200").await?;
    let visitor = settled_visitor(address).await?;
    mirror.process()?.terminate()?;
    is_told_to_leave(visitor).await?;
    checks_give("503").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_connection_outlasts_its_age_and_ends_with_notice() -> Result<()> {
    let limits = Configuration::short_times()
        .time("limits.connection_age", Duration::from_secs(2))
        .time("limits.handshake_timeout", Duration::from_secs(3));
    let (cluster, address) = serving(limits).await?;
    let mut idle = settled_visitor(address).await?;
    // Once this one is cut off, both times have passed for the idle one.
    Visitor::connect(address).await?.closed().await?;
    let answer = idle.call(GET_SHAPE, &shape_request()).await?;
    ensure!(answer.contains(ANSWERED) && answer.contains(LAST_RESPONSE), "{answer}");
    idle.closed().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_is_closed_at_the_idle_limit() -> Result<()> {
    let (cluster, address) =
        serving(Configuration::short_times().time("web.idle_timeout", Duration::from_secs(2))).await?;
    settled_visitor(address).await?.closed().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_leave_room_for_new_visitors() -> Result<()> {
    let (cluster, address) = serving(Configuration::short_times().number("limits.web_connections", 8)).await?;
    let _idle = try_join_all((0..6).map(|_| settled_visitor(address))).await?;
    for _ in 0..20 {
        is_told_to_leave(Visitor::connect(address).await?).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_behind_a_proxy_that_ends_tls_is_refused_with_the_remedy() -> Result<()> {
    let address = free_port(own_host())?;
    let (cluster, _certificates) =
        Certificates::cluster(1, with_web_address(Configuration::short_times(), address)).await?;
    let mut proxy = Visitor::connect(address).await?;
    let refusal = proxy.call_with(GET_SHAPE, "Authorization: Bearer any\r\n", &shape_request()).await?;
    let refusal = refusal.replace("%20", " ");
    ensure!(refusal.contains("this node speaks TLS only") && refusal.contains("encrypt again"), "{refusal}");
    ensure!(!refusal.contains("silhouettectl"), "{refusal}");
    cluster.passed();
    Ok(())
}
