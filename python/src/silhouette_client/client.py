"""The synchronous client, whose calls block until they have finished."""

from collections.abc import Iterable
from types import TracebackType
from typing import Any, Self, Unpack, overload

import numpy.typing as npt

from . import _values
from ._connection import Connection, Mode
from ._native import Progress
from ._progress import result, result_shown
from ._settings import ConnectionOptions
from ._values import Array, Key, ListedKeyT, Pairs, Value, ValueT
from .rounds import Published, Round, RoundSpec, with_row_type
from .series import Omitted, PublicKeys, Series, public_keys


def connect(endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]) -> Client:
    """Returns a client for the servers at these endpoints.

    One reachable node is enough, because the client discovers the others from it. Settings that you leave out come from
    the environment variables of `silhouettectl`, such as `SILHOUETTECTL_ENDPOINTS` and `SILHOUETTECTL_TOKEN_FILE`. The
    default endpoint is `127.0.0.1:7601`. See `Client` for an example.

    Args:
        endpoints: Client addresses of nodes, each as `host:port`, in a list or separated by commas. Readers can also
            pass a URL, such as `https://lists.example/`, which uses the proxy in `HTTPS_PROXY` if that is set.
        **options: Any of the `ConnectionOptions`, such as `timeout` in seconds. For TLS, pass `tls_dir`, or pass
            `ca_certificate` with either `token_file` or `certificate` and `key`. With `trust="majority"` and three or
            more endpoints, lookups accept only answers on which a majority of the endpoints agree.
    """
    return Client(endpoints, **options)


class Client(Connection):
    """A client that publishes and reads lists and rounds. Create one with `connect`.

    >>> from silhouette_client import SigningKey, connect
    >>> key = SigningKey.generate()
    >>> with connect() as client:
    ...     malware = client.series("malware-sites", public_key=key.public_key)
    ...     published = malware.publish_hashed(["malware.example"], keys="domain", sign_with=key)
    ...     checked = malware.check(["https://malware.example/download"])
    >>> checked.results[0].verdict, checked.verified
    ('listed', True)

    A client is thread-safe, and a forked process can keep using it. It can also be pickled: its copies in one process
    share a new connection and a cache. While a call waits, other threads keep running, and Ctrl-C interrupts the call.
    """

    def exchange(self, id: str, spec: RoundSpec, worker: str, pairs: Pairs, *, timeout: float | None = None) -> Round:
        """Does what `start_round`, `publish` and `wait` do, and returns the ready round. Every worker calls this.

        In a small round, all of that takes one request, and the lookups that follow take none. After any error, the
        call may be repeated with the same pairs. `timeout` limits the wait, which begins once the pairs are published.

        >>> from silhouette_client import RoundSpec, connect
        >>> with connect() as client:
        ...     sums = client.exchange("sums-1", RoundSpec(workers=1, value_type=int), "worker-0", {"a": 3, "b": 11})
        ...     client.get_many(sums, ["b", "c"])
        [11, None]
        """
        progress = Progress()
        call = self._native.exchange(id, spec, worker, _values.pairs(pairs), None, timeout, progress)
        return with_row_type(result_shown(call, progress, "waiting", "workers"), spec)

    def start_round(self, id: str, spec: RoundSpec) -> Round:
        """Starts a round, or returns it if it was started with the same spec. Every worker may call this.

        In a full cluster, the call retries for as long as other rounds are making room, whatever the `timeout`.
        The logger `silhouette_client` says so.

        Each worker then publishes its key-value pairs, waits for the other workers, and looks values up:

        >>> from silhouette_client import RoundSpec, connect
        >>> with connect() as client:
        ...     degrees = client.start_round("degrees-1", RoundSpec(workers=1, value_type=int))
        ...     published = client.publish(degrees, "worker-0", {"vertex-17": 3, "vertex-4": 11})
        ...     ready = client.wait(degrees)
        ...     client.get(degrees, "vertex-17")
        3
        """
        return with_row_type(result(self._native.start_round(id, spec)), spec)

    def publish(
        self,
        round: Round | str,
        worker: str,
        pairs: Pairs,
        *,
        value_type: type[Value] | None = None,
    ) -> Published:
        """Publishes all of one worker's key-value pairs to a round. `pairs` may be empty.

        A worker publishes once per round. Repeating the call with the same pairs changes nothing, so a worker may crash
        and start over. Other pairs raise `RefusedError` with the reason `PUBLICATION_DIFFERS`. In a round that started
        below cluster version 8, nodes cannot compare for long, and a repetition then raises `PUBLICATION_UNCHECKED`.

        Args:
            round: The round, or its id.
            worker: The worker's name.
            pairs: A dictionary, a `pandas.Series`, or `(key, value)` tuples. Numbers need a round with a `value_type`.
            value_type: The type to convert numbers to. With `float`, the value 3 is published as 3.0.

        >>> with connect() as client:
        ...     ranks = client.start_round("ranks-1", RoundSpec(workers=1, value_type=float))
        ...     client.publish(ranks, "worker-0", ((vertex, vertex / 2) for vertex in range(100)))
        Published(pairs=100, already=False)
        """
        progress = Progress()
        call = self._publish(round, worker, pairs, value_type, progress)
        return result_shown(call, progress, "publishing")

    def publish_array(self, round: Round | str, worker: str, keys: npt.ArrayLike, values: npt.ArrayLike) -> Published:
        """Like `publish`, but takes an array of keys and an array of numbers. Masked elements are left out.

        With a further axis, the values are a row for each key. A row is left out if any of its numbers is masked.
        Rows are converted to the round's type, and refused if that would change a number.

        >>> import numpy as np
        >>> with connect() as client:
        ...     items = client.start_round("items-1", RoundSpec(workers=1, value_type=np.dtype((np.float32, 2))))
        ...     published = client.publish_array(items, "worker-0", ["a", "b"], [[1, 0.5], [2, 0.25]])
        ...     print(client.get_array(client.wait(items), ["b", "c"]))
        [[2.0 0.25]
         [-- --]]
        """
        progress = Progress()
        round = self.get_round(round) if isinstance(round, str) else round
        call = self._publish_array(round, worker, keys, values, progress)
        return result_shown(call, progress, "publishing")

    def wait(self, round: Round | str, timeout: float | None = None) -> Round:
        """Waits until values can be looked up: all workers have published, and the round is encoded.

        After ten seconds, and then at growing intervals, the logger `silhouette_client` names the missing workers. If
        the round was sealed without some of them, it warns of that, and `workers` of the result has those that
        published.

        Raises:
            RoundFailedError: The round will never be ready.
            RoundGoneError: The round was deleted.
            TimedOutError: The round was not ready after `timeout` seconds. Without a timeout, the call waits for as
                long as the cluster is reachable.
        """
        progress = Progress()
        ready = result_shown(self._native.wait(round, timeout, progress), progress, "waiting", "workers")
        return with_row_type(ready, round)

    @overload
    def get(self, round: Round | str, key: Key, value_type: type[ValueT]) -> ValueT | None: ...
    @overload
    def get(self, round: Round | str, key: Key, value_type: None = None) -> Any: ...
    def get(self, round: Round | str, key: Key, value_type: Any = None) -> Any:
        """Returns the value of one key in a round, or `None` if the key was not published.

        In a round with the default `expected_lookups`, it sends a single query, so nodes see that the call has one key.
        Otherwise it is padded to that number. If the number of keys is a secret, use `get_many`, which always pads.
        """
        return self._with_warnings(result(self._native.get(round, key, _values.value_type(value_type))))[0][0]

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
        """Looks up keys in a round, without any node learning which keys they are.

        Returns a list with the value of each key, or `None` for a key that was not published.

        Args:
            round: The round, or its id.
            keys: The keys to look up.
            value_type: The type of the values: `bytes`, `str`, `int` or `float`. Required unless the round records it.
            exactly: Pads the call to this many lookups, so that nodes do not learn the number of keys either. Use the
                same number in all workers, and make it at least as large as any worker's number of keys.
            mode: `pir` sends private queries, `download` fetches the whole masked encoding, and `auto` downloads
                if the round is small, or if that takes at most 1.5 times the bytes of queries.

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
        """Looks up an array of keys, and returns an array of the same shape in which absent keys are masked.

        Without `dtype`, the values have the type that the round records. Rows add their axes to the result.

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

    @overload
    def pairs(self, round: Round | str, value_type: type[Value] | None = None) -> dict[str, Any]: ...
    @overload
    def pairs(
        self, round: Round | str, value_type: type[Value] | None = None, *, key_type: type[ListedKeyT]
    ) -> dict[ListedKeyT, Any]: ...
    def pairs(
        self, round: Round | str, value_type: type[Value] | None = None, *, key_type: type[Any] = str
    ) -> dict[Any, Any]:
        """Downloads all pairs of a round that was started with `plain=True`. Other rounds cannot be listed.

        Args:
            round: The round, or its id.
            value_type: The type of the values: `bytes`, `str`, `int` or `float`. Required unless the round records it.
            key_type: The type of the keys: `str`, `bytes` or `int`.

        >>> with connect() as client:
        ...     words = client.start_round("words-1", RoundSpec(workers=1, value_type=int, plain=True))
        ...     published = client.publish(words, "worker-0", {"to": 2, "be": 2, "or": 1})
        ...     client.pairs(client.wait(words))
        {'be': 2, 'or': 1, 'to': 2}
        """
        listed = result(self._native.pairs(round, _values.value_type(value_type), key_type is str))
        return _values.dictionary(self._with_warnings(listed), key_type)

    def get_round(self, round: Round | str) -> Round:
        """Returns the current state of a round."""
        return result(self._native.get_round(round))

    def list_rounds(self) -> list[Round]:
        """Returns all rounds, oldest first."""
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
        """Returns the series with this name, for publishing a list or checking keys. This call sends no request.

        Args:
            name: The name of the series.
            public_key: The publisher's public key, or several keys during a key rotation. Lookups then accept only a
                list that was signed for this series and has not expired. `None` or an empty key is an error, so that an
                unset variable cannot turn verification off.
            mode: How lookups read the list. `pir` sends private queries, and `download` fetches the whole list. `auto`
                sends queries until a download would have transferred fewer bytes.
            deadline: The time limit of a whole lookup, in seconds, after which it raises `TimedOutError`. A download
                that has already begun continues in the background, and the next lookup uses it.
            refresh: If set, the client keeps a downloaded copy of the list, and polls for a new list at this interval
                in seconds until the client is closed. The first lookup waits for the download, and later lookups send
                no requests. Forked processes inherit the copy.
        """
        return Series(self, name, public_keys(public_key), mode, deadline, refresh)

    def list_series(self) -> list[str]:
        """Returns the names of all series."""
        return result(self._native.list_series())

    def seal_round(self, round: Round | str) -> Round:
        """Seals an open round with the pairs that have been published so far, without waiting for more workers."""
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
