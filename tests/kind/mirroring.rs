//! Mirrors are added and removed, and their public list is replaced, while strangers look keys up.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::{try_join, try_join_all};
use silhouette_client::{Client, Series};
use silhouette_harness::{probe, waiting::within};
use silhouette_tests::{kind::Sandbox, kubernetes::TIME_LIMIT};
use tokio::time::sleep;

/// Each has a connection of its own, which Kubernetes gives to a random mirror.
const READERS: usize = 12;
/// Pause between the lookups of a reader, which leaves CPU time for the cluster.
pub(crate) const PAUSE: Duration = Duration::from_millis(500);
const MIRRORS: &str = "silhouette.dev/mirror-of=demo";

/// Installs this many nodes with TLS, and mirrors of the public series `blocklist`. Returns a client that may publish it, and
/// the series `private`.
pub(crate) async fn install_mirrors(sandbox: &Sandbox, nodes: usize, flags: &[&str]) -> Result<Client> {
    let values = "tls.mode=Managed,mirrors.publicSeries={blocklist},mirrors.resources.memory=512Mi";
    let access =
        r#"access=[{"serviceAccount":{"name":"publisher"},"role":"Publisher","series":["blocklist","private"]}]"#;
    sandbox.apply(nodes, &[&["--set", values, "--set-json", access], flags].concat()).await?;
    sandbox.settled(nodes).await?;
    Ok(sandbox.client_as("publisher").await?.endpoints(sandbox.services()).build()?)
}

/// Publishes a list in which a key has the list's number as its value.
pub(crate) async fn publish(series: &Series, number: u64) -> Result<()> {
    series.publish((0..100).map(|key| (format!("{key}.example"), number.to_string()))).await?;
    Ok(())
}

/// Looks keys up until it is told to stop and has seen the last list. Returns the number of lookups.
pub(crate) async fn keep_reading(series: Series, is_done: &AtomicBool, last: u64) -> Result<u64> {
    let (mut lookups, mut newest) = (0, 0);
    while !is_done.load(Ordering::Relaxed) || newest < last {
        let found = series.get_many(["7.example", "absent.example"]).await.context("a lookup has failed")?;
        newest = found.edition.number();
        ensure!(found.answers.values() == [Some(newest.to_string().into_bytes()), None], "{found:?}");
        lookups += 1;
        sleep(PAUSE).await;
    }
    Ok(lookups)
}

/// Scales the mirrors as an autoscaler does, and waits until there are that many and each has answered queries.
async fn scale(sandbox: &Sandbox, mirrors: usize) -> Result<()> {
    sandbox.kubectl(&["scale", "deployment/demo-mirror", &format!("--replicas={mirrors}")]).await?;
    within(TIME_LIMIT, &format!("{mirrors} mirrors answer"), async || {
        let listed =
            sandbox.kubectl(&["get", "pods", "-l", MIRRORS, "-o", "jsonpath={.items[*].status.podIP}"]).await?;
        ensure!(listed.split_whitespace().count() == mirrors, "they are {listed}");
        for address in listed.split_whitespace() {
            let metrics = probe::get(SocketAddr::new(address.parse()?, 7603), "/metrics").await?;
            let queries = metrics.metric("grpc_server_handled_total", &[r#"grpc_method="Query""#])?;
            ensure!(queries > 0.0, "{address} is idle");
        }
        Ok(())
    })
    .await
}

#[tokio::test]
async fn no_lookup_fails_while_mirrors_scale_and_the_list_is_replaced() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let list = install_mirrors(&sandbox, 1, &[]).await?.series("blocklist");
    publish(&list, 1).await?;

    let stranger = Client::builder().ca_certificate(sandbox.trust().await?);
    let at_node = stranger.endpoints(sandbox.services()).build()?.series("blocklist").get("7.example").await;
    ensure!(at_node.is_err(), "the node serves strangers");
    let is_done = AtomicBool::new(false);
    let readers =
        (0..READERS).map(async |_| keep_reading(sandbox.stranger().await?.series("blocklist"), &is_done, 3).await);
    let changes = async {
        scale(&sandbox, 3).await?;
        publish(&list, 2).await?;
        try_join(scale(&sandbox, 1), publish(&list, 3)).await?;
        is_done.store(true, Ordering::Relaxed);
        Ok(())
    };
    let (lookups, ()) = try_join(try_join_all(readers), changes).await?;
    println!("{} lookups, and none failed", lookups.iter().sum::<u64>());
    sandbox.passed().await
}
