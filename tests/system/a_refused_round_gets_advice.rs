//! A round that is refused for lack of memory gets advice that works, in an error that programs read as before.

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{Client, Error, Mode, Reason, Refusal, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, whole_reservation},
    waiting::eventually,
    wire::{refused, spec},
};
use tonic::Code;
use tonic_types::StatusExt as _;

use crate::a_hashed_list_survives_its_publisher::take_all_memory;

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

/// Checks that a round is refused, that the suggested bound is admitted, and that twice that bound is not. Returns the message.
async fn follow_advice(client: &Client, id: &str, spec: &RoundSpec) -> Result<String> {
    let message = lack_of_memory(client.start_round(id, spec).await)?.message().to_owned();
    let bound = message.split_once("a bound of ").and_then(|(_, rest)| rest.split(' ').next()?.parse::<u64>().ok());
    let bound = bound.with_context(|| format!("no bound is suggested: {message}"))?;
    lack_of_memory(client.start_round(id, &spec.clone().max_pairs(2 * bound)).await).context(message.clone())?;
    let round = client.start_round(id, &spec.clone().max_pairs(bound)).await.context(message.clone())?;
    client.delete_round(round.uid).await?;
    Ok(message)
}

#[tokio::test(flavor = "multi_thread")]
async fn with_bounds_64_rounds_fit_one_gibibyte_and_publishing_changes_no_reservation() -> Result<()> {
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
        ensure!(reserved > 0 && reserved == round.reserved_bytes, "{round:?} now reserves {reserved} bytes");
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
async fn the_suggested_bound_is_the_largest_power_of_two_that_is_admitted() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(512)).await?;
    let (client, control, default) = (cluster.client()?, cluster.control(), RoundSpec::for_workers(10));
    for (id, spec) in
        [("full", &default), ("plain", &default.clone().plain()), ("small", &default.clone().small_hint())]
    {
        let message = follow_advice(&client, id, spec).await?;
        for part in ["1048576 pairs", "--max-pairs", "RoundSpec::max_pairs", "1000 pairs need", "budget of 358.3 MiB"] {
            ensure!(message.contains(part), "{part}: {message}");
        }
        ensure!(!message.contains("delete"), "no deletion makes room for it: {message}");
    }

    // A raised limit does not apply to a round without a bound.
    control.run(&["cluster", "limits", "max_pairs=4000000"]).await?.succeeded()?;
    let message = follow_advice(&client, "raised", &default).await?;
    ensure!(message.contains("grow to 1048576 pairs"), "{message}");
    let message = follow_advice(&client, "bounded", &default.clone().max_pairs(4_000_000)).await?;
    ensure!(message.contains("for 4000000 pairs") && message.contains(" GiB of memory"), "{message}");

    control.run(&["cluster", "limits", "max_pairs=131072"]).await?.succeeded()?;
    client.start_round("first", &default.clone().max_pairs(131_072)).await?;
    let message = follow_advice(&client, "lowered", &default).await?;
    ensure!(message.contains("grow to 131072 pairs") && message.contains("delete rounds"), "{message}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_keeps_its_details_and_points_to_a_list_of_reservations() -> Result<()> {
    let cluster = Cluster::of(3, pod_of(1_024)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    let bytes = client.start_round("first", &whole_reservation(1)).await?.reserved_bytes;

    let follower = cluster.node(cluster.follower().await?).wire()?;
    let refusal = eventually("the first round counts as abandoned, so that the refusal is final", async || {
        let status = follower.start("second", spec(1)).await;
        ensure!(status.as_ref().is_err_and(|status| status.get_details_retry_info().is_none()), "{status:?}");
        refused(status)
    })
    .await?;
    ensure!((refusal.code, refusal.reason.as_str()) == (Code::ResourceExhausted, "MEMORY_BUDGET_EXCEEDED"));
    let left = 1_024 * MEBIBYTE * 7 / 10 - bytes;
    let metadata = [("roundId", "second".to_owned()), ("bytes", bytes.to_string()), ("limit", left.to_string())];
    ensure!(refusal.metadata == metadata.map(|(name, value)| (name.to_owned(), value)).into(), "{refusal:?}");

    let in_one_call = client.start_and_publish("second", &RoundSpec::for_workers(1), "w0", [("a", "1")]).await;
    ensure!(lack_of_memory(in_one_call)?.message() == refusal.message);
    let outcome = control.run(&["round", "start", "second", "--workers", "1"]).await?;
    ensure!(outcome.code == 1 && outcome.stderr.contains(&refusal.message), "{outcome:?}");
    ensure!(refusal.message.contains("`silhouettectl round list -o wide`") && !refusal.message.contains("first"));

    let size = format!("{:.2}", bytes as f64 / MEBIBYTE as f64);
    for arguments in [&["round", "list", "-o", "wide"][..], &["round", "describe", "first"]] {
        let shown = control.run(arguments).await?.stdout;
        ensure!(shown.contains(&size), "{size} MiB are reserved: {shown}");
    }
    ensure!(control.json(&["round", "list"]).await?[0]["reservedBytes"] == bytes);
    ensure!(control.json(&["round", "describe", "first"]).await?["reservedBytes"] == bytes);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn if_no_bound_fits_none_is_suggested() -> Result<()> {
    let cluster = Cluster::of(1, pod_of(512)).await?;
    let client = cluster.client()?;
    take_all_memory(&client).await?;
    let refusal = lack_of_memory(client.start_round("late", &RoundSpec::for_workers(1)).await)?;
    ensure!(refusal.message().contains("no number of such pairs would fit"), "{refusal}");
    lack_of_memory(client.start_round("late", &RoundSpec::for_workers(1).max_pairs(1)).await)?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_gets_a_bound_that_fits_its_share_and_the_cluster_and_learns_no_other_round() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, pod_of(1_024)).await?;
    let arguments = ["--role", "coordinator", "--rounds", "team-a/*", "--memory", "400MiB"];
    let token = certificates.token(&cluster.control(), "team-a", &arguments).await?;
    let team = certificates.client(cluster.endpoints()).token_file(token).build()?;
    let default = RoundSpec::for_workers(1);
    let message = follow_advice(&team, "team-a/1", &default).await?;
    ensure!(message.contains("whole share of 400.0 MiB") && !message.contains("delete"), "{message}");

    // Now the cluster has less left than the share.
    cluster.client()?.start_round("team-b/secret", &whole_reservation(1)).await?;
    let message = follow_advice(&team, "team-a/2", &default).await?;
    ensure!(message.contains("team-a/*") && !message.contains("team-b"), "{message}");
    let refusal = lack_of_memory(team.start_round("team-a/3", &default).await)?;
    let metadata = ["roundId", "limit", "rounds"].map(|name| refusal.metadata(name));
    ensure!(metadata == ["team-a/3", "419430400", "team-a/*"].map(Some), "{refusal:?}");
    ensure!(refusal.metadata("bytes").is_some() && refusal.retry_after().is_none(), "{refusal:?}");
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
    ensure!(message.contains("whole budget") && message.contains("values of up to 60000 bytes"), "{message}");
    ensure!(!message.contains("max-pairs") && !message.contains("delete"), "{message}");
    cluster.passed();
    Ok(())
}
