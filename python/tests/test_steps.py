"""`Steps` survives kills, and refuses whatever could give a wrong result."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any
from uuid import uuid4

import numpy as np
import pandas as pd
import pytest

import killed_worker
from nodes import PROGRAMS
from silhouette_client import Client, RefusedError, RoundSpec, Steps, StepsError, connect

ROOT = Path(__file__).parents[2]
BOTH = ["w0", "w1"]
ROW = np.dtype((np.float32, 2))

Start = Callable[..., Steps]


@pytest.fixture
def name() -> str:
    return f"steps/{uuid4().hex}"


@pytest.fixture
def start(client: Client, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Start:
    """Creates a worker, which by default is the only one. `options` are those of its spec."""
    monkeypatch.chdir(tmp_path)

    def start(worker: str = "w0", options: dict[str, Any] | None = None, **arguments: Any) -> Steps:
        workers = arguments.pop("workers", ["w0"])
        spec = RoundSpec(**{"workers": workers, "max_pairs": 8, "value_type": int} | (options or {}))
        return Steps(client, name, worker=worker, workers=workers, **{"folder": "steps", "spec": spec} | arguments)

    return start


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    """Threads for other workers. A failed test does not wait for them."""
    pool = ThreadPoolExecutor()
    yield pool
    pool.shutdown(wait=False)


@contextmanager
def refused(reason: str, message: str) -> Iterator[None]:
    with pytest.raises(StepsError, match=message) as raised:
        yield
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
    assert (point, worker.stderr) == (12, b"the step has no such point\n")
    first, second = killed_worker.compute(name, "w0"), peer.result()
    assert [first["secret"], second["secret"]] == [each["secret"] for each in undisturbed]
    assert (first["drawn"], second["drawn"]) == (second["read"], first["read"])
    assert rounds_of(client, name) == ["step-17", "step-17-public", "step-18", "step-18-public"]


def test_workers_get_exact_public_numbers_in_their_order(start: Start, pool: ThreadPoolExecutor) -> None:
    runs = [start(worker, workers=BOTH[::-1]) for worker in BOTH]
    numbers = [[2**70 + 1, 0.1 + 0.2, float("inf")], np.array([1, 2])]
    list(pool.map(lambda run, public: run.publish({}, public=public), runs, numbers))
    assert [list(run.public.items()) for run in runs] == [[("w1", [1, 2]), ("w0", numbers[0])]] * 2


def test_a_run_that_states_the_defaults_keeps_the_identity_that_release_0_10_saved(
    start: Start, client: Client, name: str
) -> None:
    with start(options={"value_type": None, "max_value_bytes": 64, "expected_lookups": 6}) as run:
        run.publish({})
    note = json.loads(client.pairs(f"{name}/step-1-public", bytes)["w0"])
    assert note["spec"] == {"workers": "['w0']", "max_pairs": "8", "retention": "691200"}


def test_the_state_and_the_inputs_stay_in_a_private_file(start: Start, client: Client, name: str) -> None:
    Path("input").write_text("edges")
    with start(inputs=["input"], settings={"rate": np.float32(0.5)}, state=b"secret") as run:
        run.publish({"x": 1}, public=[2])
    [note] = map(json.loads, client.pairs(f"{name}/step-1-public", bytes).values())
    assert note.pop("spec").keys() == {"workers", "max_pairs", "fixed_value_bytes", "retention", "value_type"}
    assert note == {"public": [2], "settings": {"rate": 0.5}}
    assert saved_file().stat().st_mode & 0o077 == 0
    assert run.round.spec.retention == 8 * 24 * 3600
    assert start(inputs=["input"], settings={"rate": 0.5}, resume=True).state == b"secret"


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
    with start(options={"on_conflict": "frist"}) as run, pytest.raises(ValueError, match="on_conflict"):
        run.publish({})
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
    runs = [start("w0", workers=BOTH), start("w1", workers=BOTH, **other)]
    for call in [pool.submit(run.publish, {}) for run in runs]:
        with refused("WORKERS_DISAGREE", "rate|value_type"):
            call.result()
    assert rounds_of(client, name) == ["step-1-public"]


def test_two_processes_cannot_be_the_same_worker(start: Start) -> None:
    with start(), refused("RUN_IN_USE", "another worker"):
        start(resume=True)


@pytest.mark.parametrize("steps", [1, 4])
def test_a_lost_folder_ends_the_run(start: Start, steps: int) -> None:
    advance(start(), steps)
    shutil.rmtree("steps")
    with refused("STATE_LOST", "has no step of w0"):
        start(resume=True)


def test_a_restored_folder_ends_the_run_while_the_next_step_is_still_open(
    start: Start, client: Client, name: str
) -> None:
    advance(start(), 1)
    client.publish(client.start_round(f"{name}/step-2-public", RoundSpec(workers=BOTH, max_pairs=2)), "w0", {})
    with refused("STATE_LOST", "has only step 1 of w0"):
        start(resume=True)


def test_a_damaged_file_is_refused(start: Start) -> None:
    advance(start(), 1)
    saved_file().write_bytes(saved_file().read_bytes().replace(b"secret 0", b"secret 1"))
    with refused("STATE_DAMAGED", "new run name"):
        start(resume=True)


def test_a_run_whose_steps_are_gone_is_refused(start: Start, client: Client, name: str) -> None:
    advance(start(), 2)
    for round in rounds_of(client, name):
        client.delete_round(f"{name}/{round}")
    with refused("RUN_EXPIRED", "step 2 .* has expired"):
        start(resume=True)
    with refused("ROUND_ID_RETIRED", "new run name"):
        start(folder="other").publish({})


def test_a_worker_does_not_start_a_deleted_step_again(start: Start, client: Client, name: str) -> None:
    advance(start(), 1)
    for round in rounds_of(client, name):
        client.delete_round(f"{name}/{round}")
    client.start_round(f"{name}/step-2-public", RoundSpec(workers=BOTH, max_pairs=2))
    with refused("RUN_EXPIRED", "step 1"):
        start(resume=True)


def test_a_partial_round_is_refused_and_so_is_any_further_call(
    start: Start, client: Client, name: str, pool: ThreadPoolExecutor
) -> None:
    run = start(workers=BOTH)
    call = pool.submit(run.publish, {"x": 1})
    while not call.done():
        with suppress(RefusedError):
            if client.get_round(f"{name}/step-1-public").workers_published:
                client.seal_round(f"{name}/step-1-public")
    with refused("ROUND_INCOMPLETE", "sealed without w1"):
        call.result()
    with refused("RUN_CLOSED", "resume=True"):
        run.publish({"x": 2})
    with refused("ROUND_INCOMPLETE", "sealed without w1"):
        start(workers=BOTH, resume=True)


def test_a_worker_that_may_not_delete_continues_with_a_deleter(secured: tuple[str, Path], tmp_path: Path) -> None:
    address, folder = secured
    command = [PROGRAMS / "silhouettectl", "token", "create", "--role", "coordinator", "--rounds", "levels-*"]
    (tmp_path / "token").write_bytes(subprocess.run(command, cwd=folder, check=True, capture_output=True).stdout)
    as_holder_of = partial(connect, address, ca_certificate=folder / "certs/ca.crt")
    with as_holder_of(token_file=folder / "w0.token") as client, as_holder_of(token_file=tmp_path / "token") as deleter:
        spec = RoundSpec(workers=1, max_pairs=1, value_type=int)
        start = partial(Steps, client, "levels-steps", worker="w0", workers=["w0"], folder=tmp_path, spec=spec)
        with refused("FORBIDDEN", "role coordinator, .* as deleter"):
            advance(start(), 3)
        advance(start(resume=True, deleter=deleter), 1)
        assert rounds_of(client, "levels-steps") == ["step-3", "step-3-public", "step-4", "step-4-public"]


@pytest.mark.usefixtures("start")
def test_the_worker_of_the_guide_prints_the_average(name: str, pool: ThreadPoolExecutor) -> None:
    [program] = re.findall(r"```python\n(.*?)```", (ROOT / "docs/guides/own-computation.md").read_text(), re.DOTALL)
    commands = [[sys.executable, "-W", "error", "-c", program, name, f"w{number}"] for number in range(3)]
    assert list(pool.map(subprocess.check_output, commands)) == [b"3.0\n"] * 3


@pytest.mark.usefixtures("start")
def test_the_click_model_learns_and_repeats_its_secret_weights() -> None:
    [commands] = re.findall(r"```sh\n(.*?)```", (ROOT / "deploy/examples/click-model/README.md").read_text(), re.DOTALL)
    Path("deploy").symlink_to(ROOT / "deploy")
    commands += "mv north.model first.model; python deploy/examples/click-model/click_model.py north.txt --resume "
    commands += "--items clicks/items --run clicks/1 --worker north --workers north,south"
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    subprocess.run(["bash", "-ec", commands], env=os.environ | {"PATH": path}, check=True)
    north, south, first = (np.loadtxt(f"{worker}.model") for worker in ("north", "south", "first"))
    assert np.array_equal(north, first)
    assert np.array_equal(north[0], south[0])
    assert not np.array_equal(north[1], south[1])
    # The invented users click on the items whose first number is positive.
    assert north.sum(axis=0).argmax() == 0
