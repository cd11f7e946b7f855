"""A computation with noise and secret state. As a program, killed_worker.py RUN POINT dies at that point of a step."""

import json
import os
import random
import signal
import sys
from collections.abc import Callable
from itertools import count
from typing import Any

from silhouette_client import RoundSpec, Steps, connect, steps

WORKERS = ["w0", "w1"]
STEPS = 18


def compute(name: str, me: str, before_step: Callable[[Steps], None] = lambda _: None) -> dict[str, int]:
    """Returns a number that depends on every step, and the sums of the noise that was drawn and that was read."""
    spec, [other] = RoundSpec(workers=2, max_pairs=4, value_type=int), set(WORKERS) - {me}
    initial = json.dumps({"secret": WORKERS.index(me) + 1, "drawn": 0, "read": 0}).encode()
    with (
        connect() as client,
        Steps(client, name, worker=me, workers=WORKERS, folder=".", spec=spec, state=initial, resume=True) as run,
    ):
        while not run.finished:
            state: dict[str, int] = json.loads(run.state)
            if run.step:
                value, noise = client.get_many(run.round, [other, f"noise/{other}"])
                state["secret"] = (31 * state["secret"] + value + run.public[other][0]) % 1_000_003
                state["read"] += noise
            if run.step == STEPS:
                run.finish(json.dumps(state).encode())
                break
            before_step(run)
            noise = random.getrandbits(40)
            state["drawn"] += noise
            pairs = {me: state["secret"] % 1000, f"noise/{me}": noise}
            run.publish(pairs, public=[state["secret"] % 7], state=json.dumps(state).encode())
    return dict(json.loads(run.state))


def die_at(point: int) -> Callable[[Steps], None]:
    """Kills this process in its first step that deletes another. Points lie before and after each sync and call."""
    points, is_armed = count(), False

    def pass_point() -> None:
        if next(points) == point:
            os.kill(os.getpid(), signal.SIGKILL)

    def between_points(call: Callable[[Any], Any]) -> Callable[[Any], Any]:
        def wrapped(argument: Any) -> Any:
            pass_point()
            outcome = call(argument)
            pass_point()
            return outcome

        return wrapped

    def before_step(run: Steps) -> None:
        nonlocal is_armed
        if is_armed:
            # An exception would stop the other worker.
            print("the step has no such point", file=sys.stderr, flush=True)
            os._exit(1)
        if is_armed := run.step >= 2:
            os.fsync, steps.result = between_points(os.fsync), between_points(steps.result)

    return before_step


if __name__ == "__main__":
    compute(sys.argv[1], WORKERS[0], die_at(int(sys.argv[2])))
