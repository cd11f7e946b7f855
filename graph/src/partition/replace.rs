//! Replaces partitions after their edges or vertices have changed, and keeps their ledgers.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    ops::DerefMut,
    path::{Path, PathBuf},
};

use super::{
    Partition, PartitionError,
    error::unusable,
    overlap::files_in,
    read_start,
    split::{check_name, paths_of},
};
use crate::{Epsilon, Ledger, LedgerError};

/// A worker whose ledger is in the directory of a split graph.
struct Predecessor {
    /// Where its partition is, or was.
    path: PathBuf,
    /// The names of its vertices; `None` if its partition has been removed.
    vertices: Option<BTreeSet<String>>,
    budget: Epsilon,
    spent: Epsilon,
}

impl Partition {
    /// Writes the partition in place of an earlier one, which may have been removed. The ledger keeps its budget
    /// and what it has spent. Returns the budget, and warnings for the owner of the edges.
    ///
    /// Runs that have published from the earlier partition cannot continue with this one.
    ///
    /// # Errors
    /// Before anything is written: if there is no ledger, if `budget` is given and is not the ledger's, and if the file is
    /// not a partition or is that of another party.
    pub fn replace(
        &self,
        path: impl AsRef<Path>,
        budget: Option<Epsilon>,
    ) -> Result<(Epsilon, Vec<String>), PartitionError> {
        let (path, ledger) = (path.as_ref(), Self::ledger_of(&path));
        self.check_declared()?;
        check_replaceable(path)?;
        if !ledger.exists() {
            return Err(PartitionError::NoLedger(ledger));
        }
        let (kept, _) = Ledger::read(&ledger)?;
        check_budget(&ledger, kept, budget)?;
        // A damaged partition can be replaced too.
        let taken = Self::open(path).map_or(0, |earlier| {
            let was_anothers = |name: &String| {
                earlier.all.find(name).is_some_and(|vertex| earlier.vertices.binary_search(&vertex).is_err())
            };
            self.own_names().filter(was_anothers).count()
        });
        if taken > 0 && taken == self.vertices.len() {
            return Err(PartitionError::OtherParty(path.to_owned()));
        }
        self.overwrite(path)?;
        let warning = format!(
            "{taken} of the vertices belonged to another party, and this ledger does not know what that party has spent \
             on their edges"
        );
        Ok((kept, (taken > 0).then_some(warning).into_iter().collect()))
    }

    /// Replaces the partitions that [`save_all`](Self::save_all) has written to a directory, and returns the files.
    ///
    /// Each ledger keeps its budget, and a new worker gets the least of the budgets. A worker that takes over a vertex
    /// inherits what the earlier owner has spent, if that is more. A worker that is left out loses its partition, and
    /// keeps its ledger. An interrupted call can be repeated.
    ///
    /// `open` opens a ledger, as in `|path| Ledger::open(path).map(Box::new)`, or lends one that the process has open.
    ///
    /// # Errors
    /// Before anything is written: if the directory has no ledger, if a ledger is in use, if `budget` is given and is not
    /// that of the ledgers, and if another file is in the place of a partition.
    pub fn replace_all<L: DerefMut<Target = Ledger>>(
        parts: &[(String, Self)],
        directory: &Path,
        budget: Option<Epsilon>,
        mut open: impl FnMut(&Path) -> Result<L, LedgerError>,
    ) -> Result<Vec<PathBuf>, PartitionError> {
        parts.iter().try_for_each(|(_, part)| part.check_declared())?;
        let paths = paths_of(parts, directory)?;
        let earlier = predecessors(directory, &mut open)?;
        let least = earlier.iter().map(|worker| worker.budget).min();
        let least = least.ok_or_else(|| PartitionError::NoLedger(directory.to_owned()))?;
        for worker in &earlier {
            check_budget(&Self::ledger_of(&worker.path), worker.budget, budget)?;
        }
        for path in &paths {
            check_replaceable(path)?;
            // A partition without its ledger may have been published from, so it gets no new one.
            if Self::is_part_file(path) && !Self::ledger_of(path).exists() {
                return Err(PartitionError::NoLedger(Self::ledger_of(path)));
            }
        }

        // All ledgers come first, while the earlier partitions still show who had which vertex.
        let left_out = |worker: &&Predecessor| !paths.contains(&worker.path);
        let unknown = earlier.iter().filter(|worker| worker.vertices.is_none() || left_out(worker));
        let (unknown, owners) = (unknown.max_by_key(|worker| worker.spent), owners(&earlier));
        for ((_, part), path) in parts.iter().zip(&paths) {
            let ledger = Self::ledger_of(path);
            if !ledger.exists() {
                Ledger::create_for_part(&ledger, least)?;
            }
            // A vertex that no partition has may have been in a removed one, or under another name in one that is left
            // out.
            let owners = part.own_names().filter_map(|name| owners.get(&*name).copied().or(unknown));
            if let Some(owner) = owners.max_by_key(|owner| owner.spent) {
                open(&ledger)?.inherit(&owner.path.file_stem().unwrap_or_default().to_string_lossy(), owner.spent)?;
            }
        }
        parts.iter().zip(&paths).try_for_each(|((_, part), path)| part.overwrite(path))?;
        // Such a partition would spend a second budget on the same edges.
        let all: BTreeSet<_> = parts.iter().flat_map(|(_, part)| part.own_names()).collect();
        for worker in earlier.iter().filter(left_out) {
            if worker.vertices.as_ref().is_some_and(|vertices| !vertices.is_disjoint(&all)) {
                fs::remove_file(&worker.path).map_err(unusable(&worker.path))?;
            }
        }
        Ok(paths)
    }

    /// Numbers change when a vertex is added, and names do not.
    pub(super) fn own_names(&self) -> impl Iterator<Item = String> {
        self.vertices.iter().map(|&vertex| self.all.name(vertex).to_string())
    }
}

fn check_replaceable(path: &Path) -> Result<(), PartitionError> {
    check_name(path)?;
    let is_free = fs::metadata(path).ok().is_none_or(|file| file.is_file() && file.len() == 0);
    if is_free || Partition::is_part_file(path) { Ok(()) } else { Err(PartitionError::Exists(path.to_owned())) }
}

fn check_budget(ledger: &Path, budget: Epsilon, given: Option<Epsilon>) -> Result<(), PartitionError> {
    if given.is_some_and(|given| given != budget) {
        return Err(PartitionError::OtherBudget { path: ledger.to_owned(), budget });
    }
    Ok(())
}

fn predecessors<L: DerefMut<Target = Ledger>>(
    directory: &Path,
    mut open: impl FnMut(&Path) -> Result<L, LedgerError>,
) -> Result<Vec<Predecessor>, PartitionError> {
    let files = if directory.exists() { files_in(directory)? } else { Vec::new() };
    let predecessor = |ledger: &PathBuf| {
        // Opening it shows that no run is about to spend more.
        let (path, ledger) = (ledger.with_extension("txt"), open(ledger)?);
        // A file that cannot be read at present must not count as lost, since its worker can still spend its budget.
        if path.try_exists().map_err(unusable(&path))? && path.is_file() {
            read_start(&path).map_err(unusable(&path))?;
        }
        let part = Partition::is_part_file(&path).then(|| Partition::open(&path).ok()).flatten();
        let vertices = part.map(|part| part.own_names().collect());
        Ok(Predecessor { path, vertices, budget: ledger.budget(), spent: ledger.spent() })
    };
    files.iter().filter(|file| file.is_dir() && **file == Partition::ledger_of(file)).map(predecessor).collect()
}

/// The owner of each vertex. Of several, as after an interruption, it is the one that has spent most.
fn owners(workers: &[Predecessor]) -> HashMap<&str, &Predecessor> {
    let mut workers: Vec<_> = workers.iter().collect();
    workers.sort_by_key(|worker| worker.spent);
    workers.into_iter().flat_map(|worker| worker.vertices.iter().flatten().map(move |name| (&**name, worker))).collect()
}
