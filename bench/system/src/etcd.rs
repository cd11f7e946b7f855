//! etcd: three nodes on loopback with their defaults, on the same disk as ours.

use std::{
    fs::File,
    net::{IpAddr, SocketAddr, TcpListener},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use silhouette_harness::{addresses::own_host, process::Process, waiting::eventually};
use tempfile::TempDir;
use tonic::{
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;

const NODES: usize = 3;
const CLIENTS: usize = 16;
/// Numbers of concurrent calls per client; the best result counts.
const IN_FLIGHT: [usize; 3] = [1, 16, 64];
/// How long each of them is measured.
const MEASURED: Duration = Duration::from_secs(3);
/// Puts of a transaction: the most that etcd takes by default.
const TRANSACTION: u64 = 128;

pub(crate) struct Etcd {
    endpoints: Vec<String>,
    _processes: Vec<Process>,
    _folder: TempDir,
}

impl Etcd {
    /// Starts three nodes of a program, and waits until they take a write.
    pub(crate) async fn start(program: &Path) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("silhouette-etcd-").tempdir()?;
        let (clients, peers) = (free_addresses()?, free_addresses()?);
        let url = |address: &SocketAddr| format!("http://{address}");
        let members = peers.iter().enumerate().map(|(node, peer)| format!("node{node}={}", url(peer)));
        let members = members.collect::<Vec<_>>().join(",");
        let mut processes = Vec::new();
        for (node, (client, peer)) in clients.iter().zip(&peers).enumerate() {
            let name = format!("node{node}");
            let log = File::create(folder.path().join(format!("{name}.log")))?;
            let mut command = Command::new(program);
            command
                .args(["--name", &name, "--initial-cluster", &members])
                .arg("--data-dir")
                .arg(folder.path().join(&name))
                .args(["--listen-client-urls", &url(client), "--advertise-client-urls", &url(client)])
                .args(["--listen-peer-urls", &url(peer), "--initial-advertise-peer-urls", &url(peer)])
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(log);
            processes.push(Process::spawn(&mut command)?);
        }
        let endpoints: Vec<_> = clients.iter().map(url).collect();
        eventually("etcd takes a write", async || put(&mut connect(&endpoints[0]).await?, 0).await).await?;
        Ok(Self { endpoints, _processes: processes, _folder: folder })
    }

    /// Pairs that it takes per second, by a put each.
    pub(crate) async fn put_rate(&self) -> Result<f64> {
        self.rate(1, async |client, number| put(client, number).await).await
    }

    /// Pairs that it takes per second, by transactions of 128 puts.
    pub(crate) async fn transaction_rate(&self) -> Result<f64> {
        self.rate(TRANSACTION, async |client, number| {
            transact(client.clone(), number * TRANSACTION..(number + 1) * TRANSACTION).await
        })
        .await
    }

    /// Seconds in which workers put a value for each vertex by transactions, and then each read all of them at once.
    pub(crate) async fn step(&self, workers: u64, vertices: u64) -> Result<f64> {
        let clients = self.endpoints.iter().cycle().take(workers as usize).map(|endpoint| connect(endpoint));
        let clients = try_join_all(clients).await.context("cannot connect to etcd")?;
        let begun = Instant::now();
        let puts = clients.iter().zip(0..).flat_map(|(client, worker)| {
            let own = worker * vertices / workers..(worker + 1) * vertices / workers;
            own.step_by(TRANSACTION as usize).map(|first| transact(client.clone(), first..first + TRANSACTION))
        });
        try_join_all(puts).await?;
        let all = Range { key: b"vertex-".to_vec(), range_end: b"vertex.".to_vec() };
        try_join_all(
            clients.into_iter().map(async |mut client| call(&mut client, "/etcdserverpb.KV/Range", all.clone()).await),
        )
        .await?;
        Ok(begun.elapsed().as_secs_f64())
    }

    /// The best rate of pairs, `pairs` for each call.
    async fn rate(&self, pairs: u64, call: impl AsyncFn(&mut Grpc<Channel>, u64) -> Result<()>) -> Result<f64> {
        let mut best = 0.0;
        for in_flight in IN_FLIGHT {
            let clients = self.endpoints.iter().cycle().take(CLIENTS).map(|endpoint| connect(endpoint));
            let clients = try_join_all(clients).await.context("cannot connect to etcd")?;
            let begun = Instant::now();
            let callers = clients.iter().flat_map(|client| std::iter::repeat_n(client.clone(), in_flight));
            let calls = callers.enumerate().map(async |(caller, mut client)| -> Result<u64> {
                let mut calls = 0;
                while begun.elapsed() < MEASURED {
                    call(&mut client, ((caller as u64) << 32) + calls).await?;
                    calls += 1;
                }
                Ok(calls)
            });
            let calls: u64 = try_join_all(calls).await?.into_iter().sum();
            best = f64::max(best, (calls * pairs) as f64 / begun.elapsed().as_secs_f64());
        }
        Ok(best)
    }
}

async fn connect(endpoint: &str) -> Result<Grpc<Channel>> {
    Ok(Grpc::new(Endpoint::from_shared(endpoint.to_owned())?.connect().await?))
}

async fn put(client: &mut Grpc<Channel>, number: u64) -> Result<()> {
    call(client, "/etcdserverpb.KV/Put", Put::of(number)).await
}

async fn transact(mut client: Grpc<Channel>, numbers: std::ops::Range<u64>) -> Result<()> {
    let success = numbers.map(|number| Operation { put: Some(Put::of(number)) }).collect();
    call(&mut client, "/etcdserverpb.KV/Txn", Transaction { success }).await
}

async fn call<M: prost::Message + 'static>(client: &mut Grpc<Channel>, method: &'static str, message: M) -> Result<()> {
    client.ready().await?;
    let codec = ProstCodec::<M, Response>::default();
    client.unary(tonic::Request::new(message), PathAndQuery::from_static(method), codec).await?;
    Ok(())
}

/// The needed parts of etcd's messages; omitted fields have their defaults.
#[derive(Clone, PartialEq, prost::Message)]
struct Put {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Operation {
    #[prost(message, optional, tag = "2")]
    put: Option<Put>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Transaction {
    #[prost(message, repeated, tag = "2")]
    success: Vec<Operation>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Range {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
}

/// Responses are ignored.
#[derive(Clone, PartialEq, prost::Message)]
struct Response {}

impl Put {
    fn of(number: u64) -> Self {
        Self { key: format!("vertex-{number}").into_bytes(), value: number.to_be_bytes().to_vec() }
    }
}

fn free_addresses() -> Result<Vec<SocketAddr>> {
    let host: IpAddr = own_host();
    // All are held until all are known.
    let listeners: Vec<_> = (0..NODES).map(|_| TcpListener::bind((host, 0))).collect::<std::io::Result<_>>()?;
    Ok(listeners.iter().map(TcpListener::local_addr).collect::<std::io::Result<_>>()?)
}
