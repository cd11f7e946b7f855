"""Measures Python's `Steps`: the time of a step, the memory and disk of a long run, and the traffic of private rows.

The part `steps` of `make bench` runs it.
"""

import argparse
import contextlib
import multiprocessing
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

import numpy as np
from silhouette_client import RoundSpec, Steps, connect
from silhouette_client.node import free_addresses

from cluster import ENVIRONMENT, Cluster, WorkError, start_cluster
from compare import run_and_exit
from relay import running_relay
from report import Goal, Row, finish, save

WORKERS = ["w0", "w1", "w2", "w3"]
PAIRS = 1_000
OWN_KEYS = {worker: range(number, PAIRS, len(WORKERS)) for number, worker in enumerate(WORKERS)}
# With room for a count from each worker, which the step that is written by hand keeps in the same round.
SPEC = RoundSpec(workers=WORKERS, max_pairs=PAIRS + len(WORKERS), max_key_bytes=16, value_type=int)

TIMED_STEPS = 50
TRIALS = 7
MAX_TIME_RATIO = 1.5

LONG_RUN_STEPS = 2_000
SAMPLE_EVERY_STEPS = 10
# The peak of a run's second half over that of its first, since RocksDB's log grows and is cut in turn.
# A use that grows with each step would come close to 2.
MAX_GROWTH = 1.25

TABLE_ROWS, ROW, TRAFFIC_STEPS, ROWS_PER_STEP = 300_000, np.dtype((np.float32, 16)), 30, 8
MAX_TRAFFIC_MB = 16


def check_step(found: list[int], counts: list[int], step: int) -> None:
    """Fails unless a worker has read all values of this step."""
    if found != list(range(step, step + PAIRS)) or counts != [step] * len(WORKERS):
        raise WorkError(f"step {step} has wrong values")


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


def run_steps(endpoints: str, folder: Path, name: str, worker: str, steps: int, **options: Any) -> Iterator[int]:
    """Runs the same loop with `Steps`, and yields after each step."""
    coordinator: dict[str, Any] = options | {"token_file": folder / "deleter"} if options else {}
    with connect(endpoints, **options) as client, connect(endpoints, **coordinator) as deleter:
        run = Steps(client, name, worker=worker, workers=WORKERS, folder=folder / worker, spec=SPEC, deleter=deleter)
        for step in range(steps):
            run.publish([(key, key + step) for key in OWN_KEYS[worker]], public=[step], state=b"%08d" % step)
            check_step(client.get_many(run.round, range(PAIRS)), [count for [count] in run.public.values()], step)
            yield step


def time_steps(endpoints: str, folder: Path, name: str, worker: str) -> float:
    """Returns the seconds per step of `Steps`. The first step, in which the workers meet, does not count."""
    ends = [time.perf_counter() for _ in run_steps(endpoints, folder, name, worker, TIMED_STEPS + 1)]
    return (ends[-1] - ends[0]) / TIMED_STEPS


@contextlib.contextmanager
def start_workers[Result]() -> Iterator[Callable[[Callable[[str], Result]], list[Result]]]:
    """Yields a function that runs some work in a process per worker. The first failure ends all of them."""
    with multiprocessing.get_context("spawn").Pool(len(WORKERS)) as pool:
        yield lambda work: list(pool.imap_unordered(work, WORKERS))


def judge(name: str, unit: str, ours: float, peer: float, beside: str, **goals: Goal) -> Row:
    """Returns a row of the report, with a `guard` or a `target`."""
    ours, peer, ratio = (round(figure, 3) for figure in (ours, peer, ours / peer))
    return Row("steps", name, unit, ours, peer, beside, ratio, goals.get("guard"), goals.get("target"), "")


def measure_time(cluster: Cluster) -> Row:
    """Lets both loops take turns at going first, and compares the trial with the median ratio."""
    trials = []
    with start_workers() as run:
        for trial in range(TRIALS):
            loops = {
                "steps": partial(time_steps, cluster.endpoints, cluster.folder, f"steps-{trial}"),
                "hand": partial(time_by_hand, cluster.endpoints, f"hand-{trial}"),
            }
            times = {loop: 1000 * median(run(loops[loop])) for loop in sorted(loops, reverse=trial % 2 == 1)}
            trials.append((times["steps"] / times["hand"], times["steps"], times["hand"]))
    ratio, ours, by_hand = sorted(trials)[TRIALS // 2]
    target = Goal(f"at most {MAX_TIME_RATIO} x one round by hand", ratio <= MAX_TIME_RATIO)
    return judge("a step of 4 workers and 1,000 pairs", "ms", ours, by_hand, "one round by hand", target=target)


def measure_traffic(cluster: Cluster) -> Row:
    """Counts all bytes of a worker that fetches rows from a round without flags, and publishes one row per step."""
    random = np.random.default_rng(0)
    vectors = random.standard_normal((TABLE_ROWS, *ROW.shape), np.float32)
    with connect(cluster.endpoints) as owner:
        table = owner.start_round("table", RoundSpec(workers=1, value_type=ROW))
        owner.publish_array(table, "owner", np.arange(TABLE_ROWS), vectors)
        owner.wait(table)
    cluster.wait_until_idle()
    spec = RoundSpec(workers=1, max_pairs=1, value_type=ROW, plain=True)
    with (
        running_relay(cluster.endpoints.split(",")[0]) as relay,
        connect(relay.endpoint, discover_members=False) as client,
        Steps(client, "rows", worker="w0", workers=["w0"], folder=cluster.folder, spec=spec) as run,
    ):
        for _ in range(TRAFFIC_STEPS):
            keys = random.choice(TABLE_ROWS, ROWS_PER_STEP)
            rows = client.get_array(table, keys, exactly=ROWS_PER_STEP).filled(np.nan)
            run.publish({"w0": rows[0]})
            if not np.array_equal(rows, vectors[keys]) or (client.get_array(run.round, ["w0"]) != rows[0]).any():
                raise WorkError("a lookup has returned a wrong row")
        megabytes = relay.carried_bytes / 1e6
    guard = Goal(f"at most {MAX_TRAFFIC_MB} MB", megabytes <= MAX_TRAFFIC_MB)
    return judge(
        "30 steps of 8 rows in 300,000: traffic", "MB", megabytes, vectors.nbytes / 1e6, "all rows", guard=guard
    )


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


def sample_long_run(endpoint: str, folder: Path, node: int, steps: int, worker: str) -> list[dict[str, int]]:
    """Runs a worker within its team's share, and returns what it and the node have used over time."""
    credentials = {"ca_certificate": folder / "certs/ca.crt", "token_file": folder / "worker"}
    return [
        {
            "a worker's memory": read_memory(os.getpid()),
            "a worker's disk": read_disk(folder / worker),
            "the node's memory": read_memory(node),
            "the node's disk": read_disk(folder / "data"),
        }
        for step in run_steps(endpoint, folder, "team/long", worker, steps, **credentials)
        if step % SAMPLE_EVERY_STEPS == SAMPLE_EVERY_STEPS - 1
    ]


def measure_long_run(programs: Path, folder: Path, steps: int) -> list[Row]:
    """Runs many steps on a node with access control. A share of one open round allows 16 rounds in all."""
    control = Cluster(programs, folder, "127.0.0.1:0", [])
    control.run("silhouettectl certificates create node-1")
    for holder, role in (("worker", "--worker w{any}"), ("deleter", "--role coordinator")):
        (folder / holder).write_text(control.run(f"silhouettectl token create {role} --rounds team/* --open-rounds 1"))
    endpoint, peer, http = free_addresses(3)
    flags = (
        f"--dev --data-dir data --tls-dir certs/node-1 --client-addr {endpoint} --peer-addr {peer} --http-addr {http}"
    )
    command = [str(programs / "silhouette-server"), *flags.split()]
    with subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stderr=subprocess.DEVNULL) as node:
        try:
            with start_workers() as run:
                workers = run(partial(sample_long_run, endpoint, folder, node.pid, steps))
        finally:
            node.kill()
    rows, half = [], len(workers[0]) // 2
    for measure in workers[0][0]:
        first, second = (
            max(sample[measure] for samples in workers for sample in samples[part]) / 1e6
            for part in (slice(half), slice(half, None))
        )
        guard = Goal(f"at most {MAX_GROWTH} x the first half", second <= MAX_GROWTH * first)
        rows.append(judge(f"{steps:,} steps: {measure}", "MB", second, first, "the first half", guard=guard))
    return rows


def measure_steps(options: argparse.Namespace) -> int:
    """Measures everything, and returns the exit code."""
    programs = options.programs.resolve()
    with tempfile.TemporaryDirectory(prefix="silhouette-") as folder:
        with start_cluster(programs, Path(folder)) as cluster:
            rows = [measure_time(cluster), measure_traffic(cluster)]
        print(*rows, sep="\n", flush=True)
        long_run = measure_long_run(programs, Path(folder), LONG_RUN_STEPS)
    print(*long_run, sep="\n")
    if options.report:
        save(rows + long_run, options.report)
    return finish(rows + long_run)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with the optimised programs")
    parser.add_argument("--report", type=Path, help="the report that rows are added to")
    run_and_exit(parser, measure_steps)
