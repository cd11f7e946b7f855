"""The loop of a computation, in which a worker publishes one round after another."""

import hashlib
import json
import logging
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, Self
from urllib.parse import quote

import numpy as np

from ._progress import result
from ._publication import StepPairs, encode_checked
from ._saved_step import SavedStep, StepFile
from .client import Client
from .errors import SilhouetteError, steps_error
from .rounds import Round, RoundSpec, with_row_type

RETENTION = 8 * 24 * 3600
"""Seconds for which a step is kept by default, so that a worker can be down for a week."""

NOTE_BYTES = 65_535
"""The length of a worker's public numbers and settings as JSON: the longest value that a round can have."""

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_./-]{0,99}")
"""The beginning of a round's id, which may have 128 characters in all."""

NEW_NAME = "start all workers again with a new run name"
ADVICE = {
    "KEY_CONFLICT": f"give each key to one worker, or set on_conflict in the spec, and {NEW_NAME}",
    "PUBLICATION_DIFFERS": f"give each worker a name of its own, and {NEW_NAME}",
    "ROUND_SPEC_DIFFERS": f"give all workers the same workers and spec, and {NEW_NAME}",
    "TOO_MANY_PAIRS": f"raise max_pairs in the spec, and {NEW_NAME}",
} | dict.fromkeys(("ROUND_CLOSED", "ROUND_FAILED", "ROUND_GONE", "ROUND_ID_RETIRED", "ROUND_NOT_FOUND"), NEW_NAME)


class Steps:
    """One worker's part in a computation of many rounds, which survives restarts and deletes its old rounds.

    Keep all that the next step needs in `state`. A worker that is killed at any point can then continue with
    `resume=True`. docs/guides/own-computation.md has complete programs.

    >>> from silhouette_client import RoundSpec, Steps, connect
    >>> spec = RoundSpec(workers=["w0"], value_type=float)
    >>> with connect() as client, Steps(client, "halving", worker="w0", workers=["w0"], folder=".", spec=spec) as run:
    ...     while run.step == 0 or run.public["w0"][0] > 0.2:
    ...         value = client.get(run.round, "x") / 2 if run.step else 1.0
    ...         run.publish({"x": value}, public=[value])
    >>> run.step, run.round.id, run.public
    (4, 'halving/step-4', {'w0': [0.125]})

    Args:
        client: The worker's client.
        name: The name of the run, with which the ids of its rounds begin. Each run needs a new one.
        worker: The name of this worker.
        workers: The names of all workers, in the same order everywhere.
        folder: Where the worker saves its latest step. It must outlive the process. Workers and runs may share it.
        spec: The options of each step's round. Its `workers` are those above, or their number. Its `retention` is
            eight days by default.
        settings: What all workers must agree on. It is published as JSON.
        inputs: The files that this worker reads, which must not change during the run. Their digests stay in `folder`.
        state: The state before the first step.
        resume: Whether to continue from the saved step, if there is one. The constructor then publishes that step
            again, and waits for it. Without `resume`, a saved step is an error.
        deleter: A client with the role coordinator, if `client` lacks it. The first worker deletes old steps with it.

    Raises:
        StepsError: Starting or continuing could give a wrong result. The message says what to do.
    """

    step: int
    """The number of calls of `publish`, including those before a restart."""

    state: bytes
    """The state that was given last. It never leaves the worker."""

    public: dict[str, list[Any]]
    """The public numbers of each worker in the last step, in the order of `workers`. It is empty before the first."""

    def __init__(
        self,
        client: Client,
        name: str,
        *,
        worker: str,
        workers: Sequence[str],
        folder: str | os.PathLike[str],
        spec: RoundSpec,
        settings: Mapping[str, Any] | None = None,
        inputs: Iterable[str | os.PathLike[str]] = (),
        state: bytes = b"",
        resume: bool = False,
        deleter: Client | None = None,
    ) -> None:
        if not all(isinstance(each, Client) for each in (client, deleter or client)):
            raise TypeError("Steps needs clients from connect(); in asyncio, call it through asyncio.to_thread")
        if not NAME.fullmatch(name):
            raise ValueError(f"a run's name has up to 100 letters, digits, '-', '_', '.' or '/', unlike {name!r}")
        if isinstance(workers, str) or not isinstance(workers, Sequence) or {*map(type, workers)} - {str}:
            raise TypeError('workers is a list of names, such as ["w0", "w1"]')
        if worker not in workers or len(set(workers)) < len(workers):
            raise ValueError(f"worker {worker!r} must be one of {list(workers)}, and no name may occur twice")
        if spec.workers != len(workers) and (isinstance(spec.workers, int) or set(spec.workers) != set(workers)):
            raise ValueError(f"the spec is for the workers {spec.workers}, but the run is for {list(workers)}")
        self._client, self._deleter, self._name, self._worker = client, deleter or client, name, worker
        self._workers = names = list(workers)
        self._spec = replace(spec, workers=names, retention=RETENTION if spec.retention is None else spec.retention)
        notes = RoundSpec(workers=names, max_pairs=len(names), max_key_bytes=128, max_value_bytes=NOTE_BYTES)
        self._notes_spec = replace(notes, plain=True, deadline=spec.deadline, retention=self._spec.retention)
        # Without the defaults, so that a release with a further option can continue the run.
        defaults = asdict(RoundSpec(workers=0, max_value_bytes=64, expected_lookups=6))
        stated = {key: str(value) for key, value in asdict(self._spec).items() if value is not None}
        options = {key: value for key, value in stated.items() if value != str(defaults[key])}
        self._agreed = {"settings": json.loads(_json(dict(settings or {}))), "spec": options}
        self._identity = self._agreed | {"inputs": _digests(inputs)}
        self.step, self.state, self.public = 0, _checked_state(state), {}
        self._file = StepFile(Path(folder, quote(f"{name}/{worker}", safe="") + ".step"))
        with self._closing_on_failure():
            saved = self._load(resume)
            self._check_rounds(saved.number if saved else 0)
            if saved:
                logging.getLogger("silhouette_client").info("continuing from step %d", saved.number)
                self._send(saved)

    @property
    def round(self) -> Round:
        """The Ready round of the last step, in which to look values up."""
        if self.step == 0:
            raise ValueError("there is no round before the first call of publish; check run.step first")
        return self._round

    def publish(self, pairs: StepPairs, *, public: Iterable[float] = (), state: bytes | None = None) -> None:
        """Saves the next step, publishes it, and waits until all workers have published theirs.

        Wrong arguments change nothing. Any later failure closes this object, since another call could publish a second
        draw of the same noise. To continue, create it again with `resume=True`.

        Args:
            pairs: What `Client.publish` takes. If the spec's `value_type` is a row, each value is a row of numbers.
            public: A few numbers for all workers, such as those that decide when to stop. Every reader sees each one.
            state: What this worker needs to continue from this step. If it is left out, the state stays as it is.
        """
        if not self._file.unlock.alive:
            raise steps_error("RUN_CLOSED", "this run has failed or was closed; create Steps again with resume=True")
        note = _json({"public": _numbers(public)} | (self._agreed if self.step == 0 else {})).encode()
        if len(note) > NOTE_BYTES:
            raise ValueError(f"public and settings may have {NOTE_BYTES} bytes as JSON; publish more numbers as pairs")
        state = self.state if state is None else _checked_state(state)
        step = SavedStep(self.step + 1, self._identity, state, note, encode_checked(pairs, self._spec))
        with self._closing_on_failure():
            self._file.save(step)
            self._send(step)

    def close(self) -> None:
        """Unlocks the saved step, as the end of the process does. The file and the last two steps stay."""
        self._file.unlock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @contextmanager
    def _closing_on_failure(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            self.close()
            if isinstance(error, SilhouetteError) and error.reason in ADVICE:
                message = f"{self._name} cannot continue: {error}; {ADVICE[error.reason]}"
                raise steps_error(error.reason, message) from error
            raise

    def _load(self, resume: bool) -> SavedStep | None:
        if not (path := self._file.path).exists():
            return None
        if not resume:
            advice = "continue it with resume=True, or choose a new run name to compute afresh"
            raise steps_error("RUN_EXISTS", f"{self._name} has run before, as {path} shows; {advice}")
        saved = self._file.load()
        if changed := _differences(saved.identity, self._identity):
            advice = f"undo the change, or {NEW_NAME}"
            raise steps_error("RUN_CHANGED", f"{self._name} began with other {changed}; {advice}")
        return saved

    def _check_rounds(self, saved: int) -> None:
        """Refuses to continue from a step that the cluster has left behind, since the others would wait for ever."""
        pattern = re.compile(re.escape(self._name) + r"/step-(\d+)(-public)?")
        listed = (round for round in self._client.list_rounds() if round.phase != "expired")
        rounds = [(int(match[1]), round) for round in listed if (match := pattern.fullmatch(round.id))]
        for number, round in rounds:
            has_published = self._worker in round.workers or round.workers_published == round.workers_expected
            if number > saved + 1 or (number > saved and has_published):
                found = f"only step {saved}" if saved else "no step"
                problem = f"{self._name} has already reached step {number}, but {self._file.path.parent} has {found}"
                raise steps_error("STATE_LOST", f"{problem} of {self._worker}; use its latest folder, or {NEW_NAME}")
        numbers = {number for number, _ in rounds}
        # A worker may have been killed before it started its saved step. The step before that then still exists.
        if saved and saved not in numbers and (saved + 1 in numbers or (saved > 1 and saved - 1 not in numbers)):
            problem = f"step {saved} of {self._name} has expired, was deleted, or is in another cluster"
            raise steps_error("RUN_EXPIRED", f"{problem}; check the endpoints, or {NEW_NAME}")

    def _send(self, step: SavedStep) -> None:
        """Publishes a saved step. Its rounds follow each other, so a share of one open round is enough."""
        id = f"{self._name}/step-{step.number}"
        plain = self._exchange(f"{id}-public", self._notes_spec, [(self._worker.encode(), step.note)])
        listed = self._client.pairs(plain, bytes)
        notes = {worker: json.loads(listed[worker]) for worker in self._workers}
        for worker, note in notes.items():
            if step.number == 1 and (other := _differences(note, self._agreed)):
                problem = f"{worker} and {self._worker} have different {other}"
                raise steps_error("WORKERS_DISAGREE", f"{problem}; make them equal, and {NEW_NAME}")
        # Every worker has now saved this step, so none will repeat an earlier one.
        old = f"{self._name}/step-{step.number - 2}"
        ids = (old, f"{old}-public") if step.number > 2 and self._worker == self._workers[0] else ()
        deletions = [self._deleter._native.delete_round(each) for each in ids]
        round = self._exchange(id, self._spec, step.pairs)
        for deletion in deletions:
            try:
                result(deletion)
            except SilhouetteError as error:
                if error.reason == "FORBIDDEN":
                    advice = "give it the role coordinator, or pass a client with that role as deleter, and resume"
                    raise steps_error("FORBIDDEN", f"{self._worker} may not delete {old}; {advice}") from error
                if error.reason != "ROUND_NOT_FOUND":
                    raise
        self.step, self.state, self._round = step.number, step.state, with_row_type(round, self._spec)
        self.public = {worker: note["public"] for worker, note in notes.items()}

    def _exchange(self, id: str, spec: RoundSpec, pairs: list[tuple[bytes, bytes]]) -> Round:
        round = result(self._client._native.exchange(id, spec, self._worker, pairs, "bytes"))
        if round.workers_published < round.workers_expected:
            missing = ", ".join(worker for worker in self._workers if worker not in round.workers)
            raise steps_error("ROUND_INCOMPLETE", f"{id} was sealed without {missing}; {NEW_NAME}")
        return round


def _json(content: object) -> str:
    def convert(value: object) -> object:
        if isinstance(value, np.generic | np.ndarray):
            return value.tolist()
        raise TypeError(f"settings are published as JSON, which has no {type(value).__name__}")

    return json.dumps(content, separators=(",", ":"), default=convert)


def _numbers(public: Iterable[float]) -> list[float]:
    if isinstance(public, Iterable) and not isinstance(public, bytes | Mapping):
        numbers = [each.item() if isinstance(each, np.generic) else each for each in public]
        if all(isinstance(each, int | float) for each in numbers):
            return numbers
    raise TypeError("public is a list of numbers, such as [change]")


def _checked_state(state: bytes) -> bytes:
    if not isinstance(state, bytes):
        advice = "convert it, as with array.tobytes() or json.dumps(state).encode()"
        raise TypeError(f"state is bytes, not {type(state).__name__}; {advice}")
    return state


def _digests(inputs: Iterable[str | os.PathLike[str]]) -> list[str]:
    if isinstance(inputs, str | os.PathLike):
        raise TypeError("inputs is a list of paths, such as [path]")
    digests = []
    for path in map(Path, inputs):
        # Reading a pipe would leave nothing for the program.
        if path.exists() and not path.is_file():
            raise ValueError(f"the input {path} is not a regular file; list the files of a folder, and save a pipe")
        with path.open("rb") as file:
            digests.append(hashlib.file_digest(file, "sha256").hexdigest())
    return digests


def _differences(theirs: Mapping[str, Any], ours: Mapping[str, Any]) -> str:
    """Names what differs, as in `settings (rate: 0.1 and 0.2)`. It shows no digest of an input."""
    found = ["inputs"] if theirs.get("inputs") != ours.get("inputs") else []
    for part, title in (("settings", "settings"), ("spec", "options in the spec")):
        for key in sorted(theirs[part].keys() | ours[part].keys()):
            one, other = (json.dumps(each[part].get(key), sort_keys=True) for each in (theirs, ours))
            if one != other:
                found.append(f"{title} ({key}: {one} and {other})")
    return ", ".join(found)
