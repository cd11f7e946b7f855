"""Checks the steps of an algorithm of one's own, before anything is charged for them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from numbers import Integral
from typing import Any

import numpy as np
import numpy.typing as npt

from silhouette_client import _native

from ._input import Array
from ._labels import aligned, labelled
from .epsilon import Epsilon, exact
from .errors import graph_error
from .partition import Partition
from .results import VertexValues

type Numbers = npt.ArrayLike | Mapping[Any, Any] | VertexValues
"""Whole numbers, with labels or in a known order."""


@dataclass(frozen=True)
class Plan:
    """Rounds that all workers have agreed on."""

    native: _native.AgreedPlan
    epsilons: dict[str, str]
    totals: dict[str, int]

    def epsilon_of(self, graph: Partition, run: str, round: str, given: Epsilon | None) -> str:
        """Returns what a round costs, if it may be released now."""
        epsilon, first = self.epsilons[round], next(iter(self.epsilons))
        if given is not None and as_decimal(given) != Decimal(epsilon):
            raise ValueError(f"the plan has epsilon {epsilon} for {round}; leave out epsilon=")
        # A worker that starts again recognises its run by the first round.
        if round != first and not any((each.run, each.round) == (run, first) for each in graph.releases):
            raise ValueError(f"the plan begins with {first}, so release that before {round}")
        return epsilon


def as_decimal(epsilon: Epsilon) -> Decimal:
    """Returns an epsilon as a ledger would count it."""
    return Decimal(_native.Ledger.in_memory(exact(epsilon)).budget)


def read_plan(rounds: Mapping[str, Epsilon], totals: Mapping[str, int]) -> tuple[dict[str, str], dict[str, int]]:
    """Returns the epsilon of each round, and the number of totals of those that have some."""
    if not isinstance(rounds, Mapping) or not all(isinstance(round, str) for round in rounds):
        raise TypeError("rounds is a dictionary from the name of each round to its epsilon")
    if not isinstance(totals, Mapping):
        raise TypeError("totals is a dictionary from the name of a round to its number of totals")
    if not rounds:
        raise ValueError("a plan needs at least one round")
    for round, count in totals.items():
        if round not in rounds:
            raise ValueError(f"the totals {round} need an epsilon among the rounds")
        if not isinstance(count, Integral) or count < 1:
            raise ValueError(f"the number of totals of {round} is a whole number from 1")
    return {round: f"{as_decimal(epsilon):f}" for round, epsilon in rounds.items()}, dict(totals)


def whole_numbers(array: Array, subject: str) -> list[int]:
    """Returns integers, booleans and whole floats as integers. No message shows one of them."""
    if array.dtype.kind == "i":
        return list(array.tolist())
    numbers = [each.item() if isinstance(each, np.generic) else each for each in array.tolist()]
    if not all(isinstance(each, int) or (isinstance(each, float) and each.is_integer()) for each in numbers):
        raise TypeError(f"{subject} takes only whole numbers, without gaps; scale fractions, and round them up")
    if not all(-(2**63) <= each < 2**63 for each in numbers):
        raise OverflowError(f"{subject} takes only numbers that fit into 64 bits; use a smaller scale")
    return list(map(int, numbers))


def of_vertices(graph: Partition, given: Numbers, subject: str) -> list[int]:
    """Returns a number for each vertex of a partition, in their order."""
    # Also if the two orders are the same: that depends on the edges, and other workers would see the refusal.
    if graph._refuses_lists and isinstance(given, Sequence):
        raise TypeError(
            f"{subject} is a list, but the dictionary or networkx graph that this partition was made from has its own "
            "order of vertices; pass a dictionary from each vertex to its value, or an array in the order of "
            "graph.vertices"
        )
    return whole_numbers(aligned(given, graph.vertices, subject, "graph.vertices"), subject)


def read_totals(given: Numbers, count: int) -> list[int]:
    """Returns a worker's totals. `value_counts` sorts by count and omits empty bins, and neither may show."""
    if found := labelled(given):
        by_label = dict(zip(*found, strict=True))
        if len(by_label) < len(found[0]) or not by_label.keys() <= set(range(count)):
            raise graph_error("VALUES_MISFIT", f"the labels of totals= must be different numbers from range({count})")
        given = [by_label.get(label, 0) for label in range(count)]
    given = np.atleast_1d(np.asarray(given)) if is_single(given) else given
    return whole_numbers(aligned(given, np.arange(count), "totals=", f"range({count})"), "totals=")


def read_sensitivity(graph: Partition, given: Numbers) -> int | list[int]:
    """Returns one sensitivity for all vertices, or one for each."""
    return one_sensitivity(given) if is_single(given) else unsigned(of_vertices(graph, given, "sensitivity="))


def one_sensitivity(given: Any) -> int:
    """Returns a sensitivity that is a single number."""
    if not is_single(given):
        raise TypeError("the sensitivity of totals is one number, for all of them together")
    return unsigned(whole_numbers(np.atleast_1d(given), "sensitivity="))[0]


def is_single(given: Any) -> bool:
    """Returns whether an argument is one value."""
    return labelled(given) is None and np.ndim(given) == 0


def unsigned(sensitivities: list[int]) -> list[int]:
    """Turns negative sensitivities into 0, which the ledger refuses with the valid range."""
    return [max(each, 0) for each in sensitivities]
