//! Sets and reads the operating system's limits for this process, and draws jitter from its randomness.

use std::{env, io};

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The memory to assume if the operating system does not report any.
const UNKNOWN_MEMORY_BYTES: u64 = 1 << 30;

/// A variable with the container's memory limit in bytes, for runtimes that hide the cgroup. The operator sets it. It is
/// no configuration key.
const MEMORY_LIMIT_VARIABLE: &str = "SILHOUETTE_MEMORY_LIMIT_BYTES";

/// The resources that this process may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Allowance {
    /// Maximum number of open files and connections.
    pub open_files: u64,
    /// Memory limit of the process's cgroup, or the machine's memory, in bytes.
    pub memory_bytes: u64,
}

impl Allowance {
    /// Reads the current limits.
    pub fn read() -> Self {
        // An error means that the number of files is not limited.
        let open_files = getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(soft, _)| soft);
        let given =
            env::var(MEMORY_LIMIT_VARIABLE).ok().and_then(|bytes| bytes.parse().ok()).filter(|bytes| *bytes > 0);
        let memory_bytes = system::memory_bytes().into_iter().chain(given).min().unwrap_or(UNKNOWN_MEMORY_BYTES);
        Self { open_files, memory_bytes }
    }
}

/// Raises the limit on open files to the maximum that the process may set.
///
/// Shells and containers start at 1,024 (on macOS, 256) for the sake of old programs that cannot handle more, but each
/// client connection counts as an open file.
///
/// # Errors
///
/// The operating system's error.
pub fn raise_open_files() -> io::Result<()> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let max = system::max_open_files(hard);
    if soft < max {
        setrlimit(Resource::RLIMIT_NOFILE, max, hard)?;
    }
    Ok(())
}

/// Disables core dumps of this process, and keeps other processes of the same user from reading its memory.
///
/// The memory contains round keys, seeds and pairs, and a dump would outlive the destruction of the keys. macOS needs
/// only the limit: it never pipes dumps to a program, and only root and authorised debuggers may read another process.
///
/// # Errors
///
/// The operating system's error.
pub fn forbid_core_dumps() -> io::Result<()> {
    setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
    // The limit alone is not enough if dumps are piped to a program, as with systemd-coredump.
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_dumpable(false)?;
    Ok(())
}

#[cfg(not(target_os = "macos"))]
mod system {
    pub(super) use silhouette_memory::system_memory as memory_bytes;

    pub(super) fn max_open_files(hard_limit: u64) -> u64 {
        hard_limit
    }
}

#[cfg(target_os = "macos")]
mod system {
    use sysctl::{Ctl, Sysctl as _};

    /// `OPEN_MAX` of `<sys/syslimits.h>`, the limit that setrlimit(2) recommends.
    const OPEN_MAX: u64 = 10_240;

    pub(super) fn memory_bytes() -> Option<u64> {
        sysctl_number("hw.memsize")
    }

    /// The hard limit is usually infinite, but the kernel has a maximum of its own.
    pub(super) fn max_open_files(hard_limit: u64) -> u64 {
        hard_limit.min(sysctl_number("kern.maxfilesperproc").unwrap_or(OPEN_MAX))
    }

    fn sysctl_number(name: &str) -> Option<u64> {
        Ctl::new(name).ok()?.value_string().ok()?.parse().ok()
    }
}

/// A number from 0 to 1, for jitter. Without randomness it is 0.5, which causes short peaks in load but fails no calls.
pub(crate) fn random_fraction() -> f64 {
    getrandom::u32().map_or(0.5, |drawn| f64::from(drawn) / f64::from(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machines_memory_is_read() {
        assert!(system::memory_bytes().is_some_and(|bytes| bytes > 0));
    }

    #[test]
    fn the_limit_of_open_files_is_raised_to_its_maximum() {
        raise_open_files().expect("a process may raise its own limit");
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("it is reported");
        assert!(soft >= system::max_open_files(hard), "{soft} of {hard}");
        assert_eq!(Allowance::read().open_files, soft);
    }
}
