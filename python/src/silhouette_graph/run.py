"""One worker of a run, which several workers compute together."""

from collections.abc import Iterable
from concurrent.futures import Future
from types import TracebackType
from typing import Self, TypeVar, Unpack

import numpy as np
import numpy.typing as npt

from silhouette_client import Client, ConnectionOptions, _native
from silhouette_client import connect as connect_client
from silhouette_client._progress import result_shown

from .partition import Epsilon, Partition, exact
from .results import Degrees, DenseSubgraph, Neighbours, VertexValues

ResultT = TypeVar("ResultT")


def connect(
    endpoints: str | Iterable[str] | None = None,
    *,
    run: str,
    worker: str,
    workers: int,
    queries: int | None = None,
    **options: Unpack[ConnectionOptions],
) -> "Run":
    """Takes part in a run over a cluster.

    Args:
        endpoints: Client addresses of nodes, as `silhouette_client.connect` takes them.
        run: The name of the run: the same for all workers, and a new one for each run.
        worker: A name that no other worker of the run has.
        workers: The number of workers. Each call waits for all of them.
        queries: Reads neighbours by this many private queries for each vertex, instead of downloading all values. That
            takes less traffic for a worker with one or a few vertices in a large graph.
        **options: Timeout and credentials, as `silhouette_client.connect` takes them.

    >>> import silhouette_graph as sg
    >>> graph = sg.Partition.from_edges([(1, 2), (2, 3), (3, 1), (3, 4)], budget=1000)
    >>> with sg.connect(run="friends-1", worker="worker-0", workers=1) as run:
    ...     run.core_numbers(graph, epsilon=1000).to_pandas()
    vertex
    1    2
    2    2
    3    2
    4    1
    Name: value, dtype: int64
    """
    client = connect_client(endpoints, **options)
    progress = _native.Progress()
    joined = _native.Run.join(client._native, run, worker, workers, queries, progress)
    return Run(joined, run, progress, client)


def in_memory(run: str = "run") -> "Run":
    """Returns a run of one worker that has the whole graph. It takes no cluster.

    >>> import silhouette_graph as sg
    >>> graph = sg.Partition.from_edges([(1, 2), (1, 3), (1, 4)], budget=1000)
    >>> sg.in_memory().degrees(graph, epsilon=1000).value
    array([3, 1, 1, 1])
    """
    return Run(_native.Run.alone(run), run, _native.Progress(), None)


def whole_numbers(values: npt.ArrayLike) -> list[int]:
    """Returns values that noise can be added to."""
    numbers = np.asarray(values)
    if numbers.dtype.kind not in "iu":
        raise TypeError(f"values that get noise are whole numbers, not {numbers.dtype}")
    whole: list[int] = numbers.tolist()
    return whole


class Run:
    """A worker's access to a run; made by `connect` or `in_memory`.

    Each algorithm is a call that all workers make with the same arguments but their own partition. `epsilon` is what
    the call costs an edge over both of its ends; the partition's ledger accounts for it. A worker that failed may make
    the same call again: it publishes the same values, for the same cost.
    """

    def __init__(self, run: _native.Run, name: str, progress: _native.Progress, client: Client | None) -> None:
        self._native, self._name, self._progress, self._client = run, name, progress, client

    def degrees(self, graph: Partition, *, epsilon: Epsilon) -> Degrees:
        """Publishes noisy degrees. They also give the number of edges, and how many vertices have which degree."""
        return self._result(self._native.degrees(graph._native, exact(epsilon)))

    def core_numbers(self, graph: Partition, *, epsilon: Epsilon, releases: int = 2) -> VertexValues:
        """Estimates core numbers of the partition's vertices, for their owner.

        They follow from the exact neighbours, so **they are not private**: they reveal edges to their readers. A
        second release makes them a little better.
        """
        return self._result(self._native.core_numbers(graph._native, exact(epsilon), releases))

    def published_core_numbers(self, graph: Partition, *, epsilon: Epsilon) -> VertexValues:
        """Publishes estimated core numbers of all vertices, which are private and less exact."""
        return self._result(self._native.published_core_numbers(graph._native, exact(epsilon)))

    def low_out_degree_order(self, graph: Partition, *, epsilon: Epsilon) -> npt.NDArray[np.uint64]:
        """Publishes an order of all vertices in which each has few neighbours behind it."""
        return self._result(self._native.low_out_degree_order(graph._native, exact(epsilon)))

    def densest_subgraph(self, graph: Partition, *, epsilon: Epsilon) -> DenseSubgraph:
        """Publishes a subgraph that is about as dense as the densest one."""
        return self._result(self._native.densest_subgraph(graph._native, exact(epsilon)))

    def triangles(self, graph: Partition, *, epsilon: Epsilon) -> float:
        """Publishes an estimate of the number of triangles, in a graph of up to 32,768 vertices."""
        return self._result(self._native.triangles(graph._native, exact(epsilon)))

    def release(
        self, graph: Partition, round: str, values: npt.ArrayLike, *, epsilon: Epsilon, sensitivity: int = 1
    ) -> _native.Private:
        """Adds noise to values for an algorithm of your own, and accounts for what they cost.

        Args:
            graph: The partition.
            round: A name for the values, which this run has not used.
            values: A whole number for each of the partition's vertices. It may depend on the neighbours of its own
                vertex, and on what is public.
            epsilon: What an edge costs over both of its ends.
            sensitivity: By how much one edge more or less in a vertex's list can change its value at most. **The
                privacy of the edges depends on this being right.**

        Here each vertex learns how many of its neighbours have more neighbours than itself:

        >>> import silhouette_graph as sg
        >>> graph, run = sg.Partition.from_edges([(1, 2), (1, 3), (1, 4), (2, 3)], budget=1000), sg.in_memory()
        >>> run.publish(graph, run.release(graph, "degrees", graph.degrees, epsilon=1000))
        >>> neighbours = run.neighbours(graph, "degrees")
        >>> [int((others > own).sum()) for own, others in zip(graph.degrees, neighbours)]
        [0, 1, 1, 1]
        """
        return self._result(
            self._native.release(graph._native, round, whole_numbers(values), sensitivity, exact(epsilon))
        )

    def publish(self, graph: Partition, values: _native.Private) -> None:
        """Publishes what `release` returned. Nothing else can be published."""
        self._result(self._native.publish(graph._native, values))

    def neighbours(self, graph: Partition, round: str) -> Neighbours:
        """Reads what the neighbours of each vertex have published, once all workers have."""
        return self._result(self._native.neighbours(graph._native, round))

    def all(self, graph: Partition, round: str) -> VertexValues:
        """Reads what all vertices have published, once all workers have."""
        return self._result(self._native.all(graph._native, round))

    def _result(self, call: Future[ResultT]) -> ResultT:
        return result_shown(call, self._progress, self._name, "workers")

    def close(self) -> None:
        """Closes the connections."""
        if self._client:
            self._client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        place = f"over {self._client}" if self._client else "in memory"
        return f"<silhouette_graph.Run {self._name} {place}>"
