//! Resource usage of a process.

use std::{
    collections::HashMap,
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{self, Command},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{cluster::Cluster, waiting::within};
use tokio::time::sleep;

/// Clock ticks of Linux in a second, as processes see them.
const TICKS: f64 = 100.0;

/// Figures of one process at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Usage {
    at: Instant,
    cpu_seconds: f64,
    socket_bytes: f64,
}

/// The usage between two points in time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Consumption {
    pub(crate) processors: f64,
    /// Bytes sent and received per second, over connections that lasted.
    pub(crate) bytes_per_second: f64,
}

impl Usage {
    /// The current usage of all nodes.
    pub(crate) fn of(cluster: &mut Cluster) -> Result<Vec<Self>> {
        (0..cluster.nodes().len()).map(|node| Self::of_process(cluster.node_mut(node).process()?.id())).collect()
    }

    fn of_process(id: u32) -> Result<Self> {
        Ok(Self { at: Instant::now(), cpu_seconds: cpu_seconds(id)?, socket_bytes: socket_bytes(id)? })
    }

    /// The usage since then.
    pub(crate) fn until(self, later: Self) -> Consumption {
        let seconds = (later.at - self.at).as_secs_f64();
        Consumption {
            processors: (later.cpu_seconds - self.cpu_seconds) / seconds,
            bytes_per_second: (later.socket_bytes - self.socket_bytes).max(0.0) / seconds,
        }
    }
}

/// The processor time that a process has used.
pub(crate) fn cpu_seconds(id: u32) -> Result<f64> {
    seconds_in_status(id, 11)
}

/// The processor time of this process's children that have ended.
pub(crate) fn children_cpu_seconds() -> Result<f64> {
    seconds_in_status(process::id(), 13)
}

/// The times in user and kernel mode, which follow each other in a process's status from this field on.
fn seconds_in_status(id: u32, field: usize) -> Result<f64> {
    let status = status_after_name(format!("/proc/{id}/stat")).context("a process has ended")?;
    let ticks = status.split_whitespace().skip(field).take(2).map(str::parse::<f64>);
    Ok(ticks.sum::<Result<f64, _>>()? / TICKS)
}

/// The name, in parentheses, may hold blanks. The first field after it is the state.
fn status_after_name(path: impl AsRef<Path>) -> Option<String> {
    Some(fs::read_to_string(path).ok()?.rsplit_once(") ")?.1.to_owned())
}

/// Waits for the work that follows an answer, such as a follower's encoding.
pub(crate) async fn wait_until_idle(cluster: &mut Cluster) -> Result<()> {
    const WINDOW: Duration = Duration::from_millis(100);
    /// What idle nodes may use together in that time.
    const IDLE_MILLISECONDS: f64 = 10.0;
    within(Duration::from_mins(5), "the nodes are idle", async || {
        let before = ThreadTimes::of(cluster)?;
        sleep(WINDOW).await;
        let after = ThreadTimes::of(cluster)?;
        ensure!(after.milliseconds_since(&before) < IDLE_MILLISECONDS && !after.has_busy_thread(), "they are busy");
        Ok(())
    })
    .await
}

/// The nanoseconds that each thread of a cluster's nodes has run. Unlike ticks, they can time a single lookup, but they leave out
/// threads that have ended.
pub(crate) struct ThreadTimes(HashMap<PathBuf, u64>);

impl ThreadTimes {
    pub(crate) fn of(cluster: &mut Cluster) -> Result<Self> {
        let mut times = HashMap::new();
        for node in 0..cluster.nodes().len() {
            for thread in fs::read_dir(format!("/proc/{}/task", cluster.node_mut(node).process()?.id()))? {
                let path = thread?.path().join("schedstat");
                let Ok(text) = fs::read_to_string(&path) else { continue };
                times.insert(path, text.split(' ').next().unwrap_or_default().parse()?);
            }
        }
        ensure!(!times.is_empty(), "this kernel does not show how long threads have run");
        Ok(Self(times))
    }

    /// Whether a thread runs, or waits for a core or the disk.
    fn has_busy_thread(&self) -> bool {
        let mut statuses = self.0.keys().filter_map(|path| status_after_name(path.with_file_name("stat")));
        statuses.any(|status| status.starts_with(['R', 'D']))
    }

    pub(crate) fn milliseconds_since(&self, earlier: &Self) -> f64 {
        let since = |(thread, time): (_, &u64)| time.saturating_sub(earlier.0.get(thread).copied().unwrap_or(0));
        self.0.iter().map(since).sum::<u64>() as f64 / 1e6
    }
}

/// Bytes that the open connections of a process have sent and received, together.
pub(crate) fn socket_bytes(id: u32) -> Result<f64> {
    Ok(sent_and_received(id)?.iter().sum())
}

/// The same for each direction.
pub(crate) fn sent_and_received(id: u32) -> Result<[f64; 2]> {
    let output = Command::new("ss").args(["-H", "-O", "-t", "-i", "-n", "-p"]).output().context("cannot run ss")?;
    let (text, owner) = (String::from_utf8_lossy(&output.stdout), format!("pid={id},"));
    let sum = |name: &str| {
        let words = text.lines().filter(|line| line.contains(&owner)).flat_map(str::split_whitespace);
        words.filter_map(|word| word.strip_prefix(name)).map(str::parse::<f64>).sum::<Result<f64, _>>()
    };
    Ok([sum("bytes_sent:")?, sum("bytes_received:")?])
}

/// The peak memory of a process; `None` once it has ended.
pub(crate) fn peak_memory_bytes(id: u32) -> Result<Option<u64>> {
    let status = fs::read_to_string(format!("/proc/{id}/status"))?;
    let kibibytes = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
    Ok(kibibytes.map(str::parse::<u64>).transpose()?.map(|kibibytes| kibibytes << 10))
}

/// The bytes that a process has sent to disks.
pub(crate) fn written_bytes(id: u32) -> Result<u64> {
    let counts = fs::read_to_string(format!("/proc/{id}/io"))?;
    Ok(counts
        .lines()
        .find_map(|line| line.strip_prefix("write_bytes: "))
        .context("Linux does not count them")?
        .parse()?)
}

/// The size of the files that a process has open and that are in no folder.
pub(crate) fn unnamed_file_bytes(id: u32) -> u64 {
    let descriptors = fs::read_dir(format!("/proc/{id}/fd")).into_iter().flatten().flatten();
    let files = descriptors.filter_map(|descriptor| fs::metadata(descriptor.path()).ok());
    files.filter(|file| file.is_file() && file.nlink() == 0).map(|file| file.len()).sum()
}

/// The size of the files below a folder. Those that disappear meanwhile count as empty.
pub(crate) fn folder_bytes(folder: &Path) -> u64 {
    let bytes = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() { folder_bytes(&entry.path()) } else { metadata.len() })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(bytes).sum()
}
