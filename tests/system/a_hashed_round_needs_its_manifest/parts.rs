//! A list in parts is served only whole, and its rounds end together.

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::live_members,
    waiting::eventually,
    wire::{Wire, connect_as, refused},
};
use silhouette_proto::v1::{self, get_shape_request::Round};
use silhouette_tests::system::states::States;
use silhouette_tls::ClientFiles;
use tonic::{Request, metadata::AsciiMetadataValue};

use super::{attach, attachment, daily, delete, describe, encoded, hashed, list, roll_back, serves};

/// Publishes `daily/1` as a list, and replaces it by one of `daily/2` and `daily/3`. Returns their uids.
async fn two_lists(cluster: &Cluster, wire: &Wire) -> Result<[String; 3]> {
    let spare = encoded(cluster, "daily/1").await?;
    attach(wire, &spare, b"spare", "").await?;
    let (part, last) = (encoded(cluster, "daily/2").await?, encoded(cluster, "daily/3").await?);
    let request = v1::AttachManifestRequest { part_uids: vec![part.clone()], ..attachment(&last, b"parts", &spare) };
    wire.rounds.clone().attach_manifest(request).await?;
    Ok([spare, part, last])
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_of_a_list_stay_together_through_restarts_snapshots_and_a_rollback() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let follower = cluster.follower().await?;
    let [spare, part, last] = two_lists(&cluster, &cluster.node(follower).wire()?).await?;
    cluster.restart_all().await?;
    cluster.settled().await?;
    cluster.replace(follower).await?;
    cluster.settled().await?;
    States::new([7; 32]).are_equal(&cluster).await?;

    let wire = cluster.node(follower).wire()?;
    serves(&wire, "daily/3", b"parts").await?;
    let (of_part, of_last) = (wire.round(&part).await?, wire.round(&last).await?);
    ensure!(of_part.is_part && of_part.reserved_bytes > 0, "{of_part:?}");
    ensure!(!of_last.is_part && of_last.part_uids == [part.clone()], "{of_last:?}");
    let as_list = list(Round::RoundUid(part.clone()));
    ensure!(refused(describe(&wire, as_list.clone()).await)?.reason == "ROUND_NOT_FOUND");
    // This is how a mirror copies it.
    describe(&wire, v1::GetShapeRequest { as_list: false, ..as_list }).await?;

    ensure!(refused(delete(&wire, &part, true).await)?.reason == "LIST_IN_SERVICE");
    ensure!(refused(roll_back(&wire, &last, &"0".repeat(32)).await)?.reason == "ROUND_NOT_FOUND");
    ensure!(refused(roll_back(&wire, &last, "daily/1").await)?.fields.contains_key("only_if_kept_uid"));
    roll_back(&wire, &last, &spare).await?;
    let left: Vec<_> = wire.list().await?.into_iter().map(|round| round.round_uid).collect();
    ensure!(left == [spare], "{left:?}");
    serves(&wire, "daily/1", b"spare").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lacks_a_part_serves_the_earlier_list_with_a_mark() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let wire = cluster.node(0).wire()?;
    let [spare, part, last] = two_lists(&cluster, &wire).await?;
    // Otherwise the node would encode the part again.
    wire.destroyed_by(&part, &live_members(&cluster).await?).await?;
    let file = blake3::Hash::from_slice(&wire.round(&part).await?.encoding_digest)?.to_string();
    cluster.node_mut(0).stop().await?;
    std::fs::remove_file(cluster.node(0).data().join("encodings").join(file))?;
    cluster.node_mut(0).start().await?;

    let wire = cluster.node(0).wire()?;
    eventually("the list is lost", async || wire.round(&last).await?.lost.then_some(()).context("it is not")).await?;
    let served = describe(&wire, daily()).await?;
    ensure!(served.round_id == "daily/1" && served.possibly_old, "{} ({})", served.round_id, served.possibly_old);
    delete(&wire, &spare, true).await?;
    for request in [daily(), list(Round::RoundUid(last))] {
        let refusal = refused(describe(&wire, request).await)?;
        ensure!(refusal.reason == "ROUND_NOT_HELD" && refusal.message.contains("daily/2"), "{refusal:?}");
    }
    cluster.passed();
    Ok(())
}

/// The start of a round that takes about 0.8 GB when it is Ready, mostly for the extra rows of its small hint.
fn first_part(further_parts: u32) -> v1::StartRoundRequest {
    let value_length = Some(v1::round_spec::ValueLength::FixedValueBytes(60_000));
    let (round_id, spec) = ("daily/1".to_owned(), Some(v1::RoundSpec { value_length, ..hashed() }));
    v1::StartRoundRequest { round_id, spec, further_parts, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_part_is_refused_unless_all_will_fit_the_cluster_and_the_grant() -> Result<()> {
    let configuration = Configuration::short_times().number("memory.budget_bytes", 8 << 30);
    let (cluster, certificates) = Certificates::cluster(1, configuration).await?;
    let measured = cluster
        .node(0)
        .wire()?
        .rounds
        .start_round(v1::StartRoundRequest { round_id: "measured/1".to_owned(), ..first_part(0) })
        .await?;
    let measured = measured.into_inner().round.context("the answer holds the round")?;
    cluster.client()?.delete_round(measured.round_uid.parse()?).await?;
    let (charge, quota) = (measured.reserved_bytes, measured.reserved_bytes * 5 / 2);
    let arguments = ["--role", "publisher", "--series", "daily", "--storage", &quota.to_string()];
    let token = std::fs::read_to_string(certificates.token(&cluster.control(), "publisher", &arguments).await?)?;
    let authorization: AsciiMetadataValue = format!("Bearer {}", token.trim()).parse()?;
    let files = ClientFiles { authorities: certificates.path("ca.crt"), own: None, server_name: None };
    let wire = connect_as(&cluster.endpoints()[0], Some(files))?;
    let start = async |further_parts| {
        let mut request = Request::new(first_part(further_parts));
        request.metadata_mut().insert("authorization", authorization.clone());
        wire.rounds.clone().start_round(request).await
    };
    for (further_parts, bound, free, per_part) in [(15, "ceiling", 8 << 30, 800_000_000), (2, "limit", quota, charge)] {
        let refusal = refused(start(further_parts).await)?;
        ensure!(refusal.reason == "MEMORY_BUDGET_EXCEEDED", "{refusal:?}");
        ensure!(refusal.metadata[bound] == free.to_string(), "{refusal:?}");
        ensure!(refusal.metadata["bytes"].parse::<u64>()? >= u64::from(further_parts + 1) * per_part, "{refusal:?}");
    }
    ensure!(refused(start(16).await)?.fields.contains_key("further_parts"));
    ensure!(cluster.node(0).wire()?.list().await?.is_empty());
    start(1).await?;
    cluster.passed();
    Ok(())
}
