"""What runs share, whether their calls are waited for or awaited."""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from decimal import Decimal
from difflib import get_close_matches
from typing import Any

from silhouette_client import Client, ConnectionOptions, _native, _settings
from silhouette_client import connect as connect_client
from silhouette_client.node import is_own_node

from ._input import Array
from ._labels import read_groups
from ._steps import Numbers, Plan, of_vertices, one_sensitivity, read_plan, read_sensitivity, read_totals
from .epsilon import Epsilon
from .errors import warn
from .partition import Partition
from .results import (
    Bin,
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


@dataclass(frozen=True)
class Call[ResultT]:
    """A call that has started."""

    future: Future[Any]
    finish: Callable[[Any], ResultT]
    """Makes the result from what the future has."""


class Calls:
    """Starts the calls of one worker."""

    def __init__(self, run: _native.Run, progress: _native.Progress, client: Client | None) -> None:
        self.native, self.progress, self.client = run, progress, client
        self.plans: dict[str, Plan] = {}
        """The plan of each round that has one."""

    def degrees(self, graph: Partition, epsilon: Epsilon) -> Call[Degrees]:
        """Starts `Run.degrees`."""

        def finish(found: Any) -> Degrees:
            values, standard_error, edges, bins = found
            return Degrees(graph.all_vertices, values, Estimate(*edges), [Bin(*each) for each in bins], standard_error)

        return Call(self.native.degrees(graph._spending(epsilon)), finish)

    def core_numbers(self, graph: Partition, epsilon: Epsilon, releases: int | None) -> Call[CoreNumbers]:
        """Starts `Run.core_numbers`."""
        future = self.native.core_numbers(graph._spending(epsilon), releases)
        return Call(future, lambda found: CoreNumbers(graph.vertices, *found))

    def published_core_numbers(self, graph: Partition, epsilon: Epsilon) -> Call[VertexValues]:
        """Starts `Run.published_core_numbers`."""
        future = self.native.published_core_numbers(graph._spending(epsilon))
        return Call(future, lambda values: VertexValues(graph.all_vertices, values))

    def low_out_degree_order(self, graph: Partition, epsilon: Epsilon) -> Call[Array]:
        """Starts `Run.low_out_degree_order`."""
        return Call(self.native.low_out_degree_order(graph._spending(epsilon)), graph._named)

    def densest_subgraph(self, graph: Partition, epsilon: Epsilon) -> Call[DenseSubgraph]:
        """Starts `Run.densest_subgraph`."""
        future = self.native.densest_subgraph(graph._spending(epsilon))
        return Call(future, lambda found: DenseSubgraph(graph._named(found[0]), Estimate(*found[1])))

    def triangles(self, graph: Partition, epsilon: Epsilon) -> Call[Estimate]:
        """Starts `Run.triangles`."""
        return Call(self.native.triangles(graph._spending(epsilon)), lambda found: Estimate(*found))

    def clustering_coefficient(self, graph: Partition, epsilon: Epsilon) -> Call[Estimate]:
        """Starts `Run.clustering_coefficient`."""
        return Call(self.native.clustering_coefficient(graph._spending(epsilon)), lambda found: Estimate(*found))

    def degree_histogram(self, graph: Partition, epsilon: Epsilon) -> Call[Histogram]:
        """Starts `Run.degree_histogram`."""
        future = self.native.degree_histogram(graph._spending(epsilon))
        return Call(future, lambda found: Histogram([Bin(*each) for each in found[0]], found[1]))

    def edges_between_groups(self, graph: Partition, groups: Any, by: str | None, epsilon: Epsilon) -> Call[GroupEdges]:
        """Starts `Run.edges_between_groups`."""
        native, labels = read_groups(graph._native, groups, by)

        def finish(found: Any) -> GroupEdges:
            table = GroupEdges()
            for names, edges in found:
                one, other = (labels.get(name, name) for name in names)
                table[one, other] = table[other, one] = Estimate(*edges)
            return table

        return Call(self.native.edges_between_groups(graph._spending(epsilon), native), finish)

    def katz_centrality(
        self, graph: Partition, epsilon: Epsilon, damping: float | None, releases: int, refine: bool
    ) -> Call[Centralities]:
        """Starts `Run.katz_centrality`."""
        if damping is not None and not 0 < damping < 1:
            raise ValueError("damping is a number between 0 and 1")

        def finish(found: Any) -> Centralities:
            values, used, greatest = found
            if used >= greatest:
                warn([f"this graph has Katz centralities only for a damping below about {greatest:.4f}"])
            return Centralities(graph.vertices if refine else graph.all_vertices, values, used)

        return Call(self.native.katz_centrality(graph._spending(epsilon), damping, releases, refine), finish)

    def plan(
        self, graph: Partition, name: str, rounds: Mapping[str, Epsilon], totals: Mapping[str, int] | None
    ) -> Call[None]:
        """Starts `Run.plan`."""
        epsilons, counts = read_plan(rounds, {} if totals is None else totals)
        planned = [(round, epsilon, counts.get(round)) for round, epsilon in epsilons.items()]
        future = self.native.plan(graph._spending(sum(map(Decimal, epsilons.values()))), name, planned)
        return Call(future, lambda agreed: self.plans.update(dict.fromkeys(epsilons, Plan(agreed, epsilons, counts))))

    def release(
        self, graph: Partition, round: str, values: Numbers, epsilon: Epsilon | None, sensitivity: Numbers
    ) -> Call[_native.Private]:
        """Starts `Run.release`."""
        self.refuse_totals(round)
        if plan := self.plans.get(round):
            epsilon = plan.epsilon_of(graph, self.native.name, round, epsilon)
        elif epsilon is None:
            raise TypeError(
                f"the round {round} is not in a plan; {self.hint(round) or 'add it to one, or pass epsilon='}"
            )
        numbers, bounds = of_vertices(graph, values, "values="), read_sensitivity(graph, sensitivity)
        future = self.native.release(graph._spending(epsilon), plan.native if plan else None, round, numbers, bounds)
        return Call(future, lambda private: private)

    def add_up(self, graph: Partition, round: str, totals: Numbers, sensitivity: int) -> Call[Array]:
        """Starts `Run.add_up`."""
        plan = self.plans.get(round)
        if plan is None or round not in plan.totals:
            advice = self.hint(round) or f"pass their number to plan, as in totals={{{round!r}: 1}}"
            raise ValueError(f"no plan has totals for {round}; {advice}")
        numbers, bound = read_totals(totals, plan.totals[round]), one_sensitivity(sensitivity)
        spending = graph._spending(plan.epsilon_of(graph, self.native.name, round, None))
        return Call(self.native.add_up(spending, plan.native, round, numbers, bound), lambda sums: sums)

    def refuse_totals(self, round: str) -> None:
        """Fails if a round has totals, and no value for each vertex."""
        if round in self.plans and round in self.plans[round].totals:
            raise ValueError(f"the round {round} has totals, which add_up publishes and reads")

    def hint(self, round: str) -> str | None:
        """Suggests a planned round for a name that seems to be misspelt."""
        similar = [] if round in self.plans else get_close_matches(round, self.plans, n=1)
        return f"did you mean {similar[0]}?" if similar else None

    def publish(self, graph: Partition, values: _native.Private) -> Call[None]:
        """Starts `Run.publish`."""
        if not isinstance(values, _native.Private):
            raise TypeError("publish takes the Private values that release returns, since only those have noise")
        return Call(self.native.publish(graph._native, values), lambda _: None)

    def neighbours(self, graph: Partition, round: str) -> Call[Neighbours]:
        """Starts `Run.neighbours`."""
        self.refuse_totals(round)
        future = self.native.neighbours(graph._native, round)
        return Call(future, lambda found: Neighbours(found[0], found[1], graph._named(found[2])))

    def all(self, graph: Partition, round: str) -> Call[VertexValues]:
        """Starts `Run.all`."""
        self.refuse_totals(round)
        return Call(self.native.all(graph._native, round), lambda values: VertexValues(graph.all_vertices, values))


def join(
    endpoints: str | Iterable[str] | None,
    run: str,
    worker: str,
    workers: int | Sequence[str],
    queries: int | None,
    packed: bool,
    deadline: float | None,
    options: ConnectionOptions,
) -> Calls:
    """Joins a run on a cluster."""
    if queries is not None and queries < 1:
        raise ValueError("queries is a number from 1")
    endpoints = _settings.endpoints(endpoints, os.environ)
    if "trust" not in options and is_own_node(endpoints):
        options["trust"] = "any-node"
    client, progress = connect_client(endpoints, **options), _native.Progress()
    native = _native.Run.join(client._native, run, worker, workers, (queries, packed), deadline, progress)
    return Calls(native, progress, client)
