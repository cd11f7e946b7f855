"""The verdict on measurements."""

from itertools import cycle
from pathlib import Path

import pytest

from cluster import Cost, WorkError
from compare import MAX_TURNS, Sample, collect_samples, compare, report
from workloads import Workload


@pytest.mark.parametrize(
    ("ratios", "code", "turns"),
    [
        ([1.2], 0, 3),
        ([1.3], 1, 3),
        ([9, 9, *[1] * 7], 0, 7),
        ([0.1, 0.1, *[1.3] * 7], 1, 7),
        ([1.3, 1.2], 1, MAX_TURNS),
    ],
)
def test_outliers_add_turns_and_do_not_change_the_verdict(ratios: list[float], code: int, turns: int) -> None:
    conditions = enumerate(cycle(ratios), start=1)

    def measure(workloads: list[Workload]) -> dict[str, Sample]:
        # The machine slows down with each turn.
        seconds, ratio = next(conditions)
        old = Cost(seconds, seconds)
        new = {"changed": Cost(seconds * ratio, seconds * ratio), "unchanged": old}
        return {name: (old, new[name]) for workload in workloads for name in workload.steps}

    samples = collect_samples([Workload({name: lambda _: None}) for name in ("changed", "unchanged")], measure)
    assert (report(samples), len(samples["changed"]), len(samples["unchanged"])) == (code, turns, 3)


def test_a_missing_program_is_named(tmp_path: Path) -> None:
    with pytest.raises(WorkError, match="silhouette-server is missing"):
        compare(tmp_path, tmp_path)
