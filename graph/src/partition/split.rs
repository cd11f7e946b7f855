//! Divides a graph among workers, and saves parts with their ledgers.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use super::{Origin, Partition, PartitionError, error::unusable};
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

    /// The part with some of its vertices, which are given in any order.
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

    /// Splits it into `0.txt`, `1.txt` and so on in a directory, which is made if necessary, each with a ledger of this
    /// budget beside it. Returns the files.
    ///
    /// # Errors
    /// [`PartitionError::Exists`] before anything is written, if one of them is there: a new ledger would forget what the
    /// old one spent.
    pub fn split_to(
        &self,
        workers: usize,
        directory: impl AsRef<Path>,
        budget: Epsilon,
    ) -> Result<Vec<PathBuf>, PartitionError> {
        let parts = self.split(workers).into_iter().enumerate().map(|(worker, part)| (worker.to_string(), part));
        save_all(&parts.collect::<Vec<_>>(), directory.as_ref(), budget)
    }

    /// Like [`split_to`](Self::split_to), but each worker gets the vertices that are given for it, in `WORKER.txt`.
    pub fn split_among(
        &self,
        workers: &BTreeMap<String, Vec<u64>>,
        directory: impl AsRef<Path>,
        budget: Epsilon,
    ) -> Result<Vec<PathBuf>, PartitionError> {
        let part = |(worker, own): (&String, &Vec<u64>)| {
            if worker.is_empty() || worker.starts_with('.') || worker.contains(['/', '\0']) {
                return Err(PartitionError::WorkerName(worker.clone()));
            }
            Ok((worker.clone(), self.part(own)?))
        };
        save_all(&workers.iter().map(part).collect::<Result<Vec<_>, _>>()?, directory.as_ref(), budget)
    }

    /// Writes the partition to a new file, with a new ledger of this budget beside it. Repeating the call changes nothing:
    /// the ledger keeps what it has spent.
    ///
    /// # Errors
    /// [`PartitionError::Exists`] if the file has another part, or the ledger another budget or another part's charges.
    pub fn save(&self, path: impl AsRef<Path>, budget: Epsilon) -> Result<(), PartitionError> {
        let (path, ledger) = (path.as_ref(), Self::ledger_of(&path));
        if path == ledger {
            return Err(PartitionError::Inconsistent("the name of a part must not end with .ledger"));
        }
        let is_saved = path.exists();
        // A part without its ledger may have been published from, so it gets no new one.
        if is_saved && !(ledger.exists() && Self::open(path).is_ok_and(|saved| saved == *self)) {
            return Err(PartitionError::Exists(path.to_owned()));
        }
        if ledger.exists() {
            let (found, entries) = Ledger::read(&ledger)?;
            if found != budget || !is_saved && !entries.is_empty() {
                return Err(PartitionError::Exists(ledger));
            }
        } else {
            let directory = path.parent().unwrap_or(path);
            fs::create_dir_all(directory).map_err(unusable(directory))?;
            Ledger::create(ledger, budget)?;
        }
        if is_saved { Ok(()) } else { self.write(path) }
    }

    /// Where the ledger of a partition's file is: `3.ledger` beside `3.txt`.
    pub fn ledger_of(path: impl AsRef<Path>) -> PathBuf {
        path.as_ref().with_extension("ledger")
    }
}

fn save_all(parts: &[(String, Partition)], directory: &Path, budget: Epsilon) -> Result<Vec<PathBuf>, PartitionError> {
    let paths: Vec<_> = parts.iter().map(|(worker, _)| directory.join(format!("{worker}.txt"))).collect();
    let taken = paths.iter().flat_map(|path| [path.clone(), Partition::ledger_of(path)]).find(|path| path.exists());
    if let Some(taken) = taken {
        return Err(PartitionError::Exists(taken));
    }
    parts.iter().zip(&paths).try_for_each(|((_, part), path)| part.save(path, budget))?;
    Ok(paths)
}
