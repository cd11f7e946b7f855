"""Keys and values as Python gives them."""

import warnings
from collections.abc import Hashable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Literal, Protocol, TypeAlias, TypeVar, cast, get_args

import numpy as np
import numpy.typing as npt

Key: TypeAlias = str | bytes | int
"""A key. An integer is the same key as the string of its digits."""

Value: TypeAlias = bytes | str | int | float

ValueT = TypeVar("ValueT", bytes, str, int, float)
ListedKeyT = TypeVar("ListedKeyT", str, bytes, int)
KeyT = TypeVar("KeyT", covariant=True)
ItemT = TypeVar("ItemT", covariant=True)

TypeName: TypeAlias = Literal["bytes", "text", "i64", "u64", "f64", "json"]
"""The names that rounds and `silhouettectl` have for types of values."""

KeyKind: TypeAlias = Literal["domain", "host", "url", "ip", "hex", "text"]
"""The kind of key that a hashed list holds, which determines the spellings that match."""

Array: TypeAlias = np.ma.MaskedArray[Any, np.dtype[Any]]


class Items(Protocol[KeyT, ItemT]):
    """A dictionary, or a `pandas.Series`."""

    def items(self) -> Iterable[tuple[KeyT, ItemT]]:
        """Returns keys with their values."""
        ...


Pairs: TypeAlias = Items[Hashable, Any] | Iterable[tuple[Key, Value]]

TYPES: Mapping[type, TypeName] = {bytes: "bytes", str: "text", int: "i64", float: "f64"}
DTYPES: Mapping[TypeName | None, str] = {"i64": "int64", "u64": "uint64", "f64": "float64", None: "float64"}


def value_type(kind: type[Value] | None) -> TypeName | None:
    """Returns the name of a type of values."""
    if kind is not None and kind not in TYPES:
        raise TypeError(f"values are looked up as bytes, str, int or float, not {kind!r}")
    return None if kind is None else TYPES[kind]


def type_name(kind: type[Value] | TypeName | npt.DTypeLike) -> TypeName:
    """Returns the name of a type of Python or numpy, or that name itself."""
    if isinstance(kind, str) and kind in get_args(TypeName):
        return cast(TypeName, kind)
    return TYPES[kind] if isinstance(kind, type) and kind in TYPES else number_type(np.dtype(kind))


def number_type(dtype: np.dtype[Any]) -> TypeName:
    """Returns the type in which numbers of an array are published."""
    kinds: dict[str, TypeName] = {"b": "i64", "i": "i64", "u": "u64", "f": "f64"}
    if dtype.kind not in kinds:
        raise TypeError(f"values are numbers, not {dtype}; use publish and get_many for others")
    return kinds[dtype.kind]


def pairs(given: Pairs) -> Iterable[tuple[Hashable, Any]]:
    """Returns the pairs of a dictionary or an iterable."""
    return given.items() if hasattr(given, "items") else given


def dictionary(listed: tuple[list[bytes], tuple[list[Any], TypeName | None]], key_type: type[Key]) -> dict[Any, Any]:
    """Returns the keys and values of a plain round as a dictionary whose keys have this type."""
    keys, (values, _) = listed
    if key_type not in (str, bytes, int):
        raise TypeError(f"keys are listed as str, bytes or int, not {key_type!r}")
    return {_listed_key(key, key_type): value for key, value in zip(keys, values, strict=True)}


def _listed_key(key: bytes, kind: type[Key]) -> Key:
    # Python's own errors would show the key.
    with suppress(ValueError):
        if kind is not int:
            return key.decode() if kind is str else key
        # `int` also accepts `007` and ` 7`, which are other keys than 7.
        if b"%d" % int(key) == key:
            return int(key)
    raise ValueError(f"a key of the round is not a valid {kind.__name__}; list it with key_type=bytes")


def refuse_table(keys: object) -> None:
    """Refuses a data frame in place of keys: iterating over it gives its columns or column names."""
    if hasattr(keys, "columns"):
        raise TypeError('keys are a single column, not a table; pass one of its columns, such as table["domain"]')


def unchanged(given: npt.ArrayLike) -> Array:
    """Returns an array with the very same elements. numpy would give a list a common type, and so change some."""
    return np.ma.asarray(
        given if np.ma.isMaskedArray(given) else np.asarray(given, None if hasattr(given, "dtype") else object)
    )


def columns(keys: npt.ArrayLike, values: npt.ArrayLike) -> tuple[Iterable[tuple[Key, Value]], TypeName]:
    """Returns the pairs of two arrays without those that are masked, and the type of their values."""
    refuse_table(keys)
    masked_keys, masked_values = unchanged(keys), unchanged(values)
    if masked_keys.shape != masked_values.shape:
        raise ValueError(f"keys have shape {masked_keys.shape}, but values {masked_values.shape}")
    present = ~(np.ma.getmaskarray(masked_keys) | np.ma.getmaskarray(masked_values))
    found = zip(masked_keys.data[present].tolist(), masked_values.data[present].tolist(), strict=True)
    return found, number_type(np.asarray(values).dtype)


def masked(found: tuple[list[Any], TypeName | None], keys: npt.ArrayLike, dtype: npt.DTypeLike | None) -> Array:
    """Returns values as an array in which absent ones are masked, given the type that their round records."""
    values, recorded = found
    if dtype is None and recorded not in DTYPES:
        raise TypeError(f"the round has values of type {recorded}; use get_many for them")
    absent = np.array([value is None for value in values], dtype=bool)
    present = np.array(
        [0 if value is None else value for value in values], DTYPES[recorded] if dtype is None else dtype
    )
    # The bytes of a small integer are those of a float near 1e-323.
    if dtype is None and recorded is None and np.any((present != 0) & (np.abs(present) < np.finfo(float).tiny)):
        warnings.warn("these values look like integers; pass dtype=int, or give the round a value_type", stacklevel=3)
    return np.ma.MaskedArray(present, absent).reshape(np.shape(keys))
