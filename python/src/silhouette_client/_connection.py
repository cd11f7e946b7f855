"""What the synchronous and the asynchronous client share."""

import os
import warnings
from collections.abc import Iterable
from concurrent.futures import Future
from functools import lru_cache
from typing import Any, Literal, Unpack, cast
from uuid import UUID, uuid4

import numpy as np
import numpy.typing as npt

from . import _settings, _values
from ._native import Client, Progress
from ._settings import ConnectionOptions
from ._values import Key, Pairs, StoredType, Value
from .errors import SilhouetteWarning
from .rounds import Published, Round, row_type

type Mode = Literal["auto", "pir", "download"]
"""How lookups read values: by private queries, by downloading everything, or by whichever suits the number of keys."""

type Found = Future[tuple[list[Any], StoredType | None]]
"""Values that were looked up, and the type that their round records."""


class Connection:
    """Access to a cluster. It can be pickled: its copies in one process share a connection and a cache."""

    def __init__(self, endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]) -> None:
        listed = _settings.endpoints(endpoints, os.environ)
        self._attach(uuid4(), listed, options, _settings.client(listed, options, os.environ))

    def _attach(self, origin: UUID, endpoints: list[str], options: ConnectionOptions, native: Client) -> None:
        self._origin, self._endpoints, self._options, self._native = origin, endpoints, options, native
        self._lists_warned_of: set[str] = set()

    def __repr__(self) -> str:
        return f"<{type(self).__module__}.{type(self).__qualname__} of {', '.join(self._endpoints)}>"

    def __reduce__(self) -> tuple[Any, ...]:
        return _connect_again, (type(self), self._origin, self._endpoints, self._options)

    def _with_warnings[ResultT](self, result: ResultT) -> ResultT:
        """Gives the warnings that a finished call has left, and returns its result."""
        for message in self._native.take_warnings():
            warnings.warn(message, SilhouetteWarning, stacklevel=3)
        return result

    def _publish(
        self,
        round: Round | str,
        worker: str,
        pairs: Pairs,
        value_type: type[Value] | None,
        progress: Progress | None,
    ) -> Future[Published]:
        kind = _values.value_type(value_type)
        return self._native.publish(round, worker, _values.pairs(pairs), kind, progress)

    def _publish_array(
        self,
        round: Round,
        worker: str,
        keys: npt.ArrayLike,
        values: npt.ArrayLike,
        progress: Progress | None,
    ) -> Future[Published]:
        pairs, kind = _values.columns(keys, values, row_type(round))
        return self._native.publish(round, worker, pairs, kind, progress)

    def _get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: type[Value] | None,
        exactly: int | None,
        mode: Mode,
        progress: Progress | None,
    ) -> Found:
        _values.refuse_table(keys)
        return self._native.get_many(round, keys, _values.value_type(value_type), exactly, mode, progress)

    def _get_array(
        self,
        round: Round | str,
        keys: npt.ArrayLike,
        dtype: npt.DTypeLike | None,
        exactly: int | None,
        mode: Mode,
        progress: Progress | None,
    ) -> Found:
        wanted = None if dtype is None else _values.number_type(np.dtype(dtype))
        _values.refuse_table(keys)
        listed = _values.unchanged(keys).ravel().tolist()
        return self._native.get_many(round, listed, wanted, exactly, mode, progress)


def _connect_again(
    kind: type[Connection], origin: UUID, endpoints: list[str], options: ConnectionOptions
) -> Connection:
    copy = object.__new__(kind)
    copy._attach(origin, endpoints, options, _shared_client(origin, tuple(endpoints), tuple(options.items())).share())
    return copy


# Dask drops each task's copy when the task ends, so the shared client must outlive the copies.
@lru_cache(maxsize=4)
def _shared_client(_origin: UUID, endpoints: tuple[str, ...], options: tuple[tuple[str, object], ...]) -> Client:
    return _settings.client(list(endpoints), cast(ConnectionOptions, dict(options)), os.environ)
