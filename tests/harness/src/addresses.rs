//! Where a node of a test listens.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener},
    sync::atomic::{AtomicU8, Ordering},
};

use anyhow::Result;
use parking_lot::Mutex;

use super::isolation::Place;

/// The three addresses of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses {
    /// Rounds, Retrieval and Cluster.
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub http: SocketAddr,
}

impl Addresses {
    /// Ports that the operating system says are free at `host`.
    pub fn free_at(host: IpAddr) -> Result<Self> {
        Ok(Self { client: free_port(host)?, peer: free_port(host)?, http: free_port(host)? })
    }

    /// Fixed ports at a place of its own.
    pub fn at(place: &Place) -> Result<Self> {
        let (client, peer) = (place.client_host().parse()?, place.peer_host().parse()?);
        Ok(Self {
            client: SocketAddr::new(client, 7601),
            peer: SocketAddr::new(peer, 7602),
            http: SocketAddr::new(client, 7603),
        })
    }
}

/// A free port that this process has not handed out before: a node's ports also look free until it starts.
pub fn free_port(host: IpAddr) -> Result<SocketAddr> {
    static GIVEN: Mutex<BTreeSet<SocketAddr>> = Mutex::new(BTreeSet::new());
    loop {
        let address = TcpListener::bind((host, 0))?.local_addr()?;
        if GIVEN.lock().insert(address) {
            return Ok(address);
        }
    }
}

/// A loopback address in 127.0.0.0/8 that only the caller uses.
///
/// A node's ports are free while it is down. On a shared address, a client's outgoing connection could take one of
/// them.
pub fn own_host() -> IpAddr {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let process = std::process::id();
    // 250 * 250 processes, 256 hosts each; never 127.0.x.y.
    let (high, low) = ((process / 250 % 250) as u8, (process % 250) as u8);
    IpAddr::V4(Ipv4Addr::new(127, high + 1, low, NEXT.fetch_add(1, Ordering::Relaxed)))
}
