"""Runs the parts of the soak within time limits, and records their results. tests/soak.mk defines the parts."""

import argparse
import contextlib
import hashlib
import json
import math
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

BUILD_MINUTES = 90
# The busy day takes 32 minutes, and the simulated year 23 on two slow cores.
RUN_MINUTES = 40
# Each failure keeps its nodes' files, so a broken part could fill the disk.
MAX_FAILURES = 5
# nextest gives a test ten seconds to end.
GRACE_SECONDS = 15
SHOWN_LINES = 40
SEEDS = range(2**32)
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@dataclass
class Record:
    """A line of results.jsonl. `minutes` is the budget for new seeds, and `None` if the user chose the seed."""

    part: str
    commit: str
    tree: str
    started: str
    minutes: float | None
    result: str = "interrupted"
    seconds: int = 0
    seeds: list[int] = field(default_factory=list)
    failed_seeds: list[int] = field(default_factory=list)


def git(*arguments: str) -> str:
    """Returns the output of a Git command."""
    try:
        return subprocess.check_output(["git", *arguments], text=True).strip()
    except OSError, subprocess.CalledProcessError:
        sys.exit("soak: results are recorded by commit, so run the soak in a Git clone")


def digest_tree() -> str:
    """Identifies the content of all files that Git does not ignore, committed or not."""
    digest = hashlib.sha256()
    for name in sorted(git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")):
        if Path(name).is_file():
            digest.update(name.encode() + hashlib.sha256(Path(name).read_bytes()).digest())
    return digest.hexdigest()[:16]


def list_session(session: int) -> list[int]:
    """Returns the live processes of a session. A process group would not do, since nextest gives each test its own."""
    members = []
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            state, _, _, its_session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            if int(its_session) == session and state != b"Z":
                members.append(int(folder.name))
    return members


def end_session(leader: subprocess.Popen[bytes]) -> None:
    """Asks a command to end, and after a while kills whatever is left of it. Ctrl-C takes effect afterwards."""
    signal.pthread_sigmask(signal.SIG_BLOCK, INTERRUPTS)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader.pid, signal.SIGTERM)
    deadline = time.monotonic() + GRACE_SECONDS
    while list_session(leader.pid) and time.monotonic() < deadline:
        time.sleep(0.1)
    for member in list_session(leader.pid):
        with contextlib.suppress(ProcessLookupError):
            os.kill(member, signal.SIGKILL)
    leader.wait()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, INTERRUPTS)


def make(target: str, log: Path, minutes: float, **variables: str) -> bool:
    """Returns whether the target was made in time. If not, prints the end of its log."""
    with log.open("wb") as output:
        process = subprocess.Popen(
            ["make", "--no-print-directory", target],
            env=os.environ | {"SILHOUETTE_TIME_LIMITS": "1", "SILHOUETTE_REQUIRE_ALL": "1"} | variables,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        if process.wait(minutes * 60) == 0:
            return True
        problem = "failed"
    except subprocess.TimeoutExpired:
        problem = f"did not end within {minutes:g} minutes"
    finally:
        end_session(process)
    print(*log.read_text(errors="replace").splitlines()[-SHOWN_LINES:], sep="\n")
    print(f"soak: {target} {problem}; its whole output is in {log}", flush=True)
    return False


def run_seed(part: str, seed: int, folder: Path) -> bool:
    """Returns whether the part passes with this seed. Only a failure keeps its temporary files."""
    temporary = Path(tempfile.mkdtemp(prefix="soak-"))
    has_failed = False
    try:
        variables = {"SILHOUETTE_SOAK": "1", "SILHOUETTE_SEED": str(seed), "TMPDIR": str(temporary)}
        has_failed = not make(f"soak-run-{part}", folder / f"{part}-{seed}.log", RUN_MINUTES, **variables)
    finally:
        if not (has_failed and any(temporary.iterdir())):
            shutil.rmtree(temporary, ignore_errors=True)
    return not has_failed


def find_failing_seeds(history: list[Record]) -> list[int]:
    """Returns the seeds that failed when they last ran."""
    has_failed = {seed: seed in record.failed_seeds for record in history for seed in record.seeds}
    return [seed for seed in has_failed if has_failed[seed]]


def has_passed(planned: Record, history: list[Record]) -> bool:
    """Returns whether the same files have passed with at least this budget, and no seed has failed since."""
    if planned.minutes is None or find_failing_seeds(history):
        return False
    passes = (record for record in history if (record.result, record.tree) == ("passed", planned.tree))
    return any(record.minutes is not None and record.minutes >= planned.minutes for record in passes)


def draw_seeds(minutes: float, history: list[Record]) -> Iterator[int]:
    """Yields seeds until the time is over. Failing ones come first, so that luck with new ones cannot hide a fault."""
    deadline = time.monotonic() + minutes * 60
    yield from find_failing_seeds(history) or [random.choice(SEEDS)]
    while time.monotonic() < deadline:
        yield random.choice(SEEDS)


def run_part(record: Record, history: list[Record], options: argparse.Namespace) -> None:
    """Builds and runs a part, and fills in its record."""
    part = record.part
    print(f"soak: {part}: building", flush=True)
    if not make(f"soak-build-{part}", options.folder / f"{part}-build.log", BUILD_MINUTES):
        record.result = "build failed"
        return
    begun = time.monotonic()
    for seed in [options.seed] if record.minutes is None else draw_seeds(record.minutes, history):
        print(f"soak: {part}: seed {seed}", flush=True)
        if not run_seed(part, seed, options.folder):
            record.failed_seeds.append(seed)
        record.seeds.append(seed)
        record.seconds = round(time.monotonic() - begun)
        if len(record.failed_seeds) == MAX_FAILURES:
            break
    record.result = "failed" if record.failed_seeds else "passed"


def read_records(path: Path) -> list[Record]:
    """Returns the records of earlier runs."""
    try:
        return [Record(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []
    except (ValueError, TypeError) as error:
        sys.exit(f"soak: {path} is damaged ({error}); delete it")


def print_summary(records: list[Record], path: Path) -> None:
    """Prints each part's result, and the commands that repeat its failures."""
    print(f"\n{'part':<14}{'runs':>6}{'failed':>8}{'seconds':>9}  result")
    for record in records:
        counts = f"{len(record.seeds):>6}{len(record.failed_seeds):>8}{record.seconds:>9}"
        print(f"{record.part:<14}{counts}  {record.result}")
    print(f"\nThe results are in {path}. Delete it to run again what has passed.")
    for record in records:
        command = f"{os.environ.get('SILHOUETTE_MAKE', 'make')} soak PARTS={record.part}"
        if record.result == "build failed":
            print(f"To repeat a failure: {command}")
        for seed in record.failed_seeds:
            print(f"To repeat a failure: {command} SEED={seed}")


def parse_options(arguments: list[str]) -> argparse.Namespace:
    """Reads and checks the arguments, before anything is built."""
    parser = argparse.ArgumentParser(prog="soak", usage='make soak [PARTS="NAME..."] [MINUTES=N] [SEED=N]')
    parser.add_argument("parts", nargs="*")
    parser.add_argument("--folder", type=Path, required=True, help="where logs and results go")
    parser.add_argument("--minutes", type=float, required=True, help="the budget of each repeated part")
    parser.add_argument("--seed", type=int, help="run only this seed")
    parser.add_argument("--repeated", type=str.split, default=[], help="parts that run until their minutes are over")
    parser.add_argument("--once", type=str.split, default=[], help="parts that run once")
    parser.add_argument("--optional", type=str.split, default=[], help="parts that run once, and only when named")
    options = parser.parse_args(arguments)
    known = options.repeated + options.once + options.optional
    for part in options.parts:
        if part not in [*known, "all"]:
            parser.error(f"there is no part {part!r}; choose from: all {' '.join(known)}")
    if not 0 <= options.minutes < math.inf:
        parser.error("MINUTES must be a finite number, and not negative")
    if options.seed is not None and options.seed not in SEEDS:
        parser.error(f"SEED must be between 0 and {SEEDS[-1]}")
    options.parts = known if "all" in options.parts else options.parts or options.repeated + options.once
    return options


def main(arguments: list[str]) -> int:
    """Runs the soak, and returns its exit code."""
    options = parse_options(arguments)
    options.folder.mkdir(parents=True, exist_ok=True)
    path = options.folder / "results.jsonl"
    print(f"soak: the logs are in {options.folder}", flush=True)
    records = []
    try:
        for part in options.parts:
            history = [record for record in read_records(path) if record.part == part]
            budget = options.minutes if part in options.repeated else 0
            commit, started = git("rev-parse", "HEAD"), time.strftime("%FT%T%z")
            record = Record(part, commit, digest_tree(), started, budget if options.seed is None else None)
            records.append(record)
            if has_passed(record, history):
                record.result = "passed earlier"
                continue
            try:
                run_part(record, history, options)
            finally:
                with path.open("a") as file:
                    print(json.dumps(asdict(record)), file=file)
    except KeyboardInterrupt:
        return 130
    finally:
        print_summary(records, path)
    return 0 if all(record.result.startswith("passed") for record in records) else 1


def interrupt(*_: object) -> None:
    """Ends the run. Further signals, such as the one that make passes on, must not cut the cleaning short."""
    for number in INTERRUPTS:
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


if __name__ == "__main__":
    for number in INTERRUPTS:
        # nohup ignores SIGHUP.
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, interrupt)
    sys.exit(main(sys.argv[1:]))
