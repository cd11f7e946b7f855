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
/// the folder unless it is to be kept. It takes no notice of an interruption at the terminal.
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
    orders: ChildStdin,
}

impl Reaper {
    pub(super) fn of(folder: &Path) -> Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "caretaker"]).arg(folder).arg(KEEP);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut process = command.spawn().context("cannot run sh")?;
        let orders = process.stdin.take().context("its input is a pipe")?;
        Ok(Self { process, orders })
    }

    /// A process that must not outlive this one.
    pub(super) fn watch(&mut self, process: u32) -> Result<()> {
        writeln!(self.orders, "{process}").context("a caretaker has ended")
    }

    /// There is nothing to clear up any more.
    pub(super) fn release(mut self) -> Result<()> {
        writeln!(self.orders, "released").context("a caretaker has ended")?;
        self.process.wait().context("cannot reap a caretaker")?;
        Ok(())
    }
}

/// From now on the folder stays when the process ends.
pub(super) fn keep(folder: &Path) -> Result<()> {
    std::fs::write(folder.join(KEEP), "").with_context(|| format!("cannot write into {}", folder.display()))
}

/// Whether the folder stays.
pub(super) fn is_kept(folder: &Path) -> bool {
    folder.join(KEEP).exists()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::process::Process;

    /// Registers a process and a folder, ends their owner, and returns whether each still exists.
    fn after_the_owner(before: impl FnOnce(&Path)) -> Result<(bool, bool)> {
        let folder = tempfile::tempdir()?;
        let mut left_behind = Process::spawn(Command::new("sleep").arg("600"))?;
        let mut reaper = Reaper::of(folder.path())?;
        reaper.watch(left_behind.id())?;
        before(folder.path());
        let Reaper { mut process, orders } = reaper;
        drop(orders);
        process.wait()?;
        // It was killed before the folder was deleted.
        let begun = std::time::Instant::now();
        while left_behind.status()?.is_none() && begun.elapsed() < crate::harness::waiting::TIME_LIMIT {
            std::thread::yield_now();
        }
        Ok((left_behind.status()?.is_none(), folder.path().exists()))
    }

    #[test]
    fn what_is_left_behind_is_cleared_up() -> Result<()> {
        assert_eq!(after_the_owner(|_| {})?, (false, false));
        Ok(())
    }

    #[test]
    fn what_a_failed_test_has_left_stays() -> Result<()> {
        assert_eq!(after_the_owner(|folder| keep(folder).expect("the folder is there"))?, (false, true));
        Ok(())
    }

    #[test]
    fn a_process_that_cleans_up_itself_is_left_alone() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let mut process = Process::spawn(Command::new("sleep").arg("600"))?;
        let mut reaper = Reaper::of(folder.path())?;
        reaper.watch(process.id())?;
        reaper.release()?;
        assert!(process.status()?.is_none() && folder.path().exists());
        Ok(())
    }
}
