"""Measures checks through the agent with two builds: processor time, throughput, traffic and latency.

Each measurement runs with both builds in direct succession, and they take turns at going first. The median of those
pairs' ratios counts. The parts `release` and `checks` of `make bench` run it.
"""

import argparse
import re
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from cluster import WorkError, read_processor_seconds
from compare import MAX_RATIO, check_programs, create_parser, run_and_exit
from report import Goal, Row, finish, save
from service import Service, hash_number, start_service

DEFAULT_KEYS = 1_000_000
DEFAULT_PAIRS = 10
MANY_CALLERS = 16
LOAD_SECONDS = 1.0
# In a large list, a caller needs longer than that for enough checks.
MIN_CHECKS_PER_CALLER = 4
DISTANT_CHECKS = 5
# The traffic must not grow, but HTTP/2's framing and pings vary by a few bytes.
MAX_TRAFFIC_RATIO = 1.005
# The server should be no slower than the last release's.
TARGETS = {f"server's processor time per check, {load}": 1.0 for load in ("one caller", f"{MANY_CALLERS} callers")}


@dataclass(frozen=True)
class Measure:
    """A kind of figure, and the ratio above which it fails the run."""

    name: str
    unit: str
    guard: float | None = None


def measure_load(service: Service, callers: int) -> dict[Measure, float]:
    """Lets each caller check one key after another, at the agent next to the node."""

    def call(until: float) -> int:
        count = 0
        with service.agent.connect() as connection:
            while count < MIN_CHECKS_PER_CALLER or time.monotonic() < until:
                service.check(connection)
                count += 1
        return count

    def read_counters() -> list[float]:
        clocks = [read_processor_seconds(process.pid) for process in (service.node, service.agent)]
        return [time.monotonic(), *clocks, *service.count_queries_and_passes()]

    with service.agent.connect() as connection:
        service.check(connection)
    before = read_counters()
    with ThreadPoolExecutor(callers) as threads:
        checks = sum(threads.map(call, [time.monotonic() + LOAD_SECONDS] * callers))
    elapsed, node, agent, queries, passes = (end - start for start, end in zip(before, read_counters(), strict=True))
    # The node may count a pass just after it has answered.
    if queries < checks - callers:
        raise WorkError(f"the agent sent only {queries:.0f} queries for {checks} checks, so it has downloaded the list")
    load = "one caller" if callers == 1 else f"{callers} callers"
    figures = {
        Measure(f"server's processor time per check, {load}", "ms", MAX_RATIO): 1e3 * node / checks,
        Measure(f"agent's processor time per check, {load}", "ms", MAX_RATIO): 1e3 * agent / checks,
    }
    if callers > 1:
        figures[Measure(f"queries per pass, {load}", "")] = queries / passes
        figures[Measure(f"throughput, {load}", "checks/s")] = checks / elapsed
        figures[Measure(f"throughput per server core, {load}", "checks/s")] = checks / node
    return figures


def measure_distance(service: Service, transport: str) -> dict[Measure, float]:
    """Checks keys over the link. The medians leave out a check that has to connect or fetch the hint."""
    agent, link = service.distant_agents[transport]
    seconds, sizes = [], []
    with agent.connect() as connection:
        for _ in range(DISTANT_CHECKS):
            begun, before = time.monotonic(), link.carried_bytes
            service.check(connection)
            seconds.append(time.monotonic() - begun)
            sizes.append(link.carried_bytes - before)
    if min(sizes) == 0:
        raise WorkError(f"a check {transport} did not use the link")
    return {
        Measure(f"latency of a further check, {transport}", "ms"): 1e3 * median(seconds),
        Measure(f"traffic of a further check, {transport}", "KB", MAX_TRAFFIC_RATIO): median(sizes) / 1e3,
    }


def collect_pairs(old: Service, new: Service, count: int) -> dict[Measure, list[tuple[float, float]]]:
    """Returns each measure's pairs of figures, with the old build's first."""
    steps = [partial(measure_load, callers=callers) for callers in (1, MANY_CALLERS)]
    steps += [partial(measure_distance, transport=transport) for transport in old.distant_agents]
    pairs = defaultdict(list)
    for number in range(count):
        print(f"pair {number + 1} of {count}", file=sys.stderr)
        for step in steps:
            if number % 2 == 0:
                old_figures, new_figures = step(old), step(new)
            else:
                new_figures, old_figures = step(new), step(old)
            for measure, figure in old_figures.items():
                pairs[measure].append((figure, new_figures[measure]))
    return pairs


def read_release(build: Path) -> str:
    """Returns the version of a build, without its patch level."""
    version = subprocess.check_output([build / "silhouettectl", "--version"], text=True)
    return ".".join(re.findall(r"\d+", version)[:2])


def summarise(measure: Measure, pairs: list[tuple[float, float]], release: str, keys: int) -> Row:
    """Judges the median ratio. Only the default list's rows belong to the manual's table."""
    ratios = [new / old for old, new in pairs]
    beside = f"Silhouette {release}"
    is_default = keys == DEFAULT_KEYS

    def judge(most: float | None) -> Goal | None:
        return None if most is None else Goal(f"at most {most:g} x {beside}", median(ratios) <= most)

    def round_median(figures: list[float]) -> float:
        return float(f"{median(figures):.4g}")

    return Row(
        part="checks" if is_default else "details",
        name=measure.name if is_default else f"{keys:,} keys: {measure.name}",
        unit=measure.unit,
        ours=round_median([new for _, new in pairs]),
        peer=round_median([old for old, _ in pairs]),
        beside=beside,
        ratio=round_median(ratios),
        guard=judge(measure.guard),
        target=judge(TARGETS.get(measure.name)),
        reason=f"{len(pairs)} pairs from {min(ratios):.2f} to {max(ratios):.2f}",
    )


def compare_checks(options: argparse.Namespace) -> int:
    """Measures both builds, and returns the exit code."""
    check_programs(options.old, options.new)
    keys, release = int(options.keys), read_release(options.old)
    if keys < 1 or options.pairs < 1:
        raise WorkError("--keys and --pairs must be at least 1")
    print(f"publishing {keys:,} hashes with each build", file=sys.stderr)
    with tempfile.TemporaryDirectory(prefix="silhouette-") as folder:
        hashes = Path(folder, "hashes.txt")
        with hashes.open("w") as file:
            file.writelines(f"{hash_number(number)}\n" for number in range(keys))
        with (
            start_service(options.old, hashes, keys) as old,
            start_service(options.new, hashes, keys) as new,
        ):
            samples = collect_pairs(old, new, options.pairs)
    rows = [summarise(measure, pairs, release, keys) for measure, pairs in samples.items()]
    print(*rows, sep="\n")
    if options.report:
        save(rows, options.report)
    return finish(rows)


if __name__ == "__main__":
    parser = create_parser(__doc__)
    parser.add_argument("--keys", type=float, default=DEFAULT_KEYS, help="the size of the list, such as 1e8")
    parser.add_argument("--pairs", type=int, default=DEFAULT_PAIRS, help="how often each build is measured")
    parser.add_argument("--report", type=Path, help="the report that rows are added to")
    run_and_exit(parser, compare_checks)
