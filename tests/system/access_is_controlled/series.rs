//! A token can be limited to replacing one series, and a grant can open one to everybody.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Method, Mode, RoundSpec};
use silhouette_harness::{
    certificates::Certificates, cluster::with_certificate, configuration::Configuration, waiting::eventually,
};

use super::{PERMISSIONS, anonymous, reason, secured};
use crate::a_signed_list_cannot_be_forged::domains;

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_replaces_prunes_and_reads_its_series_and_nothing_else() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let arguments = ["--role", "publisher", "--series", "blocklist"];
    let token = certificates.token(&cluster.control(), "daily", &arguments).await?;
    // Through a follower, so that the rights must survive forwarding.
    let follower = cluster.endpoints().remove(cluster.follower().await?);
    let publisher = certificates.client(vec![follower]).discover_members(false).token_file(&token).build()?;
    for _ in 0..3 {
        publisher.series("blocklist").publish([("a.test", "")]).await?;
    }
    ensure!(publisher.list_rounds().await?.len() == 2, "the first list was not deleted");
    let version = format!(r#""client_version":"{}""#, env!("CARGO_PKG_VERSION"));
    eventually("the audit log has the client's version", async || {
        let is_audited = |line: &str| line.contains(r#""action":"DeleteRound""#) && line.contains(&version);
        ensure!(
            cluster.nodes().iter().any(|node| node.log().is_ok_and(|log| log.lines().any(is_audited))),
            "it has not"
        );
        Ok(())
    })
    .await?;
    for mode in [Mode::Pir, Mode::Download] {
        let found = publisher.series("blocklist").get_many(["a.test"]).mode(mode).await?.answers;
        ensure!(found.values() == [Some(Vec::new())], "{found:?}");
    }

    let other = cluster.client()?.series("blocklist/eu").publish([("a.test", "")]).await?.round;
    let refusals = [
        publisher.series("blocklist/eu").publish([("b.test", "")]).await.err(),
        publisher.start_round("blocklist/notes", &RoundSpec::for_workers(1)).await.err(),
        publisher.series("blocklist/eu").get("a.test").await.err(),
    ];
    for refusal in refusals {
        ensure!(refusal.as_ref().is_some_and(|error| error.reason() == "FORBIDDEN"), "{refusal:?}");
    }
    ensure!(publisher.delete_round(other.uid).await.is_err(), "it deleted a list of another series");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_leaves_no_open_round_and_a_worker_cannot_delete_lists_by_pruning() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let administrator = Client::builder().endpoints(cluster.endpoints());
    let series = with_certificate(administrator, &certificates.path("administrator")).build()?.series("blocklist");
    for outcome in [series.publish([("a.test", "")]).await, series.publish_hashed(domains("")?).await] {
        ensure!(outcome.as_ref().is_err_and(|error| error.reason() == "FORBIDDEN"), "{outcome:?}");
    }
    ensure!(series.rounds().await?.is_empty(), "a round is left");

    let token = certificates.token(&cluster.control(), "worker", &["--worker", "publisher"]).await?;
    let series = certificates.client(cluster.endpoints()).token_file(&token).build()?.series("other");
    for (value, would_prune) in [("first", false), ("second", false), ("third", true)] {
        let outcome = series.publish_hashed(domains(value)?).await;
        ensure!(outcome.as_ref().is_err_and(|error| error.reason() == "FORBIDDEN") == would_prune, "{outcome:?}");
    }
    ensure!(series.rounds().await?.len() == 3, "a worker has deleted a list");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn anyone_may_query_an_open_series_and_nothing_else() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (all, stranger) = (cluster.client()?, certificates.client(cluster.endpoints()).build()?);
    all.series("open").publish([("a.test", "1")]).await?;
    let closed = all.series("open/staff").publish([("a.test", "2")]).await?.round;
    let refused = stranger.series("open").get("a.test").await.err().context("it is open without a grant")?;
    ensure!(refused.reason() == "UNAUTHENTICATED", "{refused}");

    let grant = "grants: [{anyone: true, role: reader, series: [open]}]";
    certificates.change_access(&cluster.control(), "grants: []", grant).await?;
    let found = eventually("the node has the grant", async || Ok(stranger.series("open").get_many(["a.test"]).await?));
    let found = found.await?.answers;
    ensure!(found.values() == [Some(b"1".to_vec())] && found.method() == Method::Queries, "{found:?}");
    let usual = all.series("open").get_many(["a.test"]).await?.answers.method();
    ensure!(usual == Method::Download, "the list is too large to show that strangers do not download");

    for (refusal, expected) in [
        (stranger.series("open").get_many(["a.test"]).mode(Mode::Download).await.err(), "UNAUTHENTICATED"),
        (stranger.series("open/staff").get("a.test").await.err(), "FORBIDDEN"),
        (stranger.get(closed.id.as_str(), "a.test").await.err(), "FORBIDDEN"),
        (stranger.get(closed.uid, "a.test").await.err(), "ROUND_NOT_FOUND"),
    ] {
        ensure!(refusal.as_ref().is_some_and(|error| error.reason() == expected), "{expected}: {refusal:?}");
    }
    let wire = anonymous(&cluster, &certificates, 0)?;
    for (method, _) in PERMISSIONS {
        let is_lookup = ["Retrieval/GetShape", "Retrieval/GetHint", "Retrieval/Query"].contains(&method);
        let reason = reason(&wire, method, None).await?;
        ensure!((reason.as_deref() == Some("UNAUTHENTICATED")) != is_lookup, "{method}: {reason:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_with_credentials_may_query_an_open_series_but_not_download_it() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    for series in ["open", "own", "other"] {
        cluster.client()?.series(series).publish([("a.test", "1")]).await?;
    }
    let grant = "grants: [{anyone: true, role: reader, series: [open]}]";
    certificates.change_access(&cluster.control(), "grants: []", grant).await?;
    let token = certificates.token(&cluster.control(), "own", &["--role", "reader", "--series", "own"]).await?;
    let reader = certificates.client(cluster.endpoints()).token_file(&token).build()?;
    let administrator = Client::builder().endpoints(cluster.endpoints());
    let administrator = with_certificate(administrator, &certificates.path("administrator")).build()?;

    for client in [&reader, &administrator] {
        let open = client.series("open");
        let found = eventually("the node has the grant", async || Ok(open.get_many(["a.test"]).await?)).await?.answers;
        ensure!(found.values() == [Some(b"1".to_vec())] && found.method() == Method::Queries, "{found:?}");
        let downloaded = open.get_many(["a.test"]).mode(Mode::Download).await;
        ensure!(downloaded.is_err(), "a grant for anyone allows a download");
        ensure!(client.series("other").get("a.test").await.is_err_and(|error| error.reason() == "FORBIDDEN"));
    }
    ensure!(reader.series("own").get_many(["a.test"]).await?.answers.method() == Method::Download);
    cluster.passed();
    Ok(())
}
