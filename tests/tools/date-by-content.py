#!/usr/bin/env python3
"""Runs a command while the checkout's files are dated by their content: date-by-content.py COMMAND...

Cargo compiles a crate again if one of its files is newer than the result. A fresh clone therefore compiles everything,
and a checkout that is older than a shared $CARGO_TARGET_DIR compiles too little. Here a file keeps the date that it had
in the previous run if its content is the same, and is dated now otherwise.

All files are dated now unless the previous run succeeded, was in the same folder (results contain its path), and was
the last to write to the target directory.
"""

import fcntl
import hashlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ["CARGO_TARGET_DIR"]).resolve()
# The digest and the date of each source in the previous run.
MANIFEST = TARGET / "sources.json"


def sources(path: Path) -> Iterator[Path]:
    """Yields the files below a path, and the folders too, since build scripts watch those."""
    if path.is_symlink() or path.name in (".git", "target") or path == TARGET:
        return
    if path.is_dir():
        for child in path.iterdir():
            yield from sources(child)
    if path.is_dir() or path.is_file():
        yield path


def digest(path: Path) -> str:
    """Returns a hash of a file's content, or of the names in a folder."""
    content = repr(sorted(child.name for child in path.iterdir())).encode() if path.is_dir() else path.read_bytes()
    return hashlib.sha256(content).hexdigest()


def date_of(path: Path) -> int | None:
    """Returns the modification time in nanoseconds, or None if the file is missing."""
    try:
        return path.lstat().st_mtime_ns
    except FileNotFoundError:
        return None


def take_manifest() -> dict[str, tuple[str, int]]:
    """Deletes the manifest, and returns its entries if they still describe the target directory."""
    written = date_of(MANIFEST)
    if written is None:
        return {}
    text = MANIFEST.read_text()
    MANIFEST.unlink()
    results = (Path(folder, name) for folder, _, names in os.walk(TARGET) for name in names)
    if any((date_of(result) or 0) > written for result in results):
        return {}
    try:
        return json.loads(text)
    except ValueError:
        return {}


def run(command: list[str]) -> int:
    """Dates the sources, runs the command, and returns its exit status."""
    previous, now = take_manifest(), time.time_ns()
    dated, originals = {}, {}
    try:
        for path in sources(CHECKOUT):
            content = digest(path)
            previous_content, date = previous.get(str(path), (None, now))
            if content != previous_content:
                date = now
            originals[path] = date_of(path)
            os.utime(path, ns=(date, date))
            dated[path] = (content, date_of(path))
        changed = sum(previous.get(str(path), [None])[0] != content for path, (content, _) in dated.items())
        print(f"ci: {changed} of {len(dated)} files and folders count as changed", flush=True)
        status = subprocess.call(command)
    finally:
        # What was edited during the run keeps its date, and is left out of the manifest.
        unedited = {path: (content, date) for path, (content, date) in dated.items() if date_of(path) == date}
        # An old date would hide a change from builds in other target directories.
        for path in unedited:
            os.utime(path, ns=(originals[path], originals[path]))
    if status == 0:
        MANIFEST.write_text(json.dumps({str(path): entry for path, entry in unedited.items()}))
    return status


def main() -> None:
    """Runs the command once no other run uses the target directory."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    TARGET.mkdir(parents=True, exist_ok=True)
    with (TARGET / "sources.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        sys.exit(run(sys.argv[1:]))


if __name__ == "__main__":
    main()
