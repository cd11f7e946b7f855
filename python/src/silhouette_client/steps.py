"""The loop of a computation, in which a worker publishes one step after another."""

import logging
import math
import os
import re
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from numbers import Real
from pathlib import Path
from types import TracebackType
from typing import Any, Self
from urllib.parse import quote

import numpy as np
import numpy.typing as npt

from . import _history, _migration, _notes, _run_spec
from ._history import StepRecord
from ._native import Session, finish_run
from ._progress import result
from ._publication import StepPairs, encode_array, encode_checked
from ._saved_step import SavedStep, StepFile
from .client import Client
from .errors import SilhouetteError, StepsError, steps_error
from .rounds import Round, RoundSpec, with_row_type

LOG = logging.getLogger("silhouette_client")

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_./-]{0,99}")
"""The beginning of a round's id, which may have 128 characters in all."""

NEW_NAME = "start all workers again with a new run name"
ADVICE = {
    "KEY_CONFLICT": f"give each key to one worker, or set on_conflict in the spec, and {NEW_NAME}",
    "PUBLICATION_DIFFERS": f"give each worker a name of its own, and {NEW_NAME}",
    "ROUND_FAILED": NEW_NAME,
    "RUN_EXPIRED": NEW_NAME,
    "STATE_LOST": f"use its latest folder, or {NEW_NAME}",
    "STEP_TIMED_OUT": "the run goes on, so continue with resume=True",
    "TOO_MANY_PAIRS": f"raise max_pairs in the spec, and {NEW_NAME}",
    "WORKER_FAILED": "see its own log for the cause, and continue all workers with resume=True",
    "WORKER_FINISHED": "all workers must stop at the same step, so let them decide from run.public or run.step",
    "WORKERS_DISAGREE": f"make them equal; unless this worker alone was refused, {NEW_NAME}",
}
"""The reasons that `Steps` raises as a `StepsError`, and what to do about each."""

NOT_THIS_WORKERS_FAULT = {"STEP_TIMED_OUT", "WORKER_FAILED", "WORKER_FINISHED"}


class Steps:
    """One worker's part in a computation of many rounds, which survives restarts and leaves nothing behind.

    Keep all that the next step needs in `state`. A worker that is killed at any point can then continue with
    `resume=True`. An exception that leaves the `with` block stops the workers that need this one, without telling them
    why. docs/guides/own-computation.md has complete programs.

    >>> from silhouette_client import RoundSpec, Steps, connect
    >>> spec = RoundSpec(workers=["w0"], value_type=float)
    >>> with connect() as client, Steps(client, "halving", worker="w0", workers=["w0"], folder=".", spec=spec) as run:
    ...     while run.step == 0 or run.public["w0"]["x"] > 0.2:
    ...         value = client.get(run.round, "x") / 2 if run.step else 1.0
    ...         run.publish({"x": value}, public={"x": value})
    ...     run.finish()
    >>> run.step, run.public
    (4, {'w0': {'x': 0.125}})

    Args:
        client: The worker's client.
        name: The name of the run, with which the ids of its rounds begin. Each run needs a new one.
        worker: The name of this worker.
        workers: The names of all workers, in the same order everywhere.
        folder: Where the worker saves its latest step. It must outlive the process. Workers and runs may share it.
        spec: The options of each step's round. Its `workers` are those above, or their number. Its `retention` is
            eight days by default, and its `deadline` is the default of `timeout`.
        array: Instead of `spec`: the type of the array that each worker publishes in each step, such as
            `np.dtype((np.float32, (100, 16)))`. Every reader sees all arrays.
        settings: What all workers must agree on. It is published as JSON.
        inputs: The files that this worker reads, which must not change during the run. Their digests stay in `folder`.
        state: The state before the first step.
        resume: Whether to continue from the saved step, if there is one. The constructor then publishes that step
            again, and waits for it. Without `resume`, a saved step is an error.
        timeout: The seconds for which this worker waits for the others in each step. The run goes on afterwards.
        min_workers: The number of workers that a step needs. By default, it needs all.
        grace_period: The seconds for which a step that has `min_workers` waits for the others; 60 by default. Later
            steps do not wait for a worker that has missed one, until it is back.
        skip_missed: Confirms that every step contains all that the workers share, as `min_workers` requires. Workers
            that add up the changes of each step would silently end with different results.

    Raises:
        StepsError: Starting or continuing could give a wrong result. The message says what to do.
    """

    step: int
    """The number of the last step, or 0 before the first. With `min_workers`, it jumps over steps that were missed."""

    state: bytes
    """The state that was given last. It never leaves the worker."""

    public: dict[str, Any]
    """The public numbers of each worker in the last step, in the order of `workers`. It is empty before the first."""

    counted: bool
    """Whether the last publication of this worker came in time for its step."""

    finished: bool
    """Whether this worker has called `finish`, perhaps before a restart."""

    def __init__(
        self,
        client: Client,
        name: str,
        *,
        worker: str,
        workers: Sequence[str],
        folder: str | os.PathLike[str],
        spec: RoundSpec | None = None,
        array: npt.DTypeLike | None = None,
        settings: Mapping[str, Any] | None = None,
        inputs: Iterable[str | os.PathLike[str]] = (),
        state: bytes = b"",
        resume: bool = False,
        timeout: float | None = None,
        min_workers: int | None = None,
        grace_period: float | None = None,
        skip_missed: bool = False,
    ) -> None:
        if not isinstance(client, Client):
            raise TypeError("Steps needs a client from connect(); in asyncio, call it through asyncio.to_thread")
        if not NAME.fullmatch(name):
            raise ValueError(f"a run's name has up to 100 letters, digits, '-', '_', '.' or '/', unlike {name!r}")
        if (spec is None) == (array is None):
            raise TypeError("Steps needs either spec, for a run of pairs, or array, for a run of arrays")
        self._timeout = spec.deadline if timeout is None and spec else timeout
        for option, seconds in {"timeout": self._timeout, "grace_period": grace_period}.items():
            if seconds is not None and not (isinstance(seconds, Real) and 0 < seconds < math.inf):
                raise ValueError(f"{option} is a positive number of seconds")
        names = _run_spec.checked_workers(workers, worker)
        self._client, self._name, self._worker = client, name, worker
        self._spec = _run_spec.RunSpec(
            round=_run_spec.step_spec(spec, names),
            array=None if array is None else _run_spec.array_type(array),
            settings=_run_spec.settings_as_json(settings or {}),
            min_workers=_run_spec.checked_minimum(min_workers, len(names), skip_missed, grace_period),
            grace_period=grace_period or _run_spec.GRACE_PERIOD,
        )
        self._identity = self._spec.identity(inputs)
        self.step, self.state, self.public, self.counted, self.finished = 0, _checked_state(state), {}, False, False
        self._arrays = b""
        self._saved_state: bytes | None = None
        self._session: Session | None = None
        self._file = StepFile(Path(folder, quote(f"{name}/{worker}", safe="") + ".step"))
        self._history_path = self._file.path.with_suffix(".jsonl")
        with self._leaving_on_failure():
            saved = self._load(resume)
            if saved and saved.result is not None:
                self._restore_result(saved, saved.result)
            else:
                self._join(saved)
        self._computing_since = time.perf_counter()

    @property
    def round(self) -> Round:
        """The Ready round of the last step, in which to look values up."""
        self._refuse_if_finished()
        if self.step == 0:
            raise ValueError("there is no round before the first call of publish; check run.step first")
        return self._round

    @property
    def present(self) -> list[str]:
        """The workers that are in the last step, in the order of `workers`. Every worker gets the same list."""
        return list(self.public)

    @property
    def arrays(self) -> npt.NDArray[Any]:
        """The arrays of the last step, with a row for each worker in `present`. It is read-only."""
        if self._spec.array is None:
            raise ValueError("the workers of this run publish pairs; look them up in run.round")
        if self.step == 0:
            raise ValueError("there are no arrays before the first call of publish; check run.step first")
        return np.frombuffer(self._arrays, self._spec.array)

    @property
    def history(self) -> list[StepRecord]:
        """The steps that this worker has seen, including those before a restart. They are read from `folder`."""
        return _history.read(self._history_path)

    def publish(
        self,
        pairs: StepPairs | None = None,
        *,
        array: npt.ArrayLike | None = None,
        public: _notes.Public = (),
        state: bytes | None = None,
    ) -> None:
        """Saves the next step, publishes it, and waits until the other workers have published theirs.

        Wrong arguments change nothing. Any later failure closes this object, since another call could publish a second
        draw of the same noise. To continue, create it again with `resume=True`.

        Args:
            pairs: What `Client.publish` takes. If the spec's `value_type` is a row, each value is a row of numbers.
            array: Instead of `pairs`, in a run of arrays. Its numbers must fit the run's type exactly.
            public: A list or a dictionary of a few numbers, such as those that decide when to stop. Every reader sees
                each one, and `silhouettectl run watch` shows them.
            state: What this worker needs to continue from this step. If it is left out, the state stays as it is.
        """
        called, session = time.perf_counter(), self._open_session()
        note = _notes.encode(public)
        if len(note) > session.max_note_bytes:
            raise ValueError(f"public may have {session.max_note_bytes} bytes as JSON; publish more numbers as pairs")
        state = self.state if state is None else _checked_state(state)
        step = SavedStep(number=self.step + 1, identity=self._identity, uid=session.uid, state=state, note=note)
        if self._spec.array is None and pairs is not None and array is None:
            step = replace(step, pairs=encode_checked(pairs, self._spec.round))
        elif self._spec.array is not None and pairs is None and array is not None:
            step = replace(step, array=encode_array(array, self._spec.array))
        else:
            raise TypeError(f"each step of this run takes {'pairs' if self._spec.array is None else 'array='} alone")
        with self._leaving_on_failure():
            self._save(step)
            self._send(session, step, called - self._computing_since, time.perf_counter() - called)
        self._computing_since = time.perf_counter()

    def finish(self, state: bytes | None = None) -> None:
        """Saves the result, and says that this worker has read all that it needs. It does not wait for the others.

        Once all workers have finished, the nodes delete the run and its rounds. Resuming then restores everything but
        `round`, and calling `finish` again changes nothing.

        Args:
            state: The final state. If it is left out, the state stays as it is.
        """
        if self.finished:
            return
        uid, outcome = self._open_session().uid, {"public": self.public, "counted": self.counted}
        state = self.state if state is None else _checked_state(state)
        step = SavedStep(
            number=self.step, identity=self._identity, uid=uid, result=outcome, state=state, array=self._arrays
        )
        with self._leaving_on_failure():
            self._save(step)
            self._restore_result(step, outcome)

    def close(self) -> None:
        """Leaves the run, and unlocks the saved step. The others wait until this worker resumes, if they need it."""
        self._leave(has_failed=False)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._leave(has_failed=_is_failure(error))

    def _leave(self, *, has_failed: bool) -> None:
        session, self._session = self._session, None
        try:
            # In a forked child, the file is unlocked, and the session is the parent's.
            if session and self._file.unlock.alive:
                result(session.leave(has_failed))
        finally:
            self._file.unlock()

    @contextmanager
    def _leaving_on_failure(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            self._leave(has_failed=_is_failure(error))
            if isinstance(error, StepsError):
                error.state = self._saved_state
            elif isinstance(error, SilhouetteError) and error.reason in ADVICE:
                converted = steps_error(error.reason, f"{error}; {ADVICE[error.reason]}")
                converted.state, converted.request_id = self._saved_state, error.request_id
                raise converted from None
            raise

    def _refuse_if_finished(self) -> None:
        if self.finished:
            advice = "check run.finished first, and give finish the result of the last lookups as state"
            raise steps_error("RUN_FINISHED", f"{self._worker} has finished {self._name}; {advice}")

    def _open_session(self) -> Session:
        self._refuse_if_finished()
        if not (self._session and self._file.unlock.alive):
            raise steps_error("RUN_CLOSED", "this run has failed or was closed; create Steps again with resume=True")
        return self._session

    def _load(self, resume: bool) -> SavedStep | None:
        if not (saved := self._file.load()):
            return None
        self._saved_state = saved.state
        if not resume:
            advice = "continue it with resume=True, or choose a new run name to compute afresh"
            raise steps_error("RUN_EXISTS", f"{self._name} has run before, as {self._file.path} shows; {advice}")
        if changed := _run_spec.differences(saved.identity, self._identity):
            raise steps_error("RUN_CHANGED", f"{self._name} began with other {changed}; undo the change, or {NEW_NAME}")
        return saved

    def _save(self, step: SavedStep) -> None:
        self._file.save(step)
        self._saved_state = step.state

    def _join(self, saved: SavedStep | None) -> None:
        uid, number = (saved.uid, saved.number) if saved else (None, 0)
        self._session = result(Session.join(self._client._native, self._name, self._worker, self._spec, uid, number))
        if not saved:
            self._history_path.unlink(missing_ok=True)
            return
        LOG.info("continuing from step %d", saved.number)
        if uid is None:
            self._save(replace(saved, uid=self._session.uid))
        self._send(self._session, saved, computing=0, saving=0)

    def _send(self, session: Session, step: SavedStep, computing: float, saving: float) -> None:
        if self._spec.array is None:
            ready = result(session.publish(step.number, step.pairs, step.note, self._timeout))
        else:
            ready = result(session.publish_array(step.number, step.array, step.note, self._timeout))
        public = {worker: _notes.decode(note) for worker, note in ready["notes"] if note is not None}
        if len(public) < len(ready["notes"]):
            public = _migration.read_public(self._client, ready["round"].id, [worker for worker, _ in ready["notes"]])
        self.step, self.state, self.public, self.counted = ready["number"], step.state, public, ready["counted"]
        self._round, self._arrays = with_row_type(ready["round"], self._spec.round), ready["arrays"]
        if not self.counted:
            advice = "if that keeps happening, the run needs a longer grace_period"
            LOG.warning("step %d of %s was sealed without %s; %s", step.number, self._name, self._worker, advice)
        if self.step > step.number:
            LOG.warning("%s skips to step %d of %s", self._worker, self.step, self._name)
        record = StepRecord(
            step=self.step,
            present=self.present,
            counted=self.counted,
            public=public,
            bytes_sent=ready["bytes_sent"],
            bytes_received=ready["bytes_received"],
            computing=computing,
            saving=saving,
            sending=ready["sending"],
            waiting=ready["waiting"],
        )
        _history.append(self._history_path, record)

    def _restore_result(self, saved: SavedStep, outcome: dict[str, Any]) -> None:
        """Takes on a saved result, and tells the nodes, who may not have heard of it yet."""
        self.step, self.state, self._arrays = saved.number, saved.state, saved.array
        self.public, self.counted, self.finished, self._session = outcome["public"], outcome["counted"], True, None
        try:
            result(finish_run(self._client._native, saved.uid or "", self._worker))
        except SilhouetteError as error:
            # The result is safe, and must not be lost to the caller.
            LOG.warning("%s stays in the cluster until it expires, or this worker resumes: %s", self._name, error)
        self._file.unlock()


def _is_failure(error: BaseException | None) -> bool:
    """Returns whether the other workers should stop because of this. They had better wait out a cluster's outage."""
    if isinstance(error, SilhouetteError):
        return not (error.is_retryable or error.reason in NOT_THIS_WORKERS_FAULT)
    return error is not None and not (isinstance(error, SystemExit) and not error.code)


def _checked_state(state: bytes) -> bytes:
    if not isinstance(state, bytes):
        advice = "convert it, as with array.tobytes() or json.dumps(state).encode()"
        raise TypeError(f"state is bytes, not {type(state).__name__}; {advice}")
    return state
