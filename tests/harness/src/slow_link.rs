//! A client's access link, which all its connections share.
//!
//! Bytes cross the link one packet at a time, and connections take turns. The link itself stores little, so what it cannot
//! carry yet waits in the sender's socket.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpSocket, TcpStream, ToSocketAddrs, lookup_host,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep_until},
};

/// The payload of a packet.
const PACKET_BYTES: u64 = 1_400;
/// The receive buffer of each socket, and the most that a fast link moves at once.
const BUFFER_BYTES: u32 = 16 << 10;
/// How much idle time a link may make up for. Timers fire late, which would otherwise lower the rate.
const BURST: Duration = Duration::from_millis(10);
const BACKLOG: u32 = 1_024;

/// A TCP relay with the same rate limit in each direction. Dropping it closes its connections.
#[derive(Debug)]
pub struct SlowLink {
    line: Arc<Line>,
    source: Option<IpAddr>,
    listeners: Mutex<JoinSet<()>>,
}

#[derive(Debug)]
struct Line {
    bits_per_second: watch::Sender<u64>,
    up: Direction,
    down: Direction,
}

#[derive(Debug)]
struct Direction {
    /// When the last packet that has a turn will have crossed.
    busy_until: Mutex<Instant>,
    bytes: AtomicU64,
}

impl SlowLink {
    /// The rate of a link that delays nothing.
    pub const UNLIMITED: u64 = u64::MAX;

    pub fn new(bits_per_second: u64) -> Self {
        let direction = || Direction { busy_until: Mutex::new(Instant::now()), bytes: AtomicU64::new(0) };
        let bits_per_second = watch::Sender::new(bits_per_second);
        let line = Line { bits_per_second, up: direction(), down: direction() };
        Self { line: Arc::new(line), source: None, listeners: Mutex::default() }
    }

    /// Lets servers see the link's connections come from this address.
    #[must_use]
    pub fn with_source(self, source: IpAddr) -> Self {
        Self { source: Some(source), ..self }
    }

    /// Changes the rate, also for open connections. At a rate of 0, they stay open and carry nothing.
    pub fn set_rate(&self, bits_per_second: u64) {
        self.line.bits_per_second.send_replace(bits_per_second);
    }

    /// Returns an address that leads to a server over this link. It is on the server's host, so the server's certificate is
    /// valid for it.
    pub async fn to(&self, server: impl ToSocketAddrs) -> Result<String> {
        let server = lookup_host(server).await?.next().context("the server has no address")?;
        let socket = small_socket(server)?;
        socket.bind(SocketAddr::new(server.ip(), 0)).context("the link cannot listen")?;
        let (listener, line, source) = (socket.listen(BACKLOG)?, Arc::clone(&self.line), self.source);
        let address = listener.local_addr()?.to_string();
        self.listeners.lock().spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(Arc::clone(&line).connect(client, source, server));
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(address)
    }

    /// The bytes that have crossed from clients to servers.
    pub fn bytes_sent(&self) -> u64 {
        self.line.up.bytes.load(Ordering::Relaxed)
    }

    /// The bytes that have crossed from servers to clients.
    pub fn bytes_received(&self) -> u64 {
        self.line.down.bytes.load(Ordering::Relaxed)
    }
}

impl Line {
    async fn connect(self: Arc<Self>, mut client: TcpStream, source: Option<IpAddr>, server: SocketAddr) -> Result<()> {
        let socket = small_socket(server)?;
        if let Some(source) = source {
            socket.bind(SocketAddr::new(source, 0))?;
        }
        let mut server = socket.connect(server).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        tokio::try_join!(self.carry(&self.up, from_client, to_server), self.carry(&self.down, from_server, to_client))?;
        Ok(())
    }

    async fn carry(&self, direction: &Direction, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> Result<()> {
        let (mut rates, mut buffer) = (self.bits_per_second.subscribe(), vec![0; BUFFER_BYTES as usize]);
        loop {
            // The rate may change while the connection is idle, so it is read only once bytes have arrived.
            from.peek(&mut buffer[..1]).await?;
            let rate = *rates.wait_for(|rate| *rate > 0).await?;
            // Timers count milliseconds, so a fast link moves a millisecond's packets together.
            let most = (rate / 8_000).clamp(PACKET_BYTES, BUFFER_BYTES.into());
            let bytes = from.read(&mut buffer[..most as usize]).await?;
            if bytes == 0 {
                return Ok(to.shutdown().await?);
            }
            direction.cross(bytes, rate).await;
            to.write_all(&buffer[..bytes]).await?;
        }
    }
}

impl Direction {
    /// Waits until these bytes have crossed, after all those that already have a turn.
    async fn cross(&self, bytes: usize, bits_per_second: u64) {
        let (now, duration) = (Instant::now(), Duration::from_secs_f64(bytes as f64 * 8.0 / bits_per_second as f64));
        let arrival = {
            let mut busy_until = self.busy_until.lock();
            *busy_until = (*busy_until).max(now - BURST) + duration;
            *busy_until
        };
        if arrival > now {
            sleep_until(arrival).await;
        }
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

/// A socket for the family of this address. A listener's connections inherit its buffer.
fn small_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_recv_buffer_size(BUFFER_BYTES)?;
    Ok(socket)
}
