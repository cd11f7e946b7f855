"""Graphs as other libraries hold them. None of these libraries is imported."""

import re
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence, Sized
from collections.abc import Set as AbstractSet
from os import PathLike
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from silhouette_client import _native
from silhouette_client._progress import result

type File = str | PathLike[str]
type Columns = tuple[Hashable, Hashable] | list[Hashable] | str
type Array = npt.NDArray[Any]
type Declared = tuple[_native.VertexList, bool] | None
"""The declared vertices, and whether the edges are those of the whole graph."""

CORNER = 200
"""The shape of a square table, or of one with two rows, is judged by this many of its columns."""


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

    def both_ways(self) -> Edges:
        """Returns each edge in both directions."""
        ones, others = self.ones.tolist(), self.others.tolist()
        return with_ends([*ones, *others], [*others, *ones], self.vertices)

    def native(self, names: Mapping[str, Hashable]) -> _native.EdgeList:
        """Returns the edges for the Rust library, given what `names` has returned."""
        ones, others, vertices = self
        if names:
            indices = {vertex: index for index, vertex in enumerate(names.values())}
            ones, others = (np.array([indices[vertex] for vertex in ends.tolist()]) for ends in (ones, others))
            vertices = vertices[:0]
        ends = np.column_stack([ones.astype("<u8"), others.astype("<u8")]).tobytes()
        return result(_native.EdgeList.of_arrays(list(names) or None, vertices.astype("<u8").tobytes(), ends))


type Reading = tuple[Edges, list[str]]
"""Edges, and the doubts about how they were read."""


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


def with_index(given: Any) -> Any:
    """Returns an array of xarray as a Series or frame if it has labels, which numpy would drop."""
    has_labels = hasattr(given, "to_series") and hasattr(given, "dims") and set(given.dims) <= set(given.indexes)
    return given.to_pandas() if has_labels else given


def read_edges(graph: Any, columns: Columns | None = None, declared: Declared = None) -> Reading:
    """Returns the edges of a networkx graph, a frame, a matrix, an `edge_index`, rows or a dictionary of neighbours."""
    graph = with_index(graph)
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
        return with_ends(ones, others, iter(graph.nodes)), []
    if hasattr(graph, "edge_index"):
        ones, others = as_array(graph.edge_index)
        return with_ends(ones, others, range(graph.num_nodes)), []
    return (matrix_edges(graph), []) if hasattr(graph, "tocoo") else neighbour_edges(graph)


def is_undirected(graph: Any) -> bool:
    """Returns whether this is an undirected graph of networkx, or a view of its edges."""
    if hasattr(graph, "nodes") and hasattr(graph, "is_directed"):
        return not graph.is_directed()
    return type(graph).__name__ in ("EdgeView", "EdgeDataView", "MultiEdgeView", "MultiEdgeDataView")


def neighbour_edges(lists: Mapping[Any, Any]) -> Reading:
    """Returns the edges of a dictionary from each vertex to its neighbours."""
    if any(isinstance(others, str | bytes) or not isinstance(others, Iterable) for others in lists.values()):
        raise TypeError("a dictionary has a list of neighbours for each vertex")
    pairs = [(vertex, other) for vertex, others in lists.items() for other in others]
    edges = with_ends((one for one, _ in pairs), (other for _, other in pairs), iter(lists))
    # A dictionary of columns, as a frame is made from, has lists of one length, in which no key occurs.
    lengths = {len(others) for others in lists.values() if isinstance(others, Sized)}
    if len(lists) > 1 and len(lengths) == 1 and not any(other in lists for _, other in pairs):
        key = next(iter(lists))
        return edges, [f"the keys, such as {key!r}, were read as vertices; if they are not, pass a data frame or pairs"]
    return edges, []


def array_edges(given: Any, columns: Columns | None, declared: Declared) -> Reading:
    """Returns the edges of an array or of rows: one in each row, one in each column, or an adjacency matrix."""
    given = list(given) if isinstance(given, Iterator) else given
    array = as_array(given)
    if array.size == 0:
        return with_ends([], []), []
    if array.shape == (2, 1):
        return with_ends(*array), []
    if array.ndim != 2 or array.shape[1] < 2:
        raise ValueError(f"edges are an array with two columns or two rows, or a square matrix, not {array.shape}")
    # Tuples are usually edges.
    is_array = not isinstance(given, Sequence) or not all(isinstance(row, tuple) for row in given)
    shape, ends, doubts = find_shape([], array.T, file_columns(columns), declared, is_array=is_array)
    edges = matrix_edges(array) if shape == "matrix" else with_ends(*(array if shape == "columns" else array.T[ends]))
    return edges, doubts


def find_shape(
    column_names: list[Hashable],
    columns: Sequence[Array] | Array,
    chosen: tuple[str, str] | None,
    declared: Declared,
    *,
    is_array: bool = False,
) -> tuple[str, list[int], list[str]]:
    """Asks the reader of files whether a table has its edges in `"rows"` or `"columns"`, or is a `"matrix"`.

    Also returns the columns with the ends of each row's edge, and the doubts.
    """
    height, rows = len(columns[0]), _native.CHECKED_ROWS
    # A matrix may have a further column, with the names of its rows.
    margin = len(columns) - height
    if chosen is None and (height == 2 or margin in (0, 1)):
        rows, width = CORNER, CORNER + (margin == 1)
        column_names, columns = column_names[:width], columns[:width]
    cells = [list(map(as_text, row)) for row in zip(*(column[:rows].tolist() for column in columns), strict=True)]
    return _native.find_shape(list(map(str, column_names)), cells, is_array, chosen, declared)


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


def matrix_edges(matrix: Any) -> Edges:
    """Returns an edge for each entry other than 0."""
    height, width = matrix.shape
    if height != width:
        raise ValueError(f"an adjacency matrix is square, not of shape {matrix.shape}")
    ones, others = matrix.nonzero()
    return with_ends(ones, others, np.arange(height))


def frame_edges(frame: Any, columns: Columns | None, declared: Declared) -> Reading:
    """Returns the edges of a frame of pandas or polars that has one in each row, or that is an adjacency matrix."""
    column_names, chosen = list(frame.columns), None
    if columns is not None:
        pair = column_pair(columns)
        if any(column_name not in column_names for column_name in pair):
            raise ValueError(f"there are no columns {pair[0]!r} and {pair[1]!r}; the frame has {column_names}")
        chosen = str(column_names.index(pair[0]) + 1), str(column_names.index(pair[1]) + 1)
    elif len(column_names) < 2:
        raise ValueError(f"edges are a frame with two columns or more, not {column_names}")
    if not len(frame):
        return with_ends([], []), []
    if hasattr(frame, "iloc"):
        # Without this, a column of integers with an empty cell would become floats, and could lose digits.
        series = [
            column.to_numpy(None if isinstance(column.dtype, np.dtype) else object) for _, column in frame.items()
        ]
    else:
        series = [np.asarray(column) for column in frame.get_columns()]
    vertices = column_names[-len(frame) :]
    if chosen is None and (order := column_order(frame)) is not None:
        # As in the frame's CSV file, the index comes first.
        vertices = list(frame.index)
        column_names, series = ["", *vertices], [frame.index.to_numpy(), *(series[column] for column in order)]
    shape, ends, doubts = find_shape(column_names, series, chosen, declared)
    if shape == "matrix":
        edges = named_matrix_edges(series, vertices)
    elif shape == "columns":
        edges = with_ends(*np.array(series[int(column_names[0] == "") :], dtype=object).T)
    else:
        # As in a file, a row with only one end has a vertex without an edge.
        ones, others = (series[end] for end in ends)
        has_one, has_other = is_present(ones), is_present(others)
        lone = [*ones[~has_other].tolist(), *others[~has_one].tolist()]
        edges = with_ends(ones[has_one & has_other], others[has_one & has_other], lone)
    return edges, doubts


def is_present(column: Array) -> npt.NDArray[np.bool_]:
    """Returns for each cell whether it has a value."""
    if column.dtype.kind == "O":
        return np.fromiter((not is_missing(value) for value in column), dtype=bool, count=len(column))
    return np.asarray(column == column)


def column_order(frame: Any) -> list[int] | None:
    """Returns the column of each row, if the index has the same names as the columns and does not just count."""
    column_names = list(frame.columns)
    if (
        not hasattr(frame, "iloc")
        or len(column_names) != len(frame)
        or column_names == list(frame.index) == [*range(len(column_names))]
    ):
        return None
    # A CSV file gives numbers in the index, and text in the column names.
    positions, names = (
        {str(column_name): at for at, column_name in enumerate(column_names)},
        list(map(str, frame.index)),
    )
    return [positions[name] for name in names] if sorted(names) == sorted(positions) else None


def named_matrix_edges(columns: list[Array], vertices: list[Hashable]) -> Edges:
    """Returns the edges of a matrix whose columns are these vertices. A further first column may name its rows."""
    ones, others, _ = matrix_edges(
        np.array([np.where(is_present(column), column, 0) for column in columns[-len(vertices) :]], dtype=float).T
    )
    positions = {str(vertex): at for at, vertex in enumerate(vertices)}
    names = list(map(str, columns[0].tolist())) if len(columns) > len(vertices) else []
    if sorted(names) == sorted(positions):
        ones = np.array([positions[name] for name in names])[ones]
    array = vertex_array(vertices)
    return Edges(array[ones], array[others], array)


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
