//! A cluster is lost and created again under the same id. A node of the earlier cluster that returns changes nothing in it.

use anyhow::{Result, ensure};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Control, waiting::eventually};

use crate::a_series_is_replaced_whole::{list, read};

async fn create(cluster: &Cluster, nodes: [usize; 3]) -> Result<()> {
    let endpoints = nodes.map(|index| cluster.endpoints().swap_remove(index));
    Control::new(endpoints.into()).run(&["cluster", "create", "--cluster-id", "blue"]).await?.succeeded()?;
    cluster.all_ready().await
}

async fn member_id(cluster: &Cluster, index: usize) -> Result<u64> {
    Ok(cluster.node(index).wire()?.identity().await?.member_id)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_with_a_later_term_is_refused_by_the_new_cluster() -> Result<()> {
    const SURVIVOR: usize = 2;
    const NEW: [usize; 3] = [0, 1, 3];
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    create(&cluster, [0, 1, SURVIVOR]).await?;
    for member in ["2", "3", "1", "2"] {
        let transfer = async || cluster.control().run(&["cluster", "transfer-leader", member]).await?.succeeded();
        eventually("the term has grown", transfer).await?;
    }
    cluster.client()?.series("daily").publish(list(1)).await?;
    cluster.settled().await?;
    let former_id = member_id(&cluster, 0).await?;
    cluster.node_mut(SURVIVOR).kill()?;

    // Member ids are dealt at random, and the survivor must find a familiar one at a familiar address.
    cluster.add_node().await?;
    loop {
        NEW.iter().try_for_each(|index| cluster.node_mut(*index).wipe())?;
        for index in NEW {
            cluster.node_mut(index).start().await?;
        }
        create(&cluster, NEW).await?;
        if member_id(&cluster, 0).await? == former_id {
            break;
        }
    }
    cluster.client_of(0)?.series("daily").publish(list(2)).await?;
    cluster.settled().await?;

    NEW.iter().try_for_each(|index| cluster.node_mut(*index).kill())?;
    for index in [0, SURVIVOR] {
        cluster.node_mut(index).start().await?;
    }
    let survivor = cluster.node(SURVIVOR);
    eventually("the survivor's campaign is decided", async || {
        let is_refused = survivor.log()?.contains("different clusters that are both named blue");
        ensure!(is_refused || survivor.wire()?.status().await?.leader_id != 0, "it has had no answer");
        Ok(())
    })
    .await?;
    ensure!(survivor.wire()?.status().await?.leader_id == 0, "a member of the new cluster has elected it");
    for index in [1, 3] {
        cluster.node_mut(index).start().await?;
    }
    for index in NEW {
        cluster.node(index).ready().await?;
        ensure!(read(&cluster.client_of(index)?.series("daily")).await? == (1, 2), "the new list is gone");
    }
    let status = cluster.control().run(&["cluster", "status"]).await?;
    ensure!(status.code != 0 && status.stdout.contains("several clusters of this name"), "{status:?}");
    cluster.passed();
    Ok(())
}
