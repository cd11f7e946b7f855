"""Runs two builds in turns, and fails if the second needs much more processor time.

A machine's speed drifts, so each step runs with both builds in direct succession, and the median of those ratios
counts. A turn does that in both orders, since the first build may leave the machine faster or slower for the second.
Each order gets new nodes, so that no process's luck lasts. `make bench PARTS=release` runs this program.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

from cluster import PROGRAMS, Cost, WorkError, start_cluster
from workloads import WORKLOADS, Workload, write_inputs

MAX_RATIO = 1.25
MAX_TURNS = 9
# A step is decided once this many more turns lie on one side of the limit than on the other.
DECISIVE_LEAD = 3

# The cost of a step with the old build, and with the new one.
Sample = tuple[Cost, Cost]


def measure_in_order(first: Path, second: Path, folder: Path, workloads: list[Workload]) -> dict[str, list[Cost]]:
    """Measures each step with the first build, and then with the second."""
    costs = {}
    with start_cluster(first, folder) as one, start_cluster(second, folder) as other:
        for workload in workloads:
            workload.prepare(one)
            workload.prepare(other)
            for name, step in workload.steps.items():
                costs[name] = [one.measure(step), other.measure(step)]
    return costs


def take_turn(old: Path, new: Path, folder: Path, workloads: list[Workload]) -> dict[str, Sample]:
    """Returns each step's mean costs over both orders."""
    forwards = measure_in_order(old, new, folder, workloads)
    backwards = measure_in_order(new, old, folder, workloads)
    return {
        name: (old_cost.average(backwards[name][1]), new_cost.average(backwards[name][0]))
        for name, (old_cost, new_cost) in forwards.items()
    }


def is_decided(samples: list[Sample]) -> bool:
    """Returns whether the turns agree well enough on whether a step is within the limit."""
    return abs(sum(1 if new.total > MAX_RATIO * old.total else -1 for old, new in samples)) >= DECISIVE_LEAD


def collect_samples(
    workloads: list[Workload], measure: Callable[[list[Workload]], dict[str, Sample]]
) -> dict[str, list[Sample]]:
    """Repeats each workload until its steps are decided, so that noise costs time instead of changing the verdict."""
    samples: dict[str, list[Sample]] = {name: [] for workload in workloads for name in workload.steps}
    for turn in range(MAX_TURNS):
        workloads = [load for load in workloads if not all(is_decided(samples[name]) for name in load.steps)]
        if not workloads:
            break
        print(f"turn {turn + 1} of at most {MAX_TURNS}", file=sys.stderr)
        for name, sample in measure(workloads).items():
            samples[name].append(sample)
    return samples


def report(steps: dict[str, list[Sample]]) -> int:
    """Prints the medians, and returns the exit code."""
    print(f"\n{'processor seconds':<32}   old    new  ratio  range         nodes  clients  turns  guard: {MAX_RATIO}")
    code = 0
    for name, samples in steps.items():
        ratios = [new.total / old.total for old, new in samples]
        is_met = median(ratios) <= MAX_RATIO
        print(
            f"{name:<32}{median(old.total for old, _ in samples):6.2f}{median(new.total for _, new in samples):7.2f}"
            f"{median(ratios):7.2f}  {min(ratios):.2f} to {max(ratios):.2f}"
            f"{median(new.nodes / old.nodes for old, new in samples):7.2f}"
            f"{median(new.clients / old.clients for old, new in samples):9.2f}"
            f"{len(samples):7}  {'met' if is_met else 'MISSED'}"
        )
        if not is_met:
            code = 1
    return code


def check_programs(*builds: Path) -> None:
    """Fails unless each build has all programs."""
    for path in (build / program for build in builds for program in PROGRAMS):
        if not path.is_file():
            raise WorkError(f"{path} is missing; name a folder with {', '.join(PROGRAMS)}")


def compare(old: Path, new: Path) -> int:
    """Measures both builds, and returns the exit code."""
    check_programs(old, new)
    print(f"old: {old}\nnew: {new}", flush=True)
    with tempfile.TemporaryDirectory(prefix="silhouette-") as folder:
        write_inputs(Path(folder))
        return report(collect_samples(WORKLOADS, partial(take_turn, old, new, Path(folder))))


def create_parser(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser for the folders of two builds."""

    def folder(text: str) -> Path:
        return Path(text).expanduser().resolve()

    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("old", type=folder, help="the folder with a release's optimised programs")
    parser.add_argument("new", type=folder, help="the folder with the programs to judge")
    return parser


def run_and_exit(parser: argparse.ArgumentParser, benchmark: Callable[[argparse.Namespace], int]) -> None:
    """Exits with the benchmark's code, or with 2 if it could not measure."""
    options = parser.parse_args()
    if sys.platform != "linux":
        parser.exit(2, "error: reading the nodes' processor time needs Linux\n")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(benchmark(options))
    except (WorkError, OSError, subprocess.SubprocessError) as error:
        parser.exit(2, f"error: {error}\n")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    run_and_exit(create_parser(__doc__), lambda options: compare(options.old, options.new))
