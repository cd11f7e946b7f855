//! Nodes and mirrors serve a hashed round as the list of its series only once it has a manifest, and only to callers that
//! know such lists. They do not read manifests, so these tests attach any bytes.

mod parts;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    waiting::eventually,
    wire::{self, Wire, pair, refused},
};
use silhouette_proto::{
    MAX_MANIFEST_BYTES, SERIES_WORKER,
    v1::{self, get_shape_request::Round, mirroring_client::MirroringClient},
};
use silhouette_tests::system::states::States;
use silhouette_tls::ClientFiles;
use tonic::{Request, Status};

use crate::mirrors_serve_what_the_cluster_confirms::{PATIENT_INTERVAL, catalogue_of};

fn hashed() -> v1::RoundSpec {
    v1::RoundSpec { hashed: true, small_hint: true, max_pairs: Some(1_024), ..wire::spec(1) }
}

/// Publishes a hashed round without a manifest, waits until every node holds it, and returns its uid.
async fn encoded(cluster: &Cluster, id: &str) -> Result<String> {
    let (wire, client) = (cluster.node(0).wire()?, cluster.client()?);
    let uid = wire.start(id, hashed()).await?.round_uid;
    wire.publish(&uid, SERIES_WORKER, vec![pair("bucket", id)]).await?;
    client.wait(uid.parse::<silhouette_client::RoundUid>()?).await?;
    cluster.settled().await?;
    Ok(uid)
}

fn attachment(uid: &str, manifest: &[u8], replaces: &str) -> v1::AttachManifestRequest {
    let (round_uid, replaces_uid) = (uid.to_owned(), replaces.to_owned());
    v1::AttachManifestRequest { round_uid, manifest: manifest.to_vec().into(), replaces_uid, ..Default::default() }
}

async fn attach(wire: &Wire, uid: &str, manifest: &[u8], replaces: &str) -> Result<v1::Round, Status> {
    let response = wire.rounds.clone().attach_manifest(attachment(uid, manifest, replaces)).await?;
    Ok(response.into_inner().round.unwrap_or_default())
}

async fn delete(wire: &Wire, uid: &str, unless_in_service: bool) -> Result<(), Status> {
    let request = v1::DeleteRoundRequest { round_uid: uid.to_owned(), unless_in_service, ..Default::default() };
    wire.rounds.clone().delete_round(request).await.map(drop)
}

async fn roll_back(wire: &Wire, from: &str, to: &str) -> Result<(), Status> {
    let (round_uid, only_if_kept_uid) = (from.to_owned(), to.to_owned());
    let request = v1::DeleteRoundRequest { round_uid, only_if_kept_uid, ..Default::default() };
    wire.rounds.clone().delete_round(request).await.map(drop)
}

/// A reader's request for a list.
fn list(round: Round) -> v1::GetShapeRequest {
    v1::GetShapeRequest { round: Some(round), as_list: true, accepts_hashed: true, ..Default::default() }
}

fn daily() -> v1::GetShapeRequest {
    list(Round::Series("daily".to_owned()))
}

async fn describe(wire: &Wire, request: v1::GetShapeRequest) -> Result<v1::GetShapeResponse, Status> {
    Ok(wire.retrieval.clone().get_shape(request).await?.into_inner())
}

/// Waits until a server names this list as the current one, with this manifest.
async fn serves(wire: &Wire, id: &str, manifest: &[u8]) -> Result<v1::GetShapeResponse> {
    let found = eventually(&format!("{id} is served"), async || {
        let found = describe(wire, daily()).await?;
        ensure!(found.round_id == id && !found.possibly_old, "{} ({})", found.round_id, found.possibly_old);
        Ok(found)
    })
    .await?;
    ensure!(found.manifest == manifest, "{id} has another manifest");
    Ok(found)
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_and_mirrors_skip_a_round_until_it_has_its_manifest() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let chosen = Configuration::short_times().set("mirror.series", json!(["daily"]));
    let mut mirror = cluster.mirror("mirror", chosen.time("mirror.interval", PATIENT_INTERVAL))?;
    mirror.start().await?;
    mirror.ready().await?;
    let (node, copy) = (cluster.node(0).wire()?, mirror.wire()?);
    let first = encoded(&cluster, "daily/1").await?;
    for server in [&node, &copy] {
        ensure!(refused(describe(server, daily()).await)?.reason == "ROUND_NOT_FOUND");
    }
    attach(&node, &first, b"first", "").await?;
    let second = encoded(&cluster, "daily/2").await?;
    for server in [&node, &copy] {
        // A mirror confirms this refusal with the cluster, so what follows is not from an earlier catalogue.
        for name in [Round::RoundId("daily/2".to_owned()), Round::RoundUid(second.clone())] {
            ensure!(refused(describe(server, list(name)).await)?.reason == "ROUND_NOT_FOUND");
        }
        serves(server, "daily/1", b"first").await?;
    }
    ensure!(!describe(&node, list(Round::RoundId("daily/1".to_owned()))).await?.possibly_old);

    // The publisher checks the encoding before it signs the description.
    let request = v1::GetShapeRequest { as_list: false, ..list(Round::RoundUid(second.clone())) };
    let checked = describe(&node, request).await?;
    let shape = checked.shape.context("a shape")?;
    ensure!(shape.hashed && checked.manifest.is_empty(), "{shape:?}");
    let encoding_digest = shape.encoding_digest.clone();
    let request = v1::DownloadEncodingRequest { round_uid: second.clone(), encoding_digest, ..Default::default() };
    let part = node.retrieval.clone().download_encoding(request).await?.into_inner().message().await?;
    ensure!(part.is_some_and(|part| part.total_bytes == shape.encoding_bytes));

    let manifest = vec![7; MAX_MANIFEST_BYTES];
    attach(&node, &second, &manifest, &first).await?;
    for server in [&node, &copy] {
        ensure!(serves(server, "daily/2", &manifest).await?.shape.as_ref() == Some(&shape), "the shape differs");
        for (known, expected) in [(&manifest[..], &[][..]), (b"first", &manifest)] {
            let known_manifest_digest = blake3::hash(known).as_bytes().to_vec().into();
            ensure!(
                describe(server, v1::GetShapeRequest { known_manifest_digest, ..daily() }).await?.manifest == expected
            );
        }
        let spare = describe(server, list(Round::RoundId("daily/1".to_owned()))).await?;
        ensure!(spare.possibly_old && spare.manifest == b"first"[..], "{spare:?}");
    }
    delete(&node, &second, false).await?;
    for server in [&node, &copy] {
        serves(server, "daily/1", b"first").await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_that_do_not_know_hashed_lists_get_no_description() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let wire = cluster.node(0).wire()?;
    let (first, second) = (encoded(&cluster, "daily/1").await?, encoded(&cluster, "daily/2").await?);
    attach(&wire, &first, b"first", "").await?;
    let mut refusals = Vec::new();
    for round in [
        Round::Series("daily".to_owned()),
        Round::RoundId("daily/1".to_owned()),
        Round::RoundUid(first.clone()),
        Round::RoundUid(second.clone()),
    ] {
        let request = v1::GetShapeRequest { round: Some(round), accepts_plain: true, ..Default::default() };
        refusals.push(refused(describe(&wire, request).await)?);
    }
    for round_uid in [first.clone(), second] {
        let request = v1::DownloadEncodingRequest { round_uid, wait: true, ..Default::default() };
        refusals.push(refused(wire.retrieval.clone().download_encoding(request).await)?);
    }
    for refusal in refusals {
        ensure!(refusal.reason == "CLIENT_TOO_OLD" && refusal.message.contains("update it"), "{refusal:?}");
    }
    let listed = MirroringClient::new(wire.channel.clone()).get_catalogue(catalogue_of("*")).await?.into_inner().rounds;
    let [entry] = listed.as_slice() else { anyhow::bail!("{listed:?}") };
    ensure!(entry.round_id == "daily/1" && entry.round_uid == first && !entry.for_nodes_only, "{entry:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn manifests_are_guarded_at_any_node_and_survive_restarts_and_snapshots() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (first, second) = (encoded(&cluster, "daily/1").await?, encoded(&cluster, "daily/2").await?);
    let follower = cluster.follower().await?;
    let wire = cluster.node(follower).wire()?;
    let open = wire.start("daily/3", hashed()).await?.round_uid;
    for _ in 0..2 {
        ensure!(attach(&wire, &first, b"first", "").await?.manifest == b"first"[..]);
    }
    for (refusal, reason) in [
        (refused(attach(&wire, &first, b"other", "").await)?, "INVALID_REQUEST"),
        (refused(attach(&wire, &second, b"", &first).await)?, "INVALID_REQUEST"),
        (refused(attach(&wire, &second, b"second", "daily/1").await)?, "INVALID_REQUEST"),
        (refused(attach(&wire, &second, b"second", "").await)?, "LIST_REPLACED"),
        (refused(attach(&wire, &open, b"third", &first).await)?, "ROUND_NOT_READY"),
        (refused(delete(&wire, &first, true).await)?, "LIST_IN_SERVICE"),
        (refused(wire.start("daily/4", wire::spec(1)).await)?, "SERIES_MIXED"),
        (refused(wire.start("daily", hashed()).await)?, "INVALID_REQUEST"),
    ] {
        ensure!(refusal.reason == reason, "{reason}: {refusal:?}");
    }
    delete(&wire, &open, true).await?;
    attach(&wire, &second, b"second", &first).await?;

    cluster.restart_all().await?;
    cluster.settled().await?;
    cluster.replace(follower).await?;
    cluster.settled().await?;
    ensure!(cluster.node(follower).metric("silhouette_raft_snapshots_installed_total").await? > 0.0);
    States::new([7; 32]).are_equal(&cluster).await?;
    for node in cluster.nodes() {
        let wire = node.wire()?;
        serves(&wire, "daily/2", b"second").await?;
        let manifests: Vec<_> = wire.list().await?.into_iter().map(|round| round.manifest).collect();
        ensure!(manifests == ["first", "second"], "{manifests:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unhashed_series_is_guarded_too_and_takes_no_hashed_round() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let wire = cluster.node(0).wire()?;
    let uid = cluster.client()?.series("daily").publish([("a.test", "")]).await?.round.uid.to_string();
    ensure!(refused(attach(&wire, &uid, b"first", "").await)?.reason == "INVALID_REQUEST");
    ensure!(refused(roll_back(&wire, &uid, &"0".repeat(32)).await)?.reason == "ROUND_NOT_FOUND");
    let newer = cluster.client()?.series("daily").publish([("b.test", "")]).await?.round.uid.to_string();
    roll_back(&wire, &newer, &uid).await?;
    ensure!(refused(delete(&wire, &uid, true).await)?.reason == "LIST_IN_SERVICE");
    delete(&wire, &uid, false).await?;

    cluster.client()?.series("ordinary").publish([("a.test", "")]).await?;
    let refusal = refused(wire.start("ordinary/2", hashed()).await)?;
    ensure!(refusal.reason == "SERIES_MIXED" && refusal.message.contains("series delete ordinary"), "{refusal:?}");
    wire.start("daily/3", hashed()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_those_who_may_publish_a_series_attach_its_manifests() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(3, Configuration::short_times()).await?;
    let uid = encoded(&cluster, "daily/1").await?;
    // Through a follower, so that the rights must survive forwarding.
    let follower = cluster.endpoints().remove(cluster.follower().await?);
    let files = ClientFiles { authorities: certificates.path("ca.crt"), own: None, server_name: None };
    let mut rounds = wire::connect_as(&follower, Some(files))?.rounds;
    for (arguments, outcome) in [
        (&["--role", "publisher", "--series", "weekly"][..], "ROUND_NOT_FOUND"),
        (&["--role", "administrator"], "FORBIDDEN"),
        (&["--worker", "w0"], "FORBIDDEN"),
        (&["--role", "publisher", "--series", "daily"], "OK"),
    ] {
        let token = std::fs::read_to_string(certificates.token(&cluster.control(), "latest", arguments).await?)?;
        let mut request = Request::new(attachment(&uid, b"first", ""));
        request.metadata_mut().insert("authorization", format!("Bearer {}", token.trim()).parse()?);
        let answer = rounds.attach_manifest(request).await;
        let found = if answer.is_ok() { "OK".to_owned() } else { refused(answer)?.reason };
        ensure!(found == outcome, "{arguments:?}: {found}");
        eventually("the audit log has the call", async || {
            let logs = cluster.nodes().iter().map(silhouette_harness::node::Node::log).collect::<Result<String>>()?;
            let parts = [r#""action":"AttachManifest","round":"daily/1""#, &format!(r#""outcome":"{outcome}""#)];
            ensure!(logs.lines().any(|line| parts.iter().all(|part| line.contains(part))), "it has no line");
            Ok(())
        })
        .await?;
    }
    cluster.passed();
    Ok(())
}
