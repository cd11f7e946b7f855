//! The link of a distant reader: a TCP relay with delay and bandwidth, but without loss or slow start. It needs no root.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::Result;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep_until},
};

/// The delay of each direction.
const DELAY: Duration = Duration::from_millis(40);
const BITS_PER_SECOND: f64 = 10e6;
const SLICE_BYTES: usize = 4_096;

/// Clients connect to its address in place of the server's. Dropping it closes their connections.
pub(super) struct DistantLink {
    pub(super) address: SocketAddr,
    directions: Arc<[Direction; 2]>,
    _listener: JoinSet<()>,
}

/// When the last bytes will have been sent, and how many there were in all. All connections share the bandwidth.
struct Direction(Mutex<(Instant, usize)>);

impl DistantLink {
    pub(super) async fn to(server: SocketAddr) -> Result<Self> {
        let listener = TcpListener::bind((server.ip(), 0)).await?;
        let directions = Arc::new([(); 2].map(|()| Direction(Mutex::new((Instant::now(), 0)))));
        let (address, shared) = (listener.local_addr()?, Arc::clone(&directions));
        let accept = async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(relay(client, server, Arc::clone(&shared)));
            }
        };
        Ok(Self { address, directions, _listener: JoinSet::from_iter([accept]) })
    }

    /// The bytes of both directions so far.
    pub(super) fn bytes(&self) -> usize {
        self.directions.iter().map(|direction| direction.0.lock().unwrap_or_else(PoisonError::into_inner).1).sum()
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, directions: Arc<[Direction; 2]>) -> Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(directions[0].carry(from_client, to_server), directions[1].carry(from_server, to_client))?;
    Ok(())
}

impl Direction {
    async fn carry(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> Result<()> {
        let (sent, mut under_way) = mpsc::unbounded_channel();
        let send = async move {
            let mut buffer = [0; SLICE_BYTES];
            while let bytes @ 1.. = from.read(&mut buffer).await? {
                sent.send((self.arrival_of(bytes), buffer[..bytes].to_vec()))?;
            }
            anyhow::Ok(())
        };
        let deliver = async move {
            while let Some((arrival, bytes)) = under_way.recv().await {
                sleep_until(arrival).await;
                to.write_all(&bytes).await?;
            }
            anyhow::Ok(to.shutdown().await?)
        };
        tokio::try_join!(send, deliver).map(drop)
    }

    /// Bytes queue for the bandwidth, but travel at the same time.
    fn arrival_of(&self, bytes: usize) -> Instant {
        let (free_at, total) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *free_at = (*free_at).max(Instant::now()) + Duration::from_secs_f64(8.0 * bytes as f64 / BITS_PER_SECOND);
        *total += bytes;
        *free_at + DELAY
    }
}
