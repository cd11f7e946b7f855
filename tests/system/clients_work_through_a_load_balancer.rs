//! A load balancer may connect a client to a node that cannot serve it. The client then connects again.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode, Reason, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{check_answers, published},
};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::sleep,
};

/// Passes connections on to servers in turn, until it is dropped.
pub(crate) struct Balancer {
    pub(crate) address: String,
    accepted: Arc<AtomicUsize>,
    _task: JoinSet<()>,
}

impl Balancer {
    async fn of(cluster: &Cluster, nodes: &[usize]) -> Result<Self> {
        Self::to(nodes.iter().map(|&index| cluster.node(index).addresses().client).collect()).await
    }

    /// It listens on the first server's host, so that the server's certificate fits.
    pub(crate) async fn to(servers: Vec<SocketAddr>) -> Result<Self> {
        let listener = TcpListener::bind((servers[0].ip(), 0)).await?;
        let (address, accepted) = (listener.local_addr()?.to_string(), Arc::new(AtomicUsize::new(0)));
        let (mut task, counter) = (JoinSet::new(), Arc::clone(&accepted));
        task.spawn(async move {
            let mut connections = JoinSet::new();
            for server in servers.into_iter().cycle() {
                let Ok((mut client, _)) = listener.accept().await else { return };
                counter.fetch_add(1, Ordering::Relaxed);
                connections.spawn(async move {
                    copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await
                });
            }
        });
        Ok(Self { address, accepted, _task: task })
    }

    /// The number of connections so far.
    pub(crate) fn accepted(&self) -> usize {
        self.accepted.load(Ordering::Relaxed)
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

#[tokio::test(flavor = "multi_thread")]
async fn a_call_without_retries_does_not_fail_with_the_connection_of_earlier_calls() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let other = cluster.add_node().await?;
    let balancer = Balancer::of(&cluster, &[other, 0]).await?;
    let (nodes, address) = (balancer.client(false)?.cluster(), balancer.address.parse()?);
    ensure!(nodes.identity(&address).await?.member.is_none());

    cluster.node_mut(other).process()?.pause()?;
    let (identity, killed) = tokio::join!(nodes.identity(&address), async {
        // Lets the call go out on the old connection.
        sleep(Duration::from_millis(100)).await;
        cluster.node_mut(other).kill()
    });
    killed?;
    ensure!(identity?.member.is_some() && balancer.accepted() == 2);
    cluster.passed();
    Ok(())
}
