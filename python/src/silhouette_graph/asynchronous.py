"""Runs whose calls are awaited."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, Self, Unpack

from silhouette_client import ConnectionOptions, _native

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


def connect_async(
    endpoints: str | Iterable[str] | None = None,
    *,
    run: str,
    worker: str,
    workers: int | Sequence[str],
    queries: int | None = None,
    packed: bool = False,
    deadline: float | None = None,
    **options: Unpack[ConnectionOptions],
) -> AsyncRun:
    """Joins a run on a cluster, for asyncio. It has the same arguments as `connect`.

    >>> import asyncio
    >>> import silhouette_graph as sg
    >>> async def work(path):
    ...     async with sg.connect_async(run="path-1", worker=path.stem, workers=2) as run:
    ...         return (await run.degrees(sg.Partition(path), epsilon=1000)).edges
    >>> async def main():
    ...     paths = sg.split([(1, 2), (2, 3)], workers=2, to="parts", vertices=[1, 2, 3], budget=1000)
    ...     return await asyncio.gather(*map(work, paths))
    >>> asyncio.run(main())
    [2.0, 2.0]
    """
    return AsyncRun(join(endpoints, run, worker, workers, queries, packed, deadline, options))


class AsyncRun:
    """A worker's access to a run; made by `connect_async`. Its methods are those of `Run`."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls

    async def degrees(self, graph: Partition, *, epsilon: Epsilon) -> Degrees:
        """Publishes noisy degrees."""
        return await self._result(self._calls.degrees(graph, epsilon))

    async def core_numbers(self, graph: Partition, *, epsilon: Epsilon, releases: int | None = None) -> CoreNumbers:
        """Estimates **confidential** core numbers of the partition's vertices; see `Run.core_numbers`."""
        return await self._result(self._calls.core_numbers(graph, epsilon, releases))

    async def published_core_numbers(self, graph: Partition, *, epsilon: Epsilon) -> VertexValues:
        """Publishes estimated core numbers of all vertices."""
        return await self._result(self._calls.published_core_numbers(graph, epsilon))

    async def low_out_degree_order(self, graph: Partition, *, epsilon: Epsilon) -> Array:
        """Publishes an order of all vertices in which each has few neighbours that come after it."""
        return await self._result(self._calls.low_out_degree_order(graph, epsilon))

    async def densest_subgraph(self, graph: Partition, *, epsilon: Epsilon) -> DenseSubgraph:
        """Publishes a subgraph that is about as dense as the densest one."""
        return await self._result(self._calls.densest_subgraph(graph, epsilon))

    async def triangles(self, graph: Partition, *, epsilon: Epsilon) -> Estimate:
        """Publishes an estimate of the number of triangles."""
        return await self._result(self._calls.triangles(graph, epsilon))

    async def clustering_coefficient(self, graph: Partition, *, epsilon: Epsilon) -> Estimate:
        """Publishes an estimate of how often two neighbours of a vertex are neighbours themselves."""
        return await self._result(self._calls.clustering_coefficient(graph, epsilon))

    async def degree_histogram(self, graph: Partition, *, epsilon: Epsilon) -> Histogram:
        """Publishes a histogram of the degree distribution."""
        return await self._result(self._calls.degree_histogram(graph, epsilon))

    async def edges_between_groups(
        self, graph: Partition, groups: Any, *, epsilon: Epsilon, by: str | None = None
    ) -> GroupEdges:
        """Publishes the number of edges within and between public groups; see `Run.edges_between_groups`."""
        return await self._result(self._calls.edges_between_groups(graph, groups, by, epsilon))

    async def katz_centrality(
        self,
        graph: Partition,
        *,
        epsilon: Epsilon,
        damping: float | None = None,
        releases: int = 3,
        refine: bool = False,
    ) -> Centralities:
        """Publishes the Katz centrality of all vertices; see `Run.katz_centrality`."""
        return await self._result(self._calls.katz_centrality(graph, epsilon, damping, releases, refine))

    async def plan(
        self, graph: Partition, name: str, rounds: Mapping[str, Epsilon], *, totals: Mapping[str, int] | None = None
    ) -> None:
        """Agrees once on all steps of an algorithm of your own; see `Run.plan`."""
        await self._result(self._calls.plan(graph, name, rounds, totals))

    async def release(
        self,
        graph: Partition,
        round: str,
        values: Numbers,
        *,
        epsilon: Epsilon | None = None,
        sensitivity: Numbers,
    ) -> _native.Private:
        """Adds noise to values for an algorithm of your own, and accounts for what they cost; see `Run.release`."""
        return await self._result(self._calls.release(graph, round, values, epsilon, sensitivity))

    async def publish(self, graph: Partition, values: _native.Private) -> None:
        """Publishes what `release` returned."""
        await self._result(self._calls.publish(graph, values))

    async def add_up(self, graph: Partition, round: str, totals: Numbers, *, sensitivity: int) -> Array:
        """Publishes this worker's totals with noise, and returns their sums over all workers; see `Run.add_up`."""
        return await self._result(self._calls.add_up(graph, round, totals, sensitivity))

    async def neighbours(self, graph: Partition, round: str) -> Neighbours:
        """Reads what the neighbours of each vertex have published, after waiting for all workers."""
        return await self._result(self._calls.neighbours(graph, round))

    async def all(self, graph: Partition, round: str) -> VertexValues:
        """Reads what all vertices have published, after waiting for all workers."""
        return await self._result(self._calls.all(graph, round))

    async def _result[ResultT](self, call: Call[ResultT]) -> ResultT:
        try:
            found = await asyncio.wrap_future(call.future)
        except asyncio.CancelledError:
            await asyncio.wrap_future(self._calls.native.withdraw())
            raise
        finally:
            warn(self._calls.native.take_warnings())
        return call.finish(found)

    async def close(self) -> None:
        """Closes the connections."""
        if self._calls.client:
            self._calls.client.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close()

    def __repr__(self) -> str:
        return f"<silhouette_graph.AsyncRun {self._calls.native.name} over {self._calls.client}>"
