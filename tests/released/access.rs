//! A released cluster with TLS, and its folder of certificates, keep working while the nodes are updated.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, RoundSpec};
use silhouette_harness::{
    binaries::Version,
    certificates::Certificates,
    cluster::{Cluster, with_certificate},
    configuration::Configuration,
    rounds::published_by,
};

use super::mixed_versions::make_leader;

/// Forms a cluster with the released programs, and issues a worker's token with them.
async fn secured_cluster() -> Result<(Cluster, Certificates, PathBuf)> {
    let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
    (0..3).for_each(|index| cluster.node_mut(index).change_version(Version::Released));
    let certificates = Certificates::create_with(Version::Released, &cluster).await?;
    certificates.form(&mut cluster, &Configuration::short_times()).await?;
    let released = cluster.control().of_version(Version::Released);
    let token = certificates.token(&released, "w0", &["--worker", "w0", "--rounds", "ours-*"]).await?;
    Ok((cluster, certificates, token))
}

/// Checks that a worker with that token may publish this round, and no round of others.
async fn has_its_rights(worker: &Client, round: &str) -> Result<()> {
    published_by(worker, round, &RoundSpec::for_workers(1), 1).await?;
    let error = worker.start_round("theirs", &RoundSpec::for_workers(1)).await.err().context("it has more rights")?;
    ensure!(error.reason() == "FORBIDDEN", "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_hold_between_nodes_of_both_versions() -> Result<()> {
    let (mut cluster, certificates, token) = secured_cluster().await?;
    for updated in 0..3 {
        cluster.node_mut(updated).stop().await?;
        cluster.node_mut(updated).change_version(Version::Current);
        cluster.node_mut(updated).start().await?;
        cluster.settled().await?;
        // Each version leads in turn, so that calls are forwarded in both directions.
        for leader in [0, 2] {
            make_leader(&cluster, leader).await?;
            let follower = cluster.endpoints().remove(2 - leader);
            let worker = certificates.client(vec![follower]).discover_members(false).token_file(&token).build()?;
            has_its_rights(&worker, &format!("ours-{updated}-{leader}")).await?;
        }
    }

    let logs = cluster.nodes().iter().map(silhouette_harness::node::Node::log).collect::<Result<String>>()?;
    let line = r#""action":"StartRound","round":"ours-0-2""#;
    ensure!(logs.matches(line).count() == 1, "a forwarded call must have one line in the audit log");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_tokens_stay_valid_and_released_certificates_can_be_revoked() -> Result<()> {
    let (mut cluster, certificates, token) = secured_cluster().await?;
    let (control, released) = (cluster.control(), cluster.control().of_version(Version::Released));

    // The certificate is renewed, and its holder keeps a copy of the first.
    certificates.run(&released, &["create", "--client", "worker/gone", "--valid-for", "20m"]).await?.succeeded()?;
    let laptop = cluster.folder().join("laptop");
    std::fs::create_dir(&laptop)?;
    for file in ["ca.crt", "tls.crt", "tls.key"] {
        std::fs::copy(certificates.path("worker-gone").join(file), laptop.join(file))?;
    }
    certificates.run(&released, &["create"]).await?.succeeded()?;

    (0..3).for_each(|index| cluster.node_mut(index).change_version(Version::Current));
    cluster.restart_all().await?;
    cluster.settled().await?;
    has_its_rights(&certificates.client(cluster.endpoints()).token_file(&token).build()?, "ours-1").await?;

    certificates.run(&control, &["revoke", "worker-gone", "--yes"]).await?.succeeded()?;
    for endpoint in cluster.endpoints() {
        let client = Client::builder().endpoint(endpoint).discover_members(false);
        let error =
            with_certificate(client, &laptop).build()?.list_rounds().await.err().context("the old copy works")?;
        ensure!(error.reason() == "UNAUTHENTICATED", "{error}");
    }
    cluster.passed();
    Ok(())
}
