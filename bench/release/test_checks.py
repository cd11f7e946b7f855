"""Guards and targets of checks, their rows in the report, and the model of the link."""

import json
from pathlib import Path

import pytest

from checks import DEFAULT_KEYS, Measure, summarise
from compare import MAX_RATIO
from relay import Direction
from report import finish, save

SERVER = Measure("server's processor time per check, 16 callers", "ms", MAX_RATIO)
LATENCY = Measure("latency of a further check, by gRPC", "ms")


@pytest.mark.parametrize(
    ("measure", "ratio", "expected"),
    [(SERVER, 0.7, (0, False)), (SERVER, 1.2, (0, True)), (SERVER, 1.3, (1, True)), (LATENCY, 2, (0, False))],
)
def test_a_missed_target_is_named_and_only_a_missed_guard_fails_the_run(
    measure: Measure, ratio: float, expected: tuple[int, bool], capsys: pytest.CaptureFixture[str]
) -> None:
    code = finish([summarise(measure, [(1, ratio), (2, 2 * ratio), (1, 9)], "1.0", DEFAULT_KEYS)])
    assert (code, f"does not fail the run:\n{measure.name}" in capsys.readouterr().out) == expected


def test_a_row_replaces_only_that_of_the_same_list(tmp_path: Path) -> None:
    path = tmp_path / "bench/report.json"
    for keys, figure in ((DEFAULT_KEYS, 5), (10**8, 9), (DEFAULT_KEYS, 12)):
        save([summarise(SERVER, [(10, figure)], "1.0", keys)], path)
    rows = [(row["part"], row["ours"], row["target"]["met"]) for row in json.loads(path.read_text())]
    assert rows == [("checks", 12, False), ("details", 9, True)]


def test_bytes_queue_for_the_bandwidth_but_travel_at_the_same_time() -> None:
    direction = Direction(delay_seconds=0.04, bits_per_second=10e6)
    assert [direction.schedule(12_500, now) for now in (1, 1, 2)] == pytest.approx([1.05, 1.06, 2.05])
