//! Free space on the data directory's file system, and the part of it that is reserved.
//!
//! A database needs free space even to open or to delete something, and the disks of a cluster fill up together. So
//! each node keeps a file that only reserves space. The node deletes it when a write fails because the disk is full:
//! the space that this frees is enough to start again and to delete rounds. Before that happens, a node reports that
//! its disk is nearly full, and the leader accepts no more rounds and pairs while most voters report this. It also refuses
//! a round whose files would get them there, together with those that have yet to be written.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use super::StorageError;

/// Name of the file in the data directory.
const FILE: &str = "reserve";

/// One part in this many of the disk is reserved ..
const DISK_DIVISOR: u64 = 20;
/// .. but at least what a small database needs to open, in bytes ..
const MIN_BYTES: u64 = 16 << 20;
/// .. and at most a few times what the database holds in memory, and writes when it is opened.
const MAX_BYTES: u64 = 256 << 20;

/// Bytes that encodings must leave free, because the log needs them. This is far less than what is left when the leader
/// stops accepting pairs, so everything published until then can still be encoded.
const LOG_BYTES: u64 = 4 << 20;

/// Check the disk after this many written bytes: far fewer than are reserved.
const CHECK_INTERVAL_BYTES: u64 = 1 << 20;

/// Space of a file system, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    /// Space available to an unprivileged process.
    pub free_bytes: u64,
    pub total_bytes: u64,
}

impl DiskSpace {
    /// Space of the file system that holds `path`; `None` if it does not report any.
    #[cfg(not(target_os = "macos"))]
    pub(super) fn at(path: &Path) -> Option<Self> {
        let statistics = nix::sys::statvfs::statvfs(path).ok()?;
        let bytes = |blocks| blocks * statistics.fragment_size();
        Some(Self { free_bytes: bytes(statistics.blocks_available()), total_bytes: bytes(statistics.blocks()) })
    }

    /// Space of the file system that holds `path`. On macOS, `statvfs` counts blocks in only 32 bits.
    #[cfg(target_os = "macos")]
    pub(super) fn at(path: &Path) -> Option<Self> {
        let statistics = rustix::fs::statfs(path).ok()?;
        let bytes = |blocks| blocks * u64::from(statistics.f_bsize);
        Some(Self { free_bytes: bytes(statistics.f_bavail), total_bytes: bytes(statistics.f_blocks) })
    }

    /// How much of it to reserve.
    fn reserved_bytes(self) -> u64 {
        (self.total_bytes / DISK_DIVISOR).clamp(MIN_BYTES, MAX_BYTES)
    }
}

/// Refuses a large file that would take the last free space of the disk.
pub(crate) fn check_room(directory: &Path, bytes: u64) -> Result<(), StorageError> {
    match DiskSpace::at(directory) {
        Some(space) if space.free_bytes < bytes + LOG_BYTES => {
            Err(StorageError::file("write a large file in", directory)(io::ErrorKind::StorageFull.into()))
        }
        _ => Ok(()),
    }
}

/// The reserved space of a disk, and whether much more is left.
pub(super) struct Reserve {
    directory: PathBuf,
    /// Bytes written since the last check of the disk.
    unchecked_bytes: AtomicU64,
    spare_bytes: Arc<AtomicU64>,
    /// Whether a failure to reserve space was logged; some file systems do not support it.
    has_warned: AtomicBool,
}

impl Reserve {
    /// For the disk with this data directory. Nothing is reserved yet.
    pub(super) fn of(directory: &Path) -> Self {
        let reserve = Self {
            directory: directory.to_owned(),
            unchecked_bytes: AtomicU64::new(0),
            spare_bytes: Arc::new(AtomicU64::new(u64::MAX)),
            has_warned: AtomicBool::new(false),
        };
        reserve.check();
        reserve
    }

    /// The bytes that the disk can take before it is nearly full: before the free space besides the reserve is smaller than the
    /// reserve. It is `u64::MAX` if the disk does not say.
    pub(super) fn spare_bytes(&self) -> &Arc<AtomicU64> {
        &self.spare_bytes
    }

    /// Whether this many bytes are free besides the reserve, or the disk does not say.
    pub(super) fn has_room_for(&self, bytes: u64) -> bool {
        DiskSpace::at(&self.directory).is_none_or(|space| space.free_bytes >= bytes)
    }

    /// Counts bytes that are being written.
    pub(super) fn count_written(&self, bytes: usize) {
        if self.unchecked_bytes.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64 >= CHECK_INTERVAL_BYTES {
            self.unchecked_bytes.store(0, Ordering::Relaxed);
            self.check();
        }
    }

    /// Checks the disk and reserves space if there is enough; reserves more once the disk is much larger.
    pub(super) fn maintain(&self) {
        let Some(space) = self.check().filter(|space| space.free_bytes >= 2 * space.reserved_bytes()) else { return };
        if self.file_bytes() < space.reserved_bytes() / 2
            && let Err(error) = self.create(space.reserved_bytes())
            && !self.has_warned.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(%error, "cannot reserve disk space");
        }
    }

    /// Whether a node whose disk was full has enough space to start again. Releases the reserved space for that.
    pub(super) fn make_room(&self) -> bool {
        let is_enough = |space: DiskSpace| space.free_bytes >= space.reserved_bytes();
        self.release() || DiskSpace::at(&self.directory).is_some_and(is_enough)
    }

    /// Releases the reserved space; `false` if there is none.
    pub(super) fn release(&self) -> bool {
        let released = self.file_bytes() > 0 && fs::remove_file(self.path()).is_ok();
        if released {
            tracing::warn!("disk full: released the reserved space so that rounds can be deleted");
        }
        released
    }

    fn check(&self) -> Option<DiskSpace> {
        let space = DiskSpace::at(&self.directory)?;
        let spare_bytes = (space.free_bytes + self.file_bytes()).saturating_sub(2 * space.reserved_bytes());
        let nearly_full = spare_bytes == 0;
        if (self.spare_bytes.swap(spare_bytes, Ordering::Relaxed) == 0) != nearly_full {
            let free = space.free_bytes;
            if nearly_full {
                tracing::warn!(free, "disk nearly full: delete rounds or enlarge the disk");
            } else {
                tracing::info!(free, "the disk has enough free space again");
            }
        }
        Some(space)
    }

    fn create(&self, bytes: u64) -> Result<(), StorageError> {
        let path = self.path();
        File::create(&path).and_then(|file| allocate(&file, bytes)).map_err(|error| {
            fs::remove_file(&path).ok();
            StorageError::file("reserve space in", &path)(error)
        })
    }

    fn file_bytes(&self) -> u64 {
        fs::metadata(self.path()).map_or(0, |file| file.len())
    }

    fn path(&self) -> PathBuf {
        self.directory.join(FILE)
    }
}

/// Allocates blocks for an empty file. Where the file system cannot do that, glibc writes to each block instead.
#[cfg(not(target_os = "macos"))]
fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    Ok(nix::fcntl::posix_fallocate(file, 0, i64::try_from(bytes).unwrap_or(i64::MAX))?)
}

/// Allocates blocks for an empty file, with `F_PREALLOCATE`.
#[cfg(target_os = "macos")]
fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_says_how_much_room_it_has() {
        let space = DiskSpace::at(&std::env::temp_dir()).expect("it says so");
        assert!(space.total_bytes > 0 && space.free_bytes <= space.total_bytes, "{space:?}");
        assert_eq!(DiskSpace::at(Path::new("/nowhere/at/all")), None);
    }

    #[test]
    fn a_twentieth_of_a_disk_is_reserved_within_bounds() {
        let reserved = |total_bytes| DiskSpace { free_bytes: 0, total_bytes }.reserved_bytes();
        assert_eq!([100 << 20, 1000 << 20, 1 << 40].map(reserved), [16 << 20, 50 << 20, 256 << 20]);
    }

    #[test]
    fn the_reserve_leaves_room_to_restart() {
        let directory = tempfile::tempdir().unwrap();
        let reserve = Reserve::of(directory.path());
        reserve.maintain();
        let file = directory.path().join(FILE);
        let kept = fs::metadata(&file).expect("the disk of the tests has room").len();
        assert!((MIN_BYTES..=MAX_BYTES).contains(&kept), "{kept} bytes");
        assert!(reserve.make_room() && !file.exists());
    }
}
