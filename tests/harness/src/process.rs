//! A child process that is signalled by its id and never outlives its owner.

use std::{
    process::{Child, Command, ExitStatus},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use nix::{
    sys::{
        resource::{Resource, getrlimit, setrlimit},
        signal::{Signal, kill},
    },
    unistd::Pid,
};

use super::waiting::within;

/// A running process; killed when dropped.
#[derive(Debug)]
pub struct Process {
    child: Child,
    /// Whether its exit was collected. Its id may belong to another process from then on.
    is_reaped: bool,
}

/// The memory usage of a process, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Memory {
    pub resident: u64,
    /// The highest resident size so far.
    pub peak: u64,
}

impl Process {
    /// Runs `command`.
    pub fn spawn(command: &mut Command) -> Result<Self> {
        let child = command.spawn().with_context(|| format!("cannot run {}", command.get_program().display()))?;
        Ok(Self { child, is_reaped: false })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Reads its memory usage from `/proc`, which only Linux has.
    pub fn memory(&self) -> Result<Memory> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id())).context("no process status")?;
        let bytes = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name));
            let kibibytes = line.and_then(|line| line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok());
            kibibytes.map(|kibibytes| kibibytes * 1024).with_context(|| format!("{name} is not reported"))
        };
        Ok(Memory { resident: bytes("VmRSS:")?, peak: bytes("VmHWM:")? })
    }

    /// Resets its peak memory usage. That needs root on Linux, since nodes protect their memory.
    pub fn reset_peak_memory(&self) -> Result<()> {
        std::fs::write(format!("/proc/{}/clear_refs", self.id()), "5").context("cannot reset a process's peak")
    }

    /// Kills it with SIGKILL.
    pub fn kill(mut self) -> Result<()> {
        self.end()
    }

    /// Pauses it with SIGSTOP. Its connections stay open. On Linux, all its threads have stopped when this returns.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::SIGSTOP)?;
        #[cfg(target_os = "linux")]
        {
            use nix::sys::wait::{Id, WaitPidFlag, waitid};
            // If it exits instead, WNOWAIT leaves its status for the child's handle.
            let flags = WaitPidFlag::WSTOPPED | WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
            waitid(Id::Pid(Pid::from_raw(self.id().try_into()?)), flags)
                .context("cannot wait for a process to stop")?;
        }
        Ok(())
    }

    /// Resumes it with SIGCONT.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::SIGCONT)
    }

    /// Asks it to stop with SIGTERM.
    pub fn terminate(&self) -> Result<()> {
        self.signal(Signal::SIGTERM)
    }

    /// Aborts it with SIGABRT, which dumps core if that is enabled.
    pub fn abort(&self) -> Result<()> {
        self.signal(Signal::SIGABRT)
    }

    /// How it ended, if it has.
    pub fn status(&mut self) -> Result<Option<ExitStatus>> {
        let status = self.child.try_wait().context("cannot get the status of a child process")?;
        self.is_reaped = status.is_some();
        Ok(status)
    }

    /// Waits until it exits.
    pub async fn ended(&mut self, time_limit: Duration) -> Result<ExitStatus> {
        within(time_limit, "the process ends", async || self.status()?.context("it still runs")).await
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        ensure!(!self.is_reaped, "cannot send {signal} to a process that has exited");
        let id = i32::try_from(self.id()).context("a process id is too large")?;
        ensure!(id > 0, "a process id is positive");
        kill(Pid::from_raw(id), signal).with_context(|| format!("cannot send {signal} to process {id}"))
    }

    fn end(&mut self) -> Result<()> {
        // Through the child's handle: it knows when the id was reaped and may belong to another process.
        self.child.kill().context("cannot kill a child process")?;
        self.child.wait().context("cannot reap a child process")?;
        Ok(())
    }
}

/// Raises this process's limit of open files as far as any user may. Clients need a file per connection, and the usual
/// limit is 1,024, or 256 on macOS.
pub(crate) fn raise_open_file_limit() -> Result<()> {
    /// `OPEN_MAX` of macOS, which may refuse more even if the hard limit is higher.
    const MACOS_OPEN_FILES: u64 = 10_240;
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let limit = if cfg!(target_os = "macos") { hard.min(MACOS_OPEN_FILES).max(soft) } else { hard };
    setrlimit(Resource::RLIMIT_NOFILE, limit, hard).context("cannot raise the limit of open files")
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.end();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::waiting::TIME_LIMIT;

    #[cfg(target_os = "linux")]
    #[test]
    fn a_process_has_stopped_when_pause_returns() -> Result<()> {
        let process = Process::spawn(Command::new("sleep").arg("infinity"))?;
        for _ in 0..1_000 {
            process.pause()?;
            let status = std::fs::read_to_string(format!("/proc/{}/status", process.id()))?;
            ensure!(status.contains("T (stopped)"), "{status}");
            process.resume()?;
        }
        Ok(())
    }

    #[tokio::test]
    async fn no_signal_goes_to_the_id_of_a_process_that_has_exited() -> Result<()> {
        let mut process = Process::spawn(&mut Command::new("true"))?;
        process.ended(TIME_LIMIT).await?;
        let refusal = process.resume().err().map(|error| error.to_string());
        assert_eq!(refusal.as_deref(), Some("cannot send SIGCONT to a process that has exited"));
        Ok(())
    }
}
