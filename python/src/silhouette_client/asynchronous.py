"""The asynchronous client, for asyncio."""

import asyncio
from collections.abc import Iterable
from types import TracebackType
from typing import Any, Self, Unpack, overload

import numpy.typing as npt

from . import _values
from ._connection import Connection, Mode
from ._settings import ConnectionOptions
from ._values import Array, Key, ListedKeyT, Pairs, Value, ValueT
from .rounds import Published, Round, RoundSpec, with_row_type
from .series import AsyncSeries, Omitted, PublicKeys, public_keys


def connect_async(endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]) -> AsyncClient:
    """Returns a client for asyncio. The arguments are the same as for `connect`. See `AsyncClient` for an example."""
    return AsyncClient(endpoints, **options)


class AsyncClient(Connection):
    """The asyncio version of `Client`, with the same methods. Create one with `connect_async`.

    >>> import asyncio
    >>> from silhouette_client import SigningKey, connect_async
    >>> key = SigningKey.generate()
    >>> async def main():
    ...     async with connect_async() as client:
    ...         spam = client.series("spam-sites", public_key=key.public_key)
    ...         await spam.publish_hashed(["spam.example"], keys="domain", sign_with=key)
    ...         checked = await spam.check(["https://spam.example/offer"])
    ...         print(checked.results[0].verdict, checked.verified)
    >>> asyncio.run(main())
    listed True

    Cancelling a task cancels the call that it awaits, so you can set a time limit with `asyncio.timeout`. A download
    that has already begun continues in the background, and the next lookup uses it.
    """

    async def exchange(self, id: str, spec: RoundSpec, worker: str, pairs: Pairs) -> Round:
        """Does what `start_round`, `publish` and `wait` do, and returns the ready round. Every worker calls this."""
        call = self._native.exchange(id, spec, worker, _values.pairs(pairs), None)
        return with_row_type(await asyncio.wrap_future(call), spec)

    async def start_round(self, id: str, spec: RoundSpec) -> Round:
        """Starts a round, or returns it if it was started with the same spec. Every worker may call this.

        >>> import asyncio
        >>> from silhouette_client import RoundSpec, connect_async
        >>> async def main():
        ...     async with connect_async() as client:
        ...         levels = await client.start_round("levels-2", RoundSpec(workers=2, value_type=int))
        ...         await asyncio.gather(
        ...             client.publish(levels, "worker-0", {"vertex-1": 3}),
        ...             client.publish(levels, "worker-1", {"vertex-2": 5}),
        ...         )
        ...         await client.wait(levels)
        ...         return await client.get_many(levels, ["vertex-2", "vertex-3"])
        >>> asyncio.run(main())
        [5, None]
        """
        return with_row_type(await asyncio.wrap_future(self._native.start_round(id, spec)), spec)

    async def publish(
        self,
        round: Round | str,
        worker: str,
        pairs: Pairs,
        *,
        value_type: type[Value] | None = None,
    ) -> Published:
        """Publishes all of one worker's key-value pairs to a round. `pairs` may be empty."""
        call = self._publish(round, worker, pairs, value_type, None)
        return await asyncio.wrap_future(call)

    async def publish_array(
        self, round: Round | str, worker: str, keys: npt.ArrayLike, values: npt.ArrayLike
    ) -> Published:
        """Like `publish`, but takes an array of keys and an array of numbers. Masked elements are left out."""
        round = await self.get_round(round) if isinstance(round, str) else round
        call = self._publish_array(round, worker, keys, values, None)
        return await asyncio.wrap_future(call)

    async def wait(self, round: Round | str) -> Round:
        """Waits until values can be looked up: all workers have published, and the round is encoded."""
        return with_row_type(await asyncio.wrap_future(self._native.wait(round)), round)

    @overload
    async def get(self, round: Round | str, key: Key, value_type: type[ValueT]) -> ValueT | None: ...
    @overload
    async def get(self, round: Round | str, key: Key, value_type: None = None) -> Any: ...
    async def get(self, round: Round | str, key: Key, value_type: Any = None) -> Any:
        """Returns the value of one key in a round, or `None` if the key was not published."""
        call = self._native.get(round, key, _values.value_type(value_type))
        return self._with_warnings(await asyncio.wrap_future(call))[0][0]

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
        """Looks up keys in a round, without any node learning which keys they are."""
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
        """Looks up an array of keys, and returns an array of the same shape in which absent keys are masked."""
        call = self._get_array(round, keys, dtype, exactly, mode, None)
        return _values.masked(self._with_warnings(await asyncio.wrap_future(call)), keys, dtype)

    @overload
    async def pairs(self, round: Round | str, value_type: type[Value] | None = None) -> dict[str, Any]: ...
    @overload
    async def pairs(
        self, round: Round | str, value_type: type[Value] | None = None, *, key_type: type[ListedKeyT]
    ) -> dict[ListedKeyT, Any]: ...
    async def pairs(
        self, round: Round | str, value_type: type[Value] | None = None, *, key_type: type[Any] = str
    ) -> dict[Any, Any]:
        """Downloads all pairs of a round that was started with `plain=True`. Other rounds cannot be listed."""
        listed = await asyncio.wrap_future(self._native.pairs(round, _values.value_type(value_type), key_type is str))
        return _values.dictionary(self._with_warnings(listed), key_type)

    async def get_round(self, round: Round | str) -> Round:
        """Returns the current state of a round."""
        return await asyncio.wrap_future(self._native.get_round(round))

    async def list_rounds(self) -> list[Round]:
        """Returns all rounds, oldest first."""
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
        """Returns the series with this name, for publishing a list or checking keys. This call sends no request."""
        return AsyncSeries(self, name, public_keys(public_key), mode, deadline, refresh)

    async def list_series(self) -> list[str]:
        """Returns the names of all series."""
        return await asyncio.wrap_future(self._native.list_series())

    async def seal_round(self, round: Round | str) -> Round:
        """Seals an open round with the pairs that have been published so far, without waiting for more workers."""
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
