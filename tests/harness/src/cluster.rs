//! Several nodes of one cluster.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{Client, ClientBuilder};
use silhouette_proto::v1;
use tempfile::TempDir;
use tokio::time::timeout;

use super::{
    addresses::{Addresses, free_port, own_host},
    binaries::Version,
    configuration::Configuration,
    control::Control,
    hanging_syncs::HangingSyncs,
    links::Links,
    machine::machines,
    node::Node,
    process::raise_open_file_limit,
    waiting::eventually,
};

/// Lines of each node's log that a failed test shows.
const SHOWN_LINES: usize = 15;
/// How long a node has to name its leader. A paused node accepts connections, but never answers.
const VIEW_TIMEOUT: Duration = Duration::from_secs(1);
/// Many systems keep `/tmp` in memory, where the reserves and databases of a few clusters would fill it.
const TEMPORARY_ON_DISK: &str = "/var/tmp";

/// Nodes with data directories of their own in one temporary folder.
///
/// A test calls [`passed`](Self::passed) when it succeeds. Otherwise the folder is kept and the end of each log is printed.
#[derive(Debug)]
#[must_use = "call passed() when the test has passed"]
pub struct Cluster {
    nodes: Vec<Node>,
    configuration: Configuration,
    host: IpAddr,
    credentials: Option<PathBuf>,
    links: Option<Links>,
    syncs: Option<HangingSyncs>,
    folder: Option<TempDir>,
}

impl Cluster {
    /// A ready cluster of three nodes with [short times](Configuration::short_times).
    pub async fn of_three() -> Result<Self> {
        Self::of(3, Configuration::short_times()).await
    }

    /// A ready cluster of this many nodes.
    pub async fn of(size: usize, configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::unformed(size, configuration).await?;
        cluster.form().await?;
        Ok(cluster)
    }

    /// A ready cluster of this many nodes that run this version of the server.
    pub async fn running(version: Version, size: usize, configuration: Configuration) -> Result<Self> {
        Self::unstarted(size, configuration)?.run(version).await
    }

    /// A ready cluster of this many nodes, with [links](Self::links) that can be slow.
    pub async fn with_links(size: usize, configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::unstarted(size, configuration)?;
        let mut addresses = Vec::new();
        for node in &mut cluster.nodes {
            let proxy = free_port(cluster.host)?;
            node.put_behind(proxy);
            addresses.push((proxy, node.addresses().peer));
        }
        cluster.links = Some(Links::start(&addresses));
        cluster.run(Version::Current).await
    }

    /// The same, with [syncs](Self::syncs) that can hang.
    pub async fn with_links_and_syncs(size: usize, configuration: Configuration) -> Result<Self> {
        let syncs = HangingSyncs::new()?;
        let mut cluster = Self::with_links(size, syncs.attach(configuration)).await?;
        cluster.syncs = Some(syncs);
        Ok(cluster)
    }

    async fn run(mut self, version: Version) -> Result<Self> {
        self.nodes.iter_mut().for_each(|node| node.change_version(version));
        self.start_all().await?;
        self.form().await?;
        Ok(self)
    }

    /// Nodes that run and belong to no cluster yet.
    pub async fn unformed(size: usize, configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::empty(configuration)?;
        for _ in 0..size {
            cluster.add_node().await?;
        }
        Ok(cluster)
    }

    /// A ready cluster of three nodes in separate network namespaces. Call it in an isolated test.
    pub async fn on_machines(configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::empty(configuration)?;
        for machine in machines(3)? {
            let node = Node::on_machine(cluster.folder().join(machine.name()), machine, &cluster.configuration)?;
            cluster.nodes.push(node);
        }
        cluster.start_all().await?;
        cluster.form().await?;
        Ok(cluster)
    }

    /// A ready cluster of this many nodes that can lose power. Call it in an isolated test.
    pub async fn on_loop_disks(size: usize, configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::unstarted(size, configuration)?;
        cluster.nodes.iter_mut().try_for_each(Node::use_loop_disk)?;
        cluster.start_all().await?;
        cluster.form().await?;
        Ok(cluster)
    }

    /// Nodes that do not run yet.
    pub fn unstarted(size: usize, configuration: Configuration) -> Result<Self> {
        let mut cluster = Self::empty(configuration)?;
        for _ in 0..size {
            let node = cluster.next_node()?;
            cluster.nodes.push(node);
        }
        Ok(cluster)
    }

    fn empty(configuration: Configuration) -> Result<Self> {
        raise_open_file_limit()?;
        let parent = std::env::var_os("TMPDIR").unwrap_or_else(|| TEMPORARY_ON_DISK.into());
        let folder =
            tempfile::Builder::new().prefix("silhouette-").tempdir_in(parent).context("cannot make a folder")?;
        // nextest kills a test at its time limit, and then `drop` cannot name the folder.
        if std::env::var_os("NEXTEST").is_some() {
            eprintln!("--- the nodes' files are in {}", folder.path().display());
        }
        let (host, folder) = (own_host(), Some(folder));
        Ok(Self { nodes: Vec::new(), configuration, host, credentials: None, links: None, syncs: None, folder })
    }

    fn next_node(&self) -> Result<Node> {
        let folder = self.folder().join(format!("node{}", self.nodes.len() + 1));
        Node::new(folder, Addresses::free_at(self.host)?, &self.configuration)
    }

    /// A mirror of all nodes that does not run yet. `configuration` says what it serves.
    pub fn mirror(&self, name: &str, configuration: Configuration) -> Result<Node> {
        let configuration = configuration.set("mirror.of", self.endpoints().into());
        Node::mirror(self.folder().join(name), Addresses::free_at(self.host)?, &configuration)
    }

    /// Starts all nodes, none of which may be running.
    pub async fn start_all(&mut self) -> Result<()> {
        for node in &mut self.nodes {
            node.start().await?;
        }
        Ok(())
    }

    /// Kills all nodes at once, and starts them again.
    pub async fn restart_all(&mut self) -> Result<()> {
        self.kill_all();
        self.start_all().await
    }

    /// Cuts the power of all nodes at once.
    pub fn cut_power(&mut self) -> Result<()> {
        self.kill_all();
        self.nodes.iter_mut().try_for_each(Node::cut_power)
    }

    /// Starts one more node, which belongs to no cluster yet, and returns its index.
    pub async fn add_node(&mut self) -> Result<usize> {
        let mut node = self.next_node()?;
        node.start().await?;
        self.nodes.push(node);
        Ok(self.nodes.len() - 1)
    }

    /// Runs `silhouettectl cluster create` for all nodes, and waits until all are ready.
    pub async fn form(&mut self) -> Result<()> {
        self.control().run(&["cluster", "create"]).await?.succeeded()?;
        self.all_ready().await
    }

    /// Waits until every running node is ready.
    pub async fn all_ready(&self) -> Result<()> {
        for node in self.nodes.iter().filter(|node| node.is_up()) {
            node.ready().await.with_context(|| format!("its log ends with:\n{}", node.log_tail(SHOWN_LINES)))?;
        }
        Ok(())
    }

    /// Waits until every running node is ready, and serves and has stored every Ready round: none is catching up any more.
    pub async fn settled(&self) -> Result<()> {
        self.all_ready().await?;
        for node in self.nodes.iter().filter(|node| node.is_up()) {
            eventually(&format!("{} holds every Ready round", node.name()), async || {
                let wire = node.wire()?;
                let rounds = wire.list().await?;
                let ready: Vec<_> = rounds.iter().filter(|round| round.phase() == v1::Phase::Ready).collect();
                let held = wire.status().await?.rounds_held as usize;
                ensure!(held == ready.len(), "it holds {held} of {}", ready.len());
                // A node serves a new round before it has stored it. It writes any hint first.
                for round in ready {
                    let name = format!("{:x}", round.encoding_digest);
                    ensure!(node.data().join("encodings").join(name).exists(), "it has not stored {}", round.round_id);
                }
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// Waits until every running node has applied this cluster version.
    pub async fn reaches_version(&self, version: u32) -> Result<()> {
        for node in self.nodes.iter().filter(|node| node.is_up()) {
            eventually(&format!("{} has cluster version {version}", node.name()), async || {
                let applied = node.wire()?.configuration().await?.version;
                ensure!(applied == version, "it has version {applied}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// The folder that holds every node's folder.
    pub fn folder(&self) -> &Path {
        self.folder.as_ref().map_or(Path::new(""), TempDir::path)
    }

    /// The links between the nodes.
    pub fn links(&self) -> Result<&Links> {
        self.links.as_ref().context("the nodes of this cluster are connected directly")
    }

    /// The syncs of the nodes.
    pub fn syncs(&self) -> Result<&HangingSyncs> {
        self.syncs.as_ref().context("the syncs of this cluster cannot hang")
    }

    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// A node by its index.
    pub fn node(&self, index: usize) -> &Node {
        &self.nodes[index]
    }

    /// A node by its index, to start and stop it.
    pub fn node_mut(&mut self, index: usize) -> &mut Node {
        &mut self.nodes[index]
    }

    /// Client addresses of all nodes.
    pub fn endpoints(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.addresses().client.to_string()).collect()
    }

    /// From now on tests call all nodes over TLS, with the certificate in this directory, or in plaintext.
    pub fn call_with(&mut self, credentials: Option<PathBuf>) {
        for node in &mut self.nodes {
            node.call_with(credentials.clone());
        }
        self.credentials = credentials;
    }

    /// A client of all nodes.
    pub fn client(&self) -> Result<Client> {
        Ok(self.client_builder().build()?)
    }

    /// A client of all nodes that can still be configured.
    pub fn client_builder(&self) -> ClientBuilder {
        let client = Client::builder().endpoints(self.endpoints());
        match &self.credentials {
            Some(directory) => with_certificate(client, directory),
            None => client,
        }
    }

    /// A client that calls only this node.
    pub fn client_of(&self, index: usize) -> Result<Client> {
        let endpoint = self.nodes[index].addresses().client.to_string();
        Ok(Client::builder().endpoint(endpoint).discover_members(false).build()?)
    }

    /// The command line, aimed at all nodes.
    pub fn control(&self) -> Control {
        Control::new(self.endpoints()).with_certificate(self.credentials.clone())
    }

    /// Waits until a majority of the running nodes name the same leader and it agrees. Returns its index.
    pub async fn leader(&self) -> Result<usize> {
        Ok(self.leader_and_term().await?.0)
    }

    /// The same, with the leader's term.
    pub async fn leader_and_term(&self) -> Result<(usize, u64)> {
        eventually("a leader is known", async || {
            let mut views = Vec::new();
            for (index, node) in self.nodes.iter().enumerate().filter(|(_, node)| node.is_up()) {
                // Not every node has to answer: one may be paused or cut off.
                if let Ok(Ok(status)) = timeout(VIEW_TIMEOUT, node.wire()?.status()).await {
                    views.push((index, status));
                }
            }
            // A deposed leader may not know it yet, so the highest term counts.
            let leader = views.iter().filter(|(_, status)| leads(status)).max_by_key(|(_, status)| status.term);
            let (index, leader) = leader.context("there is no leader")?;
            let followers =
                views.iter().filter(|(_, status)| status.term == leader.term && status.leader_id == leader.leader_id);
            ensure!(followers.count() * 2 > self.nodes.len(), "not yet followed by a majority");
            Ok((*index, leader.term))
        })
        .await
    }

    /// Waits until another node than `replaced` leads, without asking that one. Returns its index.
    pub async fn successor_of(&self, replaced: usize) -> Result<usize> {
        eventually("another node leads", async || {
            for (index, node) in self.nodes.iter().enumerate().filter(|(index, _)| *index != replaced) {
                if leads(&node.wire()?.status().await?) {
                    return Ok(index);
                }
            }
            bail!("none does")
        })
        .await
    }

    /// The index of a node that does not lead.
    pub async fn follower(&self) -> Result<usize> {
        let leader = self.leader().await?;
        (0..self.nodes.len()).find(|&index| index != leader).context("a cluster of one has no follower")
    }

    /// Kills a node, gives it an empty disk, and lets the new instance take its place.
    pub async fn replace(&mut self, index: usize) -> Result<()> {
        let member = self.nodes[index].wire()?.identity().await.map(|identity| identity.member_id);
        let node = &mut self.nodes[index];
        let member = match member {
            Ok(member) => member,
            Err(error) => return Err(error).with_context(|| format!("{} does not say who it is", node.name())),
        };
        node.wipe()?;
        node.start().await?;
        let endpoint = node.addresses().client.to_string();
        self.admit(&endpoint, Some(member)).await
    }

    /// Repeats `silhouettectl cluster add` until the node votes: the command may fail during an election.
    pub async fn admit(&self, endpoint: &str, replaces: Option<u64>) -> Result<()> {
        let others: Vec<_> = self.endpoints().into_iter().filter(|other| other != endpoint).collect();
        let replaced = replaces.map(|member| member.to_string());
        let mut arguments = vec!["cluster", "add", endpoint];
        if let Some(member) = &replaced {
            arguments.extend(["--replaces", member]);
        }
        let control = Control::new(others);
        eventually(&format!("{endpoint} is admitted"), async || control.run(&arguments).await?.succeeded()).await?;
        eventually(&format!("{endpoint} votes"), async || {
            let identity = super::wire::connect(endpoint)?.identity().await?;
            ensure!(identity.state() == v1::MemberState::Voter, "it is {:?}", identity.state());
            Ok(())
        })
        .await
    }

    /// Marks the test as passed: kills the nodes and deletes their files.
    pub fn passed(mut self) {
        // Dropping a node kills it and unmounts its disk.
        self.nodes.clear();
        self.folder = None;
    }

    /// Kills all nodes that run.
    pub fn kill_all(&mut self) {
        for node in &mut self.nodes {
            if node.is_up() {
                let _ = node.kill();
            }
        }
    }
}

/// Whether a node takes itself for the leader.
fn leads(status: &v1::GetStatusResponse) -> bool {
    status.identity.as_ref().is_some_and(|identity| identity.member_id == status.leader_id)
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_all();
        let Some(folder) = self.folder.take() else { return };
        for node in &self.nodes {
            eprintln!("--- the log of {} ends with:\n{}", node.name(), node.log_tail(SHOWN_LINES));
            // It says nothing about the failure, and would take the space that the next tests need.
            let _ = std::fs::remove_file(node.data().join("reserve"));
        }
        eprintln!("--- everything is kept in {}", folder.keep().display());
    }
}

/// Adds the certificate in a directory to a client.
pub fn with_certificate(client: ClientBuilder, directory: &Path) -> ClientBuilder {
    let client = client.ca_certificate(directory.join("ca.crt"));
    client.certificate(directory.join("tls.crt"), directory.join("tls.key"))
}
