//! Processes that outlive the tests and clean up after them.

use std::{
    io::Write as _,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
};

use anyhow::{Context as _, Result};

/// The marker file that keeps a folder from being deleted.
const KEEP: &str = "keep";

/// Kills its own process group when its input ends, which happens when the tests exit. A list of process ids would not do:
/// by then, the id of a process that has ended may belong to a stranger.
const KILL: &str = "read -r released && echo released || kill -KILL 0";

/// Deletes the folder once [`KILL`] has ended, unless the folder is to be kept.
const DELETE: &str = r#"read -r released || [ -e "$1/$2" ] || until rm -rf "$1"; do sleep 1; done"#;

/// Cleans up if this process exits without doing so: after a signal, or because a shared fixture is never dropped.
#[derive(Debug)]
pub(super) struct Reaper {
    killer: Child,
    deleter: Child,
}

impl Reaper {
    pub(super) fn of(folder: &Path) -> Result<Self> {
        let mut killer = shell(KILL).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot run sh")?;
        let output = killer.stdout.take().context("the reaper's output is not a pipe")?;
        let deleter = shell(DELETE).arg(folder).arg(KEEP).stdin(output).spawn().context("cannot run sh")?;
        Ok(Self { killer, deleter })
    }

    /// Makes sure that the process which a command starts does not outlive this one.
    pub(super) fn watch(&self, command: &mut Command) {
        command.process_group(self.killer.id().cast_signed());
    }

    /// Ends the reaper without cleaning up, because the caller has done so.
    pub(super) fn release(&mut self) -> Result<()> {
        let input = self.killer.stdin.as_mut().context("the reaper's input is not a pipe")?;
        writeln!(input, "released").context("the reaper has exited")?;
        self.end()
    }

    /// Closes its input, and waits until it has exited.
    fn end(&mut self) -> Result<()> {
        self.killer.wait().and_then(|_| self.deleter.wait()).context("cannot wait for the reaper")?;
        Ok(())
    }
}

/// Runs a script in a process group of its own. It ignores the signals that end the tests, and the hangup that a group
/// gets if one of its members is paused when the tests exit.
fn shell(script: &str) -> Command {
    let script = format!("trap '' HUP INT TERM; {script}");
    let mut command = Command::new("sh");
    command.args(["-c", &script, "reaper"]).process_group(0).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

/// Tells the reaper not to delete the folder.
pub(super) fn keep(folder: &Path) -> Result<()> {
    std::fs::write(folder.join(KEEP), "").with_context(|| format!("cannot write into {}", folder.display()))
}

/// Whether [`keep`] was called for the folder.
pub(super) fn is_kept(folder: &Path) -> bool {
    folder.join(KEEP).exists()
}

#[cfg(test)]
mod tests {
    use silhouette_harness::{process::Process, waiting::TIME_LIMIT};

    use super::*;

    fn watched_sleeper(reaper: &Reaper) -> Result<Process> {
        let mut command = Command::new("sleep");
        reaper.watch(command.arg("600"));
        Process::spawn(&mut command)
    }

    /// Registers a process and a folder, ends their owner, and returns whether each still exists.
    fn after_the_owner_exits(before: impl FnOnce(&Path)) -> Result<(bool, bool)> {
        let folder = tempfile::tempdir()?;
        let mut reaper = Reaper::of(folder.path())?;
        let mut left_behind = watched_sleeper(&reaper)?;
        before(folder.path());
        reaper.end()?;
        // The signal has been sent by now, but may not have taken effect.
        let started = std::time::Instant::now();
        while left_behind.status()?.is_none() && started.elapsed() < TIME_LIMIT {
            std::thread::yield_now();
        }
        Ok((left_behind.status()?.is_none(), folder.path().exists()))
    }

    #[test]
    fn leftover_processes_and_files_are_removed() -> Result<()> {
        assert_eq!(after_the_owner_exits(|_| {})?, (false, false));
        Ok(())
    }

    #[test]
    fn the_files_of_a_failed_test_are_kept() -> Result<()> {
        assert_eq!(after_the_owner_exits(|folder| keep(folder).expect("the folder is there"))?, (false, true));
        Ok(())
    }

    #[test]
    fn a_released_reaper_removes_nothing() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let mut reaper = Reaper::of(folder.path())?;
        let mut process = watched_sleeper(&reaper)?;
        reaper.release()?;
        assert!(process.status()?.is_none() && folder.path().exists());
        Ok(())
    }
}
