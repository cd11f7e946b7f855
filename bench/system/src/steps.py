"""The workers of steps.rs: steps.py ENDPOINTS TASK ARGUMENT...

It runs in the cluster's folder, and prints its figures as JSON.
"""

import contextlib
import json
import multiprocessing
import os
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

import numpy as np
from silhouette_client import RoundSpec, Steps, connect

from relay import running_relay

# The name of a measure, our figure, and the one that it is compared with.
type Figures = list[tuple[str, float, float]]

PAIRS = 1_000
TIMED_STEPS = 50
SAMPLE_EVERY_STEPS = 10
GRACE_PERIOD, STEPS_WITH_ALL, STEPS_WITHOUT_ONE = 3, 5, 20

TABLE_ROWS, ROW, TRAFFIC_STEPS, ROWS_PER_STEP = 300_000, np.dtype((np.float32, 16)), 30, 8
ARRAY, ARRAY_STEPS = np.dtype((np.float32, 100_000)), 10
FINISHED_RUNS = 1_000


@dataclass(frozen=True)
class Worker:
    """One worker of a loop, in each step of which the workers publish `PAIRS` pairs together, and each reads all."""

    name: str
    names: list[str]

    @property
    def spec(self) -> RoundSpec:
        """It has room for a count from each worker, which the loop that is written by hand keeps in the same round."""
        return RoundSpec(workers=self.names, max_pairs=PAIRS + len(self.names), max_key_bytes=16, value_type=int)

    def create_pairs(self, step: int) -> list[tuple[int, int]]:
        """Returns this worker's part of a step."""
        return [(key, key + step) for key in range(self.names.index(self.name), PAIRS, len(self.names))]

    def check_step(self, found: list[int], counts: list[int], step: int) -> None:
        """Fails unless it has read all values of this step."""
        if found != list(range(step, step + PAIRS)) or counts != [step] * len(self.names):
            raise ValueError(f"step {step} has wrong values")


def name_workers(count: int) -> list[str]:
    """Returns the names of this many workers."""
    return [f"w{number}" for number in range(count)]


def run_by_hand(endpoints: str, name: str, worker: Worker, steps: int) -> Iterator[int]:
    """Runs the loop with one round per step, saves nothing, and yields after each step."""
    with connect(endpoints) as client:
        spec = worker.spec
        for step in range(steps):
            round = client.start_round(f"{name}/step-{step}", spec)
            client.publish(round, worker.name, [(worker.name, step), *worker.create_pairs(step)])
            client.wait(round)
            if step >= 2 and worker.name == worker.names[0]:
                client.delete_round(f"{name}/step-{step - 2}")
            found = client.get_many(round, [*range(PAIRS), *worker.names])
            worker.check_step(found[:PAIRS], found[PAIRS:], step)
            yield step


def run_steps(endpoints: str, name: str, worker: Worker, steps: int, **options: Any) -> Iterator[int]:
    """Runs the same loop with `Steps`. It uses only what the last release has too."""
    with connect(endpoints, **options) as client:
        run = Steps(client, name, worker=worker.name, workers=worker.names, folder=worker.name, spec=worker.spec)
        for step in range(steps):
            run.publish(worker.create_pairs(step), public=[step], state=b"%08d" % step)
            found = client.get_many(run.round, range(PAIRS))
            worker.check_step(found, [count for [count] in run.public.values()], step)
            yield step


def time_worker(loop: str, endpoints: str, name: str, worker: Worker) -> float:
    """Returns the seconds per step. The first step, in which the workers meet, does not count."""
    run = run_by_hand if loop == "hand" else run_steps
    ends = [time.perf_counter() for _ in run(endpoints, name, worker, TIMED_STEPS + 1)]
    return (ends[-1] - ends[0]) / TIMED_STEPS


def run_workers[Result](count: int, work: Callable[[Worker], Result]) -> list[Result]:
    """Runs some work in a process per worker. The first failure ends all of them."""
    names = name_workers(count)
    with multiprocessing.get_context("spawn").Pool(count) as pool:
        return list(pool.imap_unordered(work, [Worker(name, names) for name in names]))


def measure_time(endpoints: str, loop: str, name: str, workers: str) -> Figures:
    """Returns the milliseconds per step of the loop `steps` or `hand`, and the number of its steps."""
    return [
        (loop, 1000 * median(run_workers(int(workers), partial(time_worker, loop, endpoints, name))), TIMED_STEPS + 1)
    ]


def time_absence(endpoints: str, worker: Worker) -> float:
    """Returns the seconds that the later steps took beyond their median. The last worker vanishes before them."""
    name, minimum = f"absence-{len(worker.names)}", len(worker.names) - 1
    with connect(endpoints) as client:
        run = Steps(
            client,
            name,
            worker=worker.name,
            workers=worker.names,
            folder=worker.name,
            spec=worker.spec,
            min_workers=minimum,
            grace_period=GRACE_PERIOD,
            skip_missed=True,
        )
        while run.step < STEPS_WITH_ALL or len(run.present) <= minimum:
            run.publish(worker.create_pairs(run.step))
        if worker.name == worker.names[-1]:
            return 0
        for _ in range(STEPS_WITHOUT_ONE):
            run.publish(worker.create_pairs(run.step))
        waits = [record.waiting for record in run.history[-STEPS_WITHOUT_ONE:]]
        return sum(waits) - len(waits) * median(waits)


def measure_absence(endpoints: str, workers: str) -> Figures:
    """Compares the time that a dead worker costs the others with the grace period."""
    lost = max(run_workers(int(workers), partial(time_absence, endpoints)))
    return [(f"time lost to a dead worker among {workers}", lost, GRACE_PERIOD)]


def create_vectors() -> np.ndarray:
    """Returns the same rows in every process."""
    return np.random.default_rng(0).standard_normal((TABLE_ROWS, *ROW.shape), np.float32)


def publish_table(endpoints: str) -> Figures:
    """Publishes the rows in a round without flags."""
    with connect(endpoints) as owner:
        table = owner.start_round("table", RoundSpec(workers=1, value_type=ROW))
        owner.publish_array(table, "owner", np.arange(TABLE_ROWS), create_vectors())
        owner.wait(table)
    return []


def measure_traffic(endpoints: str) -> Figures:
    """Counts all bytes of a worker that fetches rows from that round, and publishes one row per step."""
    random, vectors = np.random.default_rng(1), create_vectors()
    with connect(endpoints) as owner:
        table = owner.wait("table")
    spec = RoundSpec(workers=1, max_pairs=1, value_type=ROW, plain=True)
    with (
        running_relay(endpoints.split(",")[0]) as relay,
        connect(relay.endpoint, discover_members=False) as client,
        Steps(client, "rows", worker="w0", workers=["w0"], folder="rows", spec=spec) as run,
    ):
        for _ in range(TRAFFIC_STEPS):
            keys = random.choice(TABLE_ROWS, ROWS_PER_STEP)
            rows = client.get_array(table, keys, exactly=ROWS_PER_STEP).filled(np.nan)
            run.publish({"w0": rows[0]})
            if not np.array_equal(rows, vectors[keys]) or (client.get_array(run.round, ["w0"]) != rows[0]).any():
                raise ValueError("a lookup has returned a wrong row")
        return [("30 steps of 8 rows in 300,000: traffic", relay.carried_bytes / 1e6, vectors.nbytes / 1e6)]


def measure_array_traffic(endpoints: str, workers: str) -> Figures:
    """Counts all bytes of one worker in a run of arrays, beside those of its own array and of those that it reads."""
    names = name_workers(count := int(workers))
    with running_relay(endpoints.split(",")[0]) as relay, ThreadPoolExecutor(count) as pool:
        addresses = [relay.endpoint, *[endpoints] * (count - 1)]
        list(pool.map(partial(exchange_arrays, names), names, addresses))
        title = f"a step of {count} workers with arrays of 400 KB: traffic"
        return [(title, relay.carried_bytes / ARRAY_STEPS / 1e6, (count + 1) * ARRAY.itemsize / 1e6)]


def exchange_arrays(names: list[str], worker: str, endpoints: str) -> None:
    """Runs one worker of a run of arrays."""
    name, own = f"arrays-{len(names)}", np.random.default_rng().standard_normal(ARRAY.shape, np.float32)
    with (
        connect(endpoints, discover_members=False) as client,
        Steps(client, name, worker=worker, workers=names, folder=name, array=ARRAY) as run,
    ):
        for _ in range(ARRAY_STEPS):
            run.publish(array=own)
            if not np.array_equal(run.arrays[names.index(worker)], own):
                raise ValueError("a step has a wrong array")
        run.finish()


def count_leftovers(endpoint: str) -> Figures:
    """Finishes many runs with a worker's token, and counts the rounds that remain."""
    spec = RoundSpec(workers=1, value_type=int)
    with connect(endpoint, ca_certificate="certs/ca.crt", token_file="certs/worker.token") as client:
        for number in range(FINISHED_RUNS):
            run = Steps(client, f"team/sweep-{number}", worker="w0", workers=["w0"], folder="sweep", spec=spec)
            run.publish({"x": number})
            run.finish()
        left = sum(round.id.startswith("team/sweep-") for round in client.list_rounds())
        return [(f"rounds that {FINISHED_RUNS:,} finished runs leave", left, 0)]


def read_memory(pid: int) -> int:
    """Returns the resident bytes of a process."""
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def read_disk(folder: Path) -> int:
    """Returns the bytes of the files in a folder.

    It leaves out a node's fixed reserve, which would hide any growth, and a worker's history, which must grow.
    """
    total = 0
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += 0 if path.name == "reserve" or path.suffix == ".jsonl" else path.stat().st_size
    return total


def sample_long_run(endpoint: str, steps: int, node: int, data: Path, worker: Worker) -> list[dict[str, int]]:
    """Runs a worker within its team's share, and returns what it and the node have used over time."""
    credentials = {"ca_certificate": "certs/ca.crt", "token_file": "certs/worker.token"}
    return [
        {
            "a worker's memory": read_memory(os.getpid()),
            "a worker's disk": read_disk(Path(worker.name)),
            "the node's memory": read_memory(node),
            "the node's disk": read_disk(data),
        }
        for step in run_steps(endpoint, "team/long", worker, steps, **credentials)
        if step % SAMPLE_EVERY_STEPS == SAMPLE_EVERY_STEPS - 1
    ]


def measure_long_run(endpoint: str, steps: str, node: str, data: str) -> Figures:
    """Compares the peaks of a run's second half with those of its first."""
    workers = run_workers(4, partial(sample_long_run, endpoint, int(steps), int(node), Path(data)))
    half = len(workers[0]) // 2

    def peak(measure: str, part: slice) -> float:
        return max(sample[measure] for samples in workers for sample in samples[part]) / 1e6

    return [(measure, peak(measure, slice(half, None)), peak(measure, slice(half))) for measure in workers[0][0]]


TASKS: dict[str, Callable[..., Figures]] = {
    "time": measure_time,
    "absence": measure_absence,
    "table": publish_table,
    "traffic": measure_traffic,
    "arrays": measure_array_traffic,
    "leftovers": count_leftovers,
    "long": measure_long_run,
}

if __name__ == "__main__":
    endpoints, task, *arguments = sys.argv[1:]
    print(json.dumps(TASKS[task](endpoints, *arguments)))
