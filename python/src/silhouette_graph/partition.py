"""A worker's partition of a graph."""

from collections.abc import Hashable, Iterable, Mapping
from decimal import Decimal
from os import PathLike
from pathlib import Path
from typing import Any, NamedTuple, Self

import numpy as np
import numpy.typing as npt

from silhouette_client import _native
from silhouette_client._progress import result

from ._input import Array, Columns, Edges, File, file_columns, is_undirected, read_edges, vertex_array
from ._labels import has_own_order, names_of, read_vertices, selected
from .epsilon import Epsilon, exact
from .errors import graph_error, settle, warn


class Release(NamedTuple):
    """A release that a ledger has accounted for."""

    run: str
    round: str
    epsilon: Decimal
    mechanism: str
    values: int
    time: str


class Saving(NamedTuple):
    """How partitions are saved."""

    budget: str | None
    replace: bool
    skip_undeclared: bool
    accept_doubts: bool

    @classmethod
    def of(cls, budget: Epsilon | None, replace: bool, skip_undeclared: bool, accept_doubts: bool) -> Self:
        """Checks the arguments of `Partition.create` and `split`."""
        if budget is None and not replace:
            raise TypeError("a new ledger needs a budget")
        return cls(None if budget is None else exact(budget), bool(replace), bool(skip_undeclared), bool(accept_doubts))


class Partition:
    """A worker's share of a graph: the neighbours of its vertices, and the ledger that tracks its privacy budget.

    It is read from a partition file, which `create` and `split` write, or from an edge list. An edge list is a whole
    graph for `in_memory` and `simulate`; it cannot spend a ledger on disk, since its vertices show its edges.

    Only one process can use a ledger at a time; `close` or the end of a `with` block unlocks it. A pickled copy reads
    the same files again, and opens the ledger when it first needs it.

    Args:
        path: The file.
        ledger: The ledger; by default the one beside the file. An edge list never picks up a partition's ledger.
        budget: The privacy budget of an edge list without a ledger. Spending is remembered until this process ends.
        columns: The two columns that hold the ends of an edge, by name or by number, counting from 1.
    """

    _opened: _native.Ledger | None
    _is_closed = False
    _doubts: list[str]
    """Why its edges may have been misread."""
    _refuses_lists = False
    """Whether it was made from a graph that has its own order of vertices."""

    def __init__(
        self, path: File, *, ledger: File | None = None, budget: Epsilon = 1, columns: Columns | None = None
    ) -> None:
        path = Path(path).absolute()
        self._source: tuple[Path, tuple[str, str] | None] | tuple[Edges, int] = (path, file_columns(columns))
        self._names: Mapping[str, Hashable] = {}
        doubts = self._load()
        self._doubts = [f"{path.name}: {doubt}" for doubt in doubts or ()]
        warn(self._doubts)
        beside = path.with_suffix(".ledger") if doubts is None else _native.Ledger.of_edge_list(path)
        self._use_ledger(ledger or beside, budget)
        if ledger or (beside and beside.exists()):
            self._ledger()

    @classmethod
    def from_edges(
        cls,
        edges: Any,
        *,
        vertices: Iterable[Hashable] = (),
        ledger: File | None = None,
        budget: Epsilon = 1,
        columns: Columns | None = None,
        accept_doubts: bool = False,
    ) -> Self:
        """Returns a whole graph, for `in_memory`, `simulate` and `split`.

        **Rows of a matrix and numbers of vertices must come from the public vertex list**, as with
        `nx.adjacency_matrix(G, nodelist=people)`. Without `nodelist`, networkx numbers vertices in the order of their
        first edge. So does `pandas.factorize` on a column of edges, and an `edge_index` that was made with either.
        Such numbers reveal edges despite the noise, even with `vertices=range(n)`, and the library cannot detect them.

        Args:
            edges: A networkx graph, a data frame, a matrix, an `edge_index`, rows that begin with the two ends of an
                edge, or a dictionary of neighbours. Vertices may be numbers or any objects with distinct names, and
                results contain the same objects.
            vertices: Vertices to include even if they have no edges. If you list every vertex of the graph, the
                vertices count as declared.
            ledger: An existing ledger. `create` makes a new one.
            budget: The privacy budget, if there is no ledger. Spending is remembered until this process ends.
            columns: The two columns that hold the ends of an edge. Give column names for a data frame, and column
                numbers, counting from 1, for rows.
            accept_doubts: Uses edges that look misread although there is a `ledger`. Without one, they only warn.
        """
        (found, doubts), given = read_edges(edges, columns), selected(vertices)
        found = found._replace(vertices=vertex_array([*given.tolist(), *found.vertices.tolist()]))
        partition = cls.__new__(cls)
        partition._source, partition._names = (found, len(set(given.tolist()))), found.names()
        partition._doubts = doubts + (partition._load() or [])
        settle(partition._doubts, accept=accept_doubts or ledger is None)
        partition._refuses_lists = has_own_order(edges)
        partition._use_ledger(ledger, budget)
        partition._ledger()
        return partition

    @classmethod
    def create(
        cls,
        path: File,
        edges: Any,
        *,
        vertices: Any,
        worker: str | None = None,
        own: Iterable[Hashable] | None = None,
        budget: Epsilon | None = None,
        columns: Columns | None = None,
        replace: bool = False,
        skip_undeclared: bool = False,
        accept_doubts: bool = False,
    ) -> Self:
        """Writes the partition and the ledger of a party that knows only its own edges, and returns the partition.

        Calling it again with the same arguments opens what it wrote: the ledger keeps what it has spent.

        **Rows of a matrix and numbers of vertices must come from the public vertex list**, as with
        `nx.adjacency_matrix(G, nodelist=people)`. Otherwise they reveal edges; see `Partition.from_edges`.

        Args:
            path: The file to write the partition to. The ledger is made beside it.
            edges: All edges of the party's vertices, both outgoing and incoming: a file, or what `from_edges` takes.
            vertices: The public vertices of all parties: a file, an iterable, a dictionary from each vertex to its
                worker, or a frame with a column of vertices and one named `worker`.
            worker: Your worker's name. The partition gets the vertices that `vertices` assigns to it.
            own: Your own vertices, as an alternative to `worker`. A Series or dictionary may mark them with `True`.
            budget: The privacy budget: the total epsilon that all runs together may spend. It is needed unless
                `replace` is given, and cannot be changed.
            columns: The two columns that hold the ends of an edge, if the column names do not make that clear.
            replace: Replaces the partition after edges or vertices have changed. The ledger keeps what it has spent.
            skip_undeclared: Skips edges to vertices that are not listed in `vertices`.
            accept_doubts: Uses the edges as they were read, although they look misread or incomplete.

        >>> import silhouette_graph as sg
        >>> people = {"alice": "north", "bob": "north", "carol": "south"}
        >>> sg.Partition.create("north.txt", [("alice", "carol")], vertices=people, worker="north", budget=1)
        <silhouette_graph.Partition of 2 of 3 vertices, spent 0 of 1>
        """
        if (worker is None) == (own is None) or isinstance(own, str):
            raise TypeError("give either worker, a name, or own, a list of vertices")
        saving = Saving.of(budget, replace, skip_undeclared, accept_doubts)
        declared, names = read_vertices(vertices)
        if worker is not None and str(worker) not in declared.workers:
            raise ValueError(f"the vertices have no worker {worker!r}; they have {declared.workers[:8]}")
        if isinstance(edges, str | PathLike):
            listed, doubts = result(_native.EdgeList.read_own(Path(edges), file_columns(columns), declared))
            doubts = [f"{edges}: {doubt}" for doubt in doubts]
        else:
            found, doubts = read_edges(edges, columns, (declared, False))
            # The order in which such a graph gives the ends must not look like an export of one direction.
            found = found.both_ways() if is_undirected(edges) else found
            listed = found.native(found.names())
        settle(doubts, accept=accept_doubts)
        owned = [] if own is None else names_of(selected(own))
        name = None if worker is None else str(worker)
        warn(result(_native.Partition.create(Path(path), listed, declared, name, owned, saving)))
        partition = cls(path)
        partition._names = names
        partition._label_vertices()
        partition._refuses_lists = has_own_order(edges)
        return partition

    def close(self) -> None:
        """Stops using the ledger. The graph can still be read, but the partition can neither spend nor show its budget.

        Another process can open the ledger once no other partition or running call of this process uses it.
        """
        self._is_closed, self._opened = True, None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _load(self) -> list[str] | None:
        """Reads the graph. Returns the doubts about an edge list, and `None` for a partition file."""
        if isinstance(self._source[0], Path):
            self._native, doubts = result(_native.Partition.open(*self._source, None))
        else:
            listed = self._source[0].native(self._names)
            self._native, doubts = result(_native.Partition.whole(listed, self._source[1])), listed.doubts
        self._label_vertices()
        return doubts

    def _label_vertices(self) -> None:
        self._numbers, names = self._native.all_vertices, self._native.names
        if self._names and names is None:
            names = list(map(str, self._numbers.tolist()))
        labels = (self._names.get(name, name) for name in names or ())
        self._labels = None if names is None else np.fromiter(labels, dtype=object, count=len(names))

    def _named(self, numbers: npt.NDArray[np.uint64]) -> Array:
        """Returns vertices as people know them."""
        return numbers if self._labels is None else self._labels[np.searchsorted(self._numbers, numbers)]

    def _use_ledger(self, path: File | None, budget: Epsilon) -> None:
        self._ledger_path = Path(path).absolute() if path else None
        self._budget = exact(budget)
        self._opened = None

    def _ledger(self) -> _native.Ledger:
        if self._is_closed:
            raise ValueError("this partition is closed; open it again to use its ledger")
        path = self._ledger_path
        if self._opened is None and path is not None and not path.exists():
            raise graph_error("LEDGER_MISSING", f"{path} does not exist; move the partition's ledger there")
        self._opened = self._opened or (_native.Ledger.open(path) if path else _native.Ledger.in_memory(self._budget))
        return self._opened

    def _spending(self, epsilon: Epsilon) -> tuple[_native.Partition, _native.Ledger, str]:
        """Returns what a call that costs `epsilon` needs."""
        return self._native, self._ledger(), exact(epsilon)

    @property
    def vertices(self) -> Array:
        """The vertices of this worker, in the order of their numbers or names."""
        return self._named(self._native.vertices)

    @property
    def all_vertices(self) -> Array:
        """The vertices of the whole graph, which are public."""
        return self._named(self._native.all_vertices)

    @property
    def edges(self) -> int:
        """The exact number of edges that this worker knows."""
        return self._native.edges

    @property
    def degrees(self) -> npt.NDArray[np.int64]:
        """The exact number of neighbours of each vertex."""
        return self._native.degrees

    @property
    def neighbours(self) -> list[Array]:
        """The neighbours of each vertex, in order."""
        degrees = self.degrees
        return np.split(self._named(self._native.neighbours), np.cumsum(degrees)[:-1]) if len(degrees) else []

    @property
    def budget(self) -> Decimal:
        """The privacy budget: the total epsilon that may be spent on an edge, counting both of its ends."""
        return Decimal(self._ledger().budget)

    @property
    def spent(self) -> Decimal:
        """The epsilon that has been spent so far."""
        return Decimal(f"{sum((release.epsilon for release in self.releases), Decimal()).normalize():f}")

    @property
    def releases(self) -> list[Release]:
        """All releases that the ledger was charged for, in order."""
        return [
            Release(run, round, Decimal(epsilon), mechanism, values, time)
            for run, round, epsilon, mechanism, values, time in self._ledger().releases
        ]

    def __getstate__(self) -> dict[str, Any]:
        kept = "_source", "_names", "_ledger_path", "_budget", "_doubts", "_refuses_lists"
        return {name: getattr(self, name) for name in kept}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state, _opened=None)
        self._load()

    def __copy__(self) -> Self:
        # A copy within this process spends from the same ledger, even if that is in memory.
        copy = object.__new__(type(self))
        vars(copy).update(vars(self))
        return copy

    def __repr__(self) -> str:
        is_open = self._opened or not (self._ledger_path or self._is_closed)
        spent = f"spent {self.spent} of {self.budget}" if is_open else "without an open ledger"
        return f"<silhouette_graph.Partition of {len(self.degrees)} of {len(self._numbers)} vertices, {spent}>"


def whole_graph(
    graph: Any, columns: Columns | None, declared: _native.VertexList | None = None, *, accept_doubts: bool = True
) -> _native.Partition:
    """Reads a file or what `from_edges` takes, which must have the whole graph. No ledger is opened."""
    if isinstance(graph, Partition):
        whole, doubts = graph._native, graph._doubts
    elif isinstance(graph, str | PathLike):
        whole, of_file = result(_native.Partition.open(Path(graph), file_columns(columns), declared))
        doubts = [f"{Path(graph).name}: {doubt}" for doubt in of_file or ()]
    else:
        found, doubts = read_edges(graph, columns, None if declared is None else (declared, True))
        listed = found.native(found.names())
        whole = result(_native.Partition.whole(listed, 0))
        doubts += listed.doubts if declared is None else []
    settle(doubts, accept=accept_doubts)
    if len(whole.vertices) < len(whole.all_vertices):
        raise ValueError("this is only one partition of a graph; give the whole graph")
    return whole


def split(
    path: Any,
    workers: int | None = None,
    to: File = "parts",
    *,
    budget: Epsilon | None = None,
    vertices: Any = None,
    columns: Columns | None = None,
    replace: bool = False,
    skip_undeclared: bool = False,
    accept_doubts: bool = False,
) -> list[Path]:
    """Splits a whole graph into a partition file for each worker, each with a ledger beside it. Returns the files.

    **Rows of a matrix and numbers of vertices must come from the public vertex list**, as with
    `nx.adjacency_matrix(G, nodelist=people)`. Otherwise they reveal edges; see `Partition.from_edges`.

    Args:
        path: The graph: an edge list's file, or what `Partition.from_edges` takes.
        workers: The number of workers, unless `vertices` names them.
        to: A directory for the partitions and their ledgers.
        budget: The privacy budget: the total epsilon that all runs together may spend. It is needed unless `replace` is
            given, and cannot be changed.
        vertices: The public vertices, as `Partition.create` takes them. They are needed unless the graph is a
            partition with declared vertices, since vertices that are taken from the edges reveal who has an edge.
        columns: The two columns that hold the ends of an edge, if the column names do not make that clear.
        replace: Replaces the partitions in `to` after edges or vertices have changed. Ledgers keep what they have
            spent. If a vertex moves to another worker and its previous owner has spent more, the new owner inherits
            that spending.
        skip_undeclared: Skips edges to vertices that are not listed in `vertices`.
        accept_doubts: Uses the edges as they were read, although they look misread.
    """
    saving = Saving.of(budget, replace, skip_undeclared, accept_doubts)
    declared = None if vertices is None else read_vertices(vertices)[0]
    graph = whole_graph(path, columns, declared, accept_doubts=accept_doubts)
    named = len(declared.workers) if declared else 0
    if named and workers not in (None, named):
        raise ValueError(f"workers is {workers}, but the vertices have {named}")
    if not named and (workers is None or workers < 1):
        raise ValueError("workers is a number from 1, unless the vertices name them")
    files, warnings = result(graph.split(declared, workers, Path(to), saving))
    warn(warnings)
    return files
