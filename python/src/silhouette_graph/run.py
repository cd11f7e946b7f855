"""One worker of a run, which several workers compute together."""

from collections.abc import Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, Self, Unpack

from silhouette_client import ConnectionOptions, _native
from silhouette_client._progress import result_shown

from ._calls import Call, Calls, join
from ._input import Array
from ._steps import Numbers
from .epsilon import Epsilon
from .errors import warn
from .partition import Partition
from .results import (
    Centralities,
    CoreNumbers,
    Degrees,
    DenseSubgraph,
    Estimate,
    GroupEdges,
    Histogram,
    Neighbours,
    VertexValues,
)


def connect(
    endpoints: str | Iterable[str] | None = None,
    *,
    run: str,
    worker: str,
    workers: int | Sequence[str],
    queries: int | None = None,
    packed: bool = False,
    deadline: float | None = None,
    **options: Unpack[ConnectionOptions],
) -> Run:
    """Joins a run on a cluster.

    Args:
        endpoints: Client addresses of nodes, as `silhouette_client.connect` takes them.
        run: The name of the run: the same for all workers, and a new one for each run.
        worker: A name that no other worker of the run has.
        workers: The number of workers, or their names. Each call waits for all of them. After ten seconds, and then
            rarely, it names the missing ones in a warning of the logger `silhouette_graph`.
        queries: Reads at most this many neighbours of each vertex by private queries, instead of downloading all.
            That takes less traffic for a worker with a few vertices in a large graph. Like a count of triangles, it
            needs three or more endpoints, unless `trust` is `"any-node"` or the node is a `LocalNode`.
        packed: Publishes many values under one key, which is many times faster. Either all workers set it or none does.
            Graphs of more than 1,048,576 vertices, and the rounds of a `plan`, are always packed.
        deadline: Seconds after which a call that still waits for workers fails, and names them. All steps of a `plan`
            count as one call.
        **options: Timeout and credentials, as `silhouette_client.connect` takes them.

    >>> import silhouette_graph as sg
    >>> edges, people = [(1, 2), (2, 3), (3, 1), (3, 4)], [1, 2, 3, 4]
    >>> graph = sg.Partition.create("mine.txt", edges, vertices=people, own=people, budget=1000)
    >>> with sg.connect(run="friends-1", worker="worker-0", workers=1) as run:
    ...     run.core_numbers(graph, epsilon=1000).to_pandas()
    vertex
    1    2
    2    2
    3    2
    4    1
    Name: value, dtype: int64
    """
    return Run(join(endpoints, run, worker, workers, queries, packed, deadline, options))


def in_memory(run: str | None = None) -> Run:
    """Returns a run of one worker that has the whole graph. It needs no cluster, and charges the graph's ledger.

    If you omit `run`, a new name is generated. If you give an earlier run's name, the ledger repeats that run's
    releases.

    >>> import silhouette_graph as sg
    >>> graph = sg.Partition.from_edges([(1, 2), (1, 3), (1, 4)], budget=1000)
    >>> sg.in_memory().degrees(graph, epsilon=1000).value
    array([3, 1, 1, 1])
    """
    return Run(Calls(_native.Run.alone(run), _native.Progress(), None))


class Run:
    """A worker's access to a run; made by `connect` or `in_memory`.

    Each algorithm is a call that all workers make with the same arguments but their own partition. `epsilon` is the
    call's privacy cost for each edge, counting both of its ends. The partition's ledger is charged only once all
    workers have agreed. A worker that failed may make the same call again: it publishes the same values, at no further
    cost. Several algorithms can share a run, each of them once.
    """

    def __init__(self, calls: Calls) -> None:
        self._calls = calls

    def degrees(self, graph: Partition, *, epsilon: Epsilon) -> Degrees:
        """Publishes noisy degrees. The result also estimates the number of edges and the degree distribution."""
        return self._result(self._calls.degrees(graph, epsilon))

    def core_numbers(self, graph: Partition, *, epsilon: Epsilon, releases: int | None = None) -> CoreNumbers:
        """Estimates the core numbers of the partition's vertices (k-core decomposition), for their owner only.

        The estimates use the exact neighbours, so **they are confidential**: they reveal edges to whoever reads them.

        `releases` is the number of steps to divide epsilon among. Either all workers pass it or none does. The default
        is two, or one if any worker uses `queries`. If one run includes both this call with two releases and
        `published_core_numbers`, with the same epsilon, the ledger is charged only once.
        """
        return self._result(self._calls.core_numbers(graph, epsilon, releases))

    def published_core_numbers(self, graph: Partition, *, epsilon: Epsilon) -> VertexValues:
        """Publishes estimated core numbers of all vertices (k-core decomposition).

        Anyone may see them, but they are less accurate than those of `core_numbers`.
        """
        return self._result(self._calls.published_core_numbers(graph, epsilon))

    def low_out_degree_order(self, graph: Partition, *, epsilon: Epsilon) -> Array:
        """Publishes an order of all vertices in which each has few neighbours that come after it."""
        return self._result(self._calls.low_out_degree_order(graph, epsilon))

    def densest_subgraph(self, graph: Partition, *, epsilon: Epsilon) -> DenseSubgraph:
        """Publishes a subgraph that is about as dense as the densest one."""
        return self._result(self._calls.densest_subgraph(graph, epsilon))

    def triangles(self, graph: Partition, *, epsilon: Epsilon) -> Estimate:
        """Publishes an estimate of the number of triangles. With fewer workers it has less noise."""
        return self._result(self._calls.triangles(graph, epsilon))

    def clustering_coefficient(self, graph: Partition, *, epsilon: Epsilon) -> Estimate:
        """Publishes an estimate of the global clustering coefficient.

        It measures how often two neighbours of a vertex are neighbours themselves, and networkx calls it
        `transitivity`. It is not the average of local coefficients that Gephi reports. If one run includes both this
        call and `triangles`, with the same epsilon, the ledger is charged only once.
        """
        return self._result(self._calls.clustering_coefficient(graph, epsilon))

    def degree_histogram(self, graph: Partition, *, epsilon: Epsilon) -> Histogram:
        """Publishes a histogram of the degree distribution.

        If workers have many vertices, this is far more accurate than the histogram of `degrees`.
        """
        return self._result(self._calls.degree_histogram(graph, epsilon))

    def edges_between_groups(
        self, graph: Partition, groups: Any, *, epsilon: Epsilon, by: str | None = None
    ) -> GroupEdges:
        """Publishes the number of edges within and between public groups, such as departments or regions.

        Args:
            graph: The partition.
            groups: The group of each vertex of the whole graph, the same for all workers: a dictionary, a Series, or a
                file with a vertex and its group in each line. It must not be derived from the edges.
            epsilon: The privacy cost for each edge, counting both of its ends.
            by: The name of the file's column that holds the groups. The default is the column named `group`, or else
                the second of two columns.

        >>> import silhouette_graph as sg
        >>> graph = sg.Partition.from_edges([(1, 2), (2, 3), (3, 1)], budget=1000)
        >>> sg.in_memory().edges_between_groups(graph, {1: "red", 2: "red", 3: "blue"}, epsilon=1000)["red", "blue"]
        2.0
        """
        return self._result(self._calls.edges_between_groups(graph, groups, by, epsilon))

    def katz_centrality(
        self,
        graph: Partition,
        *,
        epsilon: Epsilon,
        damping: float | None = None,
        releases: int = 3,
        refine: bool = False,
    ) -> Centralities:
        """Publishes the Katz centrality of all vertices.

        Katz centrality counts the walks from a vertex, and gives longer walks less weight.

        Args:
            graph: The partition.
            epsilon: The privacy cost for each edge, counting both of its ends.
            damping: The factor by which each edge multiplies the weight of a walk. The default is half of the largest
                factor that the graph allows. Trying another factor in the same run costs no further epsilon.
            releases: The number of steps to divide epsilon among.
            refine: Returns more accurate centralities, for the partition's vertices only. They use the exact
                neighbours, so **they are confidential**.
        """
        return self._result(self._calls.katz_centrality(graph, epsilon, damping, releases, refine))

    def plan(
        self, graph: Partition, name: str, rounds: Mapping[str, Epsilon], *, totals: Mapping[str, int] | None = None
    ) -> None:
        """Agrees once on all steps of an algorithm of your own, and checks that every ledger can pay for all of them.

        It charges nothing: `release` and `add_up` charge each round. See docs/guides/python-graphs.md.

        Args:
            graph: The partition.
            name: The name of the algorithm. Workers compare it, so include any arguments that they must share.
            rounds: The name and epsilon of each round, in the same order for all workers. You must release the first
                round first. You may skip later rounds, which then cost nothing.
            totals: The number of totals in each round that you will pass to `add_up`.
        """
        self._result(self._calls.plan(graph, name, rounds, totals))

    def release(
        self,
        graph: Partition,
        round: str,
        values: Numbers,
        *,
        epsilon: Epsilon | None = None,
        sensitivity: Numbers,
    ) -> _native.Private:
        """Adds noise to values for an algorithm of your own, and charges the ledger once all workers have agreed.

        Args:
            graph: The partition.
            round: A round of a `plan`, or a name that this run has not used. Without a plan, the workers agree
                separately on this release.
            values: A whole number or a boolean for each of the partition's vertices. A Series, dictionary or result is
                matched by its labels, which must be exactly `graph.vertices`. **A list or array must be in the order of
                `graph.vertices`.** A partition that was made from a dictionary or a networkx graph refuses lists. A
                value may depend on the neighbours of its own vertex, and on what is public.
            epsilon: The privacy cost for each edge, counting both of its ends. Omit it for a round of a plan.
            sensitivity: The most by which adding or removing one edge of a vertex can change its value: one number, or
                one for each vertex, matched like `values`. **The privacy of the edges depends on this being right.**
                It is public, so it must not be derived from the edges. With `queries`, an edge can also replace one
                value that `neighbours` has read by another, which doubles the sensitivity of a sum of values with both
                signs.

        Here each vertex learns how many of its neighbours have more neighbours than itself:

        >>> import silhouette_graph as sg
        >>> graph, run = sg.Partition.from_edges([(1, 2), (1, 3), (1, 4), (2, 3)], budget=1000), sg.in_memory()
        >>> run.publish(graph, run.release(graph, "degrees", graph.degrees, epsilon=1000, sensitivity=1))
        >>> neighbours = run.neighbours(graph, "degrees")
        >>> [int((others > own).sum()) for own, others in zip(graph.degrees, neighbours)]
        [0, 1, 1, 1]
        """
        return self._result(self._calls.release(graph, round, values, epsilon, sensitivity))

    def publish(self, graph: Partition, values: _native.Private) -> None:
        """Publishes what `release` returned. Nothing else can be published."""
        self._result(self._calls.publish(graph, values))

    def add_up(self, graph: Partition, round: str, totals: Numbers, *, sensitivity: int) -> Array:
        """Publishes this worker's totals with noise, and returns their sums over all workers, once all have published.

        Args:
            graph: The partition.
            round: A round that a `plan` has totals for.
            totals: As many whole numbers as the plan says. A Series or dictionary has the labels 0, 1 and so on, or
                `False` and `True`. Missing labels count as 0.
            sensitivity: The most by which one more neighbour of one vertex can change the totals, with the changes of
                all totals added up. It is public, and **the privacy of the edges depends on it being right.**

        >>> import silhouette_graph as sg
        >>> graph, run = sg.Partition.from_edges([(1, 2), (1, 3), (1, 4)], budget=1000), sg.in_memory()
        >>> run.plan(graph, "leaves", {"count": 1000}, totals={"count": 1})
        >>> run.add_up(graph, "count", [(graph.degrees == 1).sum()], sensitivity=1)
        array([3])
        """
        return self._result(self._calls.add_up(graph, round, totals, sensitivity))

    def neighbours(self, graph: Partition, round: str) -> Neighbours:
        """Reads what the neighbours of each vertex have published, after waiting for all workers."""
        return self._result(self._calls.neighbours(graph, round))

    def all(self, graph: Partition, round: str) -> VertexValues:
        """Reads what all vertices have published, after waiting for all workers."""
        return self._result(self._calls.all(graph, round))

    def _result[ResultT](self, call: Call[ResultT]) -> ResultT:
        try:
            found = result_shown(call.future, self._calls.progress, self._calls.native.name, "workers")
        finally:
            if call.future.cancelled():
                self._calls.native.withdraw().result()
            warn(self._calls.native.take_warnings())
        return call.finish(found)

    def close(self) -> None:
        """Closes the connections."""
        if self._calls.client:
            self._calls.client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        place = f"over {self._calls.client}" if self._calls.client else "in memory"
        return f"<silhouette_graph.Run {self._calls.native.name} {place}>"
