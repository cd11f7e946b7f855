//! Runs a node or a mirror from startup to shutdown.

mod data_directory;
mod error;
mod grpc;
mod health;
mod observe;
mod starting;
mod web;

use std::{future::pending, io, net::SocketAddr, sync::Arc, time::Duration};

pub use error::NodeError;
use futures::future::BoxFuture;
use health::HealthReports;
use observe::{observe, observe_mirror};
use silhouette_proto::v1::Addresses;
use tokio::{
    net::TcpListener,
    select,
    signal::unix::{Signal, SignalKind, signal},
    task::{JoinHandle, JoinSet},
    time::{Instant, sleep, timeout, timeout_at},
};

use crate::{
    access::Access,
    config::{Endpoint, Settings},
    consensus::Consensus,
    http_api,
    node::{Member, NodeHandle},
};

/// Runs a node or a mirror until SIGTERM or SIGINT asks it to shut down. A second signal ends it at once.
///
/// The future is boxed, since the calling crate would otherwise compile all that it awaits a second time.
#[inline(never)]
pub fn run(settings: Settings) -> BoxFuture<'static, Result<(), NodeError>> {
    Box::pin(run_until_signal(settings))
}

async fn run_until_signal(settings: Settings) -> Result<(), NodeError> {
    let mut signals = Signals::new()?;
    tracing::info!(version = env!("CARGO_PKG_VERSION"), name = settings.name, "starting");
    for (key, origin) in settings.origins.lowered() {
        tracing::info!("{key} is {origin}");
    }
    let tls = settings.configuration.tls.clone();
    let access = match &tls.directory {
        Some(directory) => Access::open(directory, settings.is_mirror)
            .map_err(|source| NodeError::Tls { directory: directory.clone(), source })?,
        None => Access::default(),
    };
    let access = access
        .with_public_series(&settings.configuration.mirror.public_series)
        .with_public_downloads(&settings.configuration.retrieval.public_downloads);
    let listeners = Listeners::bind(&settings).await?;
    let node = NodeHandle::new(settings, listeners.advertised.clone(), access.clone());
    let (reports, health) = HealthReports::begin().await;

    let mut servers = Servers {
        http: tokio::spawn(serve_http(listeners.http, node.clone())),
        peer: tokio::spawn(serve_peers(listeners.peer, node.clone())),
        client: tokio::spawn(grpc::serve_clients(listeners.client, listeners.web, node.clone(), health)),
    };
    // Aborted when this function ends.
    let mut watchers = JoinSet::new();
    watchers.spawn(access.clone().watch_files(tls.reload_interval, node.advertised().client));
    let mut disk = JoinSet::new();
    if let Some(mirror) = node.mirror() {
        watchers.spawn(observe_mirror(node.clone(), Arc::clone(&mirror), reports));
        watchers.spawn(mirror.follow(access));
    } else {
        watchers.spawn(observe(node.clone(), reports));
        let opening = node.clone();
        let opened = select! {
            opened = tokio::spawn(async move { opening.open().await }) => opened,
            error = servers.ended() => return Err(error),
            name = signals.next() => {
                tracing::info!(signal = name, "received a signal before the data directory was open; stopping");
                return Ok(());
            }
        };
        let store = opened.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))?;
        disk.spawn(data_directory::watch(node.clone(), store));
    }

    let outcome = select! {
        error = servers.ended() => return Err(error),
        Some(Ok(())) = disk.join_next() => return Err(NodeError::StorageRecovered),
        () = node.recovery().cancelled() => Err(NodeError::RecoveryRequested),
        name = signals.next() => {
            tracing::info!(signal = name, "received a signal; shutting down");
            Ok(())
        }
    };
    select! {
        () = node.drain(servers.client) => outcome,
        name = signals.next() => Err(NodeError::Interrupted { signal: name }),
    }
}

async fn serve_http(listener: TcpListener, node: NodeHandle) -> Result<(), NodeError> {
    http_api::serve(listener, node).await;
    Ok(())
}

async fn serve_peers(listener: Option<TcpListener>, node: NodeHandle) -> Result<(), NodeError> {
    match listener {
        Some(listener) => grpc::serve_peers(listener, node).await,
        None => pending().await,
    }
}

struct Servers {
    http: JoinHandle<Result<(), NodeError>>,
    peer: JoinHandle<Result<(), NodeError>>,
    client: JoinHandle<Result<(), NodeError>>,
}

impl Servers {
    /// Waits until one of the servers ends, which normally none does.
    async fn ended(&mut self) -> NodeError {
        let (section, outcome) = select! {
            outcome = &mut self.http => ("http", outcome),
            outcome = &mut self.peer => ("peer", outcome),
            outcome = &mut self.client => ("client", outcome),
        };
        match outcome {
            Ok(Err(error)) => error,
            Ok(Ok(())) => NodeError::ServerEnded { section, why: "it ended without an error".to_owned() },
            Err(error) => NodeError::ServerEnded { section, why: error.to_string() },
        }
    }
}

/// The signals that ask a node to shut down.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> Result<Self, NodeError> {
        let listen = |kind| signal(kind).map_err(NodeError::Signals);
        Ok(Self { terminate: listen(SignalKind::terminate())?, interrupt: listen(SignalKind::interrupt())? })
    }

    /// Waits for the next signal and returns its name.
    async fn next(&mut self) -> &'static str {
        select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Listeners {
    pub(crate) client: TcpListener,
    /// A mirror has none.
    pub(crate) peer: Option<TcpListener>,
    pub(crate) http: TcpListener,
    pub(crate) web: Option<TcpListener>,
    /// The addresses at which others reach the listeners.
    pub(crate) advertised: Addresses,
}

impl Listeners {
    pub(crate) async fn bind(settings: &Settings) -> Result<Self, NodeError> {
        let (client, client_address) = bind("client", &settings.client).await?;
        let peer = if settings.is_mirror { None } else { Some(bind("peer", &settings.peer).await?) };
        let (peer, peer_address) = peer.unzip();
        let (http, http_address) = bind("http", &settings.http).await?;
        let advertised =
            Addresses { client: client_address, peer: peer_address.unwrap_or_default(), http: http_address };
        let web = match settings.configuration.web.addr {
            Some(addr) => Some(bind("web", &Endpoint { addr, advertise: None }).await?.0),
            None => None,
        };
        Ok(Self { client, peer, http, web, advertised })
    }
}

/// Returns the listener and the address to advertise: the configured one, or else the bound one, with its actual port
/// if port 0 was configured.
async fn bind(section: &'static str, endpoint: &Endpoint) -> Result<(TcpListener, String), NodeError> {
    let addr = endpoint.addr;
    let listener = TcpListener::bind(addr).await.map_err(bind_error(section, addr))?;
    let bound = listener.local_addr().map_err(bind_error(section, addr))?;
    let advertised = endpoint.advertise.clone().unwrap_or_else(|| bound.to_string());
    tracing::info!(section, %bound, advertised, "listening");
    Ok((listener, advertised))
}

fn bind_error(section: &'static str, addr: SocketAddr) -> impl Fn(io::Error) -> NodeError {
    move |source| match source.kind() {
        io::ErrorKind::AddrInUse => NodeError::AddressInUse { section, addr },
        _ => NodeError::Bind { section, addr, source },
    }
}

impl NodeHandle {
    /// Shuts down gracefully, without losing a call. `clients` is the client server, which ends once the node is
    /// leaving.
    pub(crate) async fn drain(&self, clients: JoinHandle<Result<(), NodeError>>) {
        let settings = self.settings().configuration.shutdown.clone();
        self.begin_draining();
        tracing::info!(delay = ?settings.drain_delay, "shutting down: no longer ready, but still serving");
        sleep(settings.drain_delay).await;
        let member = self.lifecycle().member().cloned();
        if let Some(member) = &member {
            hand_over(&member.consensus, settings.transfer_timeout).await;
        }
        let deadline = Instant::now() + settings.grace;
        self.leaving().cancel();
        if timeout_at(deadline, clients).await.is_ok() {
            tracing::info!("all calls in flight have finished");
        } else {
            tracing::warn!(grace = ?settings.grace, "some calls in flight did not finish in time");
        }
        let mut tasks = self.tasks().lock().await;
        if let Some(Member { consensus, encodings }) = member {
            tasks.shutdown().await;
            if log_has_grown(&consensus, self.settings().configuration.raft.keep_entries)
                && timeout_at(deadline, consensus.compact_log()).await.is_err()
            {
                tracing::warn!("the log was not compacted in time; the next start will compact it");
            }
            encodings.stop().await;
            consensus.stop().await;
        }
        tracing::info!("stopped");
    }
}

/// If this member is the leader, hands leadership to the most up-to-date voter, if there is another one.
async fn hand_over(consensus: &Consensus, limit: Duration) {
    let alone = consensus.state().configuration().raft.voters.len() <= 1;
    if alone || !consensus.status().borrow().leads() {
        return;
    }
    match timeout(limit, consensus.transfer_leadership(None)).await {
        Ok(Ok(leader)) => tracing::info!(%leader, "handed leadership over"),
        Ok(Err(error)) => tracing::warn!(%error, "could not hand leadership over; an election will follow"),
        Err(_) => tracing::warn!(?limit, "no voter took over leadership in time; an election will follow"),
    }
}

/// Whether compacting the log would free enough space to be worthwhile.
fn log_has_grown(consensus: &Consensus, keep: u64) -> bool {
    let status = consensus.status();
    let status = status.borrow();
    status.storage_fault.is_none() && status.applied.0.saturating_sub(status.first_index.0) > keep
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(addr: SocketAddr) -> Endpoint {
        Endpoint { addr, advertise: None }
    }

    #[tokio::test]
    async fn port_zero_advertises_the_port_that_was_bound() {
        let (listener, advertised) =
            bind("client", &endpoint(SocketAddr::from(([127, 0, 0, 1], 0)))).await.expect("a port is free");
        assert_eq!(advertised, listener.local_addr().expect("it is bound").to_string());
        assert!(!advertised.ends_with(":0"), "{advertised}");
    }

    #[tokio::test]
    async fn an_address_in_use_is_named_with_the_flag_that_changes_it() {
        let (taken, _) = bind("peer", &endpoint(SocketAddr::from(([127, 0, 0, 1], 0)))).await.expect("a port is free");
        let addr = taken.local_addr().expect("it is bound");
        let error = bind("peer", &endpoint(addr)).await.expect_err("it is taken").to_string();
        assert!(error.contains(&addr.to_string()) && error.contains("--peer-addr"), "{error}");
    }
}
