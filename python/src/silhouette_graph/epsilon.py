"""Epsilon as people give it, and as ledgers count it."""

from decimal import ROUND_DOWN, Decimal
from fractions import Fraction
from typing import Any

import numpy as np

# Not a `type` statement, with which `isinstance` would refuse it.
Epsilon = str | int | float | Decimal | Fraction | np.floating[Any] | np.integer[Any]
"""The privacy cost for each edge, counting both of its ends. Numbers are rounded down to six decimal places."""

SMALLEST = Decimal("0.000001")
GREATEST = 1_000_000


def exact(epsilon: Epsilon) -> str:
    """Returns an epsilon as decimal text. For 0.3 that is `0.3`, although the nearest float is a little less."""
    if isinstance(epsilon, str):
        return epsilon
    if isinstance(epsilon, bool) or not isinstance(epsilon, int | float | Decimal | Fraction | np.number):
        raise TypeError(f"epsilon is a number, not {type(epsilon).__name__}")
    number = Decimal(str(float(epsilon) if isinstance(epsilon, Fraction) else epsilon))
    is_in_range = number.is_finite() and SMALLEST <= number <= GREATEST
    # The library refuses others, and says why.
    return f"{(number.quantize(SMALLEST, ROUND_DOWN) if is_in_range else number).normalize():f}"
