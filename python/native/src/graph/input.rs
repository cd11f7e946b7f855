//! Edges, declared vertices and groups, from files or from Python's objects.

use std::{io, path::PathBuf, sync::Arc};

use pyo3::prelude::*;
use silhouette_graph::{Columns, PartitionError, Shape};
use silhouette_text::SizeLimit;

use super::Partition;
use crate::{
    calls::{Started, start_blocking},
    errors::{Failure, raise},
};

/// The edges of a graph.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct EdgeList(pub(super) Arc<silhouette_graph::EdgeList>);

/// Declared vertices, perhaps with their workers.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct VertexList(pub(super) Arc<silhouette_graph::VertexList>);

/// The group of each vertex of a graph.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Groups(pub(super) silhouette_graph::Groups);

#[pymethods]
impl EdgeList {
    /// Arrays are the bytes of little-endian numbers. With `names`, the ends are indices into them, and `vertices` is
    /// not used.
    #[staticmethod]
    fn of_arrays<'py>(py: Python<'py>, names: Option<Vec<String>>, vertices: &[u8], ends: &[u8]) -> Started<'py> {
        let numbers = |bytes: &[u8]| bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect::<Vec<_>>();
        let (vertices, ends) = (numbers(vertices), numbers(ends));
        start_blocking(py, move || {
            let edges = ends.as_chunks().0.iter().map(|&[one, other]| (one, other)).collect();
            Ok::<_, Failure>(Self(Arc::new(match names {
                Some(names) => silhouette_graph::EdgeList::of_names(&names, edges),
                None => silhouette_graph::EdgeList::of_numbers(vertices, edges),
            })))
        })
    }

    /// The doubts about the names of the vertices.
    #[getter]
    fn doubts(&self) -> Vec<String> {
        self.0.doubts()
    }

    /// Reads the edges of one party. The future has them, and the doubts about the file.
    #[staticmethod]
    fn read_own<'py>(
        py: Python<'py>,
        path: PathBuf,
        columns: Option<(String, String)>,
        declared: &VertexList,
    ) -> Started<'py> {
        let (columns, declared) = (read_columns(columns)?, Arc::clone(&declared.0));
        start_blocking(py, move || {
            let unusable = |source: io::Error| PartitionError::Unusable { path: path.clone(), source };
            let content = SizeLimit::half_of_memory().read_file(&path).map_err(unusable)?;
            let read = silhouette_graph::EdgeList::parse_own(&content, columns.as_ref(), declared.vertices());
            let (edges, reading) = read.map_err(|source| PartitionError::NotAGraph { path, source })?;
            Ok::<_, Failure>((Self(Arc::new(edges)), reading.doubts))
        })
    }
}

#[pymethods]
impl VertexList {
    #[new]
    #[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the list")]
    fn new(entries: Vec<(String, Option<String>)>) -> PyResult<Self> {
        let list = silhouette_graph::VertexList::checked(&entries).map_err(|error| raise(Failure::invalid(&error)))?;
        Ok(Self(Arc::new(list)))
    }

    #[staticmethod]
    fn is_worker_column_name(column_name: &str) -> bool {
        silhouette_graph::VertexList::is_worker_column_name(column_name)
    }

    #[staticmethod]
    fn read(py: Python<'_>, path: PathBuf) -> Started<'_> {
        start_blocking(py, move || silhouette_graph::VertexList::read(path).map(|list| Self(Arc::new(list))))
    }

    /// The names of the workers.
    #[getter]
    fn workers(&self) -> Vec<&String> {
        self.0.workers().keys().collect()
    }
}

#[pymethods]
impl Groups {
    #[new]
    fn new(partition: &Partition, entries: Vec<(String, String)>) -> PyResult<Self> {
        silhouette_graph::Groups::new(partition.0.vertex_set(), entries).map(Self).map_err(raise)
    }

    #[staticmethod]
    fn read<'py>(py: Python<'py>, partition: &Partition, path: PathBuf, column: Option<String>) -> Started<'py> {
        let vertices = partition.0.vertex_set().clone();
        start_blocking(py, move || silhouette_graph::Groups::read(path, column.as_deref(), &vertices).map(Self))
    }
}

/// How a table holds its graph, the indices of the ends if each row has an edge, and the doubts about that. The
/// declared vertices come with whether the table has the whole graph.
#[pyfunction]
#[expect(clippy::needless_pass_by_value, reason = "PyO3 makes the lists")]
pub(crate) fn find_shape(
    column_names: Vec<String>,
    rows: Vec<Vec<String>>,
    is_array: bool,
    chosen: Option<(String, String)>,
    declared: Option<(PyRef<'_, VertexList>, bool)>,
) -> PyResult<(&'static str, Vec<usize>, Vec<String>)> {
    let find = if matches!(declared, Some((_, false))) { Shape::of } else { Shape::of_whole };
    let (chosen, declared) = (read_columns(chosen)?, declared.as_ref().map(|(list, _)| list.0.vertices()));
    let found = find(&column_names, &rows, is_array, chosen.as_ref(), declared);
    Ok(match found.map_err(|error| raise(Failure::invalid(&error)))? {
        (Shape::Rows(ends), doubts) => ("rows", ends.into(), doubts),
        (Shape::Columns, doubts) => ("columns", Vec::new(), doubts),
        (Shape::Matrix(_), doubts) => ("matrix", Vec::new(), doubts),
    })
}

pub(super) fn read_columns(given: Option<(String, String)>) -> PyResult<Option<Columns>> {
    given.map(|(one, other)| Columns::new(&one, &other).map_err(|error| raise(Failure::invalid(&error)))).transpose()
}
