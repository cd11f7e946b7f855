"""The sources, signing keys, options and results for publishing hashed lists."""

import os
import threading
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from contextlib import nullcontext
from dataclasses import dataclass, field
from http.client import HTTPResponse, IncompleteRead
from pathlib import Path
from typing import IO, Any, Self, TypedDict, cast

from . import _native, _values
from ._values import Key, KeyKind, Value
from .errors import InvalidArgumentError, SilhouetteWarning
from .rounds import Round

type FilePath = str | os.PathLike[str]

type Entries = FilePath | IO[Any] | Mapping[Any, Any] | Iterable[Key] | Iterable[tuple[Key, Value]]
"""A list file (a path or an open file), a dictionary, an iterable of keys, or `(key, value)` tuples."""

type Column = str | int
"""A column name, or a column number that counts from 1."""

BLOCK_BYTES = 1 << 20
"""How much of a file is in memory at a time."""

FINGERPRINT_BYTES = range(5, 17)

MOST_PATHS = 20
"""A longer list of strings is not checked for being a list of paths."""


@dataclass(frozen=True, slots=True)
class Source:
    """One of several sources or allowlists of a hashed list. Each is read and checked on its own."""

    entries: Entries
    """A list file (a path or an open file), a dictionary, an iterable of keys, or `(key, value)` tuples."""

    column: Column | tuple[Column, Column] | None = field(default=None, kw_only=True)
    """For a table, the key column, or a tuple of the key column and the value column."""

    name: str | None = field(default=None, kw_only=True)
    """Identifies the source in messages, and across publications. The default is its path, or else its position."""

    downloaded: bool = field(default=False, kw_only=True)
    """Marks an allowlist as downloaded, so that it causes a warning if it is empty.

    An HTTP response always counts as downloaded.
    """


type Sources = Entries | Source | Sequence[Source | os.PathLike[str]]
"""The entries of one source, or several sources."""


class SigningKey:
    """A publisher's private Ed25519 key. Key files are compatible with `silhouettectl series keygen` and OpenSSL.

    >>> key = SigningKey.generate()
    >>> key.save("blocklist.key")
    >>> SigningKey.load("blocklist.key").public_key == key.public_key
    True
    """

    def __init__(self, pem: str) -> None:
        """Reads the text of a key file, for example from a secret store."""
        self._native = _native.SigningKey(pem)

    @classmethod
    def generate(cls) -> Self:
        """Generates a new key."""
        return cls(_native.SigningKey.generate().to_pem())

    @classmethod
    def load(cls, path: FilePath) -> Self:
        """Reads a key file."""
        # The error for a missing file would show the key.
        if "PRIVATE KEY" in os.fspath(path):
            raise InvalidArgumentError("this is the text of a key, not its path; pass SigningKey(text)")
        with Path(path).open(encoding="utf-8", errors="replace") as file:
            # A key is far shorter, and the wrong file may be of any size.
            return cls(file.read(BLOCK_BYTES))

    def save(self, path: FilePath) -> None:
        """Writes a key file that only its owner can read.

        Raises:
            FileExistsError: The file exists. It is never overwritten, since readers may depend on its key.
        """
        with open(path, "x", encoding="ascii", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            file.write(self._native.to_pem())
            file.flush()
            os.fsync(file.fileno())

    @property
    def public_key(self) -> str:
        """The public key, as 64 hexadecimal digits. Readers pass it to `Client.series`."""
        return self._native.public_key

    def __repr__(self) -> str:
        return f"<silhouette_client.SigningKey with the public key {self.public_key}>"


class HashedListOptions(TypedDict, total=False):
    """The keyword arguments of `Series.publish_hashed`."""

    column: Column | tuple[Column, Column]
    """If the file is a table, the key column, or a tuple of the key column and the value column."""

    allow: Sources
    """An allowlist of keys that must not be listed, such as a feed's false positives.

    It takes the same forms as the entries. A domain exempts only itself, and not its subdomains.
    """

    value_type: type[Value]
    """The type to convert numbers and a file's values to. By default, a file's values are `str`."""

    sign_with: SigningKey | FilePath
    """The signing key, or the path of its file. `None` is an error, so that no list is unsigned by accident."""

    public_key: str
    """The public key that readers have. A signing key that does not match is refused before the entries are read."""

    baseline: _native.Baseline
    """The result of `Series.baseline`. By default, the baseline is the list in service when the call begins."""

    valid_for: float
    """The number of seconds until the signature expires and readers refuse it. The default is seven days."""

    min_keys: int
    """The minimum number of entries. Without it, a list is refused if it looks like a failed download."""

    fingerprint_bytes: int
    """The length of each fingerprint, from 5 to 16 bytes. The default is 10.

    Shorter fingerprints save memory and time, but cause more false positives. If an exception exempts part of an entry,
    such as one subdomain, a length below 10 is raised to 10, with a warning.
    """

    retention: float
    """The number of seconds after which the nodes delete the list. By default, there is no such limit."""


@dataclass(frozen=True, slots=True)
class Tally:
    """A count of entries or lines, with an example."""

    count: int
    """The number of occurrences."""

    example: str | None
    """The first occurrence, as human-readable text."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PublishedList:
    """The result of `Series.publish_hashed`."""

    round: Round
    """The list that readers now get. `round.hashed` has its number of parts, false positive rate and signature."""

    entries: int
    """The number of entries that were published, not counting duplicates and covered entries."""

    read: Tally
    """The entries that were read from the sources."""

    skipped: Tally
    """Lines of a file that gave no entry, apart from comments. For other sources, domains with only one label."""

    covered: Tally
    """Domains and URLs that were dropped because another entry, such as a parent domain, already covers them."""

    freed: Tally = Tally(0, None)
    """Entries that were dropped because an exception or the allowlist exempts them."""

    summary: str = field(repr=False)
    """These numbers and examples, as `silhouettectl series publish` prints them."""


def read_entries(
    entries: Sources, kind: KeyKind, options: HashedListOptions, progress: _native.Progress
) -> Iterator[Future[Any]]:
    """Reads the allowlists and then the sources, each once and as a stream.

    The caller waits for each step before it asks for the next. The last one gives the `_native.Entries`.
    """
    # Before a long file is read.
    if options.get("fingerprint_bytes") not in (None, *FINGERPRINT_BYTES):
        raise InvalidArgumentError(f"fingerprint_bytes is from {FINGERPRINT_BYTES[0]} to {FINGERPRINT_BYTES[-1]}")
    inputs = [(source, False) for source in _sources(entries, options.get("column"))]
    if "allow" in options:
        inputs += [(allowlist, True) for allowlist in _sources(options["allow"], None)]
    roles = [_role(source, is_allowlist=is_allowlist) for source, is_allowlist in inputs]
    draft, order = _native.Draft.begin(kind, _values.value_type(options.get("value_type")), roles)
    for source, _ in (inputs[position] for position in order):
        if isinstance(source.entries, str | os.PathLike) or hasattr(source.entries, "read"):
            yield (reading := _read_file(draft, source, progress))
            draft = reading.result()
        elif source.column is not None:
            raise TypeError("column can only select from a file; for a table in memory, pass the column itself")
        else:
            draft = draft.collect(_items(cast(Iterable[Any], source.entries)))
    yield draft.finish(progress)


def _role(source: Source, *, is_allowlist: bool) -> dict[str, Any]:
    path = os.fspath(source.entries) if isinstance(source.entries, str | os.PathLike) else None
    # The responses of `urlopen` and of urllib3 have headers.
    is_downloaded = source.downloaded or hasattr(source.entries, "headers")
    return {"name": source.name or path, "is_allowlist": is_allowlist, "is_downloaded": is_downloaded}


def _sources(given: Sources, column: Column | tuple[Column, Column] | None) -> list[Source]:
    """Returns the sources, given either several of them or the entries of one."""
    items = [given] if isinstance(given, Source) else given if isinstance(given, list | tuple) else []
    if not items or not isinstance(items[0], Source | os.PathLike):
        # `Path.is_file` raises an error for a key that is too long for a path.
        are_files = (isinstance(item, str) and os.path.isfile(item) for item in items)  # noqa: PTH113
        if 0 < len(items) <= MOST_PATHS and all(are_files):
            message = "these strings are names of files, but are taken as keys; to read the files, pass Source(path)"
            warnings.warn(message, SilhouetteWarning, stacklevel=4)
        return [Source(cast(Entries, given), column=column)]
    if column is not None:
        raise TypeError("column belongs to one source; pass it as Source(path, column=...)")
    if not all(isinstance(item, Source | os.PathLike) for item in items):
        raise TypeError("sources and keys are mixed; wrap each path, and each collection of keys, in Source(...)")
    return [item if isinstance(item, Source) else Source(cast(FilePath, item)) for item in items]


def _read_file(draft: _native.Draft, source: Source, progress: _native.Progress) -> Future[_native.Draft]:
    """Starts to read a path or an open file."""
    file = Path(source.entries) if isinstance(source.entries, str | os.PathLike) else cast(IO[Any], source.entries)
    if isinstance(file, Path) and str(file).startswith(("http:", "https:")) and not file.exists():
        raise FileNotFoundError("a URL is not a path; to download a list, pass urllib.request.urlopen(url)")
    size = file.stat().st_size if isinstance(file, Path) else 0
    column = ",".join(map(str, source.column)) if isinstance(source.column, tuple | list) else source.column
    has_ended = threading.Event()
    name = str(getattr(file, "name", None) or getattr(file, "url", "")).partition("?")[0]
    reading = draft.read(_blocks(file, has_ended), size, name, None if column is None else str(column), progress)
    reading.add_done_callback(lambda _: has_ended.set())
    return reading


def _blocks(source: Path | IO[Any], has_ended: threading.Event) -> Iterator[bytes]:
    """Yields the bytes of a file, unless the call is cancelled."""
    with source.open("rb") if isinstance(source, Path) else nullcontext(source) as file:
        while len(block := file.read(BLOCK_BYTES)):
            if has_ended.is_set():
                raise CancelledError
            yield block.encode() if isinstance(block, str) else block
        # A response of `urlopen` notices a broken connection only if it is read at once.
        if isinstance(file, HTTPResponse) and file.length:
            raise IncompleteRead(b"", file.length)


def _items(entries: Iterable[Any]) -> Iterable[Any]:
    """Returns keys or pairs, unless it is unclear which are meant."""
    if isinstance(entries, Mapping):
        return entries.items()
    if isinstance(entries, bytes | bytearray):
        raise TypeError("entries cannot be bytes; for the content of a file, pass io.BytesIO(content)")
    _values.refuse_table(entries)
    index_type = getattr(getattr(entries, "index", None), "dtype", None)
    if index_type is not None and index_type.kind not in "iu":
        raise TypeError("this pandas.Series has labels; pass its items() for pairs, or its index or values for keys")
    return entries


def signing_key(options: HashedListOptions) -> _native.SigningKey | None:
    """Returns the key that signs a list, if the options have one. It must belong to their `public_key`."""
    key = _load_key(options["sign_with"]) if "sign_with" in options else None
    if "public_key" in options:
        # `None`, as from a variable that is not set, must not turn the check off.
        _native.check_signer(key, options["public_key"] or "")
    return key


def _load_key(key: SigningKey | FilePath) -> _native.SigningKey:
    if not key:
        raise InvalidArgumentError("sign_with is empty; pass a SigningKey or its file, or leave the argument out")
    return (key if isinstance(key, SigningKey) else SigningKey.load(key))._native
