"""Graph analysis with local differential privacy, for graphs whose edges are spread over several workers.

Each worker holds a `Partition`, with the neighbours of its own vertices, and publishes only noisy values. Epsilon
limits what others can learn about any one edge. The partition's ledger adds up the epsilon of all runs, and keeps the
total within a privacy budget. The algorithms are methods of `Run`. This example estimates a k-core decomposition:

>>> import silhouette_graph as sg
>>> graph = sg.Partition.from_edges([(1, 2), (2, 3), (3, 1), (3, 4)])
>>> with sg.in_memory("friends-1") as run:
...     cores = run.core_numbers(graph, epsilon="0.5")
>>> cores.vertex
array([1, 2, 3, 4], dtype=uint64)
>>> graph
<silhouette_graph.Partition of 4 of 4 vertices, spent 0.5 of 1>
"""

from silhouette_client import __version__ as __version__

from .asynchronous import AsyncRun, connect_async
from .epsilon import Epsilon
from .errors import GraphError, GraphWarning
from .partition import Partition, Release, split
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
from .run import Run, connect, in_memory
from .simulation import Algorithm, Plot, Simulated, simulate

__all__ = [
    "Algorithm",
    "AsyncRun",
    "Bin",
    "Centralities",
    "CoreNumbers",
    "Degrees",
    "DenseSubgraph",
    "Epsilon",
    "Estimate",
    "GraphError",
    "GraphWarning",
    "GroupEdges",
    "Histogram",
    "Neighbours",
    "Partition",
    "Plot",
    "Release",
    "Run",
    "Simulated",
    "VertexValues",
    "connect",
    "connect_async",
    "in_memory",
    "simulate",
    "split",
]
