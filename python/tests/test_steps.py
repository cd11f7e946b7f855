"""`Steps` survives kills, and refuses whatever could give a wrong result."""

import errno
import os
import re
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import count
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import killed_worker
from forks import forked
from silhouette_client import Client, RefusedError, RoundSpec, Steps, connect
from steps_support import BOTH, Start, advance, refused, rounds_of, saved_file

ROOT = Path(__file__).parents[2]
ROW = np.dtype((np.float32, 2))


@pytest.mark.usefixtures("start")
def test_a_worker_killed_at_each_point_of_a_step_gets_the_undisturbed_result(
    client: Client, name: str, pool: ThreadPoolExecutor
) -> None:
    undisturbed = list(pool.map(partial(killed_worker.compute, f"other-{name}"), BOTH))
    peer = pool.submit(killed_worker.compute, name, "w1")
    for point in count():
        worker = subprocess.run([sys.executable, killed_worker.__file__, name, str(point)], capture_output=True)
        if worker.returncode != -signal.SIGKILL:
            break
    assert (point, worker.stderr) == (6, b"the step has no such point\n")
    first, second = killed_worker.compute(name, "w0"), peer.result()
    assert [first["secret"], second["secret"]] == [each["secret"] for each in undisturbed]
    assert (first["drawn"], second["drawn"]) == (second["read"], first["read"])
    assert rounds_of(client, name) == []


def test_workers_get_exact_public_numbers_in_their_order(start: Start, pool: ThreadPoolExecutor) -> None:
    runs = [start(worker, workers=BOTH[::-1]) for worker in BOTH]
    numbers = [[2**70 + 1, 0.1 + 0.2, float("inf")], np.array([1, 2])]
    list(pool.map(lambda run, public: run.publish({}, public=public), runs, numbers))
    assert [list(run.public.items()) for run in runs] == [[("w1", [1, 2]), ("w0", numbers[0])]] * 2


def test_named_public_numbers_keep_their_names(start: Start) -> None:
    with start() as run:
        run.publish({}, public={"loss": np.float32(0.5), "seen": 3, "bound": -np.inf})
    assert run.public == start(resume=True).public == {"w0": {"loss": 0.5, "seen": 3, "bound": -np.inf}}


def test_the_state_and_the_inputs_stay_in_a_private_file(start: Start) -> None:
    Path("input").write_text("edges")
    with start(inputs=["input"], settings={"rate": np.float32(0.5)}, state=b"secret") as run:
        run.publish({"x": 1}, public=[2])
    assert {path.stat().st_mode & 0o077 for path in Path("steps").iterdir()} == {0}
    assert run.round.spec.retention == 8 * 24 * 3600
    assert start(inputs=["input"], settings={"rate": 0.5}, resume=True).state == b"secret"


def test_the_history_has_each_step_once_across_restarts(start: Start) -> None:
    advance(start(), 2)
    with start(resume=True) as run:
        run.publish({"x": 1}, public=[7])
    assert [(each.step, each.present, each.public["w0"]) for each in run.history] == [
        (1, ["w0"], []),
        (2, ["w0"], []),
        (3, ["w0"], [7]),
    ]
    assert all(each.saving > 0 and each.sending > 0 and each.bytes_sent >= 9 for each in run.history)


@pytest.mark.parametrize(
    ("value_type", "pairs", "expected"),
    [
        (float, {"a": 0, "b": 0.5, "c": np.ma.masked}, [0.0, 0.5, None]),
        (int, pd.Series({"a": 3.0, "b": 4.0}), [3, 4, None]),
        (str, ((key, key * 2) for key in "ac"), ["aa", None, "cc"]),
        (bytes, [(b"a", b""), ("b", b"\0")], [b"", b"\0", None]),
        (ROW, {"a": np.float32([1, 0.1]), "b": [2, 3]}, [np.float32([1, 0.1]).tolist(), [2, 3], [None, None]]),
        (ROW, {}, [[None, None]] * 3),
    ],
)
def test_pairs_are_published_and_repeated_unchanged(
    start: Start, client: Client, value_type: Any, pairs: Any, expected: list[Any]
) -> None:
    with start(options={"value_type": value_type}) as run:
        run.publish(pairs)
    round, keys = start(options={"value_type": value_type}, resume=True).round, list("abc")
    assert (client.get_array(round, keys).tolist() if value_type is ROW else client.get_many(round, keys)) == expected


@pytest.mark.parametrize(
    ("options", "arguments", "message"),
    [
        ({}, {"pairs": {"a": 0.5}}, "cannot be stored exactly as i64"),
        ({"value_type": float}, {"pairs": {"a": 2**53 + 1}}, "too many digits"),
        ({"value_type": None}, {"pairs": {"a": 1}}, "add value_type"),
        ({"value_type": ROW}, {"pairs": {"a": [0.1, 0.2]}}, "astype"),
        ({"value_type": ROW}, {"pairs": {"a": [1, 2, 3]}}, "shape"),
        ({}, {"pairs": {"a": [1, 2]}}, "rows need a spec"),
        ({}, {"pairs": np.zeros(3)}, "zip"),
        ({}, {"pairs": {7: 1, "7": 1}}, "occurs twice"),
        ({}, {"pairs": {"": 1}}, "key is empty"),
        ({"max_key_bytes": 2}, {"pairs": {"abc": 1}}, "more than 2 bytes"),
        ({}, {"pairs": dict.fromkeys(range(9), 1)}, "max_pairs"),
        ({}, {"pairs": {"a": b"short"}}, "the 8 bytes"),
        ({"value_type": str}, {"pairs": {"a": "x" * 65}}, "max_value_bytes"),
        ({}, {"pairs": {}, "public": 0.5}, "list of numbers"),
        ({}, {"pairs": {}, "public": ["0.5"]}, "list of numbers"),
        ({}, {"pairs": {}, "public": {1: 0.5}}, "list of numbers"),
        ({}, {"array": np.zeros(2)}, "takes pairs alone"),
        ({}, {"pairs": {}, "public": range(20_000)}, "as pairs"),
        ({}, {"pairs": {}, "state": {"a": 1}}, "state is bytes"),
    ],
)
def test_a_wrong_step_is_neither_saved_nor_published(
    start: Start, client: Client, name: str, options: dict[str, Any], arguments: dict[str, Any], message: str
) -> None:
    run = start(options=options)
    with pytest.raises((TypeError, ValueError), match=message):
        run.publish(**arguments)
    assert (rounds_of(client, name), list(Path("steps").glob("*.step"))) == ([], [])
    run.publish({})
    assert run.step == 1


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"worker": "w9"}, "must be one of"),
        ({"workers": {"w0"}}, "list of names"),
        ({"workers": 2}, "list of names"),
        ({"workers": ["w0", "w0"]}, "twice"),
        ({"options": {"workers": 2}}, "the spec is for"),
        ({"settings": {"file": Path()}}, "published as JSON"),
        ({"inputs": "edges.txt"}, "list of paths"),
        ({"inputs": [os.devnull]}, "not a regular file"),
        ({"state": "text"}, "state is bytes"),
        ({"spec": None}, "either spec"),
        ({"array": ROW}, "either spec"),
        ({"spec": None, "array": np.zeros(3)}, "a type with a shape"),
        ({"spec": None, "array": (2, 3)}, "a type with a shape"),
        ({"timeout": 0}, "positive number"),
        ({"grace_period": "5s"}, "positive number"),
        ({"grace_period": 5}, "needs min_workers"),
        ({"min_workers": 1}, "skip_missed=True"),
        ({"min_workers": 2, "skip_missed": True}, "from 1 to 1"),
        ({"options": {"deadline": 5, "on_deadline": "seal"}}, "pass min_workers"),
    ],
)
def test_wrong_arguments_are_refused(start: Start, arguments: dict[str, Any], message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        start(**arguments)


@pytest.mark.parametrize("name", ["my run", "x" * 101])
def test_a_name_that_nodes_would_refuse_is_refused_at_once(start: Start) -> None:
    with pytest.raises(ValueError, match="a run's name"):
        start()


def test_a_mistyped_option_does_not_use_up_the_name(start: Start) -> None:
    with pytest.raises(ValueError, match="on_conflict"):
        start(options={"on_conflict": "frist"})
    advance(start(options={"on_conflict": "first"}), 1)


def test_there_is_no_round_before_the_first_step(start: Start) -> None:
    with pytest.raises(ValueError, match="before the first call of publish"):
        _ = start().round


def test_a_second_run_is_refused_unless_it_resumes(start: Start) -> None:
    advance(start(), 3)
    with refused("RUN_EXISTS", "resume=True"):
        start()
    run = start(resume=True)
    assert (run.step, run.state) == (3, b"secret 2")


def test_other_settings_options_or_inputs_cannot_resume(start: Start) -> None:
    Path("input").write_text("one")
    resume = partial(start, settings={"rate": 1}, inputs=["input"], resume=True)
    advance(resume(), 1)
    with refused("RUN_CHANGED", r"other settings \(rate: 1 and 2\)"):
        resume(settings={"rate": 2})
    with refused("RUN_CHANGED", "max_pairs"):
        resume(options={"max_pairs": 9})
    Path("input").write_text("two")
    with refused("RUN_CHANGED", "other inputs; undo"):
        resume()


@pytest.mark.parametrize("other", [{"settings": {"rate": 2}}, {"options": {"value_type": float}}])
def test_workers_that_disagree_all_stop_before_any_pairs(
    start: Start, client: Client, name: str, pool: ThreadPoolExecutor, other: dict[str, Any]
) -> None:
    first = pool.submit(start("w0", workers=BOTH).publish, {"x": 1})
    with refused("WORKERS_DISAGREE", "rate|value_type"):
        start("w1", workers=BOTH, **other)
    with refused("WORKERS_DISAGREE", "rate|value_type"):
        first.result()
    assert rounds_of(client, name) == []


def test_two_processes_cannot_be_the_same_worker(start: Start) -> None:
    with start(), refused("RUN_IN_USE", "another worker"):
        start(resume=True)


@pytest.mark.parametrize("steps", [1, 4])
def test_a_lost_folder_ends_the_run(start: Start, steps: int) -> None:
    advance(start(), steps)
    shutil.rmtree("steps")
    with refused("STATE_LOST", "w0 has already reached .* but has saved no step"):
        start(resume=True)


def test_a_restored_folder_ends_the_run_while_the_next_step_is_still_open(
    start: Start, pool: ThreadPoolExecutor
) -> None:
    runs = [start(worker, workers=BOTH) for worker in BOTH]
    list(pool.map(lambda run: run.publish({}), runs))
    runs[0].close()
    backup = shutil.copytree("steps", "backup")
    with refused("STEP_TIMED_OUT", "w1"):
        advance(start(workers=BOTH, resume=True, timeout=0.5), 1)
    with refused("STATE_LOST", "has saved only step 1"):
        start(workers=BOTH, resume=True, folder=backup)


def test_a_forked_child_neither_keeps_the_lock_nor_leaves_the_run(start: Start) -> None:
    run, done = start(), get_context("fork").Event()
    has_started = get_context("fork").Event()

    def child() -> None:
        has_started.set()
        done.wait()

    with forked(child):
        has_started.wait()
        advance(run, 1)
        advance(start(resume=True), 1)
        done.set()


@pytest.mark.parametrize(("call", "code"), [("pathlib.Path.read_bytes", errno.ESTALE), ("os.fsync", errno.EINVAL)])
def test_a_folder_that_fails_is_named_and_not_taken_for_empty(start: Start, call: str, code: int) -> None:
    def fail(_: object) -> None:
        raise OSError(code, os.strerror(code))

    advance(start(), 1)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(call, fail)
        with pytest.raises(OSError, match=f"cannot keep steps in steps: {os.strerror(code)}"):
            start(resume=True)
    assert start(resume=True).step == 1


def test_a_damaged_file_is_refused(start: Start) -> None:
    advance(start(), 1)
    saved_file().write_bytes(saved_file().read_bytes().replace(b"secret 0", b"secret 1"))
    with refused("STATE_DAMAGED", "new run name"):
        start(resume=True)


def test_deleting_the_newest_step_ends_the_run_but_leaves_the_state(start: Start, client: Client, name: str) -> None:
    advance(start(), 2)
    client.delete_round(f"{name}/step-2")
    with refused("RUN_EXPIRED", "was deleted") as raised:
        start(resume=True)
    assert (raised.value.state, rounds_of(client, name)) == (b"secret 1", [])
    with refused("RUN_EXPIRED", "new run name"):
        start(folder="other")


def test_a_step_cannot_be_sealed_without_a_worker_that_it_needs(
    start: Start, client: Client, name: str, pool: ThreadPoolExecutor
) -> None:
    first, second = (start(worker, workers=BOTH) for worker in BOTH)
    call = pool.submit(first.publish, {"x": 1})
    while not call.done():
        with suppress(RefusedError):
            if client.get_round(f"{name}/step-1").workers_published:
                break
    with pytest.raises(RefusedError, match="only 1 of the 2 workers"):
        client.seal_round(f"{name}/step-1")
    second.publish({"y": 2})
    call.result()
    assert first.present == second.present == BOTH


def test_a_workers_token_is_enough_to_leave_nothing_behind(secured: tuple[str, Path], tmp_path: Path) -> None:
    address, folder = secured
    with connect(address, ca_certificate=folder / "certs/ca.crt", token_file=folder / "w0.token") as client:
        spec = RoundSpec(workers=1, value_type=int)
        run = Steps(client, "levels-steps", worker="w0", workers=["w0"], folder=tmp_path, spec=spec)
        for _ in range(4):
            run.publish({"x": 1})
        assert rounds_of(client, "levels-steps") == ["step-3", "step-4"]
        run.finish()
        assert rounds_of(client, "levels-steps") == []
        with pytest.raises(RefusedError, match="may not"):
            Steps(client, "other-steps", worker="w0", workers=["w0"], folder=tmp_path, spec=spec)


@pytest.mark.usefixtures("start")
def test_the_worker_of_the_guide_prints_the_average(name: str, pool: ThreadPoolExecutor) -> None:
    [program] = re.findall(r"```python\n(.*?)```", (ROOT / "docs/guides/own-computation.md").read_text(), re.DOTALL)
    commands = [[sys.executable, "-W", "error", "-c", program, name, f"w{number}"] for number in range(3)]
    assert list(pool.map(subprocess.check_output, commands)) == [b"3.0\n"] * 3


@pytest.mark.usefixtures("start")
def test_the_click_model_learns_without_a_worker_that_returns_later() -> None:
    [commands] = re.findall(r"```sh\n(.*?)```", (ROOT / "deploy/examples/click-model/README.md").read_text(), re.DOTALL)
    Path("deploy").symlink_to(ROOT / "deploy")
    commands += "mv north.model first.model; train north"
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    subprocess.run(["bash", "-ec", commands], env=os.environ | {"PATH": path}, check=True)
    north, west, first = (np.loadtxt(f"{worker}.model") for worker in ("north", "west", "first"))
    assert np.array_equal(north, first)
    assert np.array_equal(north[0], west[0])
    assert not np.array_equal(north[1], west[1])
    assert '"present": ["north", "south"]' in Path("steps/clicks%2F1%2Fnorth.jsonl").read_text()
    # The invented users click on the items whose first number is positive.
    assert north.sum(axis=0).argmax() == 0
