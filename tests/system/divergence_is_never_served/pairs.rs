//! Damaged pairs: a member whose data differs from the log is fenced, and the others continue without it.

use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};
use prost::Message as _;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    binaries::binary,
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    rounds::{check_answers, random_pairs},
    waiting::eventually,
    wire::{Wire, pair, refused, spec},
};
use silhouette_proto::v1;
use silhouette_tests::system::{checkers::Checkers, damage::flip_byte_of_pairs};

use super::{HalfPublished, half_published, shredded_round};

/// Waits until a node is fenced and says so everywhere; it still reports its identity and its cluster.
async fn is_fenced(node: &Node) -> Result<()> {
    let wire = node.wire()?;
    let member = wire.identity().await?.member_id.to_string();
    eventually(&format!("{} refuses calls", node.name()), async || {
        let refusal = refused(wire.rounds.clone().list_rounds(v1::ListRoundsRequest::default()).await)?;
        ensure!(refusal.reason == "FENCED", "it says {refusal:?}");
        ensure!(refusal.metadata["memberId"] == member, "{refusal:?}");
        ensure!(refusal.message.contains("cluster add --replaces"), "it does not say what to do: {refusal:?}");
        Ok(())
    })
    .await?;
    for refusal in refusals(&wire).await? {
        ensure!(refusal == "FENCED", "it says {refusal}");
    }
    node.unready_because("[-]not-fenced").await?;
    ensure!(node.probe("/livez").await?.is_ok(), "a restart would not help");
    let status = eventually("the node holds nothing", async || {
        let status = wire.status().await?;
        ensure!(status.rounds_held == 0, "it holds rounds");
        Ok(status)
    })
    .await?;
    ensure!(status.fence.contains("its pairs of round"), "its status says {:?}", status.fence);
    ensure!(wire.configuration().await?.members.len() == 3, "it still knows its cluster");
    eventually("the metric says so", async || {
        ensure!(node.metric("silhouette_member_fenced").await? > 0.0, "it does not");
        Ok(())
    })
    .await
}

/// Waits until the leader no longer counts a member as a holder of this round.
async fn holds_nothing(cluster: &Cluster, index: usize, round: &str) -> Result<()> {
    let member = cluster.node(index).wire()?.identity().await?.member_id;
    eventually("the leader knows that the node no longer holds the round", async || {
        let status = cluster.node(cluster.leader().await?).wire()?.status().await?;
        let of = status.progress.iter().find(|of| of.member_id == member).context("it is a member")?;
        ensure!(of.missing_round_ids.iter().any(|missing| missing == round) && !of.caught_up, "{of:?}");
        ensure!(status.rounds_at_risk == 0, "two of three hold every round");
        Ok(())
    })
    .await
}

/// Reasons for which a node refuses reads, writes and lookups.
async fn refusals(wire: &Wire) -> Result<[String; 3]> {
    let Err(start) = wire.start("other", spec(1)).await else { bail!("it started a round") };
    let round = Some(v1::get_round_request::Round::RoundId("r".to_owned()));
    let read = refused(wire.rounds.clone().get_round(v1::GetRoundRequest { round, ..Default::default() }).await)?;
    let round = Some(v1::get_shape_request::Round::RoundId("r".to_owned()));
    let shape = refused(wire.retrieval.clone().get_shape(v1::GetShapeRequest { round, ..Default::default() }).await)?;
    Ok([refused::<()>(Err(start))?.reason, read.reason, shape.reason])
}

/// Replaces the first worker's pairs at a stopped node with others, properly encrypted.
fn rewrite_pairs(node: &Node, round: &HalfPublished) -> Result<()> {
    let others = random_pairs(&mut fastrand::Rng::with_seed(99), round.early.len());
    let pairs = others.into_iter().map(|(key, value)| pair(key, value)).collect();
    let chunk = tempfile::NamedTempFile::new()?;
    std::fs::write(&chunk, v1::PublishChunk { sequence: 0, pairs }.encode_to_vec())?;
    let output = Command::new(binary("examples/replace_chunk")?)
        .arg(node.data())
        .args([round.uid.to_string(), "early".to_owned(), hex::encode(round.upload)])
        .arg(chunk.path())
        .output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(())
}

/// Checks that the round is Ready without the fenced nodes, and all others answer correctly.
async fn is_served_by_the_others(cluster: &Cluster, round: &HalfPublished, fenced: &[usize]) -> Result<()> {
    for index in (0..3).filter(|index| !fenced.contains(index)) {
        let client = cluster.client_of(index)?;
        eventually("a node that is not fenced serves the round", async || {
            check_answers(&client, round.uid, &round.all(), Mode::Pir).await
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_pairs_are_damaged_is_fenced_until_it_is_replaced() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let (earlier, earlier_pairs) = shredded_round(&cluster, &client, "earlier", 1).await?;
    let round = half_published(&cluster, &client, "r", 2).await?;
    let damaged = cluster.follower().await?;
    let checkers = Checkers::begin(&cluster, round.uid, &round.all())?;
    cluster.node_mut(damaged).stop().await?;
    flip_byte_of_pairs(cluster.node(damaged))?;
    cluster.node_mut(damaged).start().await?;
    is_fenced(cluster.node(damaged)).await?;
    holds_nothing(&cluster, damaged, "earlier").await?;

    client.publish(round.uid, "late", round.late.clone()).await?;
    client.wait(round.uid).await?;
    is_served_by_the_others(&cluster, &round, &[damaged]).await?;
    check_answers(&client, earlier, &earlier_pairs, Mode::Pir).await.context("the others serve what they served")?;

    cluster.node_mut(damaged).stop().await?;
    cluster.node_mut(damaged).start().await?;
    is_fenced(cluster.node(damaged)).await.context("after a restart")?;
    ensure!(checkers.end().await? > 0, "no lookup was answered");

    cluster.replace(damaged).await?;
    cluster.settled().await?;
    let alone = cluster.client_of(damaged)?;
    check_answers(&alone, round.uid, &round.all(), Mode::Pir).await?;
    check_answers(&alone, earlier, &earlier_pairs, Mode::Pir).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_encodes_other_pairs_hands_over_and_is_fenced() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let round = half_published(&cluster, &client, "r", 3).await?;
    let other = cluster.follower().await?;
    cluster.node_mut(other).stop().await?;
    rewrite_pairs(cluster.node(other), &round)?;
    cluster.node_mut(other).start().await?;
    cluster.settled().await.context("nothing shows yet")?;
    let member = cluster.node(other).wire()?.identity().await?.member_id.to_string();
    cluster.control().run(&["cluster", "transfer-leader", &member]).await?.succeeded()?;
    ensure!(cluster.leader().await? == other, "it leads");

    let checkers = Checkers::begin(&cluster, round.uid, &round.all())?;
    // If its followers agreed before it began, the leader would fetch their encoding and never read its own pairs.
    let follower = cluster.follower().await?;
    cluster.node_mut(follower).process()?.pause()?;
    cluster.client_of(other)?.publish(round.uid, "late", round.late.clone()).await?;
    eventually("the leader has encoded its pairs", async || {
        ensure!(cluster.node(other).log()?.contains("finished encoding"), "its log does not say so");
        Ok(())
    })
    .await?;
    cluster.node_mut(follower).process()?.resume()?;
    client.wait(round.uid).await?;
    is_fenced(cluster.node(other)).await?;
    eventually("another one leads", async || {
        ensure!(cluster.leader().await? != other, "it still leads");
        Ok(())
    })
    .await?;
    is_served_by_the_others(&cluster, &round, &[other]).await?;
    // Neither an administrator nor an election leaves it as the leader.
    ensure!(cluster.control().run(&["cluster", "transfer-leader", &member]).await?.code != 0, "it leads again");
    let leader = cluster.leader().await?;
    cluster.node_mut(leader).kill()?;
    eventually("the sound survivor leads", async || {
        ensure!(cluster.leader().await? != other, "the fenced one does");
        Ok(())
    })
    .await?;
    cluster.node_mut(leader).start().await?;
    is_served_by_the_others(&cluster, &round, &[other]).await?;
    ensure!(checkers.end().await? > 0, "no lookup was answered");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_whose_pairs_are_damaged_at_two_of_three_members_fails_after_three_reseals() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let (earlier, earlier_pairs) = shredded_round(&cluster, &client, "earlier", 4).await?;
    let round = half_published(&cluster, &client, "r", 5).await?;
    let sound = cluster.leader().await?;
    let damaged: Vec<usize> = (0..3).filter(|index| *index != sound).collect();
    let checkers = Checkers::begin(&cluster, round.uid, &round.all())?;
    for &index in &damaged {
        cluster.node_mut(index).stop().await?;
        flip_byte_of_pairs(cluster.node(index))?;
    }
    for &index in &damaged {
        cluster.node_mut(index).start().await?;
        is_fenced(cluster.node(index)).await?;
    }
    ensure!(cluster.leader().await? == sound, "only one may lead");
    client.publish(round.uid, "late", round.late.clone()).await?;
    let wire = cluster.node(sound).wire()?;
    let failed = wire.reaches(&round.uid.to_string(), v1::Phase::Failed).await?;
    ensure!(failed.failure_reason.contains("(attempts: 4)"), "it says {:?}", failed.failure_reason);
    check_answers(&cluster.client_of(sound)?, earlier, &earlier_pairs, Mode::Pir).await?;
    ensure!(checkers.end().await? == 0, "a round that failed was read");

    // Fenced members still vote, so the cluster can be repaired.
    cluster.replace(damaged[0]).await?;
    let uid = client.start_round("later", &RoundSpec::for_workers(1)).await?.uid;
    client.publish(uid, "w0", round.late.clone()).await?;
    client.wait(uid).await?;
    for index in [sound, damaged[0]] {
        eventually("two of three serve a later round", async || {
            check_answers(&cluster.client_of(index)?, uid, &round.late, Mode::Pir).await
        })
        .await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_leader_is_replaced_although_only_a_fenced_member_has_its_last_entries() -> Result<()> {
    // A log that is not compacted, and ten election timeouts that pass in fifteen seconds.
    let configuration = Configuration::defaults().number("raft.election_ticks", 15);
    let mut cluster = Cluster::of(3, configuration).await?;
    let client = cluster.client()?;
    let round = half_published(&cluster, &client, "r", 4).await?;
    let fenced = cluster.follower().await?;
    cluster.node_mut(fenced).stop().await?;
    flip_byte_of_pairs(cluster.node(fenced))?;
    cluster.node_mut(fenced).start().await?;
    is_fenced(cluster.node(fenced)).await?;
    let leader = cluster.leader().await?;
    let sound = (0..3).find(|index| ![leader, fenced].contains(index)).context("there is a third node")?;
    let lost_member = cluster.node(leader).wire()?.identity().await?.member_id;
    cluster.node_mut(sound).stop().await?;
    let written = client.start_round("written", &RoundSpec::for_workers(1)).await?.uid;
    cluster.node_mut(leader).wipe()?;
    cluster.node_mut(sound).start().await?;

    eventually("the last write is read", async || Ok(client.get_round(written).await?)).await?;
    cluster.node_mut(leader).start().await?;
    cluster.admit(&cluster.endpoints()[leader], Some(lost_member)).await?;
    client.publish(round.uid, "late", round.late.clone()).await?;
    client.wait(round.uid).await?;
    is_served_by_the_others(&cluster, &round, &[fenced]).await?;
    cluster.passed();
    Ok(())
}
