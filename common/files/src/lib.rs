//! Writes files completely or not at all, even across a power failure.
//!
//! The content is written and synced under a temporary name in the same directory. Only then does the file get its own name.
//!
//! # Invariants
//! - After an error, the temporary file is gone.
//! - Errors are those of the operating system, so callers can recognise a full disk or too many open files.
//!
//! ```
//! use silhouette_files::{PRIVATE, replace};
//!
//! let folder = tempfile::tempdir()?;
//! replace(&folder.path().join("key"), PRIVATE, b"secret")?;
//! # Ok::<(), std::io::Error>(())
//! ```

#![forbid(unsafe_code)]

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use tempfile::{Builder, NamedTempFile};

/// The mode of a file that only its owner may read.
pub const PRIVATE: u32 = 0o600;
/// The mode of a file that everyone may read, unless the umask forbids that.
pub const PUBLIC: u32 = 0o666;
/// How the temporary name of a file ends. A crash may leave such a file behind.
pub const UNFINISHED: &str = ".unfinished";

/// Replaces a file that has only one writer at a time. Its temporary name is always the same, so this removes what a crash has left.
pub fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(UNFINISHED);
    match fs::remove_file(path.with_file_name(&name)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    StagedFile::with_name(Builder::new().prefix(&name).rand_bytes(0), path, mode, |file| file.write_all(content))?
        .replace()
}

/// Makes the names in a directory durable. The empty path is the current directory, since it is the parent of a bare name.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(Path::new(".").join(directory))?.sync_all()
}

/// A file that is on the disk, but does not have its name yet. Dropping it removes it.
#[derive(Debug)]
pub struct StagedFile<'a> {
    file: NamedTempFile,
    path: &'a Path,
}

impl<'a> StagedFile<'a> {
    /// Writes the content for `path` under a random name, so that several writers do not disturb each other.
    pub fn write(path: &'a Path, mode: u32, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<Self> {
        Self::with_name(Builder::new().suffix(UNFINISHED), path, mode, fill)
    }

    fn with_name(
        name: &Builder<'_, '_>,
        path: &'a Path,
        mode: u32,
        fill: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<Self> {
        // The errors of `tempfile_in` would lack the system's code.
        let mut file = name
            .make_in(directory_of(path), |path| File::options().write(true).create_new(true).mode(mode).open(path))?;
        fill(file.as_file_mut())?;
        file.as_file().sync_all()?;
        Ok(Self { file, path })
    }

    /// Gives the file its name, unless that is taken.
    pub fn create(self) -> io::Result<()> {
        self.file.persist_noclobber(self.path)?;
        sync_directory(directory_of(self.path))
    }

    /// Gives the file its name, in place of any other file.
    pub fn replace(self) -> io::Result<()> {
        let directory = directory_of(self.path);
        self.rename()?;
        sync_directory(directory)
    }

    /// Like [`replace`](Self::replace), for a caller that [syncs the directory](sync_directory) once for several files.
    pub fn rename(self) -> io::Result<()> {
        self.file.persist(self.path)?;
        Ok(())
    }
}

fn directory_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn files_in(folder: &Path) -> usize {
        fs::read_dir(folder).expect("it is a directory").count()
    }

    #[test]
    fn what_a_crash_has_left_is_removed_and_does_not_decide_the_mode() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("key");
        fs::write(folder.path().join(format!("key{UNFINISHED}")), "half of an earlier key")?;
        replace(&path, PRIVATE, b"new")?;
        assert_eq!((fs::read(&path)?, files_in(folder.path())), (b"new".to_vec(), 1));
        assert_eq!(fs::metadata(&path)?.permissions().mode() & 0o777, PRIVATE);
        Ok(())
    }

    #[test]
    fn a_failed_write_and_a_refused_creation_change_nothing() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("key");
        replace(&path, PRIVATE, b"old")?;
        StagedFile::write(&path, PRIVATE, |_| Err(io::ErrorKind::StorageFull.into())).expect_err("the disk is full");
        let refusal = StagedFile::write(&path, PRIVATE, |file| file.write_all(b"new"))?.create();
        assert_eq!(refusal.map_err(|error| error.kind()), Err(io::ErrorKind::AlreadyExists));
        assert_eq!((fs::read(&path)?, files_in(folder.path())), (b"old".to_vec(), 1));
        Ok(())
    }

    #[test]
    fn an_error_has_the_code_of_the_system() {
        let error =
            StagedFile::write(Path::new("missing/key"), PRIVATE, |_| Ok(())).expect_err("there is no directory");
        assert!(error.raw_os_error().is_some(), "{error:?}");
    }
}
