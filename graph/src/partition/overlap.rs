//! Finds spending that a new ledger would forget: that of other partitions in its folder with the same vertices.

use std::{
    cell::LazyCell,
    collections::HashSet,
    path::{self, Path, PathBuf},
};

use super::{Partition, split::files_in};
use crate::{Epsilon, Ledger};

impl Partition {
    /// A warning if a new ledger for this partition would forget what another in the same folder has spent on its
    /// vertices. Call it before [`save`](Self::save). It is not an error, since that partition may have the edges of
    /// another graph.
    pub fn forgotten_spending(&self, path: &Path) -> Option<String> {
        if Self::ledger_of(path).exists() {
            return None;
        }
        self.forgotten_spending_in(path::absolute(path).ok()?.parent()?)
    }

    /// Like [`forgotten_spending`](Self::forgotten_spending), before this graph is split into a directory.
    pub fn forgotten_spending_in(&self, directory: &Path) -> Option<String> {
        let files = files_in(directory).ok()?;
        let own = LazyCell::new(|| self.own_names().collect::<HashSet<_>>());
        let overlaps =
            |file: &PathBuf| Self::open(file).is_ok_and(|part| part.own_names().any(|name| own.contains(&name)));
        files.iter().filter(|file| **file == Self::ledger_of(file)).find_map(|ledger| {
            let (budget, entries) = Ledger::read(ledger).ok().filter(|(_, entries)| !entries.is_empty())?;
            let subject = match files.iter().find(|file| Self::ledger_of(file) == *ledger && Self::is_part_file(file)) {
                Some(part) => overlaps(part).then_some("some of the same vertices")?,
                None => Ledger::is_of_part(ledger).ok()?.then_some("a partition that is no longer there")?,
            };
            Some(format!(
                "{} has spent {} of {budget} on {subject}, but a new ledger starts at 0; unless these are the edges of \
                 another graph, delete the new files, and update the earlier ones with --replace \
                 (replace=True in Python)",
                ledger.file_name()?.display(),
                entries.iter().map(|entry| entry.epsilon).sum::<Epsilon>()
            ))
        })
    }
}
