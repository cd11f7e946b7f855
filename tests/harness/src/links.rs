//! Links between nodes that can be slow or stand still, in each direction separately.
//!
//! Each node advertises a proxy as its peer address. No byte is lost or reordered, as with TCP on a congested network. Only
//! the peer address is affected: calls of clients, and those that a node forwards for them, arrive at once.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

/// How often a proxy looks whether its node is back.
const POLL_PAUSE: Duration = Duration::from_millis(10);
const BUFFER_BYTES: usize = 64 << 10;

/// The state of one direction of a link.
#[derive(Debug, Clone, Copy, Default)]
struct Condition {
    delay: Duration,
    is_held: bool,
}

/// How often the links have kept bytes waiting.
#[derive(Debug, Clone, Copy, Default)]
pub struct Waits {
    pub delayed: u64,
    pub held: u64,
}

/// The links between all nodes of a cluster, which are named by their indices. The nodes must speak plaintext.
#[derive(Debug, Clone)]
pub struct Links {
    network: Arc<Network>,
    _proxies: Arc<JoinSet<()>>,
}

#[derive(Debug)]
struct Network {
    /// The address of each node's proxy.
    advertised: Vec<SocketAddr>,
    /// By sender and receiver.
    conditions: watch::Sender<Vec<Vec<Condition>>>,
    waits: Mutex<Waits>,
}

impl Links {
    /// Starts a proxy for each pair of an advertised address and the peer address behind it.
    pub(crate) fn start(addresses: &[(SocketAddr, SocketAddr)]) -> Self {
        let advertised = addresses.iter().map(|(advertised, _)| *advertised).collect();
        let conditions = watch::Sender::new(vec![vec![Condition::default(); addresses.len()]; addresses.len()]);
        let network = Arc::new(Network { advertised, conditions, waits: Mutex::default() });
        let proxy = |(node, (_, peer)): (usize, &(_, _))| Arc::clone(&network).proxy(node, *peer);
        Self { _proxies: Arc::new(addresses.iter().enumerate().map(proxy).collect()), network }
    }

    /// Delays the bytes that `from` sends to `to` from now on.
    pub fn delay(&self, from: usize, to: usize, delay: Duration) {
        self.network.conditions.send_modify(|conditions| conditions[from][to].delay = delay);
    }

    /// Delays every direction of every link.
    pub fn delay_all(&self, delay: Duration) {
        self.change_all(|condition| condition.delay = delay);
    }

    /// Delivers nothing that `from` sends to `to` until it is released.
    pub fn hold(&self, from: usize, to: usize) {
        self.network.conditions.send_modify(|conditions| conditions[from][to].is_held = true);
    }

    /// Holds everything that a node sends and receives.
    pub fn isolate(&self, node: usize) {
        for other in 0..self.network.advertised.len() {
            self.hold(node, other);
            self.hold(other, node);
        }
    }

    /// Delivers what was held, in order.
    pub fn release(&self, from: usize, to: usize) {
        self.network.conditions.send_modify(|conditions| conditions[from][to].is_held = false);
    }

    pub fn release_all(&self) {
        self.change_all(|condition| condition.is_held = false);
    }

    pub fn waits(&self) -> Waits {
        *self.network.waits.lock()
    }

    fn change_all(&self, change: impl Fn(&mut Condition)) {
        self.network.conditions.send_modify(|conditions| conditions.iter_mut().flatten().for_each(change));
    }
}

impl Network {
    /// Passes connections on to a node. While the node refuses them so does the proxy, since that is how members learn
    /// that a process is gone.
    async fn proxy(self: Arc<Self>, node: usize, peer: SocketAddr) {
        let mut connections = JoinSet::new();
        loop {
            if TcpStream::connect(peer).await.is_ok()
                && let Ok(listener) = TcpListener::bind(self.advertised[node]).await
            {
                while let Ok((incoming, _)) = listener.accept().await
                    && let Ok(outgoing) = TcpStream::connect(peer).await
                {
                    connections.spawn(Arc::clone(&self).connect(node, incoming, outgoing));
                    while connections.try_join_next().is_some() {}
                }
            }
            sleep(POLL_PAUSE).await;
        }
    }

    /// Carries one connection to the node `called`, in both directions.
    async fn connect(self: Arc<Self>, called: usize, incoming: TcpStream, outgoing: TcpStream) -> io::Result<()> {
        incoming.set_nodelay(true)?;
        outgoing.set_nodelay(true)?;
        let ((from_caller, to_caller), (from_called, to_called)) = (incoming.into_split(), outgoing.into_split());
        // Every request names the advertised address of its sender. Only HTTP/2's preamble comes before the first.
        let (caller, mut beginning) = (Mutex::new(None), Vec::new());
        let identify = |bytes: &[u8]| {
            let mut caller = caller.lock();
            if caller.is_none() {
                beginning.extend_from_slice(bytes);
                let text = String::from_utf8_lossy(&beginning);
                let mut others = (0..self.advertised.len()).filter(|node| *node != called);
                *caller = others.find(|node| text.contains(&self.advertised[*node].to_string()));
            }
            caller.map(|caller| (caller, called))
        };
        let (requests, answers) = tokio::join!(
            self.carry(from_caller, to_called, identify),
            self.carry(from_called, to_caller, |_| caller.lock().map(|caller| (called, caller)))
        );
        requests.and(answers)
    }

    /// Carries one direction of a connection. `link_of` sees all bytes, and names their sender and receiver once it can.
    async fn carry(
        &self,
        mut reader: OwnedReadHalf,
        mut writer: OwnedWriteHalf,
        mut link_of: impl FnMut(&[u8]) -> Option<(usize, usize)>,
    ) -> io::Result<()> {
        // HTTP/2's flow control bounds what can be under way.
        let (sent, mut under_way) = mpsc::unbounded_channel();
        let read = async move {
            let mut buffer = vec![0; BUFFER_BYTES];
            loop {
                // The end of the connection travels like its bytes.
                let length = reader.read(&mut buffer).await.unwrap_or(0);
                let link = link_of(&buffer[..length]);
                let delay = link.map_or(Duration::ZERO, |(from, to)| self.conditions.borrow()[from][to].delay);
                if sent.send((link, Instant::now() + delay, buffer[..length].to_vec())).is_err() || length == 0 {
                    return;
                }
            }
        };
        let write = async move {
            let mut conditions = self.conditions.subscribe();
            while let Some((link, arrival, bytes)) = under_way.recv().await {
                // A timer takes a millisecond even if it is due.
                if arrival > Instant::now() {
                    self.waits.lock().delayed += 1;
                    sleep_until(arrival).await;
                }
                if let Some((from, to)) = link
                    && conditions.borrow()[from][to].is_held
                {
                    self.waits.lock().held += 1;
                    conditions.wait_for(|conditions| !conditions[from][to].is_held).await.ok();
                }
                writer.write_all(&bytes).await?;
            }
            Ok(())
        };
        tokio::join!(read, write).1
    }
}
