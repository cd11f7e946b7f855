"""The results of checks and lookups in a series."""

from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, ClassVar, Literal, NoReturn

from . import _native


class _NotABoolean:
    """Refuses `if`, `not`, `any` and `all`, which would have to count an invalid key as listed or as unlisted."""

    __slots__ = ()

    def __bool__(self) -> NoReturn:
        raise TypeError('a key is listed, unlisted or invalid; test each result, as in result.verdict == "unlisted"')


@dataclass(frozen=True, slots=True)
class Listed(_NotABoolean):
    """The key matches an entry."""

    verdict: ClassVar[Literal["listed"]] = "listed"

    match: str | bytes
    """The entry that matched, such as a parent domain. It is a `str` if it is valid UTF-8, and otherwise `bytes`."""

    value: Any
    """The entry's value, which is empty if the entry has none."""


@dataclass(frozen=True, slots=True)
class Unlisted(_NotABoolean):
    """The key is valid, and matches no entry."""

    verdict: ClassVar[Literal["unlisted"]] = "unlisted"


@dataclass(frozen=True, slots=True)
class Invalid(_NotABoolean):
    """The key is not valid for this list. Treat it as "unknown", since the intended key may be listed."""

    verdict: ClassVar[Literal["invalid"]] = "invalid"

    problem: str
    """What is wrong, such as `not a valid host name, IP address or URL`. It never contains the key."""


# Not a `type` statement, with which `isinstance` would refuse it.
KeyResult = Listed | Unlisted | Invalid
"""The result for one key. It cannot be used as a boolean: compare its `verdict`, or use a `match` statement."""


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckedKeys(_NotABoolean):
    """The result of `Series.check`. All verdicts come from one list."""

    round_id: str
    """The list that was read, such as `blocklist/7`."""

    results: tuple[KeyResult, ...]
    """A result for each key, in the order of the keys."""

    possibly_old: bool
    """Whether the list may be stale, because no server could confirm that it is the current one."""

    verified: bool
    """Whether the list is signed with one of the public keys that were given to `Client.series`."""

    signed_at: datetime | None = field(repr=False)
    """When the list was signed, or `None` if it is unsigned. Unless `verified` is true, anyone may have signed it."""


@dataclass(frozen=True, slots=True)
class SeriesValues:
    """The result of `Series.get_many`. All values come from one list."""

    round_id: str
    """The list that was read, such as `blocklist/7`."""

    values: list[Any]
    """The value of each key, or `None` for a key that is not listed."""

    possibly_old: bool = False
    """Whether the list may be stale, because no server could confirm that it is the current one."""

    matched: list[str | bytes | None] | None = None
    """For a hashed list, the entry that each key matched, such as a parent domain.

    An entry is a `str` if it is valid UTF-8, and otherwise `bytes`.
    """

    verified: bool = False
    """Whether the list is signed with one of the public keys that were given to `Client.series`."""

    signed_at: datetime | None = field(default=None, repr=False)
    """When the list was signed, or `None` if it is unsigned. Unless `verified` is true, anyone may have signed it."""

    def __repr__(self) -> str:
        shown = [each.name for each in fields(self) if each.repr and getattr(self, each.name) is not each.default]
        return f"SeriesValues({', '.join(f'{name}={getattr(self, name)!r}' for name in shown)})"


def series_values(found: _native._SeriesValues) -> SeriesValues:
    """Converts what the Rust library has looked up."""
    (round_id, possibly_old, verified, hashed), (values, _), entries = found
    matched = [None if entry is None else _as_text(entry) for entry in entries] if hashed else None
    return SeriesValues(round_id, values, possibly_old, matched, verified, hashed.signed_at if hashed else None)


def checked_keys(found: _native._CheckedKeys) -> CheckedKeys:
    """Converts what the Rust library has checked."""
    (round_id, possibly_old, verified, hashed), (values, _), entries, problems = found
    return CheckedKeys(
        round_id=round_id,
        results=tuple(map(_key_result, entries, values, problems, strict=True)),
        possibly_old=possibly_old,
        verified=verified,
        signed_at=hashed.signed_at if hashed else None,
    )


def _key_result(entry: bytes | None, value: Any, problem: str | None) -> KeyResult:
    if problem is not None:
        return Invalid(problem)
    return Unlisted() if entry is None else Listed(_as_text(entry), value)


def _as_text(entry: bytes) -> str | bytes:
    try:
        return entry.decode()
    except UnicodeDecodeError:
        return entry
