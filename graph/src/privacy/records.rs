//! What a ledger records, and where: in memory, or in a directory.
//!
//! | file | has |
//! |---|---|
//! | `spent.jsonl` | the budget, then a line for each release |
//! | `releases/N` | the values of release N, as 8 bytes each, little-endian; empty until one that was charged in advance is drawn |
//! | `attempts.json` | the worker's attempts to agree with others; they cost nothing |

use std::{
    fs::{self, DirBuilder, File, OpenOptions, TryLockError},
    io::{self, Read as _, Write as _},
    ops::Not,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use silhouette_files::{PRIVATE, replace, sync_directory};

use super::{Epsilon, Features, LedgerError, plan::Purpose};

/// The version of the files' format.
const FORMAT: u32 = 1;
const SPENT: &str = "spent.jsonl";
const RELEASES: &str = "releases";
const ATTEMPTS: &str = "attempts.json";
/// Only the owner of a partition may see its ledger.
const PRIVATE_DIRECTORY: u32 = 0o700;

/// The first line of the file.
#[derive(Debug, Serialize, Deserialize)]
struct Header {
    format: u32,
    budget: Epsilon,
    /// Whether it was made for a partition. Ledgers that were stored without this field may be of either kind.
    #[serde(default, skip_serializing_if = "Not::not")]
    part: bool,
}

/// What was spent on one release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The name of the run.
    pub run: String,
    /// The name of the round within the run.
    pub round: String,
    /// What an edge costs over both of its ends.
    pub epsilon: Epsilon,
    /// The mechanism, such as `discrete Laplace, sensitivity 1`.
    pub mechanism: String,
    /// The number of values; 0 for a release that was charged in advance.
    pub values: usize,
    /// When it was charged, in UTC.
    pub time: String,
    /// What it was drawn for; `None` without a plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) purpose: Option<Purpose>,
    /// The keyed digest of the exact values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) input: Option<String>,
    /// Whether it was charged before its values were known.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(super) in_advance: bool,
    /// Whether core numbers from it [have a ceiling](crate::migration::Revision::Ceiling). A run in memory stores no
    /// agreement, and needs this to repeat its result.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) has_ceiling: bool,
}

impl Entry {
    /// The entry of a release that is yet to be drawn.
    pub(crate) fn new(run: &str, round: &str, epsilon: Epsilon, purpose: Option<Purpose>) -> Self {
        let (run, round, mechanism, time) = (run.to_owned(), round.to_owned(), String::new(), String::new());
        Self {
            run,
            round,
            epsilon,
            mechanism,
            values: 0,
            time,
            purpose,
            input: None,
            in_advance: false,
            has_ceiling: false,
        }
    }
}

/// A worker's attempt to agree with the others. It is stored before they can see it, so that the worker recognises it
/// after a restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Attempt {
    pub(crate) run: String,
    /// Its number in the run, from 1.
    pub(crate) number: u32,
    /// The first round of the plan.
    pub(crate) round: String,
    /// The digest of what the worker offered.
    pub(crate) terms: u64,
    /// A random number that tells this ledger's offer from any other under the same worker's name.
    pub(crate) nonce: u64,
    pub(crate) queries: Option<u32>,
    /// The digest of all workers' nonces, once they have agreed.
    pub(crate) agreement: Option<u64>,
    /// How many lookups the rounds are planned for under that agreement.
    pub(crate) lookups: Option<u32>,
    /// Which vertices each worker has under that agreement. The cluster keeps that only for a time.
    #[serde(default)]
    pub(crate) shares: Vec<Vec<(u32, u32)>>,
    /// What this worker has offered; nothing if the attempt was stored without it.
    #[serde(default)]
    pub(crate) offered: Features,
    /// What all workers have in common under that agreement.
    #[serde(default)]
    pub(crate) settled: Features,
}

/// Where entries and releases are kept.
#[derive(Debug)]
pub(super) enum Records {
    Memory {
        releases: Vec<Vec<i64>>,
        attempts: Vec<Attempt>,
    },
    Directory {
        path: PathBuf,
        spent: File,
        /// Length of the file up to the last entry that is known to be on disk.
        synced: u64,
    },
}

impl Records {
    /// Makes the directory of a new ledger.
    pub(super) fn create(path: &Path, budget: Epsilon, part: bool) -> Result<(), LedgerError> {
        let make = |path: &Path| DirBuilder::new().mode(PRIVATE_DIRECTORY).create(path);
        let created = make(path).and_then(|()| make(&path.join(RELEASES)));
        created.map_err(|source| match source.kind() {
            io::ErrorKind::AlreadyExists => LedgerError::Exists(path.to_owned()),
            _ => unusable(path)(source),
        })?;
        let header = line(&Header { format: FORMAT, budget, part });
        replace(&path.join(SPENT), PRIVATE, header.as_bytes()).map_err(unusable(path))?;
        path.parent().map_or(Ok(()), sync_directory).map_err(unusable(path))
    }

    /// Opens a ledger's directory, for this process alone.
    pub(super) fn open(path: &Path) -> Result<(Self, Epsilon, Vec<Entry>), LedgerError> {
        let unusable = unusable(path);
        let mut spent = OpenOptions::new().read(true).append(true).open(path.join(SPENT)).map_err(&unusable)?;
        spent.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => LedgerError::InUse(path.to_owned()),
            TryLockError::Error(source) => unusable(source),
        })?;
        let mut text = String::new();
        spent.read_to_string(&mut text).map_err(&unusable)?;
        let complete = complete_lines(&text).len();
        // An earlier process may have ended before it synced its last line.
        spent.set_len(complete as u64).and_then(|()| spent.sync_all()).map_err(&unusable)?;
        let (Header { budget, .. }, entries) = parse(path, &text)?;
        // The process may change its directory.
        let path = std::path::absolute(path).map_err(&unusable)?;
        Ok((Self::Directory { path, spent, synced: complete as u64 }, budget, entries))
    }

    /// Fails if the ledger was deleted or replaced, since charges would go to a file that nobody reads again.
    fn check_place(&self) -> Result<(), LedgerError> {
        let Self::Directory { path, spent, .. } = self else { return Ok(()) };
        let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        let opened = spent.metadata().map(identity).map_err(unusable(path))?;
        let is_there = match fs::metadata(path.join(SPENT)) {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => false,
            found => identity(found.map_err(unusable(path))?) == opened,
        };
        if is_there { Ok(()) } else { Err(LedgerError::Replaced(path.clone())) }
    }

    pub(super) fn attempts(&self) -> Result<Vec<Attempt>, LedgerError> {
        self.check_place()?;
        let path = match self {
            Self::Memory { attempts, .. } => return Ok(attempts.clone()),
            Self::Directory { path, .. } => path.join(ATTEMPTS),
        };
        match fs::read(&path) {
            Ok(content) => serde_json::from_slice(&content).map_err(|_| LedgerError::Damaged { path, line: 1 }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(unusable(&path)(error)),
        }
    }

    pub(super) fn replace_attempts(&mut self, new: Vec<Attempt>) -> Result<(), LedgerError> {
        match self {
            Self::Memory { attempts, .. } => *attempts = new,
            Self::Directory { path, .. } => {
                replace(&path.join(ATTEMPTS), PRIVATE, line(&new).as_bytes()).map_err(unusable(path))?;
            }
        }
        Ok(())
    }

    /// Stores a release, then its entry. Once both are synced, the release may be published.
    pub(super) fn add(&mut self, number: usize, entry: &Entry, values: &[i64]) -> Result<(), LedgerError> {
        self.check_place()?;
        match self {
            Self::Memory { releases, .. } => releases.push(values.to_vec()),
            Self::Directory { path, spent, synced } => {
                let line = line(entry);
                // A release without an entry was not published: the next one takes its place, after a crash or an error.
                let stored = replace(&release(path, number), PRIVATE, &bytes(values))
                    .and_then(|()| spent.set_len(*synced))
                    .and_then(|()| spent.write_all(line.as_bytes()))
                    .and_then(|()| spent.sync_all());
                stored.map_err(unusable(path))?;
                *synced += line.len() as u64;
            }
        }
        Ok(())
    }

    /// Stores a release that was charged in advance. Once it is synced, it may be published.
    pub(super) fn fill(&mut self, number: usize, values: &[i64]) -> Result<(), LedgerError> {
        self.check_place()?;
        match self {
            Self::Memory { releases, .. } => releases[number] = values.to_vec(),
            Self::Directory { path, .. } => {
                replace(&release(path, number), PRIVATE, &bytes(values)).map_err(unusable(path))?;
            }
        }
        Ok(())
    }

    /// Reads a release again.
    pub(super) fn read(&self, number: usize, entry: &Entry) -> Result<Vec<i64>, LedgerError> {
        self.check_place()?;
        let (path, values) = match self {
            Self::Memory { releases, .. } => return Ok(releases.get(number).cloned().unwrap_or_default()),
            Self::Directory { path, .. } => {
                let path = release(path, number);
                // An earlier process may have ended between renaming the file and syncing its directory.
                let bytes = path
                    .parent()
                    .map_or(Ok(()), sync_directory)
                    .and_then(|()| fs::read(&path))
                    .map_err(unusable(&path))?;
                let (values, _) = bytes.as_chunks();
                (path, values.iter().copied().map(i64::from_le_bytes).collect::<Vec<_>>())
            }
        };
        let is_whole = entry.in_advance || values.len() == entry.values;
        if is_whole { Ok(values) } else { Err(LedgerError::Damaged { path, line: 1 }) }
    }
}

/// Reads the budget and the entries of a ledger that another process may have open.
pub(super) fn read(path: &Path) -> Result<(Epsilon, Vec<Entry>), LedgerError> {
    read_all(path).map(|(header, entries)| (header.budget, entries))
}

/// Whether a ledger was made for a partition, or has been in a run that only partitions can join.
pub(super) fn is_of_part(path: &Path) -> Result<bool, LedgerError> {
    Ok(read_all(path)?.0.part || path.join(ATTEMPTS).exists())
}

fn read_all(path: &Path) -> Result<(Header, Vec<Entry>), LedgerError> {
    parse(path, &fs::read_to_string(path.join(SPENT)).map_err(unusable(path))?)
}

/// A line without an end was not synced, so its release was not published.
fn complete_lines(text: &str) -> &str {
    &text[..text.rfind('\n').map_or(0, |end| end + 1)]
}

fn parse(path: &Path, text: &str) -> Result<(Header, Vec<Entry>), LedgerError> {
    let damaged = |line| LedgerError::Damaged { path: path.to_owned(), line };
    let mut lines = (1..).zip(complete_lines(text).lines());
    let header = lines.next().and_then(|(_, header)| serde_json::from_str::<Header>(header).ok());
    let header = header.filter(|header| header.format == FORMAT).ok_or_else(|| damaged(1))?;
    let entry = |(number, line)| serde_json::from_str(line).map_err(|_| damaged(number));
    Ok((header, lines.map(entry).collect::<Result<_, _>>()?))
}

fn unusable(path: &Path) -> impl Fn(io::Error) -> LedgerError {
    move |source| LedgerError::Unusable { path: path.to_owned(), source }
}

fn release(path: &Path, number: usize) -> PathBuf {
    path.join(RELEASES).join(number.to_string())
}

fn bytes(values: &[i64]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes()).collect()
}

/// A record as one line. These types have no maps with keys that JSON lacks, so it cannot fail.
fn line(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_default() + "\n"
}
