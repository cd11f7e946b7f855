//! Slow, busy and wasteful visitors cost a server a bounded amount of memory, and keep no other visitor out.

use std::{net::SocketAddr, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures::future::{join_all, try_join_all};
use serde_json::json;
use silhouette_client::{Client, Mode};
use silhouette_harness::{
    addresses::{free_port, own_host},
    cluster::Cluster,
    configuration::Configuration,
    needs::{self, Need},
    node::Node,
    waiting::eventually,
    wire::refused,
};
use silhouette_tests::system::{frames, places};

use super::{
    serving,
    visitor::{ANSWERED, GET_SHAPE, QUERY, Visitor, long_request, query_request, shape_request},
    with_web_address,
};

/// Nearly the length of the longest valid request.
const LONG_BYTES: usize = 1_000_000;

async fn valid_query(cluster: &Cluster) -> Result<Vec<u8>> {
    Ok(query_request(&cluster.client()?.series("blocklist").newest().await?.shape, 1))
}

/// Opens connections whose requests lack the last byte.
async fn stall(count: usize, address: SocketAddr, body: &[u8]) -> Result<Vec<Visitor>> {
    let mut visitors = Vec::new();
    for _ in 0..count {
        let mut visitor = Visitor::connect(address).await?;
        visitor.stall(QUERY, body).await?;
        visitors.push(visitor);
    }
    Ok(visitors)
}

async fn all_bytes_are_released(node: &Node) -> Result<()> {
    places::wait_for_use(node, "limits.transfer_bytes", 0).await
}

/// A mirror of `blocklist` in a container of 512 MiB, and its address for browsers.
async fn small_mirror(cluster: &Cluster) -> Result<(Node, SocketAddr)> {
    let address = free_port(own_host())?;
    let configuration = with_web_address(Configuration::short_times(), address)
        .set("mirror.series", json!(["blocklist"]))
        .time("web.call_timeout", Duration::from_mins(5))
        .variable("SILHOUETTE_MEMORY_LIMIT_BYTES", (512 << 20).to_string());
    let mut mirror = cluster.mirror("mirror", configuration)?;
    mirror.start().await?;
    mirror.ready().await?;
    Ok((mirror, address))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_address_is_refused_while_a_quiet_one_and_other_clients_are_answered() -> Result<()> {
    if needs::is_skipped(&[Need::Linux])? {
        return Ok(());
    }
    let limits = Configuration::short_times()
        .number("limits.transfer_bytes", 8 << 20)
        .time("web.call_timeout", Duration::from_mins(5));
    let (cluster, address) = serving(limits).await?;
    let (query, long) = (valid_query(&cluster).await?, long_request(100_000));
    let mut stalled = stall(80, address, &long).await?;
    let mut busy = Visitor::connect(address).await?;
    let refusal = eventually("the busy address is refused", async || {
        stalled.extend(stall(8, address, &shape_request()).await?);
        let refusal = busy.call(GET_SHAPE, &shape_request()).await?;
        ensure!(refusal.contains("limits.transfer_bytes"), "{refusal}");
        Ok(refusal)
    })
    .await?;
    ensure!(refusal.contains("grpc-retry-pushback-ms: "), "{refusal}");

    let mut quiet = Visitor::connect_from(own_host(), address).await?;
    for _ in 0..20 {
        let answer = quiet.call(QUERY, &query).await?;
        ensure!(answer.contains(ANSWERED), "{answer}");
    }
    let found = cluster.client()?.series("blocklist").get_many(["a.test"]).mode(Mode::Pir).await?;
    ensure!(found.answers.values() == [Some(Vec::new())]);
    drop(stalled);
    all_bytes_are_released(cluster.node(0)).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn single_lookups_are_never_refused_for_a_bulk_reader_with_their_address() -> Result<()> {
    let slow = Configuration::short_times()
        .number("retrieval.query_threads", 1)
        .number("retrieval.batch_queries", 2)
        .time("retrieval.waiting_time", Duration::from_millis(1));
    let (cluster, address) = serving(slow).await?;
    let series = cluster.client()?.series("blocklist");
    // A long value makes the matrix large.
    series.publish([("a.test", vec![b'x'; 3_000])]).await?;
    let shape = series.newest().await?.shape;
    let (bulk, lookup) = (query_request(&shape, 8), [(GET_SHAPE, shape_request()), (QUERY, query_request(&shape, 1))]);
    let mut greedy = try_join_all((0..12).map(|_| Visitor::connect(address))).await?;
    let mut ordinary = Visitor::connect(address).await?;
    let bursts = async {
        for _ in 0..30 {
            eventually("the bulk reader is refused", async || {
                let responses = try_join_all(greedy.iter_mut().map(|visitor| visitor.call(QUERY, &bulk))).await?;
                ensure!(responses.iter().any(|response| response.contains("waiting_time")), "none is refused");
                Ok(())
            })
            .await?;
        }
        anyhow::Ok(())
    };
    let lookups = async {
        for (call, request) in lookup.iter().cycle() {
            let answer = ordinary.call(call, request).await?;
            ensure!(answer.contains(ANSWERED), "{answer}");
        }
        anyhow::Ok(())
    };
    tokio::select! {
        ended = bursts => ended?,
        failed = lookups => failed?,
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_address_may_hold_all_connections_and_another_still_gets_lookups_and_health_checks() -> Result<()> {
    const LIMIT: usize = 40;
    if needs::is_skipped(&[Need::Linux])? {
        return Ok(());
    }
    let limits = Configuration::short_times()
        .number("limits.web_connections", LIMIT as u64)
        .number("limits.http_connections", LIMIT as u64)
        .number("limits.connections", LIMIT as u64)
        .time("limits.handshake_timeout", Duration::from_mins(1));
    let (cluster, web) = serving(limits).await?;
    let (node, greedy, mut idle) = (cluster.node(0), own_host(), Vec::new());
    for address in [web, node.addresses().http, node.addresses().client] {
        for _ in 0..LIMIT + 10 {
            idle.push(Visitor::connect_from(greedy, address).await?);
        }
    }
    Visitor::connect_from(greedy, web).await?.closed().await?;

    for address in [web, node.addresses().http] {
        let ready = Visitor::connect(address).await?.call("GET /readyz", &[]).await?;
        ensure!(ready.starts_with("HTTP/1.1 200"), "{ready}");
    }
    node.wire()?.list().await?;
    for mut visitor in [Visitor::connect(web).await?].into_iter().chain(idle.drain(..LIMIT)) {
        let answer = visitor.call(GET_SHAPE, &shape_request()).await?;
        ensure!(answer.contains(ANSWERED), "{answer}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn visitors_are_subject_to_the_limits_on_calls_and_keep_their_connection_when_refused() -> Result<()> {
    for setting in ["limits.requests_per_second", "limits.requests_per_second_per_address", "limits.anonymous_calls"] {
        let (cluster, address) = serving(Configuration::short_times().number(setting, 1)).await?;
        let query = valid_query(&cluster).await?;
        // The same connections serve all attempts.
        let mut visitors = try_join_all((0..20).map(|_| Visitor::connect(address))).await?;
        for _ in 0..2 {
            eventually(&format!("{setting} refuses a call"), async || {
                let responses = try_join_all(visitors.iter_mut().map(|visitor| visitor.call(QUERY, &query))).await?;
                ensure!(responses.iter().any(|response| response.contains(setting)), "none is refused");
                Ok(())
            })
            .await?;
        }
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_no_lookup_needs_is_read_to_its_end_and_refused() -> Result<()> {
    let (cluster, address) = serving(Configuration::short_times()).await?;
    let mut visitor = Visitor::connect(address).await?;
    for bytes in [1_100_000, 8_000_000] {
        let refusal = visitor.call(QUERY, &long_request(bytes)).await?;
        ensure!(refusal.contains("1052672") && refusal.contains("grpc-status: 8"), "{refusal}");
    }
    let answer = visitor.call(GET_SHAPE, &shape_request()).await?;
    ensure!(answer.contains(ANSWERED), "{answer}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_never_arrives_gives_its_memory_back() -> Result<()> {
    let limit = Duration::from_secs(2);
    let limits = Configuration::short_times().time("web.call_timeout", limit).time("limits.request_timeout", limit);
    let (cluster, address) = serving(limits).await?;
    let mut visitor = Visitor::connect(address).await?;
    visitor.stall(GET_SHAPE, &shape_request()).await?;
    let channel = cluster.node(0).wire()?.channel;
    let refusal = refused(frames::call_without_end(channel, "/silhouette.v1.Retrieval/Query").await)?;
    ensure!(refusal.reason == "BUSY" && refusal.message.contains("limits.request_timeout"), "{refusal:?}");
    let ended = visitor.response().await?;
    ensure!(ended.starts_with("HTTP/1.1 504"), "{ended}");
    all_bytes_are_released(cluster.node(0)).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn long_requests_at_both_addresses_take_only_the_memory_that_a_mirror_has_beside_its_lists() -> Result<()> {
    /// Of the 153 MiB that the default budget leaves of 512.
    const MOST_GROWTH_BYTES: u64 = 100 << 20;
    if needs::is_skipped(&[Need::Root])? {
        return Ok(());
    }
    let (cluster, _) = serving(Configuration::short_times()).await?;
    let (mirror, address) = small_mirror(&cluster).await?;
    let before = mirror.memory()?.resident;
    mirror.reset_peak_memory()?;
    let mut stalled = stall(150, address, &long_request(LONG_BYTES)).await?;
    stalled.extend(stall(40, address, &long_request(4 * LONG_BYTES)).await?);
    for (method, bytes) in [
        ("/silhouette.v1.Retrieval/Query", LONG_BYTES),
        ("/silhouette.v1.Retrieval/DownloadEncoding", 4 * LONG_BYTES),
        ("/silhouette.v1.Rounds/PublishBatch", 4 * LONG_BYTES),
        ("/grpc.health.v1.Health/Check", 4 * LONG_BYTES),
    ] {
        let wires = (0..48).map(|_| mirror.wire()).collect::<Result<Vec<_>>>()?;
        let calls = join_all(wires.into_iter().map(|wire| frames::call(wire.channel, method, vec![1; bytes]))).await;
        ensure!(calls.iter().all(Result::is_err), "{method} is answered");
    }

    // Short requests still find room, although they come from the same address.
    let answer = Visitor::connect(address).await?.call(QUERY, &valid_query(&cluster).await?).await?;
    ensure!(answer.contains(ANSWERED), "{answer}");
    let client = Client::builder().endpoint(mirror.addresses().client.to_string()).build()?;
    client.series("blocklist").get("a.test").await?.context("the key is absent")?;
    let growth = mirror.memory()?.peak.saturating_sub(before);
    println!("the mirror grew from {} MiB by {} MiB", before >> 20, growth >> 20);
    ensure!(growth < MOST_GROWTH_BYTES, "the mirror grew by {} MiB", growth >> 20);
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn two_hundred_slow_visitors_behind_one_proxy_are_all_answered() -> Result<()> {
        let (cluster, _) = serving(Configuration::short_times()).await?;
        let (mirror, address) = small_mirror(&cluster).await?;
        let query = valid_query(&cluster).await?;
        let slow = stall(200, address, &query).await?;
        let answer = Visitor::connect(address).await?.call(QUERY, &query).await?;
        ensure!(answer.contains(ANSWERED), "{answer}");
        for mut visitor in slow {
            let answer = visitor.finish(&query).await?;
            ensure!(answer.contains(ANSWERED), "{answer}");
        }
        all_bytes_are_released(&mirror).await?;
        cluster.passed();
        Ok(())
    }
}
