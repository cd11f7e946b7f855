//! Limits on a server's processor time or memory, as a container has them.

use std::{
    fs,
    path::{Path, PathBuf},
    process,
};

use anyhow::{Context as _, Result};

use crate::configuration::Configuration;

const ROOT: &str = "/sys/fs/cgroup";

/// A cgroup with one limit. Only root may create one. Drop it after its processes.
#[derive(Debug)]
pub struct Cgroup(PathBuf);

impl Cgroup {
    /// Its processes share a part of a core.
    pub fn with_millicores(name: &str, millicores: u64) -> Result<Self> {
        // In microseconds, of each 100,000.
        Self::create(name, "cpu", ["cpu.cfs_quota_us", "cpu.max"], millicores * 100)
    }

    /// Its processes are killed if they need more memory than this.
    pub fn with_memory(name: &str, bytes: u64) -> Result<Self> {
        Self::create(name, "memory", ["memory.limit_in_bytes", "memory.max"], bytes)
    }

    /// The limit's file has another name in each version of cgroups.
    fn create(name: &str, controller: &str, [in_v1, in_v2]: [&str; 2], limit: u64) -> Result<Self> {
        let root = Path::new(ROOT);
        let is_v2 = root.join("cgroup.controllers").exists();
        let (parent, file) = if is_v2 { (root.to_owned(), in_v2) } else { (root.join(controller), in_v1) };
        let folder = parent.join(format!("silhouette-{}-{name}", process::id()));
        fs::create_dir(&folder).with_context(|| format!("cannot create the cgroup {}", folder.display()))?;
        let cgroup = Self(folder);
        fs::write(cgroup.0.join(file), limit.to_string()).with_context(|| format!("cannot set {file}"))?;
        Ok(cgroup)
    }

    /// Lets a server have the limit from its start, when it counts its cores and its memory.
    #[must_use]
    pub fn confine(&self, configuration: Configuration) -> Configuration {
        configuration.launched_after(&format!("echo $$ > {}", self.0.join("cgroup.procs").display()))
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        fs::remove_dir(&self.0).ok();
    }
}
