"""Series: lists that are replaced under one name, such as a daily blocklist."""

import asyncio
import itertools
import math
import warnings
from collections.abc import Iterable
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any, TypedDict, Unpack

from . import _native, _values
from ._connection import Connection, Mode
from ._native import Progress
from ._progress import result, result_shown
from ._values import Key, Pairs, Value
from .errors import PossiblyOldWarning
from .rounds import Round


class ListOptions(TypedDict, total=False):
    """How a list is published."""

    retention: float
    """Seconds after which the list expires; by default, it never does."""

    small_hint: bool
    """`False` suits readers of hundreds of keys, and clusters of version 4."""

    allow_empty: bool
    """An empty list is refused by default, since it usually means that an export has failed."""


@dataclass(frozen=True, slots=True)
class SeriesValues:
    """The result of lookups in a series. All values come from one list."""

    round_id: str
    """The list that was read, such as `blocklist/7`."""

    values: list[Any]
    """A value for each key; `None` if the key is not in the list."""

    possibly_old: bool = False
    """Whether no server could confirm that this is the current list."""

    def __repr__(self) -> str:
        mark = ", possibly_old=True" if self.possibly_old else ""
        return f"SeriesValues(round_id={self.round_id!r}, values={self.values!r}{mark})"


@dataclass(frozen=True)
class _SeriesCalls:
    """What the synchronous and the asynchronous series share."""

    client: Connection
    name: str

    @property
    def _native(self) -> _native.Series:
        return self.client._native.series(self.name)

    def _publish(
        self, pairs: Pairs, value_type: type[Value] | None, options: ListOptions, progress: Progress
    ) -> Future[Round]:
        if unknown := options.keys() - ListOptions.__annotations__.keys():
            raise TypeError(f"unexpected keyword argument {unknown.pop()!r}")
        given = _values.pairs(pairs)
        complete = {"retention": math.inf, "small_hint": True, "allow_empty": False, **options}
        return self._native.publish(_without_bare_keys(given), _values.value_type(value_type), complete, progress)

    def _only_value(self, found: SeriesValues) -> Any:
        """Returns the value of a single key, and warns once of each list that is possibly old."""
        if found.possibly_old and found.round_id not in self.client._lists_warned_of:
            message = f"{found.round_id} may be out of date: no server could confirm that it is the current list"
            warnings.warn(message, PossiblyOldWarning, stacklevel=3)
            # Only now, so that a filter which turns the warning into an error applies to every call.
            self.client._lists_warned_of.add(found.round_id)
        return found.values[0]


def _without_bare_keys(pairs: Iterable[tuple[Any, Any]]) -> Iterable[tuple[Any, Any]]:
    """Returns the same pairs, unless they are keys: a text of two letters would pass for a pair."""
    rest = iter(pairs)
    first = list(itertools.islice(rest, 1))
    if any(isinstance(item, str | bytes | int) for item in first):
        raise TypeError("publish takes a dictionary or pairs; for keys without values, use publish_keys")
    return itertools.chain(first, rest)


def _with_empty_values(keys: Iterable[Key]) -> Pairs:
    if isinstance(keys, str | bytes):
        raise TypeError("keys are a list, not one text")
    return zip(keys, itertools.repeat(""))


class Series(_SeriesCalls):
    """A list that is replaced as a whole while clients read it; made by `Client.series`.

    >>> from silhouette_client import connect
    >>> with connect() as client:
    ...     blocklist = client.series("blocklist")
    ...     monday = blocklist.publish_keys(["phishing.example", "malware.example"])
    ...     tuesday = blocklist.publish_keys(["malware.example"])
    ...     "phishing.example" in blocklist, "malware.example" in blocklist
    (False, True)
    """

    def publish(self, pairs: Pairs, *, value_type: type[Value] | None = None, **options: Unpack[ListOptions]) -> Round:
        """Publishes the next list, waits until it is ready, and deletes all but the newest two.

        Repeated pairs count once. If the call fails during the upload, readers keep the previous list. A list that
        exceeds the cluster's limits is refused before that, with the command that raises them.

        Args:
            pairs: A dictionary, a `pandas.Series`, or pairs of a key and a value.
            value_type: Converts numbers: with `float`, the value 3 is published as 3.0.
            **options: `retention` in seconds, `small_hint` and `allow_empty`.
        """
        progress = Progress()
        call = self._publish(pairs, value_type, options, progress)
        return self.client._with_warnings(result_shown(call, progress, "publishing"))

    def publish_keys(self, keys: Iterable[Key], **options: Unpack[ListOptions]) -> Round:
        """Publishes keys without values as the next list. Otherwise like `publish`."""
        return self.publish(_with_empty_values(keys), **options)

    def get(self, key: Key, value_type: type[Value] | None = None) -> Any:
        """Looks up one key in the newest list; `None` if it is not in there.

        If no server can confirm that the list is current, this gives a `PossiblyOldWarning`, once for each list.
        """
        return self._only_value(self.get_many([key], value_type))

    def __contains__(self, key: Key) -> bool:
        return self._only_value(self.get_many([key], bytes)) is not None

    def get_many(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> SeriesValues:
        """Looks up keys in the newest list, as `Client.get_many` does in a round.

        Nodes see how many keys there are, unless `exactly` hides that.

        >>> from silhouette_client import connect
        >>> with connect() as client:
        ...     published = client.series("prices").publish({"tea": 2.5, "cake": 4.0})
        ...     client.series("prices").get_many(["cake", "soup"])
        SeriesValues(round_id='prices/1', values=[4.0, None])
        """
        call = self._native.get_many(keys, _values.value_type(value_type), exactly, mode)
        round_id, possibly_old, (values, _) = self.client._with_warnings(result(call))
        return SeriesValues(round_id, values, possibly_old)

    def rounds(self) -> list[Round]:
        """Describes the rounds of the series, oldest first."""
        return result(self._native.rounds())

    def rollback(self) -> Round:
        """Deletes the newest list, and returns the one before it, which readers then get. It fails without one."""
        return result(self._native.rollback())

    def delete(self) -> None:
        """Deletes all lists of the series."""
        result(self._native.delete())


class AsyncSeries(_SeriesCalls):
    """A series whose calls are awaited; made by `AsyncClient.series`. Its methods are those of `Series`."""

    async def publish(
        self, pairs: Pairs, *, value_type: type[Value] | None = None, **options: Unpack[ListOptions]
    ) -> Round:
        """Publishes the next list, waits until it is ready, and deletes all but the newest two."""
        call = self._publish(pairs, value_type, options, Progress())
        return self.client._with_warnings(await asyncio.wrap_future(call))

    async def publish_keys(self, keys: Iterable[Key], **options: Unpack[ListOptions]) -> Round:
        """Publishes keys without values as the next list."""
        return await self.publish(_with_empty_values(keys), **options)

    async def get(self, key: Key, value_type: type[Value] | None = None) -> Any:
        """Looks up one key in the newest list; `None` if it is not in there."""
        return self._only_value(await self.get_many([key], value_type))

    async def contains(self, key: Key) -> bool:
        """Returns whether the key is in the newest list."""
        return self._only_value(await self.get_many([key], bytes)) is not None

    async def get_many(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> SeriesValues:
        """Looks up keys in the newest list."""
        call = self._native.get_many(keys, _values.value_type(value_type), exactly, mode)
        round_id, possibly_old, (values, _) = self.client._with_warnings(await asyncio.wrap_future(call))
        return SeriesValues(round_id, values, possibly_old)

    async def rounds(self) -> list[Round]:
        """Describes the rounds of the series, oldest first."""
        return await asyncio.wrap_future(self._native.rounds())

    async def rollback(self) -> Round:
        """Deletes the newest list, and returns the one before it, which readers then get."""
        return await asyncio.wrap_future(self._native.rollback())

    async def delete(self) -> None:
        """Deletes all lists of the series."""
        await asyncio.wrap_future(self._native.delete())
