//! Sets and reads the operating system's limits for this process.

use std::{fs, io};

use nix::sys::{
    prctl,
    resource::{Resource, getrlimit, setrlimit},
};

/// The memory to assume if the operating system does not report any.
const UNKNOWN_MEMORY_BYTES: u64 = 1 << 30;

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
        let group = fs::read_to_string("/sys/fs/cgroup/memory.max").ok().and_then(|text| text.trim().parse().ok());
        let machine = fs::read_to_string("/proc/meminfo").ok().and_then(|text| total_memory(&text));
        Self { open_files, memory_bytes: group.into_iter().chain(machine).min().unwrap_or(UNKNOWN_MEMORY_BYTES) }
    }
}

/// Raises the limit on open files to the maximum that the process may set. Shells and containers start at 1,024 for the
/// sake of old programs that cannot handle more, but each client connection counts as an open file.
///
/// # Errors
/// The operating system's error.
pub fn raise_open_files() -> io::Result<()> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    if soft < hard {
        setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    }
    Ok(())
}

/// Disables core dumps of this process, and keeps other processes of the same user from reading its memory. The memory
/// contains round keys, seeds and pairs, and a dump would outlive the destruction of the keys.
///
/// # Errors
/// The operating system's error.
pub fn forbid_core_dumps() -> io::Result<()> {
    setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
    // The limit alone is not enough if dumps are piped to a program, as with systemd-coredump.
    prctl::set_dumpable(false)?;
    Ok(())
}

/// `MemTotal` of `/proc/meminfo`, in bytes.
fn total_memory(text: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok().map(|kibibytes| kibibytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machines_memory_is_read() {
        assert_eq!(total_memory("MemFree: 1 kB\nMemTotal:       24 kB\n"), Some(24 << 10));
        assert!(Allowance::read().memory_bytes > 0);
    }

    #[test]
    fn the_limit_of_open_files_is_raised_to_its_maximum() {
        raise_open_files().expect("a process may raise its own limit");
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("it is reported");
        assert_eq!(soft, hard);
        assert_eq!(Allowance::read().open_files, hard);
    }
}
