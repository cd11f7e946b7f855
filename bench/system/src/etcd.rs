//! etcd: three nodes on loopback with their defaults, on the same disk as ours, used in the way that suits it best.
//!
//! A worker stores all of its pairs under one key, and a watch gives the others what all have stored.

mod messages;

use std::{
    collections::HashMap,
    fs::File,
    iter,
    net::{IpAddr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, future::try_join_all, stream};
use messages::{Empty, Put, Range, Status, WatchRequest, WatchResponse};
use silhouette_harness::{addresses::own_host, process::Process, waiting::eventually};
use silhouette_proto::SmallBufferCodec;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tonic::{
    Streaming,
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Channel, Endpoint},
};

use crate::rounds;

const NODES: usize = 3;
/// Workers share this many connections, as ours do.
const CONNECTIONS: usize = 16;
/// The size of a value, which is below etcd's limit of 1.5 MiB for a request.
const VALUE_BYTES: usize = 1 << 20;
/// After a kill, a put is tried this often, since one that was sent to the old leader gets no answer.
const RETRY: Duration = Duration::from_millis(10);

pub(crate) struct Etcd {
    program: PathBuf,
    /// The client address and the peer address of each node.
    addresses: Vec<[String; 2]>,
    processes: Vec<Process>,
    /// Connections to the leader, which saves each call a hop.
    clients: Vec<Grpc<Channel>>,
    folder: TempDir,
}

impl Etcd {
    /// Starts three nodes of a program, and waits until they have a leader.
    pub(crate) async fn start(program: &Path) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("silhouette-etcd-").tempdir()?;
        let urls: Vec<_> = free_addresses()?.iter().map(|address| format!("http://{address}")).collect();
        let addresses = urls.as_chunks().0.to_vec();
        let mut etcd =
            Self { program: program.to_owned(), addresses, processes: Vec::new(), clients: Vec::new(), folder };
        etcd.processes = (0..NODES).map(|node| etcd.spawn(node)).collect::<Result<_>>()?;
        let leader = &etcd.addresses[etcd.leader().await?][0];
        etcd.clients = try_join_all((0..CONNECTIONS).map(|_| connect(leader))).await?;
        Ok(etcd)
    }

    fn spawn(&self, node: usize) -> Result<Process> {
        let members = self.addresses.iter().enumerate().map(|(node, [_, peer])| format!("node{node}={peer}"));
        let (name, [client, peer]) = (format!("node{node}"), &self.addresses[node]);
        let mut command = Command::new(&self.program);
        command
            .args(["--name", &name, "--initial-cluster", &members.collect::<Vec<_>>().join(",")])
            .arg("--data-dir")
            .arg(self.folder.path().join(&name))
            .args(["--listen-client-urls", client, "--advertise-client-urls", client])
            .args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(self.folder.path().join(format!("{name}.log")))?);
        Process::spawn(&mut command)
    }

    pub(crate) fn process_ids(&self) -> Vec<u32> {
        self.processes.iter().map(Process::id).collect()
    }

    /// Waits until all nodes know the same leader, and returns its index.
    async fn leader(&self) -> Result<usize> {
        eventually("etcd has a leader", async || {
            let status = async |[client, _]: &[String; 2]| {
                call::<_, Status>(connect(client).await?, "/etcdserverpb.Maintenance/Status", Empty {}).await
            };
            let statuses = try_join_all(self.addresses.iter().map(status)).await?;
            ensure!(statuses.iter().all(|status| status.leader == statuses[0].leader), "nodes know different leaders");
            statuses.iter().position(Status::is_of_leader).context("etcd has no leader")
        })
        .await
    }

    /// Lets each worker pack its pairs and store them, on a task of its own. Returns the number of values once all are
    /// acknowledged.
    pub(crate) async fn publish(
        &self,
        round: &str,
        workers: impl Iterator<Item = impl FnOnce() -> Vec<u8> + Send + 'static>,
    ) -> Result<usize> {
        let tasks = workers.enumerate().map(|(worker, pack)| {
            let (client, name) = (self.clients[worker % CONNECTIONS].clone(), format!("{round}/{worker}"));
            tokio::spawn(async move {
                let bytes = pack();
                let pieces = bytes.chunks(VALUE_BYTES).enumerate();
                let puts =
                    pieces.map(|(piece, value)| put(client.clone(), Put::new(&format!("{name}/{piece}"), value)));
                Ok(try_join_all(puts).await?.len())
            })
        });
        try_join_all(tasks).await?.into_iter().sum()
    }

    /// Watches what workers store for a round, through the connection of one of them.
    pub(crate) async fn watch(&self, round: &str, worker: usize) -> Result<Watch> {
        let mut client = self.clients[worker % CONNECTIONS].clone();
        client.ready().await?;
        let requests = stream::iter([WatchRequest { create: Some(Range::below(round)) }]).chain(stream::pending());
        let path = PathAndQuery::from_static("/etcdserverpb.Watch/Watch");
        let mut events =
            client.streaming(tonic::Request::new(requests), path, SmallBufferCodec::default()).await?.into_inner();
        events.message().await?.context("the watch was not created")?;
        Ok(Watch(events))
    }

    /// Kills the leader, and returns the seconds until a put is acknowledged. The node is then started again.
    pub(crate) async fn fail_over(&mut self) -> Result<f64> {
        let leader = self.leader().await?;
        let client = connect(&self.addresses[(leader + 1) % NODES][0]).await?;
        self.processes.remove(leader).kill()?;
        let begun = Instant::now();
        let clients = stream::repeat(client).then(async |client| {
            sleep(RETRY).await;
            client
        });
        let attempts = clients.map(|client| put(client, Put::new("failover", b"1")));
        let mut acknowledged =
            Box::pin(attempts.buffer_unordered(usize::MAX).filter(|put| std::future::ready(put.is_ok())));
        timeout(Duration::from_mins(1), acknowledged.next()).await.context("etcd elects no leader")?;
        let seconds = begun.elapsed().as_secs_f64();
        let process = self.spawn(leader)?;
        self.processes.insert(leader, process);
        Ok(seconds)
    }
}

/// The values that are stored for a round from now on.
pub(crate) struct Watch(Streaming<WatchResponse>);

impl Watch {
    /// Waits for this many values, and returns them by their keys.
    pub(crate) async fn collect(&mut self, values: usize) -> Result<HashMap<Vec<u8>, Vec<u8>>> {
        let mut found = HashMap::new();
        while found.len() < values {
            let events = self.0.message().await?.context("the watch has ended")?.events;
            found.extend(events.into_iter().filter_map(|event| event.pair).map(|pair| (pair.key, pair.value)));
        }
        Ok(found)
    }
}

/// A worker's keys and values as one value for etcd, each key after its length.
pub(crate) fn packed(pairs: &[(Vec<u8>, Vec<u8>)]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (key, value) in pairs {
        bytes.push(key.len() as u8);
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(value);
    }
    bytes
}

/// The keys and values that were [packed].
pub(crate) fn unpacked(mut bytes: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    iter::from_fn(move || {
        let length = usize::from(*bytes.split_off_first()?);
        bytes.split_off(..length).zip(bytes.split_off(..rounds::VALUE_BYTES as usize))
    })
}

async fn connect(endpoint: &str) -> Result<Grpc<Channel>> {
    Ok(Grpc::new(Endpoint::from_shared(endpoint.to_owned())?.connect().await?).max_decoding_message_size(usize::MAX))
}

async fn put(client: Grpc<Channel>, message: Put) -> Result<()> {
    call::<_, Empty>(client, "/etcdserverpb.KV/Put", message).await.map(drop)
}

async fn call<M, R>(mut client: Grpc<Channel>, method: &'static str, message: M) -> Result<R>
where
    M: prost::Message + 'static,
    R: prost::Message + Default + 'static,
{
    client.ready().await?;
    let response =
        client.unary(tonic::Request::new(message), PathAndQuery::from_static(method), SmallBufferCodec::default());
    Ok(response.await?.into_inner())
}

fn free_addresses() -> Result<Vec<SocketAddr>> {
    let host: IpAddr = own_host();
    // All are held until all are known.
    let listeners: Vec<_> = (0..2 * NODES).map(|_| TcpListener::bind((host, 0))).collect::<std::io::Result<_>>()?;
    Ok(listeners.iter().map(TcpListener::local_addr).collect::<std::io::Result<_>>()?)
}
