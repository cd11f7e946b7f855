//! A file for results. It is checked before anything is charged, and never replaces an input, a part or a ledger.

use std::{
    fs::{self, File, Permissions},
    io::{Read as _, Write as _},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{self, Path, PathBuf},
};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_graph::Partition;
use tempfile::NamedTempFile;

/// Extensions that promise another format than any that is written here.
const OTHER_FORMATS: [&str; 17] = [
    "parquet", "feather", "arrow", "xlsx", "xls", "ods", "json", "npy", "pkl", "gz", "zip", "bz2", "xz", "png", "jpg",
    "jpeg", "pdf",
];
/// How much of a file is read to see whether it is a part.
const START_BYTES: u64 = 4_096;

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
pub(crate) struct Destination(PathBuf);

impl Destination {
    /// Checks a path. `formats` says which extensions to use instead of a misleading one.
    pub(crate) fn new(path: &Path, input: &Path, formats: &str) -> Result<Self> {
        let check = || {
            let destination = Self(resolved(path)?);
            if OTHER_FORMATS.contains(&&*destination.extension()) {
                bail!("this format is not written; use {formats}");
            }
            destination.check_existing(path, input)?;
            let is_ledger = |folder: &Path| {
                folder.extension().is_some_and(|extension| extension == "ledger") || folder.join("spent.jsonl").exists()
            };
            // A ledger has files in its own folder, and in one below that.
            ensure!(!destination.0.ancestors().take(3).any(is_ledger), "that place belongs to a ledger");
            destination.temporary(Audience::Owner).context("its directory is not writable")?;
            Ok(destination)
        };
        check().with_context(|| format!("cannot write {}", path.display()))
    }

    /// Checks a path for a table.
    pub(crate) fn for_rows(path: &Path, input: &Path) -> Result<Self> {
        Self::new(path, input, ".csv, .tsv or .jsonl")
    }

    fn check_existing(&self, path: &Path, input: &Path) -> Result<()> {
        // A terminal, a pipe or a log behind /dev/stdout could show confidential results to others.
        let is_device = path.starts_with("/dev") && !path.starts_with("/dev/shm") || path.starts_with("/proc");
        let existing = fs::metadata(path).ok();
        ensure!(!is_device && existing.as_ref().is_none_or(fs::Metadata::is_file), "it is not a file");
        let Some(existing) = existing else { return Ok(()) };
        let is_input =
            fs::metadata(input).is_ok_and(|input| (input.dev(), input.ino()) == (existing.dev(), existing.ino()));
        ensure!(!is_input, "it is the input, which is never overwritten");
        let mut start = Vec::new();
        File::open(&self.0)?.take(START_BYTES).read_to_end(&mut start)?;
        ensure!(!Partition::is_part(&start), "it is a worker's part, which is never overwritten");
        Ok(())
    }

    /// The extension, in lower case.
    pub(crate) fn extension(&self) -> String {
        self.0.extension().unwrap_or_default().to_string_lossy().to_lowercase()
    }

    /// Writes the file, completely or not at all.
    pub(crate) fn write(&self, content: &[u8], audience: Audience) -> Result<()> {
        let write = || {
            let mut file = self.temporary(audience)?;
            file.write_all(content)?;
            anyhow::Ok(file.persist(&self.0).map(drop)?)
        };
        write().with_context(|| format!("cannot write {}", self.0.display()))
    }

    fn temporary(&self, audience: Audience) -> Result<NamedTempFile> {
        let mode = if audience == Audience::Owner { 0o600 } else { 0o666 };
        let directory = self.0.parent().unwrap_or(&self.0);
        Ok(tempfile::Builder::new().permissions(Permissions::from_mode(mode)).tempfile_in(directory)?)
    }
}

/// The path without links, whether or not the file exists.
fn resolved(path: &Path) -> Result<PathBuf> {
    let path = path::absolute(path)?;
    let (directory, name) = path.parent().zip(path.file_name()).context("it is not a file")?;
    let directory = fs::canonicalize(directory).context("its directory does not exist")?;
    Ok(fs::canonicalize(&path).unwrap_or_else(|_| directory.join(name)))
}
