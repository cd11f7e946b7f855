"""What the tests of `Steps` share."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from silhouette_client import Client, Steps, StepsError

BOTH = ["w0", "w1"]

Start = Callable[..., Steps]


@contextmanager
def refused(reason: str, message: str) -> Iterator[pytest.ExceptionInfo[StepsError]]:
    with pytest.raises(StepsError, match=message) as raised:
        yield raised
    assert raised.value.reason == reason


def advance(run: Steps, steps: int) -> None:
    """Publishes some steps, and closes the run."""
    with run:
        for _ in range(steps):
            run.publish({"x": run.step}, state=b"secret %d" % run.step)


def rounds_of(client: Client, name: str) -> list[str]:
    return sorted(round.id.removeprefix(f"{name}/") for round in client.list_rounds() if round.id.startswith(name))


def saved_file() -> Path:
    [path] = Path("steps").glob("*.step")
    return path
