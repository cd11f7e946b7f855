//! A signed list that mirrors serve over TLS to readers without credentials.

use std::{fmt::Display, net::SocketAddr};

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::{Mode, Series};
use silhouette_harness::{
    addresses::free_port,
    agent::Agent,
    certificates::Certificates,
    configuration::Configuration,
    node::Node,
    wire::{self, Wire},
};
use silhouette_tls::ClientFiles;

use crate::{
    rounds::configuration,
    signed_list::{Publisher, SERIES, hash},
};

/// The reason in the rows that need a cgroup, if this user may not create one.
pub(crate) const NEEDS_ROOT: &str = "limiting a process needs root";

/// One node with a list.
pub(crate) struct PublicList {
    pub(crate) publisher: Publisher,
    certificates: Certificates,
}

impl PublicList {
    /// Starts the node, which has no list yet.
    pub(crate) async fn start() -> Result<Self> {
        let (cluster, certificates) = Certificates::cluster(1, configuration()).await?;
        let hosts = format!("lists.example,{}", cluster.node(0).addresses().client.ip());
        certificates.run(&cluster.control(), &["create", "--mirror", &hosts]).await?.succeeded()?;
        Ok(Self { publisher: Publisher::new(cluster)?, certificates })
    }

    /// Starts the node, and publishes the hashes of the numbers below `keys`.
    pub(crate) async fn publish(keys: u64) -> Result<Self> {
        let list = Self::start().await?;
        list.publisher.publish_hashes(0..keys).await?;
        Ok(list)
    }

    /// A mirror that has not started yet.
    pub(crate) fn mirror(&self, name: &str, configuration: Configuration) -> Result<Node> {
        let configuration = self.certificates.configuration(configuration, "mirror-lists.example");
        self.publisher.cluster.mirror(name, configuration.set("mirror.public_series", json!([SERIES])))
    }

    /// A ready mirror, and its web address.
    pub(crate) async fn start_web_mirror(&self, name: &str) -> Result<(Node, SocketAddr)> {
        let address = free_port(self.publisher.cluster.node(0).addresses().client.ip())?;
        Ok((self.start_mirror(name, with_web_address(address)).await?, address))
    }

    /// A ready mirror that has given a right answer.
    pub(crate) async fn start_mirror(&self, name: &str, configuration: Configuration) -> Result<Node> {
        let mut mirror = self.mirror(name, configuration)?;
        mirror.start().await?;
        mirror.ready().await?;
        look_up(self.reader(mirror.addresses().client)?, 0..1).await?;
        Ok(mirror)
    }

    /// A ready agent that reads from the node, with the certificate that the cluster's other clients have.
    pub(crate) async fn start_agent(&self, arguments: &[&str]) -> Result<Agent> {
        let file = |name| self.certificates.path("node1").join(name).display().to_string();
        let [authority, certificate, key] = ["ca.crt", "tls.crt", "tls.key"].map(file);
        let public_key = self.publisher.public_key().to_string();
        let flags = ["--cacert", &authority, "--cert", &certificate, "--key", &key, "--public-key", &public_key];
        let agent = Agent::start(&self.publisher.cluster.endpoints(), &[arguments, &flags].concat()).await?;
        agent.ready().await?;
        Ok(agent)
    }

    /// A new client with default settings, which has its own connection.
    pub(crate) fn reader(&self, server: impl Display) -> Result<Series> {
        self.reader_of(vec![server.to_string()])
    }

    /// Like [`Self::reader`], with any number of servers.
    pub(crate) fn reader_of(&self, endpoints: Vec<String>) -> Result<Series> {
        self.publisher.verified(&self.certificates.client(endpoints).build()?)
    }

    /// A connection for calls that are not retried.
    pub(crate) fn wire(&self, mirror: &Node) -> Result<Wire> {
        let files = ClientFiles { authorities: self.certificates.path("ca.crt"), own: None, server_name: None };
        wire::connect_as(&mirror.addresses().client.to_string(), Some(files))
    }
}

/// The configuration of a mirror that serves all readers at this address.
pub(crate) fn with_web_address(address: SocketAddr) -> Configuration {
    configuration().set("web.addr", json!(address)).set("web.origins", json!(["*"]))
}

/// Looks up the hashes of these numbers by private queries, and checks that all are listed.
pub(crate) async fn look_up(reader: Series, numbers: impl Iterator<Item = u64>) -> Result<()> {
    let found = reader.get_many(numbers.map(hash)).mode(Mode::Pir).await?;
    ensure!(found.matched.iter().all(Option::is_some), "a listed key is absent");
    Ok(())
}
