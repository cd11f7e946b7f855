//! Machines for nodes in an [isolated](super::isolation::isolated) test, whose links can be cut.

use std::net::SocketAddr;

use anyhow::Result;

use super::{addresses::Addresses, namespaces::ip};

/// A network namespace that acts as a node's machine. It has one link to its peers and one to clients, so that it can
/// be cut off from its peers and still be probed.
#[derive(Debug, Clone)]
pub struct Machine {
    number: u8,
}

/// The two switches, each with the prefix of its network.
const PEERS: (&str, &str) = ("peers", "10.11.0");
const CLIENTS: (&str, &str) = ("clients", "10.12.0");

/// Creates the switches and this many machines. Call once in an isolated test.
pub fn machines(count: u8) -> Result<Vec<Machine>> {
    for (switch, network) in [PEERS, CLIENTS] {
        ip(&format!("link add {switch} type bridge"))?;
        ip(&format!("addr add {network}.254/24 dev {switch}"))?;
        ip(&format!("link set {switch} up"))?;
    }
    (1..=count).map(Machine::new).collect()
}

impl Machine {
    fn new(number: u8) -> Result<Self> {
        let machine = Self { number };
        let name = machine.name();
        ip(&format!("netns add {name}"))?;
        ip(&format!("-n {name} link set lo up"))?;
        for (switch, network) in [PEERS, CLIENTS] {
            let cable = machine.cable(switch);
            ip(&format!("link add {cable} type veth peer name {switch} netns {name}"))?;
            ip(&format!("link set {cable} master {switch} up"))?;
            ip(&format!("-n {name} addr add {network}.{number}/24 dev {switch}"))?;
            ip(&format!("-n {name} link set {switch} up"))?;
        }
        Ok(machine)
    }

    /// Its name for `ip netns exec`.
    pub fn name(&self) -> String {
        format!("node{}", self.number)
    }

    /// Its address among peers.
    pub fn peer_host(&self) -> String {
        format!("{}.{}", PEERS.1, self.number)
    }

    /// Its address for clients and probes.
    pub fn client_host(&self) -> String {
        format!("{}.{}", CLIENTS.1, self.number)
    }

    /// The default ports of a node that runs on it.
    pub fn addresses(&self) -> Result<Addresses> {
        let (client, peer) = (self.client_host().parse()?, self.peer_host().parse()?);
        Ok(Addresses {
            client: SocketAddr::new(client, 7601),
            peer: SocketAddr::new(peer, 7602),
            http: SocketAddr::new(client, 7603),
        })
    }

    /// Disconnects it from its peers.
    pub fn cut(&self) -> Result<()> {
        ip(&format!("link set {} down", self.cable(PEERS.0)))
    }

    /// Connects it to its peers again.
    pub fn heal(&self) -> Result<()> {
        ip(&format!("link set {} up", self.cable(PEERS.0)))
    }

    fn cable(&self, switch: &str) -> String {
        format!("{switch}{}", self.number)
    }
}
