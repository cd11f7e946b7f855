"""The workers of steps.rs: steps.py ENDPOINTS TASK, or steps.py ENDPOINT long STEPS NODE_PID NODE_DATA.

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
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

import numpy as np
from silhouette_client import RoundSpec, Steps, connect

from relay import running_relay

# The name of a measure, our figure, and the one that it is compared with.
type Figures = list[tuple[str, float, float]]

WORKERS = ["w0", "w1", "w2", "w3"]
PAIRS = 1_000
OWN_KEYS = {worker: range(number, PAIRS, len(WORKERS)) for number, worker in enumerate(WORKERS)}
# With room for a count from each worker, which the step that is written by hand keeps in the same round.
SPEC = RoundSpec(workers=WORKERS, max_pairs=PAIRS + len(WORKERS), max_key_bytes=16, value_type=int)

TIMED_STEPS = 50
TRIALS = 7
SAMPLE_EVERY_STEPS = 10

TABLE_ROWS, ROW, TRAFFIC_STEPS, ROWS_PER_STEP = 300_000, np.dtype((np.float32, 16)), 30, 8
ARRAY, ARRAY_STEPS = np.dtype((np.float32, 100_000)), 10
FINISHED_RUNS = 1_000


def check_step(found: list[int], counts: list[int], step: int) -> None:
    """Fails unless a worker has read all values of this step."""
    if found != list(range(step, step + PAIRS)) or counts != [step] * len(WORKERS):
        raise ValueError(f"step {step} has wrong values")


def time_by_hand(endpoints: str, name: str, worker: str) -> float:
    """Returns the seconds per step of a loop with one round per step, which saves nothing."""
    with connect(endpoints) as client:
        for step in range(TIMED_STEPS + 1):
            round = client.start_round(f"{name}/step-{step}", SPEC)
            client.publish(round, worker, [(worker, step), *((key, key + step) for key in OWN_KEYS[worker])])
            client.wait(round)
            if step >= 2 and worker == WORKERS[0]:
                client.delete_round(f"{name}/step-{step - 2}")
            found = client.get_many(round, [*range(PAIRS), *WORKERS])
            check_step(found[:PAIRS], found[PAIRS:], step)
            if step == 0:
                begun = time.perf_counter()
    return (time.perf_counter() - begun) / TIMED_STEPS


def run_steps(endpoints: str, name: str, worker: str, steps: int, **options: Any) -> Iterator[int]:
    """Runs the same loop with `Steps`, and yields after each step."""
    with connect(endpoints, **options) as client:
        run = Steps(client, name, worker=worker, workers=WORKERS, folder=worker, spec=SPEC)
        for step in range(steps):
            run.publish([(key, key + step) for key in OWN_KEYS[worker]], public=[step], state=b"%08d" % step)
            check_step(client.get_many(run.round, range(PAIRS)), [count for [count] in run.public.values()], step)
            yield step
        run.finish()


def time_steps(endpoints: str, name: str, worker: str) -> float:
    """Returns the seconds per step of `Steps`. The first step, in which the workers meet, does not count."""
    ends = [time.perf_counter() for _ in run_steps(endpoints, name, worker, TIMED_STEPS + 1)]
    return (ends[-1] - ends[0]) / TIMED_STEPS


@contextlib.contextmanager
def start_workers[Result]() -> Iterator[Callable[[Callable[[str], Result]], list[Result]]]:
    """Yields a function that runs some work in a process per worker. The first failure ends all of them."""
    with multiprocessing.get_context("spawn").Pool(len(WORKERS)) as pool:
        yield lambda work: list(pool.imap_unordered(work, WORKERS))


def measure_time(endpoints: str) -> Figures:
    """Lets both loops take turns at going first, and compares the trial with the median ratio."""
    trials = []
    with start_workers() as run:
        for trial in range(TRIALS):
            loops = {
                "steps": partial(time_steps, endpoints, f"steps-{trial}"),
                "hand": partial(time_by_hand, endpoints, f"hand-{trial}"),
            }
            times = {loop: 1000 * median(run(loops[loop])) for loop in sorted(loops, reverse=trial % 2 == 1)}
            trials.append((times["steps"] / times["hand"], times["steps"], times["hand"]))
    _, ours, by_hand = sorted(trials)[TRIALS // 2]
    return [("a step of 4 workers and 1,000 pairs", ours, by_hand)]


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


def measure_array_traffic(endpoints: str) -> Figures:
    """Counts all bytes of one worker in runs of arrays, beside those of its own array and of those that it reads."""
    figures = []
    for count in (4, 16):
        names = [f"w{number}" for number in range(count)]
        with running_relay(endpoints.split(",")[0]) as relay, ThreadPoolExecutor(count) as pool:
            addresses = [relay.endpoint, *[endpoints] * (count - 1)]
            list(pool.map(partial(exchange_arrays, names), names, addresses))
            least = (count + 1) * ARRAY.itemsize
            title = f"a step of {count} workers with arrays of 400 KB: traffic"
            figures.append((title, relay.carried_bytes / ARRAY_STEPS / 1e6, least / 1e6))
    return figures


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
        return [(f"rounds that {FINISHED_RUNS:,} finished runs leave", len(client.list_rounds()), 0)]


def read_memory(pid: int) -> int:
    """Returns the resident bytes of a process."""
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def read_disk(folder: Path) -> int:
    """Returns the bytes of the files in a folder, without a node's fixed reserve, which would hide any growth."""
    total = 0
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += 0 if path.name == "reserve" else path.stat().st_size
    return total


def sample_long_run(endpoint: str, steps: int, node: int, data: Path, worker: str) -> list[dict[str, int]]:
    """Runs a worker within its team's share, and returns what it and the node have used over time."""
    credentials = {"ca_certificate": "certs/ca.crt", "token_file": "certs/worker.token"}
    return [
        {
            "a worker's memory": read_memory(os.getpid()),
            "a worker's disk": read_disk(Path(worker)),
            "the node's memory": read_memory(node),
            "the node's disk": read_disk(data),
        }
        for step in run_steps(endpoint, "team/long", worker, steps, **credentials)
        if step % SAMPLE_EVERY_STEPS == SAMPLE_EVERY_STEPS - 1
    ]


def measure_long_run(endpoint: str, steps: str, node: str, data: str) -> Figures:
    """Compares the peaks of a run's second half with those of its first."""
    with start_workers() as run:
        workers = run(partial(sample_long_run, endpoint, int(steps), int(node), Path(data)))
    half = len(workers[0]) // 2

    def peak(measure: str, part: slice) -> float:
        return max(sample[measure] for samples in workers for sample in samples[part]) / 1e6

    return [(measure, peak(measure, slice(half, None)), peak(measure, slice(half))) for measure in workers[0][0]]


TASKS: dict[str, Callable[..., Figures]] = {
    "time": measure_time,
    "table": publish_table,
    "traffic": measure_traffic,
    "arrays": measure_array_traffic,
    "leftovers": count_leftovers,
    "long": measure_long_run,
}

if __name__ == "__main__":
    endpoints, task, *arguments = sys.argv[1:]
    print(json.dumps(TASKS[task](endpoints, *arguments)))
