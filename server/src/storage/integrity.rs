//! Checks what a start reads, while the member runs. A member works from memory, so damage could otherwise gather on all
//! members until they restart together. Everything but the database's tables can be written again from memory.

use std::fmt;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    Identity, StorageError, Store,
    files::{LOCK_FILE, lock},
    identity, watermark,
};

/// What was damaged, and is written again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repair {
    Key,
    /// Any other file, apart from encodings.
    File,
}

/// What the latest checks could not repair.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StorageDamage {
    failed_repairs: Vec<String>,
    unreadable_tables: Vec<String>,
}

impl StorageDamage {
    /// The number of files that are known to be damaged. One table can hide others.
    pub(crate) fn files(&self) -> usize {
        self.failed_repairs.len() + self.unreadable_tables.len()
    }
}

impl fmt::Display for StorageDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problems = self.failed_repairs.iter().chain(&self.unreadable_tables);
        f.write_str(&problems.map(|problem| problem.trim_end_matches('.')).collect::<Vec<_>>().join("; "))
    }
}

impl Store {
    /// The damage that the member cannot repair, if there is any. A removed member needs its data no longer.
    pub(crate) fn damage(&self) -> Option<StorageDamage> {
        let damage = self.damage.lock().clone();
        (damage.files() > 0 && !matches!(self.identity(), Identity::Member { removed: true, .. })).then_some(damage)
    }

    /// Fails if the data directory or its database was moved or deleted. Blocks.
    ///
    /// If a copy has taken the directory's place, its watermark is as old as its log, so it would start as this member without
    /// the latest writes. It gets the current watermark, which prevents that.
    pub(crate) fn guard_against_move(&self) -> Result<(), StorageError> {
        let is_copy = |found: Identity| found.instance() == self.identity().instance();
        self.directory.check_not_moved().inspect_err(|_| {
            if Identity::read(self.directory()).ok().flatten().is_some_and(is_copy)
                && let Ok(_lock) = lock(self.directory())
                && let Err(error) = self.log().watermark().write_to_copy()
            {
                tracing::warn!(%error, "cannot prevent an older copy of the data directory from starting");
            }
        })?;
        self.database().directory.check_not_moved()
    }

    /// Whether a file is gone, or the last repair has failed. This reads only a few bytes, so it can be called often. Blocks.
    pub(crate) fn needs_repair(&self) -> bool {
        let has_failed = !self.damage.lock().failed_repairs.is_empty();
        has_failed || self.has_lost_file()
    }

    fn has_lost_file(&self) -> bool {
        let is_missing = |name: &&str| matches!(self.directory().join(name).try_exists(), Ok(false));
        [LOCK_FILE, identity::FILE, watermark::FILE].iter().any(is_missing)
            || self.keyring().has_lost_file()
            || self.database().has_lost_log()
    }

    /// Writes the small files again where they differ from memory, and replaces a lost write-ahead log. Returns whether that
    /// has succeeded. Repairs nothing after a move. Blocks.
    pub(crate) fn repair_files(&self, observe: impl Fn(Repair)) -> bool {
        if self.guard_against_move().is_err() {
            return false;
        }
        let note = |file, repaired: Result<bool, StorageError>| {
            if repaired? {
                note_repair(file, &observe);
            }
            Ok(())
        };
        let repair_contents = || {
            [
                // Before the identity: without these two, a member could start that has lost its log, or is fenced.
                note("watermark", self.log().watermark().repair()),
                note("fence", self.repair_fence()),
                note("identity", self.repair_identity()),
                self.keyring().repair(self.encoding_keys(), |uid| {
                    tracing::error!(%uid, "a stored key of a round is damaged; writing it again");
                    observe(Repair::Key);
                }),
                note("write-ahead log", self.repair_log()),
            ]
        };
        // Without the lock, the directory at this path could be another node's.
        let mut errors = match note("lock", self.repair_lock()) {
            Ok(()) => repair_contents().into_iter().filter_map(Result::err).collect(),
            Err(error) => vec![error],
        };
        let has_succeeded = errors.is_empty();
        errors.retain(|error| {
            // A full disk shows that a file had to be written again.
            let is_damage = !error.is_obstacle()
                || error.is_disk_full()
                || (self.has_lost_file() && !error.is_too_many_open_files());
            if !is_damage {
                tracing::warn!(%error, "skipped the check of a file in the data directory");
            }
            is_damage
        });
        record(&self.damage, |damage| &mut damage.failed_repairs, &errors);
        has_succeeded
    }

    fn repair_log(&self) -> Result<bool, StorageError> {
        if self.database().has_lost_log() { self.database().renew_files().map(|()| true) } else { Ok(false) }
    }

    /// Reads the database's tables, and writes nothing. Returns whether the check could be made. Blocks, for long if there are
    /// many pairs.
    pub(crate) fn check_tables(&self, stop: &CancellationToken) -> bool {
        let errors = self.database().check_tables(stop);
        errors.inspect(|errors| record(&self.damage, |damage| &mut damage.unreadable_tables, errors)).is_some()
    }

    /// Like [`Store::check_tables`], and then writes the database's other files again.
    pub(crate) fn check_database(&self, stop: &CancellationToken, observe: impl Fn(Repair)) -> bool {
        // Before the flush, which may start a compaction. If file descriptors are short, that flush would stop the member.
        let Some(mut errors) = self.database().check_tables(stop) else { return false };
        match self.database().renew_files() {
            Ok(()) if errors.is_empty() => self.database().merge_small_tables(),
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot replace the database's write-ahead log, so damage to it would remain");
            }
        }
        if !errors.is_empty() {
            errors = self.database().check_tables(stop).unwrap_or(errors);
            if errors.is_empty() {
                note_repair("database manifest", &observe);
            }
        }
        record(&self.damage, |damage| &mut damage.unreadable_tables, &errors);
        true
    }
}

fn note_repair(file: &str, observe: &impl Fn(Repair)) {
    tracing::error!(file, "a file in the data directory was damaged or removed; wrote it again");
    observe(Repair::File);
}

/// Replaces the problems of one kind, and logs the new ones.
fn record(damage: &Mutex<StorageDamage>, kind: fn(&mut StorageDamage) -> &mut Vec<String>, errors: &[StorageError]) {
    let problems: Vec<_> = errors.iter().map(ToString::to_string).collect();
    let known = std::mem::replace(kind(&mut damage.lock()), problems.clone());
    for problem in problems.iter().filter(|problem| !known.contains(problem)) {
        tracing::error!(problem, "cannot repair the data directory; this member may not start again, so replace it");
    }
}
