//! Real `silhouette-operator` processes.

use std::{
    fs::File,
    net::SocketAddr,
    path::PathBuf,
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_harness::{
    addresses::{free_port, own_host},
    binaries::Version,
    probe,
    process::Process,
    waiting::within,
};

use super::{namespace::Namespace, objects::TIME_LIMIT, permissions};

/// An operator of one namespace, which is granted no more than it needs. It is killed when it is dropped.
#[derive(Debug)]
pub struct Operator {
    process: Process,
    http: SocketAddr,
    log: PathBuf,
}

impl Operator {
    /// Starts `silhouette-operator run` with these extra flags, and waits until it leads or stands by.
    pub async fn start(namespace: &Namespace, flags: &[&str]) -> Result<Self> {
        Self::start_version(Version::Current, namespace, flags).await
    }

    /// The same with the program of this version.
    pub async fn start_version(version: Version, namespace: &Namespace, flags: &[&str]) -> Result<Self> {
        let operator = Self::spawn_version(version, namespace, flags).await?;
        operator.ready().await?;
        Ok(operator)
    }

    /// Starts it without waiting.
    pub async fn spawn(namespace: &Namespace, flags: &[&str]) -> Result<Self> {
        Self::spawn_version(Version::Current, namespace, flags).await
    }

    async fn spawn_version(version: Version, namespace: &Namespace, flags: &[&str]) -> Result<Self> {
        static STARTED: AtomicUsize = AtomicUsize::new(0);
        let number = STARTED.fetch_add(1, Ordering::Relaxed);
        let kubernetes = namespace.kubernetes();
        let http = free_port(own_host())?;
        let log = kubernetes.folder().join(format!("operator-{number}.log"));
        let kubeconfig = kubernetes.folder().join(format!("operator-{number}.kubeconfig"));
        permissions::operator_of(namespace).await?.write_kubeconfig(&kubeconfig, namespace.name())?;
        let mut command = Command::new(version.program("silhouette-operator")?);
        command
            .args(["run", "--log-format", "json", "--namespace", namespace.name(), "--http-addr", &http.to_string()])
            .args(flags)
            .env("KUBECONFIG", &kubeconfig)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log).with_context(|| format!("cannot create {}", log.display()))?);
        kubernetes.reaper().watch(&mut command);
        Ok(Self { process: Process::spawn(&mut command)?, http, log })
    }

    /// Waits until it says that it is ready.
    pub async fn ready(&self) -> Result<()> {
        within(TIME_LIMIT, "an operator is ready", async || {
            ensure!(probe::get(self.http, "/readyz").await?.is_ok(), "it is not ready");
            Ok(())
        })
        .await
        .with_context(|| format!("its log:\n{}", self.log()))
    }

    /// The answers of its liveness and readiness probes.
    pub async fn probes(&self) -> Result<(bool, bool)> {
        let [is_alive, is_ready] = [probe::get(self.http, "/livez").await?, probe::get(self.http, "/readyz").await?];
        Ok((is_alive.is_ok(), is_ready.is_ok()))
    }

    /// Its process, to be paused or killed.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    pub fn kill(self) -> Result<()> {
        self.process.kill()
    }

    /// Its log so far, one JSON document per line.
    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// What it has logged so far, line by line; an error if a line is not a JSON document.
    pub fn log_lines(&self) -> Result<Vec<Value>> {
        let parsed = |line: &str| serde_json::from_str(line).with_context(|| format!("this is not JSON: {line}"));
        self.log().lines().map(parsed).collect()
    }

    /// The sum of a metric over all series whose labels include each of `labels`, such as `outcome="failed"`.
    pub async fn metric(&self, name: &str, labels: &[&str]) -> Result<f64> {
        probe::get(self.http, "/metrics").await?.metric(name, labels)
    }
}
