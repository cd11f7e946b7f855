//! Bursts from released clients, and many ended rounds in a cluster that changes its version.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, keys::has_key, waiting::eventually,
};
use silhouette_tests::system::{
    ended_rounds::{end_round, end_rounds, name, small_spec},
    states::States,
};

use super::mixed_versions::make_leader;

/// Their records fill more than one part of a snapshot.
const ENDED_ROUNDS: u64 = 2_500;

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_released_clients_leaves_no_round_half_filled() -> Result<()> {
    let cluster = Cluster::of(3, Configuration::short_times().number("rounds.max_open_rounds", 2)).await?;
    let control = cluster.control().of_version(Version::Released);
    let work = async |(round, worker): (u32, u32)| {
        let (id, name) = (format!("burst-{round}"), format!("w{worker}"));
        control.run(&["round", "start", &id, "--workers", "3", "--max-pairs", "3"]).await?.succeeded()?;
        let publish = ["round", "publish", &id, "--worker", &name, "--from", "-"];
        control.run_with_input(&publish, &format!("{name}\t1\n")).await?.succeeded()?;
        control.run(&["round", "wait", &id]).await?.succeeded()
    };
    try_join_all((0..8).flat_map(|round| (0..3).map(move |worker| (round, worker))).map(work)).await?;
    cluster.passed();
    Ok(())
}

/// Each node misses the end of a round while it changes its version, so it also gets a snapshot from the other version.
#[tokio::test(flavor = "multi_thread")]
async fn many_ended_rounds_survive_an_update_and_going_back() -> Result<()> {
    let mut cluster = Cluster::running(Version::Released, 3, Configuration::short_times()).await?;
    let client = cluster.client()?;
    end_rounds(&client, 0..ENDED_ROUNDS).await?;
    let mut ended = ENDED_ROUNDS;
    for (version, index) in [Version::Current, Version::Released].into_iter().flat_map(|to| [(to, 0), (to, 1), (to, 2)])
    {
        // Nodes 0 and 1 get their snapshots from the version that they leave, and node 2 from its new one.
        let leader = (index + 1) % 3;
        eventually("the next node leads", async || make_leader(&cluster, leader).await).await?;
        cluster.node_mut(index).kill()?;
        let uid = client.start_round(name(ended), &small_spec()).await?.uid;
        client.delete_round(uid).await?;
        ended += 1;
        eventually("the leader has destroyed the key", async || {
            ensure!(!has_key(cluster.node(leader).data(), uid)?, "it is still there");
            Ok(())
        })
        .await?;
        cluster.node_mut(index).change_version(version);
        cluster.node_mut(index).start().await?;
        cluster.settled().await?;
        States::new([5; 32]).are_equal(&cluster).await?;
        let node = cluster.node(index);
        ensure!(node.metric("silhouette_raft_snapshots_installed_total").await? > 0.0, "it needed no snapshot");
        assert_eq!(node.metric("silhouette_rounds_retired").await? as u64, ended);
    }
    for number in [0, ended - 1] {
        let refused = end_round(&client, number).await.err();
        assert_eq!(refused.as_ref().map(silhouette_client::Error::reason), Some("ROUND_ID_RETIRED"));
    }
    cluster.passed();
    Ok(())
}
