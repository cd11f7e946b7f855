"""What lookups in a series return."""

from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, ClassVar, Literal, NoReturn, TypeAlias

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
    """The entry, such as a parent domain; `bytes` unless it is UTF-8."""

    value: Any
    """The entry's value; empty if it has none."""


@dataclass(frozen=True, slots=True)
class Unlisted(_NotABoolean):
    """The key is valid, and matches no entry."""

    verdict: ClassVar[Literal["unlisted"]] = "unlisted"


@dataclass(frozen=True, slots=True)
class Invalid(_NotABoolean):
    """The list cannot answer for this key. What the key was meant to name may well be listed."""

    verdict: ClassVar[Literal["invalid"]] = "invalid"

    problem: str
    """What is wrong, such as `not a valid host name, IP address or URL`. It never contains the key."""


KeyResult: TypeAlias = Listed | Unlisted | Invalid
"""The result for one key. It is neither true nor false: compare its `verdict`, or use `match`."""


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckedKeys(_NotABoolean):
    """The result of `Series.check`. All verdicts come from one list."""

    round_id: str
    """The list that was read, such as `blocklist/7`."""

    results: tuple[KeyResult, ...]
    """A result for each key, in the order of the keys."""

    possibly_old: bool
    """Whether no server could confirm that this is the current list."""

    verified: bool
    """Whether the list is signed with one of the public keys that were given to `Client.series`."""

    signed_at: datetime | None = field(repr=False)
    """When the list was signed, if it was. Unless it is verified, anyone may have signed it."""


@dataclass(frozen=True, slots=True)
class SeriesValues:
    """The result of `Series.get_many`. All values come from one list."""

    round_id: str
    """The list that was read, such as `blocklist/7`."""

    values: list[Any]
    """A value for each key; `None` if the key is not in the list."""

    possibly_old: bool = False
    """Whether no server could confirm that this is the current list."""

    matched: list[str | bytes | None] | None = None
    """In a hashed list, the entry that each key has matched, such as a parent domain; `bytes` unless it is UTF-8."""

    verified: bool = False
    """Whether the list is signed with one of the public keys that were given to `Client.series`."""

    signed_at: datetime | None = field(default=None, repr=False)
    """When the list was signed, if it was. Unless it is verified, anyone may have signed it."""

    def __repr__(self) -> str:
        shown = [each.name for each in fields(self) if each.repr and getattr(self, each.name) is not each.default]
        return f"SeriesValues({', '.join(f'{name}={getattr(self, name)!r}' for name in shown)})"


def series_values(found: "_native._SeriesValues") -> SeriesValues:
    """Converts what the Rust library has looked up."""
    (round_id, possibly_old, verified, hashed), (values, _), entries = found
    matched = [None if entry is None else _as_text(entry) for entry in entries] if hashed else None
    return SeriesValues(round_id, values, possibly_old, matched, verified, hashed.signed_at if hashed else None)


def checked_keys(found: "_native._CheckedKeys") -> CheckedKeys:
    """Converts what the Rust library has checked."""
    (round_id, possibly_old, verified, hashed), (values, _), entries, problems = found
    return CheckedKeys(
        round_id=round_id,
        results=tuple(map(_key_result, entries, values, problems)),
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
