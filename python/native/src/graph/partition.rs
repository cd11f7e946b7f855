//! A worker's partition of a graph, or a whole graph.

use std::{path::PathBuf, sync::Arc};

use pyo3::prelude::*;
use silhouette_graph::{Epsilon, Partition as Graph, PartitionError, Undeclared};

use super::{EdgeList, ExactEpsilon, Ledger, Numbers, VertexList, input::read_columns};
use crate::{
    calls::{Started, start_blocking},
    errors::Failure,
};

/// A partition, without its ledger.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Partition(pub(super) Arc<Graph>);

/// How partitions are saved.
#[derive(Debug, Clone, Copy, FromPyObject)]
struct Saving {
    budget: Option<ExactEpsilon>,
    replace: bool,
    skip_undeclared: bool,
    accept_doubts: bool,
}

impl Saving {
    fn budget(self) -> Option<Epsilon> {
        self.budget.map(|budget| budget.0)
    }

    fn new_budget(self) -> Result<Epsilon, Failure> {
        self.budget().ok_or_else(|| Failure::invalid(&"a new ledger needs a budget"))
    }

    const fn undeclared(self) -> Undeclared {
        if self.skip_undeclared { Undeclared::Skip } else { Undeclared::Refuse }
    }
}

#[pymethods]
impl Partition {
    /// Reads a file. The future has the partition, and the doubts about an edge list or `None` for a partition file.
    #[staticmethod]
    fn open<'py>(
        py: Python<'py>,
        path: PathBuf,
        columns: Option<(String, String)>,
        declared: Option<&VertexList>,
    ) -> Started<'py> {
        let (columns, declared) = (read_columns(columns)?, declared.map(|list| list.0.vertices().clone()));
        start_blocking(py, move || {
            let (graph, reading) = Graph::open_among(path, columns.as_ref(), declared.as_ref())?;
            Ok::<_, Failure>((Self(Arc::new(graph)), reading.map(|reading| reading.doubts)))
        })
    }

    /// The whole graph. Its vertices are declared if there are only this many.
    #[staticmethod]
    fn whole<'py>(py: Python<'py>, edges: &EdgeList, declared: usize) -> Started<'py> {
        let edges = Arc::clone(&edges.0);
        start_blocking(py, move || {
            let graph = match edges.vertices() {
                all if all.len() == declared => Graph::of_party(&edges, edges.vertex_set(), all)?,
                _ => Graph::whole(&edges),
            };
            Ok::<_, Failure>(Self(Arc::new(graph)))
        })
    }

    /// Saves the partition of a worker, or of the vertices named in `own`. The future has warnings.
    #[staticmethod]
    fn create<'py>(
        py: Python<'py>,
        path: PathBuf,
        edges: &EdgeList,
        list: &VertexList,
        worker: Option<String>,
        own: Vec<String>,
        saving: Saving,
    ) -> Started<'py> {
        let (edges, list) = (Arc::clone(&edges.0), Arc::clone(&list.0));
        start_blocking(py, move || {
            let find = |name: String| list.vertices().find(&name).ok_or(PartitionError::Undeclared(name));
            let mut own = own.into_iter().map(find).collect::<Result<Vec<_>, _>>()?;
            own.extend(worker.and_then(|worker| list.workers().get(&worker)).into_iter().flatten());
            let (graph, findings) = Graph::of_party_with(&edges, &list, &own, saving.undeclared())?;
            let mut warnings = findings.settle(saving.accept_doubts)?;
            if saving.replace {
                warnings.extend(graph.replace(path, saving.budget())?.1);
            } else {
                graph.save(path, saving.new_budget()?)?;
            }
            Ok::<_, Failure>(warnings)
        })
    }

    /// Splits it for this many workers, or else for those of the list. The future has the files, and warnings.
    fn split<'py>(
        &self,
        py: Python<'py>,
        list: Option<&VertexList>,
        workers: Option<usize>,
        to: PathBuf,
        saving: Saving,
    ) -> Started<'py> {
        let (graph, list) = (Arc::clone(&self.0), list.map(|list| Arc::clone(&list.0)));
        start_blocking(py, move || {
            let declared = list.as_ref().map(|list| graph.among(list.vertices(), saving.undeclared())).transpose()?;
            let (declared, findings) = declared.unzip();
            let (graph, warnings) =
                (declared.as_ref().unwrap_or(&graph), findings.unwrap_or_default().settle(saving.accept_doubts)?);
            let parts = match list.filter(|list| !list.workers().is_empty()) {
                Some(list) => graph.named_parts(list.workers())?,
                None => graph.numbered_parts(workers.unwrap_or(1)),
            };
            let files = if saving.replace {
                Graph::replace_all(&parts, &to, saving.budget(), Ledger::borrow)?
            } else {
                Graph::save_all(&parts, &to, saving.new_budget()?)?
            };
            Ok::<_, Failure>((files, warnings))
        })
    }

    #[getter]
    fn vertices(&self) -> Numbers {
        Numbers::Unsigned(self.0.vertices().to_vec())
    }

    #[getter]
    fn all_vertices(&self) -> Numbers {
        Numbers::Unsigned(self.0.all_vertices().to_vec())
    }

    /// The names of all vertices, if they have names.
    #[getter]
    fn names(&self) -> Option<&[String]> {
        self.0.vertex_set().names()
    }

    #[getter]
    fn edges(&self) -> usize {
        self.0.edges()
    }

    #[getter]
    fn degrees(&self) -> Numbers {
        Numbers::Signed(self.0.degrees())
    }

    /// The neighbours of all vertices, one after the other.
    #[getter]
    fn neighbours(&self) -> Numbers {
        Numbers::Unsigned(self.0.lists().flatten().copied().collect())
    }
}
