"""What goes wrong in private graph computation."""

import sys
import warnings
from collections.abc import Iterable
from types import FrameType

from silhouette_client import SilhouetteError


class GraphError(SilhouetteError):
    """A ledger refused a release, or the workers of a run are incompatible.

    Its `reason` is one of these:

    - `BUDGET_EXCEEDED`: the call would exceed the privacy budget of this worker or of another.
    - `VERTICES_NOT_DECLARED`: the vertices were taken from the edges; see `Partition.create`.
    - `LEDGER_MISSING`: a partition, or a run over a cluster, has no ledger on disk.
    - `WORKERS_DISAGREE`: workers differ in version, algorithm, epsilon, layout, vertices or number, or share a name.
    - `VERTEX_OWNERS`: a vertex is in no worker's partition, or in two.
    - `RUN_REUSED`: the name of the run has been used for another graph.
    - `RUN_EXPIRED`: rounds that the run needs have expired or were deleted.
    - `RELEASE_DIFFERS`: the ledger has this run with other arguments.
    - `PART_CHANGED`: the partition has changed since the run published from it.
    - `DEADLINE_PASSED`: workers were still missing at the deadline.
    - `LEDGER_IN_USE`: another process has opened the ledger; see `Partition.close`.
    - `LEDGER_REPLACED`: the ledger was deleted or replaced after it was opened.
    - `LEDGER_EXISTS`, `PARTITION_EXISTS`: a ledger, a partition or another file already exists at that path.
    - `LEDGER_DAMAGED`: the ledger's file has been edited or corrupted.
    - `ROUND_INCOMPLETE`: a round lacks the values of some vertices.
    - `VALUES_MISFIT`: values or their labels do not fit the partition or the plan.
    - `GRAPH_TOO_LARGE`: the graph has too many vertices for the algorithm.
    """


def graph_error(reason: str, message: str) -> GraphError:
    """Returns an error with this reason."""
    error = GraphError(message)
    error.reason = reason
    return error


class GraphWarning(UserWarning):
    """Edges were used despite doubts, a run is less accurate or checks less than usual, or a simulation is large."""


def warn(messages: Iterable[str]) -> None:
    """Warns at the line that has called this package."""
    frame: FrameType | None = sys._getframe()
    level = 1
    while frame and frame.f_globals.get("__package__") == __package__:
        frame, level = frame.f_back, level + 1
    for message in messages:
        warnings.warn(message, GraphWarning, level)


def settle(doubts: list[str], *, accept: bool) -> None:
    """Refuses edges that may be misread before they get a budget. Doubts that are accepted become warnings."""
    if doubts and not accept:
        advice = "A spent budget does not come back; if the edges are right as they were read, pass accept_doubts=True"
        raise ValueError(f"{'. Also, '.join(doubts)}. {advice}")
    warn(doubts)
