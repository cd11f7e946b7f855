//! Each change and each refusal leaves one line, which says who asked and nothing about any pair.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    certificates::Certificates, cluster::Cluster, configuration::Configuration, waiting::eventually, wire::refused,
};
use silhouette_proto::v1;

use super::{
    anonymous,
    company::{Authority, request},
    id_of, reason, token, with_token,
};

/// The audit lines of all nodes.
fn lines(cluster: &Cluster) -> Result<Vec<Value>> {
    let logs = cluster.nodes().iter().map(silhouette_harness::node::Node::log).collect::<Result<String>>()?;
    Ok(logs
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .filter(|line: &Value| line["target"] == "audit")
        .collect())
}

/// Waits for the only line with this action and outcome.
async fn line(cluster: &Cluster, action: &str, outcome: &str) -> Result<Value> {
    eventually(&format!("{action} has a line with {outcome}"), async || {
        let all = lines(cluster)?;
        let found: Vec<_> = all.iter().filter(|line| line["action"] == action && line["outcome"] == outcome).collect();
        ensure!(found.len() == 1, "{all:#?}");
        Ok(found[0].clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_and_refusals_are_recorded_at_any_log_level_and_lookups_are_not() -> Result<()> {
    let (cluster, certificates) =
        Certificates::cluster(3, Configuration::short_times().set("log.level", "error".into())).await?;
    let follower = cluster.follower().await?;
    let endpoint = cluster.endpoints().remove(follower);
    let worker_token = token(&cluster, &certificates, &["--worker", "007"]).await?;
    fs::write(certificates.path("worker.token"), &worker_token)?;
    let worker = certificates
        .client(vec![endpoint])
        .discover_members(false)
        .token_file(certificates.path("worker.token"))
        .build()?;

    // This starts the round, although the publication is refused.
    let (spec, twice) = (RoundSpec::for_workers(1), [("secret-key", "secret-value"), ("secret-key", "other")]);
    ensure!(worker.start_and_publish("2026", &spec, "007", twice).await.is_err(), "a key may occur twice");
    let uid = worker.start_and_publish("2026", &spec, "007", [("secret-key", "secret-value")]).await?.round;
    worker.wait(uid).await?;
    worker.get_many(uid, ["secret-key"]).mode(Mode::Pir).await?;
    let mut rounds = anonymous(&cluster, &certificates, follower)?.rounds;
    let delete = || v1::DeleteRoundRequest { round_uid: uid.to_string(), ..Default::default() };
    refused(rounds.delete_round(with_token(delete(), &worker_token)?).await)?;
    rounds
        .delete_round(with_token(delete(), &token(&cluster, &certificates, &["--role", "coordinator"]).await?)?)
        .await?;

    let deleted = line(&cluster, "DeleteRound", "OK").await?;
    ensure!(deleted["caller"] == "token:coordinator" && deleted["round"] == "2026", "{deleted}");
    let denied = line(&cluster, "DeleteRound", "FORBIDDEN").await?;
    ensure!(denied["caller"] == "token:worker/007" && denied["round"] == "2026", "{denied}");
    ensure!(denied["credential"] == id_of(&worker_token)?, "{denied}");
    ensure!(denied["address"].is_string() && denied["address"] == deleted["address"], "the leader names the follower");
    line(&cluster, "StartRound", "OK").await?;
    // The command first asks whether the round exists, which does not count as a refusal.
    cluster.control().run(&["round", "start", "next", "--workers", "1"]).await?.succeeded()?;
    let all = lines(&cluster)?;
    ensure!(all.iter().all(|line| line["action"] != "GetRound"), "{all:#?}");
    let published: Vec<_> =
        all.iter().filter(|line| line["action"] == "PublishBatch" && line["outcome"] == "OK").collect();
    ensure!(published.len() == 1 && published[0]["round"] == "2026" && published[0]["worker"] == "007", "{all:#?}");
    let text = serde_json::to_string(&all)?;
    for absent in ["secret-", "c2VjcmV0", worker_token.trim(), "Query", "GetHint", "GetShape", "WatchRound", "pairs"] {
        ensure!(!text.contains(absent), "{absent} is in {all:#?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_needs_a_workers_rights_and_has_the_lines_of_the_separate_calls() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(3, Configuration::short_times()).await?;
    let follower = cluster.endpoints().remove(cluster.follower().await?);
    let client = async |name, arguments: &[&str]| {
        let token = certificates.token(&cluster.control(), name, arguments).await?;
        anyhow::Ok(certificates.client(vec![follower.clone()]).discover_members(false).token_file(token).build()?)
    };
    let (worker, spec) = (client("worker", &["--worker=w0", "--rounds=ours-*"]).await?, RoundSpec::for_workers(2));
    let (published, _waiting) = worker.exchange("ours-1", &spec, "w0", [("secret-key", "1")]).publish().await?;
    // The round still lacks a worker.
    for action in ["StartRound", "PublishBatch"] {
        let line = line(&cluster, action, "OK").await?;
        ensure!(line["caller"] == "token:worker/w0" && line["round"] == "ours-1", "{line}");
    }

    let reader = client("reader", &["--role=reader"]).await?;
    for (client, id, name) in [(&worker, "ours-1", "w1"), (&worker, "theirs", "w0"), (&reader, "ours-1", "w1")] {
        let refused = client.exchange(id, &spec, name, [("other", "1")]).await.err().context("it may publish")?;
        ensure!(refused.reason() == "FORBIDDEN", "{refused}");
    }
    ensure!(worker.get_round(published.round).await?.workers_published == 1);
    ensure!(!serde_json::to_string(&lines(&cluster)?)?.contains("secret-"));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_refusals_is_counted_and_hides_no_change() -> Result<()> {
    const REFUSALS: u32 = 200;
    let configuration = Configuration::short_times().number("log.audit_refusals_per_second", 2);
    let (cluster, certificates) = Certificates::cluster(1, configuration).await?;
    let stranger = certificates.path("stranger");
    fs::create_dir(&stranger)?;
    fs::copy(certificates.path("ca.crt"), stranger.join("ca.crt"))?;
    Authority::root("Stranger")?.issue(&request(&["a.example"])?, &stranger.join("tls"))?;
    cluster.control().with_certificate(Some(stranger)).run(&["round", "list", "--timeout", "1s"]).await?;
    let handshake = eventually("the handshake has a line", async || {
        lines(&cluster)?.into_iter().find(|line| line["action"] == "Handshake").context("there is none")
    })
    .await?;
    ensure!(handshake["address"].as_str().is_some_and(|address| address.starts_with("127.")), "{handshake}");

    let (wire, client) = (anonymous(&cluster, &certificates, 0)?, cluster.client()?);
    let skipped = async || cluster.node(0).metric("silhouette_log_audit_refusals_skipped_total").await;
    let skipped_before = skipped().await?;
    for number in 0..REFUSALS {
        reason(&wire, "Rounds/ListRounds", None).await?;
        if number % 10 == 0 {
            client.start_round(format!("r{number}"), &RoundSpec::for_workers(1).max_pairs(1)).await?;
        }
    }
    let skipped = skipped().await? - skipped_before;
    ensure!(skipped > 0.0, "every refusal has a line");
    eventually("all are accounted for", async || {
        let all = lines(&cluster)?;
        let count = |action: &str| all.iter().filter(|line| line["action"] == action).count() as u32;
        ensure!(count("StartRound") == REFUSALS / 10, "changes are missing: {all:#?}");
        ensure!(count("ListRounds") + skipped as u32 == REFUSALS, "{skipped} were skipped: {all:#?}");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}
