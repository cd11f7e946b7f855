"""How accurate algorithms are on a graph that is in one place."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, cast

lazy import pandas as pd

from silhouette_client import _native
from silhouette_client._progress import result_shown

from ._input import Columns, File
from ._labels import read_groups
from .epsilon import Epsilon, exact
from .errors import warn
from .partition import whole_graph

# Not a `type` statement, which would hide the names from `get_args`.
Algorithm = Literal[
    "cores",
    "published-cores",
    "degrees",
    "densest",
    "triangles",
    "clustering",
    "histogram",
    "groups",
    "katz",
    "core-numbers",
    "published-core-numbers",
    "densest-subgraph",
    "clustering-coefficient",
    "degree-histogram",
    "edges-between-groups",
    "katz-centrality",
]
type _Runs = list[tuple[str, dict[str, float]]]


@dataclass(frozen=True)
class Plot:
    """A picture, which a notebook shows."""

    svg: str = field(repr=False)

    def save(self, path: File) -> None:
        """Writes it to an SVG file. That replaces an earlier plot, but no other file."""
        path = Path(path)
        if path.suffix.lower() != ".svg":
            raise ValueError(f"a plot is an SVG, so its file's name ends with .svg, unlike {path}")
        existing = path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
        if existing and not _native.is_plot(existing):
            raise FileExistsError(f"{path} is not a plot of a simulation; remove the file, or choose another name")
        path.write_text(self.svg, encoding="utf-8")

    def _repr_svg_(self) -> str:
        return self.svg


@dataclass(frozen=True)
class Simulated:
    """The accuracy of simulated runs. It prints as a table."""

    epsilon: list[str]
    """The epsilon of each run."""

    measures: list[dict[str, float]]
    """The figures of each run, by what they measure."""

    title: str = ""
    """What was simulated."""

    own_degrees: list[dict[str, float]] = field(default_factory=list)
    """The baseline for a confidential result: each run's figures if parties use their own degrees as estimates.

    The baseline costs no privacy budget, so a run is worth its epsilon only if it does better.
    """

    def _runs(self) -> tuple[_Runs, _Runs]:
        measures = list(zip(self.epsilon, self.measures, strict=True))
        return measures, list(zip(self.epsilon, self.own_degrees, strict=False))

    def plot(self) -> Plot:
        """Plots each measure against epsilon."""
        return Plot(_native.plot(self.title, *self._runs()))

    def __repr__(self) -> str:
        spreads = _native.spreads(*self._runs())
        baseline = ["own degrees"] if any(self.own_degrees) else []
        rows = [("epsilon", "measure", ["median", "min", "max", *baseline])]
        rows += [(epsilon, measure, [f"{each:.3g}" for each in figures]) for epsilon, measure, figures in spreads]
        width = max(len(measure) for _, measure, _ in rows)
        return "\n".join(
            f"{epsilon:10}{measure:{width}}" + "".join(f"{each:>13}" for each in figures)
            for epsilon, measure, figures in rows
        )

    def to_pandas(self) -> pd.DataFrame:
        """Returns a `pandas.DataFrame` with a row for each run, and epsilon as its index. It needs pandas."""
        return pd.DataFrame(self.measures, index=pd.Index(map(float, self.epsilon), name="epsilon"))


def simulate(
    graph: Any,
    algorithm: Algorithm,
    *,
    epsilon: Epsilon | Iterable[Epsilon],
    runs: int = 10,
    columns: Columns | None = None,
    workers: int = 16,
    groups: Any = None,
    by: str | None = None,
) -> Simulated:
    """Runs an algorithm in memory with the noise that it has over a cluster, and compares with the exact result.

    The figures come from the exact result, so keep them confidential. No ledger is charged. If the algorithm's result
    is confidential, as with `cores`, there is also a baseline: how well parties do by using their own degrees as
    estimates, which costs no epsilon.

    Args:
        graph: An edge list's file, a partition that has the whole graph, or what `Partition.from_edges` takes.
        algorithm: The name of the algorithm, as `silhouette-graph simulate` takes it, such as `published-cores`.
        epsilon: The privacy cost for each edge, counting both of its ends. Give several values to compare them.
        runs: How many times to run it for each epsilon.
        columns: The two columns that hold the ends of an edge, if the column names do not make that clear.
        workers: The number of workers. Triangles, clustering coefficients, histograms and edges between groups are
            more accurate with fewer workers. Their time and memory grow with workers times vertices: with 7,000 workers
            and 7,000 vertices, counting triangles takes minutes and gigabytes.
        groups: The groups, as `Run.edges_between_groups` takes them. The default is four groups, each with a quarter of
            the vertices.
        by: The name of the column that holds the groups.

    >>> import silhouette_graph as sg
    >>> friends = sg.Partition.from_edges([(1, 2), (2, 3), (3, 1), (3, 4)])
    >>> found = sg.simulate(friends, "degrees", epsilon=[500, 1000], runs=20).to_pandas()
    >>> found.groupby("epsilon")["mean absolute error"].max()
    epsilon
    500.0     0.0
    1000.0    0.0
    Name: mean absolute error, dtype: float64
    """
    if callable(algorithm):
        raise TypeError(
            "simulate takes the name of a built-in algorithm, such as 'cores', since it needs the exact result; to "
            "simulate your own function, call it with in_memory() and Partition.from_edges(edges, budget=...)"
        )
    if workers < 1:
        raise ValueError("workers is a number from 1")
    partition = whole_graph(graph, columns)
    grouped = None if groups is None else read_groups(partition, groups, by)[0]
    is_several = isinstance(epsilon, Iterable) and not isinstance(epsilon, str)
    epsilons = [exact(each) for each in cast(Iterable[Epsilon], epsilon if is_several else [epsilon])]
    if warning := _native.cost_warning(partition, algorithm, workers):
        warn([warning])
    progress = _native.Progress()
    call = _native.simulate(partition, algorithm, epsilons, runs, (workers, grouped), progress)
    found = result_shown(call, progress, f"simulating {algorithm}", "runs")
    return Simulated(
        epsilon=[each for each in epsilons for _ in range(runs)],
        measures=[measures for measures, _ in found],
        title=f"{algorithm}, {runs} runs for each epsilon",
        own_degrees=[own_degrees for _, own_degrees in found],
    )
