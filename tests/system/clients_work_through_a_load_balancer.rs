//! A load balancer may connect a client to a node that cannot serve it. The client then connects again.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, Reason, RoundSpec};
use silhouette_harness::{
    addresses::own_host,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published},
};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
};

/// Passes connections on to nodes in turn, until it is dropped.
struct Balancer {
    address: String,
    _task: JoinSet<()>,
}

impl Balancer {
    async fn of(cluster: &Cluster, nodes: &[usize]) -> Result<Self> {
        let listener = TcpListener::bind((own_host(), 0)).await?;
        let address = listener.local_addr()?.to_string();
        let nodes: Vec<_> = nodes.iter().map(|&index| cluster.node(index).addresses().client.to_string()).collect();
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            for node in nodes.into_iter().cycle() {
                let Ok((mut client, _)) = listener.accept().await else { return };
                connections
                    .spawn(async move { copy_bidirectional(&mut client, &mut TcpStream::connect(node).await?).await });
            }
        });
        Ok(Self { address, _task: task })
    }

    fn client(&self, discovers: bool) -> Result<Client> {
        Ok(Client::builder().endpoint(&self.address).discover_members(discovers).build()?)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_empty_disks_do_not_hide_the_one_that_has_the_round() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 1).await?;
    let empty = cluster.add_node().await?;
    for discovers in [false, true] {
        let balancer = Balancer::of(&cluster, &[empty, empty, empty, 0]).await?;
        check_answers(&balancer.client(discovers)?, uid, &pairs, Mode::Pir).await?;
        let balancer = Balancer::of(&cluster, &[empty, empty, empty, 0]).await?;
        balancer.client(discovers)?.start_round("next", &RoundSpec::for_workers(1)).await?;
    }

    let balancer = Balancer::of(&cluster, &[empty]).await?;
    let refused = balancer.client(false)?.list_rounds().await.err().context("an empty node lists rounds")?;
    ensure!(refused.known_reason() == Some(Reason::Uninitialised), "{refused}");
    cluster.passed();
    Ok(())
}
