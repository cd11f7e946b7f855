//! Public downloads have places of their own, at mirrors as at nodes, so stalled ones keep no other reader out.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{
    Client, Method, Mode,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    waiting::eventually,
    wire::{self, Wire, refused},
};
use silhouette_proto::v1;
use silhouette_tests::system::{next_seed, places};
use silhouette_tls::ClientFiles;
use tonic::Streaming;

use super::{configuration, endpoint, ready_mirror, request_without_marks, with_mirror_certificate};

/// The size of each limit that downloads could fill. It is so small that one address may take all of it.
const PLACES: u64 = 3;

/// A list of 4 MB, which is more than the windows and buffers of HTTP/2 hold.
fn list() -> impl Iterator<Item = (String, String)> {
    (0..4_000).map(|key| (format!("key-{key}"), "x".repeat(1_000)))
}

fn with_few_places(configuration: Configuration) -> Configuration {
    configuration
        .set("retrieval.public_downloads", json!(["daily"]))
        .number("limits.anonymous_downloads", PLACES)
        .number("limits.anonymous_calls", PLACES)
        .number("limits.downloads", PLACES)
}

/// A cluster whose node lets anyone query and download `daily`.
async fn open_cluster(configuration: Configuration) -> Result<(Cluster, Certificates)> {
    let (cluster, certificates) = Certificates::cluster(1, with_few_places(configuration)).await?;
    cluster.client()?.series("daily").publish(list()).await?;
    let grant = "grants: [{anyone: true, role: reader, series: [daily]}]";
    certificates.change_access(&cluster.control(), "grants: []", grant).await?;
    let stranger = stranger(&certificates, cluster.node(0))?;
    eventually("the node has the grant", async || describe(&stranger).await).await?;
    Ok((cluster, certificates))
}

/// A new connection without credentials.
fn stranger(certificates: &Certificates, server: &Node) -> Result<Wire> {
    let files = ClientFiles { authorities: certificates.path("ca.crt"), own: None, server_name: None };
    wire::connect_as(&endpoint(server), Some(files))
}

/// The description of `daily`.
async fn describe(wire: &Wire) -> Result<v1::Shape> {
    let response = wire.retrieval.clone().get_shape(request_without_marks()).await?;
    response.into_inner().shape.context("the answer holds a shape")
}

fn download_request(shape: &v1::Shape) -> v1::DownloadEncodingRequest {
    let (round_uid, encoding_digest) = (shape.round_uid.clone(), shape.encoding_digest.clone());
    v1::DownloadEncodingRequest { round_uid, encoding_digest, ..Default::default() }
}

/// Takes all places with downloads that nobody reads.
async fn stall(certificates: &Certificates, server: &Node) -> Result<Vec<Streaming<v1::DownloadEncodingResponse>>> {
    let mut downloads = Vec::new();
    for _ in 0..PLACES {
        let mut wire = stranger(certificates, server)?;
        let request = download_request(&describe(&wire).await?);
        downloads.push(wire.retrieval.download_encoding(request).await?.into_inner());
    }
    Ok(downloads)
}

async fn all_places_are_freed(server: &Node) -> Result<()> {
    places::wait_for_use(server, "limits.anonymous_downloads", 0).await
}

async fn check_verdicts(client: &Client, mode: Mode) -> Result<()> {
    let found = client.series("daily").get_many(["key-7", "absent"]).mode(mode).await?.answers;
    ensure!(found.values() == [Some(vec![b'x'; 1_000]), None], "the verdicts are wrong");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_downloads_keep_out_neither_new_readers_nor_known_callers_nor_mirrors() -> Result<()> {
    let patient = |configuration: Configuration| configuration.time("limits.send_timeout", Duration::from_hours(1));
    let (cluster, certificates) = open_cluster(patient(Configuration::short_times())).await?;
    let token = certificates.token(&cluster.control(), "known", &["--role", "reader"]).await?;
    let at_node = stall(&certificates, cluster.node(0)).await?;
    let public = with_few_places(patient(configuration()))
        .set("mirror.public_series", json!(["daily"]))
        .time("limits.connection_age", Duration::from_hours(1));
    let public = with_mirror_certificate(&cluster, &certificates, public, &[]).await?;
    let mirror = ready_mirror(&cluster, "mirror", public).await?;
    let at_mirror = stall(&certificates, &mirror).await?;

    for (server, stalled) in [(cluster.node(0), at_node), (&mirror, at_mirror)] {
        let mut late = stranger(&certificates, server)?;
        let shape = describe(&late).await?;
        ensure!(shape.downloads() == v1::Downloads::Allowed, "the description changes with the load");
        let refusal = refused(late.retrieval.download_encoding(download_request(&shape)).await)?;
        ensure!(refusal.reason == "TOO_MANY_DOWNLOADS", "{refusal:?}");
        ensure!(refusal.metadata["setting"] == "limits.anonymous_downloads", "{refusal:?}");

        let client = || certificates.client(vec![endpoint(server)]);
        check_verdicts(&client().build()?, Mode::Pir).await?;
        check_verdicts(&client().token_file(&token).build()?, Mode::Download).await?;
        ensure!(places::in_use(server, "limits.anonymous_downloads").await? == PLACES, "the downloads did not stall");

        drop(stalled);
        all_places_are_freed(server).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_stops_reading_loses_its_place() -> Result<()> {
    let impatient = Configuration::short_times().time("limits.send_timeout", Duration::from_secs(3));
    let (cluster, certificates) = open_cluster(impatient).await?;
    let stalled = stall(&certificates, cluster.node(0)).await?;
    all_places_are_freed(cluster.node(0)).await?;
    for mut download in stalled {
        let mut end = download.message().await;
        while matches!(end, Ok(Some(_))) {
            end = download.message().await;
        }
        ensure!(end.is_err(), "a download that was cut off looks complete");
    }
    check_verdicts(&certificates.client(cluster.endpoints()).build()?, Mode::Download).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_public_downloads_and_verifies_a_signed_list_in_parts() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    cluster.control().run(&["cluster", "limits", "max_bytes_per_round=65536"]).await?.succeeded()?;
    let (mut list, key) = (ListBuilder::seeded(KeyKind::Text, next_seed()?)?, SigningKey::generate()?);
    (0..20_000).try_for_each(|number| list.add(format!("key-{number}").as_bytes(), b""))?;
    let public_key = key.public_key();
    let round = cluster.client()?.series("daily").publish_hashed(list.finish()?).sign_with(key).await?.round;
    ensure!(!round.parts.is_empty(), "the list has one part: {round:?}");
    let public =
        configuration().variable("SILHOUETTE_PUBLIC_SERIES", "daily").variable("SILHOUETTE_PUBLIC_DOWNLOADS", "daily");
    let public = with_mirror_certificate(&cluster, &certificates, public, &[]).await?;
    let mirror = ready_mirror(&cluster, "mirror", public).await?;

    let daily = certificates.client(vec![endpoint(&mirror)]).build()?.series("daily").verified_by([public_key])?;
    let found = daily.get_many(["key-7", "absent"]).mode(Mode::Download).await?.answers;
    ensure!(found.values() == [Some(Vec::new()), None] && found.method() == Method::Download, "{found:?}");
    cluster.passed();
    Ok(())
}
