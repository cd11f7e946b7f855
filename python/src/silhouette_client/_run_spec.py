"""What the workers of `Steps` agree on, and what each must keep unchanged during a run."""

import hashlib
import json
import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from ._values import number_type
from .rounds import RoundSpec

RETENTION = 8 * 24 * 3600
"""Seconds for which a step is kept by default, so that a worker can be down for a week."""

GRACE_PERIOD = 60
"""Seconds for which a step that has its minimum waits for the other workers by default."""

SKIPPING = (
    "min_workers needs skip_missed=True. A worker then skips the steps that it has missed, so every step must contain "
    "all that the workers share: publish the changed model, and not the change"
)


@dataclass(frozen=True, kw_only=True)
class RunSpec:
    """What the nodes compare between workers."""

    round: RoundSpec
    array: np.dtype[Any] | None
    settings: dict[str, str]
    """Each setting as JSON."""
    min_workers: int | None
    grace_period: float

    def identity(self, inputs: Iterable[str | os.PathLike[str]]) -> dict[str, Any]:
        """Returns what a worker saves, so that it notices a change when it resumes."""
        # Without the defaults, so that a release with a further option can continue the run.
        defaults = asdict(RoundSpec(workers=0, max_value_bytes=64, expected_lookups=6))
        stated = {key: str(value) for key, value in asdict(self.round).items() if value is not None}
        options = {key: value for key, value in stated.items() if value != str(defaults[key])}
        if self.array is not None:
            options["array"] = str(self.array)
        if self.min_workers is not None:
            options |= {"min_workers": str(self.min_workers), "grace_period": str(float(self.grace_period))}
        settings = {name: json.loads(value) for name, value in self.settings.items()}
        return {"settings": settings, "spec": options, "inputs": _digests(inputs)}


def checked_workers(workers: Sequence[str], worker: str) -> list[str]:
    """Returns the names of a run's workers."""
    if isinstance(workers, str) or not isinstance(workers, Sequence) or {*map(type, workers)} - {str}:
        raise TypeError('workers is a list of names, such as ["w0", "w1"]')
    if worker not in workers or len(set(workers)) < len(workers):
        raise ValueError(f"worker {worker!r} must be one of {list(workers)}, and no name may occur twice")
    return list(workers)


def checked_minimum(min_workers: int | None, workers: int, skip_missed: bool, grace_period: float | None) -> int | None:
    """Returns the number of workers that a step needs, or `None` if it needs all."""
    if min_workers is None:
        if grace_period is not None:
            raise ValueError("grace_period needs min_workers; to limit this worker's own wait, pass timeout")
        return None
    if not isinstance(min_workers, int | np.integer) or not 1 <= min_workers <= workers:
        raise ValueError(f"min_workers is a whole number from 1 to {workers}")
    if not skip_missed:
        raise ValueError(SKIPPING)
    return int(min_workers)


def step_spec(spec: RoundSpec | None, workers: list[str]) -> RoundSpec:
    """Returns the spec of each step's round. It has no deadline, since that would end the run for all."""
    spec = spec or RoundSpec(workers=workers)
    if spec.workers != len(workers) and (isinstance(spec.workers, int) or set(spec.workers) != set(workers)):
        raise ValueError(f"the spec is for the workers {spec.workers}, but the run is for {workers}")
    if spec.on_deadline != "fail":
        raise ValueError("a step is not sealed at a deadline; to do without late workers, pass min_workers")
    return replace(
        spec, workers=workers, deadline=None, retention=RETENTION if spec.retention is None else spec.retention
    )


def array_type(array: npt.DTypeLike) -> np.dtype[Any]:
    """Returns the type in which the workers' arrays are stored."""
    with suppress(TypeError):
        if isinstance(kind := number_type(np.dtype(array)), np.dtype):
            return kind
    raise TypeError("array is a type with a shape, such as np.dtype((np.float32, (100, 16)))")


def settings_as_json(settings: Mapping[str, Any]) -> dict[str, str]:
    """Returns each setting in a form that is the same for equal settings."""

    def convert(value: object) -> object:
        if isinstance(value, np.generic | np.ndarray):
            return value.tolist()
        raise TypeError(f"settings are published as JSON, which has no {type(value).__name__}")

    plain = json.loads(json.dumps(dict(settings), default=convert))
    return {name: json.dumps(value, separators=(",", ":"), sort_keys=True) for name, value in plain.items()}


def differences(saved: Mapping[str, Any], current: Mapping[str, Any]) -> str:
    """Names what differs between two identities, as in `settings (rate: 0.1 and 0.2)`. It shows no digest."""
    found = ["inputs"] if saved["inputs"] != current["inputs"] else []
    for part, title in (("settings", "settings"), ("spec", "options")):
        for key in sorted(saved[part].keys() | current[part].keys()):
            one, other = (json.dumps(each[part].get(key), sort_keys=True) for each in (saved, current))
            if one != other:
                found.append(f"{title} ({key}: {one} and {other})")
    return ", ".join(found)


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
