//! The agent's readiness, metrics and log are true without any check, and say what is wrong.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_client::lists::SigningKey;
use silhouette_harness::{Agent, certificates::Certificates, configuration::Configuration, probe, waiting::eventually};

use crate::the_agent_checks_keys::{PATIENT, Provider, QUIET, domains};

const OFTEN: [&str; 2] = ["--refresh", "100ms"];

/// Waits until a metric has this value for the series `blocklist`.
async fn shows(agent: &Agent, name: &str, expected: u64) -> Result<()> {
    eventually(&format!("{name} is {expected}"), async || {
        let line = format!(r#"silhouette_agent_{name}{{series="blocklist"}} {expected}"#);
        let metrics = agent.get("/metrics").await?.body;
        ensure!(metrics.lines().any(|found| found == line), "{metrics}");
        Ok(())
    })
    .await
}

/// Waits until a series is not ready for this reason, and requires that its checks fail with the same.
async fn fails_with(agent: &Agent, series: &str, reason: &str) -> Result<()> {
    eventually(&format!("{series} is not ready, with {reason}"), async || {
        let response = agent.get("/readyz").await?;
        let readiness: Value = serde_json::from_str(&response.body)?;
        let mut lists = readiness["lists"].as_array().into_iter().flatten();
        let is_reported = lists.any(|list| list["series"] == series && list["error"]["reason"] == reason);
        ensure!(response.status == 503 && is_reported, "{readiness}");
        Ok(())
    })
    .await?;
    let failed = agent.check(series, &["other.example"]).await?.err().context("a check got verdicts")?;
    ensure!(failed.status == 503 && failed.reason == reason, "{failed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn it_starts_without_a_server_and_follows_lists_and_outages_without_checks() -> Result<()> {
    let mut provider = Provider::start().await?;
    provider.cluster.node_mut(0).kill()?;
    let key = provider.key.public_key().to_string();
    let arguments = [&["blocklist", "--public-key", &key, "--timeout", "3s"][..], &OFTEN].concat();
    let agent = Agent::start(&provider.cluster.endpoints(), &arguments).await?;
    agent.logs(&["not ready", "UNREACHABLE", "--endpoints"]).await?;
    assert_eq!((agent.get("/livez").await?.status, agent.get("/readyz").await?.status), (200, 503));

    provider.cluster.start_all().await?;
    agent.ready().await?;
    provider.cluster.all_ready().await?;
    provider.publish("blocklist", domains(2)?).await?;
    shows(&agent, "list_number", 2).await?;
    agent.logs(&[r#""ready""#, "blocklist/2"]).await?;

    provider.cluster.node_mut(0).process()?.pause()?;
    shows(&agent, "list_ready", 0).await?;
    shows(&agent, "list_number", 2).await?;
    provider.cluster.node_mut(0).process()?.resume()?;
    shows(&agent, "list_ready", 1).await?;
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_key_and_a_mistyped_series_are_logged_once_with_advice() -> Result<()> {
    let provider = Provider::start().await?;
    let (relay, calls) = provider.relay().await?;
    let wrong_key = SigningKey::generate()?.public_key().to_string();
    for named in [&["blocklist", "blocklost"][..], &["--copy", "blocklist", "--copy", "blocklost"]] {
        let arguments = [named, &["--public-key", &wrong_key, "--no-discovery"], &OFTEN, &PATIENT].concat();
        let agent = Agent::start(&[relay.endpoint().to_owned()], &arguments).await?;
        fails_with(&agent, "blocklist", "LIST_NOT_SIGNED").await?;
        fails_with(&agent, "blocklost", "ROUND_NOT_FOUND").await?;
        agent.logs(&["not ready", "blocklist", "check --public-key"]).await?;
        agent.logs(&["not ready", "blocklost", "check the name of the series"]).await?;

        let before = calls.counts()["GetShape"];
        let has_retried = async || (calls.counts()["GetShape"] > before + 10).then_some(()).context("it has not");
        eventually("the agent has asked again and again", has_retried).await?;
        assert_eq!(agent.log()?.matches("not ready").count(), 2, "{}", agent.log()?);
    }
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_of_one_series_is_not_accepted_for_another() -> Result<()> {
    let provider = Provider::start().await?;
    provider.publish("ads", domains(1)?).await?;
    let ads = format!("--public-key=ads={}", provider.key.public_key());
    let blocklist = format!("--public-key=blocklist={}", SigningKey::generate()?.public_key());
    let arguments = [&["ads", "blocklist", &ads, &blocklist][..], &PATIENT].concat();
    let agent = Agent::start(&provider.cluster.endpoints(), &arguments).await?;
    fails_with(&agent, "blocklist", "LIST_NOT_SIGNED").await?;
    ensure!(agent.check("ads", &["phishing.example"]).await??.verdicts[0].is_listed());
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_list_with_closed_downloads_is_refused_with_advice() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let provider = Provider { cluster, key: SigningKey::generate()? };
    provider.publish("blocklist", domains(1)?).await?;
    let grants = "grants: [{anyone: true, role: reader, series: [blocklist]}]";
    certificates.change_access(&provider.cluster.control(), "grants: []", grants).await?;
    let authority = certificates.path("ca.crt").display().to_string();
    let stranger = ["--cacert", authority.as_str()];

    let querying = provider.agent(&[&["blocklist"], &stranger, &PATIENT]).await?;
    ensure!(querying.check("blocklist", &["phishing.example"]).await??.verdicts[0].is_listed());
    let key = provider.key.public_key().to_string();
    let arguments = [&["--copy", "blocklist", "--public-key", &key][..], &stranger, &PATIENT].concat();
    let copying = Agent::start(&provider.cluster.endpoints(), &arguments).await?;
    copying.logs(&["not ready", "--copy", "--public-downloads"]).await?;
    ensure!(copying.check("blocklist", &["other.example"]).await?.is_err_and(|failed| failed.status == 503));
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_stops_being_ready_when_it_expires_between_two_refreshes() -> Result<()> {
    let provider = Provider::start().await?;
    let series = provider.cluster.client()?.series("blocklist");
    series.publish_hashed(domains(2)?).sign_with(provider.key.clone()).valid_for(Duration::from_secs(10)).await?;
    let signature = series.newest().await?.hashed.and_then(|list| list.signature).context("it is not signed")?;
    let expiry = signature.expires_at.duration_since(SystemTime::UNIX_EPOCH)?.as_secs();
    let (querying, copying) = tokio::try_join!(
        provider.agent(&[&["blocklist"], &QUIET, &PATIENT]),
        provider.agent(&[&["--copy", "blocklist"], &QUIET, &PATIENT])
    )?;
    for agent in [querying, copying] {
        fails_with(&agent, "blocklist", "LIST_EXPIRED").await?;
        shows(&agent, "list_ready", 0).await?;
        shows(&agent, "list_expiry_timestamp_seconds", expiry).await?;
    }
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_send_nothing_and_their_own_address_checks_no_keys() -> Result<()> {
    let provider = Provider::start().await?;
    let (relay, calls) = provider.relay().await?;
    let arguments: [&[&str]; 3] = [&["blocklist", "--listen-probes", "127.0.0.1:0"], &QUIET, &PATIENT];
    let agent = provider.agent_at(relay.endpoint(), &arguments).await?;
    let (probes, before) = (agent.probe_address()?, calls.counts());
    for path in ["/readyz", "/livez", "/metrics"] {
        // A kubelet names the pod's address.
        let request = format!("GET {path} HTTP/1.1\r\nHost: pod.example:7607\r\n\r\n");
        ensure!(probe::exchange(probes, &request).await?.is_ok() && agent.get(path).await?.is_ok(), "{path}");
        let head = probe::exchange(probes, &request.replace("GET", "HEAD")).await?;
        ensure!(head.is_ok() && head.body.is_empty(), "HEAD {path}: {}", head.status);
    }
    let body = json!({ "keys": ["phishing.example"] }).to_string();
    let head = "POST /v1/lists/blocklist/check HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json";
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    assert_eq!(probe::exchange(probes, &request).await?.status, 404);
    assert_eq!(calls.counts(), before);
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_are_the_same_whatever_the_verdicts() -> Result<()> {
    let provider = Provider::start().await?;
    let mut pages = Vec::new();
    for keys in [&["phishing.example"][..], &["other.example", "#top"]] {
        let agent = provider.agent(&[&["blocklist"], &QUIET, &PATIENT]).await?;
        agent.check("blocklist", keys).await??;
        let metrics = agent.get("/metrics").await?;
        ensure!(metrics.metric("silhouette_agent_checks_total", &[])? > 0.0, "{}", metrics.body);
        pages.push(metrics.body);
    }
    assert_eq!(pages[0], pages[1]);
    provider.cluster.passed();
    Ok(())
}
