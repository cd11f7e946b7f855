"""Forks the process that runs the tests."""

import multiprocessing
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager


@contextmanager
def forked(target: Callable[..., object], *arguments: object) -> Iterator[None]:
    """Runs a function in a child during the block, and then expects it to succeed. A failed block ends the child."""
    child = multiprocessing.get_context("fork").Process(target=target, args=arguments)
    # Python warns about forking a process with threads, which is just what these tests are about.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        child.start()
    try:
        yield
        child.join()
    finally:
        child.kill()
    assert child.exitcode == 0


def run_forked(target: Callable[..., object], *arguments: object) -> None:
    """Runs a function in a child, and expects it to succeed."""
    with forked(target, *arguments):
        pass
