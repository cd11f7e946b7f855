//! The ledger of a partition's edges.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process,
    sync::{Arc, Weak},
};

use pyo3::{exceptions::PyRuntimeError, prelude::*};
use silhouette_graph::{Epsilon, LedgerError, Partition, privacy::Entry};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use super::ExactEpsilon;
use crate::errors::raise;

/// A ledger, which several partitions of one process may share.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Ledger(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// A call keeps it locked while it runs, as what it costs depends on what was spent.
    ledger: Arc<Mutex<silhouette_graph::Ledger>>,
    budget: Epsilon,
    /// What was spent; this can be read while a call runs.
    entries: watch::Receiver<Vec<Entry>>,
    /// The process that has opened the ledger's file.
    owner: Option<u32>,
}

/// What a release has cost: run, round, epsilon, mechanism, number of values, time.
type Release = (String, String, String, String, usize, String);

#[pymethods]
impl Ledger {
    #[staticmethod]
    #[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the path")]
    fn open(path: PathBuf) -> PyResult<Self> {
        Self::shared(&path).map_err(raise)
    }

    /// The ledger that was made for an edge list, if there is one.
    #[staticmethod]
    fn of_edge_list(path: PathBuf) -> PyResult<Option<PathBuf>> {
        Partition::ledger_of_edge_list(path).map_err(raise)
    }

    #[staticmethod]
    fn in_memory(budget: ExactEpsilon) -> Self {
        Self::of(silhouette_graph::Ledger::in_memory(budget.0))
    }

    #[getter]
    fn budget(&self) -> String {
        self.0.budget.to_string()
    }

    #[getter]
    fn releases(&self) -> Vec<Release> {
        let release = |entry: &Entry| {
            let Entry { run, round, epsilon, mechanism, values, time, .. } = entry.clone();
            (run, round, epsilon.to_string(), mechanism, values, time)
        };
        self.0.entries.borrow().iter().map(release).collect()
    }
}

impl Ledger {
    /// Opens a ledger, or finds it if this process has it open: running a notebook's cell again opens a partition before
    /// the previous one is dropped.
    fn shared(path: &Path) -> Result<Self, LedgerError> {
        /// By device and inode, since another ledger may have taken the place of one that is still open.
        static OPEN: parking_lot::Mutex<BTreeMap<(u64, u64), Weak<Shared>>> = parking_lot::Mutex::new(BTreeMap::new());
        let identity = fs::metadata(path.join("spent.jsonl")).ok().map(|file| (file.dev(), file.ino()));
        let mut open = OPEN.lock();
        if let Some(shared) = identity.and_then(|identity| open.get(&identity)?.upgrade()) {
            return Ok(Self(shared));
        }
        let ledger = Self::of(silhouette_graph::Ledger::open(path)?);
        open.retain(|_, shared| shared.strong_count() > 0);
        open.extend(identity.map(|identity| (identity, Arc::downgrade(&ledger.0))));
        Ok(ledger)
    }

    /// Borrows a ledger, unless a call or another process is using it.
    pub(super) fn borrow(path: &Path) -> Result<OwnedMutexGuard<silhouette_graph::Ledger>, LedgerError> {
        let Self(shared) = Self::shared(path)?;
        let guard = Arc::clone(&shared.ledger).try_lock_owned().ok().filter(|_| shared.owner == Some(process::id()));
        guard.ok_or_else(|| LedgerError::InUse(path.to_owned()))
    }

    fn of(ledger: silhouette_graph::Ledger) -> Self {
        let (budget, entries, owner) = (ledger.budget(), ledger.observe(), ledger.is_durable().then(process::id));
        Self(Arc::new(Shared { ledger: Arc::new(Mutex::new(ledger)), budget, entries, owner }))
    }

    /// Waits until no other call spends from the ledger.
    pub(super) fn lock(&self) -> PyResult<impl Future<Output = OwnedMutexGuard<silhouette_graph::Ledger>> + use<>> {
        // Two processes would each forget what the other spends.
        if self.0.owner.is_some_and(|owner| owner != process::id()) {
            let problem = "this process was forked from the one that has opened the ledger; open the partition here";
            return Err(PyRuntimeError::new_err(problem));
        }
        Ok(Arc::clone(&self.0.ledger).lock_owned())
    }
}
