//! The public downloads only what the owner has opened, and each description tells its caller whether it may.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Method, Mode, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    waiting::eventually,
    wire::{Wire, refused},
};
use silhouette_proto::{
    SERIES_WORKER,
    v1::{self, get_shape_request::Round},
};

use super::{anonymous, token, with_token};

/// A node at which anyone may query `open` and `queried`. Its public downloads are `open`, and `private`, which has no grant.
async fn with_public_downloads() -> Result<(Cluster, Certificates)> {
    let configuration = Configuration::short_times().set("retrieval.public_downloads", json!(["open", "private"]));
    let (cluster, certificates) = Certificates::cluster(1, configuration).await?;
    for series in ["open", "queried", "private"] {
        cluster.client()?.series(series).publish([("a.test", "1")]).await?;
    }
    let grant = "grants: [{anyone: true, role: reader, series: [open, queried]}]";
    certificates.change_access(&cluster.control(), "grants: []", grant).await?;
    let stranger = anonymous(&cluster, &certificates, 0)?;
    eventually("the node has the grant", async || describe(&stranger, "open/1").await).await?;
    Ok((cluster, certificates))
}

async fn describe(wire: &Wire, id: &str) -> Result<v1::Shape> {
    let round = Some(Round::RoundId(id.to_owned()));
    let request = v1::GetShapeRequest { round, accepts_plain: true, ..Default::default() };
    wire.retrieval.clone().get_shape(request).await?.into_inner().shape.context("the answer holds a shape")
}

fn download_request(shape: v1::Shape) -> v1::DownloadEncodingRequest {
    let v1::Shape { round_uid, encoding_digest, .. } = shape;
    v1::DownloadEncodingRequest { round_uid, encoding_digest, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_may_query_a_series_with_public_downloads_may_download_it() -> Result<()> {
    let (cluster, certificates) = with_public_downloads().await?;
    let token = certificates.token(&cluster.control(), "own", &["--role", "reader", "--series", "own"]).await?;
    let stranger = certificates.client(cluster.endpoints()).build()?;
    let with_another_grant = certificates.client(cluster.endpoints()).token_file(&token).build()?;
    for client in [stranger, with_another_grant] {
        for (series, method) in [("open", Method::Download), ("queried", Method::Queries)] {
            let found = client.series(series).get_many(["a.test"]).await?.answers;
            ensure!(found.values() == [Some(b"1".to_vec())] && found.method() == method, "{series}: {found:?}");
        }
        for series in ["queried", "private"] {
            let refusal = client.series(series).get_many(["a.test"]).mode(Mode::Download).await.err();
            ensure!(refusal.is_some(), "{series} was downloaded");
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn public_downloads_open_no_other_round_and_none_that_is_plain_or_forbids_them() -> Result<()> {
    let (cluster, certificates) = with_public_downloads().await?;
    let (client, list) = (cluster.client()?, RoundSpec::for_named_workers([SERIES_WORKER]));
    for (id, spec) in [("open/2", list.clone().forbid_downloads()), ("open/3", list.plain())] {
        client.wait(client.start_and_publish(id, &spec, SERIES_WORKER, [("a.test", "1")]).await?.round).await?;
    }
    let (node, mut stranger) = (cluster.node(0).wire()?, anonymous(&cluster, &certificates, 0)?);
    for (id, reason) in [
        ("queried/1", "FORBIDDEN"),
        ("private/1", "ROUND_NOT_FOUND"),
        ("open/2", "DOWNLOADS_FORBIDDEN"),
        ("open/3", "FORBIDDEN"),
    ] {
        let request = download_request(describe(&node, id).await?);
        let waiting =
            v1::DownloadEncodingRequest { round_uid: request.round_uid.clone(), wait: true, ..Default::default() };
        for request in [request, waiting] {
            let refusal = refused(stranger.retrieval.download_encoding(request).await).context(id)?;
            ensure!(refusal.reason == reason, "{id}: {refusal:?}");
        }
    }
    for id in ["queried/1", "open/2", "open/3"] {
        ensure!(describe(&stranger, id).await?.downloads() == v1::Downloads::Forbidden, "{id} is offered");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_that_waits_does_not_tell_the_public_about_the_round() -> Result<()> {
    let (cluster, certificates) = with_public_downloads().await?;
    for (mut wire, may_know) in [(cluster.node(0).wire()?, true), (anonymous(&cluster, &certificates, 0)?, false)] {
        let round_uid = describe(&wire, "open/1").await?.round_uid;
        let request = v1::DownloadEncodingRequest { round_uid, wait: true, ..Default::default() };
        let mut parts = wire.retrieval.download_encoding(request).await?.into_inner();
        let first = parts.message().await?.context("there is no part")?;
        ensure!(first.shape.is_some() && first.round.is_some() == may_know, "{:?}", first.round);
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_brings_a_table_only_to_those_who_may_download_it() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(1));
    let small = client.exchange("small", &spec, "w0", [("a", "1")]).await?.uid;
    let forbidden = client.exchange("forbidden", &spec.forbid_downloads(), "w0", [("a", "1")]).await?.uid;
    for (uid, role, gets_table) in
        [(small, "reader", true), (small, "coordinator", false), (forbidden, "reader", false)]
    {
        let request = v1::WatchRoundRequest { round_uid: uid.to_string(), with_table: true, ..Default::default() };
        let request = with_token(request, &token(&cluster, &certificates, &["--role", role]).await?)?;
        let mut changes = anonymous(&cluster, &certificates, 0)?.rounds.watch_round(request).await?.into_inner();
        ensure!(
            changes.message().await?.context("the watch ended without an event")?.table.is_some() == gets_table,
            "{role}"
        );
    }
    cluster.passed();
    Ok(())
}
