//! What a cluster holds before a disaster, and must serve after its recovery.

use anyhow::{Result, ensure};
use silhouette_client::{Client, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    rounds::{Pairs, check_answers, published_by, random_pairs},
    waiting::{TIME_LIMIT, eventually},
};

use super::states::States;

/// Ready rounds of both kinds, a round that one of its two workers has published to, and the name of a deleted one.
#[derive(Debug)]
pub struct Contents {
    ready: Vec<(RoundUid, Pairs)>,
    half_published: (RoundUid, Pairs),
}

impl Contents {
    /// Returns once every node holds the Ready rounds.
    pub async fn publish(cluster: &Cluster) -> Result<Self> {
        let (client, spec) = (cluster.client()?, RoundSpec::for_workers(1).max_pairs(100));
        let ready = vec![
            published_by(&client, "private", &spec, 1).await?,
            published_by(&client, "plain", &spec.clone().plain(), 2).await?,
        ];
        client.delete_round(client.start_round("deleted", &spec).await?.uid).await?;
        let pairs = random_pairs(&mut fastrand::Rng::with_seed(3), 20);
        let spec = RoundSpec::for_workers(2).max_pairs(20);
        let uid = client.start_and_publish("half", &spec, "w0", pairs[..10].to_vec()).await?.round;
        cluster.settled().await?;
        for node in cluster.nodes() {
            node.wire()?.catch_up().await?;
        }
        Ok(Self { ready, half_published: (uid, pairs) })
    }

    /// Lets the second worker publish, and checks that each node serves every round.
    pub async fn check(&self, cluster: &Cluster) -> Result<()> {
        let (client, (uid, pairs)) = (cluster.client_builder().timeout(TIME_LIMIT).build()?, &self.half_published);
        client.publish(*uid, "w1", pairs[10..].to_vec()).await?;
        client.wait(*uid).without_download().await?;
        cluster.settled().await?;
        for index in 0..cluster.nodes().len() {
            self.check_at(&cluster.client_of(index)?).await?;
        }
        let reused = client.start_round("deleted", &RoundSpec::for_workers(1)).await;
        ensure!(reused.is_err_and(|error| error.reason() == "ROUND_ID_RETIRED"), "a blocked name is free");
        States::new([6; 32]).are_equal(cluster).await
    }

    async fn check_at(&self, client: &Client) -> Result<()> {
        for (uid, pairs) in self.ready.iter().chain([&self.half_published]) {
            check_answers(client, *uid, pairs, Mode::Download).await?;
        }
        Ok(())
    }
}

/// Restarts all nodes but the `survivor` with empty disks, and waits until the survivor has noticed that it has no leader.
pub async fn lose_other_disks(cluster: &mut Cluster, survivor: usize) -> Result<()> {
    let others: Vec<_> = (0..cluster.nodes().len()).filter(|index| *index != survivor).collect();
    others.iter().try_for_each(|index| cluster.node_mut(*index).wipe())?;
    for index in others {
        cluster.node_mut(index).start().await?;
    }
    until_without_leader(cluster, survivor).await
}

pub async fn until_without_leader(cluster: &Cluster, index: usize) -> Result<()> {
    eventually("the node has no leader", async || {
        ensure!(cluster.node(index).wire()?.status().await?.leader_id == 0, "it still names one");
        Ok(())
    })
    .await
}

/// Recovers the cluster with the command line, and checks that it is healthy.
pub async fn recover(cluster: &Cluster) -> Result<()> {
    cluster.control().run(&["cluster", "recover", "--yes", "--timeout", "1m"]).await?.succeeded()?;
    cluster.control().healthy_status().await.map(drop)
}
