"""The file in which a worker of `Steps` keeps its latest step."""

import fcntl
import hashlib
import json
import os
import sys
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain, pairwise
from pathlib import Path
from typing import Any

import numpy as np

from . import _migration
from .errors import steps_error

MAGIC = b"silhouette step 2\n"
DIGEST_BYTES = 32
OFFSET = np.dtype("<u8")


@dataclass(frozen=True, repr=False, kw_only=True)
class SavedStep:
    """All that a worker needs to repeat a step and continue from it, or the result of a run that it has finished."""

    number: int
    identity: dict[str, Any]
    """What must not change during a run: settings, spec and the digests of the inputs."""
    uid: str | None = None
    """The uid of the run. It keeps a worker from starting a run again that has ended."""
    result: dict[str, Any] | None = None
    """Once the worker has finished: `public` and `counted` of the last step."""
    state: bytes
    note: bytes = b""
    array: bytes = b""
    """This worker's array. In a result, it has the arrays of all present workers."""
    pairs: list[tuple[bytes, bytes]] = field(default_factory=list)


class StepFile:
    """A locked file that only its owner can read.

    After `MAGIC` and a SHA-256 of the rest come the number of fields, their offsets, and the fields themselves. None
    of them is executed when it is read, as a pickle would be.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        with self._naming_the_folder():
            if not path.parent.is_dir():
                path.parent.mkdir(0o700, parents=True, exist_ok=True)
                _sync_folder(path.parent.parent)
            # The step's own file is replaced whenever it is saved, so it cannot hold the lock.
            lock = open_private(path.with_suffix(".lock"), os.O_RDWR | os.O_CREAT)
            self.unlock = weakref.finalize(self, os.close, lock)
            _FILES.add(self)
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                self.unlock()
                advice = "give each worker a name of its own, and end the earlier process or call close() on its Steps"
                raise steps_error("RUN_IN_USE", f"another worker is using {path}; {advice}") from None

    def load(self) -> SavedStep | None:
        """Reads the step, if there is one."""
        with self._naming_the_folder():
            try:
                content = self.path.read_bytes()
            except FileNotFoundError:
                return None
            # The worker may have died before its step was durable, and must not publish a step that could be lost.
            _sync_folder(self.path.parent)
        magic, body = content[: len(MAGIC)], content[len(MAGIC) + DIGEST_BYTES :]
        if magic not in (MAGIC, _migration.FIRST_MAGIC) or not content.startswith(
            magic + hashlib.sha256(body).digest()
        ):
            raise steps_error("STATE_DAMAGED", f"{self.path} is damaged; start all workers again with a new run name")
        count = int.from_bytes(body[: OFFSET.itemsize], "little")
        offsets = np.frombuffer(body, OFFSET, count + 1, OFFSET.itemsize) + (count + 2) * OFFSET.itemsize
        fields = [body[start:end] for start, end in pairwise(offsets.tolist())]
        header, state, note, array, *rest = fields if magic == MAGIC else _migration.upgrade_fields(fields)
        pairs = list(zip(rest[::2], rest[1::2], strict=True))
        return SavedStep(**json.loads(header), state=state, note=note, array=array, pairs=pairs)

    def save(self, step: SavedStep) -> None:
        """Replaces the step atomically, and returns once the new one would survive a power failure."""
        header = {"number": step.number, "identity": step.identity, "uid": step.uid, "result": step.result}
        fields = [json.dumps(header).encode(), step.state, step.note, step.array, *chain.from_iterable(step.pairs)]
        offsets = np.cumsum([0, *map(len, fields)]).astype(OFFSET)
        body = b"".join([len(fields).to_bytes(OFFSET.itemsize, "little"), offsets.tobytes(), *fields])
        draft = self.path.with_suffix(".new")
        with self._naming_the_folder():
            with open(draft, "wb", opener=open_private) as file:
                file.writelines([MAGIC, hashlib.sha256(body).digest(), body])
                file.flush()
                _sync(file.fileno())
            draft.replace(self.path)
            _sync_folder(self.path.parent)

    @contextmanager
    def _naming_the_folder(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            needs = "it must be a folder in which files can be written, locked and synced"
            raise OSError(error.errno, f"cannot keep steps in {self.path.parent}: {error.strerror}; {needs}") from error


_FILES = weakref.WeakSet[StepFile]()


def _unlock_all() -> None:
    for file in list(_FILES):
        file.unlock()


# A forked child shares its parent's locks, and would keep them after the parent has closed its run or died.
os.register_at_fork(after_in_child=_unlock_all)


def open_private(path: str | Path, flags: int) -> int:
    """Opens a file that only its owner can read."""
    return os.open(path, flags, 0o600)


def _sync(descriptor: int) -> None:
    if sys.platform == "darwin":
        # There, fsync leaves the data in the disk's cache.
        fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
    else:
        os.fsync(descriptor)


def _sync_folder(path: Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    try:
        _sync(folder)
    finally:
        os.close(folder)
