//! What was revoked stays out, at every node and in the middle of a call.

use std::{fs, time::SystemTime};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    certificates::{Certificates, all_report},
    cluster::Cluster,
    configuration::Configuration,
    rounds::published_by,
    waiting::eventually,
    wire::{chunk, commit, header, pair, refused, spec},
};
use silhouette_proto::v1;
use silhouette_tls::{Certificate, Revocation};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};

use super::{anonymous, id_of, reason, secured, token, with_token};

/// The status that ends a stream.
async fn end_of<T>(mut stream: Streaming<T>) -> Result<(), Status> {
    while stream.message().await?.is_some() {}
    Ok(())
}

fn certificate(certificates: &Certificates, file: &str) -> Result<Certificate> {
    Ok(Certificate::read_all(file, &fs::read(certificates.path(file))?)?.swap_remove(0))
}

async fn all_refuse(cluster: &Cluster, certificates: &Certificates, token: &str) -> Result<()> {
    for index in 0..cluster.nodes().len() {
        let reason = reason(&anonymous(cluster, certificates, index)?, "Rounds/ListRounds", Some(token)).await?;
        ensure!(reason.as_deref() == Some("UNAUTHENTICATED"), "node {index} answers {reason:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_ends_open_streams_at_every_node() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let (all, pairs) = (cluster.node(0).wire()?, vec![pair("k", "v")]);
    let round = all.start("open", spec(3)).await?.round_uid;
    let (mut open, mut ids) = (Vec::new(), Vec::new());
    for index in 0..3 {
        let worker = format!("w{index}");
        let token = token(&cluster, &certificates, &["--worker", &worker]).await?;
        let mut rounds = anonymous(&cluster, &certificates, index)?.rounds;
        let (parts, sent) = mpsc::unbounded_channel();
        parts.send(header(&round, &worker, [7; 16]))?;
        let upload = rounds.publish_values(with_token(UnboundedReceiverStream::new(sent), &token)?).await?;
        let watch = v1::WatchRoundRequest { round_uid: round.clone(), ..Default::default() };
        open.push((parts, upload.into_inner(), rounds.watch_round(with_token(watch, &token)?).await?.into_inner()));
        ids.push(id_of(&token)?);
    }
    ensure!(cluster.client()?.cluster().revoke(&ids).await?, "nothing was new");
    for (parts, upload, watch) in open {
        // The node may have closed the stream already.
        parts.send(chunk(0, pairs.clone())).and_then(|()| parts.send(commit(1, &pairs))).ok();
        for refusal in [refused(end_of(upload).await)?, refused(end_of(watch).await)?] {
            ensure!(refusal.reason == "UNAUTHENTICATED" && refusal.message.contains("was revoked"), "{refusal:?}");
        }
    }
    let published = all.round(&round).await?.workers_published;
    ensure!(published == 0, "{published} workers have published");
    ensure!(!cluster.client()?.cluster().revoke(&ids).await?, "a repeated revocation is new");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn revocations_survive_restarts_and_reach_a_node_by_snapshot() -> Result<()> {
    let short_log = Configuration::short_times().number("raft.compact_entries", 30).number("raft.keep_entries", 2);
    let (mut cluster, certificates) = Certificates::cluster(3, short_log).await?;
    let token = token(&cluster, &certificates, &["--role", "reader"]).await?;
    let (away, client) = (cluster.follower().await?, cluster.client()?);
    cluster.node_mut(away).kill()?;
    client.cluster().revoke(&[id_of(&token)?]).await?;
    // More entries than the log keeps.
    let mut wire = cluster.node((away + 1) % 3).wire()?;
    let cluster_id = wire.identity().await?.cluster_id;
    for number in 0..100_u64 {
        let request = v1::RevokeRequest { cluster_id: cluster_id.clone(), entries: vec![format!("a{number:015x}")] };
        // A node refuses a revocation if the previous one takes effect during the call.
        if let Err(status) = wire.cluster.revoke(request.clone()).await {
            let refusal = refused::<()>(Err(status))?;
            ensure!(refusal.reason == "BUSY", "{refusal:?}");
            wire.cluster.revoke(request).await?;
        }
    }
    cluster.node_mut(away).start().await?;
    all_report(&cluster, "it has all revocations", |tls| tls.revocations == 101).await?;
    let installed = cluster.node(away).metric("silhouette_raft_snapshots_installed_total").await?;
    ensure!(installed > 0.0, "it has caught up from the log");
    all_refuse(&cluster, &certificates, &token).await?;

    // Each node alone, so that it cannot learn them from another.
    for index in 0..3 {
        cluster.node_mut(index).stop().await?;
    }
    for index in 0..3 {
        cluster.node_mut(index).start().await?;
        let reason = reason(&anonymous(&cluster, &certificates, index)?, "Retrieval/GetShape", Some(&token)).await?;
        ensure!(reason.as_deref() == Some("UNAUTHENTICATED"), "node {index} answers {reason:?} after a restart");
        cluster.node_mut(index).kill()?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_old_rules_is_named_and_lets_no_revoked_caller_write() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let token = token(&cluster, &certificates, &["--worker", "w0"]).await?;
    let behind = cluster.follower().await?;
    for node in cluster.nodes().iter().filter(|node| node.name() != cluster.node(behind).name()) {
        let file = certificates.path(node.name()).join("access.yaml");
        fs::write(&file, fs::read_to_string(&file)?.replace("revoked: []", &format!("revoked: [{}]", id_of(&token)?)))?;
    }
    let member = cluster.node(behind).wire()?.identity().await?.member_id;
    eventually("the status names the node", async || {
        let status = cluster.control().run(&["cluster", "status"]).await?;
        ensure!(status.stdout.contains(&format!("member/{member}: its access rules differ")), "{status:?}");
        Ok(())
    })
    .await?;
    let request = v1::StartRoundRequest { round_id: "smuggled".to_owned(), spec: Some(spec(1)), ..Default::default() };
    let refusal =
        refused(anonymous(&cluster, &certificates, behind)?.rounds.start_round(with_token(request, &token)?).await)?;
    ensure!(refusal.reason == "UNAUTHENTICATED", "{refusal:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_node_gets_no_more_data() -> Result<()> {
    let (mut cluster, certificates) = secured().await?;
    let revoked = cluster.follower().await?;
    let (name, other) = (cluster.node(revoked).name().to_owned(), cluster.node((revoked + 1) % 3).name().to_owned());
    cluster.call_with(Some(certificates.path(&other)));
    let client = cluster.client()?;
    // Only the others have the revocation, as if the node's owner had removed it.
    let entry = Revocation::Holder {
        name: name.clone(),
        until: certificate(&certificates, &format!("{name}/tls.crt"))?.not_before,
    };
    for node in cluster.nodes().iter().filter(|node| node.name() != name) {
        let file = certificates.path(node.name()).join("access.yaml");
        fs::write(&file, fs::read_to_string(&file)?.replace("revoked: []", &format!("revoked: ['{entry}']")))?;
        eventually("it has read the file", async || {
            ensure!(node.log()?.contains("using the new TLS files"), "it has not");
            Ok(())
        })
        .await?;
    }
    let leader = cluster.node(cluster.leader().await?).wire()?;
    let before = leader.status().await?.last_index;
    published_by(&client, "later", &RoundSpec::for_workers(1), 1).await?;
    eventually("the status says why the node is cut off", async || {
        let status = cluster.control().run(&["cluster", "status"]).await?;
        ensure!(
            status.stdout.contains("its certificate is revoked") && !status.stdout.contains("can reach"),
            "{status:?}"
        );
        Ok(())
    })
    .await?;
    let received = cluster.node(revoked).wire()?.status().await?.last_index;
    ensure!(received <= before, "it has received entries up to {received}, and was revoked at {before}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn revocations_that_could_not_be_survived_are_refused() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let holder = |name: &str, until| Revocation::Holder { name: name.to_owned(), until }.to_string();
    for (entry, complaint) in [
        (certificate(&certificates, "ca.crt")?.fingerprint.to_string(), "would revoke every node"),
        (holder("spiffe://silhouette/silhouette/node", SystemTime::now()), "would revoke every node"),
        ("node1@2099-01-01T00:00:00Z".to_owned(), "is in the future"),
        ("worker-w0".to_owned(), "is not the SHA-256 fingerprint"),
    ] {
        let error = cluster.client()?.cluster().revoke(&[entry]).await.err().context(complaint)?;
        ensure!(error.to_string().contains(complaint), "{error}");
    }
    // A token that is sent in place of its id stays valid, so it must not be logged.
    let mistaken = token(&cluster, &certificates, &["--role", "reader"]).await?.trim().to_owned();
    ensure!(cluster.client()?.cluster().revoke(std::slice::from_ref(&mistaken)).await.is_err(), "it is an entry");
    let limited = token(&cluster, &certificates, &["--role", "administrator", "--rounds", "team-a/*"]).await?;
    let reason = reason(&anonymous(&cluster, &certificates, 0)?, "Cluster/Revoke", Some(&limited)).await?;
    ensure!(reason.as_deref() == Some("FORBIDDEN"), "one team may revoke the callers of another: {reason:?}");
    all_report(&cluster, "nothing was revoked", |tls| tls.revocations == 0).await?;
    for node in cluster.nodes() {
        ensure!(!node.log()?.contains(&mistaken), "the token is in the log of {}", node.name());
    }
    cluster.passed();
    Ok(())
}
