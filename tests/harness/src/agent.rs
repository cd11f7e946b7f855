//! `silhouettectl agent`, run and asked as a user's program does it.

use std::{fmt, fs, net::SocketAddr, path::Path, process::Command};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{
    binaries::binary,
    probe::{self, Response},
    process::Process,
    waiting::{TIME_LIMIT, eventually},
};

/// A running agent; killed when dropped.
#[derive(Debug)]
pub struct Agent {
    process: Process,
    address: SocketAddr,
    log: NamedTempFile,
}

/// The answer to a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    /// The list that was read, such as `blocklist/7`.
    pub round_id: String,
    pub possibly_old: bool,
    /// One for each key.
    pub verdicts: Vec<Verdict>,
}

/// What the agent says about one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// `value` is null if the entry has none.
    Listed {
        matched: Value,
        value: Value,
    },
    Unlisted,
    Invalid,
}

/// The agent's answer in place of verdicts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failed {
    /// HTTP status, such as 503.
    pub status: u16,
    pub reason: String,
    pub message: String,
}

impl Agent {
    /// Runs `silhouettectl agent` with these arguments on a free port. Returns once it listens, whether or not it is ready.
    pub async fn start(endpoints: &[String], arguments: &[&str]) -> Result<Self> {
        Self::start_program(&binary("silhouettectl")?, endpoints, arguments).await
    }

    /// Like [`start`](Self::start), with another build of `silhouettectl`.
    pub async fn start_program(program: &Path, endpoints: &[String], arguments: &[&str]) -> Result<Self> {
        let log = NamedTempFile::with_prefix("silhouette-agent-").context("cannot create the agent's log")?;
        let mut command = Command::new(program);
        command.args(["agent", "--listen", "127.0.0.1:0", "--endpoints", &endpoints.join(",")]).args(arguments);
        let mut process = Process::spawn(command.stderr(log.reopen()?))?;
        let started = eventually("the agent listens", async || {
            let has_exited = process.status()?.is_some();
            let text = fs::read_to_string(log.path())?;
            if has_exited {
                return Ok(Err(text));
            }
            logged_address(&text, "listening").map(Ok)
        });
        match started.await? {
            Ok(address) => Ok(Self { process, address, log }),
            Err(text) => bail!("the agent has exited: {text}"),
        }
    }

    /// Waits until all its lists are ready.
    pub async fn ready(&self) -> Result<()> {
        eventually("the agent is ready", async || {
            let readiness = self.get("/readyz").await?;
            ensure!(readiness.is_ok(), "{}", readiness.body);
            Ok(())
        })
        .await
    }

    /// Checks keys, on a new connection. The outer error means that the agent gave no valid answer.
    pub async fn check(&self, series: &str, keys: &[impl AsRef<str>]) -> Result<Result<Checked, Failed>> {
        check(self.address, series, keys).await
    }

    /// Reads a probe or the metrics.
    pub async fn get(&self, path: &str) -> Result<Response> {
        probe::get(self.address, path).await
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of `--listen-probes`.
    pub fn probe_address(&self) -> Result<SocketAddr> {
        logged_address(&self.log()?, "listening for probes")
    }

    /// Its process id.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// What it has logged so far: a JSON document in each line.
    pub fn log(&self) -> Result<String> {
        fs::read_to_string(self.log.path()).context("cannot read the agent's log")
    }

    /// Waits until the log has a line with all of these parts.
    pub async fn logs(&self, parts: &[&str]) -> Result<()> {
        eventually(&format!("the agent logs {parts:?}"), async || {
            let log = self.log()?;
            ensure!(log.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{log}");
            Ok(())
        })
        .await
    }

    pub const fn process(&self) -> &Process {
        &self.process
    }

    pub const fn process_mut(&mut self) -> &mut Process {
        &mut self.process
    }
}

/// Like [`Agent::check`], for an agent that runs elsewhere.
pub async fn check(address: SocketAddr, series: &str, keys: &[impl AsRef<str>]) -> Result<Result<Checked, Failed>> {
    let body = json!({ "keys": keys.iter().map(AsRef::as_ref).collect::<Vec<_>>() }).to_string();
    let request = format!(
        "POST /v1/lists/{series}/check HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let response = tokio::time::timeout(TIME_LIMIT, probe::exchange(address, &request));
    let Response { status, body } = response.await.context("the agent did not answer")??;
    let answer: Value = serde_json::from_str(&body).with_context(|| format!("the agent answered {body:?}"))?;
    if status != 200 {
        let error = &answer["error"];
        return Ok(Err(Failed { status, reason: text(error, "reason")?, message: text(error, "message")? }));
    }
    let results = answer["results"].as_array().context("the answer has no results")?;
    ensure!(results.len() == keys.len(), "{} keys got {} results", keys.len(), results.len());
    Ok(Ok(Checked {
        round_id: text(&answer, "roundId")?,
        possibly_old: answer["possiblyOld"].as_bool().context("the answer has no mark")?,
        verdicts: results.iter().map(Verdict::of).collect::<Result<_>>()?,
    }))
}

fn logged_address(log: &str, message: &str) -> Result<SocketAddr> {
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let line = lines.find(|line| line["message"] == message).with_context(|| format!("it has logged {log:?}"))?;
    Ok(text(&line, "address")?.parse()?)
}

fn text(object: &Value, field: &str) -> Result<String> {
    object[field].as_str().map(str::to_owned).with_context(|| format!("{object} has no {field}"))
}

impl Checked {
    /// The number of the list within its series.
    pub fn number(&self) -> u64 {
        self.round_id.rsplit('/').next().and_then(|number| number.parse().ok()).unwrap_or(0)
    }
}

impl Verdict {
    fn of(result: &Value) -> Result<Self> {
        Ok(match result["verdict"].as_str() {
            Some("listed") => Self::Listed { matched: result["matched"].clone(), value: result["value"].clone() },
            Some("unlisted") => Self::Unlisted,
            Some("invalid") => Self::Invalid,
            _ => bail!("{result} has no known verdict"),
        })
    }

    pub const fn is_listed(&self) -> bool {
        matches!(self, Self::Listed { .. })
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the agent answered {}: {} [{}]", self.status, self.message, self.reason)
    }
}

impl std::error::Error for Failed {}
