//! A worker's part of a graph, with the ledger of its edges.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process,
    sync::{Arc, Weak},
};

use pyo3::{exceptions::PyRuntimeError, prelude::*};
use silhouette_graph::{Epsilon, Ledger, LedgerError, Partition as Graph};
use tokio::sync::Mutex;

use super::Numbers;
use crate::errors::raise;

/// A partition and its ledger.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Partition {
    graph: Arc<Graph>,
    /// A call keeps it locked while it runs, as what it costs depends on what was spent.
    ledger: Arc<Mutex<Ledger>>,
    /// The process that has opened the ledger's file.
    owner: Option<u32>,
}

/// What a release has cost: run, round, epsilon, mechanism, number of values, time.
type Entry = (String, String, String, String, usize, String);

#[pymethods]
impl Partition {
    /// Reads a partition or an edge list, with a ledger or, for this process only, a budget.
    #[staticmethod]
    fn open(py: Python<'_>, path: PathBuf, ledger: Option<PathBuf>, budget: ExactEpsilon) -> PyResult<Self> {
        py.detach(|| {
            let graph = Graph::open(path).map_err(raise)?;
            Self::new(graph, ledger, budget)
        })
    }

    /// A whole graph with these edges, and with `vertices` even if they have no edge.
    #[staticmethod]
    fn of_edges(
        py: Python<'_>,
        vertices: Vec<u64>,
        edges: Vec<[u64; 2]>,
        ledger: Option<PathBuf>,
        budget: ExactEpsilon,
    ) -> PyResult<Self> {
        py.detach(|| {
            let mut lists: BTreeMap<u64, Vec<u64>> = vertices.into_iter().map(|vertex| (vertex, Vec::new())).collect();
            for [one, other] in edges {
                lists.entry(one).or_default().push(other);
                lists.entry(other).or_default().push(one);
            }
            let all: Vec<_> = lists.keys().copied().collect();
            Self::new(Graph::new(all, lists).map_err(raise)?, ledger, budget)
        })
    }

    /// Splits an edge list's file for workers. Returns the files.
    #[staticmethod]
    fn split(
        py: Python<'_>,
        path: PathBuf,
        workers: usize,
        to: PathBuf,
        budget: ExactEpsilon,
    ) -> PyResult<Vec<PathBuf>> {
        py.detach(|| {
            let graph = Graph::open(path).map_err(raise)?;
            graph.split_to(workers, to, budget.0).map_err(raise)
        })
    }

    #[getter]
    fn vertices(&self) -> Numbers {
        Numbers::Unsigned(self.graph.vertices().to_vec())
    }

    #[getter]
    fn all_vertices(&self) -> Numbers {
        Numbers::Unsigned(self.graph.all_vertices().to_vec())
    }

    #[getter]
    fn degrees(&self) -> Numbers {
        Numbers::Signed(self.graph.degrees())
    }

    /// The neighbours of all vertices, one after the other.
    #[getter]
    fn neighbours(&self) -> Numbers {
        Numbers::Unsigned(self.graph.lists().flatten().copied().collect())
    }

    /// What edges may cost, what they have cost, and each release.
    fn spending(&self, py: Python<'_>) -> (String, String, Vec<Entry>) {
        py.detach(|| {
            let ledger = self.ledger.blocking_lock();
            let entry = |entry: &silhouette_graph::privacy::Entry| {
                let (run, round, epsilon) = (entry.run.clone(), entry.round.clone(), entry.epsilon.to_string());
                (run, round, epsilon, entry.mechanism.clone(), entry.values, entry.time.clone())
            };
            let entries = ledger.entries().iter().map(entry).collect();
            (ledger.budget().to_string(), ledger.spent().to_string(), entries)
        })
    }
}

impl Partition {
    fn new(graph: Graph, ledger: Option<PathBuf>, budget: ExactEpsilon) -> PyResult<Self> {
        let (ledger, owner) = match ledger {
            Some(path) => (open_ledger(&path).map_err(raise)?, Some(process::id())),
            None => (Arc::new(Mutex::new(Ledger::in_memory(budget.0))), None),
        };
        Ok(Self { graph: Arc::new(graph), ledger, owner })
    }

    /// The graph, and its ledger to spend from.
    pub(super) fn parts(&self) -> PyResult<(Arc<Graph>, Arc<Mutex<Ledger>>)> {
        // Two processes would each forget what the other spends.
        if self.owner.is_some_and(|owner| owner != process::id()) {
            let problem = "this process was forked from the one that has opened the ledger; open the partition here";
            return Err(PyRuntimeError::new_err(problem));
        }
        Ok((Arc::clone(&self.graph), Arc::clone(&self.ledger)))
    }
}

/// Opens a ledger, or finds it if this process has it open: running a notebook's cell again opens a partition before
/// the previous one is dropped.
fn open_ledger(path: &Path) -> Result<Arc<Mutex<Ledger>>, LedgerError> {
    static OPEN: parking_lot::Mutex<BTreeMap<PathBuf, Weak<Mutex<Ledger>>>> = parking_lot::Mutex::new(BTreeMap::new());
    let known = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut open = OPEN.lock();
    if let Some(ledger) = open.get(&known).and_then(Weak::upgrade) {
        return Ok(ledger);
    }
    let ledger = Arc::new(Mutex::new(Ledger::open(path)?));
    open.retain(|_, ledger| ledger.strong_count() > 0);
    open.insert(known, Arc::downgrade(&ledger));
    Ok(ledger)
}

/// An epsilon, which Python gives as text: a binary fraction would not be exact.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExactEpsilon(pub(crate) Epsilon);

impl<'py> FromPyObject<'_, 'py> for ExactEpsilon {
    type Error = PyErr;

    fn extract(object: Borrowed<'_, 'py, PyAny>) -> PyResult<Self> {
        object.extract::<String>()?.parse().map(Self).map_err(raise)
    }
}
