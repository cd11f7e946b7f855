//! A file for results. It is checked before anything is charged, and replaces nothing but an earlier result.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::MetadataExt as _,
    path::{self, Path, PathBuf},
};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_files::{PRIVATE, PUBLIC, StagedFile};
use silhouette_graph::{Partition, Vertices, read_start};

use crate::results::is_replaceable;

/// Extensions that promise another format than any that is written here.
const OTHER_FORMATS: [&str; 17] = [
    "parquet", "feather", "arrow", "xlsx", "xls", "ods", "json", "npy", "pkl", "gz", "zip", "bz2", "xz", "png", "jpg",
    "jpeg", "pdf",
];

/// Who may know a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    /// It follows from what was published.
    Everybody,
    /// It shows edges of the worker that computed it.
    Owner,
}

/// A path that may be written to.
#[derive(Debug)]
pub(crate) struct Destination {
    path: PathBuf,
    /// The vertices of the graph that the results are about.
    vertices: Vertices,
}

impl Destination {
    /// Checks a path. `formats` says which extensions to use instead of a misleading one.
    pub(crate) fn new(path: &Path, input: &Path, vertices: &Vertices, formats: &str) -> Result<Self> {
        let check = || {
            let destination = Self { path: resolved(path)?, vertices: vertices.clone() };
            if OTHER_FORMATS.contains(&&*destination.extension()) {
                bail!("this format is not written; use {formats}");
            }
            // A terminal, a pipe or a log behind /dev/stdout could show confidential results to others.
            let is_device = path.starts_with("/dev") && !path.starts_with("/dev/shm") || path.starts_with("/proc");
            ensure!(!is_device, "it is not a file");
            check_not_input(path, input)?;
            let is_ledger = |folder: &Path| {
                folder.extension().is_some_and(|extension| extension == "ledger") || folder.join("spent.jsonl").exists()
            };
            // A ledger has files in its own folder, and in one below that.
            ensure!(!destination.path.ancestors().take(3).any(is_ledger), "that place belongs to a ledger");
            destination.check_existing()?;
            StagedFile::write(&destination.path, PRIVATE, |_| Ok(())).context("its directory is not writable")?;
            Ok(destination)
        };
        check().with_context(|| format!("cannot write {}", path.display()))
    }

    /// Checks a path for a table.
    pub(crate) fn for_rows(path: &Path, input: &Path, vertices: &Vertices) -> Result<Self> {
        Self::new(path, input, vertices, ".csv, .tsv or .jsonl")
    }

    fn check_existing(&self) -> Result<()> {
        let Ok(existing) = fs::metadata(&self.path) else { return Ok(()) };
        ensure!(existing.is_file(), "it is not a file");
        let start = read_start(&self.path)?;
        ensure!(
            !Partition::is_part(&start),
            "it is a worker's partition, which is never overwritten; choose another name"
        );
        ensure!(
            is_replaceable(&self.path, &start, &self.vertices)?,
            "it does not look like a result of this program, so it is not overwritten; remove the file, or choose another \
             name"
        );
        Ok(())
    }

    /// The extension, in lower case.
    pub(crate) fn extension(&self) -> String {
        self.path.extension().unwrap_or_default().to_string_lossy().to_lowercase()
    }

    /// Writes the file, completely or not at all.
    pub(crate) fn write(&self, content: &[u8], audience: Audience) -> Result<()> {
        let mode = if audience == Audience::Owner { PRIVATE } else { PUBLIC };
        let write = || {
            let file = StagedFile::write(&self.path, mode, |file| file.write_all(content))?;
            // A run may have waited for hours since the first check.
            self.check_existing()?;
            anyhow::Ok(file.replace()?)
        };
        write().with_context(|| format!("cannot write {}", self.path.display()))
    }
}

/// An input may itself be the result of an earlier command.
pub(crate) fn check_not_input(path: &Path, input: &Path) -> Result<()> {
    let [output, input] = [path, input].map(|path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino())));
    ensure!(output.is_none() || output != input, "it is the input, which is never overwritten; choose another name");
    Ok(())
}

/// The path without links, whether or not the file exists.
fn resolved(path: &Path) -> Result<PathBuf> {
    let path = path::absolute(path)?;
    let (directory, name) = path.parent().zip(path.file_name()).context("it is not a file")?;
    let directory = fs::canonicalize(directory).context("its directory does not exist")?;
    Ok(fs::canonicalize(&path).unwrap_or_else(|_| directory.join(name)))
}
