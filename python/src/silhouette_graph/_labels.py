"""Arguments that say something about each vertex. Their labels count, since their order may follow from the edges."""

from collections.abc import Hashable, Iterable, Mapping
from os import PathLike
from pathlib import Path
from typing import Any

import numpy as np

from silhouette_client import _native
from silhouette_client._progress import result

from ._input import Array, are_numbers, by_name, vertex_array, with_index
from .errors import graph_error, warn
from .results import Centralities, VertexValues


def labelled(given: Any) -> tuple[list[Any], list[Any]] | None:
    """Returns the labels and values of a mapping, Series, view of networkx or result; `None` for anything else."""
    if isinstance(given, VertexValues | Centralities):
        return given.vertex.tolist(), given.value.tolist()
    given = with_index(given)
    if type(given).__name__.endswith(("DegreeView", "NodeDataView")):
        given = dict(iter(given))
    if not hasattr(given, "items") or hasattr(given, "columns"):
        return None
    entries = list(given.items())
    return [label for label, _ in entries], [value for _, value in entries]


def names_of(vertices: Iterable[Any]) -> list[str]:
    """Returns the text that the Rust library knows each vertex as."""
    return list(map(str, vertex_array(vertices).tolist()))


def counts_rows(given: Any) -> bool:
    """Returns whether a Series or frame has the index that pandas gives it by default."""
    return hasattr(given, "iloc") and given.index.name is None and given.index.tolist() == list(range(len(given)))


def aligned(given: Any, wanted: Array, subject: str, order: str) -> Array:
    """Returns an entry for each wanted label: by label if there are any, and otherwise by position.

    Messages call the argument `subject`, and the wanted labels `order`. They name no label, which could be a neighbour.
    """
    if found := labelled(given):
        labels, values = found
        by_label, names = dict(zip(names_of(labels), values, strict=True)), names_of(wanted)
        if len(labels) != len(names) or by_label.keys() != set(names):
            raise graph_error(
                "VALUES_MISFIT",
                f"{subject} has missing, extra or repeated labels; give exactly those of {order}, as "
                f"reindex({order}) does for a Series that is indexed by vertex, or an array in that order",
            )
        given = [by_label[name] for name in names]
    array = np.asarray(given)
    if array.ndim != 1:
        raise TypeError(f"{subject} must be a Series, a dictionary, a list or an array of one dimension")
    if len(array) != len(wanted):
        raise graph_error("VALUES_MISFIT", f"{subject} must have {len(wanted)} entries, one for each of {order}")
    return array


def has_own_order(graph: Any) -> bool:
    """Returns whether this is a networkx graph or a dictionary, whose order of vertices may follow from its edges."""
    return isinstance(getattr(graph, "nodes", graph), Mapping)


def selected(vertices: Any) -> Array:
    """Returns the vertices of a list, or those that a labelled mask has `True` for."""
    labels, values = labelled(vertices) or ([], [])
    if values and all(isinstance(value, bool | np.bool_) for value in values):
        return vertex_array(label for label, value in zip(labels, values, strict=True) if value)
    if hasattr(vertices, "iloc") and vertices.ndim == 1:
        return vertex_array(vertices.index if str(vertices.name).lower() == "worker" else listed_values(vertices))
    return vertex_array(with_workers(vertices)[0])


def with_workers(given: Any) -> tuple[Iterable[Any], Iterable[Any] | None]:
    """Returns the vertices of a list, mapping, Series or frame, and their workers if it has those."""
    given = with_index(given)
    if hasattr(given, "columns"):
        column_names = list(given.columns)
        found = [
            column_name
            for column_name in column_names
            if has_workers(column_name, given[column_name], is_first=column_name == column_names[0])
        ]
        found.sort(key=lambda column_name: str(column_name).lower() != "worker")
        others = [column_name for column_name in column_names if column_name not in found[:1]]
        is_indexed = not others or is_indexed_by_vertex(given[others[0]])
        return given.index if is_indexed else listed_values(given[others[0]]), given[found[0]] if found else None
    if hasattr(given, "iloc"):
        is_indexed = has_workers(given.name, given, is_first=True) or is_indexed_by_vertex(given)
        return (given.index, given) if is_indexed else (listed_values(given), None)
    entries = labelled(given)
    # The `nodes` of a networkx graph map each vertex to its attributes.
    if entries and any(isinstance(value, Mapping) for value in entries[1]):
        return entries[0], None
    return entries or (given, None)


def may_have_row_numbers(series: Any) -> bool:
    """Returns whether the labels of a Series could be row numbers, which filtering and sorting leave in any order."""
    return series.index.name is None and series.index.dtype.kind in "iu"


def is_indexed_by_vertex(column: Any) -> bool:
    """Returns whether a column's labels must be the declared vertices, since its values repeat."""
    if not hasattr(column, "iloc") or column.is_unique:
        return False
    return not may_have_row_numbers(column) or (column.name is None and not counts_rows(column))


def listed_values(column: Any) -> Any:
    """Returns a column whose values are read as vertices. Warns if its labels could have been meant."""
    if hasattr(column, "iloc") and not may_have_row_numbers(column) and column.tolist() != column.index.tolist():
        warn(["the vertices were read from the values, not from the index; pass a list or a dictionary to be sure"])
    return column


def read_vertices(vertices: Any) -> tuple[_native.VertexList, dict[str, Hashable]]:
    """Returns declared vertices, and each by its name unless they come from a file or are numbers."""
    if isinstance(vertices, str | PathLike):
        return result(_native.VertexList.read(Path(vertices))), {}
    vertices, workers = with_workers(vertices)
    array = vertex_array(vertices)
    names = by_name(array.tolist())
    if len(names) < len(array):
        raise ValueError("a vertex is declared twice")
    owners = [None] * len(names) if workers is None else names_of(workers)
    return _native.VertexList(list(zip(names, owners, strict=True))), {} if are_numbers(array) else names


def has_workers(column_name: Hashable, column: Any, *, is_first: bool) -> bool:
    """Returns whether a column has workers. A first one with a name such as `site` may also have the vertices."""
    is_certain = str(column_name).lower() == "worker"
    return is_certain or (
        _native.VertexList.is_worker_column_name(str(column_name)) and (not is_first or len(set(column)) < len(column))
    )


def read_groups(graph: _native.Partition, groups: Any, by: str | None) -> tuple[_native.Groups, dict[str, Hashable]]:
    """Returns the groups of a graph's vertices, and each group by its name unless they come from a file."""
    if isinstance(groups, str | PathLike):
        return result(_native.Groups.read(graph, Path(groups), by)), {}
    entries = labelled(groups)
    if by is not None or entries is None:
        raise TypeError("groups is a file, whose column `by` may name, or a dictionary or Series from vertex to group")
    vertices, labels = (vertex_array(column).tolist() for column in entries)
    pairs = list(zip(map(str, vertices), map(str, labels), strict=True))
    return _native.Groups(graph, pairs), by_name(labels)
