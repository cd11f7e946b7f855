//! Private network and mount namespaces for one test, which vanish with its last thread and process.
//!
//! Namespaces belong to threads, and threads and processes inherit them from their creator. So the test's body runs on
//! a fresh thread with a fresh runtime, and nothing of it can be seen, or left behind, outside.

use std::{
    fs::File,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use super::{
    namespaces::{self, mount_tmpfs, run},
    needs::Need,
    node::Node,
    waiting::eventually,
};

/// Runs `test` in new network and mount namespaces, or skips it where those cannot be created.
pub fn isolated<T: AsyncFnOnce() -> Result<()> + Send + 'static>(test: T) -> Result<()> {
    crate::needs!(Need::Namespaces);
    let body = move || {
        namespaces::enter()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
        runtime.block_on(test())
    };
    let thread = std::thread::Builder::new().name("isolated".to_owned()).spawn(body)?;
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// A small disk of its own for one folder. It vanishes when this is dropped, with everything on it.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    /// Mounts an empty disk of this many MiB at `folder`, which is made if it is missing.
    pub fn mount(folder: &Path, mebibytes: u32) -> Result<Self> {
        std::fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
        mount_tmpfs(folder, mebibytes)?;
        Ok(Self { folder: folder.to_owned() })
    }

    /// Writes until the disk is full. Call it again if a node may have freed some space.
    pub fn fill(&self) -> Result<()> {
        let ballast = File::options().create(true).append(true).open(self.ballast());
        let mut ballast = ballast.context("cannot begin to fill a disk")?;
        // Large parts first, then smaller ones into what is left.
        for part in [1 << 20, 4_096, 1] {
            loop {
                match ballast.write_all(&vec![0; part]) {
                    Ok(()) => {}
                    Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                    Err(error) => return Err(error).context("cannot fill a disk"),
                }
            }
        }
        Ok(())
    }

    /// Fills the disk, except for this many bytes.
    pub fn fill_except(&self, bytes: u64) -> Result<()> {
        let spared = self.folder.join("spared");
        std::fs::write(&spared, vec![0; bytes as usize]).context("the disk is too full already")?;
        self.fill()?;
        std::fs::remove_file(spared).context("cannot make room on a disk")
    }

    /// Fills the disk of a node and takes its reserve away, so that it cannot make room and restart.
    pub async fn fill_without_reserve(&self, node: &mut Node) -> Result<()> {
        let reserve = reserve_of(node).await?;
        node.process()?.pause()?;
        std::fs::remove_file(&reserve)?;
        // In place of the file, so that the node cannot create it again.
        std::fs::create_dir(&reserve)?;
        self.fill()?;
        node.process()?.resume()
    }

    /// Removes what [`fill`](Self::fill) wrote.
    pub fn empty(&self) -> Result<()> {
        std::fs::remove_file(self.ballast()).context("cannot make room on a disk")
    }

    /// Makes it read-only. None of its files may be open for writing.
    pub fn make_read_only(&self) -> Result<()> {
        self.remount("remount,ro")
    }

    /// Makes it writable again.
    pub fn make_writable(&self) -> Result<()> {
        self.remount("remount,rw")
    }

    fn remount(&self, options: &str) -> Result<()> {
        run(Command::new("mount").args(["-o", options]).arg(&self.folder))
    }

    fn ballast(&self) -> PathBuf {
        self.folder.join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily, because a node may still have files open. If this fails, the disk goes with the namespace.
        let _ = run(Command::new("umount").arg("--lazy").arg(&self.folder));
    }
}

/// Waits until a node has created the file with which it reserves disk space, and returns its path.
pub async fn reserve_of(node: &Node) -> Result<PathBuf> {
    let reserve = node.data().join("reserve");
    eventually("the node has reserved disk space", async || {
        ensure!(reserve.is_file(), "the node has not reserved any disk space yet");
        Ok(reserve.clone())
    })
    .await
}

/// Replaces `/etc/hosts` with this file. Call it only within [`isolated`].
pub fn use_hosts_file(file: &Path) -> Result<()> {
    run(Command::new("mount").arg("--bind").arg(file).arg("/etc/hosts"))
}
