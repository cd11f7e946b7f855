//! Keeps a directory from having two ledgers for the same vertices, each of which could spend the whole budget.

use std::{
    cell::LazyCell,
    collections::HashSet,
    fs, io,
    path::{self, Path, PathBuf},
};

use super::{Origin, Partition, PartitionError, error::unusable};
use crate::Ledger;

impl Partition {
    /// Checks that this partition may get a new ledger at this path. [`save`](Self::save) does that itself.
    ///
    /// # Errors
    /// [`PartitionError::NotDeclared`], and [`PartitionError::SecondLedger`] if another ledger in the same directory is
    /// for some of its vertices, or has paid for a partition that is no longer there.
    pub fn check_new_ledger(&self, path: &Path) -> Result<(), PartitionError> {
        check_new_ledgers(&[self], path)
    }

    pub(super) fn check_declared(&self) -> Result<(), PartitionError> {
        if self.origin == Origin::Declared { Ok(()) } else { Err(PartitionError::NotDeclared) }
    }
}

/// Like [`Partition::check_new_ledger`], for partitions of which one is at this path, and the others beside it.
pub(super) fn check_new_ledgers(parts: &[&Partition], path: &Path) -> Result<(), PartitionError> {
    parts.iter().try_for_each(|part| part.check_declared())?;
    let path = path::absolute(path).map_err(unusable(path))?;
    let files = path.parent().filter(|directory| directory.exists()).map(files_in).transpose()?.unwrap_or_default();
    let own = LazyCell::new(|| parts.iter().flat_map(|part| part.own_names()).collect::<HashSet<_>>());
    let overlaps = |file| Partition::open(file).is_ok_and(|part| part.own_names().any(|name| own.contains(&name)));
    let conflict = |ledger: &PathBuf| {
        let (_, entries) = Ledger::read(ledger).ok()?;
        let subject =
            match files.iter().find(|file| Partition::ledger_of(file) == *ledger && Partition::is_part_file(file)) {
                Some(part) => overlaps(part).then_some("some of the same vertices")?,
                None => (!entries.is_empty() && Ledger::is_of_part(ledger).ok()?)
                    .then_some("a partition that is no longer there")?,
            };
        Some(PartitionError::SecondLedger { ledger: ledger.clone(), subject })
    };
    let is_other_ledger =
        |file: &&PathBuf| **file == Partition::ledger_of(file) && **file != Partition::ledger_of(&path);
    files.iter().filter(is_other_ledger).find_map(conflict).map_or(Ok(()), Err)
}

/// The entries of a directory, sorted.
pub(super) fn files_in(directory: &Path) -> Result<Vec<PathBuf>, PartitionError> {
    let list = || fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>();
    let mut files = list().map_err(unusable(directory))?;
    files.sort_unstable();
    Ok(files)
}
