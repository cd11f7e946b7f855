//! The disks of three nodes are restored from snapshots of three moments. No node serves a history of its own.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster, configuration::Configuration, control::Control, node::Node, rounds::live_members,
    waiting::eventually,
};
use silhouette_proto::v1::CheckReason;
use silhouette_tests::system::{
    recovery::{lose_other_disks, recover},
    states::AHEAD_IN_LOG,
};

use crate::a_series_is_replaced_whole::{list, read};

const OLDEST: usize = 0;
const MIDDLE: usize = 1;
const NEWEST: usize = 2;

fn snapshot_of(cluster: &Cluster, node: usize) -> PathBuf {
    cluster.node(node).folder().join("snapshot")
}

async fn change_leader(cluster: &Cluster) -> Result<()> {
    let transfer = async || cluster.control().run(&["cluster", "transfer-leader"]).await?.succeeded();
    eventually("another node leads", transfer).await
}

/// Publishes three lists, and copies another node's disk after each. The leader changes `elections` times before the last.
async fn cluster_with_snapshots(elections: usize) -> Result<Cluster> {
    let mut cluster = Cluster::of(3, Configuration::short_times().number("rounds.shred_grace_ms", 100)).await?;
    let (series, members) = (cluster.client()?.series("daily"), live_members(&cluster).await?);
    for (node, number) in [(OLDEST, 1), (MIDDLE, 2), (NEWEST, 3)] {
        for _ in 0..if node == NEWEST { elections } else { 0 } {
            change_leader(&cluster).await?;
        }
        series.publish(list(number)).await?;
        // Otherwise a restored leader would erase the pairs, compact its log, and might send the newest member a snapshot.
        let newest = series.rounds().await?.pop().context("the list is missing")?;
        cluster.node(node).wire()?.destroyed_by(&newest.uid.to_string(), &members).await?;
        cluster.settled().await?;
        let mut copy = Command::new("cp");
        copy.arg("-R").arg(cluster.node(node).data()).arg(snapshot_of(&cluster, node));
        cluster.node_mut(node).process()?.pause()?;
        ensure!(copy.status()?.success(), "cannot copy a data directory");
        cluster.node_mut(node).process()?.resume()?;
    }
    Ok(cluster)
}

/// Restores all disks, starts two nodes, and waits until they are ready.
async fn restore_and_start_two(cluster: &mut Cluster, [first, second]: [usize; 2]) -> Result<()> {
    for node in [OLDEST, MIDDLE, NEWEST] {
        cluster.node_mut(node).wipe()?;
        let mut copy = Command::new("cp");
        copy.arg("-R").arg(snapshot_of(cluster, node)).arg(cluster.node(node).data());
        ensure!(copy.status()?.success(), "cannot restore a data directory");
    }
    cluster.node_mut(first).start().await?;
    cluster.node_mut(second).start().await?;
    cluster.all_ready().await
}

/// Restores all disks. Starts the first two nodes, and the third once they are ready.
async fn restore(cluster: &mut Cluster, [first, second, third]: [usize; 3]) -> Result<()> {
    restore_and_start_two(cluster, [first, second]).await?;
    cluster.node_mut(third).start().await
}

/// Restores all disks, and starts the two older ones. Their leader then has at least the term that the newest disk knows.
///
/// A busy machine can cause further elections between the snapshots. With a later term, the newest disk might lead and stop
/// the other two, which is as safe, and is left to the long test.
async fn restore_older_disks(cluster: &mut Cluster, newest_term: u64) -> Result<()> {
    restore_and_start_two(cluster, [OLDEST, MIDDLE]).await?;
    while cluster.node(MIDDLE).wire()?.status().await?.term < newest_term {
        change_leader(cluster).await?;
    }
    Ok(())
}

async fn is_ahead(node: &Node) -> Result<bool> {
    node.fails_check(CheckReason::AheadOfLeader).await
}

/// The number of the list that a ready node serves; `None` if it has stopped because it is ahead of its leader.
async fn served_list(cluster: &Cluster, node: usize) -> Result<Option<u64>> {
    if is_ahead(cluster.node(node)).await? {
        return Ok(None);
    }
    ensure!(cluster.node(node).probe("/readyz").await?.is_ok(), "{} is not ready", cluster.node(node).name());
    Ok(Some(read(&cluster.client_of(node)?.series("daily")).await?.0))
}

/// Waits until each node is ready or has stopped, and returns what it serves.
async fn served_lists(cluster: &Cluster) -> Result<Vec<Option<u64>>> {
    let served = |node| eventually("a node is ready or has stopped", async move || served_list(cluster, node).await);
    try_join_all([OLDEST, MIDDLE, NEWEST].map(served)).await
}

fn encoding_files(cluster: &Cluster, node: usize) -> Result<usize> {
    Ok(fs::read_dir(cluster.node(node).data().join("encodings"))?.count())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_disk_stops_if_it_starts_last_and_the_cluster_can_be_recovered_from_it() -> Result<()> {
    let mut cluster = cluster_with_snapshots(0).await?;
    let newest = cluster.node(NEWEST).wire()?.status().await?;
    restore_older_disks(&mut cluster, newest.term).await?;
    cluster.node_mut(NEWEST).start().await?;
    assert_eq!(served_lists(&cluster).await?, [Some(2), Some(2), None]);
    let files = encoding_files(&cluster, NEWEST)?;

    let status = cluster.control().run(&["cluster", "status"]).await?;
    ensure!(status.code == 5 && status.stdout.contains("empty the other nodes and run cluster recover"), "{status:?}");
    let alone = Control::new(vec![cluster.endpoints().swap_remove(NEWEST)]);
    let lookup = alone.run(&["--timeout", "1s", "series", "get", "daily", "key-0"]).await?;
    ensure!(lookup.code != 0 && lookup.stdout.is_empty(), "it serves its own list: {lookup:?}");

    // Once the leader has a longer log, only the record on the member's disk tells the histories apart.
    cluster.node_mut(NEWEST).kill()?;
    for number in [3, 4] {
        cluster.client_of(MIDDLE)?.series("daily").publish(list(number)).await?;
    }
    cluster.node_mut(NEWEST).start().await?;
    cluster.node(NEWEST).unready_for(CheckReason::AheadOfLeader).await?;
    // Other tests search the logs for these words.
    cluster.node(NEWEST).logs(AHEAD_IN_LOG).await?;
    assert_eq!(encoding_files(&cluster, NEWEST)?, files);

    // The manual's advice.
    lose_other_disks(&mut cluster, NEWEST).await?;
    recover(&cluster).await?;
    assert_eq!(served_lists(&cluster).await?, [Some(3); 3]);
    cluster.passed();
    Ok(())
}

/// The restored leader gets the same term as the one that the newest disk knows, so the terms in both logs match.
#[tokio::test(flavor = "multi_thread")]
async fn the_newest_disk_stops_even_if_an_election_lay_between_the_snapshots() -> Result<()> {
    let mut cluster = cluster_with_snapshots(1).await?;
    let newest = cluster.node(NEWEST).wire()?.status().await?;
    restore_older_disks(&mut cluster, newest.term).await?;
    cluster.node_mut(NEWEST).start().await?;
    assert_eq!(served_lists(&cluster).await?, [Some(2), Some(2), None]);

    // An idle leader commits an entry every second while a timer runs, so it soon overtakes a member that starts late.
    restore_older_disks(&mut cluster, newest.term).await?;
    let client = cluster.client_of(MIDDLE)?;
    while cluster.node(MIDDLE).wire()?.status().await?.commit_index <= newest.last_index {
        let id = format!("filler-{}", client.list_rounds().await?.len());
        client.start_round(id, &RoundSpec::for_workers(1).max_pairs(1)).await?;
    }
    cluster.node_mut(NEWEST).start().await?;
    assert_eq!(served_lists(&cluster).await?, [Some(2), Some(2), None]);
    cluster.passed();
    Ok(())
}

mod long {
    use std::collections::BTreeSet;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_order_of_starting_leaves_two_histories_in_service() -> Result<()> {
        for elections in 0..=2 {
            let mut cluster = cluster_with_snapshots(elections).await?;
            for order in [[0, 1, 2], [1, 0, 2], [0, 2, 1], [2, 0, 1], [1, 2, 0], [2, 1, 0]] {
                restore(&mut cluster, order).await?;
                let case = format!("{elections} elections, order {order:?}");
                if order[2] == NEWEST {
                    // After two elections, the newest disk has the later term. It may then lead, and stop the other two.
                    let agree = async || {
                        if is_ahead(cluster.node(OLDEST)).await? && is_ahead(cluster.node(MIDDLE)).await? {
                            return Ok(());
                        }
                        let mut served = BTreeSet::new();
                        for node in [OLDEST, MIDDLE, NEWEST] {
                            served.extend(served_list(&cluster, node).await?);
                        }
                        ensure!(served.len() <= 1, "the lists {served:?} are in service");
                        Ok(())
                    };
                    eventually(&case, agree).await?;
                } else {
                    assert_eq!(served_lists(&cluster).await?, [Some(3); 3], "{case}");
                }
            }
            cluster.passed();
        }
        Ok(())
    }
}
