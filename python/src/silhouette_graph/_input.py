"""Graphs and lists of vertices as other libraries hold them. None of these libraries is imported."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

import numpy as np
import numpy.typing as npt

from silhouette_client import _native
from silhouette_client._progress import result

File: TypeAlias = str | PathLike[str]
Columns: TypeAlias = tuple[Hashable, Hashable] | list[Hashable] | str
Array: TypeAlias = npt.NDArray[Any]


class Edges(NamedTuple):
    """The edges of a graph."""

    ones: Array
    """One end of each edge."""

    others: Array
    """The other end."""

    vertices: Array
    """Further vertices, which may have no edge."""

    def names(self) -> dict[str, Hashable]:
        """Returns each vertex by its name; nothing if all of them are numbers."""
        return {} if all(map(are_numbers, self)) else by_name(vertex for array in self for vertex in array.tolist())

    def native(self, names: Mapping[str, Hashable]) -> _native.EdgeList:
        """Returns the edges for the Rust library, given what `names` has returned."""
        ones, others, vertices = self
        if names:
            indices = {vertex: index for index, vertex in enumerate(names.values())}
            ones, others = (np.array([indices[vertex] for vertex in ends.tolist()]) for ends in (ones, others))
            vertices = vertices[:0]
        ends = np.column_stack([ones.astype("<u8"), others.astype("<u8")]).tobytes()
        return result(_native.EdgeList.of_arrays(list(names) or None, vertices.astype("<u8").tobytes(), ends))


def are_numbers(array: Array) -> bool:
    """Returns whether vertices can keep their numbers."""
    return array.size == 0 or (array.dtype.kind in "iu" and bool(array.min() >= 0))


def by_name(vertices: Iterable[Hashable]) -> dict[str, Hashable]:
    """Returns vertices by the text that the Rust library knows them as."""
    names: dict[str, Hashable] = {}
    for vertex in dict.fromkeys(vertices):
        name = str(vertex)
        if not name.isprintable() or not name:
            raise ValueError(f"{name!r} cannot be the name of a vertex")
        if names.setdefault(name, vertex) != vertex:
            raise ValueError(f"the vertices {names[name]!r} and {vertex!r} have the same name; give them one type")
    return names


def vertex_array(given: Iterable[Any]) -> Array:
    """Returns vertices as an array of integers, or else of objects. Floats must be whole numbers."""
    array = np.asarray(given) if hasattr(given, "dtype") else np.fromiter(given, dtype=object)
    if array.dtype.kind in "iu":
        return array
    if array.dtype.kind == "f":
        # From this number on, a float may have been rounded.
        limit = 2.0 ** (np.finfo(array.dtype).nmant + 1)
        if not np.all((np.abs(array) < limit) & (array == np.trunc(array))):
            raise ValueError("a vertex is missing, or is a float that is not whole or may have been rounded")
        return array.astype(np.int64)
    vertices = np.fromiter(map(plain_vertex, array.tolist()), dtype=object, count=len(array))
    is_number = (type(vertex) is int and 0 <= vertex < 2**64 for vertex in vertices)
    return vertices.astype(np.uint64) if all(is_number) else vertices


def plain_vertex(vertex: Any) -> Any:
    """Returns a vertex as an object of Python, and not of numpy."""
    if vertex is None or type(vertex).__name__ in ("NAType", "NaTType"):
        raise ValueError("a vertex is missing")
    if isinstance(vertex, float | np.floating):
        return vertex_array(np.array([vertex])).item()
    return vertex.item() if isinstance(vertex, np.generic) else vertex


def read_edges(graph: Any, columns: Columns | None = None) -> Edges:
    """Returns the edges of a networkx graph, a frame, a matrix, an `edge_index` or pairs."""
    if hasattr(graph, "iloc") and hasattr(graph, "columns"):
        return frame_edges(graph, columns)
    if columns is not None:
        raise TypeError("columns are for files and data frames")
    if hasattr(graph, "nodes") and hasattr(graph, "edges"):
        return read_edges(iter(graph.edges()))._replace(vertices=vertex_array(iter(graph.nodes)))
    if hasattr(graph, "edge_index"):
        ones, others = as_array(graph.edge_index)
        return with_ends(ones, others, range(graph.num_nodes))
    if hasattr(graph, "tocoo"):
        return matrix_edges(graph)
    array = as_array(graph)
    if array.size == 0:
        return with_ends([], [])
    if array.ndim == 2 and array.shape[1] == 2:
        return with_ends(*array.T)
    if array.ndim == 2 and array.shape[0] == 2:
        return with_ends(*array)
    if is_adjacency_matrix(array):
        return matrix_edges(array)
    raise ValueError(f"edges are an array with two columns or two rows, or a square matrix, not of shape {array.shape}")


def as_array(given: Any) -> Array:
    """Returns an array, a tensor or rows as an array. Each vertex of a row keeps its type."""
    if hasattr(given, "detach"):
        return np.asarray(given.detach().cpu())
    if hasattr(given, "__array__"):
        return np.asarray(given)
    if isinstance(given, str | bytes | Mapping) or not isinstance(given, Iterable):
        raise TypeError(f"edges are a graph, a data frame, a matrix or pairs, not {type(given).__name__}")
    rows = list(given)
    if any(isinstance(row, str) or not isinstance(row, Sequence | np.ndarray) for row in rows):
        raise ValueError("edges are pairs of vertices, or an array with two columns")
    # networkx adds the attributes of an edge to its ends.
    rows = [row[:2] if len(row) == 3 and isinstance(row[2], dict) else row for row in rows]
    if any(len(row) != len(rows[0]) for row in rows):
        raise ValueError("edges are pairs of vertices, but these have different lengths")
    return np.fromiter((vertex for row in rows for vertex in row), dtype=object).reshape(
        len(rows) or 1, -1 if rows else 0
    )


def with_ends(ones: Iterable[Any], others: Iterable[Any], vertices: Iterable[Any] = ()) -> Edges:
    """Returns the edges with these ends."""
    return Edges(vertex_array(ones), vertex_array(others), vertex_array(vertices))


def is_adjacency_matrix(array: Array) -> bool:
    """Returns whether an array is a matrix of edges. One of three rows could also be three edges with weights."""
    if array.ndim != 2 or array.shape[0] != array.shape[1]:
        return False
    is_undirected = bool((array == array.T).all() and not array.diagonal().any())
    return is_undirected or (len(array) > 3 and bool(((array == 0) | (array == 1)).all()))


def matrix_edges(matrix: Any) -> Edges:
    """Returns an edge for each entry other than 0."""
    height, width = matrix.shape
    if height != width:
        raise ValueError(f"an adjacency matrix is square, not of shape {matrix.shape}")
    ones, others = matrix.nonzero()
    return with_ends(ones, others, np.arange(height))


def frame_edges(frame: Any, columns: Columns | None) -> Edges:
    """Returns the edges of a frame that has one in each row, or that is an adjacency matrix."""
    titles = list(frame.columns)
    if columns is not None:
        one, other = column_pair(columns)
        if one not in titles or other not in titles:
            raise ValueError(f"there are no columns {one!r} and {other!r}; the frame has {titles}")
        return with_ends(frame[one], frame[other])
    if len(titles) > 2 and titles == list(frame.index) and is_adjacency_matrix(frame.to_numpy()):
        ones, others, _ = matrix_edges(frame.to_numpy())
        vertices = vertex_array(titles)
        return Edges(vertices[ones], vertices[others], vertices)
    if len(frame) == 2 and len(titles) > 3 and titles == list(range(len(titles))):
        return with_ends(*frame.to_numpy())
    found = [0, 1] if len(titles) == 2 else _native.find_columns(list(map(str, titles)))
    if found is None:
        raise ValueError(f"cannot tell which two of {titles} are the ends of an edge; choose them with columns=")
    return with_ends(frame.iloc[:, found[0]], frame.iloc[:, found[1]])


def column_pair(columns: Columns) -> tuple[Hashable, Hashable]:
    """Returns two columns, which may also be given as `"from,to"`."""
    pair = columns.split(",") if isinstance(columns, str) else columns
    if len(pair) != 2:
        raise ValueError(f"columns are the two with the ends of an edge, not {columns!r}")
    return pair[0], pair[1]


def file_columns(columns: Columns | None) -> tuple[str, str] | None:
    """Returns the columns of a file as the Rust library takes them."""
    if columns is None:
        return None
    one, other = column_pair(columns)
    return str(one), str(other)


def read_vertices(vertices: Any) -> tuple[_native.VertexList, dict[str, Hashable]]:
    """Returns declared vertices, and each by its name unless they come from a file or are numbers."""
    if isinstance(vertices, str | PathLike):
        return result(_native.VertexList.read(Path(vertices))), {}
    workers: Iterable[Any] | None = None
    if hasattr(vertices, "columns"):
        titles = [title for title in vertices.columns if str(title).lower() != "worker"]
        workers = next((vertices[title] for title in vertices.columns if title not in titles), None)
        vertices = vertices[titles[0]] if titles else vertices.index
    elif isinstance(vertices, dict):
        vertices, workers = vertices.keys(), vertices.values()
    elif hasattr(vertices, "iloc") and str(vertices.name).lower() == "worker":
        vertices, workers = vertices.index, vertices
    array = vertex_array(vertices)
    names = by_name(array.tolist())
    if len(names) < len(array):
        raise ValueError("a vertex is declared twice")
    owners = [None] * len(names) if workers is None else list(map(str, vertex_array(workers).tolist()))
    return _native.VertexList(list(zip(names, owners, strict=True))), {} if are_numbers(array) else names


def read_groups(graph: _native.Partition, groups: Any, by: str | None) -> tuple[_native.Groups, dict[str, Hashable]]:
    """Returns the groups of a graph's vertices, and each group by its name unless they come from a file."""
    if isinstance(groups, str | PathLike):
        return result(_native.Groups.read(graph, Path(groups), by)), {}
    if by is not None or hasattr(groups, "columns") or not hasattr(groups, "items"):
        raise TypeError("groups is a file, whose column `by` may name, or a dictionary or Series from vertex to group")
    entries = list(groups.items())
    vertices, labels = (vertex_array(entry[column] for entry in entries).tolist() for column in (0, 1))
    pairs = list(zip(map(str, vertices), map(str, labels), strict=True))
    return _native.Groups(graph, pairs), by_name(labels)
