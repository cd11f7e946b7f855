//! Real power cuts: disks that lose everything that was not synced, and a countdown that stops nodes before a sync.
//!
//! Both need root, so use them in an [isolated](super::isolation::isolated) test. They are small C programs, compiled
//! when a test needs them, because the harness has no `unsafe` code.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use super::{configuration::Configuration, namespaces::run};

/// Size of a disk. Its image is sparse, so only what is written takes space.
const DISK_BYTES: u64 = 1 << 30;

/// The options switch off what ext4 does for programs that forget to sync, and its work in the background.
const MOUNT_OPTIONS: &str = "loop,commit=600,noauto_da_alloc,noinit_itable";

/// More syncs than any test makes.
const NEVER: u64 = 1 << 30;

const POLL_PAUSE: Duration = Duration::from_millis(20);

/// An ext4 file system on a loop device of its own.
#[derive(Debug)]
pub(crate) struct LoopDisk {
    folder: PathBuf,
    image: PathBuf,
    stop_program: PathBuf,
}

impl LoopDisk {
    /// Mounts an empty disk at the new `folder`. Its image is next to that.
    pub(crate) fn create(folder: PathBuf) -> Result<Self> {
        let disk = Self { image: folder.with_extension("img"), stop_program: folder.with_extension("stop"), folder };
        compile(include_str!("power/stop_file_system.c"), &[], &disk.stop_program)?;
        fs::create_dir(&disk.folder).with_context(|| format!("cannot make {}", disk.folder.display()))?;
        File::create_new(&disk.image).and_then(|image| image.set_len(DISK_BYTES)).context("cannot make an image")?;
        run(Command::new("mkfs.ext4").args(["-q", "-E", "lazy_itable_init=1,lazy_journal_init=1"]).arg(&disk.image))?;
        disk.mount()?;
        Ok(disk)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Drops everything that was not synced, and mounts what is left. No process may have a file open on it.
    pub(crate) fn lose_power(&self) -> Result<()> {
        let unsynced = self.folder.join("unsynced");
        fs::write(&unsynced, "to be lost")?;
        run(Command::new(&self.stop_program).arg(&self.folder).arg(&self.image))?;
        run(Command::new("umount").arg(&self.folder))?;
        self.mount()?;
        ensure!(fs::read(unsynced).unwrap_or_default().is_empty(), "an unsynced file has survived a power cut");
        Ok(())
    }

    fn mount(&self) -> Result<()> {
        run(Command::new("mount").args(["-t", "ext4", "-o", MOUNT_OPTIONS]).arg(&self.image).arg(&self.folder))
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Lazily, because a node may still have files open. If this fails, the disk goes with the namespace.
        let _ = run(Command::new("umount").arg("--lazy").arg(&self.folder));
    }
}

/// Counts the syncs of all nodes together. Once it has run out, every sync hangs until its node is killed.
#[derive(Debug)]
pub struct SyncCountdown {
    folder: TempDir,
}

impl SyncCountdown {
    /// A countdown that is not running.
    pub fn new() -> Result<Self> {
        let countdown = Self { folder: tempfile::tempdir().context("cannot make a folder")? };
        compile(include_str!("power/count_syncs.c"), &["-shared", "-fPIC"], &countdown.library())?;
        countdown.cancel()?;
        Ok(countdown)
    }

    /// The same configuration, for nodes whose syncs are counted.
    pub fn attach(&self, configuration: Configuration) -> Configuration {
        configuration
            .variable("LD_PRELOAD", self.library().to_string_lossy())
            .variable("SYNC_COUNTDOWN", self.file().to_string_lossy())
    }

    /// Lets this many syncs pass, and runs out at the next one.
    pub fn allow(&self, syncs: u64) -> Result<()> {
        self.replace(syncs + 1).map(drop)
    }

    /// Stops counting. Returns whether it had run out.
    pub fn cancel(&self) -> Result<bool> {
        Ok(self.replace(NEVER)? == 0)
    }

    /// The number of syncs since it was cancelled.
    pub fn count(&self) -> Result<u64> {
        Ok(NEVER - fs::metadata(self.file())?.len())
    }

    /// Waits until it has run out, however long that takes.
    pub async fn run_out(&self) -> Result<()> {
        while fs::metadata(self.file())?.len() > 0 {
            tokio::time::sleep(POLL_PAUSE).await;
        }
        Ok(())
    }

    /// Sets the count, which is the length of the file, and returns the previous one.
    fn replace(&self, count: u64) -> Result<u64> {
        let file = File::options().create(true).truncate(false).write(true).open(self.file())?;
        file.lock()?;
        let previous = file.metadata()?.len();
        file.set_len(count)?;
        file.unlock()?;
        Ok(previous)
    }

    fn library(&self) -> PathBuf {
        self.folder.path().join("count-syncs.so")
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("countdown")
    }
}

pub(crate) fn compile(source: &str, flags: &[&str], output: &Path) -> Result<()> {
    let file = output.with_extension("c");
    fs::write(&file, source).with_context(|| format!("cannot write {}", file.display()))?;
    run(Command::new("cc").args(flags).arg("-o").arg(output).arg(file))
}
