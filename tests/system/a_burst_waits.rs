//! A start that meets a limit is repeated while other rounds are finishing, and is refused at once if they were abandoned.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::{TryStreamExt as _, future::try_join_all, stream::FuturesUnordered};
use silhouette_client::{ClientBuilder, Error, Refusal, Round, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    control::UNHEALTHY,
    rounds::large_spec,
    waiting::{TIME_LIMIT, eventually},
    wire,
};
use silhouette_tests::system::places;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    sync::Notify,
};
use tonic_types::StatusExt as _;

const WORKERS: u32 = 3;

fn small() -> RoundSpec {
    RoundSpec::for_workers(WORKERS).max_pairs(10).plain()
}

fn with_places(places: u64) -> Configuration {
    Configuration::short_times().number("rounds.max_open_rounds", places)
}

/// Begins this many rounds at once, each started by its own workers, and waits until all are Ready.
async fn burst(client: impl Fn() -> ClientBuilder, rounds: u32, spec: &RoundSpec) -> Result<()> {
    let work = async |(round, worker): (u32, u32)| {
        let (client, id, name) = (client().build()?, format!("team/round-{round}"), format!("w{worker}"));
        let uid = client.start_and_publish(id, spec, name.clone(), [(name, "1")]).await?.round;
        client.wait(uid).await
    };
    let workers = (0..rounds).flat_map(|round| (0..WORKERS).map(move |worker| (round, worker)));
    // In any order, since the other workers of one that has failed would wait for ever, and hide its error.
    workers.map(work).collect::<FuturesUnordered<_>>().try_collect::<Vec<_>>().await?;
    Ok(())
}

/// Checks that a burst of this many rounds has met its limit, and has not flooded the leader with retries.
async fn has_refused_few_calls(cluster: &Cluster, rounds: u32) -> Result<()> {
    /// Pauses that grow reach this only after many seconds. 0.10 refused each worker of a large burst more than 30 times.
    const MAX_REFUSALS_PER_WORKER: u32 = 15;
    let (leader, labels) = (cluster.node(cluster.leader().await?), [r#"grpc_code="ResourceExhausted""#]);
    let refusals = leader.metric_with("grpc_server_handled_total", &labels).await? as u32;
    eprintln!("{rounds} rounds met {refusals} refusals");
    ensure!((1..=rounds * WORKERS * MAX_REFUSALS_PER_WORKER).contains(&refusals), "there were {refusals} refusals");
    Ok(())
}

/// The refusal of a start, after which the client has no time to try again.
async fn refusal_of(cluster: &Cluster, spec: &RoundSpec) -> Result<Refusal> {
    let client = cluster.client_builder().timeout(Duration::from_secs(1)).build()?;
    eventually("the start is refused", async || match client.start_round("refused", spec).await {
        Err(Error::Refused(refusal)) => Ok(refusal),
        other => bail!("the outcome is {other:?}"),
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_passes_through_a_few_places_with_few_refusals() -> Result<()> {
    let cluster = Cluster::of(3, with_places(8)).await?;
    burst(|| cluster.client_builder().timeout(TIME_LIMIT), 60, &small()).await?;
    has_refused_few_calls(&cluster, 60).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_150_rounds_without_flags_passes_through_the_memory_of_a_default_pod() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    // On a busy machine, an unoptimised node takes longer than a default attempt to answer 450 new clients.
    let client =
        || cluster.client_builder().timeout(2 * TIME_LIMIT).attempt_timeout(TIME_LIMIT).connect_timeout(TIME_LIMIT);
    burst(client, 150, &RoundSpec::for_workers(WORKERS)).await?;

    // A round that can never fit does not wait, although another one is under way.
    cluster.client()?.start_and_publish("moving", &small(), "w0", [("key", "1")]).await?;
    let refusal = refusal_of(&cluster, &large_spec(1).values_up_to(1_000)).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("MEMORY_BUDGET_EXCEEDED", None));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_client_waits_for_hundreds_of_rounds_and_publishes_to_all_without_a_refusal() -> Result<()> {
    /// More than the other calls that one connection may have.
    const ROUNDS: u32 = 300;
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).attempt_timeout(TIME_LIMIT).build()?;
    let (node, spec) = (cluster.node(0), RoundSpec::for_workers(1).max_pairs(1).plain());
    let rounds = try_join_all((0..ROUNDS).map(|round| client.start_round(format!("round-{round}"), &spec))).await?;
    let waiting = async { Ok(try_join_all(rounds.iter().map(|round| client.wait(round.uid).into_future())).await?) };
    let publishing = async {
        eventually("all rounds are watched", async || {
            let watches = places::in_use(node, "limits.watches").await?;
            ensure!(watches == u64::from(ROUNDS), "there are {watches} watches");
            Ok(())
        })
        .await?;
        let publish = |round: &Round| client.publish(round.uid, "w0", [("key", "1")]).into_future();
        anyhow::Ok(try_join_all(rounds.iter().map(publish)).await?)
    };
    tokio::try_join!(waiting, publishing)?;
    let refusals = node.metric_with("grpc_server_handled_total", &[r#"grpc_code="ResourceExhausted""#]).await?;
    ensure!(refusals < 1.0, "{refusals} calls were refused");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_that_finds_no_free_watch_still_sees_its_round_become_ready() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().number("limits.watches", 1)).await?;
    let client = cluster.client()?;
    let mut occupying = client.watch(client.start_round("abandoned", &small()).await?.uid);
    occupying.next().await?;
    let uid = client.start_round("awaited", &RoundSpec::for_workers(1)).await?.uid;

    let (waiting, polls) = (cluster.client_builder().timeout(Duration::from_secs(3)).build()?, Notify::new());
    let publishing = async {
        polls.notified().await;
        client.publish(uid, "w0", [("key", "1")]).await
    };
    tokio::try_join!(waiting.wait(uid).on_progress(|_| polls.notify_one()).into_future(), publishing)?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn more_waiting_workers_than_a_node_takes_calls_do_not_shut_out_the_publication_that_makes_room() -> Result<()> {
    const CALLS: u32 = 8;
    const WAITING: u32 = 4 * CALLS;
    let limits = with_places(1).number("limits.calls", CALLS.into()).number("limits.publications", CALLS.into());
    let cluster = Cluster::of(1, limits).await?;
    let (client, spec) = (cluster.client()?, RoundSpec::for_workers(WAITING));
    let moving = client.start_and_publish("moving", &RoundSpec::for_workers(2), "w0", [("a", "1")]).await?.round;
    let work = async |worker: u32| {
        let (client, name) = (cluster.client()?, format!("w{worker}"));
        Ok(client.start_and_publish("waiting", &spec, name.clone(), [(name, "1")]).await?.round)
    };
    let making_room = async {
        eventually("the workers wait", async || {
            let labels = [r#"grpc_code="ResourceExhausted""#];
            let refusals = cluster.node(0).metric_with("grpc_server_handled_total", &labels).await?;
            ensure!(refusals >= WAITING.into(), "{refusals} calls were refused");
            Ok(())
        })
        .await?;
        anyhow::Ok(client.publish(moving, "w1", [("b", "2")]).await?)
    };
    let (uids, _) = tokio::try_join!(try_join_all((0..WAITING).map(work)), making_room)?;
    client.wait(uids[0]).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_passes_through_a_teams_share_with_few_refusals() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let arguments = ["--worker", "w{any}", "--rounds", "team/*", "--open-rounds", "4"];
    let token = certificates.token(&cluster.control(), "team", &arguments).await?;
    burst(|| certificates.client(cluster.endpoints()).token_file(&token).timeout(TIME_LIMIT), 24, &small()).await?;
    has_refused_few_calls(&cluster, 24).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_waits_at_the_limit_on_all_rounds_while_rounds_are_deleted_or_expire() -> Result<()> {
    let cluster = Cluster::of(1, with_places(1).number("rounds.max_rounds", 1)).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let finish = async |id: &str, spec: &RoundSpec| {
        let uid = client.start_and_publish(id, spec, "w0", [("key", "1")]).await?.round;
        client.seal_round(uid).await?;
        client.wait(uid).await.map(|_| uid)
    };
    let kept = finish("kept", &small()).await?;
    let refusal = refusal_of(&cluster, &small()).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("TOO_MANY_ROUNDS", None));

    client.delete_round(kept).await?;
    finish("short-lived", &small().retention(Duration::from_secs(3))).await?;
    finish("after-its-expiry", &small()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_takes_no_log_entry_and_the_command_line_says_why_it_waits() -> Result<()> {
    let cluster = Cluster::of(1, with_places(1)).await?;
    let moving = cluster.client()?.start_and_publish("moving", &small(), "w0", [("key", "1")]).await?.round;
    let wire = cluster.node(0).wire()?;
    let before = wire.status().await?.last_index;
    let refusal = wire.start("refused", wire::spec(1)).await.err().context("the round has started")?;
    refusal.get_details_retry_info().context("the refusal has no delay")?;
    assert_eq!(wire.status().await?.last_index, before);

    // `Control::run` would leave out the notice.
    let mut late = cluster.control().spawn(&["round", "start", "late", "--workers", "1"])?;
    let mut printed = BufReader::new(late.stderr.take().context("its standard error is a pipe")?).lines();
    let mut notice = printed.next_line().await?.context("it has printed nothing")?;
    // A slow machine may take long to deliver the reason.
    if notice.ends_with("no answer so far") {
        notice = printed.next_line().await?.context("it has given no reason")?;
    }
    ensure!(notice.starts_with("still waiting for ") && notice.contains("rounds"), "{notice}");
    cluster.client()?.delete_round(moving).await?;
    ensure!(late.wait().await?.success(), "{:?}", printed.next_line().await);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_full_of_abandoned_rounds_refuses_at_once_and_says_so() -> Result<()> {
    let cluster = Cluster::of(1, with_places(2)).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    for id in ["first", "second"] {
        client.start_round(id, &small()).await?;
    }
    eventually("the rounds count as abandoned", async || {
        ensure!(cluster.node(0).metric("silhouette_rounds_blocking").await? > 1.5, "they are still young");
        Ok(())
    })
    .await?;
    let refusal = refusal_of(&cluster, &small()).await?;
    assert_eq!((refusal.reason(), refusal.retry_after()), ("TOO_MANY_OPEN_ROUNDS", None));
    let status = control.run(&["cluster", "status"]).await?;
    ensure!(status.code == UNHEALTHY && format!("{status:?}").contains("round delete"), "{status:?}");

    control.run(&["round", "delete", "first", "--yes"]).await?.succeeded()?;
    control.healthy_status().await?;
    cluster.passed();
    Ok(())
}
