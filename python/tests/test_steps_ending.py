"""Workers of `Steps` that fail, time out or finish, and what the others see of that."""

import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from silhouette_client import Client, Steps
from steps_support import BOTH, Start, refused, rounds_of


def begin_both(start: Start, pool: ThreadPoolExecutor) -> list[Steps]:
    """Returns two workers that have published one step."""
    runs = [start(worker, workers=BOTH) for worker in BOTH]
    list(pool.map(lambda run: run.publish({}), runs))
    return runs


def test_a_failure_stops_the_other_worker_without_its_text_and_both_resume(
    start: Start, pool: ThreadPoolExecutor
) -> None:
    first, second = begin_both(start, pool)
    waiting = pool.submit(first.publish, {"x": 1}, state=b"saved")
    with pytest.raises(KeyError), second:
        raise KeyError("secret-key")
    with refused("WORKER_FAILED", "step-2 needs worker w1, which failed") as raised:
        waiting.result()
    assert "secret-key" not in str(raised.value)
    assert raised.value.state == b"saved"
    with refused("RUN_CLOSED", "resume=True"):
        first.publish({"x": 2})

    resumed = pool.submit(start, "w0", workers=BOTH, resume=True)
    with start("w1", workers=BOTH, resume=True) as again:
        again.publish({"y": 2})
    assert resumed.result().step == again.step == 2


def test_a_worker_that_exits_normally_is_awaited(start: Start, pool: ThreadPoolExecutor) -> None:
    first, second = begin_both(start, pool)
    waiting = pool.submit(first.publish, {"x": 1})
    with pytest.raises(SystemExit), second:
        sys.exit()
    start("w1", workers=BOTH, resume=True).publish({"y": 2})
    waiting.result()
    assert first.present == BOTH


@pytest.mark.parametrize("limit", [{"timeout": 0.2}, {"options": {"deadline": 0.2}}])
def test_a_timeout_ends_only_the_workers_own_wait(
    start: Start, pool: ThreadPoolExecutor, limit: dict[str, object]
) -> None:
    with refused("STEP_TIMED_OUT", "still waiting for w1"):
        start("w0", workers=BOTH, **limit).publish({"x": 1})
    resumed = pool.submit(start, "w0", workers=BOTH, resume=True)
    start("w1", workers=BOTH).publish({"y": 2})
    assert resumed.result().step == 1


def test_the_rounds_go_once_all_workers_have_finished(
    start: Start, client: Client, name: str, pool: ThreadPoolExecutor
) -> None:
    first, second = begin_both(start, pool)
    first.finish(b"result")
    first.finish(b"ignored")
    assert rounds_of(client, name) == ["step-1"]
    second.finish()
    assert rounds_of(client, name) == []
    again = start("w0", workers=BOTH, resume=True)
    assert (again.finished, again.step, again.state, again.present, again.counted) == (True, 1, b"result", BOTH, True)
    for call in (partial(again.publish, {}), lambda: again.round):
        with refused("RUN_FINISHED", "run.finished"):
            call()


def test_a_worker_that_goes_on_alone_learns_that_the_other_has_finished(start: Start, pool: ThreadPoolExecutor) -> None:
    first, second = begin_both(start, pool)
    first.finish()
    with refused("WORKER_FINISHED", "needs worker w0"):
        second.publish({})
