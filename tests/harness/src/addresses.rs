//! The addresses on which nodes listen.

use std::{
    collections::BTreeSet,
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener},
    ops::Range,
    sync::atomic::{AtomicU8, Ordering},
};

use anyhow::{Context as _, Result, bail};
use parking_lot::Mutex;

/// Ports for nodes. They are below those that Linux and macOS give to outgoing connections, which could otherwise take
/// the port of a stopped node.
const PORTS: Range<u16> = 12_000..27_000;

/// The three addresses of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses {
    /// The services Rounds, Retrieval and Cluster.
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub http: SocketAddr,
}

impl Addresses {
    /// Three free ports of `host`.
    pub fn free_at(host: IpAddr) -> Result<Self> {
        Ok(Self { client: free_port(host)?, peer: free_port(host)?, http: free_port(host)? })
    }
}

/// A free port that this process has not handed out before: a node's ports also look free until it starts.
pub fn free_port(host: IpAddr) -> Result<SocketAddr> {
    const ATTEMPTS: usize = 1_000;
    static GIVEN: Mutex<BTreeSet<SocketAddr>> = Mutex::new(BTreeSet::new());
    for _ in 0..ATTEMPTS {
        let address = SocketAddr::new(host, fastrand::u16(PORTS));
        let mut given = GIVEN.lock();
        if given.contains(&address) {
            continue;
        }
        match TcpListener::bind(address) {
            Ok(_) => {
                given.insert(address);
                return Ok(address);
            }
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            Err(error) => return Err(error).with_context(|| format!("cannot listen on {address}")),
        }
    }
    bail!("{host} has no free port in {PORTS:?}")
}

/// A loopback address that only the caller uses, so that another test cannot take the ports of a stopped node.
///
/// Linux has all of 127.0.0.0/8. Systems that lack these addresses, such as macOS, get 127.0.0.1.
pub fn own_host() -> IpAddr {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let process = std::process::id();
    // 250 * 250 processes, 256 hosts each; never 127.0.x.y.
    let (high, low) = ((process / 250 % 250) as u8, (process % 250) as u8);
    let host = Ipv4Addr::new(127, high + 1, low, NEXT.fetch_add(1, Ordering::Relaxed));
    IpAddr::V4(if TcpListener::bind((host, 0)).is_ok() { host } else { Ipv4Addr::LOCALHOST })
}
