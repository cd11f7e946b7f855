//! Files and directories with a member's data: private to their owner, and durable across a power failure.

use std::{
    fs::{self, DirBuilder, File, Permissions, TryLockError},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::Path,
};

use serde::{Serialize, de::DeserializeOwned};
pub(crate) use silhouette_files::sync_directory;

use super::{
    StorageError,
    error::{is_obstacle, retry_on_file_limit},
};

/// Name of the file that is locked while the directory is open.
pub(super) const LOCK_FILE: &str = "lock";
/// Mode of directories that only their owner may access.
const PRIVATE: u32 = 0o700;

/// Creates a directory durably if it is missing, accessible only to its owner. An existing one, such as the root of a
/// volume, keeps its mode.
pub(super) fn ensure_directory(directory: &Path) -> io::Result<()> {
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let missing: Vec<&Path> = directory.ancestors().take_while(is_missing).collect();
    if missing.is_empty() {
        return Ok(());
    }
    if let Some(parent) = directory.parent() {
        fs::create_dir_all(parent)?;
    }
    DirBuilder::new().recursive(true).mode(PRIVATE).create(directory)?;
    // A directory's name is stored in its parent.
    missing.iter().filter_map(|made| made.parent()).try_for_each(sync_directory)
}

/// Like [`ensure_directory`], for a folder in the data directory. Fails if that is missing too, since it may have been moved.
pub(crate) fn ensure_subdirectory(directory: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(PRIVATE).create(directory) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created.and_then(|()| directory.parent().map_or(Ok(()), sync_directory)),
    }
}

/// Creates a directory if it is missing, and denies access to everyone but its owner. A directory stays as it is if it
/// belongs to another user, for example after the node's user was changed, or if its file system has no modes.
pub(crate) fn make_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(PRIVATE).create(directory)?;
    match fs::set_permissions(directory, Permissions::from_mode(PRIVATE)) {
        Err(error) if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Unsupported) => Ok(()),
        set => set,
    }
}

/// Locks the directory against other processes and other stores in this process.
pub(super) fn lock(directory: &Path) -> Result<File, StorageError> {
    let path = directory.join(LOCK_FILE);
    let file =
        File::options().create(true).truncate(false).write(true).open(&path).map_err(write_error(directory, "lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(StorageError::Locked { directory: directory.to_owned() }),
        Err(TryLockError::Error(error)) => Err(StorageError::file("lock", path)(error)),
    }
}

/// Maps errors about a read-only directory to [`StorageError::ReadOnly`].
pub(super) fn write_error(directory: &Path, action: &'static str) -> impl FnOnce(io::Error) -> StorageError {
    let directory = directory.to_owned();
    move |source| match source.kind() {
        io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied => {
            StorageError::ReadOnly { directory, source }
        }
        _ => StorageError::File { action, path: directory, source },
    }
}

/// Opens a file for reading and writing, without changing it. A new one is private to its owner.
pub(super) fn open_or_create(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// Whether an open file has been removed or replaced, so that a start would not find it at this path.
pub(super) fn is_detached(file: &File, path: &Path) -> bool {
    let inode = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
    let is_other = || io::Result::Ok(inode(fs::metadata(path)?) != inode(file.metadata()?));
    is_other().unwrap_or_else(|error| !is_obstacle(&error))
}

/// Asks Linux to drop a file from its cache, so that the next read shows what is on the disk.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "other systems have no such call"))]
pub(crate) fn forget_cached(file: &File) {
    #[cfg(target_os = "linux")]
    nix::fcntl::posix_fadvise(file, 0, 0, nix::fcntl::PosixFadviseAdvice::POSIX_FADV_DONTNEED).ok();
}

/// Total size in bytes of the files in a directory and below; unreadable ones count as 0.
pub(super) fn bytes_below(directory: &Path) -> u64 {
    let Ok(listing) = fs::read_dir(directory) else { return 0 };
    let sizes = listing.flatten().map(|file| match file.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_below(&file.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}

/// Reads the file `name` in `directory`; `None` if it does not exist.
pub(super) fn read<T: DeserializeOwned>(
    directory: &Path,
    name: &str,
    record: &'static str,
) -> Result<Option<T>, StorageError> {
    let path = directory.join(name);
    match fs::read(&path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(StorageError::damaged(record)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::file("read", path)(error)),
    }
}

/// Writes the file and syncs it, so that a crash leaves either the old or the new content.
pub(super) fn write<T: Serialize>(
    directory: &Path,
    name: &str,
    record: &'static str,
    content: &T,
) -> Result<(), StorageError> {
    let path = directory.join(name);
    let bytes = serde_json::to_vec_pretty(content).map_err(StorageError::damaged(record))?;
    let write = || silhouette_files::replace(&path, silhouette_files::PUBLIC, &bytes);
    retry_on_file_limit(|| write().map_err(StorageError::file("write", path.clone())))
}

/// Writes the file again unless the disk has this content. Returns whether it did.
pub(super) fn repair<T: Serialize + DeserializeOwned + PartialEq>(
    directory: &Path,
    name: &str,
    record: &'static str,
    content: &T,
) -> Result<bool, StorageError> {
    if let Ok(file) = File::open(directory.join(name)) {
        forget_cached(&file);
    }
    match read::<T>(directory, name, record) {
        Ok(Some(found)) if found == *content => Ok(false),
        Err(error) if error.is_obstacle() => Err(error),
        _ => write(directory, name, record, content).map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn a_data_directory_is_private_if_it_was_made_here() {
        let directory = tempfile::tempdir().unwrap();
        let (made, given) = (directory.path().join("new/data"), directory.path().join("given"));
        fs::create_dir(&given).unwrap();
        fs::set_permissions(&given, Permissions::from_mode(0o750)).unwrap();
        for data in [&made, &made, &given] {
            ensure_directory(data).unwrap();
        }
        assert_eq!([mode(&made), mode(&given)], [0o700, 0o750]);
    }

    #[test]
    fn a_directory_of_an_earlier_version_becomes_private() {
        let directory = tempfile::tempdir().unwrap();
        let keys = directory.path().join("keys");
        fs::create_dir(&keys).unwrap();
        fs::set_permissions(&keys, Permissions::from_mode(0o755)).unwrap();
        make_private(&keys).unwrap();
        assert_eq!(mode(&keys), 0o700);
    }
}
