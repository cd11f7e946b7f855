//! Disks whose syncs hang for a while. It needs Linux and a C compiler, but not root.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use super::{configuration::Configuration, power::compile, waiting::eventually};

/// Makes the syncs of the files in one folder hang, such as a node's data directory.
#[derive(Debug)]
pub struct HangingSyncs {
    folder: TempDir,
}

impl HangingSyncs {
    pub(crate) fn new() -> Result<Self> {
        let syncs = Self { folder: tempfile::tempdir().context("cannot make a folder")? };
        compile(include_str!("power/hang_syncs.c"), &["-shared", "-fPIC"], &syncs.library())?;
        Ok(syncs)
    }

    /// The same configuration, for nodes whose syncs can hang.
    pub(crate) fn attach(&self, configuration: Configuration) -> Configuration {
        configuration
            .variable("LD_PRELOAD", self.library().to_string_lossy())
            .variable("HANGING_FOLDER", self.link().to_string_lossy())
            .variable("HANGING_MARKER", self.marker().to_string_lossy())
    }

    /// From now on, every sync of this folder or of anything in it hangs.
    pub fn hang(&self, folder: &Path) -> Result<()> {
        symlink(fs::canonicalize(folder)?, self.link()).context("cannot make syncs hang")
    }

    /// Waits until a sync hangs. Even an idle node syncs regularly, to test its disk.
    pub async fn until_one_hangs(&self) -> Result<()> {
        // The marker may be from an earlier fault. A sync that hangs now keeps creating it.
        fs::remove_dir(self.marker()).ok();
        eventually("a sync hangs", async || Ok(fs::remove_dir(self.marker())?)).await
    }

    /// Lets the syncs that hang, if there are any, go on.
    pub fn release(&self) -> Result<()> {
        match fs::remove_file(self.link()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).context("cannot release syncs"),
            _ => Ok(()),
        }
    }

    fn library(&self) -> PathBuf {
        self.folder.path().join("hang-syncs.so")
    }

    fn marker(&self) -> PathBuf {
        self.folder.path().join("marker")
    }

    fn link(&self) -> PathBuf {
        self.folder.path().join("hanging")
    }
}
