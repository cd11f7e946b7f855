//! The network of the client's unit tests. Connections are in memory, and share one link with a delay and a rate in each direction.
//!
//! With tokio's paused clock, computing takes no time and waiting costs none, so a test can assert exact times. Nothing is random:
//! pauses have their full length, and a client's first lookup begins at its second endpoint.

use std::{
    cell::RefCell,
    collections::{HashMap, VecDeque},
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf, duplex, split},
    sync::{mpsc, watch},
    task::JoinError,
    time::{Instant, sleep, sleep_until},
};

/// The time from one end of the link to the other. A round trip takes 80 ms, and so does opening a connection.
const DELAY: Duration = Duration::from_millis(40);
/// What a socket buffers.
const BUFFER_BYTES: usize = 64 << 10;
/// Connections take turns on the link after this many bytes.
const PACKET_BYTES: usize = 4 << 10;
/// How far a connection may send ahead of the link. Without that, the rounding of timers would lower the rate.
const QUEUE: Duration = Duration::from_millis(10);

thread_local! {
    static CURRENT: RefCell<Simulation> = RefCell::default();
}

/// The servers that a client can reach, and its link to them. The rates are unlimited at first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Simulation(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The servers behind each address. The first gets the next connection.
    routes: HashMap<String, VecDeque<Host>>,
    connections: u64,
    computes_in_place: bool,
    uplink: Line,
    downlink: Line,
}

/// One direction of the link.
#[derive(Debug, Default)]
struct Line {
    time_per_byte: Duration,
    busy_until: Option<Instant>,
    bytes_carried: usize,
}

impl Line {
    /// Returns when these bytes will have left.
    fn reserve(&mut self, bytes: usize) -> Instant {
        self.bytes_carried += bytes;
        let start = self.busy_until.map_or_else(Instant::now, |busy_until| busy_until.max(Instant::now()));
        *self.busy_until.insert(start + self.time_per_byte * bytes as u32)
    }
}

/// What happens to the bytes that a server sends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Outage {
    #[default]
    None,
    /// After this many more, the rest is held back. The server still accepts connections and gets calls.
    SilentAfter(u64),
    /// After this many more, one connection is closed.
    CutAfter(u64),
}

/// Where a server is attached to the network.
#[derive(Debug, Clone)]
pub(crate) struct Host {
    connections: mpsc::UnboundedSender<DuplexStream>,
    outage: watch::Sender<Outage>,
}

impl Host {
    /// Also returns the connections that arrive there.
    pub(crate) fn new() -> (Self, mpsc::UnboundedReceiver<DuplexStream>) {
        let (connections, incoming) = mpsc::unbounded_channel();
        (Self { connections, outage: watch::Sender::default() }, incoming)
    }

    pub(crate) fn set_outage(&self, outage: Outage) {
        self.outage.send_replace(outage);
    }

    /// Waits until the server may send these bytes. Returns false if their connection is cut.
    async fn may_send(&self, bytes: usize) -> bool {
        self.outage.subscribe().wait_for(|outage| *outage != Outage::SilentAfter(0)).await.expect("it has a sender");
        let is_cut = *self.outage.borrow() == Outage::CutAfter(0);
        self.outage.send_modify(|outage| match outage {
            Outage::CutAfter(0) | Outage::None => *outage = Outage::None,
            Outage::SilentAfter(left) | Outage::CutAfter(left) => *left = left.saturating_sub(bytes as u64),
        });
        !is_cut
    }
}

impl Simulation {
    /// Starts the network of all clients that this thread builds from now on.
    pub(crate) fn start() -> Self {
        let simulation = Self::default();
        CURRENT.set(simulation.clone());
        simulation
    }

    /// Returns a new address, whose connections lead to these servers in turn. It is on loopback, so no proxy variable applies.
    pub(crate) fn address_of<'a>(&self, hosts: impl IntoIterator<Item = &'a Host>) -> String {
        let routes = &mut self.0.lock().routes;
        let address = format!("127.0.0.1:{}", 7_000 + routes.len());
        routes.insert(address.clone(), hosts.into_iter().cloned().collect());
        address
    }

    /// Slows the uplink down until this many bytes take this long.
    pub(crate) fn limit_uplink(&self, bytes: u64, time: Duration) {
        self.0.lock().uplink.time_per_byte = time / bytes as u32;
    }

    /// Slows the downlink down until this many bytes take this long.
    pub(crate) fn limit_downlink(&self, bytes: u64, time: Duration) {
        self.0.lock().downlink.time_per_byte = time / bytes as u32;
    }

    /// Keeps the clients' computations on this thread. Otherwise a race between threads orders the events of one instant.
    pub(crate) fn compute_in_place(&self) {
        self.0.lock().computes_in_place = true;
    }

    /// How many connections clients have opened.
    pub(crate) fn connections(&self) -> u64 {
        self.0.lock().connections
    }

    /// How many bytes clients have sent, with all headers.
    pub(crate) fn bytes_sent(&self) -> usize {
        self.0.lock().uplink.bytes_carried
    }

    fn connect(&self, address: &str) -> Option<DuplexStream> {
        let state = &mut *self.0.lock();
        let hosts = state.routes.get_mut(address)?;
        let host = hosts.front()?.clone();
        hosts.rotate_left(1);
        let ((client, near_end), (server, far_end)) = (duplex(BUFFER_BYTES), duplex(BUFFER_BYTES));
        host.connections.send(server).ok()?;
        let ((from_client, to_client), (from_server, to_server)) = (split(near_end), split(far_end));
        tokio::spawn(self.clone().carry(None, from_client, to_server));
        tokio::spawn(self.clone().carry(Some(host), from_server, to_client));
        state.connections += 1;
        Some(client)
    }

    /// Carries one direction of a connection: from this server, or else from the client.
    async fn carry(self, server: Option<Host>, mut source: ReadHalf<DuplexStream>, mut sink: WriteHalf<DuplexStream>) {
        let (packets, mut in_flight) = mpsc::unbounded_channel();
        let send = async move {
            let mut buffer = [0; PACKET_BYTES];
            while let Ok(bytes @ 1..) = source.read(&mut buffer).await {
                let departure = match &server {
                    Some(host) if !host.may_send(bytes).await => return,
                    Some(_) => self.0.lock().downlink.reserve(bytes),
                    None => self.0.lock().uplink.reserve(bytes),
                };
                if packets.send((departure + DELAY, buffer[..bytes].to_vec())).is_err() {
                    return;
                }
                sleep_until(departure - QUEUE).await;
            }
        };
        let deliver = async move {
            while let Some((arrival, packet)) = in_flight.recv().await {
                sleep_until(arrival).await;
                sink.write_all(&packet).await?;
            }
            sink.shutdown().await
        };
        // An error only means that the other end has closed the connection.
        join(send, deliver).await.1.ok();
    }
}

/// Takes the place of tokio's function, for [`Simulation::compute_in_place`].
pub(crate) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    let is_in_place = CURRENT.with_borrow(|simulation| simulation.0.lock().computes_in_place);
    if is_in_place { Ok(work()) } else { tokio::task::spawn_blocking(work).await }
}

/// Takes the place of the dialer that opens TCP connections.
#[derive(Debug, Clone)]
pub(crate) struct Dialer(Simulation);

impl Default for Dialer {
    fn default() -> Self {
        Self(CURRENT.with_borrow(Simulation::clone))
    }
}

impl Dialer {
    pub(crate) async fn dial(&self, address: &str, _preferred: Option<IpAddr>) -> io::Result<DuplexStream> {
        let connection = self.0.connect(address);
        sleep(2 * DELAY).await;
        connection.ok_or_else(|| io::ErrorKind::ConnectionRefused.into())
    }
}

/// The one method of a TCP connection that the client uses, apart from reading and writing.
pub(crate) trait PeerAddress {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl PeerAddress for DuplexStream {}
