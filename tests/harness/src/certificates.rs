//! The certificates of a test's cluster, created by `silhouettectl`.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, ClientBuilder};
use silhouette_proto::v1;

use super::{
    binaries::Version,
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome},
    waiting::eventually,
};

/// How often nodes look for changed files in tests.
const RELOAD_INTERVAL: Duration = Duration::from_millis(200);

/// A directory of `silhouettectl certificates`, in the cluster's own folder.
#[derive(Debug, Clone)]
pub struct Certificates {
    folder: PathBuf,
}

impl Certificates {
    /// Creates certificates for all nodes of a cluster.
    pub async fn create(cluster: &Cluster) -> Result<Self> {
        Self::create_with(Version::Current, cluster).await
    }

    /// As [`Self::create`], with the command line of this version.
    pub async fn create_with(version: Version, cluster: &Cluster) -> Result<Self> {
        let certificates = Self { folder: cluster.folder().join("certs") };
        let hosts = cluster.nodes().iter().map(|node| format!("{},{}", node.name(), node.addresses().client.ip()));
        let hosts: Vec<_> = hosts.collect();
        let arguments: Vec<_> = ["create"].into_iter().chain(hosts.iter().map(String::as_str)).collect();
        certificates.run(&cluster.control().of_version(version), &arguments).await?.succeeded()?;
        Ok(certificates)
    }

    /// A ready cluster of this many nodes that accept only TLS. Tests call them with a node's certificate, which has all
    /// rights.
    pub async fn cluster(size: usize, configuration: Configuration) -> Result<(Cluster, Self)> {
        let mut cluster = Cluster::unstarted(size, configuration.clone())?;
        let certificates = Self::create(&cluster).await?;
        certificates.form(&mut cluster, &configuration).await?;
        Ok((cluster, certificates))
    }

    /// Starts each node with its certificate, and has the administrator form a cluster.
    pub async fn form(&self, cluster: &mut Cluster, configuration: &Configuration) -> Result<()> {
        for index in 0..cluster.nodes().len() {
            let node = cluster.node_mut(index);
            node.configure(&self.configuration(configuration.clone(), node.name()))?;
            node.start().await?;
        }
        cluster.call_with(Some(self.path("administrator")));
        cluster.form().await?;
        cluster.call_with(Some(self.path("node1")));
        Ok(())
    }

    /// Runs `silhouettectl certificates` with this directory.
    pub async fn run(&self, control: &Control, arguments: &[&str]) -> Result<Outcome> {
        let folder = self.folder.display().to_string();
        control.run(&[&["certificates"], arguments, &["--dir", &folder]].concat()).await
    }

    /// Runs `silhouettectl token create`, and returns the file that holds the token.
    pub async fn token(&self, control: &Control, name: &str, arguments: &[&str]) -> Result<PathBuf> {
        let folder = self.folder.display().to_string();
        let created = control.run(&[&["token", "create"], arguments, &["--dir", &folder]].concat()).await?;
        ensure!(created.code == 0, "{created:?}");
        let file = self.folder.join(format!("{name}.token"));
        fs::write(&file, created.stdout)?;
        Ok(file)
    }

    /// The path of a file or directory among the certificates.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The configuration of a node that uses its certificate from its next start on.
    pub fn configuration(&self, configuration: Configuration, node: &str) -> Configuration {
        let directory = self.path(node).display().to_string();
        configuration.set("tls.directory", directory.into()).time("tls.reload_interval", RELOAD_INTERVAL)
    }

    /// Replaces some text in `access.yaml`, and copies the file to all nodes.
    pub async fn change_access(&self, control: &Control, from: &str, to: &str) -> Result<()> {
        let file = self.path("access.yaml");
        let text = fs::read_to_string(&file)?;
        ensure!(text.contains(from), "{from:?} is not in {text}");
        fs::write(&file, text.replacen(from, to, 1))?;
        self.run(control, &["create"]).await?.succeeded()
    }

    /// A client without credentials of its own that trusts the nodes.
    pub fn client(&self, endpoints: Vec<String>) -> ClientBuilder {
        Client::builder().endpoints(endpoints).ca_certificate(self.path("ca.crt"))
    }
}

/// Waits until every node reports this TLS state.
pub async fn all_report(cluster: &Cluster, what: &str, holds: impl Fn(&v1::TlsStatus) -> bool) -> Result<()> {
    for node in cluster.nodes() {
        eventually(&format!("{} reports that {what}", node.name()), async || {
            let tls = node.wire()?.status().await?.tls.context("it has no TLS")?;
            ensure!(holds(&tls), "it says {tls:?}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}
