//! Distinguishes a directory that was moved from one that was removed.
//!
//! What was removed can be written again from memory. What was moved still exists, and writing it again would leave two
//! directories of one member, each of which starts without some of the acknowledged writes.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;

use super::StorageError;

/// A directory that is kept open, so that it can be compared with what its path leads to.
pub(crate) struct HeldDirectory {
    path: PathBuf,
    handle: Mutex<File>,
    /// A directory that is removed after a move may live on in another file system, so it still counts as moved.
    was_moved: AtomicBool,
}

impl HeldDirectory {
    pub(crate) fn open(path: &Path) -> Result<Self, StorageError> {
        let handle = File::open(path).map_err(StorageError::file("open", path))?;
        Ok(Self { path: path.to_owned(), handle: Mutex::new(handle), was_moved: AtomicBool::new(false) })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Fails if the directory was moved, until it is back. If it was removed instead, the next directory at its path takes its place.
    pub(crate) fn check_not_moved(&self) -> Result<(), StorageError> {
        let mut handle = self.handle.lock();
        // The path is looked up first. Otherwise a removal between the two calls would look like a move.
        match (fs::metadata(&self.path), handle.metadata()) {
            (Ok(found), Ok(held)) if (found.dev(), found.ino()) == (held.dev(), held.ino()) => {
                self.was_moved.store(false, Ordering::Relaxed);
            }
            // Other errors, such as a missing permission, do not show where the directory is.
            (Err(error), _) if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
            (_, Ok(held)) if held.nlink() > 0 => self.was_moved.store(true, Ordering::Relaxed),
            _ if self.was_moved.load(Ordering::Relaxed) => {}
            _ => {
                if let Ok(successor) = File::open(&self.path) {
                    *handle = successor;
                }
            }
        }
        if self.was_moved.load(Ordering::Relaxed) {
            return Err(StorageError::Moved { directory: self.path.clone() });
        }
        Ok(())
    }

    /// Creates the directory again with `create` if it was removed. Fails if it was moved.
    pub(super) fn restore(&self, create: fn(&Path) -> io::Result<()>) -> Result<(), StorageError> {
        self.check_not_moved()?;
        let is_removed = self.handle.lock().metadata().is_ok_and(|held| held.nlink() == 0);
        if is_removed {
            create(&self.path).map_err(StorageError::file("create", &self.path))?;
        }
        self.check_not_moved()
    }
}
