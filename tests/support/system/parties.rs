//! Runs `silhouette-graph` as the parties of a run do, in a folder with their files.

use std::{fs, path::PathBuf, process::Stdio};

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_graph::{Epsilon, Ledger, Partition};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Outcome, waiting::eventually,
};
use tempfile::TempDir;
use tokio::process::Command;

/// A node, and a folder in which commands run.
#[derive(Debug)]
pub struct Parties {
    pub cluster: Cluster,
    folder: TempDir,
}

impl Parties {
    /// A node of this version. The folder has `ring.txt` with 12 vertices of degree 4, and `people.txt` with these vertices.
    pub async fn new(node: Version) -> Result<Self> {
        let cluster = Cluster::running(node, 1, Configuration::short_times()).await?;
        let parties = Self { cluster, folder: tempfile::tempdir()? };
        let edges = |vertex| format!("{vertex} {}\n{vertex} {}\n", (vertex + 1) % 12, (vertex + 2) % 12);
        parties.write("ring.txt", &(0..12).map(edges).collect::<String>())?;
        parties.write("people.txt", &(0..12).map(|vertex| vertex.to_string() + "\n").collect::<String>())?;
        Ok(parties)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) -> Result<()> {
        Ok(fs::write(self.path(name), text)?)
    }

    pub fn read(&self, name: &str) -> Result<String> {
        Ok(fs::read_to_string(self.path(name))?)
    }

    /// Runs a version of the program with these arguments, which single spaces separate.
    pub async fn run_version(&self, version: Version, line: &str) -> Result<Outcome> {
        let mut command = Command::new(version.program("silhouette-graph")?);
        command.args(line.split(' ')).current_dir(&self.folder).env_clear().stdin(Stdio::null()).kill_on_drop(true);
        let output = command.env("SILHOUETTECTL_ENDPOINTS", self.cluster.endpoints().join(",")).output().await?;
        Outcome::of(&output)
    }

    /// Runs commands at the same time, all of which must succeed.
    pub async fn succeed(&self, lines: &[&str]) -> Result<Vec<Outcome>> {
        let outcomes = try_join_all(lines.iter().map(|line| self.run_version(Version::Current, line))).await?;
        ensure!(outcomes.iter().all(|outcome| outcome.code == 0), "{lines:?}: {outcomes:#?}");
        Ok(outcomes)
    }

    /// Runs commands at the same time, all of which must fail with this in their message.
    pub async fn fail(&self, lines: &[&str], message: &str) -> Result<()> {
        let outcomes = try_join_all(lines.iter().map(|line| self.run_version(Version::Current, line))).await?;
        let has_failed = |outcome: &Outcome| outcome.code == 1 && outcome.stderr.contains(message);
        ensure!(outcomes.iter().all(has_failed), "{lines:?} should say {message:?}: {outcomes:#?}");
        Ok(())
    }

    /// Runs a command until this many workers have published to a round, and then kills it.
    pub async fn interrupt(&self, line: &str, round: &str, workers: u32) -> Result<()> {
        let client = self.cluster.client()?;
        let has_published = eventually("the workers have published", async || {
            ensure!(client.get_round(round).await?.workers_published == workers, "not yet");
            Ok(())
        });
        tokio::select! {
            outcome = self.run_version(Version::Current, line) => bail!("{line} did not wait: {outcome:?}"),
            published = has_published => published,
        }
    }

    /// Checks that the ledger of each part has spent this much.
    pub fn have_spent(&self, parts: &[&str], epsilon: &str) -> Result<()> {
        for part in parts {
            let (_, entries) = Ledger::read(Partition::ledger_of(self.path(part))).context("the part has a ledger")?;
            let spent: Epsilon = entries.iter().map(|entry| entry.epsilon).sum();
            ensure!(spent.to_string() == epsilon, "{part} has spent {spent} instead of {epsilon}");
        }
        Ok(())
    }
}
