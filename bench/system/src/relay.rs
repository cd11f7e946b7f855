//! Passes connections on to a server, from another address and optionally as slowly as a poor mobile network.

use std::{net::SocketAddr, time::Duration};

use anyhow::Result;
use silhouette_harness::addresses::own_host;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpSocket, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    task::JoinSet,
    time::sleep,
};

/// The payload of a packet.
const PACKET_BYTES: usize = 1_400;

/// The server sees all of a relay's connections come from one address, as behind a proxy. Dropping it closes them.
pub(crate) struct Relay {
    /// It is on the server's host, so the server's certificate is valid for it.
    pub(crate) address: SocketAddr,
    _accepting: JoinSet<()>,
}

impl Relay {
    /// Each connection carries at most `bits_per_second` in each direction, which may be infinite.
    pub(crate) async fn to(server: SocketAddr, bits_per_second: f64) -> Result<Self> {
        let (listener, source) = (TcpListener::bind((server.ip(), 0)).await?, SocketAddr::new(own_host(), 0));
        let (address, mut accepting) = (listener.local_addr()?, JoinSet::new());
        accepting.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(connect(client, source, server, bits_per_second));
            }
        });
        Ok(Self { address, _accepting: accepting })
    }
}

async fn connect(mut client: TcpStream, source: SocketAddr, server: SocketAddr, bits_per_second: f64) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(source)?;
    let mut server = socket.connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(copy(from_client, to_server, bits_per_second), copy(from_server, to_client, bits_per_second))?;
    Ok(())
}

async fn copy(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, bits_per_second: f64) -> Result<()> {
    let mut packet = [0; PACKET_BYTES];
    loop {
        let bytes = from.read(&mut packet).await?;
        if bytes == 0 {
            return Ok(to.shutdown().await?);
        }
        if bits_per_second.is_finite() {
            sleep(Duration::from_secs_f64(bytes as f64 * 8.0 / bits_per_second)).await;
        }
        to.write_all(&packet[..bytes]).await?;
    }
}
