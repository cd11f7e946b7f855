//! A worker's part of a graph, or a whole graph.

use std::{path::PathBuf, sync::Arc};

use pyo3::prelude::*;
use silhouette_graph::{Origin, Partition as Graph, PartitionError};

use super::{EdgeList, ExactEpsilon, Numbers, VertexList, input::read_columns};
use crate::{
    calls::{Started, start_blocking},
    errors::Failure,
};

/// A partition, without its ledger.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Partition(pub(super) Arc<Graph>);

#[pymethods]
impl Partition {
    /// Reads a file. The future has the partition, and the doubts about an edge list or `None` for a part.
    #[staticmethod]
    fn open(py: Python<'_>, path: PathBuf, columns: Option<(String, String)>) -> Started<'_> {
        let columns = read_columns(columns)?;
        start_blocking(py, move || {
            let (graph, reading) = Graph::open_with(path, columns.as_ref())?;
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

    /// Saves the part of a worker, or of the vertices named in `own`. The future says whether edges were left out.
    #[staticmethod]
    fn create<'py>(
        py: Python<'py>,
        path: PathBuf,
        edges: &EdgeList,
        list: &VertexList,
        worker: Option<String>,
        own: Vec<String>,
        budget: ExactEpsilon,
    ) -> Started<'py> {
        let (edges, list) = (Arc::clone(&edges.0), Arc::clone(&list.0));
        start_blocking(py, move || {
            let find = |name: String| list.vertices().find(&name).ok_or(PartitionError::Undeclared(name));
            let mut own = own.into_iter().map(find).collect::<Result<Vec<_>, _>>()?;
            own.extend(worker.and_then(|worker| list.workers().get(&worker)).into_iter().flatten());
            let graph = Graph::of_party(&edges, list.vertices(), &own)?;
            graph.save(path, budget.0)?;
            Ok::<_, Failure>(graph.edges() < edges.edges().len())
        })
    }

    /// Splits it for this many workers, or else for those of the list. The future has the files.
    fn split<'py>(
        &self,
        py: Python<'py>,
        list: Option<&VertexList>,
        workers: Option<usize>,
        to: PathBuf,
        budget: ExactEpsilon,
    ) -> Started<'py> {
        let (graph, list) = (Arc::clone(&self.0), list.map(|list| Arc::clone(&list.0)));
        start_blocking(py, move || {
            let declared = list.as_ref().map(|list| graph.with_declared(list.vertices())).transpose()?;
            let graph = declared.as_ref().unwrap_or(&graph);
            match list.filter(|list| !list.workers().is_empty()) {
                Some(list) => graph.split_among(list.workers(), to, budget.0),
                None => graph.split_to(workers.unwrap_or(1), to, budget.0),
            }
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
    fn is_declared(&self) -> bool {
        self.0.origin() == Origin::Declared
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
