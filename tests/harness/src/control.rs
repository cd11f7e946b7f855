//! `silhouettectl`, run as users run it.

use std::{
    path::PathBuf,
    process::{Output, Stdio},
};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;

use super::{binaries::Version, waiting::eventually};

/// The exit code of a status that reports a problem.
pub const UNHEALTHY: i32 = 5;

/// The command line aimed at some endpoints.
#[derive(Debug, Clone)]
pub struct Control {
    endpoints: Vec<String>,
    version: Version,
    credentials: Option<PathBuf>,
    environment: Vec<(&'static str, PathBuf)>,
}

/// A command's exit code and output.
#[derive(Debug, Clone)]
pub struct Outcome {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Control {
    /// The command line aimed at these endpoints.
    pub fn new(endpoints: Vec<String>) -> Self {
        Self { endpoints, version: Version::Current, credentials: None, environment: Vec::new() }
    }

    /// Uses the command line of another version.
    #[must_use]
    pub fn of_version(self, version: Version) -> Self {
        Self { version, ..self }
    }

    /// Uses TLS with the certificate in this directory, or plaintext for `None`.
    #[must_use]
    pub fn with_certificate(self, credentials: Option<PathBuf>) -> Self {
        Self { credentials, ..self }
    }

    /// Sets an environment variable to a path.
    #[must_use]
    pub fn with_variable(mut self, name: &'static str, path: impl Into<PathBuf>) -> Self {
        self.environment.push((name, path.into()));
        self
    }

    fn variables(&self) -> impl Iterator<Item = (&'static str, PathBuf)> {
        let certificate_variables =
            [("SILHOUETTECTL_CACERT", "ca.crt"), ("SILHOUETTECTL_CERT", "tls.crt"), ("SILHOUETTECTL_KEY", "tls.key")];
        self.credentials
            .iter()
            .flat_map(move |folder| certificate_variables.map(|(variable, name)| (variable, folder.join(name))))
            .chain(self.environment.iter().cloned())
    }

    pub async fn run(&self, arguments: &[&str]) -> Result<Outcome> {
        self.run_with_input(arguments, "").await
    }

    /// Runs a command with this standard input.
    pub async fn run_with_input(&self, arguments: &[&str], input: &str) -> Result<Outcome> {
        let mut child = self.spawn(arguments)?;
        // A program that does not read its input may close it.
        let mut stdin = child.stdin.take().context("the child has a standard input")?;
        let _ = stdin.write_all(input.as_bytes()).await;
        drop(stdin);
        Outcome::of(&child.wait_with_output().await.context("silhouettectl did not end")?)
    }

    /// Starts a command with pipes for all its streams. It is killed when it is dropped.
    pub fn spawn(&self, arguments: &[&str]) -> Result<tokio::process::Child> {
        let mut command = tokio::process::Command::new(self.version.program("silhouettectl")?);
        without_user_settings(&mut command)
            .envs(self.variables())
            .args(["--endpoints", &self.endpoints.join(",")])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context("cannot run silhouettectl")
    }

    /// Runs a command on a terminal, with these variables in its environment. Both of its streams end up in
    /// [`Outcome::stdout`].
    pub async fn run_on_terminal(&self, arguments: &[&str], environment: &[(&str, &str)]) -> Result<Outcome> {
        let mut command = self.on_terminal(arguments)?;
        Outcome::of(&command.envs(environment.iter().copied()).output().await.context("cannot run script(1)")?)
    }

    /// Prepares a command that runs on a terminal. This needs the `script` of util-linux.
    pub fn on_terminal(&self, arguments: &[&str]) -> Result<tokio::process::Command> {
        let program = self.version.program("silhouettectl")?.display().to_string();
        let endpoints = self.endpoints.join(",");
        let words = [&[program.as_str(), "--endpoints", endpoints.as_str()], arguments].concat();
        let line = words.iter().map(|word| format!("'{word}'")).collect::<Vec<_>>().join(" ");
        let mut command = tokio::process::Command::new("script");
        without_user_settings(&mut command)
            .args(["--quiet", "--return", "--command", &line, "/dev/null"])
            .env("TERM", "xterm")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        Ok(command)
    }

    /// Repeats `cluster status` until it finds the cluster healthy. One slow heartbeat makes it report a problem.
    pub async fn healthy_status(&self) -> Result<Outcome> {
        eventually("the cluster is healthy", async || {
            let status = self.run(&["cluster", "status"]).await?;
            ensure!(status.code == 0, "{status:?}");
            Ok(status)
        })
        .await
    }

    /// Runs a command with `--output json`, and reads its one document.
    pub async fn json(&self, arguments: &[&str]) -> Result<Value> {
        self.run(&[&["--output", "json"], arguments].concat()).await?.document()
    }
}

/// Removes the user's own settings from a command's environment. `CI` is among them, because it turns colours
/// on for any terminal.
fn without_user_settings(command: &mut tokio::process::Command) -> &mut tokio::process::Command {
    for variable in ["SILHOUETTECTL_ENDPOINTS", "NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE", "CI"] {
        command.env_remove(variable);
    }
    for variable in ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"] {
        command.env_remove(variable).env_remove(variable.to_lowercase());
    }
    command
}

/// Leaves out the line that any command prints if a busy machine delays an answer. tests/proxies checks that line.
pub fn without_wait_notice(printed: &str) -> String {
    printed.split_inclusive('\n').filter(|line| !line.starts_with("still waiting for ")).collect()
}

impl Outcome {
    /// The outcome of a program that has ended.
    pub fn of(output: &Output) -> Result<Self> {
        Ok(Self {
            code: output.status.code().context("silhouettectl was killed")?,
            stdout: String::from_utf8(output.stdout.clone()).context("its output is not text")?,
            stderr: without_wait_notice(&String::from_utf8_lossy(&output.stderr)),
        })
    }

    /// An error unless the exit code is 0.
    pub fn succeeded(self) -> Result<()> {
        ensure!(self.code == 0, "silhouettectl ended with {}: {}", self.code, self.stderr.trim());
        Ok(())
    }

    /// Its output as exactly one JSON document; an error unless the exit code is 0.
    pub fn document(self) -> Result<Value> {
        let output = self.stdout.clone();
        self.succeeded()?;
        let mut documents = serde_json::Deserializer::from_str(&output).into_iter::<Value>();
        let Some(document) = documents.next() else { bail!("there is no document in {output:?}") };
        ensure!(documents.next().is_none(), "there is more than one document in {output:?}");
        Ok(document?)
    }
}
