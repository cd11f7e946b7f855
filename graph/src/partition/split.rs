//! Divides a graph among workers, and saves partitions with their ledgers.

use std::{
    collections::BTreeMap,
    fs,
    path::{self, Path, PathBuf},
};

use super::{
    Origin, Partition, PartitionError,
    error::unusable,
    overlap::{check_new_ledgers, files_in},
};
use crate::{Epsilon, Ledger};

impl Partition {
    /// Splits it for this many workers, at least one. The vertices are dealt out in order, so who has which one is public.
    #[must_use]
    pub fn split(&self, workers: usize) -> Vec<Self> {
        let workers = workers.max(1);
        let mut parts = vec![self.empty_part(); workers];
        for (index, (&vertex, neighbours)) in self.vertices.iter().zip(self.lists()).enumerate() {
            parts[index % workers].push(vertex, neighbours, self.neighbour_indices(index));
        }
        parts
    }

    /// The partition with some of its vertices, which are given in any order.
    pub(super) fn part(&self, own: &[u64]) -> Result<Self, PartitionError> {
        let mut own = own.to_vec();
        own.sort_unstable();
        own.dedup();
        let mut part = self.empty_part();
        for vertex in own {
            let undeclared = |_| PartitionError::Undeclared(vertex.to_string());
            let index = self.vertices.binary_search(&vertex).map_err(undeclared)?;
            part.push(vertex, self.neighbours(index), self.neighbour_indices(index));
        }
        Ok(part)
    }

    fn empty_part(&self) -> Self {
        Self::empty(self.all.clone(), if self.origin == Origin::Declared { Origin::Declared } else { Origin::Split })
    }

    /// The partitions of [`split`](Self::split), each with the name of its worker: `0`, `1` and so on.
    pub fn numbered_parts(&self, workers: usize) -> Vec<(String, Self)> {
        self.split(workers).into_iter().enumerate().map(|(worker, part)| (worker.to_string(), part)).collect()
    }

    /// For each worker, its name and the partition with the vertices that are given for it.
    pub fn named_parts(&self, workers: &BTreeMap<String, Vec<u64>>) -> Result<Vec<(String, Self)>, PartitionError> {
        workers.iter().map(|(worker, own)| Ok((worker.clone(), self.part(own)?))).collect()
    }

    /// Saves partitions as `WORKER.txt` in a directory, which is made if necessary, each with a ledger of this budget
    /// beside it. Returns the files.
    ///
    /// # Errors
    /// [`PartitionError::Exists`] before anything is written, if one of them is there: a new ledger would forget what the
    /// old one spent. See [`replace_all`](Self::replace_all). Also those of [`check_new_ledger`](Self::check_new_ledger).
    pub fn save_all(
        parts: &[(String, Self)],
        directory: &Path,
        budget: Epsilon,
    ) -> Result<Vec<PathBuf>, PartitionError> {
        let paths = paths_of(parts, directory)?;
        let taken = paths.iter().flat_map(|path| [path.clone(), Self::ledger_of(path)]).find(|path| path.exists());
        if let Some(taken) = taken {
            return Err(PartitionError::Exists(taken));
        }
        let all: Vec<_> = parts.iter().map(|(_, part)| part).collect();
        paths.first().map_or(Ok(()), |path| check_new_ledgers(&all, path))?;
        all.iter().zip(&paths).try_for_each(|(part, path)| part.create(path, budget))?;
        Ok(paths)
    }

    /// Writes the partition to a new file, with a new ledger of this budget beside it. Repeating the call changes nothing:
    /// the ledger keeps what it has spent.
    ///
    /// # Errors
    /// [`PartitionError::Exists`] if the file has another partition, or the ledger another budget or another
    /// partition's charges. See [`replace`](Self::replace). Also those of [`check_new_ledger`](Self::check_new_ledger).
    pub fn save(&self, path: impl AsRef<Path>, budget: Epsilon) -> Result<(), PartitionError> {
        let (path, ledger) = (path.as_ref(), Self::ledger_of(&path));
        check_name(path)?;
        let is_saved = path.exists();
        // A partition without its ledger may have been published from, so it gets no new one.
        if is_saved && !(ledger.exists() && Self::open(path).is_ok_and(|saved| saved == *self)) {
            return Err(PartitionError::Exists(path.to_owned()));
        }
        if ledger.exists() {
            let (found, entries) = Ledger::read(&ledger)?;
            if found != budget || !is_saved && !entries.is_empty() {
                return Err(PartitionError::Exists(ledger));
            }
        }
        if is_saved { Ok(()) } else { self.check_new_ledger(path).and_then(|()| self.create(path, budget)) }
    }

    /// Writes the partition, after its ledger unless an interrupted call has made that.
    fn create(&self, path: &Path, budget: Epsilon) -> Result<(), PartitionError> {
        let ledger = Self::ledger_of(path);
        if !ledger.exists() {
            let directory = path.parent().unwrap_or(path);
            fs::create_dir_all(directory).map_err(unusable(directory))?;
            Ledger::create_for_part(&ledger, budget)?;
        }
        self.write(path)
    }

    /// Where the ledger of a partition's file is: `3.ledger` beside `3.txt`.
    pub fn ledger_of(path: impl AsRef<Path>) -> PathBuf {
        path.as_ref().with_extension("ledger")
    }

    /// The ledger that was made for an edge list, if there is one. That of a partition with the same stem is not the
    /// edge list's, although [`ledger_of`](Self::ledger_of) gives both files the same path.
    pub fn ledger_of_edge_list(path: impl AsRef<Path>) -> Result<Option<PathBuf>, PartitionError> {
        let path = path.as_ref();
        let ledger = Self::ledger_of(path::absolute(path).map_err(unusable(path))?);
        if !ledger.exists() || Ledger::is_of_part(&ledger)? {
            return Ok(None);
        }
        let is_its_part = |file: &PathBuf| Self::ledger_of(file) == ledger && Self::is_part_file(file);
        Ok((!files_in(ledger.parent().unwrap_or(&ledger))?.iter().any(is_its_part)).then_some(ledger))
    }
}

pub(super) fn check_name(path: &Path) -> Result<(), PartitionError> {
    if path == Partition::ledger_of(path) {
        return Err(PartitionError::Inconsistent("the name of a partition must not end with .ledger"));
    }
    Ok(())
}

/// Where these partitions are in a directory.
pub(super) fn paths_of(parts: &[(String, Partition)], directory: &Path) -> Result<Vec<PathBuf>, PartitionError> {
    let path = |(worker, _): &(String, Partition)| {
        if worker.is_empty() || worker.starts_with('.') || worker.contains(['/', '\0']) {
            return Err(PartitionError::WorkerName(worker.clone()));
        }
        Ok(directory.join(format!("{worker}.txt")))
    };
    parts.iter().map(path).collect()
}
