//! A round without `--max-pairs` starts small and grows once. If it cannot, it fails and names the remedy.

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Error, Mode, Phase, RoundSpec, RoundUid, ValueType};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{Pairs, SMALL_ROUND_PAIRS, check_answers, messages, numbered_pairs, whole_reservation},
    waiting::TIME_LIMIT,
};
use silhouette_proto::v1;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// One worker's pairs. They fit a small round, but those of two workers do not.
fn half(worker: usize) -> Pairs {
    let count = SMALL_ROUND_PAIRS / 2 + 1;
    numbered_pairs(worker * count..(worker + 1) * count)
}

/// Starts a round without flags, to which the first of two workers has published.
async fn half_filled(client: &Client, id: &str) -> Result<RoundUid> {
    Ok(client.start_and_publish(id, &RoundSpec::for_workers(2), "w0", half(0)).await?.round)
}

/// Waits until the round is Ready, and checks the first and the last pair of each worker.
async fn has_both_halves(client: &Client, uid: RoundUid) -> Result<()> {
    client.wait(uid).await?;
    let ends = [half(0), half(1)].map(|pairs| [pairs[0].clone(), pairs[pairs.len() - 1].clone()]);
    check_answers(client, uid, &ends.concat(), Mode::Download).await
}

/// Lets the second worker publish, and checks that it and a waiting reader are told what to do. Returns the worker's message.
async fn fails_to_grow(client: &Client, uid: RoundUid) -> Result<String> {
    let (published, waited) = tokio::join!(client.publish(uid, "w1", half(1)), client.wait(uid).timeout(TIME_LIMIT));
    let (refusal, failure) = (published.err().context("it has grown")?, waited.err().context("it is Ready")?);
    ensure!(refusal.reason() == "MEMORY_BUDGET_EXCEEDED" && refusal.to_string().contains("--max-pairs"), "{refusal}");
    ensure!(matches!(failure, Error::RoundFailed { .. }) && failure.to_string().contains("--max-pairs"), "{failure}");
    Ok(refusal.to_string())
}

fn is_temporary<T>(outcome: &Result<T, Status>) -> bool {
    let is_temporary = |status: &Status| status.get_details_retry_info().is_some();
    outcome.as_ref().is_err_and(|status| status.code() == Code::ResourceExhausted && is_temporary(status))
}

#[tokio::test(flavor = "multi_thread")]
async fn forty_small_rounds_are_open_at_once_in_a_default_pod() -> Result<()> {
    for spec in [RoundSpec::for_workers(2), RoundSpec::for_workers(2).value_type(ValueType::U64)] {
        let cluster = Cluster::of(1, Configuration::default_pod()).await?;
        let client = cluster.client()?;
        for number in 0..40 {
            client.start_and_publish(format!("r{number}"), &spec, "w0", [("key", [1; 8])]).await?;
        }
        ensure!(client.list_rounds().await?.iter().filter(|round| round.phase == Phase::Open).count() == 40);
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn values_may_have_1024_bytes_and_the_refusal_of_longer_ones_names_the_flag() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    control.run(&["round", "start", "long", "--workers=2"]).await?.succeeded()?;
    let uid = client.get_round("long").await?.uid;
    let pairs = |key: &str, bytes| vec![(key.as_bytes().to_vec(), vec![b'v'; bytes])];
    let publish = async |bytes| {
        let arguments = ["round", "publish", "long", "--worker=w1", "--from=-"];
        control.run_with_input(&arguments, &format!("b\t{}\n", "v".repeat(bytes))).await
    };

    let error = client.publish(uid, "w0", pairs("a", 1_025)).await.err().context("the value is accepted")?;
    ensure!(error.reason() == "VALUE_TOO_LONG" && error.to_string().contains("values_up_to"), "{error}");
    let refused = publish(1_025).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("--max-value-bytes"), "{refused:?}");

    client.publish(uid, "w0", pairs("a", 1_024)).await?;
    publish(1_024).await?.succeeded()?;
    client.wait(uid).await?;
    for mode in [Mode::Pir, Mode::Download] {
        check_answers(&client, uid, &[pairs("a", 1_024), pairs("b", 1_024)].concat(), mode).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_waits_for_room_that_is_coming_and_cannot_be_sealed_meanwhile() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let (client, wire) = (cluster.client_builder().timeout(TIME_LIMIT).build()?, cluster.node(0).wire()?);
    let uid = half_filled(&client, "growing").await?;
    client.start_round("abandoned", &whole_reservation(2)).await?;
    let moving = client.start_and_publish("moving", &whole_reservation(2), "w0", [("key", "1")]).await?.round;

    let making_room = async {
        let published = wire.publish(&uid.to_string(), "w1", messages(&half(1))).await;
        ensure!(is_temporary(&published), "{published:?}");
        let sealed = wire.rounds.clone().seal_round(v1::SealRoundRequest { round_uid: uid.to_string() }).await;
        ensure!(is_temporary(&sealed), "{sealed:?}");
        Ok(client.delete_round(moving).await?)
    };
    tokio::try_join!(making_room, async { Ok(client.publish(uid, "w1", half(1)).await?) })?;
    has_both_halves(&client, uid).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_cannot_grow_fails_for_its_worker_and_for_those_who_wait() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let client = cluster.client()?;
    let uid = half_filled(&client, "growing").await?;
    for id in ["abandoned", "also-abandoned"] {
        client.start_round(id, &whole_reservation(1)).await?;
    }
    fails_to_grow(&client, uid).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_teams_round_grows_only_within_its_share() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let arguments = ["--worker", "w{any}", "--rounds", "team/*", "--memory", "700MiB"];
    let token = certificates.token(&cluster.control(), "team", &arguments).await?;
    let (team, other) = (certificates.client(cluster.endpoints()).token_file(token).build()?, cluster.client()?);
    let grows = async |client: &Client, id: &str| {
        let uid = half_filled(client, id).await?;
        client.publish(uid, "w1", half(1)).await?;
        has_both_halves(client, uid).await
    };
    grows(&team, "team/first").await?;

    let uid = half_filled(&team, "team/second").await?;
    team.start_round("team/abandoned", &whole_reservation(1)).await?;
    let message = fails_to_grow(&team, uid).await?;
    ensure!(message.contains("team/*"), "{message}");
    grows(&other, "other").await.context("the cluster itself has room")?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_grows_within_the_share_of_its_starter_whoever_publishes() -> Result<()> {
    let (mut cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let arguments = ["--worker", "w{any}", "--rounds", "team/*", "--memory", "700MiB"];
    let token = certificates.token(&cluster.control(), "team", &arguments).await?;
    let (team, other) = (certificates.client(cluster.endpoints()).token_file(token).build()?, cluster.client()?);
    let (of_team, of_other) = (half_filled(&team, "team/own").await?, half_filled(&other, "team/foreign").await?);
    team.start_round("team/abandoned", &whole_reservation(1)).await?;
    cluster.restart_all().await?;

    let message = fails_to_grow(&other, of_team).await?;
    ensure!(message.contains("team/*"), "{message}");
    team.publish(of_other, "w1", half(1)).await?;
    has_both_halves(&team, of_other).await?;
    cluster.passed();
    Ok(())
}

mod long {
    use futures::{StreamExt as _, TryStreamExt as _, stream::FuturesUnordered};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn forty_five_rounds_that_all_outgrow_their_start_each_end_through_a_killed_leader() -> Result<()> {
        let mut cluster = Cluster::of(3, Configuration::default_pod()).await?;
        let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
        // They leave room for only one of them to grow.
        let uids = try_join_all((0..45).map(async |number| half_filled(&client, &format!("r{number}")).await)).await?;
        let finish = async |uid| {
            let published = client.publish(uid, "w1", half(1)).await;
            let round = client.get_round(uid).await?;
            if round.phase == Phase::Failed {
                ensure!(round.failure.as_ref().is_some_and(|reason| reason.contains("--max-pairs")), "{round:?}");
                return Ok(false);
            }
            published.with_context(|| format!("{round:?}"))?;
            has_both_halves(&client, uid).await.map(|()| true)
        };
        let mut rounds: FuturesUnordered<_> = uids.into_iter().map(finish).collect();
        let _first: Vec<_> = rounds.by_ref().take(3).try_collect().await?;
        let leader = cluster.leader().await?;
        cluster.node_mut(leader).kill()?;
        let are_ready: Vec<_> = rounds.try_collect().await?;
        ensure!(are_ready.contains(&true), "no round has grown under the new leader");
        cluster.passed();
        Ok(())
    }
}
