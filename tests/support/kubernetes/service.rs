//! One process of the control plane, with its log.

use std::{
    fs::File,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_harness::process::Process;

use super::reaper::Reaper;

/// Lines of a log that a failure shows.
const SHOWN_LINES: usize = 15;

/// A running program of Kubernetes; killed when dropped.
#[derive(Debug)]
pub(super) struct Service {
    name: &'static str,
    process: Process,
    log: PathBuf,
}

impl Service {
    /// Runs the program `name` in `folder`, with its output in `<name>.log` there.
    pub(super) fn start(name: &'static str, folder: &Path, arguments: &[String], reaper: &Reaper) -> Result<Self> {
        let log = folder.join(format!("{name}.log"));
        let file = File::create(&log).with_context(|| format!("cannot create {}", log.display()))?;
        let mut command = Command::new(program(name)?);
        command.args(arguments).current_dir(folder);
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        reaper.watch(&mut command);
        Ok(Self { name, process: Process::spawn(&mut command)?, log })
    }

    pub(super) const fn name(&self) -> &'static str {
        self.name
    }

    /// Fails if the process has exited.
    pub(super) fn check(&mut self) -> Result<()> {
        match self.process.status()? {
            Some(status) => bail!("{} has exited with {status}; {}", self.name, self.log_tail()),
            None => Ok(()),
        }
    }

    /// The end of its log, for error messages.
    pub(super) fn log_tail(&self) -> String {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        let shown = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
        format!("the log of {} ends with:\n{shown}", self.name)
    }
}

/// The variable that names another folder than `~/.cache/silhouette/kubernetes`.
const FOLDER: &str = "SILHOUETTE_KUBERNETES";

/// The path of a program that `make kubernetes-programs` provides, such as `kube-apiserver`.
pub fn program(name: &str) -> Result<PathBuf> {
    let root = match std::env::var_os(FOLDER) {
        Some(folder) => PathBuf::from(folder),
        None => {
            PathBuf::from(std::env::var_os("HOME").context("HOME is not set")?).join(".cache/silhouette/kubernetes")
        }
    };
    let path = root.join("bin").join(name);
    ensure!(path.is_file(), "{} is missing; run make kubernetes-programs first", path.display());
    Ok(path)
}
