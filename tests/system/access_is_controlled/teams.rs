//! Teams that share a cluster neither use up each other's resources nor see each other's rounds.

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use prost::Message as _;
use silhouette_client::RoundSpec;
use silhouette_harness::{
    certificates::Certificates,
    configuration::Configuration,
    rounds::large_spec,
    waiting::eventually,
    wire::{refused, spec},
};
use silhouette_proto::v1;
use tonic_prost::ProstCodec;

use super::{allow_pods, anonymous, secured, token, with_token};

#[tokio::test(flavor = "multi_thread")]
async fn a_team_cannot_take_more_storage_than_its_grant_allows() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let (control, all) = (cluster.control(), cluster.client()?);
    let pod = allow_pods(&certificates, &control).await?;
    let one_round = all.start_round("team-b/0", &large_spec(1)).await?.reserved_bytes;
    let budget = format!("worker: 'w{{completion}}', rounds: ['team-a/*'], storage: {}", one_round * 5 / 2);
    certificates.change_access(&control, "worker: 'w{completion}'", &budget).await?;
    let team = certificates.client(cluster.endpoints()).token_file(&pod).build()?;
    let start = async |number: usize| team.start_round(format!("team-a/{number}"), &large_spec(1)).await;
    eventually("every node has the grant", async || {
        for endpoint in cluster.endpoints() {
            let client = certificates.client(vec![endpoint]).discover_members(false).token_file(&pod).build()?;
            ensure!(client.list_rounds().await?.is_empty(), "it sees the other team's round");
        }
        Ok(())
    })
    .await?;

    let (started, refused): (Vec<_>, Vec<_>) = join_all((0..8).map(start)).await.into_iter().partition(Result::is_ok);
    ensure!(started.len() == 2, "{} rounds were started", started.len());
    for error in refused.into_iter().filter_map(Result::err) {
        ensure!(error.reason() == "MEMORY_BUDGET_EXCEEDED" && error.to_string().contains("team-a/*"), "{error}");
    }
    all.start_round("team-b/1", &large_spec(1)).await.context("the other team is refused, too")?;
    let first = started.into_iter().flatten().next().context("there are two")?;
    team.start_round(first.id.as_str(), &large_spec(1)).await.context("a repeated start is refused")?;
    all.delete_round(first.uid).await?;
    start(8).await.context("a deleted round still counts")?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_in_a_crash_loop_leaves_rounds_for_the_others() -> Result<()> {
    let limits = Configuration::short_times().number("rounds.max_open_rounds", 4).number("rounds.max_rounds", 8);
    let (cluster, certificates) = Certificates::cluster(1, limits).await?;
    let arguments = ["--role", "coordinator", "--rounds", "team-a/*", "--open-rounds", "2"];
    let token = certificates.token(&cluster.control(), "team-a", &arguments).await?;
    let (team, all) = (certificates.client(cluster.endpoints()).token_file(token).build()?, cluster.client()?);
    let small = RoundSpec::for_workers(1).max_pairs(1_000);
    let start = async |number: usize| team.start_round(format!("team-a/{number}"), &small).await;

    let (started, refused): (Vec<_>, Vec<_>) = join_all((0..6).map(start)).await.into_iter().partition(Result::is_ok);
    ensure!(started.len() == 2, "{} rounds were started", started.len());
    for error in refused.into_iter().filter_map(Result::err) {
        ensure!(error.reason() == "TOO_MANY_OPEN_ROUNDS" && error.to_string().contains("team-a/*"), "{error}");
    }
    all.start_round("team-b/1", &small).await.context("the other team is refused, too")?;

    // Half of the open rounds means half of all rounds.
    let finish = async |round: silhouette_client::Round| {
        all.publish(round.uid, "w0", [("key", "value")]).await?;
        anyhow::Ok(all.wait(round.uid).await?)
    };
    for round in started {
        finish(round?).await?;
    }
    for number in 6..8 {
        finish(start(number).await?).await?;
    }
    let refusal = start(8).await.err().context("it has a fifth round")?;
    ensure!(refusal.reason() == "TOO_MANY_ROUNDS" && refusal.to_string().contains("team-a/*"), "{refusal}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn status_and_diagnostics_name_no_round_of_another_team() -> Result<()> {
    let (mut cluster, certificates) = secured().await?;
    let away = cluster.follower().await?;
    let leader = cluster.leader().await?;
    // The leader then lists the rounds that this member lacks.
    cluster.node_mut(away).kill()?;
    let client = cluster.client()?;
    for id in ["team-a/ours", "team-b/theirs"] {
        silhouette_harness::rounds::published_by(&client, id, &RoundSpec::for_workers(1), 1).await?;
    }
    let token = token(&cluster, &certificates, &["--role", "administrator", "--rounds", "team-a/*"]).await?;
    let mut node = anonymous(&cluster, &certificates, leader)?.cluster;
    let status = node.get_status(with_token(v1::GetStatusRequest::default(), &token)?).await?.into_inner();
    let diagnostics = node.get_diagnostics(with_token(v1::GetDiagnosticsRequest {}, &token)?).await?.into_inner();
    for answer in [status.encode_to_vec(), diagnostics.encode_to_vec()] {
        let text = String::from_utf8_lossy(&answer);
        ensure!(text.contains("team-a/ours") && !text.contains("team-b"), "{text}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn health_watches_do_not_take_the_place_of_workers() -> Result<()> {
    let limits = Configuration::short_times().number("limits.watches", 2).number("limits.public_streams", 2);
    let (cluster, certificates) = Certificates::cluster(1, limits).await?;
    let mut stranger = tonic::client::Grpc::new(anonymous(&cluster, &certificates, 0)?.channel);
    let mut watch_health = async || {
        stranger.ready().await.map_err(|error| tonic::Status::from_error(error.into()))?;
        let (request, path) = (tonic::Request::new(()), "/grpc.health.v1.Health/Watch".try_into());
        let path = path.map_err(|_| tonic::Status::internal("the path is invalid"))?;
        stranger.server_streaming::<(), (), _>(request, path, ProstCodec::default()).await
    };
    let _open = [watch_health().await?, watch_health().await?];
    let refusal = refused(watch_health().await)?;
    ensure!(refusal.message.contains("limits.public_streams"), "{refusal:?}");
    let mut worker = cluster.node(0).wire()?;
    let round_uid = worker.start("watched", spec(1)).await?.round_uid;
    worker.rounds.watch_round(v1::WatchRoundRequest { round_uid, ..Default::default() }).await?;
    cluster.passed();
    Ok(())
}
