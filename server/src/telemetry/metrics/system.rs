//! Reads metrics of the process, the disk and the database.

use std::{fmt::Error, fs};

use nix::sys::resource::{Resource, getrlimit};

use super::format::MetricsEncoder;
use crate::storage::{DatabaseStatus, Store};

/// Clock ticks per second in which Linux reports CPU time to programs, whatever the kernel's own timer frequency.
const TICKS_PER_SECOND: f64 = 100.0;

/// The operating system's figures on this process.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct ProcessFigures {
    pub(super) cpu_seconds: f64,
    /// When it started, in seconds since 1970.
    pub(super) start_seconds: f64,
    pub(super) resident_bytes: u64,
    /// Number of open files and sockets.
    pub(super) open_files: u64,
    /// Maximum number of open files and sockets.
    pub(super) max_open_files: u64,
    pub(super) threads: u64,
}

impl ProcessFigures {
    /// Reads the current figures; `None` if there is no `/proc`, as on macOS.
    pub(super) fn read() -> Option<Self> {
        let open_files = fs::read_dir("/proc/self/fd").ok()?.count() as u64;
        let (max_open_files, _) = getrlimit(Resource::RLIMIT_NOFILE).ok()?;
        Self::parse(
            &fs::read_to_string("/proc/self/stat").ok()?,
            &fs::read_to_string("/proc/self/status").ok()?,
            &fs::read_to_string("/proc/stat").ok()?,
            (open_files, max_open_files),
        )
    }

    /// Uses the names that every Prometheus client library uses.
    pub(super) fn encode(&self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        out.counter("process_cpu_seconds", "CPU time used", self.cpu_seconds)?;
        out.gauge("process_start_time_seconds", "Start time, in seconds since 1970", self.start_seconds)?;
        out.gauge("process_resident_memory_bytes", "Memory in use", self.resident_bytes)?;
        out.gauge("process_open_fds", "Number of open files and sockets", self.open_files)?;
        out.gauge("process_max_fds", "Maximum number of open files and sockets", self.max_open_files)?;
        out.gauge("process_threads", "Threads", self.threads)
    }

    /// Parses `/proc/self/stat`, `/proc/self/status` and `/proc/stat`; the last argument is the number of open files
    /// and its limit.
    fn parse(stat: &str, status: &str, system: &str, (open_files, max_open_files): (u64, u64)) -> Option<Self> {
        // The program's name is in parentheses and may contain anything, so fields are counted from the last
        // parenthesis. proc(5) numbers fields from 1; the first one after the name is number 3.
        let (_, fields) = stat.rsplit_once(')')?;
        let field = |number: usize| fields.split_whitespace().nth(number - 3)?.parse::<f64>().ok();
        let boot: f64 = number_after(system, "btime")?.parse().ok()?;
        Some(Self {
            cpu_seconds: (field(14)? + field(15)?) / TICKS_PER_SECOND,
            start_seconds: boot + field(22)? / TICKS_PER_SECOND,
            resident_bytes: number_after(status, "VmRSS:")?.parse::<u64>().ok()? * 1024,
            open_files,
            max_open_files,
            threads: number_after(status, "Threads:")?.parse().ok()?,
        })
    }
}

/// The first word after `name`, on the line that begins with it.
fn number_after<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()
}

/// The metric's name, its description, and its value.
type Figure = (&'static str, &'static str, fn(&DatabaseStatus) -> u64);

const GAUGES: [Figure; 6] = [
    ("silhouette_rocksdb_memtable_bytes", "Memory used by writes that are not in a file yet", |family| {
        family.memtable_bytes
    }),
    ("silhouette_rocksdb_block_cache_bytes", "Memory used by cached blocks", |family| family.block_cache_bytes),
    ("silhouette_rocksdb_table_readers_bytes", "Memory used by indexes and filters of open files", |family| {
        family.table_readers_bytes
    }),
    ("silhouette_rocksdb_sst_bytes", "Total size of the live files", |family| family.sst_bytes),
    ("silhouette_rocksdb_pending_compaction_bytes", "Bytes that compaction has yet to rewrite", |family| {
        family.pending_compaction_bytes
    }),
    ("silhouette_rocksdb_running_compactions", "Compactions in progress", |family| family.running_compactions),
];

/// `RocksDB`'s figures for each column family.
#[derive(Debug, Clone, Default)]
pub(crate) struct DatabaseFigures {
    families: Vec<DatabaseStatus>,
    background_errors: u64,
    stopped: bool,
    delayed_write_rate: u64,
}

impl DatabaseFigures {
    /// Reads the figures of an open data directory.
    pub(crate) fn of(store: &Store) -> Self {
        let (stopped, delayed_write_rate) = store.database_stalls();
        Self {
            families: store.database_status(),
            background_errors: store.background_errors(),
            stopped,
            delayed_write_rate,
        }
    }

    pub(super) fn encode(&self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        for (name, help, figure) in GAUGES {
            let series = self.families.iter().map(|family| ([("column_family", family.name)], figure(family)));
            out.gauges(name, help, series)?;
        }
        out.gauge(
            "silhouette_rocksdb_background_errors_seen",
            "Background errors since the database was opened",
            self.background_errors,
        )?;
        out.gauge(
            "silhouette_rocksdb_write_stopped",
            "Whether the database has stopped writes until compaction catches up",
            u64::from(self.stopped),
        )?;
        out.gauge(
            "silhouette_rocksdb_delayed_write_bytes_per_second",
            "Rate to which the database is throttling writes; 0 if it is not",
            self.delayed_write_rate,
        )
    }
}

/// The disk that holds the data directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DiskFigures {
    used: u64,
    free: u64,
    size: u64,
    writable: bool,
}

impl DiskFigures {
    /// Reads the figures of an open data directory; `writable` is the result of the last write probe. Blocks.
    pub(crate) fn of(store: &Store, writable: bool) -> Self {
        let used = store.disk_bytes();
        // Zeros keep alerts silent on a file system that does not report its size.
        let (free, size) = store.disk_space().map_or((0, 0), |space| (space.free_bytes, space.total_bytes));
        Self { used, free, size, writable }
    }

    pub(super) fn encode(self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        out.gauge("silhouette_disk_used_bytes", "Total size of all files in the data directory", self.used)?;
        out.gauge("silhouette_disk_free_bytes", "Free space on the disk that is available to the node", self.free)?;
        out.gauge("silhouette_disk_size_bytes", "Size of the disk", self.size)?;
        out.gauge(
            "silhouette_disk_writable",
            "Whether the last test write to the disk succeeded",
            u64::from(self.writable),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_name_may_contain_parentheses_and_spaces() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4 9 0 0 0 250 50 0 0 20 0 3 0 1000 9 9";
        let figures = ProcessFigures::parse(stat, "Threads:\t3\nVmRSS:\t  12 kB\n", "cpu 1 2\nbtime 1000\n", (5, 9));
        let expected = ProcessFigures {
            cpu_seconds: 3.0,
            start_seconds: 1010.0,
            resident_bytes: 12 << 10,
            open_files: 5,
            max_open_files: 9,
            threads: 3,
        };
        assert_eq!(figures, Some(expected));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn this_process_is_read() {
        assert!(ProcessFigures::read().is_some_and(|figures| figures.resident_bytes > 0));
    }

    #[test]
    fn a_disk_has_a_size_and_some_of_it_is_used() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let store = Store::open(directory.path()).expect("the directory opens");
        let disk = DiskFigures::of(&store, true);
        assert!(disk.used > 0 && disk.free > 0 && disk.size > disk.free, "{disk:?}");
    }
}
