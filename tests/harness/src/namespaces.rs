//! Linux's network and mount namespaces, and the programs that configure them.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};

/// Where `ip netns` keeps the names of namespaces.
const NAMES: &str = "/run/netns";

/// Moves the calling thread into new network and mount namespaces. Its child threads and processes inherit them.
pub(crate) fn enter() -> Result<()> {
    unshare()?;
    // Otherwise new mounts would also appear in the parent namespace.
    run(Command::new("mount").args(["--make-rprivate", "/"]))?;
    fs::create_dir_all(NAMES).with_context(|| format!("cannot create {NAMES}"))?;
    // Hides the names of other tests.
    mount_tmpfs(Path::new(NAMES), 1)?;
    ip("link set lo up")
}

#[cfg(target_os = "linux")]
fn unshare() -> Result<()> {
    use nix::sched::CloneFlags;
    nix::sched::unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS).context("cannot create namespaces")
}

#[cfg(not(target_os = "linux"))]
fn unshare() -> Result<()> {
    anyhow::bail!("this system has no namespaces")
}

/// Mounts an empty file system of this many MiB, held in memory, over `folder`.
pub(crate) fn mount_tmpfs(folder: &Path, mebibytes: u32) -> Result<()> {
    run(Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={mebibytes}m"), "tmpfs"]).arg(folder))
}

/// Runs `ip` with these arguments, in the calling thread's network.
pub(crate) fn ip(arguments: &str) -> Result<()> {
    run(Command::new("ip").args(arguments.split(' ')))
}

/// Runs a program in the calling thread's namespaces, and fails if it does.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("cannot run {}", command.get_program().display()))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
