"""Times one task of interfaces.rs in Python: interfaces.py ENDPOINT publish|list|get ROUND PAIRS_FILE KEYS.

It prints the task's seconds, and those that Python needs merely to build the objects of its result.
"""

import gc
import sys
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np
from silhouette_client import connect


def timed(work: Callable[[], object]) -> tuple[float, object]:
    """Returns the seconds that some work takes, and its result."""
    begun = time.perf_counter()
    result = work()
    return time.perf_counter() - begun, result


def main() -> None:
    """Runs the task, and checks its result."""
    endpoint, task, round, path, count = sys.argv[1:]
    words = Path(path).read_bytes().split()
    numbers = np.array(words[1::2]).astype(np.int64)
    building, pairs = timed(lambda: dict(zip(map(bytes.decode, words[::2]), numbers.tolist(), strict=True)))
    assert isinstance(pairs, dict)
    keys = list(pairs)[: int(count)]
    gc.freeze()
    with connect(endpoint) as client:
        if task == "publish":
            (seconds, _), building = timed(lambda: client.publish(round, "w0", pairs)), 0
        elif task == "list":
            seconds, listed = timed(lambda: client.pairs(round))
            assert listed == pairs
        else:
            seconds, found = timed(lambda: client.get_many(round, keys))
            building, expected = timed(numbers[: len(keys)].tolist)
            assert found == expected
    print(seconds, building)


if __name__ == "__main__":
    main()
