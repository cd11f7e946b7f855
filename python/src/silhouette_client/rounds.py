"""Descriptions of rounds. All of them are public: every worker and every node knows them."""

import warnings
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

import numpy.typing as npt

from ._values import DTYPES, KeyKind, TypeName, Value, type_name

Phase = Literal["open", "sealed", "ready", "failed", "expired", "unknown"]


@dataclass(frozen=True, kw_only=True, slots=True)
class RoundSpec:
    """What a round is started with. Every worker gives the same.

    >>> RoundSpec(workers=8, fixed_value_bytes=8, expected_lookups=40).max_pairs
    """

    workers: int | tuple[str, ...] | list[str]
    """The workers that must publish: a number, or their names."""

    max_pairs: int | None = None
    """Maximum number of pairs. It decides what memory nodes reserve, and hides how many pairs there are."""

    max_value_bytes: int = 64
    """Maximum length of a value."""

    fixed_value_bytes: int | None = None
    """Exact length of every value, instead of a maximum. It is 8 for numbers."""

    on_conflict: Literal["reject", "first", "last"] = "reject"
    """What happens if two workers publish the same key: the later publication is refused, or one value is kept."""

    deadline: float | None = None
    """Seconds after which the round ends although workers are missing."""

    on_deadline: Literal["fail", "seal"] = "fail"
    """What happens then: the round fails, or what was published can be looked up."""

    retention: float | None = None
    """Seconds for which values can be looked up; the cluster's setting, normally a day, unless given.

    With `math.inf`, the round never expires.
    """

    expected_lookups: int = 6
    """How many keys a client looks up at a time. Lookups are padded to a multiple of it."""

    downloads: Literal["allowed", "forbidden"] = "allowed"
    """Whether clients may download the whole masked encoding, where that takes fewer bytes than private queries."""

    absent_keys: Literal["reported", "undefined"] = "reported"
    """With `undefined`, a key that nobody published gives an arbitrary value, and short values take far fewer bytes."""

    value_type: type[Value] | TypeName | npt.DTypeLike | None = None
    """The type of the values, such as `int`, so that lookups need not name it. It needs cluster version 4."""

    max_key_bytes: int | None = None
    """Maximum length of a key. With short keys, nodes reserve less memory. It needs cluster version 4."""

    small_hint: bool = False
    """For clients that look up few keys: a first lookup transfers about a tenth as much. It needs cluster version 5."""

    plain: bool = False
    """For workers that download everything: much faster, but readers see all keys. It needs cluster version 5."""

    def __post_init__(self) -> None:
        if self.value_type is not None:
            name = type_name(self.value_type)
            object.__setattr__(self, "value_type", name)
            if name in DTYPES and self.fixed_value_bytes is None:
                object.__setattr__(self, "fixed_value_bytes", 8)


@dataclass(frozen=True, kw_only=True, slots=True)
class HashedList:
    """What a hashed list says about itself. It comes from the publisher only if a lookup has verified it."""

    keys: KeyKind
    """The kind of its keys."""

    entries: int
    """Number of its entries, rounded up, and at least 1,024."""

    parts: int
    """Number of rounds that hold it. A lookup queries each of them."""

    fingerprint_bytes: int
    """Length of the fingerprint that stands for each key."""

    false_hits_one_in: int
    """At most one in this many lookups finds a key that is not listed."""

    signer: str | None = None
    """The public key that has signed it; `None` if it is not signed."""

    signed_at: datetime | None = None
    """When it was signed, by the publisher's clock."""

    expires_at: datetime | None = None
    """The time from which readers with a public key refuse it."""

    changed_at: datetime | None = None
    """When the entries of its series last changed; `None` if Silhouette 0.5 has published it."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Round:
    """A round, as it was when a node answered."""

    id: str
    """The id that its workers gave it."""

    uid: str
    """Tells it apart from earlier rounds with the same id."""

    phase: Phase
    """Workers publish while it is `open`, and look values up while it is `ready`."""

    workers_published: int
    """Number of workers that have published."""

    workers_expected: int
    """Number of workers that it waits for."""

    workers: tuple[str, ...]
    """Names of those that have published; empty once the round is ready."""

    failure: str | None
    """Why it failed, if it did."""

    capacity: int | None
    """Number of pairs that there is room for, once it is sealed."""

    age: float
    """Seconds since it was started, by the cluster's clock."""

    spec: RoundSpec = field(repr=False)
    """What it was started with, with defaults filled in."""

    hashed: HashedList | None = field(default=None, repr=False)
    """Its description as a hashed list, once it has been published as one."""

    parts: tuple[str, ...] = field(default=(), repr=False)
    """If it is a hashed list in several parts, the uids of the rounds that hold the others."""

    is_part: bool = field(default=False, repr=False)
    """Whether it is one of those other rounds. Deleting it deletes the whole list."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Published:
    """The result of a publication."""

    pairs: int
    """Number of pairs."""

    already: bool
    """Whether the worker had published exactly these pairs before."""

    unchecked: bool
    """Whether it had published before, and the content can no longer be compared. The first publication counts."""


def warn_if_unchecked(published: Published) -> Published:
    """Warns the caller of `publish` if its pairs were ignored, although they may differ from the round's."""
    if published.unchecked:
        message = (
            "this worker has already published to the round, which keeps those pairs and can no longer compare them; "
            "to replace values, use a series"
        )
        warnings.warn(message, stacklevel=3)
    return published
