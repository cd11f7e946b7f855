//! A round that is refused for lack of memory gets a final error that programs can read, and no advice that cannot help.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use silhouette_client::{Error, Mode, Reason, Refusal, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, large_spec},
    wire::{refused, spec},
};
use silhouette_proto::v1;
use tonic::Code;
use tonic_types::StatusExt as _;

const MEBIBYTE: u64 = 1 << 20;

/// A node that has the default budget of a pod with this much memory.
fn pod_of(mebibytes: u64) -> Configuration {
    Configuration::defaults().number("memory.budget_bytes", mebibytes * MEBIBYTE * 7 / 10)
}

fn lack_of_memory<T>(outcome: Result<T, Error>) -> Result<Refusal> {
    match outcome {
        Err(Error::Refused(refusal)) if refusal.known_reason() == Some(Reason::MemoryBudgetExceeded) => Ok(refusal),
        Err(error) => Err(error.into()),
        Ok(_) => bail!("the round was admitted"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_bounds_64_rounds_fit_one_gibibyte_and_publishing_changes_no_charge() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(1_024)).await?;
    let client = cluster.client()?;
    let pair = |number: u64| (number.to_be_bytes().to_vec(), number.to_le_bytes().to_vec());
    let mut rounds = Vec::new();
    for (number, pairs) in [1_000; 63].into_iter().chain([300_000]).enumerate() {
        let spec = RoundSpec::for_workers(2).max_pairs(pairs);
        rounds.push((client.start_round(format!("r{number}"), &spec).await?, pairs));
    }
    for (round, pairs) in &rounds {
        client.publish(round.uid, "w0", (1..*pairs).map(pair)).await?;
    }
    for (round, _) in &rounds {
        let reserved = client.get_round(round.uid).await?.reserved_bytes;
        ensure!(reserved > 0 && reserved == round.reserved_bytes, "{round:?} now has a charge of {reserved} bytes");
    }
    for (round, pairs) in &rounds {
        client.publish(round.uid, "w1", [pair(0)]).await?;
        client.wait(round.uid).await?;
        check_answers(&client, round.uid, &vec![pair(0), pair(pairs - 1)], Mode::Download).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_pod_refuses_only_rounds_that_promise_more_than_it_can_encode() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(512)).await?;
    let (client, default) = (cluster.client()?, RoundSpec::for_workers(10));
    for (id, spec) in
        [("full", &default), ("plain", &default.clone().plain()), ("small", &default.clone().small_hint())]
    {
        let refusal = lack_of_memory(client.start_round(id, &spec.clone().max_pairs(1 << 20)).await)?;
        ensure!(!refusal.message().contains("delete"), "no deletion makes room for it: {refusal}");
        // Nobody may be left out for lack of memory when the deadline seals the round.
        let sealed_at_deadline = spec.clone().deadline(Duration::from_hours(1)).seal_at_deadline();
        lack_of_memory(client.start_round(id, &sealed_at_deadline).await)?;
        client.start_round(id, spec).await?;
    }
    // Each of these needs most of the memory, but only while it is encoded.
    for number in 0..4 {
        client.start_round(format!("large-{number}"), &default.clone().max_pairs(131_072)).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_is_final_and_has_the_same_details_everywhere() -> Result<()> {
    let cluster = Cluster::of(3, pod_of(512)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    client.start_and_publish("moving", &RoundSpec::for_workers(2), "w0", [("a", "1")]).await?;

    let follower = cluster.node(cluster.follower().await?).wire()?;
    let status = follower.start("large", v1::RoundSpec { max_pairs: Some(1 << 20), ..spec(1) }).await;
    ensure!(status.as_ref().is_err_and(|status| status.get_details_retry_info().is_none()), "{status:?}");
    let refusal = refused(status)?;
    ensure!((refusal.code, refusal.reason.as_str()) == (Code::ResourceExhausted, "MEMORY_BUDGET_EXCEEDED"));
    // With a `limit`, the publishers of 0.10 would delete their spare list in vain.
    ensure!(refusal.metadata.keys().eq(["bytes", "ceiling", "roundId"]), "{refusal:?}");
    let (bytes, ceiling): (u64, u64) = (refusal.metadata["bytes"].parse()?, refusal.metadata["ceiling"].parse()?);
    // The record of the other round takes 9,000 bytes.
    ensure!(refusal.metadata["roundId"] == "large" && ceiling == 512 * MEBIBYTE * 7 / 10 - 9_000 && bytes > ceiling);

    let in_one_call = client.start_and_publish("large", &large_spec(1), "w0", [("a", "1")]).await;
    ensure!(lack_of_memory(in_one_call)?.message() == refusal.message);
    let outcome = control.run(&["round", "start", "large", "--workers=1", "--max-pairs=1048576"]).await?;
    ensure!(outcome.code == 1 && outcome.stderr.contains(&refusal.message), "{outcome:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_shows_the_charge_of_a_round() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(1_024)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    let bytes = client.start_round("first", &large_spec(1)).await?.reserved_bytes;
    let size = format!("{:.2}", bytes as f64 / MEBIBYTE as f64);
    for arguments in [&["round", "list", "-o", "wide"][..], &["round", "describe", "first"]] {
        let shown = control.run(arguments).await?.stdout;
        ensure!(shown.contains(&size), "the charge is {size} MiB: {shown}");
    }
    ensure!(control.json(&["round", "list"]).await?[0]["reservedBytes"] == bytes);
    ensure!(control.json(&["round", "describe", "first"]).await?["reservedBytes"] == bytes);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_is_told_its_quota_and_learns_no_other_round() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, pod_of(1_024)).await?;
    let arguments = ["--role", "coordinator", "--rounds", "team-a/*", "--memory", "40MiB"];
    let token = certificates.token(&cluster.control(), "team-a", &arguments).await?;
    let team = certificates.client(cluster.endpoints()).token_file(token).build()?;
    cluster.client()?.start_round("team-b/secret", &large_spec(1)).await?;

    let refusal = lack_of_memory(team.start_round("team-a/1", &large_spec(1)).await)?;
    let message = refusal.message();
    ensure!(message.contains("team-a/*") && !message.contains("team-b"), "{message}");
    let metadata = ["roundId", "limit", "rounds"].map(|name| refusal.metadata(name));
    ensure!(metadata == ["team-a/1", "41943040", "team-a/*"].map(Some), "{refusal:?}");
    ensure!(refusal.metadata("bytes").is_some() && refusal.retry_after().is_none(), "{refusal:?}");
    team.start_round("team-a/1", &RoundSpec::for_workers(1)).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_is_advised_neither_of_a_flag_that_it_lacks_nor_of_a_deletion_that_cannot_help() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(128)).await?;
    let series = cluster.client()?.series("daily");
    for value in ["1", "2"] {
        series.publish([("key", value)]).await?;
    }
    let refusal = lack_of_memory(series.publish([("key", vec![0; 60_000])]).await)?;
    let message = refusal.message();
    ensure!(!message.contains("max-pairs") && !message.contains("delete"), "{message}");
    cluster.passed();
    Ok(())
}
