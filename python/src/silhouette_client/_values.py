"""Keys and values as Python gives them."""

from collections.abc import Hashable, Iterable, Mapping
from contextlib import suppress
from numbers import Integral
from typing import Any, Literal, Protocol, TypeVar, cast, get_args

import numpy as np
import numpy.typing as npt

type Key = str | bytes | int
"""A key. An integer is the same key as the string of its digits."""

type Value = bytes | str | int | float

ValueT = TypeVar("ValueT", bytes, str, int, float)
ListedKeyT = TypeVar("ListedKeyT", str, bytes, int)

type TypeName = Literal["bytes", "text", "i64", "u64", "f64", "json"]
"""The names that rounds and `silhouettectl` have for types of values."""

type StoredType = TypeName | np.dtype[Any]
"""A type of values: its name, or the numpy type of a row of numbers."""

type KeyKind = Literal["domain", "host", "url", "ip", "hex", "text"]
"""The kind of key that a hashed list holds, which determines the spellings that match."""

type Array = np.ma.MaskedArray[Any, np.dtype[Any]]


class Items[KeyT, ItemT](Protocol):
    """A dictionary, or a `pandas.Series`."""

    def items(self) -> Iterable[tuple[KeyT, ItemT]]:
        """Returns keys with their values."""
        ...


type Pairs = Items[Hashable, Any] | Iterable[tuple[Key, Value]]

TYPES: Mapping[type, TypeName] = {bytes: "bytes", str: "text", int: "i64", float: "f64"}

NUMBER_BYTES = 8
"""The length of a single number in a round."""

DTYPES: Mapping[TypeName | None, str] = {"i64": "int64", "u64": "uint64", "f64": "float64", None: "float64"}


def value_type(kind: type[Value] | None) -> TypeName | None:
    """Returns the name of a type of values."""
    if kind is not None and kind not in TYPES:
        raise TypeError(f"values are looked up as bytes, str, int or float, not {kind!r}")
    return None if kind is None else TYPES[kind]


def stored_type(kind: type[Value] | TypeName | npt.DTypeLike) -> StoredType:
    """Returns the type in which values of a type of Python or numpy are stored. It may be given by its name."""
    if isinstance(kind, str) and kind in get_args(TypeName.__value__):
        return cast(TypeName, kind)
    return TYPES[kind] if isinstance(kind, type) and kind in TYPES else number_type(np.dtype(kind))


def number_type(dtype: np.dtype[Any]) -> StoredType:
    """Returns the type in which the numbers of an array are stored. A row keeps their size, and is little-endian."""
    kinds: dict[str, TypeName] = {"b": "i64", "i": "i64", "u": "u64", "f": "f64"}
    if dtype.base.kind not in kinds:
        raise TypeError(f"values are numbers, not {dtype}; use publish and get_many for others")
    if dtype.itemsize > NUMBER_BYTES and not dtype.shape:
        raise TypeError(f"storing {dtype} would round it; convert it first, with astype")
    return np.dtype((dtype.base.newbyteorder("<"), dtype.shape)) if dtype.shape else kinds[dtype.kind]


def pairs(given: Pairs) -> Iterable[tuple[Hashable, Any]]:
    """Returns the pairs of a dictionary or an iterable."""
    if hasattr(given, "columns"):
        raise TypeError('pairs are not a table; pass one of its columns, such as table["rank"], or use publish_array')
    return given.items() if hasattr(given, "items") else given


def dictionary(listed: dict[Any, Any], key_type: type[Key]) -> dict[Any, Any]:
    """Returns the pairs of a plain round with keys of this type. They are bytes so far, unless text was asked for."""
    if key_type not in (str, bytes, int):
        raise TypeError(f"keys are listed as str, bytes or int, not {key_type!r}")
    if key_type is not int:
        return listed
    # Python's own error would show the key.
    with suppress(ValueError):
        numbers = list(map(int, listed))
        # `int` also accepts `007` and ` 7`, which are other keys than 7.
        if all(b"%d" % number == key for number, key in zip(numbers, listed, strict=True)):
            return dict(zip(numbers, listed.values(), strict=True))
    raise ValueError("a key of the round is not a valid int; list it with key_type=bytes")


def refuse_table(keys: object) -> None:
    """Refuses a data frame in place of keys: iterating over it gives its columns or column names."""
    if hasattr(keys, "columns"):
        raise TypeError('keys are a single column, not a table; pass one of its columns, such as table["domain"]')


def unchanged(given: npt.ArrayLike) -> Array:
    """Returns an array with the very same elements. numpy would give a list a common type, and so change some."""
    return np.ma.asarray(
        given if np.ma.isMaskedArray(given) else np.asarray(given, None if hasattr(given, "dtype") else object)
    )


def columns(
    keys: npt.ArrayLike, values: npt.ArrayLike, row: np.dtype[Any] | None
) -> tuple[Iterable[tuple[Key, Value]], StoredType]:
    """Returns the pairs of two arrays without those that are masked, and the type of their values.

    If the values have more axes than the keys, each key has a row. `row` is the type of the round's rows, if known.
    """
    refuse_table(keys)
    numbers, dtype = _numbers(values)
    masked_keys = unchanged(keys)
    shape, axes = masked_keys.shape, masked_keys.ndim
    if numbers.shape[:axes] != shape or (row is not None and numbers.size and numbers.shape[axes:] != row.shape):
        wanted = "" if row is None else f", and the round's rows {row.shape}"
        raise ValueError(f"keys have shape {shape}{wanted}, but values {numbers.shape}")
    kind = number_type(np.dtype((dtype, numbers.shape[axes:])))
    has_gaps = np.ma.getmaskarray(numbers).any(axis=tuple(range(axes, numbers.ndim)))
    present = ~(np.ma.getmaskarray(masked_keys) | has_gaps)
    if isinstance(kind, str):
        listed = numbers.data[present].tolist()
    else:
        kind = kind if row is None else row
        listed = row_bytes(numbers.data[present], kind)
    return zip(masked_keys.data[present].tolist(), listed, strict=True), kind


def _numbers(values: npt.ArrayLike) -> tuple[Array, np.dtype[Any]]:
    """Returns the very numbers that were given, and a type for them. pandas' `NA` is masked."""
    numbers: Array = np.ma.asarray(values)
    kind = numbers.dtype.kind
    if isinstance(values, np.ndarray) or kind not in "fO" or (kind == "f" and np.all(abs(numbers.data) < 2**53)):
        return numbers, numbers.dtype
    # To find a common type, numpy may have rounded large integers, or turned NA into NaN.
    objects = np.asarray(values.astype(object) if hasattr(values, "astype") else values, object)
    # numpy's integers would be compared with floats after rounding, and Python's are not.
    objects = np.vectorize(lambda each: each.item() if isinstance(each, np.generic) else each, [object])(objects)
    is_na = np.reshape([type(each).__name__ == "NAType" for each in objects.flat], objects.shape)
    given = objects[~is_na].tolist()
    if all(isinstance(each, Integral) for each in given):
        dtype = np.dtype("u8" if max(given, default=0) >= 2**63 else "i8")
    else:
        dtype = numbers.dtype if kind == "f" else np.asarray(given).dtype
    return np.ma.MaskedArray(objects, is_na | np.ma.getmaskarray(numbers)), dtype


def row_bytes(rows: npt.NDArray[Any], row: np.dtype[Any]) -> list[bytes]:
    """Returns the bytes of each row, provided that this type holds all their numbers exactly."""
    with np.errstate(all="ignore"):
        stored = np.ascontiguousarray(rows, row.base)
        is_same = (stored == rows) & (stored.astype(rows.dtype) == rows)
        is_exact = np.all(is_same | (np.isnan(stored) & (rows != rows)))
    if not is_exact:
        raise ValueError(f"storing these numbers as {row.base} would change them; convert them first, with astype")
    return cast(list[bytes], stored.reshape(-1).view(f"V{row.itemsize}").tolist())


def masked(found: tuple[list[Any], StoredType | None], keys: npt.ArrayLike, dtype: npt.DTypeLike | None) -> Array:
    """Returns values as an array in which absent ones are masked, given the type that their round records."""
    values, recorded = found
    if isinstance(recorded, np.dtype):
        if dtype is not None and (isinstance(given := number_type(np.dtype(dtype)), str) or given != recorded):
            raise ValueError(f"the round has rows of shape {recorded.shape} and type {recorded.base}; leave dtype out")
        dtype, recorded = recorded, "bytes"
    absent = np.array([value is None for value in values], dtype=bool)
    if dtype is not None and not isinstance(row := number_type(np.dtype(dtype)), str):
        present = [value for value in values if value is not None]
        if recorded not in ("bytes", None) or any(len(value) != row.itemsize for value in present):
            raise ValueError(f"the round's values are not rows of shape {row.shape} and type {row.base}")
        rows = np.ma.MaskedArray(np.zeros((len(values), *row.shape), row.base), True)
        rows[~absent] = np.frombuffer(b"".join(present), row)
        return rows.reshape(unchanged(keys).shape + row.shape)
    if dtype is None and recorded not in DTYPES:
        raise TypeError(f"the round has values of type {recorded}; use get_many for them, or give the dtype of rows")
    if recorded == "bytes" and np.dtype(dtype).itemsize != NUMBER_BYTES:
        raise TypeError(
            f"the round has no single numbers; for rows, give a dtype such as ({np.dtype(dtype).name!r}, 16)"
        )
    numbers = [0 if value is None else value for value in values]
    return np.ma.MaskedArray(numbers, absent, DTYPES[recorded] if dtype is None else dtype).reshape(
        unchanged(keys).shape
    )
