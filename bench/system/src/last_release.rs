//! Compares this checkout with the last release. A machine's speed drifts, so each measurement runs with both builds in direct
//! succession, and the median of those ratios counts.

pub(crate) mod checks;
mod distant_link;
pub(crate) mod small_rounds;
pub(crate) mod workloads;

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use silhouette_harness::{cluster::Cluster, configuration::Configuration};
use silhouette_report::report::Row;

use crate::rounds::median;

/// The guard on processor time.
const MAX_RATIO: f64 = 1.25;

/// The two builds that are compared.
#[derive(Debug, clap::Args)]
pub(crate) struct Builds {
    /// The folder with the release's optimised programs.
    old: PathBuf,
    /// The folder with the programs to judge.
    new: PathBuf,
}

impl Builds {
    /// Their folders, beginning with the release's.
    pub(crate) fn folders(&self) -> [&Path; 2] {
        [&self.old, &self.new]
    }

    /// The name of the release, such as `Silhouette 0.10`.
    pub(crate) fn release(&self) -> Result<String> {
        let server = self.old.join("silhouette-server");
        let output = Command::new(&server).arg("--version").output();
        let text = String::from_utf8(output.with_context(|| format!("cannot run {}", server.display()))?.stdout)?;
        let release = text.split_whitespace().nth(1).and_then(|version| version.rsplit_once('.'));
        Ok(format!("Silhouette {}", release.context("the server does not print its version")?.0))
    }
}

/// A cluster whose nodes run the server in this folder.
pub(crate) async fn cluster_of(programs: &Path, nodes: usize, configuration: Configuration) -> Result<Cluster> {
    let mut cluster = Cluster::unstarted(nodes, configuration)?;
    (0..nodes).for_each(|node| cluster.node_mut(node).run_program(&programs.join("silhouette-server")));
    cluster.start_all().await?;
    cluster.form().await?;
    Ok(cluster)
}

/// A row with the median ratio of pairs of figures, in each of which the release's comes first.
pub(crate) fn row_of_pairs(part: &str, name: &str, unit: &str, release: &str, pairs: &[[f64; 2]]) -> Row {
    let of_pairs = |figure: fn([f64; 2]) -> f64| pairs.iter().copied().map(figure).collect();
    Row::median_of(part, name, unit, of_pairs(|[_, new]| new))
        .beside(release, median(of_pairs(|[old, _]| old)))
        .with_ratio(median(of_pairs(|[old, new]| new / old)))
}
