"""The client whose calls are awaited."""

import asyncio
from collections.abc import Iterable
from types import TracebackType
from typing import Any, Self, Unpack, overload

import numpy.typing as npt

from . import _values
from ._connection import Connection, Mode
from ._settings import ConnectionOptions
from ._values import Array, Key, Pairs, Value, ValueT
from .rounds import Published, Round, RoundSpec, warn_if_unchecked
from .series import AsyncSeries, Omitted, PublicKeys, public_keys


def connect_async(endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]) -> "AsyncClient":
    """Returns a client for asyncio. It takes what `connect` takes.

    >>> import asyncio
    >>> from silhouette_client import RoundSpec, connect_async
    >>> async def exchange():
    ...     async with connect_async() as client:
    ...         levels = await client.start_round("levels-2", RoundSpec(workers=2))
    ...         await asyncio.gather(
    ...             client.publish(levels, "worker-0", {"vertex-1": 3}),
    ...             client.publish(levels, "worker-1", {"vertex-2": 5}),
    ...         )
    ...         await client.wait(levels)
    ...         return await client.get_many(levels, ["vertex-2", "vertex-3"], int)
    >>> asyncio.run(exchange())
    [5, None]
    """
    return AsyncClient(endpoints, **options)


class AsyncClient(Connection):
    """A worker's access to a cluster; made by `connect_async`.

    Its methods are those of `Client`. Cancelling a task ends the call that it awaits, so `asyncio.timeout` limits a
    wait. A download that a lookup has begun goes on, and serves the next lookup.
    """

    async def start_round(self, id: str, spec: RoundSpec) -> Round:
        """Starts a round, or returns it if it was started with the same spec. Every worker may call this."""
        return await asyncio.wrap_future(self._native.start_round(id, spec))

    async def publish(
        self, round: Round | str, worker: str, pairs: Pairs, *, value_type: type[Value] | None = None
    ) -> Published:
        """Publishes all pairs of one worker; there may be none."""
        return warn_if_unchecked(await asyncio.wrap_future(self._publish(round, worker, pairs, value_type, None)))

    async def publish_array(
        self, round: Round | str, worker: str, keys: npt.ArrayLike, values: npt.ArrayLike
    ) -> Published:
        """Publishes arrays of keys and numbers, as one worker."""
        return warn_if_unchecked(await asyncio.wrap_future(self._publish_array(round, worker, keys, values, None)))

    async def wait(self, round: Round | str) -> Round:
        """Waits until values can be looked up: all workers have published, and the round is encoded."""
        return await asyncio.wrap_future(self._native.wait(round))

    @overload
    async def get(self, round: Round | str, key: Key, value_type: type[ValueT]) -> ValueT | None: ...
    @overload
    async def get(self, round: Round | str, key: Key, value_type: None = None) -> Any: ...
    async def get(self, round: Round | str, key: Key, value_type: Any = None) -> Any:
        """Looks up one key; `None` if it was not published."""
        return (await self.get_many(round, [key], value_type))[0]

    @overload
    async def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: type[ValueT],
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[ValueT | None]: ...
    @overload
    async def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[Any]: ...
    async def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: Any = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[Any]:
        """Looks up keys without any node learning which; `None` for those that were not published."""
        call = self._get_many(round, keys, value_type, exactly, mode, None)
        return self._with_warnings(await asyncio.wrap_future(call))[0]

    async def get_array(
        self,
        round: Round | str,
        keys: npt.ArrayLike,
        dtype: npt.DTypeLike | None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> Array:
        """Looks up an array of keys. The result has its shape, and is masked where a key was not published."""
        call = self._get_array(round, keys, dtype, exactly, mode, None)
        return _values.masked(self._with_warnings(await asyncio.wrap_future(call)), keys, dtype)

    async def get_round(self, round: Round | str) -> Round:
        """Describes a round as it is now."""
        return await asyncio.wrap_future(self._native.get_round(round))

    async def list_rounds(self) -> list[Round]:
        """Describes all rounds, oldest first."""
        return await asyncio.wrap_future(self._native.list_rounds())

    def series(
        self,
        name: str,
        *,
        public_key: PublicKeys = Omitted.KEY,
        mode: Mode = "auto",
        deadline: float | None = None,
        refresh: float | None = None,
    ) -> AsyncSeries:
        """Returns the series with this name, whose lists must be signed if a public key is given. No node is asked."""
        return AsyncSeries(self, name, public_keys(public_key), mode, deadline, refresh)

    async def list_series(self) -> list[str]:
        """Returns the names of all series."""
        return await asyncio.wrap_future(self._native.list_series())

    async def seal_round(self, round: Round | str) -> Round:
        """Closes an open round now, with what was published so far."""
        return await asyncio.wrap_future(self._native.seal_round(round))

    async def delete_round(self, round: Round | str) -> None:
        """Deletes a round and destroys its pairs. Its id cannot be used again for a day."""
        await asyncio.wrap_future(self._native.delete_round(round))

    async def close(self) -> None:
        """Closes the connections. Later calls raise `ValueError`."""
        self._native.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close()
