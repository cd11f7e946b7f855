"""What algorithms return."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from math import nan
from typing import Any, NamedTuple, Self

import numpy as np
import numpy.typing as npt
lazy import pandas as pd


class Estimate(float):
    """A number that was estimated from values with noise."""

    standard_error: float
    """The standard deviation of its noise, as far as that follows from public numbers. It does not cover any bias."""

    def __new__(cls, value: float, standard_error: float = nan) -> Self:
        """Returns a float that also has a standard error."""
        estimate = super().__new__(cls, value)
        estimate.standard_error = standard_error
        return estimate


def _by_vertex(vertices: npt.NDArray[Any], values: npt.NDArray[Any]) -> pd.Series[Any]:
    return pd.Series(values, index=pd.Index(vertices, name="vertex", tupleize_cols=False), name="value")


@dataclass(frozen=True, eq=False)
class VertexValues:
    """A value for each vertex."""

    vertex: npt.NDArray[Any]
    """The vertices, in the order of their numbers or names."""

    value: npt.NDArray[np.int64]
    """Their values."""

    def to_pandas(self) -> pd.Series[int]:
        """Returns a `pandas.Series` with the vertices as its index. It needs pandas."""
        return _by_vertex(self.vertex, self.value)


@dataclass(frozen=True, eq=False)
class CoreNumbers(VertexValues):
    """Core numbers of a worker's vertices (k-core decomposition). They are confidential."""

    capped: npt.NDArray[np.bool_] = field(repr=False)
    """Whether each vertex has more neighbours than the run's `queries`, so that its core number comes from a sample."""


class Bin(NamedTuple):
    """The estimated number of vertices whose degree is in a range."""

    least: int
    greatest: int
    vertices: float


@dataclass(frozen=True, eq=False)
class Degrees(VertexValues):
    """Noisy degrees of all vertices. They are public, and some are negative."""

    edges: Estimate
    """The estimated number of edges."""

    histogram: list[Bin] = field(repr=False)
    """The estimated number of vertices of degree 0, 1, 2 to 3, 4 to 7 and so on."""

    standard_error: float = nan
    """The standard deviation of the noise in each degree. Narrower bins of the histogram cannot be told apart."""


@dataclass(frozen=True, eq=False)
class Histogram:
    """How many vertices have a degree of 0, 1, 2 to 3, 4 to 7 and so on. It is public."""

    bins: list[Bin]
    """The estimates, for all degrees that are possible with this number of vertices."""

    standard_error: float
    """The standard deviation of the noise in each bin."""

    def to_pandas(self) -> pd.DataFrame:
        """Returns a `pandas.DataFrame` with a row for each bin. It needs pandas."""
        return pd.DataFrame(self.bins)


class GroupEdges(dict[tuple[Hashable, Hashable], Estimate]):
    """The number of edges for each pair of groups, in either order, and for each group with itself. It is public."""

    def to_pandas(self) -> pd.DataFrame:
        """Returns a symmetric `pandas.DataFrame` with a row and a column for each group. It needs pandas."""
        groups = pd.Index([one for one, other in self if one == other], name="group", tupleize_cols=False)
        return pd.DataFrame([[float(self[one, other]) for other in groups] for one in groups], groups, groups)


@dataclass(frozen=True, eq=False)
class Centralities:
    """The Katz centrality of each vertex. It is 1 for an isolated vertex, and grows with the walks that begin there."""

    vertex: npt.NDArray[Any]
    """The vertices, in the order of their numbers or names."""

    value: npt.NDArray[np.float64]
    """Their centralities."""

    damping: float
    """The factor by which each edge multiplies the weight of a walk; networkx calls it `alpha`."""

    def to_pandas(self) -> pd.Series[float]:
        """Returns a `pandas.Series` with the vertices as its index. It needs pandas."""
        return _by_vertex(self.vertex, self.value)


@dataclass(frozen=True, eq=False)
class DenseSubgraph:
    """Vertices with many edges among them. All of it is public."""

    vertices: npt.NDArray[Any]
    """The vertices, in the order of their numbers or names."""

    density: Estimate
    """The estimated number of edges among them, divided by the number of vertices."""


@dataclass(frozen=True, eq=False)
class Neighbours:
    """The values of each vertex's neighbours.

    Iteration gives an array for each vertex of the partition, and `neighbours[i]` that of `graph.vertices[i]`.
    """

    offsets: npt.NDArray[np.int64]
    """Where the values of each vertex begin, and where the last ones end."""

    values: npt.NDArray[np.int64]
    """The values, vertex by vertex."""

    _vertices: npt.NDArray[Any] = field(default_factory=lambda: np.empty(0), repr=False)

    @cached_property
    def vertices(self) -> list[npt.NDArray[Any]]:
        """The neighbours themselves: `vertices[i]` has the vertex for each value of `neighbours[i]`."""
        return np.split(self._vertices, self.offsets[1:-1]) if len(self) else []

    def __getitem__(self, position: int) -> npt.NDArray[np.int64]:
        return self.values[self.offsets[:-1][position] : self.offsets[1:][position]]

    def __len__(self) -> int:
        return len(self.offsets) - 1

    def __iter__(self) -> Iterator[npt.NDArray[np.int64]]:
        return iter(np.split(self.values, self.offsets[1:-1]) if len(self) else [])
