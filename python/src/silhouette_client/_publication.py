"""Encodes pairs and arrays, and finds the mistakes for which a node would refuse them, before they are saved."""

from collections.abc import Hashable, Iterable
from numbers import Integral
from typing import Any

import numpy as np
import numpy.typing as npt

from . import _values
from ._native import encode_publication
from ._values import Items, Key, StoredType
from .rounds import RoundSpec, row_type

type StepPairs = Items[Hashable, Any] | Iterable[tuple[Key, Any]]
"""Keys, each with a value or a row of numbers."""

DEFAULT_LIMIT_BYTES = 1024
"""The longest key, and the longest value in a round without bounds, under a cluster's default limits."""

BOUNDED_VALUE_BYTES = 64
"""The longest value in a round that has `max_pairs`, but no length."""


def encode_checked(pairs: StepPairs, spec: RoundSpec) -> list[tuple[bytes, bytes]]:
    """Returns the bytes to publish. Errors show no key or value, since those may be secret."""
    given: list[tuple[Any, Any]] = list(_values.pairs(pairs))
    listed: Iterable[tuple[Any, Any]] = given
    if not all(isinstance(pair, tuple) for pair in given):
        raise TypeError("pairs are a dictionary or (key, value) tuples; for two arrays, pass zip(keys, values)")
    kind: StoredType | None = None
    if given and not isinstance(first := given[0][1], bytes):
        if (row := row_type(spec)) is not None:
            listed, kind = _values.columns([key for key, _ in given], [value for _, value in given], row)
        elif np.ndim(first):
            raise TypeError("rows need a spec with their value_type, such as np.dtype((np.float32, 16))")
        elif spec.value_type == "f64":
            kind = "f64"  # So that 0 may stand beside 0.5.
        elif spec.value_type == "u64" and isinstance(first, Integral):
            kind = "u64"
    encoded = encode_publication(listed, kind, spec)

    keys, lengths = {key for key, _ in encoded}, {len(value) for _, value in encoded}
    if len(keys) < len(encoded):
        raise ValueError("a key occurs twice in the pairs")
    if spec.max_pairs is not None and len(encoded) > spec.max_pairs:
        raise ValueError(f"there are more pairs than the spec's max_pairs of {spec.max_pairs}")
    longest_key = spec.max_key_bytes or DEFAULT_LIMIT_BYTES
    if b"" in keys or max(map(len, keys), default=0) > longest_key:
        raise ValueError(f"a key is empty, or has more than {longest_key} bytes; see max_key_bytes in the spec")
    if spec.fixed_value_bytes is not None:
        if lengths - {spec.fixed_value_bytes}:
            raise ValueError(f"a value does not have the {spec.fixed_value_bytes} bytes that the spec requires")
    else:
        default = DEFAULT_LIMIT_BYTES if spec.max_pairs is None else BOUNDED_VALUE_BYTES
        longest = default if spec.max_value_bytes is None else spec.max_value_bytes
        if max(lengths, default=0) > longest:
            raise ValueError(f"a value has more than {longest} bytes; raise max_value_bytes in the spec")
    return encoded


def encode_array(array: npt.ArrayLike, kind: np.dtype[Any]) -> bytes:
    """Returns the bytes of a worker's array."""
    if np.ma.is_masked(array):
        raise ValueError("the array has masked numbers; replace them first, with filled")
    numbers = np.asarray(array)
    if numbers.dtype.kind not in "biuf":
        raise TypeError(f"the array must consist of numbers, not of {numbers.dtype}")
    if numbers.shape != kind.shape:
        raise ValueError(f"the run's arrays have shape {kind.shape}, but this one has {numbers.shape}")
    [encoded] = _values.row_bytes(numbers[np.newaxis], kind)
    return encoded
