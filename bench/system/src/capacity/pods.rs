//! A cluster whose nodes each have a memory limit, as in Kubernetes.

use std::path::Path;

use anyhow::{Result, ensure};
use silhouette_harness::{cgroup::Cgroup, cluster::Cluster};
use silhouette_report::{parts::POD_CAPACITY, report::Row};

use crate::rounds::configuration;

pub(super) const GIBIBYTE: u64 = 1 << 30;

pub(super) struct Pods {
    pub(super) cluster: Cluster,
    /// The highest resident size of a process that has been restarted since.
    earlier_peak: u64,
    /// After the cluster, since only an empty cgroup can be removed.
    _limits: Vec<Cgroup>,
}

impl Pods {
    /// Ready nodes that run the server in this folder. Each derives its budget from its limit.
    pub(super) async fn start(programs: &Path, nodes: usize, limit_bytes: u64) -> Result<Self> {
        let mut cluster = Cluster::unstarted(nodes, configuration())?;
        let mut limits = Vec::new();
        for index in 0..nodes {
            let node = cluster.node_mut(index);
            let limit = Cgroup::with_memory(&node.addresses().client.to_string(), limit_bytes)?;
            node.launch_with(limit.confine(configuration()).launcher().to_vec());
            node.run_program(&programs.join("silhouette-server"));
            limits.push(limit);
        }
        let mut pods = Self { cluster, earlier_peak: 0, _limits: limits };
        pods.cluster.start_all().await?;
        pods.cluster.form().await?;
        Ok(pods)
    }

    /// Stops the first node, and waits until it is ready again.
    pub(super) async fn restart(&mut self) -> Result<()> {
        let node = self.cluster.node_mut(0);
        self.earlier_peak = node.memory()?.peak.max(self.earlier_peak);
        let status = node.stop().await?;
        ensure!(status.success(), "the node ended with {status}");
        node.start().await?;
        node.ready().await?;
        Ok(())
    }

    /// The highest resident size of any node. Its guard is that all still run.
    pub(super) fn peak_memory(&mut self, case: &str) -> Result<Row> {
        let (name, mut peak) = (format!("{case}: peak memory of a node"), self.earlier_peak);
        for index in 0..self.cluster.nodes().len() {
            let node = self.cluster.node_mut(index);
            if let Some(status) = node.process()?.status()? {
                return Ok(Row::failed(POD_CAPACITY, name, "MiB", &format!("{} ended with {status}", node.name())));
            }
            peak = node.memory()?.peak.max(peak);
        }
        Ok(Row::new(POD_CAPACITY, name, "MiB", (peak >> 20) as f64).guard_that("no node is killed", true))
    }

    /// Kills the nodes, and deletes their files and their cgroups.
    pub(super) fn passed(self) {
        self.cluster.passed();
    }
}
