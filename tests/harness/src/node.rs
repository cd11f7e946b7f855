//! One node: a data directory, addresses, and, while it runs, a process.

use std::{
    fs::{self, OpenOptions},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use silhouette_proto::v1::CheckReason;
use silhouette_tls::ClientFiles;

use super::{
    addresses::Addresses,
    binaries::Version,
    configuration::Configuration,
    machine::Machine,
    power::LoopDisk,
    probe::{self, Response},
    process::{Memory, Process},
    waiting::{TIME_LIMIT, eventually},
    wire::{self, Wire},
};

/// A `silhouette-server` with its files.
#[derive(Debug)]
pub struct Node {
    name: String,
    folder: PathBuf,
    data: PathBuf,
    addresses: Addresses,
    /// The address at which its peers call it, if that is a proxy's.
    proxy: Option<SocketAddr>,
    machine: Option<Machine>,
    environment: Vec<(String, String)>,
    version: Version,
    /// A server to run instead of that version's.
    program: Option<PathBuf>,
    is_mirror: bool,
    launcher: Vec<String>,
    credentials: Option<PathBuf>,
    process: Option<Process>,
    /// After the process, so that this is dropped last.
    disk: Option<LoopDisk>,
}

impl Node {
    /// A node that does not run yet, with its data, configuration and log in `folder`.
    pub fn new(folder: PathBuf, addresses: Addresses, configuration: &Configuration) -> Result<Self> {
        let name = folder.file_name().context("a node's folder has a name")?.to_string_lossy().into_owned();
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        let (environment, launcher) = (configuration.environment().to_vec(), configuration.launcher().to_vec());
        let data = folder.join("data");
        let node = Self {
            name,
            folder,
            data,
            addresses,
            proxy: None,
            machine: None,
            environment,
            version: Version::Current,
            program: None,
            is_mirror: false,
            launcher,
            credentials: None,
            process: None,
            disk: None,
        };
        node.configure(configuration)?;
        Ok(node)
    }

    /// Likewise, a mirror.
    pub fn mirror(folder: PathBuf, addresses: Addresses, configuration: &Configuration) -> Result<Self> {
        Ok(Self { is_mirror: true, ..Self::new(folder, addresses, configuration)? })
    }

    /// A node that runs in the network namespace of `machine`.
    pub fn on_machine(folder: PathBuf, machine: Machine, configuration: &Configuration) -> Result<Self> {
        let mut node = Self::new(folder, machine.addresses()?, configuration)?;
        node.machine = Some(machine);
        Ok(node)
    }

    /// The same node, but with this data directory.
    #[must_use]
    pub fn with_data_at(mut self, data: &Path) -> Self {
        data.clone_into(&mut self.data);
        self
    }

    /// Gives a node that has never run a disk that can lose power. Call it in an isolated test.
    pub(crate) fn use_loop_disk(&mut self) -> Result<()> {
        let disk = LoopDisk::create(self.folder.join("disk"))?;
        self.data = disk.folder().join("data");
        self.disk = Some(disk);
        Ok(())
    }

    /// Advertises this peer address from its next start on.
    pub(crate) fn put_behind(&mut self, proxy: SocketAddr) {
        self.proxy = Some(proxy);
    }

    /// Runs the server through this command from its next start on. The server must get the command's process id.
    pub fn launch_with(&mut self, launcher: Vec<String>) {
        self.launcher = launcher;
    }

    /// Runs this version of the server from its next start on.
    pub fn change_version(&mut self, version: Version) {
        self.version = version;
    }

    /// Runs this build of the server from its next start on.
    pub fn run_program(&mut self, server: &Path) {
        self.program = Some(server.to_owned());
    }

    /// Writes its configuration file; it is read at the next start.
    pub fn configure(&self, configuration: &Configuration) -> Result<()> {
        fs::write(self.configuration_file(), configuration.to_yaml()).context("cannot write a configuration file")
    }

    /// Its name, which is also that of its folder.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The folder with its data, configuration and log.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Changes the addresses on which it listens from its next start on.
    pub fn move_to(&mut self, addresses: Addresses) {
        self.addresses = addresses;
    }

    /// Its network namespace, if it has one.
    pub fn machine(&self) -> Option<&Machine> {
        self.machine.as_ref()
    }

    /// Everything that it has printed, across restarts.
    pub fn log(&self) -> Result<String> {
        let log = fs::read(self.log_file()).with_context(|| format!("cannot read the log of {}", self.name))?;
        Ok(String::from_utf8_lossy(&log).into_owned())
    }

    /// The last lines of its log.
    pub fn log_tail(&self, lines: usize) -> String {
        let log = self.log().unwrap_or_default();
        let all: Vec<_> = log.lines().collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }

    /// Runs it, and waits until its storage is open and recovered.
    pub async fn start(&mut self) -> Result<()> {
        self.spawn()?;
        let started = eventually(&format!("{} starts", self.name), async || {
            if let Some(status) = self.process()?.status()? {
                // Waiting longer would not help.
                return Ok(Err(anyhow!("{} ended with {status}", self.name)));
            }
            let response = self.probe("/startupz").await?;
            ensure!(response.is_ok(), "/startupz answers {}: {}", response.status, response.body);
            Ok(Ok(()))
        })
        .await;
        started.flatten().with_context(|| format!("the log of {} ends with:\n{}", self.name, self.log_tail(20)))
    }

    /// Runs it, without waiting for anything.
    pub fn spawn(&mut self) -> Result<()> {
        ensure!(self.process.is_none(), "{} already runs", self.name);
        self.process = Some(Process::spawn(&mut self.command()?)?);
        Ok(())
    }

    /// Runs a node that is expected to refuse to start, and returns its exit status and output.
    pub async fn run_until_exit(&self) -> Result<(ExitStatus, String)> {
        let before = self.log().unwrap_or_default().len();
        let mut process = Process::spawn(&mut self.command()?)?;
        let status = process.ended(TIME_LIMIT).await?;
        Ok((status, self.log()?.split_off(before)))
    }

    fn command(&self) -> Result<Command> {
        let log = OpenOptions::new().create(true).append(true).open(self.log_file()).context("cannot open a log")?;
        let server = self.program.clone().map_or_else(|| self.version.program("silhouette-server"), Ok)?;
        // Launchers `exec` the server, so the process id is the server's.
        let mut command = match (&self.machine, self.launcher.split_first()) {
            (None, None) => Command::new(server),
            (None, Some((program, words))) => {
                let mut command = Command::new(program);
                command.args(words).arg(server);
                command
            }
            (Some(machine), _) => {
                let mut command = Command::new("ip");
                command.args(["netns", "exec", &machine.name()]).arg(server).arg("--insecure");
                command
            }
        };
        if self.is_mirror {
            command.arg("mirror");
        } else {
            command.arg("--data-dir").arg(&self.data).args(["--peer-addr", &self.addresses.peer.to_string()]);
        }
        command
            .arg("--config")
            .arg(self.configuration_file())
            .args(["--client-addr", &self.addresses.client.to_string()])
            .args(["--http-addr", &self.addresses.http.to_string()])
            .args(self.proxy.map(|proxy| format!("--advertise-peer-addr={proxy}")))
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("cannot share a log")?)
            .stderr(log);
        Ok(command)
    }

    /// Whether it was started and not stopped since. A paused node counts as up.
    pub fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// Its process, to signal it.
    pub fn process(&mut self) -> Result<&mut Process> {
        self.process.as_mut().with_context(|| format!("{} does not run", self.name))
    }

    /// The memory usage of its process.
    pub fn memory(&self) -> Result<Memory> {
        self.process.as_ref().with_context(|| format!("{} does not run", self.name))?.memory()
    }

    /// The number of files and connections that its process has open. Only Linux shows that.
    pub fn open_files(&self) -> Result<usize> {
        let process = self.process.as_ref().with_context(|| format!("{} does not run", self.name))?;
        Ok(fs::read_dir(format!("/proc/{}/fd", process.id()))?.count())
    }

    /// Waits until its log contains this text.
    pub async fn logs(&self, text: &str) -> Result<()> {
        let is_logged = async || self.log()?.contains(text).then_some(()).context("it has not");
        eventually(&format!("{} has logged {text:?}", self.name), is_logged).await
    }

    /// Resets its peak memory usage.
    pub fn reset_peak_memory(&self) -> Result<()> {
        self.process.as_ref().with_context(|| format!("{} does not run", self.name))?.reset_peak_memory()
    }

    pub fn kill(&mut self) -> Result<()> {
        self.process.take().with_context(|| format!("{} does not run", self.name))?.kill()
    }

    /// Kills it if it runs, and drops everything that it has not synced. It must be on a loop disk.
    pub fn cut_power(&mut self) -> Result<()> {
        if self.is_up() {
            self.kill()?;
        }
        self.disk.as_ref().with_context(|| format!("{} is not on a loop disk", self.name))?.lose_power()
    }

    /// Sends SIGTERM, and waits until it exits.
    pub async fn stop(&mut self) -> Result<ExitStatus> {
        self.process()?.terminate()?;
        self.ended().await
    }

    /// Waits until it exits.
    pub async fn ended(&mut self) -> Result<ExitStatus> {
        let status = self.process()?.ended(TIME_LIMIT).await;
        let status = status.with_context(|| format!("{} is still running", self.name))?;
        self.process = None;
        Ok(status)
    }

    /// Kills it if it runs, and deletes its data directory, as if its disk were replaced.
    pub fn wipe(&mut self) -> Result<()> {
        if self.is_up() {
            self.kill()?;
        }
        fs::remove_dir_all(&self.data).with_context(|| format!("cannot delete {}", self.data.display()))
    }

    /// `GET path` at its HTTP address.
    pub async fn probe(&self, path: &str) -> Result<Response> {
        probe::get(self.addresses.http, path).await
    }

    /// Waits until its readiness probe passes.
    pub async fn ready(&self) -> Result<()> {
        eventually(&format!("{} is ready", self.name), async || {
            let response = self.probe("/readyz?verbose").await?;
            ensure!(response.is_ok(), "/readyz answers {}: {}", response.status, response.body);
            Ok(())
        })
        .await
    }

    /// Waits until its readiness probe fails.
    pub async fn unready(&self) -> Result<()> {
        eventually(&format!("{} is not ready", self.name), async || {
            let response = self.probe("/readyz").await?;
            ensure!(!response.is_ok(), "/readyz answers 200");
            Ok(())
        })
        .await
    }

    /// Waits until its readiness probe fails for a reason that contains this text.
    pub async fn unready_because(&self, reason: &str) -> Result<()> {
        eventually(&format!("{} reports {reason:?}", self.name), async || {
            let response = self.probe("/readyz?verbose").await?;
            ensure!(!response.is_ok() && response.body.contains(reason), "{}", response.body);
            Ok(())
        })
        .await
    }

    /// Whether its status has a check that fails for this reason.
    pub async fn fails_check(&self, reason: CheckReason) -> Result<bool> {
        Ok(self.wire()?.status().await?.checks.iter().any(|check| !check.ok && check.reason() == reason))
    }

    /// Waits until a check fails for this reason, and its readiness probe with it.
    pub async fn unready_for(&self, reason: CheckReason) -> Result<()> {
        let fails = async || self.fails_check(reason).await?.then_some(()).context("no check does");
        eventually(&format!("a check of {} fails with {reason:?}", self.name), fails).await?;
        self.unready().await
    }

    /// A gauge or counter without labels, from its metrics.
    pub async fn metric(&self, name: &str) -> Result<f64> {
        let metrics = self.probe("/metrics").await?;
        let line = metrics.body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.with_context(|| format!("{} has no metric {name}", self.name))?
            .trim()
            .parse()
            .context("a metric is a number")
    }

    /// The sum of a metric's series that have all of these labels, such as `port="http"`; 0 if there is none yet.
    pub async fn metric_with(&self, name: &str, labels: &[&str]) -> Result<f64> {
        self.probe("/metrics").await?.metric(name, labels)
    }

    /// From now on tests call it over TLS, with the certificate in this directory, or in plaintext.
    pub fn call_with(&mut self, credentials: Option<PathBuf>) {
        self.credentials = credentials;
    }

    /// Direct access to its gRPC services, without the client library.
    pub fn wire(&self) -> Result<Wire> {
        let files = self.credentials.as_ref().map(|directory| ClientFiles {
            authorities: directory.join("ca.crt"),
            own: Some((directory.join("tls.crt"), directory.join("tls.key"))),
            server_name: None,
        });
        wire::connect_as(&self.addresses.client.to_string(), files)
    }

    fn configuration_file(&self) -> PathBuf {
        self.folder.join("config.yaml")
    }

    fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }
}
