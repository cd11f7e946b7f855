"""The file in which a worker of `Steps` keeps its latest step."""

import fcntl
import hashlib
import json
import os
import weakref
from dataclasses import dataclass, field
from itertools import chain, pairwise
from pathlib import Path
from typing import Any

import numpy as np

from .errors import steps_error

MAGIC = b"silhouette step 1\n"
DIGEST_BYTES = 32
OFFSET = np.dtype("<u8")


@dataclass(frozen=True, repr=False)
class SavedStep:
    """All that a worker needs to repeat a step and continue from it."""

    number: int
    identity: dict[str, Any]
    """What must not change during a run: settings, spec and the digests of the inputs."""
    state: bytes
    note: bytes = b""
    """The worker's value in the step's plain round."""
    pairs: list[tuple[bytes, bytes]] = field(default_factory=list)


class StepFile:
    """A locked file that only its owner can read.

    After `MAGIC` and a SHA-256 of the rest come the number of fields, their offsets, and the fields themselves. None
    of them is executed when it is read, as a pickle would be.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        if not path.parent.is_dir():
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            _sync_folder(path.parent.parent)
        # The step's own file is replaced whenever it is saved, so it cannot hold the lock.
        lock = _open_private(path.with_suffix(".lock"), os.O_RDWR | os.O_CREAT)
        self.unlock = weakref.finalize(self, os.close, lock)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self.unlock()
            advice = "give each worker a name of its own, and end the earlier process or call close() on its Steps"
            raise steps_error("RUN_IN_USE", f"another worker is using {path}; {advice}") from None

    def load(self) -> SavedStep:
        """Reads the step."""
        content = self.path.read_bytes()
        body = content[len(MAGIC) + DIGEST_BYTES :]
        if not content.startswith(MAGIC + hashlib.sha256(body).digest()):
            raise steps_error("STATE_DAMAGED", f"{self.path} is damaged; start all workers again with a new run name")
        count = int.from_bytes(body[: OFFSET.itemsize], "little")
        offsets = np.frombuffer(body, OFFSET, count + 1, OFFSET.itemsize) + (count + 2) * OFFSET.itemsize
        header, state, note, *rest = (body[start:end] for start, end in pairwise(offsets.tolist()))
        pairs = list(zip(rest[::2], rest[1::2], strict=True))
        return SavedStep(**json.loads(header), state=state, note=note, pairs=pairs)

    def save(self, step: SavedStep) -> None:
        """Replaces the step atomically, and returns once the new one would survive a power failure."""
        header = json.dumps({"number": step.number, "identity": step.identity}).encode()
        fields = [header, step.state, step.note, *chain.from_iterable(step.pairs)]
        offsets = np.cumsum([0, *map(len, fields)]).astype(OFFSET)
        body = b"".join([len(fields).to_bytes(OFFSET.itemsize, "little"), offsets.tobytes(), *fields])
        draft = self.path.with_suffix(".new")
        with open(draft, "wb", opener=_open_private) as file:
            file.writelines([MAGIC, hashlib.sha256(body).digest(), body])
            file.flush()
            os.fsync(file.fileno())
        draft.replace(self.path)
        _sync_folder(self.path.parent)


def _open_private(path: str | Path, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _sync_folder(path: Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
