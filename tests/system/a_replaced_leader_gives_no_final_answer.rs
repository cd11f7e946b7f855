//! A leader that cannot confirm that it still leads sends callers elsewhere, and one whose disk hangs makes way.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::{FutureExt as _, future::join_all};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    keys::{SLOTS, has_key},
    needs,
    needs::Need,
    rounds::published,
    waiting::eventually,
    wire::{self, chunk, commit, header, pair, refused},
};
use silhouette_proto::v1;

#[tokio::test(flavor = "multi_thread")]
async fn no_call_is_refused_or_answered_from_its_outdated_state() -> Result<()> {
    let mut cluster = Cluster::with_links(3, Configuration::short_times()).await?;
    let (ready, _) = published(&cluster, "deleted-later", &RoundSpec::for_workers(1), 1).await?;
    let spec = RoundSpec::for_workers(1).deadline(Duration::from_millis(1));
    cluster.client()?.start_round("failed", &spec).await?;

    // With this election timeout, it never notices that it is cut off.
    let old = cluster.follower().await?;
    cluster.node_mut(old).kill()?;
    cluster.node(old).configure(&Configuration::short_times().number("raft.election_ticks", 10_000))?;
    cluster.node_mut(old).start().await?;
    cluster.settled().await?;
    let node = cluster.node(old).wire()?;
    let member_id = node.identity().await?.member_id;
    cluster.client()?.cluster().transfer_leader(Some(member_id.to_string().parse()?)).await?;
    let failed = cluster.client()?.get_round("failed").await?.uid;
    node.reaches(&failed.to_string(), v1::Phase::Failed).await?;
    let v1::Configuration { cluster_id, conf_index, .. } = node.configuration().await?;
    cluster.links()?.isolate(old);

    let successor = cluster.client_of(cluster.successor_of(old).await?)?;
    let new = successor.start_round("new", &RoundSpec::for_workers(1)).await?.uid.to_string();
    successor.delete_round(ready).await?;
    successor.delete_round(failed).await?;

    let (ready, failed, pairs) = (ready.to_string(), failed.to_string(), vec![pair("key", "value")]);
    let seal = async |uid: &str| node.rounds.clone().seal_round(v1::SealRoundRequest { round_uid: uid.into() }).await;
    let transfer = async |member_id| {
        let request = v1::TransferLeadershipRequest { cluster_id: cluster_id.clone(), member_id };
        node.cluster.clone().transfer_leadership(request).await
    };
    let change = v1::ChangeMembersRequest {
        cluster_id: cluster_id.clone(),
        expected_conf_index: conf_index + 1,
        changes: vec![v1::MemberChange { member_id: 9, action: v1::MemberAction::Promote.into() }],
        replaced_silent_ms: 0,
    };
    let shape = v1::GetShapeRequest {
        round: Some(v1::get_shape_request::Round::RoundUid(failed.clone())),
        ..Default::default()
    };
    let stream = vec![header(&new, "w0", [1; 16]), chunk(0, pairs.clone()), commit(1, &pairs)];
    let (mut rounds, mut retrieval, mut administration) =
        (node.rounds.clone(), node.retrieval.clone(), node.cluster.clone());
    let calls = [
        ("a batch for the new round", node.publish(&new, "w0", pairs.clone()).map(refused).boxed_local()),
        ("a stream for the new round", node.stream(stream).map(refused).boxed_local()),
        ("sealing the new round", seal(&new).map(refused).boxed_local()),
        (
            "deleting the new round",
            rounds
                .delete_round(v1::DeleteRoundRequest { round_uid: new.clone(), ..Default::default() })
                .map(refused)
                .boxed_local(),
        ),
        ("a repeated publication", node.publish(&ready, "w0", pairs.clone()).map(refused).boxed_local()),
        ("a late publication", node.publish(&ready, "w1", pairs.clone()).map(refused).boxed_local()),
        ("sealing a deleted round", seal(&ready).map(refused).boxed_local()),
        ("sealing a failed round that is deleted", seal(&failed).map(refused).boxed_local()),
        ("the shape of that round", retrieval.get_shape(shape).map(refused).boxed_local()),
        ("a transfer to itself", transfer(member_id).map(refused).boxed_local()),
        ("a transfer to an unknown member", transfer(9).map(refused).boxed_local()),
        ("a change of members", administration.change_members(change).map(refused).boxed_local()),
    ];
    let answers =
        join_all(calls.map(|(what, call)| call.map(move |refusal| (what, refusal.map(|it| it.reason))))).await;
    let wrong: Vec<_> =
        answers.iter().filter(|(_, reason)| !reason.as_ref().is_ok_and(|it| it == "NO_LEADER")).collect();
    ensure!(wrong.is_empty(), "{wrong:#?}");
    ensure!(node.status().await?.leader_id == member_id, "it has noticed that it was replaced");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_log_hangs_sends_callers_away() -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    let cluster = Cluster::with_links_and_syncs(3, Configuration::short_times()).await?;
    let old = cluster.leader().await?;
    let node = cluster.node(old).wire()?;
    cluster.syncs()?.hang(cluster.node(old).data())?;
    let hanging = tokio::spawn({
        let node = node.clone();
        async move { node.start("hanging", wire::spec(1)).await }
    });
    let successor = cluster.client_of(cluster.successor_of(old).await?)?;
    let uid = successor.start_round("new", &RoundSpec::for_workers(1)).await?.uid;

    let refusal = refused(node.publish(&uid.to_string(), "w0", vec![pair("key", "value")]).await)?;
    ensure!(refusal.reason == "NO_LEADER", "{refusal:?}");
    let endpoints = [old, (old + 1) % 3, (old + 2) % 3].map(|index| cluster.endpoints().remove(index));
    silhouette_client::Client::builder().endpoints(endpoints).build()?.publish(uid, "w0", [("key", "value")]).await?;
    hanging.abort();
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_hangs_while_it_destroys_a_key_hands_over() -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    let configuration = Configuration::short_times().time("readiness.apply_lag", Duration::from_secs(1));
    let cluster = Cluster::with_links_and_syncs(3, configuration).await?;
    let client = cluster.client()?;
    let deleted = client.start_round("deleted", &RoundSpec::for_workers(1)).await?.uid;
    let kept = client.start_round("kept", &RoundSpec::for_workers(2)).await?.uid;
    let old = cluster.leader().await?;
    cluster.syncs()?.hang(&cluster.node(old).data().join(SLOTS))?;
    client.delete_round(deleted).await?;
    eventually("the leader has overwritten the key", async || {
        ensure!(!has_key(cluster.node(old).data(), deleted)?, "it is still there");
        Ok(())
    })
    .await?;

    client.publish(kept, "w0", [("key", "value")]).await.context("no write succeeds")?;
    ensure!(cluster.leader().await? != old, "it still leads");
    cluster.syncs()?.release()?;
    cluster.settled().await?;
    cluster.passed();
    Ok(())
}
