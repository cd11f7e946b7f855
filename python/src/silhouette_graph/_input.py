"""Graphs and lists of vertices as other libraries hold them. None of these libraries is imported."""

import re
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence, Sized
from collections.abc import Set as AbstractSet
from os import PathLike
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

import numpy as np
import numpy.typing as npt

from silhouette_client import _native
from silhouette_client._progress import result

from .errors import warn

File: TypeAlias = str | PathLike[str]
Columns: TypeAlias = tuple[Hashable, Hashable] | list[Hashable] | str
Array: TypeAlias = npt.NDArray[Any]
Declared: TypeAlias = _native.VertexList | None

WEIGHTED_EDGE = 3
"""An edge with a weight has this many columns."""

WIDE_EDGE = 5
"""As in a file, rows of up to this many columns are usually edges, even if there are only a few."""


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
        if not name or re.search(r"[\x00-\x1f\x7f-\x9f]", name):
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


def is_missing(value: Any) -> bool:
    """Returns whether a value is what Python, numpy or pandas has for an empty cell."""
    is_nan = isinstance(value, float | np.floating) and bool(np.isnan(value))
    return value is None or is_nan or type(value).__name__ in ("NAType", "NaTType")


def plain_vertex(vertex: Any) -> Any:
    """Returns a vertex as an object of Python, and not of numpy."""
    if is_missing(vertex):
        raise ValueError("a vertex is missing")
    if isinstance(vertex, float | np.floating):
        return vertex_array(np.array([vertex])).item()
    return vertex.item() if isinstance(vertex, np.generic) else vertex


def read_edges(graph: Any, columns: Columns | None = None, declared: Declared = None) -> Edges:
    """Returns the edges of a networkx graph, a frame, a matrix, an `edge_index`, rows or a dictionary of neighbours."""
    if hasattr(graph, "columns") and (hasattr(graph, "iloc") or hasattr(graph, "get_column")):
        return frame_edges(graph, columns, declared)
    is_graph = hasattr(graph, "nodes") and hasattr(graph, "edges")
    # The `edges` of a networkx graph are a mapping too.
    is_lists = isinstance(graph, Mapping) and not isinstance(graph, AbstractSet)
    if not (is_graph or is_lists or hasattr(graph, "edge_index") or hasattr(graph, "tocoo")):
        return array_edges(graph, columns, declared)
    if columns is not None:
        raise TypeError("columns are for files, data frames and rows")
    if is_graph:
        ones, others = as_array(iter(graph.edges())).reshape(-1, 2).T
        return with_ends(ones, others, iter(graph.nodes))
    if hasattr(graph, "edge_index"):
        ones, others = as_array(graph.edge_index)
        return with_ends(ones, others, range(graph.num_nodes))
    return matrix_edges(graph) if hasattr(graph, "tocoo") else neighbour_edges(graph)


def neighbour_edges(lists: Mapping[Any, Any]) -> Edges:
    """Returns the edges of a dictionary from each vertex to its neighbours."""
    if any(isinstance(others, str | bytes) or not isinstance(others, Iterable) for others in lists.values()):
        raise TypeError("a dictionary has a list of neighbours for each vertex")
    pairs = [(vertex, other) for vertex, others in lists.items() for other in others]
    edges = with_ends((one for one, _ in pairs), (other for _, other in pairs), iter(lists))
    # A dictionary of columns, as a frame is made from, has lists of one length, in which no key occurs.
    lengths = {len(others) for others in lists.values() if isinstance(others, Sized)}
    if len(lists) > 1 and len(lengths) == 1 and not any(other in lists for _, other in pairs):
        key = next(iter(lists))
        warn([f"the keys, such as {key!r}, were read as vertices; if they are not, pass a data frame or pairs"])
    return edges


def array_edges(given: Any, columns: Columns | None, declared: Declared) -> Edges:
    """Returns the edges of an array or of rows: one in each row, one in each column, or an adjacency matrix."""
    given = list(given) if isinstance(given, Iterator) else given
    array = as_array(given)
    if array.size == 0:
        return with_ends([], [])
    shapes = f"edges are an array with two columns or two rows, or a square matrix, not of shape {array.shape}"
    if array.shape == (2, 1):
        return with_ends(*array)
    if array.ndim != 2 or array.shape[1] < 2:
        raise ValueError(shapes)
    height, width = array.shape
    if columns is None and width > 2:
        has_tuples = height == 2 and all(isinstance(row, tuple) for row in given)
        if height == 2 and is_edge_index(array, (1, 2), has_tuples=has_tuples):
            return with_ends(*array)
        if is_adjacency_matrix(array):
            return matrix_edges(array)
        if (width > WIDE_EDGE and width >= height) or bool(((array == 0) | (array == 1)).all()):
            raise ValueError(f"{shapes}; to read an edge from each row, pass columns=(1, 2)")
    ones, others, doubts = choose_ends([], list(array.T), file_columns(columns), declared)
    edges = with_ends(ones, others)
    warn(doubts)
    return edges


def is_edge_index(array: Array, first: tuple[int, int], *, has_tuples: bool = False) -> bool:
    """Returns whether two rows have an edge in each column. Warns if they could also be two edges with weights.

    `first` is what the caller calls the first two columns. Tuples are usually edges.
    """
    if array.shape[1] > WIDE_EDGE:
        return True
    if any(len({as_text(cell).lstrip("-").isdigit() for cell in row}) > 1 for row in array):
        return False
    if has_tuples:
        warn([f"each of the two rows was read as an edge; if that is right, pass columns={first}"])
    else:
        warn([f"each column was read as an edge; if each of the two rows is one instead, pass columns={first}"])
    return not has_tuples


def choose_ends(
    titles: list[Hashable], columns: Sequence[Any], chosen: tuple[str, str] | None, declared: Declared
) -> tuple[Array, Array, list[str]]:
    """Returns the two columns with the ends of an edge, and the doubts about them, as the reader of files does."""
    first = (np.asarray(column[: _native.CHECKED_ROWS]).tolist() for column in columns)
    rows = [list(map(as_text, row)) for row in zip(*first, strict=True)]
    (one, other), doubts = _native.choose_columns(list(map(str, titles)), rows, chosen, declared)

    def by_title(advice: re.Match[str]) -> str:
        return f"columns={tuple(titles[int(number) - 1] if titles else int(number) for number in advice.groups())}"

    doubts = [re.sub(r"--columns (\d+),(\d+)", by_title, doubt) for doubt in doubts]
    return np.asarray(columns[one]), np.asarray(columns[other]), doubts


def as_text(value: Any) -> str:
    """Returns a value as a file would have it."""
    if is_missing(value):
        return ""
    return str(int(value) if isinstance(value, float | np.floating) and float(value).is_integer() else value)


def as_array(given: Any) -> Array:
    """Returns an array, a tensor or rows as an array. Each vertex of a row keeps its type."""
    if hasattr(given, "detach"):
        return np.asarray(given.detach().cpu())
    if hasattr(given, "__array__"):
        return np.asarray(given)
    if isinstance(given, str | bytes) or not isinstance(given, Iterable):
        raise TypeError(f"edges are a graph, a data frame, a matrix, pairs or a dictionary, not {type(given).__name__}")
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
    """Returns whether an array is a matrix of edges. A small one could also be edges with weights."""
    if array.ndim != 2 or array.shape[0] != array.shape[1] or not has_only_numbers(array):
        return False
    has_no_loops, zeros = not array.diagonal().any(), array == 0
    if len(array) <= WEIGHTED_EDGE:
        return bool(has_no_loops and (array == array.T).all())
    return bool(has_no_loops or (zeros | (array == 1)).all() or (3 * zeros.sum() > array.size))


def has_only_numbers(array: Array) -> bool:
    """Returns whether an array has nothing but numbers, whatever its type."""
    return array.dtype.kind in "biuf" or all(isinstance(value, int | float | np.number) for value in array.flat)


def matrix_edges(matrix: Any) -> Edges:
    """Returns an edge for each entry other than 0."""
    height, width = matrix.shape
    if height != width:
        raise ValueError(f"an adjacency matrix is square, not of shape {matrix.shape}")
    ones, others = matrix.nonzero()
    return with_ends(ones, others, np.arange(height))


def frame_edges(frame: Any, columns: Columns | None, declared: Declared) -> Edges:
    """Returns the edges of a frame of pandas or polars that has one in each row, or that is an adjacency matrix."""
    titles, chosen = list(frame.columns), None
    if columns is not None:
        pair = column_pair(columns)
        if any(title not in titles for title in pair):
            raise ValueError(f"there are no columns {pair[0]!r} and {pair[1]!r}; the frame has {titles}")
        if not len(frame):
            return with_ends([], [])
        chosen = str(titles.index(pair[0]) + 1), str(titles.index(pair[1]) + 1)
    elif len(titles) < 2:
        raise ValueError(f"edges are a frame with two columns or more, not {titles}")
    elif (edges := frame_matrix_edges(frame)) is not None:
        return edges
    elif (
        len(frame) == 2
        and len(titles) > WEIGHTED_EDGE
        and titles == list(range(len(titles)))
        and is_edge_index(frame.to_numpy(), (0, 1))
    ):
        return with_ends(*frame.to_numpy())
    series = frame.get_columns() if hasattr(frame, "get_column") else [column for _, column in frame.items()]
    if hasattr(frame, "iloc"):
        # Without this, a column of integers with an empty cell would become floats, and could lose digits.
        series = [column.to_numpy(None if isinstance(column.dtype, np.dtype) else object) for column in series]
    ones, others, doubts = choose_ends(titles, series, chosen, declared)
    # As in a file, a row with only one end has a vertex without an edge.
    has_one, has_other = is_present(ones), is_present(others)
    lone = [*ones[~has_other].tolist(), *others[~has_one].tolist()]
    edges = with_ends(ones[has_one & has_other], others[has_one & has_other], lone)
    warn(doubts)
    return edges


def is_present(column: Array) -> npt.NDArray[np.bool_]:
    """Returns for each cell whether it has a value."""
    if column.dtype.kind == "O":
        return np.fromiter((not is_missing(value) for value in column), dtype=bool, count=len(column))
    return np.asarray(column == column)


def frame_matrix_edges(frame: Any) -> Edges | None:
    """Returns the edges of a frame that is an adjacency matrix. Its rows may be in another order than its columns."""
    titles = list(frame.columns)
    if len(titles) != len(frame):
        return None
    if not hasattr(frame, "iloc"):
        return matrix_edges(frame.to_numpy()) if len(titles) > 2 and is_adjacency_matrix(frame.to_numpy()) else None
    # A CSV file gives numbers in the index, and text in the titles.
    positions = {str(title): position for position, title in enumerate(titles)}
    if set(map(str, frame.index)) != set(positions) or len(positions) < len(titles):
        return None
    matrix = frame.to_numpy()[:, [positions[str(vertex)] for vertex in frame.index]]
    if not has_only_numbers(matrix):
        return None
    # Every frame of edges without titles has such numbers.
    if titles == list(frame.index) == list(range(len(titles))) and len(titles) <= WIDE_EDGE:
        if len(titles) == 2:
            return None
        if not is_adjacency_matrix(matrix):
            warn(["each row of this square frame was read as an edge; if it is an adjacency matrix, pass a sparse one"])
            return None
    ones, others, _ = matrix_edges(np.nan_to_num(matrix.astype(float)))
    vertices = vertex_array(frame.index)
    return Edges(vertices[ones], vertices[others], vertices)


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
        titles = list(vertices.columns)
        found = [title for title in titles if has_workers(title, vertices[title], is_first=title == titles[0])]
        found.sort(key=lambda title: str(title).lower() != "worker")
        workers, titles = vertices[found[0]] if found else None, [title for title in titles if title not in found[:1]]
        vertices = vertices[titles[0]] if titles else vertices.index
    elif isinstance(vertices, dict):
        vertices, workers = vertices.keys(), vertices.values()
    elif hasattr(vertices, "iloc") and has_workers(vertices.name, vertices, is_first=True):
        vertices, workers = vertices.index, vertices
    array = vertex_array(vertices)
    names = by_name(array.tolist())
    if len(names) < len(array):
        raise ValueError("a vertex is declared twice")
    owners = [None] * len(names) if workers is None else list(map(str, vertex_array(workers).tolist()))
    return _native.VertexList(list(zip(names, owners, strict=True))), {} if are_numbers(array) else names


def has_workers(title: Hashable, column: Any, *, is_first: bool) -> bool:
    """Returns whether a column has workers. A first one with a title such as `site` may also have the vertices."""
    is_certain = str(title).lower() == "worker"
    return is_certain or (
        _native.VertexList.is_worker_title(str(title)) and (not is_first or len(set(column)) < len(column))
    )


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
