//! The histograms of commits and of rounds count each of them once, through restarts, snapshots and changes of leader.

use anyhow::{Result, ensure};
use silhouette_client::{Client, Round, RoundSpec, RoundUid};
use silhouette_harness::{cluster::Cluster, node::Node, waiting::eventually};

const COMMITS: &str = "silhouette_raft_commit_duration_seconds";

/// Starts a round of this many workers.
async fn start(client: &Client, id: &str, workers: u32) -> Result<RoundUid> {
    Ok(client.start_round(id, &RoundSpec::for_workers(workers).max_pairs(100)).await?.uid)
}

/// Publishes as this many workers, seals the round if it expects more, and waits until it is Ready.
async fn finish(client: &Client, uid: RoundUid, workers: u32) -> Result<Round> {
    for worker in (0..workers).map(|number| format!("w{number}")) {
        client.publish(uid, &worker, [(worker.as_str(), "1")]).await?;
    }
    client.seal_round(uid).await?;
    Ok(client.wait(uid).await?)
}

/// The count and the sum of a histogram.
async fn totals(node: &Node, name: &str) -> Result<(u64, f64)> {
    Ok((node.metric(&format!("{name}_count")).await? as u64, node.metric(&format!("{name}_sum")).await?))
}

/// Waits until the node has measured exactly these rounds, as their descriptions have them.
async fn has_measured(node: &Node, rounds: &[&Round]) -> Result<()> {
    let seconds = |round: &&Round| round.ready.unwrap_or_default().saturating_sub(round.started).as_secs_f64();
    let expected = [
        ("silhouette_round_start_to_ready_seconds", rounds.iter().map(seconds).sum::<f64>()),
        ("silhouette_round_workers", rounds.iter().map(|round| f64::from(round.workers_published)).sum()),
    ];
    eventually("the node has measured the rounds", async || {
        for (name, expected) in expected {
            let (count, sum) = totals(node, name).await?;
            let is_right = count == rounds.len() as u64 && (sum - expected).abs() < 1e-6;
            ensure!(is_right, "{name} of {} has {count} rounds with {sum}, not {expected}", node.name());
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_measures_a_round_once_even_if_the_leader_dies_during_it() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let sealed_early = finish(&client, start(&client, "sealed-early", 5).await?, 3).await?;
    ensure!(sealed_early.workers_published == 3);
    for node in cluster.nodes() {
        has_measured(node, &[&sealed_early]).await?;
    }

    let (uid, leader) = (start(&client, "interrupted", 10).await?, cluster.leader().await?);
    cluster.node_mut(leader).kill()?;
    let interrupted = finish(&client, uid, 10).await?;
    for node in cluster.nodes().iter().filter(|node| node.is_up()) {
        has_measured(node, &[&sealed_early, &interrupted]).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_from_the_disk_or_a_snapshot_are_not_measured_again() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let earlier = finish(&client, start(&client, "earlier", 2).await?, 2).await?;
    let restarted = cluster.follower().await?;
    has_measured(cluster.node(restarted), &[&earlier]).await?;
    cluster.node_mut(restarted).kill()?;
    cluster.node_mut(restarted).start().await?;
    let joined = cluster.add_node().await?;
    cluster.admit(&cluster.node(joined).addresses().client.to_string(), None).await?;
    cluster.all_ready().await?;

    let later = finish(&client, start(&client, "later", 4).await?, 4).await?;
    for index in [restarted, joined] {
        has_measured(cluster.node(index), &[&later]).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_leader_measures_commits_and_its_successor_takes_over() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    for term in 0..2 {
        let mut before = Vec::new();
        for node in cluster.nodes().iter().filter(|node| node.is_up()) {
            before.push((node, totals(node, COMMITS).await?));
        }
        // Open rounds without a deadline cause no entries but their starts.
        for number in 0..5 {
            start(&client, &format!("{term}/{number}"), 1).await?;
        }
        let leader = cluster.leader().await?;
        for (node, (count, sum)) in before {
            let (new_count, new_sum) = totals(node, COMMITS).await?;
            let leads = node.name() == cluster.node(leader).name();
            let measured = (new_count - count, new_sum > sum);
            ensure!(measured == if leads { (5, true) } else { (0, false) }, "{}: {measured:?}", node.name());
        }
        cluster.node_mut(leader).kill()?;
    }
    cluster.passed();
    Ok(())
}
