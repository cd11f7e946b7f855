//! Damaged encodings and hints: repaired from memory, from other members, or by computing them again.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    node::Node,
    rounds::{Pairs, check_answers, live_members},
    waiting::eventually,
    wire::refused,
};
use silhouette_proto::v1;
use silhouette_tests::system::{
    caches::{check_queries, publish_tables, with_small_budget},
    checkers::Checkers,
    damage::flip_byte,
};

use super::shredded_round;
use crate::late_members_get_the_encoding::shredded_round_of;

/// Makes nodes check the digests of their encodings ten times per second.
fn frequent_rehashing() -> Configuration {
    Configuration::short_times().time("encoding.rehash_interval", Duration::from_millis(100))
}

/// A kind of file. A small round has only the first, and any other round has the last two.
#[derive(Clone, Copy, PartialEq, Eq)]
enum File {
    Sorted,
    Table,
    Hint,
}

impl File {
    /// A round that has such a file on every member, and whose pairs are destroyed.
    async fn round(self, cluster: &Cluster, seed: u64) -> Result<(RoundUid, Pairs)> {
        let spec = RoundSpec::for_workers(1).max_pairs(if self == Self::Sorted { 1_000 } else { 4_000 });
        let round = shredded_round_of(&spec, cluster, &cluster.client()?, "kept", seed).await?;
        cluster.settled().await?;
        Ok(round)
    }

    async fn path(self, node: &Node, uid: RoundUid) -> Result<PathBuf> {
        let mut wire = node.wire()?;
        let digest = if self == Self::Hint {
            let round = Some(v1::get_shape_request::Round::RoundUid(uid.to_string()));
            let response = wire.retrieval.get_shape(v1::GetShapeRequest { round, ..Default::default() }).await?;
            response.into_inner().shape.context("a round has a shape")?.hint_digest
        } else {
            wire.round(&uid.to_string()).await?.encoding_digest
        };
        Ok(node.data().join("encodings").join(hex::encode(digest)))
    }

    /// Its label in the metric of damages.
    fn part(self) -> &'static str {
        if self == Self::Hint { "hint_file" } else { "encoding_file" }
    }
}

/// Waits until a damaged file is as it was before, and the damaged one is kept.
async fn is_repaired(file: &Path, before: &[u8]) -> Result<()> {
    eventually(&format!("{} is repaired", file.display()), async || {
        ensure!(fs::read(file).is_ok_and(|now| now == before), "it is not as it was");
        let kept = fs::read(file.with_extension("damaged")).context("the damaged file is not kept")?;
        ensure!(kept != before && kept.len() == before.len(), "what is kept is not what was damaged");
        Ok(())
    })
    .await
}

/// Waits until the node has found damage of this part at least this many times, and is no longer degraded.
async fn has_repaired(node: &Node, part: &str, times: f64) -> Result<()> {
    eventually(&format!("{} has repaired its {part}", node.name()), async || {
        let found = node.metric(&format!("silhouette_encoding_damages_total{{part=\"{part}\"}}")).await?;
        ensure!(found >= times, "it has found {found} damages");
        ensure!(node.metric("silhouette_encoding_degraded_rounds").await? == 0.0, "it is degraded");
        ensure!(node.wire()?.status().await?.degradations.is_empty(), "it says that it is degraded");
        Ok(())
    })
    .await
}

/// Damages a file of these nodes while they are down.
async fn damaged_while_down(damaged: &[usize], kind: File) -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let (uid, pairs) = kind.round(&cluster, 1).await?;
    let checkers = Checkers::begin(&cluster, uid, &pairs)?;
    let mut files = Vec::new();
    for &index in damaged {
        files.push(kind.path(cluster.node(index), uid).await?);
    }
    let mut before = Vec::new();
    for (&index, file) in damaged.iter().zip(files) {
        cluster.node_mut(index).stop().await?;
        before.push((file.clone(), flip_byte(&file)?));
    }
    for &index in damaged {
        cluster.node_mut(index).start().await?;
    }
    cluster.settled().await?;
    for (&index, (file, before)) in damaged.iter().zip(&before) {
        is_repaired(file, before).await?;
        has_repaired(cluster.node(index), kind.part(), 1.0).await?;
    }
    for index in 0..3 {
        for mode in [Mode::Pir, Mode::Download] {
            check_answers(&cluster.client_of(index)?, uid, &pairs, mode).await?;
        }
    }
    ensure!(checkers.end().await? > 0, "no lookup was answered");

    client.delete_round(uid).await?;
    for (file, _) in &before {
        eventually("nothing is kept of a round that is gone", async || {
            ensure!(!file.exists() && !file.with_extension("damaged").exists(), "{} is kept", file.display());
            Ok(())
        })
        .await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_encoding_file_of_one_member_is_fetched_again() -> Result<()> {
    damaged_while_down(&[1], File::Table).await?;
    damaged_while_down(&[1], File::Sorted).await
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_encoding_files_of_two_of_three_members_are_fetched_from_the_third() -> Result<()> {
    damaged_while_down(&[0, 2], File::Sorted).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_hint_is_computed_again() -> Result<()> {
    damaged_while_down(&[1], File::Hint).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_whose_encoding_is_damaged_everywhere_is_refused() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let (uid, pairs) = shredded_round(&cluster, &client, "lost", 2).await?;
    let checkers = Checkers::begin(&cluster, uid, &pairs)?;
    let mut files = Vec::new();
    for node in cluster.nodes() {
        files.push(File::Sorted.path(node, uid).await?);
    }
    for (index, file) in files.iter().enumerate() {
        cluster.node_mut(index).stop().await?;
        flip_byte(file)?;
    }
    cluster.start_all().await?;
    cluster.leader().await?;
    eventually("the leader knows that no member holds the round", async || {
        let status = cluster.node(cluster.leader().await?).wire()?.status().await?;
        ensure!(status.rounds_at_risk == 1, "{} rounds are at risk", status.rounds_at_risk);
        ensure!(status.lost_round_ids == ["lost"], "{:?}", status.lost_round_ids);
        Ok(())
    })
    .await?;
    for node in cluster.nodes() {
        let wire = node.wire()?;
        let round = Some(v1::get_shape_request::Round::RoundUid(uid.to_string()));
        eventually(&format!("{} refuses the round", node.name()), async || {
            let shape = v1::GetShapeRequest { round: round.clone(), ..Default::default() };
            let refusal = refused(wire.retrieval.clone().get_shape(shape).await)?;
            ensure!(refusal.reason == "ROUND_NOT_HELD", "it says {refusal:?}");
            Ok(())
        })
        .await?;
        let status = wire.status().await?;
        let [degradation] = &status.degradations[..] else { anyhow::bail!("it says {:?}", status.degradations) };
        ensure!(degradation.round_id == "lost" && degradation.round_uid == uid.to_string(), "{degradation:?}");
        ensure!(degradation.message.contains("fetching it again"), "{degradation:?}");
        ensure!(status.fence.is_empty(), "its pairs were right: {}", status.fence);
        eventually("the metric says so", async || {
            ensure!(node.metric("silhouette_encoding_degraded_rounds").await? > 0.0, "it does not");
            Ok(())
        })
        .await?;
    }
    checkers.end().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_are_damaged_while_a_node_runs_are_written_again_and_it_keeps_serving() -> Result<()> {
    for kinds in [&[File::Table, File::Hint][..], &[File::Sorted]] {
        let cluster = Cluster::of(3, frequent_rehashing()).await?;
        let (uid, pairs) = kinds[0].round(&cluster, 3).await?;
        let checkers = Checkers::begin(&cluster, uid, &pairs)?;
        let node = cluster.node(1);
        for kind in kinds {
            let file = kind.path(node, uid).await?;
            let before = flip_byte(&file)?;
            is_repaired(&file, &before).await?;
            has_repaired(node, kind.part(), 1.0).await?;
            check_answers(&cluster.client_of(1)?, uid, &pairs, Mode::Pir).await?;
        }
        let file = kinds[0].path(node, uid).await?;
        fs::remove_file(&file)?;
        has_repaired(node, "encoding_file", 2.0).await?;
        ensure!(file.exists(), "a file that is gone is written again");
        ensure!(node.metric("silhouette_encoding_rehashes_total").await? > 0.0, "rehashes are counted");
        ensure!(checkers.end().await? > 0, "no lookup was answered");
        cluster.passed();
    }
    Ok(())
}

/// Damages the encodings of more rounds than a running node has cached, once their pairs are destroyed.
async fn damaged_while_cold(configuration: Configuration, is_queried: bool) -> Result<()> {
    let cluster = Cluster::of(3, with_small_budget(configuration)).await?;
    let (tables, node) = (publish_tables(&cluster.client()?).await?, cluster.node(1));
    cluster.settled().await?;
    let mut damaged = Vec::new();
    for (uid, _) in &tables {
        node.wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
        let encoding = File::Table.path(node, *uid).await?;
        damaged.push((flip_byte(&encoding)?, encoding));
    }
    if is_queried {
        // The second pass loads the tables that were cached during the first.
        check_queries(&cluster, &[&tables[..], &tables].concat()).await?;
    }
    for (before, file) in &damaged {
        is_repaired(file, before).await?;
    }
    has_repaired(node, "encoding_file", tables.len() as f64).await?;
    check_queries(&cluster, &tables).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_cold_file_is_fetched_again_when_a_query_loads_it() -> Result<()> {
    damaged_while_cold(Configuration::short_times(), true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_cold_file_is_fetched_again_although_nobody_reads_it() -> Result<()> {
    damaged_while_cold(frequent_rehashing(), false).await
}
