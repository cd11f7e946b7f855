//! A user's terminal, in which the manual's commands run exactly as they are written.

use std::{env, fs, os::unix::fs::symlink, path::PathBuf, process::Command};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{binaries::binary, command::output};
use tempfile::TempDir;

use super::{Sandbox, kubectl, kubectl_with};
use crate::documentation::{
    blocks::Block,
    page::{Page, root},
};

/// The page on installing.
const PAGE: &str = "docs/operating/kubernetes.md";

/// The namespace that the manual and its examples name.
const NAMESPACE: &str = "graphs";

/// The commands that `make test-kind` has replaced by its own.
const PREPARED: [&str; 2] = ["kind create cluster", "make debug-image"];

const WORKER_MACHINES: [&str; 3] = ["silhouette-worker", "silhouette-worker2", "silhouette-worker3"];
const ZONE: &str = "topology.kubernetes.io/zone";

/// A terminal in a clone, with a Kubernetes that has neither the operator nor the namespace `graphs`. Other tests wait
/// until it is dropped.
pub struct Terminal {
    // Fields are dropped in order, so the machines are restored before other tests continue.
    machines: ChangedMachines,
    sandbox: Sandbox,
    /// Stands for the clone, so that the files which the commands write do not end up in the real one.
    folder: TempDir,
    path: Vec<PathBuf>,
}

impl Terminal {
    /// Pods can run on only one machine, as after `kind create cluster`.
    pub async fn with_one_machine() -> Result<Self> {
        let terminal = Self::new().await?;
        kubectl(&[&["cordon"], &WORKER_MACHINES[1..]].concat()).await?;
        Ok(terminal)
    }

    /// Each machine is in a zone of its own.
    pub async fn with_three_zones() -> Result<Self> {
        let terminal = Self::new().await?;
        for machine in WORKER_MACHINES {
            kubectl(&["label", "--overwrite", "node", machine, &format!("{ZONE}={machine}")]).await?;
        }
        Ok(terminal)
    }

    async fn new() -> Result<Self> {
        let sandbox = Sandbox::without_any_operator(NAMESPACE).await?;
        let folder = tempfile::tempdir()?;
        for name in ["charts", "deploy", "graph"] {
            symlink(root().join(name), folder.path().join(name))?;
        }
        // The commands change the current namespace, so they get their own kubeconfig.
        fs::write(folder.path().join("kubeconfig"), kubectl(&["config", "view", "--raw"]).await?)?;
        let programs = binary("silhouettectl")?.with_file_name("");
        let inherited = env::var_os("PATH").unwrap_or_default();
        let path = [programs].into_iter().chain(env::split_paths(&inherited)).collect();
        Ok(Self { machines: ChangedMachines, sandbox, folder, path })
    }

    /// Makes `helm` stand for Helm 3.
    pub async fn with_helm_3(mut self) -> Result<Self> {
        let tools = env::var_os("SILHOUETTE_TOOLS").context("are the tests run by make test-kind?")?;
        self.path.insert(0, PathBuf::from(tools).join("helm-3"));
        let version = self.run("helm version --short").await?;
        ensure!(version.starts_with("v3."), "Helm has the version {version}; run `make helm-3` first");
        Ok(self)
    }

    /// The namespace `graphs`.
    pub fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    /// Runs the commands under these headings of the page on installing, and returns what they printed.
    pub async fn follow(&self, headings: &[&str]) -> Result<String> {
        let mut lines = Vec::new();
        for heading in headings {
            lines.extend(Self::commands_under(heading)?);
        }
        lines.retain(|line| !PREPARED.contains(&line.as_str()));
        self.run(&lines.join("\n")).await
    }

    /// The lines of the shell blocks under a heading of the page on installing.
    pub fn commands_under(heading: &str) -> Result<Vec<String>> {
        let blocks = Page::named(PAGE)?.blocks_under(heading)?;
        let lines: Vec<_> = blocks.into_iter().filter(Block::is_script).flat_map(|block| block.lines).collect();
        ensure!(!lines.is_empty(), "{PAGE} has no commands under {heading:?}");
        Ok(lines)
    }

    /// Runs commands in one shell, and returns what they printed. The shell stops at the first failure.
    pub async fn run(&self, commands: &str) -> Result<String> {
        // A job that is left in the background would keep the shell's output open.
        let script = format!("trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n{commands}");
        let mut shell = Command::new("bash");
        shell.args(["-o", "pipefail", "-exc", &script]).current_dir(&self.folder);
        shell.env("KUBECONFIG", self.folder.path().join("kubeconfig")).env("PATH", env::join_paths(&self.path)?);
        let result = output(shell, "").await?;
        let (printed, trace) = (String::from_utf8(result.stdout)?, String::from_utf8_lossy(&result.stderr));
        ensure!(result.status.success(), "the commands ended with {}:\n{printed}\n{trace}", result.status);
        Ok(printed)
    }

    /// The content of a file that the commands have written.
    pub fn read(&self, file: &str) -> Result<String> {
        fs::read_to_string(self.folder.path().join(file)).with_context(|| format!("the commands did not write {file}"))
    }

    /// Checks that all pods meet the Pod Security Standard `restricted`, and deletes the namespace.
    pub async fn passed(self) -> Result<()> {
        // Kubernetes warns of every existing pod that the new label would have refused.
        let label = ["label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted"];
        let labelled = kubectl_with(&label, "").await?;
        let warnings = String::from_utf8_lossy(&labelled.stderr);
        ensure!(labelled.status.success() && warnings.is_empty(), "{warnings}");
        let Self { machines, sandbox, .. } = self;
        drop(machines);
        sandbox.passed().await
    }
}

/// Fails unless each of these lines was printed, with any spacing between its words.
pub fn ensure_printed(printed: &str, lines: &[&str]) -> Result<()> {
    for expected in lines {
        let is_printed = printed.lines().any(|line| line.split_whitespace().eq(expected.split(' ')));
        ensure!(is_printed, "the commands did not print {expected:?}:\n{printed}");
    }
    Ok(())
}

/// Uncordons the machines and removes their zones when it is dropped, even after a failure.
struct ChangedMachines;

impl Drop for ChangedMachines {
    fn drop(&mut self) {
        let _ = Command::new("kubectl").arg("uncordon").args(WORKER_MACHINES).output();
        let _ = Command::new("kubectl").args(["label", "node"]).args(WORKER_MACHINES).arg(format!("{ZONE}-")).output();
    }
}
