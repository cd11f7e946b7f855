//! A node whose disk takes no more writes stops serving and says so; the others continue, and nothing is lost. Where
//! the disks of all nodes fill up, rounds can still be deleted.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Error, Mode, Phase, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    isolation::{SmallDisk, isolated, reserve_of},
    node::Node,
    rounds::{Pairs, check_answers, published_by, random_bytes, random_pairs},
    waiting::{TIME_LIMIT, eventually},
    wire::refused,
};
use silhouette_proto::v1;
use silhouette_tests::system::{
    caches::{TABLES, check_queries, table_spec, with_small_budget},
    search::files,
    states::States,
};

/// Small enough to fill quickly. An empty node takes 68 MiB for its reserve and its write-ahead log.
const DISK_MEBIBYTES: u32 = 160;

/// Three nodes with disks of their own.
async fn cluster_with_small_disks() -> Result<(Cluster, Vec<SmallDisk>)> {
    nodes_with_small_disks(3, Configuration::short_times()).await
}

async fn nodes_with_small_disks(size: usize, configuration: Configuration) -> Result<(Cluster, Vec<SmallDisk>)> {
    let mut cluster = Cluster::unstarted(size, configuration)?;
    let disks: Vec<_> =
        cluster.nodes().iter().map(|node| SmallDisk::mount(node.data(), DISK_MEBIBYTES)).collect::<Result<_>>()?;
    cluster.start_all().await?;
    cluster.form().await?;
    Ok((cluster, disks))
}

async fn published(client: &Client, id: &str, seed: u64) -> Result<(RoundUid, Pairs)> {
    published_by(client, id, &RoundSpec::for_workers(1), seed).await
}

/// Fails unless a node refuses calls because of its disk.
async fn refuses_calls(node: &Node) -> Result<()> {
    let mut wire = node.wire()?;
    let refusal = refused(wire.rounds.list_rounds(v1::ListRoundsRequest::default()).await)?;
    ensure!(refusal.reason == "STORAGE_FAILED", "it says {refusal:?}");
    let shape = v1::GetShapeRequest {
        round: Some(v1::get_shape_request::Round::RoundId("before".to_owned())),
        ..Default::default()
    };
    let refusal = refused(wire.retrieval.get_shape(shape).await)?;
    ensure!(refusal.reason == "STORAGE_FAILED", "it says {refusal:?}");
    Ok(())
}

/// Fails unless a node is unready and refuses calls because of its disk, while its liveness probe still passes.
async fn has_stopped_serving(node: &Node) -> Result<()> {
    refuses_calls(node).await?;
    let readiness = node.probe("/readyz?verbose").await?;
    ensure!(!readiness.is_ok() && readiness.body.contains("[-]disk"), "{}", readiness.body);
    ensure!(node.probe("/livez").await?.is_ok(), "a full disk must not fail the liveness probe");
    // Otherwise the probes may have reached a node that has restarted.
    refuses_calls(node).await
}

/// Fills the disk of a node without a reserve, and later makes room.
async fn survives_a_full_disk(leader: bool) -> Result<()> {
    let (mut cluster, disks) = cluster_with_small_disks().await?;
    let client = cluster.client()?;
    let (before, before_pairs) = published(&client, "before", 1).await?;
    let full = if leader { cluster.leader().await? } else { cluster.follower().await? };
    disks[full].fill_without_reserve(cluster.node_mut(full)).await?;

    // Even after a write has failed, RocksDB may free the space of an old log, and the node then restarts. So fill the disk until
    // the node stays out of service for all checks.
    let mut rounds = vec![(before, before_pairs)];
    eventually("the node stops serving", async || {
        // It exits if the disk is filled just while it restarts.
        if cluster.node_mut(full).process()?.status()?.is_some() {
            cluster.node_mut(full).ended().await?;
            disks[full].empty()?;
            cluster.node_mut(full).start().await?;
        }
        disks[full].fill()?;
        let id = format!("during-{}", rounds.len());
        rounds.push(published(&client, &id, rounds.len() as u64).await.context("the others continue")?);
        has_stopped_serving(cluster.node(full)).await
    })
    .await?;
    ensure!(cluster.leader().await? != full, "it still leads");
    for (uid, pairs) in &rounds {
        check_answers(&client, *uid, pairs, Mode::Pir).await?;
    }

    disks[full].empty()?;
    cluster.settled().await.context("it comes back by itself")?;
    let alone = cluster.client_of(full)?;
    for (uid, pairs) in &rounds {
        check_answers(&alone, *uid, pairs, Mode::Pir).await.context("after room was made")?;
    }
    cluster.passed();
    Ok(())
}

#[test]
fn a_node_with_a_full_disk_releases_its_reserve_and_restarts() -> Result<()> {
    isolated(async || {
        let (mut cluster, disks) = cluster_with_small_disks().await?;
        let client = cluster.client()?;
        let full = cluster.follower().await?;
        let reserve = reserve_of(cluster.node(full)).await?;
        let (node, mut rounds) = (cluster.node_mut(full), Vec::new());
        // The database may free space by itself before a write fails, so the disk is filled again until one does.
        eventually("it starts again", async || {
            // While the node is paused, it cannot release its reserve, whose space must not be filled.
            node.process()?.pause()?;
            if reserve.is_file() && !node.log()?.contains("released the reserved space") {
                disks[full].fill()?;
            }
            node.process()?.resume()?;
            let id = format!("during-{}", rounds.len());
            rounds.push(published(&client, &id, rounds.len() as u64).await.context("the others continue")?);
            ensure!(node.log()?.contains("restarting this node"), "it has not said so");
            Ok(())
        })
        .await?;
        cluster.settled().await?;
        let alone = cluster.client_of(full)?;
        for (uid, pairs) in &rounds {
            check_answers(&alone, *uid, pairs, Mode::Pir).await?;
        }
        cluster.passed();
        Ok(())
    })
}

#[test]
fn a_follower_with_a_full_disk_stops_serving_and_returns_when_there_is_room() -> Result<()> {
    isolated(async || survives_a_full_disk(false).await)
}

#[test]
fn a_leader_with_a_full_disk_stops_leading_and_returns_when_there_is_room() -> Result<()> {
    isolated(async || survives_a_full_disk(true).await)
}

#[test]
fn with_memory_for_one_encoding_and_no_disk_for_it_all_rounds_finish_once_there_is_room() -> Result<()> {
    /// Enough for the log, but not for a table.
    const FREE_BYTES: u64 = 3 << 20;
    isolated(async || {
        let (cluster, disks) = nodes_with_small_disks(3, with_small_budget(Configuration::short_times())).await?;
        let (client, mut rounds) = (cluster.client_builder().timeout(TIME_LIMIT).build()?, Vec::new());
        for seed in 0..TABLES {
            let pairs = random_pairs(&mut fastrand::Rng::with_seed(seed), 2);
            let uid = client.start_and_publish(format!("r{seed}"), &table_spec(2), "w0", pairs.clone()).await?.round;
            rounds.push((uid, pairs));
        }
        for (node, disk) in cluster.nodes().iter().zip(&disks) {
            reserve_of(node).await?;
            disk.fill_except(FREE_BYTES)?;
        }
        for (uid, _) in &rounds {
            client.seal_round(*uid).await?;
        }
        for node in cluster.nodes() {
            node.logs("could not store").await?;
            ensure!(files(&node.data().join("encodings"))?.is_empty(), "{} has stored a table", node.name());
        }
        ensure!(client.list_rounds().await?.iter().all(|round| round.phase != Phase::Failed), "a round has failed");

        disks.iter().try_for_each(SmallDisk::empty)?;
        for (uid, _) in &rounds {
            client.wait(*uid).timeout(TIME_LIMIT).await?;
        }
        cluster.settled().await?;
        check_queries(&cluster, &rounds).await?;
        States::new([11; 32]).are_equal(&cluster).await?;
        cluster.passed();
        Ok(())
    })
}

#[test]
fn tables_that_are_not_written_yet_count_towards_a_full_disk() -> Result<()> {
    isolated(async || {
        let (cluster, _disks) = nodes_with_small_disks(1, Configuration::short_times()).await?;
        let (client, mut open) = (cluster.client()?, Vec::new());
        // Its files take 12 MB, even with one pair.
        let spec = RoundSpec::for_workers(1).max_pairs(200_000).keys_up_to(40).values_up_to(40);
        let refusal = loop {
            match client.start_round(format!("r{}", open.len()), &spec).await {
                Ok(round) => open.push(round),
                Err(error) => break error,
            }
            let charges: u64 = open.iter().map(|round| round.reserved_bytes).sum();
            ensure!(charges >> 20 < DISK_MEBIBYTES.into(), "the node has promised {charges} bytes");
        };
        ensure!(refusal.reason() == "DISK_FULL" && open.len() > 1, "after {} rounds: {refusal}", open.len());

        // All that was accepted fits the disk.
        for round in &open {
            client.publish(round.uid, "w0", [("key", "value")]).await?;
        }
        for round in &open {
            client.wait(round.uid).timeout(TIME_LIMIT).await?;
        }
        cluster.settled().await?;
        client.delete_round(open[0].uid).await?;
        client.delete_round(open[1].uid).await?;
        eventually("there is room again", async || Ok(client.start_round("after", &spec).await?)).await?;
        cluster.passed();
        Ok(())
    })
}

/// Publishes rounds of two megabytes until one is refused; returns the others.
async fn fill_with_rounds(client: &Client) -> Result<Vec<(RoundUid, Pairs)>> {
    let mut rounds = Vec::new();
    for seed in 0.. {
        let mut random = fastrand::Rng::with_seed(seed);
        let pairs: Pairs =
            (0..10_000).map(|key: u32| (key.to_be_bytes().to_vec(), random_bytes(&mut random, 200))).collect();
        let spec = RoundSpec::for_workers(1).max_pairs(10_000).values_of(200);
        let publishing = async {
            let uid = client.start_round(format!("round-{seed}"), &spec).await?.uid;
            client.publish(uid, "w0", pairs.clone()).await?;
            client.wait(uid).await?;
            Ok::<_, Error>(uid)
        };
        match publishing.await {
            Ok(uid) => rounds.push((uid, pairs.into_iter().take(20).collect())),
            Err(Error::Refused(refusal)) if refusal.reason() == "DISK_FULL" => break,
            Err(error) => return Err(error).context("expected DISK_FULL"),
        }
    }
    Ok(rounds)
}

#[test]
fn a_node_does_not_start_on_a_read_only_disk() -> Result<()> {
    isolated(async || {
        let (mut cluster, disks) = cluster_with_small_disks().await?;
        let client = cluster.client()?;
        let (uid, pairs) = published(&client, "before", 3).await?;
        let index = cluster.follower().await?;
        cluster.node_mut(index).stop().await?;
        disks[index].make_read_only()?;
        let (status, message) = cluster.node(index).run_until_exit().await?;
        ensure!(status.code() == Some(1), "it ended with {status}: {message}");
        ensure!(message.contains("not writable"), "it does not say why: {message}");

        disks[index].make_writable()?;
        cluster.node_mut(index).start().await?;
        cluster.settled().await?;
        check_answers(&cluster.client_of(index)?, uid, &pairs, Mode::Pir).await?;
        cluster.passed();
        Ok(())
    })
}

mod long {
    use super::*;

    #[test]
    fn disks_that_fill_up_together_leave_room_to_delete_rounds() -> Result<()> {
        isolated(async || {
            let (mut cluster, disks) = cluster_with_small_disks().await?;
            let client = cluster.client_builder().timeout(2 * TIME_LIMIT).attempt_timeout(TIME_LIMIT).build()?;
            let mut rounds = fill_with_rounds(&client).await?;
            ensure!(rounds.len() >= 2, "only {} rounds fit", rounds.len());
            // Another program fills the disks completely, and all nodes restart.
            for (index, disk) in disks.iter().enumerate() {
                reserve_of(cluster.node(index)).await?;
                cluster.node_mut(index).kill()?;
                disk.fill()?;
            }
            for index in 0..disks.len() {
                cluster.node_mut(index).start().await.context("a node starts on a full disk")?;
            }
            for (uid, _) in rounds.drain(..rounds.len() / 2) {
                eventually("a round is deleted", async || Ok(client.delete_round(uid).await?)).await?;
            }
            disks.iter().try_for_each(SmallDisk::empty)?;
            cluster.settled().await?;
            for (uid, pairs) in &rounds {
                check_answers(&client, *uid, pairs, Mode::Download).await?;
            }
            eventually("there is room for rounds again", async || published(&client, "after", 1).await).await?;
            cluster.passed();
            Ok(())
        })
    }
}
