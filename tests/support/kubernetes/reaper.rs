//! A process that outlives the tests and cleans up after them.

use std::{
    io::Write as _,
    path::Path,
    process::{Child, ChildStdin, Command, Stdio},
};

use anyhow::{Context as _, Result};

/// The marker file that keeps a folder from being deleted.
const KEEP: &str = "keep";

/// Waits for the end of its input, which comes when the tests exit. Then it kills the registered processes, and deletes
/// the folder unless it is to be kept. It ignores Ctrl-C, so that it also cleans up after that.
const SCRIPT: &str = r#"
trap '' INT TERM HUP
processes=
while read -r line; do
    [ "$line" = released ] && exit
    processes="$processes $line"
done
[ -z "$processes" ] || kill -KILL $processes
[ -e "$1/$2" ] || until rm -rf "$1"; do sleep 1; done
"#;

/// Cleans up if this process exits without doing so: after a signal, or because a shared fixture is never dropped.
#[derive(Debug)]
pub(super) struct Reaper {
    process: Child,
    input: ChildStdin,
}

impl Reaper {
    pub(super) fn of(folder: &Path) -> Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "reaper"]).arg(folder).arg(KEEP);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut process = command.spawn().context("cannot run sh")?;
        let input = process.stdin.take().context("the reaper's input is not a pipe")?;
        Ok(Self { process, input })
    }

    /// Registers a process that must not outlive this one.
    pub(super) fn watch(&mut self, process: u32) -> Result<()> {
        writeln!(self.input, "{process}").context("the reaper has exited")
    }

    /// Ends the reaper without cleaning up, because the caller has done so.
    pub(super) fn release(mut self) -> Result<()> {
        writeln!(self.input, "released").context("the reaper has exited")?;
        self.process.wait().context("cannot wait for the reaper")?;
        Ok(())
    }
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

    /// Registers a process and a folder, ends their owner, and returns whether each still exists.
    fn after_the_owner_exits(before: impl FnOnce(&Path)) -> Result<(bool, bool)> {
        let folder = tempfile::tempdir()?;
        let mut left_behind = Process::spawn(Command::new("sleep").arg("600"))?;
        let mut reaper = Reaper::of(folder.path())?;
        reaper.watch(left_behind.id())?;
        before(folder.path());
        let Reaper { mut process, input } = reaper;
        drop(input);
        process.wait()?;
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
        let mut process = Process::spawn(Command::new("sleep").arg("600"))?;
        let mut reaper = Reaper::of(folder.path())?;
        reaper.watch(process.id())?;
        reaper.release()?;
        assert!(process.status()?.is_none() && folder.path().exists());
        Ok(())
    }
}
