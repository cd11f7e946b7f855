"""Series: lists that are replaced under one name, such as a daily blocklist."""

import asyncio
import codecs
import enum
import itertools
import math
import warnings
from collections.abc import Iterable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any, TypedDict, Unpack

from . import _native, _values
from ._connection import Connection, Mode
from ._native import Baseline, Progress
from ._progress import result, result_shown
from ._values import Key, KeyKind, Pairs, Value
from .errors import InvalidArgumentError, PossiblyOldWarning, SilhouetteWarning
from .lists import HashedListOptions, PublishedList, Sources, Tally, read_entries, signing_key
from .results import CheckedKeys, SeriesValues, checked_keys, series_values
from .rounds import Round


class Omitted(enum.Enum):
    """The default of `public_key`. It is not `None`, which is what an unset variable gives."""

    KEY = enum.auto()


type PublicKeys = str | Iterable[str] | Omitted


def public_keys(given: PublicKeys | None) -> tuple[str, ...] | None:
    """Returns the keys that must have signed a list; `None` only if the argument was left out."""
    if given is Omitted.KEY:
        return None
    keys = tuple(given) if isinstance(given, Iterable) and not isinstance(given, str | bytes) else (given,)
    if not keys or any(key is None for key in keys):
        raise InvalidArgumentError("public_key is empty; pass the publisher's key, or leave the argument out")
    texts = tuple(key for key in keys if isinstance(key, str))
    if len(texts) < len(keys):
        raise TypeError("a public key is a str of 64 hexadecimal digits, such as SigningKey.public_key")
    return texts


class ListOptions(TypedDict, total=False):
    """The keyword arguments of `Series.publish` and `Series.publish_keys`, which publish unhashed lists."""

    retention: float
    """The number of seconds after which the list expires. By default, it never expires."""

    small_hint: bool
    """`True` by default. Pass `False` if readers look up hundreds of keys, or if the cluster has version 4."""

    allow_empty: bool
    """Whether to accept an empty list. By default it is refused, since it usually means that an export has failed."""

    downloaded: bool
    """Has no effect, since every list is checked as if it came from a feed."""

    min_keys: int
    """The minimum number of pairs. A shorter list is refused. It replaces the check for a list that has halved."""

    baseline: Baseline
    """The result of `Series.baseline`. Publishing fails if another list has gone into service since then."""


def _published_list(published: _native._PublishedList) -> PublishedList:
    round, entries, tallies, summary = published
    read, skipped, covered, freed = itertools.starmap(Tally, tallies)
    return PublishedList(
        round=round, entries=entries, read=read, skipped=skipped, covered=covered, freed=freed, summary=summary
    )


@dataclass(frozen=True)
class _SeriesCalls:
    """What the synchronous and the asynchronous series share."""

    client: Connection
    name: str
    public_keys: tuple[str, ...] | None = field(default=None, repr=False)
    mode: Mode = field(default="auto", repr=False)
    deadline: float | None = field(default=None, repr=False)
    refresh: float | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        # An invalid option is reported where it is given, not by the first lookup.
        if (self.public_keys, self.mode, self.deadline, self.refresh) != (None, "auto", None, None):
            _ = self._series

    @property
    def _series(self) -> _native.Series:
        return self.client._native.series(self.name, self.public_keys, self.mode, self.deadline, self.refresh)

    def _get_many(
        self, keys: Iterable[Key], value_type: type[Value] | None, exactly: int | None = None, mode: Mode | None = None
    ) -> Future[_native._SeriesValues]:
        return self._series.get_many(keys, _values.value_type(value_type), exactly, mode)

    def _check(
        self, keys: Iterable[Key], value_type: type[Value] | None, exactly: int | None, mode: Mode | None
    ) -> Future[_native._CheckedKeys]:
        if isinstance(keys, str | bytes | bytearray | memoryview):
            raise TypeError("keys are passed as a list; for one key, write check([key])")
        _values.refuse_table(keys)
        # JSON and e-mails can give a text with a lone surrogate, which must not fail the other keys.
        encoded = (key.encode(errors="surrogatepass") if isinstance(key, str) else key for key in keys)
        return self._series.check(encoded, _values.value_type(value_type), exactly, mode)

    def _publish(
        self, pairs: Pairs, value_type: type[Value] | None, options: ListOptions, progress: Progress
    ) -> Future[Round]:
        _refuse_unknown(options, ListOptions)
        given = _values.pairs(pairs)
        safeguards = {"allow_empty": False, "min_keys": None, "baseline": None}
        complete = {"retention": math.inf, "small_hint": True, **safeguards, **options}
        return self._series.publish(_without_bare_keys(given), _values.value_type(value_type), complete, progress)

    def _publish_hashed(
        self, entries: _native.Entries, key: _native.SigningKey | None, options: HashedListOptions, progress: Progress
    ) -> Future[_native._PublishedList]:
        # Before the upload, so that a filter which turns warnings into errors keeps the previous list in service.
        for message in entries.warnings():
            warnings.warn(message, SilhouetteWarning, stacklevel=3)
        unset = dict.fromkeys(["public_key", "valid_for", "min_keys", "fingerprint_bytes"])
        complete = {"retention": math.inf, **unset, **options}
        return self._series.publish_hashed(entries, key, complete, progress)

    def _only_value(self, looked_up: _native._SeriesValues) -> Any:
        """Returns the value of a single key, and warns once of each list that is possibly old."""
        found = series_values(looked_up)
        if found.possibly_old and found.round_id not in self.client._lists_warned_of:
            message = f"{found.round_id} may be out of date: no server could confirm that it is the current list"
            warnings.warn(message, PossiblyOldWarning, stacklevel=3)
            # Only now, so that a filter which turns the warning into an error applies to every call.
            self.client._lists_warned_of.add(found.round_id)
        return found.values[0]


def _refuse_unknown(options: Mapping[str, object], known: type[object]) -> None:
    for name in options.keys() - known.__annotations__.keys():
        is_for_hashed_lists = name == "keys" or name in HashedListOptions.__annotations__
        raise TypeError(f"unexpected keyword argument {name!r}{'; use publish_hashed' if is_for_hashed_lists else ''}")


def _without_bare_keys(pairs: Iterable[tuple[Any, Any]]) -> Iterable[tuple[Any, Any]]:
    """Returns the same pairs, unless they are keys: a text of two letters would pass for a pair."""
    rest = iter(pairs)
    first = list(itertools.islice(rest, 1))
    if any(isinstance(item, str | bytes | int) for item in first):
        raise TypeError("publish takes a dictionary or pairs; for keys without values, use publish_keys")
    return itertools.chain(first, rest)


def _with_empty_values(keys: Iterable[Key]) -> Pairs:
    if isinstance(keys, str | bytes):
        raise TypeError("keys are passed as a list, not one text string")
    _values.refuse_table(keys)
    given = _lines(keys) if hasattr(keys, "readline") else list(keys)
    if any(isinstance(key, str) and key.endswith("\n") for key in given):
        warnings.warn(_native.LINE_END_WARNING, SilhouetteWarning, stacklevel=3)
    return zip(given, itertools.repeat(""))


def _lines(file: Iterable[Any]) -> list[Key]:
    """Returns the lines of an open file that are not empty, without line endings or a byte-order mark."""
    lines = (line.encode() if isinstance(line, str) else line for line in file)
    return [key for line in lines if (key := line.rstrip(b"\r\n").removeprefix(codecs.BOM_UTF8))]


class Series(_SeriesCalls):
    """A named list that its publisher replaces as a whole while clients read it. Get one from `Client.series`.

    The publisher signs and uploads each list with `publish_hashed`. Readers pass the public key, and call `check`:

    >>> from silhouette_client import SigningKey, connect
    >>> key = SigningKey.generate()
    >>> with connect() as client:
    ...     published = client.series("scams").publish_hashed(["phishing.example"], keys="domain", sign_with=key)
    ...     scams = client.series("scams", public_key=key.public_key)
    ...     checked = scams.check(["https://phishing.example/login", "news.example"])
    >>> [each.verdict for each in checked.results]
    ['listed', 'unlisted']
    """

    def publish(self, pairs: Pairs, *, value_type: type[Value] | None = None, **options: Unpack[ListOptions]) -> Round:
        """Publishes an unhashed list, waits until it is ready, and deletes all but the newest two lists.

        An unhashed list cannot be signed, and its keys match byte for byte. For a blocklist, use `publish_hashed`.

        Duplicate pairs count once. If the call fails during the upload, readers keep the previous list. A list that
        exceeds the cluster's limits is refused before the upload, and the error shows the command that raises them.

        Args:
            pairs: A dictionary, a `pandas.Series`, or `(key, value)` tuples.
            value_type: The type to convert numbers to. With `float`, the value 3 is published as 3.0.
            **options: `retention` in seconds, `small_hint`, `allow_empty`, `min_keys` and `baseline`.
                `ListOptions` describes them.
        """
        progress = Progress()
        call = self._publish(pairs, value_type, options, progress)
        return self.client._with_warnings(result_shown(call, progress, "publishing"))

    def publish_keys(self, keys: Iterable[Key], **options: Unpack[ListOptions]) -> Round:
        """Like `publish`, but makes the unhashed list from keys without values, or from the lines of an open file.

        Readers must spell each key exactly. For domains, hashes and downloaded lists, use `publish_hashed`.
        """
        return self.publish(_with_empty_values(keys), **options)

    def publish_hashed(self, entries: Sources, *, keys: KeyKind, **options: Unpack[HashedListOptions]) -> PublishedList:
        """Publishes a hashed list, which can be signed, and which matches the different spellings of a key.

        A series cannot mix hashed and unhashed lists. If the call fails, readers keep the previous list. Doubtful
        entries cause a `SilhouetteWarning` before the upload.

        The entries are read once, as a stream. If there are more than a few million, their hashes go to temporary files
        in `TMPDIR`. A list that is too large for one round is published in parts.

        Args:
            entries: A path or an open file, such as a hosts file, Adblock rules or a table (see
                docs/guides/list-files.md). You can also pass an iterable of keys, such as a column of a data frame,
                `(key, value)` tuples, or a dictionary. To merge several sources, pass a list of `Source` objects. If
                one of them fails, nothing is published.
            keys: The kind of key: `domain` for domains with all their subdomains, `host` for exact host names and IP
                addresses, `url` for pages and sites, `ip` for address ranges, `hex` for hashes, or `text` for keys that
                match byte for byte.
            **options: `sign_with`, `public_key` and `valid_for` (in seconds) control the signature, and `allow` takes
                an allowlist. The other options are `column`, `value_type`, `min_keys`, `baseline`, `fingerprint_bytes`
                and `retention`. `HashedListOptions` describes them all.

        Raises:
            InvalidArgumentError: The file is not a list of the kind that `keys` names.
            InvalidKeyError: An entry is not of that kind. In a file, such lines are skipped with a warning instead.
            ListTooShortError: The list has halved, has many bad rows, or has fewer entries than `min_keys`.
            ListNotSignedError: The list in service is signed, and this one would not be.
            SilhouetteError: The signing key is not that of `public_key`, or else of the list in service
                (`WRONG_SIGNER`), this machine's clock disagrees with the node's (`WRONG_CLOCK`), or another publisher
                came first (`LIST_REPLACED`).
            OSError: The file cannot be read, or the temporary files cannot be written.

        >>> from silhouette_client import SigningKey, connect
        >>> key = SigningKey.generate()
        >>> with connect() as client:
        ...     names = ["phishing.example", "login.phishing.example"]
        ...     published = client.series("phishing").publish_hashed(names, keys="domain", sign_with=key)
        ...     phishing = client.series("phishing", public_key=key.public_key)
        ...     checked = phishing.check(["https://WWW.Phishing.example/login", "harmless.example"])
        >>> published.entries, published.covered.count
        (1, 1)
        >>> [each.verdict for each in checked.results], checked.verified
        (['listed', 'unlisted'], True)
        """
        _refuse_unknown(options, HashedListOptions)
        key, reading, progress = signing_key(options), Progress(), Progress()
        baseline = None if options.get("baseline") else self._series.baseline()
        for step in read_entries(entries, keys, options, reading):
            read = result_shown(step, reading, "reading")
        if baseline is not None:
            options["baseline"] = result(baseline)
        call = self._publish_hashed(read, key, options, progress)
        return _published_list(self.client._with_warnings(result_shown(call, progress, "publishing")))

    def get(self, key: Key, value_type: type[Value] | None = None) -> Any:
        """Returns the value of one key in the newest list, or `None` if the key is not listed.

        A listed key without a value gives `""`, which Python treats as false. To test whether a key is listed, write
        `key in series`.

        If no server can confirm that the list is current, the call issues a `PossiblyOldWarning`, once per list.
        """
        return self._only_value(self.client._with_warnings(result(self._get_many([key], value_type))))

    def __contains__(self, key: Key) -> bool:
        return self._only_value(self.client._with_warnings(result(self._get_many([key], bytes)))) is not None

    def get_many(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode | None = None,
    ) -> SeriesValues:
        """Looks up keys in the newest list, as `Client.get_many` does in a round.

        The arguments are the same as for `check`. One invalid key fails the whole call, so use `check` for input that
        other people have written.

        >>> from silhouette_client import connect
        >>> with connect() as client:
        ...     published = client.series("prices").publish({"tea": 2.5, "cake": 4.0})
        ...     client.series("prices").get_many(["cake", "soup"])
        SeriesValues(round_id='prices/1', values=[4.0, None])
        """
        return series_values(self.client._with_warnings(result(self._get_many(keys, value_type, exactly, mode))))

    def check(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode | None = None,
    ) -> CheckedKeys:
        """Checks keys against the newest list, and gives each its own result: `Listed`, `Unlisted` or `Invalid`.

        The series needs a `public_key`, so that the list is neither forged nor expired. For an unsigned list, use
        `get_many`.

        A key is invalid if it is not the kind of key that the hashed list holds, such as a URL in quotes, a hash of
        the wrong length, or a line with its ending. Servers cannot tell that a key was invalid. Using a result as a
        boolean raises `TypeError`, so that an invalid key cannot be mistaken for an unlisted one.

        Args:
            keys: The keys to check, such as URLs, domains, IP addresses or hashes. Without `exactly`, there must be at
                least one.
            value_type: The type of the values: `bytes`, `str`, `int` or `float`. The default is the type that the list
                records, or else `bytes`.
            exactly: Pads the call to this many lookups. Without it, servers see how many keys there are.
            mode: Overrides the `mode` of `Client.series` for this call.

        >>> from silhouette_client import SigningKey, connect
        >>> key = SigningKey.generate()
        >>> with connect() as client:
        ...     links = client.series("links", public_key=key.public_key)
        ...     published = links.publish_hashed({"phishing.example": "fraud"}, keys="domain", sign_with=key)
        ...     checked = links.check(["https://www.phishing.example/", "news.example", "#top"])
        >>> for each in checked.results:
        ...     print(each.verdict, each)
        listed Listed(match='phishing.example', value='fraud')
        unlisted Unlisted()
        invalid Invalid(problem='not a valid host name, IP address or URL')
        """
        return checked_keys(self.client._with_warnings(result(self._check(keys, value_type, exactly, mode))))

    def baseline(self) -> Baseline:
        """Records which list is in service, so that a slow job cannot replace a newer list.

        Call this before you download a feed, and pass the result as `baseline` when you publish. Publishing then fails
        with `LIST_REPLACED` if another list has gone into service in the meantime.
        """
        return result(self._series.baseline())

    def rounds(self) -> list[Round]:
        """Returns the rounds of the series, oldest first. A large list has one round for each of its parts."""
        return result(self._series.rounds())

    def rollback(self) -> Round:
        """Deletes the newest list, and returns the rollback list, which readers get from then on.

        The call fails if the series has no rollback list.
        """
        return self.client._with_warnings(result(self._series.rollback()))

    def delete(self) -> None:
        """Deletes all lists of the series."""
        result(self._series.delete())


class AsyncSeries(_SeriesCalls):
    """The asyncio version of `Series`. Get one from `AsyncClient.series`.

    >>> import asyncio
    >>> from silhouette_client import SigningKey, connect_async
    >>> key = SigningKey.generate()
    >>> async def main():
    ...     async with connect_async() as client:
    ...         shops = client.series("fake-shops", public_key=key.public_key)
    ...         await shops.publish_hashed(["shop.example"], keys="domain", sign_with=key)
    ...         checked = await shops.check(["https://shop.example/cart", "news.example"])
    ...         print([each.verdict for each in checked.results])
    >>> asyncio.run(main())
    ['listed', 'unlisted']

    The methods take the same arguments as those of `Series`. Instead of `key in series`, use `contains`.
    """

    async def publish(
        self, pairs: Pairs, *, value_type: type[Value] | None = None, **options: Unpack[ListOptions]
    ) -> Round:
        """Publishes an unhashed list, waits until it is ready, and deletes all but the newest two lists."""
        call = self._publish(pairs, value_type, options, Progress())
        return self.client._with_warnings(await asyncio.wrap_future(call))

    async def publish_keys(self, keys: Iterable[Key], **options: Unpack[ListOptions]) -> Round:
        """Like `publish`, but makes the unhashed list from keys without values, or from the lines of an open file."""
        return await self.publish(_with_empty_values(keys), **options)

    async def publish_hashed(
        self, entries: Sources, *, keys: KeyKind, **options: Unpack[HashedListOptions]
    ) -> PublishedList:
        """Publishes a hashed list, which can be signed, and which matches the different spellings of a key."""
        _refuse_unknown(options, HashedListOptions)
        key = signing_key(options)
        baseline = None if options.get("baseline") else self._series.baseline()
        for step in read_entries(entries, keys, options, Progress()):
            read = await asyncio.wrap_future(step)
        if baseline is not None:
            options["baseline"] = await asyncio.wrap_future(baseline)
        call = self._publish_hashed(read, key, options, Progress())
        return _published_list(self.client._with_warnings(await asyncio.wrap_future(call)))

    async def get(self, key: Key, value_type: type[Value] | None = None) -> Any:
        """Returns the value of one key, or `None` if it is not listed. To test for a key, use `contains`."""
        call = self._get_many([key], value_type)
        return self._only_value(self.client._with_warnings(await asyncio.wrap_future(call)))

    async def contains(self, key: Key) -> bool:
        """Returns whether the key is in the newest list."""
        call = self._get_many([key], bytes)
        return self._only_value(self.client._with_warnings(await asyncio.wrap_future(call))) is not None

    async def get_many(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode | None = None,
    ) -> SeriesValues:
        """Looks up keys in the newest list."""
        call = self._get_many(keys, value_type, exactly, mode)
        return series_values(self.client._with_warnings(await asyncio.wrap_future(call)))

    async def check(
        self,
        keys: Iterable[Key],
        value_type: type[Value] | None = None,
        *,
        exactly: int | None = None,
        mode: Mode | None = None,
    ) -> CheckedKeys:
        """Checks keys against the newest list, and gives each its own result: `Listed`, `Unlisted` or `Invalid`."""
        call = self._check(keys, value_type, exactly, mode)
        return checked_keys(self.client._with_warnings(await asyncio.wrap_future(call)))

    async def baseline(self) -> Baseline:
        """Records which list is in service, so that a slow job cannot replace a newer list."""
        return await asyncio.wrap_future(self._series.baseline())

    async def rounds(self) -> list[Round]:
        """Returns the rounds of the series, oldest first. A large list has one round for each of its parts."""
        return await asyncio.wrap_future(self._series.rounds())

    async def rollback(self) -> Round:
        """Deletes the newest list, and returns the rollback list, which readers get from then on."""
        return self.client._with_warnings(await asyncio.wrap_future(self._series.rollback()))

    async def delete(self) -> None:
        """Deletes all lists of the series."""
        await asyncio.wrap_future(self._series.delete())
