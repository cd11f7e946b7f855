"""The client whose calls return when they are done."""

from collections.abc import Iterable
from types import TracebackType
from typing import Any, Self, Unpack, overload

import numpy.typing as npt

from . import _values
from ._connection import Connection, Mode
from ._native import Progress
from ._progress import result, result_shown
from ._settings import ConnectionOptions
from ._values import Array, Key, Pairs, Value, ValueT
from .rounds import Published, Round, RoundSpec, warn_if_unchecked
from .series import Omitted, PublicKeys, Series, public_keys


def connect(endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]) -> "Client":
    """Returns a client of the cluster to which these nodes belong.

    One reachable node is enough, because it names the others. What is not given is taken from the environment variables
    of `silhouettectl`, such as `SILHOUETTECTL_ENDPOINTS` and `SILHOUETTECTL_TOKEN_FILE`; the default is a node on this
    machine.

    Args:
        endpoints: Client addresses of nodes, `host:port`, as a list or separated by commas. Readers can also give
            a URL, such as `https://lists.example/`, which is reached through any proxy in `HTTPS_PROXY`.
        **options: `timeout` in seconds, and the files that secure the connection: `tls_dir`, or `ca_certificate` with
            `token_file` or with `certificate` and `key`. With `trust="majority"` and three or more endpoints, lookups
            believe only what a majority of these says alike.

    >>> from silhouette_client import RoundSpec, connect
    >>> with connect() as client:
    ...     degrees = client.start_round("degrees-1", RoundSpec(workers=1))
    ...     published = client.publish(degrees, "worker-0", {"vertex-17": 3, "vertex-4": 11})
    ...     ready = client.wait(degrees)
    ...     client.get(degrees, "vertex-17", int)
    3
    """
    return Client(endpoints, **options)


class Client(Connection):
    """A worker's access to a cluster; made by `connect`.

    Threads may share it. A forked process can keep using it, and it can be pickled: the copy reconnects with the
    same settings. While a call waits, other threads run, and Ctrl-C ends it.
    """

    def start_round(self, id: str, spec: RoundSpec) -> Round:
        """Starts a round, or returns it if it was started with the same spec. Every worker may call this."""
        return result(self._native.start_round(id, spec))

    def publish(
        self, round: Round | str, worker: str, pairs: Pairs, *, value_type: type[Value] | None = None
    ) -> Published:
        """Publishes all pairs of one worker; there may be none.

        A worker publishes once. Repeating the call with the same pairs changes nothing, so a worker may crash and start
        over. Once the round is Ready, its pairs can no longer be compared, and a repeated call warns.

        Args:
            round: The round, or its id.
            worker: The worker's name.
            pairs: A dictionary, a `pandas.Series`, or pairs of a key and a value. Numbers become 8 bytes.
            value_type: Converts numbers: with `float`, the value 3 is published as 3.0.

        >>> with connect() as client:
        ...     ranks = client.start_round("ranks-1", RoundSpec(workers=1, fixed_value_bytes=8))
        ...     client.publish(ranks, "worker-0", ((vertex, vertex / 2) for vertex in range(100)))
        Published(pairs=100, already=False, unchecked=False)
        """
        progress = Progress()
        call = self._publish(round, worker, pairs, value_type, progress)
        return warn_if_unchecked(result_shown(call, progress, "publishing"))

    def publish_array(self, round: Round | str, worker: str, keys: npt.ArrayLike, values: npt.ArrayLike) -> Published:
        """Publishes arrays of keys and numbers, as one worker, without masked entries. Otherwise like `publish`."""
        progress = Progress()
        call = self._publish_array(round, worker, keys, values, progress)
        return warn_if_unchecked(result_shown(call, progress, "publishing"))

    def wait(self, round: Round | str, timeout: float | None = None) -> Round:
        """Waits until values can be looked up: all workers have published, and the round is encoded.

        Raises:
            RoundFailedError: The round will never be ready.
            RoundGoneError: It was deleted.
            TimedOutError: It was not ready after `timeout` seconds. Without a timeout, the wait continues while the
                cluster can be reached.
        """
        progress = Progress()
        return result_shown(self._native.wait(round, timeout, progress), progress, "waiting", "workers")

    @overload
    def get(self, round: Round | str, key: Key, value_type: type[ValueT]) -> ValueT | None: ...
    @overload
    def get(self, round: Round | str, key: Key, value_type: None = None) -> Any: ...
    def get(self, round: Round | str, key: Key, value_type: Any = None) -> Any:
        """Looks up one key; `None` if it was not published.

        It costs as much as all keys that the round expects a client to look up, so use `get_many` for several.
        """
        return self.get_many(round, [key], value_type)[0]

    @overload
    def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: type[ValueT],
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[ValueT | None]: ...
    @overload
    def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[Any]: ...
    def get_many(
        self,
        round: Round | str,
        keys: Iterable[Key],
        value_type: Any = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> list[Any]:
        """Looks up keys without any node learning which.

        The result has a value for each key, `None` if it was not published.

        Args:
            round: The round, or its id.
            keys: The keys.
            value_type: What values are: `bytes`, `str`, `int` or `float`. It is needed unless the round records it.
            exactly: Makes this many lookups, whatever the number of keys, so that nodes do not learn that either. Use
                the same number in all workers, at least as large as the longest list.
            mode: `pir` for private queries, `download` for the whole masked encoding, `auto` for what takes fewer
                bytes.

        >>> with connect() as client:
        ...     names = client.start_round("names-1", RoundSpec(workers=1))
        ...     published = client.publish(names, "worker-0", {1: "one", 2: "two"})
        ...     client.get_many(client.wait(names), [2, 3], str, exactly=10)
        ['two', None]
        """
        progress = Progress()
        call = self._get_many(round, keys, value_type, exactly, mode, progress)
        return self._with_warnings(result_shown(call, progress, "looking up"))[0]

    def get_array(
        self,
        round: Round | str,
        keys: npt.ArrayLike,
        dtype: npt.DTypeLike | None = None,
        *,
        exactly: int | None = None,
        mode: Mode = "auto",
    ) -> Array:
        """Looks up an array of keys. The result has its shape, and is masked where a key was not published.

        Without `dtype`, values have the type that the round records, or else are read as floats.

        >>> import numpy as np
        >>> with connect() as client:
        ...     levels = client.start_round("levels-1", RoundSpec(workers=1, value_type=int))
        ...     published = client.publish_array(levels, "worker-0", np.arange(4), np.array([0, 10, 20, 30]))
        ...     found = client.get_array(client.wait(levels), [[1, 2], [3, 4]])
        >>> print(found)
        [[10 20]
         [30 --]]
        >>> int(found.max())
        30
        """
        progress = Progress()
        call = self._get_array(round, keys, dtype, exactly, mode, progress)
        return _values.masked(self._with_warnings(result_shown(call, progress, "looking up")), keys, dtype)

    def get_round(self, round: Round | str) -> Round:
        """Describes a round as it is now."""
        return result(self._native.get_round(round))

    def list_rounds(self) -> list[Round]:
        """Describes all rounds, oldest first."""
        return result(self._native.list_rounds())

    def series(
        self,
        name: str,
        *,
        public_key: PublicKeys = Omitted.KEY,
        mode: Mode = "auto",
        deadline: float | None = None,
        refresh: float | None = None,
    ) -> Series:
        """Returns the series with this name: a list that is replaced while clients read it. No node is asked.

        Args:
            name: The name of the series.
            public_key: The publisher's public key, or several while it changes its key. Lookups then accept only a
                list that was signed for this series and has not expired. `None` or an empty key is an error, so that
                an unset variable cannot turn verification off.
            mode: How lookups read: `pir` for private queries, `download` for the whole list, or `auto`, which queries
                until a download would have taken fewer bytes.
            deadline: Seconds after which a whole lookup raises `TimedOutError`. Its download goes on, and serves the
                next lookup.
            refresh: Keeps a downloaded copy, and looks for a new list after this many seconds, until the client is
                closed. The first lookup waits for the download; later ones send nothing. Forked processes inherit it.
        """
        return Series(self, name, public_keys(public_key), mode, deadline, refresh)

    def list_series(self) -> list[str]:
        """Returns the names of all series."""
        return result(self._native.list_series())

    def seal_round(self, round: Round | str) -> Round:
        """Closes an open round now, with what was published so far."""
        return result(self._native.seal_round(round))

    def delete_round(self, round: Round | str) -> None:
        """Deletes a round and destroys its pairs. Its id cannot be used again for a day."""
        result(self._native.delete_round(round))

    def close(self) -> None:
        """Closes the connections. Later calls raise `ValueError`."""
        self._native.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()
